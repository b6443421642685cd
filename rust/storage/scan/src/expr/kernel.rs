//! Less common operations, implemented on Arrow arrays. A scan passes whole columns, and row-by-row evaluation passes
//! arrays of one value.

use std::iter::once;
use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::{ArrayRef, NullArray};
use arrow_schema::ArrowError;
use arrow_string::concat_elements::concat_elements_dyn;
use arrow_string::substring::substring_by_char;
use aurora_page::DataType;
use smallvec::SmallVec;

use super::array::{array_of, datum_at};
use super::bound::Typed;
use super::calendar::{DatePart, TimePart};
use super::datum::Datum;
use super::error::EvalError;
use super::every::TruncationInterval;
use super::function::Function;
use super::pattern::{Pattern, search};
use super::time_zone::TimeZone;
use super::{calendar, cast_kernel, text};

/// The size limit for concatenating strings for a whole page at once. Larger results are computed row by row.
const CONCAT_BYTES_MAX: usize = 16 << 20;

/// An operation on Arrow arrays. A row's result is null if any of its arguments is null.
#[derive(Clone, PartialEq, Debug)]
pub enum Kernel {
    /// Matches a string against a constant pattern.
    Matches(Pattern),
    /// Matches a string against a pattern that varies by row.
    Search(Function),
    /// Concatenates two strings.
    Concat,
    /// The length of a string in bytes.
    LengthBytes,
    /// A substring, given by a character offset and an optional length.
    Slice(i64, Option<u64>),
    /// The date of a timestamp.
    Date,
    /// The time of day of a timestamp.
    Time,
    /// A part of the date.
    DatePart(DatePart),
    /// A part of the time of day.
    TimePart(TimePart),
    /// Attaches a time zone to a timestamp, for calendar functions to use. The instant is unchanged.
    InZone(TimeZone),
    /// The local time of an instant.
    LocalTime(TimeZone),
    /// Truncates an instant to the start of its interval in local time.
    TruncateInZone(TimeZone, TruncationInterval),
    /// A cast.
    Cast(DataType),
}

impl Kernel {
    /// Returns the function's kernel, if it has one that needs no constant arguments.
    pub(super) fn of(function: Function) -> Option<Kernel> {
        Some(match function {
            Function::LengthBytes => Kernel::LengthBytes,
            Function::Date => Kernel::Date,
            Function::Time => Kernel::Time,
            Function::Year => Kernel::DatePart(DatePart::Year),
            Function::IsoYear => Kernel::DatePart(DatePart::IsoYear),
            Function::Quarter => Kernel::DatePart(DatePart::Quarter),
            Function::Month => Kernel::DatePart(DatePart::Month),
            Function::Week => Kernel::DatePart(DatePart::IsoWeek),
            Function::Day => Kernel::DatePart(DatePart::Day),
            Function::OrdinalDay => Kernel::DatePart(DatePart::DayOfYear),
            Function::Weekday => Kernel::DatePart(DatePart::Weekday),
            Function::Hour => Kernel::TimePart(TimePart::Hour),
            Function::Minute => Kernel::TimePart(TimePart::Minute),
            Function::Second => Kernel::TimePart(TimePart::Second),
            Function::Millisecond => Kernel::TimePart(TimePart::Millisecond),
            Function::Microsecond => Kernel::TimePart(TimePart::Microsecond),
            _ if function.is_search() => Kernel::Search(function),
            _ => return None,
        })
    }

    /// Whether the operation can raise an error.
    pub(crate) fn can_fail(&self) -> bool {
        matches!(
            self,
            Kernel::Cast(_)
                | Kernel::Concat
                | Kernel::DatePart(DatePart::Year | DatePart::IsoYear)
                | Kernel::LocalTime(_)
                | Kernel::TruncateInZone(..)
                | Kernel::Search(Function::Like | Function::Ilike)
        )
    }

    /// Evaluates many rows at once. A row that fails yields null instead of an error, because the query may not need
    /// that row. If Arrow rejects the arrays, all rows yield null.
    pub(crate) fn on_columns(&self, arguments: &[ArrayRef]) -> ArrayRef {
        let has_values = arguments
            .iter()
            .all(|of| of.logical_null_count() < of.len());
        let values = has_values.then(|| self.apply(arguments).ok()).flatten();
        values.unwrap_or_else(|| Arc::new(NullArray::new(arguments[0].len())))
    }

    /// Evaluates one row and reports any error. None of `values` is null.
    pub(super) fn on_row(
        &self,
        arguments: &[Typed],
        values: &[Datum<'_>],
    ) -> Result<Datum<'static>, EvalError> {
        if let (Kernel::Concat, [Datum::Text(left), Datum::Text(right)]) = (self, values) {
            return text::concat(left, right).map(|text| Datum::Text(text.into()));
        }
        if let (Kernel::Matches(pattern), [Datum::Text(text), ..]) = (self, values)
            && let Some(is_match) = pattern.matches_one(text)
        {
            return Ok(Datum::Bool(is_match));
        }
        if let (Kernel::DatePart(_) | Kernel::TimePart(_) | Kernel::Time, [value]) = (self, values)
            && value.is_infinite_time()
        {
            return match self.can_fail() {
                true => Err(EvalError::out_of_range(
                    "a date that has a year",
                    "infinity".to_owned(),
                )),
                false => Ok(Datum::Null),
            };
        }
        let array = |(of, value): (&Typed, &Datum<'_>)| array_of(of.kind, once(value.borrowed()));
        let arrays: SmallVec<[ArrayRef; 2]> = arguments.iter().zip(values).map(array).collect();
        datum_at(&*self.on_columns(&arrays), 0).ok_or_else(|| match (self, values) {
            (Kernel::Cast(to), [value]) => cast_kernel::cast_error(value, arguments[0].kind, *to),
            (Kernel::Search(_), [Datum::Text(_), Datum::Text(pattern)]) => {
                let got = format!("a pattern of {} bytes", pattern.len());
                EvalError::out_of_range("a pattern short enough to be compiled", got)
            }
            (Kernel::LocalTime(zone) | Kernel::TruncateInZone(zone, _), [Datum::Timestamp(us)]) => {
                let expected = format!("a time within the years 1 to 9999 in UTC and in {zone:?}");
                EvalError::out_of_range(expected, calendar::format_timestamp(*us))
            }
            _ => EvalError::WrongKind {
                expected: "value of the bound type",
                got: "value of another type",
            },
        })
    }

    /// Runs the kernel. Results use 64-bit integers, floats and string offsets.
    fn apply(&self, arguments: &[ArrayRef]) -> Result<ArrayRef, ArrowError> {
        let of = &arguments[0];
        Ok(match self {
            Kernel::Matches(pattern) => Arc::new(pattern.matches(of.as_string())?),
            Kernel::Search(function) => {
                Arc::new(search(*function, of.as_string(), arguments[1].as_string())?)
            }
            Kernel::Concat => {
                let bytes = |of: &ArrayRef| of.as_string::<i64>().value_data().len();
                if arguments.iter().map(bytes).sum::<usize>() > CONCAT_BYTES_MAX {
                    return Ok(Arc::new(NullArray::new(of.len())));
                }
                concat_elements_dyn(of, &arguments[1])?
            }
            Kernel::LengthBytes => arrow_string::length::length(of)?,
            Kernel::Slice(offset, length) => {
                Arc::new(substring_by_char(of.as_string::<i64>(), *offset, *length)?)
            }
            Kernel::Date => calendar::dates(of),
            Kernel::Time => calendar::times(of),
            Kernel::DatePart(part) => calendar::date_parts(of, *part),
            Kernel::TimePart(part) => calendar::time_parts(of, *part),
            Kernel::InZone(_) => of.clone(),
            Kernel::LocalTime(zone) => calendar::map_timestamps(of, |us| zone.local_time(us)),
            Kernel::TruncateInZone(zone, every) => {
                calendar::map_timestamps(of, |us| zone.truncate(us, *every))
            }
            Kernel::Cast(to) => cast_kernel::cast_array(of, *to)?,
        })
    }
}
