//! A set of keys, numbered in the order of their first rows. Null equals null.
//!
//! All rows of a batch are first numbered by their hashes alone. The keys are then compared a column at a time. The rare
//! row whose hash belongs to another key is looked up again by itself.

use std::sync::Arc;

use aurora_datum::Datum;

use super::column::{Column, Data, Kind};
use super::compare::keep_equal;
use super::hash::{ABSENT, HashIndex, PREFETCH_ROWS, hash_key};
use super::vector::{Vector, rows_where};
use crate::execute::env::Run;

/// About the most that the index takes for a key.
const BYTES_PER_KEY: usize = 40;
/// An array of integer keys has at most so many entries for each.
const ENTRIES_PER_KEY_MAX: u64 = 4;
/// Fewer keys stay in the CPU cache without it.
const ARRAY_KEYS_MIN: usize = 512;
/// Numbers have 32 bits.
const KEYS_MAX: usize = 1 << 31;

pub(crate) struct KeyTable {
    index: HashIndex,
    pub columns: Vec<Column>,
    dense: Dense,
}

/// If the key is one integer from a narrow range, an array of its numbers. That misses the CPU cache once, where the
/// hash table does three times. It may lack any key.
#[derive(Default)]
struct Dense {
    low: i64,
    numbers: Vec<u32>,
    /// The number of keys when its range was chosen.
    keys: usize,
}

impl Dense {
    fn new(column: &Column) -> Dense {
        let mut dense = Dense {
            keys: column.len(),
            ..Dense::default()
        };
        let Data::Numbers(Kind::Int, keys) = &column.data else {
            return dense;
        };
        let present = keys
            .iter()
            .zip(0..)
            .filter(|(_, number)| !column.is_null(*number as usize));
        let bounds =
            |(low, high): (i64, i64), (key, _): (&i64, u32)| (low.min(*key), high.max(*key));
        let (low, high) = present.clone().fold((i64::MAX, i64::MIN), bounds);
        // Keys that ascend do not come back.
        if high.abs_diff(low) < keys.len() as u64 * ENTRIES_PER_KEY_MAX && !keys.is_sorted() {
            (dense.low, dense.numbers) = (low, vec![ABSENT; high.abs_diff(low) as usize + 1]);
            present.for_each(|(key, number)| dense.set(*key, number));
        }
        dense
    }

    #[inline]
    fn get(&self, key: i64) -> u32 {
        let entry = self.numbers.get(key.wrapping_sub(self.low) as usize);
        entry.copied().unwrap_or(ABSENT)
    }

    fn set(&mut self, key: i64, number: u32) {
        if let Some(entry) = self.numbers.get_mut(key.wrapping_sub(self.low) as usize) {
            *entry = number;
        }
    }
}

impl KeyTable {
    pub fn new(width: usize) -> KeyTable {
        KeyTable {
            index: HashIndex::new(0),
            dense: Dense::default(),
            columns: (0..width).map(|_| Column::default()).collect(),
        }
    }

    pub fn len(&self) -> usize {
        self.index.len()
    }

    pub fn bytes(&self) -> usize {
        self.index.bytes()
            + size_of_val(&self.dense.numbers[..])
            + self.columns.iter().map(Column::bytes).sum::<usize>()
    }

    /// Whether all these keys could be added. The owner has `held` bytes, and needs `own_bytes` more for each key.
    pub fn has_room(&self, run: &Run, held: usize, keys: &[Vector], own_bytes: usize) -> bool {
        let count = keys.first().map_or(0, Vector::len);
        let pairs = keys.iter().zip(&self.columns);
        let more = pairs
            .map(|(key, column)| key.bytes_for(column))
            .sum::<usize>()
            + count * (BYTES_PER_KEY + own_bytes);
        self.len() + count < KEYS_MAX && !run.memory.is_crowded_by(held + more)
    }

    /// The number of each row's key. A new key is added if the table `may_grow`, and is otherwise [`ABSENT`].
    pub fn number(&mut self, keys: &[Vector], hashes: &[u64], may_grow: bool) -> Vec<u32> {
        let [key] = keys else {
            return match keys.is_empty() && self.len() == 1 {
                true => vec![0; hashes.len()],
                false => self.number_by_hash(keys, hashes, may_grow),
            };
        };
        if may_grow && self.len() >= ARRAY_KEYS_MIN.max(self.dense.keys * 2) {
            self.dense = Dense::new(&self.columns[0]);
        }
        let may_be_dense = !self.dense.numbers.is_empty() && !key.nulls().contains(&true);
        let Some((Kind::Int, integers)) = may_be_dense.then(|| key.numbers()).flatten() else {
            return self.number_by_hash(keys, hashes, may_grow);
        };
        let mut numbers: Vec<_> = integers.iter().map(|key| self.dense.get(*key)).collect();
        let missing = Arc::new(rows_where(&numbers, |number| number == ABSENT));
        let hashes: Vec<_> = missing.iter().map(|row| hashes[*row as usize]).collect();
        let found = self.number_by_hash(&[key.take(&missing)], &hashes, may_grow);
        for (row, number) in missing.iter().zip(found) {
            numbers[*row as usize] = number;
            self.dense.set(integers[*row as usize], number);
        }
        numbers
    }

    /// Adds the keys that it lacks. Returns the first row with each of them.
    pub fn add_new(&mut self, keys: &[Vector], hashes: &[u64]) -> Vec<u32> {
        let known = self.len();
        let numbers = self.number(keys, hashes, true);
        let mut is_given = vec![false; self.len() - known];
        let is_first = |row: &u32| {
            (numbers[*row as usize] as usize)
                .checked_sub(known)
                .is_some_and(|new| !std::mem::replace(&mut is_given[new], true))
        };
        (0..hashes.len() as u32).filter(is_first).collect()
    }

    /// The rows whose keys it lacks.
    pub fn unknown_rows(&self, keys: &[Vector], hashes: &[u64]) -> Vec<u32> {
        rows_where(&self.find(keys, hashes), |number| number == ABSENT)
    }

    /// The number of each row's key, or [`ABSENT`].
    pub fn find(&self, keys: &[Vector], hashes: &[u64]) -> Vec<u32> {
        let number = |(row, hash): (usize, &u64)| {
            if let Some(later) = hashes.get(row + PREFETCH_ROWS) {
                self.index.prefetch(*later);
            }
            self.index.find(*hash)
        };
        let mut numbers: Vec<_> = hashes.iter().enumerate().map(number).collect();
        for row in self.mismatches(keys, &numbers, false) {
            let row = row as usize;
            numbers[row] = self
                .search(hashes[row], |column| keys[column].datum(row))
                .unwrap_or(ABSENT);
        }
        numbers
    }

    pub fn contains(&self, key: &[Datum]) -> bool {
        self.search(hash_key(key), |column| key[column].clone())
            .is_ok()
    }

    fn number_by_hash(&mut self, keys: &[Vector], hashes: &[u64], may_grow: bool) -> Vec<u32> {
        if !may_grow {
            return self.find(keys, hashes);
        }
        let (mut numbers, mut new_rows) = (vec![ABSENT; hashes.len()], Vec::new());
        for (row, (number, hash)) in numbers.iter_mut().zip(hashes).enumerate() {
            if let Some(later) = hashes.get(row + PREFETCH_ROWS) {
                self.index.prefetch(*later);
            }
            match self.index.search(*hash, |_| true) {
                Ok(found) => *number = found,
                Err(bucket) => {
                    *number = self.index.insert(*hash, bucket);
                    new_rows.push(row as u32);
                }
            }
        }
        self.add_keys(keys, new_rows);
        for row in self.mismatches(keys, &numbers, true) {
            let hash = hashes[row as usize];
            let found = self.search(hash, |column| keys[column].datum(row as usize));
            numbers[row as usize] = found.unwrap_or_else(|bucket| {
                self.add_keys(keys, vec![row]);
                self.index.insert(hash, bucket)
            });
        }
        numbers
    }

    fn add_keys(&mut self, keys: &[Vector], rows: Vec<u32>) {
        if !rows.is_empty() {
            let (rows, pairs) = (Arc::new(rows), keys.iter().zip(&mut self.columns));
            pairs.for_each(|(key, column)| key.take(&rows).append_to(column));
        }
    }

    /// The rows that have got the number of another key.
    fn mismatches(&self, keys: &[Vector], numbers: &[u32], has_all: bool) -> Vec<u32> {
        if !has_all {
            let rows = Arc::new(rows_where(numbers, |number| number != ABSENT));
            let keys: Vec<_> = keys.iter().map(|key| key.take(&rows)).collect();
            let numbers: Vec<_> = rows.iter().map(|row| numbers[*row as usize]).collect();
            let found = self.mismatches(&keys, &numbers, true);
            return found.into_iter().map(|at| rows[at as usize]).collect();
        }
        let mut same = vec![true; numbers.len()];
        for (key, column) in keys.iter().zip(&self.columns) {
            keep_equal(key, column, numbers, &mut same);
        }
        match same.contains(&false) {
            true => rows_where(&same, |same| !same),
            false => Vec::new(),
        }
    }

    /// The number of one key, or the empty bucket where it belongs.
    fn search(&self, hash: u64, value: impl Fn(usize) -> Datum) -> Result<u32, usize> {
        self.index.search(hash, |number| {
            let mut columns = self.columns.iter().enumerate();
            columns.all(|(at, column)| column.equals(number as usize, &value(at)))
        })
    }
}
