//! Schema changes and table statistics.

pub(crate) mod alter;
pub(crate) mod constraints;
pub(crate) mod statistics;
