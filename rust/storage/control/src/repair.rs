//! The order and back-off of repairs.

use std::time::Duration;

/// Sorts repairs by urgency: groups with the fewest healthy copies come first. The sort is stable.
pub fn sort_by_urgency<T>(repairs: &mut [T], healthy_copies: impl Fn(&T) -> usize) {
    repairs.sort_by_cached_key(healthy_copies);
}

/// The maximum number of copies that receive a repair chunk concurrently.
pub const CONCURRENT_REPAIRS_MAX: usize = 4;

/// The wait after a repair's first failure. It doubles with each failure, up to `BACK_OFF_MAX`.
const BACK_OFF: Duration = Duration::from_millis(200);
/// The longest wait before a failed repair is retried.
const BACK_OFF_MAX: Duration = Duration::from_secs(30);

/// Exponential back-off for one repair. Times are measured from any fixed starting point.
#[derive(Clone, Copy, Debug, Default)]
pub struct BackOff {
    failures: u32,
    until: Duration,
}

impl BackOff {
    /// Whether the back-off has elapsed, so that the repair may continue.
    pub fn is_ready(&self, now: Duration) -> bool {
        self.until <= now
    }

    /// Records a failure, and starts the wait.
    pub fn on_failure(&mut self, now: Duration) {
        let wait = BACK_OFF.saturating_mul(1 << self.failures.min(16));
        self.failures += 1;
        self.until = now + wait.min(BACK_OFF_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_repair_waits_twice_as_long_each_time() {
        let (mut back_off, now) = (BackOff::default(), Duration::from_secs(7));
        assert!(back_off.is_ready(Duration::ZERO));
        for times in [1, 2, 4, 8] {
            back_off.on_failure(now);
            let due = now + BACK_OFF * times;
            assert!(!back_off.is_ready(due - Duration::from_nanos(1)) && back_off.is_ready(due));
        }
        for _ in 0..40 {
            back_off.on_failure(now);
        }
        assert!(!back_off.is_ready(now + BACK_OFF_MAX / 2));
        assert!(back_off.is_ready(now + BACK_OFF_MAX));
    }

    #[test]
    fn the_fewest_healthy_copies_come_first_and_equals_stay_in_order() {
        let mut repairs = [("a", 5), ("b", 3), ("c", 5), ("d", 4), ("e", 3)];
        sort_by_urgency(&mut repairs, |(_, copies)| *copies);
        assert_eq!(repairs.map(|(name, _)| name), ["b", "e", "d", "a", "c"]);
    }
}
