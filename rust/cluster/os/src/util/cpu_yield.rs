//! Makes scans and compaction yield the CPU, to keep commit latency low.
//!
//! Linux lets a CPU-bound thread run for milliseconds while another is runnable. That is ten times a commit's latency.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// How long a thread works before it yields. A commit waits for a core for at most this long plus one step of that
/// work.
const TIME_SLICE: Duration = Duration::from_micros(100);
/// The maximum ratio of a thread's waiting time to its working time. A CPU-bound competitor keeps the core for
/// milliseconds, so a thread that yielded after every time slice (*turn*) would starve.
const WAIT_PER_WORK: u32 = 3;
/// The waiting time tolerated beyond that ratio, so that a short burst of competition does not stop the yielding.
const OWED_MAX: Duration = Duration::from_millis(10);

/// A thread's account of the CPU time that it has yielded.
#[derive(Clone, Copy)]
struct YieldAccount {
    turn_began: Instant,
    /// The time spent waiting after yields, minus `WAIT_PER_WORK` times the time spent working, as of `turn_began`.
    owed: Duration,
}

impl YieldAccount {
    /// Returns the remaining `owed` time if the thread should yield now.
    fn after_turn(self, now: Instant) -> Option<Duration> {
        let worked = now - self.turn_began;
        let owed = self.owed.saturating_sub(worked * WAIT_PER_WORK);
        (worked >= TIME_SLICE && owed <= OWED_MAX).then_some(owed)
    }
}

thread_local! {
    static ACCOUNT: Cell<YieldAccount> = Cell::new(YieldAccount { turn_began: Instant::now(), owed: Duration::ZERO });
}

/// Yields the CPU if the thread's turn is over. Call it between small steps of work.
pub fn yield_cpu() {
    let (share, now) = (ACCOUNT.get(), Instant::now());
    if let Some(owed) = share.after_turn(now) {
        std::thread::yield_now();
        let turn_began = Instant::now();
        ACCOUNT.set(YieldAccount {
            turn_began,
            owed: owed + (turn_began - now),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Yielding after every turn makes a query fifteen times slower while a compiler runs.
    #[test]
    fn a_thread_that_waited_long_gets_a_longer_turn() {
        let turn_began = Instant::now();
        let is_over = |owed, worked| {
            YieldAccount { turn_began, owed }
                .after_turn(turn_began + worked)
                .is_some()
        };
        assert!(!is_over(Duration::ZERO, TIME_SLICE / 2) && is_over(OWED_MAX, TIME_SLICE));
        let owed = OWED_MAX + TIME_SLICE * 10 * WAIT_PER_WORK;
        assert!(!is_over(owed, TIME_SLICE * 9) && is_over(owed, TIME_SLICE * 10));
    }
}
