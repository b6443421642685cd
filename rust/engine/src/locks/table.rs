//! The lock table: holders and wait queues, as a state machine without a clock or threads.
//!
//! A request waits for the holders whose modes conflict with it, and for the conflicting requests that are ahead of it
//! in the queue. Methods that can end other transactions' waits add those transactions to their `woken` argument.
//!
//! *Packed* locks are a large transaction's row locks, stored as bitmaps and, beyond a memory budget, as key ranges. A
//! range can include rows that were never locked, so a transaction holds a lock either *certainly* or only *possibly*.
//!
//! A *lock group* is the transactions of one session. A *gate* is a lock with which a session blocks all commits or all
//! writers.

use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::closings::Closings;
use super::gates::READS_GATE_ID;
use super::mode::{LockMode, ModeSet};
use super::packed::PackedLocks;
use super::ranges::RangeLocks;
use super::spans::SpanLocks;
use super::spec::{Grant, LockId, LockSpec, Target};
use crate::lock_wait::{LockName, TxnId, WaitsFor};

/// A lock that a transaction holds or waits for, as monitoring shows it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LockEntry {
    /// The transaction.
    pub txn: TxnId,
    /// The table or the row.
    pub name: LockName,
    /// The mode that it holds or asks for.
    pub mode: LockMode,
    /// The conflicting holders, then those ahead in the queue. It is empty if the lock is granted.
    pub blockers: Vec<TxnId>,
}

/// The outcome of a lock request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum RequestOutcome {
    /// The transaction now holds the lock.
    Granted,
    /// The transaction held the lock before, in this mode or a stronger one.
    AlreadyHeld,
    /// This other transaction holds the lock or is ahead in its queue. The request was not queued.
    Busy(TxnId),
    /// The request waits in the queue.
    Queued,
    /// Waiting would close this wait-for cycle. The request was not queued.
    Deadlock(Vec<WaitsFor>),
}

#[derive(Clone, Copy)]
pub(super) struct Holder {
    pub txn: TxnId,
    pub modes: ModeSet,
}

#[derive(Clone, Copy)]
pub(super) struct Waiter {
    pub txn: TxnId,
    pub mode: LockMode,
    /// Set if waiting for the requests ahead would be a deadlock. The request then waits only for holders.
    pub skips_queue: bool,
}

/// A lock that has holders or waiters. Transactions that hold it among their packed locks are not listed.
#[derive(Default)]
pub(super) struct Lock {
    pub holders: SmallVec<[Holder; 2]>,
    pub queue: Vec<Waiter>,
}

impl Lock {
    #[inline]
    fn grant(&mut self, txn: TxnId, mode: LockMode) {
        match self.holders.iter_mut().find(|holder| holder.txn == txn) {
            Some(holder) => holder.modes = holder.modes | mode.into(),
            None => self.holders.push(Holder {
                txn,
                modes: mode.into(),
            }),
        }
    }
}

/// The request that a transaction waits for.
pub(super) struct Wait {
    pub spec: LockSpec,
    pub name: LockName,
    /// The gate at which the request waits, if it is not in its lock's queue yet.
    pub gate: Option<LockId>,
}

/// The locks of rows and tables. The wait-for graph never has a cycle: a request that would close one is rejected.
#[derive(Default)]
pub(crate) struct LockTable {
    pub(super) locks: FxHashMap<LockId, Lock>,
    /// The row locks of the large transactions.
    packed: Vec<(TxnId, PackedLocks)>,
    /// A transaction waits for one lock at a time.
    pub(super) waits: FxHashMap<TxnId, Wait>,
    /// The transactions that wait at a gate, in the order of their arrival.
    pub(super) gate_waiters: Vec<TxnId>,
    /// The lock group of each transaction that has one.
    pub(super) groups: FxHashMap<TxnId, TxnId>,
    pub(super) closings: Closings,
    spans: SpanLocks,
    pub(super) ranges: RangeLocks,
}

impl LockTable {
    /// Requests a lock. If it is busy, the request is queued only when `name` is given. Repeating a queued request
    /// keeps its position.
    pub fn request(
        &mut self,
        txn: TxnId,
        spec: LockSpec,
        name: Option<&dyn Fn() -> LockName>,
        woken: &mut Vec<TxnId>,
    ) -> RequestOutcome {
        if self.packed.is_empty()
            && !matches!(spec.target, Target::Span(_) | Target::Ranges)
            && let Entry::Vacant(free) = self.locks.entry(spec.lock_id)
        {
            free.insert(Lock::default()).grant(txn, spec.mode);
            return RequestOutcome::Granted;
        }
        if self.holds(txn, spec) {
            return RequestOutcome::AlreadyHeld;
        }
        if self.is_waiting(txn) {
            return RequestOutcome::Queued;
        }
        let (mode, place) = (spec.mode, self.place_in_queue(txn, spec));
        let ahead = if mode.passes_waiters() { 0 } else { place };
        let blocker = (self.blocking_holders(txn, spec).next())
            .or_else(|| Some(self.blocking_waiters(spec, ahead).next()?.txn));
        let name = match (blocker, name) {
            (None, _) => {
                self.grant(txn, spec);
                return RequestOutcome::Granted;
            }
            (Some(blocker), None) => return RequestOutcome::Busy(blocker),
            (Some(_), Some(name)) => name(),
        };
        let waiter = Waiter {
            txn,
            mode,
            skips_queue: false,
        };
        self.locks
            .entry(spec.lock_id)
            .or_default()
            .queue
            .insert(place, waiter);
        self.waits.insert(
            txn,
            Wait {
                spec,
                name,
                gate: None,
            },
        );
        // A gap lock ignores the insert lock of a transaction that waits for the requester's row.
        if matches!(spec.target, Target::Key(..)) {
            self.serve_range_queues(woken);
        }
        if let Err(cycle) = self.resolve_cycles(txn, woken) {
            self.cancel_wait(txn, woken);
            return RequestOutcome::Deadlock(cycle);
        }
        if self.is_waiting(txn) {
            return RequestOutcome::Queued;
        }
        woken.retain(|other| *other != txn);
        RequestOutcome::Granted
    }

    #[inline]
    pub(super) fn grant(&mut self, txn: TxnId, spec: LockSpec) {
        self.locks
            .entry(spec.lock_id)
            .or_default()
            .grant(txn, spec.mode);
        match spec.target {
            Target::Span(span) => self.spans.insert(span, txn),
            Target::Ranges => self.ranges.grant(spec.lock_id),
            _ => {}
        }
    }

    /// Adds a row lock to the transaction's packed locks, and returns whether it is new. Returns `None` if the lock
    /// needs [`LockTable::request`], because it is not a row lock, or is busy, or has waiters.
    pub(super) fn try_pack(
        &mut self,
        txn: TxnId,
        spec: LockSpec,
        scope: u64,
        bitmaps_max: usize,
    ) -> Option<bool> {
        if self.holds(txn, spec) {
            return Some(false);
        }
        if !matches!(spec.target, Target::Key(..))
            || !self.queue_of(spec.lock_id).is_empty()
            || self.blocking_holders(txn, spec).next().is_some()
        {
            return None;
        }
        let known = self.packed.iter().position(|(holder, _)| *holder == txn);
        let at = known.unwrap_or_else(|| {
            self.packed.push((txn, PackedLocks::default()));
            self.packed.len() - 1
        });
        self.packed[at].1.insert(&spec, scope, bitmaps_max);
        Some(true)
    }

    /// Whether no other transaction holds one of the locks that a transaction held in the previous sequencer's table.
    pub(super) fn can_restore(&self, txn: TxnId, grants: &[Grant], packed: &PackedLocks) -> bool {
        let has_conflicting_holder = |lock_id: LockId, own: ModeSet| {
            let packed = self
                .packed
                .iter()
                .map(|(holder, locks)| (*holder, locks.certain_modes(lock_id)));
            (self
                .holders_of(lock_id)
                .iter()
                .map(|holder| (holder.txn, holder.modes))
                .chain(packed))
            .any(|(holder, modes)| !self.are_grouped(txn, holder) && modes.excludes(own))
        };
        let is_lost = grants
            .iter()
            .any(|grant| has_conflicting_holder(grant.lock_id, grant.mode.into()))
            || !packed.is_empty()
                && self
                    .locks
                    .keys()
                    .any(|id| has_conflicting_holder(*id, packed.certain_modes(*id)))
            || self
                .packed
                .iter()
                .any(|(holder, other)| *holder != txn && other.excludes(packed));
        !is_lost
    }

    /// Gives a transaction the locks that it held in the previous sequencer's table.
    pub(super) fn restore(&mut self, txn: TxnId, grants: &[Grant], packed: &PackedLocks) {
        for grant in grants {
            self.locks
                .entry(grant.lock_id)
                .or_default()
                .grant(txn, grant.mode);
        }
        self.packed.retain(|(holder, _)| *holder != txn);
        self.packed
            .extend((!packed.is_empty()).then(|| (txn, packed.clone())));
    }

    #[inline]
    fn holders_of(&self, lock_id: LockId) -> &[Holder] {
        self.locks
            .get(&lock_id)
            .map_or(&[], |lock| &lock.holders[..])
    }

    #[inline]
    fn queue_of(&self, lock_id: LockId) -> &[Waiter] {
        self.locks.get(&lock_id).map_or(&[], |lock| &lock.queue[..])
    }

    /// All transactions that may hold the lock. One may appear twice.
    #[inline]
    pub(super) fn possible_holders(&self, spec: LockSpec) -> impl Iterator<Item = Holder> + '_ {
        let packed = (self.packed.iter()).map(move |(txn, locks)| Holder {
            txn: *txn,
            modes: locks.possible_modes(&spec),
        });
        let overlapping = match spec.target {
            Target::Span(span) => self.spans.holders(span),
            Target::Ranges => self.range_blockers(spec.lock_id),
            _ => Vec::new(),
        };
        let overlapping = overlapping.into_iter().map(|txn| Holder {
            txn,
            modes: LockMode::Exclusive.into(),
        });
        self.holders_of(spec.lock_id)
            .iter()
            .copied()
            .chain(packed)
            .chain(overlapping)
    }

    fn range_blockers(&self, lock_id: LockId) -> Vec<TxnId> {
        self.ranges.blockers(lock_id, |waiter, holder| {
            let spec = self.waits.get(&waiter)?.spec;
            let is_held = matches!(spec.target, Target::Key(..))
                && self.certain_modes(holder, spec.lock_id).blocks(spec.mode);
            is_held.then_some(spec.lock_id)
        })
    }

    #[inline]
    fn serve_range_queues(&mut self, woken: &mut Vec<TxnId>) {
        if self.ranges.has_offers() {
            for lock_id in self.ranges.offered() {
                self.serve_queue(lock_id, woken);
            }
        }
    }

    /// Whether the two are one transaction, or belong to one lock group.
    pub(super) fn are_grouped(&self, txn: TxnId, other: TxnId) -> bool {
        txn == other
            || self
                .groups
                .get(&txn)
                .is_some_and(|group| self.groups.get(&other) == Some(group))
    }

    /// Whether a lock of `holder` counts as the requester's own. A session may change a table that it holds with MySQL's
    /// `LOCK TABLES`.
    #[inline]
    fn is_own(&self, txn: TxnId, target: Target, holder: TxnId) -> bool {
        txn == holder
            || matches!(
                target,
                Target::Advisory | Target::Table | Target::TableFirst
            ) && self.are_grouped(txn, holder)
    }

    #[inline]
    pub(super) fn blocking_holders(
        &self,
        txn: TxnId,
        spec: LockSpec,
    ) -> impl Iterator<Item = TxnId> + '_ {
        let blocking = spec.mode.waits_for();
        self.possible_holders(spec)
            .filter(move |holder| {
                holder.modes.intersects(blocking) && !self.is_own(txn, spec.target, holder.txn)
            })
            .map(|holder| holder.txn)
    }

    /// The conflicting requests among the first `ahead` of the queue.
    fn blocking_waiters(&self, spec: LockSpec, ahead: usize) -> impl Iterator<Item = &Waiter> {
        let waiters = self.queue_of(spec.lock_id).iter().take(ahead);
        waiters.filter(move |waiter| spec.mode.waits_for().contains(waiter.mode))
    }

    /// The requests that must be served before that of a queued transaction.
    pub(super) fn waiters_ahead(
        &self,
        txn: TxnId,
        spec: LockSpec,
    ) -> impl Iterator<Item = &Waiter> {
        let place = (self.queue_of(spec.lock_id).iter())
            .position(|waiter| waiter.txn == txn && !waiter.skips_queue);
        self.blocking_waiters(spec, place.unwrap_or(0))
    }

    /// Returns the queue position for a new request: the end, or else just before the first request that the
    /// requester's own locks block, or that [`Target::TableFirst`] passes.
    fn place_in_queue(&self, txn: TxnId, spec: LockSpec) -> usize {
        let queue = self.queue_of(spec.lock_id);
        if queue.is_empty() {
            return 0;
        }
        let own = self
            .possible_holders(spec)
            .filter(|holder| self.is_own(txn, spec.target, holder.txn));
        let held = own.fold(ModeSet::default(), |modes, holder| modes | holder.modes);
        let is_first = |spec: LockSpec| spec.target == Target::TableFirst;
        let passes = |waiter: &Waiter| {
            is_first(spec) && !(self.waits.get(&waiter.txn)).is_some_and(|of| is_first(of.spec))
        };
        queue
            .iter()
            .position(|waiter| held.blocks(waiter.mode) || passes(waiter))
            .unwrap_or(queue.len())
    }

    /// Up to `most` transactions that a waiting one waits for.
    fn blockers(&self, txn: TxnId, wait: &Wait, most: usize) -> Vec<TxnId> {
        if let Some(gate) = wait.gate {
            return Vec::from_iter(self.gate_holder(gate));
        }
        let ahead = self.waiters_ahead(txn, wait.spec).map(|waiter| waiter.txn);
        self.blocking_holders(txn, wait.spec)
            .chain(ahead)
            .take(most)
            .collect()
    }

    /// Grants the lock, in the order of its queue, to each waiter that nothing blocks any more.
    pub(super) fn serve_queue(&mut self, lock_id: LockId, woken: &mut Vec<TxnId>) {
        let Some(lock) = self.locks.get_mut(&lock_id) else {
            return;
        };
        let (mut queue, mut ahead) = (std::mem::take(&mut lock.queue), ModeSet::default());
        queue.retain(
            |&Waiter {
                 txn,
                 mode,
                 skips_queue,
             }| {
                let is_blocked = !skips_queue && ahead.blocks(mode)
                    || self
                        .blocking_holders(txn, self.waits[&txn].spec)
                        .next()
                        .is_some();
                if is_blocked {
                    ahead = ahead | mode.into();
                } else {
                    self.grant(txn, self.waits[&txn].spec);
                    self.waits.remove(&txn);
                    woken.push(txn);
                }
                is_blocked
            },
        );
        match self.locks.get_mut(&lock_id) {
            Some(lock) if !(queue.is_empty() && lock.holders.is_empty()) => lock.queue = queue,
            _ => drop(self.locks.remove(&lock_id)),
        }
    }

    /// Whether the transaction is waiting for a lock.
    pub fn is_waiting(&self, txn: TxnId) -> bool {
        self.waits.contains_key(&txn)
    }

    /// Cancels the transaction's wait, and returns the lock's name and a blocker. Returns `None` if it is not waiting,
    /// because the lock was granted.
    pub fn cancel_wait(&mut self, txn: TxnId, woken: &mut Vec<TxnId>) -> Option<(LockName, TxnId)> {
        let wait = self.waits.remove(&txn)?;
        let blocker = self.blockers(txn, &wait, 1).pop();
        self.gate_waiters.retain(|waiter| *waiter != txn);
        if let Some(lock) = self.locks.get_mut(&wait.spec.lock_id) {
            lock.queue.retain(|waiter| waiter.txn != txn);
        }
        self.serve_queue(wait.spec.lock_id, woken);
        if wait.spec.target == Target::Ranges {
            self.ranges.withdraw(wait.spec.lock_id);
            self.serve_range_queues(woken);
        }
        Some((wait.name, blocker.unwrap_or(txn)))
    }

    #[inline]
    pub(super) fn packed_of(&self, txn: TxnId) -> Option<&PackedLocks> {
        self.packed
            .iter()
            .find(|(holder, _)| *holder == txn)
            .map(|(_, locks)| locks)
    }

    #[inline]
    fn certain_modes(&self, txn: TxnId, lock_id: LockId) -> ModeSet {
        let listed = self
            .holders_of(lock_id)
            .iter()
            .find(|holder| holder.txn == txn);
        let packed = self
            .packed_of(txn)
            .map(|locks| locks.certain_modes(lock_id));
        listed.map(|holder| holder.modes).unwrap_or_default() | packed.unwrap_or_default()
    }

    /// Whether the transaction certainly holds the lock in this mode or a stronger one.
    #[inline]
    pub fn holds(&self, txn: TxnId, spec: LockSpec) -> bool {
        self.certain_modes(txn, spec.lock_id).includes(spec.mode)
    }

    /// Whether the transaction may have locked the row for a write.
    pub(super) fn may_write(&self, txn: TxnId, row: LockId) -> bool {
        self.certain_modes(txn, row)
            .intersects(ModeSet::SOLE_WRITER)
            || self
                .packed_of(txn)
                .is_some_and(|locks| locks.has_overflowed)
    }

    /// Whether any transaction holds this table lock.
    pub fn is_held(&self, lock_id: LockId) -> bool {
        self.locks.contains_key(&lock_id)
    }

    /// Releases grants of the transaction.
    pub fn release(&mut self, txn: TxnId, grants: &[Grant], woken: &mut Vec<TxnId>) {
        // Release in reverse order of acquisition, so that a row is released before its table.
        for &Grant { lock_id, mode, .. } in grants.iter().rev() {
            let Entry::Occupied(mut entry) = self.locks.entry(lock_id) else {
                continue;
            };
            let lock = entry.get_mut();
            if let Some(at) = lock.holders.iter().position(|holder| holder.txn == txn) {
                lock.holders[at].modes = lock.holders[at].modes.without(mode.into());
                if lock.holders[at].modes.is_empty() {
                    lock.holders.remove(at);
                }
            }
            if !lock.queue.is_empty() {
                self.serve_queue(lock_id, woken);
            } else if lock.holders.is_empty() {
                entry.remove();
            }
        }
        if !self.spans.is_empty()
            && grants
                .iter()
                .rev()
                .filter(|grant| self.spans.remove(grant.lock_id))
                .count()
                > 0
        {
            self.serve_all_queues(woken);
        }
        let mut has_ranges = false;
        for grant in grants.iter().rev().filter(|grant| grant.is_range) {
            self.ranges.release(txn, (grant.lock_id, grant.mode));
            has_ranges = true;
        }
        if has_ranges {
            self.serve_range_queues(woken);
        }
        if !self.gate_waiters.is_empty() {
            self.admit_gate_waiters(woken);
        }
    }

    /// Releases the packed locks that the transaction has taken since the savepoint `scope`.
    pub(super) fn release_packed(&mut self, txn: TxnId, scope: u64, woken: &mut Vec<TxnId>) {
        self.packed.retain_mut(|(holder, locks)| {
            if *holder == txn {
                locks.release_since(scope);
            }
            !locks.is_empty()
        });
        self.serve_all_queues(woken);
    }

    fn serve_all_queues(&mut self, woken: &mut Vec<TxnId>) {
        let mut awaited: Vec<LockId> = self.waits.values().map(|wait| wait.spec.lock_id).collect();
        awaited.sort_unstable();
        awaited.dedup();
        for lock_id in awaited {
            self.serve_queue(lock_id, woken);
        }
    }

    /// Lists the holders of these tables' locks, and all waiting transactions, for monitoring. The caller supplies the
    /// table names, because granted locks are stored only by hash.
    pub fn entries(&self, tables: &[(LockId, &str)]) -> Vec<LockEntry> {
        /// The most blockers listed per waiter. Without a limit, the output would be quadratic in the queue's length.
        const BLOCKERS_MAX: usize = 256;
        let mut entries = Vec::new();
        for (lock_id, table) in tables {
            for holder in self.holders_of(*lock_id) {
                let modes = LockMode::OF_TABLES
                    .into_iter()
                    .filter(|mode| holder.modes.contains(*mode));
                entries.extend(modes.map(|mode| LockEntry {
                    txn: holder.txn,
                    name: LockName {
                        table: (*table).to_owned(),
                        key: String::new(),
                    },
                    mode,
                    blockers: Vec::new(),
                }));
            }
        }
        entries.extend(self.waits.iter().map(|(&txn, wait)| LockEntry {
            txn,
            name: wait.name.clone(),
            mode: match wait.gate {
                None | Some(READS_GATE_ID) => wait.spec.mode,
                Some(_) => LockMode::Write,
            },
            blockers: self.blockers(txn, wait, BLOCKERS_MAX),
        }));
        entries
    }

    /// The number of locks that are held. The packed locks of a transaction count as one, and range locks as none.
    pub fn len(&self) -> usize {
        self.locks.len().saturating_sub(self.ranges.count) + self.packed.len()
    }
}
