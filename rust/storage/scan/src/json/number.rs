//! Compares and prints decimal numbers of any length, as SQL's `numeric` does.

use std::cmp::Ordering;

/// `numeric` has no more digits than this. The limit keeps `1e-999999999` from printing a gigabyte.
const EXPONENT_MAX: u32 = 131_072;

/// A finite number as it is written.
pub(crate) struct Number<'t> {
    is_negative: bool,
    whole: &'t [u8],
    fraction: &'t [u8],
    exponent: i64,
}

fn split_digits(text: &[u8]) -> (&[u8], &[u8]) {
    text.split_at(text.iter().take_while(|byte| byte.is_ascii_digit()).count())
}

impl<'t> Number<'t> {
    /// Reads SQL's syntax, which adds forms such as `+1` and `.5` to JSON's.
    pub fn parse(text: &'t [u8]) -> Option<Number<'t>> {
        let (whole, rest) = split_digits(match text {
            [b'-' | b'+', rest @ ..] => rest,
            _ => text,
        });
        let (fraction, rest) = split_digits(rest.strip_prefix(b".").unwrap_or(rest));
        let exponent: i32 = match rest {
            [] => 0,
            [b'e' | b'E', digits @ ..] => str::from_utf8(digits).ok()?.parse().ok()?,
            _ => return None,
        };
        (whole.len() + fraction.len() > 0 && exponent.unsigned_abs() <= EXPONENT_MAX).then(|| {
            Number {
                is_negative: text[0] == b'-',
                whole,
                fraction,
                exponent: exponent.into(),
            }
        })
    }

    /// The digit whose weight is `10^power`.
    fn digit(&self, power: i64) -> u8 {
        let digit = match power - self.exponent {
            place @ 0.. => self.whole.iter().nth_back(place as usize),
            place => self.fraction.get((-place - 1) as usize),
        };
        digit.copied().unwrap_or(b'0')
    }

    /// The power of the first significant digit. Zero has none.
    fn magnitude(&self) -> Option<i64> {
        let zeros = self
            .whole
            .iter()
            .chain(self.fraction)
            .position(|digit| *digit != b'0')?;
        Some(self.exponent + self.whole.len() as i64 - 1 - zeros as i64)
    }

    fn last_power(&self) -> i64 {
        self.exponent - self.fraction.len() as i64
    }

    pub fn order(&self, other: &Number<'_>) -> Ordering {
        let signed = |of: &Number<'_>, order: Ordering| {
            if of.is_negative {
                order.reverse()
            } else {
                order
            }
        };
        match (self.magnitude(), other.magnitude()) {
            (None, None) => Ordering::Equal,
            (None, Some(_)) => signed(other, Ordering::Less),
            (Some(a), Some(b)) if self.is_negative == other.is_negative => {
                let powers = || (self.last_power().min(other.last_power())..=a).rev();
                let by_digits = || {
                    powers()
                        .map(|at| self.digit(at))
                        .cmp(powers().map(|at| other.digit(at)))
                };
                signed(self, a.cmp(&b).then_with(by_digits))
            }
            (Some(_), _) => signed(self, Ordering::Greater),
        }
    }

    /// Writes the number without an exponent: `1.50e1` becomes `15.0`.
    pub fn write(&self, out: &mut Vec<u8>) {
        let magnitude = self.magnitude();
        if self.is_negative && magnitude.is_some() {
            out.push(b'-');
        }
        for power in (self.last_power().min(0)..=magnitude.unwrap_or(0).max(0)).rev() {
            if power == -1 {
                out.push(b'.');
            }
            out.push(self.digit(power));
        }
    }
}
