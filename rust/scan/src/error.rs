//! Why a scan fails, and how it asks for what lies outside its pages.

use aurora_page::{MapError, OverflowRef};
use thiserror::Error;

use crate::expr::{EvalError, Expr};

/// Why rows could not be computed with.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ScanError {
    /// A row that an expression has no value for.
    #[error("{expression}: {source}")]
    Eval {
        /// The expression.
        expression: String,
        /// Why.
        source: EvalError,
    },
    /// A value in overflow pages could not be had.
    #[error("{0}")]
    Long(String),
    /// A page that cannot be read as rows of the table.
    #[error(transparent)]
    Page(#[from] MapError),
    /// Groups or rows take more memory than they may.
    #[error(
        "the query exceeds its memory limit: its groups and rows take {got} bytes, and the limit is {limit}"
    )]
    Memory {
        /// What they may take.
        limit: usize,
        /// What they took when it was seen.
        got: usize,
    },
}

impl ScanError {
    /// The same, with the expression named that has no value.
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

/// Fetches a value that lies in overflow pages.
pub type ReadLong<'f> = &'f mut dyn FnMut(OverflowRef) -> Result<Vec<u8>, String>;
