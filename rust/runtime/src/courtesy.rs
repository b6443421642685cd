//! Long work lets commits have a core.
//!
//! Linux lets a thread that computes go on for milliseconds while another one is ready, which is ten times what a commit takes.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// A commit waits for a core no longer than this and one step of the work.
const TURN: Duration = Duration::from_micros(100);
/// The scheduler ends a longer one by itself.
const TURN_MAX: Duration = Duration::from_millis(10);

thread_local! {
    static TURN_ENDS: Cell<Instant> = Cell::new(Instant::now());
}

/// To be called between small steps of work: once the thread has had its turn, whoever waits for the core runs.
pub(crate) fn give_way() {
    let now = Instant::now();
    if now >= TURN_ENDS.get() {
        std::thread::yield_now();
        // Whoever computes keeps the core for milliseconds. The next turn is as long, or this work would hardly get on beside it.
        let back = Instant::now();
        TURN_ENDS.set(back + (back - now).clamp(TURN, TURN_MAX));
    }
}
