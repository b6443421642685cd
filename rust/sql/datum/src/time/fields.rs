//! The fields that `extract` takes from dates, times, timestamps and intervals.

use super::calendar::{
    Civil, DAY_US, EPOCH_JULIAN_DAY, MINUTE_US, clock, is_finite, is_finite_date, iso_week,
    iso_weekday, join, period, signed_year, weekday,
};
use super::interval::Interval;
use super::unit::{Unit, inapplicable, unrecognized};
use super::zone::{UTC, Zone};
use crate::error::Result;
use crate::numeric::Numeric;
use crate::types::Type;

fn clock_field(unit: Unit, us: i64) -> Option<Numeric> {
    let seconds = |scale| Numeric::new((us % MINUTE_US).into(), scale);
    Some(match unit {
        Unit::Microsecond => seconds(0),
        Unit::Millisecond => seconds(3),
        Unit::Second => seconds(6),
        Unit::Minute => Numeric::integer(clock(us)[1]),
        Unit::Hour => Numeric::integer(clock(us)[0]),
        _ => return None,
    })
}

fn calendar_field(unit: Unit, days: i64) -> Option<Numeric> {
    let date = Civil::from_days(days);
    Some(Numeric::integer(match unit {
        Unit::Day => date.day,
        Unit::Week => iso_week(days).1,
        Unit::Month => date.month,
        Unit::Quarter => (date.month + 2) / 3,
        Unit::Year => signed_year(date.year),
        Unit::Decade => date.year.div_euclid(10),
        Unit::Century => period(date.year, 100),
        Unit::Millennium => period(date.year, 1000),
        Unit::Epoch => days * 86_400,
        Unit::Julian => days + EPOCH_JULIAN_DAY,
        Unit::DayOfWeek => weekday(days),
        Unit::IsoDayOfWeek => iso_weekday(days),
        Unit::DayOfYear => date.day_of_year(),
        Unit::IsoYear => signed_year(iso_week(days).0),
        _ => return None,
    }))
}

/// At infinity, a field that only grows is infinite, and one that cycles is null.
fn infinite_field(unit: Unit, is_negative: bool) -> Option<Numeric> {
    let grows =
        unit.months() >= Some(12) || matches!(unit, Unit::Epoch | Unit::Julian | Unit::IsoYear);
    grows.then(|| Numeric::infinite(is_negative))
}

pub(crate) fn of_date(name: &str, date: i32) -> Result<Option<Numeric>> {
    let unit = Unit::argument(name, Type::Date)?;
    let field = calendar_field(unit, date.into()).ok_or_else(|| inapplicable(name, Type::Date))?;
    Ok(if is_finite_date(date) {
        Some(field)
    } else {
        infinite_field(unit, date < 0)
    })
}

pub(crate) fn of_time(name: &str, time: i64) -> Result<Numeric> {
    match Unit::argument(name, Type::Time)? {
        Unit::Epoch => Ok(Numeric::new(time.into(), 6)),
        unit => clock_field(unit, time).ok_or_else(|| inapplicable(name, Type::Time)),
    }
}

pub(crate) fn of_timestamp(
    name: &str,
    instant: i64,
    zone: Option<&Zone>,
) -> Result<Option<Numeric>> {
    let ty = if zone.is_some() {
        Type::TimestampTz
    } else {
        Type::Timestamp
    };
    let unit = Unit::argument(name, ty)?;
    if !is_finite(instant) {
        return Ok(infinite_field(unit, instant < 0));
    }
    let (days, time) = zone.unwrap_or(&UTC).split(instant);
    let offset = || {
        zone.map(|zone| zone.offset_at(instant))
            .ok_or_else(|| inapplicable(name, ty))
    };
    Ok(Some(match unit {
        Unit::Epoch => Numeric::new(instant.into(), 6),
        Unit::Julian => Numeric::integer(time)
            .divide(&Numeric::integer(DAY_US))?
            .add(&Numeric::integer(days + EPOCH_JULIAN_DAY))?,
        Unit::Timezone => Numeric::integer(offset()?),
        Unit::TimezoneHour => Numeric::integer(offset()? / 3600),
        Unit::TimezoneMinute => Numeric::integer(offset()? / 60 % 60),
        _ => clock_field(unit, time)
            .or_else(|| calendar_field(unit, days))
            .ok_or_else(|| unrecognized(name, ty))?,
    }))
}

pub(crate) fn of_interval(name: &str, interval: Interval) -> Result<Option<Numeric>> {
    let unit = Unit::argument(name, Type::Interval)?;
    let (months, days, micros) = interval.wide();
    let field = match (unit, unit.months()) {
        (Unit::Epoch, _) => {
            // A year counts as 365.25 days.
            let years = i128::from(months / 12) * i128::from(1461 * DAY_US / 4);
            Numeric::new(years + join(months % 12 * 30 + days, 0) + micros, 6)
        }
        (Unit::Day, _) => Numeric::integer(days),
        (Unit::Week, _) => Numeric::integer(days / 7),
        (Unit::Month, _) => Numeric::integer(months % 12),
        (Unit::Quarter, _) => Numeric::integer(months % 12 / 3 + if months < 0 { -1 } else { 1 }),
        (_, Some(length)) => Numeric::integer(months / length),
        _ => {
            clock_field(unit, interval.micros).ok_or_else(|| inapplicable(name, Type::Interval))?
        }
    };
    Ok(match unit {
        _ if interval.is_finite() => Some(field),
        Unit::Hour | Unit::Day => Some(Numeric::infinite(months < 0)),
        _ => infinite_field(unit, months < 0),
    })
}
