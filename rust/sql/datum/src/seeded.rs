//! The repeatable numbers that `random()` gives after `setseed`. They are those of PostgreSQL 18.

use std::sync::{Mutex, PoisonError};

/// A session's generator: xoroshiro128**, seeded through SplitMix64. It has no state until it gets a seed.
#[derive(Debug, Default)]
pub struct SeededRandom {
    state: Mutex<Option<[u64; 2]>>,
    /// The generators of MySQL's `RAND(seed)` that were used last, the newest at the end.
    mysql: Mutex<Vec<(RandCall, MySqlRandom)>>,
}

/// The start of a statement, the number of a call in it, and its seed.
type RandCall = (i64, i64, u32);

/// The generator of MySQL's `RAND(seed)`.
#[derive(Debug)]
pub(crate) struct MySqlRandom([u64; 2]);

impl MySqlRandom {
    const MODULUS: u64 = 0x3fff_ffff;

    pub fn new(seed: u32) -> MySqlRandom {
        let first = seed.wrapping_mul(0x1_0001).wrapping_add(55_555_555);
        let state = [first, seed.wrapping_mul(0x1000_0001)];
        MySqlRandom(state.map(|part| u64::from(part) % Self::MODULUS))
    }

    pub fn draw(&mut self) -> f64 {
        let [first, second] = &mut self.0;
        *first = (*first * 3 + *second) % Self::MODULUS;
        *second = (*first + *second + 33) % Self::MODULUS;
        *first as f64 / Self::MODULUS as f64
    }
}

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
        *self.state.lock().unwrap_or_else(PoisonError::into_inner) = Some(state);
    }

    /// The next number of a call of `RAND(seed)`.
    pub(crate) fn draw_mysql(&self, call: RandCall) -> f64 {
        const KEPT_MAX: usize = 256;
        let mut all = self.mysql.lock().unwrap_or_else(PoisonError::into_inner);
        let mut generator = match all.iter().rposition(|(known, _)| *known == call) {
            Some(at) => all.remove(at).1,
            None => MySqlRandom::new(call.2),
        };
        if all.len() == KEPT_MAX {
            all.remove(0);
        }
        let number = generator.draw();
        all.push((call, generator));
        number
    }

    /// The next 64 bits, if there was a seed.
    pub(crate) fn draw(&self) -> Option<u64> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let [first, second] = (*state)?;
        let mixed = first ^ second;
        *state = Some([
            first.rotate_left(24) ^ mixed ^ (mixed << 16),
            mixed.rotate_left(37),
        ]);
        Some(first.wrapping_mul(5).rotate_left(7).wrapping_mul(9))
    }
}
