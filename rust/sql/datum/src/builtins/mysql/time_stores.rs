//! Converts a value that is stored in a column of dates or times. Without strict mode, an invalid one becomes zero.
//!
//! The arguments are the value, the column's name, the digits of its second's fraction, and whether further digits are cut
//! off rather than rounded. A last flag lets the zero date pass in any mode, because a generated column is computed without
//! a session.

use super::conversions::{round_time, truncate_time};
use super::stores::{data_truncated, incorrect, out_of_range};
use crate::error::{Error, Result};
use crate::function::{Declaration, scalar};
use crate::mysql::moment::{
    TIME_US_MAX, is_allowed, read_irregular, read_time, read_value, time_value,
};
use crate::time::Context;
use crate::time::calendar::SECOND_US;
use crate::time::mysql_dates::{ZERO_DATETIME, day_of, is_partial_datetime};
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar(
        "_store_datetime(any, text, int8, bool, bool) timestamp",
        |c, a| datetime(c, a).map(Datum::Timestamp),
    ),
    scalar("_store_date(any, text, int8, bool, bool) date", |c, a| {
        let us = read(c, a, "date")?;
        // The last moment of 9999, such as Python's `datetime.max`, has no next day.
        let fitted = fitted(&Datum::Timestamp(us), a);
        Ok(Datum::Date(day_of(
            fitted.non_null().map_or(us, Datum::micros),
        )))
    }),
    scalar("_store_time(any, text, int8, bool) time", |c, a| {
        let is_empty = matches!(&a[0], Datum::Text(text) if text.is_empty());
        let (us, is_whole) = read_time(c, &a[0]).unwrap_or((0, is_empty));
        let us = fitted(&time_value(us), a).interval().micros;
        if !is_whole {
            report(c, a, "time", data_truncated)?;
        } else if us.unsigned_abs() > TIME_US_MAX.unsigned_abs() {
            report(c, a, "time", out_of_range)?;
        }
        Ok(Datum::Time(us.clamp(-TIME_US_MAX, TIME_US_MAX)))
    }),
    // The local time of a TIMESTAMP, which no mode allows to be partial.
    scalar("_store_local(any, text, int8, bool) timestamp", |c, a| {
        Ok(Datum::Timestamp(match datetime(c, a)? {
            us if is_partial_datetime(us) => zero_instead(c, a, "datetime")?,
            us => us,
        }))
    }),
    scalar("_store_instant(timestamptz, text) timestamptz", |c, a| {
        let us = a[0].micros();
        match us == ZERO_DATETIME || (1..1 << 31).contains(&(us / SECOND_US)) {
            true => Ok(a[0].clone()),
            false => zero_instead(c, a, "datetime").map(Datum::TimestampTz),
        }
    }),
];

/// MySQL has one error for all invalid times, but several warnings.
fn report(c: &Context, a: &[Datum], kind: &str, warning: fn(&[Datum]) -> Error) -> Result<()> {
    c.warn(warning(a)).map_err(|_| incorrect(c, a, kind, 1292))
}

fn zero_instead(c: &Context, a: &[Datum], kind: &str) -> Result<i64> {
    report(c, a, kind, out_of_range).map(|()| ZERO_DATETIME)
}

fn fitted(value: &Datum, a: &[Datum]) -> Datum {
    match a[3].bool() {
        true => truncate_time(value, a[2].int()),
        false => round_time(value, a[2].int()),
    }
}

fn read(c: &Context, a: &[Datum], kind: &str) -> Result<i64> {
    match read_value(c, &a[0]).or_else(|| read_irregular(c, &a[0])) {
        Some(read) if read.us == ZERO_DATETIME && a.get(4).is_some_and(Datum::bool) => Ok(read.us),
        Some(read) if !is_allowed(c.sql_mode, read.us) => zero_instead(c, a, kind),
        Some(read) if read.is_whole => Ok(read.us),
        read => {
            report(c, a, kind, data_truncated).map(|()| read.map_or(ZERO_DATETIME, |read| read.us))
        }
    }
}

fn datetime(c: &Context, a: &[Datum]) -> Result<i64> {
    match fitted(&Datum::Timestamp(read(c, a, "datetime")?), a) {
        Datum::Timestamp(us) => Ok(us),
        _ => zero_instead(c, a, "datetime"),
    }
}
