//! A seeded random number generator (SplitMix64).

use std::time::Duration;

use aurora_page::SplitMix;

use crate::sync::atomic::{AtomicU64, Ordering};

/// A seeded generator that threads can share.
#[derive(Debug, Default)]
pub struct Rng(AtomicU64);

impl Rng {
    /// Restarts the sequence from `seed`.
    pub fn seed(&self, seed: u64) {
        self.0.store(seed, Ordering::Relaxed);
    }

    /// The next number.
    pub fn next(&self) -> u64 {
        SplitMix(self.0.fetch_add(SplitMix::STEP, Ordering::Relaxed)).next()
    }

    /// A number below `end`, which is not 0.
    pub fn below(&self, end: u64) -> u64 {
        self.next() % end.max(1)
    }

    /// Returns true with the given probability.
    pub fn percent(&self, percent: u8) -> bool {
        self.below(100) < u64::from(percent)
    }

    /// Draws a delay, or `None` if this operation is not delayed.
    pub fn delay(&self, delay: Delay) -> Option<Duration> {
        let span = delay.most.saturating_sub(delay.least).as_micros() as u64;
        let is_hit = delay.percent >= 100 || self.percent(delay.percent);
        is_hit.then(|| delay.least + Duration::from_micros(self.below(span + 1)))
    }
}

/// A random delay that applies to a percentage of operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Delay {
    /// The shortest delay.
    pub least: Duration,
    /// The longest delay.
    pub most: Duration,
    /// The percentage of operations that are delayed.
    pub percent: u8,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_seed_gives_one_sequence() {
        let (a, b) = (Rng::default(), Rng::default());
        a.seed(7);
        b.seed(7);
        let draw = |rng: &Rng| (0..100).map(|_| rng.below(1000)).collect::<Vec<_>>();
        assert_eq!(draw(&a), draw(&b));
        assert_ne!(draw(&a), {
            b.seed(8);
            draw(&b)
        });
    }

    #[test]
    fn percent_is_a_share() {
        let rng = Rng::default();
        let hits = (0..10_000).filter(|_| rng.percent(30)).count();
        assert!((2_700..3_300).contains(&hits), "{hits}");
        assert!((0..1000).all(|_| rng.percent(100) && !rng.percent(0)));
    }
}
