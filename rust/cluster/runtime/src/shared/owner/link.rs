//! Serves one member's long-lived connection (its link): lock requests, commits and status reports.
//!
//! The link's thread assigns LSNs to the commits that have arrived, and [`Replies`] answers them once they are durable.
//! Commits that take long go to [`SlowCommits`], and spilled ones get a thread each (`detached`).

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{io, thread};

use aurora_engine::{Commit, CommitId, CommitRequest, LockRequest, WriteSet};
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_proto::Volume;
use aurora_volume::options::MemberRole;

use crate::shared::message::{ToMember, ToOwner};
use crate::shared::owner::Server;
use crate::shared::owner::hub::Peer;
use crate::shared::owner::replies::{Batch, Replies};
use crate::shared::owner::slow::{
    Forwarded, HandsOffAt, NEVER, SlowCommits, is_long_wait, is_unbounded_wait,
};
use crate::shared::socket::{Inbox, malformed};

/// The other threads of a link. They start when they are needed.
struct Helpers<'scope, 'env> {
    replies: Replies<'scope, 'env>,
    slow: SlowCommits<'scope, 'env>,
}

impl Server {
    /// Serves the link until it closes, the member violates the protocol, or the member's lease expires.
    pub(super) fn serve_link(
        self: &Arc<Self>,
        peer: &Arc<Peer>,
        inbox: &mut Inbox,
    ) -> io::Result<()> {
        self.gate.pass();
        self.open_own_locks();
        *peer.may_take_locks.write() = true;
        thread::scope(|scope| {
            let helpers = Helpers {
                replies: Replies::new(self, peer, scope),
                slow: SlowCommits::new(self, peer, scope),
            };
            self.read_link(peer, inbox, helpers)
        })
    }

    fn read_link(
        self: &Arc<Self>,
        peer: &Arc<Peer>,
        inbox: &mut Inbox,
        mut helpers: Helpers<'_, '_>,
    ) -> io::Result<()> {
        // Each read counts only up to its limit, so that a pause of the owner does not expire the members' leases.
        let (mut silence, limit) = (Duration::ZERO, self.settings.lease() / 4);
        peer.outbox.socket.set_read_limit(limit)?;
        while silence < self.settings.lease() || peer.is_own {
            let mut batch = Batch::default();
            while let Some(message) = inbox.next()? {
                self.dispatch(peer, message, &mut batch, &mut helpers)?;
            }
            helpers.replies.send(batch);
            let begun = Instant::now();
            silence = match inbox.fill(&peer.outbox.socket)? {
                true => Duration::ZERO,
                false => silence + begun.elapsed().min(limit),
            };
        }
        let detail = format!(
            "it was unresponsive for {:?}, so its locks were released",
            self.settings.lease()
        );
        self.cluster
            .parts()
            .storage
            .note_event("lease expired", &peer.name, detail);
        Ok(())
    }

    /// Serves a message on the link's thread, or queues it as a slow commit.
    fn dispatch(
        self: &Arc<Self>,
        peer: &Arc<Peer>,
        message: ToOwner,
        batch: &mut Batch,
        Helpers { replies, slow }: &mut Helpers<'_, '_>,
    ) -> io::Result<()> {
        match &message {
            // Let the slow commits finish first. A member that abandons a commit asks to release its locks, but the
            // running commit still depends on them [16].
            ToOwner::Lock(request) if slow.has(request.txn()) => slow.finish(),
            ToOwner::Commit(CommitRequest::Resolve(_)) => slow.finish(),
            _ => {}
        }
        match message {
            ToOwner::Commit(CommitRequest::Commit {
                id,
                branch,
                token,
                set,
            }) if peer.profile.role != MemberRole::Reader => {
                let mut commit = self.forwarded((id, branch), token, set);
                if commit.set.is_spilled() {
                    self.detach(peer, commit);
                } else if slow.takes(&commit.set)
                    || !self.commit(peer, &mut commit, is_long_wait, batch)?
                {
                    // Discard the commit's partial work. Keeping it could block the commits that are ahead of this one
                    // in the queue.
                    commit.received = None;
                    let Some(mut commit) = slow.add(commit, replies) else {
                        return Ok(());
                    };
                    self.commit(peer, &mut commit, NEVER, batch)?;
                }
            }
            message => self.serve_message(peer, message, batch)?,
        }
        Ok(())
    }

    fn serve_message(&self, peer: &Peer, message: ToOwner, batch: &mut Batch) -> io::Result<()> {
        if matches!(message, ToOwner::Lock(_) | ToOwner::Commit(_)) {
            self.hub.backoff.note_activity();
        }
        match message {
            ToOwner::Report(report) => {
                if !peer.is_own {
                    peer.guest.report(report.points);
                }
                *peer.report.lock() = Some(report);
                *peer.reported.lock() = Instant::now();
            }
            ToOwner::Sync {
                ticket,
                durable,
                checks_epoch,
            } => {
                batch.add_sync((ticket, durable));
                batch.checks_epoch |= checks_epoch;
            }
            _ if peer.profile.role == MemberRole::Reader => {
                return Err(malformed("a reader tried to write"));
            }
            ToOwner::Lock(request) => {
                if let Some(request) = peer.detached.postpone(request) {
                    self.serve_lock(peer, request)?;
                }
            }
            ToOwner::Commit(CommitRequest::Commit { .. }) => {
                unreachable!("the caller chooses the thread of a commit")
            }
            ToOwner::Commit(CommitRequest::Rows(slot, rows)) => {
                peer.detached.deliver(slot, rows)?
            }
            ToOwner::Commit(CommitRequest::Cancel(slot)) => peer.detached.cancel(slot),
            ToOwner::Commit(CommitRequest::Resolve(id)) => {
                // If the lookup fails, report the outcome as unknown, because the commit may still have happened.
                let outcome = self.resolve(id).map_err(|error| match error {
                    Error::Interrupted => error,
                    error => Error::unknown_commit(error),
                });
                batch.commits.push((id.slot, outcome));
            }
        }
        Ok(())
    }

    pub(super) fn serve_lock(&self, peer: &Peer, request: LockRequest) -> io::Result<()> {
        let reply = self.cluster.engine().serve_lock(&peer.guest, request);
        if let Some(reply) = reply.map_err(malformed)? {
            peer.send(&ToMember::Lock(reply));
        }
        Ok(())
    }

    fn forwarded(
        &self,
        (id, branch): (CommitId, u64),
        token: Option<String>,
        set: WriteSet,
    ) -> Forwarded {
        let id_and_branch = (id, self.hub.engine_branch(branch));
        Forwarded {
            id_and_branch,
            token,
            set,
            received: None,
            mailbox: None,
        }
    }

    /// Runs a commit and adds its outcome to `batch`. Returns false instead if the commit has to wait and
    /// `hands_off_at` returns true for that wait. Calling this again, on any thread, resumes the commit.
    pub(super) fn commit(
        &self,
        peer: &Peer,
        Forwarded {
            id_and_branch,
            token,
            set,
            received: kept,
            mailbox,
        }: &mut Forwarded,
        hands_off_at: HandsOffAt,
        batch: &mut Batch,
    ) -> io::Result<bool> {
        let (cluster, slot) = (&self.cluster, id_and_branch.0.slot);
        let is_unbounded = Cell::new(set.is_spilled());
        let is_canceled = || mailbox.as_ref().is_some_and(|it| it.is_canceled());
        let should_abort = || {
            self.is_overdue()
                || is_unbounded.get() && (is_canceled() || peer.detached.has_link_ended())
        };
        let parts = cluster.parts();
        let remote = parts.storage.remote.as_ref();
        let remote = remote.map(|remote| (remote, parts.volume.last_assigned_lsn()));
        let mut receive = || match kept.take() {
            Some(received) => Ok(Ok(*received)),
            None => cluster.run(&should_abort, |engine| {
                engine.receive(&peer.guest, *id_and_branch, set)
            }),
        };
        let received = match (
            cluster.check_writable().and_then(|()| receive()),
            mailbox.as_deref(),
        ) {
            (Ok(Ok(received)), Some(mailbox)) if received.lacks_rows() => {
                self.fetch_rows(peer, (slot, mailbox), received, &should_abort)
            }
            (received, _) => received,
        };
        let mut outcome = match received {
            Ok(received) => {
                let mut received = received.map_err(malformed)?;
                let outcome = cluster.run(&should_abort, |engine| {
                    let commit = cluster.committing(engine, |engine| {
                        let token = token.as_deref();
                        engine.commit_received(&peer.guest, &mut received, wall_us(), token)
                    });
                    if commit.as_ref().is_err_and(is_unbounded_wait) {
                        is_unbounded.set(true);
                    }
                    match commit {
                        Err(stop) if hands_off_at(&stop, set) => Ok(None),
                        commit => commit.map(Some),
                    }
                });
                *kept = matches!(outcome, Ok(None)).then(|| Box::new(received));
                outcome
            }
            Err(error) => Err(error),
        };
        match (&outcome, remote) {
            (Ok(None), _) => return Ok(false),
            (Err(Error::Interrupted), _) if is_canceled() => outcome = Ok(None),
            // Attribute the LSNs since `before` to this member. If it is a courier, it will send those records to the
            // storage nodes. Skip a commit that spilled or waited for a spilled one: it ran for so long that most of
            // those LSNs belong to other members.
            (Ok(Some(commit)), Some((remote, before))) if !is_unbounded.get() => {
                (remote.couriers).note_commit(peer.session, (before, commit.lsn));
            }
            _ => {}
        }
        batch.commits.push((slot, outcome));
        Ok(true)
    }

    fn resolve(&self, id: CommitId) -> Result<Option<Commit>> {
        let (cluster, should_abort) = (&self.cluster, || self.is_overdue());
        let Some(found) = cluster.run(&should_abort, |engine| engine.commit_of(id))? else {
            return Ok(None);
        };
        cluster.wait_durable(found.lsn, &should_abort)?;
        // The engine knows only an upper bound on the commit's LSN, so look up the exact LSN by the commit's timestamp.
        let lsn = cluster.lsn_at(found.time_us).unwrap_or(found.lsn);
        Ok(Some(Commit {
            lsn,
            after: lsn,
            ..found
        }))
    }
}
