//! Raising the exceptions of `aurora_engine.exceptions`: one tree, defined once, in Python.

use std::fmt::Display;
use std::time::Duration;

use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyDict, PySlice};

use crate::interpreter::exit::protect_thread;
use crate::interpreter::size::{bytes_of, length_of};

static EXCEPTIONS: PyOnceLock<Py<PyModule>> = PyOnceLock::new();

/// An exception being put together: its class, its message, then each attribute.
pub struct Raise<'py> {
    class: &'static str,
    message: String,
    details: Bound<'py, PyDict>,
}

impl<'py> Raise<'py> {
    /// An exception of the class of this name.
    pub fn new(py: Python<'py>, class: &'static str, message: impl Into<String>) -> Raise<'py> {
        Raise {
            class,
            message: message.into(),
            details: PyDict::new(py),
        }
    }

    /// Adds an attribute; one that cannot be made into a Python object is left out.
    pub fn with(self, name: &str, value: impl IntoPyObject<'py>) -> Raise<'py> {
        // The error being reported matters more than one of its attributes.
        let _ = self.details.set_item(name, value);
        self
    }

    /// The finished exception.
    pub fn err(self) -> PyErr {
        let py = self.details.py();
        match self.build(py) {
            Ok(error) | Err(error) => error,
        }
    }

    fn build(self, py: Python<'py>) -> PyResult<PyErr> {
        let class = class(py, self.class)?;
        let exception = class.call((self.message,), Some(&self.details))?;
        Ok(PyErr::from_value(exception))
    }
}

/// The exception class of this name.
pub fn class<'py>(py: Python<'py>, name: &str) -> PyResult<Bound<'py, PyAny>> {
    protect_thread();
    let module = EXCEPTIONS.get_or_try_init(py, || {
        py.import("aurora_engine.exceptions").map(Bound::unbind)
    })?;
    module.bind(py).getattr(name)
}

/// Whether an error is of this class of `exceptions.py`.
pub fn is_a(py: Python<'_>, error: &PyErr, class: &str) -> bool {
    error.get_type(py).name().is_ok_and(|name| name == class)
}

/// The same error, saying which of many rows it is about.
pub fn at_row(py: Python<'_>, error: PyErr, row: u64) -> PyErr {
    with_detail(py, error, &format!("row {row}: "), "row", row)
}

/// The message of one of the package's exceptions, and a copy of its details.
fn message_and_details<'py>(
    py: Python<'py>,
    error: &PyErr,
) -> PyResult<(String, Bound<'py, PyDict>)> {
    let value = error.value(py);
    let details = value.getattr("details")?.cast_into::<PyDict>()?.copy()?;
    Ok((value.getattr("message")?.extract()?, details))
}

/// The same error of a value or key, saying which table it is about, and the row's key where that is known. One that says so
/// already, or is none of ours, stays as it is.
pub fn in_table(py: Python<'_>, error: PyErr, table: &str, key: Option<&str>) -> PyErr {
    let Ok((message, details)) = message_and_details(py, &error) else {
        return error;
    };
    let says = |name: &str| details.contains(name).unwrap_or(true);
    let (says_table, says_key) = (says("table"), says("key"));
    let named = format!("table {table:?}");
    let before = match key {
        _ if message.contains(&named) => String::new(),
        Some(key) => format!("{named}, key {key}: "),
        None => format!("{named}: "),
    };
    let error = match says_table {
        true => error,
        false => with_detail(py, error, &before, "table", table),
    };
    match key {
        Some(key) if !says_key => with_detail(py, error, "", "key", key),
        _ => error,
    }
}

/// The same error, with one more attribute, and something before its message.
pub fn with_detail<'py>(
    py: Python<'py>,
    error: PyErr,
    before: &str,
    name: &str,
    detail: impl IntoPyObject<'py>,
) -> PyErr {
    let Ok((message, details)) = message_and_details(py, &error) else {
        return error;
    };
    let told = details.set_item(name, detail).and_then(|()| {
        let class = error.get_type(py);
        class.call((format!("{before}{message}"),), Some(&details))
    });
    told.map_or(error, PyErr::from_value)
}

/// The exception for an argument whose value or type is not the expected one.
pub fn invalid_option(py: Python<'_>, option: &str, expected: &str, got: impl Display) -> PyErr {
    let fault = format!("expected {expected}, got {got}");
    misused_option(py, option, &fault, expected, &got.to_string())
}

/// Like [`invalid_option`], for a Python object.
pub fn invalid_argument(option: &str, expected: &str, got: &Bound<'_, PyAny>) -> PyErr {
    invalid_option(got.py(), option, expected, describe(got))
}

/// Like [`invalid_option`], with a message that states the fault in its own words.
pub fn misused_option(
    py: Python<'_>,
    option: &str,
    fault: &str,
    expected: &str,
    got: &str,
) -> PyErr {
    Raise::new(py, "InvalidOption", format!("{option}: {fault}"))
        .with("option", option)
        .with("expected", expected)
        .with("got", got)
        .err()
}

/// The exception for two arguments that exclude each other.
pub fn both_given(py: Python<'_>, option: &str, either: &str) -> PyErr {
    let fault = format!("pass either {either}, not both");
    misused_option(py, option, &fault, either, "both")
}

/// The exception for a call without an argument that it needs.
pub fn none_given(py: Python<'_>, option: &str, expected: &str) -> PyErr {
    misused_option(py, option, &format!("needs {expected}"), expected, "none")
}

/// The value that an argument names.
pub fn choice<T: Copy>(
    py: Python<'_>,
    option: &str,
    choices: &[(&str, T)],
    given: &str,
) -> PyResult<T> {
    let found = choices.iter().find(|(name, _)| *name == given);
    found.map(|(_, value)| *value).ok_or_else(|| {
        let mut names: Vec<String> = choices
            .iter()
            .map(|(name, _)| format!("{name:?}"))
            .collect();
        let last = names.pop().unwrap_or_default();
        invalid_option(
            py,
            option,
            &format!("{} or {last}", names.join(", ")),
            format!("{given:?}"),
        )
    })
}

/// A number of seconds as a duration.
pub fn duration(py: Python<'_>, option: &str, seconds: f64) -> PyResult<Duration> {
    let expected = "a non-negative duration";
    Duration::try_from_secs_f64(seconds)
        .map_err(|_| invalid_option(py, option, expected, format!("{seconds} s")))
}

/// Like [`duration`], for an argument that may be absent.
pub fn duration_if_any(
    py: Python<'_>,
    option: &str,
    seconds: Option<f64>,
) -> PyResult<Option<Duration>> {
    seconds.map(|it| duration(py, option, it)).transpose()
}

/// Describes a Python object in a message: its type, and its value if that is short.
pub fn describe(value: &Bound<'_, PyAny>) -> String {
    const SHORT: usize = 60;
    // `repr` takes several times the size of its object.
    const REPR_BYTES_MAX: usize = 1 << 20;
    let kind = value
        .get_type()
        .name()
        .map_or_else(|_| "object".to_owned(), |name| name.to_string());
    let repr = match length_of(value) {
        _ if bytes_of(value, REPR_BYTES_MAX) <= REPR_BYTES_MAX => value.repr(),
        Some(_) => (value.get_item(PySlice::new(value.py(), 0, SHORT as isize, 1)))
            .and_then(|start| start.repr()),
        None => return kind,
    };
    let Ok(repr) = repr.and_then(|repr| repr.extract::<String>()) else {
        return kind;
    };
    // `Decimal('1.5')`, `datetime.date(2000, 1, 1)` and `<class 'int'>` name their types already.
    let callee = repr
        .split_once('(')
        .and_then(|(head, _)| head.rsplit('.').next());
    let is_named = value.is_none() || repr.starts_with('<') || callee == Some(&kind);
    let text = match repr.char_indices().nth(SHORT) {
        Some((end, _)) => format!("{}...", &repr[..end]),
        None => repr,
    };
    match is_named {
        true => text,
        false => format!("{kind} {text}"),
    }
}
