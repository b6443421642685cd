//! Conversions between `numeric`, text and floats.

use std::fmt::{self, Display};

use num_bigint::BigInt;

use super::{Numeric, Repr, SCALE_MAX, WHOLE_DIGITS_MAX, overflow};
use crate::error::{Error, Result, check_small_input};
use crate::scanner::{all_digits, split_sign, trim};

/// A short number that has only digits, a point and a minus sign, as nearly all in bulk data have.
#[inline]
fn plain(text: &str) -> Option<Numeric> {
    let (sign, digits) = match text.as_bytes() {
        [b'-', rest @ ..] => (-1, rest),
        all => (1, all),
    };
    if digits.len() > 18 || !digits.first()?.is_ascii_digit() {
        return None;
    }
    let (mut value, mut scale) = (0, None);
    for (at, byte) in digits.iter().enumerate() {
        match byte {
            b'0'..=b'9' => value = value * 10 + i64::from(byte - b'0'),
            b'.' if scale.is_none() => scale = Some((digits.len() - at - 1) as u16),
            _ => return None,
        }
    }
    Some(Numeric(Repr::Small(sign * value, scale.unwrap_or(0))))
}

/// A text without its underscores, if each stands between two digits.
fn ungrouped(text: &str, radix: u32) -> Option<String> {
    let is_digit = |c: char| c.is_digit(radix);
    text.match_indices('_')
        .all(|(at, _)| text[..at].ends_with(is_digit) && text[at + 1..].starts_with(is_digit))
        .then(|| text.replace('_', ""))
}

impl Numeric {
    /// As [`Numeric::parse`], with the further forms that SQL has: `1_000.5`, `0x1F`, `0o17` and `0b11`.
    #[inline]
    pub(crate) fn parse_input(text: &str) -> Result<Numeric> {
        Numeric::parse(text).or_else(|error| {
            let number = trim(text);
            let decimal = || Numeric::parse(&ungrouped(number, 10)?).ok().map(Ok);
            Numeric::parse_grouped_integer(number)
                .or_else(decimal)
                .unwrap_or(Err(error))
        })
    }

    /// Reads an integer that may have underscores and the prefix of a base. `None` if the text is no such integer.
    #[cold]
    pub(crate) fn parse_grouped_integer(text: &str) -> Option<Result<Numeric>> {
        let (negative, number) = split_sign(text);
        let radix = match number.as_bytes() {
            [b'0', b'x' | b'X', ..] => 16,
            [b'0', b'o' | b'O', ..] => 8,
            [b'0', b'b' | b'B', ..] => 2,
            _ => 10,
        };
        let digits = match radix {
            10 => number,
            _ => number[2..].strip_prefix('_').unwrap_or(&number[2..]),
        };
        let digits = ungrouped(digits, radix)
            .filter(|digits| !digits.is_empty() && digits.chars().all(|c| c.is_digit(radix)))?;
        let magnitude = match radix {
            10 => Numeric::parse(&digits),
            _ if digits.trim_start_matches('0').len() as i64 > 4 * WHOLE_DIGITS_MAX => {
                Err(overflow())
            }
            _ => Numeric::at_any_scale(&BigInt::parse_bytes(digits.as_bytes(), radix)?, 0),
        };
        Some(magnitude.map(|magnitude| magnitude.negated_if(negative)))
    }

    #[inline]
    pub(crate) fn parse(text: &str) -> Result<Numeric> {
        plain(text).map_or_else(|| Numeric::parse_any(text), Ok)
    }

    fn parse_any(text: &str) -> Result<Numeric> {
        check_small_input("numeric", text.len())?;
        let invalid = || Error::invalid_input("numeric", text);
        let (negative, number) = split_sign(trim(text));
        if number.starts_with(char::is_alphabetic) {
            return match number.to_ascii_lowercase().as_str() {
                "nan" if number == trim(text) => Ok(Numeric::NAN),
                "inf" | "infinity" => Ok(Numeric::infinite(negative)),
                _ => Err(invalid()),
            };
        }
        let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let is_number = |digits: &str| !digits.is_empty() && all_digits(digits);
        if whole.len() + fraction.len() == 0
            || !all_digits(whole)
            || !all_digits(fraction)
            || !is_number(split_sign(exponent).1)
        {
            return Err(invalid());
        }
        let exponent = exponent
            .parse::<i32>()
            .ok()
            .filter(|e| e.unsigned_abs() < 1 << 30)
            .ok_or_else(overflow)?;
        let scale = fraction.len() as i64 - i64::from(exponent);
        let digits = whole
            .bytes()
            .chain(fraction.bytes())
            .skip_while(|&digit| digit == b'0');
        let count = digits.clone().count() as i64;
        if scale > SCALE_MAX || count > 0 && count - scale > WHOLE_DIGITS_MAX {
            return Err(overflow());
        }
        let magnitude = if count == 0 || count <= 38 && scale >= 0 {
            Numeric::new(
                digits.fold(0, |n, digit| n * 10 + i128::from(digit - b'0')),
                scale.max(0) as u16,
            )
        } else {
            let unscaled =
                BigInt::parse_bytes(&digits.collect::<Vec<_>>(), 10).ok_or_else(invalid)?;
            Numeric::at_any_scale(&unscaled, scale)?
        };
        Ok(magnitude.negated_if(negative))
    }

    /// The float rounded to `digits` significant digits.
    pub(crate) fn from_float(value: f64, digits: u32) -> Result<Numeric> {
        Ok(Numeric::parse(&format!("{value:.*e}", digits as usize - 1))?.trimmed())
    }

    pub(crate) fn from_f64(value: f64) -> Result<Numeric> {
        Numeric::from_float(value, f64::DIGITS)
    }

    /// The nearest float, which may be infinite or zero.
    pub(crate) fn to_f64(&self) -> f64 {
        self.to_f64_quickly()
            .unwrap_or_else(|| self.to_string().parse().unwrap_or(f64::NAN))
    }

    /// The nearest float, if one division of exact floats gives it.
    pub(crate) fn to_f64_quickly(&self) -> Option<f64> {
        match self.0 {
            Repr::Small(value, scale) => Numeric::nearest_float(value, scale),
            _ => None,
        }
    }

    /// The nearest float to `unscaled / 10^scale`, if one division of exact floats gives it.
    #[inline]
    pub fn nearest_float(unscaled: i64, scale: u16) -> Option<f64> {
        let divisor = *super::POWERS_OF_TEN.get(usize::from(scale))?;
        (unscaled.unsigned_abs() < 1 << 53).then(|| unscaled as f64 / divisor as f64)
    }
}

impl Display for Numeric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_negative() {
            f.write_str("-")?;
        }
        let digits = match &self.0 {
            Repr::Small(value, _) => value.unsigned_abs().to_string(),
            Repr::Big(value, _) => value.magnitude().to_string(),
            Repr::Infinite { .. } => return f.write_str("Infinity"),
            Repr::NaN => return f.write_str("NaN"),
        };
        let scale = usize::from(self.scale());
        match digits.len().saturating_sub(scale) {
            _ if scale == 0 => f.write_str(&digits),
            0 => write!(f, "0.{digits:0>scale$}"),
            whole => write!(f, "{}.{}", &digits[..whole], &digits[whole..]),
        }
    }
}
