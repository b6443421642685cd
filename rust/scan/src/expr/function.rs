//! Functions: what they are called, what they take, what they give.

use std::borrow::Cow;

use super::datum::{Datum, Kind};
use super::error::EvalError;
use super::number::pow10;
use super::text::{lower_chars, slice, strip, upper_chars};

/// A function of its arguments; null if one of them is. Codes are never reused.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[repr(u8)]
pub enum Function {
    /// The number without its sign.
    Abs = 1,
    /// The text in lower case.
    Lower = 2,
    /// The text in upper case.
    Upper = 3,
    /// Characters of a text, bytes of bytes.
    Length = 4,
    /// Whether the text begins with another.
    StartsWith = 5,
    /// Whether it ends with another.
    EndsWith = 6,
    /// Whether it contains another.
    Contains = 7,
    /// Whether it is like a pattern of `%` and `_`.
    Like = 8,
    /// The same whatever the case.
    Ilike = 9,
    /// The year of a date or moment.
    Year = 10,
    /// The month, 1 to 12.
    Month = 11,
    /// The day of the month, 1 to 31.
    Day = 12,
    /// The day of the week, 1 (Monday) to 7.
    Weekday = 13,
    /// The quarter, 1 to 4.
    Quarter = 14,
    /// The hour of a time or moment, 0 to 23.
    Hour = 15,
    /// The minute, 0 to 59.
    Minute = 16,
    /// The second, 0 to 59.
    Second = 17,
    /// The date of a moment.
    Date = 18,
    /// The text without white space at its ends, or without any of the characters of another text.
    Trim = 19,
    /// Whether a regular expression, which is a constant, is found in it.
    Matches = 20,
    /// Bytes of a text.
    LengthBytes = 21,
    /// So many characters from one on.
    Slice = 22,
    /// The text with the first find of a regular expression replaced; both are constants.
    Replace = 23,
    /// The same with every find replaced.
    ReplaceAll = 24,
    /// What a group of a regular expression finds; both are constants.
    Extract = 25,
    /// As [`Function::Trim`], at the beginning.
    TrimStart = 26,
    /// As [`Function::Trim`], at the end.
    TrimEnd = 27,
    /// The text without another at its beginning.
    StripPrefix = 28,
    /// The text without another at its end.
    StripSuffix = 29,
    /// The beginning of the span, a constant, that a date or moment lies in.
    Truncate = 30,
    /// The day of the year, 1 to 366.
    OrdinalDay = 31,
    /// The week of ISO 8601, 1 to 53.
    Week = 32,
    /// The year that this week belongs to.
    IsoYear = 33,
    /// The milliseconds of a second, 0 to 999.
    Millisecond = 34,
    /// The microseconds of a second, 0 to 999,999.
    Microsecond = 35,
    /// The time of day of a moment.
    Time = 36,
    /// The largest whole number that is not above it.
    Floor = 37,
    /// The smallest whole number that is not below it.
    Ceil = 38,
    /// The square root, a float.
    Sqrt = 39,
    /// The power of e, a float.
    Exp = 40,
    /// The natural logarithm, a float.
    Ln = 41,
    /// The first to the power of the second.
    Pow = 42,
    /// Whether a float is not a number.
    IsNan = 43,
    /// The same instant, whose calendar is that of a named zone, a constant. A naive timestamp is read as UTC.
    ConvertTimeZone = 44,
    /// SQL's lower case: each character maps to one character, whatever its neighbours are.
    LowerChars = 45,
    /// SQL's upper case: a character without a single upper-case form, such as `ß`, stays.
    UpperChars = 46,
    /// Bytes that compare as the text does if case and accents are ignored: see [`crate::collation`].
    CollationKey = 47,
}

impl Function {
    /// Every function with its name, in the order of their codes.
    pub const ALL: [(Function, &'static str); 47] = [
        (Function::Abs, "abs"),
        (Function::Lower, "lower"),
        (Function::Upper, "upper"),
        (Function::Length, "length"),
        (Function::StartsWith, "starts_with"),
        (Function::EndsWith, "ends_with"),
        (Function::Contains, "contains"),
        (Function::Like, "like"),
        (Function::Ilike, "ilike"),
        (Function::Year, "year"),
        (Function::Month, "month"),
        (Function::Day, "day"),
        (Function::Weekday, "weekday"),
        (Function::Quarter, "quarter"),
        (Function::Hour, "hour"),
        (Function::Minute, "minute"),
        (Function::Second, "second"),
        (Function::Date, "date"),
        (Function::Trim, "trim"),
        (Function::Matches, "matches"),
        (Function::LengthBytes, "length_bytes"),
        (Function::Slice, "slice"),
        (Function::Replace, "replace"),
        (Function::ReplaceAll, "replace_all"),
        (Function::Extract, "extract"),
        (Function::TrimStart, "trim_start"),
        (Function::TrimEnd, "trim_end"),
        (Function::StripPrefix, "strip_prefix"),
        (Function::StripSuffix, "strip_suffix"),
        (Function::Truncate, "truncate"),
        (Function::OrdinalDay, "ordinal_day"),
        (Function::Week, "week"),
        (Function::IsoYear, "iso_year"),
        (Function::Millisecond, "millisecond"),
        (Function::Microsecond, "microsecond"),
        (Function::Time, "time"),
        (Function::Floor, "floor"),
        (Function::Ceil, "ceil"),
        (Function::Sqrt, "sqrt"),
        (Function::Exp, "exp"),
        (Function::Ln, "ln"),
        (Function::Pow, "pow"),
        (Function::IsNan, "is_nan"),
        (Function::ConvertTimeZone, "convert_time_zone"),
        (Function::LowerChars, "lower_chars"),
        (Function::UpperChars, "upper_chars"),
        (Function::CollationKey, "collation_key"),
    ];

    /// Whether it says if a text, the first argument, has what the second one says.
    pub(super) fn is_search(self) -> bool {
        matches!(
            self,
            Function::StartsWith
                | Function::EndsWith
                | Function::Contains
                | Function::Like
                | Function::Ilike
                | Function::Matches
        )
    }

    pub(super) fn from_code(code: u8) -> Option<Function> {
        Some(Function::ALL.get(usize::from(code).checked_sub(1)?)?.0)
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        Function::ALL[self as usize - 1].1
    }

    /// What it takes, and the kind that it gives for arguments of these kinds; `None` if it does not take them.
    pub(super) fn result(self, arguments: &[Kind]) -> (&'static str, Option<Kind>) {
        use Kind::{Bool, Bytes, Date, Decimal, Float, Int, Null, Text, Time, Timestamp};
        match self {
            Function::Abs => {
                let kind = match arguments {
                    [kind @ (Null | Int | Decimal { .. } | Float)] => Some(*kind),
                    _ => None,
                };
                ("a number", kind)
            }
            Function::Floor | Function::Ceil => {
                let kind = match arguments {
                    [Decimal { .. }] => Some(Decimal { scale: 0 }),
                    [kind @ (Null | Int | Float)] => Some(*kind),
                    _ => None,
                };
                ("a number", kind)
            }
            Function::Sqrt | Function::Exp | Function::Ln => {
                let fits = matches!(arguments, [Null | Int | Decimal { .. } | Float]);
                ("a number", fits.then_some(Float))
            }
            Function::Pow => {
                let kind = match arguments {
                    [Null | Int, Null | Int] => Some(Int),
                    [
                        Null | Int | Decimal { .. } | Float,
                        Null | Int | Decimal { .. } | Float,
                    ] => Some(Float),
                    _ => None,
                };
                ("two numbers", kind)
            }
            Function::IsNan => (
                "a float",
                matches!(arguments, [Null | Int | Decimal { .. } | Float]).then_some(Bool),
            ),
            Function::Lower | Function::Upper | Function::LowerChars | Function::UpperChars => (
                "a string",
                matches!(arguments, [Null | Text]).then_some(Text),
            ),
            Function::Trim | Function::TrimStart | Function::TrimEnd => {
                let fits = matches!(arguments, [Null | Text] | [Null | Text, Null | Text]);
                (
                    "a string and a string of characters to strip",
                    fits.then_some(Text),
                )
            }
            Function::StripPrefix | Function::StripSuffix => (
                "two strings",
                matches!(arguments, [Null | Text, Null | Text]).then_some(Text),
            ),
            Function::Slice => {
                let fits = matches!(
                    arguments,
                    [Null | Text, Null | Int] | [Null | Text, Null | Int, Null | Int]
                );
                ("a string, an int and a length", fits.then_some(Text))
            }
            Function::Replace | Function::ReplaceAll => (
                "three strings",
                matches!(arguments, [Null | Text, Text, Text]).then_some(Text),
            ),
            Function::Extract => (
                "two strings and an int",
                matches!(arguments, [Null | Text, Text, Int]).then_some(Text),
            ),
            Function::CollationKey => (
                "a string",
                matches!(arguments, [Null | Text]).then_some(Bytes),
            ),
            Function::LengthBytes => (
                "a string",
                matches!(arguments, [Null | Text]).then_some(Int),
            ),
            Function::Truncate => {
                let kind = match arguments {
                    [kind @ (Null | Date | Timestamp { .. }), Text] => Some(*kind),
                    _ => None,
                };
                ("a date or timestamp, and a span", kind)
            }
            Function::ConvertTimeZone => (
                "a timestamp and the name of a time zone",
                matches!(arguments, [Null | Timestamp { .. }, Text])
                    .then_some(Timestamp { zoned: true }),
            ),
            Function::Time => (
                "a timestamp",
                matches!(arguments, [Null | Time | Timestamp { .. }]).then_some(Time),
            ),
            Function::Length => (
                "a string or bytes",
                matches!(arguments, [Null | Text | Bytes]).then_some(Int),
            ),
            Function::StartsWith
            | Function::EndsWith
            | Function::Contains
            | Function::Like
            | Function::Ilike
            | Function::Matches => (
                "two strings",
                matches!(arguments, [Null | Text, Null | Text]).then_some(Bool),
            ),
            Function::Year
            | Function::Month
            | Function::Day
            | Function::Weekday
            | Function::Quarter
            | Function::OrdinalDay
            | Function::Week
            | Function::IsoYear => (
                "a date or timestamp",
                matches!(arguments, [Null | Date | Timestamp { .. }]).then_some(Int),
            ),
            Function::Hour
            | Function::Minute
            | Function::Second
            | Function::Millisecond
            | Function::Microsecond => (
                "a time or timestamp",
                matches!(arguments, [Null | Time | Timestamp { .. }]).then_some(Int),
            ),
            Function::Date => (
                "a timestamp",
                matches!(arguments, [Null | Date | Timestamp { .. }]).then_some(Date),
            ),
        }
    }

    /// Whether there are arguments for which it has no value.
    pub(crate) fn can_fail(self) -> bool {
        matches!(self, Function::Abs | Function::Ceil | Function::Pow)
    }

    /// Its value, where it has no [kernel](super::Kernel); no argument is null. An exact number that comes first has so many digits after the point.
    pub(super) fn call<'a>(
        self,
        arguments: &[Datum<'a>],
        scale: u8,
    ) -> Result<Datum<'a>, EvalError> {
        Ok(match (self, arguments) {
            (Function::Abs, [Datum::Exact(v)]) => {
                Datum::Exact(v.checked_abs().ok_or_else(EvalError::digits)?)
            }
            (Function::Abs, [Datum::Float(v)]) => Datum::Float(v.abs()),
            (Function::Lower, [Datum::Text(v)]) => Datum::Text(Cow::Owned(v.to_lowercase())),
            (Function::Upper, [Datum::Text(v)]) => Datum::Text(Cow::Owned(v.to_uppercase())),
            (Function::LowerChars, [Datum::Text(v)]) => Datum::Text(Cow::Owned(lower_chars(v))),
            (Function::CollationKey, [Datum::Text(v)]) => {
                Datum::Bytes(Cow::Owned(crate::collation::key(v)))
            }
            (Function::UpperChars, [Datum::Text(v)]) => Datum::Text(Cow::Owned(upper_chars(v))),
            (
                Function::Trim
                | Function::TrimStart
                | Function::TrimEnd
                | Function::StripPrefix
                | Function::StripSuffix,
                [Datum::Text(v), rest @ ..],
            ) => {
                let chars = match rest {
                    [Datum::Text(chars)] => Some(&**chars),
                    _ => None,
                };
                part_of(v, |v| strip(self, v, chars))
            }
            (Function::Slice, [Datum::Text(v), Datum::Exact(offset), rest @ ..]) => {
                let length = match rest {
                    [Datum::Exact(length)] => Some(*length),
                    _ => None,
                };
                part_of(v, |v| slice(v, *offset, length))
            }
            (Function::Floor | Function::Ceil, [Datum::Float(v)]) => Datum::Float(match self {
                Function::Floor => v.floor(),
                _ => v.ceil(),
            }),
            (Function::Floor, [Datum::Exact(v)]) => Datum::Exact(floor(*v, scale)),
            (Function::Ceil, [Datum::Exact(v)]) => {
                let below = v.checked_neg().ok_or_else(EvalError::digits)?;
                Datum::Exact(-floor(below, scale))
            }
            (Function::Sqrt, [Datum::Float(v)]) => Datum::Float(v.sqrt()),
            (Function::Exp, [Datum::Float(v)]) => Datum::Float(libm::exp(*v)),
            (Function::Ln, [Datum::Float(v)]) => Datum::Float(libm::log(*v)),
            (Function::Pow, [Datum::Float(a), Datum::Float(b)]) => Datum::Float(libm::pow(*a, *b)),
            (Function::Pow, [Datum::Exact(a), Datum::Exact(b)]) => Datum::Exact(power(*a, *b)?),
            (Function::IsNan, [v]) => Datum::Bool(matches!(v, Datum::Float(v) if v.is_nan())),
            (Function::Length, [Datum::Text(v)]) => Datum::Exact(v.chars().count() as i128),
            (Function::Length, [Datum::Bytes(v)]) => Datum::Exact(v.len() as i128),
            _ => {
                return Err(EvalError::WrongKind {
                    expected: "value of the bound type",
                    got: "value of another type",
                });
            }
        })
    }
}

/// A part of a text, where that lies if it can.
fn part_of<'a>(text: &Cow<'a, str>, part: impl Fn(&str) -> &str) -> Datum<'a> {
    Datum::Text(match text {
        Cow::Borrowed(text) => Cow::Borrowed(part(text)),
        Cow::Owned(text) => Cow::Owned(part(text).to_owned()),
    })
}

fn floor(unscaled: i128, scale: u8) -> i128 {
    unscaled.div_euclid(pow10(scale).unwrap_or(i128::MAX))
}

fn power(base: i128, exponent: i128) -> Result<i128, EvalError> {
    let exponent = u32::try_from(exponent).map_err(|_| {
        let expected = "a non-negative exponent for an int (or cast either operand to float)";
        EvalError::out_of_range(expected, exponent.to_string())
    })?;
    base.checked_pow(exponent).ok_or_else(EvalError::digits)
}
