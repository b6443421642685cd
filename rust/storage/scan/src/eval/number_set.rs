//! A set of numbers for membership tests: a bitmap if they are dense, otherwise a hash set.

use rustc_hash::FxHashSet;

/// A bitmap of up to this many bits is always used, because it fits in the CPU cache.
const BITS_MAX: i128 = 1 << 20;
/// A larger bitmap is used up to this many bits per member, about the size of a hash set.
const BITS_PER_NUMBER_MAX: i128 = 256;
/// Testing a bit is so much faster that a bitmap of up to `SPARSE_BITS_MAX` may have this many bits per member.
const SPARSE_BITS_PER_NUMBER_MAX: i128 = 4096;
const SPARSE_BITS_MAX: i128 = 1 << 26;

/// The numbers of an `IN` list, or the keys of a semi-join.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct NumberSet {
    /// The members, sorted and distinct.
    sorted: Vec<i128>,
    members: Members,
}

#[derive(Clone, PartialEq, Debug)]
enum Members {
    /// A bit for each number from the lowest to the highest.
    Bits {
        low: i128,
        bits: Vec<u64>,
    },
    Hashed(FxHashSet<i128>),
}

impl NumberSet {
    pub(crate) fn new(mut numbers: Vec<i128>) -> NumberSet {
        numbers.sort_unstable();
        numbers.dedup();
        let span = match (numbers.first(), numbers.last()) {
            (Some(low), Some(high)) => high.checked_sub(*low),
            _ => None,
        };
        let count = numbers.len() as i128;
        let sparse = (count * SPARSE_BITS_PER_NUMBER_MAX).clamp(BITS_MAX, SPARSE_BITS_MAX);
        let members = match (numbers.first(), span) {
            (Some(low), Some(span)) if span < sparse.max(count * BITS_PER_NUMBER_MAX) => {
                let mut bits = vec![0u64; span as usize / 64 + 1];
                for number in &numbers {
                    let at = (number - low) as usize;
                    bits[at / 64] |= 1 << (at % 64);
                }
                Members::Bits { low: *low, bits }
            }
            _ => Members::Hashed(numbers.iter().copied().collect()),
        };
        NumberSet {
            sorted: numbers,
            members,
        }
    }

    /// The members, in ascending order.
    pub(crate) fn as_slice(&self) -> &[i128] {
        &self.sorted
    }

    /// Whether the number is in the set.
    #[inline]
    pub(crate) fn contains(&self, number: i128) -> bool {
        match &self.members {
            Members::Bits { low, bits } => {
                let at = number.wrapping_sub(*low) as u128;
                usize::try_from(at / 64)
                    .ok()
                    .and_then(|word| bits.get(word))
                    .is_some_and(|word| word >> (at % 64) & 1 == 1)
            }
            Members::Hashed(numbers) => numbers.contains(&number),
        }
    }

    /// Clears `mask[i]` wherever `numbers[i]` is not in the set.
    pub(crate) fn keep(&self, numbers: &[i64], mask: &mut [u8]) {
        let entries = mask.iter_mut().zip(numbers);
        let ends = (self.sorted.first(), self.sorted.last());
        if let (Members::Bits { bits, .. }, (Some(low), Some(high))) = (&self.members, ends)
            && let (Ok(low), Ok(_)) = (i64::try_from(*low), i64::try_from(*high))
        {
            for (selected, number) in entries {
                let at = number.wrapping_sub(low) as u64;
                let word = bits.get((at / 64) as usize).copied().unwrap_or(0);
                *selected &= (word >> (at % 64)) as u8 & 1;
            }
            return;
        }
        for (selected, number) in entries.filter(|(selected, _)| **selected != 0) {
            *selected = u8::from(self.contains((*number).into()));
        }
    }

    /// Whether any member is in `low..=high`.
    pub(crate) fn has_any(&self, low: i128, high: i128) -> bool {
        let at = self.sorted.partition_point(|number| *number < low);
        self.sorted.get(at).is_some_and(|number| *number <= high)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::NumberSet;

    proptest! {
        #[test]
        fn bits_and_hashes_say_the_same_as_the_list(
            numbers in prop_oneof![
                prop::collection::vec(-300i128..300, 0..50),
                prop::collection::vec(any::<i128>(), 0..50),
                prop::collection::vec(prop_oneof![Just(i128::MIN), Just(i128::MAX), -5i128..5], 0..8),
                // A dense set that crosses `i64::MAX`.
                prop::collection::vec(i128::from(i64::MAX) - 3..i128::from(i64::MAX) + 4, 0..8),
            ],
            others in prop::collection::vec(prop_oneof![-400i128..400, any::<i128>()], 0..50),
        ) {
            let set = NumberSet::new(numbers.clone());
            for number in numbers.iter().chain(&others).chain(&[i128::MIN, i128::MAX]) {
                prop_assert_eq!(set.contains(*number), numbers.contains(number));
            }
            let small = numbers.iter().chain(&others).filter_map(|number| i64::try_from(*number).ok());
            let small: Vec<i64> = small.chain([i64::MIN, i64::MAX]).collect();
            let mut mask: Vec<u8> = (0..small.len()).map(|at| u8::from(at % 5 != 0)).collect();
            set.keep(&small, &mut mask);
            for (at, number) in small.iter().enumerate() {
                let expected = at % 5 != 0 && numbers.contains(&(*number).into());
                prop_assert_eq!(mask[at], u8::from(expected), "{} in {:?}", number, numbers);
            }
            for pair in others.windows(2) {
                let expected = numbers.iter().any(|number| (pair[0]..=pair[1]).contains(number));
                prop_assert_eq!(set.has_any(pair[0], pair[1]), expected);
            }
        }
    }
}
