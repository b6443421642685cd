//! The SQLSTATE of each error of the engine, and the errors that several statements share.

mod mysql;

use std::fmt::Display;
use std::sync::{Mutex, PoisonError};

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{EngineError, ErrorClass, EvalFault};
use aurora_page::{EvolveError, KeyError, ValueError};
use aurora_runtime::Error as ClusterError;
use aurora_scan::ScanError;
use aurora_scan::expr::EvalError;
use aurora_session::Error as SessionError;
use aurora_sql_syntax::error::fail;

pub(crate) use mysql::PARTITION_CHECK;
pub use mysql::{Signaled, mysql_code, mysql_state};

const CANNOT_CONNECT_NOW: SqlState = SqlState("57P03");

/// Converts the result of a lower layer.
pub trait OrSql<T> {
    /// The value, or an error with a SQLSTATE. Its cause, if any, is an [`aurora_session::Error`].
    fn or_sql(self) -> Result<T>;
}

impl<T, E: Into<SessionError>> OrSql<T> for Result<T, E> {
    #[inline]
    fn or_sql(self) -> Result<T> {
        self.map_err(|error| from_session(error.into()))
    }
}

#[cold]
fn from_session(error: SessionError) -> Error {
    let error = match error {
        // A deferred trigger has failed within a commit.
        SessionError::Caller(inner) => match inner.downcast::<Error>() {
            Ok(own) => return *own,
            Err(other) => SessionError::Caller(other),
        },
        error => error,
    };
    let message = match &error {
        SessionError::OutOfMemory(shortage) => return (*shortage).into(),
        // Formatting the caller's error would run the caller's code.
        SessionError::Caller(_) | SessionError::Cluster(ClusterError::Interrupted) => {
            "the statement was canceled".to_owned()
        }
        SessionError::Cluster(ClusterError::Engine(EngineError::SqlCall { message, .. })) => {
            message.clone()
        }
        other => other.to_string(),
    };
    Error::new(session_state(&error), message).caused_by(error)
}

/// The error of the cluster that caused this one, if any.
pub fn cluster_cause(error: &Error) -> Option<&ClusterError> {
    match std::error::Error::source(error)?.downcast_ref()? {
        SessionError::Cluster(error) => Some(error),
        _ => None,
    }
}

fn session_state(error: &SessionError) -> SqlState {
    use SessionError as E;
    match error {
        E::Cluster(error) => cluster_state(error),
        E::Caller(_) => SqlState::QUERY_CANCELED,
        E::Forked { .. } | E::Inherited { .. } => SqlState::CONNECTION_DOES_NOT_EXIST,
        E::NotBegun | E::Ended => SqlState::NO_ACTIVE_SQL_TRANSACTION,
        E::AlreadyBegun => SqlState::ACTIVE_SQL_TRANSACTION,
        E::CommitUnknown { .. } => SqlState::TRANSACTION_RESOLUTION_UNKNOWN,
        E::ForeignTable { .. } | E::UnknownTable { .. } => SqlState::UNDEFINED_TABLE,
        E::MissingValue { .. } | E::Assignment { source: None, .. } => SqlState::NOT_NULL_VIOLATION,
        E::Assignment {
            source: Some(source),
            ..
        } => evaluation_state(source),
        E::Evaluation { source, .. } | E::Scan(ScanError::Eval { source, .. }) => {
            evaluation_state(source)
        }
        E::OutOfMemory(_) | E::Scan(ScanError::Memory { .. }) => SqlState::OUT_OF_MEMORY,
        E::Scan(_) => SqlState::DATA_CORRUPTED,
        E::InvalidArgument { .. } => SqlState::INVALID_PARAMETER_VALUE,
        E::Expression { .. } | E::JoinInput(_) => SqlState::DATATYPE_MISMATCH,
        E::ParallelQueryRefused { .. } => SqlState::FEATURE_NOT_SUPPORTED,
        E::UnknownColumn { .. } => SqlState::UNDEFINED_COLUMN,
        E::UnknownIndex { .. } => SqlState::UNDEFINED_OBJECT,
        E::ChangeLog(_) => SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        E::RowNotFound { .. } | E::Internal(_) => SqlState::INTERNAL_ERROR,
    }
}

fn evaluation_state(error: &EvalError) -> SqlState {
    match error {
        EvalError::DivisionByZero => SqlState::DIVISION_BY_ZERO,
        EvalError::Sql { state, .. } => SqlState(state),
        EvalError::OutOfRange { .. } => SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
        _ => SqlState::INTERNAL_ERROR,
    }
}

fn cluster_state(error: &ClusterError) -> SqlState {
    use ClusterError as E;
    match error {
        E::Engine(error) => engine_state(error),
        E::Interrupted => SqlState::QUERY_CANCELED,
        E::InvalidOption { .. } | E::OutsideWindow { .. } => SqlState::INVALID_PARAMETER_VALUE,
        E::Unavailable { .. } => SqlState::FEATURE_NOT_SUPPORTED,
        E::ReadOnly { .. } => SqlState::READ_ONLY_SQL_TRANSACTION,
        E::DiskFull { .. } | E::VolumeFull { .. } => SqlState::DISK_FULL,
        E::Corrupt { .. } => SqlState::DATA_CORRUPTED,
        E::Io { .. } | E::LogFailed { .. } | E::Backup { .. } | E::Incomplete { .. } => {
            SqlState::IO_ERROR
        }
        E::WriterCrashed | E::InstanceGone { .. } => SqlState::SERIALIZATION_FAILURE,
        E::CallUnknown | E::CommitUnknown { .. } => SqlState::TRANSACTION_RESOLUTION_UNKNOWN,
        E::QuorumLost { .. } | E::Unreachable { .. } | E::Fenced { .. } | E::ReplicaLag { .. } => {
            CANNOT_CONNECT_NOW
        }
        E::Closed => SqlState::CONNECTION_DOES_NOT_EXIST,
        _ => SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
    }
}

/// Begins the name of the hidden check that stands for a NOT NULL constraint until it is valid.
pub(crate) const NOT_NULL_CHECK_PREFIX: &str = "aurora.not_null.";

fn engine_state(error: &EngineError) -> SqlState {
    use EngineError as E;
    match error {
        E::RowViolation { source, .. } | E::LoadRow { source, .. } => engine_state(source),
        E::Deadlock { .. } => SqlState::DEADLOCK_DETECTED,
        E::LockNotAvailable { .. } | E::LockTimeout { .. } => SqlState::LOCK_NOT_AVAILABLE,
        E::ReadOnlyInstance { .. } | E::ReadOnlyCluster { .. } | E::ReadOnlyTransaction { .. } => {
            SqlState::READ_ONLY_SQL_TRANSACTION
        }
        E::TransactionClosed { .. } => SqlState::NO_ACTIVE_SQL_TRANSACTION,
        E::NeedsTriggers { .. } => SqlState::FEATURE_NOT_SUPPORTED,
        E::UnknownSavepoint { .. } => SqlState::INVALID_SAVEPOINT_SPECIFICATION,

        E::ExclusionViolation { .. } => SqlState::EXCLUSION_VIOLATION,
        E::DuplicateKey { .. } | E::LoadDuplicate { .. } | E::LoadRepeat { .. } => {
            SqlState::UNIQUE_VIOLATION
        }
        E::CheckViolation { constraint, .. } if constraint.starts_with(NOT_NULL_CHECK_PREFIX) => {
            SqlState::NOT_NULL_VIOLATION
        }
        E::CheckViolation { fault: None, .. } => SqlState::CHECK_VIOLATION,
        E::ParentMissing { .. } | E::ParentReferenced { .. } => SqlState::FOREIGN_KEY_VIOLATION,
        E::Value { source, .. } => value_state(source),
        E::Key { source, .. } => key_state(source),
        E::IndexKey { source, .. } => key_state(source),
        // An expression of SQL that can fail in any other way is stored as a call.
        E::IndexExpr { fault, .. }
        | E::CheckViolation {
            fault: Some(fault), ..
        } => match fault {
            EvalFault::OutOfRange => SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
            EvalFault::DivisionByZero => SqlState::DIVISION_BY_ZERO,
        },
        E::SqlCall { state, .. } => interned_state(state),
        E::AutoIncrementEnd { .. } => SqlState::SEQUENCE_GENERATOR_LIMIT_EXCEEDED,
        E::TransactionTooLarge { what, .. } if *what == E::FREE_MEMORY => SqlState::OUT_OF_MEMORY,
        E::TemporaryFile { is_full: true, .. } => SqlState::DISK_FULL,
        E::TemporaryFile { .. } => SqlState::IO_ERROR,
        E::ValueTooLarge { .. }
        | E::RowTooLarge { .. }
        | E::TransactionTooLarge { .. }
        | E::InitialsTooLarge { .. } => SqlState::PROGRAM_LIMIT_EXCEEDED,

        E::UnknownTable { .. } | E::TableDropped { .. } => SqlState::UNDEFINED_TABLE,
        E::TableExists { .. } | E::TableDiffers { .. } | E::IndexExists { .. } => {
            SqlState::DUPLICATE_TABLE
        }
        E::TableName { .. } => SqlState::INVALID_NAME,
        E::UnknownColumn { .. } => SqlState::UNDEFINED_COLUMN,
        E::UnknownIndex { .. } | E::UnknownConstraint { .. } => SqlState::UNDEFINED_OBJECT,
        E::ColumnInUse { .. } | E::TableReferenced { .. } => {
            SqlState::DEPENDENT_OBJECTS_STILL_EXIST
        }
        E::SchemaTooWide { .. } => SqlState::TOO_MANY_COLUMNS,
        E::Schema { .. } | E::IndexSpec { .. } | E::ConstraintSpec { .. } => {
            SqlState::INVALID_TABLE_DEFINITION
        }
        E::KeyColumn { .. } => SqlState::FEATURE_NOT_SUPPORTED,
        E::Alter { source, .. } => match source {
            EvolveError::Initial(source) => value_state(source),
            EvolveError::UnknownColumn { .. } => SqlState::UNDEFINED_COLUMN,
            EvolveError::NoInitial { .. } => SqlState::NOT_NULL_VIOLATION,
            EvolveError::InKey { .. } | EvolveError::NotWider { .. } => {
                SqlState::FEATURE_NOT_SUPPORTED
            }
            _ => SqlState::INVALID_TABLE_DEFINITION,
        },

        other => match other.class() {
            ErrorClass::Retry => SqlState::SERIALIZATION_FAILURE,
            ErrorClass::Volume => CANNOT_CONNECT_NOW,
            ErrorClass::Corrupt => SqlState::DATA_CORRUPTED,
            ErrorClass::Caller => SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        },
    }
}

/// A state that has passed through the engine as text. There are few different ones.
fn interned_state(code: &str) -> SqlState {
    static KNOWN: Mutex<Vec<&str>> = Mutex::new(Vec::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let position = known
        .iter()
        .position(|own| *own == code)
        .unwrap_or_else(|| {
            known.push(code.to_owned().leak());
            known.len() - 1
        });
    SqlState(known[position])
}

fn key_state(error: &KeyError) -> SqlState {
    match error {
        KeyError::Value(source) => value_state(source),
        KeyError::TooLong { .. } | KeyError::Overflow { .. } => SqlState::PROGRAM_LIMIT_EXCEEDED,
        _ => SqlState::INTERNAL_ERROR,
    }
}

fn value_state(error: &ValueError) -> SqlState {
    match error {
        ValueError::Null { .. } => SqlState::NOT_NULL_VIOLATION,
        ValueError::Mismatch { .. } => SqlState::DATA_EXCEPTION,
        ValueError::Count { .. } => SqlState::INTERNAL_ERROR,
    }
}

pub fn repeated_column<T>(name: impl Display) -> Result<T> {
    let message = format!("column \"{name}\" specified more than once");
    fail(SqlState::DUPLICATE_COLUMN, message)
}

pub fn already_exists<T>(state: SqlState, kind: &str, name: impl Display) -> Result<T> {
    fail(state, format!("{kind} \"{name}\" already exists"))
}

pub fn not_an_aggregate<T>(name: impl Display) -> Result<T> {
    let message = format!("{name} is not an aggregate function");
    fail(SqlState::WRONG_OBJECT_TYPE, message)
}

pub fn no_column_in(relation: impl Display, column: impl Display) -> Error {
    let message = format!("column \"{column}\" of relation \"{relation}\" does not exist");
    Error::new(SqlState::UNDEFINED_COLUMN, message)
}

pub fn part_of_catalog(name: &str) -> Error {
    Error::new(
        SqlState::INSUFFICIENT_PRIVILEGE,
        format!("\"{name}\" is a part of the catalog, and cannot be changed"),
    )
}

/// `None` if the tree cannot be read at the newest state, as when this transaction has created it.
///
/// It is for estimates. If a table is damaged, a statement reports that when it reads the same pages.
pub fn unless_unreadable<T>(read: Result<T>) -> Result<Option<T>> {
    match read {
        Err(error) if error.state() == SqlState::QUERY_CANCELED => Err(error),
        read => Ok(read.ok()),
    }
}

/// Whether a value is at fault, as in an invalid cast or a division by zero.
pub fn is_data_exception(error: &Error) -> bool {
    error.state().0.starts_with("22")
}

/// Whether a statement might avoid an error from a value that was computed in advance, because no row may need that value.
pub fn is_avoidable(error: &Error) -> bool {
    is_data_exception(error) || error.state() == SqlState::CARDINALITY_VIOLATION
}
