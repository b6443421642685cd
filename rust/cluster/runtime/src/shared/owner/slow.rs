//! Runs a member's slow commits on a thread of their own, in the order of their arrival.
//!
//! All transactions of a member share one connection (its link). A slow commit on the thread that serves the link would
//! stall their locks and commits.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, Scope, ScopedJoinHandle};

use aurora_engine::{CommitId, EngineError, Received, Stop, TxnId, WriteSet};
use aurora_os::error::Error;
use parking_lot::Mutex;
use rustc_hash::FxHashSet;

use crate::shared::owner::Server;
use crate::shared::owner::detached::Mailbox;
use crate::shared::owner::hub::Peer;
use crate::shared::owner::replies::{Batch, Replier, Replies};

/// A commit of this many rows, or as many KiB, is slow.
const SLOW_SIZE: usize = 1024;
/// The lower threshold for a commit that has had a cache miss, because it may have one for each row.
const SLOW_COLD_SIZE: usize = 64;

/// A commit that a member has sent.
pub(super) struct Forwarded {
    /// The commit's id, and the id of the timeline on which its transaction ran.
    pub id_and_branch: (CommitId, u64),
    pub token: Option<String>,
    pub set: WriteSet,
    /// The partial work of a commit that was suspended at a wait.
    pub received: Option<Box<Received>>,
    /// Set once the commit has a thread of its own.
    pub mailbox: Option<Arc<Mailbox>>,
}

/// Decides what a thread does when a commit has to wait: true passes the commit to another thread, and false blocks.
pub(super) type HandsOffAt = fn(&Stop, &WriteSet) -> bool;

/// Never hands off: the thread blocks on every wait itself.
pub(super) const NEVER: HandsOffAt = |_, _| false;

/// Whether this wait makes the commit slow.
pub(super) fn is_long_wait(stop: &Stop, set: &WriteSet) -> bool {
    match stop {
        Stop::WaitCommit | Stop::NeedFeatureLevel => true,
        Stop::NeedPage { .. } => set.reaches(SLOW_COLD_SIZE),
        _ => is_unbounded_wait(stop),
    }
}

/// Whether `stop` shows that the commit is spilled, and so builds its pages in batches, that it waits for a spilled
/// commit, or that it may run a user's function. Each may take hours.
pub(super) fn is_unbounded_wait(stop: &Stop) -> bool {
    matches!(
        stop,
        Stop::Yield | Stop::StoreBlobs(_) | Stop::WaitSpilledCommit(_) | Stop::NeedResults(_)
    )
}

/// The slow commits of one link. After a drop, their thread finishes its queue and exits.
pub(super) struct SlowCommits<'scope, 'env> {
    server: &'env Arc<Server>,
    peer: &'env Arc<Peer>,
    scope: &'scope Scope<'scope, 'env>,
    thread: Option<(Sender<Forwarded>, ScopedJoinHandle<'scope, ()>)>,
    /// The transactions whose commits have no outcome yet.
    open: Arc<Mutex<FxHashSet<TxnId>>>,
}

impl<'scope, 'env> SlowCommits<'scope, 'env> {
    pub fn new(
        server: &'env Arc<Server>,
        peer: &'env Arc<Peer>,
        scope: &'scope Scope<'scope, 'env>,
    ) -> Self {
        SlowCommits {
            server,
            peer,
            scope,
            thread: None,
            open: Arc::default(),
        }
    }

    /// Whether a commit goes straight to the slow queue. Large commits do. So do schema changes while the queue is
    /// busy, because running one first would force the member to revalidate and resend the queued commits.
    pub fn takes(&self, set: &WriteSet) -> bool {
        set.reaches(SLOW_SIZE) || set.has_drafts() && !self.open.lock().is_empty()
    }

    /// Whether the commit of this transaction is under way.
    pub fn has(&self, txn: TxnId) -> bool {
        self.open.lock().contains(&txn)
    }

    /// Queues a commit. Returns it to the caller if the worker thread cannot be started.
    pub fn add(&mut self, commit: Forwarded, replies: &mut Replies<'_, '_>) -> Option<Forwarded> {
        if self.thread.is_none() {
            self.thread = replies.replier().and_then(|replier| self.start(replier));
        }
        let Some((queue, _)) = &self.thread else {
            return Some(commit);
        };
        self.open.lock().insert(commit.set.txn());
        // The send fails if the thread has closed the link. The member then asks for the commit's outcome.
        let _ = queue.send(commit);
        None
    }

    /// Waits until all commits have their outcome.
    pub fn finish(&mut self) {
        if let Some((queue, thread)) = self.thread.take() {
            drop(queue);
            // The join cannot fail, because the thread catches its own panics.
            let _ = thread.join();
        }
    }

    fn start(&self, replier: Replier) -> Option<(Sender<Forwarded>, ScopedJoinHandle<'scope, ()>)> {
        let (server, peer, open) = (self.server, self.peer, self.open.clone());
        let (queue, queued) = channel();
        let run = move || {
            let commit_all = || server.commit_all(peer, &queued, &open, &replier);
            if !matches!(catch_unwind(AssertUnwindSafe(commit_all)), Ok(Ok(()))) {
                peer.outbox.close();
            }
        };
        let thread = thread::Builder::new().name("aurora-commit".into());
        Some((queue, thread.spawn_scoped(self.scope, run).ok()?))
    }
}

impl Server {
    fn commit_all(
        self: &Arc<Self>,
        peer: &Arc<Peer>,
        queued: &Receiver<Forwarded>,
        open: &Mutex<FxHashSet<TxnId>>,
        replier: &Replier,
    ) -> std::io::Result<()> {
        let is_unbounded: HandsOffAt = |stop, _| is_unbounded_wait(stop);
        // Returns a finished commit, so that its rows can be freed after the reply.
        let run = |mut commit: Forwarded, batch: &mut Batch| {
            let (txn, mut finished) = (commit.set.txn(), None);
            match self.commit(peer, &mut commit, is_unbounded, batch)? {
                true => finished = Some(commit),
                false => self.detach(peer, commit),
            }
            open.lock().remove(&txn);
            std::io::Result::Ok(finished)
        };
        for commit in queued {
            let mut batch = Batch::default();
            let finished = run(commit, &mut batch)?;
            // After `SnapshotTooOld`, the member revalidates the commit and resends it. Run the queued commits before
            // replying, because a schema change among them would make the resent commit fail in the same way.
            if let [(_, Err(Error::Engine(EngineError::SnapshotTooOld { .. })))] = batch.commits[..]
            {
                drop(finished);
                for later in Vec::from_iter(queued.try_iter()) {
                    run(later, &mut batch)?;
                }
            }
            replier.send(batch);
        }
        Ok(())
    }
}
