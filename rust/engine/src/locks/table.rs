//! The lock table: holders, wait queues and deadlock detection, as a state machine without a clock or threads.

use std::collections::VecDeque;
use std::collections::hash_map::Entry;

use aurora_page::Lsn;
use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Serialize};
use smallvec::{SmallVec, smallvec};

use crate::lock_wait::{LockName, TxnId, WaitsFor};

/// Identifies a lock: the hash of a row's key or of a table's name. A collision only causes a needless wait.
pub(crate) type LockId = u64;

/// The lock id of [`super::WRITERS_GATE`]. While it is held, transactions that hold no locks wait before they write.
pub(super) const WRITERS_GATE_ID: LockId = LockId::MAX;
/// The lock id of [`super::COMMIT_GATE`]. While it is held in share mode, the gate is *closed*: new write locks and
/// commits to replicated tables wait.
pub(super) const COMMIT_GATE_ID: LockId = LockId::MAX - 1;

/// How a row or a table is locked. No mode blocks a plain read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum LockMode {
    /// Compatible only with other `Share` locks, so it keeps writers out.
    Share,
    /// An intention lock, compatible only with other `Write` locks. A transaction that locks a row holds its table in
    /// this mode.
    Write,
    /// Compatible with no other lock.
    Exclusive,
}

impl LockMode {
    fn admits(self, other: LockMode) -> bool {
        self == other && self != LockMode::Exclusive
    }

    /// The weakest mode that includes both.
    pub(crate) fn with(self, other: LockMode) -> LockMode {
        if self == other {
            self
        } else {
            LockMode::Exclusive
        }
    }

    pub(crate) fn includes(self, other: LockMode) -> bool {
        self.with(other) == self
    }
}

/// A lock id and the requested mode.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct LockSpec {
    pub lock_id: LockId,
    pub mode: LockMode,
}

impl LockSpec {
    pub fn exclusive(lock_id: LockId) -> LockSpec {
        let mode = LockMode::Exclusive;
        LockSpec { lock_id, mode }
    }
}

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
    /// This other transaction holds the lock or is ahead in its queue. The request was not queued.
    Busy(TxnId),
    /// The request waits in the queue.
    Queued,
    /// Waiting would close this wait-for cycle. The request was not queued.
    Deadlock(Vec<WaitsFor>),
}

struct Lock {
    /// The transactions that hold the lock, all in `mode`. Never empty.
    holders: SmallVec<[TxnId; 2]>,
    mode: LockMode,
    /// The waiters in FIFO order. A holder that upgrades its mode goes to the front.
    queue: VecDeque<(TxnId, LockMode)>,
}

impl Lock {
    fn new(holder: TxnId, mode: LockMode) -> Lock {
        Lock {
            holders: smallvec![holder],
            mode,
            queue: VecDeque::new(),
        }
    }

    /// The holders that keep `txn` from having `mode`.
    fn conflicts(&self, txn: TxnId, mode: LockMode) -> impl Iterator<Item = TxnId> + '_ {
        let holders = if self.mode.admits(mode) {
            &[]
        } else {
            &self.holders[..]
        };
        holders.iter().copied().filter(move |holder| *holder != txn)
    }

    /// The conflicting holders, followed by the first `ahead` waiters.
    fn blockers(
        &self,
        txn: TxnId,
        mode: LockMode,
        ahead: usize,
    ) -> impl Iterator<Item = TxnId> + '_ {
        let waiters = self.queue.iter().take(ahead).map(|(waiter, _)| *waiter);
        self.conflicts(txn, mode).chain(waiters)
    }

    /// The blockers of a transaction in the queue.
    fn blockers_of(&self, txn: TxnId) -> impl Iterator<Item = TxnId> + '_ {
        let found = self.queue.iter().position(|(waiter, _)| *waiter == txn);
        (found.into_iter()).flat_map(move |at| self.blockers(txn, self.queue[at].1, at))
    }

    fn grant(&mut self, txn: TxnId, mode: LockMode) {
        self.mode = mode;
        if !self.holders.contains(&txn) {
            self.holders.push(txn);
        }
    }
}

struct Wait {
    lock_id: LockId,
    name: LockName,
}

/// The number of hash slots in [`Releases`].
const RELEASE_SLOTS: usize = 1024;

/// The LSN of the latest commit at the time of each lock's last release. Locks share slots, so this is an upper bound.
struct Releases {
    /// Each slot has two LSNs: that of the last release in any mode, and that of the last release in a mode other than
    /// [`LockMode::Write`].
    slots: Box<[(Lsn, Lsn); RELEASE_SLOTS]>,
}

impl Default for Releases {
    fn default() -> Releases {
        let slots = Box::new([(Lsn::NONE, Lsn::NONE); RELEASE_SLOTS]);
        Releases { slots }
    }
}

impl Releases {
    #[inline]
    fn note(&mut self, LockSpec { lock_id, mode }: LockSpec, newest: Lsn) {
        let slot = &mut self.slots[lock_id as usize % RELEASE_SLOTS];
        slot.0 = slot.0.max(newest);
        if mode != LockMode::Write {
            slot.1 = slot.1.max(newest);
        }
    }
}

/// The locks of rows and tables. The wait-for graph never has a cycle: a request that would close one is rejected.
#[derive(Default)]
pub(crate) struct LockTable {
    locks: FxHashMap<LockId, Lock>,
    /// A transaction waits for one lock at a time.
    waits: FxHashMap<TxnId, Wait>,
    /// The transactions that wait at the writers' gate, each with the lock that it will then request.
    at_gate: Vec<(TxnId, LockSpec)>,
    /// The writers that wait for the commit gate to open. They are woken without a lock, and ask again.
    stopped: Vec<TxnId>,
    releases: Releases,
}

impl LockTable {
    /// Requests a lock. If it is busy, the request is queued only when `name` is given. Repeating a queued request
    /// keeps its position.
    pub fn request(
        &mut self,
        txn: TxnId,
        spec: LockSpec,
        name: Option<&dyn Fn() -> LockName>,
    ) -> RequestOutcome {
        let lock = match self.locks.entry(spec.lock_id) {
            Entry::Occupied(lock) => lock.into_mut(),
            Entry::Vacant(free) => {
                free.insert(Lock::new(txn, spec.mode));
                return RequestOutcome::Granted;
            }
        };
        let (mode, ahead) = match lock.holders.contains(&txn) {
            true if lock.mode.includes(spec.mode) => return RequestOutcome::Granted,
            true => (LockMode::Exclusive, 0),
            false => (spec.mode, lock.queue.len()),
        };
        let Some(blocker) = lock.blockers(txn, mode, ahead).next() else {
            lock.grant(txn, mode);
            return RequestOutcome::Granted;
        };
        let Some(name) = name else {
            return RequestOutcome::Busy(blocker);
        };
        if self.waits.contains_key(&txn) {
            return RequestOutcome::Queued;
        }
        lock.queue.insert(ahead, (txn, mode));
        let (lock_id, name) = (spec.lock_id, name());
        self.waits.insert(txn, Wait { lock_id, name });
        let Some(cycle) = self.cycle(txn) else {
            return RequestOutcome::Queued;
        };
        self.waits.remove(&txn);
        if let Some(lock) = self.locks.get_mut(&lock_id) {
            lock.queue.remove(ahead);
        }
        RequestOutcome::Deadlock(cycle)
    }

    /// Whether the writers' gate blocks this request from a transaction that holds no other lock.
    #[inline]
    pub fn is_gated(&self, txn: TxnId, spec: LockSpec) -> bool {
        spec.mode == LockMode::Write
            && spec.lock_id != COMMIT_GATE_ID
            && self.is_held(WRITERS_GATE_ID)
            && !self.holds(txn, spec)
            && self
                .waits
                .get(&txn)
                .is_none_or(|wait| wait.lock_id == WRITERS_GATE_ID)
    }

    /// Queues a request that the writers' gate blocks, or reports it as busy if `name` is `None`. The transaction holds
    /// no locks, so this cannot deadlock.
    pub fn wait_at_gate(
        &mut self,
        txn: TxnId,
        spec: LockSpec,
        name: Option<&dyn Fn() -> LockName>,
    ) -> RequestOutcome {
        let Some(name) = name else {
            return RequestOutcome::Busy(self.gate_holder(WRITERS_GATE_ID).unwrap_or(txn));
        };
        if let Entry::Vacant(new) = self.waits.entry(txn) {
            let (lock_id, name) = (WRITERS_GATE_ID, name());
            new.insert(Wait { lock_id, name });
            self.at_gate.push((txn, spec));
        }
        RequestOutcome::Queued
    }

    /// Whether the commit gate is closed.
    #[inline]
    pub fn stops_commits(&self) -> bool {
        self.locks
            .get(&COMMIT_GATE_ID)
            .is_some_and(|gate| gate.mode == LockMode::Share)
    }

    /// Whether this is a writer's new request while the commit gate is closed.
    #[inline]
    pub fn is_stopped(&self, txn: TxnId, spec: LockSpec) -> bool {
        self.stops_commits()
            && spec.mode != LockMode::Share
            && !self.holds(txn, spec)
            && self
                .waits
                .get(&txn)
                .is_none_or(|wait| wait.lock_id == COMMIT_GATE_ID)
    }

    /// Queues a writer until the commit gate opens. The gate's holder waits for no lock, so this cannot deadlock.
    pub fn wait_for_commits(&mut self, txn: TxnId, name: LockName) -> RequestOutcome {
        if let Entry::Vacant(new) = self.waits.entry(txn) {
            new.insert(Wait {
                lock_id: COMMIT_GATE_ID,
                name,
            });
            self.stopped.push(txn);
        }
        RequestOutcome::Queued
    }

    fn gate_holder(&self, gate: LockId) -> Option<TxnId> {
        self.locks.get(&gate).map(|lock| lock.holders[0])
    }

    /// Submits the requests that were waiting at the writers' gate.
    fn open_gate(&mut self, granted: &mut Vec<TxnId>) {
        for (txn, spec) in std::mem::take(&mut self.at_gate) {
            if let Some(wait) = self.waits.remove(&txn)
                && self.request(txn, spec, Some(&|| wait.name.clone())) == RequestOutcome::Granted
            {
                granted.push(txn);
            }
        }
    }

    /// Tries to take a lock without waiting. Returns `None` if it is busy, and otherwise whether it was newly acquired.
    pub fn try_acquire(&mut self, txn: TxnId, spec: LockSpec) -> Option<bool> {
        if let Entry::Vacant(free) = self.locks.entry(spec.lock_id) {
            free.insert(Lock::new(txn, spec.mode));
            return Some(true);
        }
        let is_new = !self.holds(txn, spec);
        (self.request(txn, spec, None) == RequestOutcome::Granted).then_some(is_new)
    }

    /// Reserves capacity for `locks` more locks.
    pub fn reserve(&mut self, locks: usize) {
        self.locks.reserve(locks);
    }

    fn blockers_of(&self, txn: TxnId) -> impl Iterator<Item = TxnId> + '_ {
        let lock = self
            .waits
            .get(&txn)
            .and_then(|wait| self.locks.get(&wait.lock_id));
        lock.into_iter().flat_map(move |lock| lock.blockers_of(txn))
    }

    /// The shortest wait-for cycle through `start`, by breadth-first search. The graph was acyclic before `start` was
    /// queued, so any new cycle includes it.
    ///
    /// ```text
    ///   T1 holds a and waits for b; T2 holds b and waits for c; T3 holds c and now requests a
    ///   the search from T3 reaches T1, then T2, then T3: the request of T3 is a deadlock
    /// ```
    fn cycle(&self, start: TxnId) -> Option<Vec<WaitsFor>> {
        // Fast path for the common case: there is no cycle unless one of the blockers is itself waiting.
        if !self
            .blockers_of(start)
            .any(|blocker| self.is_waiting(blocker))
        {
            return None;
        }
        let (mut reached_from, mut next) = (FxHashMap::default(), VecDeque::from([start]));
        // Skip a lock once the search has reached all its holders. Its waiters wait only for each other and for those
        // holders, so they lead nowhere new.
        let mut exhausted = FxHashSet::default();
        while !reached_from.contains_key(&start) {
            let txn = next.pop_front()?;
            let Some(wait) = self
                .waits
                .get(&txn)
                .filter(|wait| !exhausted.contains(&wait.lock_id))
            else {
                continue;
            };
            let lock = self.locks.get(&wait.lock_id)?;
            for blocker in lock.blockers_of(txn) {
                if let Entry::Vacant(new) = reached_from.entry(blocker) {
                    new.insert(txn);
                    next.push_back(blocker);
                }
            }
            if lock
                .holders
                .iter()
                .all(|holder| reached_from.contains_key(holder))
            {
                exhausted.insert(wait.lock_id);
            }
        }
        let (mut edges, mut holder) = (Vec::new(), start);
        while edges.is_empty() || holder != start {
            let txn = reached_from[&holder];
            let lock = self.waits[&txn].name.clone();
            edges.push(WaitsFor { txn, lock, holder });
            holder = txn;
        }
        edges.reverse();
        Some(edges)
    }

    /// Whether the transaction is waiting for a lock.
    pub fn is_waiting(&self, txn: TxnId) -> bool {
        self.waits.contains_key(&txn)
    }

    /// Cancels the transaction's wait, and returns the lock's name and a blocker. Returns `None` if it is not waiting,
    /// because the lock was granted. Waiters that this unblocks are added to `granted`.
    pub fn leave(&mut self, txn: TxnId, granted: &mut Vec<TxnId>) -> Option<(LockName, TxnId)> {
        let lock_id = self.waits.get(&txn)?.lock_id;
        let blocker = self
            .blockers_of(txn)
            .next()
            .or_else(|| self.gate_holder(lock_id));
        self.stopped.retain(|waiter| *waiter != txn);
        self.at_gate.retain(|(waiter, _)| *waiter != txn);
        let wait = self.waits.remove(&txn)?;
        let lock = self.locks.get_mut(&wait.lock_id)?;
        lock.queue.retain(|(waiter, _)| *waiter != txn);
        grant_to_waiters(lock, &mut self.waits, granted);
        Some((wait.name, blocker?))
    }

    /// Whether the transaction holds the lock in this mode or a stronger one.
    pub fn holds(&self, txn: TxnId, spec: LockSpec) -> bool {
        let lock = self.locks.get(&spec.lock_id);
        lock.is_some_and(|lock| lock.mode.includes(spec.mode) && lock.holders.contains(&txn))
    }

    /// Whether anybody holds the lock.
    pub fn is_held(&self, lock_id: LockId) -> bool {
        self.locks.contains_key(&lock_id)
    }

    /// Releases the transaction's locks among `lock_ids`, and adds the unblocked waiters to `granted`. `newest` is the
    /// LSN of the latest commit.
    pub fn release(
        &mut self,
        (txn, newest): (TxnId, Lsn),
        lock_ids: impl Iterator<Item = LockId>,
        granted: &mut Vec<TxnId>,
    ) {
        for lock_id in lock_ids {
            let Entry::Occupied(mut entry) = self.locks.entry(lock_id) else {
                continue;
            };
            let lock = entry.get_mut();
            self.releases.note(
                LockSpec {
                    lock_id,
                    mode: lock.mode,
                },
                newest,
            );
            lock.holders.retain(|holder| *holder != txn);
            grant_to_waiters(lock, &mut self.waits, granted);
            if lock.holders.is_empty() {
                entry.remove();
                if lock_id == WRITERS_GATE_ID {
                    self.open_gate(granted);
                }
            }
        }
        if !self.stopped.is_empty() && !self.stops_commits() {
            for txn in self.stopped.drain(..) {
                self.waits.remove(&txn);
                granted.push(txn);
            }
        }
    }

    /// Returns an upper bound on the commit LSNs of the lock's earlier holders whose modes conflict with `mode`.
    pub fn released_at(&self, LockSpec { lock_id, mode }: LockSpec) -> Lsn {
        let (any, others) = self.releases.slots[lock_id as usize % RELEASE_SLOTS];
        if mode == LockMode::Write { others } else { any }
    }

    /// Lists the holders of these tables' locks, and all waiting transactions, for monitoring. The caller supplies the
    /// table names, because granted locks are stored only by hash.
    pub fn entries(&self, tables: &[(LockId, &str)]) -> Vec<LockEntry> {
        /// The most blockers listed per waiter. Without a limit, the output would be quadratic in the queue's length.
        const BLOCKERS_MAX: usize = 256;
        let mut entries = Vec::new();
        for (lock_id, table) in tables {
            let Some(lock) = self.locks.get(lock_id) else {
                continue;
            };
            entries.extend(lock.holders.iter().map(|holder| LockEntry {
                txn: *holder,
                name: LockName {
                    table: (*table).to_owned(),
                    key: String::new(),
                },
                mode: lock.mode,
                blockers: Vec::new(),
            }));
        }
        for (&txn, wait) in &self.waits {
            let lock = self.locks.get(&wait.lock_id);
            let queued = lock.and_then(|lock| lock.queue.iter().find(|of| of.0 == txn));
            let (mode, blockers) = match queued {
                Some((_, mode)) => (*mode, self.blockers_of(txn).take(BLOCKERS_MAX).collect()),
                None => (
                    LockMode::Write,
                    Vec::from_iter(self.gate_holder(wait.lock_id)),
                ),
            };
            entries.push(LockEntry {
                txn,
                name: wait.name.clone(),
                mode,
                blockers,
            });
        }
        entries
    }

    /// The number of locks that are held.
    pub fn len(&self) -> usize {
        self.locks.len()
    }
}

/// Grants the lock to the front of its queue, for as long as no holder is in the way.
#[inline]
fn grant_to_waiters(lock: &mut Lock, waits: &mut FxHashMap<TxnId, Wait>, granted: &mut Vec<TxnId>) {
    while let Some(&(next, mode)) = lock.queue.front()
        && lock.conflicts(next, mode).next().is_none()
    {
        lock.queue.pop_front();
        lock.grant(next, mode);
        waits.remove(&next);
        granted.push(next);
    }
}
