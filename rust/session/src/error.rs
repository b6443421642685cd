//! The errors of a session.

use aurora_engine::EngineError;
use aurora_page::{Column, Lsn};
use aurora_scan::expr::EvalError;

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
        "the cluster was opened by process {opened_by} and cannot be used in its fork {pid}: open it in this process"
    )]
    Forked {
        /// The parent process.
        opened_by: u32,
        /// This process.
        pid: u32,
    },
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
}

impl From<EngineError> for Error {
    fn from(error: EngineError) -> Error {
        Error::Cluster(error.into())
    }
}
