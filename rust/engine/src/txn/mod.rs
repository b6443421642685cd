//! The state of a transaction: its snapshot, its buffered writes and its read set.

mod attached;
pub(crate) mod changed_keys;
pub(crate) mod conflicts;
pub(crate) mod deferred;
pub(crate) mod drafts;
mod frozen;
pub(crate) mod inserted_keys;
pub(crate) mod journal;
pub(crate) mod last_lookup;
pub(crate) mod lock_scopes;
mod lookup;
pub(crate) mod prepared;
pub(crate) mod read_set;
mod runs;
pub(crate) mod savepoint;
mod spill;
pub(crate) mod suspended;
mod undo;
pub(crate) mod unreconciled;
mod unsorted;
mod writes;

use std::any::Any;
use std::borrow::Cow;
use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;

use aurora_page::{BufferReuseGuard, KeyBuf, Lsn, ObjectId, PageId};
use aurora_scan::expr::CallResults;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::error::EngineError;
use crate::lock_wait::TxnId;
use crate::locks::{StepAt, TxnLockSet};
use crate::pool::Pins;
use crate::pool::read_points::ReadPoint;
use crate::schema::table::Table;
use crate::storage::calls::CallSource;
use crate::storage::overflow::Chains;
use crate::sync::Mutex;
use crate::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use crate::txn::deferred::Deferred;
use crate::txn::drafts::Draft;
use crate::txn::last_lookup::LastLookup;
use crate::txn::prepared::Prepared;
use crate::txn::read_set::Reads;

pub use frozen::Frozen;
pub(crate) use lookup::TableChanges;
pub(crate) use runs::WriteCursor;
pub use writes::OwnChange;
pub(crate) use writes::{
    EntryWrites, Row, Write, Writes, WrittenTable, check_limits, value_weight, weight,
};

/// A transaction's access mode and read point.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mode {
    /// Reads at the VDL, or at the LSN given [15].
    ReadOnly {
        /// The read point; the VDL if `None`.
        at: Option<Lsn>,
    },
    /// Reads the latest published state and may write, at [`Isolation::Snapshot`].
    ReadWrite,
}

/// The isolation level. Every level sees only whole commits, because a commit is one MTR [6] and each read uses one
/// LSN. Rows are locked when they are written.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum Isolation {
    /// Each statement reads the latest state.
    ReadCommitted,
    /// All statements read one snapshot. Of two transactions that change a row, the first to commit wins.
    #[default]
    Snapshot,
    /// Snapshot isolation, plus a check at commit that nothing that was read has changed.
    Serializable,
}

/// A committed transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Commit {
    /// The LSN of the commit's last record. The commit is durable once the VDL reaches it. If the transaction changed
    /// nothing, this is the LSN of the newest change that it read.
    pub lsn: Lsn,
    /// Its time in microseconds, later than that of every commit before it.
    pub time_us: i64,
    /// The LSN of the newest change that the transaction read. Its results are final once this is durable.
    pub after: Lsn,
}

/// A handle that keeps one of a transaction's snapshots readable.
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
    /// The fixed snapshot for plain reads under InnoDB-style REPEATABLE READ (`write::repeatable`).
    pub(crate) repeatable_point: Option<Arc<ReadPoint>>,
    /// Until it has one: the point of its last [`Engine::read_plain`](crate::Engine::read_plain).
    pub(crate) last_plain_read: Option<Arc<ReadPoint>>,
    /// Whether it began during a hold. A session that has closed the commit gate may be waiting for it.
    pub(crate) skips_commit_gate: bool,
    /// The names of the tables whose locks another transaction holds on its behalf.
    pub(crate) borrowed: Vec<String>,
    pub(crate) isolation: Isolation,
    pub(crate) writable: bool,
    pub(crate) writes: Writes,
    pub(crate) last_lookup: Mutex<LastLookup>,
    pub(crate) chains: Chains,
    pub(crate) pins: Pins,
    /// Set while the commit fetches the pages that it needs, after a cache miss or when it expects one.
    pub(crate) commit_fetch: Option<Box<CommitFetch>>,
    /// Set once a commit attempt has needed the result of a SQL call.
    pub(crate) calls: Option<Box<CommitCalls>>,
    /// The index and foreign key lookups whose pages the commit must fetch. Recorded by a commit attempt that applied
    /// the rows and then had a cache miss.
    pub(crate) probes: Mutex<Probes>,
    /// Whether a commit attempt had a cache miss while reading a row's before image for the change log. If so, the
    /// rows' overflow pages are fetched too.
    pub(crate) has_before_image_miss: AtomicBool,
    /// Set by a large batch write, so that freed page buffers are kept for reuse until the transaction ends.
    pub(crate) spares: Option<BufferReuseGuard>,
    pub(crate) locks: TxnLockSet,
    /// Set by [`Txn::end_reads`].
    pub(crate) has_ended_reads: bool,
    /// The engine's count of timeline switches when the transaction began.
    pub(crate) branch: u64,
    /// The read set, at SERIALIZABLE.
    pub(crate) reads: Option<Arc<Reads>>,
    /// In the sequencer: set if a follower ran the transaction.
    pub(crate) forwarded: Option<Box<Forwarded>>,
    /// Set if the transaction replays another cluster's change log.
    pub(crate) applied: Option<Box<Applied>>,
    /// The commit's progress in writing new and rewritten tables to the change log. Type-erased, because
    /// `changes::spool` is a higher layer.
    pub(crate) spools: Option<Box<dyn Any + Send + Sync>>,
    /// The same for a large journal (`changes::journal`).
    pub(crate) journal_spool: Option<Box<dyn Any + Send + Sync>>,
    /// The long values that an interrupted write has read for the journal (`write::journal`).
    pub(crate) long_values: Option<Box<dyn Any + Send + Sync>>,
    /// The built pages of a large commit, kept between retries while it waits for storage.
    pub(crate) prepared: Option<Box<Prepared>>,
    /// The progress of a spilled commit. Type-erased, because `write::spilled` is a higher layer.
    pub(crate) spilled_commit: Option<Box<dyn Any + Send + Sync>>,
    /// Whether a commit attempt has found that its pages or its redo do not fit in memory or in one MTR.
    pub(crate) has_oversized_commit: bool,
    /// The number of times that the commit has started to log new pages in advance (`storage::staging`).
    pub(crate) stagings: u8,
    /// The number of commit attempts that were allowed to change leaves in place.
    pub(crate) attempts_in_place: u8,
    pub(crate) deferred: Deferred,
    pub(crate) stale_entries: Mutex<Option<Box<StaleEntries>>>,
    /// The primary key changes that the transaction has made.
    pub(crate) rekeyed: Vec<conflicts::KeyMove>,
    /// The transaction number, which SQL shows as `xmin`. The commit stores it for each row that it writes in a table
    /// that tracks the last writer of its rows (`write::row_writers`).
    pub(crate) number: Option<i64>,
    /// Whether the last commit attempt stopped because no transaction number had been assigned yet.
    pub(crate) lacks_number: AtomicBool,
    /// Whether to mark each table definition that the transaction changes as needing version 10 of the stored format
    /// (`ddl::level_10`). The mark tells a replica in another region to raise its own feature level.
    pub(crate) needs_level_10: bool,
    /// The highest later level that the transaction needs, which is marked in the same way.
    pub(crate) later_level: Option<u8>,
    attached: attached::Attached,
    /// The tables read without locks. A schema change may advance the snapshot only if none of them has changed.
    pub(crate) tables_read: Mutex<SmallVec<[ObjectId; 4]>>,
    last_table_read: AtomicU64,
    draft_count: u64,
    /// Whether nothing has been read yet, so that the snapshot may still advance.
    unread: AtomicBool,
    closed: bool,
}

impl Txn {
    pub(crate) fn new(
        point: Arc<ReadPoint>,
        isolation: Isolation,
        writable: bool,
        pins: Pins,
        locks: TxnLockSet,
        branch: u64,
    ) -> Txn {
        Txn {
            point,
            repeatable_point: None,
            last_plain_read: None,
            skips_commit_gate: false,
            borrowed: Vec::new(),
            isolation,
            writable,
            writes: Writes::default(),
            last_lookup: Mutex::default(),
            chains: Chains::default(),
            pins,
            commit_fetch: None,
            calls: None,
            probes: Mutex::default(),
            has_before_image_miss: AtomicBool::new(false),
            spares: None,
            branch,
            locks,
            has_ended_reads: false,
            reads: None,
            forwarded: None,
            applied: None,
            spools: None,
            journal_spool: None,
            long_values: None,
            prepared: None,
            spilled_commit: None,
            has_oversized_commit: false,
            stagings: 0,
            attempts_in_place: 0,
            number: None,
            lacks_number: AtomicBool::new(false),
            deferred: Deferred::default(),
            stale_entries: Mutex::default(),
            rekeyed: Vec::new(),
            needs_level_10: false,
            later_level: None,
            attached: Vec::new(),
            tables_read: Mutex::default(),
            last_table_read: AtomicU64::new(0),
            draft_count: 0,
            unread: AtomicBool::new(true),
            closed: false,
        }
    }

    /// The transaction id, as lock errors show it.
    pub fn id(&self) -> TxnId {
        self.locks.txn()
    }

    /// Sets the transaction number, which SQL shows as the `xmin` of the rows that it writes. If none is set, the
    /// commit allocates one when needed.
    pub fn set_number(&mut self, number: i64) {
        self.number = Some(number);
    }

    /// The isolation level.
    pub fn isolation(&self) -> Isolation {
        self.isolation
    }

    /// Returns a handle that keeps the current snapshot readable after the transaction has advanced to a later one.
    pub fn hold_snapshot(&self) -> Snapshot {
        Snapshot(self.point.clone())
    }

    /// Switches to an earlier snapshot, and returns the current one. The caller must pass that to [`Txn::advance_to`]
    /// before the transaction locks or writes a row.
    pub fn return_to(&mut self, earlier: &Snapshot) -> Snapshot {
        Snapshot(std::mem::replace(&mut self.point, earlier.0.clone()))
    }

    /// Switches to a held snapshot, unless the current one is later.
    pub fn advance_to(&mut self, later: &Snapshot) {
        if later.at() > self.snapshot() {
            self.point = later.0.clone();
        }
    }

    /// Makes the point of its last [`Engine::read_plain`](crate::Engine::read_plain) the snapshot of all later plain
    /// reads. Returns false if there was no such read.
    pub fn keep_plain_read(&mut self) -> bool {
        let point = self.last_plain_read.take();
        if point.is_none() || self.repeatable_point.is_some() {
            return false;
        }
        self.repeatable_point = point;
        self.writes.unreconciled = Some(unreconciled::Unreconciled::default());
        self.writes.unreconcile_all();
        true
    }

    /// Lets this transaction write to these tables without taking their table locks. Another transaction must hold
    /// those locks until this one ends.
    pub fn borrow_tables(&mut self, names: impl Iterator<Item = String>) {
        self.borrowed.extend(names);
    }

    /// Whether nothing has been read yet, so that the snapshot may still advance.
    pub(crate) fn is_unread(&self) -> bool {
        self.unread.load(Ordering::Relaxed)
    }

    /// Whether a lookup may read an excerpt of a missing leaf. A step that has pinned pages is being retried, and only
    /// whole pages stay cached for its next attempt.
    #[inline]
    pub(crate) fn reads_excerpts(&self) -> bool {
        self.pins.count() == 0
    }

    /// Records the first read, after which acquiring a lock no longer advances the snapshot (except at READ COMMITTED).
    #[inline]
    pub(crate) fn freeze_snapshot(&self) {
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

    /// The transaction's buffered change of a row.
    pub fn change_of(&self, table: &Table, key: &[u8]) -> Result<OwnChange, EngineError> {
        Ok(OwnChange(self.writes.get(table, key)?.map(Cow::into_owned)))
    }

    /// A counter that increases with each write or schema change of the transaction, and each rollback of one.
    pub fn edits(&self) -> u64 {
        self.writes.edits
    }

    /// Whether the next locked row is read at the newest state and not at a snapshot.
    pub(crate) fn reads_newest(&self) -> bool {
        self.isolation == Isolation::ReadCommitted || self.is_unread()
    }

    /// Returns the LSN after which a bulk load conflicts with this transaction's writes to the loaded table.
    pub(crate) fn loads_since(&self) -> Lsn {
        let first_write = self.writes.since.unwrap_or(self.snapshot());
        match self.isolation {
            Isolation::ReadCommitted => first_write,
            // Take the minimum, because a schema change may have advanced the snapshot past the first write.
            Isolation::Snapshot | Isolation::Serializable => first_write.min(self.snapshot()),
        }
    }

    /// Returns the LSN that the commit's constraint checks treat as the snapshot. At READ COMMITTED this is `latest`,
    /// the newest commit, so a duplicate that was committed concurrently is a duplicate key error, not a write
    /// conflict.
    pub(crate) fn seen_at_commit(&self, latest: Lsn) -> Lsn {
        match self.isolation {
            Isolation::ReadCommitted => latest,
            Isolation::Snapshot | Isolation::Serializable => self.snapshot(),
        }
    }

    /// Where the edits of the commit get the results of SQL calls.
    #[inline]
    pub(crate) fn call_source(&self) -> CallSource {
        (self.calls.as_ref()).map_or(CallSource::None, |it| {
            CallSource::Results(it.results.clone())
        })
    }

    /// Whether the commit builds its pages in a temporary file, a batch at a time (`write::spilled`).
    #[inline]
    pub fn commits_in_batches(&self) -> bool {
        self.has_oversized_commit || self.is_spilled()
    }

    /// The LSN of the transaction's snapshot.
    pub fn snapshot(&self) -> Lsn {
        self.point.at
    }

    /// Whether it may write.
    pub fn is_writable(&self) -> bool {
        self.writable
    }

    /// The number of changed rows and index entries.
    pub fn changes(&self) -> usize {
        self.writes.len()
    }

    /// Whether committing with this idempotency token would write nothing.
    pub fn commits_nothing(&self, token: Option<&str>) -> bool {
        !self.writable
            || (self.writes.is_empty()
                && self.writes.journal.count == 0
                && token.is_none()
                && !self.writes.drafts.iter().any(Draft::is_changed))
    }

    /// Discards what attempts to commit on a sequencer have left. The next one takes those pages and attachments for
    /// abandoned, and may delete them.
    pub(crate) fn forget_commit_attempts(&mut self) {
        (self.commit_fetch, self.calls, self.spools) = (None, None, None);
        (self.prepared, self.spilled_commit, self.journal_spool) = (None, None, None);
        self.has_oversized_commit = false;
        self.pins.release();
        self.locks.step_at = StepAt::Anywhere;
    }

    /// The size of the write buffer, in memory and in temporary files.
    pub fn bytes(&self) -> u64 {
        self.writes.total_bytes()
    }

    /// The size of the part of the write buffer that is in memory.
    #[inline]
    pub fn memory_bytes(&self) -> u64 {
        self.writes.memory_bytes()
    }

    /// Whether some of the transaction's changes are in a temporary file.
    #[inline]
    pub fn is_spilled(&self) -> bool {
        self.writes.is_spilled()
    }

    /// The LSN of the newest change that the transaction has read. Its results are final once this is durable.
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
        self.attached.clear();
        self.reads = None;
        (self.repeatable_point, self.last_plain_read) = (None, None);
        self.spares = None;
        (self.spools, self.journal_spool, self.long_values) = (None, None, None);
        self.calls = None;
        self.prepared = None;
        self.spilled_commit = None;
        self.pins.release();
        self.locks.release();
    }
}

/// The keys that a commit changes in indexes or looks up for foreign keys, each with its tree.
pub(crate) type Probes = Vec<(Arc<Table>, KeyBuf)>;

/// How far the latest index search has skipped over stale entries: those that no longer match their rows, because the
/// transaction has changed or deleted the rows.
pub(crate) struct StaleEntries {
    /// The index and the lower bound, with the snapshot and the [`Txn::edits`] for which the result holds.
    pub search: (ObjectId, Bound<KeyBuf>, Lsn, u64),
    /// All entries from the lower bound up to this index key are stale.
    pub last: KeyBuf,
}

/// The pages that a commit fetches before it takes the commit lock again.
#[derive(Default)]
pub(crate) struct CommitFetch {
    pub(crate) missing: Vec<PageId>,
    /// The length of the prefix of `missing` that has arrived.
    pub(crate) arrived: usize,
    /// The length of the prefix of `missing` that has been requested from the driver.
    pub(crate) requested: usize,
    /// Whether any page has been found missing. Until then, the commit may need no further memory.
    pub(crate) has_missed: bool,
}

impl CommitFetch {
    pub(crate) fn after_miss() -> CommitFetch {
        CommitFetch {
            has_missed: true,
            ..CommitFetch::default()
        }
    }
}

/// The results of the SQL calls in a commit's indexes, and the progress of the pass that finds them (`write::calls`).
pub(crate) struct CommitCalls {
    pub results: CallResults,
    /// The rows that may still lack results. `None` until they are listed.
    pub rows: Option<VecDeque<(Arc<Table>, KeyBuf)>>,
    /// The inverted indexes whose entries the commit takes from the transaction's posting lists.
    pub listed: Vec<ObjectId>,
}

/// The state that a transaction commits, in addition to rows and definitions, when it replays another cluster's change
/// log.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(crate) struct Applied {
    /// The source's commit tokens.
    pub tokens: Vec<String>,
    /// The values of auto-increment counters by table name, encoded as in `LogEvent::Numbers`. A later one overrides an
    /// earlier one.
    pub auto_values: Vec<(String, i64)>,
}

/// The data, apart from the writes, that the sequencer validates and stores for a follower's transaction.
pub(crate) struct Forwarded {
    /// The follower has validated the transaction against every commit up to here.
    pub validated: Lsn,
    /// The tables that a serializable transaction has read.
    pub read_tables: Vec<ObjectId>,
    /// The sorted hashes of the keys that the transaction wrote and, at SERIALIZABLE, read.
    pub keys: Vec<u64>,
    pub ranges: Vec<(ObjectId, Option<KeyBuf>, Option<KeyBuf>)>,
    /// The commit's unique id. It is stored with the commit time, so that after a failover the next sequencer can tell
    /// whether the commit happened [17].
    pub identity: String,
    pub writer: String,
}
