//! Converts what a date, a time or a year is compared with. That side itself stays as it is, so an index can serve it.

use std::ops::Range;

use super::conversions::round_time;
use crate::error::{Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::mysql::moment::{
    DATETIME_US, TIME_US_MAX, full_year, is_allowed, read_irregular, read_time, read_value,
    time_value, to_any_datetime,
};
use crate::mysql::number::{rounded, saturated, string_of, to_decimal};
use crate::numeric::Numeric;
use crate::sql_mode::SqlMode;
use crate::time::Context;
use crate::time::calendar::{Civil, DAY_US, SECOND_US, clock, split};
use crate::time::mysql_dates::ZERO_DATETIME;
use crate::value::Datum;

/// No value equals it.
const NO_DATE_US: i64 = DATETIME_US.start - DAY_US;
const TIMESTAMP_US: Range<i64> = SECOND_US..(1 << 31) * SECOND_US;
const TIME_US: Range<i64> = -TIME_US_MAX..TIME_US_MAX + 1;

// After the number come the type of the other side, the digits of its second's fraction (-1 unless it is a column),
// and whether the result may be less (-1) or greater (1) than the number.
pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar(
        "_datetime_near(numeric, text, int8, int8) timestamp",
        datetime_near,
    ),
    scalar("_time_near(numeric, text, int8, int8) interval", time_near),
    scalar("_compared_year(any) int8", |c, a| {
        let is_short = string_of(c, &a[0]).is_some_and(|text| text.len() != 4);
        Ok(Datum::Int(
            match saturated(rounded(&to_decimal(c, &a[0], "DOUBLE")?)?) {
                year @ 0..100 if year > 0 || is_short => full_year(year),
                year => year,
            },
        ))
    }),
    // A literal that the session's mode rejects is an error, even in a query.
    scalar("_compared_datetime(text) timestamp", |c, a| {
        let us = to_any_datetime(c, &a[0], SqlMode::ALLOW_INVALID_DATES)?
            .filter(|us| is_allowed(c.sql_mode, *us));
        us.map(Datum::Timestamp).ok_or_else(|| {
            let message = format!("Incorrect DATETIME value: '{:.128}'", a[0].str());
            SqlState::INVALID_DATETIME_FORMAT.error(message).mysql(1525)
        })
    }),
    scalar("_datetime_or_zero(any) timestamp", |c, a| {
        Ok(Datum::Timestamp(
            to_any_datetime(c, &a[0], c.sql_mode)?.unwrap_or(ZERO_DATETIME),
        ))
    }),
];

/// A column reads the number as a value of its type. If it is none, or there is no column, the digits are compared.
fn datetime_near(c: &Context, a: &[Datum]) -> Result<Datum> {
    const DATE_DIGITS_END: i128 = 100_000_000;
    let (number, ty) = (a[0].numeric(), a[1].str());
    if let digits @ 0.. = a[2].int() {
        // A fraction belongs to the seconds, so a mere date has none.
        let whole = number.truncate(0)?;
        let is_date = rounded(&whole)? < DATE_DIGITS_END;
        let written = Datum::Numeric(if is_date { whole } else { number.clone() });
        let range = if ty == "timestamp" {
            TIMESTAMP_US
        } else {
            DATETIME_US
        };
        if let Some(read) =
            read_value(c, &written).filter(|read| read.is_whole && range.contains(&read.us))
        {
            return Ok(match ty {
                "date" => Datum::Timestamp(split(read.us).0 * DAY_US),
                _ => round_time(&Datum::Timestamp(read.us), digits),
            });
        }
    }
    // The zero date and partial dates have digits too.
    let least = if ty == "date" {
        10_000_000
    } else {
        10_000_000_000_000
    };
    if (*number == Numeric::ZERO || (least..10 * least).contains(&rounded(number)?))
        && let Some(read) = read_irregular(c, &a[0]).filter(|read| {
            read.is_whole && read.has_time == (ty != "date") || read.us == ZERO_DATETIME
        })
    {
        return Ok(Datum::Timestamp(read.us));
    }
    let digits_at = |us| {
        let (days, time) = split(us);
        let Civil { year, month, day } = Civil::from_days(days);
        let date = i128::from((year * 100 + month) * 100 + day) * i128::from(SECOND_US);
        if ty == "date" {
            date
        } else {
            date * 1_000_000 + clock_digits(time)
        }
    };
    let near = nearest(number, DATETIME_US, digits_at, a[3].int())?;
    Ok(Datum::Timestamp(near.unwrap_or(NO_DATE_US)))
}

fn time_near(c: &Context, a: &[Datum]) -> Result<Datum> {
    if let digits @ 0.. = a[2].int()
        && let Some((us, true)) = read_time(c, &a[0])
        && TIME_US.contains(&us)
    {
        return Ok(round_time(&time_value(us), digits));
    }
    let near = nearest(a[0].numeric(), TIME_US, clock_digits, a[3].int())?;
    Ok(time_value(near.unwrap_or(TIME_US.end)))
}

/// The number that a time stands for, in millionths.
fn clock_digits(us: i64) -> i128 {
    let [hours, minutes, seconds, micros] = clock(us);
    (((hours * 100 + minutes) * 100 + seconds) * SECOND_US + micros).into()
}

/// The first moment whose digits are the number. Without one, it is the nearest on a side, or `None` for side 0.
fn nearest(
    number: &Numeric,
    mut range: Range<i64>,
    digits_at: impl Fn(i64) -> i128,
    side: i64,
) -> Result<Option<i64>> {
    let wanted = rounded(&number.multiply(&Numeric::integer(SECOND_US))?)?;
    while !range.is_empty() {
        let middle = range.start + (range.end - range.start) / 2;
        match digits_at(middle) < wanted {
            true => range.start = middle + 1,
            false => range.end = middle,
        }
    }
    Ok(match side {
        _ if digits_at(range.start) == wanted => Some(range.start),
        0 => None,
        _ => Some(range.start - i64::from(side < 0)),
    })
}
