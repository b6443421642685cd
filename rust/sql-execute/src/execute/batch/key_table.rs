//! A set of keys, numbered in the order of their first rows. Null equals null.
//!
//! All rows of a batch are first numbered by their hashes alone. The keys are then compared a column at a time. The rare
//! row whose hash belongs to another key is looked up again by itself.

use std::sync::Arc;

use super::column::Column;
use super::compare::keep_equal;
use super::hash::{ABSENT, HashIndex, PREFETCH_ROWS};
use super::vector::{Vector, rows_where};
use crate::execute::env::Run;

/// About the most that the index takes for a key.
const BYTES_PER_KEY: usize = 40;
/// Numbers have 32 bits.
const KEYS_MAX: usize = 1 << 31;

pub(crate) struct KeyTable {
    index: HashIndex,
    pub columns: Vec<Column>,
}

impl KeyTable {
    pub fn new(width: usize) -> KeyTable {
        KeyTable {
            index: HashIndex::new(0),
            columns: (0..width).map(|_| Column::default()).collect(),
        }
    }

    pub fn len(&self) -> usize {
        self.index.len()
    }

    pub fn bytes(&self) -> usize {
        self.index.bytes() + self.columns.iter().map(Column::bytes).sum::<usize>()
    }

    /// Whether all these keys could be added. The owner has `held` bytes, and needs `own_bytes` more for each key.
    pub fn has_room(&self, run: &Run, held: usize, keys: &[Vector], own_bytes: usize) -> bool {
        let count = keys.first().map_or(0, Vector::len);
        let more =
            keys.iter().map(Vector::bytes).sum::<usize>() + count * (BYTES_PER_KEY + own_bytes);
        self.len() + count < KEYS_MAX && !run.memory.is_crowded_by(held + more)
    }

    /// The number of each row's key. A new key is added if the table `may_grow`, and is otherwise [`ABSENT`].
    pub fn number(&mut self, keys: &[Vector], hashes: &[u64], may_grow: bool) -> Vec<u32> {
        if keys.is_empty() && self.len() == 1 {
            return vec![0; hashes.len()];
        }
        let (mut numbers, mut new_rows) = (vec![ABSENT; hashes.len()], Vec::new());
        for (row, (number, hash)) in numbers.iter_mut().zip(hashes).enumerate() {
            if let Some(later) = hashes.get(row + PREFETCH_ROWS) {
                self.index.prefetch(*later);
            }
            match self.index.search(*hash, |_| true) {
                Ok(found) => *number = found,
                Err(bucket) if may_grow => {
                    *number = self.index.insert(*hash, bucket);
                    new_rows.push(row as u32);
                }
                Err(_) => {}
            }
        }
        self.add_keys(keys, new_rows);
        for row in self.mismatches(keys, &numbers, may_grow) {
            numbers[row as usize] = self.number_slowly(keys, row, hashes[row as usize], may_grow);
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

    #[cold]
    fn number_slowly(&mut self, keys: &[Vector], row: u32, hash: u64, may_grow: bool) -> u32 {
        let is_equal = |number: u32| {
            let mut pairs = keys.iter().zip(&self.columns);
            pairs.all(|(key, column)| key.datum(row as usize) == column.datum(number as usize))
        };
        match self.index.search(hash, is_equal) {
            Ok(number) => number,
            Err(bucket) if may_grow => {
                self.add_keys(keys, vec![row]);
                self.index.insert(hash, bucket)
            }
            Err(_) => ABSENT,
        }
    }
}
