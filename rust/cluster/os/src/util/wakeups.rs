//! Lets a long wait sleep instead of polling its interrupt.
//!
//! An interrupt is a callback, so a wait must normally call it every few milliseconds. A server knows each event that
//! can interrupt a statement, and unparks the statement's thread for it. Only a deadline has no such event.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// The longest sleep. No wait relies on it.
const SLEEP_MAX: Duration = Duration::from_secs(60);

thread_local! {
    /// If it is set, the thread is unparked for each interrupt that comes before this time.
    static WOKEN_UNTIL: Cell<Option<Instant>> = const { Cell::new(None) };
}

fn with_value<T>(until: Option<Instant>, call: impl FnOnce() -> T) -> T {
    struct Restore(Option<Instant>);
    impl Drop for Restore {
        fn drop(&mut self) {
            WOKEN_UNTIL.set(self.0);
        }
    }
    let _restore = Restore(WOKEN_UNTIL.replace(until));
    call()
}

/// Runs a wait, for a caller that unparks this thread whenever the wait's interrupt becomes true.
pub fn with_wakeups<T>(wait: impl FnOnce() -> T) -> T {
    const FAR: Duration = Duration::from_secs(1 << 30);
    with_value(Some(Instant::now() + FAR), wait)
}

/// Runs a wait whose interrupt also becomes true at a deadline.
#[inline]
pub fn with_deadline<T>(deadline: Option<Instant>, wait: impl FnOnce() -> T) -> T {
    let until = (WOKEN_UNTIL.get()).map(|until| deadline.map_or(until, |at| at.min(until)));
    with_value(until, wait)
}

/// How long a wait may park, if it has just found its interrupt false and would otherwise `poll` so often.
pub fn time_to_next_poll(poll: Duration) -> Duration {
    WOKEN_UNTIL.get().map_or(poll, |until| {
        (until.saturating_duration_since(Instant::now())).min(SLEEP_MAX)
    })
}
