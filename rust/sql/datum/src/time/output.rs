//! Dates and times as text.

use std::fmt::Write;

use super::calendar::{
    Civil, MONTHS, WEEKDAYS, clock, is_finite, is_finite_date, signed_year, weekday,
};
use super::mysql_dates::{date_fields, datetime_fields, is_partial_date, is_partial_datetime};
use super::zone::{UTC, Zone};
use crate::style::{DateFormat, DateOrder, Styles};

fn infinity(is_negative: bool) -> String {
    if is_negative { "-infinity" } else { "infinity" }.into()
}

/// A date in digits, without its era.
fn numeric_date(Civil { year, month, day }: Civil, styles: Styles) -> String {
    let year = signed_year(year).abs();
    let (first, second) = match styles.date_order {
        DateOrder::Dmy => (day, month),
        _ => (month, day),
    };
    match styles.date_format {
        DateFormat::Iso => format!("{year:04}-{month:02}-{day:02}"),
        DateFormat::Sql => format!("{first:02}/{second:02}/{year:04}"),
        DateFormat::Postgres => format!("{first:02}-{second:02}-{year:04}"),
        DateFormat::German => format!("{day:02}.{month:02}.{year:04}"),
    }
}

/// A date as MySQL writes it. Any field may be zero.
pub(crate) fn mysql_date([year, month, day]: [i64; 3]) -> String {
    format!("{year:04}-{month:02}-{day:02}")
}

fn with_era(text: String, date: Civil) -> String {
    if date.year <= 0 { text + " BC" } else { text }
}

pub(crate) fn date(days: i32) -> String {
    styled_date(days, Styles::default())
}

pub(crate) fn styled_date(days: i32, styles: Styles) -> String {
    if !is_finite_date(days) {
        return infinity(days < 0);
    }
    if is_partial_date(days) {
        return mysql_date(date_fields(days));
    }
    let date = Civil::from_days(days.into());
    with_era(numeric_date(date, styles), date)
}

/// Writes the magnitude of a duration as `HH:MM:SS`, and its fraction if it has one.
pub(crate) fn write_time(out: &mut String, us: i64) {
    let [hours, minutes, seconds, fraction] = clock(us).map(i64::abs);
    _ = write!(out, "{hours:02}:{minutes:02}:{seconds:02}");
    write_fraction(out, fraction);
}

/// Writes the microseconds of a second, unless they are 0.
pub(super) fn write_fraction(out: &mut String, fraction: i64) {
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

/// A timestamp in the ISO style, with its offset if it has a zone. JSON uses the stricter form with a `T`.
pub(crate) fn timestamp(instant: i64, zone: Option<&Zone>, for_json: bool) -> String {
    if !is_finite(instant) {
        return infinity(instant < 0);
    }
    if is_partial_datetime(instant) {
        let (date, time) = datetime_fields(instant);
        let mut out = mysql_date(date) + " ";
        write_time(&mut out, time);
        return out;
    }
    let (days, time) = zone.unwrap_or(&UTC).split(instant);
    let date = Civil::from_days(days);
    let mut out = numeric_date(date, Styles::default());
    out.push(if for_json { 'T' } else { ' ' });
    write_time(&mut out, time);
    if let Some(zone) = zone {
        write_offset(&mut out, zone.offset_at(instant), for_json);
    }
    with_era(out, date)
}

/// A timestamp in any style. Those other than ISO name the zone by its abbreviation.
pub(crate) fn styled_timestamp(instant: i64, zone: Option<&Zone>, styles: Styles) -> String {
    if styles.date_format == DateFormat::Iso || !is_finite(instant) || is_partial_datetime(instant)
    {
        return timestamp(instant, zone, false);
    }
    let (days, us) = zone.unwrap_or(&UTC).split(instant);
    let (date, mut time) = (Civil::from_days(days), String::new());
    write_time(&mut time, us);
    let (day, year) = (date.day, signed_year(date.year).abs());
    let name = &WEEKDAYS[weekday(days) as usize][..3];
    let month = &MONTHS[date.month as usize - 1][..3];
    let mut out = match (styles.date_format, styles.date_order) {
        (DateFormat::Postgres, DateOrder::Dmy) => {
            format!("{name} {day:02} {month} {time} {year:04}")
        }
        (DateFormat::Postgres, _) => format!("{name} {month} {day:02} {time} {year:04}"),
        _ => format!("{} {time}", numeric_date(date, styles)),
    };
    if let Some(zone) = zone {
        _ = write!(out, " {:.10}", zone.abbreviation_at(instant));
    }
    with_era(out, date)
}
