//! The state of a transaction: its snapshot, its buffered writes and its read set.

pub(crate) mod changed_keys;
pub(crate) mod conflicts;
pub(crate) mod deferred;
pub(crate) mod drafts;
pub(crate) mod prepared;
pub(crate) mod read_set;
pub(crate) mod savepoint;
mod shareable;
mod writes;

use std::any::Any;
use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, ObjectId, PageId, SpareKeeper};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::error::EngineError;
use crate::lock_wait::TxnId;
use crate::locks::Held;
use crate::pool::Pins;
use crate::pool::read_points::ReadPoint;
use crate::schema::table::Table;
use crate::storage::overflow::Chains;
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use crate::txn::deferred::Deferred;
use crate::txn::drafts::Draft;
use crate::txn::prepared::Prepared;
use crate::txn::read_set::Reads;

pub use writes::OwnChange;
pub(crate) use writes::{
    EntryWrites, Row, SharedRows, Write, Writes, Written, check_limits, value_weight,
};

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
    /// Set for that by an attempt that missed a page of a row's image for the change log.
    pub(crate) has_missed_image: AtomicBool,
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
    /// Set while its large commit waits between two steps.
    pub(crate) prepared: Option<Box<Prepared>>,
    /// How often its commit has begun to stage pages.
    pub(crate) stagings: u8,
    pub(crate) deferred: Deferred,
    /// See [`Txn::require_level_10`].
    pub(crate) needs_level_10: bool,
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
            has_missed_image: AtomicBool::new(false),
            spares: None,
            branch,
            locks,
            reads: None,
            forwarded: None,
            applied: None,
            spools: None,
            prepared: None,
            stagings: 0,
            deferred: Deferred::default(),
            needs_level_10: false,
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

    /// Lets a sequencer in this process commit the write buffer as it is, without a copy and a second check of each row.
    pub fn share_writes(&mut self) {
        self.writes.share();
    }

    /// Shares its write buffer, which is then not freed before the result is dropped.
    pub fn keep_writes(&mut self) -> Box<dyn Send> {
        self.share_writes();
        Box::new(self.writes.shared())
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
        self.prepared = None;
        self.pins.release();
        self.locks.release();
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
    /// The sorted hashes of the keys that it wrote, and at SERIALIZABLE of those that it read.
    pub keys: Vec<u64>,
    pub ranges: Vec<(ObjectId, Option<KeyBuf>, Option<KeyBuf>)>,
    /// The token under which the commit's time is stored [17].
    pub identity: String,
    pub writer: String,
    /// The auto-increment values of its rows, by table.
    pub numbers: Vec<(ObjectId, i64)>,
}
