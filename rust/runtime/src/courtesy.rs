//! Long work lets commits have a core.
//!
//! Linux lets a thread that computes go on for milliseconds while another one is ready, which is ten times what a commit takes.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// A commit waits for a core no longer than this and one step of the work.
const TURN: Duration = Duration::from_micros(100);

thread_local! {
    static TURN_BEGAN: Cell<Instant> = Cell::new(Instant::now());
}

/// To be called between small steps of work: once the thread has had its turn, whoever waits for the core runs.
pub(crate) fn give_way() {
    if TURN_BEGAN.get().elapsed() >= TURN {
        std::thread::yield_now();
        TURN_BEGAN.set(Instant::now());
    }
}
