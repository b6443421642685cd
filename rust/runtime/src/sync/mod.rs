//! Where the code that threads meet in takes its locks, atomics, threads and clock from. `rust/testing/shuttle` compiles the same modules with
//! another `sync`, whose locks are a scheduler's: it decides which thread goes on wherever one takes a lock or parks, and tries
//! thousands of such orders.

mod condvar;

pub(crate) use condvar::Condvar;
pub(crate) use parking_lot::{Mutex, MutexGuard, RwLock};
pub(crate) use std::sync::atomic;
pub(crate) use std::thread;
pub(crate) use std::thread_local;
pub(crate) use std::time::Instant;

/// Whether a mistake is planted here: never. In `rust/testing/shuttle` one can be, to see that its scenarios find it.
#[inline(always)]
pub(crate) const fn planted(_mistake: &str) -> bool {
    false
}
