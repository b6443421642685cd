//! The locks, atomics, threads and clock that concurrent code uses.
//!
//! `rust/testing/shuttle` compiles the same modules against another `sync`. Its scheduler picks the next thread at
//! every lock or park, and so tries thousands of interleavings.

mod condvar;

pub use condvar::Condvar;
pub use parking_lot::{Mutex, MutexGuard, RwLock};
pub use std::sync::atomic;
pub use std::thread;
pub use std::thread_local;
pub use std::time::Instant;

/// Whether the named bug is injected. Always false here. `rust/testing/shuttle` turns each bug on to check that its
/// scenarios detect it.
#[inline(always)]
pub const fn planted(_mistake: &str) -> bool {
    false
}
