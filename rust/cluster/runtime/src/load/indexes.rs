//! Builds index entries and checks foreign keys for the rows of a load.
//!
//! ```text
//!   each row ──> index entry ──> one sorter per index ──> if unique, compare neighbours ──> build the index's tree
//!            └─> parent key ──> one sorter per foreign key ──> look up each distinct key, in order
//! ```
//! All checks run before the new trees are linked in, so a violation leaves the table unchanged. The sorters share a
//! memory budget, and spill to files beyond it.

use aurora_engine::{Load, LoadEntry, Mode, Txn};
use aurora_os::error::{Error, Result};
use aurora_os::io::external_sort::{Merge, SortedRow, Sorter};
use aurora_page::{KeyBuf, ValueRef};

use crate::cluster::Cluster;
use crate::load::bulk::BulkLoad;
use crate::load::error_row::FirstBadRow;

/// The minimum memory budget of one sorter.
const SORTER_BYTES_MIN: usize = 256 << 10;
/// The number of parent keys that are looked up in one batch.
const LOOKUP_BATCH_KEYS: usize = 256;
/// The number of index entries processed between two checks for cancellation.
const INTERRUPT_EVERY_ENTRIES: u64 = 1 << 16;
/// The input position that marks an existing row of the table.
const EXISTING_ROW: u64 = u64::MAX;
/// The unique prefix length that marks an entry without a uniqueness constraint.
const NOT_UNIQUE: u16 = u16::MAX;
/// The size of the header before each entry in a sorter: the length of the key prefix that must be unique (u16), then
/// the row's input position (u64).
const HEADER_BYTES: usize = 10;

/// The index entries and parent keys of the rows so far.
pub(crate) struct IndexBuilder {
    /// One sorter per index.
    entries: Vec<Sorter>,
    /// One sorter per foreign key.
    parents: Vec<Sorter>,
    /// The rows' primary keys, collected only if the table has a self-referencing foreign key.
    keys: Option<Sorter>,
    /// The snapshot in which parents are looked up.
    txn: Option<Txn>,
    scratch: Vec<u8>,
}

impl IndexBuilder {
    /// Returns `None` if the table has no indexes or foreign keys.
    pub(crate) fn new(
        cluster: &Cluster,
        load: &Load,
        memory_bytes: usize,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<IndexBuilder>> {
        let (indexes, references) = (load.indexes().len(), load.references().len());
        if indexes == 0 {
            // Every foreign key has an index, so there are no foreign keys to check either.
            return Ok(None);
        }
        let is_self_referencing = load
            .references()
            .any(|(_, parent)| parent.id == load.table().id);
        let count = indexes + references + usize::from(is_self_referencing);
        let bytes = (memory_bytes / count).max(SORTER_BYTES_MIN);
        let storage = &cluster.parts().storage;
        let sorter = || Sorter::new(storage.temp_location(), bytes);
        let at = Some(load.seen());
        let txn = (references > 0)
            .then(|| cluster.run(interrupt, |engine| engine.begin(Mode::ReadOnly { at })));
        Ok(Some(IndexBuilder {
            entries: (0..indexes).map(|_| sorter()).collect(),
            parents: (0..references).map(|_| sorter()).collect(),
            keys: is_self_referencing.then(sorter),
            txn: txn.transpose()?,
            scratch: Vec::new(),
        }))
    }

    /// Collects a row's index entries and parent keys. `input_index` is its input position, or `None` for an existing
    /// row.
    pub(crate) fn take(
        &mut self,
        load: &Load,
        row: &[ValueRef<'_>],
        input_index: Option<u64>,
        first_bad: &mut FirstBadRow,
    ) -> Result<()> {
        for (position, sorter) in self.entries.iter_mut().enumerate() {
            let entries = match load.entries(position, row) {
                Ok(entries) => entries,
                // Skip an existing row that has no valid entry in an index that is still being built. The index build
                // reports that error itself.
                Err(error)
                    if error.leaves_no_entry()
                        && input_index.is_none()
                        && !load.indexes()[position].is_ready() =>
                {
                    continue;
                }
                Err(error) => {
                    let Some(input_index) = input_index else {
                        return Err(error.into());
                    };
                    first_bad.note(input_index, || error);
                    continue;
                }
            };
            for entry in entries {
                pack(&mut self.scratch, &entry, input_index);
                sorter.push(&entry.key, &self.scratch)?;
            }
        }
        // Check the foreign keys of input rows only. Existing rows already satisfy them.
        if let Some(input_index) = input_index {
            for (position, sorter) in self.parents.iter_mut().enumerate() {
                match load.parent_key(position, row) {
                    Ok(Some(key)) => sorter.push(&key, &input_index.to_le_bytes())?,
                    Ok(None) => {}
                    Err(error) => first_bad.note(input_index, || error),
                }
            }
        }
        if let Some(keys) = &mut self.keys {
            let values: Vec<_> = row.iter().map(|value| (*value).to_owned()).collect();
            keys.push(&load.table().key_of(&values)?, &[])?;
        }
        Ok(())
    }

    /// Skips the self-referencing foreign keys when a load ends early, because a parent might be in the unread input.
    pub(crate) fn skip_self_references(&mut self) {
        self.keys = None;
    }

    /// Checks the foreign keys and builds the indexes after the last row. Invalid rows are recorded in `bulk`.
    pub(crate) fn finish(
        mut self,
        bulk: &mut BulkLoad,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        for (position, sorter) in self.parents.iter_mut().enumerate() {
            let load = bulk.load_ref()?;
            let is_self_referencing = load
                .references()
                .nth(position)
                .is_some_and(|(_, parent)| parent.id == load.table().id);
            let mut wanted = ParentKeys::new(sorter.sorted()?);
            match (&mut self.keys, &self.txn) {
                (Some(keys), _) if is_self_referencing => {
                    check_self_reference(bulk, position, &mut wanted, keys.sorted()?)?
                }
                (_, Some(txn)) if !is_self_referencing => {
                    check_parent_table(bulk, position, &mut wanted, txn, interrupt)?
                }
                _ => {}
            }
        }
        for (position, sorter) in self.entries.iter_mut().enumerate() {
            build(bulk, position, sorter.sorted()?, interrupt)?;
        }
        Ok(())
    }
}

fn pack(into: &mut Vec<u8>, entry: &LoadEntry, input_index: Option<u64>) {
    // The length of a key fits 16 bits.
    let unique = entry.unique.map_or(NOT_UNIQUE, |len| len as u16);
    into.clear();
    into.extend_from_slice(&unique.to_le_bytes());
    into.extend_from_slice(&input_index.unwrap_or(EXISTING_ROW).to_le_bytes());
    into.extend_from_slice(&entry.row);
}

/// Reverses [`pack`]: returns the length of the unique prefix, the input position and the entry.
fn unpack(row: &[u8]) -> Option<(Option<usize>, u64, &[u8])> {
    let (unique, rest) = row.split_first_chunk::<2>()?;
    let (input_index, entry) = rest.split_first_chunk::<{ HEADER_BYTES - 2 }>()?;
    let unique = u16::from_le_bytes(*unique);
    let unique = (unique != NOT_UNIQUE).then_some(usize::from(unique));
    Some((unique, u64::from_le_bytes(*input_index), entry))
}

/// Builds the B-tree of one index from its sorted entries, and records any violation of uniqueness.
fn build(
    bulk: &mut BulkLoad,
    position: usize,
    mut entries: Merge<'_>,
    interrupt: &dyn Fn() -> bool,
) -> Result<()> {
    let damaged = || Error::corrupt("a sort run ends in the middle of an index entry");
    // The current value of the unique columns (a key prefix), and the input position of the first row that has it. An
    // existing row has the position `None`, which sorts first.
    let mut holder: Option<(KeyBuf, Option<u64>)> = None;
    let mut seen = 0_u64;
    while let Some(SortedRow { key, row, .. }) = entries.next_row()? {
        seen += 1;
        if seen.is_multiple_of(INTERRUPT_EVERY_ENTRIES) && interrupt() {
            return Err(Error::Interrupted);
        }
        let (unique, input_index, entry) = unpack(&row).ok_or_else(damaged)?;
        let prefix = unique.and_then(|len| key.get(..len));
        let input_index = (input_index != EXISTING_ROW).then_some(input_index);
        match (prefix, &mut holder) {
            (Some(prefix), Some((held, first))) if prefix == &held[..] => {
                let duplicate = |load: &Load| load.duplicate_entry(position, &key);
                bulk.refuse(input_index.max(*first), duplicate)?;
                *first = input_index.min(*first);
            }
            _ => holder = prefix.map(|prefix| (KeyBuf::from_slice(prefix), input_index)),
        }
        bulk.push_entry(position, &key, entry, interrupt)?;
    }
    Ok(())
}

/// Yields each distinct parent key, with the first input row that refers to it.
struct ParentKeys<'s> {
    rows: Merge<'s>,
    /// The current parent key and its earliest row so far.
    open: Option<(KeyBuf, u64)>,
}

impl<'s> ParentKeys<'s> {
    fn new(rows: Merge<'s>) -> ParentKeys<'s> {
        ParentKeys { rows, open: None }
    }

    fn next(&mut self) -> Result<Option<(KeyBuf, u64)>> {
        while let Some(SortedRow { key, row, .. }) = self.rows.next_row()? {
            let input_index = row
                .first_chunk()
                .map_or(EXISTING_ROW, |input_index| u64::from_le_bytes(*input_index));
            match &mut self.open {
                Some((parent, first)) if *parent == key => *first = input_index.min(*first),
                Some(_) => return Ok(self.open.replace((key, input_index))),
                None => self.open = Some((key, input_index)),
            }
        }
        Ok(self.open.take())
    }
}

/// Checks a self-referencing foreign key, by merging the sorted parent keys with the primary keys of all loaded and
/// existing rows.
fn check_self_reference(
    bulk: &mut BulkLoad,
    position: usize,
    wanted: &mut ParentKeys<'_>,
    mut keys: Merge<'_>,
) -> Result<()> {
    let mut candidate = keys.next_row()?;
    while let Some((key, input_index)) = wanted.next()? {
        while candidate.as_ref().is_some_and(|row| row.key < key) {
            candidate = keys.next_row()?;
        }
        if candidate.as_ref().is_none_or(|row| row.key != key) {
            bulk.refuse(Some(input_index), |load| {
                load.parent_missing(position, &key)
            })?;
        }
        bulk.note_parent(position, &key)?;
    }
    Ok(())
}

/// Checks a foreign key to another table, by looking up the parent keys there in batches.
fn check_parent_table(
    bulk: &mut BulkLoad,
    position: usize,
    wanted: &mut ParentKeys<'_>,
    txn: &Txn,
    interrupt: &dyn Fn() -> bool,
) -> Result<()> {
    let parent = bulk.load_ref()?.references().nth(position);
    let Some(parent) = parent.map(|(_, parent)| parent.clone()) else {
        return Ok(());
    };
    let cluster = bulk.cluster().clone();
    loop {
        let (mut keys, mut input_indexes) = (
            Vec::with_capacity(LOOKUP_BATCH_KEYS),
            Vec::with_capacity(LOOKUP_BATCH_KEYS),
        );
        while keys.len() < LOOKUP_BATCH_KEYS
            && let Some((key, input_index)) = wanted.next()?
        {
            keys.push(key);
            input_indexes.push(input_index);
        }
        if keys.is_empty() {
            return Ok(());
        }
        let mut found = Vec::with_capacity(keys.len());
        cluster.run(interrupt, |engine| {
            engine.get_many(txn, &parent, &keys, &mut found)
        })?;
        for ((key, input_index), found) in keys.iter().zip(input_indexes).zip(found) {
            if found.is_none() {
                bulk.refuse(Some(input_index), |load| load.parent_missing(position, key))?;
            }
            bulk.note_parent(position, key)?;
        }
    }
}
