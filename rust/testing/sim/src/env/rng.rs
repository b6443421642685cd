//! The only source of randomness in a run: xoshiro256**, seeded by splitmix64. A seed gives the same sequence on every
//! machine.

use std::collections::BTreeMap;

use aurora_page::SplitMix;

/// A random generator. [`Rng::fork`] gives each component its own, so that its draws do not affect the others.
#[derive(Clone, Debug)]
pub struct Rng {
    state: [u64; 4],
}

impl Default for Rng {
    fn default() -> Rng {
        Rng::new(0)
    }
}

impl Rng {
    /// Creates a generator from a seed.
    pub fn new(seed: u64) -> Rng {
        let mut seeds = SplitMix(seed);
        Rng {
            state: std::array::from_fn(|_| seeds.next()),
        }
    }

    /// Derives a new, independent generator from this one.
    pub fn fork(&mut self) -> Rng {
        Rng::new(self.bits())
    }

    /// 64 random bits.
    pub fn bits(&mut self) -> u64 {
        let [a, b, c, d] = &mut self.state;
        let out = b.wrapping_mul(5).rotate_left(7).wrapping_mul(9);
        let t = *b << 17;
        *c ^= *a;
        *d ^= *b;
        *b ^= *c;
        *a ^= *d;
        *c ^= t;
        *d = d.rotate_left(45);
        out
    }

    /// A number below `n`; 0 if `n` is 0.
    pub fn below(&mut self, n: u64) -> u64 {
        ((u128::from(self.bits()) * u128::from(n)) >> 64) as u64
    }

    /// A number in `low..=high`.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        low + self.below(high - low + 1)
    }

    /// An index below `len`.
    pub fn index(&mut self, len: usize) -> usize {
        self.below(len as u64) as usize
    }

    /// True in `per_mille` of 1000 cases.
    pub fn chance(&mut self, per_mille: u32) -> bool {
        self.below(1000) < u64::from(per_mille)
    }

    /// A random element of a non-empty slice.
    pub fn pick<'a, T>(&mut self, from: &'a [T]) -> &'a T {
        &from[self.index(from.len())]
    }

    /// Brings a list into random order.
    pub fn shuffle<T>(&mut self, list: &mut [T]) {
        for i in (1..list.len()).rev() {
            list.swap(i, self.index(i + 1));
        }
    }
}

/// Random choices for the numbered events of many sources, such as the messages of each link. An event's choices depend
/// only on the seed, its source and its number there, so one more event leaves those of all other sources as they were.
#[derive(Debug)]
pub struct Draws {
    seed: u64,
    /// The number of events so far, by source.
    counts: BTreeMap<u64, u64>,
}

impl Draws {
    /// Takes its seed from `rng`.
    pub fn new(mut rng: Rng) -> Draws {
        Draws {
            seed: rng.bits(),
            counts: BTreeMap::new(),
        }
    }

    /// The generator for the next event of `source`.
    pub fn next(&mut self, source: u64) -> Rng {
        let count = self.counts.entry(source).or_default();
        *count += 1;
        let of_source = SplitMix(self.seed ^ source).next();
        Rng::new(SplitMix(of_source ^ *count).next())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_seed_gives_one_sequence() {
        let draw = |seed| {
            let mut rng = Rng::new(seed);
            (0..4).map(|_| rng.bits()).collect::<Vec<_>>()
        };
        assert_eq!(draw(7), draw(7));
        assert_ne!(draw(7), draw(8));
        // The first output for state [1, 2, 3, 4], from the algorithm's description.
        let mut known = Rng {
            state: [1, 2, 3, 4],
        };
        assert_eq!([known.bits(), known.bits()], [11520, 0]);
    }

    #[test]
    fn ranges_are_met_and_kept() {
        let mut rng = Rng::new(1);
        let mut seen = [0u32; 6];
        for _ in 0..6000 {
            seen[rng.between(0, 5) as usize] += 1;
        }
        assert!(seen.iter().all(|n| (800..1200).contains(n)), "{seen:?}");
        assert_eq!(rng.below(0), 0);
        assert!(!rng.chance(0) && rng.chance(1000));
    }
}
