//! The locks and clock of `upload::progress`. The concurrency tests compile that module with replacements for these
//! types, so that a test scheduler controls the interleaving of threads.

pub(crate) use parking_lot::{Condvar, Mutex};
pub(crate) use std::time::Instant;

/// Whether a bug is injected here. Only the concurrency tests return true.
pub(crate) const fn planted(_bug: &str) -> bool {
    false
}
