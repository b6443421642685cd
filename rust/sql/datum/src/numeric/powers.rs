//! Roots, logarithms and powers. They are computed in binary fixed point with spare digits, then
//! rounded to the scale that PostgreSQL chooses.

use std::f64::consts::{LN_10, LOG2_10, LOG10_E};

use num_bigint::BigInt;

use super::arithmetic::{INEXACT_SCALE_MAX, SIGNIFICANT_DIGITS, inexact_scale};
use super::{
    Numeric, WHOLE_DIGITS_MAX, digit_count, divide_rounded, overflow, power_of_ten, shift,
};
use crate::error::{Error, Result, SqlState};
use crate::interrupt::spend;

/// `exp` overflows from this argument on.
const EXP_ARGUMENT_MAX: f64 = 6000.0;

/// Arithmetic on integers that count units of `2^-bits`.
#[derive(Clone, Copy)]
struct Fixed {
    bits: u64,
}

impl Fixed {
    /// Enough bits for `digits` decimal digits after the point.
    fn with_digits(digits: i64) -> Result<Fixed> {
        // The time of a logarithm grows with the cube of the precision.
        if digits > 6000 {
            return Err(overflow());
        }
        Ok(Fixed {
            bits: (digits.max(0) as f64 * LOG2_10) as u64 + 128,
        })
    }

    fn one(self) -> BigInt {
        BigInt::from(1) << self.bits
    }

    /// The product, rounded towards zero so that a series reaches zero.
    fn multiply(self, a: &BigInt, b: &BigInt) -> Result<BigInt> {
        spend((a.bits() + b.bits()) as usize)?;
        Ok(BigInt::from_biguint(
            a.sign() * b.sign(),
            (a.magnitude() * b.magnitude()) >> self.bits,
        ))
    }

    /// The logarithm of `x` between 1/2 and 2, as `2 atanh((x - 1) / (x + 1))`.
    fn ln_near_one(self, x: &BigInt) -> Result<BigInt> {
        let mut power = ((x - self.one()) << self.bits) / (x + self.one());
        let square = self.multiply(&power, &power)?;
        let (mut sum, mut divisor) = (BigInt::ZERO, 1u32);
        while power != BigInt::ZERO {
            sum += &power / divisor;
            power = self.multiply(&power, &square)?;
            divisor += 2;
        }
        Ok(sum * 2)
    }

    fn ln(self, x: &Numeric) -> Result<BigInt> {
        let (numerator, denominator) = (x.unscaled(), power_of_ten(x.scale().into()));
        let (up, down) = (denominator.bits(), numerator.bits());
        let reduced = (numerator << (self.bits + up)) / (denominator << down);
        let ln_two = self.ln_near_one(&(self.one() * 2))?;
        Ok(self.ln_near_one(&reduced)? + ln_two * (down as i64 - up as i64))
    }

    fn exp(self, x: &BigInt) -> Result<BigInt> {
        let halvings = (x.bits() + 8).saturating_sub(self.bits);
        let x = x >> halvings;
        let (mut sum, mut term, mut index) = (BigInt::ZERO, self.one(), 1u32);
        while term != BigInt::ZERO {
            sum += &term;
            term = self.multiply(&term, &x)? / index;
            index += 1;
        }
        (0..halvings).try_fold(sum, |power, _| self.multiply(&power, &power))
    }

    fn to_numeric(self, x: &BigInt, scale: i64) -> Result<Numeric> {
        Numeric::checked(divide_rounded(&shift(x, scale), &self.one()), scale)
    }
}

/// Refuses the square root of a negative number.
pub(crate) fn check_root(x: f64) -> Result<f64> {
    if x < 0.0 {
        return Err(SqlState::INVALID_ARGUMENT_FOR_POWER_FUNCTION
            .error("cannot take square root of a negative number"));
    }
    Ok(x)
}

/// Refuses the logarithm of a number that is not positive.
pub(crate) fn check_logarithm(x: f64) -> Result<f64> {
    if x <= 0.0 {
        let what = if x == 0.0 {
            "zero"
        } else {
            "a negative number"
        };
        return Err(SqlState::INVALID_ARGUMENT_FOR_LOGARITHM
            .error(format!("cannot take logarithm of {what}")));
    }
    Ok(x)
}

/// Refuses a power that has no real value.
pub(crate) fn check_power(base: f64, exponent: f64, is_fractional: bool) -> Result<()> {
    let message = if base == 0.0 && exponent < 0.0 {
        "zero raised to a negative power is undefined"
    } else if base < 0.0 && is_fractional {
        "a negative number raised to a non-integer power yields a complex result"
    } else {
        return Ok(());
    };
    Err(SqlState::INVALID_ARGUMENT_FOR_POWER_FUNCTION.error(message))
}

impl Numeric {
    pub(crate) fn sqrt(&self) -> Result<Numeric> {
        check_root(self.class())?;
        self.sqrt_at(inexact_scale(self.first_group().0 * 2 + 1, self.scale()))
    }

    /// The square root of a number that is not negative, rounded to `scale`.
    pub(crate) fn sqrt_at(&self, scale: i64) -> Result<Numeric> {
        if !self.is_finite() {
            return Ok(self.clone());
        }
        let exact = (scale + 1).max(self.scale().into());
        Numeric::checked(
            shift(&self.rounded_at(2 * exact).sqrt(), scale - exact),
            scale,
        )
    }

    /// The decimal logarithm of the magnitude, from the first digits.
    fn rough_log10(&self) -> f64 {
        let exponent = self.exponent().unwrap_or(0);
        let first = i64::try_from(self.abs().rounded_at(16 - exponent)).unwrap_or(1);
        (first as f64 / 1e16).log10() + exponent as f64
    }

    /// About the power of ten of the first digit of the natural logarithm.
    fn ln_exponent(&self) -> Result<i64> {
        if (Numeric::new(9, 1)..=Numeric::new(11, 1)).contains(self) {
            return Ok(self.subtract(&Numeric::ONE)?.exponent().unwrap_or(0));
        }
        Ok((self.rough_log10() * LN_10).abs().log10() as i64)
    }

    pub(crate) fn ln(&self) -> Result<Numeric> {
        if !check_logarithm(self.class())?.is_finite() {
            return Ok(self.clone());
        }
        let scale = inexact_scale(self.ln_exponent()?, self.scale());
        let fixed = Fixed::with_digits(scale)?;
        fixed.to_numeric(&fixed.ln(self)?, scale)
    }

    pub(crate) fn log(&self, base: &Numeric) -> Result<Numeric> {
        if self.is_nan() || base.is_nan() {
            return Ok(Numeric::NAN);
        }
        let ratio = check_logarithm(self.class())? / check_logarithm(base.class())?;
        if !self.is_finite() || !base.is_finite() {
            return Numeric::from_f64(ratio);
        }
        if *base == Numeric::ONE {
            return Err(Error::division_by_zero());
        }
        let base_exponent = base.ln_exponent()?;
        let scale = inexact_scale(
            self.ln_exponent()? - base_exponent,
            self.scale().max(base.scale()),
        );
        let fixed = Fixed::with_digits(scale + 2 * base_exponent.abs())?;
        Numeric::checked(
            divide_rounded(&shift(&fixed.ln(self)?, scale), &fixed.ln(base)?),
            scale,
        )
    }

    pub(crate) fn exp(&self) -> Result<Numeric> {
        if !self.is_finite() {
            return Numeric::from_f64(self.class().exp());
        }
        let rough = self.to_f64();
        if rough >= EXP_ARGUMENT_MAX {
            return Err(overflow());
        }
        let exponent = (rough.max(-EXP_ARGUMENT_MAX) * LOG10_E) as i64;
        let scale = inexact_scale(exponent, self.scale());
        if rough <= -EXP_ARGUMENT_MAX {
            return Numeric::ZERO.round(scale);
        }
        let fixed = Fixed::with_digits(scale + exponent.max(0))?;
        let x = shift(&(self.unscaled() << fixed.bits), -i64::from(self.scale()));
        fixed.to_numeric(&fixed.exp(&x)?, scale)
    }

    pub(crate) fn power(&self, exponent: &Numeric) -> Result<Numeric> {
        let whole = exponent.truncate(0)?;
        check_power(self.class(), exponent.class(), whole != *exponent)?;
        let is_odd = whole.unscaled().bit(0);
        if !self.is_finite() || !exponent.is_finite() {
            // Only the side of 1 that the base is on matters, and the exponent's sign and parity.
            let size = if self.is_zero() {
                1.0
            } else {
                2f64.powi(self.abs().cmp(&Numeric::ONE) as i32)
            };
            return Numeric::from_f64(
                (self.class() * size).powf(exponent.class() * if is_odd { 1.0 } else { 2.0 }),
            );
        }
        let magnitude = match exponent.unscaled_at(0).and_then(|n| i32::try_from(n).ok()) {
            Some(whole) => (self.abs()).integer_power(whole, self.scale().max(exponent.scale()))?,
            None if self.is_zero() => Numeric::ZERO.round(SIGNIFICANT_DIGITS)?,
            None => self.abs().real_power(exponent)?,
        };
        Ok(magnitude.negated_if(self.is_negative() && is_odd))
    }

    fn real_power(&self, exponent: &Numeric) -> Result<Numeric> {
        let lost_digits = exponent.exponent().unwrap_or(0).max(0);
        // The result's scale follows from an estimate with eight digits, as in PostgreSQL.
        let coarse_scale = 8 - self.ln_exponent()?;
        let coarse = Fixed::with_digits(coarse_scale)?;
        let coarse_ln = coarse.to_numeric(&coarse.ln(self)?, coarse_scale)?;
        let rough = coarse_ln.multiply(exponent)?.round(coarse_scale)?.to_f64();
        if rough >= EXP_ARGUMENT_MAX {
            return Err(overflow());
        }
        if rough <= -EXP_ARGUMENT_MAX {
            return Numeric::ZERO.round(INEXACT_SCALE_MAX);
        }
        let first = (rough * LOG10_E) as i64;
        let scale = inexact_scale(first, self.scale().max(exponent.scale()));
        let fixed = Fixed::with_digits(scale + first.max(0) + lost_digits)?;
        let product = shift(
            &(fixed.ln(self)? * exponent.unscaled()),
            -i64::from(exponent.scale()),
        );
        fixed.to_numeric(&fixed.exp(&product)?, scale)
    }

    fn integer_power(&self, exponent: i32, least_scale: u16) -> Result<Numeric> {
        let first = match self.is_zero() {
            true => 0,
            false => (self.rough_log10() * f64::from(exponent)) as i64,
        };
        let scale = inexact_scale(first, least_scale);
        if exponent == 0 {
            return Numeric::ONE.round(scale);
        }
        if self.is_zero() || first < -scale - 2 {
            return Numeric::ZERO.round(scale);
        }
        if first > WHOLE_DIGITS_MAX {
            return Err(overflow());
        }
        // Square and multiply, keeping `digits * 10^position` to the digits that reach the result.
        let kept = first + scale + 30;
        let (mut digits, mut position) = (BigInt::from(1), 0);
        for bit in (0..=exponent.unsigned_abs().ilog2()).rev() {
            spend(digits.bits() as usize + self.work())?;
            (digits, position) = (&digits * &digits, position * 2);
            if exponent.unsigned_abs() >> bit & 1 == 1 {
                (digits, position) = (digits * self.unscaled(), position - i64::from(self.scale()));
            }
            let excess = (digit_count(&digits) - kept).max(0);
            (digits, position) = (shift(&digits, -excess), position + excess);
        }
        let unscaled = match exponent {
            1.. => shift(&digits, position + scale),
            _ => divide_rounded(&shift(&BigInt::from(1), scale - position), &digits),
        };
        Numeric::checked(unscaled, scale)
    }
}
