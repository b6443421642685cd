//! Finds corruption, and copies records and pages between nodes.

pub(crate) mod scrub;
pub(crate) mod transfer;
