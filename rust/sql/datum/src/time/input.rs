//! Reads dates, times and timestamps. `DateStyle` gives the order of the fields of an ambiguous date.

use super::Context;
use super::calendar::{
    Civil, DAY_US, EPOCH_JULIAN_DAY, HOUR_US, MINUTE_US, MONTHS, SECOND_US, WEEKDAYS, checked_date,
};
use super::zone::{UTC, Zone};
use crate::error::{Error, Result, SqlState, ensure};
use crate::scanner::{Scanner, all_digits, split_sign};
use crate::style::DateOrder;
use crate::types::Type;

/// Why a text is not a date, a time or an interval.
pub(crate) enum Fault {
    Syntax,
    Range,
    /// A month or a day that no year has, so the two may have been swapped.
    MonthOrDay,
    Offset,
    Other(Error),
}

pub(super) type Parsed<T> = Result<T, Fault>;

impl Fault {
    pub(crate) fn error(self, ty: Type, text: &str) -> Error {
        let name = if matches!(ty, Type::Time | Type::Timestamp) {
            ty.name().into()
        } else {
            ty.to_string()
        };
        let (state, message) = match self {
            Fault::Syntax => (
                SqlState::INVALID_DATETIME_FORMAT,
                format!("invalid input syntax for type {name}"),
            ),
            Fault::Range => (
                SqlState::DATETIME_FIELD_OVERFLOW,
                "date/time field value out of range".into(),
            ),
            Fault::MonthOrDay => {
                let hint = "Perhaps you need a different \"DateStyle\" setting.";
                return Fault::Range
                    .error(ty, text)
                    .with(crate::error::Field::Hint, hint);
            }
            Fault::Offset => (
                SqlState::INVALID_TIME_ZONE_DISPLACEMENT_VALUE,
                "time zone displacement out of range".into(),
            ),
            Fault::Other(error) => return error,
        };
        state.error(format!("{message}: \"{text}\""))
    }
}

/// The value of a few decimal digits.
fn number(digits: &[u8]) -> Option<i64> {
    digits.iter().try_fold(0, |sum, digit| {
        Some(sum * 10 + i64::from(char::from(*digit).to_digit(10)?))
    })
}

/// The days, the time of day and the offset in microseconds of a timestamp as dumps and drivers write it:
/// `YYYY-MM-DD HH:MM:SS[.FFFFFF][+HH[:MM]]`.
fn plain_timestamp(text: &str) -> Option<(i64, i64, Option<i64>)> {
    let (date, rest) = text.split_at_checked(10)?;
    let (&[b' ' | b'T', h1, h2, b':', m1, m2, b':', s1, s2], mut rest) =
        rest.as_bytes().split_first_chunk::<9>()?
    else {
        return None;
    };
    let below = |digits: [u8; 2], end: i64| number(&digits).filter(|value| *value < end);
    let mut time = below([h1, h2], 24)? * HOUR_US
        + below([m1, m2], 60)? * MINUTE_US
        + below([s1, s2], 60)? * SECOND_US;
    if let [b'.', fraction @ ..] = rest {
        let count = fraction
            .iter()
            .take(6)
            .take_while(|byte| byte.is_ascii_digit())
            .count();
        time += number(&fraction[..count]).filter(|_| count > 0)? * 10_i64.pow(6 - count as u32);
        rest = &fraction[count..];
    }
    let distance = match *rest {
        [] => None,
        [b'+' | b'-', h1, h2] => Some(below([h1, h2], 16)? * HOUR_US),
        [b'+' | b'-', h1, h2, b':', m1, m2] => {
            Some(below([h1, h2], 16)? * HOUR_US + below([m1, m2], 60)? * MINUTE_US)
        }
        _ => return None,
    };
    let sign = if rest.starts_with(b"-") { -1 } else { 1 };
    Some((plain_date(date)?, time, distance.map(|us| sign * us)))
}

/// The days of a valid date that is written as `YYYY-MM-DD`, as nearly all in bulk data are.
fn plain_date(text: &str) -> Option<i64> {
    let &[y1, y2, y3, y4, b'-', m1, m2, b'-', d1, d2] = text.as_bytes() else {
        return None;
    };
    let date = Civil::new(
        number(&[y1, y2, y3, y4]).filter(|year| *year > 0)?,
        number(&[m1, m2])?,
        number(&[d1, d2])?,
    );
    date.is_valid().then(|| date.days())
}

pub(crate) fn date(context: &Context, text: &str) -> Result<i32> {
    if let Some(days) = plain_date(text) {
        return checked_date(days);
    }
    let fields = Fields::read(context, text, Type::Date)?;
    match fields.infinite {
        Some(is_negative) => Ok(if is_negative { i32::MIN } else { i32::MAX }),
        None => checked_date(
            fields
                .days()
                .map_err(|fault| fault.error(Type::Date, text))?,
        ),
    }
}

pub(crate) fn time(context: &Context, text: &str) -> Result<i64> {
    time_with_zone(context, text).map(|(time, _)| time)
}

/// A time of day, and its offset in seconds east of UTC.
pub(crate) fn time_with_zone(context: &Context, text: &str) -> Result<(i64, i64)> {
    let fields = Fields::read(context, text, Type::Time)?;
    let error = |fault: Fault| fault.error(Type::Time, text);
    let time = fields.time.ok_or(Fault::Syntax).map_err(error)?;
    let days = match fields.has_any_date() || fields.zone.as_ref().is_some_and(Zone::needs_date) {
        true => fields.days().map_err(error)?,
        false => context.zone.split(context.transaction_us).0,
    };
    let zone = fields.zone.as_ref().unwrap_or(&context.zone);
    Ok((time, zone.offset_of_local(days, time)))
}

pub(crate) fn timestamp(context: &Context, text: &str, ty: Type) -> Result<i64> {
    if let Some((days, time, offset)) = plain_timestamp(text) {
        return match offset {
            _ if ty == Type::Timestamp => UTC.join(days, time),
            Some(offset) => UTC.join(days, time - offset),
            None => context.zone.join(days, time),
        };
    }
    let fields = Fields::read(context, text, ty)?;
    if let Some(is_negative) = fields.infinite {
        return Ok(if is_negative { i64::MIN } else { i64::MAX });
    }
    let zone = if ty == Type::Timestamp {
        &UTC
    } else {
        fields.zone.as_ref().unwrap_or(&context.zone)
    };
    zone.join(
        fields.days().map_err(|fault| fault.error(ty, text))?,
        fields.time.unwrap_or(0),
    )
}

/// Reads the digits of one field.
pub(super) fn integer(text: &str) -> Parsed<i64> {
    if text.is_empty() || !all_digits(text) {
        return Err(Fault::Syntax);
    }
    text.parse::<i32>().map(i64::from).map_err(|_| Fault::Range)
}

/// The microseconds that the digits after a decimal point stand for.
fn fraction_us(digits: &str) -> Parsed<i64> {
    match format!("0.{digits}").parse::<f64>() {
        Ok(fraction) if all_digits(digits) => Ok((fraction * 1e6).round_ties_even() as i64),
        _ => Err(Fault::Syntax),
    }
}

/// The hours, minutes, seconds and microseconds of `H:M`, `H:M:S[.F]` or `M:S.F`.
pub(super) fn clock_fields(text: &str) -> Parsed<[i64; 4]> {
    let (whole, fraction) = text
        .split_once('.')
        .map_or((text, None), |(whole, digits)| (whole, Some(digits)));
    let field = |text: &str| {
        if text.is_empty() {
            Ok(0)
        } else {
            integer(text)
        }
    };
    let (hours, minutes, seconds) = match whole.split(':').collect::<Vec<_>>()[..] {
        [minutes, seconds] if fraction.is_some() => ("0", minutes, seconds),
        [hours, minutes] => (hours, minutes, ""),
        [hours, minutes, seconds] => (hours, minutes, seconds),
        _ => return Err(Fault::Syntax),
    };
    if hours.is_empty() || !all_digits(hours) {
        return Err(Fault::Syntax);
    }
    let fields = [
        hours.parse().map_err(|_| Fault::Range)?,
        field(minutes)?,
        field(seconds)?,
        fraction.map_or(Ok(0), fraction_us)?,
    ];
    if fields[1] > 59 || fields[2] > 60 {
        Err(Fault::Range)
    } else {
        Ok(fields)
    }
}

/// The zone of `+H`, `+HHMM` or `+H:M[:S]`.
fn offset_zone(text: &str) -> Parsed<Zone> {
    let (is_west, digits) = split_sign(text);
    let fields = digits
        .trim_start()
        .trim_end_matches(':')
        .split(':')
        .map(integer)
        .collect::<Parsed<Vec<_>>>()?;
    let (hours, minutes, seconds) = match fields[..] {
        [packed] if digits.trim_start().len() > 2 && !digits.ends_with(':') => {
            (packed / 100, packed % 100, 0)
        }
        [hours] => (hours, 0, 0),
        [hours, minutes] => (hours, minutes, 0),
        [hours, minutes, seconds] => (hours, minutes, seconds),
        _ => return Err(Fault::Syntax),
    };
    let offset = (hours * 3600 + minutes * 60 + seconds) * if is_west { -1 } else { 1 };
    Zone::fixed(offset)
        .filter(|_| hours < 16 && minutes < 60 && seconds < 60)
        .ok_or(Fault::Offset)
}

/// The index of a month or a weekday, from its name or an abbreviation.
fn name_index(names: &[&str], word: &str) -> Option<usize> {
    let word = if matches!(word, "sept" | "tues" | "weds" | "thur" | "thurs") {
        &word[..3]
    } else {
        word
    };
    names
        .iter()
        .position(|name| name.eq_ignore_ascii_case(word) || name[..3].eq_ignore_ascii_case(word))
}

fn set<T>(field: &mut Option<T>, value: T) -> Parsed<()> {
    field.replace(value).map_or(Ok(()), |_| Err(Fault::Syntax))
}

/// What a text has said so far.
#[derive(Default)]
struct Fields {
    order: DateOrder,
    year: Option<i64>,
    month: Option<i64>,
    day: Option<i64>,
    day_of_year: Option<i64>,
    time: Option<i64>,
    zone: Option<Zone>,
    is_bc: Option<bool>,
    is_pm: Option<bool>,
    /// Whether the value is infinite, and then whether it is negative.
    infinite: Option<bool>,
    is_epoch: bool,
    has_short_year: bool,
    has_month_name: bool,
    /// The date was not written in fields, so its year may be 0 or negative.
    is_computed: bool,
    /// Bare digits are a time, not a date.
    expects_time: bool,
}

impl Fields {
    fn read(context: &Context, text: &str, ty: Type) -> Result<Fields> {
        let mut fields = Fields {
            order: context.styles.date_order,
            expects_time: ty == Type::Time,
            ..Fields::default()
        };
        fields
            .read_all(context, &text.to_ascii_lowercase())
            .map_err(|fault| fault.error(ty, text))?;
        Ok(fields)
    }

    fn read_all(&mut self, context: &Context, text: &str) -> Parsed<()> {
        let mut scanner = Scanner::new(text);
        while let Some(c) = scanner.peek() {
            let start = scanner;
            match c {
                '0'..='9' => self.read_digits(&mut scanner)?,
                'a'..='z' => self.read_letters(context, &mut scanner)?,
                '-' if scanner.eat("-infinity") => set(&mut self.infinite, true)?,
                '+' if scanner.eat("+infinity") => set(&mut self.infinite, false)?,
                '+' | '-' => {
                    scanner.take();
                    scanner.skip_space();
                    scanner.take_while(|c| matches!(c, '0'..='9' | ':' | '.' | '-'));
                    set(&mut self.zone, offset_zone(scanner.since(start))?)?;
                }
                _ if c.is_ascii_whitespace() || c.is_ascii_punctuation() => _ = scanner.take(),
                _ => return Err(Fault::Syntax),
            }
        }
        // These words stand for a whole value.
        let has_fields = self.has_any_date() || self.time.is_some() || self.zone.is_some();
        if self.infinite.is_some() && has_fields || self.is_epoch && self.time.is_some() {
            return Err(Fault::Syntax);
        }
        if let (Some(is_pm), Some(time)) = (self.is_pm, &mut self.time) {
            if *time >= 13 * HOUR_US {
                return Err(Fault::Range);
            }
            *time = *time % (12 * HOUR_US) + i64::from(is_pm) * 12 * HOUR_US;
        }
        Ok(())
    }

    fn read_digits(&mut self, scanner: &mut Scanner) -> Parsed<()> {
        let start = *scanner;
        let digits = scanner.digits();
        match scanner.peek() {
            Some(':') => {
                scanner.take_while(|c| matches!(c, '0'..='9' | ':' | '.'));
                self.set_time(clock_fields(scanner.since(start))?)
            }
            // After a date, a minus starts an offset.
            Some('-') if self.has_date() => self.set_number(digits, None),
            Some(separator @ ('-' | '/' | '.')) => {
                scanner.take();
                let second = scanner.digits();
                if separator == '.'
                    && scanner.peek() != Some('.')
                    && (self.expects_time || self.has_any_date())
                {
                    return self.set_number(digits, Some(second));
                }
                scanner.take_while(|c| {
                    c == separator
                        || c.is_ascii_digit()
                        || second.is_empty() && c.is_ascii_alphabetic()
                });
                self.set_date(scanner.since(start))
            }
            _ => self.set_number(digits, None),
        }
    }

    fn read_letters(&mut self, context: &Context, scanner: &mut Scanner) -> Parsed<()> {
        let start = *scanner;
        let word = scanner.letters();
        // To PostgreSQL these are units, so `m2` is not a POSIX time zone.
        if matches!(word, "y" | "m" | "d" | "h" | "mm" | "s")
            && scanner.sees(|c| c.is_ascii_digit())
        {
            return Err(Fault::Syntax);
        }
        let is_keyword =
            matches!(word, "t" | "j" | "am" | "pm") || name_index(&MONTHS, word).is_some();
        if scanner.sees(|c| matches!(c, '-' | '/' | '.'))
            || !is_keyword && scanner.sees(|c| matches!(c, '0'..='9' | '+'))
        {
            scanner.take_while(|c| c.is_ascii_alphanumeric() || "+-/_.:".contains(c));
            let token = scanner.since(start);
            if self.month.is_some() && self.day.is_some()
                || self.expects_time && self.time.is_some()
            {
                return set(&mut self.zone, Zone::lookup(token).map_err(Fault::Other)?);
            }
            return self.set_date(token);
        }
        let now = || context.zone.split(context.transaction_us);
        match word {
            "t" if self.has_date() || self.expects_time => {
                ensure(!scanner.is_done(), || Fault::Syntax)
            }
            "at" | "on" => Ok(()),
            "j" | "jd" | "julian" => {
                scanner.skip_space();
                self.set_days(integer(scanner.digits())? - EPOCH_JULIAN_DAY)?;
                if !scanner.eat(".") {
                    return Ok(());
                }
                let fraction: f64 = format!("0.{}", scanner.digits())
                    .parse()
                    .map_err(|_| Fault::Syntax)?;
                set(&mut self.time, (fraction * DAY_US as f64) as i64)
            }
            "am" | "pm" => set(&mut self.is_pm, word == "pm"),
            "ad" | "bc" => set(&mut self.is_bc, word == "bc"),
            "infinity" => set(&mut self.infinite, false),
            "allballs" => set(&mut self.time, 0).and(set(&mut self.zone, Zone::utc())),
            "epoch" => {
                self.is_epoch = true;
                self.set_days(0).and(set(&mut self.zone, Zone::utc()))
            }
            "yesterday" => self.set_days(now().0 - 1),
            "today" => self.set_days(now().0),
            "tomorrow" => self.set_days(now().0 + 1),
            "now" => {
                self.zone = Zone::fixed(context.zone.offset_at(context.transaction_us));
                self.set_days(now().0).and(set(&mut self.time, now().1))
            }
            _ if name_index(&WEEKDAYS, word).is_some() => Ok(()),
            _ if is_keyword => self.set_month_name(word),
            _ => {
                let zone = zone(&context.zone, word).map_err(|_| Fault::Syntax)?;
                set(&mut self.zone, zone)
            }
        }
    }

    fn has_any_date(&self) -> bool {
        self.year.or(self.month).or(self.day).is_some()
    }

    fn has_date(&self) -> bool {
        self.year.and(self.month).and(self.day).is_some()
    }

    fn set_days(&mut self, days: i64) -> Parsed<()> {
        self.is_computed = true;
        self.set_civil(Civil::from_days(days))
    }

    fn set_civil(&mut self, date: Civil) -> Parsed<()> {
        set(&mut self.year, date.year)
            .and(set(&mut self.month, date.month))
            .and(set(&mut self.day, date.day))
    }

    fn set_time(&mut self, [hours, minutes, seconds, fraction]: [i64; 4]) -> Parsed<()> {
        let time = hours.min(25) * HOUR_US + minutes * MINUTE_US + seconds * SECOND_US + fraction;
        if minutes > 59 || seconds > 60 || time > DAY_US {
            return Err(Fault::Range);
        }
        set(&mut self.time, time)
    }

    fn set_month_name(&mut self, word: &str) -> Parsed<()> {
        let month = name_index(&MONTHS, word).ok_or(Fault::Syntax)? as i64 + 1;
        if !self.has_month_name && self.day.is_none() && matches!(self.month, Some(1..=31)) {
            // A number before the name was the day.
            self.day = self.month.take();
        }
        self.has_month_name = true;
        set(&mut self.month, month)
    }

    /// Takes a whole date whose fields are joined by punctuation.
    fn set_date(&mut self, token: &str) -> Parsed<()> {
        let parts = token
            .split(|c: char| !c.is_ascii_alphanumeric())
            .filter(|part| !part.is_empty());
        for name in parts.clone().filter(|part| !all_digits(part)) {
            self.set_month_name(name)?;
        }
        for digits in parts.filter(|part| all_digits(part)) {
            self.set_date_field(digits)?;
        }
        ensure(self.has_date(), || Fault::Syntax)
    }

    /// Takes digits that stand alone: a packed date, a packed time, or one field of a date.
    fn set_number(&mut self, digits: &str, fraction: Option<&str>) -> Parsed<()> {
        let length = digits.len();
        if self.has_date() || self.expects_time || fraction.is_some() {
            let seconds = match length {
                4 => 0,
                6 => integer(&digits[4..])?,
                _ => return Err(Fault::Syntax),
            };
            self.set_time([
                integer(&digits[..2])?,
                integer(&digits[2..4])?,
                seconds,
                fraction.map_or(Ok(0), fraction_us)?,
            ])
        } else if length >= 6 && !self.has_any_date() {
            let (year, rest) = digits.split_at(length - 4);
            self.has_short_year = length == 6;
            self.set_civil(Civil::new(
                integer(year)?,
                integer(&rest[..2])?,
                integer(&rest[2..])?,
            ))
        } else {
            self.set_date_field(digits)
        }
    }

    fn set_date_field(&mut self, digits: &str) -> Parsed<()> {
        let (value, is_long) = (integer(digits)?, digits.len() > 2);
        let is_year = is_long || self.order == DateOrder::Ymd;
        match (self.year, self.month, self.day) {
            (Some(_), None, None) if digits.len() == 3 && (1..=366).contains(&value) => {
                (self.month, self.day, self.day_of_year) = (Some(1), Some(1), Some(value));
            }
            (None, month, None) if is_year && (month.is_none() || self.has_month_name) => {
                (self.year, self.has_short_year) = (Some(value), !is_long);
            }
            (None, None, None) if self.order == DateOrder::Dmy => self.day = Some(value),
            // In `8 Jan 1999`, what was taken for the year is the day.
            (Some(_), Some(_), None) if is_long && self.has_month_name && self.has_short_year => {
                (self.day, self.has_short_year) = (self.year.replace(value), false);
            }
            (_, None, _) => self.month = Some(value),
            (_, Some(_), None) => self.day = Some(value),
            (None, Some(_), Some(_)) => (self.year, self.has_short_year) = (Some(value), !is_long),
            (Some(_), Some(_), Some(_)) => return Err(Fault::Syntax),
        }
        Ok(())
    }

    fn days(&self) -> Parsed<i64> {
        let beyond =
            |field: Option<i64>, max| field.is_some_and(|value| !(1..=max).contains(&value));
        if beyond(self.month, 12) || beyond(self.day, 31) {
            return Err(Fault::MonthOrDay);
        }
        let (Some(year), Some(month), Some(day)) = (self.year, self.month, self.day) else {
            return Err(Fault::Syntax);
        };
        let is_bc = self.is_bc == Some(true);
        let year = match year {
            _ if self.is_computed => year,
            _ if self.has_short_year && !is_bc => year + if year < 70 { 2000 } else { 1900 },
            0 => return Err(Fault::Range),
            _ if is_bc => 1 - year,
            _ => year,
        };
        let date = Civil::new(year, month, day);
        if date.is_valid() {
            Ok(date.days() + self.day_of_year.unwrap_or(1) - 1)
        } else {
            Err(Fault::Range)
        }
    }
}

/// The zone of an ISO 8601 offset, which counts eastwards, or of a name.
pub(crate) fn zone(session: &Zone, text: &str) -> Result<Zone> {
    let invalid = || Error::invalid_parameter(format!("invalid numeric time zone \"{text}\""));
    match text.bytes().next() {
        Some(b'+' | b'-') => offset_zone(text).map_err(|_| invalid()),
        Some(b'0'..=b'9') => Err(invalid()),
        _ => session.meaning_of(text),
    }
}
