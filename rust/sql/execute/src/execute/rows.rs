//! Rows in memory, a hash table of them, and the limit on their size.

use std::hash::{Hash, Hasher};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_memory::Allowance;
use aurora_sql_plan::Slot;
use rustc_hash::FxHasher;

pub(super) use aurora_sql_plan::is_identical;

/// A reservation takes at most this much more than it needs, so that threads seldom touch the shared counter.
const SPARE_BYTES_MAX: usize = 64 << 10;

/// The memory of one statement.
pub(super) struct Memory {
    used: AtomicUsize,
    limit: usize,
    for_buffers: usize,
    pushed: OnceLock<Allowance>,
}

impl Memory {
    pub fn new(limit: usize) -> Memory {
        Memory {
            used: AtomicUsize::new(0),
            limit,
            for_buffers: limit.min(aurora_memory::buffer_bytes()),
            pushed: OnceLock::new(),
        }
    }

    /// The size from which those of buffers and caches follow.
    pub fn for_buffers(&self) -> usize {
        self.for_buffers
    }

    /// The limit of the work that is pushed down to parallel query.
    pub fn for_pushed(&self) -> usize {
        self.pushed
            .get_or_init(|| Allowance::new(self.limit))
            .bytes()
    }

    /// Whether an operator that holds so many bytes must spill. It may keep as much as it leaves free, so the operators
    /// that start after it always find room. The same holds for the budget of the process.
    #[inline]
    pub fn is_crowded_by(&self, bytes: usize) -> bool {
        bytes > self.limit.saturating_sub(self.used.load(Ordering::Relaxed))
            || aurora_memory::is_crowded_by(bytes)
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
    /// What it has taken from `memory`: `bytes` and some spare.
    taken: usize,
}

impl<'p> Reservation<'p> {
    pub fn new(memory: &'p Memory) -> Reservation<'p> {
        Reservation {
            memory,
            bytes: 0,
            taken: 0,
        }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    #[inline]
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.bytes += bytes;
        match self.bytes > self.taken {
            true => self.take_more(),
            false => Ok(()),
        }
    }

    /// Grows to so many bytes, unless it has them.
    pub fn grow_to(&mut self, bytes: usize) -> Result<()> {
        self.grow(bytes.saturating_sub(self.bytes))
    }

    /// Gives back some of its bytes.
    pub fn shrink(&mut self, bytes: usize) {
        let bytes = bytes.min(self.bytes);
        self.memory.used.fetch_sub(bytes, Ordering::Relaxed);
        (self.bytes, self.taken) = (self.bytes - bytes, self.taken - bytes);
    }

    fn take_more(&mut self) -> Result<()> {
        let more = self.bytes - self.taken + (self.bytes / 16).min(SPARE_BYTES_MAX);
        self.taken += more;
        match self.memory.used.fetch_add(more, Ordering::Relaxed) + more > self.memory.limit {
            true => Err(self.memory.exceeded()),
            false => Ok(()),
        }
    }

    pub fn clear(&mut self) {
        if self.taken > 0 {
            self.memory.used.fetch_sub(self.taken, Ordering::Relaxed);
            (self.bytes, self.taken) = (0, 0);
        }
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.clear();
    }
}

#[inline]
pub(super) fn bytes_of(values: &[Datum]) -> usize {
    let heap_bytes = |value: &Datum| match value {
        Datum::Int(_) | Datum::Date(_) => 0,
        value => value.heap_bytes(),
    };
    size_of_val(values) + values.iter().map(heap_bytes).sum::<usize>()
}

/// As `<[Datum]>::starts_with`, but quicker for integers, which most keys are.
#[inline]
pub(super) fn starts_with(row: &[Datum], key: &[Datum]) -> bool {
    row.iter().zip(key).all(|pair| match pair {
        (Datum::Int(a), Datum::Int(b)) => a == b,
        (a, b) => a == b,
    })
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
    /// One growing array would be copied often, and take up to twice the memory that is counted.
    blocks: Vec<Vec<Datum>>,
    width: usize,
    len: usize,
    reserved: Reservation<'p>,
}

impl<'p> Rows<'p> {
    /// What the owner of a row keeps for it elsewhere, such as its place in a sort order or a hash table.
    const OVERHEAD_BYTES: usize = 24;
    const BLOCK_ROWS: usize = 1024;

    pub fn new(memory: &'p Memory, width: usize) -> Rows<'p> {
        Rows {
            blocks: Vec::new(),
            width,
            len: 0,
            reserved: Reservation::new(memory),
        }
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn bytes(&self) -> usize {
        self.reserved.bytes
    }

    /// Whether its owner must spill: see [`Memory::is_crowded_by`].
    #[inline]
    pub fn is_full(&self) -> bool {
        self.reserved.memory.is_crowded_by(self.bytes())
    }

    #[inline]
    pub fn row(&self, index: usize) -> &[Datum] {
        &self.blocks[index / Rows::BLOCK_ROWS][index % Rows::BLOCK_ROWS * self.width..]
            [..self.width]
    }

    pub fn iter(&self) -> impl Iterator<Item = &[Datum]> {
        (0..self.len).map(|index| self.row(index))
    }

    #[inline]
    pub fn push(&mut self, row: impl IntoIterator<Item = Datum>) -> Result<()> {
        let block = self.len / Rows::BLOCK_ROWS;
        if block == self.blocks.len() {
            let rows = if block == 0 { 1 } else { Rows::BLOCK_ROWS };
            self.blocks.push(Vec::with_capacity(rows * self.width));
        }
        let block = &mut self.blocks[block];
        let start = block.len();
        block.extend(row);
        self.len += 1;
        debug_assert_eq!(block.len() - start, self.width);
        let bytes = bytes_of(&block[start..]);
        self.reserved.grow(bytes + Rows::OVERHEAD_BYTES)
    }

    #[inline]
    pub fn push_slots(&mut self, slots: &[Datum], sources: &[Slot]) -> Result<()> {
        self.push(sources.iter().map(|slot| slots[*slot].clone()))
    }

    /// Moves the values of a row, and leaves nulls.
    #[inline]
    pub fn push_taken(&mut self, row: &mut [Datum]) -> Result<()> {
        self.push(row.iter_mut().map(std::mem::take))
    }

    /// Exchanges a row with the given one. The memory of a longer row stays reserved.
    pub fn replace(&mut self, index: usize, row: &mut [Datum]) -> Result<()> {
        let block = &mut self.blocks[index / Rows::BLOCK_ROWS];
        let own = &mut block[index % Rows::BLOCK_ROWS * self.width..][..self.width];
        own.swap_with_slice(row);
        self.reserved
            .grow(bytes_of(own).saturating_sub(bytes_of(row)))
    }

    /// Keeps the listed rows, in the order of the list.
    pub fn retain(&mut self, kept: impl IntoIterator<Item = usize>) -> Result<()> {
        let (mut old, width) = (std::mem::take(&mut self.blocks), self.width);
        self.clear();
        kept.into_iter().try_for_each(|index| {
            let block = &mut old[index / Rows::BLOCK_ROWS];
            self.push_taken(&mut block[index % Rows::BLOCK_ROWS * width..][..width])
        })
    }

    pub fn clear(&mut self) {
        self.blocks.truncate(1);
        self.blocks.iter_mut().for_each(Vec::clear);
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
        self.keys.bytes()
    }

    #[inline]
    pub fn find(&self, key: &[Datum]) -> Option<usize> {
        self.find_hashed(key, hash_of(key))
    }

    #[inline]
    pub fn find_hashed(&self, key: &[Datum], hash: u32) -> Option<usize> {
        if self.buckets.is_empty() {
            return None;
        }
        self.search(key, hash.into()).ok()
    }

    /// The number of the key, and whether it is new.
    #[inline]
    pub fn insert(&mut self, key: &[Datum]) -> Result<(usize, bool)> {
        self.insert_hashed(key, hash_of(key))
    }

    #[inline]
    pub fn insert_hashed(&mut self, key: &[Datum], hash: u32) -> Result<(usize, bool)> {
        if self.len() * 2 >= self.buckets.len() {
            self.grow()?;
        }
        let hash = u64::from(hash);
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
            if entry >> 32 == hash && starts_with(self.keys.row(number), key) {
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

/// It is mixed once more, because linear probing suffers from the patterns in `FxHasher`'s output.
#[inline]
pub(super) fn hash_of(key: &[Datum]) -> u32 {
    let mut hasher = FxHasher::default();
    for value in key {
        match value {
            Datum::Int(value) => hasher.write_i64(*value),
            value => value.hash(&mut hasher),
        }
    }
    let hash = hasher.finish();
    ((hash ^ hash >> 32).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32) as u32
}
