//! Adapts the size of a repair's writes to the disk.
//!
//! Background work writes in chunks, called steps, and a commit waits for the step in progress. Steps are sized to take
//! about the p99 latency of undisturbed WAL writes, which aims to keep commits within twice that p99. The right size
//! varies between disks, and over time on a shared disk. The whole process uses one step size, so the slowest of its
//! WAL disks determines it.
//!
//! ```text
//!   WAL p99 = 500 us   a step of 256 KiB takes 400 us -> the next has 272 KiB (+1/16)
//!                      a step of 272 KiB takes 600 us -> the next has 255 KiB (-1/16)
//! ```

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::time::Duration;

/// The range of step sizes. Per-request overhead dominates smaller steps, and larger ones gain nothing.
const STEP_BYTES_RANGE: RangeInclusive<usize> = 96 << 10..=1 << 20;
/// The step size until there are enough samples for a p99.
const INITIAL_STEP_BYTES: usize = 256 << 10;
/// The minimum number of latency samples needed to compute a p99, and the maximum number retained.
const SAMPLE_COUNT_RANGE: RangeInclusive<usize> = 100..=2048;
/// Each step changes the size by `1 / CHANGE_DIVISOR`, so a single stall has little effect.
const CHANGE_DIVISOR: usize = 16;

/// The controller of the step size. Its caller measures the times.
#[derive(Debug)]
pub(crate) struct StepSize {
    bytes: usize,
    /// The latencies of recent WAL writes that overlapped no background step.
    undisturbed: VecDeque<Duration>,
    /// The cached p99 of `undisturbed`.
    target_latency: Option<Duration>,
}

impl StepSize {
    pub(crate) const fn new() -> StepSize {
        StepSize {
            bytes: INITIAL_STEP_BYTES,
            undisturbed: VecDeque::new(),
            target_latency: None,
        }
    }

    /// Returns the size of the next step.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Records the latency of a WAL write that overlapped no background step.
    pub(crate) fn record_wal_write(&mut self, took: Duration) {
        if self.undisturbed.len() == *SAMPLE_COUNT_RANGE.end() {
            self.undisturbed.pop_front();
        }
        self.undisturbed.push_back(took);
        self.target_latency = None;
    }

    /// Adjusts the size after a step of `bytes`.
    pub(crate) fn record_step(&mut self, bytes: usize, took: Duration) {
        let Some(target_latency) = self.target_latency() else {
            return;
        };
        let change = self.bytes / CHANGE_DIVISOR;
        if took > target_latency {
            self.bytes = (self.bytes - change).max(*STEP_BYTES_RANGE.start());
        } else if bytes >= self.bytes {
            // Only a full-size step shows that the size can grow.
            self.bytes = (self.bytes + change).min(*STEP_BYTES_RANGE.end());
        }
    }

    fn target_latency(&mut self) -> Option<Duration> {
        let writes = self.undisturbed.len();
        if self.target_latency.is_none() && writes >= *SAMPLE_COUNT_RANGE.start() {
            let mut all = Vec::from(self.undisturbed.clone());
            self.target_latency = Some(*all.select_nth_unstable(writes - 1 - writes / 100).1);
        }
        self.target_latency
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The size in KiB after 200 steps on a disk that takes `request_us` per request plus 1 us per KiB.
    fn settled(size: &mut StepSize, request_us: u64) -> usize {
        for _ in 0..200 {
            let took = Duration::from_micros(request_us + (size.bytes() >> 10) as u64);
            size.record_step(size.bytes(), took);
        }
        size.bytes() >> 10
    }

    fn write(size: &mut StepSize, times: usize, took_us: u64) {
        (0..times).for_each(|_| size.record_wal_write(Duration::from_micros(took_us)));
    }

    #[test]
    fn a_step_comes_to_take_as_long_as_slow_log_writes() {
        let mut size = StepSize::new();
        write(&mut size, 970, 300);
        write(&mut size, 25, 700);
        write(&mut size, 5, 90_000);
        assert!((465..=535).contains(&settled(&mut size, 200)));
        assert!((185..=215).contains(&settled(&mut size, 500)));
        assert_eq!(settled(&mut size, 5_000), 96);
    }

    #[test]
    fn outliers_and_old_samples_do_not_enlarge_steps() {
        let mut size = StepSize::new();
        write(&mut size, 99, 50_000);
        assert_eq!(settled(&mut size, 200), 256);
        write(&mut size, 1, 50_000);
        assert_eq!(settled(&mut size, 200), 1024);
        write(&mut size, 2048, 250);
        assert_eq!(settled(&mut size, 200), 96);
    }

    #[test]
    fn small_steps_that_are_quick_make_none_larger() {
        let mut size = StepSize::new();
        write(&mut size, 100, 1_000);
        (0..100).for_each(|_| size.record_step(4 << 10, Duration::from_micros(100)));
        assert_eq!(size.bytes(), INITIAL_STEP_BYTES);
    }
}
