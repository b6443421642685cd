//! `to_char` for timestamps and intervals.

use super::ordinal;
use super::time_fields::{Field, Item, ROMAN_MONTHS, parse};
use crate::error::{Result, SqlState};
use crate::time::calendar::{
    Civil, EPOCH_JULIAN_DAY, MONTHS, SECOND_US, WEEKDAYS, clock, is_finite, iso_week, iso_weekday,
    period, signed_year, weekday,
};
use crate::time::interval::Interval;
use crate::time::output::write_offset;
use crate::time::zone::{UTC, Zone};

/// An infinite timestamp and an empty template have no text.
pub(crate) fn timestamp(
    instant: i64,
    zone: Option<&Zone>,
    template: &str,
) -> Result<Option<String>> {
    if !is_finite(instant) {
        return Ok(None);
    }
    let (days, time) = zone.unwrap_or(&UTC).split(instant);
    Moment {
        date: Civil::from_days(days),
        days: Some(days),
        time,
        zone: zone.map(|zone| (zone, instant)),
    }
    .format(template)
}

pub(crate) fn interval(interval: Interval, template: &str) -> Result<Option<String>> {
    if !interval.is_finite() {
        return Ok(None);
    }
    let (months, days, _) = interval.wide();
    Moment {
        date: Civil::new(months / 12, months % 12, days),
        days: None,
        time: interval.micros,
        zone: None,
    }
    .format(template)
}

struct Moment<'a> {
    date: Civil,
    /// The days since 1970. An interval has none.
    days: Option<i64>,
    time: i64,
    zone: Option<(&'a Zone, i64)>,
}

impl Moment<'_> {
    fn format(&self, template: &str) -> Result<Option<String>> {
        let mut out = String::new();
        for item in parse(template)? {
            match item {
                Item::Separator(c) => out.push(c),
                Item::Literal(text) => out.push_str(&text),
                Item::Field(field) => out.push_str(&self.field(&field)?),
            }
        }
        Ok((!template.is_empty()).then_some(out))
    }

    fn field(&self, field: &Field) -> Result<String> {
        if let Some((value, width)) = self.number(field.name) {
            let is_fraction = matches!(field.name, "MS" | "US") || field.name.starts_with("FF");
            let sign_width =
                usize::from(value < 0 && !is_fraction && !matches!(field.name, "DD" | "WW"));
            let width = if field.is_unpadded && !is_fraction {
                0
            } else {
                width + sign_width
            };
            let text = match field.name {
                "Y,YYY" => format!("{},{:03}", value / 1000, value % 1000),
                _ => format!("{value:0width$}"),
            };
            let suffix = field.ordinal.map(|is_upper| ordinal(&text, is_upper));
            return Ok(text + &suffix.unwrap_or_default());
        }
        let Some((word, width)) = self.word(field) else {
            return Err(SqlState::INVALID_DATETIME_FORMAT
                .error("invalid format specification for an interval value"));
        };
        let word = match field.name {
            _ if field.is_lower => word.to_lowercase(),
            "DAY" | "DY" | "MONTH" | "MON" => word.to_uppercase(),
            _ => word,
        };
        Ok(if field.is_unpadded {
            word
        } else {
            format!("{word:width$}")
        })
    }

    /// The value and the width of a numeric field.
    fn number(&self, name: &str) -> Option<(i64, usize)> {
        let [hours, minutes, seconds, fraction] = clock(self.time);
        let Civil { year, month, day } = self.date;
        let shown = |year| {
            if self.days.is_some() {
                signed_year(year).abs()
            } else {
                year
            }
        };
        let last_digits = |year| match name.len() {
            4.. => (shown(year), 4),
            digits => (shown(year) % 10i64.pow(digits as u32), digits),
        };
        let day_of_year = if self.days.is_some() {
            self.date.day_of_year()
        } else {
            (year * 12 + month) * 30 + day
        };
        Some(match name {
            "HH" | "HH12" => (if hours % 12 == 0 { 12 } else { hours % 12 }, 2),
            "HH24" => (hours, 2),
            "MI" => (minutes, 2),
            "SS" => (seconds, 2),
            "SSSS" | "SSSSS" => (self.time / SECOND_US, 0),
            "MS" => (fraction / 1000, 3),
            "US" => (fraction, 6),
            "FF1" | "FF2" | "FF3" | "FF4" | "FF5" | "FF6" => {
                let digits = name.as_bytes()[2] - b'0';
                (fraction / 10i64.pow((6 - digits).into()), digits.into())
            }
            "YYYY" | "YYY" | "YY" | "Y" | "Y,YYY" => last_digits(year),
            "IYYY" | "IYY" | "IY" | "I" => last_digits(iso_week(self.days?).0),
            "CC" => (
                if self.days.is_some() {
                    period(year, 100)
                } else {
                    year / 100
                },
                2,
            ),
            "Q" if month != 0 => ((month - 1) / 3 + 1, 1),
            "MM" => (month, 2),
            "WW" => ((day_of_year - 1) / 7 + 1, 2),
            "IW" => (iso_week(self.days?).1, 2),
            "W" => ((day - 1) / 7 + 1, 1),
            "DDD" => (day_of_year, 3),
            "IDDD" => (
                (iso_week(self.days?).1 - 1) * 7 + iso_weekday(self.days?),
                3,
            ),
            "DD" => (day, 2),
            "D" => (weekday(self.days?) + 1, 1),
            "ID" => (iso_weekday(self.days?), 1),
            "J" => (self.days? + EPOCH_JULIAN_DAY, 0),
            _ => return None,
        })
    }

    /// The text and the padded width of any other field, unless an interval lacks it.
    fn word(&self, field: &Field) -> Option<(String, usize)> {
        let month = (self.date.month
            - i64::from(self.date.month >= 0 && self.date.year >= 0 || self.days.is_some()))
        .rem_euclid(12) as usize;
        let either = |is_second: bool, plain: [&'static str; 2], dotted: [&'static str; 2]| {
            (if field.name.contains('.') {
                dotted
            } else {
                plain
            })[usize::from(is_second)]
        };
        let (word, width) = match field.name {
            "FX" | "Q" => ("", 0),
            "AM" | "PM" | "A.M." | "P.M." => (
                either(
                    clock(self.time)[0] % 24 >= 12,
                    ["AM", "PM"],
                    ["A.M.", "P.M."],
                ),
                0,
            ),
            "RM" if self.date.month == 0 && self.date.year == 0 => ("", 0),
            "RM" => (ROMAN_MONTHS[month], 4),
            _ if self.days.is_none() => return None,
            "AD" | "BC" | "A.D." | "B.C." => (
                either(self.date.year <= 0, ["AD", "BC"], ["A.D.", "B.C."]),
                0,
            ),
            "MONTH" | "Month" => (MONTHS[month], 9),
            "MON" | "Mon" => (&MONTHS[month][..3], 0),
            "DAY" | "Day" => (WEEKDAYS[weekday(self.days?) as usize], 9),
            "DY" | "Dy" => (&WEEKDAYS[weekday(self.days?) as usize][..3], 0),
            _ => return Some((self.zone_field(field), 0)),
        };
        Some((word.into(), width))
    }

    fn zone_field(&self, field: &Field) -> String {
        let mut offset = String::new();
        let seconds = self
            .zone
            .map_or(0, |(zone, instant)| zone.offset_at(instant));
        write_offset(&mut offset, seconds / 60 * 60, field.name != "OF");
        match field.name {
            "TZ" => self
                .zone
                .map(|(zone, instant)| zone.abbreviation_at(instant))
                .unwrap_or_default(),
            "TZH" => offset[..offset.len() - 3].into(),
            "TZM" => offset[offset.len() - 2..].into(),
            _ if field.is_unpadded && offset[1..].starts_with('0') => offset.replacen('0', "", 1),
            _ => offset,
        }
    }
}
