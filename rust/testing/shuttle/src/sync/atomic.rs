//! The scheduler's atomics.

use std::ops::Deref;
use std::sync::OnceLock;

use shuttle::sync::atomic as scheduled;
pub use shuttle::sync::atomic::*;

/// Creates the scheduler's atomic at its first use. That is slow, and every run starts a volume with 65,536 of them, of which it uses a few.
#[derive(Debug, Default)]
pub struct AtomicU64 {
    initial: u64,
    inner: OnceLock<Box<scheduled::AtomicU64>>,
}

impl AtomicU64 {
    /// An atomic with this value.
    pub const fn new(initial: u64) -> AtomicU64 {
        AtomicU64 {
            initial,
            inner: OnceLock::new(),
        }
    }
}

impl Deref for AtomicU64 {
    type Target = scheduled::AtomicU64;

    fn deref(&self) -> &scheduled::AtomicU64 {
        let create = || Box::new(scheduled::AtomicU64::new(self.initial));
        self.inner.get_or_init(create)
    }
}
