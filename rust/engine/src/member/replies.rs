//! Answers a member's commits and syncs once they are durable.
//!
//! If the member has no other transaction in progress, its link waits for durability, which saves a context switch.
//! Otherwise the replies are queued, so that the link serves lock requests meanwhile.

use aurora_page::inject_bug;

use crate::error::EngineError;
use crate::forwarding::forwarder::CommitReply;
use crate::member::hub::{Hub, Peer};
use crate::member::message::{SyncRequest, ToMember};
use crate::member::ports::{LinkError, OwnerProcess, sendable};
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use crate::txn::Commit;

/// The replies to one member that wait for durability.
pub struct Batch<E> {
    /// The outcome in each slot. `Ok(None)` means that the transaction did not commit.
    pub(super) commits: Vec<(u32, Result<Option<Commit>, E>)>,
    sync: Option<SyncRequest>,
}

impl<E> Default for Batch<E> {
    fn default() -> Batch<E> {
        let (commits, sync) = (Vec::new(), None);
        Batch { commits, sync }
    }
}

impl<E> Batch<E> {
    /// Merges a sync with the earlier ones, so that one wait and one check of the epoch serve them all.
    pub(super) fn add_sync(&mut self, later: SyncRequest) {
        let earlier = self.sync.unwrap_or_default();
        self.sync = Some(SyncRequest {
            ticket: later.ticket.max(earlier.ticket),
            durable: later.durable.max(earlier.durable),
            checks_epoch: later.checks_epoch || earlier.checks_epoch,
        });
    }
}

impl<E: LinkError> Batch<E> {
    /// Whether the member will validate a commit again and resend it. The slow commits that are queued must then run
    /// before this reply, because a schema change among them would make the resent commit fail in the same way.
    pub fn causes_resend(&self) -> bool {
        let is_too_old = |it: &EngineError| matches!(it, EngineError::SnapshotTooOld { .. });
        matches!(&self.commits[..], [(_, Err(error))] if error.as_engine().is_some_and(is_too_old))
    }
}

/// Who waits until a batch is durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Replier {
    /// The link, with [`Hub::reply`].
    Link,
    /// The link's [`ReplyQueue`].
    Queue,
}

/// The batches of one link that are answered beside it. They are merged, so the queue's size is bounded by the member's
/// commits in flight.
pub struct ReplyQueue<E> {
    /// The batches that nobody is answering yet, and their number.
    merged: Mutex<(Batch<E>, usize)>,
    /// The number of batches not yet answered.
    pending: AtomicUsize,
    /// Whether a pending batch needs an epoch check. Later syncs then need one too, because the reply to a later ticket
    /// also answers the earlier ones [18].
    is_confirming: AtomicBool,
}

impl<E> Default for ReplyQueue<E> {
    fn default() -> ReplyQueue<E> {
        ReplyQueue {
            merged: Mutex::default(),
            pending: AtomicUsize::new(0),
            is_confirming: AtomicBool::new(false),
        }
    }
}

impl<E> ReplyQueue<E> {
    /// Adds a batch.
    pub fn push(&self, later: Batch<E>) {
        self.pending.fetch_add(1, Ordering::AcqRel);
        let (batch, count) = &mut *self.merged.lock();
        batch.commits.extend(later.commits);
        if let Some(sync) = later.sync {
            (self.is_confirming).fetch_or(sync.checks_epoch, Ordering::Relaxed);
            batch.add_sync(sync);
        }
        *count += 1;
    }

    /// Passes the batches so far to `reply`, as one.
    pub fn answer(&self, reply: impl FnOnce(Batch<E>)) {
        let (batch, count) = std::mem::take(&mut *self.merged.lock());
        if count > 0 {
            reply(batch);
            self.pending.fetch_sub(count, Ordering::AcqRel);
        }
    }
}

impl<X> Hub<X> {
    /// Takes the batch of the messages that a link has just served. Returns what is left to answer, and who does it.
    pub fn route<P: OwnerProcess>(
        &self,
        process: &P,
        (peer, queue): (&Peer<X>, &ReplyQueue<P::Error>),
        mut batch: Batch<P::Error>,
    ) -> Option<(Replier, Batch<P::Error>)> {
        let is_pending = queue.pending.load(Ordering::Acquire) > 0;
        let is_busy = is_pending || peer.guest.has_locks();
        let was_confirming = (queue.is_confirming).fetch_and(is_pending, Ordering::Relaxed);
        if let Some(sync) = &mut batch.sync {
            sync.checks_epoch |= was_confirming && is_pending;
        }
        // A new transaction is waiting for this sync, so answer it ahead of the queued commits.
        let is_ready = |sync: &mut SyncRequest| is_busy && process.is_durable(sync.durable);
        if let sync @ Some(_) = batch.sync.take_if(is_ready) {
            let commits = Vec::new();
            self.reply(process, peer, Batch { commits, sync });
        }
        let replier = match is_busy {
            true => Replier::Queue,
            false => Replier::Link,
        };
        (!batch.commits.is_empty() || batch.sync.is_some()).then_some((replier, batch))
    }

    /// Waits until a batch is durable, and sends it after the feed that it depends on.
    pub fn reply<P: OwnerProcess>(&self, process: &P, peer: &Peer<X>, batch: Batch<P::Error>) {
        let confirm = |(slot, outcome)| Some((slot, confirmed(process, outcome)?));
        let replies = Vec::from_iter(batch.commits.into_iter().filter_map(confirm));
        let put = |message: ToMember<P::Error>| peer.outbox.put(&message);
        let sync = batch.sync.unwrap_or_default();
        let ticket = match sync.checks_epoch.then(|| process.confirm_epoch()) {
            // Leave the ticket unanswered. The member repeats the sync with the next owner.
            _ if process.is_replaced() => 0,
            Some(Err(error)) => {
                put(ToMember::Unconfirmed(sync.ticket, sendable(error)));
                0
            }
            _ => sync.ticket,
        };
        let published = process.with_engine(|engine| engine.published());
        let failure = process.wait_durable(sync.durable.min(published)).err();
        self.before_reply(process, peer, ticket);
        if let Some(failure) = failure.filter(|it| !it.is_interrupted() && !process.is_replaced()) {
            put(ToMember::NotDurable(sendable(failure)));
        }
        for (slot, reply) in replies {
            put(ToMember::Committed(slot, reply));
        }
        peer.outbox.flush();
    }
}

/// Waits until a commit's outcome is final. `None` leaves the member to ask the next owner [17].
fn confirmed<P: OwnerProcess>(
    process: &P,
    outcome: Result<Option<Commit>, P::Error>,
) -> Option<CommitReply<P::Error>> {
    let error = match outcome {
        Ok(None) => return Some(CommitReply::NotCommitted),
        Ok(Some(commit)) => {
            inject_bug!(AnsweredBeforeDurable => return Some(CommitReply::Committed(commit)));
            match process.confirm(&commit) {
                Ok(()) => return Some(CommitReply::Committed(commit)),
                Err(error) => error,
            }
        }
        Err(error) => error,
    };
    if error.is_interrupted() || process.is_replaced() {
        return None;
    }
    let error = sendable(error);
    Some(match error.as_engine() {
        Some(refusal) => CommitReply::Refused(refusal.clone()),
        None if error.is_unknown_commit() => CommitReply::Unknown(error),
        None => CommitReply::Failed(error),
    })
}

#[cfg(test)]
mod tests {
    use aurora_page::Lsn;

    use super::*;

    /// The queue must stay bounded, because a member can send any number of syncs while the disks hang.
    #[test]
    fn waiting_syncs_become_one() {
        let sync = |ticket: u32, durable: u32, checks_epoch| SyncRequest {
            ticket: ticket.into(),
            durable: Lsn(durable.into()),
            checks_epoch,
        };
        let queue = ReplyQueue::<()>::default();
        for ticket in 1..=1000 {
            queue.push(Batch {
                commits: Vec::from_iter((ticket % 500 == 0).then_some((ticket, Ok(None)))),
                sync: Some(sync(ticket, ticket % 700, ticket == 2)),
            });
        }
        let (batch, count) = queue.merged.into_inner();
        assert_eq!((count, queue.pending.into_inner()), (1000, 1000));
        assert_eq!(batch.sync, Some(sync(1000, 699, true)));
        let slots: Vec<u32> = batch.commits.iter().map(|(slot, _)| *slot).collect();
        assert_eq!(slots, [500, 1000]);
    }
}
