//! Scan errors, and the callback that reads values from overflow pages.

use aurora_page::{MapError, OverflowRef};
use thiserror::Error;

use crate::expr::{EvalError, Expr};

/// An error during a scan.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ScanError {
    /// An expression failed on a row.
    #[error("{expression}: {source}")]
    Eval {
        /// The expression.
        expression: String,
        /// The cause.
        source: EvalError,
    },
    /// A value could not be read from its overflow pages, or an encoded partial result is malformed.
    #[error("{0}")]
    Long(String),
    /// A page that cannot be read as rows of the table.
    #[error(transparent)]
    Page(#[from] MapError),
    /// The groups or rows exceed the memory limit.
    #[error(
        "the query exceeds its memory limit: its groups and rows take {got} bytes, and the limit is {limit}"
    )]
    Memory {
        /// The limit in bytes.
        limit: usize,
        /// The bytes in use at the time of the check.
        got: usize,
    },
}

impl ScanError {
    /// Adds the expression's text to an evaluation error that does not have one yet.
    pub(crate) fn of(self, expr: &Expr) -> ScanError {
        match self {
            ScanError::Eval { expression, source } if expression.is_empty() => ScanError::Eval {
                expression: expr.to_string(),
                source,
            },
            other => other,
        }
    }
}

/// A callback that reads a value from its overflow pages.
pub type OverflowFetcher<'f> = &'f mut dyn FnMut(OverflowRef) -> Result<Vec<u8>, String>;
