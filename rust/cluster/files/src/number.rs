//! Reads numbers, with decimal commas and digit groups.

use aurora_scan::decimal::{DecimalError, parse_decimal};

use crate::style::{Mark, Miss};

/// Reads a number through `parse`, which takes the plain form: a decimal point and no groups.
#[inline]
pub(crate) fn read<T>(
    text: &str,
    mark: Mark,
    parse: impl Fn(&str) -> Result<T, Miss>,
) -> Result<T, Miss> {
    let may_be_plain = match mark {
        Mark::Plain => return parse(text),
        Mark::Point => true,
        Mark::Comma => !text.contains('.'),
        Mark::Unsettled => !may_be_thousands(text),
    };
    if may_be_plain {
        match parse(text) {
            Err(Miss::Invalid) => {}
            parsed => return parsed,
        }
    }
    if mark != Mark::Unsettled {
        return parse(&plain(text, mark).ok_or(Miss::Invalid)?);
    }
    match (plain(text, Mark::Point), plain(text, Mark::Comma)) {
        (None, None) => Err(Miss::Invalid),
        (Some(one), Some(other)) if one == other => parse(&one),
        _ => Err(Miss::Unsettled),
    }
}

/// Whether the text is like `1.234`, which is 1234 where the decimal mark is a comma.
#[inline]
fn may_be_thousands(text: &str) -> bool {
    let digits = match text.as_bytes() {
        [b'-' | b'+', digits @ ..] | digits => digits,
    };
    matches!(digits, [b'1'..=b'9', .., b'.', _, _, _]) && digits.len() <= 7
}

/// The plain form of a number that is written with this mark, if it is one.
pub(crate) fn plain(text: &str, mark: Mark) -> Option<String> {
    let (mark, other) = match mark {
        Mark::Comma => (',', '.'),
        _ => ('.', ','),
    };
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (whole, rest) =
        unsigned.split_at(unsigned.find([mark, 'e', 'E']).unwrap_or(unsigned.len()));
    let mut plain = text[..text.len() - unsigned.len()].to_owned();
    match whole.chars().find(|it| !it.is_ascii_digit()) {
        None => plain.push_str(whole),
        Some(gap) => {
            let is_gap = gap == other || [' ', '\u{a0}', '\u{202f}', '\'', '’'].contains(&gap);
            let groups: Vec<&str> = whole.split(gap).collect();
            if !is_gap || !are_groups(&groups, gap) {
                return None;
            }
            plain.extend(groups);
        }
    }
    if rest.contains(other) {
        return None;
    }
    plain.push_str(&rest.replacen(mark, ".", 1));
    plain.parse::<f64>().is_ok().then_some(plain)
}

/// Whether these are groups of thousands, or the Indian groups of `12,34,567`.
fn are_groups(groups: &[&str], gap: char) -> bool {
    let [first, middle @ .., last] = groups else {
        return false;
    };
    let all_have = |length| middle.iter().all(|group| group.len() == length);
    (groups.iter()).all(|group| group.bytes().all(|byte| byte.is_ascii_digit()))
        && (1..=3).contains(&first.len())
        && !first.starts_with('0')
        && last.len() == 3
        && (all_have(3) || (gap == ',' && first.len() < 3 && all_have(2)))
}

/// An integer of so many bits. An exponent is refused: a spreadsheet writes one after it has
/// dropped the last digits of a long number.
#[inline]
pub(crate) fn integer(text: &str, bits: u32) -> Result<i64, Miss> {
    let wide = match text.parse::<i64>() {
        Ok(value) => value.into(),
        Err(_) => match text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
            Some(hex) => u64::from_str_radix(hex, 16)
                .map_err(|_| Miss::Invalid)?
                .into(),
            None if text.contains(['e', 'E']) => return Err(Miss::Invalid),
            None => decimal(text, 38, 0)?,
        },
    };
    match wide >> (bits - 1) {
        0 | -1 => Ok(wide as i64),
        _ => Err(Miss::Range),
    }
}

/// A float for a column of 32 bits if `is_narrow`, or else of 64.
#[inline]
pub(crate) fn float(text: &str, is_narrow: bool) -> Result<f64, Miss> {
    match text.parse::<f64>() {
        Ok(value) if value.is_infinite() && text.contains(|it: char| it.is_ascii_digit()) => {
            Err(Miss::Range)
        }
        Ok(value) if is_narrow && rounds_integer(text, value as f32, f32::DIGITS) => {
            Err(Miss::Rounded)
        }
        Ok(value) if !is_narrow && rounds_integer(text, value, f64::DIGITS) => Err(Miss::Rounded),
        parsed => parsed.map_err(|_| Miss::Invalid),
    }
}

/// Whether the text is an integer that is neither the float's exact value nor the way it is printed.
#[inline]
fn rounds_integer(text: &str, value: impl std::fmt::Display, safe_digits: u32) -> bool {
    let digits = text.trim_start_matches(['-', '+', '0']);
    digits.len() > safe_digits as usize
        && digits.bytes().all(|byte| byte.is_ascii_digit())
        && [format!("{value:.0}"), value.to_string()]
            .iter()
            .all(|printed| printed.trim_start_matches('-') != digits)
}

/// The unscaled value of a decimal.
#[inline]
pub(crate) fn decimal(text: &str, precision: u8, scale: u8) -> Result<i128, Miss> {
    if let Some(unscaled) = short_decimal(text.as_bytes(), precision, scale) {
        return Ok(unscaled.into());
    }
    parse_decimal(text, precision, scale).map_err(|error| match error {
        // The parser stops at its first objection, which may come before a character that is no digit.
        _ if text.parse::<f64>().is_err() => Miss::Invalid,
        DecimalError::NotFinite => Miss::Invalid,
        DecimalError::Scale => Miss::Scale,
        DecimalError::Precision => Miss::Range,
    })
}

/// The common case in 64-bit arithmetic: a sign, digits and a point, which fit the column.
#[inline]
fn short_decimal(text: &[u8], precision: u8, scale: u8) -> Option<i64> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    let (mut unscaled, mut places) = (0i64, None);
    for (index, byte) in digits.iter().enumerate() {
        match byte {
            b'0'..=b'9' => {
                unscaled = unscaled
                    .checked_mul(10)?
                    .checked_add((byte - b'0').into())?
            }
            b'.' if places.is_none() && index > 0 => places = Some(digits.len() - index - 1),
            _ => return None,
        }
    }
    let zeros = usize::from(scale).checked_sub(places.unwrap_or(0))?;
    let unscaled = unscaled.checked_mul(10i64.checked_pow(zeros as u32)?)?;
    let fits = unscaled
        .checked_ilog10()
        .is_none_or(|log| log < precision.into());
    (fits && !digits.is_empty()).then_some(if digits.len() < text.len() {
        -unscaled
    } else {
        unscaled
    })
}
