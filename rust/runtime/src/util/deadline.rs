//! Lets a test on a slow machine lengthen the fixed deadlines that no option sets.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

static FACTOR: AtomicU32 = AtomicU32::new(1);

/// Multiplies the fixed deadlines of this process from now on. Only tests call it.
#[doc(hidden)]
pub fn stretch_deadlines(factor: u16) {
    FACTOR.store(factor.max(1).into(), Ordering::Relaxed);
}

pub(crate) fn scaled_timeout(deadline: Duration) -> Duration {
    deadline * FACTOR.load(Ordering::Relaxed)
}
