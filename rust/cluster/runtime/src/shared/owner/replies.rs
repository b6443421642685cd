//! Answers a member's commits once they are durable.
//!
//! If the member has no other transaction in progress, the link's thread waits for durability itself, which saves a
//! context switch. Otherwise a separate reply thread waits, so that lock requests are served meanwhile.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{self, Scope};

use aurora_engine::Commit;
use aurora_os::error::{Error, Result};
use aurora_page::Lsn;
use parking_lot::Mutex;

use crate::shared::message::{ToMember, sendable};
use crate::shared::owner::Server;
use crate::shared::owner::hub::Peer;

/// The replies that wait for durability.
#[derive(Default)]
pub(super) struct Batch {
    pub commits: Vec<(u32, Result<Option<Commit>>)>,
    /// A *sync* is a member's request to catch up with the feed, and its *ticket* is its sequence number. Pending syncs
    /// are merged into one: the newest ticket, and the highest LSN that must be durable.
    sync: Option<(u64, Lsn)>,
    /// Whether the owner must confirm that its epoch is still current before it answers the sync. One check serves all
    /// requests that have arrived.
    pub checks_epoch: bool,
}

impl Batch {
    pub fn add_sync(&mut self, (ticket, durable): (u64, Lsn)) {
        let earlier = self.sync.unwrap_or_default();
        self.sync = Some((ticket.max(earlier.0), durable.max(earlier.1)));
    }
}

/// The reply thread's backlog. Batches are merged, so its size is bounded by the member's commits in flight.
#[derive(Default)]
struct Waiting {
    /// The merged batches that the reply thread has not picked up, and how many were merged.
    merged: Mutex<(Batch, usize)>,
    /// The number of batches not yet answered.
    pending: AtomicUsize,
}

impl Waiting {
    fn add(&self, later: Batch) {
        self.pending.fetch_add(1, Ordering::AcqRel);
        let (batch, count) = &mut *self.merged.lock();
        batch.commits.extend(later.commits);
        later.sync.into_iter().for_each(|sync| batch.add_sync(sync));
        batch.checks_epoch |= later.checks_epoch;
        *count += 1;
    }

    /// The body of a reply thread: answers the backlog after each wake-up.
    fn answer_all(&self, woken: &Receiver<()>, answer: impl Fn(Batch)) {
        for () in woken {
            let (batch, count) = std::mem::take(&mut *self.merged.lock());
            if count > 0 {
                answer(batch);
                self.pending.fetch_sub(count, Ordering::AcqRel);
            }
        }
    }
}

/// A handle through which any thread can pass batches to the reply thread.
pub(super) struct Replier {
    wake: SyncSender<()>,
    waiting: Arc<Waiting>,
}

impl Replier {
    pub fn send(&self, batch: Batch) {
        self.waiting.add(batch);
        // The send fails only if a wake-up is already pending, or the thread has closed the link.
        let _ = self.wake.try_send(());
    }
}

/// The replies of one link. After a drop, the reply thread finishes its backlog and exits.
pub(super) struct Replies<'scope, 'env> {
    server: &'env Server,
    peer: &'env Peer,
    scope: &'scope Scope<'scope, 'env>,
    /// Wakes the reply thread. `None` until that thread has started.
    wake: Option<SyncSender<()>>,
    waiting: Arc<Waiting>,
    /// Whether a pending batch needs an epoch check. Later syncs then need one too, because the reply to a later ticket
    /// also answers the earlier ones [18].
    is_confirming: bool,
}

impl<'scope, 'env> Replies<'scope, 'env> {
    pub fn new(server: &'env Server, peer: &'env Peer, scope: &'scope Scope<'scope, 'env>) -> Self {
        Replies {
            server,
            peer,
            scope,
            wake: None,
            waiting: Arc::default(),
            is_confirming: false,
        }
    }

    /// Answers a batch, now or later. Commits are answered in order.
    pub fn send(&mut self, mut batch: Batch) {
        let (server, peer) = (self.server, self.peer);
        let is_durable = |(_, lsn): &mut (u64, Lsn)| server.cluster.is_durable_in_timeline(*lsn);
        let is_pending = self.waiting.pending.load(Ordering::Acquire) > 0;
        let is_shared = is_pending || peer.guest.has_locks();
        self.is_confirming &= is_pending;
        batch.checks_epoch |= self.is_confirming && batch.sync.is_some();
        // A new transaction is waiting for this sync, so answer it ahead of the queued commits.
        if is_shared && let Some(sync) = batch.sync.take_if(is_durable) {
            server.reply(
                peer,
                Batch {
                    commits: Vec::new(),
                    sync: Some(sync),
                    checks_epoch: std::mem::take(&mut batch.checks_epoch),
                },
            );
        }
        if batch.commits.is_empty() && batch.sync.is_none() {
            return;
        }
        match is_shared.then(|| self.replier()).flatten() {
            Some(replier) => {
                self.is_confirming |= batch.checks_epoch;
                replier.send(batch);
            }
            None => server.reply(peer, batch),
        }
    }

    /// Returns a handle to the reply thread, starting it if needed. `None` if it cannot be started.
    pub fn replier(&mut self) -> Option<Replier> {
        if self.wake.is_none() {
            self.wake = self.start_thread();
        }
        let (wake, waiting) = (self.wake.clone()?, self.waiting.clone());
        Some(Replier { wake, waiting })
    }

    fn start_thread(&self) -> Option<SyncSender<()>> {
        let (server, peer, waiting) = (self.server, self.peer, self.waiting.clone());
        let (wake, woken) = sync_channel(1);
        let answer = move || {
            if catch_unwind(AssertUnwindSafe(|| {
                waiting.answer_all(&woken, |batch| server.reply(peer, batch));
            }))
            .is_err()
            {
                peer.outbox.close();
            }
        };
        let thread = thread::Builder::new().name("aurora-reply".into());
        thread.spawn_scoped(self.scope, answer).ok().map(|_| wake)
    }
}

impl Server {
    pub(super) fn reply(&self, peer: &Peer, batch: Batch) {
        let (cluster, should_abort) = (&self.cluster, || self.is_overdue());
        let confirm = |(slot, outcome): (u32, Result<Option<Commit>>)| {
            let confirmed =
                |commit: Commit| cluster.confirm(&commit, &should_abort).map(|()| commit);
            match outcome.and_then(|commit| commit.map(confirmed).transpose()) {
                // Send no reply. The member asks the next owner for the outcome.
                Err(Error::Interrupted) => None,
                Err(_) if self.is_replaced() => None,
                outcome => Some(ToMember::Committed {
                    slot,
                    outcome: outcome.map_err(sendable),
                }),
            }
        };
        let replies: Vec<ToMember> = batch.commits.into_iter().filter_map(confirm).collect();
        let (mut ticket, durable) = batch.sync.unwrap_or_default();
        let link = &cluster.parts().storage.link;
        match batch.checks_epoch.then(|| link.confirm_epoch()) {
            // Leave the ticket unanswered. The member repeats the sync with the next owner.
            _ if self.is_replaced() => ticket = 0,
            Some(Err(error)) => {
                let ticket = std::mem::take(&mut ticket);
                peer.outbox
                    .put(&ToMember::Unconfirmed(ticket, sendable(error)));
            }
            _ => {}
        }
        let failure = cluster
            .wait_durable(durable.min(cluster.engine().published()), &should_abort)
            .err();
        let mut feed = self.hub.lock();
        feed.before_reply(cluster.vdl(), peer);
        feed.queue_durable(peer, ticket);
        drop(feed);
        let is_final =
            |failure: &Error| !matches!(failure, Error::Interrupted) && !self.is_replaced();
        if let Some(failure) = failure.filter(is_final) {
            peer.outbox.put(&ToMember::NotDurable(sendable(failure)));
        }
        replies.iter().for_each(|reply| peer.outbox.put(reply));
        peer.outbox.flush();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The backlog must stay bounded, because a member can send any number of sync requests while the disks hang.
    #[test]
    fn waiting_syncs_become_one() {
        let waiting = Waiting::default();
        for ticket in 1..=1000_u32 {
            waiting.add(Batch {
                commits: Vec::from_iter((ticket % 500 == 0).then_some((ticket, Ok(None)))),
                sync: Some((ticket.into(), Lsn(u64::from(ticket % 700)))),
                checks_epoch: ticket == 2,
            });
        }
        let (batch, count) = waiting.merged.into_inner();
        assert_eq!((count, waiting.pending.into_inner()), (1000, 1000));
        assert_eq!(
            (batch.sync, batch.checks_epoch),
            (Some((1000, Lsn(699))), true)
        );
        let slots: Vec<u32> = batch.commits.iter().map(|(slot, _)| *slot).collect();
        assert_eq!(slots, [500, 1000]);
    }
}
