//! The numbers that MySQL's JSON holds as floats. Here they are decimals that have at least one digit after the point.

use std::borrow::Cow;

use crate::error::Result;
use crate::interrupt::unwatched;
use crate::json::jsonb::{Jsonb, Node};
use crate::json::subtype::JsonSubtype;
use crate::time::Context;
use crate::value::Datum;

/// It is too small for a float, and so becomes `-0.0`.
const NEGATIVE_ZERO: &str = "-1.0e-400";

/// A valid JSON text with some of its numbers rewritten.
fn with_numbers<'t>(text: &'t str, rewrite: impl Fn(&str) -> Option<String>) -> Cow<'t, str> {
    let (bytes, mut out) = (text.as_bytes(), String::new());
    let (mut at, mut copied, mut is_in_string) = (0, 0, false);
    while let Some(byte) = bytes.get(at) {
        let start = at;
        at += 1;
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => at += 1,
            b'-' | b'0'..=b'9' if !is_in_string => {
                let is_part = |byte: &&u8| byte.is_ascii_digit() || b"+-.eE".contains(byte);
                at += bytes[at..].iter().take_while(is_part).count();
                if let Some(number) = rewrite(&text[start..at]) {
                    out.extend([&text[copied..start], number.as_str()]);
                    copied = at;
                }
            }
            _ => {}
        }
    }
    match copied {
        0 => Cow::Borrowed(text),
        _ => Cow::Owned(out + &text[copied..]),
    }
}

fn with_point(value: f64) -> String {
    match value.fract() == 0.0 {
        true => format!("{value}.0"),
        false => value.to_string(),
    }
}

/// Gives a point to the numbers that have an exponent, or are beyond 64 bits. A negative zero, which no decimal can hold,
/// becomes [`NEGATIVE_ZERO`].
pub(super) fn marked(text: &str) -> Cow<'_, str> {
    with_numbers(text, |number| {
        if number.starts_with("-0") && number != "-0" && number.parse() == Ok(0.0_f64) {
            return Some(NEGATIVE_ZERO.to_owned());
        }
        let is_integer = || number.parse::<i64>().is_ok() || number.parse::<u64>().is_ok();
        if !number.contains(['e', 'E']) && (number.contains('.') || is_integer()) {
            return None;
        }
        let value = number.parse().ok().filter(|of: &f64| of.is_finite());
        value.map(with_point)
    })
}

/// The text of a float, if MySQL shows it with an exponent.
pub(super) fn scientific(value: f64) -> Option<String> {
    let is_plain = value == 0.0 || (1e-15..1e15).contains(&value.abs());
    (!is_plain)
        .then(|| Datum::Float8(value).to_mysql_text(0, &Context::default()))?
        .filter(|shown| shown.contains('e'))
}

/// Writes a float whose subtype decides its text. Returns false for any other value.
fn write_float(json: &Jsonb, out: &mut String) -> bool {
    let text = match (json.subtype(), json.node()) {
        (Some(JsonSubtype::NegativeZero), _) => Some("-0.0".to_owned()),
        (Some(JsonSubtype::Scientific), Node::Number(number)) => scientific(number.to_f64()),
        _ => None,
    };
    text.inspect(|text| out.push_str(text)).is_some()
}

impl Jsonb {
    /// Its text in MySQL's expressions.
    pub(crate) fn mysql_text(&self) -> Result<String> {
        self.text_with(&write_float)
    }

    /// Its text for a client of MySQL. The floats of earlier releases and of other interfaces get their exponents too. An
    /// expression must leave those as they are, because an index may hold its results.
    pub fn shown_by_mysql(&self) -> String {
        let write = |json: &Jsonb, out: &mut String| match (json.subtype(), json.node()) {
            (None, Node::Number(number)) if number.scale() > 0 => {
                let value = number.to_f64();
                let text = scientific(value).filter(|_| with_point(value) == number.to_string());
                text.inspect(|text| out.push_str(text)).is_some()
            }
            _ => write_float(json, out),
        };
        unwatched(|| self.text_with(&write))
    }
}
