//! Serves one member's link: lock requests, commits and reports.
//!
//! The thread numbers all commits that have arrived, then waits until they are durable. It may lead the group commit.

use std::io;

use aurora_engine::{Commit, CommitId, CommitRequest, Stop, WriteSet};
use aurora_page::Lsn;

use crate::error::Error;
use crate::options::MemberRole;
use crate::shared::message::{ToMember, ToOwner, sendable};
use crate::shared::owner::Server;
use crate::shared::owner::hub::Peer;
use crate::shared::socket::{Inbox, POLL, malformed};
use crate::util::clock::wall_us;

/// The replies that wait for durability.
#[derive(Default)]
struct Batch {
    commits: Vec<(u32, Result<Option<Commit>, Error>)>,
    /// The newest ticket, and the highest LSN that was asked for.
    sync: Option<(u64, Lsn)>,
}

impl Server {
    /// Returns when the link ends, the member breaks the protocol, or its lease runs out.
    pub(super) fn serve_link(&self, peer: &Peer, inbox: &mut Inbox) -> io::Result<()> {
        self.gate.pass();
        // Counted in reads, so that a pause of this process does not end the lease of others.
        let mut silent_reads = 0;
        while POLL * silent_reads < self.settings.lease() {
            let mut batch = Batch::default();
            let mut is_asked = false;
            while let Some(message) = inbox.next()? {
                is_asked |= !matches!(message, ToOwner::Report(_));
                self.serve_message(peer, message, &mut batch)?;
            }
            if is_asked {
                self.reply(peer, batch);
            }
            let has_read = inbox.fill(&peer.outbox.socket)?;
            silent_reads = if has_read { 0 } else { silent_reads + 1 };
        }
        let detail = format!(
            "it was silent for {:?}, so its locks were released",
            self.settings.lease()
        );
        self.cluster
            .parts()
            .storage
            .note_event("lease expired", &peer.name, detail);
        Ok(())
    }

    fn serve_message(&self, peer: &Peer, message: ToOwner, batch: &mut Batch) -> io::Result<()> {
        match message {
            ToOwner::Report(report) => {
                peer.guest.report(report.points);
                *peer.report.lock() = Some(report);
            }
            ToOwner::Sync { ticket, durable } => {
                let earlier = batch.sync.unwrap_or_default();
                batch.sync = Some((ticket.max(earlier.0), durable.max(earlier.1)));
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
                let outcome = self.commit(peer, named, &set, token.as_deref())?;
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

    fn reply(&self, peer: &Peer, batch: Batch) {
        if batch.commits.is_empty() && batch.sync.is_none() {
            return;
        }
        let (cluster, gives_up) = (&self.cluster, || self.is_overdue());
        let confirm = |(slot, outcome): (u32, Result<Option<Commit>, Error>)| {
            let confirmed = |commit: Commit| cluster.confirm(&commit, &gives_up).map(|()| commit);
            match outcome.and_then(|commit| commit.map(confirmed).transpose()) {
                // The member asks the next owner.
                Err(Error::Interrupted) => None,
                outcome => Some(ToMember::Committed {
                    slot,
                    outcome: outcome.map_err(sendable),
                }),
            }
        };
        let replies: Vec<ToMember> = batch.commits.into_iter().filter_map(confirm).collect();
        let (ticket, durable) = batch.sync.unwrap_or_default();
        let failure = cluster
            .wait_durable(durable.min(cluster.engine().published()), &gives_up)
            .err();
        let mut feed = self.hub.lock();
        self.hub.note_durable(&mut feed, cluster.vdl());
        feed.tell_durable(peer, ticket);
        drop(feed);
        if let Some(failure) = failure.filter(|failure| !matches!(failure, Error::Interrupted)) {
            peer.outbox.put(&ToMember::NotDurable(sendable(failure)));
        }
        replies.iter().for_each(|reply| peer.outbox.put(reply));
        peer.outbox.flush();
    }
}
