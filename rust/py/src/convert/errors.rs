//! Maps the errors of the runtime and the engine to Python exception classes and attributes.

use aurora_engine::{EngineError, LockName, WaitsFor};
use aurora_page::{EvolveError, KEY_BYTES_MAX, KeyError, Lsn, ValueError};
use aurora_proto::Refused;
use aurora_runtime::{Error, plural};
use aurora_scan::{FromArrowError, VALUE_BYTES_MAX};
use pyo3::exceptions::PyKeyboardInterrupt;
use pyo3::prelude::*;

use crate::convert::to_py::utc_to_py;
use crate::exceptions::{Raise, at_row, in_table, with_detail};

/// An exhaustive `match` from errors to exceptions.
///
/// A row of `special` is an ordinary match arm, and is tried first. A row of `classes` is
/// `pattern => Class { attribute, attribute: value }`, as in a struct literal.
macro_rules! exception_table {
    (
        ($py:ident, $message:ident, $error:expr)
        $(special { $($special:pat => $result:expr,)* })?
        classes { $(
            $pattern:pat $(if $guard:expr)? => $class:ident { $($name:ident $(: $value:expr)?),* $(,)? },
        )* }
    ) => {
        match $error {
            $($($special => $result,)*)?
            $($pattern $(if $guard)? => Raise::new($py, stringify!($class), $message)
                $(.with(stringify!($name), exception_table!(@value $name $($value)?)))*
                .err(),)*
        }
    };
    (@value $name:ident) => { $name };
    (@value $name:ident $value:expr) => { $value };
}
pub(crate) use exception_table;

/// The exception for an error of the cluster.
pub fn raise(py: Python<'_>, error: Error) -> PyErr {
    let remedy = remedy_in_python(&error);
    let exception = exception_of(py, error);
    if let Some(remedy) = remedy {
        let _ = exception.value(py).call_method1("add_note", (remedy,));
    }
    exception
}

/// A remedy that a user of the command line cannot follow. It is a note of the exception, which only a traceback shows.
fn remedy_in_python(error: &Error) -> Option<&'static str> {
    match error {
        Error::AlreadyOpen { pid: Some(pid), .. } if *pid != std::process::id() => {
            Some("To end that process, open with takeover=True and without shared=True.")
        }
        Error::Engine(EngineError::OwnerUnavailable { .. }) => {
            Some("To replace an owner that does not answer, open with takeover=True.")
        }
        _ => None,
    }
}

fn exception_of(py: Python<'_>, error: Error) -> PyErr {
    let message = error.to_string();
    let text = |path: std::path::PathBuf| path.display().to_string();
    exception_table! {
        (py, message, error)
        special {
            // The signal's own exception is pending, unless something cleared it.
            Error::Interrupted => PyErr::take(py).unwrap_or_else(|| PyKeyboardInterrupt::new_err(())),
            Error::Engine(error) => raise_engine(py, &error),
            Error::CommitUnknown { lsn, source } => commit_unknown(py, lsn, None, *source),
        }
        classes {
            Error::InvalidOption { option: "region", expected, got } => RegionMismatch { expected, got },
            Error::InvalidOption { option, expected, got } => InvalidOption { option, expected, got },
            Error::Unavailable { option, expected, got, .. } => InvalidOption { option, expected, got },
            Error::AlreadyOpen { path, pid } => AlreadyOpen { path: text(path), pid },
            Error::AlreadyShared { path, pid } => AlreadyOpen { path: text(path), pid },
            Error::WriterExists { url, .. } => AlreadyOpen { path: url, pid: py.None() },
            Error::Unreachable { .. } => ClusterUnreachable {},
            Error::CallUnknown => CommitUnknown { lsn: 0, token: py.None() },
            Error::NotACluster { path, expected, got } => NotACluster { path: text(path), expected, got },
            Error::NewerFormat { path, expected, got } => NewerFormat { path: text(path), expected, got },
            Error::QuorumLost { have, of, need, missing, hint } => QuorumLost { have, of, need, missing, hint },
            Error::ReadOnly { reason } => ReadOnlyCluster { reason },
            Error::DiskFull { path, .. } => DiskFull { path: text(path) },
            Error::Io { path, .. } => DiskFailed { path: text(path) },
            Error::Corrupt { .. } => Corrupt {},
            Error::Fenced { by } => Fenced { by },
            Error::LogFailed { .. } => LogFailed {},
            Error::OutsideWindow { what, expected, got } => OutsideWindow { what, expected, got },
            Error::UnknownSnapshot { name } => UnknownSnapshot { name },
            Error::SnapshotExists { name } => SnapshotExists { name },
            Error::VolumeFull { bytes_max, segment_bytes } => VolumeFull { bytes_max, segment_bytes },
            Error::ReplicaLag { instance, expected, got } =>
                ReplicaLag { instance, expected: expected.0, got: got.0 },
            Error::InstanceGone { instance } => InstanceGone { instance },
            Error::UnknownInstance { instance, available } => UnknownInstance { instance, available },
            Error::WriterCrashed => WriterMoved { writer: py.None() },
            Error::Backup { url, .. } => BackupFailed { url },
            Error::Incomplete { url, .. } => RestoreIncomplete { url },
            Error::Closed => ClusterClosed {},
        }
    }
}

/// The exception for a commit that has an LSN but is not known to be durable.
pub fn commit_unknown(py: Python<'_>, lsn: Lsn, token: Option<&str>, cause: Error) -> PyErr {
    if matches!(cause, Error::Interrupted) {
        return raise(py, cause);
    }
    let advice = match token {
        Some(token) => format!("call db.committed({token:?}) once the cluster is open again"),
        None => "read the rows back to find out, or use a commit token".to_owned(),
    };
    // Only the owner of a shared cluster knew the LSN of a commit that it has not answered.
    let commit = match lsn.is_none() {
        true => "the commit".to_owned(),
        false => format!("commit {lsn}"),
    };
    let message = format!("the outcome of {commit} is unknown ({cause}); {advice}");
    let error = Raise::new(py, "CommitUnknown", message)
        .with("lsn", lsn.0)
        .with("token", token)
        .err();
    error.set_cause(py, Some(raise(py, cause)));
    error
}

/// The exception for an error of the engine.
pub fn raise_engine(py: Python<'_>, error: &EngineError) -> PyErr {
    use EngineError as E;
    let message = match error {
        E::LoadOrder { .. } => format!("{error}; pass sort=True to load rows in any order"),
        _ => error.to_string(),
    };
    exception_table! {
        (py, message, error)
        special {
            E::Alter { table, source } => raise_alter(py, &message, table, source),
            E::Value { table, source } => in_table(py, raise_value(py, &message, source), table, None),
            E::Key { table, source } => in_table(py, raise_key(py, &message, source), table, None),
            E::IndexKey { table, index, source } => raise_index_key(py, &message, table, index, source),
            E::RowViolation { key, source } =>
                with_detail(py, raise_engine(py, source), &format!("row with key {key}: "), "row_key", key),
            E::LoadRow { row, source } => at_row(py, raise_engine(py, source), *row),
            E::TokenUsed { token, time_us, .. } => token_used(py, token, *time_us),
            E::Volume(refused) => raise_refused(py, &message, refused),
        }
        classes {
            // Transactions.
            E::WriteConflict { table, key, snapshot, by, writer } =>
                WriteConflict { table, key, snapshot: snapshot.0, by: by.0, writer: writer.clone() },
            E::SerializationFailure { table, what, snapshot, by } =>
                SerializationFailure { table, what, snapshot: snapshot.0, by: by.0 },
            E::Branched { at } => HistoryChanged { lsn: at.0 },
            E::Deadlock { cycle } => Deadlock { cycle: cycle.iter().map(wait_edge).collect::<Vec<_>>() },
            E::LockNotAvailable { table, key, holder } => LockNotAvailable { table, key, holder: holder.0 },
            E::LockTimeout { table, key, holder, waited_ms } =>
                LockTimeout { table, key, holder: holder.0, waited_s: *waited_ms as f64 / 1000.0 },
            E::SnapshotTooOld { snapshot, floor } => SnapshotTooOld { snapshot: snapshot.0, floor: floor.0 },
            E::WriterMoved { writer, .. } => WriterMoved { writer: writer.clone() },
            E::OwnerUnavailable { owner, .. } => OwnerUnavailable { owner },
            E::ReadOnlyInstance { writer } => ReadOnlyInstance { writer },
            E::ReadOnlyCluster { reason } => ReadOnlyCluster { reason },
            E::UnknownSavepoint { name } => UnknownSavepoint { name },
            E::TransactionTooLarge { what, limit, got } => TransactionTooLarge { what, limit, got },
            E::TemporaryFile { is_full: true, .. } => DiskFull {},
            E::TemporaryFile { .. } => DiskFailed {},
            E::ReadOnlyTransaction { .. } => ReadOnlyTransaction {},
            E::TransactionClosed { .. } => TransactionClosed {},
            E::Token { limit, got } =>
                InvalidOption { option: "token", expected: format!("1 to {limit} bytes"), got },

            // Tables and columns.
            E::SchemaChanged { table, since, by } => SchemaChanged { table, since: since.0, by: by.0 },
            E::ColumnInUse { table, column, by } => SchemaError { table, column, got: by },
            E::InitialsTooLarge { table, .. } | E::Schema { table, .. } | E::SchemaTooWide { table, .. } =>
                SchemaError { table },
            E::UnknownTable { table, .. } => UnknownTable { table },
            E::UnknownColumn { table, .. } => UnknownColumn { table },
            E::TableDropped { table, dropped } => TableDropped { table, dropped: dropped.0 },
            E::TableExists { table } => TableExists { table },
            E::TableDiffers { table, difference } => SchemaMismatch { table, got: difference },
            E::TableName { expected, got } => InvalidOption { option: "name", expected, got },
            E::NeedsTriggers { table } => SchemaError { table },
            E::TableReferenced { table, by } => TableReferenced { table, by },

            // Rows.
            E::DuplicateKey { table, index, key, seen, .. } =>
                DuplicateKey { table, index: index.as_deref(), key, seen: seen.0 },
            E::KeyColumn { table, column } => KeyUpdate { table, column },
            E::AutoIncrementEnd { table, column, last } =>
                ValueOutOfRange { table, column, expected: format!("a number after {last}"), got: "none" },
            E::ValueTooLarge { table, column, limit, got } =>
                RowTooLarge { table, column, limit, got: got.to_string() },
            E::RowTooLarge { table, key, limit, got } => RowTooLarge { table, key, limit, got: got.to_string() },

            // Indexes and constraints.
            E::UnknownIndex { table, index, .. } => UnknownIndex { table, index },
            E::IndexExists { table, index } => IndexExists { table, index },
            E::IndexSpec { table, index, expected, got } => SchemaError { table, index, expected, got },
            E::IndexNotUnique { table, index } => InvalidOption {
                option: "index", table, index, expected: "a unique index", got: "one that is not unique",
            },
            E::IndexExpr { table, index, key, expected, got, .. } =>
                ValueOutOfRange { table, index, key, expected: format!("a value of {expected}"), got: &**got },
            E::SqlCall { table, member, message, .. } =>
                ValueOutOfRange { table, expected: format!("a row for which {member:?} has a value"), got: message },
            E::UnknownConstraint { table, constraint } => UnknownConstraint { table, constraint },
            E::ConstraintSpec { table, constraint, expected, got, .. } =>
                SchemaError { table, constraint, expected: &**expected, got: &**got },
            E::ExclusionViolation { table, constraint, rows, .. } => ExclusionViolation {
                table, constraint, key: aurora_engine::DisplayCell::list(&rows[0]), expected: "no conflicting row",
                got: aurora_engine::DisplayCell::list(&rows[1])
            },
            E::CheckViolation { table, constraint, key, expected, got, .. } =>
                CheckViolation { table, constraint, key, expected: &**expected, got: &**got },
            E::ParentMissing { table, constraint, parent, key, .. } => ForeignKeyViolation {
                table, constraint, parent, key, expected: "a row with this key in the parent", got: "none",
            },
            E::ParentReferenced { table, constraint, parent, key, .. } => ForeignKeyViolation {
                table, constraint, parent, key,
                expected: "no row that refers to this key of the parent", got: "one",
            },

            // Bulk loads.
            E::LoadConflict { table } => LoadConflict { table },
            E::TableNotEmpty { table } => TableNotEmpty { table },
            E::LoadDuplicate { table, key, row, .. } => DuplicateKey { table, key, row },
            E::LoadRepeat { table, key } => DuplicateKey { table, key },
            E::LoadOrder { table, last, got } => LoadOrder { table, last, got },
            E::LoadStep { .. } => InternalError {},

            E::Page(_) | E::Redo(_) | E::Definition { .. } | E::Corrupt { .. } => Corrupt {},
        }
    }
}

/// An edge of a wait-for cycle: the waiting transaction, the table, the key and the holder.
fn wait_edge(edge: &WaitsFor) -> (u64, String, String, u64) {
    let LockName { table, key } = &edge.lock;
    (edge.txn.0, table.clone(), key.clone(), edge.holder.0)
}

fn token_used(py: Python<'_>, token: &str, time_us: i64) -> PyErr {
    match utc_to_py(py, time_us) {
        Ok(time) => {
            let message = format!("commit token {token:?} was already used by a commit at {time}");
            Raise::new(py, "TokenUsed", message)
                .with("token", token)
                .with("time", time)
                .err()
        }
        Err(error) => error,
    }
}

fn raise_alter(py: Python<'_>, message: &str, table: &str, error: &EvolveError) -> PyErr {
    exception_table! {
        (py, message, error)
        special {
            EvolveError::Initial(error) => raise_value(py, message, error),
        }
        classes {
            EvolveError::UnknownColumn { columns, got } =>
                UnknownColumn { table, column: got, expected: columns, got },
            EvolveError::InKey { column, .. } | EvolveError::NoInitial { column } =>
                SchemaError { table, column },
            EvolveError::NotWider { column, have, got } => SchemaError {
                table, column, expected: format!("a type that holds every {have}"), got: got.to_string(),
            },
            EvolveError::Ids { .. } | EvolveError::Schema(_) => SchemaError { table },
        }
    }
}

fn raise_value(py: Python<'_>, message: &str, error: &ValueError) -> PyErr {
    exception_table! {
        (py, message, error)
        classes {
            ValueError::Count { expected, got } =>
                TypeMismatch { expected: plural(expected, "value"), got: got.to_string() },
            ValueError::Null { column, expected } => NullViolation { column, expected, got: "null" },
            ValueError::Mismatch { column, expected, got } => ValueOutOfRange { column, expected, got },
        }
    }
}

/// The exception for Arrow data that does not fit a table.
pub fn raise_rows(py: Python<'_>, table: &str, error: &FromArrowError) -> PyErr {
    use FromArrowError as E;
    let message = format!("table {table:?}: {error}");
    exception_table! {
        (py, message, error)
        special {
            E::Key { row, source } => {
                let error = with_detail(py, raise_key(py, &message, source), "", "row", row);
                in_table(py, error, table, None)
            },
        }
        classes {
            E::UnknownColumn { got, .. } => UnknownColumn { table, column: got },
            E::TooLarge { row, column, got } =>
                RowTooLarge { table, row, column, limit: VALUE_BYTES_MAX, got: got.to_string() },
            E::RepeatedColumn { column } => SchemaError { table, column },
            E::MissingColumn { column } => NullViolation { table, column, got: "no such column" },
            E::Type { column, expected, got } => TypeMismatch { table, column, expected, got },
            E::Null { row, column, expected } => NullViolation { table, row, column, expected, got: "null" },
            E::Value { row, column, expected, got } => ValueOutOfRange { table, row, column, expected, got },
        }
    }
}

/// The exception for a key that cannot be encoded or decoded.
pub fn raise_key(py: Python<'_>, message: &str, error: &KeyError) -> PyErr {
    exception_table! {
        (py, message, error)
        special {
            KeyError::Value(error) => raise_value(py, message, error),
        }
        classes {
            KeyError::TooLong { limit, got } => KeyTooLong { limit, got: got.to_string() },
            KeyError::Overflow { column, .. } => KeyTooLong { column, limit: KEY_BYTES_MAX },
            KeyError::Count { expected, got } =>
                TypeMismatch { expected: format!("at most {}", plural(expected, "key value")), got: got.to_string() },
            KeyError::Encoding { .. } => Corrupt {},
        }
    }
}

fn raise_index_key(
    py: Python<'_>,
    message: &str,
    table: &str,
    index: &str,
    error: &KeyError,
) -> PyErr {
    match error {
        KeyError::TooLong { limit, got } => Raise::new(py, "KeyTooLong", message)
            .with("table", table)
            .with("index", index)
            .with("limit", *limit)
            .with("got", got.to_string())
            .err(),
        error => in_table(py, raise_key(py, message, error), table, None),
    }
}

fn raise_refused(py: Python<'_>, message: &str, refused: &Refused) -> PyErr {
    exception_table! {
        (py, message, refused)
        classes {
            Refused::BackPressure { .. } => BackPressure {},
            Refused::Fenced { by, .. } => Fenced { by },
            Refused::QuorumLost { missing } => QuorumLost { missing: vec![missing.to_string()] },
            Refused::Branching => HistoryChanged { lsn: py.None() },
            Refused::NeedSegment => InternalError {},
        }
    }
}
