//! `to_char` for numbers.

use super::{literal, ordinal};
use crate::error::{Error, Result, SqlState};
use crate::numeric::Numeric;
use crate::scanner::Scanner;

enum Item {
    /// `9` or `0`.
    Digit,
    Point,
    Group,
    /// `MI`, `PL` or `SG`, with its text for a negative number and for any other.
    Sign(&'static str, &'static str),
    Ordinal {
        is_upper: bool,
    },
    Literal(String),
}

/// How the sign next to the digits is shown.
#[derive(Clone, Copy, PartialEq, Default)]
enum Sign {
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
    items: Vec<Item>,
    /// The numbers of digits before and after the point.
    whole: usize,
    scale: usize,
    has_point: bool,
    /// Leading zeros are shown from this digit on.
    first_zero: Option<usize>,
    /// `FM` keeps this many digits after the point.
    scale_min: usize,
    is_unpadded: bool,
    sign: Sign,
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
            "9", "0", ".", "D", ",", "G", "FM", "MI", "PL", "PR", "SG", "S", "TH", "EEEE", "RN",
            "V", "L", "B", "C",
        ];
        while !scanner.is_done() {
            let is_upper = scanner.sees(char::is_uppercase);
            match names
                .iter()
                .find(|name| scanner.eat(name) || scanner.eat(&name.to_ascii_lowercase()))
            {
                Some(name) => template.add(name, is_upper)?,
                None => template.items.push(Item::Literal(literal(&mut scanner))),
            }
        }
        Ok(template)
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
            "FM" => {
                self.is_unpadded = true;
                return Ok(());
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
            _ => return Err(Error::unsupported(format!("the template field \"{name}\""))),
        };
        self.items.push(item);
        Ok(())
    }

    /// Formats a float, of which only `significant` digits are shown after rounding.
    pub fn format_float(&self, value: f64, significant: usize) -> Result<String> {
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
        self.layout(&value.round(self.scale as i64)?.to_string(), self.scale)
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
            }
        }
        Ok(out)
    }
}
