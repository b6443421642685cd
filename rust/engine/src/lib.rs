//! The database engine over a volume: tables, B+trees, versions, transactions. No I/O, no clock, no threads.
//!
//! # The contract
//!
//! 1. **Steps can be started again.** Every operation answers [`Attempt`]: its result, or a [`Stop`] that says what the
//!    shell must do before it calls again with the same arguments. A stopped step has changed nothing that others can
//!    see [1].
//! 2. **A transaction's changes are one MTR** [6], made at [`Engine::commit`] under one short lock: apply to drafts of
//!    pages, number, publish. The commit is durable once the VDL has reached its LSN; the shell waits for that, outside.
//!    Rows are locked when they are changed, and given free when the commit is numbered.
//! 3. **A snapshot is an LSN.** Read-only work reads at the VDL or below; what is not durable is seen by read-write
//!    transactions only, and their answers rest on [`Commit::after`], or on [`EngineError::rests_on`] [15].
//! 4. **Pages are the same everywhere** [5]: every change goes through `redo::apply_op`, which is also how storage
//!    nodes replay it.
//!
//! # What the shell owes
//!
//! 1. [`Stop::NeedPage`]: fetch the page as of that LSN and [`Engine::install`] it.
//! 2. [`Stop::NeedSegment`]: grow the volume. [`Stop::NeedFeatureLevel`]: try to raise its feature level, and tell
//!    [`Engine::allow_combined_records`].
//! 3. [`Stop::WaitLsn`]: wait for the VDL. [`Stop::WaitLock`]: wait for its [`LockWaker`] to hear of the transaction, or
//!    end the wait with [`Engine::leave_lock`]. [`Stop::WaitCommit`]: poll [`Engine::wait_for_large_commit`].
//! 4. Tell a caller of a commit only after the VDL has reached [`Commit::lsn`], and of an error only after it has
//!    reached [`EngineError::rests_on`].
//! 5. Keep what [`Engine::oldest_read_point`] needs; call [`Engine::sweep`], [`Engine::purge_tokens`] and
//!    [`Engine::purge_changes`] in the background.
//! 6. One engine writes a volume at a time ([`Role`]); others follow it ([`Engine::apply`]). An engine is dropped, or
//!    told ([`Engine::rejoin`], [`Engine::become_replica`]), when the volume's History changes.
//!
//! # Layers
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `sync` | locks and atomics, which shuttle replaces |
//! | `lock_wait` | identifiers of transactions, locks and lock waits |
//! | `error` | errors, and the requests that stop a step |
//! | `naming` | the kinds of names in the catalog |
//! | `pool` | the buffer pool: page versions by read point |
//! | `locks` | the lock table and deadlock detection |
//! | `schema` | tables, indexes and constraints as definitions |
//! | `storage` | B+trees, overflow chains, extents and MTRs |
//! | `txn` | a transaction's snapshot, write buffer and read set; conflict detection |
//! | `engine` | shared state, the commit lock, and the writer or replica role |
//! | `failover` | replacing the writer by another instance of its process |
//! | `catalog` | creating, altering, dropping and looking up tables |
//! | `read` | point reads, cursors, locking reads and prefetching |
//! | `index` | index maintenance, index reads and online builds |
//! | `changes` | the change log |
//! | `write` | inserts, updates, deletes, foreign keys and commit |
//! | `constraint_build` | adding constraints to tables that have rows |
//! | `analyze` | table statistics |
//! | `load` | bulk load of sealed pages, bypassing the log |
//! | `ddl` | schema changes within a transaction |
//! | `remote` | transactions of other processes: the follower's side and the sequencer's |

mod analyze;
mod catalog;
mod changes;
mod constraint_build;
mod ddl;
mod engine;
mod error;
mod failover;
mod index;
mod load;
mod lock_wait;
mod locks;
mod naming;
mod pool;
mod read;
mod remote;
mod schema;
mod storage;
mod sync;
mod txn;
mod write;

pub use analyze::{Analysis, TableSize};
pub use catalog::reclaim::Swept;
pub use catalog::sequence::SHORT_RANGE_ROWS_MAX;
pub use catalog::spec::TableSpec;
pub use catalog::temporary::TemporaryLease;
pub use changes::format::{
    EntryHeader, LogEntry, LogEvent, Malformed, RowImages, decode_definitions, decode_row_changes,
};
pub use changes::purge::PurgeBefore;
pub use changes::read::{LogBounds, LogReply, LogRequest};
pub use changes::tables::{
    Chunk, LOG_ATTACHMENTS, LOG_ENTRIES, READ_ONLY, RETENTION, STARTED, chunk_schema,
};
pub use constraint_build::RuleBuild;
pub use ddl::{EncodedRows, RowScan, SchemaChange};
pub use engine::counters::{CounterState, Range as NumberRange, UnusedNumbers};
pub use engine::feed::{BranchUpdate, MtrUpdate, Subscriber, Update};
pub use engine::replica::{HandOver, Role};
pub use engine::{Engine, EngineConfig, Prefetch};
pub use error::{Attempt, EngineError, ErrorClass, ShownCell, Stop};
pub use failover::{InstanceSet, OldWriter, Succession};
pub use index::build::{BuildProgress, IndexBuild};
pub use index::cursor::IndexCursor;
pub use index::intersection::RowSet;
pub use load::{Load, LoadEntry, LoadPart, Repack};
pub use lock_wait::{LockName, LockWait, TxnId, WaitsFor};
pub use locks::remote::{
    DirectRequest, HeldLocks, LockChannel, LockReply, LockRequest, RemoteLocks,
};
pub use locks::{COMMIT_GATE, LockEntry, LockMode, LockWaiting, LockWaker, WRITERS_GATE};
pub use naming::{
    INTERNAL_PREFIX, INTERNAL_TEMPORARY_PREFIX, LOG_STATE, QUALIFIED_PREFIX, TABLE_NAME_BYTES_MAX,
    TEMPORARY_PREFIX, check_new_name, temporary_owner,
};
pub use pool::{CacheStats, PageReads};
pub use read::cursor::{Block, Cursor, RangeSpec};
pub use read::leaf_walk::{LeafPlace, LeafWalk};
pub use remote::admission::{Admission, FeedStart, LockClaims};
pub use remote::follower::OldestPoints;
pub use remote::forwarder::{CommitChannel, CommitReply, CommitRequest, Forwarder};
pub use remote::publisher::Publisher;
pub use remote::sequencer::{Guest, Received, Violation};
pub use remote::write_set::{CommitId, TableRef, WriteSet};
pub use schema::constraints::{Check, CheckSpec, Reference, ReferenceSpec, can_refer};
pub use schema::declarations::Declaration;
pub use schema::definition::{
    Annotations, CheckDef, DefaultDef, Definition, IndexDef, IndexPart, IndexState,
    ReferenceAction, ReferenceDef, Subject, Timing,
};
pub use schema::enforcement::{DELETE_SETS, FOREIGN_KEYS_DISABLED, MATCH_FULL, NOT_VALID, VARYING};
pub use schema::evolve::{Alter, NewRule};
pub use schema::generated::{Generated, Generation};
pub use schema::index::{INDEX_NAME_BYTES_MAX, Index, IndexOn, IndexSource, IndexSpec};
pub use schema::statistics::{ColumnStatistics, Statistics};
pub use schema::table::Table;
pub use schema::table_list::TableList;
pub use storage::extents::Run;
pub use storage::overflow::{OverflowReader, VALUE_BYTES_MAX};
pub use storage::row::RowView;
pub use txn::savepoint::Savepoint;
pub use txn::{Commit, Isolation, Mode, OwnChange, Snapshot, Txn};
pub use write::actions::Atomic;
pub use write::batch::NewRows;
pub use write::for_update::LockingCursor;
pub use write::tokens::{Purged, TOKEN_BYTES_MAX};
