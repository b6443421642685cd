//! The locks of one transaction. In a follower, each call is forwarded to the sequencer's table through `forwarded`.

use std::sync::Arc;

use aurora_page::{Lsn, ObjectId, inject_bug};
use smallvec::SmallVec;

use super::forwarded::Requester;
use super::gates::{COMMIT_GATE_ID, READS_GATE_ID, WRITERS_GATE_ID, is_behind_commit_gate};
use super::grant_cache::TxnGrants;
use super::mode::{LockMode, ModeSet};
use super::own_table::StepAt;
use super::ranges::RangeLock;
use super::spec::{Grant, Grants, LockId, LockSpec, RequestContext};
use super::table::{LockTable, RequestOutcome};
use super::{Acquisition, LOCK_BATCH_MAX, LockWaitPolicy, Locks};
use crate::error::{EngineError, Stop};
use crate::lock_wait::{LockName, LockWait, TxnId};
use crate::sync::atomic::Ordering;

/// A table's id with `Table::since`. A rename changes that LSN, and needs a new lock.
type TableVersion = (ObjectId, Lsn);

/// An intention lock, which lets the transaction lock the table's rows.
struct Intention {
    table: TableVersion,
    mode: LockMode,
    scope: u64,
}

/// What a transaction knows of its insert locks, which saves it requests (`write::insert_locks`).
#[derive(Default)]
pub(crate) struct InsertLocks {
    /// The latest one, while it is held.
    pub last: Option<RangeLock>,
    /// The tables of which it holds all keys.
    pub whole_tables: Vec<ObjectId>,
    /// The number of rows that it has locked singly, and that number when a whole table was last refused.
    pub rows: usize,
    pub refused_at: usize,
}

impl InsertLocks {
    /// Called when some locks are released.
    fn forget(&mut self) {
        self.last = None;
        self.whole_tables.clear();
    }
}

/// The locks of one transaction, which are released on drop.
pub(crate) struct TxnLockSet {
    pub(super) locks: Arc<Locks>,
    pub(super) txn: TxnId,
    pub(super) context: RequestContext,
    pub(super) grants: Grants,
    /// Whether the transaction is among [`Locks::readers`].
    pub(super) has_reads: bool,
    /// The closed table that it has asked to read.
    pub(super) awaited_read: Option<LockId>,
    has_packed: bool,
    intentions: SmallVec<[Intention; 4]>,
    /// The request that the transaction has queued, with its scope. It may have been granted since the last attempt.
    awaited: Option<(LockSpec, u64)>,
    /// Whether an awaited lock was granted and the snapshot has not been refreshed since.
    pub(super) has_new_grant: bool,
    /// Whether the transaction has state in [`Locks::forwarded`], which must be released too.
    has_requests: bool,
    pub step_at: StepAt,
    /// The keys for a request for a range lock.
    pub offered: Option<RangeLock>,
    pub inserts: InsertLocks,
    /// The number of ranges whose gaps it has locked.
    pub gaps: usize,
}

impl TxnLockSet {
    pub fn new(locks: &Arc<Locks>) -> TxnLockSet {
        TxnLockSet::of(
            locks,
            TxnId(1 + locks.last_txn_id.fetch_add(1, Ordering::Relaxed)),
        )
    }

    /// Creates an empty lock set for an existing transaction id.
    pub fn of(locks: &Arc<Locks>, txn: TxnId) -> TxnLockSet {
        TxnLockSet {
            txn,
            locks: locks.clone(),
            context: RequestContext::default(),
            grants: Grants::default(),
            has_reads: false,
            awaited_read: None,
            has_packed: false,
            intentions: SmallVec::new(),
            awaited: None,
            has_new_grant: false,
            has_requests: false,
            step_at: StepAt::Anywhere,
            offered: None,
            inserts: InsertLocks::default(),
            gaps: 0,
        }
    }

    /// Restores the locks that a follower's transaction held under the previous sequencer. Returns `None` if one
    /// conflicts with another transaction's lock.
    pub fn claim(locks: &Arc<Locks>, txn: TxnId, held: &TxnGrants) -> Option<TxnLockSet> {
        TxnLockSet::restore_if(locks, txn, held, |table| {
            table.can_restore(txn, &held.grants.0, &held.packed)
        })
    }

    /// As [`TxnLockSet::claim`], if `is_free` says so.
    pub(super) fn restore_if(
        locks: &Arc<Locks>,
        txn: TxnId,
        held: &TxnGrants,
        is_free: impl FnOnce(&LockTable) -> bool,
    ) -> Option<TxnLockSet> {
        let mut set = TxnLockSet::of(locks, txn);
        set.set_context(held.context);
        let mut table = locks.table.lock();
        if !is_free(&table) {
            drop(table);
            return None;
        }
        table.restore(txn, &held.grants.0, &held.packed);
        for lock in &held.ranges {
            table.ranges.offer(txn, lock);
            table.ranges.grant(lock.spec.lock_id);
        }
        drop(table);
        (set.grants, set.has_packed) = (held.grants.clone(), !held.packed.is_empty());
        locks.change_table(|table, newest, woken| {
            table.update_closings(&held.grants.0, (&locks.readers, newest), woken)
        });
        Some(set)
    }

    /// Returns the locks in the form of [`TxnLockSet::claim`], and forgets them without a release. A lock that was granted
    /// since the last attempt is left out: the retried step asks for it again.
    pub(super) fn abandon(&mut self) -> TxnGrants {
        let table = self.locks.table.lock();
        let grants = std::mem::take(&mut self.grants);
        let awaited = self.awaited.take().map(|(spec, _)| spec.lock_id);
        let ranges = table.ranges.held_by(self.txn);
        let ranges = ranges.filter(|lock| Some(lock.spec.lock_id) != awaited);
        self.has_packed = false;
        TxnGrants {
            context: std::mem::take(&mut self.context),
            grants,
            packed: table.packed_of(self.txn).cloned().unwrap_or_default(),
            ranges: ranges.cloned().collect(),
        }
    }

    /// Returns the locks, and continues as a new transaction that has none.
    pub fn take_all(&mut self) -> TxnLockSet {
        let empty = TxnLockSet::new(&self.locks);
        std::mem::replace(self, empty)
    }

    pub fn txn(&self) -> TxnId {
        self.txn
    }

    /// Whether the transaction is a member's.
    #[inline]
    pub fn is_forwarded(&self) -> bool {
        self.locks.forwarded.is_some()
    }

    /// The lock for which the transaction has last queued.
    pub(super) fn awaited(&self) -> Option<LockSpec> {
        self.awaited.map(|(spec, _)| spec)
    }

    #[inline]
    fn requester(&self) -> Requester {
        Requester {
            txn: self.txn,
            context: self.context,
            step_at: self.step_at,
        }
    }

    /// Makes [`TxnLockSet::release_since`] with this savepoint number release the locks that are taken from now on.
    pub fn begin_scope(&mut self, scope: u64) {
        self.context.scope = self.context.scope.max(scope);
    }

    /// Adds the transaction to a lock group.
    pub fn join_group(&mut self, group: TxnId) {
        if self.context.group.replace(group) != Some(group) {
            match &self.locks.forwarded {
                Some(forwarded) => forwarded.join_group(self.txn, group),
                None => _ = self.locks.table.lock().groups.insert(self.txn, group),
            }
            self.add_reads_to_group(group);
        }
    }

    /// In the sequencer: adopts the context that came with a follower's request.
    #[inline]
    pub fn set_context(&mut self, context: RequestContext) {
        self.begin_scope(context.scope);
        if let Some(group) = context.group {
            self.join_group(group);
        }
    }

    /// Returns and clears the flag that an awaited lock was granted and the snapshot has not been refreshed since.
    pub fn take_new_grant(&mut self) -> bool {
        match &self.locks.forwarded {
            Some(forwarded) => forwarded.take_new_grant(self.requester()),
            None => std::mem::take(&mut self.has_new_grant),
        }
    }

    /// Notes the start of a commit that does not take the commit gate's lock. See [`Locks::release_own_table`].
    #[inline]
    pub fn begin_commit(&self) -> Result<(), Stop> {
        (self.locks.forwarded.as_ref()).map_or(Ok(()), |it| it.begin_commit(self.requester()))
    }

    /// Whether the transaction holds the intention lock that lets it change rows of this table.
    #[inline]
    pub fn has_table(&self, table: TableVersion) -> bool {
        self.has_intention(table, LockMode::Write)
    }

    #[inline]
    pub fn has_intention(&self, table: TableVersion, mode: LockMode) -> bool {
        (self.intentions.iter())
            .any(|held| held.table == table && ModeSet::from(held.mode).includes(mode))
    }

    /// Takes a table's lock and then that of one of its rows. A follower asks for both in one request.
    pub fn take_with_table(
        &mut self,
        (version, table): (TableVersion, LockSpec),
        row: LockSpec,
        policy: LockWaitPolicy,
        name: &dyn Fn() -> LockName,
    ) -> Result<Acquisition, Stop> {
        let intention = Intention {
            table: version,
            mode: table.mode,
            scope: self.context.scope,
        };
        if let Some(forwarded) = &self.locks.forwarded {
            self.has_requests = true;
            if let Some(taken) =
                forwarded.take_with_table(self.requester(), table, (row, policy), name)?
            {
                self.intentions.push(intention);
                return Ok(taken);
            }
        }
        // `SKIP LOCKED` applies only to rows. In PostgreSQL's modes, so does `NOWAIT`.
        let table_policy = match (policy, row.mode) {
            (LockWaitPolicy::NoWait, LockMode::Share | LockMode::Exclusive) => policy,
            _ => LockWaitPolicy::Wait,
        };
        let table_name = || LockName {
            key: String::new(),
            ..name()
        };
        self.take_named(table, table_policy, &table_name)?;
        self.intentions.push(intention);
        self.take_named(row, policy, name)
    }

    /// Supplies the keys for the next request, which is for this range lock. A follower then also asks for the locks
    /// `ahead`.
    pub fn offer(&mut self, lock: &RangeLock, mut ahead: impl Iterator<Item = LockSpec>) {
        match &self.locks.forwarded {
            Some(forwarded) => {
                self.has_requests = true;
                forwarded.offer(self.txn, lock, &mut ahead);
            }
            None => self.offered = Some(lock.clone()),
        }
    }

    /// Makes a request, with its keys if it is for a range lock.
    #[inline]
    fn with_keys(
        &self,
        table: &mut LockTable,
        spec: LockSpec,
        request: impl FnOnce(&mut LockTable) -> RequestOutcome,
    ) -> RequestOutcome {
        let Some(lock) = self.offered.as_ref().filter(|lock| lock.spec == spec) else {
            return request(table);
        };
        table.ranges.offer(self.txn, lock);
        let outcome = request(table);
        if outcome != RequestOutcome::Queued {
            table.ranges.withdraw(spec.lock_id);
        }
        outcome
    }

    /// Takes a lock, or joins its queue.
    #[inline]
    pub fn take(
        &mut self,
        spec: LockSpec,
        policy: LockWaitPolicy,
        name: impl Fn() -> LockName,
    ) -> Result<Acquisition, Stop> {
        self.take_named(spec, policy, &name)
    }

    fn take_named(
        &mut self,
        spec: LockSpec,
        policy: LockWaitPolicy,
        name: &dyn Fn() -> LockName,
    ) -> Result<Acquisition, Stop> {
        if let Some(forwarded) = &self.locks.forwarded {
            self.has_requests = true;
            return forwarded.take(self.requester(), (spec, policy), name);
        }
        inject_bug!(LockReleasedEarly => {
            let grants = std::mem::take(&mut self.grants.0);
            self.release_grants(&grants);
        });
        if self
            .awaited
            .is_some_and(|(earlier, _)| earlier != spec || policy != LockWaitPolicy::Wait)
        {
            self.end_wait();
        }
        match spec.mode {
            LockMode::Closing => return Ok(self.close_table(spec.lock_id)),
            mode if mode.awaits_readers() => _ = self.close_table(spec.lock_id),
            _ => {}
        }
        let (txn, scope, limits) = (self.txn, self.context.scope, self.locks.limits);
        let (mut table, mut woken) = (self.locks.table.lock(), Vec::new());
        let queue_as = (policy == LockWaitPolicy::Wait).then_some(name);
        let has_waited = self.awaited.take().is_some();
        let outcome = if queue_as.is_some()
            && table.commit_gate_blocks(txn, spec)
            && is_behind_commit_gate(&name())
        {
            table.wait_at_gate(COMMIT_GATE_ID, txn, spec, queue_as)
        } else if self.grants.0.is_empty() && table.writers_gate_blocks(txn, spec) {
            table.wait_at_gate(WRITERS_GATE_ID, txn, spec, queue_as)
        } else if spec.mode.awaits_readers()
            && table.lacks_reads_of(spec.lock_id)
            && !table.holds(txn, spec)
        {
            // Even a request that does not wait for holders must learn whether there are any.
            table.wait_at_gate(READS_GATE_ID, txn, spec, Some(name))
        } else if !has_waited
            && self.grants.is_full(scope, limits.grants)
            && let Some(is_new) = table.try_pack(txn, spec, scope, limits.bitmaps)
        {
            self.has_packed |= is_new;
            return Ok(if is_new {
                Acquisition::Acquired
            } else {
                Acquisition::AlreadyHeld
            });
        } else {
            self.with_keys(&mut table, spec, |table| {
                table.request(txn, spec, queue_as, &mut woken)
            })
        };
        drop(table);
        self.locks.wake(&woken);
        match outcome {
            RequestOutcome::AlreadyHeld if !has_waited => Ok(Acquisition::AlreadyHeld),
            RequestOutcome::AlreadyHeld | RequestOutcome::Granted => {
                self.grants.push(spec, scope);
                Ok(Acquisition::Acquired)
            }
            RequestOutcome::Queued => {
                self.awaited = Some((spec, scope));
                Err(Stop::WaitLock(LockWait { txn }))
            }
            RequestOutcome::Busy(_) if policy == LockWaitPolicy::Skip => Ok(Acquisition::Skipped),
            RequestOutcome::Busy(holder) => {
                let LockName { table, key } = name();
                Err(EngineError::LockNotAvailable { table, key, holder }.into())
            }
            RequestOutcome::Deadlock(cycle) => Err(EngineError::Deadlock { cycle }.into()),
        }
    }

    /// Leaves the queue of the awaited lock, if any. Keeps the lock if it was granted meanwhile.
    #[inline]
    fn end_wait(&mut self) {
        let Some((spec, scope)) = self.awaited.take() else {
            return;
        };
        let (mut table, mut woken) = (self.locks.table.lock(), Vec::new());
        table.cancel_wait(self.txn, &mut woken);
        if table.holds(self.txn, spec) {
            self.grants.push(spec, scope);
            self.has_new_grant = true;
        }
        drop(table);
        self.locks.wake(&woken);
    }

    /// Takes locks in order until one is busy. Returns how many of `specs` are now held, and whether any is new. Takes
    /// none while the transaction waits for a lock or the commit gate is closed.
    pub fn try_acquire(&mut self, mut specs: impl Iterator<Item = LockSpec>) -> (usize, bool) {
        self.try_acquire_unless(&mut specs, LockTable::is_commit_gate_closed)
    }

    /// As [`TxnLockSet::try_acquire`], for locks that the commit gate has already let through.
    pub fn try_acquire_past_gate(&mut self, specs: &[LockSpec]) -> usize {
        self.try_acquire_unless(&mut specs.iter().copied(), |_| false)
            .0
    }

    fn try_acquire_unless(
        &mut self,
        specs: &mut dyn Iterator<Item = LockSpec>,
        is_closed: fn(&LockTable) -> bool,
    ) -> (usize, bool) {
        if let Some(forwarded) = &self.locks.forwarded {
            self.has_requests = true;
            return forwarded.try_acquire(self.requester(), specs);
        }
        inject_bug!(LockReleasedEarly => return (0, false));
        let (txn, scope, limits) = (self.txn, self.context.scope, self.locks.limits);
        if self.awaited.is_some() && self.locks.table.lock().is_waiting(txn) {
            return (0, false);
        }
        self.end_wait();
        let (mut held, mut has_new) = (0, self.take_new_grant());
        loop {
            let mut table = self.locks.table.lock();
            if is_closed(&table) {
                return (held, has_new);
            }
            for _ in 0..LOCK_BATCH_MAX {
                let is_gated = |spec: &LockSpec| {
                    spec.mode.closes_table()
                        || self.grants.0.is_empty() && table.writers_gate_blocks(txn, *spec)
                };
                let Some(spec) = specs.next().filter(|spec| !is_gated(spec)) else {
                    return (held, has_new);
                };
                if self.grants.is_full(scope, limits.grants)
                    && let Some(is_new) = table.try_pack(txn, spec, scope, limits.bitmaps)
                {
                    self.has_packed |= is_new;
                    has_new |= is_new;
                } else {
                    let request =
                        |table: &mut LockTable| table.request(txn, spec, None, &mut Vec::new());
                    match self.with_keys(&mut table, spec, request) {
                        RequestOutcome::AlreadyHeld => {}
                        RequestOutcome::Granted => {
                            self.grants.push(spec, scope);
                            has_new = true;
                        }
                        _ => return (held, has_new),
                    }
                }
                held += 1;
            }
        }
    }

    /// In a follower, adds these row locks to the next request, which saves a round trip for each.
    pub fn expect(&mut self, mut specs: impl Iterator<Item = LockSpec>) {
        if let Some(forwarded) = &self.locks.forwarded {
            self.has_requests = true;
            forwarded.expect(self.txn, &mut specs);
        }
    }

    /// Releases the locks that were taken since [`TxnLockSet::begin_scope`] was called with `scope`. A lock that was
    /// strengthened since returns to its earlier mode.
    pub fn release_since(&mut self, scope: u64) {
        self.intentions.retain(|held| held.scope < scope);
        self.end_reads(scope);
        self.inserts.forget();
        if let Some(forwarded) = &self.locks.forwarded {
            return forwarded.release_since(self.txn, scope);
        }
        self.end_wait();
        self.release_packed(scope);
        let released = self.grants.split_off(scope);
        self.release_grants(&released);
    }

    /// The number of grants, apart from packed locks.
    pub fn grant_count(&self) -> usize {
        (self.locks.forwarded.as_ref()).map_or(self.grants.0.len(), |forwarded| {
            forwarded.grant_count(self.txn)
        })
    }

    /// Releases the key locks among the grants from index `from` on. If `only` is set, releases only that lock.
    pub fn unlock_keys(&mut self, from: usize, only: Option<LockId>) {
        self.inserts.forget();
        if let Some(forwarded) = &self.locks.forwarded {
            return forwarded.unlock_keys(self.txn, from, only);
        }
        self.end_wait();
        let released = self.grants.remove_keys(from, only);
        self.release_grants(&released);
    }

    /// In the sequencer: releases the grants that a follower has released.
    pub fn unlock(&mut self, grants: &[Grant]) {
        self.end_wait();
        let released: Vec<_> = grants
            .iter()
            .filter_map(|grant| self.grants.remove(grant))
            .collect();
        self.release_grants(&released);
    }

    /// Releases all locks.
    pub fn release(&mut self) {
        self.intentions.clear();
        self.end_reads(0);
        self.inserts.forget();
        if let Some(forwarded) = &self.locks.forwarded {
            if std::mem::take(&mut self.has_requests) {
                forwarded.release(self.txn);
            }
            return;
        }
        self.end_wait();
        self.release_packed(0);
        self.release_grants(&self.grants.0);
        self.grants.0.clear();
        self.has_packed = false;
        if self.context.group.take().is_some() {
            self.locks.table.lock().groups.remove(&self.txn);
        }
    }

    fn release_packed(&self, scope: u64) {
        if self.has_packed {
            self.locks
                .change_table(|table, _, woken| table.release_packed(self.txn, scope, woken));
        }
    }

    fn release_grants(&self, grants: &[Grant]) {
        for batch in grants.rchunks(LOCK_BATCH_MAX) {
            self.locks.change_table(|table, newest, woken| {
                table.release(self.txn, batch, woken);
                table.update_closings(batch, (&self.locks.readers, newest), woken);
            });
        }
    }
}

impl Drop for TxnLockSet {
    fn drop(&mut self) {
        self.release();
    }
}
