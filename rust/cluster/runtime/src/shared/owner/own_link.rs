//! A shortcut for the member in the owner's process: its threads run their own lock requests and commits directly,
//! instead of sending them over the member's socket (its link).
//!
//! The protocol is the same as for other members. A request still uses the socket if an earlier one sent there has not
//! been served, which keeps each transaction's requests in order. Replies and the change stream (the feed) go through
//! one queue, which keeps them in order too.

use std::cell::Cell;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use aurora_engine::{CommitRequest, DirectRequest, LockRequest, Stop, WriteSet};
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_os::util::interrupt::Interrupt;
use aurora_page::Lsn;
use parking_lot::RwLock;

use crate::shared::message::{ToMember, ToOwner};
use crate::shared::owner::Server;
use crate::shared::owner::hub::Peer;
use crate::shared::owner::replies::{Batch, Replier};
use crate::shared::owner::slow::{HandsOffAt, is_long_wait};
use crate::shared::socket::{Outbox, frame_of, without_wakeup};

/// [`OwnLink::try_commit`] declines a commit of at least this many rows or KiB. Running it on the calling thread would
/// stall an event loop, and a cache miss would waste the work done.
const IMMEDIATE_SIZE_MAX: usize = 256;

/// Applies the messages in the member's in-memory queue. Returns false if that would exceed the [`Effort`].
pub(in crate::shared) type Follow = Arc<dyn Fn(Effort) -> bool + Send + Sync>;

/// How long a thread may spend on the member's in-memory queue.
#[derive(Clone, Copy)]
pub(in crate::shared) enum Effort {
    /// Only briefly, because the thread might be holding Python's GIL or running an event loop.
    Brief,
    Unlimited,
}

/// The in-process shortcut from a member to the owner. It does nothing once the link has ended.
pub(in crate::shared) struct OwnLink {
    server: Weak<Server>,
    peer: Weak<Peer>,
    /// The waits at which a commit moves to another thread.
    hands_off_at: HandsOffAt,
    /// The number of lock requests and commits sent through the socket.
    sent: AtomicU64,
    follow: Follow,
    /// Answers the commits for which no thread waits. Its thread starts with the first such commit.
    replier: OnceLock<Option<Replier>>,
}

impl OwnLink {
    pub(super) fn new(server: &Arc<Server>, peer: &Arc<Peer>, follow: Follow) -> OwnLink {
        OwnLink {
            server: Arc::downgrade(server),
            peer: Arc::downgrade(peer),
            hands_off_at: match server.cluster.parts().storage.remote {
                Some(_) => waits_for_network,
                None => waits_for_storage,
            },
            sent: AtomicU64::new(0),
            follow,
            replier: OnceLock::new(),
        }
    }

    /// Diverts the owner's further messages from the socket to an in-memory queue, and returns that queue.
    pub fn use_local_queue(&self) -> Option<Arc<Outbox>> {
        let peer = self.peer.upgrade()?;
        peer.outbox
            .use_local_queue(frame_of(&ToMember::CheckLocalQueue).ok()?);
        Some(peer.outbox.clone())
    }

    /// Counts a lock request or commit before it goes into the socket.
    pub fn note_sent(&self) {
        self.sent.fetch_add(1, Ordering::AcqRel);
    }

    /// Whether a request may skip the socket now.
    ///
    /// A large commit may skip the socket even if earlier requests are pending there, because sending its rows would
    /// block the link. Running it before them is safe, because it already holds all its locks.
    pub fn is_direct(&self, is_large_commit: bool) -> bool {
        self.peer.upgrade().is_some_and(|peer| {
            let is_idle =
                peer.requests_served.load(Ordering::Acquire) == self.sent.load(Ordering::Acquire);
            (is_large_commit || is_idle)
                && peer.may_take_locks.try_read().is_some_and(|takes| *takes)
        })
    }

    /// Tries to take an uncontended lock directly in the owner's lock table, and returns whether it did. See
    /// [`aurora_engine::Guest::take_directly`].
    pub fn take(&self, request: &DirectRequest, applied: Lsn) -> bool {
        self.peer.upgrade().is_some_and(|peer| {
            // Hold the `may_take_locks` guard throughout, so that a concurrent hand-over sees the newly acquired lock.
            let may_take = peer.may_take_locks.try_read();
            may_take.as_deref() == Some(&true) && peer.guest.take_directly(request, applied)
        })
    }

    /// Runs a lock request on the calling thread. [`OwnLink::is_direct`] must have returned true.
    pub fn serve_lock(&self, request: LockRequest) {
        if let Some((server, peer)) = self.server.upgrade().zip(self.peer.upgrade()) {
            serve_apart(&peer, |batch| {
                server.serve_message(&peer, ToOwner::Lock(request), batch)
            });
        }
    }

    /// Lets the member catch up with the feed, after waiting for the LSN `durable` to become durable. Returns the feed
    /// position (the owner's progress counter) and the durable LSN. The member reaches both by applying its in-memory
    /// queue. Returns `None` if the member must send this request through the socket instead.
    ///
    /// # Errors
    /// [`Error::Interrupted`].
    pub fn sync(&self, durable: Lsn, interrupt: Interrupt<'_>) -> Result<Option<(u64, Lsn)>> {
        let both = self.server.upgrade().zip(self.peer.upgrade());
        let Some((server, peer)) = both.filter(|(_, peer)| peer.outbox.has_local_queue()) else {
            return Ok(None);
        };
        let cluster = &server.cluster;
        let durable = durable.min(cluster.engine().published());
        match wait_on_link(&peer.may_take_locks, interrupt, |stop| {
            cluster.wait_durable(durable, stop)
        })? {
            Some(Ok(())) if !server.is_replaced() => {}
            _ => return Ok(None),
        }
        // Hold this guard so that the answer cannot be stale: the next owner cannot open the cluster and acknowledge
        // later commits until the guard is released.
        let Some(_serving) = peer.may_take_locks.try_read().filter(|takes| **takes) else {
            return Ok(None);
        };
        let mut feed = server.hub.lock();
        feed.before_reply(cluster.vdl(), &peer);
        feed.queue_durable(&peer, 0);
        Ok(Some((feed.publisher.position(), feed.publisher.durable())))
    }

    /// Gives a small commit its LSN and releases its locks, if that needs no wait. Returns its reply, for
    /// [`OwnLink::answer`] or [`OwnLink::answer_later`]. [`OwnLink::is_direct`] must have returned true.
    ///
    /// If the commit cannot run at once, this has no effect and leaves `request` set. The commit gets no courier, which
    /// would send from this same process.
    pub fn try_commit(&self, request: &mut Option<CommitRequest>) -> Option<Batch> {
        let Some(CommitRequest::Commit {
            id,
            branch,
            token,
            set,
        }) = &*request
        else {
            return None;
        };
        if set.has_drafts() || set.reaches(IMMEDIATE_SIZE_MAX) {
            return None;
        }
        let (server, peer) = self.server.upgrade().zip(self.peer.upgrade())?;
        let (cluster, id_and_branch) = (&server.cluster, (*id, server.hub.engine_branch(*branch)));
        let attempt = |batch: &mut Batch| {
            let engine = cluster.engine();
            // Check for a volume failure first, because after a full disk `check_writable` retries the pending writes,
            // and this call must not block.
            if cluster.check_open().is_ok()
                && cluster.parts().volume.failure().is_none()
                && cluster.check_writable().is_ok()
                && let Ok(Ok(mut received)) = engine.receive(&peer.guest, id_and_branch, set)
                && let Ok(commit) = cluster.committing(&engine, |engine| {
                    engine.commit_received(&peer.guest, &mut received, wall_us(), token.as_deref())
                })
            {
                batch.commits.push((id.slot, Ok(Some(commit))));
            }
            Ok(())
        };
        let batch = without_wakeup(|| serve_apart(&peer, attempt));
        if !(self.follow)(Effort::Brief) {
            // Wake the member's thread to apply the queue instead.
            peer.outbox.flush();
        }
        if batch.as_ref().is_some_and(|it| it.commits.is_empty()) {
            return None;
        }
        *request = None;
        batch
    }

    /// Runs a commit on the calling thread, and returns its reply as [`OwnLink::try_commit`] does. Returns `None` if
    /// another thread or the next owner will answer it.
    pub fn commit(&self, request: CommitRequest) -> Option<Batch> {
        let (server, peer) = self.server.upgrade().zip(self.peer.upgrade())?;
        let mut waiting = None;
        let serve = |batch: &mut Batch| match request {
            CommitRequest::Commit {
                id,
                branch,
                token,
                set,
            } => {
                let mut commit = server.forwarded((id, branch), token, set);
                let has_outcome = !commit.set.is_spilled()
                    && server.commit(&peer, &mut commit, self.hands_off_at, batch)?;
                waiting = (!has_outcome).then_some(commit);
                Ok(())
            }
            request => server.serve_message(&peer, ToOwner::Commit(request), batch),
        };
        let batch = without_wakeup(|| serve_apart(&peer, serve));
        // Apply the feed now, so that transactions waiting for this commit's locks need not wait for its fsync.
        (self.follow)(Effort::Unlimited);
        if let Some(commit) = waiting {
            // Continue the commit on another thread, so that the caller can wait for it interruptibly. The caller
            // cannot poll for signals inside `serve_apart`: a signal handler that closes the cluster would wait for
            // that call to return, and deadlock.
            server.detach(&peer, commit);
            return None;
        }
        batch
    }

    /// Waits until a commit is durable, and delivers its reply. If the link ends first, the reply thread or the next
    /// owner delivers it.
    ///
    /// # Errors
    /// [`Error::Interrupted`]. The reply thread then delivers the reply.
    pub fn answer(&self, batch: Batch, interrupt: Interrupt<'_>) -> Result<()> {
        let Some((server, peer)) = self.server.upgrade().zip(self.peer.upgrade()) else {
            return Ok(());
        };
        if let [(_, Ok(Some(commit)))] = &batch.commits[..]
            && let stopped @ (Ok(None) | Err(_)) =
                wait_on_link(&peer.may_take_locks, interrupt, |stop| {
                    server.cluster.confirm(commit, stop)
                })
        {
            self.answer_later(batch);
            return stopped.map(drop);
        }
        without_wakeup(|| server.reply_apart(&peer, batch));
        (self.follow)(Effort::Unlimited);
        Ok(())
    }

    /// Passes a commit's reply to the reply thread, which delivers it once the commit is durable. Does not block.
    pub fn answer_later(&self, batch: Batch) {
        let start = || {
            let (server, peer) = (self.server.clone(), self.peer.clone());
            let follow = self.follow.clone();
            Replier::start(move |batch| {
                if let Some((server, peer)) = server.upgrade().zip(peer.upgrade()) {
                    without_wakeup(|| server.reply_apart(&peer, batch));
                    follow(Effort::Unlimited);
                }
            })
        };
        if let Some(replier) = self.replier.get_or_init(start) {
            replier.send(batch);
        } else if let Some(peer) = self.peer.upgrade() {
            // The reply thread could not start, so disconnect. The member reconnects and asks for the commit's outcome.
            peer.outbox.close();
        }
    }
}

/// Whether a commit that has no LSN yet must wait for storage. SQL calls are no wait: the client's thread computes them,
/// as it did for its statements.
fn waits_for_storage(stop: &Stop, set: &WriteSet) -> bool {
    is_long_wait(stop, set) && !matches!(stop, Stop::NeedResults(_))
        || matches!(stop, Stop::WaitLsn(_) | Stop::NeedSegment)
        || stop.is_back_pressure()
}

/// The same in a distributed cluster, where a page read may hang too.
fn waits_for_network(stop: &Stop, set: &WriteSet) -> bool {
    matches!(stop, Stop::NeedPage { .. }) || waits_for_storage(stop, set)
}

/// Runs a wait for the owner's storage, and returns its result. Returns `None` if the link has ended first: an owner
/// that was cut off from its nodes may wait for long, while its successor already knows the answer.
///
/// # Errors
/// [`Error::Interrupted`].
fn wait_on_link(
    is_served: &RwLock<bool>,
    interrupt: Interrupt<'_>,
    wait: impl FnOnce(Interrupt<'_>) -> Result<()>,
) -> Result<Option<Result<()>>> {
    let has_ended = Cell::new(false);
    let should_stop = || {
        has_ended.set(is_served.try_read().is_none_or(|is_served| !*is_served));
        has_ended.get() || interrupt()
    };
    match wait(&should_stop) {
        Err(Error::Interrupted) if has_ended.get() => Ok(None),
        Err(Error::Interrupted) => Err(Error::Interrupted),
        result => Ok(Some(result)),
    }
}

/// Serves a request on the calling thread, in place of the link's thread. Returns `None` if the link is closing. The
/// member then repeats the request on its next link.
pub(super) fn serve_apart(
    peer: &Peer,
    serve: impl FnOnce(&mut Batch) -> io::Result<()>,
) -> Option<Batch> {
    // Hold this guard, so that a hand-over or a reconnection of the member waits until the request is done.
    let _serving = peer.may_take_locks.try_read().filter(|takes| **takes)?;
    let mut batch = Batch::default();
    if !matches!(
        catch_unwind(AssertUnwindSafe(|| serve(&mut batch))),
        Ok(Ok(()))
    ) {
        peer.outbox.close();
        return None;
    }
    Some(batch)
}

impl Server {
    /// Sends replies from a thread other than the link's.
    pub(super) fn reply_apart(&self, peer: &Peer, batch: Batch) {
        if catch_unwind(AssertUnwindSafe(|| self.reply(peer, batch))).is_err() {
            peer.outbox.close();
        }
    }
}

#[cfg(test)]
mod tests {
    use aurora_os::util::interrupt::check_interrupt;

    use super::*;

    #[test]
    fn a_wait_ends_with_the_link_without_counting_as_interrupted() {
        let wait = |is_served, is_interrupted| {
            wait_on_link(&RwLock::new(is_served), &|| is_interrupted, check_interrupt)
        };
        assert!(matches!(wait(true, false), Ok(Some(Ok(())))));
        assert!(matches!(wait(false, false), Ok(None)));
        assert!(matches!(wait(true, true), Err(Error::Interrupted)));
    }
}
