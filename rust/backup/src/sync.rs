//! The locks and clock of `upload::progress`. The concurrency tests compile that file against
//! their scheduler's versions.

pub(crate) use parking_lot::{Condvar, Mutex};
pub(crate) use std::time::Instant;

/// Whether a bug is injected here. Only the concurrency tests return true.
pub(crate) const fn planted(_bug: &str) -> bool {
    false
}
