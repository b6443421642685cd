//! Range locks, which keep new keys out of the ranges that a transaction has searched, as InnoDB's gap locks do.
//!
//! A search takes a *gap lock* on its ranges. A writer takes an *insert lock* on the keys that it adds to a table and to
//! its indexes. Only locks of different kinds conflict. The existing rows of a range have ordinary row locks.
//!
//! | Mode | Kind | Waits for | Blocks |
//! |---|---|---|---|
//! | `Insert` | insert lock | gap locks | gap locks |
//! | `Share` | gap lock | insert locks | insert locks |
//! | `ForShare` | gap lock of `SKIP LOCKED` | nothing | insert locks |
//! | `AwaitWriter` | a search at READ COMMITTED | the insert locks that are older than the request | nothing |
//!
//! Like a span lock, each has an id of its own, so its entry in the lock table has at most one holder or one waiter. Its
//! keys do not fit in a [`LockSpec`], so a request first [offers](RangeLocks::offer) them.

use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::ops::Deref;
use std::sync::Arc;

use aurora_page::{KeyBuf, ObjectId};
use rustc_hash::{FxBuildHasher, FxHashMap};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;

use super::mode::LockMode;
use super::spec::{LockId, LockSpec, Target, key_hash};
use crate::lock_wait::TxnId;

/// With more locks of one kind, a transaction gets a filter that spares most requests the search through them.
const UNFILTERED_MAX: usize = 32;

/// After so many inserts have overtaken a waiting gap lock, further ones wait behind it. A steady stream of inserts would
/// otherwise starve it.
const OVERTAKERS_MAX: u32 = 8;

/// The keys of a tree from `low` up to, but without, `high`. An empty `high` is no limit.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct KeyRange {
    pub tree: ObjectId,
    #[serde(with = "key_bytes")]
    pub low: KeyBuf,
    #[serde(with = "key_bytes")]
    pub high: KeyBuf,
}

mod key_bytes {
    use super::{Deserialize, Deserializer, KeyBuf, Serialize, Serializer};

    pub fn serialize<S: Serializer>(key: &KeyBuf, out: S) -> Result<S::Ok, S::Error> {
        key[..].serialize(out)
    }

    pub fn deserialize<'d, D: Deserializer<'d>>(input: D) -> Result<KeyBuf, D::Error> {
        Vec::<u8>::deserialize(input).map(KeyBuf::from_vec)
    }
}

impl KeyRange {
    /// The range that has just this key.
    pub fn of_key(tree: ObjectId, key: &[u8]) -> KeyRange {
        let low = KeyBuf::from_slice(key);
        let mut high = low.clone();
        high.push(0);
        KeyRange { tree, low, high }
    }

    /// Whether all its keys precede this one.
    fn ends_before(&self, tree: ObjectId, key: &[u8]) -> bool {
        self.tree < tree || self.tree == tree && !self.high.is_empty() && self.high[..] <= *key
    }

    fn overlaps(&self, other: &KeyRange) -> bool {
        !self.ends_before(other.tree, &other.low) && !other.ends_before(self.tree, &self.low)
    }

    /// Extends it to the end of a range that it overlaps.
    fn extend(&mut self, other: &KeyRange) {
        if other.high.is_empty() || !self.high.is_empty() && other.high > self.high {
            self.high.clone_from(&other.high);
        }
    }
}

/// A request for a range lock, and later the lock.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RangeRequest {
    pub spec: LockSpec,
    pub table: ObjectId,
    /// They ascend and do not overlap. `None` stands for all keys of the table and its indexes.
    ranges: Option<Vec<KeyRange>>,
}

/// A shared [`RangeRequest`].
#[derive(Clone, Debug)]
pub(crate) struct RangeLock(Arc<RangeRequest>);

impl Deref for RangeLock {
    type Target = RangeRequest;

    fn deref(&self) -> &RangeRequest {
        &self.0
    }
}

impl Serialize for RangeLock {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        RangeRequest::serialize(&self.0, out)
    }
}

impl<'d> Deserialize<'d> for RangeLock {
    fn deserialize<D: Deserializer<'d>>(input: D) -> Result<RangeLock, D::Error> {
        RangeRequest::deserialize(input).map(|request| RangeLock(Arc::new(request)))
    }
}

impl RangeLock {
    /// The same arguments give the same id, so a retried step finds its request again.
    pub fn new(
        txn: TxnId,
        table: ObjectId,
        mode: LockMode,
        mut ranges: Option<Vec<KeyRange>>,
    ) -> RangeLock {
        if let Some(ranges) = &mut ranges {
            ranges.sort_unstable();
            ranges.dedup_by(|next, last| {
                let overlaps = last.overlaps(next);
                if overlaps {
                    last.extend(next);
                }
                overlaps
            });
        }
        let spec = LockSpec {
            lock_id: FxBuildHasher.hash_one((txn, table, mode, &ranges)),
            mode,
            target: Target::Ranges,
        };
        RangeLock(Arc::new(RangeRequest {
            spec,
            table,
            ranges,
        }))
    }
}

impl RangeRequest {
    /// Whether it has a key of a range of its table.
    pub fn overlaps(&self, range: &KeyRange) -> bool {
        self.ranges.as_ref().is_none_or(|ranges| {
            let at = ranges.partition_point(|own| own.ends_before(range.tree, &range.low));
            ranges.get(at).is_some_and(|own| own.overlaps(range))
        })
    }

    fn meets(&self, other: &RangeRequest) -> bool {
        self.table == other.table
            && match (&self.ranges, &other.ranges) {
                (Some(own), Some(others)) if own.len() > others.len() => other.meets(self),
                (Some(own), Some(_)) => own.iter().any(|range| other.overlaps(range)),
                _ => true,
            }
    }

    fn is_insert(&self) -> bool {
        self.spec.mode == LockMode::Insert
    }

    /// Whether it lists the key that has this lock.
    fn has_key(&self, lock_id: LockId) -> bool {
        let mut ranges = self.ranges.iter().flatten();
        ranges.any(|range| key_hash(range.tree, &range.low) == lock_id)
    }
}

/// The locks of one kind that a transaction holds.
#[derive(Default)]
struct Held {
    /// Each with the number of its request.
    locks: SmallVec<[(u64, RangeLock); 2]>,
    filter: Option<Box<Filter>>,
}

/// Covers the keys of a transaction's locks. It does not shrink when one is released.
#[derive(Default)]
struct Filter {
    /// Ranges that do not overlap, by their start.
    ranges: BTreeMap<(ObjectId, KeyBuf), KeyRange>,
    whole_tables: Vec<ObjectId>,
}

impl Filter {
    /// The last range that overlaps this one.
    fn find(&self, range: &KeyRange) -> Option<&KeyRange> {
        let end = match range.high.is_empty() {
            true => (ObjectId(range.tree.0.saturating_add(1)), KeyBuf::new()),
            false => (range.tree, range.high.clone()),
        };
        let (_, last) = self.ranges.range(..end).next_back()?;
        last.overlaps(range).then_some(last)
    }

    fn add(&mut self, lock: &RangeRequest) {
        let Some(ranges) = &lock.ranges else {
            return self.whole_tables.push(lock.table);
        };
        for mut range in ranges.iter().cloned() {
            while let Some(other) = self.find(&range).cloned() {
                range.extend(&other);
                range.low = range.low.min(other.low.clone());
                self.ranges.remove(&(other.tree, other.low));
            }
            self.ranges.insert((range.tree, range.low.clone()), range);
        }
    }

    fn may_meet(&self, lock: &RangeRequest) -> bool {
        let has_one = |ranges: &Vec<KeyRange>| ranges.iter().any(|of| self.find(of).is_some());
        self.whole_tables.contains(&lock.table) || lock.ranges.as_ref().is_none_or(has_one)
    }
}

impl Held {
    fn push(&mut self, number: u64, lock: RangeLock) {
        self.locks.push((number, lock));
        let added = match self.filter {
            Some(_) => self.locks.len() - 1,
            None if self.locks.len() > UNFILTERED_MAX => 0,
            None => return,
        };
        let filter = self.filter.get_or_insert_default();
        for (_, lock) in &self.locks[added..] {
            filter.add(lock);
        }
    }

    /// Whether a lock that `counts` has a key of the request.
    fn meets(&self, request: &RangeRequest, counts: impl Fn(u64, &RangeRequest) -> bool) -> bool {
        (self.filter.as_ref()).is_none_or(|filter| filter.may_meet(request))
            && (self.locks.iter())
                .any(|(number, lock)| lock.meets(request) && counts(*number, lock))
    }
}

/// A request that is not granted yet.
struct Offer {
    txn: TxnId,
    lock: RangeLock,
    number: u64,
    overtakers: u32,
    /// Set for a gap lock that was overtaken too often: insert locks with a higher number wait for it.
    last_overtaker: Option<u64>,
}

/// The keys of the range locks that are held or requested.
#[derive(Default)]
pub(super) struct RangeLocks {
    inserts: FxHashMap<TxnId, Held>,
    gaps: FxHashMap<TxnId, Held>,
    offers: FxHashMap<LockId, Offer>,
    requests: u64,
    /// The number of locks in `inserts` and `gaps`.
    pub count: usize,
}

impl RangeLocks {
    /// Supplies the keys for a request. They stay until it is granted or withdrawn.
    pub fn offer(&mut self, txn: TxnId, lock: &RangeLock) {
        self.requests += 1;
        self.offers.entry(lock.spec.lock_id).or_insert(Offer {
            txn,
            lock: lock.clone(),
            number: self.requests,
            overtakers: 0,
            last_overtaker: None,
        });
    }

    pub fn withdraw(&mut self, lock_id: LockId) {
        self.offers.remove(&lock_id);
    }

    #[inline]
    pub fn has_offers(&self) -> bool {
        !self.offers.is_empty()
    }

    /// The ids of the requests, from the oldest on.
    pub fn offered(&self) -> Vec<LockId> {
        let mut ids = Vec::from_iter(self.offers.keys().copied());
        ids.sort_unstable_by_key(|id| self.offers[id].number);
        ids
    }

    /// Turns a request into a held lock.
    pub fn grant(&mut self, lock_id: LockId) {
        let Some(offer) = self.offers.remove(&lock_id) else {
            return;
        };
        if offer.lock.is_insert() {
            let is_overtaken = |other: &&mut Offer| {
                other.lock.spec.mode == LockMode::Share && other.lock.meets(&offer.lock)
            };
            for other in self.offers.values_mut().filter(is_overtaken) {
                other.overtakers = other.overtakers.saturating_add(1);
                if other.overtakers == OVERTAKERS_MAX {
                    other.last_overtaker = Some(self.requests);
                }
            }
        }
        if let Some(holders) = self.holders_of(offer.lock.spec.mode) {
            let held = holders.entry(offer.txn).or_default();
            held.push(offer.number, offer.lock);
            self.count += 1;
        }
    }

    fn holders_of(&mut self, mode: LockMode) -> Option<&mut FxHashMap<TxnId, Held>> {
        match mode {
            LockMode::Insert => Some(&mut self.inserts),
            LockMode::AwaitWriter => None,
            _ => Some(&mut self.gaps),
        }
    }

    /// The locks that a transaction holds.
    pub fn held_by(&self, txn: TxnId) -> impl Iterator<Item = &RangeLock> {
        let both = self
            .inserts
            .get(&txn)
            .into_iter()
            .chain(self.gaps.get(&txn));
        both.flat_map(|held| &held.locks).map(|(_, lock)| lock)
    }

    /// Removes a held lock.
    pub fn release(&mut self, txn: TxnId, (lock_id, mode): (LockId, LockMode)) {
        if let Some(holders) = self.holders_of(mode)
            && let Some(held) = holders.get_mut(&txn)
            && let Some(at) = (held.locks.iter()).rposition(|(_, of)| of.spec.lock_id == lock_id)
        {
            held.locks.remove(at);
            if held.locks.is_empty() {
                holders.remove(&txn);
            }
            self.count -= 1;
        }
    }

    /// The other transactions that a request must wait for. `awaited_key` gives the row lock for which a transaction
    /// waits, if the second one holds it.
    ///
    /// A writer takes its insert lock before the lock of its row. If the requester holds that row, the insert has not
    /// happened, and cannot happen before the requester ends.
    pub fn blockers(
        &self,
        lock_id: LockId,
        awaited_key: impl Fn(TxnId, TxnId) -> Option<LockId>,
    ) -> Vec<TxnId> {
        let Some(offer) = self.offers.get(&lock_id) else {
            return Vec::new();
        };
        let (request, mut blockers) = (&*offer.lock, Vec::new());
        match request.spec.mode {
            LockMode::ForShare => {}
            LockMode::Insert => {
                let gaps = self.gaps.iter();
                let gaps = gaps
                    .filter(|(txn, held)| **txn != offer.txn && held.meets(request, |_, _| true));
                blockers.extend(gaps.map(|(txn, _)| *txn));
                let own = self.inserts.get(&offer.txn);
                let starved = self.offers.values().filter(|other| {
                    other.last_overtaker.is_some_and(|last| last < offer.number)
                        && other.lock.meets(request)
                        && !own.is_some_and(|own| own.meets(&other.lock, |_, _| true))
                });
                blockers.extend(starved.map(|other| other.txn));
            }
            mode => {
                let inserts = self.inserts.iter().filter(|(txn, held)| {
                    let counts = |number: u64, lock: &RangeRequest| {
                        (mode != LockMode::AwaitWriter || number < offer.number)
                            && !awaited_key(**txn, offer.txn).is_some_and(|key| lock.has_key(key))
                    };
                    **txn != offer.txn && held.meets(request, counts)
                });
                blockers.extend(inserts.map(|(txn, _)| *txn));
            }
        }
        blockers
    }
}
