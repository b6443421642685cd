//! SplitMix64, as a seeded generator and as a hash of one number.
//!
//! Stored Bloom filters and the placement of protection groups depend on its output, which must never change.

/// A generator that gives the same numbers for the same seed. Its first number is a good hash of the seed.
#[derive(Clone, Debug)]
pub struct SplitMix(pub u64);

impl SplitMix {
    /// The amount by which each draw advances the state.
    pub const STEP: u64 = 0x9e37_79b9_7f4a_7c15;

    /// The next number.
    #[inline]
    #[expect(clippy::should_implement_trait, reason = "the sequence never ends")]
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(SplitMix::STEP);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// The next number below `end`, or 0 if `end` is 0.
    pub fn below(&mut self, end: u64) -> u64 {
        self.next() % end.max(1)
    }
}
