//! The keys and ranges that a serializable transaction has read, which its commit validates.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, ObjectId};
use rustc_hash::FxHashMap;

use crate::error::EngineError;
use crate::locks::key_hash;
use crate::pool::read_points::ReadPoint;
use crate::schema::table::Table;
use crate::sync::Mutex;
use crate::txn::conflicts::Watch;

/// The overhead in bytes of a read set entry, excluding its key.
const ENTRY_OVERHEAD_BYTES: u64 = 96;
/// The number of neighboring reads that one coarsening merges.
const MERGED_READS: usize = 8;

/// A key range that was read: `low` inclusive, `high` exclusive. `None` is unbounded.
#[derive(Clone)]
pub(crate) struct ReadRange {
    pub table: Arc<Table>,
    pub low: Option<KeyBuf>,
    pub high: Option<KeyBuf>,
}

#[derive(Default)]
struct ReadSetEntries {
    keys: FxHashMap<u64, (Arc<Table>, KeyBuf)>,
    ranges: Vec<ReadRange>,
    bytes: u64,
    /// The size after the last coarsening, which cannot go below one range for each tree.
    coarsened_bytes: u64,
    /// The reads are known to be unchanged from the snapshot up to this LSN.
    valid_at: Option<Lsn>,
}

impl ReadSetEntries {
    /// Merges neighboring reads into ranges. The commit then also fails for a change between them, which is safe.
    #[cold]
    fn coarsen(&mut self) {
        let mut reads = std::mem::take(&mut self.ranges);
        reads.extend(
            self.keys
                .drain()
                .map(|(_, (table, key))| ReadRange::of_key(&table, &key)),
        );
        let tree = |read: &ReadRange| (read.table.id, read.table.since);
        reads.sort_by(|a, b| (tree(a), &a.low).cmp(&(tree(b), &b.low)));
        let trees = reads.chunk_by(|a, b| tree(a) == tree(b));
        for group in trees.flat_map(|reads| reads.chunks(MERGED_READS)) {
            let highest = group
                .iter()
                .map(|read| &read.high)
                .max_by_key(|high| (high.is_none(), *high));
            self.ranges.push(ReadRange {
                high: highest.cloned().flatten(),
                ..group[0].clone()
            });
        }
        self.bytes = self
            .ranges
            .iter()
            .map(|read| ENTRY_OVERHEAD_BYTES + read.key_bytes() as u64)
            .sum();
        self.coarsened_bytes = self.bytes;
    }
}

/// The progress of validating reads that the conflict index cannot decide. Their rows are compared with the rows at
/// `point` (`read::versions`).
pub(crate) struct Verification {
    pub point: Arc<ReadPoint>,
    pub undecided: Vec<ReadRange>,
}

/// The keys and ranges that a transaction has read, within a budget. Shared with its cursors.
pub(crate) struct Reads {
    entries: Mutex<ReadSetEntries>,
    pub verification: Mutex<Option<Verification>>,
    bytes_max: u64,
    /// Makes the conflict index keep the ordered keys that the ranges are validated against.
    _watch: Watch,
}

impl Reads {
    pub fn new(bytes_max: u64, watch: Watch) -> Reads {
        Reads {
            entries: Mutex::default(),
            verification: Mutex::default(),
            bytes_max,
            _watch: watch,
        }
    }

    /// The latest LSN at which all reads are known to be as they were at `snapshot`.
    pub fn valid_at(&self, snapshot: Lsn) -> Lsn {
        self.entries
            .lock()
            .valid_at
            .map_or(snapshot, |at| at.max(snapshot))
    }

    pub fn set_valid_at(&self, at: Lsn) {
        self.entries.lock().valid_at = Some(at);
    }

    /// Records a point read.
    pub fn note_key(&self, table: &Arc<Table>, key: &[u8]) {
        let mut entries = self.entries.lock();
        entries.valid_at = None;
        let hash = key_hash(table.id, key);
        if entries.keys.contains_key(&hash) {
            return;
        }
        self.charge(&mut entries, key.len());
        let key = KeyBuf::from_slice(key);
        entries.keys.insert(hash, (table.clone(), key));
    }

    /// Records a range read, merging it with the previous range if they are adjacent.
    pub fn note_range(&self, range: ReadRange) {
        let mut entries = self.entries.lock();
        entries.valid_at = None;
        if let Some(last) = entries.ranges.last_mut()
            && last.table.id == range.table.id
        {
            if last.high.is_some() && last.high == range.low {
                last.high = range.high;
                return;
            }
            if last.low.is_some() && last.low == range.high {
                last.low = range.low;
                return;
            }
        }
        self.charge(&mut entries, range.key_bytes());
        entries.ranges.push(range);
    }

    fn charge(&self, entries: &mut ReadSetEntries, key_bytes: usize) {
        if entries.bytes > self.bytes_max.max(2 * entries.coarsened_bytes) {
            entries.coarsen();
        }
        entries.bytes += ENTRY_OVERHEAD_BYTES + key_bytes as u64;
    }

    /// Returns the hashes of the keys read, and the ranges read.
    pub fn list(&self) -> (Vec<u64>, Vec<ReadRange>) {
        let entries = self.entries.lock();
        (
            entries.keys.keys().copied().collect(),
            entries.ranges.clone(),
        )
    }

    /// The tables that were read, directly or through an index.
    pub fn tables(&self) -> BTreeSet<ObjectId> {
        let entries = self.entries.lock();
        let trees = (entries.keys.values().map(|(tree, _)| tree))
            .chain(entries.ranges.iter().map(|range| &range.table));
        trees.map(|tree| tree.index_of.unwrap_or(tree.id)).collect()
    }

    /// Calls `key` for every key and then `range` for every range, stopping at the first error.
    pub fn check<E>(
        &self,
        key: impl Fn(u64, &Arc<Table>, &KeyBuf) -> Result<(), E>,
        range: impl Fn(&ReadRange) -> Result<(), E>,
    ) -> Result<(), E> {
        let entries = self.entries.lock();
        entries
            .keys
            .iter()
            .try_for_each(|(hash, (table, read))| key(*hash, table, read))?;
        entries.ranges.iter().try_for_each(range)
    }
}

impl ReadRange {
    /// The range that has just this key.
    pub fn of_key(table: &Arc<Table>, key: &[u8]) -> ReadRange {
        let low = KeyBuf::from_slice(key);
        let mut high = low.clone();
        high.push(0);
        ReadRange {
            table: table.clone(),
            low: Some(low),
            high: Some(high),
        }
    }

    fn key_bytes(&self) -> usize {
        self.low.iter().chain(&self.high).map(|key| key.len()).sum()
    }

    /// The error for a range that was read at `snapshot` and changed at `by`.
    pub fn serialization_failure(&self, snapshot: Lsn, by: Lsn) -> EngineError {
        EngineError::SerializationFailure {
            table: self.table.name.clone(),
            what: self.show(),
            snapshot,
            by,
        }
    }

    fn show(&self) -> String {
        if let (Some(low), Some(high)) = (&self.low, &self.high)
            && high.strip_suffix(&[0]) == Some(&low[..])
        {
            return format!("key {}", self.table.show_key(low));
        }
        let show = |key: &Option<KeyBuf>, end: &str| {
            let shown = key.as_ref().map(|key| self.table.show_key(key));
            shown.unwrap_or_else(|| end.to_owned())
        };
        format!(
            "range from {} to {}",
            show(&self.low, "the start"),
            show(&self.high, "the end")
        )
    }
}
