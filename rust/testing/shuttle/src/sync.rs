//! What `parking_lot` and `std` give the product, made of the scheduler's parts: the same names, the same signatures.

pub mod atomic;
mod locks;
mod parking;
pub mod time;

use std::cell::{Cell, RefCell};

pub use locks::{Condvar, Mutex, MutexGuard, RwLock, WaitTimeoutResult};
pub use shuttle::thread_local;
pub use time::Instant;

/// Threads whose parking loses nothing.
pub mod thread {
    pub use super::parking::{Builder, JoinHandle, Thread, current, park_timeout, spawn};
    pub use shuttle::thread::yield_now;
}

// The tasks of a run share one thread of the machine, so these are theirs together.
std::thread_local! {
    static TIMEOUTS: Cell<bool> = const { Cell::new(false) };
    static PASSES: Cell<bool> = const { Cell::new(false) };
    static MISTAKE: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Whether waits with a limit may end without having been woken, from here to the end of the run.
pub fn allow_timeouts(allowed: bool) {
    TIMEOUTS.set(allowed);
}

/// Whether threads that park with a limit go on at last though nobody wakes them, from here to the end of the run: for waits whose
/// limit is a part of what they are for.
pub fn let_time_pass(passes: bool) {
    PASSES.set(passes);
}

pub(crate) fn time_passes() -> bool {
    PASSES.get()
}

/// Whether a wait with a limit times out now: where that is allowed, one in four.
pub(crate) fn times_out() -> bool {
    TIMEOUTS.get() && one_in(4)
}

/// True in one of `n` cases, as the scheduler's seed decides.
pub fn one_in(n: u32) -> bool {
    use shuttle::rand::Rng;
    shuttle::rand::thread_rng().gen_ratio(1, n)
}

/// Plants a mistake, or none.
pub fn plant(mistake: Option<&str>) {
    MISTAKE.set(mistake.map(str::to_owned));
}

/// Whether this mistake is planted.
pub fn planted(mistake: &str) -> bool {
    MISTAKE.with_borrow(|planted| planted.as_deref() == Some(mistake))
}

/// Before each run.
pub(crate) fn reset() {
    TIMEOUTS.set(false);
    PASSES.set(false);
    time::reset();
}
