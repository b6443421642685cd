//! Reads intervals in PostgreSQL's, the SQL standard's and ISO 8601's forms.

use super::calendar::{DAY_US, HOUR_US, MINUTE_US, SECOND_US};
use super::input::{Fault, Parsed, clock_fields, integer};
use super::interval::Interval;
use super::unit::Unit;
use crate::error::{Result, SqlState, ensure};
use crate::scanner::{Scanner, all_digits, split_sign};
use crate::style::IntervalStyle;
use crate::types::Type;
use crate::types::interval_fields::IntervalFields;

impl Interval {
    pub(crate) fn parse(text: &str, style: IntervalStyle) -> Result<Interval> {
        Interval::parse_fields(text, style, IntervalFields::default())
    }

    /// Reads an interval that is restricted to some fields.
    pub fn parse_fields(
        text: &str,
        style: IntervalStyle,
        fields: IntervalFields,
    ) -> Result<Interval> {
        let (is_negative, word) = split_sign(text.trim_ascii());
        if word.trim_ascii().eq_ignore_ascii_case("infinity") {
            return Ok(Interval::infinite(is_negative));
        }
        let mut sum = Sum {
            fields,
            ..Sum::default()
        };
        let outcome = match text.strip_prefix('P') {
            Some(rest) => sum.read_iso(rest),
            None => sum.read_words(text, style),
        };
        match outcome.and_then(|()| sum.check()) {
            Ok(()) => {
                let months = sum.years as i64 * 12 + sum.months as i64;
                let (days, infinite) = (sum.days as i64, Interval::infinite(months < 0));
                // The extremes of all three fields stand for infinity, which is stored as their text.
                if (months, days, sum.micros) == infinite.wide() {
                    return Ok(infinite);
                }
                Interval::checked(months, days, sum.micros).map(|value| fields.truncate(value))
            }
            Err(Fault::Range) => Err(SqlState::INTERVAL_FIELD_OVERFLOW
                .error(format!("interval field value out of range: \"{text}\""))),
            Err(fault) => Err(fault.error(Type::Interval, text)),
        }
    }
}

#[derive(Default)]
struct Sum {
    fields: IntervalFields,
    years: i128,
    months: i128,
    days: i128,
    micros: i128,
    /// A bit for each unit that has been given.
    units: u32,
}

/// Splits a decimal number into its whole part and its fraction, which both have its sign.
fn number(text: &str) -> Parsed<(i64, f64)> {
    let (negative, digits) = split_sign(text);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if digits.is_empty() || !all_digits(whole) || !all_digits(fraction) {
        return Err(Fault::Syntax);
    }
    let whole: i64 = format!("{}0{whole}", if negative { "-" } else { "" })
        .parse()
        .map_err(|_| Fault::Range)?;
    let fraction: f64 = format!("0.{fraction}").parse().map_err(|_| Fault::Syntax)?;
    Ok((whole, if negative { -fraction } else { fraction }))
}

/// As [`number`] for ISO 8601, where PostgreSQL reads a float. So it has a float's precision, and may have an exponent.
fn iso_number(text: &str) -> Parsed<(i64, f64)> {
    let value: f64 = text.parse().map_err(|_| Fault::Syntax)?;
    match value.abs() <= 1e15 {
        true => Ok((value as i64, value.fract())),
        false if value.is_finite() => Err(Fault::Range),
        false => Err(Fault::Syntax),
    }
}

/// Splits the text into words, and numbers with their signs and inner punctuation.
fn tokens(text: &str) -> Parsed<Vec<String>> {
    let (mut scanner, mut tokens) = (Scanner::new(text), Vec::new());
    let body = |c| matches!(c, '0'..='9' | '.' | ':' | '-');
    while let Some(c) = scanner.peek() {
        if c.is_ascii_alphabetic() {
            tokens.push(scanner.letters().to_ascii_lowercase());
        } else if matches!(c, '+' | '-') {
            scanner.take();
            scanner.skip_space();
            tokens.push(format!("{c}{}", scanner.take_while(body)));
        } else if c.is_ascii_digit() || c == '.' {
            tokens.push(scanner.take_while(body).into());
        } else if c.is_ascii_whitespace() || c.is_ascii_punctuation() {
            scanner.take();
        } else {
            return Err(Fault::Syntax);
        }
        if tokens.len() > 25 {
            return Err(Fault::Syntax);
        }
    }
    Ok(tokens)
}

impl Sum {
    fn check(&self) -> Parsed<()> {
        let fits = [self.years, self.months, self.days]
            .iter()
            .all(|&n| i32::try_from(n).is_ok());
        ensure(fits && i64::try_from(self.micros).is_ok(), || Fault::Range)
    }

    fn claim(&mut self, units: &[Unit]) -> Parsed<()> {
        for &unit in units {
            if self.units & 1 << unit as u32 != 0 {
                return Err(Fault::Syntax);
            }
            self.units |= 1 << unit as u32;
        }
        Ok(())
    }

    fn add_micros(&mut self, micros: f64) {
        // A tie rounds towards zero.
        self.micros += (micros.abs() - 0.5).ceil().copysign(micros) as i128;
    }

    fn add_days(&mut self, days: f64) {
        self.days += days as i128;
        self.add_micros(days.fract() * DAY_US as f64);
    }

    fn add(&mut self, (whole, fraction): (i64, f64), unit: Unit) -> Parsed<()> {
        let whole = i128::from(whole);
        match (unit, unit.micros(), unit.months()) {
            (Unit::Day | Unit::Week, ..) => {
                let length: u8 = if unit == Unit::Week { 7 } else { 1 };
                self.days += whole * i128::from(length);
                self.add_days(fraction * f64::from(length));
            }
            (Unit::Month, ..) => {
                self.months += whole;
                self.add_days(fraction * 30.0);
            }
            (_, Some(length), _) => {
                self.micros += whole * i128::from(length);
                self.add_micros(fraction * length as f64);
            }
            (_, _, Some(months @ 12..)) => {
                self.years += whole * i128::from(months / 12);
                self.months += (fraction * months as f64).round_ties_even() as i128;
            }
            _ => return Err(Fault::Syntax),
        }
        self.check()
    }

    fn add_clock(&mut self, token: &str) -> Parsed<()> {
        let (negative, digits) = split_sign(token);
        let [hours, minutes, seconds, fraction] = match self.fields.name() {
            "minute to second" if digits.split([':', '.']).count() == 2 => {
                clock_fields(&format!("0:{digits}"))
            }
            _ => clock_fields(digits),
        }?;
        let micros = i128::from(hours) * i128::from(HOUR_US)
            + i128::from(minutes * MINUTE_US + seconds * SECOND_US + fraction);
        self.micros += if negative { -micros } else { micros };
        self.claim(&[
            Unit::Hour,
            Unit::Minute,
            Unit::Second,
            Unit::Millisecond,
            Unit::Microsecond,
        ])
    }

    /// Reads from the right, because a unit follows its number.
    fn read_words(&mut self, text: &str, style: IntervalStyle) -> Parsed<()> {
        let mut unit = self.fields.last();
        let mut tokens = tokens(text)?;
        if let (IntervalStyle::SqlStandard, [first, rest @ ..]) = (style, &mut tokens[..])
            && first.starts_with('-')
            && !rest.iter().any(|token| token.starts_with(['+', '-']))
        {
            let numbers = rest
                .iter_mut()
                .filter(|token| !token.starts_with(char::is_alphabetic));
            numbers.for_each(|number| number.insert(0, '-'));
        }
        let is_ago = tokens.pop_if(|last| last == "ago").is_some();
        let mut lacks_number = false;
        for token in tokens.iter().rev() {
            let (negative, digits) = split_sign(token);
            let is_unit = token.starts_with(char::is_alphabetic);
            ensure(!(is_unit && lacks_number), || Fault::Syntax)?;
            lacks_number = is_unit;
            if is_unit {
                unit = Unit::named(token).ok_or(Fault::Syntax)?;
            } else if token.contains(':') {
                self.add_clock(token)?;
                unit = Unit::Day;
            } else if let Some((years, months)) = digits.split_once('-') {
                let (years, months @ 0..12) = (integer(years)?, integer(months)?) else {
                    return Err(Fault::Range);
                };
                self.months += i128::from(years * 12 + months) * if negative { -1 } else { 1 };
                unit = Unit::Month;
                self.claim(&[unit])?;
            } else {
                let value = number(token)?;
                self.add(value, unit)?;
                self.claim(&[unit])?;
                match unit {
                    Unit::Second if value.1 != 0.0 => {
                        self.claim(&[Unit::Millisecond, Unit::Microsecond])?
                    }
                    Unit::Hour => unit = Unit::Day,
                    _ => {}
                }
            }
        }
        if is_ago {
            for field in [
                &mut self.years,
                &mut self.months,
                &mut self.days,
                &mut self.micros,
            ] {
                *field = -*field;
            }
        }
        ensure(self.units != 0 && !lacks_number, || Fault::Syntax)
    }

    fn read_iso(&mut self, text: &str) -> Parsed<()> {
        if text.is_empty() {
            return Err(Fault::Syntax);
        }
        let (date, time) = text.split_once('T').unwrap_or((text, ""));
        self.read_iso_part(
            date,
            '-',
            8,
            [('Y', Unit::Year), ('M', Unit::Month), ('D', Unit::Day)],
        )?;
        self.read_iso_part(
            time,
            ':',
            6,
            [('H', Unit::Hour), ('M', Unit::Minute), ('S', Unit::Second)],
        )
    }

    /// Reads `1Y2M3D`, `0001-02-03` or `00010203`, or the same forms of a time.
    fn read_iso_part(
        &mut self,
        text: &str,
        separator: char,
        packed_length: usize,
        units: [(char, Unit); 3],
    ) -> Parsed<()> {
        if text.ends_with(|c: char| c.is_ascii_digit()) {
            let fields = match text.len() {
                n if n == packed_length && all_digits(text) => {
                    vec![&text[..n - 4], &text[n - 4..n - 2], &text[n - 2..]]
                }
                _ => text.splitn(3, separator).collect(),
            };
            return fields
                .iter()
                .zip(units)
                .try_for_each(|(field, (_, unit))| self.add(iso_number(field)?, unit));
        }
        let mut scanner = Scanner::new(text);
        while !scanner.is_done() {
            let value = iso_number(scanner.take_while(|c| !c.is_ascii_uppercase()))?;
            let unit = match scanner.take() {
                Some('W') if separator == '-' => Unit::Week,
                letter => {
                    units
                        .iter()
                        .find(|unit| Some(unit.0) == letter)
                        .ok_or(Fault::Syntax)?
                        .1
                }
            };
            self.add(value, unit)?;
        }
        Ok(())
    }
}

impl IntervalFields {
    /// The unit of a bare number.
    fn last(self) -> Unit {
        self.name()
            .rsplit(' ')
            .next()
            .and_then(Unit::named)
            .unwrap_or(Unit::Second)
    }

    /// Drops what is smaller than the last field. Larger fields always stay.
    pub(crate) fn truncate(self, value: Interval) -> Interval {
        match self.last() {
            Unit::Second => value,
            last => value.truncated(last).unwrap_or(value),
        }
    }
}
