//! Exact summation of floats, which gives the same result in any order, on any CPU and with any number of nodes.
//!
//! The sum is a fixed-point integer of about 2,200 bits, in units of the smallest float (2^-1074). Each limb holds 32
//! bits in an `i64`, so that carries can be deferred. The result is rounded once, at the end.
//!
//! ```text
//!   add  1e300   changes limbs 63 and 64
//!   add  1.0     is 2^1074 units, so adds 2^18 to limb 33
//!   add -1e300   returns limbs 63 and 64 to zero; the sum is 1.0, where float addition gives 0.0
//! ```

use crate::aggregate::decode::Reader;

/// The number of bits in a limb (one digit of the big integer).
const LIMB: u32 = 32;
/// Enough limbs for 2,046 exponents, a mantissa of 53 bits, and 2^63 addends.
const LIMBS: usize = 68;
/// Carries are propagated after this many additions, before a limb can overflow.
const CARRY_EVERY: u32 = 1 << 30;

/// The exact sum of floats.
#[derive(Clone, Debug)]
pub(crate) struct FloatSum {
    limbs: Box<[i64; LIMBS]>,
    added: u32,
    nan: bool,
    pos_infinity: bool,
    neg_infinity: bool,
}

impl Default for FloatSum {
    fn default() -> FloatSum {
        FloatSum {
            limbs: Box::new([0; LIMBS]),
            added: 0,
            nan: false,
            pos_infinity: false,
            neg_infinity: false,
        }
    }
}

impl FloatSum {
    /// Adds a value.
    pub(crate) fn add(&mut self, value: f64) {
        let bits = value.to_bits();
        let exponent = (bits >> 52 & 0x7FF) as u32;
        let fraction = bits & ((1 << 52) - 1);
        if exponent == 0x7FF {
            self.nan |= fraction != 0;
            self.pos_infinity |= fraction == 0 && value > 0.0;
            self.neg_infinity |= fraction == 0 && value < 0.0;
            return;
        }
        let (mantissa, shift) = if exponent == 0 {
            (fraction, 0)
        } else {
            (fraction | 1 << 52, exponent - 1)
        };
        let wide = u128::from(mantissa) << (shift % LIMB);
        let at = (shift / LIMB) as usize;
        let sign = if bits >> 63 == 1 { -1 } else { 1 };
        for (limb, part) in self.limbs[at..at + 3].iter_mut().zip(0..) {
            *limb += sign * ((wide >> (LIMB * part)) as u32 as i64);
        }
        self.added += 1;
        if self.added >= CARRY_EVERY {
            self.carry();
        }
    }

    /// Adds another sum.
    pub(crate) fn merge(&mut self, other: &FloatSum) {
        self.carry();
        let mut other = other.clone();
        other.carry();
        for (limb, more) in self.limbs.iter_mut().zip(other.limbs.iter()) {
            *limb += more;
        }
        self.carry();
        self.nan |= other.nan;
        self.pos_infinity |= other.pos_infinity;
        self.neg_infinity |= other.neg_infinity;
    }

    /// Propagates carries, so that every limb but the last is in `0..2^32`.
    fn carry(&mut self) {
        let mut carry = 0;
        for limb in &mut self.limbs[..LIMBS - 1] {
            let value = *limb + carry;
            *limb = value & ((1 << LIMB) - 1);
            carry = value >> LIMB;
        }
        self.limbs[LIMBS - 1] += carry;
        self.added = 0;
    }

    /// Serialises the sum: flags for NaN and the two infinities, the signed top limb, the index range of the other
    /// non-zero limbs, and those limbs.
    pub(crate) fn put(&mut self, out: &mut Vec<u8>) {
        self.carry();
        let flag = |set: bool, bit: u8| u8::from(set) << bit;
        out.push(flag(self.nan, 0) | flag(self.pos_infinity, 1) | flag(self.neg_infinity, 2));
        out.extend_from_slice(&self.limbs[LIMBS - 1].to_le_bytes());
        let limbs = &self.limbs[..LIMBS - 1];
        let first = limbs.iter().position(|limb| *limb != 0).unwrap_or(0);
        let end = limbs
            .iter()
            .rposition(|limb| *limb != 0)
            .map_or(0, |last| last + 1);
        out.extend_from_slice(&[first as u8, end as u8]);
        for limb in limbs.get(first..end).unwrap_or_default() {
            out.extend_from_slice(&(*limb as u32).to_le_bytes());
        }
    }

    /// Deserialises a sum written by [`put`](Self::put).
    pub(crate) fn read(from: &mut Reader<'_>) -> Option<FloatSum> {
        let mut sum = FloatSum::default();
        let [flags] = from.array()?;
        (sum.nan, sum.pos_infinity, sum.neg_infinity) =
            (flags & 1 != 0, flags & 2 != 0, flags & 4 != 0);
        sum.limbs[LIMBS - 1] = i64::from_le_bytes(from.array()?);
        let [first, end] = from.array()?;
        for limb in sum.limbs[..LIMBS - 1].get_mut(first.into()..end.into())? {
            *limb = u32::from_le_bytes(from.array()?).into();
        }
        Some(sum)
    }

    /// Returns the sum, rounded to the nearest float with ties to even.
    pub(crate) fn value(&self) -> f64 {
        if self.nan || self.pos_infinity && self.neg_infinity {
            return f64::NAN;
        }
        if self.pos_infinity || self.neg_infinity {
            return if self.pos_infinity {
                f64::INFINITY
            } else {
                f64::NEG_INFINITY
            };
        }
        let mut sum = self.clone();
        sum.carry();
        let negative = sum.limbs[LIMBS - 1] < 0;
        if negative {
            sum.limbs.iter_mut().for_each(|limb| *limb = -*limb);
            sum.carry();
        }
        let magnitude = round(&sum.limbs);
        if negative { -magnitude } else { magnitude }
    }
}

/// Rounds a non-negative sum to the nearest float.
fn round(limbs: &[i64; LIMBS]) -> f64 {
    let Some(top) = limbs.iter().rposition(|limb| *limb != 0) else {
        return 0.0;
    };
    let bit = |at: u64| limbs[(at / 32) as usize] >> (at % 32) & 1 == 1;
    let high = top as u64 * 32 + u64::from(63 - (limbs[top] as u64).leading_zeros());
    if high < 53 {
        // Below 2^53 units, the value is exactly representable.
        let units = limbs[0] as u64 | (limbs[1] as u64) << 32;
        return from_units(units, 0);
    }
    let cut = high - 52;
    let mut mantissa = (cut..=high)
        .rev()
        .fold(0u64, |m, at| m << 1 | u64::from(bit(at)));
    let half = bit(cut - 1);
    let below = (0..cut - 1).any(bit);
    if half && (below || mantissa & 1 == 1) {
        mantissa += 1;
    }
    from_units(mantissa, cut)
}

/// Returns the float for `mantissa * 2^shift` units. Rounding up may have made the mantissa 2^53, which is
/// renormalised.
fn from_units(mantissa: u64, shift: u64) -> f64 {
    let (mantissa, shift) = if mantissa >> 53 == 1 {
        (mantissa >> 1, shift + 1)
    } else {
        (mantissa, shift)
    };
    if mantissa >> 52 == 0 {
        // A subnormal float, for which `shift` is 0.
        return f64::from_bits(mantissa);
    }
    let exponent = shift + 1;
    if exponent >= 0x7FF {
        return f64::INFINITY;
    }
    f64::from_bits(exponent << 52 | (mantissa & ((1 << 52) - 1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sum(values: &[f64]) -> f64 {
        let mut sum = FloatSum::default();
        values.iter().for_each(|value| sum.add(*value));
        sum.value()
    }

    #[test]
    fn single_values_come_back() {
        for value in [
            0.0,
            1.0,
            -1.5,
            f64::MIN_POSITIVE,
            f64::from_bits(1),
            f64::from_bits((1 << 52) - 1),
            f64::MAX,
            f64::MIN,
            std::f64::consts::PI,
            1e-310,
            4_503_599_627_370_497.5,
        ] {
            assert_eq!(sum(&[value]), value, "{value:?}");
        }
    }

    #[test]
    fn sums_are_exact_and_rounded_once() {
        assert_eq!(sum(&[1e300, 1.0, -1e300]), 1.0);
        assert_eq!(sum(&[0.1; 10]), 1.0);
        assert_eq!(sum(&[1.0, 1e-17, 1e-17]), 1.0);
        assert_eq!(
            sum(&[9_007_199_254_740_992.0, 1.0]),
            9_007_199_254_740_992.0
        );
        assert_eq!(
            sum(&[9_007_199_254_740_992.0, 1.0, f64::from_bits(1)]),
            9_007_199_254_740_994.0
        );
        assert_eq!(
            sum(&[9_007_199_254_740_994.0, 1.0]),
            9_007_199_254_740_996.0
        );
        assert_eq!(sum(&[f64::MAX, f64::MAX]), f64::INFINITY);
        assert_eq!(sum(&[f64::MAX, f64::MAX, f64::MIN]), f64::MAX);
        assert_eq!(sum(&[f64::INFINITY, 1.0]), f64::INFINITY);
        assert!(sum(&[f64::INFINITY, f64::NEG_INFINITY]).is_nan());
        assert!(sum(&[f64::NAN, 1.0]).is_nan());
        assert_eq!(sum(&[-1e308, -1e308, 1e308, 1e308, 3.5]), 3.5);
    }

    #[test]
    fn the_order_does_not_matter() {
        let mut seed = 7u64;
        let mut values: Vec<f64> = (0..1000)
            .map(|_| {
                seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                let value = f64::from_bits(seed);
                if value.is_finite() { value } else { 1.0 }
            })
            .collect();
        let forward = sum(&values);
        values.reverse();
        assert_eq!(sum(&values).to_bits(), forward.to_bits());
        let (left, right) = values.split_at(300);
        let (mut a, mut b) = (FloatSum::default(), FloatSum::default());
        left.iter().for_each(|value| a.add(*value));
        right.iter().for_each(|value| b.add(*value));
        a.merge(&b);
        assert_eq!(a.value().to_bits(), forward.to_bits());
    }
}
