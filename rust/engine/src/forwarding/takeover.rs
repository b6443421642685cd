//! Moves a member's transactions between its follower and a sequencer in the same process.
//!
//! While a member's process is the owner, the member runs on the sequencer, and its follower has *left*: it has no pages,
//! and refuses all work. The two engines share their read points, table definitions and branch, so open transactions
//! and table handles stay valid on either.
//!
//! 1. [`Engine::take_over`] creates the sequencer, and gives it the locks and the conflict index. [`Engine::inherit`]
//!    adds the cached pages, and [`Engine::open_locks`] allows further locks.
//! 2. [`Engine::withdraw_locks`] begins a hand-over, and [`Engine::follow_again`] moves everything else back.

use std::sync::Arc;

use aurora_page::{Lsn, Page, PageId};
use aurora_proto::Volume;
use aurora_redo::History;

use crate::engine::hold::HELD;
use crate::engine::{CommitState, Engine, EngineConfig};
use crate::error::EngineError;
use crate::forwarding::admission::{Admission, FeedStart};
use crate::locks::forwarded::ForwardedLocks;
use crate::locks::{Locks, StepAt, TxnLockSet};
use crate::sync::atomic::Ordering;
use crate::txn::Txn;
use crate::txn::conflicts::Conflicts;

/// The cache of a follower whose process has taken over.
pub struct InheritedPages {
    heads: Vec<Arc<Page>>,
    /// The follower's last LSN, and the LSN up to which its timeline is the sequencer's.
    applied: Lsn,
    common: Lsn,
    /// Where the sequencer has started.
    at: Lsn,
    branch: u64,
}

impl<V: Volume> Engine<V> {
    /// Creates the sequencer with which this follower's process becomes the owner. The follower first moves to the end
    /// of `history`, as in [`Engine::join_feed`], and then leaves. `keeps_locks` says whether the previous owner has
    /// named it as a holder.
    pub fn take_over(
        &self,
        (volume, config): (Arc<V>, EngineConfig),
        (old, applied): (&History, Lsn),
        (history, keeps_locks): (&History, bool),
        switch: impl FnOnce(),
    ) -> Result<(Engine<V>, InheritedPages), EngineError> {
        let (at, heads) = (volume.last_assigned_lsn(), self.cached_heads());
        let has_no_locks = || (self.forwarded_locks()).is_none_or(|it| it.held().is_empty());
        let admission = Admission {
            start: FeedStart {
                at,
                durable: at,
                history: history.clone(),
                branch: 0,
                // Only the sequencer knows whether this state may be seen.
                held_until: HELD,
            },
            is_resumed: applied == at && (keeps_locks || has_no_locks()),
            missed: None,
        };
        self.join_feed(&admission, (old, Some(applied)), switch);
        let locks = self.locks.of_next_term(config.packing_limits());
        let sequencer = self.relative(volume, config, locks)?;
        self.leave();
        self.pool.close();
        self.names.write().forget_work_in_progress();
        sequencer.committing.lock().conflicts = self.take_conflicts();
        self.run_on(&sequencer);
        let pages = InheritedPages {
            heads,
            applied,
            common: old.common_prefix(history),
            at,
            branch: self.branch(),
        };
        Ok((sequencer, pages))
    }

    /// Warms a new sequencer's cache with its follower's pages. `missed` is from
    /// [`crate::member::Hub::missed_after`]. Returns false if the pages had to be discarded.
    pub fn inherit(&self, pages: InheritedPages, missed: Option<(Lsn, Vec<PageId>)>) -> bool {
        let InheritedPages {
            mut heads,
            applied,
            common,
            at,
            branch,
        } = pages;
        let changed = match missed {
            _ if at <= applied.min(common) => Vec::new(),
            // The list lacks the pages of commits that the follower has applied, and recovery has discarded.
            Some((upto, changed)) if upto == at && applied <= common => changed,
            _ => return false,
        };
        heads.retain(|head| head.lsn() <= applied && changed.binary_search(&head.id()).is_err());
        self.warm_with(branch, heads, at);
        true
    }

    /// Creates the follower of a member that has opened the cluster with this sequencer. The follower has left.
    pub fn idle_follower(
        &self,
        volume: Arc<V>,
        config: EngineConfig,
        locks: ForwardedLocks,
    ) -> Result<Engine<V>, EngineError> {
        let locks = Locks::forwarded(locks, config.packing_limits());
        let follower = self.relative(volume, config, locks)?;
        follower.leave();
        follower.pool.close();
        Ok(follower)
    }

    /// Moves this follower's locks into the table of its new sequencer.
    pub fn run_on(&self, sequencer: &Engine<V>) {
        self.locks.enter_own_table(&sequencer.locks);
    }

    /// Lets this follower's transactions take further locks there, once [`crate::LockClaims`] is over.
    pub fn open_locks(&self, sequencer: &Engine<V>) {
        self.locks.open_own_table(&sequencer.locks);
    }

    /// Takes this follower's locks out of its sequencer's table, to claim them from the next owner. Until
    /// [`Engine::follow_again`], a step that needs a lock fails with [`EngineError::WriterMoved`].
    pub fn withdraw_locks(&self, sequencer: &Engine<V>) {
        self.locks.leave_own_table(Some(&sequencer.locks));
    }

    /// As [`Engine::withdraw_locks`], for a member that closes, and so claims nothing.
    pub fn release_locks(&self) {
        self.locks.release_own_table();
    }

    /// This follower's id, if the owner after `sequencer` must wait for its claims.
    pub fn claimant(&self, sequencer: &Engine<V>) -> Option<u32> {
        self.forwarded_locks()?.claimant(&sequencer.locks)
    }

    /// Makes this engine, and its replicas in this process, refuse changes and new transactions. On return, no change is
    /// in progress.
    pub fn leave(&self) {
        self.has_left.store(true, Ordering::SeqCst);
        drop(self.committing.lock());
    }

    /// Lets this follower continue where its process's sequencer ends, which leaves. `switch` must set the follower's
    /// volume to that LSN. There is no sequencer if the takeover has failed.
    ///
    /// Returns whether the follower's state is exact, so that its feed can resume.
    pub fn follow_again(&self, sequencer: Option<&Engine<V>>, switch: impl FnOnce(Lsn)) -> bool {
        self.locks.leave_own_table(None);
        sequencer.inspect(|it| it.leave());
        let at = sequencer.unwrap_or(self).published();
        let mut state = CommitState::new(&self.config, at, 0, self.branch());
        self.pool.restart(at);
        self.pool.start_on(self.branch());
        if let Some(sequencer) = sequencer {
            self.pool.join(&sequencer.pool);
            self.follow_hold(sequencer.held_until());
        }
        let trusted = sequencer.filter(|it| !it.is_crashed());
        if let Some(sequencer) = trusted {
            state.conflicts = sequencer.take_conflicts();
            state.conflicts.watch_only(|_| false);
            self.warm_with(self.branch(), sequencer.cached_heads(), at);
        }
        sequencer.inspect(|it| it.pool.close());
        *self.committing.lock() = state;
        self.sequences.lock().clear();
        switch(at);
        self.published.store(at.0, Ordering::Release);
        self.has_left.store(false, Ordering::SeqCst);
        trusted.is_some()
    }

    fn take_conflicts(&self) -> Conflicts {
        let fresh = Conflicts::new(self.config.conflict_bytes, self.published());
        std::mem::replace(&mut self.committing.lock().conflicts, fresh)
    }

    /// Makes a new transaction this follower's own, even if it has begun on the sequencer.
    #[inline]
    pub fn adopt_txn(&self, txn: &mut Txn) {
        if !txn.locks.is_forwarded() {
            txn.locks = TxnLockSet::new(&self.locks);
        }
    }

    /// Notes that the transaction's next step runs on this engine. A member must call it before each step.
    #[inline]
    pub fn enter(&self, txn: &mut Txn) {
        let here = StepAt::engine_with(&self.locks);
        if txn.locks.step_at != here {
            if matches!(txn.locks.step_at, StepAt::Sequencer(_)) {
                txn.forget_commit_attempts();
            }
            txn.locks.step_at = here;
        }
    }
}
