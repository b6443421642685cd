//! The hashes of keys, and an index that numbers them.
//!
//! Equal values have one hash, whatever the forms of their columns.

use std::hash::{BuildHasher, Hasher};
use std::ops::Range;

use aurora_datum::Datum;
use aurora_page::prefetch;
use rustc_hash::{FxBuildHasher, FxHasher};

use super::column::{Column, Data, Kind};
use super::vector::Vector;

/// The number of a key that a table does not have.
pub(crate) const ABSENT: u32 = u32::MAX;

const SEED: u64 = 0x243F_6A88_85A3_08D3;
const MULTIPLIER: u64 = 0x9E37_79B9_7F4A_7C15;
/// An arbitrary number, which a column is unlikely to have.
const NULL_WORD: u64 = 2_685_821_657_736_338_717;
/// A search asks for the bucket of a later row, which then has time to arrive in the CPU cache.
pub(super) const PREFETCH_ROWS: usize = 16;

#[inline]
fn mix(hash: u64, word: u64) -> u64 {
    let product = u128::from(hash ^ word).wrapping_mul(MULTIPLIER.into());
    product as u64 ^ (product >> 64) as u64
}

#[inline]
pub(super) fn hash_of_wide(word: u128) -> u64 {
    mix(mix(SEED, word as u64), (word >> 64) as u64)
}

#[inline]
pub(super) fn text_word(bytes: &[u8]) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(bytes);
    hasher.finish()
}

/// What a value adds to the hash of its key.
fn word_of(value: &Datum) -> u64 {
    match value {
        Datum::Null => NULL_WORD,
        Datum::Text(text) => text_word(text.as_bytes()),
        Datum::Char(text) => text_word(text.trim_end_matches(' ').as_bytes()),
        Datum::Numeric(number) => FxBuildHasher.hash_one(number),
        _ => match Kind::of(value) {
            Some((kind, number)) if kind.is_canonical() => number.cast_unsigned(),
            _ => FxBuildHasher.hash_one(value),
        },
    }
}

/// The words of some rows of a column.
fn words_of(column: &Column, rows: impl Iterator<Item = usize> + Clone) -> Vec<u64> {
    let mut words: Vec<u64> = match &column.data {
        Data::Numbers(kind, numbers) if kind.is_canonical() => rows
            .clone()
            .map(|row| numbers[row].cast_unsigned())
            .collect(),
        Data::Texts(texts) => rows
            .clone()
            .map(|row| text_word(texts.bytes(row)))
            .collect(),
        _ => rows
            .clone()
            .map(|row| word_of(&column.datum(row)))
            .collect(),
    };
    if !column.nulls.is_empty() {
        for (word, row) in words.iter_mut().zip(rows) {
            *word = if column.nulls[row] { NULL_WORD } else { *word };
        }
    }
    words
}

fn mix_all(hashes: &mut [u64], words: &[u64]) {
    for (hash, word) in hashes.iter_mut().zip(words) {
        *hash = mix(*hash, *word);
    }
}

/// The hash of the key in each of `len` rows.
pub(crate) fn hash_rows<'v>(keys: impl IntoIterator<Item = &'v Vector>, len: usize) -> Vec<u64> {
    let mut hashes = vec![SEED; len];
    for key in keys {
        let column = &*key.column;
        // The name of a dimension comes up many times in a batch.
        match column.len() * 2 <= len {
            true => mix_all(&mut hashes, &key.gather(&words_of(column, 0..column.len()))),
            false => mix_all(
                &mut hashes,
                &words_of(column, (0..len).map(|index| key.row(index))),
            ),
        }
    }
    hashes
}

/// As [`hash_rows`], for some rows of whole columns.
pub(super) fn hash_columns(keys: &[&Column], rows: Range<usize>) -> Vec<u64> {
    let mut hashes = vec![SEED; rows.len()];
    for key in keys {
        mix_all(&mut hashes, &words_of(key, rows.clone()));
    }
    hashes
}

/// As [`hash_rows`], for one row.
pub(super) fn hash_key(key: &[Datum]) -> u64 {
    key.iter()
        .fold(SEED, |hash, value| mix(hash, word_of(value)))
}

/// Numbers hashes in the order of their insertion.
pub(super) struct HashIndex {
    /// Open addressing. A bucket has the high half of a hash above its number plus one; zero is empty.
    buckets: Vec<u64>,
    hashes: Vec<u64>,
}

impl HashIndex {
    /// With room for so many hashes.
    pub fn new(count: usize) -> HashIndex {
        HashIndex {
            buckets: vec![0; (count * 3 / 2 + 16).next_power_of_two()],
            hashes: Vec::new(),
        }
    }

    pub fn len(&self) -> usize {
        self.hashes.len()
    }

    pub fn bytes(&self) -> usize {
        size_of_val(&self.buckets[..]) + size_of_val(&self.hashes[..])
    }

    #[inline]
    pub fn prefetch(&self, hash: u64) {
        prefetch(
            self.buckets
                .as_ptr()
                .wrapping_add(hash as usize & (self.buckets.len() - 1)),
        );
    }

    /// The first number with this hash that is `accepted`, or else the empty bucket where the hash belongs.
    #[inline]
    pub fn search(&self, hash: u64, accepted: impl Fn(u32) -> bool) -> Result<u32, usize> {
        let mask = self.buckets.len() - 1;
        let mut bucket = hash as usize & mask;
        loop {
            let entry = self.buckets[bucket];
            let Some(number) = (entry as u32).checked_sub(1) else {
                return Err(bucket);
            };
            if entry >> 32 == hash >> 32 && self.hashes[number as usize] == hash && accepted(number)
            {
                return Ok(number);
            }
            bucket = (bucket + 1) & mask;
        }
    }

    #[inline]
    pub fn find(&self, hash: u64) -> u32 {
        self.search(hash, |_| true).unwrap_or(ABSENT)
    }

    /// Gives a hash the next number. `bucket` is where the last search for it has ended.
    #[inline]
    pub fn insert(&mut self, hash: u64, bucket: usize) -> u32 {
        self.hashes.push(hash);
        self.buckets[bucket] = hash >> 32 << 32 | self.hashes.len() as u64;
        // A small table stays sparse, because a search that goes on to a second bucket is hard to predict.
        let count = self.hashes.len();
        if count * 3 / 2 + count.min(1024) * 2 >= self.buckets.len() {
            self.grow();
        }
        count as u32 - 1
    }

    #[cold]
    fn grow(&mut self) {
        let mask = self.buckets.len() * 2 - 1;
        self.buckets = vec![0; mask + 1];
        for (number, hash) in self.hashes.iter().enumerate() {
            if let Some(later) = self.hashes.get(number + PREFETCH_ROWS) {
                self.prefetch(*later);
            }
            let mut bucket = *hash as usize & mask;
            while self.buckets[bucket] != 0 {
                bucket = (bucket + 1) & mask;
            }
            self.buckets[bucket] = hash >> 32 << 32 | (number as u64 + 1);
        }
    }
}
