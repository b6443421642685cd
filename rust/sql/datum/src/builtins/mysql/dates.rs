//! Functions on dates and times.

use crate::builtins::datetime::clock_us;
use crate::error::{Error, Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::mysql::format;
use crate::mysql::moment::{
    DATETIME_US, Read, clamped_time, day_of_year, fraction_unit, full_year, is_allowed,
    is_irregular, month_length, moved, now, read_irregular, read_offset, read_time, read_value,
    time_value, to_datetime, to_interval, to_parts, to_time, unit_fields, week,
};
use crate::mysql::number::micros_of;
use crate::numeric::Numeric;
use crate::sql_mode::SqlMode;
use crate::time::Context;
use crate::time::calendar::{
    Civil, DAY_US, HOUR_US, MINUTE_US, MONTHS, SECOND_US, WEEKDAYS, clock, split, weekday,
};
use crate::time::mysql_dates::{
    ZERO_DATE, ZERO_DATETIME, date_fields, date_of, datetime_fields, day_of,
};
use crate::time::zone::Zone;
use crate::value::Datum;

/// What `TO_DAYS` gives for 1970-01-01.
const EPOCH_DAY: i64 = 719_528;
/// The last second of `UNIX_TIMESTAMP`, in the year 3001.
const UNIX_US_MAX: i64 = 32_536_771_200 * SECOND_US - 1;

/// The date of a `TIME`.
const NO_DATE: Civil = Civil::new(0, 0, 0);

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("get_format(text, text) text", |_, a| {
        let (date, time, moment) = match a[1].str().to_ascii_lowercase().as_str() {
            "usa" => ("%m.%d.%Y", "%h:%i:%s %p", "%Y-%m-%d %H.%i.%s"),
            "jis" | "iso" => ("%Y-%m-%d", "%H:%i:%s", "%Y-%m-%d %H:%i:%s"),
            "eur" => ("%d.%m.%Y", "%H.%i.%s", "%Y-%m-%d %H.%i.%s"),
            "internal" => ("%Y%m%d", "%H%i%s", "%Y%m%d%H%i%s"),
            _ => return Ok(Datum::Null),
        };
        Ok(Datum::text(match a[0].str() {
            "date" => date,
            "time" => time,
            _ => moment,
        }))
    }),
    scalar("_now(int8) timestamp stable", |c, a| Ok(cut(now(c), &a[0]))),
    scalar("_clock(int8) timestamp volatile", |c, a| {
        let us = clock_us();
        Ok(cut(us + c.zone.offset_at(us) * SECOND_US, &a[0]))
    }),
    scalar("_utc_now(int8) timestamp stable", |c, a| {
        Ok(cut(c.statement_us, &a[0]))
    }),
    scalar("year(date) int8", |_, a| Ok(Datum::Int(civil(a).year))),
    scalar("quarter(date) int8", |_, a| {
        Ok(Datum::Int((civil(a).month + 2) / 3))
    }),
    scalar("month(date) int8", |_, a| Ok(Datum::Int(civil(a).month))),
    scalar("day dayofmonth(date) int8", |_, a| {
        Ok(Datum::Int(civil(a).day))
    }),
    scalar("dayofyear(date) int8", |_, a| {
        of_day(a, |_| day_of_year(civil(a)))
    }),
    scalar("dayofweek(date) int8", |_, a| {
        of_day(a, |days| weekday(days) + 1)
    }),
    scalar("weekday(date) int8", |_, a| {
        of_day(a, |days| weekday(days - 1))
    }),
    scalar("dayname(date) text", |_, a| {
        Ok(days(a).map_or(Datum::Null, |days| {
            Datum::text(WEEKDAYS[weekday(days) as usize])
        }))
    }),
    scalar("monthname(any) text", |c, a| {
        Ok(with_month(c, &a[0])?
            .map_or(Datum::Null, |of| Datum::text(MONTHS[of.month as usize - 1])))
    }),
    scalar("week(date, int8?) int8", |_, a| {
        of_day(a, |days| week(days, a.get(1).map_or(0, Datum::int)).1)
    }),
    scalar("weekofyear(date) int8", |_, a| {
        of_day(a, |days| week(days, 3).1)
    }),
    scalar("yearweek(date, int8?) int8", |_, a| {
        of_day(a, |days| {
            let (year, week) = week(days, a.get(1).map_or(0, Datum::int) | 2);
            100 * year + week
        })
    }),
    scalar("hour(interval) int8", |_, a| clock_field(a, 0)),
    scalar("minute(interval) int8", |_, a| clock_field(a, 1)),
    scalar("second(interval) int8", |_, a| clock_field(a, 2)),
    scalar("microsecond(interval) int8", |_, a| clock_field(a, 3)),
    scalar("_extract(text, any) int8", extract),
    scalar("last_day(any) date", |c, a| {
        Ok(with_month(c, &a[0])?.map_or(Datum::Null, |of| {
            Datum::Date(date_of([
                of.year,
                of.month,
                month_length(of.year, of.month),
            ]))
        }))
    }),
    scalar("to_days(date) int8", |_, a| {
        of_day(a, |days| days + EPOCH_DAY)
    }),
    scalar("from_days(int8) date", |_, a| {
        Ok(match a[0].int() {
            ..=365 => Datum::Date(ZERO_DATE),
            days => date(days - EPOCH_DAY),
        })
    }),
    scalar("to_seconds(timestamp) int8", |_, a| {
        Ok(micros(&a[0]).map_or(Datum::Null, |us| {
            Datum::Int(us.div_euclid(SECOND_US) + EPOCH_DAY * 86_400)
        }))
    }),
    scalar("datediff(date, date) int8", |_, a| {
        days(&a[1..]).map_or(Ok(Datum::Null), |start| of_day(a, |end| end - start))
    }),
    scalar("makedate(int8, int8) date", |_, a| {
        let year = if (0..100).contains(&a[0].int()) {
            full_year(a[0].int())
        } else {
            a[0].int()
        };
        let is_valid = (0..=9999).contains(&year) && a[1].int() > 0;
        Ok(if is_valid {
            date(Civil::new(year, 1, 0).days().saturating_add(a[1].int()))
        } else {
            Datum::Null
        })
    }),
    scalar("maketime(int8, int8, numeric) interval", |c, a| {
        let (hours, minutes, us) = (
            a[0].int().clamp(-9999, 9999),
            a[1].int(),
            micros_of(a[2].numeric())?,
        );
        if !(0..60).contains(&minutes) || !(0..MINUTE_US).contains(&us) {
            return Ok(Datum::Null);
        }
        clamped_time(
            c,
            hours * HOUR_US + if hours < 0 { -1 } else { 1 } * (minutes * MINUTE_US + us),
        )
    }),
    scalar("time_to_sec(interval) int8", |_, a| {
        Ok(Datum::Int(span(&a[0]) / SECOND_US))
    }),
    scalar("sec_to_time(numeric) interval", |c, a| {
        clamped_time(c, micros_of(a[0].numeric())?)
    }),
    scalar("timediff(any, any) interval", timediff),
    scalar("_interval(any, text) interval", |c, a| {
        Ok(to_interval(c, &a[0], a[1].str())?.map_or(Datum::Null, Datum::Interval))
    }),
    // The interval is added so many times: see `moved`. The flag says whether it has a time of day.
    scalar(
        "_add_to_datetime(any, interval, int8, bool) timestamp",
        |c, a| add_to_datetime(c, a, false),
    ),
    scalar("_add_to_text(any, interval, int8, bool) text", |c, a| {
        add_to_text(c, a, false)
    }),
    scalar(
        "_add_months_to_datetime(any, interval, int8, bool) timestamp",
        |c, a| add_to_datetime(c, a, true),
    ),
    scalar(
        "_add_months_to_text(any, interval, int8, bool) text",
        |c, a| add_to_text(c, a, true),
    ),
    scalar(
        "_add_to_time(any, interval, int8, bool) interval",
        add_to_time,
    ),
    scalar(
        "_add_time_to_text(any, interval, int8, bool) text",
        |c, a| {
            let sum = match is_datetime(c, &a[0]) {
                true => add_to_datetime(c, a, false)?,
                false => add_to_time(c, a)?,
            };
            Ok(as_text(c, &sum, read_time(c, &sum).map_or(0, |(us, _)| us)))
        },
    ),
    scalar("timestampdiff(text, timestamp, timestamp) int8", |_, a| {
        let (Some(start), Some(end)) = (micros(&a[1]), micros(&a[2])) else {
            return Ok(Datum::Null);
        };
        Ok(match unit_fields(a[0].str()) {
            [(0, us)] => Datum::Int(end.saturating_sub(start) / us),
            [(months, _)] if end < start => Datum::Int(-whole_months(end, start) / months),
            [(months, _)] => Datum::Int(whole_months(start, end) / months),
            _ => Datum::Null,
        })
    }),
    scalar("date_format(any, text) text", |c, a| {
        to_parts(c, &a[0])?.map_or(Ok(Datum::Null), |(date, time)| formatted(date, time, &a[1]))
    }),
    scalar("time_format(interval, text) text", |_, a| {
        formatted(NO_DATE, span(&a[0]), &a[1])
    }),
    // The flag says whether the template has a date.
    scalar(
        "_str_to_date(text, text, bool) timestamp",
        |c, a| match format::read(a[0].str(), short(&a[1])?, a[2].bool()) {
            Some(us) if !is_irregular(us) => Ok(datetime(us)),
            // Here NO_ZERO_DATE rejects a zero in any field.
            Some(us)
                if is_allowed(c.sql_mode, us)
                    && !(c.sql_mode.has(SqlMode::NO_ZERO_DATE)
                        && datetime_fields(us).0.contains(&0)) =>
            {
                Ok(Datum::Timestamp(us))
            }
            _ => {
                let message = format!(
                    "Incorrect datetime value: '{:.128}' for function str_to_date",
                    a[0].str()
                );
                c.warn(SqlState::INVALID_DATETIME_FORMAT.error(message).mysql(1411))
                    .map(|()| Datum::Null)
            }
        },
    ),
    scalar("_whole_or_zero(timestamp) timestamp", |_, a| {
        Ok(Datum::Timestamp(micros(&a[0]).unwrap_or(ZERO_DATETIME)))
    }),
    scalar("_unix_time(timestamptz) numeric", |_, a| {
        let us = Some(a[0].micros()).filter(|us| (SECOND_US..=UNIX_US_MAX).contains(us));
        Ok(Datum::Numeric(Numeric::new(us.unwrap_or(0).into(), 6)))
    }),
    scalar("_statement_time() timestamptz stable", |c, _| {
        Ok(Datum::TimestampTz(
            c.statement_us - c.statement_us.rem_euclid(SECOND_US),
        ))
    }),
    scalar("from_unixtime(numeric) timestamp stable", |c, a| {
        let us = Some(micros_of(a[0].numeric())?).filter(|us| (0..=UNIX_US_MAX).contains(us));
        Ok(us.map_or(Datum::Null, |us| {
            datetime(us + c.zone.offset_at(us) * SECOND_US)
        }))
    }),
    scalar("convert_tz(timestamp, text, text) timestamp", |_, a| {
        let (Some(source), Some(target), Some(local)) =
            (zone(a[1].str()), zone(a[2].str()), micros(&a[0]))
        else {
            return Ok(Datum::Null);
        };
        let (days, time) = split(local);
        Ok(match source.join(days, time)? {
            us @ SECOND_US..=UNIX_US_MAX => datetime(us + target.offset_at(us) * SECOND_US),
            _ => a[0].clone(),
        })
    }),
    scalar("period_add(int8, int8) int8", |_, a| {
        let months = months_of_period(a[0].int())?.saturating_add(a[1].int());
        if months == 0 {
            return Ok(Datum::Int(0));
        }
        let period = period_year(months / 12)
            .checked_mul(100)
            .and_then(|year| year.checked_add(months % 12 + 1));
        period
            .filter(|_| months > 0)
            .map(Datum::Int)
            .ok_or_else(invalid_period)
    }),
    scalar("period_diff(int8, int8) int8", |_, a| {
        Ok(Datum::Int(
            months_of_period(a[0].int())? - months_of_period(a[1].int())?,
        ))
    }),
];

/// The months from the year 0 to a period, which is `YYYYMM` or `YYMM`.
fn months_of_period(period: i64) -> Result<i64> {
    match period % 100 {
        month @ 1..=12 => Ok(period_year(period / 100) * 12 + month - 1),
        _ => Err(invalid_period()),
    }
}

fn period_year(year: i64) -> i64 {
    if year < 100 { full_year(year) } else { year }
}

fn invalid_period() -> Error {
    Error::invalid_parameter("Incorrect period; write it as YYYYMM or YYMM").mysql(1210)
}

/// The days since 1970, unless the month or the day is zero. February 31 counts as a day of March.
fn days(a: &[Datum]) -> Option<i64> {
    let date = civil(a);
    // MySQL's year 0 has no leap day.
    (date.month > 0 && date.day > 0)
        .then(|| date.days() + i64::from(date.year == 0 && date.month <= 2))
}

/// The microseconds since 1970 of a timestamp, by the same rules.
fn micros(value: &Datum) -> Option<i64> {
    match value.micros() {
        us if is_irregular(us) => Some(days(&[Datum::Date(day_of(us))])? * DAY_US + split(us).1),
        us => Some(us),
    }
}

/// A number that is computed from the [`days`] of the first argument.
fn of_day(a: &[Datum], compute: impl FnOnce(i64) -> i64) -> Result<Datum> {
    Ok(days(a).map(compute).map_or(Datum::Null, Datum::Int))
}

fn civil(a: &[Datum]) -> Civil {
    let [year, month, day] = date_fields(a[0].date());
    Civil::new(year, month, day)
}

/// The date of any value, if it has a month. Its day may be zero.
fn with_month(c: &Context, value: &Datum) -> Result<Option<Civil>> {
    Ok(to_parts(c, value)?
        .map(|(date, _)| date)
        .filter(|date| date.month > 0))
}

fn span(time: &Datum) -> i64 {
    time.interval().micros
}

/// One of the fields of [`clock`], without its sign.
fn clock_field(a: &[Datum], index: usize) -> Result<Datum> {
    Ok(Datum::Int(clock(span(&a[0]))[index].abs()))
}

fn date(days: i64) -> Datum {
    if DATETIME_US.contains(&days.saturating_mul(DAY_US)) {
        Datum::Date(days as i32)
    } else {
        Datum::Null
    }
}

fn datetime(us: i64) -> Datum {
    if DATETIME_US.contains(&us) {
        Datum::Timestamp(us)
    } else {
        Datum::Null
    }
}

/// Drops all but so many digits of the second's fraction.
fn cut(us: i64, digits: &Datum) -> Datum {
    Datum::Timestamp(us - us.rem_euclid(fraction_unit(digits.int())))
}

/// A computed text shows the fraction of its second only if it has one.
fn as_text(c: &Context, value: &Datum, us: i64) -> Datum {
    let digits = if us % SECOND_US == 0 { 0 } else { 6 };
    value
        .to_mysql_text(digits, c)
        .map_or(Datum::Null, Datum::text)
}

fn formatted(date: Civil, time: i64, template: &Datum) -> Result<Datum> {
    let text = format::write(date, time, short(template)?).filter(|_| !template.str().is_empty());
    Ok(text.map_or(Datum::Null, Datum::text))
}

/// The text of a template, unless it would take long to apply.
fn short(template: &Datum) -> Result<&str> {
    if template.str().len() > 1 << 20 {
        return Err(SqlState::PROGRAM_LIMIT_EXCEEDED.error("the template is longer than 1 MB"));
    }
    Ok(template.str())
}

fn zone(name: &str) -> Option<Zone> {
    match name.starts_with(|first: char| first.is_ascii_alphabetic()) {
        true if name.eq_ignore_ascii_case("system") => Some(Zone::utc()),
        true => Zone::named(name).ok(),
        false => Zone::fixed(read_offset(name)?),
    }
}

/// Reads a text or a date that would be valid but for its year 0.
fn read_in_year_zero(c: &Context, value: &Datum) -> Option<Read> {
    let is_written = matches!(value, Datum::Text(_) | Datum::Date(_) | Datum::Timestamp(_));
    read_irregular(c, value)
        .filter(|read| is_written && matches!(datetime_fields(read.us).0, [0, 1..=12, 1..=31]))
}

/// Whether a value that may be either is a date and time rather than a `TIME`.
fn is_datetime(c: &Context, value: &Datum) -> bool {
    let read = || read_value(c, value).or_else(|| read_in_year_zero(c, value));
    match value {
        Datum::Text(text) => text.contains([' ', 'T']) && read().is_some_and(|read| read.has_time),
        Datum::Interval(_) => false,
        _ => read().is_some_and(|read| read.has_time || matches!(value, Datum::Date(_))),
    }
}

/// The sum, and whether the first argument has a time of day.
fn add(c: &Context, a: &[Datum], counts_months: bool) -> Result<Option<(i64, bool)>> {
    let (interval, times) = (a[1].interval(), a[2].int());
    let is_movable = |start: &Read| {
        let ([_, month, day], _) = datetime_fields(start.us);
        month > 0 && day > 0 && is_allowed(c.sql_mode, start.us)
    };
    let start = match read_irregular(c, &a[0]).filter(is_movable) {
        None => to_datetime(c, &a[0])?,
        irregular => irregular,
    };
    let Some(start) = start else {
        return Ok(None);
    };
    let sum = moved(start.us, interval, times, counts_months);
    if sum.is_none() {
        c.warn(
            SqlState::DATETIME_FIELD_OVERFLOW
                .error("Datetime function: datetime field overflow")
                .mysql(1441),
        )?;
    }
    Ok(sum.map(|us| (us, start.has_time)))
}

fn add_to_datetime(c: &Context, a: &[Datum], counts_months: bool) -> Result<Datum> {
    Ok(add(c, a, counts_months)?.map_or(Datum::Null, |(us, _)| Datum::Timestamp(us)))
}

fn add_to_text(c: &Context, a: &[Datum], counts_months: bool) -> Result<Datum> {
    Ok(match add(c, a, counts_months)? {
        None => Datum::Null,
        Some((us, has_time)) if has_time || a[3].bool() => as_text(c, &Datum::Timestamp(us), us),
        Some((us, _)) => as_text(c, &Datum::Date(day_of(us)), 0),
    })
}

fn add_to_time(c: &Context, a: &[Datum]) -> Result<Datum> {
    match to_time(c, &a[0])? {
        Datum::Null => Ok(Datum::Null),
        start => clamped_time(
            c,
            span(&start).saturating_add(span(&a[1]).saturating_mul(a[2].int())),
        ),
    }
}

fn timediff(c: &Context, a: &[Datum]) -> Result<Datum> {
    let us = |value: &Datum| match (is_datetime(c, &a[0]), is_datetime(c, value)) {
        (true, true) => Ok(
            (read_value(c, value).or_else(|| read_in_year_zero(c, value)))
                .and_then(|read| micros(&Datum::Timestamp(read.us))),
        ),
        (false, false) => to_time(c, value).map(|time| time.non_null().map(span)),
        _ => Ok(None),
    };
    match (us(&a[0])?, us(&a[1])?) {
        (Some(end), Some(start)) => clamped_time(c, end - start),
        _ => Ok(Datum::Null),
    }
}

fn whole_months(start: i64, end: i64) -> i64 {
    let [start, end] = [start, end].map(|us| {
        let (date, time) = (Civil::from_days(split(us).0), split(us).1);
        (12 * date.year + date.month, (date.day, time))
    });
    end.0 - start.0 - i64::from(end.1 < start.1)
}

/// The digits of the unit's fields, one after another.
fn extract(c: &Context, a: &[Datum]) -> Result<Datum> {
    let fields = unit_fields(a[0].str());
    let has_date =
        fields.iter().any(|(months, _)| *months > 0) || matches!(a[0].str(), "day" | "week");
    let (date, time) = match has_date || is_datetime(c, &a[1]) {
        true => match to_parts(c, &a[1])? {
            Some((date, _)) if a[0].str() == "week" && (date.month == 0 || date.day == 0) => {
                return Ok(Datum::Null);
            }
            Some((date, time)) => (date, time_value(time)),
            None => return Ok(Datum::Null),
        },
        false => (NO_DATE, to_time(c, &a[1])?),
    };
    let Some(time) = time.non_null().map(span) else {
        return Ok(Datum::Null);
    };
    let [hour, minute, second, micros] = clock(time);
    let append = |digits: i64, field: &(i64, i64)| match *field {
        (12, _) => date.year,
        (3, _) => (date.month + 2) / 3,
        (1, _) => digits * 100 + date.month,
        (_, DAY_US) => date.day,
        (_, HOUR_US) => digits * 100 + hour,
        (_, MINUTE_US) => digits * 100 + minute,
        (_, SECOND_US) => digits * 100 + second,
        (_, 1) => digits * SECOND_US + micros,
        _ => week(date.days(), 0).1,
    };
    Ok(Datum::Int(fields.iter().fold(0, append)))
}
