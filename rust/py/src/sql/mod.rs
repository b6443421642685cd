//! SQL statements, their parameters and their results.

pub(crate) mod functions;
mod parameters;
pub(crate) mod result;
pub(crate) mod session;
pub(crate) mod stored_text;
mod values;
