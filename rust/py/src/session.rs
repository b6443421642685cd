//! Connects the session crate to Python: blocking releases the GIL, and errors become exceptions.

use aurora_engine::Stop;
use aurora_scan::ScanError;
use aurora_session::{Error, LogFault, Waiter};
use parking_lot::{Mutex, MutexGuard};
use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;

use crate::convert::errors::{commit_unknown, exception_table, raise};
use crate::exceptions::{Raise, in_table, misused_option};
use crate::expr::expression::{raise_eval, raise_expr, raise_null};
use crate::interpreter::attach::Carried;
use crate::interpreter::exit::protect_thread;
use crate::interpreter::lock::lock;
use crate::interpreter::signals::{check_interrupted, signalled};

/// The waiter of a thread that holds the GIL. A signal such as Ctrl-C ends a wait with the signal's exception.
#[derive(Clone, Copy)]
pub struct Gil<'py>(pub Python<'py>);

impl Waiter for Gil<'_> {
    fn block<T: Send>(
        self,
        call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, aurora_runtime::Error> + Send,
    ) -> Result<T, Error> {
        protect_thread();
        let pending = Mutex::new(None);
        let result = self.0.detach(|| call(&|| signalled(&pending)));
        result.map_err(|error| pending.into_inner().map_or(error.into(), from_python))
    }

    fn lock<T: Send>(self, mutex: &Mutex<T>) -> MutexGuard<'_, T> {
        lock(self.0, mutex)
    }

    fn check_interrupt(self) -> Result<(), Error> {
        check_interrupted(self.0).map_err(from_python)
    }
}

/// Why a step that makes Python objects did not finish.
pub enum Halt {
    /// The engine needs something, or failed.
    Stop(Stop),
    /// An exception was raised.
    Python(PyErr),
}

/// The result of one attempt at such a step.
pub type Tried<T> = Result<T, Halt>;

impl Halt {
    /// The halt of a statement of the session.
    pub fn of(py: Python<'_>, halt: aurora_session::Halt) -> Halt {
        match halt {
            aurora_session::Halt::Stop(stop) => Halt::Stop(stop),
            aurora_session::Halt::Failed(error) => Halt::Python(raise_session(py, error)),
        }
    }
}

impl From<Stop> for Halt {
    fn from(stop: Stop) -> Halt {
        Halt::Stop(stop)
    }
}

impl From<PyErr> for Halt {
    fn from(error: PyErr) -> Halt {
        Halt::Python(error)
    }
}

impl From<Halt> for aurora_session::Halt {
    fn from(halt: Halt) -> Self {
        match halt {
            Halt::Stop(stop) => stop.into(),
            Halt::Python(error) => from_python(error).into(),
        }
    }
}

/// Wraps an exception, so that it passes through the session unchanged.
pub fn from_python(error: PyErr) -> Error {
    Error::Caller(Box::new(error))
}

/// Converts the result of a call of the session, the runtime or SQL.
pub trait OrRaise<T> {
    /// The value, or the error as an exception.
    fn or_raise(self, py: Python<'_>) -> PyResult<T>;
}

impl<T> OrRaise<T> for Result<T, Error> {
    #[inline]
    fn or_raise(self, py: Python<'_>) -> PyResult<T> {
        // Nearly every call comes through here before it makes an object, which can run a finalizer.
        protect_thread();
        self.map_err(|error| raise_session(py, error))
    }
}

impl<T> OrRaise<T> for Result<T, aurora_runtime::Error> {
    #[inline]
    fn or_raise(self, py: Python<'_>) -> PyResult<T> {
        self.map_err(|error| raise(py, error))
    }
}

impl<T> OrRaise<T> for Result<T, aurora_datum::Error> {
    #[inline]
    fn or_raise(self, py: Python<'_>) -> PyResult<T> {
        self.map_err(|error| raise_sql(py, error))
    }
}

/// The exception for an error of the session.
#[cold]
pub fn raise_session(py: Python<'_>, error: Error) -> PyErr {
    let message = match &error {
        // These arms have their own messages.
        Error::Cluster(_) | Error::Caller(_) => String::new(),
        Error::NotBegun => {
            "the transaction has not been entered: use it in a with statement".into()
        }
        Error::Forked { .. } => {
            format!("{error}, or start workers with multiprocessing.set_start_method(\"spawn\")")
        }
        _ => error.to_string(),
    };
    exception_table! {
        (py, message, error)
        special {
            Error::Cluster(error) => raise(py, error),
            Error::Caller(error) => match error.downcast::<PyErr>() {
                Ok(error) => *error,
                Err(error) => match error.downcast::<aurora_datum::Error>() {
                    Ok(error) => raise_sql(py, *error),
                    Err(error) => PyRuntimeError::new_err(error.to_string()),
                },
            },
            Error::CommitUnknown { lsn, token, source } => commit_unknown(py, lsn, token.as_deref(), *source),
            Error::Assignment { table, key, column, expression, source } => {
                let context = format!("column {:?} = {expression}", column.name);
                let error = match source {
                    Some(source) => raise_eval(py, &context, Some(&column.name), &source),
                    None => raise_null(py, &context, &column),
                };
                in_table(py, error, &table, Some(&key))
            },
            Error::InvalidArgument { option, fault, expected, got } =>
                misused_option(py, &option, &fault, &expected, &got),
            Error::Expression { context, source } => raise_expr(py, &context, None, source),
            Error::Evaluation { context, source } => raise_eval(py, &context, None, &source),
            Error::Scan(error) => raise_scan(py, error),
            Error::ChangeLog(fault) => raise_log_fault(py, &message, fault),
        }
        classes {
            Error::Forked { opened_by, pid } | Error::Inherited { opened_by, pid } => ForkedProcess { opened_by, pid },
            Error::OutOfMemory(shortage) =>
                TransactionTooLarge { what: aurora_engine::EngineError::FREE_MEMORY, limit: shortage.limit, got: shortage.needed },
            Error::NotBegun | Error::AlreadyBegun | Error::Ended => TransactionClosed {},
            Error::ForeignTable { table } => InvalidOption {
                option: "table", expected: "a table of this cluster", got: format!("table {table:?} of another cluster"),
            },
            Error::UnknownTable { table } => UnknownTable { table },
            Error::RowNotFound { table, key } => RowNotFound { table, key },
            Error::MissingValue { column } =>
                NullViolation { column: column.name, expected: column.data_type.to_string(), got: "no value" },
            Error::JoinInput(_) => TypeMismatch {},
            Error::ParallelQueryRefused { class } => ParallelQueryRefused { instance_class: class },
            Error::UnknownColumn { table, column, columns } =>
                UnknownColumn { table, column: &column, expected: format!("a column among {columns}"), got: column },
            Error::UnknownIndex { table, index } => UnknownIndex { table, index },
            Error::Internal(_) => InternalError {},
        }
    }
}

/// The exception for an error of a SQL statement. An error of the engine keeps its own class, so that the same handlers
/// and retries apply with and without SQL.
#[cold]
pub fn raise_sql(py: Python<'_>, mut error: aurora_datum::Error) -> PyErr {
    let (sqlstate, position) = (error.state().0, error.position());
    let diagnostics = diagnostics(&error);
    let (of_function, cause) = match error.take_cause().map(|cause| {
        cause
            .downcast::<Carried>()
            .map(|of| PyErr::from_value(of.get(py).clone()))
    }) {
        // A Python function that SQL has called was interrupted, or wants to exit.
        Some(Ok(raised)) if !raised.is_instance_of::<pyo3::exceptions::PyException>(py) => {
            return raised;
        }
        Some(Ok(raised)) => (Some(raised), None),
        Some(Err(other)) => (None, other.downcast().ok()),
        None => (None, None),
    };
    let Some(cause) = cause else {
        let raised = Raise::new(py, "SqlError", error.to_string());
        let raised = raised
            .with("sqlstate", sqlstate)
            .with("position", position)
            .with("diagnostics", diagnostics)
            .err();
        if of_function.is_some() {
            raised.set_cause(py, of_function);
        }
        return raised;
    };
    let raised = raise_session(py, *cause);
    let value = raised.value(py);
    // Only the package's exceptions have details. `KeyboardInterrupt` stays as it is.
    if let Ok(details) = value.getattr("details") {
        let _ = details.set_item("sqlstate", sqlstate);
        let _ = value.setattr("sqlstate", sqlstate);
        if error.field(aurora_datum::Field::Context).is_some() {
            // This text also has the line of a COPY.
            let _ = value.setattr("args", (error.to_string(),));
        }
        let _ = details.set_item("diagnostics", &diagnostics);
        let _ = value.setattr("diagnostics", diagnostics);
    }
    raised
}

/// The fields of an error, under the names that psycopg gives them.
fn diagnostics(error: &aurora_datum::Error) -> std::collections::BTreeMap<&'static str, String> {
    use aurora_datum::Field;
    let name = |field| match field {
        Field::Message => "message_primary",
        Field::Detail => "message_detail",
        Field::Hint => "message_hint",
        Field::Context => "context",
        Field::Schema => "schema_name",
        Field::Table => "table_name",
        Field::Column => "column_name",
        Field::DataType => "datatype_name",
        Field::Constraint => "constraint_name",
    };
    error
        .fields()
        .chain([(Field::Message, error.message())])
        .map(|(field, text)| (name(field), text.to_owned()))
        .collect()
}

/// The exception for a table that does not exist.
pub fn unknown_table(py: Python<'_>, name: &str) -> PyErr {
    raise_session(py, Error::UnknownTable { table: name.into() })
}

fn raise_log_fault(py: Python<'_>, message: &str, fault: LogFault) -> PyErr {
    exception_table! {
        (py, message, fault)
        classes {
            LogFault::Off => ChangeLogOff {},
            LogFault::Purged { position, earliest } => ChangeLogPurged { position, earliest },
            LogFault::Rewound { position, to } => ChangeLogRewound { position, to },
            LogFault::Malformed(_) => Corrupt {},
            LogFault::Diverged { table } => SchemaMismatch { table },
            LogFault::Superseded => ReplicationChanged {},
        }
    }
}

/// Runs a blocking session call without the GIL.
pub fn blocking<T: Send>(
    py: Python<'_>,
    call: impl FnOnce(&dyn Fn() -> bool) -> Result<T, Error> + Send,
) -> PyResult<T> {
    aurora_session::block(Gil(py), call).or_raise(py)
}

fn raise_scan(py: Python<'_>, error: ScanError) -> PyErr {
    match error {
        ScanError::Eval { expression, source } if expression.is_empty() => {
            raise_eval(py, "scan", None, &source)
        }
        ScanError::Eval { expression, source } => {
            raise_eval(py, &format!("scan: {expression}"), None, &source)
        }
        ScanError::Memory { limit, got } => {
            let message = format!(
                "scan: one group or the keys of joins need {got} bytes of memory, but the limit is {limit}: add a filter, or raise memory_bytes"
            );
            Raise::new(py, "QueryTooLarge", message)
                .with("limit", limit)
                .with("got", got)
                .err()
        }
        ScanError::Long(_) | ScanError::Page(_) => {
            Raise::new(py, "Corrupt", error.to_string()).err()
        }
    }
}
