//! Yields the CPU from scans and compaction to keep commit latency low.
//!
//! Linux lets a thread that computes go on for milliseconds while another one is ready, which is ten times what a commit takes.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// A commit waits for a core no longer than this and one step of the work.
const TURN: Duration = Duration::from_micros(100);
/// A thread waits at most so many times as long as it works. One that computes keeps a core for milliseconds, and who gave way to it
/// after every turn would hardly get on.
const WAIT_PER_WORK: u32 = 3;
/// Beyond that it bears so much: others that compute for a moment do not end its courtesy.
const OWED_MAX: Duration = Duration::from_millis(10);

/// How a thread has shared its core.
#[derive(Clone, Copy)]
struct Share {
    turn_began: Instant,
    /// What it had waited by then, and not made up for.
    owed: Duration,
}

impl Share {
    /// What it is still owed, if its turn is over.
    fn after_turn(self, now: Instant) -> Option<Duration> {
        let worked = now - self.turn_began;
        let owed = self.owed.saturating_sub(worked * WAIT_PER_WORK);
        (worked >= TURN && owed <= OWED_MAX).then_some(owed)
    }
}

thread_local! {
    static SHARE: Cell<Share> = Cell::new(Share { turn_began: Instant::now(), owed: Duration::ZERO });
}

/// To be called between small steps of work: once the thread has had its turn, whoever waits for the core runs.
pub(crate) fn yield_cpu() {
    let (share, now) = (SHARE.get(), Instant::now());
    if let Some(owed) = share.after_turn(now) {
        std::thread::yield_now();
        let turn_began = Instant::now();
        SHARE.set(Share {
            turn_began,
            owed: owed + (turn_began - now),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Beside a compiler a query took fifteen times as long: it gave way after every part.
    #[test]
    fn who_has_waited_long_gets_a_longer_turn() {
        let turn_began = Instant::now();
        let is_over = |owed, worked| {
            Share { turn_began, owed }
                .after_turn(turn_began + worked)
                .is_some()
        };
        assert!(!is_over(Duration::ZERO, TURN / 2) && is_over(OWED_MAX, TURN));
        let owed = OWED_MAX + TURN * 10 * WAIT_PER_WORK;
        assert!(!is_over(owed, TURN * 9) && is_over(owed, TURN * 10));
    }
}
