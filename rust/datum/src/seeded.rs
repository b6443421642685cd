//! The repeatable numbers that `random()` gives after `setseed`. They are those of PostgreSQL 15.

use std::sync::{Mutex, PoisonError};

/// A session's generator: xoroshiro128**, seeded through SplitMix64. It has no state until it gets a seed.
#[derive(Debug, Default)]
pub struct SeededRandom(Mutex<Option<[u64; 2]>>);

impl SeededRandom {
    /// `seed` is between -1 and 1.
    pub(crate) fn seed(&self, seed: f64) {
        let start = ((((1_i64 << 52) - 1) as f64 * seed) as i64).cast_unsigned();
        let state = [1_u64, 2].map(|round| {
            let x = start.wrapping_add(round.wrapping_mul(0x9e37_79b9_7f4a_7c15));
            let x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            let x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
            x ^ (x >> 31)
        });
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(state);
    }

    /// The next 64 bits, if there was a seed.
    pub(crate) fn draw(&self) -> Option<u64> {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let [first, second] = (*state)?;
        let mixed = first ^ second;
        *state = Some([
            first.rotate_left(24) ^ mixed ^ (mixed << 16),
            mixed.rotate_left(37),
        ]);
        Some(first.wrapping_mul(5).rotate_left(7).wrapping_mul(9))
    }
}
