//! SQL's `-infinity` and `infinity`, which are the least and the greatest number of a date or a timestamp.
//!
//! They compare, and convert between the two types. Their cyclic parts, such as the month, are null. Their year and any
//! arithmetic on them are errors.

/// Whether a date is infinite.
pub fn is_infinite_date(days: i32) -> bool {
    matches!(days, i32::MIN | i32::MAX)
}

/// Whether a timestamp is infinite.
pub fn is_infinite_timestamp(us: i64) -> bool {
    matches!(us, i64::MIN | i64::MAX)
}

/// The date of an infinite timestamp.
pub(crate) fn infinite_date(us: i64) -> Option<i32> {
    is_infinite_timestamp(us).then_some(if us < 0 { i32::MIN } else { i32::MAX })
}

/// The timestamp of an infinite date.
pub(crate) fn infinite_timestamp(days: i32) -> Option<i64> {
    is_infinite_date(days).then_some(if days < 0 { i64::MIN } else { i64::MAX })
}
