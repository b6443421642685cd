//! Finding a key in a leaf.

use std::cmp::Ordering;

use super::layout::Descriptor;
use super::leading_numbers::LeadingNumbers;
use super::read::LeafRef;
use crate::bytes_at::{array_at, slice_at};
use crate::cell::code;
use crate::key::{ESCAPED, KeyBuf};

const SIGN8: u8 = 1 << 7;
const SIGN16: u16 = 1 << 15;
const SIGN32: u32 = 1 << 31;
const SIGN64: u64 = 1 << 63;
const SIGN128: u128 = 1 << 127;

/// How many ranks on each side of an interpolated guess are searched first.
const GUESS_RADIUS: usize = 4;
/// A search for a compound key moves away from its guess in these steps, until it has passed the key.
const GUESS_STEPS: [usize; 4] = [1, 4, 16, 64];

/// Converts an encoded 32-bit number to the encoding of the same number in 64 bits. A descending key is the ascending
/// encoding of the inverted number, so the conversion suits it too.
#[inline(always)]
fn widened(target: u32) -> u64 {
    i64::from((target ^ SIGN32) as i32) as u64 ^ SIGN64
}

impl LeafRef<'_> {
    /// Searches for an encoded key. Returns `Ok` with its rank (index in key order), or `Err` with the rank at which it
    /// would be inserted.
    ///
    /// If the key is a single non-nullable integer, date, time, decimal, bool or uuid column, the search compares
    /// numbers directly instead of encoding each row's key.
    #[inline]
    pub fn search(&self, key: &[u8]) -> Result<usize, usize> {
        if self.shape.key_parts == 1 {
            let (column, descending) = self.shape.key_part(self.bytes, 0);
            let descriptor = self.descriptor(column);
            if !descriptor.nullable
                && let Some(found) = self.search_number(key, column, descriptor, descending)
            {
                return found;
            }
        }
        self.search_encoded(key)
    }

    /// The first rank whose key is not below `key`; the number of rows if there is none. `key` may be a prefix.
    #[inline]
    pub fn lower_bound(&self, key: &[u8]) -> usize {
        self.search(key).unwrap_or_else(|rank| rank)
    }

    /// The fast path for a single numeric key. `None` if the type does not qualify, or `key` has the wrong length.
    ///
    /// A key encodes a number as big-endian with the sign flipped, and inverted if descending. Applying the same
    /// transformation to a stored number lets the two be compared as unsigned integers.
    #[inline]
    fn search_number(
        &self,
        key: &[u8],
        column: usize,
        descriptor: Descriptor,
        descending: bool,
    ) -> Option<Result<usize, usize>> {
        let (bytes, base) = (self.bytes, descriptor.values_at);
        macro_rules! by {
            ($number:ty, $from:ident, $flip:expr) => {
                by!($number, $from, $flip, |_| None)
            };
            ($number:ty, $from:ident, $flip:expr, $guess:expr) => {{
                let target = <$number>::from_be_bytes(key.try_into().ok()?);
                let flip = if descending { !$flip } else { $flip };
                self.search_by(target, $guess(target), |slot| {
                    <$number>::$from(array_at(bytes, base + slot * size_of::<$number>())) ^ flip
                })
            }};
        }
        Some(match descriptor.code {
            code::INT64 | code::TIME | code::TIMESTAMP => {
                by!(u64, from_le_bytes, SIGN64, |target| self
                    .guess(column, target, descending))
            }
            code::INT32 | code::DATE => {
                let guess = |target| self.guess(column, widened(target), descending);
                by!(u32, from_le_bytes, SIGN32, guess)
            }
            code::INT16 => by!(u16, from_le_bytes, SIGN16),
            code::INT8 => by!(u8, from_le_bytes, SIGN8),
            code::BOOL => by!(u8, from_le_bytes, 0),
            code::DECIMAL => by!(u128, from_le_bytes, SIGN128),
            code::UUID => by!(u128, from_be_bytes, 0),
            _ => return None,
        })
    }

    /// The rank that [`LeafRef::search`] is likely to probe first, if the zone map allows an estimate.
    #[inline]
    pub(super) fn likely_rank(&self, key: &[u8]) -> Option<usize> {
        let target = match key.try_into() {
            Ok(narrow) => widened(u32::from_be_bytes(narrow)),
            Err(_) => u64::from_be_bytes(key.try_into().ok()?),
        };
        let is_simple = self.shape.key_parts == 1;
        let (column, descending) = is_simple.then(|| self.shape.key_part(self.bytes, 0))?;
        self.guess(column, target, descending)
    }

    /// Estimates a key's rank by interpolating between the column's minimum and maximum in the zone map. With 51 rows
    /// and keys from 100 to 200, key 140 is guessed at rank 20. Most tables have sequential ids, for which the guess is
    /// accurate. Searching a page that is not in the CPU cache then costs three cache misses instead of ten.
    #[inline(always)]
    fn guess(&self, column: usize, target: u64, descending: bool) -> Option<usize> {
        let (low, high) = self.zone(column);
        let ascending = if descending { !target } else { target };
        let span = high.checked_sub(low)?;
        let ahead = ascending.checked_sub(low)?.min(span);
        let last = self.shape.len.checked_sub(1)?;
        let rank = (ahead as f64 / (span as f64).max(1.0) * last as f64 + 0.5) as usize;
        Some(if descending {
            last - rank.min(last)
        } else {
            rank.min(last)
        })
    }

    /// A branchless binary search that first tries the ranks around `guess`.
    #[inline(always)]
    fn search_by<K: Ord + Copy>(
        &self,
        target: K,
        guess: Option<usize>,
        load: impl Fn(usize) -> K,
    ) -> Result<usize, usize> {
        let slots = self.slot_bytes();
        let at = |rank: usize| {
            load(usize::from(
                slots.get(rank).map_or(0, |slot| u16::from_le_bytes(*slot)),
            ))
        };
        let (mut low, mut size) = (0, slots.len());
        if let (Some(guess), Some(end)) = (guess, slots.len().checked_sub(1)) {
            if at(guess) == target {
                return Ok(guess);
            }
            let first = guess.saturating_sub(GUESS_RADIUS).min(end);
            let last = (guess + GUESS_RADIUS).min(end);
            if at(first) <= target && target <= at(last) {
                (low, size) = (first, last - first + 1);
            }
        }
        while size > 1 {
            let half = size / 2;
            low = if at(low + half) <= target {
                low + half
            } else {
                low
            };
            size -= half;
        }
        if size == 0 {
            return Err(0);
        }
        match at(low).cmp(&target) {
            Ordering::Equal => Ok(low),
            Ordering::Less => Err(low + 1),
            Ordering::Greater => Err(low),
        }
    }

    #[inline(always)]
    fn slot_bytes(&self) -> &[[u8; 2]] {
        let end = self.shape.slot_at(self.shape.len);
        self.bytes
            .get(self.shape.slots_at..end)
            .map_or(&[], |region| region.as_chunks().0)
    }

    fn search_encoded(&self, key: &[u8]) -> Result<usize, usize> {
        let (leading, mut scratch) = (LeadingNumbers::of(self, key), KeyBuf::new());
        let (mut low, mut high) = (0, self.shape.len);
        let (mut likely, mut steps) = (leading.guess(self), GUESS_STEPS.into_iter());
        while low < high {
            likely = likely.filter(|rank| (low..high).contains(rank));
            let rank = likely.unwrap_or(low.midpoint(high));
            let slot = self.slot(rank);
            let order = (leading.compare(self, slot))
                .then_with(|| self.compare(slot, leading.count, leading.rest, &mut scratch));
            let step = likely.and_then(|_| steps.next());
            match order {
                Ordering::Less => (low, likely) = (rank + 1, step.map(|step| rank + step)),
                Ordering::Equal => return Ok(rank),
                Ordering::Greater => {
                    (high, likely) = (rank, step.and_then(|step| rank.checked_sub(step)));
                }
            }
        }
        Err(low)
    }

    /// Compares a row's key parts from `first` on with the `rest` of an encoded key. It can go part by part, because no
    /// encoded part is a prefix of another.
    fn compare(&self, slot: u16, first: usize, mut rest: &[u8], scratch: &mut KeyBuf) -> Ordering {
        for part in first..self.shape.key_parts {
            if rest.is_empty() {
                return Ordering::Greater;
            }
            match self.compare_in_place(slot, part, rest) {
                Some(Ok(tail)) => {
                    rest = tail;
                    continue;
                }
                Some(Err(unequal)) => return unequal,
                None => {}
            }
            scratch.clear();
            self.encode_key_part(scratch, slot, part);
            let Some((head, tail)) = rest.split_at_checked(scratch.len()) else {
                return scratch.as_slice().cmp(rest);
            };
            match scratch.as_slice().cmp(head) {
                Ordering::Equal => rest = tail,
                unequal => return unequal,
            }
        }
        if rest.is_empty() {
            Ordering::Equal
        } else {
            Ordering::Less
        }
    }

    /// Compares one part of a row's key with the start of `key`, without encoding it. Returns the rest of `key` if they
    /// are equal, and their order otherwise. `None` if the part must be encoded first.
    #[inline]
    fn compare_in_place<'k>(
        &self,
        slot: u16,
        part: usize,
        key: &'k [u8],
    ) -> Option<Result<&'k [u8], Ordering>> {
        let (column, descending) = self.shape.key_part(self.bytes, part);
        let (descriptor, slot) = (self.descriptor(column), usize::from(slot));
        let key = match descriptor.nullable {
            true if descriptor.is_null(self.bytes, slot) => return None,
            true => key.strip_prefix(&[if descending { !1 } else { 1 }])?,
            false => key,
        };
        macro_rules! by {
            ($number:ty, $from:ident, $flip:expr) => {{
                let (front, rest) = key.split_first_chunk()?;
                let at = descriptor.values_at + slot * size_of::<$number>();
                let flip = if descending { !$flip } else { $flip };
                let own = <$number>::$from(array_at(self.bytes, at)) ^ flip;
                Some(match own.cmp(&<$number>::from_be_bytes(*front)) {
                    Ordering::Equal => Ok(rest),
                    unequal => Err(unequal),
                })
            }};
        }
        match descriptor.code {
            code::INT64 | code::TIME | code::TIMESTAMP => by!(u64, from_le_bytes, SIGN64),
            code::INT32 | code::DATE => by!(u32, from_le_bytes, SIGN32),
            code::INT16 => by!(u16, from_le_bytes, SIGN16),
            code::DECIMAL => by!(u128, from_le_bytes, SIGN128),
            code::UUID => by!(u128, from_be_bytes, 0),
            _ if descriptor.is_var() && !descending => {
                let (offset, len, in_overflow) = self.pointer(descriptor, slot);
                let text = (!in_overflow).then(|| slice_at(self.bytes, offset, len))?;
                match compare_first_bytes(text, key) {
                    Some(unequal) => Some(Err(unequal)),
                    None if text.contains(&0) => Some(compare_escaped(text, key)),
                    None => Some(compare_text(text, key)),
                }
            }
            _ => None,
        }
    }
}

/// Compares up to the first eight bytes of a string with an encoded key. Stops at a zero byte in the string, because
/// the key encoding escapes those. Returns `None` if it found no difference.
#[inline]
fn compare_first_bytes(text: &[u8], key: &[u8]) -> Option<Ordering> {
    let mut pairs = text
        .iter()
        .zip(key)
        .take(8)
        .take_while(|(own, _)| **own != 0);
    pairs.find_map(|(own, other)| (own != other).then(|| own.cmp(other)))
}

/// Compares a string without zero bytes, plus its terminator, with the start of `key`. Returns the rest of `key` if
/// they are equal.
#[inline]
fn compare_text<'k>(text: &[u8], key: &'k [u8]) -> Result<&'k [u8], Ordering> {
    const END: &[u8] = &[0, 0];
    let Some((head, rest)) = key.split_at_checked(text.len()) else {
        return Err(text.cmp(key));
    };
    let (end, tail) = rest.split_at(rest.len().min(END.len()));
    match text.cmp(head).then(END.cmp(end)) {
        Ordering::Equal => Ok(tail),
        unequal => Err(unequal),
    }
}

/// As [`compare_text`], for a string with zero bytes. The keys of inverted indexes have them.
#[inline]
fn compare_escaped<'k>(text: &[u8], key: &'k [u8]) -> Result<&'k [u8], Ordering> {
    let mut rest = key.iter();
    let mut expect = |own: u8| match rest.next() {
        Some(other) if *other == own => Ok(()),
        other => Err(Some(&own).cmp(&other)),
    };
    for &own in text {
        expect(own)?;
        if own == 0 {
            expect(ESCAPED)?;
        }
    }
    expect(0)?;
    expect(0)?;
    Ok(rest.as_slice())
}
