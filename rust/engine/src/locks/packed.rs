//! The row locks of a large transaction, in bounded memory. They take two forms, one after the other.
//!
//! 1. **Bitmaps.** Keys that differ only in their last six bits have lock ids that do too (see `key_hash`), and share
//!    one 64-bit bitmap. This form is exact. Rows 1 to 100,000,000 need 1.6 million bitmaps.
//! 2. **Key ranges**, once the bitmaps have used up their budget. A range extends from the lowest to the highest key
//!    that was locked since, and a Bloom filter of fixed size rules out most of the keys in between. This form may
//!    report a key that was never locked, but misses none. Locks on new keys ([`LockMode::Insert`]) are left out, so
//!    that a load blocks no other insert. The commit finds a duplicate among those.
//!
//! The transaction still asks for each row, so it never waits for a row that it does not need.

use aurora_page::ObjectId;
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use super::mode::{LockMode, ModeSet};
use super::spec::{KeyPrefix, LockId, LockSpec, Target};

/// The maximum number of layers of one mode. Every lookup searches all layers.
const LAYERS_MAX: usize = 8;

/// The thresholds at which a transaction's row locks switch to bitmaps, and then to key ranges.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PackingLimits {
    /// Row locks are packed after this many grants since the last savepoint. At least 1.
    pub grants: usize,
    /// The maximum number of bitmaps of a transaction, and the number of words in its Bloom filter. At least 1.
    pub bitmaps: usize,
}

impl Default for PackingLimits {
    fn default() -> PackingLimits {
        // This many bitmaps just fit a hash table of 2^21 slots, which takes 34 MiB.
        PackingLimits {
            grants: 1024,
            bitmaps: 1_800_000,
        }
    }
}

/// The keys from `low` to `high`, both inclusive.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct KeyRange {
    tree: ObjectId,
    low: KeyPrefix,
    high: KeyPrefix,
}

/// The locks of one mode that were taken after one savepoint.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Layer {
    scope: u64,
    mode: LockMode,
    bitmaps: FxHashMap<u64, u64>,
    /// At most one range for each tree.
    ranges: Vec<KeyRange>,
}

impl Layer {
    fn has_any(&self, (bitmap, bits): (u64, u64)) -> bool {
        self.bitmaps.get(&bitmap).is_some_and(|set| set & bits != 0)
    }

    fn extend_range(&mut self, new: KeyRange) {
        match self.ranges.iter_mut().find(|range| range.tree == new.tree) {
            Some(range) => {
                (range.low, range.high) = (range.low.min(new.low), range.high.max(new.high))
            }
            None => self.ranges.push(new),
        }
    }
}

/// The number of a lock's bitmap, and its bit there.
fn bit_of(lock_id: LockId) -> (u64, u64) {
    (lock_id / 64, 1 << (lock_id % 64))
}

/// The packed row locks of one transaction.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(crate) struct PackedLocks {
    /// Ordered by scope.
    layers: Vec<Layer>,
    /// The Bloom filter of the locks in the ranges. It is empty while there are none.
    filter: Vec<u64>,
    /// Whether any lock has failed to fit in the bitmap budget.
    pub has_overflowed: bool,
}

impl PackedLocks {
    /// The modes in which the lock is certainly held.
    #[inline]
    pub fn certain_modes(&self, lock_id: LockId) -> ModeSet {
        self.modes_where(|layer| layer.has_any(bit_of(lock_id)))
    }

    /// The modes in which the lock may be held.
    pub fn possible_modes(&self, spec: &LockSpec) -> ModeSet {
        let Target::Key(tree, key) = spec.target else {
            return ModeSet::default();
        };
        let covers =
            |range: &KeyRange| range.tree == tree && (range.low..=range.high).contains(&key);
        let passes_filter = || {
            let (word, bits) = self.filter_bits(spec.lock_id);
            self.filter.get(word).is_some_and(|set| set & bits == bits)
        };
        self.modes_where(|layer| {
            layer.has_any(bit_of(spec.lock_id))
                || layer.ranges.iter().any(covers) && passes_filter()
        })
    }

    #[inline]
    fn modes_where(&self, has_lock: impl Fn(&Layer) -> bool) -> ModeSet {
        let layers = self.layers.iter().filter(|layer| has_lock(layer));
        layers.fold(ModeSet::default(), |modes, layer| modes | layer.mode.into())
    }

    /// A lock's word in the Bloom filter, and its three bits there. One word costs one cache miss.
    fn filter_bits(&self, lock_id: LockId) -> (usize, u64) {
        const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
        let mixed = lock_id.wrapping_mul(ODD);
        let mixed = (mixed ^ (mixed >> 32)).wrapping_mul(ODD);
        let word = ((mixed >> 32) * self.filter.len() as u64) >> 32;
        let bit = |shift: u32| 1u64 << ((mixed >> shift) % 64);
        (word as usize, bit(14) | bit(20) | bit(26))
    }

    /// Adds a row lock. Returns whether a bitmap has it.
    pub fn insert(&mut self, spec: &LockSpec, scope: u64, bitmaps_max: usize) -> bool {
        let at = self.layer_for(scope, spec.mode);
        let (bitmap, bit) = bit_of(spec.lock_id);
        if let Some(set) = self.layers[at].bitmaps.get_mut(&bitmap) {
            *set |= bit;
            return true;
        }
        if self
            .layers
            .iter()
            .map(|layer| layer.bitmaps.len())
            .sum::<usize>()
            < bitmaps_max
        {
            self.layers[at].bitmaps.insert(bitmap, bit);
            return true;
        }
        self.has_overflowed = true;
        if let Target::Key(tree, key) = spec.target
            && !matches!(spec.mode, LockMode::Insert | LockMode::AwaitWriter)
        {
            self.layers[at].extend_range(KeyRange {
                tree,
                low: key,
                high: key,
            });
            if self.filter.is_empty() {
                self.filter = vec![0; bitmaps_max];
            }
            let (word, bits) = self.filter_bits(spec.lock_id);
            self.filter[word] |= bits;
        }
        false
    }

    fn layer_for(&mut self, scope: u64, mode: LockMode) -> usize {
        let is_wanted = |layer: &Layer| (layer.scope, layer.mode) == (scope, mode);
        self.layers.iter().rposition(is_wanted).unwrap_or_else(|| {
            self.limit_layers(mode);
            let (bitmaps, ranges) = Default::default();
            self.layers.push(Layer {
                scope,
                mode,
                bitmaps,
                ranges,
            });
            self.layers.len() - 1
        })
    }

    /// Merges the two middle layers of a mode that has too many. A rollback to a savepoint between them then keeps the
    /// locks of both. Applications usually roll back to their latest savepoints or to their first ones, which stay
    /// exact.
    fn limit_layers(&mut self, mode: LockMode) {
        let of_mode: Vec<usize> = (0..self.layers.len())
            .filter(|at| self.layers[*at].mode == mode)
            .collect();
        if of_mode.len() < LAYERS_MAX {
            return;
        }
        let mut newer = self.layers.remove(of_mode[LAYERS_MAX / 2]);
        let older = &mut self.layers[of_mode[LAYERS_MAX / 2 - 1]];
        if newer.bitmaps.len() > older.bitmaps.len() {
            std::mem::swap(&mut newer.bitmaps, &mut older.bitmaps);
        }
        for (bitmap, bits) in newer.bitmaps {
            *older.bitmaps.entry(bitmap).or_default() |= bits;
        }
        for range in newer.ranges {
            older.extend_range(range);
        }
    }

    /// Releases the locks that were taken since the savepoint `scope`.
    pub fn release_since(&mut self, scope: u64) {
        self.layers.retain(|layer| layer.scope < scope);
        if self.layers.iter().all(|layer| layer.ranges.is_empty()) {
            self.filter = Vec::new();
        }
    }

    pub fn is_empty(&self) -> bool {
        self.layers.is_empty()
    }

    /// Whether two transactions certainly cannot hold these locks at the same time.
    pub fn excludes(&self, other: &PackedLocks) -> bool {
        self.layers.iter().any(|own| {
            other.layers.iter().any(|layer| {
                ModeSet::from(own.mode).excludes(layer.mode.into())
                    && own
                        .bitmaps
                        .iter()
                        .any(|(bitmap, bits)| layer.has_any((*bitmap, *bits)))
            })
        })
    }
}
