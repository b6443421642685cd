//! SQL statements, their parameters and their results.

mod host;
mod parameters;
pub(crate) mod result;
pub(crate) mod session;
mod values;
