//! SQL statements, their parameters and their results.

mod arrow;
pub(crate) mod block_file;
pub(crate) mod functions;
mod parameters;
pub(crate) mod result;
pub(crate) mod session;
pub(crate) mod stored_text;
pub(crate) mod tables;
mod values;
