//! A clock that moves only when a wait times out.

use std::cell::Cell;
use std::ops::{Add, Sub};
use std::time::Duration;

std::thread_local! {
    static NOW: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// A moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant(Duration);

impl Instant {
    /// The present moment.
    pub fn now() -> Instant {
        Instant(NOW.get())
    }

    /// The time since then.
    pub fn elapsed(&self) -> Duration {
        NOW.get().saturating_sub(self.0)
    }
}

impl Add<Duration> for Instant {
    type Output = Instant;

    fn add(self, by: Duration) -> Instant {
        Instant(self.0 + by)
    }
}

impl Sub for Instant {
    type Output = Duration;

    fn sub(self, earlier: Instant) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

/// So much time passes.
pub fn pass(by: Duration) {
    NOW.set(NOW.get() + by);
}

pub(crate) fn reset() {
    NOW.set(Duration::ZERO);
}
