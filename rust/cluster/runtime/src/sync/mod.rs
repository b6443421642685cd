//! The locks, atomics, threads and clock that concurrent code uses.
//!
//! `rust/testing/shuttle` compiles the same modules against another `sync`. Its scheduler picks the next thread at
//! every lock or park, and so tries thousands of interleavings.

mod condvar;

pub(crate) use condvar::Condvar;
pub(crate) use parking_lot::{Mutex, MutexGuard, RwLock};
pub(crate) use std::sync::atomic;
pub(crate) use std::thread;
pub(crate) use std::thread_local;
pub(crate) use std::time::Instant;

/// Whether the named bug is injected. Always false here. `rust/testing/shuttle` turns each bug on to check that its
/// scenarios detect it.
#[inline(always)]
pub(crate) const fn planted(_mistake: &str) -> bool {
    false
}
