//! MySQL's dates that are not in the calendar.
//!
//! The zero date `0000-00-00` is `-infinity`, which already sorts first and has no time zone.
//!
//! A *partial date* has a zero year, month or day, or a day beyond the end of its month. MySQL sorts `2020-05-00` between
//! April 30 and May 1, but no day number lies between those two. So partial dates have day numbers of their own, before the
//! first date that SQL can write, and values compare by [`compare_dates`] and [`compare_datetimes`]. The storage layer
//! compares plain numbers, so the planner must not rely on the stored order of a column that has partial dates.

use std::cmp::Ordering;

use super::calendar::{Civil, DAY_US, EPOCH_JULIAN_DAY, split};

/// `0000-00-00`
pub const ZERO_DATE: i32 = i32::MIN;
/// `0000-00-00 00:00:00`
pub const ZERO_DATETIME: i64 = i64::MIN;

/// A partial date is `PARTIAL_START + (year * MONTHS + month) * DAYS + day`. Stored rows depend on these numbers.
const PARTIAL_START: i64 = -7_000_000;
const MONTHS: i64 = 13;
const DAYS: i64 = 32;
const PARTIAL_END: i64 = PARTIAL_START + 10_000 * MONTHS * DAYS;
const _: () = assert!(PARTIAL_END < -EPOCH_JULIAN_DAY);

/// Whether a day number is that of a partial date.
#[inline]
pub fn is_partial_date(days: i32) -> bool {
    (PARTIAL_START..PARTIAL_END).contains(&days.into())
}

/// Whether a timestamp has a partial date.
#[inline]
pub fn is_partial_datetime(us: i64) -> bool {
    (PARTIAL_START * DAY_US..PARTIAL_END * DAY_US).contains(&us)
}

fn day_number([year, month, day]: [i64; 3]) -> i64 {
    match Civil::new(year, month, day) {
        date if year > 0 && date.is_valid() => date.days(),
        _ => PARTIAL_START + (year * MONTHS + month) * DAYS + day,
    }
}

/// The date with a year up to 9999, a month up to 12 and a day up to 31. Each may be zero.
pub fn date_of(fields: [i64; 3]) -> i32 {
    match fields {
        [0, 0, 0] => ZERO_DATE,
        _ => day_number(fields) as i32,
    }
}

/// The timestamp with such a date, and a time of day in microseconds.
pub fn datetime_of(date: [i64; 3], time_us: i64) -> i64 {
    match (date, time_us) {
        ([0, 0, 0], 0) => ZERO_DATETIME,
        _ => day_number(date) * DAY_US + time_us,
    }
}

/// The reverse of [`date_of`].
pub fn date_fields(days: i32) -> [i64; 3] {
    let packed = i64::from(days) - PARTIAL_START;
    match days {
        ZERO_DATE => [0; 3],
        _ if is_partial_date(days) => [
            packed / DAYS / MONTHS,
            packed / DAYS % MONTHS,
            packed % DAYS,
        ],
        _ => {
            let Civil { year, month, day } = Civil::from_days(days.into());
            [year, month, day]
        }
    }
}

/// The reverse of [`datetime_of`].
pub fn datetime_fields(us: i64) -> ([i64; 3], i64) {
    match split(us) {
        _ if us == ZERO_DATETIME => ([0; 3], 0),
        (days, time) => (date_fields(days as i32), time),
    }
}

/// The date of a timestamp.
pub(crate) fn day_of(us: i64) -> i32 {
    date_of(datetime_fields(us).0)
}

/// The latest date that is not partial and not after this one. For `2020-05-00` it is April 30.
#[inline]
pub fn date_floor(days: i32) -> i32 {
    if !is_partial_date(days) {
        return days;
    }
    match date_fields(days) {
        [0, ..] | [1, 0, _] | [1, 1, 0] => ZERO_DATE,
        [year, 0, _] => Civil::new(year, 1, 0).days() as i32,
        [year, month, day] => {
            let start = Civil::new(year, month, 0);
            (start.days() + day.min(start.month_length())) as i32
        }
    }
}

/// As [`date_floor`], for a timestamp.
#[inline]
pub fn datetime_floor(us: i64) -> i64 {
    if !is_partial_datetime(us) {
        return us;
    }
    match date_floor(split(us).0 as i32) {
        ZERO_DATE => ZERO_DATETIME,
        days => (i64::from(days) + 1) * DAY_US - 1,
    }
}

/// The order of dates.
#[inline]
pub fn compare_dates(a: i32, b: i32) -> Ordering {
    #[cold]
    fn key(days: i32) -> (i32, bool, i32) {
        (date_floor(days), is_partial_date(days), days)
    }
    match i64::from(a.min(b)) >= PARTIAL_END {
        true => a.cmp(&b),
        false => key(a).cmp(&key(b)),
    }
}

/// The order of timestamps without a time zone.
#[inline]
pub fn compare_datetimes(a: i64, b: i64) -> Ordering {
    #[cold]
    fn key(us: i64) -> (i64, bool, i64) {
        (datetime_floor(us), is_partial_datetime(us), us)
    }
    match a.min(b) >= PARTIAL_END * DAY_US {
        true => a.cmp(&b),
        false => key(a).cmp(&key(b)),
    }
}
