//! The fields of date and time templates.

use super::literal;
use crate::error::{Result, SqlState};
use crate::interrupt::spend;
use crate::scanner::Scanner;

/// Each name is accepted in upper or lower case. A name comes before those that it starts with.
const NAMES: &str = "A.D. A.M. AD AM B.C. BC CC DAY Day DDD DD DY Dy D FF1 FF2 FF3 FF4 FF5 FF6 FX \
    HH24 HH12 HH IDDD ID IW IYYY IYY IY I J MI MM MONTH Month MON Mon MS OF P.M. PM Q RM SSSSS \
    SSSS SS TZH TZM TZ US WW W Y,YYY YYYY YYY YY Y";

#[rustfmt::skip]
pub(super) const ROMAN_MONTHS: [&str; 12] =
    ["I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"];

pub(super) struct Field {
    /// The name from `NAMES`.
    pub name: &'static str,
    pub is_lower: bool,
    /// `FM` or `TM` came before it.
    pub is_unpadded: bool,
    /// `TH` or `th` came after it, and whether in upper case.
    pub ordinal: Option<bool>,
}

pub(super) enum Item {
    Field(Field),
    /// One character of white space or punctuation.
    Separator(char),
    Literal(String),
}

fn is_lower_case_of(text: &str, name: &str) -> bool {
    text.len() >= name.len()
        && text
            .bytes()
            .zip(name.bytes())
            .all(|(a, b)| a == b.to_ascii_lowercase())
}

pub(super) fn is_separator(c: char) -> bool {
    c.is_ascii_whitespace() || c.is_ascii_punctuation()
}

pub(super) fn parse(template: &str) -> Result<Vec<Item>> {
    if template.len() > 1 << 20 {
        return Err(SqlState::PROGRAM_LIMIT_EXCEEDED.error("the template is longer than 1 MB"));
    }
    let (mut scanner, mut items) = (Scanner::new(template), Vec::new());
    while !scanner.is_done() {
        spend(256)?;
        let prefix = ["FM", "fm", "TM", "tm"]
            .into_iter()
            .find(|prefix| scanner.eat(prefix));
        let rest = scanner.rest;
        let mut names = if scanner.sees(|c| c.is_ascii_alphabetic()) {
            NAMES
        } else {
            ""
        }
        .split_ascii_whitespace();
        if let Some(name) =
            names.find(|name| rest.starts_with(name) || is_lower_case_of(rest, name))
        {
            let is_lower = scanner.advance(name.len()) != name;
            let ordinal = ["TH", "th"]
                .into_iter()
                .find(|suffix| scanner.eat(suffix))
                .map(|suffix| suffix == "TH");
            let is_word = matches!(name, "DAY" | "Day" | "MONTH" | "Month");
            let is_unpadded =
                prefix.is_some_and(|prefix| is_word || prefix.eq_ignore_ascii_case("fm"));
            items.push(Item::Field(Field {
                name,
                is_lower,
                is_unpadded,
                ordinal,
            }));
        } else if scanner.sees(is_separator) && !rest.starts_with('"') && !rest.starts_with("\\\"")
        {
            items.extend(scanner.take().map(Item::Separator));
        } else {
            items.push(Item::Literal(literal(&mut scanner)));
        }
    }
    Ok(items)
}
