//! Adapts the size of a repair's writes to the disk.
//!
//! A commit waits for the step that is under way. So steps are made to take about as long as the slowest of a hundred log writes do by
//! themselves, which aims at twice their p99 and does not promise it. How many bytes that is differs from disk to disk, and on a shared
//! one from minute to minute. The process has one size: where its logs lie on unlike disks, the slowest decides.

use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::time::Duration;

/// Smaller steps cost a disk more than their bytes do; larger ones gain nothing.
const BYTES: RangeInclusive<usize> = 96 << 10..=1 << 20;
/// Until the log's writes have a p99.
const FIRST_BYTES: usize = 256 << 10;
/// Log writes that are remembered, and the fewest that have a p99.
const WRITES: RangeInclusive<usize> = 100..=2048;
/// Each step makes the next one larger or smaller by this part: one that a stall has met changes little.
const CHANGE_PART: usize = 16;

/// See the module. It has no clock.
#[derive(Debug)]
pub(crate) struct StepSize {
    bytes: usize,
    /// How long the latest log writes took that had no steps beside them.
    undisturbed: VecDeque<Duration>,
    /// Their p99, once it has been asked for.
    bearable: Option<Duration>,
}

impl StepSize {
    pub(crate) const fn new() -> StepSize {
        StepSize {
            bytes: FIRST_BYTES,
            undisturbed: VecDeque::new(),
            bearable: None,
        }
    }

    /// Of the next step.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// A log write without steps beside it has taken so long.
    pub(crate) fn log_wrote(&mut self, took: Duration) {
        if self.undisturbed.len() == *WRITES.end() {
            self.undisturbed.pop_front();
        }
        self.undisturbed.push_back(took);
        self.bearable = None;
    }

    /// A step of so many bytes has taken so long.
    pub(crate) fn stepped(&mut self, bytes: usize, took: Duration) {
        let Some(bearable) = self.bearable() else {
            return;
        };
        let change = self.bytes / CHANGE_PART;
        if took > bearable {
            self.bytes = (self.bytes - change).max(*BYTES.start());
        } else if bytes >= self.bytes {
            // That a smaller step was soon over says nothing.
            self.bytes = (self.bytes + change).min(*BYTES.end());
        }
    }

    fn bearable(&mut self) -> Option<Duration> {
        let writes = self.undisturbed.len();
        if self.bearable.is_none() && writes >= *WRITES.start() {
            let mut all = Vec::from(self.undisturbed.clone());
            self.bearable = Some(*all.select_nth_unstable(writes - 1 - writes / 100).1);
        }
        self.bearable
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The size in KiB after many steps on a disk that takes so long for a request, and a microsecond for each KiB.
    fn settled(size: &mut StepSize, request_us: u64) -> usize {
        for _ in 0..200 {
            let took = Duration::from_micros(request_us + (size.bytes() >> 10) as u64);
            size.stepped(size.bytes(), took);
        }
        size.bytes() >> 10
    }

    fn write(size: &mut StepSize, times: usize, took_us: u64) {
        (0..times).for_each(|_| size.log_wrote(Duration::from_micros(took_us)));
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
    fn a_few_slow_writes_or_old_ones_allow_nothing() {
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
        (0..100).for_each(|_| size.stepped(4 << 10, Duration::from_micros(100)));
        assert_eq!(size.bytes(), FIRST_BYTES);
    }
}
