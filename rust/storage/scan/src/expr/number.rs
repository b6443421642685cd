//! Scalar arithmetic. An exact number is an unscaled integer with a scale: 1.50 is 150 at scale 2.

use super::Arithmetic;
use super::error::EvalError;
use crate::decimal::format_decimal;

/// The largest exponent for which a power of ten fits in an `i128`.
pub const POW10_MAX: u8 = 38;

const POW10: [i128; POW10_MAX as usize + 1] = {
    let mut powers = [1; POW10_MAX as usize + 1];
    let mut at = 1;
    while at < powers.len() {
        powers[at] = powers[at - 1] * 10;
        at += 1;
    }
    powers
};

/// Returns `10^by`, or `None` if it overflows an `i128`.
#[inline]
pub fn pow10(by: u8) -> Option<i128> {
    POW10.get(usize::from(by)).copied()
}

/// Returns `10^by` as a float. The result is exact up to `10^22`, and is rounded identically on every machine beyond
/// that.
pub(crate) fn pow10_float(by: u8) -> f64 {
    (0..by).fold(1.0, |power, _| power * 10.0)
}

/// Returns the float that is nearest to an exact number.
pub(crate) fn nearest_float(unscaled: i128, scale: u8) -> f64 {
    // Both operands are exact as floats here, so the division is the only rounding.
    if scale <= 22 && unscaled.unsigned_abs() <= 1 << f64::MANTISSA_DIGITS {
        return unscaled as f64 / pow10_float(scale);
    }
    let text = format_decimal(unscaled, scale);
    text.parse().unwrap_or(f64::NAN)
}

/// Increases the scale by `by` digits.
#[inline]
pub(super) fn rescale(unscaled: i128, by: u8) -> Result<i128, EvalError> {
    if by == 0 {
        return Ok(unscaled);
    }
    pow10(by)
        .and_then(|power| unscaled.checked_mul(power))
        .ok_or_else(EvalError::digits)
}

/// Converts to another scale. Returns `None` on overflow or loss of digits.
pub(crate) fn at_scale(unscaled: i128, from: u8, to: u8) -> Option<i128> {
    if from <= to {
        return rescale(unscaled, to - from).ok();
    }
    let power = pow10(from - to)?;
    (unscaled % power == 0).then(|| unscaled / power)
}

/// Divides by `10^digits`, rounding ties to even.
pub fn round_half_even(unscaled: i128, digits: u8) -> i128 {
    let Some(power) = pow10(digits) else {
        return 0;
    };
    let (quotient, rest) = (unscaled.div_euclid(power), unscaled.rem_euclid(power));
    let half = power / 2;
    if digits > 0 && (rest > half || rest == half && quotient % 2 != 0) {
        quotient + 1
    } else {
        quotient
    }
}

/// Applies an operator to two `(unscaled value, scale)` pairs. A sum or difference has the larger scale, and a product
/// has the sum of the scales.
pub(super) fn exact(
    operator: Arithmetic,
    (a, s): (i128, u8),
    (b, t): (i128, u8),
) -> Result<i128, EvalError> {
    let scale = s.max(t);
    let result = match operator {
        Arithmetic::Add => rescale(a, scale - s)?.checked_add(rescale(b, scale - t)?),
        Arithmetic::Sub => rescale(a, scale - s)?.checked_sub(rescale(b, scale - t)?),
        Arithmetic::Mul => a.checked_mul(b),
        Arithmetic::Div | Arithmetic::FloorDiv | Arithmetic::Mod if b == 0 => {
            return Err(EvalError::DivisionByZero);
        }
        Arithmetic::Div | Arithmetic::FloorDiv => {
            let floor = a.checked_div(b).map(|quotient| {
                let uneven = a.checked_rem(b).is_some_and(|rest| rest != 0);
                quotient - i128::from(uneven && (a < 0) != (b < 0))
            });
            floor.filter(|_| operator == Arithmetic::FloorDiv)
        }
        Arithmetic::Mod => a.checked_rem(b).map(|rest| {
            if rest != 0 && (rest < 0) != (b < 0) {
                rest + b
            } else {
                rest
            }
        }),
    };
    result.ok_or_else(EvalError::digits)
}

/// Applies an operator to two floats.
pub(super) fn float(operator: Arithmetic, a: f64, b: f64) -> Result<f64, EvalError> {
    Ok(match operator {
        Arithmetic::Add => a + b,
        Arithmetic::Sub => a - b,
        Arithmetic::Mul => a * b,
        // 0/0 is NaN, as in Polars, so that the ratio of two empty sums does not fail.
        Arithmetic::Div if a == 0.0 && b == 0.0 => f64::NAN,
        Arithmetic::Div | Arithmetic::FloorDiv | Arithmetic::Mod if b == 0.0 => {
            return Err(EvalError::DivisionByZero);
        }
        Arithmetic::Div => a / b,
        Arithmetic::FloorDiv => (a / b).floor(),
        Arithmetic::Mod => a - b * (a / b).floor(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn halves_go_to_the_even_neighbour() {
        for (unscaled, expected) in [
            (125, 12),
            (135, 14),
            (-125, -12),
            (-135, -14),
            (126, 13),
            (-126, -13),
        ] {
            assert_eq!(round_half_even(unscaled, 1), expected);
        }
        assert_eq!(round_half_even(7, 0), 7);
    }

    #[test]
    fn integers_divide_as_in_python() {
        for (a, b, quotient, rest) in [
            (7, 2, 3, 1),
            (-7, 2, -4, 1),
            (7, -2, -4, -1),
            (-7, -2, 3, -1),
        ] {
            assert_eq!(exact(Arithmetic::FloorDiv, (a, 0), (b, 0)), Ok(quotient));
            assert_eq!(exact(Arithmetic::Mod, (a, 0), (b, 0)), Ok(rest));
        }
        assert_eq!(
            exact(Arithmetic::Mod, (1, 0), (0, 0)),
            Err(EvalError::DivisionByZero)
        );
        assert!(exact(Arithmetic::FloorDiv, (i128::MIN, 0), (-1, 0)).is_err());
    }

    /// Converting to float and then dividing would round twice, and turn 0.99...9 (38 digits) into more than 1.
    #[test]
    fn the_nearest_float_is_rounded_once() {
        for (text, scale) in [
            ("99999999999999.99", 2),
            ("0.99999999999999999999999999999999999999", 38),
            ("-1234567890.0987654321", 10),
            ("0.1", 1),
        ] {
            let digits: i128 = text.replace('.', "").parse().unwrap();
            assert_eq!(
                nearest_float(digits, scale),
                text.parse::<f64>().unwrap(),
                "{text}"
            );
        }
    }

    #[test]
    fn scales_are_joined_exactly() {
        assert_eq!(exact(Arithmetic::Add, (1, 1), (25, 2)), Ok(35));
        assert_eq!(exact(Arithmetic::Mul, (105, 2), (2, 0)), Ok(210));
        assert!(exact(Arithmetic::Add, (i128::MAX, 0), (1, 1)).is_err());
    }
}
