//! A transaction's write buffer: its changes of rows and index entries, and the limits on their size.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, ObjectId, Value};
use aurora_scan::infinity::is_infinite;
use rustc_hash::FxHashMap;

use crate::error::EngineError;
use crate::schema::index::Index;
use crate::schema::table::Table;
use crate::storage::overflow::Spill;
use crate::txn::conflicts;
use crate::txn::drafts::Draft;
use crate::txn::savepoint::SavepointState;
use crate::txn::shareable::Shareable;

/// A change of one row, not yet committed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Write {
    /// Inserts or replaces the whole row.
    Put {
        row: Row,
        /// The transaction knows that there is no such row at its snapshot.
        new: bool,
    },
    /// Updates some columns of a row that exists at the snapshot.
    Update {
        changes: Vec<(u16, Value)>,
        spill: Spill,
    },
    /// Deletes the row.
    Delete,
}

/// An opaque copy of a transaction's buffered change to one row, if any. Comparing two copies shows whether the
/// transaction changed the row in between.
pub struct OwnChange(pub(super) Option<Write>);

impl PartialEq for OwnChange {
    fn eq(&self, other: &OwnChange) -> bool {
        match (&self.0, &other.0) {
            // Also compare the debug text, so that a row containing NaN equals itself.
            (Some(one), Some(other)) => one == other || format!("{one:?}") == format!("{other:?}"),
            (one, other) => one.is_none() && other.is_none(),
        }
    }
}

/// A row in the write buffer.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Row {
    /// The row, encoded as its leaf stores it.
    Inline(Vec<u8>),
    /// A row whose `spill` columns move to overflow pages at commit.
    Spilled { values: Vec<Value>, spill: Spill },
}

/// The changes of index entries that follow from one change of a row.
#[derive(Default)]
pub(crate) struct EntryWrites {
    pub writes: Vec<(Arc<Table>, KeyBuf, Write)>,
    /// The number of entries that the commit will remove, but whose removal is not in `writes`.
    pub unbuffered: usize,
}

/// A table that a transaction changes.
#[derive(Clone)]
pub(crate) struct Written {
    /// The table's definition at the first change.
    table: Arc<Table>,
    /// The indexes that have buffered entries for all changes. An index created or dropped between two changes is
    /// excluded.
    pub(super) maintained_indexes: Vec<ObjectId>,
}

impl Written {
    pub(super) fn new(table: &Arc<Table>) -> Written {
        Written {
            table: table.clone(),
            maintained_indexes: table.indexes.iter().map(|index| index.tree.id).collect(),
        }
    }

    /// Records that a write used the definition `table`. An index that is not in it got no entry for that write, and so
    /// no longer counts as maintained.
    fn note(&mut self, table: &Table) {
        let has = |id: &ObjectId| table.indexes.iter().any(|index| index.tree.id == *id);
        self.maintained_indexes.retain(has);
    }
}

type Rows = BTreeMap<(ObjectId, KeyBuf), Write>;

fn rows_of(rows: &Rows, object: ObjectId) -> impl Iterator<Item = (&KeyBuf, &Write)> {
    let first = |object| (object, KeyBuf::new());
    let all = first(object)..first(ObjectId(object.0 + 1));
    rows.range(all).map(|((_, key), write)| (key, write))
}

/// The changes in a follower's buffer, for a sequencer in the same process.
#[derive(Clone, Debug)]
pub(crate) struct SharedRows {
    rows: Arc<Rows>,
    bytes: u64,
    unbuffered: usize,
}

impl SharedRows {
    /// The larger of the number of changes and their size in KiB.
    pub fn size(&self) -> usize {
        self.rows.len().max((self.bytes >> 10) as usize)
    }

    /// Returns the changes of one table or index, in key order.
    pub fn of(&self, object: ObjectId) -> impl Iterator<Item = (&KeyBuf, &Write)> {
        rows_of(&self.rows, object)
    }
}

/// The changes of a transaction by table and key.
#[derive(Default)]
pub(crate) struct Writes {
    rows: Shareable<Rows>,
    pub(super) tables: FxHashMap<ObjectId, Written>,
    pub(super) bytes: u64,
    /// The number of index entries that the commit will remove, but whose removal is not in `rows`. They count toward
    /// the limit on changes.
    pub unbuffered: usize,
    /// Savepoints, the newest last.
    pub savepoint_stack: Vec<SavepointState>,
    /// The number of savepoints ever created.
    pub savepoints: u64,
    /// The bytes of the savepoints' undo data.
    pub saved: u64,
    /// The latest LSN at the time of the first change.
    pub since: Option<Lsn>,
    /// Tables that are locked for schema changes.
    pub drafts: Vec<Draft>,
    /// The names of the hidden tables in which the transaction's DDL builds new trees. A rollback to a savepoint keeps
    /// them.
    pub scratch: Vec<String>,
    /// The rows changed since the last repeatable read (`write::repeatable`). `None` if there has been no such read.
    pub unreconciled: Option<BTreeSet<(ObjectId, KeyBuf)>>,
    /// A counter that increases with every change.
    pub(super) edits: u64,
    /// Whether a change has had an infinite date or timestamp, which needs feature level 10.
    pub has_infinity: bool,
}

impl Row {
    pub(crate) fn weight(&self) -> usize {
        match self {
            Row::Inline(bytes) => bytes.len(),
            Row::Spilled { values, .. } => values.iter().map(value_weight).sum(),
        }
    }
}

pub(crate) fn value_weight(value: &Value) -> usize {
    size_of::<Value>() + value.heap_bytes()
}

impl Write {
    /// Whether the write may change the row's entry in `index`. Always true for an unfinished index, so that a value
    /// that it cannot hold is detected.
    pub(crate) fn may_change(&self, index: &Index) -> bool {
        let Write::Update { changes, .. } = self else {
            return true;
        };
        let is_read = |(column, _): &(u16, Value)| index.reads(usize::from(*column));
        !index.is_ready() || changes.iter().any(is_read)
    }

    fn weight(&self) -> usize {
        match self {
            Write::Put { row, .. } => row.weight(),
            Write::Update { changes, .. } => changes
                .iter()
                .map(|(_, value)| 2 + value_weight(value))
                .sum(),
            Write::Delete => 0,
        }
    }
}

/// The overhead in bytes of a buffered change, excluding its key and content.
const CHANGE_BYTES: usize = 64;

fn weight(key: &KeyBuf, write: &Write) -> u64 {
    (CHANGE_BYTES + key.len() + write.weight()) as u64
}

/// The bytes of one undo entry of a savepoint.
pub(super) fn weight_of(key: &KeyBuf, write: Option<&Write>) -> u64 {
    (CHANGE_BYTES + key.len() + write.map_or(0, Write::weight)) as u64
}

/// Rejects a transaction of more bytes or more changes than `limits` allow.
#[inline]
pub(crate) fn check_limits(bytes: u64, count: u64, limits: (u64, u64)) -> Result<(), EngineError> {
    let (what, limit, got) = match limits {
        (limit, _) if bytes > limit => ("bytes", limit, bytes),
        (_, limit) if count > limit => ("changes", limit, count),
        _ => return Ok(()),
    };
    Err(EngineError::TransactionTooLarge { what, limit, got })
}

impl Writes {
    /// Records whether a change has an infinite date or timestamp. Call it with the values of each change.
    #[inline]
    pub fn note_infinity<'v>(&mut self, mut values: impl Iterator<Item = &'v Value>) {
        self.has_infinity |= values.any(|value| is_infinite(value.as_ref()));
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Moves the changes into an `Arc`, so that [`Writes::shared`] need not copy them.
    pub fn share(&mut self) {
        self.rows.share();
    }

    /// Returns a shared reference to the changes. `None` unless [`Writes::share`] was called.
    pub fn shared(&self) -> Option<SharedRows> {
        let Shareable::Shared(rows) = &self.rows else {
            return None;
        };
        Some(SharedRows {
            rows: rows.clone(),
            bytes: self.bytes,
            unbuffered: self.unbuffered,
        })
    }

    /// Replaces this buffer's changes with a follower's. The commit applies only those of `tables`.
    pub fn adopt(&mut self, shared: &SharedRows, tables: &[Arc<Table>]) {
        self.rows = Shareable::Shared(shared.rows.clone());
        (self.bytes, self.unbuffered) = (shared.bytes, shared.unbuffered);
        self.tables = tables
            .iter()
            .map(|table| (table.id, Written::new(table)))
            .collect();
    }

    /// How many rows and entries of indexes are changed.
    pub fn len(&self) -> usize {
        self.rows.len() + self.unbuffered
    }

    #[inline]
    pub fn get(&self, table: &Table, key: &[u8]) -> Option<&Write> {
        if self.rows.is_empty() {
            return None;
        }
        self.rows.get(&(table.id, KeyBuf::from_slice(key)))
    }

    /// Buffers a change, replacing any earlier one of the same key. Fails without effect if that would exceed a limit.
    pub fn put(
        &mut self,
        table: &Arc<Table>,
        key: KeyBuf,
        write: Write,
        limits: (u64, u64),
    ) -> Result<(), EngineError> {
        let (tree_key, count) = ((table.id, key), self.len() as u64);
        let entry = self.rows.entry((table.id, KeyBuf::from_slice(&tree_key.1)));
        let replaced = match &entry {
            Entry::Occupied(old) => Some(weight(&tree_key.1, old.get())),
            Entry::Vacant(_) => None,
        };
        let bytes = self.bytes - replaced.unwrap_or(0) + weight(&tree_key.1, &write);
        let count = count + u64::from(replaced.is_none());
        check_limits(bytes + self.saved, count, limits)?;
        let before = match entry {
            Entry::Occupied(mut old) => Some(old.insert(write)),
            Entry::Vacant(free) => {
                free.insert(write);
                None
            }
        };
        self.bytes = bytes;
        self.edits += 1;
        self.tables
            .entry(table.id)
            .or_insert_with(|| Written::new(table))
            .note(table);
        if let Some(tree_keys) = self
            .unreconciled
            .as_mut()
            .filter(|_| table.index_of.is_none())
        {
            tree_keys.insert(tree_key.clone());
        }
        if let Some(mark) = self.savepoint_stack.last_mut() {
            let bytes = weight_of(&tree_key.1, before.as_ref());
            if mark.keep(&tree_key, before) {
                self.saved += bytes;
            }
        }
        Ok(())
    }

    /// Buffers whole rows with distinct keys. The caller checks the limits.
    pub fn put_rows(
        &mut self,
        table: &Arc<Table>,
        rows: impl Iterator<Item = (KeyBuf, Write)>,
    ) -> Result<(), EngineError> {
        if !self.rows.is_empty() || !self.savepoint_stack.is_empty() || self.unreconciled.is_some()
        {
            let mut rows = rows;
            return rows
                .try_for_each(|(key, write)| self.put(table, key, write, (u64::MAX, u64::MAX)));
        }
        self.edits += 1;
        let bytes = &mut self.bytes;
        // Building the map in bulk avoids a search for each row.
        *self.rows = rows
            .map(|(key, write)| {
                *bytes += weight(&key, &write);
                ((table.id, key), write)
            })
            .collect();
        if !self.rows.is_empty() {
            let written = self.tables.entry(table.id);
            written.or_insert_with(|| Written::new(table)).note(table);
        }
        Ok(())
    }

    /// Checks that a row change and its index changes fit the transaction's limits, counting each as an additional
    /// change.
    pub fn check_change_fits(
        &self,
        table: &Table,
        key: &KeyBuf,
        write: &Write,
        entries: &EntryWrites,
        limits: (u64, u64),
    ) -> Result<(), EngineError> {
        let more: u64 = entries
            .writes
            .iter()
            .map(|(_, key, write)| weight(key, write))
            .sum();
        let bytes = self.bytes + self.saved + weight(key, write) + more;
        let count = (self.len() + 1 + entries.writes.len() + entries.unbuffered) as u64;
        // The size of the replaced write costs a search, so look it up only near the limit.
        check_limits(bytes, count, limits).or_else(|_| {
            let replaced = self.get(table, key).map_or(0, |old| weight(key, old));
            check_limits(bytes - replaced, count, limits)
        })
    }

    /// Whether `count` more changes with `bytes` in total are within the limits, whatever their keys.
    pub fn fits_limits(
        &self,
        bytes: u64,
        count: usize,
        (bytes_max, count_max): (u64, u64),
    ) -> bool {
        let all = bytes + (CHANGE_BYTES * count) as u64;
        // Allow for a savepoint's undo entries, which hold each key and the write that it replaces, if any.
        let kept = if self.savepoint_stack.is_empty() {
            0
        } else {
            all
        };
        self.bytes + self.saved + all + kept <= bytes_max
            && (self.len() + count) as u64 <= count_max
    }

    /// Restores a key's previous buffered write.
    pub fn restore_write(&mut self, table: &Table, key: KeyBuf, before: Option<Write>) {
        self.remove(table, &key);
        if let Some(write) = before {
            self.bytes += weight(&key, &write);
            self.rows.insert((table.id, key), write);
        }
    }

    /// Forgets a change.
    pub fn remove(&mut self, table: &Table, key: &[u8]) {
        let tree_key = (table.id, KeyBuf::from_slice(key));
        if let Some(written) = self.tables.get_mut(&table.id) {
            written.note(table);
        }
        if let Some(write) = self.rows.remove(&tree_key) {
            self.edits += 1;
            self.bytes -= weight(&tree_key.1, &write);
            if let Some(mark) = self.savepoint_stack.last_mut() {
                let bytes = weight_of(&tree_key.1, Some(&write));
                if mark.keep(&tree_key, Some(write)) {
                    self.saved += bytes;
                }
            }
        }
    }

    /// Applies a savepoint's undo entries.
    pub fn restore(&mut self, replaced: FxHashMap<(ObjectId, KeyBuf), Option<Write>>) {
        if let Some(tree_keys) = &mut self.unreconciled {
            tree_keys.extend(replaced.keys().cloned());
        }
        for (tree_key, before) in replaced {
            self.saved -= weight_of(&tree_key.1, before.as_ref());
            self.bytes += before
                .as_ref()
                .map_or(0, |write| weight(&tree_key.1, write));
            let now = match before {
                Some(write) => self.rows.insert(tree_key.clone(), write),
                None => self.rows.remove(&tree_key),
            };
            self.bytes -= now.map_or(0, |write| weight(&tree_key.1, &write));
        }
    }

    /// The tables that are changed.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.tables.values().map(|written| &written.table)
    }

    /// The definition with which this tree's changes were buffered, if it has any.
    pub fn table(&self, object: ObjectId) -> Option<&Arc<Table>> {
        self.tables.get(&object).map(|written| &written.table)
    }

    /// Whether some buffered changes of `table` have no entries for its index `tree`.
    pub fn misses_index_entries(&self, table: ObjectId, tree: ObjectId) -> bool {
        let written = self.tables.get(&table);
        written.is_some_and(|written| !written.maintained_indexes.contains(&tree))
    }

    /// The changes of a table, or those of an index's entries, by key.
    pub fn of(&self, object: ObjectId) -> impl Iterator<Item = (&KeyBuf, &Write)> {
        rows_of(&self.rows, object)
    }

    /// All changes by table and key.
    pub fn iter(&self) -> impl Iterator<Item = (ObjectId, &KeyBuf, &Write)> + Clone {
        self.rows
            .iter()
            .map(|((object, key), write)| (*object, key, write))
    }

    /// The table's changes with `low <= key < high`, in ascending order. Returns only those that a scan of `limit` rows
    /// can reach, starting from the high end if `reverse`.
    pub fn range(
        &self,
        table: &Table,
        (low, high): (Option<&KeyBuf>, Option<&KeyBuf>),
        (reverse, limit): (bool, usize),
    ) -> Vec<(KeyBuf, Write)> {
        let Some(keys) = conflicts::keys_of(table.id, low, high) else {
            return Vec::new();
        };
        let mut left = limit;
        let mut met = |write: &Write| {
            let is_met = left > 0;
            // Only a `Put` is certain to yield a row.
            left = left.saturating_sub(usize::from(matches!(write, Write::Put { .. })));
            is_met
        };
        let changes = self.rows.range(keys);
        let own = |((_, key), write): (&(ObjectId, KeyBuf), &Write)| (key.clone(), write.clone());
        if reverse {
            let changes = changes.rev().take_while(|(_, write)| met(write));
            let mut changes: Vec<_> = changes.map(own).collect();
            changes.reverse();
            return changes;
        }
        let changes = changes.take_while(|(_, write)| met(write));
        changes.map(own).collect()
    }
}
