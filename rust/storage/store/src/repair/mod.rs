//! Finds corruption, and copies records and pages between nodes.

mod import;
pub(crate) mod scrub;
pub(crate) mod transfer;
