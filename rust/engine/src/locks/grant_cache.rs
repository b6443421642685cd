//! A follower's copy of the locks that one of its transactions holds. It answers a repeated request without a round
//! trip, and lets the follower restore the locks on a new sequencer after a failover.

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use super::mode::ModeSet;
use super::packed::{PackedLocks, PackingLimits};
use super::ranges::RangeLock;
use super::spec::{Grant, Grants, LockId, LockSpec, RequestContext, Target};

/// The size of one generation of [`GrantCache::recent`]. It exceeds the locks of several batches of rows.
const RECENT_MAX: usize = 100_000;

/// The room for locks that a transaction begins with. It saves a small one from growing its index twice.
const FIRST_CAPACITY: usize = 14;

/// All locks of a transaction.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(crate) struct TxnGrants {
    pub(super) context: RequestContext,
    pub(super) grants: Grants,
    pub(super) packed: PackedLocks,
    /// The keys of the range locks among `grants`.
    pub(super) ranges: Vec<RangeLock>,
}

#[derive(Default)]
pub(super) struct GrantCache {
    pub held: TxnGrants,
    /// The range lock that the transaction has last asked for.
    pub offered: Option<RangeLock>,
    /// An index of `held.grants`.
    listed: FxHashMap<LockId, ModeSet>,
    /// The most recent locks that did not fit in the bitmaps of `held.packed`, in a newer and an older generation. A
    /// key range does not prove that a lock is held, and a retried step must find the locks that it has just been
    /// granted.
    recent: [FxHashMap<LockId, ModeSet>; 2],
}

impl GrantCache {
    /// The cache of a transaction that holds these locks.
    pub fn of(held: TxnGrants, offered: Option<RangeLock>) -> GrantCache {
        let mut listed = FxHashMap::<LockId, ModeSet>::default();
        for grant in &held.grants.0 {
            let modes = listed.entry(grant.lock_id).or_default();
            *modes = *modes | grant.mode.into();
        }
        GrantCache {
            held,
            offered,
            listed,
            recent: Default::default(),
        }
    }

    /// The modes in which the lock is certainly held.
    #[inline]
    pub fn modes(&self, lock_id: LockId) -> ModeSet {
        let modes_in =
            |map: &FxHashMap<LockId, ModeSet>| map.get(&lock_id).copied().unwrap_or_default();
        modes_in(&self.listed)
            | self.held.packed.certain_modes(lock_id)
            | modes_in(&self.recent[0])
            | modes_in(&self.recent[1])
    }

    /// The keys that belong to a request, if it is for a range lock.
    #[inline]
    pub fn offered_for(&self, spec: LockSpec) -> Option<RangeLock> {
        (self.offered.as_ref().filter(|lock| lock.spec == spec)).cloned()
    }

    pub fn record(&mut self, specs: &[LockSpec], context: RequestContext, limits: PackingLimits) {
        self.held.context = context;
        if self.listed.is_empty() {
            self.listed.reserve(FIRST_CAPACITY);
        }
        for spec in specs {
            if self.modes(spec.lock_id).includes(spec.mode) {
                continue;
            }
            let is_packed = matches!(spec.target, Target::Key(..))
                && self.held.grants.is_full(context.scope, limits.grants);
            let map = if !is_packed {
                self.held.grants.push(*spec, context.scope);
                let ranges = self.offered_for(*spec);
                self.held.ranges.extend(ranges);
                &mut self.listed
            } else if self.held.packed.insert(spec, context.scope, limits.bitmaps) {
                continue;
            } else {
                if self.recent[0].len() >= RECENT_MAX {
                    self.recent.swap(0, 1);
                    self.recent[0].clear();
                }
                &mut self.recent[0]
            };
            let modes = map.entry(spec.lock_id).or_default();
            *modes = *modes | spec.mode.into();
        }
    }

    /// Forgets the locks that were taken since the savepoint `scope`.
    pub fn release_since(&mut self, scope: u64) {
        let released = self.held.grants.split_off(scope);
        self.unlist(&released);
        self.held.packed.release_since(scope);
        self.recent = Default::default();
    }

    /// Updates the index after these grants were removed from `held`.
    pub fn unlist(&mut self, released: &[Grant]) {
        for grant in released.iter().rev() {
            let is_meant = |lock: &RangeLock| lock.spec.lock_id == grant.lock_id;
            if grant.is_range
                && let Some(at) = self.held.ranges.iter().rposition(is_meant)
            {
                self.held.ranges.remove(at);
            }
            let modes = self
                .listed
                .remove(&grant.lock_id)
                .unwrap_or_default()
                .without(grant.mode.into());
            if !modes.is_empty() {
                self.listed.insert(grant.lock_id, modes);
            }
        }
    }
}
