//! Where this crate takes its locks and atomics from. `rust/testing/shuttle` compiles the same modules with another `sync`, whose locks are a
//! scheduler's: it decides which thread goes on wherever one takes a lock, and tries thousands of such orders.

pub(crate) use parking_lot::{Mutex, RwLock};
pub(crate) use std::sync::atomic;

/// Whether this concurrency bug is injected: never, except in `rust/testing/shuttle`.
#[inline(always)]
pub(crate) const fn planted(_bug: &str) -> bool {
    false
}
