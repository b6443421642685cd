//! The numbers that MySQL's JSON holds as floats. Here they are decimals that have at least one digit after the point.

use std::borrow::Cow;

use crate::time::Context;
use crate::value::Datum;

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

/// Gives a point to the numbers that have an exponent, or are beyond 64 bits.
pub(super) fn marked(text: &str) -> Cow<'_, str> {
    with_numbers(text, |number| {
        let is_integer = || number.parse::<i64>().is_ok() || number.parse::<u64>().is_ok();
        if !number.contains(['e', 'E']) && (number.contains('.') || is_integer()) {
            return None;
        }
        let value = number.parse().ok().filter(|of: &f64| of.is_finite());
        value.map(with_point)
    })
}

/// A document's text as MySQL shows it, with an exponent in very large and very small floats.
pub fn shown_json(text: &str) -> Cow<'_, str> {
    const PLAIN_BYTES_MAX: usize = 16;
    with_numbers(text, |number| {
        let value: f64 = (number.len() > PLAIN_BYTES_MAX).then(|| number.parse().ok())??;
        let shown = Datum::Float8(value).to_mysql_text(0, &Context::default())?;
        (shown.contains('e') && with_point(value) == number).then_some(shown)
    })
}
