//! Decimal numbers of arbitrary precision: their representation, order and rounding.

mod arithmetic;
pub(crate) mod powers;
mod text;

use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use num_bigint::{BigInt, Sign};

use crate::comparison::partial_ord_from_ord;
use crate::error::{Error, Result, SqlState};
use crate::interrupt::spend;

const WHOLE_DIGITS_MAX: i64 = 131_072;
const SCALE_MAX: i64 = 16_383;

/// A `numeric`: an integer with a decimal scale, NaN or an infinity.
///
/// The scale is shown, but does not count in comparisons. NaN equals itself and is the largest value.
#[derive(Clone, Debug)]
pub struct Numeric(Repr);

#[derive(Clone, Debug)]
enum Repr {
    Small(i64, u16),
    /// Only for integers that do not fit in `Small`.
    Big(Arc<BigInt>, u16),
    Infinite {
        negative: bool,
    },
    NaN,
}

const POWERS_OF_TEN: [i64; 19] = {
    let mut powers = [1; 19];
    let mut i = 1;
    while i < powers.len() {
        powers[i] = powers[i - 1] * 10;
        i += 1;
    }
    powers
};

fn power_of_ten(exponent: i64) -> BigInt {
    BigInt::from(10).pow(exponent as u32)
}

fn digit_count(value: &BigInt) -> i64 {
    let at_least = (value.bits().saturating_sub(1) as f64 * std::f64::consts::LOG10_2) as i64 + 1;
    at_least + i64::from(value.magnitude() >= power_of_ten(at_least).magnitude())
}

/// Divides, and rounds ties away from zero.
fn divide_rounded(dividend: &BigInt, divisor: &BigInt) -> BigInt {
    let quotient =
        (dividend.magnitude() * 2u32 + divisor.magnitude()) / (divisor.magnitude() * 2u32);
    BigInt::from_biguint(dividend.sign() * divisor.sign(), quotient)
}

/// Multiplies by a power of ten, and rounds if the exponent is negative.
fn shift(value: &BigInt, exponent: i64) -> BigInt {
    match exponent {
        0 => value.clone(),
        1.. => value * power_of_ten(exponent),
        _ => divide_rounded(value, &power_of_ten(-exponent)),
    }
}

/// Multiplies by a power of ten without an allocation, if the result fits.
fn widened(digits: i128, exponent: i64) -> Option<i128> {
    match digits {
        0 => Some(0),
        _ => digits.checked_mul(10_i128.checked_pow(exponent as u32)?),
    }
}

fn overflow() -> Error {
    SqlState::NUMERIC_VALUE_OUT_OF_RANGE.error("value overflows numeric format")
}

impl Numeric {
    pub(crate) const NAN: Numeric = Numeric(Repr::NaN);
    pub(crate) const ZERO: Numeric = Numeric(Repr::Small(0, 0));
    pub(crate) const ONE: Numeric = Numeric(Repr::Small(1, 0));

    /// The number `unscaled / 10^scale`.
    #[inline]
    pub fn new(unscaled: i128, scale: u16) -> Numeric {
        Numeric(match i64::try_from(unscaled) {
            Ok(small) => Repr::Small(small, scale),
            Err(_) => Repr::Big(Arc::new(unscaled.into()), scale),
        })
    }

    /// The number of digits after the decimal point; zero for NaN and the infinities.
    #[inline]
    pub fn scale(&self) -> u16 {
        match self.0 {
            Repr::Small(_, scale) | Repr::Big(_, scale) => scale,
            _ => 0,
        }
    }

    /// The number times `10^scale`, if that is an integer that fits.
    pub fn unscaled_at(&self, scale: u16) -> Option<i128> {
        let exponent = i64::from(scale) - i64::from(self.scale());
        match self.0 {
            Repr::Small(value, _) if (0..=18).contains(&exponent) => {
                Some(i128::from(value) * i128::from(POWERS_OF_TEN[exponent as usize]))
            }
            Repr::Small(value, _) if exponent >= 0 => widened(value.into(), exponent),
            Repr::Big(ref value, _) if exponent >= 0 => {
                widened(i128::try_from(&**value).ok()?, exponent)
            }
            Repr::Infinite { .. } | Repr::NaN => None,
            _ => {
                let (value, unscaled) = (self.unscaled(), shift(&self.unscaled(), exponent));
                (shift(&unscaled, -exponent) == value).then(|| unscaled.try_into().ok())?
            }
        }
    }

    pub(crate) fn integer(value: i64) -> Numeric {
        Numeric(Repr::Small(value, 0))
    }

    pub(crate) fn infinite(negative: bool) -> Numeric {
        Numeric(Repr::Infinite { negative })
    }

    fn unchecked(unscaled: BigInt, scale: u16) -> Numeric {
        Numeric(match i64::try_from(&unscaled) {
            Ok(small) => Repr::Small(small, scale),
            Err(_) => Repr::Big(Arc::new(unscaled), scale),
        })
    }

    /// The number `unscaled / 10^scale`, if it is within the type's limits.
    fn checked(unscaled: BigInt, scale: i64) -> Result<Numeric> {
        let is_long = unscaled.bits() as i64 > 3 * WHOLE_DIGITS_MAX;
        if scale > SCALE_MAX || is_long && digit_count(&unscaled) - scale > WHOLE_DIGITS_MAX {
            return Err(overflow());
        }
        Ok(Numeric::unchecked(unscaled, scale as u16))
    }

    /// As [`Numeric::checked`], for a scale that may be negative.
    fn at_any_scale(unscaled: &BigInt, scale: i64) -> Result<Numeric> {
        Numeric::checked(shift(unscaled, (-scale).max(0)), scale.max(0))
    }

    /// The digits as an integer; zero for NaN and the infinities.
    fn unscaled(&self) -> BigInt {
        match &self.0 {
            Repr::Small(value, _) => (*value).into(),
            Repr::Big(value, _) => (**value).clone(),
            _ => BigInt::ZERO,
        }
    }

    /// The number times `10^scale`, rounded.
    fn rounded_at(&self, scale: i64) -> BigInt {
        shift(&self.unscaled(), scale - i64::from(self.scale()))
    }

    /// Both numbers at their larger scale, if that needs no allocation.
    #[inline]
    fn aligned_small(&self, other: &Numeric) -> Option<(i128, i128, u16)> {
        let (&Repr::Small(a, a_scale), &Repr::Small(b, b_scale)) = (&self.0, &other.0) else {
            return None;
        };
        if a_scale == b_scale {
            return Some((a.into(), b.into(), a_scale));
        }
        let (a, b) = (i128::from(a), i128::from(b));
        let factor = i128::from(*POWERS_OF_TEN.get(usize::from(a_scale.abs_diff(b_scale)))?);
        Some(if a_scale < b_scale {
            (a * factor, b, b_scale)
        } else {
            (a, b * factor, a_scale)
        })
    }

    fn aligned(&self, other: &Numeric) -> (BigInt, BigInt, i64) {
        let scale = self.scale().max(other.scale()).into();
        (self.rounded_at(scale), other.rounded_at(scale), scale)
    }

    pub(crate) fn is_finite(&self) -> bool {
        matches!(self.0, Repr::Small(..) | Repr::Big(..))
    }

    /// Whether it is NaN.
    pub fn is_nan(&self) -> bool {
        matches!(self.0, Repr::NaN)
    }

    pub(crate) fn is_zero(&self) -> bool {
        matches!(self.0, Repr::Small(0, _))
    }

    pub(crate) fn is_negative(&self) -> bool {
        match &self.0 {
            Repr::Small(value, _) => *value < 0,
            Repr::Big(value, _) => value.sign() == Sign::Minus,
            Repr::Infinite { negative } => *negative,
            Repr::NaN => false,
        }
    }

    /// The power of ten of the first digit, unless the number is zero or not finite.
    pub(crate) fn exponent(&self) -> Option<i64> {
        let digits = match &self.0 {
            Repr::Small(value, _) => i64::from(value.unsigned_abs().checked_ilog10()?) + 1,
            Repr::Big(value, _) => digit_count(value),
            _ => return None,
        };
        Some(digits - 1 - i64::from(self.scale()))
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        match &self.0 {
            Repr::Big(value, _) => 48 + value.bits() as usize / 8,
            _ => 0,
        }
    }

    /// A guess at the work of an operation on it. Most take more than linear time.
    #[inline]
    pub(crate) fn work(&self) -> usize {
        match &self.0 {
            Repr::Big(value, scale) => value.bits() as usize + 8 * usize::from(*scale),
            _ => 8 * usize::from(self.scale()),
        }
    }

    /// Rounds to `scale` digits after the point, with ties away from zero.
    pub(crate) fn round(&self, scale: i64) -> Result<Numeric> {
        let scale = scale.clamp(-WHOLE_DIGITS_MAX - 1, SCALE_MAX);
        let dropped = i64::from(self.scale()) - scale;
        match self.0 {
            Repr::Small(value, _) if scale >= 0 && dropped.abs() <= 18 => {
                let (value, unit) = (
                    i128::from(value),
                    i128::from(POWERS_OF_TEN[dropped.unsigned_abs() as usize]),
                );
                let unscaled = if dropped <= 0 {
                    value * unit
                } else {
                    (value + value.signum() * (unit / 2)) / unit
                };
                Ok(Numeric::new(unscaled, scale as u16))
            }
            Repr::Infinite { .. } | Repr::NaN => Ok(self.clone()),
            _ => {
                spend(8 * dropped.unsigned_abs() as usize)?;
                Numeric::at_any_scale(&self.rounded_at(scale), scale)
            }
        }
    }

    /// Rounds towards zero, to `scale` digits after the point.
    pub(crate) fn truncate(&self, scale: i64) -> Result<Numeric> {
        let scale = scale.max(-WHOLE_DIGITS_MAX);
        let dropped = i64::from(self.scale()) - scale;
        if dropped <= 0 || !self.is_finite() {
            return self.round(scale);
        }
        spend(8 * dropped as usize)?;
        Numeric::at_any_scale(&(self.unscaled() / power_of_ten(dropped)), scale)
    }

    pub(crate) fn floor(&self) -> Result<Numeric> {
        let whole = self.truncate(0)?;
        if whole > *self {
            whole.subtract(&Numeric::ONE)
        } else {
            Ok(whole)
        }
    }

    /// The same number without trailing zeros after the point.
    pub(crate) fn trimmed(&self) -> Numeric {
        match self.0 {
            Repr::Small(mut value, mut scale) => {
                while scale > 0 && value % 10 == 0 {
                    (value, scale) = (value / 10, scale - 1);
                }
                Numeric(Repr::Small(value, scale))
            }
            Repr::Big(ref value, scale) if scale > 0 && !value.bit(0) => {
                let zeros = value
                    .to_string()
                    .bytes()
                    .rev()
                    .take_while(|&digit| digit == b'0')
                    .count();
                let scale = usize::from(scale).saturating_sub(zeros) as u16;
                Numeric::unchecked(self.rounded_at(scale.into()), scale)
            }
            _ => self.clone(),
        }
    }

    /// The nearest integer, if it fits.
    pub(crate) fn to_i64(&self) -> Option<i64> {
        self.round(0).ok()?.unscaled_at(0)?.try_into().ok()
    }

    fn rank(&self) -> u8 {
        match self.0 {
            Repr::Infinite { negative: true } => 0,
            Repr::Small(..) | Repr::Big(..) => 1,
            Repr::Infinite { negative: false } => 2,
            Repr::NaN => 3,
        }
    }
}

impl Ord for Numeric {
    #[inline]
    fn cmp(&self, other: &Numeric) -> Ordering {
        if let Some((a, b, _)) = self.aligned_small(other) {
            return a.cmp(&b);
        }
        // Zero needs no alignment, which takes long if the scales differ much.
        let sign = |number: &Numeric| (!number.is_negative(), !number.is_zero());
        let rough = (self.rank(), sign(self)).cmp(&(other.rank(), sign(other)));
        rough.then_with(|| {
            if self.is_zero() {
                return Ordering::Equal;
            }
            // A quotient often has more than 64 bits, but seldom more than 128.
            let scale = self.scale().max(other.scale());
            if let (Some(a), Some(b)) = (self.unscaled_at(scale), other.unscaled_at(scale)) {
                return a.cmp(&b);
            }
            let (a, b, _) = self.aligned(other);
            a.cmp(&b)
        })
    }
}

partial_ord_from_ord!(Numeric);

impl PartialEq for Numeric {
    fn eq(&self, other: &Numeric) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Numeric {}

impl Hash for Numeric {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self.trimmed().0 {
            Repr::Small(value, scale) => (value, scale).hash(state),
            Repr::Big(value, scale) => (value, scale).hash(state),
            _ => self.rank().hash(state),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Numeric;

    #[test]
    fn digits_are_given_only_if_they_are_exact_and_fit() {
        let large = i128::from(i64::MAX) * 10;
        for (digits, own_scale, scale, expected) in [
            (-15, 1, 3, Some(-1_500)),
            (1, 0, 38, Some(10_i128.pow(38))),
            (2, 0, 38, None),
            (0, 0, 1_000, Some(0)),
            (large, 2, 4, Some(large * 100)),
            (large, 2, 30, None),
            (large, 2, 1, Some(large / 10)),
            (large, 2, 0, None),
        ] {
            let number = Numeric::new(digits, own_scale);
            assert_eq!(number.unscaled_at(scale), expected, "{number:?} at {scale}");
        }
        assert_eq!(Numeric::NAN.unscaled_at(0), None);
    }
}
