//! `to_number`. Each digit of the template consumes one character of the text, whether or not that is a digit.

use super::number::{Item, NUMERALS, ROMAN_WIDTH, Sign, Template, roman_numeral};
use crate::error::{Error, Result, SqlState};
use crate::numeric::Numeric;
use crate::scanner::Scanner;

struct Reader<'a> {
    template: &'a Template,
    scanner: Scanner<'a>,
    /// Whether `MI`, `PL` or `SG` is in the template.
    has_sign_item: bool,
    sign: Option<char>,
    whole: String,
    /// Present once the point has been read.
    fraction: Option<String>,
}

pub(crate) fn read(text: &str, template: &Template) -> Result<Numeric> {
    if template.is_scientific {
        return Err(Error::unsupported("reading \"EEEE\""));
    }
    let mut reader = Reader {
        template,
        scanner: Scanner::new(text),
        has_sign_item: template.has_sign_item(),
        sign: None,
        whole: String::new(),
        fraction: None,
    };
    for item in &template.items {
        match item {
            Item::Roman { .. } if !reader.scanner.is_done() => return reader.roman(),
            _ => reader.item(item),
        }
    }
    let fraction = reader
        .fraction
        .map(|digits| format!(".{digits}"))
        .unwrap_or_default();
    let number = Numeric::parse(&format!(
        "{}{}{fraction}",
        reader.sign.unwrap_or(' '),
        reader.whole
    ))?;
    if reader.whole.trim_start_matches('0').len() > template.whole {
        return Err(SqlState::NUMERIC_VALUE_OUT_OF_RANGE.error("numeric field overflow"));
    }
    match template.shift {
        Some(digits) => {
            // PostgreSQL's factor has 16 significant digits.
            let (shifted, scale) = (Numeric::new(1, digits), 16 + i64::from(digits));
            number.multiply(&shifted.round(scale)?)
        }
        None => Ok(number),
    }
}

impl Reader<'_> {
    fn item(&mut self, item: &Item) {
        match item {
            Item::Digit | Item::Point => self.digit(matches!(item, Item::Digit)),
            Item::Group => _ = !self.template.is_unpadded && self.scanner.eat(","),
            Item::Sign(negative, other) => {
                match [negative, other]
                    .into_iter()
                    .find(|sign| **sign != " " && self.scanner.eat(sign))
                {
                    Some(sign) => self.sign = sign.chars().next(),
                    None => self.skip_decoration(1),
                }
            }
            Item::Currency => self.skip_decoration(1),
            Item::Ordinal { .. } if !self.template.has_point => self.skip_decoration(2),
            Item::Ordinal { .. } | Item::Roman { .. } => {}
            Item::Literal(text) => text.chars().for_each(|_| _ = self.scanner.take()),
        }
    }

    /// Reads a numeral in the one form that `to_char` writes.
    fn roman(&mut self) -> Result<Numeric> {
        self.scanner.skip_space();
        let letters = self.scanner.take_while(|c| "MDCLXVImdclxvi".contains(c));
        let numeral = letters[..letters.len().min(ROMAN_WIDTH)].to_ascii_uppercase();
        let (mut rest, mut value) = (numeral.as_str(), 0);
        for (worth, symbol) in NUMERALS {
            while let Some(after) = rest.strip_prefix(symbol) {
                (rest, value) = (after, value + worth as i64);
            }
        }
        match roman_numeral(value) == Some(numeral) {
            true => Ok(Numeric::new(value.into(), 0)),
            false => Err(SqlState::INVALID_TEXT_REPRESENTATION.error("invalid Roman numeral")),
        }
    }

    /// Skips characters that cannot be a part of a number.
    fn skip_decoration(&mut self, count: usize) {
        for _ in 0..count {
            if self
                .scanner
                .sees(|c| !matches!(c, '0'..='9' | '.' | ',' | '+' | '-'))
            {
                self.scanner.take();
            }
        }
    }

    fn has_digits(&self) -> bool {
        !self.whole.is_empty()
            || self
                .fraction
                .as_ref()
                .is_some_and(|digits| !digits.is_empty())
    }

    fn take_sign(&mut self) {
        if self.scanner.sees(|c| matches!(c, '+' | '-')) {
            self.sign = self.scanner.take();
        }
    }

    fn digit(&mut self, may_have_sign: bool) {
        let template = self.template;
        self.scanner.eat(" ");
        if may_have_sign && self.sign.is_none() && !self.has_digits() {
            match template.sign == Sign::Brackets && self.scanner.eat("<") {
                true => self.sign = Some('-'),
                false => self.take_sign(),
            }
        }
        let lacks_sign = self.sign.is_none();
        let may_end = lacks_sign && self.has_sign_item && self.has_digits();
        match (self.scanner.take(), &mut self.fraction) {
            (Some(digit @ '0'..='9'), None) => self.whole.push(digit),
            (Some(digit @ '0'..='9'), Some(fraction)) if fraction.len() < template.scale => {
                fraction.push(digit)
            }
            (Some('.'), None) if template.has_point => self.fraction = Some(String::new()),
            (sign @ Some('+' | '-'), _) if may_end => self.sign = sign,
            _ => return,
        }
        if lacks_sign && self.has_digits() && matches!(template.sign, Sign::Before | Sign::After) {
            self.take_sign();
        }
    }
}
