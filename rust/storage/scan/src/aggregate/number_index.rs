//! Maps an integer key to its group: by array if the keys are dense, otherwise by hash.

use rustc_hash::FxHashMap;

/// The array may have this many entries, of four bytes each, however sparse the keys are.
const TABLE_MAX: i128 = 1 << 20;
/// A larger array may span at most this many integers per key. Beyond that, a hash map is smaller.
const SPARSE_MAX: i128 = 16;

/// Marks an array entry without a group.
const NONE: u32 = u32::MAX;

/// A map from integer keys to group numbers.
#[derive(Clone, Default, Debug)]
pub(crate) struct IntegerIndex {
    /// The key of `table[0]`.
    low: i64,
    table: Vec<u32>,
    /// The keys outside the array's range.
    others: FxHashMap<i64, u32>,
}

impl IntegerIndex {
    /// Grows the array to cover `low..=high`, unless that would make it too sparse. `key_count` is the number of keys.
    pub(crate) fn reserve_range(&mut self, low: i128, high: i128, key_count: usize) {
        let own = i128::from(self.low)..i128::from(self.low) + self.table.len() as i128;
        if low > high || self.covers(low, high) {
            return;
        }
        let (first, end) = if self.table.is_empty() {
            (low, high + 1)
        } else {
            (low.min(own.start), (high + 1).max(own.end))
        };
        // Pages arrive in any order. Double the size, so that not every page causes a reallocation.
        let doubled_len = (end - first) * 2;
        let room = if doubled_len <= 2 * SPARSE_MAX * key_count as i128 {
            doubled_len
        } else {
            doubled_len.min(TABLE_MAX)
        };
        let (Ok(start), true) = (i64::try_from(first), end - first <= room) else {
            return;
        };
        let mut table = vec![NONE; room as usize];
        let shift = (own.start - first) as usize;
        if !self.table.is_empty() {
            let len = self.table.len().min(table.len() - shift);
            table[shift..shift + len].copy_from_slice(&self.table[..len]);
        }
        (self.low, self.table) = (start, table);
        let (low, table) = (self.low, &mut self.table);
        self.others.retain(|number, group| {
            let target = table.get_mut(number.wrapping_sub(low) as u64 as usize);
            target.map(|target| *target = *group).is_none()
        });
    }

    /// Whether the array covers `low..=high`.
    pub(crate) fn covers(&self, low: i128, high: i128) -> bool {
        let own = i128::from(self.low)..i128::from(self.low) + self.table.len() as i128;
        own.contains(&low) && own.contains(&high)
    }

    /// Returns the array's key range, if the array is not empty and holds all keys.
    pub(crate) fn bounds(&self) -> Option<(i64, i64)> {
        let is_all = !self.table.is_empty() && self.others.is_empty();
        let last = self.low.checked_add(self.table.len() as i64 - 1)?;
        is_all.then_some((self.low, last))
    }

    /// Returns the approximate memory used.
    pub(crate) fn bytes(&self) -> usize {
        (self.table.len() + 4 * self.others.capacity()) * size_of::<u32>()
    }

    /// Returns the key's group. A new key is assigned the group `next`.
    #[inline]
    pub(crate) fn get_or(&mut self, number: i64, next: u32) -> u32 {
        match self
            .table
            .get_mut(number.wrapping_sub(self.low) as u64 as usize)
        {
            Some(target) => {
                if *target == NONE {
                    *target = next;
                }
                *target
            }
            None => *self.others.entry(number).or_insert(next),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rustc_hash::FxHashMap;

    use super::IntegerIndex;

    fn number() -> impl Strategy<Value = i64> {
        prop_oneof![
            -2_000i64..2_000,
            -3_000_000i64..3_000_000,
            any::<i64>(),
            Just(i64::MIN),
            Just(i64::MAX),
        ]
    }

    proptest! {
        #[test]
        fn resizing_preserves_all_entries(
            steps in prop::collection::vec((prop::option::of((number(), number())), number()), 0..200),
            key_count in prop_oneof![Just(1usize), Just(10_000)],
        ) {
            let (mut numbers, mut model) = (IntegerIndex::default(), FxHashMap::default());
            for (range, number) in steps {
                if let Some((low, high)) = range {
                    numbers.reserve_range(low.into(), high.into(), key_count * model.len());
                }
                let next = model.len() as u32;
                let expected = *model.entry(number).or_insert(next);
                prop_assert_eq!(numbers.get_or(number, next), expected);
            }
        }
    }
}
