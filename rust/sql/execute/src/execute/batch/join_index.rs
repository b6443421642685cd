//! Finds the right rows of a join by their keys.
//!
//! The index numbers the distinct keys, and lists the rows of each number in their order. A key that is one integer
//! from a narrow range needs no hash: a bitmap has a bit for each integer, and a key's number is its rank among the
//! set bits.
//!
//! # Example
//!
//! ```text
//!   row      0   1   2   3        bits from 10    1 0 1 0 0 1      10, 12 and 15 have the numbers 0, 1 and 2
//!   key     12  10  15  12        starts          0 1 3 4          number 1 has the positions 1..3
//!                                 rows            1 0 3 2          which hold the rows 0 and 3
//! ```
//!
//! Each read of a large array is likely to miss the CPU cache. So `starts` is left out if the keys are unique, and `rows`
//! if they ascend. A primary key then costs a quarter of a byte for each integer of its range.

use std::ops::Range;

use aurora_datum::{Datum, Result};

use super::column::{Column, Data, Kind};
use super::hash::{ABSENT, HashIndex, PREFETCH_ROWS, hash_columns, hash_key, hash_rows};
use super::vector::Vector;
use crate::execute::env::Env;
use crate::execute::host::Timed;
use crate::execute::threads::in_parallel;

/// About the most that an index takes for a row.
pub(crate) const INDEX_BYTES_PER_ROW: usize = 40;
/// A bitmap may have so many bits for each row.
const BITS_PER_ROW_MAX: u64 = 128;
/// Fewer rows are indexed on one thread.
const PART_ROWS_MIN: usize = 1 << 15;

/// A set of integers that knows their ranks.
struct Ranks {
    low: i64,
    /// 64 bits, and how many are set before them.
    words: Vec<(u64, u32)>,
    len: usize,
}

impl Ranks {
    /// `None` if the bitmap would be too large for so few keys, or for `rows_min` if that is more.
    fn new(keys: &[i64], rows_min: usize) -> Option<Ranks> {
        let bounds = |(low, high): (i64, i64), key: &i64| (low.min(*key), high.max(*key));
        let (low, high) = keys.iter().fold((*keys.first()?, i64::MIN), bounds);
        if high.abs_diff(low) > keys.len().max(rows_min) as u64 * BITS_PER_ROW_MAX {
            return None;
        }
        let mut words = vec![(0_u64, 0); (high.abs_diff(low) / 64) as usize + 1];
        for at in keys.iter().map(|key| key.wrapping_sub(low).cast_unsigned()) {
            words[(at / 64) as usize].0 |= 1 << (at % 64);
        }
        let mut len = 0;
        for (bits, before) in &mut words {
            *before = len as u32;
            len += bits.count_ones() as usize;
        }
        Some(Ranks { low, words, len })
    }

    fn ranks(&self, keys: &[i64]) -> Vec<u32> {
        // Without gaps, as in most dimensions, no bits have to be counted.
        let last = self.low.wrapping_add(self.len as i64 - 1);
        if self.rank(last) as usize + 1 != self.len {
            return keys.iter().map(|key| self.rank(*key)).collect();
        }
        let offsets = keys
            .iter()
            .map(|key| key.wrapping_sub(self.low).cast_unsigned());
        offsets
            .map(|at| {
                if at < self.len as u64 {
                    at as u32
                } else {
                    ABSENT
                }
            })
            .collect()
    }

    #[inline]
    fn rank(&self, key: i64) -> u32 {
        let at = key.wrapping_sub(self.low).cast_unsigned();
        let (bits, before) = self
            .words
            .get((at / 64) as usize)
            .copied()
            .unwrap_or_default();
        // Shifting the key's bit to the top drops those of greater keys.
        let up_to_key = bits << (63 - at % 64);
        let rank = (before + up_to_key.count_ones()).wrapping_sub(1);
        if up_to_key >> 63 == 1 { rank } else { ABSENT }
    }
}

/// The distinct integers in ascending order, or `None` if there are more than `count_max`.
pub(crate) fn distinct_integers(keys: &[i64], count_max: usize) -> Option<Vec<i64>> {
    let Some(ranks) = Ranks::new(keys, 0) else {
        let mut sorted = keys.to_vec();
        sorted.sort_unstable();
        sorted.dedup();
        return (sorted.len() <= count_max).then_some(sorted);
    };
    let mut sorted = (ranks.len <= count_max).then(|| Vec::with_capacity(ranks.len))?;
    for (at, (mut bits, _)) in ranks.words.iter().copied().enumerate() {
        while bits != 0 {
            sorted.push(ranks.low + (at as i64 * 64 + i64::from(bits.trailing_zeros())));
            bits &= bits - 1;
        }
    }
    Some(sorted)
}

enum Numbering {
    Ranks(Kind, Ranks),
    /// Each part has a range of the hashes, and the number of its first one.
    Hashes(Vec<(HashIndex, u32)>),
}

pub(crate) struct JoinIndex {
    numbering: Numbering,
    /// The first position of each number, and the end of the last. Empty if each number has one row.
    starts: Vec<u32>,
    /// The row at each position. Empty if those are the same.
    rows: Vec<u32>,
}

#[inline]
fn part_of(hash: u64, parts: usize) -> usize {
    (((hash >> 32) * parts as u64) >> 32) as usize
}

/// The number of threads that so many rows are worth.
fn parts_for(env: &Env<'_, '_>, rows: usize) -> usize {
    env.run.threads().min(rows / PART_ROWS_MIN).max(1)
}

/// Computes a value for each of `len` rows, on all threads.
fn for_all_rows<T: Copy + Default + Send>(
    env: &Env<'_, '_>,
    len: usize,
    compute: impl Fn(Range<usize>) -> Vec<T> + Sync,
) -> Result<Vec<T>> {
    let mut values = vec![T::default(); len];
    let tasks = values
        .chunks_mut(PART_ROWS_MIN)
        .zip((0..len).step_by(PART_ROWS_MIN))
        .collect();
    in_parallel(
        env.run,
        env.waiter,
        tasks,
        |(values, start): (&mut [T], usize), waiter| {
            values.copy_from_slice(&compute(start..start + values.len()));
            waiter.check()
        },
    )?;
    Ok(values)
}

/// Visits the rows whose numbers are in `own`, from the last to the first, each with its number's place in that range.
#[inline]
fn each_row_in(
    numbers: &[u32],
    own: Range<usize>,
    waiter: Timed<'_>,
    mut visit: impl FnMut(u32, usize),
) -> Result<()> {
    let mut found = vec![0_u32; numbers.len().min(PART_ROWS_MIN)];
    for (piece, numbers) in numbers.chunks(PART_ROWS_MIN).enumerate().rev() {
        waiter.check()?;
        // The CPU could not predict a branch on the range.
        let mut count = 0;
        for (at, number) in (0..).zip(numbers) {
            found[count] = at;
            count += usize::from((*number as usize).wrapping_sub(own.start) < own.len());
        }
        for at in found[..count].iter().rev() {
            let row = (piece * PART_ROWS_MIN) as u32 + at;
            visit(row, numbers[*at as usize] as usize - own.start);
        }
    }
    Ok(())
}

impl JoinIndex {
    /// A key with a null is listed too. If `first_decides`, it may list only the first row with each key.
    pub fn new(env: &Env<'_, '_>, keys: &[&Column], first_decides: bool) -> Result<JoinIndex> {
        if let [key] = keys
            && let Data::Numbers(kind, keys) = &key.data
            && kind.is_canonical()
            && !key.has_nulls()
            && let Some(ranks) = Ranks::new(keys, env.run.batch_rows())
        {
            let (count, is_identity) = (ranks.len, ranks.len == keys.len() && keys.is_sorted());
            let len = if is_identity { 0 } else { keys.len() };
            let numbers = for_all_rows(env, len, |rows| ranks.ranks(&keys[rows]))?;
            let numbering = Numbering::Ranks(*kind, ranks);
            return JoinIndex::listing(env, numbering, (&numbers, count.min(len)), first_decides);
        }
        let len = keys.first().map_or(0, |key| key.len());
        let hashes = for_all_rows(env, len, |rows| hash_columns(keys, rows))?;
        let count = parts_for(env, len);
        let mut parts: Vec<_> = (0..count)
            .map(|_| (HashIndex::new(hashes.len() / count), Vec::new()))
            .collect();
        let tasks = parts.iter_mut().enumerate().collect();
        in_parallel(
            env.run,
            env.waiter,
            tasks,
            |(part, (index, numbers)): (usize, &mut (HashIndex, Vec<u32>)), waiter| {
                for hashes in hashes.chunks(PART_ROWS_MIN) {
                    waiter.check()?;
                    let own: Vec<_> = hashes
                        .iter()
                        .filter(|hash| part_of(**hash, count) == part)
                        .collect();
                    for (at, hash) in own.iter().enumerate() {
                        if let Some(later) = own.get(at + PREFETCH_ROWS) {
                            index.prefetch(**later);
                        }
                        let found = index.search(**hash, |_| true);
                        numbers.push(found.unwrap_or_else(|bucket| index.insert(**hash, bucket)));
                    }
                }
                Ok(())
            },
        )?;
        let (mut indexes, mut unread, mut total) = (Vec::new(), Vec::new(), 0);
        for (index, numbers) in parts {
            let first = total as u32;
            total += index.len();
            indexes.push((index, first));
            unread.push(numbers.into_iter().map(move |number| first + number));
        }
        let numbers: Vec<_> = hashes
            .iter()
            .filter_map(|hash| unread[part_of(*hash, count)].next())
            .collect();
        // Rows with the same hash may have different keys, so the first of them decides nothing.
        JoinIndex::listing(env, Numbering::Hashes(indexes), (&numbers, total), false)
    }

    /// Sorts the rows by the numbers of their keys, of which there are `count`. Each thread takes a range of the numbers.
    fn listing(
        env: &Env<'_, '_>,
        numbering: Numbering,
        (numbers, count): (&[u32], usize),
        lists_only_first: bool,
    ) -> Result<JoinIndex> {
        let is_sorted = numbers.is_sorted();
        let share = count.div_ceil(parts_for(env, numbers.len())).max(1);
        let (mut starts, mut rows) = (Vec::new(), Vec::new());
        if count < numbers.len() && !lists_only_first {
            starts.resize(count + 1, 0);
            let tasks = starts[..count].chunks_mut(share).enumerate().collect();
            in_parallel(
                env.run,
                env.waiter,
                tasks,
                |(part, counts): (usize, &mut [u32]), waiter| {
                    let own = part * share..part * share + counts.len();
                    each_row_in(numbers, own, waiter, |_, number| counts[number] += 1)
                },
            )?;
            let mut end = 0;
            for start in &mut starts {
                (*start, end) = (end, end + *start);
            }
        }
        let start_of = |number: usize| starts.get(number).map_or(number, |start| *start as usize);
        if !is_sorted || start_of(count) < numbers.len() {
            rows.resize(start_of(count), 0);
            let mut rest = &mut rows[..];
            let tasks = (0..count).step_by(share).filter_map(|first| {
                let own = first..count.min(first + share);
                Some((
                    rest.split_off_mut(..start_of(own.end) - start_of(first))?,
                    own,
                ))
            });
            in_parallel(
                env.run,
                env.waiter,
                tasks.collect(),
                |(rows, own): (&mut [u32], Range<usize>), waiter| {
                    let Some(ends) = starts.get(own.start + 1..=own.end) else {
                        return each_row_in(numbers, own, waiter, |row, number| rows[number] = row);
                    };
                    let mut ends = Vec::from_iter(ends.iter().map(|end| end - starts[own.start]));
                    each_row_in(numbers, own, waiter, |row, number| {
                        ends[number] -= 1;
                        rows[ends[number] as usize] = row;
                    })
                },
            )?;
        }
        Ok(JoinIndex {
            numbering,
            starts,
            rows,
        })
    }

    pub fn bytes(&self) -> usize {
        let numbering = match &self.numbering {
            Numbering::Ranks(_, ranks) => size_of_val(&ranks.words[..]),
            Numbering::Hashes(parts) => parts.iter().map(|(index, _)| index.bytes()).sum(),
        };
        numbering + size_of_val(&self.starts[..]) + size_of_val(&self.rows[..])
    }

    /// Whether the rows of a number have the key that was looked up. Otherwise they only have its hash.
    pub fn is_exact(&self) -> bool {
        matches!(self.numbering, Numbering::Ranks(..))
    }

    pub(super) fn is_unique(&self) -> bool {
        self.starts.is_empty()
    }

    /// The number of each row's key, or [`ABSENT`].
    pub(super) fn numbers(&self, keys: &[Vector], len: usize) -> Vec<u32> {
        let mut numbers: Vec<u32> = match &self.numbering {
            Numbering::Ranks(kind, ranks) => match keys[0].numbers() {
                Some((own, keys)) if own == *kind => ranks.ranks(&keys),
                _ => keys[0].datums().map(|key| self.number(&[key])).collect(),
            },
            Numbering::Hashes(parts) => {
                let hashes = hash_rows(keys, len);
                let number = |(row, hash): (usize, &u64)| {
                    if let Some(later) = hashes.get(row + PREFETCH_ROWS) {
                        parts[part_of(*later, parts.len())].0.prefetch(*later);
                    }
                    find(parts, *hash)
                };
                hashes.iter().enumerate().map(number).collect()
            }
        };
        for (number, is_null) in numbers.iter_mut().zip(Vector::any_nulls(keys)) {
            *number = if is_null { ABSENT } else { *number };
        }
        numbers
    }

    /// As [`JoinIndex::numbers`], for one row.
    pub fn number(&self, key: &[Datum]) -> u32 {
        match key.iter().any(Datum::is_null) {
            true => ABSENT,
            false => self.number_with_nulls(key),
        }
    }

    /// The same, but a null finds a null.
    pub fn number_with_nulls(&self, key: &[Datum]) -> u32 {
        match &self.numbering {
            Numbering::Ranks(kind, ranks) => match Kind::of(&key[0]) {
                Some((own, key)) if own == *kind => ranks.rank(key),
                _ => ABSENT,
            },
            Numbering::Hashes(parts) => find(parts, hash_key(key)),
        }
    }

    #[inline]
    pub fn positions(&self, number: u32) -> Range<u32> {
        match number {
            ABSENT => 0..0,
            _ if self.is_unique() => number..number + 1,
            _ => self.starts[number as usize]..self.starts[number as usize + 1],
        }
    }

    #[inline]
    pub fn row(&self, position: u32) -> u32 {
        self.rows
            .get(position as usize)
            .copied()
            .unwrap_or(position)
    }
}

#[inline]
fn find(parts: &[(HashIndex, u32)], hash: u64) -> u32 {
    let (index, first) = &parts[part_of(hash, parts.len())];
    index.find(hash).saturating_add(*first)
}
