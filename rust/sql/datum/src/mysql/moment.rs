//! Any value as a date and time or as a `TIME`, and the calendar that only MySQL has.

use std::ops::Range;

use super::number::{check_length, micros_of, saturated, string_of, to_decimal, to_integer};
use super::truncated;
use crate::error::{Result, SqlState};
use crate::scanner::{Scanner, is_space};
use crate::sql_mode::SqlMode;
use crate::time::Context;
use crate::time::calendar::{Civil, DAY_US, HOUR_US, MINUTE_US, SECOND_US, split, weekday};
use crate::time::interval::Interval;
use crate::time::mysql_dates::{
    ZERO_DATETIME, date_fields, datetime_fields, datetime_of, is_partial_datetime,
};
use crate::value::Datum;

/// The years 1 to 9999.
pub(crate) const DATETIME_US: Range<i64> =
    Civil::new(1, 1, 1).days() * DAY_US..Civil::new(10_000, 1, 1).days() * DAY_US;
/// 838:59:59
pub(crate) const TIME_US_MAX: i64 = 839 * HOUR_US - SECOND_US;

/// A date and time that was read from a text.
pub(crate) struct Read {
    pub us: i64,
    pub has_time: bool,
    /// Whether nothing else follows it.
    pub is_whole: bool,
}

pub(crate) fn time_value(us: i64) -> Datum {
    Datum::Interval(Interval::from_micros(us))
}

/// The date and time with these fields, if they are valid.
pub(crate) fn from_fields([year, month, day, hour, minute, second]: [i64; 6]) -> Option<i64> {
    let date = Civil::new(year, month, day);
    let is_valid =
        (1..=9999).contains(&year) && date.is_valid() && hour < 24 && minute < 60 && second < 60;
    is_valid
        .then(|| date.days() * DAY_US + hour * HOUR_US + minute * MINUTE_US + second * SECOND_US)
}

/// The year that two digits stand for.
pub(crate) fn full_year(year: i64) -> i64 {
    year + if year < 70 { 2000 } else { 1900 }
}

/// The microseconds of a fraction that comes next, rounded.
fn fraction(rest: &mut Scanner<'_>) -> i64 {
    let digits = if rest.eat(".") { rest.digits() } else { "" };
    (format!("{digits:0<7.7}").parse().unwrap_or(0_i64) + 5) / 10
}

/// The fields of a date and time, which may be invalid.
struct Written<'t> {
    fields: [i64; 6],
    /// How many of them the text has.
    count: usize,
    micros: i64,
    /// The text after them.
    tail: &'t str,
}

fn read_fields(text: &str) -> Option<Written<'_>> {
    let mut rest = Scanner::new(text.trim_matches(is_space));
    let mut parts = vec![rest.digits()];
    let is_compact = parts[0].len() > 4;
    if is_compact {
        let (year, others) = parts[0].split_at(if matches!(parts[0].len(), 8 | 14..) {
            4
        } else {
            2
        });
        let pair = |at: usize| &others[at..others.len().min(at + 2)];
        parts = [year]
            .into_iter()
            .chain((0..others.len().min(12)).step_by(2).map(pair))
            .collect();
    }
    while parts.len() < 6 {
        let (mut ahead, is_at_time) = (rest, parts.len() == 3);
        let gap = ahead.take_while(|gap| {
            gap.is_ascii_punctuation() || is_at_time && (gap == 'T' || is_space(gap))
        });
        if gap.is_empty() || !ahead.sees(|next| next.is_ascii_digit()) {
            break;
        }
        parts.push(ahead.digits());
        rest = ahead;
    }
    let mut fields = [0; 6];
    for (at, part) in parts.iter().enumerate() {
        *fields.get_mut(at)? = part.parse().ok()?;
    }
    if parts[0].len() == 2 && fields[..3] != [0; 3] {
        fields[0] = full_year(fields[0]);
    }
    let count = parts.len();
    let micros = if count == 6 { fraction(&mut rest) } else { 0 };
    let tail = rest.take_while(|_| true);
    // Other text may follow a date or a whole time, but not a space within the time.
    let after_gap = tail.trim_start_matches(|gap: char| gap.is_ascii_punctuation());
    let is_broken = count < 6
        && (is_compact && !tail.is_empty() || count > 3 && after_gap.starts_with(is_space));
    (!is_broken).then_some(Written {
        fields,
        count,
        micros,
        tail,
    })
}

pub(crate) fn read_datetime(c: &Context, text: &str) -> Option<Read> {
    let Written {
        fields,
        count,
        micros,
        tail,
    } = read_fields(text)?;
    let mut us = from_fields(fields)? + micros;
    let offset = read_offset(tail);
    if let Some(offset) = offset {
        us -= offset * SECOND_US;
        us += c.zone.offset_at(us) * SECOND_US;
    }
    let (has_time, is_whole) = (count > 3, tail.is_empty() || offset.is_some());
    DATETIME_US.contains(&us).then_some(Read {
        us,
        has_time,
        is_whole,
    })
}

/// The timestamp with these fields, each of which is within its own range. Its date need not be in the calendar.
pub(crate) fn from_any_fields(
    [year, month, day, hour, minute, second]: [i64; 6],
    micros: i64,
) -> Option<i64> {
    let time = from_fields([1970, 1, 1, hour, minute, second])? + micros;
    (year <= 9999 && month <= 12 && day <= 31 && time < DAY_US)
        .then(|| datetime_of([year, month, day], time))
}

/// Whether a timestamp has the zero date or a partial date.
pub(crate) fn is_irregular(us: i64) -> bool {
    us == ZERO_DATETIME || is_partial_datetime(us)
}

/// Reads a value that has the zero date or a partial date.
pub(crate) fn read_irregular(c: &Context, value: &Datum) -> Option<Read> {
    check_length(value, "DATETIME").ok()?;
    let (us, has_time, is_whole) = match value {
        Datum::Timestamp(us) => (*us, true, true),
        Datum::Date(days @ ..0) => (datetime_of(date_fields(*days), 0), false, true),
        Datum::Date(_) | Datum::Interval(_) => return None,
        // The least number with a month and a day is 101.
        Datum::Int(_) | Datum::Numeric(_) | Datum::Float8(_)
            if (1..=100).contains(&to_integer(c, value).ok()?) =>
        {
            return None;
        }
        _ => {
            let text = date_text(c, value);
            let written = read_fields(&text).filter(|of| of.count >= 3)?;
            (
                from_any_fields(written.fields, written.micros)?,
                written.count > 3,
                written.tail.is_empty(),
            )
        }
    };
    is_irregular(us).then_some(Read {
        us,
        has_time,
        is_whole,
    })
}

/// Whether a mode accepts the date of a timestamp.
pub(crate) fn is_allowed(mode: SqlMode, us: i64) -> bool {
    if !is_irregular(us) {
        return true;
    }
    match datetime_fields(us).0 {
        _ if us == ZERO_DATETIME => !mode.has(SqlMode::NO_ZERO_DATE),
        [_, 0, _] | [_, _, 0] => !mode.has(SqlMode::NO_ZERO_IN_DATE),
        // MySQL's year 0 is not a leap year.
        [year, month, day] => {
            mode.has(SqlMode::ALLOW_INVALID_DATES) || Civil::new(year.max(1), month, day).is_valid()
        }
    }
}

/// As [`to_datetime`], with the dates outside the calendar that a mode accepts. No mode rejects a value that is a date already.
pub(crate) fn to_any_datetime(c: &Context, value: &Datum, mode: SqlMode) -> Result<Option<i64>> {
    if let Some(read) = read_value(c, value).filter(|read| read.is_whole) {
        return Ok(Some(read.us));
    }
    let is_date = matches!(value, Datum::Date(_) | Datum::Timestamp(_));
    match read_irregular(c, value) {
        Some(read) if read.is_whole && (is_date || is_allowed(mode, read.us)) => Ok(Some(read.us)),
        _ => Ok(to_datetime(c, value)?.map(|read| read.us)),
    }
}

/// The date and the time of day of any value, for the functions that accept a date with zeros in it.
pub(crate) fn to_parts(c: &Context, value: &Datum) -> Result<Option<(Civil, i64)>> {
    let heeded = match value {
        Datum::Text(_) | Datum::Bytes(_) => {
            SqlMode::ALLOW_INVALID_DATES.with(SqlMode::NO_ZERO_DATE)
        }
        _ => SqlMode::ALLOW_INVALID_DATES,
    };
    let parts = to_any_datetime(c, value, SqlMode(c.sql_mode.0 & heeded.0))?.map(datetime_fields);
    Ok(parts.map(|([year, month, day], time)| (Civil::new(year, month, day), time)))
}

/// The seconds of `+HH:MM`.
pub(crate) fn read_offset(text: &str) -> Option<i64> {
    let (hours, minutes) = text.strip_prefix(['+', '-'])?.split_once(':')?;
    let (hours, minutes): (u8, u8) = (hours.parse().ok()?, minutes.parse().ok()?);
    let seconds = (i64::from(hours) * 60 + i64::from(minutes)) * 60;
    (minutes < 60 && seconds <= 14 * 3600).then_some(if text.starts_with('-') {
        -seconds
    } else {
        seconds
    })
}

/// The text from which a string or a number is read as a date. A number may lack its leading zeros.
fn date_text(c: &Context, value: &Datum) -> String {
    string_of(c, value).unwrap_or_else(|| {
        let text = value.to_mysql_text(0, c).unwrap_or_default();
        let whole = text.find('.').unwrap_or(text.len());
        let width = [6, 8, 12, 14].into_iter().find(|width| *width >= whole);
        "0".repeat(width.map_or(0, |width| width - whole)) + &text
    })
}

/// Reads any value. A `TIME` counts from the start of today.
pub(crate) fn read_value(c: &Context, value: &Datum) -> Option<Read> {
    check_length(value, "DATETIME").ok()?;
    let (us, has_time) = match value {
        Datum::Timestamp(us) => (*us, true),
        Datum::Date(days) => (i64::from(*days).checked_mul(DAY_US)?, false),
        Datum::Interval(time) => (time.micros.checked_add(split(now(c)).0 * DAY_US)?, true),
        _ => return read_datetime(c, &date_text(c, value)),
    };
    DATETIME_US.contains(&us).then_some(Read {
        us,
        has_time,
        is_whole: true,
    })
}

/// The same with a warning for an invalid value.
pub(crate) fn to_datetime(c: &Context, value: &Datum) -> Result<Option<Read>> {
    check_length(value, "DATETIME")?;
    let read = read_value(c, value);
    if !read.as_ref().is_some_and(|read| read.is_whole) {
        let text = value.to_mysql_text(0, c).unwrap_or_default();
        let message = format!("Incorrect datetime value: '{text:.128}'");
        c.warn(SqlState::INVALID_DATETIME_FORMAT.error(message))?;
    }
    Ok(read)
}

/// The microseconds of a `TIME`, which may be beyond its range, and whether nothing else follows it.
pub(crate) fn read_time(c: &Context, value: &Datum) -> Option<(i64, bool)> {
    const DATETIME_BYTES_MIN: usize = 12;
    check_length(value, "TIME").ok()?;
    let text = match value {
        Datum::Interval(time) => return Some((time.micros, true)),
        Datum::Date(_) => return Some((0, true)),
        Datum::Timestamp(us) => return Some((datetime_fields(*us).1, true)),
        _ => string_of(c, value).or_else(|| value.to_mysql_text(0, c))?,
    };
    let text = text.trim_matches(is_space);
    let is_long = text.contains([' ', 'T'])
        || text.bytes().take_while(u8::is_ascii_digit).count() >= DATETIME_BYTES_MIN;
    if let Some(read) = read_datetime(c, text).filter(|read| read.has_time && is_long) {
        return Some((split(read.us).1, read.is_whole));
    }
    if is_long
        && let Some(read) = read_irregular(c, value).filter(|read| is_allowed(SqlMode(0), read.us))
    {
        return Some((datetime_fields(read.us).1, read.is_whole));
    }
    let mut rest = Scanner::new(text);
    let sign = if rest.eat("-") { -1 } else { 1 };
    let number = |digits: &str| digits.parse::<u32>().ok().map(i64::from);
    let (first, mut days) = (number(rest.digits())?, None);
    let mut fields = vec![first];
    if rest.skip_space() > 0 && rest.sees(|next| next.is_ascii_digit()) {
        (days, fields) = (Some(first), vec![number(rest.digits())?]);
    }
    while fields.len() < 3 && rest.eat(":") {
        fields.push(number(rest.digits()).unwrap_or(0));
    }
    if days.is_none() && fields.len() == 1 {
        fields = vec![first / 10_000, first / 100 % 100, first % 100];
    }
    fields.resize(3, 0);
    let hours = (days.unwrap_or(0) * 24 + fields[0]).min(1 << 20);
    let us = hours * HOUR_US + fields[1] * MINUTE_US + fields[2] * SECOND_US + fraction(&mut rest);
    (fields[1] < 60 && fields[2] < 60).then_some((sign * us, rest.is_done()))
}

/// Any value as a `TIME`, with a warning if it is invalid.
pub(crate) fn to_time(c: &Context, value: &Datum) -> Result<Datum> {
    check_length(value, "TIME")?;
    let read = read_time(c, value);
    if !matches!(read, Some((_, true))) {
        c.warn(truncated(
            "time",
            &value.to_mysql_text(0, c).unwrap_or_default(),
        ))?;
    }
    read.map_or(Ok(Datum::Null), |(us, _)| clamped_time(c, us))
}

pub(crate) fn clamped_time(c: &Context, us: i64) -> Result<Datum> {
    if us.unsigned_abs() > TIME_US_MAX.unsigned_abs() {
        c.warn(truncated(
            "time",
            &time_value(us).to_mysql_text(0, c).unwrap_or_default(),
        ))?;
    }
    Ok(time_value(us.clamp(-TIME_US_MAX, TIME_US_MAX)))
}

/// The session's clock when the statement began.
pub(crate) fn now(c: &Context) -> i64 {
    c.statement_us + c.zone.offset_at(c.statement_us) * SECOND_US
}

/// The microseconds of the last of so many digits of a second's fraction.
pub(crate) fn fraction_unit(digits: i64) -> i64 {
    10_i64.pow(6 - digits.clamp(0, 6) as u32)
}

/// The months and the microseconds of each field of a unit such as `day_minute`.
pub(crate) fn unit_fields(unit: &str) -> &'static [(i64, i64)] {
    #[rustfmt::skip]
    const NAMES: [&str; 9] = ["week", "quarter", "year", "month", "day", "hour", "minute", "second", "microsecond"];
    #[rustfmt::skip]
    const SIZES: [(i64, i64); 9] =
        [(0, 7 * DAY_US), (3, 0), (12, 0), (1, 0), (0, DAY_US), (0, HOUR_US), (0, MINUTE_US), (0, SECOND_US), (0, 1)];
    let (first, last) = unit.split_once('_').unwrap_or((unit, unit));
    let place = |name| NAMES.iter().position(|known| *known == name);
    let fields = || SIZES.get(place(first)?..=place(last)?);
    fields().unwrap_or_default()
}

/// `INTERVAL value unit`; `None` if the value has too many fields.
pub(crate) fn to_interval(c: &Context, value: &Datum, unit: &str) -> Result<Option<Interval>> {
    let fields = unit_fields(unit);
    let (counts, sign) = match fields {
        [(_, SECOND_US)] => {
            return Ok(Some(Interval::from_micros(micros_of(&to_decimal(
                c, value, "DECIMAL",
            )?)?)));
        }
        [_] => (vec![saturated(to_integer(c, value)?)], 1),
        _ => {
            let text = value.to_mysql_text(0, c).unwrap_or_default();
            let mut parts: Vec<String> = text
                .split(|gap: char| !gap.is_ascii_digit())
                .filter(|part| !part.is_empty())
                .take(fields.len() + 1)
                .map(str::to_owned)
                .collect();
            if let (Some(last), Some((_, 1))) = (parts.last_mut(), fields.last()) {
                *last = format!("{last:0<6}");
            }
            let counts = parts.iter().map(|part| part.parse().unwrap_or(i64::MAX));
            (
                counts.collect(),
                if text.trim_start().starts_with('-') {
                    -1
                } else {
                    1
                },
            )
        }
    };
    let (mut months, mut micros) = (0_i128, 0_i128);
    for (count, size) in counts.iter().rev().zip(fields.iter().rev()) {
        months += sign * i128::from(*count) * i128::from(size.0);
        micros += sign * i128::from(*count) * i128::from(size.1);
    }
    let months = months.clamp((-i32::MAX).into(), i32::MAX.into()) as i32;
    let interval = Interval {
        months,
        days: 0,
        micros: saturated(micros),
    };
    Ok((counts.len() <= fields.len()).then_some(interval))
}

/// MySQL's year 0 is not a leap year.
pub(crate) fn month_length(year: i64, month: i64) -> i64 {
    Civil::new(year.max(1), month, 1).month_length()
}

pub(crate) fn day_of_year(date: Civil) -> i64 {
    Civil::new(date.year.max(1), date.month, date.day).day_of_year()
}

/// Adds an interval so many times. A day beyond the end of its month becomes the last. Years are months that are added
/// twelve times, and move only February 29. If it `counts_months`, an empty interval is one of months too.
pub(crate) fn moved(us: i64, interval: Interval, times: i64, counts_months: bool) -> Option<i64> {
    let ([year, month, day], time) = datetime_fields(us);
    if interval.months != 0 || counts_months {
        let months = i64::from(interval.months).checked_mul(times)?;
        let months = (year * 12 + month - 1).checked_add(months)?;
        let (year, month) = (months / 12, months % 12 + 1);
        return (0..120_000).contains(&months).then(|| {
            let keeps_day = times.abs() == 12 && (month, day) != (2, 29);
            let last = if keeps_day {
                day
            } else {
                month_length(year, month)
            };
            datetime_of([year, month, day.min(last)], time)
        });
    }
    let days = Civil::new(year.max(1), month, day).days() - if year == 0 { 365 } else { 0 };
    let sum = (days * DAY_US + time).checked_add(interval.micros.checked_mul(times)?)?;
    // Counting days, MySQL gives the zero date for all of the year 0.
    match (DATETIME_US.start - 366 * DAY_US..DATETIME_US.start).contains(&sum) {
        true => Some(datetime_of([0; 3], sum.rem_euclid(DAY_US))),
        false => DATETIME_US.contains(&sum).then_some(sum),
    }
}

/// The year and the number of a day's week, in one of the eight modes of `WEEK`.
pub(crate) fn week(days: i64, mode: i64) -> (i64, i64) {
    let (start_of, counts_from_one) = (|year| first_week(year, mode), mode & 2 != 0);
    let mut year = Civil::from_days(days).year;
    if counts_from_one {
        year += i64::from(days >= start_of(year + 1)) - i64::from(days < start_of(year));
    }
    (year, (days - start_of(year)).div_euclid(7) + 1)
}

/// The day on which week 1 of a year begins, in a mode of `WEEK`.
pub(super) fn first_week(year: i64, mode: i64) -> i64 {
    let new_year = Civil::new(year, 1, 1).days();
    let before = (weekday(new_year) - (mode & 1)).rem_euclid(7);
    let is_first = before == 0 || matches!(mode & 7, 1 | 3 | 4 | 6) && before < 4;
    new_year - before + if is_first { 0 } else { 7 }
}
