//! The database engine on top of a volume: tables, B+trees, page versions and transactions. The crate does no I/O,
//! reads no clock and starts no threads.
//!
//! # Terms
//!
//! `docs/reference/glossary.md` defines LSN, MTR, VDL, segment, extent, instance, timeline and backtrack. A number in
//! brackets, such as [6], names an invariant in `docs/design/invariants.md`.
//!
//! | Term | Meaning |
//! |---|---|
//! | driver | The caller that does the I/O and the waiting: the runtime, the simulator or a test. |
//! | step, stop | A step is one call. It stops by returning a [`Stop`], and the driver then retries it. |
//! | read point | The LSN as of which pages are read. |
//! | numbered | An MTR is numbered once it has been assigned its LSNs. It may not be durable yet. |
//! | published | A numbered MTR is published once all of its pages are in the buffer pool. |
//! | head | The latest version of a page or of a table definition. |
//! | branch | A counter that rises with each switch of timeline, so that stale state can be detected. |
//! | draft | An uncommitted private copy: of a page in an MTR, or of a table definition in a transaction. |
//! | object | A table or an index, as the owner of a tree and its extents. |
//! | run | Consecutive extents of one object. In a spill, an immutable sequence of records in key order. |
//! | rank | A row's position in its leaf, in key order. |
//! | fences | The bounds of a leaf's keys, as given by the separators in its ancestors. |
//! | sort key | Bytes that an index stores in place of a value whose stored form does not sort correctly. |
//! | SQL call | A part of an expression that the engine cannot evaluate itself, and passes to the SQL layer. |
//! | spelling | One of several texts that MySQL compares as equal, such as `'a'`, `'A'` and `'a '`. |
//! | conflict index | The in-memory record of recently changed keys, with the LSN of each change. |
//! | commit gate | A lock that commits share. A session *closes* it, to stop commits, by taking it in another mode. |
//! | owner, member | When processes share a cluster, the owner writes its log, and members connect to the owner. |
//! | sequencer | The owner's engine, which holds the lock table and applies all commits. |
//! | follower | An engine that forwards its lock requests and commits to the sequencer. |
//! | guest | The sequencer's state for one follower: its locks and read points. |
//! | feed | The stream of commits from the sequencer to its followers. |
//! | change log | An optional log of row and schema changes, separate from redo. It covers the *replicated* tables. |
//! | journal | A transaction's changes in their order, which the change log keeps while there are replication slots. |
//! | applier | A transaction that replays the change log of another cluster. |
//! | attachment | Change-log data stored outside a commit's entry: table definitions, or the rows of a bulk load. |
//! | scratch table | A hidden table in which a schema change builds a new tree before it commits. |
//! | large commit | A commit that builds its pages without holding the commit lock. |
//! | spill | To move data that outgrows memory, such as a write buffer, to a temporary file. |
//! | spilled commit | A commit too large for memory. It builds its pages in a temporary file and stores them in blobs. |
//! | frozen view | A snapshot of a transaction's write buffer, which hides its later writes from a statement. |
//! | claim | A large or spilled commit's hold on a page that it has read. No other MTR may change that page. |
//! | blob | An immutable file of pages, written outside the redo log. A *reference record* points a page at it. |
//! | link | To make the extents that a bulk load or a large commit has filled part of their object's tree. |
//! | repack | Moving leaves into a blob, where they are stored by column. Their rows do not change. |
//! | sweep | [`Engine::sweep`]: frees the extents of dropped tables, and of abandoned loads and index builds. |
//! | feature level | The version of a volume's stored format. It is raised before a newer feature is first stored. |
//!
//! # The contract
//!
//! 1. **Steps can be retried.** Every operation returns an [`Attempt`]: its result, or a [`Stop`] that says what the
//!    driver must do before it calls again with the same arguments. A stopped step has no visible effect [1].
//! 2. **A transaction's changes are one MTR** [6]. [`Engine::commit`] builds it under the commit lock: it changes page
//!    drafts, assigns LSNs and publishes the pages. The commit is durable once the VDL reaches its LSN, and the driver
//!    waits for that outside the lock. A row is locked from its first change until the commit has its LSN.
//! 3. **A snapshot is an LSN.** Read-only work reads at or below the VDL. Only read-write transactions see commits that
//!    are not durable yet. Their results are final once [`Commit::after`] or [`EngineError::depends_on_lsn`] is
//!    durable [15].
//! 4. **Pages are identical everywhere** [5]. Every change goes through `redo::apply_op`, which storage nodes also use
//!    to replay it.
//!
//! # The driver's duties
//!
//! 1. [`Stop::NeedPage`]: fetch the page as of that LSN and [`Engine::install`] it.
//! 2. [`Stop::NeedSegment`]: grow the volume. [`Stop::NeedFeatureLevel`]: try to raise its feature level, and pass the
//!    outcome to [`Engine::allow_combined_records`]. [`Stop::StoreBlobs`]: store the parts of the [`Upload`].
//!    [`Stop::NeedResults`]: compute the wanted SQL calls.
//! 3. [`Stop::WaitLsn`]: wait for the VDL. [`Stop::WaitLock`]: wait until the [`LockWaker`] wakes the transaction, or
//!    cancel the wait with [`Engine::cancel_lock_wait`]. [`Stop::WaitCommit`]: poll [`Engine::wait_for_large_commit`].
//!    [`Stop::WaitSpilledCommit`]: poll [`Engine::is_committing`]. [`Stop::Yield`]: check for an interrupt.
//! 4. Acknowledge a commit only after the VDL has reached [`Commit::lsn`]. Report an error only after the VDL has
//!    reached [`EngineError::depends_on_lsn`].
//! 5. Keep the GC horizon at or below [`Engine::oldest_read_point`]. Call [`Engine::sweep`], [`Engine::purge_tokens`]
//!    and [`Engine::purge_changes`] periodically.
//! 6. Let only one engine write a volume at a time ([`Role`]). The others follow its feed ([`Engine::follow_link`],
//!    [`Engine::follow_mtr`]). When the volume's timeline changes, drop each engine or notify it ([`Engine::rebranch`]).
//!
//! # Layers
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `sync` | locks and atomics, which the concurrency tests replace with those of the `shuttle` crate |
//! | `lock_wait` | identifiers of transactions, locks and lock waits |
//! | `draw` | requests for auto-increment values |
//! | `error` | errors, and the requests that stop a step |
//! | `naming` | the kinds of names in the catalog |
//! | `pool` | the buffer pool: page versions by read point |
//! | `locks` | the lock table and deadlock detection |
//! | `schema` | tables, indexes and constraints as definitions |
//! | `storage` | B+trees, overflow chains, extents and MTRs |
//! | `disk_cache` | pages that keep missing the pool, and excerpts of them, in a temporary file |
//! | `spill` | sorted runs in temporary files |
//! | `txn` | a transaction's snapshot, write buffer and read set; conflict detection |
//! | `engine` | shared state, the commit lock, and the writer or replica role |
//! | `instances` | the instances of one process: choosing a reader, and replacing the writer |
//! | `catalog` | creating, altering, dropping and looking up tables |
//! | `read` | point reads, cursors, locking reads and prefetching |
//! | `index` | index maintenance, index reads and online builds |
//! | `changes` | the change log |
//! | `write` | inserts, updates, deletes, foreign keys and commit |
//! | `constraint_build` | adding constraints to tables that have rows |
//! | `analyze` | table statistics |
//! | `load` | bulk load: writes compressed pages to blobs, bypassing the redo log |
//! | `ddl` | schema changes within a transaction |
//! | `forwarding` | transactions of other processes: the follower's side and the sequencer's |
//! | `member` | the protocol between a shared cluster's owner and its members |
//!
//! # Compile time
//!
//! [`Engine`] is generic over its volume, so an optimized build normally compiles each method again in every crate that
//! calls it. Large generic functions carry `#[inline(never)]`, because rustc then compiles them once and lets dependent
//! crates reuse that copy.

#![forbid(unsafe_code)]

mod analyze;
mod catalog;
mod changes;
mod constraint_build;
mod ddl;
mod disk_cache;
mod draw;
mod engine;
mod error;
mod forwarding;
mod index;
mod instances;
mod load;
mod lock_wait;
mod locks;
pub mod member;
mod naming;
mod pool;
mod read;
mod schema;
mod spill;
mod storage;
mod sync;
mod txn;
mod write;

pub use analyze::{Analysis, TableSize};
pub use catalog::intervals::Intervals;
pub use catalog::numbering::Numbering;
pub use catalog::reclaim::SweepProgress;
pub use catalog::spec::TableSpec;
pub use catalog::temporary::TemporaryLease;
pub use changes::format::{
    EntryHeader, LogEntry, LogEvent, LogJournal, LogStep, Malformed, RowImages, decode_definitions,
    decode_row_changes,
};
pub use changes::journal::{JOURNAL_LOCK, Order};
pub use changes::purge::PurgeBefore;
pub use changes::read::{LogBounds, LogReply, LogRequest};
pub use changes::slots::{CHANGES_PER_POSITION, LOG_SLOTS, LogHold, slot_schema};
pub use changes::tables::{
    Chunk, LOG_ATTACHMENTS, LOG_ENTRIES, READ_ONLY, RETENTION, STARTED, chunk_schema,
};
pub use constraint_build::ConstraintBuild;
pub use ddl::{
    AnnotationChange, EncodedRows, PostingSorter, RowScan, SchemaChange, SortedPostings,
    UncheckedWrites,
};
pub use disk_cache::{CacheFile, DiskCache};
pub use draw::{AutoValueCall, AutoValueRequest, Draw, Drawn};
pub use engine::blocking::is_blocking_commits;
pub use engine::feed::{BranchUpdate, MtrUpdate, Subscriber, Update};
pub use engine::memory_link::{Delivery, MemoryLink, Redo};
pub use engine::replica::{HandOver, Role};
pub use engine::shared_ranges::{SHARED_RANGE_WORDS, SharedWords};
pub use engine::upload::Upload;
pub use engine::{Engine, EngineConfig, Prefetch};
pub use error::{Attempt, DisplayCell, EngineError, ErrorClass, EvalFault, Stop};
pub use forwarding::admission::{Admission, FeedStart, LockClaims};
pub use forwarding::follower::OldestReadPoints;
pub use forwarding::forwarder::{CommitChannel, CommitReply, CommitRequest, Forwarder};
pub use forwarding::row_stream::RowBatch;
pub use forwarding::sequencer::{Guest, Received, Violation};
pub use forwarding::takeover::InheritedPages;
pub use forwarding::write_set::{CommitId, TableRef, WriteSet};
pub use index::build::{BuildProgress, IndexBuild};
pub use index::cursor::IndexCursor;
pub use index::intersection::RowSet;
pub use index::search::{
    EntryRange, KeySearch, SORTED_ENTRIES_MAX, SORTED_ENTRIES_PER_ROW, SearchCursor,
};
pub use index::vector::{LinkerVersion, Queued, RecordChange, VectorReader, VectorStep};
pub use instances::{InstanceSet, OldWriter, WriterFailover};
pub use load::{Load, LoadEntry, Repack};
pub use lock_wait::{LockName, LockWait, TxnId, WaitsFor};
pub use locks::forwarded::{ForwardedLocks, HeldLocks, LockChannel, LockReply, LockRequest};
pub use locks::{
    ADVISORY_PREFIX, COMMIT_GATE, LockEntry, LockMode, LockWaitPolicy, LockWaker, WRITERS_ENTRY,
    WRITERS_GATE,
};
pub use naming::{
    INTERNAL_PREFIX, INTERNAL_TEMPORARY_PREFIX, LOG_STATE, QUALIFIED_PREFIX, TABLE_NAME_BYTES_MAX,
    TEMPORARY_PREFIX, TRANSACTION_COUNTER, check_new_name, temporary_owner,
};
pub use pool::excerpts::{Excerpt, ExcerptSource};
pub use pool::{CacheStats, PageReads};
pub use read::cursor::{Block, Cursor, RangeSpec};
pub use read::leaf_walk::{LeafInRange, LeafWalk};
pub use read::range_locking::{RangeLocker, SearchedRange};
pub use read::row_walk::RowWalk;
pub use schema::constraints::{Check, CheckSpec, Reference, ReferenceSpec, can_refer};
pub use schema::counter::{CounterState, DraftCounter};
pub use schema::declarations::Declaration;
pub use schema::definition::{
    Annotations, CheckDef, DefaultDef, Definition, IndexDef, IndexKind, IndexPart, IndexState,
    ReferenceAction, ReferenceDef, Subject, Timing,
};
pub use schema::enforcement::{
    DELETE_SETS, FOREIGN_KEYS_DISABLED, HAS_TRIGGERS, MATCH_FULL, NEEDS_SESSION, NOT_VALID,
    PARTITION_BY, PARTITION_CHANGES, PARTITION_OF, TRIGGER_NOTE, UNCHECKED_DOMAIN, VARYING,
};
pub use schema::evolve::{Alter, NewConstraint};
pub use schema::exclusion::{ClaimPart, ClaimedRange};
pub use schema::generated::{Generated, Generation};
pub use schema::index::{INDEX_NAME_BYTES_MAX, Index, IndexOn, IndexSource, IndexSpec};
pub use schema::inverted::pack_keys;
pub use schema::spelling::{TextEquality, install_padding_rule};
pub use schema::statistics::{ColumnStatistics, Statistics};
pub use schema::table::Table;
pub use schema::table_list::TableList;
pub use spill::run_merge::{MERGED_RUNS_MAX, RunMerge, SortedRun};
pub use spill::store::{MemorySpillStore, SpillBlock, SpillFile, SpillStore};
pub use storage::btree::separator;
pub use storage::extents::Run;
pub use storage::overflow::{OverflowReader, VALUE_BYTES_MAX};
pub use storage::parts::LoadPart;
pub use storage::row::RowView;
pub use txn::conflicts::{MovedRows, RowPlace};
pub use txn::deferred::TriggeredAction;
pub use txn::lock_scopes::LockMark;
pub use txn::savepoint::Savepoint;
pub use txn::suspended::SuspendedStatement;
pub use txn::{Commit, Frozen, Isolation, Mode, OwnChange, Snapshot, Txn};
pub use write::actions::Atomic;
pub use write::batch::NewRows;
pub use write::for_update::LockingCursor;
pub use write::queued_rows::QueuedRows;
pub use write::row_writers::RowWriter;
pub use write::tokens::{Purged, TOKEN_BYTES_MAX};
pub use write::triggered::ActionStep;
