//! Scalar functions: their names, signatures and row-by-row implementations.

use std::borrow::Cow;

use aurora_unicode::{lowercase, uppercase};

use super::datum::{Datum, Kind};
use super::distance::{distance, is_vector};
use super::error::EvalError;
use super::number::pow10;
use super::text::{lower_chars, slice, strip, upper_chars};
use crate::collation::Order;

/// A scalar function. The result is null if any argument is null. The codes are stored, and are never reused.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[repr(u8)]
pub enum Function {
    /// The absolute value.
    Abs = 1,
    /// The text in lower case.
    Lower = 2,
    /// The text in upper case.
    Upper = 3,
    /// The length of a string in characters, or of a binary value in bytes.
    Length = 4,
    /// Whether a string starts with a prefix.
    StartsWith = 5,
    /// Whether a string ends with a suffix.
    EndsWith = 6,
    /// Whether a string contains a substring.
    Contains = 7,
    /// SQL's `LIKE`, with the wildcards `%` and `_`.
    Like = 8,
    /// Case-insensitive `LIKE`.
    Ilike = 9,
    /// The year of a date or timestamp.
    Year = 10,
    /// The month, 1 to 12.
    Month = 11,
    /// The day of the month, 1 to 31.
    Day = 12,
    /// The day of the week, 1 (Monday) to 7.
    Weekday = 13,
    /// The quarter, 1 to 4.
    Quarter = 14,
    /// The hour of a time or timestamp, 0 to 23.
    Hour = 15,
    /// The minute, 0 to 59.
    Minute = 16,
    /// The second, 0 to 59.
    Second = 17,
    /// The date of a timestamp.
    Date = 18,
    /// Removes white space, or the characters of the second argument, from both ends of a string.
    Trim = 19,
    /// Whether a string contains a match of a constant regular expression.
    Matches = 20,
    /// The length of a string in bytes.
    LengthBytes = 21,
    /// A substring, given by a character offset and an optional length.
    Slice = 22,
    /// Replaces the first match of a regular expression. The pattern and the replacement are constants.
    Replace = 23,
    /// Like [`Function::Replace`], but replaces every match.
    ReplaceAll = 24,
    /// Extracts a capture group of a regular expression. The pattern and the group number are constants.
    Extract = 25,
    /// As [`Function::Trim`], at the beginning.
    TrimStart = 26,
    /// As [`Function::Trim`], at the end.
    TrimEnd = 27,
    /// Removes a prefix, if present.
    StripPrefix = 28,
    /// Removes a suffix, if present.
    StripSuffix = 29,
    /// Truncates a date or timestamp to the start of a constant interval, such as `1mo`.
    Truncate = 30,
    /// The day of the year, 1 to 366.
    OrdinalDay = 31,
    /// The week of ISO 8601, 1 to 53.
    Week = 32,
    /// The ISO 8601 week-numbering year.
    IsoYear = 33,
    /// The milliseconds of a second, 0 to 999.
    Millisecond = 34,
    /// The microseconds of a second, 0 to 999,999.
    Microsecond = 35,
    /// The time of day of a timestamp.
    Time = 36,
    /// Rounds down to a whole number.
    Floor = 37,
    /// Rounds up to a whole number.
    Ceil = 38,
    /// The square root, a float.
    Sqrt = 39,
    /// The exponential function, a float.
    Exp = 40,
    /// The natural logarithm, a float.
    Ln = 41,
    /// Raises the first argument to the power of the second.
    Pow = 42,
    /// Whether a float is not a number.
    IsNan = 43,
    /// Attaches a constant time zone, which calendar functions then use. The instant is unchanged, and a naive
    /// timestamp is read as UTC.
    ConvertTimeZone = 44,
    /// SQL's lower case: each character maps to one character, whatever its neighbours are.
    LowerChars = 45,
    /// SQL's upper case: a character without a single upper-case form, such as `ß`, is unchanged.
    UpperChars = 46,
    /// A string's sort key in a collation. See [`Order::key_of`].
    CollationKey = 47,
    /// Runs a constant [`JsonQuery`](super::JsonQuery) on a document.
    JsonQuery = 48,
    /// `LIKE` in the [`Order`] whose number is the third argument.
    CollatedLike = 49,
    /// At most so many of the first bytes.
    BytePrefix = 50,
    /// The distance between two vectors. The third argument is the code of their [`aurora_vector::Space`].
    VectorDistance = 51,
    /// Whether bytes are a valid vector. The code of its kind follows, and then its dimensions, or 0 for any.
    IsVector = 52,
}

impl Function {
    /// Every function with its name, in the order of their codes.
    pub const ALL: [(Function, &'static str); 52] = [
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
        (Function::JsonQuery, "json_query"),
        (Function::CollatedLike, "collated_like"),
        (Function::BytePrefix, "byte_prefix"),
        (Function::VectorDistance, "vector_distance"),
        (Function::IsVector, "is_vector"),
    ];

    /// Whether the function matches a string (the first argument) against a pattern (the second).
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

    /// Returns the function's name.
    pub fn name(self) -> &'static str {
        Function::ALL[self as usize - 1].1
    }

    /// Type-checks a call. Returns a description of the expected arguments, and the result kind if the arguments fit.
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
                matches!(arguments, [Null | Text] | [Null | Text, Int]).then_some(Bytes),
            ),
            Function::CollatedLike => (
                "two strings and an int",
                matches!(arguments, [Null | Text, Text, Int]).then_some(Bool),
            ),
            Function::BytePrefix => (
                "bytes and a length",
                matches!(arguments, [Null | Bytes, Int]).then_some(Bytes),
            ),
            // The query decides the kind of the result, once it is bound.
            Function::JsonQuery => (
                "a document and a query",
                matches!(arguments, [Kind::Json, Text]).then_some(Null),
            ),
            Function::VectorDistance => (
                "two vectors and a metric",
                matches!(arguments, [Bytes, Bytes, Int]).then_some(Float),
            ),
            Function::IsVector => (
                "bytes and two ints",
                matches!(arguments, [Bytes, Int, Int]).then_some(Bool),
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

    /// Whether the function can raise an error.
    pub(crate) fn can_fail(self) -> bool {
        matches!(
            self,
            Function::Abs | Function::Ceil | Function::Pow | Function::VectorDistance
        )
    }

    /// Evaluates a function that has no [kernel](super::Kernel). No argument is null. `scale` is that of the first
    /// argument.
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
            (Function::Lower, [Datum::Text(v)]) => Datum::Text(Cow::Owned(lowercase(v))),
            (Function::Upper, [Datum::Text(v)]) => Datum::Text(Cow::Owned(uppercase(v))),
            (Function::LowerChars, [Datum::Text(v)]) => Datum::Text(Cow::Owned(lower_chars(v))),
            (Function::CollationKey, [Datum::Text(v)]) => {
                Datum::Bytes(Cow::Owned(Order::ICU.key(v)))
            }
            (Function::CollationKey, [Datum::Text(v), Datum::Exact(order)]) => {
                Order::numbered(*order)
                    .map_or(Datum::Null, |of| Datum::Bytes(Cow::Owned(of.key(v))))
            }
            (
                Function::CollatedLike,
                [Datum::Text(v), Datum::Text(pattern), Datum::Exact(order)],
            ) => Order::numbered(*order)
                .and_then(|of| of.like(v, pattern, &mut |_| true))
                .map_or(Datum::Null, Datum::Bool),
            (Function::BytePrefix, [Datum::Bytes(v), Datum::Exact(length)]) => {
                let length = usize::try_from(*length).unwrap_or(0).min(v.len());
                Datum::Bytes(Cow::Owned(v[..length].to_vec()))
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
                substring(v, |v| strip(self, v, chars))
            }
            (Function::Slice, [Datum::Text(v), Datum::Exact(offset), rest @ ..]) => {
                let length = match rest {
                    [Datum::Exact(length)] => Some(*length),
                    _ => None,
                };
                substring(v, |v| slice(v, *offset, length))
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
            (Function::VectorDistance, [Datum::Bytes(a), Datum::Bytes(b), Datum::Exact(space)]) => {
                Datum::Float(distance(a, b, *space)?)
            }
            (
                Function::IsVector,
                [
                    Datum::Bytes(v),
                    Datum::Exact(element),
                    Datum::Exact(dimensions),
                ],
            ) => Datum::Bool(is_vector(v, *element, *dimensions)),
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

/// Returns a substring, without copying if the input is borrowed.
fn substring<'a>(text: &Cow<'a, str>, part: impl Fn(&str) -> &str) -> Datum<'a> {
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
