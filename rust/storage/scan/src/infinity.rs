//! SQL's `-infinity` and `infinity` for dates and timestamps, stored as the smallest and largest integer.
//!
//! They can be compared, and cast between the two types. Cyclic fields such as the month are null. Extracting the year
//! and doing arithmetic are errors.

use arrow_array::Array;
use arrow_array::cast::AsArray;
use arrow_array::types::{Date32Type, Date64Type, TimestampMicrosecondType};
use aurora_page::{TIME_US_END, ValueRef};

/// Whether a value is an infinite date or timestamp.
#[inline]
pub fn is_infinite(value: ValueRef<'_>) -> bool {
    match value {
        ValueRef::Date(days) => is_infinite_date(days),
        ValueRef::Timestamp(us) => is_infinite_timestamp(us),
        _ => false,
    }
}

/// Whether an array has a value that would be stored as infinite.
pub fn has_infinity(array: &dyn Array) -> bool {
    if let Some(dates) = array.as_primitive_opt::<Date32Type>() {
        dates.iter().flatten().any(is_infinite_date)
    } else if let Some(dates) = array.as_primitive_opt::<Date64Type>() {
        let days = |ms: i64| i32::try_from(ms / (TIME_US_END / 1000)).ok();
        dates
            .iter()
            .flatten()
            .filter_map(days)
            .any(is_infinite_date)
    } else if let Some(times) = array.as_primitive_opt::<TimestampMicrosecondType>() {
        times.iter().flatten().any(is_infinite_timestamp)
    } else {
        (array.as_any_dictionary_opt()).is_some_and(|of| has_infinity(&**of.values()))
    }
}

/// Whether a date is infinite.
pub fn is_infinite_date(days: i32) -> bool {
    matches!(days, i32::MIN | i32::MAX)
}

/// Whether a timestamp is infinite.
pub fn is_infinite_timestamp(us: i64) -> bool {
    matches!(us, i64::MIN | i64::MAX)
}

/// Converts an infinite timestamp to the infinite date of the same sign. Returns `None` for a finite timestamp.
pub(crate) fn infinite_date(us: i64) -> Option<i32> {
    is_infinite_timestamp(us).then_some(if us < 0 { i32::MIN } else { i32::MAX })
}

/// Converts an infinite date to the infinite timestamp of the same sign. Returns `None` for a finite date.
pub(crate) fn infinite_timestamp(days: i32) -> Option<i64> {
    is_infinite_date(days).then_some(if days < 0 { i64::MIN } else { i64::MAX })
}
