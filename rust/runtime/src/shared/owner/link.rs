//! Serves one member's link: lock requests, commits and reports.
//!
//! The link's thread numbers all commits that have arrived, and [`Replies`] answers them once they are durable.

use std::sync::atomic::Ordering;
use std::{io, thread};

use aurora_engine::{Commit, CommitId, CommitRequest, Stop, WriteSet};
use aurora_proto::Volume;

use crate::error::Error;
use crate::options::MemberRole;
use crate::shared::message::{ToMember, ToOwner};
use crate::shared::owner::Server;
use crate::shared::owner::hub::Peer;
use crate::shared::owner::replies::{Batch, Replies};
use crate::shared::socket::{Inbox, POLL, malformed};
use crate::util::clock::wall_us;

impl Server {
    /// Returns when the link ends, the member breaks the protocol, or its lease runs out.
    pub(super) fn serve_link(&self, peer: &Peer, inbox: &mut Inbox) -> io::Result<()> {
        self.gate.pass();
        *peer.takes_locks.write() = true;
        thread::scope(|scope| self.read_link(peer, inbox, Replies::new(self, peer, scope)))
    }

    fn read_link(
        &self,
        peer: &Peer,
        inbox: &mut Inbox,
        mut replies: Replies<'_, '_>,
    ) -> io::Result<()> {
        // Counted in reads, so that a pause of this process does not end the lease of others.
        let mut silent_reads = 0;
        while POLL * silent_reads < self.settings.lease() {
            let mut batch = Batch::default();
            while let Some(message) = inbox.next()? {
                let is_ordered = matches!(message, ToOwner::Lock(_) | ToOwner::Commit(_));
                self.serve_message(peer, message, &mut batch)?;
                peer.served.fetch_add(is_ordered.into(), Ordering::AcqRel);
            }
            replies.send(batch);
            let has_read = inbox.fill(&peer.outbox.socket)?;
            silent_reads = if has_read { 0 } else { silent_reads + 1 };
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

    pub(super) fn serve_message(
        &self,
        peer: &Peer,
        message: ToOwner,
        batch: &mut Batch,
    ) -> io::Result<()> {
        match message {
            ToOwner::Report(report) => {
                peer.guest.report(report.points);
                *peer.report.lock() = Some(report);
            }
            ToOwner::Sync {
                ticket,
                durable,
                confirms,
            } => {
                batch.add_sync((ticket, durable));
                batch.confirms |= confirms;
            }
            _ if peer.role == MemberRole::Reader => {
                return Err(malformed("a reader tried to write"));
            }
            ToOwner::Lock(request) => {
                let reply = self.cluster.engine().serve_lock(&peer.guest, request);
                if let Some(reply) = reply.map_err(malformed)? {
                    peer.send(&ToMember::Lock(reply));
                }
            }
            ToOwner::Commit(CommitRequest::Commit {
                id,
                branch,
                token,
                set,
            }) => {
                let named = (id, self.hub.engine_branch(branch));
                let parts = self.cluster.parts();
                let remote = parts.storage.remote.as_ref();
                let remote = remote.map(|remote| (remote, parts.volume.numbered()));
                let outcome = self.commit(peer, named, &set, token.as_deref())?;
                if let (Some((remote, before)), Ok(commit)) = (remote, &outcome) {
                    (remote.couriers).note_commit(peer.session, (before, commit.lsn));
                }
                batch.commits.push((id.slot, outcome.map(Some)));
            }
            ToOwner::Commit(CommitRequest::Resolve(id)) => {
                // A failed lookup says nothing about the commit.
                let outcome = self.resolve(id).map_err(|error| match error {
                    Error::Interrupted => error,
                    error => Error::unknown_commit(error),
                });
                batch.commits.push((id.slot, outcome));
            }
        }
        Ok(())
    }

    fn commit(
        &self,
        peer: &Peer,
        named: (CommitId, u64),
        set: &WriteSet,
        token: Option<&str>,
    ) -> io::Result<Result<Commit, Error>> {
        let (cluster, gives_up) = (&self.cluster, || self.is_overdue());
        let receive = || cluster.run(&gives_up, |engine| engine.receive(&peer.guest, named, set));
        let mut received = match cluster.check_writable().and_then(|()| receive()) {
            Ok(received) => received.map_err(malformed)?,
            Err(error) => return Ok(Err(error)),
        };
        Ok(cluster.run(&gives_up, |engine| -> Result<_, Stop> {
            cluster.committing(engine, |engine| {
                engine.commit_received(&peer.guest, &mut received, wall_us(), token)
            })
        }))
    }

    fn resolve(&self, id: CommitId) -> Result<Option<Commit>, Error> {
        let (cluster, gives_up) = (&self.cluster, || self.is_overdue());
        let Some(found) = cluster.run(&gives_up, |engine| engine.commit_of(id))? else {
            return Ok(None);
        };
        cluster.wait_durable(found.lsn, &gives_up)?;
        // The engine knows only an upper bound of the LSN. The time gives the exact one.
        let lsn = cluster.lsn_at(found.time_us).unwrap_or(found.lsn);
        Ok(Some(Commit {
            lsn,
            after: lsn,
            ..found
        }))
    }
}
