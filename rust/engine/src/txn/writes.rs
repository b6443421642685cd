//! A transaction's write buffer: its changes of rows and index entries, and the limits on their size.
//!
//! The newest changes are in memory. A large transaction has the others in sorted runs (`txn::spill`).

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, ObjectId, Value};
use aurora_scan::infinity::is_infinite;
use rustc_hash::FxHashMap;

use crate::error::EngineError;
use crate::schema::constraints::Check;
use crate::schema::index::Index;
use crate::schema::table::Table;
use crate::spill::Merges;
use crate::storage::overflow::Spill;
use crate::txn::drafts::Draft;
use crate::txn::frozen::Views;
use crate::txn::inserted_keys::{InsertedKeys, RowKeys};
use crate::txn::journal::Journal;
use crate::txn::runs::Runs;
use crate::txn::savepoint::SavepointState;
use crate::txn::undo::Undo;
use crate::txn::unreconciled::Unreconciled;
use crate::txn::unsorted::Unsorted;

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
    Overflowing { values: Vec<Value>, spill: Spill },
}

/// The changes of index entries that follow from one change of a row.
#[derive(Default)]
pub(crate) struct EntryWrites {
    pub writes: Vec<(Arc<Table>, KeyBuf, Write)>,
    /// The number of entries that the commit will change, but that are not in `writes`.
    pub unbuffered: usize,
    pub inserted: Vec<RowKeys>,
}

/// A table that a transaction changes.
#[derive(Clone)]
pub(crate) struct WrittenTable {
    /// The table's definition at the first change.
    table: Arc<Table>,
    /// The indexes that have buffered entries for all changes. An index created or dropped between two changes is
    /// excluded.
    pub(super) maintained_indexes: Vec<ObjectId>,
}

impl WrittenTable {
    pub(super) fn new(table: &Arc<Table>) -> WrittenTable {
        WrittenTable {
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

pub(super) type TreeKey = (ObjectId, KeyBuf);

/// What the memory or a run holds for a key. `None` is a tombstone: it cancels the key's change in an older run.
pub(super) type Slot = Option<Write>;

pub(super) type Rows = BTreeMap<TreeKey, Slot>;

pub(super) fn slots_of(
    rows: &Rows,
    object: ObjectId,
) -> impl DoubleEndedIterator<Item = (&KeyBuf, &Slot)> {
    let first = |object| (object, KeyBuf::new());
    let all = first(object)..first(ObjectId(object.0 + 1));
    rows.range(all).map(|((_, key), slot)| (key, slot))
}

fn rows_of(rows: &Rows, object: ObjectId) -> impl Iterator<Item = (&KeyBuf, &Write)> {
    slots_of(rows, object).filter_map(|(key, slot)| Some((key, slot.as_ref()?)))
}

/// The changes of a transaction by table and key.
#[derive(Default)]
pub(crate) struct Writes {
    /// The changes in memory.
    pub(super) rows: Rows,
    /// The indexes whose changes in memory are not in `rows`.
    pub(super) unsorted: BTreeMap<ObjectId, Unsorted>,
    pub(super) runs: Option<Arc<Runs>>,
    pub(super) merges: FxHashMap<ObjectId, Merges>,
    /// Whether the next spill comes at half the threshold. A rollback that reads changes back into memory sets this.
    /// Otherwise a loop of small writes and rollbacks near the threshold would spill and read them each time.
    pub spills_early: bool,
    pub(super) views: Views,
    /// The states that a rollback can restore: one for each savepoint, and one for the start of a multi-row write in
    /// progress.
    pub(super) undo_stack: Vec<Undo>,
    pub(super) tables: FxHashMap<ObjectId, WrittenTable>,
    /// The size of `rows` and `unsorted`.
    pub(super) bytes: u64,
    /// The number of index entries that the commit will change, but that are not in `rows`. They count toward
    /// the limit on changes.
    pub unbuffered: usize,
    /// The entries of new rows in inverted indexes.
    pub inserted: InsertedKeys,
    /// Savepoints, the newest last.
    pub savepoint_stack: Vec<SavepointState>,
    /// The number of savepoints ever created.
    pub savepoints: u64,
    /// The bytes of the savepoints' undo data.
    pub undo_bytes: u64,
    /// The latest LSN at the time of the first change.
    pub since: Option<Lsn>,
    /// Tables that are locked for schema changes.
    pub drafts: Vec<Draft>,
    /// The names of the hidden tables in which the transaction's DDL builds new trees. A rollback to a savepoint keeps
    /// them.
    pub scratch: Vec<String>,
    /// The rows changed since the transaction last read from its REPEATABLE READ snapshot (`write::repeatable`). `None`
    /// if there has been no such read.
    pub unreconciled: Option<Unreconciled>,
    /// A counter that increases with every change.
    pub(super) edits: u64,
    /// Whether a change has had an infinite date or timestamp, which needs feature level 10.
    pub has_infinity: bool,
    pub journal: Journal,
}

impl Row {
    pub(crate) fn weight(&self) -> usize {
        match self {
            Row::Inline(bytes) => bytes.len(),
            Row::Overflowing { values, .. } => values.iter().map(value_weight).sum(),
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

    /// False if the write is known to pass `check` without a look at the rest of its row. Only the limits of a column's
    /// type hold for every stored row: another check may be `NOT VALID`, or depend on the time.
    pub(crate) fn may_violate(&self, check: &Check) -> bool {
        match self {
            Write::Update { changes, .. } if check.is_implied => {
                changes.iter().any(|(column, value)| {
                    check.condition.columns().contains(&usize::from(*column))
                        && !check.passes_fast_path(|_| value.as_ref())
                })
            }
            _ => true,
        }
    }

    pub(crate) fn weight(&self) -> usize {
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

pub(crate) fn weight(key: &KeyBuf, write: &Write) -> u64 {
    (CHANGE_BYTES + key.len() + write.weight()) as u64
}

/// The bytes of a slot or of an undo entry.
pub(super) fn slot_weight(key: &KeyBuf, write: Option<&Write>) -> u64 {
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
        match self.views.current() {
            Some(view) => view.changes == 0,
            None => self.rows.is_empty() && self.runs.is_none(),
        }
    }

    /// Whether some changes are in a temporary file.
    #[inline]
    pub fn is_spilled(&self) -> bool {
        self.runs.is_some()
    }

    /// The size of the changes and undo logs in memory. Before the first spill, it includes what the commit will need for
    /// the entries in `inserted`, so that too many of them cause a spilled commit.
    #[inline]
    pub fn memory_bytes(&self) -> u64 {
        self.bytes + self.undo_bytes + self.inserted.commit_bytes * u64::from(self.runs.is_none())
    }

    /// The size of the changes in memory and in files.
    pub fn total_bytes(&self) -> u64 {
        self.bytes + self.runs.as_ref().map_or(0, |runs| runs.bytes())
    }

    /// How many rows and entries of indexes are changed. After a spill, this is an upper bound.
    pub fn len(&self) -> usize {
        (self.views.current()).map_or_else(|| self.latest_len(), |view| view.changes)
    }

    pub(super) fn latest_len(&self) -> usize {
        let unsorted = || {
            self.unsorted
                .values()
                .map(|list| list.changes.len())
                .sum::<usize>()
        };
        self.rows.len()
            + self.unbuffered
            + self
                .runs
                .as_ref()
                .map_or(0, |runs| runs.records + unsorted())
    }

    /// Stores a key's slot in memory, or with `None` removes it. Returns the previous one.
    pub(super) fn replace(&mut self, tree_key: &TreeKey, slot: Option<Slot>) -> Option<Slot> {
        let (tree, key) = tree_key;
        let before = match slot {
            Some(slot) => {
                self.bytes += slot_weight(key, slot.as_ref());
                self.rows.insert((*tree, KeyBuf::from_slice(key)), slot)
            }
            None => self.rows.remove(tree_key),
        };
        self.bytes -= (before.as_ref()).map_or(0, |slot| slot_weight(key, slot.as_ref()));
        if !self.views.is_empty() {
            for view in self.views.attached() {
                (view.replaced.entry(tree_key.clone())).or_insert_with(|| before.clone());
            }
        }
        before
    }

    /// As [`Writes::replace`], for a change that a rollback can undo.
    pub(super) fn set(&mut self, tree_key: TreeKey, slot: Option<Slot>) {
        debug_assert!(
            self.views.current().is_none(),
            "a write during a frozen read"
        );
        self.edits += 1;
        if let Some(list) = self.unsorted.get_mut(&tree_key.0) {
            if !list.was_read()
                && let Some(slot) = slot
            {
                self.bytes += slot_weight(&tree_key.1, slot.as_ref());
                list.changes.push((tree_key.1, slot));
                debug_assert!(!self.logs_undo() && self.views.attached().next().is_none());
                return;
            }
            self.end_unsorted();
        }
        let before = self.replace(&tree_key, slot);
        self.log_undo(tree_key, before);
    }

    /// Replaces all changes in memory. This records no undo, so the caller must keep `undo_stack` consistent.
    pub(super) fn replace_memory(&mut self, rows: Rows) {
        self.views
            .attached()
            .for_each(|view| view.detach(&self.rows));
        self.bytes = (rows.iter())
            .map(|((_, key), slot)| slot_weight(key, slot.as_ref()))
            .sum();
        self.rows = rows;
        self.unsorted.clear();
    }

    /// Buffers a change, replacing any earlier one of the same key. Fails without effect if that would exceed a limit.
    pub fn put(
        &mut self,
        table: &Arc<Table>,
        key: KeyBuf,
        write: Write,
        limits: (u64, u64),
    ) -> Result<(), EngineError> {
        self.check_change_fits(table, &key, &write, &EntryWrites::default(), limits)?;
        let tree_key = (table.id, key);
        self.tables
            .entry(table.id)
            .or_insert_with(|| WrittenTable::new(table))
            .note(table);
        if let Some(tree_keys) = self
            .unreconciled
            .as_mut()
            .filter(|_| table.index_of.is_none())
        {
            tree_keys.insert(&tree_key);
        }
        self.set(tree_key, Some(Some(write)));
        Ok(())
    }

    /// Buffers whole rows with distinct keys. The caller checks the limits.
    pub fn put_rows(
        &mut self,
        table: &Arc<Table>,
        rows: impl Iterator<Item = (KeyBuf, Write)>,
    ) -> Result<(), EngineError> {
        self.end_unsorted();
        if !self.rows.is_empty() || self.logs_undo() || self.unreconciled.is_some() {
            let mut rows = rows;
            return rows
                .try_for_each(|(key, write)| self.put(table, key, write, (u64::MAX, u64::MAX)));
        }
        self.edits += 1;
        // Building the map in bulk avoids a search for each row.
        self.replace_memory(
            rows.map(|(key, write)| ((table.id, key), Some(write)))
                .collect(),
        );
        if !self.rows.is_empty() {
            let written = self.tables.entry(table.id);
            written
                .or_insert_with(|| WrittenTable::new(table))
                .note(table);
        }
        Ok(())
    }

    /// Checks that a row change and its index changes fit the transaction's limits, counting each entry as an
    /// additional change.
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
        let bytes = self.bytes + self.undo_bytes + weight(key, write) + more;
        let count = (self.len() + 1 + entries.writes.len() + entries.unbuffered) as u64;
        // The size of the replaced write costs a search, so look it up only near the limit.
        check_limits(bytes, count, limits).or_else(|_| {
            let old = self.rows.get(&(table.id, key.clone()));
            let replaced = old.map_or(0, |old| slot_weight(key, old.as_ref()));
            check_limits(bytes - replaced, count - u64::from(old.is_some()), limits)
        })
    }

    /// An upper bound for [`Writes::memory_bytes`] after `count` more changes with `bytes` in total.
    pub fn memory_bytes_after(&self, bytes: u64, count: usize) -> u64 {
        // An undo entry holds the key again.
        let copies = 1 + u64::from(self.logs_undo());
        self.memory_bytes() + copies * (bytes + (CHANGE_BYTES * count) as u64)
    }

    /// Forgets the change of a row.
    pub fn remove(&mut self, table: &Table, key: &[u8]) {
        if let Some(written) = self.tables.get_mut(&table.id) {
            written.note(table);
        }
        let may_be_spilled = (self.runs.iter())
            .flat_map(|runs| runs.of(table.id))
            .any(|run| run.may_contain(key));
        self.set(
            (table.id, KeyBuf::from_slice(key)),
            may_be_spilled.then_some(None),
        );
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

    /// The changes of a table, or those of an index's entries, by key. A spilled buffer needs [`Writes::cursor`].
    pub fn of(&self, object: ObjectId) -> impl Iterator<Item = (&KeyBuf, &Write)> {
        debug_assert!(!self.is_spilled());
        rows_of(&self.rows, object)
    }

    /// All changes by table and key. The buffer must not have spilled.
    pub fn iter(&self) -> impl Iterator<Item = (ObjectId, &KeyBuf, &Write)> + Clone {
        debug_assert!(!self.is_spilled());
        (self.rows.iter()).filter_map(|((object, key), slot)| Some((*object, key, slot.as_ref()?)))
    }
}
