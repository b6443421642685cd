//! Rows in memory, a hash table of them, and the limit on their size.

use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicUsize, Ordering};

use aurora_datum::{Datum, Error, Result, SqlState};
use rustc_hash::FxHasher;

use crate::plan::Slot;

/// The memory of one statement. One thread uses it at a time; the counter is atomic only so that it can be shared.
pub(super) struct Memory {
    used: AtomicUsize,
    limit: usize,
}

impl Memory {
    pub fn new(limit: usize) -> Memory {
        Memory {
            used: AtomicUsize::new(0),
            limit,
        }
    }

    #[cold]
    fn exceeded(&self) -> Error {
        let message = format!(
            "the statement needs more than {} bytes of memory: raise aurora_query_memory, or process fewer rows",
            self.limit
        );
        Error::new(SqlState::OUT_OF_MEMORY, message)
    }
}

/// Bytes that count against the limit until it is dropped.
pub(super) struct Reservation<'p> {
    memory: &'p Memory,
    bytes: usize,
}

impl<'p> Reservation<'p> {
    pub fn new(memory: &'p Memory) -> Reservation<'p> {
        Reservation { memory, bytes: 0 }
    }

    #[inline]
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        let used = self
            .memory
            .used
            .load(Ordering::Relaxed)
            .saturating_add(bytes);
        if used > self.memory.limit {
            return Err(self.memory.exceeded());
        }
        self.memory.used.store(used, Ordering::Relaxed);
        self.bytes += bytes;
        Ok(())
    }

    pub fn clear(&mut self) {
        let used = self.memory.used.load(Ordering::Relaxed);
        self.memory
            .used
            .store(used - std::mem::take(&mut self.bytes), Ordering::Relaxed);
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.clear();
    }
}

#[inline]
pub(super) fn bytes_of(values: &[Datum]) -> usize {
    size_of_val(values) + values.iter().map(Datum::heap_bytes).sum::<usize>()
}

/// Whether no expression can tell two values apart. Equal values can differ, as 1.0 and 1.00 do.
pub(super) fn is_identical(a: &Datum, b: &Datum) -> bool {
    match (a, b) {
        (Datum::Numeric(a), Datum::Numeric(b)) => a == b && a.scale() == b.scale(),
        (Datum::Float4(a), Datum::Float4(b)) => a.to_bits() == b.to_bits(),
        (Datum::Float8(a), Datum::Float8(b)) => a.to_bits() == b.to_bits(),
        (Datum::Char(a), Datum::Char(b)) => a == b,
        (Datum::Interval(_) | Datum::Jsonb(_) | Datum::Array(_) | Datum::Record(_), _) => {
            a == b && format!("{a:?}") == format!("{b:?}")
        }
        _ => a == b,
    }
}

/// Writes values to their slots.
#[inline]
pub(super) fn restore(slots: &mut [Datum], targets: &[Slot], values: &[Datum]) {
    for (slot, value) in targets.iter().zip(values) {
        slots[*slot] = value.clone();
    }
}

/// Replaces `out` with the values of some slots.
#[inline]
pub(super) fn gather(slots: &[Datum], sources: &[Slot], out: &mut Vec<Datum>) {
    out.clear();
    out.extend(sources.iter().map(|slot| slots[*slot].clone()));
}

/// Rows of one width, which may be zero.
pub(super) struct Rows<'p> {
    values: Vec<Datum>,
    width: usize,
    len: usize,
    reserved: Reservation<'p>,
}

impl<'p> Rows<'p> {
    /// What the owner of a row keeps for it elsewhere, such as its place in a sort order or a hash table.
    const OVERHEAD_BYTES: usize = 24;

    pub fn new(memory: &'p Memory, width: usize) -> Rows<'p> {
        Rows {
            values: Vec::new(),
            width,
            len: 0,
            reserved: Reservation::new(memory),
        }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub fn row(&self, index: usize) -> &[Datum] {
        &self.values[index * self.width..][..self.width]
    }

    pub fn iter(&self) -> impl Iterator<Item = &[Datum]> {
        (0..self.len).map(|index| self.row(index))
    }

    #[inline]
    pub fn push(&mut self, row: impl IntoIterator<Item = Datum>) -> Result<()> {
        self.values.extend(row);
        self.len += 1;
        debug_assert_eq!(self.values.len(), self.len * self.width);
        let bytes = bytes_of(self.row(self.len - 1));
        self.reserved.grow(bytes + Rows::OVERHEAD_BYTES)
    }

    #[inline]
    pub fn push_slots(&mut self, slots: &[Datum], sources: &[Slot]) -> Result<()> {
        self.push(sources.iter().map(|slot| slots[*slot].clone()))
    }

    /// Keeps the listed rows, in the order of the list.
    pub fn retain(&mut self, kept: &[usize]) -> Result<()> {
        let (mut old, width) = (std::mem::take(&mut self.values), self.width);
        self.clear();
        kept.iter().try_for_each(|index| {
            self.push(old[index * width..][..width].iter_mut().map(std::mem::take))
        })
    }

    pub fn clear(&mut self) {
        self.values.clear();
        self.len = 0;
        self.reserved.clear();
    }
}

/// A set of rows, numbered in the order of their insertion. Null equals null.
pub(super) struct KeySet<'p> {
    keys: Rows<'p>,
    /// Open addressing. A bucket has 32 bits of the hash above the key's number plus one; zero is empty.
    buckets: Vec<u64>,
}

impl<'p> KeySet<'p> {
    pub fn new(memory: &'p Memory, width: usize) -> KeySet<'p> {
        KeySet {
            keys: Rows::new(memory, width),
            buckets: Vec::new(),
        }
    }

    pub fn keys(&self) -> &Rows<'p> {
        &self.keys
    }

    pub fn len(&self) -> usize {
        self.keys.len()
    }

    pub fn bytes(&self) -> usize {
        self.keys.reserved.bytes
    }

    #[inline]
    pub fn find(&self, key: &[Datum]) -> Option<usize> {
        if self.buckets.is_empty() {
            return None;
        }
        self.search(key, hash_of(key)).ok()
    }

    /// The number of the key, and whether it is new.
    #[inline]
    pub fn insert(&mut self, key: &[Datum]) -> Result<(usize, bool)> {
        if self.len() * 2 >= self.buckets.len() {
            self.grow()?;
        }
        let hash = hash_of(key);
        match self.search(key, hash) {
            Ok(number) => Ok((number, false)),
            Err(bucket) => {
                self.keys.push(key.iter().cloned())?;
                self.buckets[bucket] = hash << 32 | self.len() as u64;
                Ok((self.len() - 1, true))
            }
        }
    }

    pub fn clear(&mut self) {
        self.keys.clear();
        self.buckets.clear();
    }

    /// The key's number, or the empty bucket where it belongs.
    #[inline]
    fn search(&self, key: &[Datum], hash: u64) -> Result<usize, usize> {
        let mask = self.buckets.len() - 1;
        let mut bucket = hash as usize & mask;
        loop {
            let entry = self.buckets[bucket];
            let Some(number) = (entry as u32 as usize).checked_sub(1) else {
                return Err(bucket);
            };
            if entry >> 32 == hash && self.keys.row(number) == key {
                return Ok(number);
            }
            bucket = (bucket + 1) & mask;
        }
    }

    fn grow(&mut self) -> Result<()> {
        if self.len() >= 1 << 31 {
            return Err(Error::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                "a hash table exceeds the limit of 2^31 keys",
            ));
        }
        let mask = (self.buckets.len() * 2).max(16) - 1;
        let old = std::mem::replace(&mut self.buckets, vec![0; mask + 1]);
        for entry in old.into_iter().filter(|entry| *entry != 0) {
            let mut bucket = (entry >> 32) as usize & mask;
            while self.buckets[bucket] != 0 {
                bucket = (bucket + 1) & mask;
            }
            self.buckets[bucket] = entry;
        }
        Ok(())
    }
}

/// A hash of 32 bits. It is mixed once more, because linear probing suffers from the patterns in `FxHasher`'s output.
#[inline]
fn hash_of(key: &[Datum]) -> u64 {
    let mut hasher = FxHasher::default();
    key.iter().for_each(|value| value.hash(&mut hasher));
    let hash = hasher.finish();
    (hash ^ hash >> 32).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32
}
