//! The errors of a session.

use std::fmt::Display;

use aurora_engine::{EngineError, Malformed};
use aurora_page::{Column, Lsn, Schema};
use aurora_scan::ScanError;
use aurora_scan::expr::{EvalError, ExprError};

/// The result of a session call.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why a session call failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An error of the cluster or of its engine.
    #[error(transparent)]
    Cluster(#[from] aurora_runtime::Error),
    /// An error of the caller's own code, such as a callback or a signal handler. It passes through unchanged.
    #[error(transparent)]
    Caller(Box<dyn std::error::Error + Send + Sync>),
    /// The cluster was used in a fork of the process that opened it.
    #[error(
        "the cluster was opened by process {opened_by} and cannot be used in its fork {pid}: pass shared=True, open it in this process"
    )]
    Forked {
        /// The parent process.
        opened_by: u32,
        /// This process.
        pid: u32,
    },
    /// A transaction of a shared cluster was used in a fork of the process that made it.
    #[error(
        "the transaction, view or scan was inherited by the fork {pid}: start a new one in this process"
    )]
    Inherited {
        /// The process that opened the cluster.
        opened_by: u32,
        /// This process.
        pid: u32,
    },
    /// The memory budget of the process has no room.
    #[error(transparent)]
    OutOfMemory(#[from] aurora_memory::Shortage),
    /// The transaction was used before it began.
    #[error("the transaction has not begun")]
    NotBegun,
    /// The transaction was begun twice.
    #[error("a transaction or view can be entered only once: create a new one")]
    AlreadyBegun,
    /// The transaction was used after its commit or rollback.
    #[error("the transaction or view has ended")]
    Ended,
    /// A commit has an LSN, but its durability could not be confirmed.
    #[error("the outcome of commit {lsn} is unknown: {source}")]
    CommitUnknown {
        /// The commit's LSN.
        lsn: Lsn,
        /// The token by which it can be looked up.
        token: Option<String>,
        /// Why it was not confirmed.
        source: Box<aurora_runtime::Error>,
    },
    /// A table handle was used with another cluster than its own.
    #[error("table {table:?} belongs to another cluster: open the table in this cluster")]
    ForeignTable {
        /// The table.
        table: String,
    },
    /// The table of a handle no longer exists.
    #[error("table {table:?} does not exist")]
    UnknownTable {
        /// The table.
        table: String,
    },
    /// An update found no row.
    #[error("cannot update key {key} in table {table:?}: the row does not exist")]
    RowNotFound {
        /// The table.
        table: String,
        /// The key, formatted.
        key: String,
    },
    /// A row omits a column that has no default and is not nullable.
    #[error("column {:?} is not nullable and has no default: give it a value", column.name)]
    MissingValue {
        /// The column.
        column: Column,
    },
    /// An expression of an update failed on a row.
    #[error(
        "table {table:?}, key {key}: column {:?} = {expression}: {}",
        column.name,
        source.as_ref().map_or("the result is null".into(), ToString::to_string)
    )]
    Assignment {
        /// The table.
        table: String,
        /// The row's key, formatted.
        key: String,
        /// The column that the expression sets.
        column: Column,
        /// The expression, formatted.
        expression: String,
        /// The failure; `None` if the result is null and the column is not nullable.
        source: Option<Box<EvalError>>,
    },
    /// An argument is not accepted.
    #[error("{option}: {fault}")]
    InvalidArgument {
        /// The argument, or the query step that took it.
        option: String,
        /// What is wrong with it.
        fault: String,
        /// What is accepted.
        expected: String,
        /// What was given.
        got: String,
    },
    /// An expression does not fit the columns that it reads.
    #[error("{context}: {source}")]
    Expression {
        /// Where the expression was used.
        context: String,
        /// What is wrong with it.
        source: ExprError,
    },
    /// The filter of a row cursor failed on a row.
    #[error("{context}: {source}")]
    Evaluation {
        /// The filter, formatted.
        context: String,
        /// The failure.
        source: EvalError,
    },
    /// A query failed on a row or a page, or exceeded its memory limit.
    #[error(transparent)]
    Scan(#[from] ScanError),
    /// The Arrow data of a join has an unsupported type, or its stream failed.
    #[error("join: {0}")]
    JoinInput(String),
    /// Parallel query was forced on an instance class that does not support it.
    #[error(
        "instance class {class} does not support parallel_query=\"force\": use \"auto\", or a class such as db.r6g.large"
    )]
    ParallelQueryRefused {
        /// The instance class.
        class: String,
    },
    /// A schema change names a column that the table does not have.
    #[error("column {column:?} does not exist in table {table:?}; the columns are {columns}")]
    UnknownColumn {
        /// The table.
        table: String,
        /// The name that was given.
        column: String,
        /// The table's columns, separated by commas.
        columns: String,
    },
    /// The table has no index of this name.
    #[error("index {index:?} does not exist on table {table:?}")]
    UnknownIndex {
        /// The table.
        table: String,
        /// The name that was given.
        index: String,
    },
    /// A change log cannot be read or applied.
    #[error(transparent)]
    ChangeLog(#[from] LogFault),
    /// Rows could not be converted to Arrow or back. This is a bug or undetected corruption.
    #[error("{0}")]
    Internal(String),
}

/// Why a consumer of a change log cannot continue.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LogFault {
    /// The cluster has no change log.
    #[error("the change log is off; switch it on with enable_change_log()")]
    Off,
    /// The entries after a position were deleted, or were never logged.
    #[error(
        "the changes after position {position} were purged, or the change log was off meanwhile; it now begins after {earliest}, so copy the data again"
    )]
    Purged {
        /// The consumer's position.
        position: u64,
        /// The oldest position after which a consumer can resume.
        earliest: u64,
    },
    /// A position is not on the cluster's timeline.
    #[error(
        "position {position} was undone by a backtrack or a restore to position {to}, or belongs to another cluster; copy the data again"
    )]
    Rewound {
        /// The consumer's position.
        position: u64,
        /// The last position before it that the log has.
        to: u64,
    },
    /// The log is corrupt.
    #[error(transparent)]
    Malformed(Malformed),
    /// An applier's table has other columns or rows than the source's had.
    #[error("table {table:?} differs from the source's; create the replica again")]
    Diverged {
        /// The table.
        table: String,
    },
    /// Another applier has moved the position, or the cluster no longer follows this source.
    #[error("the state of replication has changed; read it again")]
    Superseded,
}

impl From<Malformed> for Error {
    fn from(malformed: Malformed) -> Error {
        LogFault::Malformed(malformed).into()
    }
}

impl Error {
    /// An argument whose value is not the expected one.
    pub(crate) fn invalid(option: &str, expected: impl Display, got: impl Display) -> Error {
        let fault = format!("expected {expected}, got {got}");
        Error::misused(option, fault, expected, got)
    }

    /// A call without an argument that it needs.
    pub(crate) fn missing(option: &str, expected: &str) -> Error {
        Error::misused(option, format!("needs {expected}"), expected, "none")
    }

    /// As [`Error::invalid`], with a message that states the fault in its own words.
    pub(crate) fn misused(
        option: &str,
        fault: impl Into<String>,
        expected: impl Display,
        got: impl Display,
    ) -> Error {
        Error::InvalidArgument {
            option: option.to_owned(),
            fault: fault.into(),
            expected: expected.to_string(),
            got: got.to_string(),
        }
    }

    pub(crate) fn expression(context: impl Into<String>, source: ExprError) -> Error {
        let context = context.into();
        Error::Expression { context, source }
    }

    pub(crate) fn unknown_index(table: &str, index: &str) -> Error {
        let (table, index) = (table.to_owned(), index.to_owned());
        Error::UnknownIndex { table, index }
    }

    pub(crate) fn diverged(table: &aurora_engine::Table) -> Error {
        let table = table.name.clone();
        LogFault::Diverged { table }.into()
    }

    pub(crate) fn internal(error: impl Display) -> Error {
        Error::Internal(error.to_string())
    }
}

/// Formats a list for a message.
pub(crate) fn comma_separated(items: impl IntoIterator<Item = impl Display>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    items.join(", ")
}

/// Formats the names of a schema's columns for a message.
pub(crate) fn column_names(schema: &Schema) -> String {
    comma_separated(schema.columns().iter().map(|column| &column.name))
}

impl From<EngineError> for Error {
    fn from(error: EngineError) -> Error {
        Error::Cluster(error.into())
    }
}
