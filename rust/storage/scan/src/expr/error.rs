//! Errors in binding and evaluating expressions.

use aurora_page::OverflowRef;
use thiserror::Error;

use super::Expr;

/// An expression cannot be bound to a schema.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ExprError {
    /// A column does not exist.
    #[error("column {name:?} does not exist; the columns are {expected}")]
    UnknownColumn {
        /// The name, or `#` and the id.
        name: String,
        /// The existing columns.
        expected: String,
    },
    /// An operand has the wrong type.
    #[error("{expression}: expected {expected}, got {got}")]
    Types {
        /// The offending subexpression.
        expression: String,
        /// The accepted types.
        expected: String,
        /// The actual types.
        got: String,
    },
    /// Nested too deeply.
    #[error("expression is nested too deeply: expected at most {expected} levels, got {got}")]
    TooDeep {
        /// The limit.
        expected: usize,
        /// The actual depth.
        got: usize,
    },
}

impl ExprError {
    /// Returns the error for an aggregate in a per-row expression.
    pub fn aggregate(expr: &Expr) -> ExprError {
        let got = format!("the aggregate {expr}");
        ExprError::types(expr, "a per-row expression", got)
    }

    /// Builds an [`ExprError::Types`] for a type mismatch in the expression `of`.
    pub(crate) fn types(
        of: impl ToString,
        expected: impl ToString,
        got: impl ToString,
    ) -> ExprError {
        ExprError::Types {
            expression: of.to_string(),
            expected: expected.to_string(),
            got: got.to_string(),
        }
    }
}

/// An expression failed on a row.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum EvalError {
    /// A value is invalid or out of range for its type.
    #[error("invalid value: expected {expected}, got {got}")]
    OutOfRange {
        /// A description of the valid values.
        expected: String,
        /// The actual value.
        got: String,
    },
    /// A SQL call has failed.
    #[error("{message}")]
    Sql {
        /// The SQLSTATE.
        state: &'static str,
        /// The error message.
        message: String,
    },
    /// A division by zero.
    #[error("division by zero")]
    DivisionByZero,
    /// A needed value is in overflow pages. The caller fetches it and evaluates again.
    #[error("column {column}: the value ({} bytes) has not been fetched from its overflow pages", reference.len)]
    LongValue {
        /// Index of the column.
        column: usize,
        /// The value's location.
        reference: OverflowRef,
    },
    /// A row whose values are not of the types that the expression was bound to.
    #[error("the row has a different schema: expected a {expected}, got a {got}")]
    WrongKind {
        /// The type that was bound.
        expected: &'static str,
        /// The type in the row.
        got: &'static str,
    },
}

impl EvalError {
    pub(crate) fn out_of_range(expected: impl Into<String>, got: impl Into<String>) -> EvalError {
        EvalError::OutOfRange {
            expected: expected.into(),
            got: got.into(),
        }
    }

    pub(super) fn digits() -> EvalError {
        EvalError::out_of_range("a result of at most 38 digits", "more than 38 digits")
    }
}
