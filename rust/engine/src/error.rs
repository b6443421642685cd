//! What stops an operation: something to fetch or to wait for, or an error.
//!
//! Every operation of the engine is a step that can be retried [1]. It returns `Ok`, or a [`Stop`] that says what the
//! driver must do before it calls again with the same arguments. A stopped step has changed nothing that a reader or
//! another writer could see.

use std::fmt::Display;

use aurora_page::wire::{self, StaticText};
use aurora_page::{
    EvolveError, KeyError, Lsn, ObjectId, PageError, PageId, SchemaError, ValueError,
};
use aurora_proto::Refused;
use aurora_redo::RedoError;
use aurora_scan::expr::{CallResults, EvalError};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::draw::AutoValueCall;
use crate::lock_wait::{LockWait, TxnId, WaitsFor, describe_lock_target};

/// One value of a key or a row.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DisplayCell {
    /// The name of its column, or the text of an index's expression.
    pub column: String,
    /// The value without quotes; `None` for null. Bytes are hexadecimal.
    pub text: Option<String>,
}

impl DisplayCell {
    /// Formats values as `(1, a)`.
    pub fn list(cells: &[DisplayCell]) -> String {
        let texts = Vec::from_iter(
            cells
                .iter()
                .map(|cell| cell.text.as_deref().unwrap_or("null")),
        );
        format!("({})", texts.join(", "))
    }
}

/// The result of a step.
pub type Attempt<T> = Result<T, Stop>;

/// Why a step did not complete. The engine never blocks: the driver services the request and retries the step.
#[derive(Clone, PartialEq, Debug)]
pub enum Stop {
    /// Fetch the page as of this LSN, `install` it, call again.
    NeedPage {
        /// The page.
        page: PageId,
        /// The read point: the page's newest version at or below it is wanted. Never above the VDL.
        at: Lsn,
    },
    /// No extent is free: add a segment to the volume, call again.
    NeedSegment,
    /// A commit wants to combine several changes of a leaf into one redo record, which needs a newer format. Try to
    /// raise the volume's feature level, pass the outcome to `allow_combined_records`, and call again.
    NeedFeatureLevel,
    /// In a follower: send the request to the sequencer, pass on its answer, call again.
    NeedAutoValues(Box<AutoValueCall>),
    /// An index needs the results of SQL calls, which may run a user's function for long [24]. Compute them with
    /// [`CallResults::compute_next`], on a thread that no other client needs, and call again.
    NeedResults(CallResults),
    /// Wait until the VDL has reached this LSN, call again.
    WaitLsn(Lsn),
    /// A large commit blocks this step. Call again once `Engine::wait_for_large_commit` returns `None`.
    WaitCommit,
    /// The spilled commit with this id blocks this step. Call again once `Engine::is_committing` returns false.
    WaitSpilledCommit(u64),
    /// The spilled commit with this id has built its pages. Raise the volume's feature level, store the parts of
    /// `Engine::upload_of`, call again.
    StoreBlobs(u64),
    /// A long operation has done a part of its work. Call again, unless the caller wants to cancel it.
    Yield,
    /// Another transaction holds the lock: wait to be woken, call again. The transaction stays queued until then, or
    /// until `Engine::cancel_lock_wait`.
    WaitLock(LockWait),
    /// The step failed. An unchanged retry fails again.
    ///
    /// Nearly every function returns an [`Attempt`]. Without the box, each would pass 144 bytes to its caller.
    Failed(Box<EngineError>),
}

const _: () = assert!(size_of::<Stop>() <= 32);

impl Stop {
    /// Its error, if the step has failed.
    pub fn error(&self) -> Option<&EngineError> {
        match self {
            Stop::Failed(error) => Some(error),
            _ => None,
        }
    }

    /// Whether the volume takes no further records until earlier ones are durable.
    pub fn is_back_pressure(&self) -> bool {
        matches!(
            self.error(),
            Some(EngineError::Volume(Refused::BackPressure { .. }))
        )
    }
}

/// What the caller does next about an error.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ErrorClass {
    /// Retry the transaction: it conflicted with concurrent activity.
    Retry,
    /// Change the call: its arguments or the order of calls are wrong.
    Caller,
    /// The volume cannot take writes.
    Volume,
    /// Stored data is corrupt: restore it.
    Corrupt,
}

/// The engine's errors, grouped by what the caller does next ([`EngineError::class`]).
#[derive(Clone, PartialEq, Debug, Error, Serialize, Deserialize)]
pub enum EngineError {
    // The errors of `ErrorClass::Retry`.
    /// Another transaction committed a change of the same row first.
    #[error(
        "write conflict in table {table:?}: key {key} was modified{} at LSN {by}, after this transaction's snapshot at LSN {snapshot}; retry the transaction",
        writer.as_ref().map_or(String::new(), |writer| format!(" by {writer}"))
    )]
    WriteConflict {
        /// The table.
        table: String,
        /// The row's key.
        key: String,
        /// This transaction's snapshot.
        snapshot: Lsn,
        /// The LSN of the conflicting change, or of the latest change to its page.
        by: Lsn,
        /// The instance that made the other change, if the cluster is shared and that is known.
        writer: Option<String>,
    },
    /// The snapshot is on a timeline that a backtrack has abandoned, or the volume is switching timelines.
    #[error(
        "the snapshot at LSN {at} is no longer valid, because the writer or the timeline has changed; start a new transaction or view"
    )]
    Branched {
        /// The snapshot.
        at: Lsn,
    },
    /// Another transaction committed a change of what a serializable transaction has read.
    #[error(
        "serialization failure in table {table:?}: {what} was read at LSN {snapshot} and modified at LSN {by}; retry the transaction"
    )]
    SerializationFailure {
        /// The table.
        table: String,
        /// The key, or the range of keys.
        what: String,
        /// This transaction's snapshot.
        snapshot: Lsn,
        /// The LSN of the conflicting change.
        by: Lsn,
    },
    /// This transaction's lock request closed a wait-for cycle.
    #[error("deadlock: {}", cycle.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Deadlock {
        /// Who waits for whom; the first is the transaction that gets the error.
        cycle: Vec<WaitsFor>,
    },
    /// Another transaction has locked the row, and the caller does not wait.
    #[error("{} is locked by {holder}", describe_lock_target(table, key))]
    LockNotAvailable {
        /// The table.
        table: String,
        /// The row's key.
        key: String,
        /// Who holds it.
        holder: TxnId,
    },
    /// The lock was not granted within the timeout.
    #[error(
        "lock timeout after {waited_ms} ms: {} is locked by {holder}",
        describe_lock_target(table, key)
    )]
    LockTimeout {
        /// The table.
        table: String,
        /// The row's key.
        key: String,
        /// Who holds it.
        holder: TxnId,
        /// How long it was waited for.
        waited_ms: u64,
    },
    /// The snapshot is older than the changes that conflict detection retains.
    #[error(
        "snapshot too old: conflicts can be checked back to LSN {floor}, but the snapshot is at LSN {snapshot}; retry the transaction"
    )]
    SnapshotTooOld {
        /// This transaction's snapshot.
        snapshot: Lsn,
        /// The oldest snapshot that can still be checked.
        floor: Lsn,
    },
    /// The table was changed while it was being loaded, in a way that the load cannot be merged with.
    #[error("concurrent writes to table {table:?} conflict with the load; retry the load")]
    LoadConflict {
        /// The table.
        table: String,
    },
    /// The instance is not the writer now. The transaction can continue on the new writer.
    #[error("this instance {what}{}; retry the transaction", writer.as_ref().map_or(String::new(), |writer| format!(" to {writer}")))]
    WriterMoved {
        /// What became of the instance.
        #[serde(with = "wire::static_text")]
        what: StaticText,
        /// The new writer, once it is known.
        writer: Option<String>,
    },
    /// The process that owns a shared cluster cannot be reached.
    #[error("the cluster's owner, {owner}, {fault}")]
    OwnerUnavailable {
        /// The process.
        owner: String,
        /// What is wrong with it, and the remedy.
        fault: String,
    },

    /// The table's definition has changed since the caller looked it up.
    #[error(
        "the definition of table {table:?} from LSN {since} was changed at LSN {by}; look the table up again"
    )]
    SchemaChanged {
        /// The table.
        table: String,
        /// The LSN from which the caller's definition was valid.
        since: Lsn,
        /// The LSN from which the newer definition is valid.
        by: Lsn,
    },

    // The errors of `ErrorClass::Caller`.
    /// A write was attempted on a replica.
    #[error("cannot start a read-write transaction on a replica: the writer is {writer}")]
    ReadOnlyInstance {
        /// The writer's name.
        writer: String,
    },
    /// A write to a cluster that only replication may change.
    #[error("the cluster is read-only: {reason}")]
    ReadOnlyCluster {
        /// Why, and what to do instead.
        reason: String,
    },
    /// A row with this key, or with these values in a unique index, already exists.
    #[error("duplicate key {key} in table {table:?}{}", in_index(index))]
    DuplicateKey {
        /// The table.
        table: String,
        /// The unique index; `None` for the primary key.
        index: Option<String>,
        /// The row's key.
        key: String,
        /// The key's values, by column.
        parts: Box<[DisplayCell]>,
        /// The LSN at which the row was seen. The error is final once the VDL reaches it [15].
        seen: Lsn,
    },
    /// Two rows conflict under an exclusion constraint.
    #[error("values {} conflict with {} under exclusion constraint {constraint:?} of table {table:?}", DisplayCell::list(&rows[0]), DisplayCell::list(&rows[1]))]
    ExclusionViolation {
        /// The table.
        table: String,
        /// The constraint.
        constraint: String,
        /// The values of the new row, and those of the existing one.
        rows: Box<[Vec<DisplayCell>; 2]>,
        /// The LSN at which the existing row was seen.
        seen: Lsn,
    },
    /// There is no such table at this read point.
    #[error("table {table:?} does not exist at LSN {at}")]
    UnknownTable {
        /// Its name.
        table: String,
        /// The read point.
        at: Lsn,
    },
    /// The table has been dropped.
    #[error("table {table:?} was dropped at LSN {dropped}")]
    TableDropped {
        /// Its name.
        table: String,
        /// The commit that dropped it.
        dropped: Lsn,
    },
    /// A table of this name already exists.
    #[error("table {table:?} already exists")]
    TableExists {
        /// Its name.
        table: String,
    },
    /// A table of this name already exists with a different schema.
    #[error("table {table:?} already exists with a different schema: {difference}")]
    TableDiffers {
        /// Its name.
        table: String,
        /// The first thing that differs.
        difference: String,
    },
    /// An invalid table name.
    #[error("invalid table name {got:?}: expected {expected}")]
    TableName {
        /// What a name must be.
        #[serde(with = "wire::static_text")]
        expected: StaticText,
        /// The name.
        got: String,
    },
    /// An invalid schema.
    #[error("table {table:?}: {source}")]
    Schema {
        /// Its name.
        table: String,
        /// What is wrong.
        source: SchemaError,
    },
    /// A schema whose rows are too wide for a page.
    #[error(
        "rows of table {table:?} are too wide: two rows of these {columns} columns do not fit in a page of {page_bytes} bytes; use fewer columns, or a cluster with a larger page_bytes (at most 65536)"
    )]
    SchemaTooWide {
        /// Its name.
        table: String,
        /// Bytes of a page.
        page_bytes: usize,
        /// Columns of the schema.
        columns: usize,
    },
    /// An invalid change of a table's definition.
    #[error("table {table:?}: {source}")]
    Alter {
        /// The table.
        table: String,
        /// The cause.
        source: EvolveError,
    },
    /// A column cannot be dropped or widened, because something else depends on it.
    #[error("cannot change column {column:?} of table {table:?}: it is used by {by}")]
    ColumnInUse {
        /// The table.
        table: String,
        /// The column.
        column: String,
        /// What uses it.
        by: String,
    },
    /// The defaults of added columns are too large in total to be stored in every existing row.
    #[error(
        "table {table:?}: the text, bytes and JSON defaults of added columns are too large: expected at most {limit} bytes in total, got {got}"
    )]
    InitialsTooLarge {
        /// The table.
        table: String,
        /// The limit on the defaults' total size, in bytes.
        limit: usize,
        /// The defaults' total size in bytes.
        got: usize,
    },
    /// A value is invalid for its column.
    #[error("table {table:?}: {source}")]
    Value {
        /// The table.
        table: String,
        /// The cause.
        source: ValueError,
    },
    /// An invalid key.
    #[error("table {table:?}: {source}")]
    Key {
        /// The table.
        table: String,
        /// The cause.
        source: KeyError,
    },
    /// A row's values cannot be encoded as an index key.
    #[error("table {table:?}, index {index:?}: {source}")]
    IndexKey {
        /// The table.
        table: String,
        /// The index.
        index: String,
        /// The cause.
        source: Box<KeyError>,
    },
    /// An index expression cannot be evaluated for a row.
    #[error("table {table:?}, index {index:?}: cannot evaluate {expected} for key {key}: {got}")]
    IndexExpr {
        /// The table.
        table: String,
        /// The index.
        index: String,
        /// The row's key.
        key: String,
        /// The expression.
        expected: Box<str>,
        /// Why the evaluation failed.
        got: Box<str>,
        /// The kind of that failure.
        fault: EvalFault,
    },
    /// A SQL call in a check, an index or a generated column has failed for a row.
    #[error("table {table:?}: cannot compute {member:?}: {message}")]
    SqlCall {
        /// The table.
        table: String,
        /// The name of the check, the index or the column.
        member: String,
        /// The SQLSTATE.
        state: String,
        /// Why it has failed.
        message: String,
    },
    /// There is no such index at this read point, or it does not have every row yet.
    #[error("index {index:?} of table {table:?} {got} at LSN {at}")]
    UnknownIndex {
        /// The table.
        table: String,
        /// Its name.
        index: String,
        /// The read point.
        at: Lsn,
        /// Why the index cannot be used, as a phrase for the message, such as "does not exist".
        #[serde(with = "wire::static_text")]
        got: StaticText,
    },
    /// An index of this name already exists.
    #[error("index {index:?} already exists on table {table:?}")]
    IndexExists {
        /// The table.
        table: String,
        /// Its name.
        index: String,
    },
    /// An invalid index specification.
    #[error("invalid index {index:?} on table {table:?}: expected {expected}, got {got}")]
    IndexSpec {
        /// The table.
        table: String,
        /// Its name.
        index: String,
        /// What it must be.
        expected: String,
        /// What was asked for.
        got: String,
    },
    /// A row that makes a check false.
    #[error(
        "key {key} in table {table:?} violates check {constraint:?}: expected {expected}, got {got}"
    )]
    CheckViolation {
        /// The table.
        table: String,
        /// The check.
        constraint: String,
        /// The row's key.
        key: String,
        /// The condition.
        expected: Box<str>,
        /// The values that make the condition false, or the reason why it could not be evaluated.
        got: Box<str>,
        /// Set if the condition could not be evaluated.
        fault: Option<EvalFault>,
        /// The whole row.
        row: Box<[DisplayCell]>,
    },
    /// A row references a parent that does not exist.
    #[error(
        "table {table:?} violates foreign key {constraint:?}: key {key} does not exist in table {parent:?}"
    )]
    ParentMissing {
        /// The table.
        table: String,
        /// The foreign key.
        constraint: String,
        /// The parent.
        parent: String,
        /// The key that the parent should have.
        key: String,
        /// The key's values, labelled with the child table's column names.
        parts: Box<[DisplayCell]>,
    },
    /// A parent row cannot be deleted or have its key changed, because child rows still reference it.
    #[error(
        "cannot {verb} key {key} {} table {parent:?}: table {table:?} still references it (foreign key {constraint:?})",
        if *is_update { "in" } else { "from" },
        verb = if *is_update { "update" } else { "delete" }
    )]
    ParentReferenced {
        /// True for an update of the key, false for a delete.
        is_update: bool,
        /// The table with the foreign key.
        table: String,
        /// The foreign key.
        constraint: String,
        /// The parent.
        parent: String,
        /// The parent's key.
        key: String,
        /// The key's values, labelled with the child table's column names.
        parts: Box<[DisplayCell]>,
    },
    /// A table cannot be dropped while another table references it, nor renamed while it is at either end of a foreign
    /// key.
    #[error("a foreign key links table {table:?} and table {by:?}; drop the foreign key first")]
    TableReferenced {
        /// The table.
        table: String,
        /// The table at the other end of the foreign key.
        by: String,
    },
    /// An invalid constraint specification.
    #[error("invalid constraint {constraint:?} on table {table:?}: {fault}")]
    ConstraintSpec {
        /// What is wrong with it.
        fault: Box<str>,
        /// The table.
        table: String,
        /// Its name.
        constraint: String,
        /// What it must be.
        expected: Box<str>,
        /// What was asked for.
        got: Box<str>,
    },
    /// A row violates a constraint that is being added, or one row of a batch violates an existing constraint.
    #[error("row with key {key}: {source}")]
    RowViolation {
        /// The row's key.
        key: String,
        /// The violation.
        source: Box<EngineError>,
    },
    /// The constraint does not exist.
    #[error("constraint {constraint:?} does not exist on table {table:?}")]
    UnknownConstraint {
        /// The table.
        table: String,
        /// Its name.
        constraint: String,
    },
    /// An auto-increment column has run out of values.
    #[error(
        "table {table:?}, column {column:?}: auto-increment overflow after {last}; use a wider integer type"
    )]
    AutoIncrementEnd {
        /// The table.
        table: String,
        /// The column.
        column: String,
        /// The largest value of the column's type.
        last: i64,
    },
    /// A single-row lookup used a non-unique index.
    #[error(
        "index {index:?} of table {table:?} is not unique, so it cannot look up a single row; use a range"
    )]
    IndexNotUnique {
        /// The table.
        table: String,
        /// The index.
        index: String,
    },
    /// A change names a column that does not exist.
    #[error("table {table:?} has no column at position {got} (column count: {columns})")]
    UnknownColumn {
        /// The table.
        table: String,
        /// The table's number of columns.
        columns: usize,
        /// The requested position.
        got: u16,
    },
    /// An update of a key column.
    #[error(
        "cannot update primary key column {column:?} of table {table:?}; delete the row and insert a new one"
    )]
    KeyColumn {
        /// The table.
        table: String,
        /// The column.
        column: String,
    },
    /// A value exceeds the size limit.
    #[error(
        "table {table:?}, column {column:?}: value too large: expected at most {limit} bytes, got {got}"
    )]
    ValueTooLarge {
        /// The table.
        table: String,
        /// The column.
        column: String,
        /// The size limit of a value, in bytes.
        limit: u64,
        /// The value's size in bytes.
        got: u64,
    },
    /// A row does not fit in a page, even with its long values in overflow pages.
    #[error(
        "table {table:?}, key {key}: row too large: expected at most {limit} bytes, not counting overflow values, got {got}"
    )]
    RowTooLarge {
        /// The table.
        table: String,
        /// The row's key.
        key: String,
        /// The size limit of a row, in bytes.
        limit: usize,
        /// The row's size in bytes.
        got: usize,
    },
    /// More changes than one transaction may make.
    #[error(
        "transaction too large: expected at most {limit} {what}, got {got}; use smaller transactions, or bulk load"
    )]
    TransactionTooLarge {
        /// The unit of the limit, such as `bytes`, `changes` or [`EngineError::FREE_MEMORY`].
        #[serde(with = "wire::static_text")]
        what: StaticText,
        /// The limit.
        limit: u64,
        /// The size that the transaction would have reached.
        got: u64,
    },
    /// A temporary file of a large transaction could not be created, written or read.
    #[error("cannot keep the transaction's changes on disk: {fault}")]
    TemporaryFile {
        /// The cause, with its remedy.
        fault: String,
        /// Whether the disk is full.
        is_full: bool,
    },
    /// A write through a read-only transaction.
    #[error("{operation} is not allowed in a read-only transaction")]
    ReadOnlyTransaction {
        /// What was attempted.
        #[serde(with = "wire::static_text")]
        operation: StaticText,
    },
    /// The transaction has been committed.
    #[error("the transaction is closed, so {operation} is not allowed")]
    TransactionClosed {
        /// What was attempted.
        #[serde(with = "wire::static_text")]
        operation: StaticText,
    },
    /// The savepoint was never created, or a release or rollback has removed it.
    #[error("savepoint {name} does not exist in this transaction")]
    UnknownSavepoint {
        /// Its name.
        name: String,
    },
    /// A commit token is empty or too long.
    #[error("invalid commit token: expected 1 to {limit} bytes, got {got}")]
    Token {
        /// The size limit of a token, in bytes.
        limit: usize,
        /// The token's size in bytes.
        got: usize,
    },
    /// An earlier commit has used the token, so this transaction is a repeat and must not commit.
    #[error(
        "commit token {token:?} was already used by a transaction that committed at time {time_us} us"
    )]
    TokenUsed {
        /// The token.
        token: String,
        /// When the first transaction committed.
        time_us: i64,
        /// The LSN at which the token was seen. The error is final once the VDL reaches it [15].
        seen: Lsn,
    },
    /// Bulk load into a table that has rows.
    #[error("cannot load into table {table:?}: it is not empty")]
    TableNotEmpty {
        /// The table.
        table: String,
    },
    /// One row of a bulk load or of a batch write was rejected.
    #[error("row {row}: {source}")]
    LoadRow {
        /// The row, counted from 0.
        row: u64,
        /// What is wrong with it.
        source: Box<EngineError>,
    },
    /// A row of a bulk load whose key is taken.
    #[error("row {row}: duplicate key {key} in table {table:?} ({})", other_row(*other))]
    LoadDuplicate {
        /// The table.
        table: String,
        /// The key.
        key: String,
        /// The row, counted from 0.
        row: u64,
        /// The index of the other loaded row with this key. `None` if the duplicate is an existing row of the table.
        other: Option<u64>,
    },
    /// Rows of a bulk load out of order.
    #[error(
        "rows loaded into table {table:?} are not in ascending key order: key {got} follows key {last}"
    )]
    LoadOrder {
        /// The table.
        table: String,
        /// The previous row's key.
        last: String,
        /// The out-of-order key.
        got: String,
    },
    /// Two consecutive rows of a bulk load have the same key. A caller that knows the row numbers converts this to
    /// [`EngineError::LoadDuplicate`].
    #[error("duplicate key {key} in the rows loaded into table {table:?}")]
    LoadRepeat {
        /// The table.
        table: String,
        /// The key.
        key: String,
    },
    /// The steps of a bulk load were called out of order.
    #[error("load of table {table:?}: step out of order: expected {expected}, got {got}")]
    LoadStep {
        /// The table.
        table: String,
        /// The expected step.
        #[serde(with = "wire::static_text")]
        expected: StaticText,
        /// What was called.
        #[serde(with = "wire::static_text")]
        got: StaticText,
    },

    // The errors of `ErrorClass::Volume`.
    /// The volume rejected the MTR.
    #[error("the volume rejected the write: {0}")]
    Volume(Refused),

    // The errors of `ErrorClass::Corrupt`.
    /// A table's stored definition is corrupt, or comes from a newer release.
    #[error(
        "the stored definition of table {table:?} is unreadable at byte {offset}: expected {expected}, got {got}"
    )]
    Definition {
        /// The table.
        table: String,
        /// The byte offset of the fault.
        offset: usize,
        /// The content expected.
        expected: String,
        /// The content found.
        got: String,
    },
    /// A page is inconsistent with the page that points to it.
    #[error("page {page} is corrupt at LSN {at}: {fault}")]
    Corrupt {
        /// The page.
        page: PageId,
        /// The read point.
        at: Lsn,
        /// What is wrong with it.
        fault: String,
    },
    // Variants that serde skips must come last: they count toward variant indexes when serializing, but not when
    // deserializing.
    /// A page is corrupt.
    #[error("corrupt page: {0}")]
    #[serde(skip)]
    Page(#[from] PageError),
    /// A redo record cannot be applied to its page.
    #[error("corrupt page or redo record: {0}")]
    #[serde(skip)]
    Redo(#[from] RedoError),
    /// A write has reached a table with triggers, and its caller cannot fire them.
    #[error("this write cannot fire the triggers of table {table:?}; make it in SQL")]
    NeedsTriggers {
        /// The table.
        table: String,
    },
}

/// Why the engine could not evaluate the expression of a check or an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EvalFault {
    /// A value does not fit its type.
    OutOfRange,
    /// A divisor is zero.
    DivisionByZero,
}

impl EvalFault {
    pub(crate) fn of(error: &EvalError) -> EvalFault {
        match error {
            EvalError::DivisionByZero => EvalFault::DivisionByZero,
            _ => EvalFault::OutOfRange,
        }
    }
}

impl EngineError {
    /// The `what` of a [`EngineError::TransactionTooLarge`] whose pages do not fit in the memory that is free.
    pub const FREE_MEMORY: &str = "bytes of memory";

    /// What the caller does next.
    pub fn class(&self) -> ErrorClass {
        use EngineError::*;
        match self {
            WriteConflict { .. }
            | Branched { .. }
            | SerializationFailure { .. }
            | Deadlock { .. }
            | LockNotAvailable { .. }
            | LockTimeout { .. }
            | SnapshotTooOld { .. }
            | LoadConflict { .. }
            | SchemaChanged { .. }
            | WriterMoved { .. }
            | OwnerUnavailable { .. }
            | Volume(Refused::Branching) => ErrorClass::Retry,
            Volume(_) => ErrorClass::Volume,
            Definition { .. } | Page(_) | Redo(_) | Corrupt { .. } => ErrorClass::Corrupt,
            _ => ErrorClass::Caller,
        }
    }

    /// Replaces the table name in the error with `name`. DDL builds its result in a hidden scratch table, whose name
    /// would mean nothing to the user.
    #[must_use]
    pub fn with_table_name(mut self, name: &str) -> EngineError {
        use EngineError::*;
        match &mut self {
            LoadRow { source, .. } | RowViolation { source, .. } => {
                **source = source.clone().with_table_name(name)
            }
            DuplicateKey { table, .. }
            | ExclusionViolation { table, .. }
            | LoadDuplicate { table, .. }
            | LoadRepeat { table, .. }
            | CheckViolation { table, .. }
            | Value { table, .. }
            | Key { table, .. }
            | IndexKey { table, .. }
            | IndexExpr { table, .. }
            | SqlCall { table, .. }
            | IndexSpec { table, .. }
            | IndexExists { table, .. }
            | ConstraintSpec { table, .. }
            | ColumnInUse { table, .. }
            | Alter { table, .. }
            | SchemaTooWide { table, .. }
            | RowTooLarge { table, .. }
            | ValueTooLarge { table, .. }
            | AutoIncrementEnd { table, .. } => name.clone_into(table),
            _ => {}
        }
        self
    }

    /// Whether the error proves that the row can never have had an index entry. Running out of memory does not.
    pub fn leaves_no_entry(&self) -> bool {
        const DATA_EXCEPTION: &str = "22";
        const LIMIT_EXCEEDED: &str = "54000";
        match self {
            EngineError::IndexKey { .. } | EngineError::IndexExpr { .. } => true,
            EngineError::SqlCall { state, .. } => {
                state.starts_with(DATA_EXCEPTION) || state == LIMIT_EXCEEDED
            }
            _ => false,
        }
    }

    /// Whether the error is caused by a particular row.
    pub(crate) fn is_caused_by_row(&self) -> bool {
        matches!(
            self,
            EngineError::CheckViolation { .. }
                | EngineError::ParentMissing { .. }
                | EngineError::DuplicateKey { .. }
                | EngineError::ExclusionViolation { .. }
                | EngineError::IndexKey { .. }
                | EngineError::IndexExpr { .. }
                | EngineError::SqlCall { .. }
        )
    }

    /// The LSN of the other transaction's commit that the error depends on, if any. Report the error only once the VDL
    /// has reached it, because until then a crash could undo its cause [15].
    pub fn depends_on_lsn(&self) -> Lsn {
        match self {
            EngineError::DuplicateKey { seen, .. }
            | EngineError::ExclusionViolation { seen, .. }
            | EngineError::TokenUsed { seen, .. } => *seen,
            EngineError::LoadRow { source, .. } | EngineError::RowViolation { source, .. } => {
                source.depends_on_lsn()
            }
            EngineError::WriteConflict { by, .. }
            | EngineError::SerializationFailure { by, .. } => *by,
            _ => Lsn::NONE,
        }
    }

    pub(crate) fn corrupt(
        page: PageId,
        at: Lsn,
        expected: impl Display,
        got: impl Display,
    ) -> EngineError {
        let fault = format!("expected {expected}, got {got}");
        EngineError::Corrupt { page, at, fault }
    }

    /// Builds a corruption error from a description, for faults that have no expected and actual value.
    pub(crate) fn inconsistent(page: PageId, at: Lsn, fault: impl Into<String>) -> Stop {
        let fault = fault.into();
        EngineError::Corrupt { page, at, fault }.into()
    }

    /// Builds the error for a table `name` that does not exist at `at`.
    pub(crate) fn unknown_table(name: &str, at: Lsn) -> EngineError {
        let table = name.to_owned();
        EngineError::UnknownTable { table, at }
    }

    pub(crate) fn wrong_owner(
        page: &aurora_page::Page,
        at: Lsn,
        expected: ObjectId,
        what: &str,
    ) -> EngineError {
        let expected = format!("{what} of object {expected}");
        let got = format!(
            "a page of kind {} of object {} (LSN {})",
            page.kind(),
            page.object(),
            page.lsn()
        );
        EngineError::corrupt(page.id(), at, expected, got)
    }
}

fn in_index(index: &Option<String>) -> String {
    index
        .as_ref()
        .map_or_else(String::new, |index| format!(", index {index:?}"))
}

impl From<EngineError> for Stop {
    #[cold]
    #[inline(never)]
    fn from(error: EngineError) -> Stop {
        Stop::Failed(Box::new(error))
    }
}

impl From<PageError> for Stop {
    #[cold]
    #[inline(never)]
    fn from(error: PageError) -> Stop {
        EngineError::Page(error).into()
    }
}

impl From<RedoError> for Stop {
    #[cold]
    #[inline(never)]
    fn from(error: RedoError) -> Stop {
        EngineError::Redo(error).into()
    }
}

fn other_row(other: Option<u64>) -> String {
    other.map_or_else(
        || "the table already has it".to_owned(),
        |row| format!("also in row {row}"),
    )
}
