//! Operators and functions on dates, times, timestamps and intervals.

use std::sync::LazyLock;
use std::time::UNIX_EPOCH;

use crate::error::{Error, Result, SqlState};
use crate::float;
use crate::function::{Declaration, Function, scalar};
use crate::numeric::Numeric;
use crate::template::time_output;
use crate::time::arithmetic::{
    self, add_days, age, bin, date_of, difference, midnight, truncate, truncate_interval,
};
use crate::time::calendar::{
    Civil, DAY_US, HOUR_US, MINUTE_US, SECOND_US, checked_date, checked_timestamp, is_finite,
    is_finite_date, out_of_range,
};
use crate::time::interval::Interval;
use crate::time::unit::Unit;
use crate::time::zone::{UTC, Zone};
use crate::time::{Context, fields, input};
use crate::types::Type;
use crate::value::Datum::{self, Date, Time, Timestamp, TimestampTz};

pub(super) const OPERATORS: &[Declaration] = &[
    scalar("+(date, int4) date", |_, a| {
        add_days(a[0].date(), a[1].int()).map(Date)
    }),
    scalar("+(int4, date) date", |_, a| {
        add_days(a[1].date(), a[0].int()).map(Date)
    }),
    scalar("-(date, int4) date", |_, a| {
        add_days(a[0].date(), -a[1].int()).map(Date)
    }),
    scalar("-(date, date) int4", |_, a| {
        if !is_finite_date(a[0].date()) || !is_finite_date(a[1].date()) {
            return Err(SqlState::DATETIME_FIELD_OVERFLOW.error("cannot subtract infinite dates"));
        }
        Ok(Datum::Int(i64::from(a[0].date()) - i64::from(a[1].date())))
    }),
    scalar("+(date, time) timestamp", |c, a| {
        add(c, &a[0], Interval::from_micros(a[1].micros()))
    }),
    scalar("+(time, date) timestamp", |c, a| {
        add(c, &a[1], Interval::from_micros(a[0].micros()))
    }),
    scalar("+(T, interval) timestamp for date timestamp", plus_interval),
    scalar("+(interval, T) timestamp for date timestamp", interval_plus),
    scalar("-(T, interval) timestamp for date timestamp", subtract),
    scalar("+(timestamptz, interval) timestamptz stable", plus_interval),
    scalar("+(interval, timestamptz) timestamptz stable", interval_plus),
    scalar("-(timestamptz, interval) timestamptz stable", subtract),
    scalar("+(time, interval) time", plus_interval),
    scalar("+(interval, time) time", interval_plus),
    scalar("-(time, interval) time", subtract),
    scalar("-(time, time) interval", |_, a| {
        span(Ok(Interval::from_micros(a[0].micros() - a[1].micros())))
    }),
    scalar("-(T, T) interval for timestamp timestamptz", |_, a| {
        span(difference(a[0].micros(), a[1].micros()))
    }),
    scalar("+(interval, interval) interval", |_, a| {
        span(a[0].interval().add(a[1].interval()))
    }),
    scalar("-(interval, interval) interval", |_, a| {
        span(a[0].interval().subtract(a[1].interval()))
    }),
    scalar("-(interval) interval", |_, a| {
        span(a[0].interval().negated())
    }),
    scalar("*(interval, float8) interval", |_, a| {
        span(a[0].interval().multiply(a[1].float()))
    }),
    scalar("*(float8, interval) interval", |_, a| {
        span(a[1].interval().multiply(a[0].float()))
    }),
    scalar("/(interval, float8) interval", |_, a| {
        span(a[0].interval().divide(a[1].float()))
    }),
];

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("now transaction_timestamp() timestamptz stable", |c, _| {
        Ok(TimestampTz(c.transaction_us))
    }),
    scalar("statement_timestamp() timestamptz stable", |c, _| {
        Ok(TimestampTz(c.statement_us))
    }),
    scalar("clock_timestamp() timestamptz volatile", |_, _| {
        Ok(TimestampTz(clock_us()))
    }),
    scalar("timeofday() text volatile", |c, _| {
        let text =
            time_output::timestamp(clock_us(), Some(&c.zone), "Dy Mon DD HH24:MI:SS.US YYYY TZ")?;
        Ok(text.map_or(Datum::Null, Datum::text))
    }),
    scalar("current_date() date stable", |c, _| Ok(Date(today(c)))),
    scalar("localtime() time stable", |c, _| {
        Ok(Time(c.zone.split(c.transaction_us).1))
    }),
    scalar("localtimestamp() timestamp stable", |c, _| {
        UTC.same_clock(&c.zone, c.transaction_us).map(Timestamp)
    }),
    scalar(
        "extract(text, T) numeric for date time timestamp interval",
        extract,
    ),
    scalar("extract(text, timestamptz) numeric stable", extract),
    scalar(
        "date_part(text, T) float8 for date time timestamp interval",
        date_part,
    ),
    scalar("date_part(text, timestamptz) float8 stable", date_part),
    scalar("date_trunc(text, timestamp) timestamp", |_, a| {
        truncate(a[0].str(), a[1].micros(), &UTC, Type::Timestamp).map(Timestamp)
    }),
    scalar(
        "date_trunc(text, timestamptz, text?) timestamptz stable",
        |c, a| {
            truncate(
                a[0].str(),
                a[1].micros(),
                &a.get(2)
                    .map_or_else(|| Ok(c.zone.clone()), |name| zone(c, name))?,
                Type::TimestampTz,
            )
            .map(TimestampTz)
        },
    ),
    scalar("date_trunc(text, interval) interval", |_, a| {
        span(truncate_interval(a[0].str(), a[1].interval()))
    }),
    scalar(
        "date_bin(interval, timestamp, timestamp) timestamp",
        |_, a| bin(a[0].interval(), a[1].micros(), a[2].micros()).map(Timestamp),
    ),
    scalar(
        "date_bin(interval, timestamptz, timestamptz) timestamptz",
        |_, a| bin(a[0].interval(), a[1].micros(), a[2].micros()).map(TimestampTz),
    ),
    scalar("age(timestamp, timestamp) interval", |_, a| {
        span(age(a[0].micros(), a[1].micros(), &UTC))
    }),
    scalar("age(timestamptz, timestamptz) interval stable", |c, a| {
        span(age(a[0].micros(), a[1].micros(), &c.zone))
    }),
    scalar("age(timestamp) interval stable", |c, a| {
        span(age(midnight(today(c), &UTC)?, a[0].micros(), &UTC))
    }),
    scalar("age(timestamptz) interval stable", |c, a| {
        span(age(midnight(today(c), &c.zone)?, a[0].micros(), &c.zone))
    }),
    scalar(
        "timezone(T, timestamptz) timestamp for text interval",
        clock_in_zone,
    ),
    scalar(
        "timezone(T, timestamp) timestamptz for text interval",
        instant_in_zone,
    ),
    scalar("timezone(timestamptz) timestamp stable", |c, a| {
        UTC.same_clock(&c.zone, a[0].micros()).map(Timestamp)
    }),
    scalar("timezone(timestamp) timestamptz stable", |c, a| {
        c.zone.same_clock(&UTC, a[0].micros()).map(TimestampTz)
    }),
    scalar(
        "date_add(timestamptz, interval) timestamptz stable",
        plus_interval,
    ),
    scalar(
        "date_add(timestamptz, interval, text) timestamptz",
        add_in_zone,
    ),
    scalar(
        "date_subtract(timestamptz, interval) timestamptz stable",
        subtract,
    ),
    scalar(
        "date_subtract(timestamptz, interval, text) timestamptz",
        subtract_in_zone,
    ),
    scalar("isfinite(date) bool", |_, a| {
        Ok(Datum::Bool(is_finite_date(a[0].date())))
    }),
    scalar("isfinite(T) bool for timestamp timestamptz", |_, a| {
        Ok(Datum::Bool(is_finite(a[0].micros())))
    }),
    scalar("isfinite(interval) bool", |_, a| {
        Ok(Datum::Bool(a[0].interval().is_finite()))
    }),
    scalar("justify_hours(interval) interval", |_, a| {
        span(a[0].interval().justify_hours())
    }),
    scalar("justify_days(interval) interval", |_, a| {
        span(a[0].interval().justify_days())
    }),
    scalar("justify_interval(interval) interval", |_, a| {
        span(a[0].interval().justify())
    }),
    scalar("make_date(year:int4, month:int4, day:int4) date", |_, a| {
        checked_date(make_days(a)?).map(Date)
    }),
    scalar("make_time(hour:int4, min:int4, sec:float8) time", |_, a| {
        make_time(a).map(Time)
    }),
    scalar(
        "make_timestamp(year:int4, month:int4, mday:int4, hour:int4, min:int4, sec:float8) timestamp",
        |_, a| UTC.join(make_days(a)?, make_time(&a[3..])?).map(Timestamp),
    ),
    scalar(
        "make_timestamptz(year:int4, month:int4, mday:int4, hour:int4, min:int4, sec:float8, timezone:text?) timestamptz stable",
        |c, a| {
            let zone = a.get(6).map_or_else(
                || Ok(c.zone.clone()),
                |name| input::zone(&c.zone, name.str()),
            )?;
            zone.join(make_days(a)?, make_time(&a[3..])?)
                .map(TimestampTz)
        },
    ),
    scalar(
        "make_interval(years:int4=0, months:int4=0, weeks:int4=0, days:int4=0, hours:int4=0, mins:int4=0, secs:float8=0) interval",
        make_interval,
    ),
    scalar("to_timestamp(float8) timestamptz", |_, a| {
        from_epoch(a[0].float()).map(TimestampTz)
    }),
    scalar(
        "overlaps(T, T, T, T) bool nulls for time timestamp timestamptz",
        overlaps,
    ),
    scalar(
        "overlaps(T, T, T, interval) bool stable nulls for time timestamp timestamptz",
        overlaps,
    ),
    scalar(
        "overlaps(T, interval, T, T) bool stable nulls for time timestamp timestamptz",
        overlaps,
    ),
    scalar(
        "overlaps(T, interval, T, interval) bool stable nulls for time timestamp timestamptz",
        overlaps,
    ),
];

fn span(interval: Result<Interval>) -> Result<Datum> {
    interval.map(Datum::Interval)
}

fn today(context: &Context) -> i32 {
    date_of(context.transaction_us, &context.zone)
}

pub(super) fn add(context: &Context, value: &Datum, interval: Interval) -> Result<Datum> {
    match value {
        Date(date) => arithmetic::add(midnight(*date, &UTC)?, interval, &UTC).map(Timestamp),
        Time(us) => Ok(Time((us + interval.within_day()?).rem_euclid(DAY_US))),
        Timestamp(us) => arithmetic::add(*us, interval, &UTC).map(Timestamp),
        _ => arithmetic::add(value.micros(), interval, &context.zone).map(TimestampTz),
    }
}

fn plus_interval(context: &Context, a: &[Datum]) -> Result<Datum> {
    add(context, &a[0], a[1].interval())
}

fn interval_plus(context: &Context, a: &[Datum]) -> Result<Datum> {
    add(context, &a[1], a[0].interval())
}

fn subtract(context: &Context, a: &[Datum]) -> Result<Datum> {
    add(context, &a[0], a[1].interval().negated()?)
}

/// The zone that a name or an offset stands for.
pub(crate) fn zone(context: &Context, value: &Datum) -> Result<Zone> {
    let Datum::Interval(offset) = value else {
        return context.zone.meaning_of(value.str());
    };
    let zone =
        Zone::fixed(offset.micros / SECOND_US).filter(|_| offset.months == 0 && offset.days == 0);
    zone.ok_or_else(|| {
        Error::invalid_parameter(format!(
            "interval time zone \"{offset}\" must not include months or days"
        ))
    })
}

/// A context for arithmetic in the zone with this name.
pub(super) fn in_zone(context: &Context, name: &Datum) -> Result<Context> {
    Ok(Context {
        zone: zone(context, name)?,
        ..Context::default()
    })
}

fn clock_in_zone(context: &Context, a: &[Datum]) -> Result<Datum> {
    UTC.same_clock(&zone(context, &a[0])?, a[1].micros())
        .map(Timestamp)
}

fn instant_in_zone(context: &Context, a: &[Datum]) -> Result<Datum> {
    zone(context, &a[0])?
        .same_clock(&UTC, a[1].micros())
        .map(TimestampTz)
}

fn add_in_zone(context: &Context, a: &[Datum]) -> Result<Datum> {
    plus_interval(&in_zone(context, &a[2])?, a)
}

fn subtract_in_zone(context: &Context, a: &[Datum]) -> Result<Datum> {
    subtract(&in_zone(context, &a[2])?, a)
}

/// For an immutable function that takes the name of a zone: the position of that name, and the same function as a stable one.
///
/// As in PostgreSQL, such a function is immutable although the session's zone may [redefine](Zone::redefines) the name.
pub fn with_session_zone(function: &Function) -> Option<(usize, &'static Function)> {
    #[rustfmt::skip]
    static STABLE: LazyLock<Vec<Function>> = LazyLock::new(|| Function::scalars(&[
        ("timezone(text, timestamptz) timestamp stable", clock_in_zone),
        ("timezone(text, timestamp) timestamptz stable", instant_in_zone),
        ("date_add(timestamptz, interval, text) timestamptz stable", add_in_zone),
        ("date_subtract(timestamptz, interval, text) timestamptz stable", subtract_in_zone),
    ]));
    let stable = STABLE
        .iter()
        .find(|of| of.name == function.name && of.parameters == function.parameters)?;
    Some((if stable.name == "timezone" { 0 } else { 2 }, stable))
}

fn field(context: &Context, name: &str, value: &Datum) -> Result<Option<Numeric>> {
    match value {
        Date(date) => fields::of_date(name, *date),
        Time(us) => fields::of_time(name, *us).map(Some),
        Timestamp(us) => fields::of_timestamp(name, *us, None),
        TimestampTz(us) => fields::of_timestamp(name, *us, Some(&context.zone)),
        _ => fields::of_interval(name, value.interval()),
    }
}

fn extract(context: &Context, a: &[Datum]) -> Result<Datum> {
    Ok(field(context, a[0].str(), &a[1])?.map_or(Datum::Null, Datum::Numeric))
}

pub(crate) fn date_part(context: &Context, a: &[Datum]) -> Result<Datum> {
    let value = if let Date(date) = a[1] {
        &Timestamp(midnight(date, &UTC)?)
    } else {
        &a[1]
    };
    let Some(field) = field(context, a[0].str(), value)? else {
        return Ok(Datum::Null);
    };
    // PostgreSQL adds the fraction of a second to the whole seconds as floats, which rounds twice.
    let micros = || field.unscaled_at(field.scale()).unwrap_or(0) as i64;
    let in_units_of = |unit: i64| {
        (micros() / SECOND_US * (SECOND_US / unit)) as f64
            + (micros() % SECOND_US) as f64 / unit as f64
    };
    Ok(Datum::Float8(match (Unit::named(a[0].str()), value) {
        _ if !field.is_finite() => field.to_f64(),
        (
            Some(Unit::Epoch),
            Datum::Interval(Interval {
                months,
                days,
                micros,
            }),
        ) => {
            let parts = [
                f64::from(months / 12) * 365.25,
                f64::from(months % 12 * 30),
                f64::from(*days),
            ];
            parts.iter().fold(*micros as f64 / 1e6, |seconds, days| {
                seconds + days * 86_400.0
            })
        }
        (Some(Unit::Second), _) => in_units_of(SECOND_US),
        (Some(Unit::Millisecond), _) => in_units_of(1000),
        _ => field.to_f64(),
    }))
}

fn make_days(a: &[Datum]) -> Result<i64> {
    let [year, month, day] = [0, 1, 2].map(|at| a[at].int());
    let date = Civil::new(year + i64::from(year < 0), month, day);
    if year == 0 || !date.is_valid() {
        return Err(out_of_range(&format!(
            "date field value {year}-{month:02}-{day:02}"
        )));
    }
    Ok(date.days())
}

fn make_time(a: &[Datum]) -> Result<i64> {
    let (hour, minute, second) = (a[0].int(), a[1].int(), a[2].float());
    let time = match (hour, minute, float::to_integer(second * 1e6)) {
        (0..=24, 0..60, Some(us @ 0..=MINUTE_US)) => Some(hour * HOUR_US + minute * MINUTE_US + us),
        _ => None,
    };
    time.filter(|&time| time <= DAY_US)
        .ok_or_else(|| out_of_range(&format!("time field value {hour}:{minute:02}:{second:02}")))
}

pub(crate) fn clock_us() -> i64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as i64
}

fn make_interval(_: &Context, a: &[Datum]) -> Result<Datum> {
    let [years, months, weeks, days, hours, minutes] =
        [0, 1, 2, 3, 4, 5].map(|at| a.get(at).map_or(0, Datum::int));
    let seconds = float::to_integer(a.get(6).map_or(0.0, Datum::float) * 1e6)
        .ok_or_else(|| out_of_range("interval"))?;
    let micros = i128::from(hours * 60 + minutes) * i128::from(MINUTE_US) + i128::from(seconds);
    span(Interval::checked(
        years * 12 + months,
        weeks * 7 + days,
        micros,
    ))
}

fn from_epoch(seconds: f64) -> Result<i64> {
    // PostgreSQL rounds the distance from 2000.
    const ORIGIN: i64 = Civil::new(2000, 1, 1).days() * 86_400;
    if seconds.is_infinite() {
        return Ok(if seconds < 0.0 { i64::MIN } else { i64::MAX });
    }
    let us = float::to_integer((seconds - ORIGIN as f64) * 1e6)
        .ok_or_else(|| out_of_range("timestamp"))?;
    checked_timestamp(i128::from(us) + i128::from(ORIGIN * SECOND_US))
}

/// The ends of a period in order. Null sorts last, so a period with one known end starts there.
fn period(context: &Context, start: &Datum, end: &Datum) -> Result<[Datum; 2]> {
    let end = match end {
        Datum::Interval(_) if start.is_null() => Datum::Null,
        Datum::Interval(length) => add(context, start, *length)?,
        _ => end.clone(),
    };
    let mut ends = [start.clone(), end];
    ends.sort();
    Ok(ends)
}

/// Whether two periods share an instant, or null if a missing end leaves that open.
pub(crate) fn overlaps(context: &Context, a: &[Datum]) -> Result<Datum> {
    let mut periods = [
        period(context, &a[0], &a[1])?,
        period(context, &a[2], &a[3])?,
    ];
    periods.sort();
    let [[start, end], [later_start, later_end]] = periods;
    if later_start.is_null() || end.is_null() {
        return Ok(Datum::Null);
    }
    if start != later_start && later_start < end {
        return Ok(Datum::Bool(true));
    }
    Ok(if later_end.is_null() {
        Datum::Null
    } else {
        Datum::Bool(start == later_start)
    })
}
