//! Values as MySQL 8 writes, reads and converts them.
//!
//! A `TIME` is an interval that has only microseconds. A `BIGINT UNSIGNED` may be a `numeric` without a fraction.

pub(crate) mod format;
pub(crate) mod json;
pub(crate) mod json_floats;
pub(crate) mod json_order;
pub(crate) mod letters;
pub(crate) mod moment;
pub(crate) mod number;
pub(crate) mod text;

use crate::error::{Error, SqlState};

/// The fault of a value that could be read only in part, or not at all.
pub(crate) fn truncated(kind: &str, text: &str) -> Error {
    let message = format!("Truncated incorrect {kind} value: '{text:.128}'");
    SqlState::INVALID_TEXT_REPRESENTATION
        .error(message)
        .mysql(1292)
}
