//! The downloaded bytes of a file, as disjoint ranges.

use std::collections::BTreeMap;
use std::ops::Range;

/// A set of byte offsets, stored as half-open ranges: start to end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Spans(BTreeMap<u64, u64>);

impl Spans {
    /// A set of these ranges, in any order.
    pub(super) fn of(ranges: impl IntoIterator<Item = (u64, u64)>) -> Spans {
        let mut spans = Spans::default();
        for (start, end) in ranges {
            spans.insert(start..end);
        }
        spans
    }

    /// The ranges, ascending.
    pub(super) fn ranges(&self) -> impl Iterator<Item = (u64, u64)> {
        self.0.iter().map(|(start, end)| (*start, *end))
    }

    /// Adds a range, merging it with the ranges that it overlaps or touches.
    pub(super) fn insert(&mut self, range: Range<u64>) {
        let (mut start, mut end) = (range.start, range.end);
        if start >= end {
            return;
        }
        while let Some((&first, &last)) = self.0.range(..=end).next_back() {
            if last < start {
                break;
            }
            (start, end) = (start.min(first), end.max(last));
            self.0.remove(&first);
        }
        self.0.insert(start, end);
    }

    /// Whether the set contains every byte of a range.
    pub(super) fn covers(&self, range: &Range<u64>) -> bool {
        let before = self.0.range(..=range.start).next_back();
        range.is_empty() || before.is_some_and(|(_, end)| *end >= range.end)
    }

    /// The total length of the ranges.
    pub(super) fn bytes(&self) -> u64 {
        self.0.iter().map(|(start, end)| end - start).sum()
    }

    /// Whether the set is empty.
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_match_a_bitmap_model() {
        const BYTES: u64 = 48;
        let mut seed = 7_u64;
        let mut next = |below: u64| {
            seed = seed.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
            (seed >> 33) % below
        };
        for _ in 0..200 {
            let (mut spans, mut bits) = (Spans::default(), [false; BYTES as usize]);
            for _ in 0..12 {
                let (a, b) = (next(BYTES + 1), next(BYTES + 1));
                let range = a.min(b)..a.max(b);
                bits[range.start as usize..range.end as usize].fill(true);
                spans.insert(range);
                let counted = bits.iter().filter(|bit| **bit).count() as u64;
                assert_eq!(spans.bytes(), counted);
                assert_eq!(spans.is_empty(), counted == 0);
                assert_eq!(Spans::of(spans.ranges()), spans);
                let ends: Vec<_> = spans.ranges().collect();
                assert!(ends.windows(2).all(|w| w[0].1 < w[1].0), "{ends:?}");
                let (a, b) = (next(BYTES + 1), next(BYTES + 1));
                let asked = a.min(b)..a.max(b);
                let present = bits[asked.start as usize..asked.end as usize].iter();
                assert_eq!(spans.covers(&asked), present.copied().all(|bit| bit));
            }
        }
    }
}
