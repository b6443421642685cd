//! `to_date` and `to_timestamp`.

use super::time_fields::{Field, Item, ROMAN_MONTHS, is_separator, parse};
use crate::error::{Error, Result, SqlState};
use crate::scanner::Scanner;
use crate::time::calendar::{
    Civil, EPOCH_JULIAN_DAY, MONTHS, SECOND_US, WEEKDAYS, checked_date, iso_weekday,
};
use crate::time::input::Fault;
use crate::time::zone::{UTC, Zone};
use crate::types::Type;

pub(crate) fn date(text: &str, template: &str) -> Result<i32> {
    let reader = Reader::read(text, template, false, &UTC)?;
    reader.time()?;
    checked_date(reader.days()?)
}

pub(crate) fn timestamp(text: &str, template: &str, zone: &Zone) -> Result<i64> {
    let reader = Reader::read(text, template, false, zone)?;
    reader
        .zone()?
        .as_ref()
        .unwrap_or(zone)
        .join(reader.days()?, reader.time()?)
}

/// The parts of a moment that a template has fields for.
#[derive(Clone, Copy)]
pub(crate) struct Parts {
    pub date: Option<i32>,
    pub time: Option<i64>,
    /// Seconds east of UTC.
    pub offset: Option<i64>,
}

/// Reads by the SQL standard's rules: the text must match the whole template, with its separators.
pub(crate) fn parts(text: &str, template: &str) -> Result<Parts> {
    let reader = Reader::read(text, template, true, &UTC)?;
    let has = |first: Slot, last: Slot| {
        reader.slots[first as usize..=last as usize]
            .iter()
            .any(Option::is_some)
    };
    let (date, time, zone) = (
        checked_date(reader.days()?)?,
        reader.time()?,
        reader.zone()?,
    );
    let parts = Parts {
        date: has(Slot::Year, Slot::Julian).then_some(date),
        time: has(Slot::Hour, Slot::IsPm).then_some(time),
        offset: zone
            .as_ref()
            .map(|zone| zone.offset_at(zone.join(date.into(), time).unwrap_or(0))),
    };
    match (parts.date, parts.time, zone) {
        (_, None, Some(_)) => Err(invalid("datetime format is zoned but not timed")),
        (None, None, _) => Err(invalid("datetime format is not dated and not timed")),
        (Some(_), Some(_), zone) => zone
            .unwrap_or_default()
            .join(date.into(), time)
            .map(|_| parts),
        _ => Ok(parts),
    }
}

/// What the fields of a template set. Those of the date come first, then those of the time.
#[derive(Clone, Copy)]
enum Slot {
    Year,
    Century,
    WeekOfYear,
    WeekOfMonth,
    Month,
    Day,
    DayOfYear,
    IsoWeek,
    IsoWeekday,
    Julian,
    Hour,
    Minute,
    Second,
    SecondOfDay,
    Milli,
    Micro,
    IsPm,
    IsBc,
    ZoneHour,
    ZoneMinute,
    Ignored,
}

struct Reader<'a> {
    text: &'a str,
    scanner: Scanner<'a>,
    slots: [Option<i64>; Slot::Ignored as usize],
    /// Whether the date is an ISO week date, once a field has decided that.
    is_iso: Option<bool>,
    has_12_hours: bool,
    is_west: bool,
    session_zone: &'a Zone,
    /// The zone whose abbreviation `TZ` has read.
    named_zone: Option<Zone>,
    /// Whether the year has at most two digits, so that `CC` completes it.
    has_short_year: bool,
    /// The digits of a second that `FF1` to `FF6` keep.
    precision: u32,
}

fn invalid(message: impl Into<String>) -> Error {
    SqlState::INVALID_DATETIME_FORMAT.error(message)
}

/// Whether the digits of a field end where those of the next item could begin.
fn starts_with_digit(item: &Item) -> bool {
    match item {
        Item::Field(field) if field.name == "TZ" => false,
        Item::Field(field) => ![
            "A", "B", "P", "DAY", "Day", "DY", "Dy", "MO", "Mo", "RM", "TZH", "OF", "FX",
        ]
        .iter()
        .any(|word| field.name.starts_with(word)),
        Item::Separator(_) => false,
        Item::Literal(text) => text.starts_with(|c: char| c.is_ascii_digit()),
    }
}

impl<'a> Reader<'a> {
    fn read(
        text: &'a str,
        template: &str,
        is_standard: bool,
        session_zone: &'a Zone,
    ) -> Result<Reader<'a>> {
        let mut reader = Reader {
            text,
            scanner: Scanner::new(text),
            slots: Default::default(),
            is_iso: None,
            has_12_hours: false,
            is_west: false,
            session_zone,
            named_zone: None,
            has_short_year: false,
            precision: 6,
        };
        let items = parse(template)?;
        // How many more characters than the template's were skipped since the last field.
        let (mut is_exact, mut surplus) = (is_standard, 0);
        for (index, item) in items.iter().enumerate() {
            is_exact |= matches!(item, Item::Field(Field { name: "FX", .. }));
            let scanner = &mut reader.scanner;
            if !is_exact && (index == 0 || matches!(item, Item::Field(_))) {
                surplus += scanner.skip_space() as i64;
            }
            if scanner.is_done() && is_standard {
                return Err(invalid("input string is too short for datetime format"));
            } else if scanner.is_done() {
                break;
            }
            match item {
                Item::Separator(c) if is_standard && !"-./,':; ".contains(*c) => {
                    return Err(invalid(format!(
                        "invalid datetime format separator: \"{c}\""
                    )));
                }
                Item::Separator(c) if is_standard => reader.expect(&c.to_string())?,
                Item::Literal(literal) if is_standard => reader.expect(literal)?,
                Item::Separator(_) if is_exact || scanner.sees(is_separator) => _ = scanner.take(),
                Item::Separator(_) => surplus -= 1,
                Item::Literal(literal) => {
                    for _ in literal.chars() {
                        if surplus > 0 {
                            surplus -= 1
                        } else {
                            _ = scanner.take()
                        }
                    }
                }
                Item::Field(field) => {
                    let is_fixed = !field.is_unpadded
                        && field.ordinal.is_none()
                        && items.get(index + 1).is_some_and(starts_with_digit);
                    reader.field(field, is_fixed, surplus > 0)?;
                    surplus = if is_exact {
                        0
                    } else {
                        reader.scanner.skip_space() as i64
                    };
                }
            }
        }
        if is_standard && !reader.scanner.rest.trim_ascii().is_empty() {
            return Err(invalid(
                "trailing characters remain in input string after datetime format",
            ));
        }
        Ok(reader)
    }

    fn expect(&mut self, literal: &str) -> Result<()> {
        match self.scanner.eat(literal) {
            true => Ok(()),
            false => Err(invalid(format!("unmatched format character \"{literal}\""))),
        }
    }

    fn field(&mut self, field: &Field, is_fixed: bool, has_surplus: bool) -> Result<()> {
        let name = field.name;
        let (slot, value) = match name {
            "FX" => return Ok(()),
            "AM" | "PM" => (Slot::IsPm, self.word(name, &["AM", "PM"], 2)?),
            "A.M." | "P.M." => (Slot::IsPm, self.word(name, &["A.M.", "P.M."], 4)?),
            "AD" | "BC" => (Slot::IsBc, self.word(name, &["AD", "BC"], 2)?),
            "A.D." | "B.C." => (Slot::IsBc, self.word(name, &["A.D.", "B.C."], 4)?),
            "MONTH" | "Month" => (Slot::Month, self.word(name, &MONTHS, 9)? + 1),
            "MON" | "Mon" => (Slot::Month, self.word(name, &MONTHS, 3)? + 1),
            "RM" => (Slot::Month, self.word(name, &ROMAN_MONTHS, 4)? + 1),
            "DAY" | "Day" => (
                Slot::IsoWeekday,
                (self.word(name, &WEEKDAYS, 9)? + 6) % 7 + 1,
            ),
            "DY" | "Dy" => (
                Slot::IsoWeekday,
                (self.word(name, &WEEKDAYS, 3)? + 6) % 7 + 1,
            ),
            "Y,YYY" => {
                let thousands = self.number(name, 1, false)?.0;
                self.expect(",")?;
                let is_full = { self.scanner }.digits().len() >= 3;
                let year = i32::try_from(thousands * 1000 + self.number(name, 3, is_full)?.0);
                (Slot::Year, year.map_err(|_| self.out_of_range())?.into())
            }
            "TZ" if self.scanner.sees(|c| c.is_ascii_alphabetic()) => {
                const LETTERS_MAX: usize = 10;
                let letters = { self.scanner }.letters();
                let mut lengths = (1..=letters.len().min(LETTERS_MAX)).rev();
                let found = lengths.find_map(|length| {
                    let name = &letters[..length];
                    let own = self.session_zone.own_abbreviation(name);
                    Some((length, own.or_else(|| Zone::abbreviated(name))?))
                });
                let (length, zone) =
                    found.ok_or_else(|| self.unexpected(name, letters, LETTERS_MAX))?;
                self.scanner.advance(length);
                self.named_zone = Some(zone);
                return Ok(());
            }
            "TZH" | "TZ" | "OF" => {
                // A minus that was skipped as a separator is the sign after all.
                let follows_minus =
                    has_surplus && self.scanner.since(Scanner::new(self.text)).ends_with('-');
                self.is_west = !self.scanner.eat("+") && (self.scanner.eat("-") || follows_minus);
                let hours = self.number(name, 2, is_fixed)?.0;
                if name != "TZH" && self.scanner.eat(":") {
                    self.slots[Slot::ZoneMinute as usize] = Some(self.number(name, 2, is_fixed)?.0);
                }
                (Slot::ZoneHour, hours)
            }
            _ => self.numeric_field(name, is_fixed)?,
        };
        if field.ordinal.is_some() {
            _ = (self.scanner.take(), self.scanner.take());
        }
        self.has_12_hours |= matches!(name, "HH" | "HH12") || matches!(slot, Slot::IsPm);
        let is_iso = name.starts_with('I');
        if (is_iso
            || matches!(
                slot,
                Slot::Year
                    | Slot::Month
                    | Slot::Day
                    | Slot::DayOfYear
                    | Slot::WeekOfYear
                    | Slot::WeekOfMonth
            ))
            && *self.is_iso.get_or_insert(is_iso) != is_iso
        {
            return Err(invalid(
                "invalid combination of Gregorian and ISO week date fields",
            ));
        }
        match self
            .slots
            .get_mut(slot as usize)
            .and_then(|slot| slot.replace(value))
        {
            Some(earlier) if earlier != 0 && earlier != value => Err(invalid(format!(
                "conflicting values for \"{name}\" field in formatting string"
            ))),
            _ => Ok(()),
        }
    }

    fn numeric_field(&mut self, name: &str, is_fixed: bool) -> Result<(Slot, i64)> {
        let (slot, width) = match name {
            "YYYY" | "YYY" | "YY" | "Y" | "IYYY" | "IYY" | "IY" | "I" => (Slot::Year, name.len()),
            "MM" => (Slot::Month, 2),
            "CC" => (Slot::Century, 2),
            "WW" => (Slot::WeekOfYear, 2),
            "W" => (Slot::WeekOfMonth, 1),
            "DD" => (Slot::Day, 2),
            "DDD" | "IDDD" => (Slot::DayOfYear, 3),
            "IW" => (Slot::IsoWeek, 2),
            "ID" => (Slot::IsoWeekday, 1),
            "J" => (Slot::Julian, 1),
            "HH" | "HH12" | "HH24" => (Slot::Hour, 2),
            "MI" => (Slot::Minute, 2),
            "SS" => (Slot::Second, 2),
            "SSSS" | "SSSSS" => (Slot::SecondOfDay, name.len()),
            "MS" => (Slot::Milli, 3),
            "US" => (Slot::Micro, 6),
            "FF1" | "FF2" | "FF3" | "FF4" | "FF5" | "FF6" => {
                self.precision = (name.as_bytes()[2] - b'0').into();
                (Slot::Micro, self.precision as usize)
            }
            "TZM" => (Slot::ZoneMinute, 2),
            "D" | "Q" => (Slot::Ignored, 1),
            _ => {
                return Err(Error::unsupported(format!(
                    "reading the template field \"{name}\""
                )));
            }
        };
        let (value, length) = self.number(name, width, is_fixed)?;
        self.has_short_year |= matches!(slot, Slot::Year) && width <= 2;
        let value = match (slot, value) {
            // A short year is the one nearest to 2020.
            (Slot::Year, _) if width == 4 || length >= 4 => value,
            (Slot::Year, ..70 | 100..520) => value + 2000,
            (Slot::Year, 70..100) => value + 1900,
            (Slot::Year, 520..1000) => value + 1000,
            (Slot::Milli, _) => value * 10i64.pow(3u32.saturating_sub(length)),
            (Slot::Micro, _) => value * 10i64.pow(6u32.saturating_sub(length)),
            _ => value,
        };
        Ok((slot, value))
    }

    /// Reads an integer, and gives it with its length.
    fn number(&mut self, name: &str, width: usize, is_fixed: bool) -> Result<(i64, u32)> {
        self.scanner.skip_space();
        let start = self.scanner;
        _ = self.scanner.eat("-") || self.scanner.eat("+");
        let has_digits = !self.scanner.digits().is_empty();
        let mut digits = self.scanner.since(start);
        if !has_digits || is_fixed && digits.len() < width {
            return Err(self.unexpected(name, start.rest, width));
        }
        if is_fixed {
            self.scanner = start;
            digits = self.scanner.advance(width);
        }
        let value = digits.parse::<i32>().map_err(|_| self.out_of_range())?;
        Ok((value.into(), digits.len() as u32))
    }

    /// Reads the longest of `words`, each cut to `length_max`, and gives its index.
    fn word(&mut self, name: &str, words: &[&str], length_max: usize) -> Result<i64> {
        let words = words
            .iter()
            .map(|word| &word[..word.len().min(length_max)])
            .zip(0..);
        let found = words
            .filter(|(word, _)| { self.scanner }.eat_ignoring_case(word))
            .max_by_key(|(word, _)| word.len());
        let (word, index) =
            found.ok_or_else(|| self.unexpected(name, self.scanner.rest, length_max))?;
        self.scanner.advance(word.len());
        Ok(index)
    }

    fn unexpected(&self, name: &str, rest: &str, width: usize) -> Error {
        invalid(format!(
            "invalid value \"{rest:.width$}\" for \"{name}\" in \"{}\"",
            self.text
        ))
    }

    fn out_of_range(&self) -> Error {
        Fault::Range.error(Type::Timestamp, self.text)
    }

    /// The value of a slot. PostgreSQL takes a zero for a missing field.
    fn get(&self, slot: Slot) -> Option<i64> {
        self.slots[slot as usize].filter(|&value| value != 0)
    }

    /// The year, where 0 is 1 BC.
    fn year(&self) -> i64 {
        let era = if self.get(Slot::IsBc).is_some() {
            -1
        } else {
            1
        };
        let year = era
            * match (self.get(Slot::Century), self.get(Slot::Year)) {
                (Some(century), Some(year)) if self.has_short_year => {
                    century.signum() * ((century.abs() - 1) * 100 + (year + 99) % 100 + 1)
                }
                // A century alone stands for its earliest year.
                (Some(century), None) if century * era < 0 => century * 100,
                (Some(century), None) => century * 100 - 99 * century.signum(),
                (_, year) => year.unwrap_or(0),
            };
        year + i64::from(year < 0)
    }

    fn days(&self) -> Result<i64> {
        if let Some(julian) = self.get(Slot::Julian) {
            return Ok(julian - EPOCH_JULIAN_DAY);
        }
        let year = self.year();
        let first_day = |week: Slot| self.get(week).map(|week| (week - 1) * 7 + 1);
        let fourth = Civil::new(year, 1, 4).days();
        let before_first_week = fourth - iso_weekday(fourth);
        if let Some(week) = self.get(Slot::IsoWeek) {
            return Ok(before_first_week
                + (week - 1) * 7
                + self.get(Slot::IsoWeekday).unwrap_or(1));
        }
        let mut date = Civil::new(
            year,
            self.get(Slot::Month).unwrap_or(1),
            first_day(Slot::WeekOfMonth)
                .or(self.get(Slot::Day))
                .unwrap_or(1),
        );
        if let Some(day) = first_day(Slot::WeekOfYear).or(self.get(Slot::DayOfYear))
            && (date.month <= 1 || date.day <= 1)
        {
            if year == 0 && self.get(Slot::IsBc).is_none() {
                return Err(invalid(
                    "cannot calculate day of year without year information",
                ));
            }
            if self.is_iso == Some(true) {
                return Ok(before_first_week + day);
            }
            let implied = Civil::from_days(Civil::new(year, 1, day).days());
            let pick = |given: i64, implied: i64| if given > 1 { given } else { implied };
            date = Civil::new(
                implied.year,
                pick(date.month, implied.month),
                pick(date.day, implied.day),
            );
        }
        if date.is_valid() && date.year == year {
            Ok(date.days())
        } else {
            Err(self.out_of_range())
        }
    }

    fn time(&self) -> Result<i64> {
        let of_day = self.get(Slot::SecondOfDay).unwrap_or(0);
        let mut hour = self.get(Slot::Hour).unwrap_or(of_day / 3600);
        if self.has_12_hours {
            if !(1..=12).contains(&hour) {
                return Err(invalid(format!(
                    "hour \"{hour}\" is invalid for the 12-hour clock; use HH24"
                )));
            }
            hour = hour % 12 + self.get(Slot::IsPm).unwrap_or(0) * 12;
        }
        let minute = self.get(Slot::Minute).unwrap_or(of_day / 60 % 60);
        let second = self.get(Slot::Second).unwrap_or(of_day % 60);
        let fraction =
            self.get(Slot::Milli).unwrap_or(0) * 1000 + self.get(Slot::Micro).unwrap_or(0);
        if [
            (hour, 24),
            (minute, 60),
            (second, 60),
            (fraction, SECOND_US),
        ]
        .iter()
        .any(|(value, end)| !(0..*end).contains(value))
        {
            return Err(self.out_of_range());
        }
        let unit = 10i64.pow(6 - self.precision);
        Ok((hour * 3600 + minute * 60 + second) * SECOND_US + (fraction + unit / 2) / unit * unit)
    }

    fn zone(&self) -> Result<Option<Zone>> {
        let [hours, minutes] =
            [Slot::ZoneHour, Slot::ZoneMinute].map(|slot| self.slots[slot as usize]);
        if hours.or(minutes).is_none() {
            return Ok(self.named_zone.clone());
        }
        let (hours @ 0..16, minutes @ 0..60) = (hours.unwrap_or(0), minutes.unwrap_or(0)) else {
            return Err(Fault::Offset.error(Type::TimestampTz, self.text));
        };
        Ok(Zone::fixed(
            (hours * 3600 + minutes * 60) * if self.is_west { -1 } else { 1 },
        ))
    }
}
