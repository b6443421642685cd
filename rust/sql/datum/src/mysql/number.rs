//! Any value as a number.

use super::truncated;
use crate::error::{Result, check_small_input};
use crate::json::jsonb::Node;
use crate::json::subtype::JsonSubtype;
use crate::numeric::Numeric;
use crate::scanner::is_space;
use crate::time::Context;
use crate::value::Datum;

/// The number at the start of a text, which may be empty, and whether only white space follows it.
pub(crate) fn prefix(text: &str, is_integer: bool) -> (&str, bool) {
    let text = text.trim_matches(is_space);
    let bytes = text.as_bytes();
    let sign = |at: usize| at + usize::from(matches!(bytes.get(at), Some(b'+' | b'-')));
    let digits = |at: usize| {
        at + bytes[at..]
            .iter()
            .take_while(|byte| byte.is_ascii_digit())
            .count()
    };
    let mut end = digits(sign(0));
    if !is_integer && bytes.get(end) == Some(&b'.') {
        end = digits(end + 1);
    }
    if !bytes[..end].iter().any(u8::is_ascii_digit) {
        return ("", text.is_empty());
    }
    if !is_integer
        && matches!(bytes.get(end), Some(b'e' | b'E'))
        && digits(sign(end + 1)) > sign(end + 1)
    {
        end = digits(sign(end + 1));
    }
    (&text[..end], end == text.len())
}

/// The value of what [`prefix`] has found.
pub(crate) fn float_of(number: &str) -> f64 {
    number.parse().unwrap_or(0.0_f64).clamp(f64::MIN, f64::MAX)
}

/// The same as a decimal. Beyond the range of MySQL's decimals, it has only the digits of a float.
pub(crate) fn decimal_of(number: &str) -> Result<Numeric> {
    const BYTES_MAX: usize = 200;
    let float = float_of(number);
    let is_plain = !number.contains(['e', 'E']) || (1e-81..1e81).contains(&float.abs());
    match is_plain && (1..=BYTES_MAX).contains(&number.len()) {
        true => Numeric::parse(number),
        false => shortest(float),
    }
}

/// The decimal with the fewest digits that stands for a float.
pub(crate) fn shortest(float: f64) -> Result<Numeric> {
    Numeric::parse(&format!("{float:e}"))
}

/// The text of a string, or of a JSON value that is no number.
pub(crate) fn string_of(c: &Context, value: &Datum) -> Option<String> {
    match value {
        Datum::Jsonb(json) => match json.node() {
            Node::Number(_) | Node::Bool(_) => None,
            Node::String(text) => Some(text.to_string()),
            _ => Some(json.to_string()),
        },
        Datum::Text(_) | Datum::Bytes(_) => value.to_mysql_text(0, c),
        _ => None,
    }
}

/// The same for reading a number. A date or a time in JSON has none, so it keeps its quotes.
fn number_string(c: &Context, value: &Datum) -> Option<String> {
    match value {
        Datum::Jsonb(json) if json.subtype().is_some() => {
            string_of(c, value).map(|_| json.to_string())
        }
        _ => string_of(c, value),
    }
}

/// Refuses a value that is too long to be read as a number, a date or a time.
#[inline]
pub(crate) fn check_length(value: &Datum, kind: &str) -> Result<()> {
    let bytes = match value {
        Datum::Text(text) | Datum::Char(text) => text.len(),
        Datum::Bytes(bytes) => bytes.len(),
        Datum::Jsonb(json) => json.heap_bytes(),
        _ => 0,
    };
    check_small_input(kind, bytes)
}

fn checked_prefix<'t>(c: &Context, text: &'t str, kind: &str) -> Result<&'t str> {
    let (number, is_whole) = prefix(text, kind == "INTEGER");
    if !is_whole {
        c.warn(truncated(kind, text))?;
    }
    Ok(number)
}

/// The text of a date or a time without its separators.
pub(crate) fn digits_of(text: &str) -> String {
    let is_kept = |(at, char): &(usize, char)| {
        char.is_ascii_digit() || *char == '.' || (*at, *char) == (0, '-')
    };
    text.char_indices()
        .filter(is_kept)
        .map(|(_, char)| char)
        .collect()
}

/// A date or a time counts as its digits. `kind` names the wanted type in a warning.
pub(crate) fn to_decimal(c: &Context, value: &Datum, kind: &str) -> Result<Numeric> {
    check_length(value, kind)?;
    if let Some(text) = number_string(c, value) {
        return decimal_of(checked_prefix(c, &text, kind)?);
    }
    Ok(match value {
        Datum::Int(value) => Numeric::integer(*value),
        Datum::Bool(value) => Numeric::integer((*value).into()),
        Datum::Numeric(value) => value.clone(),
        Datum::Float4(_) | Datum::Float8(_) => shortest(value.float())?,
        Datum::Jsonb(json) => match json.node() {
            Node::Number(number) => number.clone(),
            node => Numeric::integer(matches!(node, Node::Bool(true)).into()),
        },
        _ => {
            let text = value.to_mysql_text(6, c).unwrap_or_default();
            decimal_of(prefix(&digits_of(&text), false).0)?.trimmed()
        }
    })
}

pub(crate) fn to_float(c: &Context, value: &Datum) -> Result<f64> {
    check_length(value, "DOUBLE")?;
    Ok(match (value, number_string(c, value)) {
        (_, Some(text)) => float_of(checked_prefix(c, &text, "DOUBLE")?),
        (Datum::Int(value), _) => *value as f64,
        (Datum::Float4(_) | Datum::Float8(_), _) => value.float(),
        _ => to_decimal(c, value, "DOUBLE")?.to_f64(),
    })
}

/// A float rounds to the even neighbour, a decimal away from zero, and a text loses its fraction.
pub(crate) fn to_integer(c: &Context, value: &Datum) -> Result<i128> {
    Ok(match value {
        Datum::Int(value) => (*value).into(),
        Datum::Float4(_) | Datum::Float8(_) => value.float().round_ties_even() as i128,
        Datum::Jsonb(json)
            if matches!(json.node(), Node::Number(number) if number.scale() > 0)
                && json.subtype() != Some(JsonSubtype::Decimal) =>
        {
            to_float(c, value)?.round_ties_even() as i128
        }
        _ => rounded(&to_decimal(c, value, "INTEGER")?)?,
    })
}

/// The nearest integer that 128 bits hold.
pub(crate) fn rounded(number: &Numeric) -> Result<i128> {
    let limit = if number.is_negative() {
        i128::MIN
    } else {
        i128::MAX
    };
    Ok(number.round(0)?.unscaled_at(0).unwrap_or(limit))
}

pub(crate) fn saturated(value: i128) -> i64 {
    value.clamp(i64::MIN.into(), i64::MAX.into()) as i64
}

/// The 64 bits of a value. A negative one is in two's complement.
pub(crate) fn to_bits(c: &Context, value: &Datum) -> Result<u64> {
    Ok(to_integer(c, value)?.clamp(i64::MIN.into(), u64::MAX.into()) as u64)
}

/// A `BIGINT UNSIGNED`.
pub(crate) fn unsigned(value: u64) -> Datum {
    Datum::Numeric(Numeric::new(value.into(), 0))
}

/// A finite number of microseconds for a number of seconds.
pub(crate) fn micros_of(seconds: &Numeric) -> Result<i64> {
    Ok(saturated(rounded(
        &seconds.multiply(&Numeric::integer(1_000_000))?,
    )?))
}
