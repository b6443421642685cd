//! Dates and times as text, in the ISO style.

use std::fmt::Write;

use super::calendar::{Civil, clock, is_finite, is_finite_date, signed_year};
use super::zone::{UTC, Zone};

fn infinity(is_negative: bool) -> String {
    if is_negative { "-infinity" } else { "infinity" }.into()
}

/// Writes the date, then what `write_rest` adds, then the era.
fn with_date(days: i64, write_rest: impl FnOnce(&mut String)) -> String {
    let Civil { year, month, day } = Civil::from_days(days);
    let mut out = format!("{:04}-{month:02}-{day:02}", signed_year(year).abs());
    write_rest(&mut out);
    if year <= 0 {
        out.push_str(" BC");
    }
    out
}

pub(crate) fn date(date: i32) -> String {
    if is_finite_date(date) {
        with_date(date.into(), |_| ())
    } else {
        infinity(date < 0)
    }
}

/// Writes the magnitude of a duration as `HH:MM:SS`, and its fraction if it has one.
pub(crate) fn write_time(out: &mut String, us: i64) {
    let [hours, minutes, seconds, fraction] = clock(us).map(i64::abs);
    _ = write!(out, "{hours:02}:{minutes:02}:{seconds:02}");
    if fraction != 0 {
        out.push_str(format!(".{fraction:06}").trim_end_matches('0'));
    }
}

pub(crate) fn write_offset(out: &mut String, offset: i64, always_minutes: bool) {
    let seconds = offset.abs();
    _ = write!(
        out,
        "{}{:02}",
        if offset < 0 { '-' } else { '+' },
        seconds / 3600
    );
    if always_minutes || seconds % 3600 != 0 {
        _ = write!(out, ":{:02}", seconds / 60 % 60);
    }
    if seconds % 60 != 0 {
        _ = write!(out, ":{:02}", seconds % 60);
    }
}

/// A timestamp, with its offset if it has a zone. JSON uses the stricter form with a `T`.
pub(crate) fn timestamp(instant: i64, zone: Option<&Zone>, for_json: bool) -> String {
    if !is_finite(instant) {
        return infinity(instant < 0);
    }
    let (days, time) = zone.unwrap_or(&UTC).split(instant);
    with_date(days, |out| {
        out.push(if for_json { 'T' } else { ' ' });
        write_time(out, time);
        if let Some(zone) = zone {
            write_offset(out, zone.offset_at(instant), for_json);
        }
    })
}
