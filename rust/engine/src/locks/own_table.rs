//! A member's locks while its own process is the owner. Its transactions then work in the sequencer's lock table by
//! plain calls, as the sequencer's own do.
//!
//! Their lock sets are kept here, and not in the transactions, so that a change of owner can move all of them at once:
//! into the table of a new sequencer in this process, or into the claims for one elsewhere.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::closings::ReaderAction;
use super::forwarded::{ForwardedLocks, Outcome, TxnLocks};
use super::grant_cache::GrantCache;
use super::spec::RequestContext;
use super::{Acquisition, COMMIT_GATE_LOCK, LockSpec, LockWaitPolicy, Locks, TxnLockSet};
use crate::error::{EngineError, Stop};
use crate::lock_wait::{LockName, LockWait, TxnId};

/// The engine on which a step of a member's transaction runs.
///
/// A step may outlast a change of owner. Its engine then knows nothing of later commits, so it must get no lock: it
/// would miss what the lock's last holder has written.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum StepAt {
    /// The request comes from no step that reads.
    #[default]
    Anywhere,
    Follower,
    /// Holds the sequencer's [`Locks::term`].
    Sequencer(u64),
}

impl StepAt {
    #[inline]
    pub fn engine_with(locks: &Locks) -> StepAt {
        match locks.forwarded {
            Some(_) => StepAt::Follower,
            None => StepAt::Sequencer(locks.term),
        }
    }
}

pub(super) struct OwnLocks {
    pub set: TxnLockSet,
    /// The lock for which it waits until [`OwnTable::is_open`].
    early: Option<LockSpec>,
    /// Whether its commit has begun without the commit gate's lock, which shows that for all others.
    pub is_committing: bool,
    /// The outcome of a wait that did not end in the table, for the retried step.
    outcome: Option<(LockSpec, Outcome)>,
}

pub(super) struct OwnTable {
    pub locks: Arc<Locks>,
    /// False until the other members have claimed the locks that they held under the previous owner.
    is_open: bool,
    pub txns: FxHashMap<TxnId, OwnLocks>,
}

impl OwnLocks {
    fn new(set: TxnLockSet) -> OwnLocks {
        OwnLocks {
            set,
            early: None,
            is_committing: false,
            outcome: None,
        }
    }
}

impl OwnTable {
    #[inline]
    pub fn entry(&mut self, txn: TxnId) -> &mut OwnLocks {
        let new = || OwnLocks::new(TxnLockSet::of(&self.locks, txn));
        self.txns.entry(txn).or_insert_with(new)
    }

    #[inline]
    pub fn set_of(&mut self, txn: TxnId) -> Option<&mut TxnLockSet> {
        self.txns.get_mut(&txn).map(|own| &mut own.set)
    }

    #[inline]
    pub fn take(
        &mut self,
        (txn, context): (TxnId, RequestContext),
        (spec, policy): (LockSpec, LockWaitPolicy),
        name: &dyn Fn() -> LockName,
    ) -> Result<Acquisition, Stop> {
        let is_open = self.is_open;
        let own = self.entry(txn);
        let is_due = |(awaited, outcome): &mut (LockSpec, Outcome)| {
            *awaited == spec && (is_open || matches!(outcome, Outcome::Failed(_)))
        };
        let was_granted = match own.outcome.take_if(is_due) {
            Some((_, Outcome::Failed(error))) => return Err(Stop::Failed(error)),
            outcome => matches!(outcome, Some((_, Outcome::Granted(_)))),
        };
        if !is_open {
            own.early = Some(spec);
            return Err(Stop::WaitLock(LockWait { txn }));
        }
        own.set.set_context(context);
        let taken = own.set.take(spec, policy, name);
        match taken {
            Ok(Acquisition::AlreadyHeld) if was_granted => return Ok(Acquisition::Acquired),
            // A retried step passes the locks that it has, before it reaches the one that it waited for.
            Ok(Acquisition::AlreadyHeld) => {}
            _ => own.outcome = None,
        }
        taken
    }

    /// As [`TxnLockSet::try_acquire`].
    pub fn try_acquire(
        &mut self,
        (txn, context): (TxnId, RequestContext),
        specs: &mut dyn Iterator<Item = LockSpec>,
    ) -> (usize, bool) {
        let is_open = self.is_open;
        let own = self.entry(txn);
        if !is_open || own.outcome.is_some() {
            return (0, false);
        }
        own.set.set_context(context);
        own.set.try_acquire(specs)
    }

    pub fn is_waiting(&self, txn: TxnId) -> bool {
        match self.is_open {
            true => self.locks.table.lock().is_waiting(txn),
            false => self.txns.get(&txn).is_some_and(|own| own.early.is_some()),
        }
    }

    /// Ends a wait. With `waited_ms`, the retried step fails with a timeout. As in any member, that applies only once the
    /// table is open, so that a change of owner times out no request for a free lock.
    pub fn cancel_wait(&mut self, txn: TxnId, waited_ms: Option<u64>) {
        let applies = self.is_open || waited_ms.is_none();
        let Some(own) = self.txns.get_mut(&txn).filter(|_| applies) else {
            return;
        };
        own.early = None;
        let error = self.locks.cancel_wait(txn, waited_ms.unwrap_or(0));
        let timeout = own.set.awaited().zip(waited_ms.and(error));
        own.outcome = timeout.map(|(spec, error)| (spec, Outcome::Failed(Box::new(error))));
        if own.outcome.is_some() {
            self.locks.wake(&[txn]);
        }
    }

    /// Ends the waits for the table to open with an error. Returns the transactions to wake.
    pub fn fail_early_waits(&mut self, error: &EngineError) -> Vec<TxnId> {
        let mut failed = Vec::new();
        for (txn, own) in self.txns.iter_mut().filter(|_| !self.is_open) {
            if let Some(spec) = own.early.take() {
                own.outcome = Some((spec, Outcome::Failed(Box::new(error.clone()))));
                failed.push(*txn);
            }
        }
        failed
    }

    /// Does what a message about the member's readers would ask for. The table knows these readers, so it needs no
    /// reports of the tables that close.
    pub fn serve_readers(&self, action: ReaderAction) {
        self.locks.change_table(|table, _, woken| match action {
            ReaderAction::Report(_, reports) => table.hold_reads(reports, woken),
            ReaderAction::End(txn, scope) => table.end_reads(txn, scope, woken),
            ReaderAction::Listen | ReaderAction::Leave => {}
        });
    }
}

impl Locks {
    /// In a follower: moves its locks into the table of a new sequencer, in which nobody has any. Further requests wait
    /// for [`Locks::open_own_table`].
    pub fn enter_own_table(&self, sequencer: &Arc<Locks>) {
        let Some(forwarded) = &self.forwarded else {
            return;
        };
        if let Some(waker) = self.waker.get() {
            let _ = sequencer.own_waker.set((forwarded.follower, waker.clone()));
        }
        let mut state = forwarded.state.lock();
        self.readers.restart(false);
        let mut txns = FxHashMap::default();
        for (txn, locks) in state.txns.drain() {
            let held = &locks.granted.held;
            let Some(mut set) = TxnLockSet::restore_if(sequencer, txn, held, |_| true) else {
                continue;
            };
            (set.has_new_grant, set.offered) = (locks.has_new_grant, locks.granted.offered);
            let own = OwnLocks {
                outcome: (locks.open).and_then(|open| Some((open.take.spec, open.outcome?))),
                ..OwnLocks::new(set)
            };
            txns.insert(txn, own);
        }
        let waiting = Vec::from_iter(txns.keys().copied());
        state.own = Some(OwnTable {
            locks: sequencer.clone(),
            is_open: false,
            txns,
        });
        drop(state);
        self.wake(&waiting);
    }

    /// Lets the member's transactions take locks in the table that they have entered.
    pub fn open_own_table(&self, sequencer: &Arc<Locks>) {
        let Some(mut state) = self.forwarded.as_ref().map(|it| it.state.lock()) else {
            return;
        };
        let is_meant = |own: &&mut OwnTable| !own.is_open && Arc::ptr_eq(&own.locks, sequencer);
        let Some(own) = state.own.as_mut().filter(is_meant) else {
            return;
        };
        own.is_open = true;
        (own.locks).change_table(|table, newest, woken| {
            table.inform_readers((&self.readers, newest), woken)
        });
        self.wake(&Vec::from_iter(own.txns.keys().copied()));
    }

    /// Turns the member's locks into claims for the next sequencer. They stay in the old table, so that it grants them
    /// to nobody else. Waiting transactions are woken, and ask again. With a `sequencer`, it does nothing if the member
    /// has moved on to the table of a later one.
    pub fn leave_own_table(&self, sequencer: Option<&Arc<Locks>>) {
        let Some(mut state) = self.forwarded.as_ref().map(|it| it.state.lock()) else {
            return;
        };
        let is_meant = |own: &mut OwnTable| sequencer.is_none_or(|it| Arc::ptr_eq(&own.locks, it));
        let Some(own) = state.own.take_if(is_meant) else {
            return;
        };
        own.locks.table.lock().forget_readers();
        for (txn, OwnLocks { mut set, .. }) in own.txns {
            let locks = TxnLocks::holding(
                GrantCache::of(set.abandon(), set.offered.take()),
                set.has_new_grant,
            );
            state.txns.insert(txn, locks);
        }
        let waiting = Vec::from_iter(state.txns.keys().copied());
        drop(state);
        self.wake(&waiting);
    }

    /// As [`Locks::leave_own_table`] for a member that closes: it releases its locks. A running commit keeps its own
    /// until it ends [16].
    pub fn release_own_table(&self) {
        let Some(forwarded) = &self.forwarded else {
            return;
        };
        let mut state = forwarded.state.lock();
        let Some(mut own) = state.own.take() else {
            return;
        };
        let is_committing = |txn: &TxnId, locks: &mut OwnLocks| {
            locks.is_committing || own.locks.table.lock().holds(*txn, COMMIT_GATE_LOCK)
        };
        state.closing.extend(own.txns.extract_if(is_committing));
        drop(state);
        drop(own.txns);
        own.locks.change_table(|table, _, woken| {
            table.serve_readers(forwarded.follower, ReaderAction::Leave, woken)
        });
    }
}

impl ForwardedLocks {
    /// The follower's id, if it has locks or reads that a sequencer after `sequencer` must wait to hear of.
    pub(crate) fn claimant(&self, sequencer: &Locks) -> Option<u32> {
        let state = self.state.lock();
        let has_locks =
            !state.txns.is_empty() || state.own.as_ref().is_some_and(|own| !own.txns.is_empty());
        (has_locks || sequencer.table.lock().has_reads_of(self.follower)).then_some(self.follower)
    }
}
