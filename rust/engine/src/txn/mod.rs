//! The state of a transaction: its snapshot, its buffered writes and its read set.

pub(crate) mod conflicts;
pub(crate) mod deferred;
pub(crate) mod drafts;
pub(crate) mod read_set;
pub(crate) mod savepoint;

use std::any::Any;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, ObjectId, PageId, SpareKeeper, Value};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::error::EngineError;
use crate::lock_wait::TxnId;
use crate::locks::Held;
use crate::pool::Pins;
use crate::pool::read_points::ReadPoint;
use crate::schema::index::Index;
use crate::schema::table::Table;
use crate::storage::overflow::{Chains, Spill};
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use crate::txn::deferred::Deferred;
use crate::txn::drafts::Draft;
use crate::txn::read_set::Reads;
use crate::txn::savepoint::Mark;

/// What a transaction may do, and what it reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mode {
    /// Reads at the VDL, or at the LSN given [15].
    ReadOnly {
        /// The read point; the VDL if `None`.
        at: Option<Lsn>,
    },
    /// Reads the newest numbered state, and writes, at [`Isolation::Snapshot`].
    ReadWrite,
}

/// What a transaction is kept apart from. Every level reads only what is committed and never half of it: a commit is one
/// MTR [6], and whatever is read at one time is read at one LSN. Rows are locked when they are written.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum Isolation {
    /// Each operation reads the newest state.
    ReadCommitted,
    /// All operations read one state; of two that change a row, the first to commit wins.
    #[default]
    Snapshot,
    /// As a snapshot, and at the commit nothing that was read may have been changed by others.
    Serializable,
}

/// A committed transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Commit {
    /// The LSN of its last record. It is durable once the VDL has reached this. For a transaction that changed
    /// nothing, the newest change that it read.
    pub lsn: Lsn,
    /// Its time in microseconds, later than that of every commit before it.
    pub time_us: i64,
    /// What it read: the answer rests on everything up to here being durable.
    pub after: Lsn,
}

/// A change of one row, not yet committed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Write {
    /// The whole row.
    Put {
        row: Row,
        /// The transaction knows that there is no such row at its snapshot.
        new: bool,
    },
    /// Columns of a row that is there at the snapshot.
    Update {
        changes: Vec<(u16, Value)>,
        spill: Spill,
    },
    /// No row.
    Delete,
}

/// A transaction's change of one row, or the lack of one. Two differ if the row was changed in between.
pub struct OwnChange(Option<Write>);

impl PartialEq for OwnChange {
    fn eq(&self, other: &OwnChange) -> bool {
        match (&self.0, &other.0) {
            // A NaN differs from itself, but its text does not.
            (Some(one), Some(other)) => one == other || format!("{one:?}") == format!("{other:?}"),
            (one, other) => one.is_none() && other.is_none(),
        }
    }
}

/// A row in the write buffer.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Row {
    /// As it goes into its leaf.
    Inline(Vec<u8>),
    /// Values that go to overflow pages at the commit are still among the others.
    Spilled { values: Vec<Value>, spill: Spill },
}

/// The changes of index entries that follow from one change of a row.
#[derive(Default)]
pub(crate) struct EntryWrites {
    pub writes: Vec<(Arc<Table>, KeyBuf, Write)>,
    /// The number of further entries that the commit will remove.
    pub unbuffered: usize,
}

/// A table that a transaction changes.
#[derive(Clone)]
pub(crate) struct Written {
    /// As it was defined at the first change.
    table: Arc<Table>,
    /// Trees of the indexes in which the entries of all changes are: an index that came or went between two changes is
    /// not among them.
    followed: Vec<ObjectId>,
}

impl Written {
    fn new(table: &Arc<Table>) -> Written {
        Written {
            table: table.clone(),
            followed: table.indexes.iter().map(|index| index.tree.id).collect(),
        }
    }

    /// A change follows this definition.
    fn note(&mut self, table: &Table) {
        let has = |id: &ObjectId| table.indexes.iter().any(|index| index.tree.id == *id);
        self.followed.retain(has);
    }
}

/// The changes of a transaction by table and key.
#[derive(Default)]
pub(crate) struct Writes {
    rows: BTreeMap<(ObjectId, KeyBuf), Write>,
    tables: FxHashMap<ObjectId, Written>,
    bytes: u64,
    /// The index entries that the commit will remove and that `rows` lacks. They count towards the limit on changes.
    pub unbuffered: usize,
    /// Savepoints, the newest last.
    pub marks: Vec<Mark>,
    /// Savepoints that were ever made.
    pub savepoints: u64,
    /// Bytes of what the savepoints keep.
    pub saved: u64,
    /// The newest state when the first change was made.
    pub since: Option<Lsn>,
    /// Tables that are locked for schema changes.
    pub drafts: Vec<Draft>,
    /// The names of the scratch tables that it has reserved. A rollback to a savepoint keeps them.
    pub scratch: Vec<String>,
    /// The rows that have changed since the last read of a kept snapshot. `None` without such a snapshot.
    pub unreconciled: Option<BTreeSet<(ObjectId, KeyBuf)>>,
    /// Grows with every change.
    edits: u64,
}

/// A state that a transaction has read. It stays readable while this exists.
pub struct Snapshot(pub(crate) Arc<ReadPoint>);

impl Snapshot {
    /// Its LSN.
    pub fn at(&self) -> Lsn {
        self.0.at
    }
}

/// A transaction. Dropping it rolls it back. It may be sent to another thread, and read from several.
pub struct Txn {
    pub(crate) point: Arc<ReadPoint>,
    /// The snapshot of its repeatable reads.
    pub(crate) kept: Option<Arc<ReadPoint>>,
    /// The names of the tables whose locks another transaction holds on its behalf.
    pub(crate) borrowed: Vec<String>,
    pub(crate) isolation: Isolation,
    pub(crate) writable: bool,
    pub(crate) writes: Writes,
    pub(crate) chains: Chains,
    pub(crate) pins: Pins,
    /// There while its commit was stopped for a page, and looks for all that it needs before it is tried again.
    pub(crate) gathering: Option<Box<Gathering>>,
    /// Left for that by an attempt that missed a page after it had changed the rows.
    pub(crate) probes: Mutex<Probes>,
    /// Set by a batch write.
    pub(crate) spares: Option<SpareKeeper>,
    pub(crate) locks: Held,
    /// The branch of the volume that it was begun on.
    pub(crate) branch: u64,
    /// What it has read, if that is to be checked at the commit.
    pub(crate) reads: Option<Arc<Reads>>,
    /// In the sequencer: set if a follower ran the transaction.
    pub(crate) forwarded: Option<Box<Forwarded>>,
    /// Set for an applier's transaction.
    pub(crate) applied: Option<Box<Applied>>,
    /// How far its commit has logged the tables that it has built. The type belongs to a higher layer.
    pub(crate) spools: Option<Box<dyn Any + Send + Sync>>,
    pub(crate) deferred: Deferred,
    /// The tables that it has read without locks. A schema change can move the snapshot while these are unchanged.
    pub(crate) tables_read: Mutex<SmallVec<[ObjectId; 4]>>,
    last_table_read: AtomicU64,
    draft_count: u64,
    /// Nothing was read through the read point, so that it may still move.
    unread: AtomicBool,
    closed: bool,
}

impl Txn {
    pub(crate) fn new(
        point: Arc<ReadPoint>,
        isolation: Isolation,
        writable: bool,
        pins: Pins,
        locks: Held,
        branch: u64,
    ) -> Txn {
        Txn {
            point,
            kept: None,
            borrowed: Vec::new(),
            isolation,
            writable,
            writes: Writes::default(),
            chains: Chains::default(),
            pins,
            gathering: None,
            probes: Mutex::default(),
            spares: None,
            branch,
            locks,
            reads: None,
            forwarded: None,
            applied: None,
            spools: None,
            deferred: Deferred::default(),
            tables_read: Mutex::default(),
            last_table_read: AtomicU64::new(0),
            draft_count: 0,
            unread: AtomicBool::new(true),
            closed: false,
        }
    }

    /// Its number in messages about locks.
    pub fn id(&self) -> TxnId {
        self.locks.txn()
    }

    /// What it is kept apart from.
    pub fn isolation(&self) -> Isolation {
        self.isolation
    }

    /// Its present snapshot, to compare a later one with.
    pub fn hold_snapshot(&self) -> Snapshot {
        Snapshot(self.point.clone())
    }

    /// Reads an earlier snapshot again, and returns the one that it leaves. The caller must pass that one to
    /// [`Txn::advance_to`] before the transaction locks or writes a row.
    pub fn return_to(&mut self, earlier: &Snapshot) -> Snapshot {
        Snapshot(std::mem::replace(&mut self.point, earlier.0.clone()))
    }

    /// Reads a snapshot that it has held, unless it reads a later one already.
    pub fn advance_to(&mut self, later: &Snapshot) {
        if later.at() > self.snapshot() {
            self.point = later.0.clone();
        }
    }

    /// Lets it write to tables that another transaction has locked for it, and keeps locked until this one has ended.
    pub fn borrow_tables(&mut self, names: impl Iterator<Item = String>) {
        self.borrowed.extend(names);
    }

    /// Whether its read point may still move, because nobody has seen anything through it.
    pub(crate) fn is_unread(&self) -> bool {
        self.unread.load(Ordering::Relaxed)
    }

    /// Something is read: the read point stays where it is.
    #[inline]
    pub(crate) fn fix(&self) {
        if self.is_unread() {
            self.unread.store(false, Ordering::Relaxed);
        }
    }

    #[inline]
    pub(crate) fn note_read(&self, tree: &Table) {
        let id = tree.index_of.unwrap_or(tree.id);
        if self.writable && self.last_table_read.load(Ordering::Relaxed) != id.0 {
            self.last_table_read.store(id.0, Ordering::Relaxed);
            let mut tables = self.tables_read.lock();
            if !tables.contains(&id) {
                tables.push(id);
            }
        }
    }

    /// What it has done to a row so far.
    pub fn change_of(&self, table: &Table, key: &[u8]) -> OwnChange {
        OwnChange(self.writes.get(table, key).cloned())
    }

    /// A number that grows with every change that it makes.
    pub fn edits(&self) -> u64 {
        self.writes.edits
    }

    /// Whether the next locked row is read at the newest state and not at a snapshot.
    pub(crate) fn reads_newest(&self) -> bool {
        self.isolation == Isolation::ReadCommitted || self.is_unread()
    }

    /// A load after this LSN conflicts with its writes.
    pub(crate) fn loads_since(&self) -> Lsn {
        let first_write = self.writes.since.unwrap_or(self.snapshot());
        match self.isolation {
            Isolation::ReadCommitted => first_write,
            // A schema change may have moved the snapshot.
            Isolation::Snapshot | Isolation::Serializable => first_write.min(self.snapshot()),
        }
    }

    /// What it reads.
    pub fn snapshot(&self) -> Lsn {
        self.point.at
    }

    /// Whether it may write.
    pub fn is_writable(&self) -> bool {
        self.writable
    }

    /// Rows that it has changed, and entries of indexes that follow from them.
    pub fn changes(&self) -> usize {
        self.writes.len()
    }

    /// Whether its commit with this token would write nothing.
    pub fn commits_nothing(&self, token: Option<&str>) -> bool {
        !self.writable
            || (self.writes.is_empty()
                && token.is_none()
                && !self.writes.drafts.iter().any(Draft::is_changed))
    }

    /// Bytes of its write buffer.
    pub fn bytes(&self) -> u64 {
        self.writes.bytes
    }

    /// The newest change that it has read: an answer made from it rests on this being durable.
    pub fn newest_read(&self) -> Lsn {
        self.point.newest()
    }

    pub(crate) fn check_open(&self, operation: &'static str) -> Result<(), EngineError> {
        if self.closed {
            Err(EngineError::TransactionClosed { operation })
        } else {
            Ok(())
        }
    }

    pub(crate) fn check_writable(&self, operation: &'static str) -> Result<(), EngineError> {
        self.check_open(operation)?;
        if self.writable {
            Ok(())
        } else {
            Err(EngineError::ReadOnlyTransaction { operation })
        }
    }

    pub(crate) fn close(&mut self) {
        self.closed = true;
        self.writes = Writes::default();
        self.deferred = Deferred::default();
        self.chains = Chains::default();
        self.reads = None;
        self.kept = None;
        self.spares = None;
        self.spools = None;
        self.pins.release();
        self.locks.release();
    }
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
    let outside = match value {
        Value::Text(text) | Value::Json(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        _ => 0,
    };
    size_of::<Value>() + outside
}

impl Write {
    /// Whether the row's entry in an index has to be looked at. That also finds a value that an unfinished index cannot take.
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

/// Bytes of a change beside key and content.
const CHANGE_BYTES: usize = 64;

fn weight(key: &KeyBuf, write: &Write) -> u64 {
    (CHANGE_BYTES + key.len() + write.weight()) as u64
}

/// Bytes of a change that a savepoint keeps, or of knowing that there was none.
pub(crate) fn weight_of(key: &KeyBuf, write: Option<&Write>) -> u64 {
    (CHANGE_BYTES + key.len() + write.map_or(0, Write::weight)) as u64
}

/// Refuses a transaction of more bytes or more changes than `limits` allow.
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
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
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

    /// Puts a change in the place of the one that was there. Over a limit it changes nothing and fails.
    pub fn put(
        &mut self,
        table: &Arc<Table>,
        key: KeyBuf,
        write: Write,
        limits: (u64, u64),
    ) -> Result<(), EngineError> {
        let (place, count) = ((table.id, key), self.len() as u64);
        let entry = self.rows.entry((table.id, KeyBuf::from_slice(&place.1)));
        let replaced = match &entry {
            Entry::Occupied(old) => Some(weight(&place.1, old.get())),
            Entry::Vacant(_) => None,
        };
        let bytes = self.bytes - replaced.unwrap_or(0) + weight(&place.1, &write);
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
        if let Some(places) = self
            .unreconciled
            .as_mut()
            .filter(|_| table.index_of.is_none())
        {
            places.insert(place.clone());
        }
        if let Some(mark) = self.marks.last_mut() {
            let bytes = weight_of(&place.1, before.as_ref());
            if mark.keep(&place, before) {
                self.saved += bytes;
            }
        }
        Ok(())
    }

    /// Puts whole rows, no two of them with one key. There is room for them.
    pub fn put_rows(
        &mut self,
        table: &Arc<Table>,
        rows: impl Iterator<Item = (KeyBuf, Write)>,
    ) -> Result<(), EngineError> {
        if !self.rows.is_empty() || !self.marks.is_empty() || self.unreconciled.is_some() {
            let mut rows = rows;
            return rows
                .try_for_each(|(key, write)| self.put(table, key, write, (u64::MAX, u64::MAX)));
        }
        self.edits += 1;
        let bytes = &mut self.bytes;
        // A tree that is made at once is not searched for each row.
        self.rows = rows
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

    /// Whether a change and the changes of entries that follow from it are within the limits, all of them counted as new.
    pub fn check_room(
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
        // What it replaces matters only near the limit, and costs a search.
        check_limits(bytes, count, limits).or_else(|_| {
            let replaced = self.get(table, key).map_or(0, |old| weight(key, old));
            check_limits(bytes - replaced, count, limits)
        })
    }

    /// Whether so many more changes of so many bytes are within the limits, whatever keys they have.
    pub fn room_for(&self, bytes: u64, count: usize, (bytes_max, count_max): (u64, u64)) -> bool {
        let all = bytes + (CHANGE_BYTES * count) as u64;
        // A savepoint keeps at the most the key of what was not there, or what was.
        let kept = if self.marks.is_empty() { 0 } else { all };
        self.bytes + self.saved + all + kept <= bytes_max
            && (self.len() + count) as u64 <= count_max
    }

    /// Puts back what a change was before another one took its place.
    pub fn put_back(&mut self, table: &Table, key: KeyBuf, before: Option<Write>) {
        self.remove(table, &key);
        if let Some(write) = before {
            self.bytes += weight(&key, &write);
            self.rows.insert((table.id, key), write);
        }
    }

    /// Forgets a change.
    pub fn remove(&mut self, table: &Table, key: &[u8]) {
        let place = (table.id, KeyBuf::from_slice(key));
        if let Some(written) = self.tables.get_mut(&table.id) {
            written.note(table);
        }
        if let Some(write) = self.rows.remove(&place) {
            self.edits += 1;
            self.bytes -= weight(&place.1, &write);
            if let Some(mark) = self.marks.last_mut() {
                let bytes = weight_of(&place.1, Some(&write));
                if mark.keep(&place, Some(write)) {
                    self.saved += bytes;
                }
            }
        }
    }

    /// Puts back what a savepoint has kept.
    pub fn restore(&mut self, replaced: FxHashMap<(ObjectId, KeyBuf), Option<Write>>) {
        if let Some(places) = &mut self.unreconciled {
            places.extend(replaced.keys().cloned());
        }
        for (place, before) in replaced {
            self.saved -= weight_of(&place.1, before.as_ref());
            self.bytes += before.as_ref().map_or(0, |write| weight(&place.1, write));
            let now = match before {
                Some(write) => self.rows.insert(place.clone(), write),
                None => self.rows.remove(&place),
            };
            self.bytes -= now.map_or(0, |write| weight(&place.1, &write));
        }
    }

    /// The tables that are changed.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.tables.values().map(|written| &written.table)
    }

    /// The table of a change.
    pub fn table(&self, object: ObjectId) -> Option<&Arc<Table>> {
        self.tables.get(&object).map(|written| &written.table)
    }

    /// Whether changes of the table have left no entries in the tree of one of its indexes.
    pub fn lack_entries(&self, table: ObjectId, tree: ObjectId) -> bool {
        let written = self.tables.get(&table);
        written.is_some_and(|written| !written.followed.contains(&tree))
    }

    /// The changes of a table, or those of an index's entries, by key.
    pub fn of(&self, object: ObjectId) -> impl Iterator<Item = (&KeyBuf, &Write)> {
        let first = |object| (object, KeyBuf::new());
        let all = first(object)..first(ObjectId(object.0 + 1));
        self.rows.range(all).map(|((_, key), write)| (key, write))
    }

    /// All changes by table and key.
    pub fn iter(&self) -> impl Iterator<Item = (ObjectId, &KeyBuf, &Write)> + Clone {
        self.rows
            .iter()
            .map(|((object, key), write)| (*object, key, write))
    }

    /// The changes of a table from `low` (included) to `high` (left out), ascending: those that `limit` rows can meet which are read from one
    /// end, the last one if `reverse`.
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
            // Each of these is a row; of the others that is not known yet.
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

/// The keys that a commit changes in indexes or looks up for foreign keys, each with its tree.
pub(crate) type Probes = Vec<(Arc<Table>, KeyBuf)>;

/// Heads that a commit waits for before it takes its lock again.
#[derive(Default)]
pub(crate) struct Gathering {
    pub(crate) missing: Vec<PageId>,
    /// So many of them have come.
    pub(crate) come: usize,
    /// So many of them the shell was told of.
    pub(crate) told: usize,
}

/// What an applier commits beside rows and definitions.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(crate) struct Applied {
    /// The source's commit tokens.
    pub tokens: Vec<String>,
    /// The marks of auto-increment counters, by table name. A later one overrides an earlier one.
    pub numbers: Vec<(String, i64)>,
}

/// What the sequencer validates and stores for a follower's transaction, beside its writes.
pub(crate) struct Forwarded {
    /// The follower has validated the transaction against every commit up to here.
    pub validated: Lsn,
    /// The hashes of the keys that it wrote, and at SERIALIZABLE of those that it read.
    pub keys: Vec<u64>,
    pub ranges: Vec<(ObjectId, Option<KeyBuf>, Option<KeyBuf>)>,
    /// The token under which the commit's time is stored [17].
    pub identity: String,
    pub writer: String,
    /// The auto-increment values of its rows, by table.
    pub numbers: Vec<(ObjectId, i64)>,
}
