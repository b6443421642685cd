//! The names of units of time, and of the fields of `extract`.

use super::calendar::{DAY_US, HOUR_US, MINUTE_US, SECOND_US};
use crate::error::{Error, Result, SqlState};
use crate::types::Type;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unit {
    Microsecond,
    Millisecond,
    Second,
    Minute,
    Hour,
    Day,
    Week,
    Month,
    Quarter,
    Year,
    Decade,
    Century,
    Millennium,
    Timezone,
    TimezoneHour,
    TimezoneMinute,
    Epoch,
    Julian,
    DayOfWeek,
    IsoDayOfWeek,
    DayOfYear,
    IsoYear,
}

impl Unit {
    pub fn named(name: &str) -> Option<Unit> {
        // PostgreSQL compares the first ten bytes.
        let mut buffer = [0; 10];
        let key = &mut buffer[..name.len().min(10)];
        key.copy_from_slice(&name.as_bytes()[..key.len()]);
        key.make_ascii_lowercase();
        Some(match std::str::from_utf8(key).ok()? {
            "us" | "usec" | "usecs" | "usecond" | "useconds" | "microsecon" => Unit::Microsecond,
            "ms" | "msec" | "msecs" | "msecond" | "mseconds" | "millisecon" => Unit::Millisecond,
            "s" | "sec" | "secs" | "second" | "seconds" => Unit::Second,
            "m" | "min" | "mins" | "minute" | "minutes" => Unit::Minute,
            "h" | "hr" | "hrs" | "hour" | "hours" => Unit::Hour,
            "d" | "day" | "days" => Unit::Day,
            "w" | "week" | "weeks" => Unit::Week,
            "mon" | "mons" | "month" | "months" => Unit::Month,
            "qtr" | "quarter" => Unit::Quarter,
            "y" | "yr" | "yrs" | "year" | "years" => Unit::Year,
            "dec" | "decs" | "decade" | "decades" => Unit::Decade,
            "c" | "cent" | "century" | "centuries" => Unit::Century,
            "mil" | "mils" | "millennium" | "millennia" => Unit::Millennium,
            "timezone" => Unit::Timezone,
            "timezone_h" => Unit::TimezoneHour,
            "timezone_m" => Unit::TimezoneMinute,
            "epoch" => Unit::Epoch,
            "j" | "jd" | "julian" => Unit::Julian,
            "dow" => Unit::DayOfWeek,
            "isodow" => Unit::IsoDayOfWeek,
            "doy" => Unit::DayOfYear,
            "isoyear" => Unit::IsoYear,
            _ => return None,
        })
    }

    /// The unit that a function on `ty` was given.
    pub fn argument(name: &str, ty: Type) -> Result<Unit> {
        Unit::named(name).ok_or_else(|| unrecognized(name, ty))
    }

    /// The length of a day or of a shorter unit.
    pub fn micros(self) -> Option<i64> {
        match self {
            Unit::Microsecond => Some(1),
            Unit::Millisecond => Some(1000),
            Unit::Second => Some(SECOND_US),
            Unit::Minute => Some(MINUTE_US),
            Unit::Hour => Some(HOUR_US),
            Unit::Day => Some(DAY_US),
            _ => None,
        }
    }

    /// The length of a month or of a longer unit.
    pub fn months(self) -> Option<i64> {
        match self {
            Unit::Month => Some(1),
            Unit::Quarter => Some(3),
            Unit::Year => Some(12),
            Unit::Decade => Some(120),
            Unit::Century => Some(1200),
            Unit::Millennium => Some(12_000),
            _ => None,
        }
    }

    pub fn is_of_zone(self) -> bool {
        matches!(
            self,
            Unit::Timezone | Unit::TimezoneHour | Unit::TimezoneMinute
        )
    }
}

pub(crate) fn unrecognized(name: &str, ty: Type) -> Error {
    Error::invalid_parameter(format!(
        "unit \"{}\" not recognized for type {ty}",
        name.to_lowercase()
    ))
}

pub(crate) fn inapplicable(name: &str, ty: Type) -> Error {
    SqlState::FEATURE_NOT_SUPPORTED.error(format!(
        "unit \"{}\" not supported for type {ty}",
        name.to_lowercase()
    ))
}
