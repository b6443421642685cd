//! Extracts fields from dates and times, and formats them, using Arrow's proleptic Gregorian calendar.

use std::sync::{Arc, OnceLock};

use arrow_array::ArrayRef;
use arrow_array::cast::AsArray;
use arrow_array::temporal_conversions::{date32_to_datetime, time64us_to_time};
use arrow_array::types::{Date32Type, Int64Type, Time64MicrosecondType, TimestampMicrosecondType};
use chrono::Datelike;

use crate::infinity::{infinite_date, is_infinite_date, is_infinite_timestamp};

/// The number of microseconds in a day.
pub(super) const DAY_US: i64 = 86_400_000_000;

/// The Gregorian calendar repeats, including weekdays, every 400 years (146,097 days).
const CYCLE_YEARS: i64 = 400;
const CYCLE_DAYS: i32 = 146_097;

/// A field of a date. All but the years count from 1, and a week starts on Monday.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DatePart {
    Year,
    IsoYear,
    Quarter,
    Month,
    IsoWeek,
    Day,
    DayOfYear,
    Weekday,
}

impl DatePart {
    /// Extracts this field from a date, given in days since 1970-01-01. The date must be in chrono's range.
    fn of(self, day: i32) -> i64 {
        let date = date32_to_datetime(day).expect("the day is in range");
        match self {
            DatePart::Year => date.year().into(),
            DatePart::IsoYear => date.iso_week().year().into(),
            DatePart::Quarter => date.month().div_ceil(3).into(),
            DatePart::Month => date.month().into(),
            DatePart::IsoWeek => date.iso_week().week().into(),
            DatePart::Day => date.day().into(),
            DatePart::DayOfYear => date.ordinal().into(),
            DatePart::Weekday => date.weekday().number_from_monday().into(),
        }
    }
}

/// A field of a time of day. Milliseconds and microseconds both count from the start of the second.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TimePart {
    Hour,
    Minute,
    Second,
    Millisecond,
    Microsecond,
}

/// Extracts a time field, such as the hour, from times or timestamps.
pub(super) fn time_parts(array: &ArrayRef, part: TimePart) -> ArrayRef {
    let times = times(array);
    let times = times.as_primitive::<Time64MicrosecondType>();
    Arc::new(times.unary::<_, Int64Type>(|us| match part {
        TimePart::Hour => us / 3_600_000_000,
        TimePart::Minute => us / 60_000_000 % 60,
        TimePart::Second => us / 1_000_000 % 60,
        TimePart::Millisecond => us / 1_000 % 1_000,
        TimePart::Microsecond => us % 1_000_000,
    }))
}

/// Returns a function from days since 1970-01-01 to a date field. It uses a table for one 400-year cycle, built once,
/// because a lookup is faster than computing the field for each row.
pub(super) fn date_part_lookup(part: DatePart) -> impl Fn(i32) -> i64 {
    static TABLES: [OnceLock<Vec<i16>>; 8] = [const { OnceLock::new() }; 8];
    let table: &[i16] = TABLES[part as usize]
        .get_or_init(|| (0..CYCLE_DAYS).map(|day| part.of(day) as i16).collect());
    let per_cycle = match part {
        DatePart::Year | DatePart::IsoYear => CYCLE_YEARS,
        _ => 0,
    };
    move |day| match table.get(day as usize) {
        Some(part) => i64::from(*part),
        None => {
            let (cycles, day) = (day.div_euclid(CYCLE_DAYS), day.rem_euclid(CYCLE_DAYS));
            i64::from(table[day as usize]) + per_cycle * i64::from(cycles)
        }
    }
}

/// Converts timestamps to dates. Dates are returned unchanged.
pub(super) fn dates(array: &ArrayRef) -> ArrayRef {
    match array.as_primitive_opt::<TimestampMicrosecondType>() {
        Some(array) => Arc::new(array.unary::<_, Date32Type>(|us| {
            infinite_date(us).unwrap_or(us.div_euclid(DAY_US) as i32)
        })),
        None => array.clone(),
    }
}

/// Converts timestamps to times of day. Times are returned unchanged.
pub(super) fn times(array: &ArrayRef) -> ArrayRef {
    match array.as_primitive_opt::<TimestampMicrosecondType>() {
        Some(array) if array.values().iter().any(|us| is_infinite_timestamp(*us)) => {
            Arc::new(array.unary_opt::<_, Time64MicrosecondType>(|us| {
                (!is_infinite_timestamp(us)).then_some(us.rem_euclid(DAY_US))
            }))
        }
        Some(array) => {
            Arc::new(array.unary::<_, Time64MicrosecondType>(|us| us.rem_euclid(DAY_US)))
        }
        None => array.clone(),
    }
}

/// Maps each timestamp to another, or to null.
pub(super) fn map_timestamps(array: &ArrayRef, map: impl Fn(i64) -> Option<i64>) -> ArrayRef {
    let array = array.as_primitive::<TimestampMicrosecondType>();
    Arc::new(array.unary_opt::<_, TimestampMicrosecondType>(map))
}

/// Extracts a date field, such as the month, from dates or timestamps.
pub(super) fn date_parts(array: &ArrayRef, part: DatePart) -> ArrayRef {
    let dates = dates(array);
    let dates = dates.as_primitive::<Date32Type>();
    let part = date_part_lookup(part);
    Arc::new(
        match dates.values().iter().any(|day| is_infinite_date(*day)) {
            true => {
                dates.unary_opt::<_, Int64Type>(|day| (!is_infinite_date(day)).then(|| part(day)))
            }
            false => dates.unary::<_, Int64Type>(part),
        },
    )
}

/// Formats a date.
pub fn format_date(days: i64) -> String {
    match i32::try_from(days).ok().and_then(date32_to_datetime) {
        Some(midnight) => midnight.date().to_string(),
        None if days == i64::from(i32::MIN) => "-infinity".to_owned(),
        None if days == i64::from(i32::MAX) => "infinity".to_owned(),
        None => format!("day {days}"),
    }
}

/// Formats a time of day, with either six fractional digits or none.
pub fn format_time(us: i64) -> String {
    match time64us_to_time(us) {
        // Pad to six digits, because chrono writes whole milliseconds with only three.
        Some(time) if us % 1_000 == 0 && us % 1_000_000 != 0 => format!("{time}000"),
        Some(time) => time.to_string(),
        None => format!("{us} us"),
    }
}

/// Formats a timestamp.
pub fn format_timestamp(us: i64) -> String {
    if let Some(days) = infinite_date(us) {
        return format_date(days.into());
    }
    let (days, time) = (us.div_euclid(DAY_US), us.rem_euclid(DAY_US));
    format!("{} {}", format_date(days), format_time(time))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_cycle_tells_the_parts_of_all_others() {
        use DatePart::{Day, DayOfYear, IsoWeek, IsoYear, Month, Quarter, Weekday, Year};
        let cycle_boundaries =
            (-5..5).flat_map(|cycle| cycle * CYCLE_DAYS - 9..cycle * CYCLE_DAYS + 9);
        let days = Vec::from_iter(aurora_page::DATE_DAYS.step_by(997).chain(cycle_boundaries));
        for part in [
            Year, IsoYear, Quarter, Month, IsoWeek, Day, DayOfYear, Weekday,
        ] {
            for day in &days {
                assert_eq!(
                    date_part_lookup(part)(*day),
                    part.of(*day),
                    "{part:?} of {day}"
                );
            }
        }
    }

    #[test]
    fn texts() {
        assert_eq!(format_date(18_321), "2020-02-29");
        assert_eq!(format_time(1_000_000), "00:00:01");
        assert_eq!(format_time(1_500_000), "00:00:01.500000");
        assert_eq!(format_timestamp(-1), "1969-12-31 23:59:59.999999");
    }
}
