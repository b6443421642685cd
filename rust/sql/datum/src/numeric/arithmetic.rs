//! The four operations, with PostgreSQL's rules for the scale of a result.

use num_bigint::BigInt;

use super::{Numeric, Repr, SCALE_MAX, divide_rounded, overflow, power_of_ten, shift};
use crate::error::{Error, Result};
use crate::interrupt::spend;

/// An inexact result has at least about this many significant digits.
pub(super) const SIGNIFICANT_DIGITS: i64 = 16;
pub(super) const INEXACT_SCALE_MAX: i64 = 1000;

/// The scale of an inexact result whose first digit is at about `10^exponent`.
pub(super) fn inexact_scale(exponent: i64, operand_scale: u16) -> i64 {
    (SIGNIFICANT_DIGITS - exponent)
        .max(operand_scale.into())
        .min(INEXACT_SCALE_MAX)
}

impl Numeric {
    /// A float with the same sign and finiteness, which decides results that involve NaN or infinity.
    pub(super) fn class(&self) -> f64 {
        let magnitude = match self.0 {
            Repr::NaN => f64::NAN,
            Repr::Infinite { .. } => f64::INFINITY,
            Repr::Small(0, _) => 0.0,
            _ => 1.0,
        };
        if self.is_negative() {
            -magnitude
        } else {
            magnitude
        }
    }

    pub(crate) fn negated(&self) -> Numeric {
        match &self.0 {
            Repr::Small(value, scale) => Numeric::new(-i128::from(*value), *scale),
            Repr::Big(value, scale) => Numeric::unchecked(-&**value, *scale),
            Repr::Infinite { negative } => Numeric::infinite(!negative),
            Repr::NaN => Numeric::NAN,
        }
    }

    #[inline]
    pub(crate) fn negated_if(self, condition: bool) -> Numeric {
        if condition { self.negated() } else { self }
    }

    pub(crate) fn abs(&self) -> Numeric {
        if self.is_negative() {
            self.negated()
        } else {
            self.clone()
        }
    }

    pub(crate) fn sign(&self) -> Numeric {
        if self.is_nan() {
            Numeric::NAN
        } else {
            Numeric::integer(self.cmp(&Numeric::ZERO) as i64)
        }
    }

    #[inline]
    pub(crate) fn add(&self, other: &Numeric) -> Result<Numeric> {
        match self.aligned_small(other) {
            Some((a, b, scale)) => Ok(Numeric::new(a + b, scale)),
            None => self.add_big(other),
        }
    }

    fn add_big(&self, other: &Numeric) -> Result<Numeric> {
        if !self.is_finite() || !other.is_finite() {
            return Numeric::from_f64(self.class() + other.class());
        }
        let (a, b, scale) = self.aligned(other);
        Numeric::checked(a + b, scale)
    }

    #[inline]
    pub(crate) fn subtract(&self, other: &Numeric) -> Result<Numeric> {
        self.add(&other.negated())
    }

    pub(crate) fn multiply(&self, other: &Numeric) -> Result<Numeric> {
        let scale = i64::from(self.scale()) + i64::from(other.scale());
        if let (&Repr::Small(a, _), &Repr::Small(b, _), ..=SCALE_MAX) = (&self.0, &other.0, scale) {
            return Ok(Numeric::new(i128::from(a) * i128::from(b), scale as u16));
        }
        if !self.is_finite() || !other.is_finite() {
            return Numeric::from_f64(self.class() * other.class());
        }
        let kept = scale.min(SCALE_MAX);
        Numeric::checked(
            shift(&(self.unscaled() * other.unscaled()), kept - scale),
            kept,
        )
    }

    /// `self + a * b` without rounding. Its scale can be twice the type's limit, so it is only an intermediate result.
    pub(crate) fn add_product(&self, a: &Numeric, b: &Numeric) -> Result<Numeric> {
        let scale = a.scale() + b.scale();
        if i64::from(scale.max(self.scale())) <= SCALE_MAX
            || [self, a, b].iter().any(|of| !of.is_finite())
        {
            return self.add(&a.multiply(b)?);
        }
        let (own, product, scale) =
            self.aligned(&Numeric::unchecked(a.unscaled() * b.unscaled(), scale));
        Ok(Numeric::unchecked(own + product, scale as u16))
    }

    /// The position and the value of the first digit in base 10,000. PostgreSQL computes in that
    /// base, and the scales of its results depend on it.
    pub(super) fn first_group(&self) -> (i64, u64) {
        let Some(exponent) = self.exponent() else {
            return (0, 0);
        };
        let position = exponent.div_euclid(4);
        let below = position * 4 + i64::from(self.scale());
        let group = match self.0 {
            Repr::Small(value, _) if below < 0 => value.unsigned_abs() * 10u64.pow(-below as u32),
            Repr::Small(value, _) => value.unsigned_abs() / 10u64.pow(below as u32),
            _ => (self.unscaled() / power_of_ten(below))
                .iter_u64_digits()
                .next()
                .unwrap_or(0),
        };
        (position, group)
    }

    /// The quotient if an operand is not finite, or the error if the divisor is zero.
    fn special_quotient(&self, divisor: &Numeric) -> Option<Result<Numeric>> {
        if divisor.is_zero() && !self.is_nan() {
            return Some(Err(Error::division_by_zero()));
        }
        (!self.is_finite() || !divisor.is_finite())
            .then(|| Numeric::from_f64(self.class() / divisor.class()))
    }

    pub(crate) fn divide(&self, divisor: &Numeric) -> Result<Numeric> {
        if let Some(result) = self.special_quotient(divisor) {
            return result;
        }
        let (a, b) = (self.first_group(), divisor.first_group());
        let position = a.0 - b.0 - i64::from(a.1 <= b.1);
        let scale = inexact_scale(position * 4, self.scale().max(divisor.scale()));
        let exponent = scale + i64::from(divisor.scale()) - i64::from(self.scale());
        if let (&Repr::Small(a, _), &Repr::Small(b, _), 0..=37) = (&self.0, &divisor.0, exponent)
            && let Some(twice) = i128::from(a).checked_mul(2 * 10i128.pow(exponent as u32))
        {
            let halves = twice / i128::from(b);
            return Ok(Numeric::new((halves + halves.signum()) / 2, scale as u16));
        }
        let (a, b) = (
            shift(&self.unscaled(), exponent.max(0)),
            shift(&divisor.unscaled(), (-exponent).max(0)),
        );
        Numeric::checked(divide_rounded(&a, &b), scale)
    }

    /// The quotient, rounded towards zero to an integer.
    pub(crate) fn divide_whole(&self, divisor: &Numeric) -> Result<Numeric> {
        self.special_quotient(divisor).unwrap_or_else(|| {
            let (a, b, _) = self.aligned(divisor);
            Numeric::checked(a / b, 0)
        })
    }

    pub(crate) fn remainder(&self, divisor: &Numeric) -> Result<Numeric> {
        if let Some(quotient) = self.special_quotient(divisor) {
            return Ok(if quotient?.is_zero() {
                self.clone()
            } else {
                Numeric::NAN
            });
        }
        if let Some((a, b, scale)) = self.aligned_small(divisor) {
            return Ok(Numeric::new(a % b, scale));
        }
        let (a, b, scale) = self.aligned(divisor);
        Numeric::checked(a % b, scale)
    }

    pub(crate) fn gcd(&self, other: &Numeric) -> Result<Numeric> {
        if !self.is_finite() || !other.is_finite() {
            return Ok(Numeric::NAN);
        }
        let (mut a, mut b, scale) = self.abs().aligned(&other.abs());
        while b != BigInt::ZERO {
            spend(b.bits() as usize / 8 + 16)?;
            a %= &b;
            std::mem::swap(&mut a, &mut b);
        }
        Numeric::checked(a, scale)
    }

    pub(crate) fn lcm(&self, other: &Numeric) -> Result<Numeric> {
        let gcd = self.gcd(other)?;
        if gcd.is_zero() {
            return Ok(gcd);
        }
        self.divide_whole(&gcd)?
            .multiply(other)?
            .abs()
            .round(gcd.scale().into())
    }

    pub(crate) fn factorial(n: i64) -> Result<Numeric> {
        match n {
            ..0 => Err(Error::out_of_range("factorial of a negative number is")),
            0..=32_177 => {
                let mut product = BigInt::from(1);
                for factor in 2..=n {
                    spend(product.bits() as usize / 8)?;
                    product *= factor;
                }
                Numeric::checked(product, 0)
            }
            _ => Err(overflow()),
        }
    }
}
