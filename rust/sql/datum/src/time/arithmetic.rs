//! Sums, differences and truncation of dates and timestamps.

use super::calendar::{
    Civil, DAY_US, checked_date, checked_timestamp, is_finite, is_finite_date, iso_weekday, join,
    out_of_range,
};
use super::interval::Interval;
use super::mysql_dates::{day_of, is_partial_date, is_partial_datetime};
use super::unit::{Unit, inapplicable, unrecognized};
use super::zone::Zone;
use crate::error::{Error, Result, SqlState};
use crate::types::Type;

/// The start of a day in a zone.
pub(crate) fn midnight(date: i32, zone: &Zone) -> Result<i64> {
    match date {
        i32::MIN => Ok(i64::MIN),
        i32::MAX => Ok(i64::MAX),
        _ if is_partial_date(date) => Ok(i64::from(date) * DAY_US),
        _ => zone.join(date.into(), 0),
    }
}

pub(crate) fn date_of(instant: i64, zone: &Zone) -> i32 {
    match instant {
        i64::MIN => i32::MIN,
        i64::MAX => i32::MAX,
        _ if is_partial_datetime(instant) => day_of(instant),
        _ => zone.split(instant).0 as i32,
    }
}

pub(crate) fn add_days(date: i32, days: i64) -> Result<i32> {
    if is_finite_date(date) {
        checked_date(i64::from(date) + days)
    } else {
        Ok(date)
    }
}

/// Adds months and days on the zone's calendar, then the time.
pub(crate) fn add(mut instant: i64, interval: Interval, zone: &Zone) -> Result<i64> {
    if !interval.is_finite() {
        // Its microseconds are those of the infinite timestamp with its sign.
        return match is_finite(instant) || instant == interval.micros {
            true => Ok(interval.micros),
            false => Err(out_of_range("timestamp")),
        };
    }
    if !is_finite(instant) {
        return Ok(instant);
    }
    if interval.months != 0 {
        let (days, time) = zone.split(instant);
        let date = Civil::from_days(days);
        let months = date.year * 12 + date.month - 1 + i64::from(interval.months);
        let first = Civil::new(months.div_euclid(12), months.rem_euclid(12) + 1, 1);
        instant = zone.join(first.days() + date.day.min(first.month_length()) - 1, time)?;
    }
    if interval.days != 0 {
        let (days, time) = zone.split(instant);
        instant = zone.join(days + i64::from(interval.days), time)?;
    }
    checked_timestamp(i128::from(instant) + i128::from(interval.micros))
}

/// The difference of two timestamps of which one or both are infinite.
fn infinite_difference(end: i64, start: i64) -> Result<Interval> {
    match end == start {
        true => Err(out_of_range("interval")),
        false => Ok(Interval::infinite(end < start)),
    }
}

pub(crate) fn difference(end: i64, start: i64) -> Result<Interval> {
    if !is_finite(end) || !is_finite(start) {
        return infinite_difference(end, start);
    }
    Interval::checked(0, 0, i128::from(end) - i128::from(start))?.justify_hours()
}

/// The difference in years, months, days and time on the zone's calendar.
pub(crate) fn age(end: i64, start: i64, zone: &Zone) -> Result<Interval> {
    if !is_finite(end) || !is_finite(start) {
        return infinite_difference(end, start);
    }
    if end < start {
        return age(start, end, zone)?.negated();
    }
    let ((end_days, end_time), (start_days, start_time)) = (zone.split(end), zone.split(start));
    let (end, start) = (Civil::from_days(end_days), Civil::from_days(start_days));
    let mut months = (end.year - start.year) * 12 + end.month - start.month;
    let mut days = end.day - start.day - i64::from(end_time < start_time);
    if days < 0 {
        (months, days) = (months - 1, days + start.month_length());
    }
    Interval::checked(
        months,
        days,
        (end_time - start_time).rem_euclid(DAY_US).into(),
    )
}

/// The error of `date_trunc` for a unit that it cannot use.
fn cannot_truncate(unit: Unit, name: &str, ty: Type) -> Error {
    if unit.is_of_zone() || unit == Unit::Week {
        inapplicable(name, ty)
    } else {
        unrecognized(name, ty)
    }
}

pub(crate) fn truncate(name: &str, instant: i64, zone: &Zone, ty: Type) -> Result<i64> {
    if !is_finite(instant) {
        // The unit must be valid all the same.
        return truncate(name, 0, zone, ty).map(|_| instant);
    }
    let unit = Unit::argument(name, ty)?;
    let (days, time) = zone.split(instant);
    let Civil { year, month, .. } = Civil::from_days(days);
    let first_day = match (unit, unit.micros(), unit.months()) {
        (Unit::Day, ..) => days,
        // The offset stays the same, which matters in an hour that is repeated.
        (_, Some(length), _) => return checked_timestamp((instant - time % length).into()),
        (Unit::Week, ..) => days - iso_weekday(days) + 1,
        (Unit::Decade, ..) => Civil::new(year - year.rem_euclid(10), 1, 1).days(),
        (_, _, Some(months @ ..=12)) => Civil::new(year, month - (month - 1) % months, 1).days(),
        (_, _, Some(months)) => Civil::new(year - (year - 1).rem_euclid(months / 12), 1, 1).days(),
        _ => return Err(cannot_truncate(unit, name, ty)),
    };
    zone.join(first_day, 0)
}

pub(crate) fn truncate_interval(name: &str, interval: Interval) -> Result<Interval> {
    let unit = Unit::argument(name, Type::Interval)?;
    interval
        .truncated(unit)
        .ok_or_else(|| cannot_truncate(unit, name, Type::Interval))
}

/// The start of the bin that holds `instant`, among bins of length `stride` from `origin`.
pub(crate) fn bin(stride: Interval, instant: i64, origin: i64) -> Result<i64> {
    if !is_finite(instant) {
        return Ok(instant);
    }
    if !is_finite(origin) {
        return Err(out_of_range("origin"));
    }
    if !stride.is_finite() {
        return Err(SqlState::DATETIME_FIELD_OVERFLOW
            .error("timestamps cannot be binned into infinite intervals"));
    }
    if stride.months != 0 {
        return Err(Error::unsupported("a stride with months or years"));
    }
    let length = join(stride.days.into(), stride.micros);
    if i64::try_from(length).is_err() {
        return Err(out_of_range("interval"));
    }
    if length <= 0 {
        return Err(SqlState::DATETIME_FIELD_OVERFLOW.error("stride must be greater than zero"));
    }
    let instant = i128::from(instant);
    checked_timestamp(instant - (instant - i128::from(origin)).rem_euclid(length))
}
