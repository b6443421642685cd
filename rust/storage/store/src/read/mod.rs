//! Reads from a node: pages as of an LSN, and commits by time.

pub(crate) mod chain;
pub(crate) mod commit_times;
pub(crate) mod materialize;
pub(crate) mod scan;
