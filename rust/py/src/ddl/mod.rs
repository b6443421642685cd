//! Schema changes and table statistics.

pub(crate) mod alter;
pub(crate) mod constraints;
pub(crate) mod objects;
pub(crate) mod scope;
pub(crate) mod statistics;
pub(crate) mod tables;
