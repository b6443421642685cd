//! Reads dates, times and timestamps.

use chrono::format::{Parsed, StrftimeItems, parse_and_remainder};
use chrono::{Datelike, NaiveDate, NaiveTime, Timelike};

use crate::style::{Dates, Miss};

const SECOND_US: i64 = 1_000_000;
const DAY_US: i64 = 86_400 * SECOND_US;
/// 1970-01-01, in the days that `num_days_from_ce` counts.
const EPOCH_DAYS: i32 = 719_163;
/// Dates that name their month in English. `%B` also reads the abbreviation.
const NAMED_MONTHS: [&str; 5] = [
    "%d %B %Y",
    "%d-%B-%Y",
    "%B %d, %Y",
    "%B %d %Y",
    "%a, %d %B %Y",
];

/// A date, with the time of day and the zone offset that were written after it.
#[derive(Clone, Copy)]
pub(crate) struct Moment {
    days: i32,
    pub time_us: Option<i64>,
    pub offset_s: Option<i64>,
}

impl Moment {
    /// The days since 1970. Only midnight may follow a date.
    pub fn date(self) -> Result<i32, Miss> {
        match (self.time_us, self.offset_s) {
            (None | Some(0), None) => Ok(self.days),
            _ => Err(Miss::Invalid),
        }
    }

    /// The microseconds since 1970.
    pub fn timestamp(self, zoned: bool) -> Result<i64, Miss> {
        let local = i64::from(self.days) * DAY_US + self.time_us.unwrap_or(0);
        match (self.offset_s, zoned) {
            (None, true) => Err(Miss::NoZone),
            (Some(_), false) => Err(Miss::Zone),
            (offset_s, _) => Ok(local - offset_s.unwrap_or(0) * SECOND_US),
        }
    }
}

#[inline]
pub(crate) fn moment(text: &str, dates: &Dates) -> Result<Moment, Miss> {
    if let Dates::Pattern(pattern) = dates {
        match by_pattern(text, pattern) {
            // ISO dates stay readable, unless the pattern gives their digits another meaning.
            Err(Miss::Invalid) if !pattern.starts_with("%Y") || !pattern.contains("%d-%m") => {}
            parsed => return parsed,
        }
    }
    let mut rest = Rest(text.as_bytes());
    match numeric_date(&mut rest, dates) {
        Some(date) => with_time(date?, rest),
        None if text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_digit()) => {
            with_full_year(text, "%Y%m%d").ok_or(Miss::Invalid)
        }
        None => (NAMED_MONTHS.iter())
            .find_map(|pattern| with_full_year(text, pattern))
            .ok_or(Miss::Invalid),
    }
}

/// The microseconds since midnight.
pub(crate) fn time(text: &str) -> Result<i64, Miss> {
    let mut rest = Rest(text.as_bytes());
    let time_us = clock(&mut rest)?;
    (rest.0.is_empty() && text.contains(':'))
        .then_some(time_us)
        .ok_or(Miss::Invalid)
}

/// Reads a date such as `3/14/24`, which [`moment`] refuses because its century is a guess.
pub(crate) fn with_short_year(text: &str, dates: &Dates) -> Option<Moment> {
    let patterns = match dates {
        Dates::DayFirst => ["%d/%m/%y", "%d.%m.%y", "%d-%m-%y"],
        Dates::MonthFirst => ["%m/%d/%y", "%m.%d.%y", "%m-%d-%y"],
        Dates::Unsettled | Dates::Pattern(_) => return None,
    };
    (patterns.iter()).find_map(|pattern| by_pattern(text, pattern).ok())
}

/// `%Y` would read the 24 of `1 Mar 24` as the year 24, so early years need a pattern of the caller.
fn with_full_year(text: &str, pattern: &str) -> Option<Moment> {
    let year_1900 = -25_567;
    let moment = by_pattern(text, pattern).ok()?;
    (moment.days >= year_1900 || text.len() > 8).then_some(moment)
}

fn by_pattern(text: &str, pattern: &str) -> Result<Moment, Miss> {
    let mut parsed = Parsed::new();
    let rest = parse_and_remainder(&mut parsed, text, StrftimeItems::new(pattern));
    let rest = Rest(rest.map_err(|_| Miss::Invalid)?.as_bytes());
    // Two digits follow POSIX and Python: 69 is 1969.
    if parsed.year().is_none() && parsed.year_mod_100() == Some(69) {
        parsed.set_year(1969).map_err(|_| Miss::Invalid)?;
    }
    let date = parsed.to_naive_date().map_err(|_| Miss::Invalid)?;
    if parsed
        .year()
        .is_some_and(|year| year < 1000 && !text.contains(&format!("{year:04}")))
    {
        return Err(Miss::Invalid);
    }
    if parsed.hour_mod_12().is_none() {
        return with_time(date, rest);
    }
    if parsed.minute().is_none() {
        parsed.set_minute(0).map_err(|_| Miss::Invalid)?;
    }
    let time = parsed.to_naive_time().map_err(|_| Miss::Invalid)?;
    Ok(Moment {
        days: date.num_days_from_ce() - EPOCH_DAYS,
        time_us: Some(microseconds(time)?),
        offset_s: zone(rest)?.or(parsed.offset().map(i64::from)),
    })
}

/// Reads three numbers with one separator between them, or returns `None`.
#[inline]
fn numeric_date(rest: &mut Rest<'_>, dates: &Dates) -> Option<Result<NaiveDate, Miss>> {
    let (first, first_digits) = rest.number(4)?;
    let gap = rest.take(b"-/.")?;
    let (second, _) = rest.number(2)?;
    rest.take(&[gap])?;
    let (third, third_digits) = rest.number(4)?;
    let date = |year, month, day| NaiveDate::from_ymd_opt(year as i32, month, day);
    let date = match (first_digits, third_digits, dates) {
        (4, 1 | 2, _) => date(first, second, third),
        (1 | 2, 4, Dates::DayFirst) => date(third, second, first),
        (1 | 2, 4, Dates::MonthFirst) => date(third, first, second),
        (1 | 2, 4, Dates::Unsettled) if first == second => date(third, first, second),
        (1 | 2, 4, Dates::Unsettled) => {
            match date(third, first, second).or(date(third, second, first)) {
                Some(_) => return Some(Err(Miss::Unsettled)),
                None => None,
            }
        }
        _ => None,
    };
    Some(date.filter(|date| date.year() > 0).ok_or(Miss::Invalid))
}

#[inline]
fn with_time(date: NaiveDate, mut rest: Rest<'_>) -> Result<Moment, Miss> {
    let days = date.num_days_from_ce() - EPOCH_DAYS;
    let (mut time_us, mut offset_s) = (None, None);
    if !rest.0.is_empty() {
        rest.take(b"Tt ,").ok_or(Miss::Invalid)?;
        rest.0 = rest.0.trim_ascii_start();
        time_us = Some(clock(&mut rest)?);
        offset_s = zone(rest)?;
    }
    Ok(Moment {
        days,
        time_us,
        offset_s,
    })
}

/// Reads `H[:MM[:SS[.fraction]]][ AM|PM]`.
#[inline]
fn clock(rest: &mut Rest<'_>) -> Result<i64, Miss> {
    let (mut hour, _) = rest.number(2).ok_or(Miss::Invalid)?;
    let minute = rest.sixtieths();
    let second = rest.sixtieths();
    let mut nanos = 0;
    if second.is_some() && rest.take(b".,").is_some() {
        let (fraction, digits) = rest.number(9).ok_or(Miss::Invalid)?;
        nanos = fraction * 10u32.pow(9 - digits);
    }
    if let [half @ (b'A' | b'a' | b'P' | b'p'), b'M' | b'm', after @ ..] = rest.0.trim_ascii_start()
    {
        if !(1..=12).contains(&hour) {
            return Err(Miss::Invalid);
        }
        hour = hour % 12
            + if half.eq_ignore_ascii_case(&b'p') {
                12
            } else {
                0
            };
        rest.0 = after;
    }
    let time = NaiveTime::from_hms_nano_opt(hour, minute.unwrap_or(0), second.unwrap_or(0), nanos);
    microseconds(time.ok_or(Miss::Invalid)?)
}

fn microseconds(time: NaiveTime) -> Result<i64, Miss> {
    match i64::from(time.nanosecond()) {
        1_000_000_000.. => Err(Miss::Invalid),
        nanos if nanos % 1_000 != 0 => Err(Miss::Nanoseconds),
        nanos => Ok(i64::from(time.num_seconds_from_midnight()) * SECOND_US + nanos / 1_000),
    }
}

/// Reads what follows the time: nothing, a name of UTC, or `±HH[[:]MM[:SS]]`.
#[inline]
fn zone(rest: Rest<'_>) -> Result<Option<i64>, Miss> {
    let offset = |mut rest: Rest<'_>| {
        let sign = if rest.take(b"+-")? == b'-' { -1 } else { 1 };
        let hours = rest.two_digits().filter(|hours| *hours < 24)?;
        let minutes = rest.sixtieths().or_else(|| rest.two_digits()).unwrap_or(0);
        let seconds = rest.sixtieths().unwrap_or(0);
        let total = i64::from(hours * 3_600 + minutes * 60 + seconds);
        (rest.0.is_empty() && minutes < 60 && seconds < 60).then_some(sign * total)
    };
    match rest.0.trim_ascii_start() {
        b"" => Ok(None),
        b"Z" | b"z" | b"UTC" | b"GMT" => Ok(Some(0)),
        other => offset(Rest(other)).map(Some).ok_or(Miss::Invalid),
    }
}

/// The text that is not read yet. A method that returns `None` reads nothing.
#[derive(Clone, Copy)]
struct Rest<'a>(&'a [u8]);

impl Rest<'_> {
    #[inline]
    fn take(&mut self, any_of: &[u8]) -> Option<u8> {
        let (first, rest) = self.0.split_first()?;
        any_of.iter().find(|byte| *byte == first)?;
        self.0 = rest;
        Some(*first)
    }

    /// Reads up to `digits_max` digits, and returns their value and their count.
    #[inline]
    fn number(&mut self, digits_max: u32) -> Option<(u32, u32)> {
        let (mut value, mut digits) = (0, 0);
        while let [digit @ b'0'..=b'9', rest @ ..] = self.0
            && digits < digits_max
        {
            (value, digits, self.0) = (value * 10 + u32::from(digit - b'0'), digits + 1, rest);
        }
        (digits > 0).then_some((value, digits))
    }

    #[inline]
    fn two_digits(&mut self) -> Option<u32> {
        let [b'0'..=b'9', b'0'..=b'9', ..] = self.0 else {
            return None;
        };
        self.number(2).map(|(value, _)| value)
    }

    /// Reads a colon and two digits.
    #[inline]
    fn sixtieths(&mut self) -> Option<u32> {
        let mut after = Rest(self.0.strip_prefix(b":")?);
        let value = after.two_digits()?;
        *self = after;
        Some(value)
    }
}
