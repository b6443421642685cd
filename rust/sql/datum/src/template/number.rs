//! `to_char` for numbers.

use super::{literal, ordinal};
use crate::error::{Error, Result, SqlState};
use crate::numeric::Numeric;
use crate::scanner::Scanner;

pub(super) enum Item {
    /// `9` or `0`.
    Digit,
    Point,
    Group,
    /// `L`, which is a space in the locale "C".
    Currency,
    Roman {
        is_upper: bool,
    },
    /// `MI`, `PL` or `SG`, with its text for a negative number and for any other.
    Sign(&'static str, &'static str),
    Ordinal {
        is_upper: bool,
    },
    Literal(String),
}

/// How the sign next to the digits is shown.
#[derive(Clone, Copy, PartialEq, Default)]
pub(super) enum Sign {
    #[default]
    Minus,
    Before,
    After,
    Brackets,
    /// An item of its own shows it.
    Elsewhere,
}

#[derive(Default)]
pub(crate) struct Template {
    pub(super) items: Vec<Item>,
    /// The numbers of digits before and after the point.
    pub(super) whole: usize,
    pub(super) scale: usize,
    pub(super) has_point: bool,
    /// Leading zeros are shown from this digit on.
    first_zero: Option<usize>,
    /// `FM` keeps this many digits after the point.
    scale_min: usize,
    pub(super) is_unpadded: bool,
    pub(super) sign: Sign,
    /// The number of digits after `V`, by which the point moves to the right.
    pub(super) shift: Option<u16>,
    pub(super) is_scientific: bool,
    pub(super) is_roman: bool,
    /// Whether `L` is written as a dollar sign, and not as a space.
    pub has_dollar: bool,
}

fn syntax(message: &str) -> Error {
    SqlState::SYNTAX_ERROR.error(message)
}

impl Template {
    pub fn parse(text: &str) -> Result<Template> {
        if text.len() > 10_000 {
            return Err(
                SqlState::PROGRAM_LIMIT_EXCEEDED.error("the template is longer than 10,000 bytes")
            );
        }
        let (mut scanner, mut template) = (Scanner::new(text), Template::default());
        let names = [
            "9", "0", ".", "D", ",", "G", "FM", "MI", "PL", "PR", "SG", "SP", "S", "TH", "EEEE",
            "RN", "V", "L", "B", "C",
        ];
        while !scanner.is_done() {
            let is_upper = scanner.sees(char::is_uppercase);
            match names
                .iter()
                .find(|name| scanner.eat(name) || scanner.eat(&name.to_ascii_lowercase()))
            {
                Some(_) if template.is_scientific => {
                    return Err(syntax("\"EEEE\" must be the last pattern used"));
                }
                Some(&"EEEE") => template.is_scientific = true,
                Some(&"FM") => template.is_unpadded = true,
                Some(&"V") => template.shift = template.shift.or(Some(0)),
                Some(name) => template.add(name, is_upper)?,
                None => template.items.push(Item::Literal(literal(&mut scanner))),
            }
        }
        let has_sign = template.sign != Sign::Minus || template.has_sign_item();
        if template.is_scientific
            && (has_sign || template.is_unpadded || template.is_roman || template.shift.is_some())
        {
            return Err(syntax("\"EEEE\" is incompatible with other formats"));
        }
        let has_digits = template.has_point || template.first_zero.is_some();
        if template.is_roman && (has_sign || has_digits || template.shift.is_some()) {
            return Err(syntax("\"RN\" is incompatible with other formats"));
        }
        if template.has_point && template.shift.is_some() {
            return Err(syntax("cannot use \"V\" and decimal point together"));
        }
        Ok(template)
    }

    pub(super) fn has_sign_item(&self) -> bool {
        self.items.iter().any(|item| matches!(item, Item::Sign(..)))
    }

    fn add(&mut self, name: &str, is_upper: bool) -> Result<()> {
        let is_anchored = matches!(self.sign, Sign::Before | Sign::After | Sign::Brackets);
        let item = match name {
            "9" | "0" if self.sign == Sign::Brackets => {
                return Err(syntax("digits must be ahead of \"PR\""));
            }
            "9" | "0" if self.has_point => {
                self.scale += 1;
                if name == "0" {
                    self.scale_min = self.scale;
                }
                Item::Digit
            }
            "9" | "0" => {
                if name == "0" {
                    self.first_zero.get_or_insert(self.whole);
                }
                if self.sign == Sign::After {
                    self.sign = Sign::Before;
                }
                self.whole += 1;
                self.shift = self.shift.map(|digits| digits + 1);
                Item::Digit
            }
            "." | "D" if self.has_point => return Err(syntax("multiple decimal points")),
            "." | "D" => {
                self.has_point = true;
                Item::Point
            }
            "," | "G" => Item::Group,
            "TH" => Item::Ordinal { is_upper },
            "S" | "PR" | "MI" | "PL" | "SG"
                if is_anchored || matches!(name, "S" | "PR") && self.sign != Sign::Minus =>
            {
                return Err(syntax(
                    "\"S\" and \"PR\" cannot be used together with another sign",
                ));
            }
            "PL" => Item::Sign(" ", "+"),
            "MI" | "SG" => {
                self.sign = Sign::Elsewhere;
                Item::Sign("-", if name == "SG" { "+" } else { " " })
            }
            "L" => Item::Currency,
            "RN" if self.is_roman => return Err(syntax("cannot use \"RN\" twice")),
            "RN" => {
                self.is_roman = true;
                Item::Roman { is_upper }
            }
            "PR" | "S" => {
                self.sign = if name == "PR" {
                    Sign::Brackets
                } else if self.has_point || self.whole > 0 {
                    Sign::After
                } else {
                    Sign::Before
                };
                return Ok(());
            }
            // PostgreSQL reads `B`, `C` and `SP`, and gives them no effect.
            _ => return Ok(()),
        };
        self.items.push(item);
        Ok(())
    }

    /// Formats a float, of which only `significant` digits are shown after rounding.
    pub fn format_float(&self, value: f64, significant: usize) -> Result<String> {
        if self.is_roman {
            return Ok(self.roman(value.round_ties_even() as i64));
        } else if self.is_scientific {
            let text = format!("{value:.*e}", self.scale);
            let parts = text.split_once('e');
            return Ok(self.scientific(
                parts.map(|(digits, exponent)| (digits, exponent.parse().unwrap_or(0))),
            ));
        }
        let value = value * 10f64.powi(self.shift.unwrap_or(0).into());
        let whole_digits = format!("{:.0}", value.abs())
            .replace("inf", "Infinity")
            .len();
        let scale = self.scale.min(significant.saturating_sub(whole_digits));
        self.layout(
            &format!("{value:.scale$}").replace("inf", "Infinity"),
            scale,
        )
    }

    pub fn format(&self, value: &Numeric) -> Result<String> {
        if self.is_roman {
            return Ok(self.roman(value.round(0)?.to_i64().unwrap_or(0)));
        } else if self.is_scientific {
            let exponent = value.is_finite().then(|| value.exponent().unwrap_or(0));
            let kept = value.round(self.scale as i64 - exponent.unwrap_or(0))?;
            let digits = self.digits(&kept, -exponent.unwrap_or(0))?;
            return Ok(self.scientific(exponent.map(|exponent| (digits.as_str(), exponent))));
        }
        self.layout(
            &self.digits(value, self.shift.unwrap_or(0).into())?,
            self.scale,
        )
    }

    /// The rounded text of a number times a power of ten.
    fn digits(&self, value: &Numeric, exponent: i64) -> Result<String> {
        let power = || Numeric::parse(&format!("1e{}", exponent.abs()));
        let scale = self.scale as i64;
        let shifted = match exponent {
            0 => value.clone(),
            1.. => value.multiply(&power()?)?,
            _ => value.round(scale)?.divide(&power()?)?,
        };
        Ok(shifted.round(scale)?.to_string())
    }

    /// `number` has the mantissa and the exponent, unless it is NaN or infinite.
    fn scientific(&self, number: Option<(&str, i64)>) -> String {
        match number {
            Some((digits, exponent)) if digits.starts_with('-') => {
                format!("{digits}e{exponent:+03}")
            }
            Some((digits, exponent)) => format!(" {digits}e{exponent:+03}"),
            None => format!(" {}.{}", "#".repeat(self.whole), "#".repeat(self.scale + 4)),
        }
    }

    fn roman(&self, value: i64) -> String {
        let numeral = roman_numeral(value).unwrap_or_else(|| "#".repeat(ROMAN_WIDTH));
        let numeral = format!(
            "{numeral:>0$}",
            if self.is_unpadded { 0 } else { ROMAN_WIDTH }
        );
        let text = |item: &Item| match item {
            Item::Roman { is_upper: true } => numeral.clone(),
            Item::Roman { is_upper: false } => numeral.to_lowercase(),
            Item::Literal(text) => text.clone(),
            _ => String::new(),
        };
        self.items.iter().map(text).collect()
    }

    /// The text of each digit and of the point. Positions before the number have none.
    fn cells(&self, magnitude: &str, scale: usize) -> Vec<Option<char>> {
        let (whole, fraction) = magnitude.split_once('.').unwrap_or((magnitude, ""));
        let overflows = whole.len() > self.whole;
        let (whole, fraction) = if overflows {
            ("#".repeat(self.whole), "#".repeat(scale))
        } else {
            (whole.into(), fraction.into())
        };
        let kept = if self.is_unpadded {
            fraction
                .trim_end_matches('0')
                .len()
                .max(self.scale_min)
                .min(fraction.len())
        } else {
            fraction.len()
        };
        let hides_zero = whole == "0" && kept > 0 && self.first_zero.is_none();
        let whole = if hides_zero { "" } else { &whole };
        let padding = (0..self.whole - whole.len())
            .map(|at| self.first_zero.filter(|&first| first <= at).map(|_| '0'));
        let point = (self.has_point && (!fraction.is_empty() || overflows)).then_some('.');
        padding
            .chain(
                whole
                    .chars()
                    .chain(point)
                    .chain(fraction[..kept].chars())
                    .map(Some),
            )
            .collect()
    }

    fn layout(&self, number: &str, scale: usize) -> Result<String> {
        let is_negative = number.starts_with('-');
        let magnitude = number.trim_start_matches('-');
        let cells = self.cells(magnitude, scale);
        let space = if self.is_unpadded { "" } else { " " };
        let explicit = if is_negative { "-" } else { "+" };
        let (before, after) = match self.sign {
            Sign::Before => (explicit, ""),
            Sign::After => ("", explicit),
            Sign::Brackets if is_negative => ("<", ">"),
            Sign::Brackets => (space, space),
            Sign::Minus => (if is_negative { "-" } else { space }, ""),
            Sign::Elsewhere => ("", ""),
        };
        let first = cells.iter().position(Option::is_some).unwrap_or(0);
        let (mut out, mut at) = (String::new(), 0);
        for item in &self.items {
            match item {
                Item::Digit | Item::Point => {
                    if let Some(cell) = cells.get(at) {
                        if at == first {
                            out.push_str(before);
                        }
                        match cell {
                            Some(c) => out.push(*c),
                            None => out.push_str(space),
                        }
                        if at + 1 == cells.len() {
                            out.push_str(after);
                        }
                    }
                    at += 1;
                }
                Item::Group => out.push_str(if at > first { "," } else { space }),
                Item::Sign(negative, other) => {
                    out.push_str(match if is_negative { *negative } else { *other } {
                        " " => space,
                        sign => sign,
                    })
                }
                Item::Ordinal { .. }
                    if is_negative || self.has_point || cells.contains(&Some('#')) => {}
                Item::Ordinal { .. } if !magnitude.ends_with(|c: char| c.is_ascii_digit()) => {
                    return Err(Error::invalid_input("numeric", number));
                }
                Item::Ordinal { is_upper } => out.push_str(&ordinal(magnitude, *is_upper)),
                Item::Literal(text) => out.push_str(text),
                Item::Currency => out.push(if self.has_dollar { '$' } else { ' ' }),
                Item::Roman { .. } => {}
            }
        }
        Ok(out)
    }
}

/// The length of the longest numeral.
pub(super) const ROMAN_WIDTH: usize = 15;

#[rustfmt::skip]
pub(super) const NUMERALS: [(usize, &str); 13] = [
    (1000, "M"), (900, "CM"), (500, "D"), (400, "CD"), (100, "C"), (90, "XC"), (50, "L"), (40, "XL"),
    (10, "X"), (9, "IX"), (5, "V"), (4, "IV"), (1, "I"),
];

pub(super) fn roman_numeral(value: i64) -> Option<String> {
    let (mut rest, mut out) = (
        (1..4000).contains(&value).then_some(value as usize)?,
        String::new(),
    );
    for (worth, numeral) in NUMERALS {
        out.push_str(&numeral.repeat(rest / worth));
        rest %= worth;
    }
    Some(out)
}
