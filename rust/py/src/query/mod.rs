//! Scans as Python classes. `aurora_session` plans and runs them.

mod answer;
mod join;
pub(crate) mod options;
pub(crate) mod scan;
