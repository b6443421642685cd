//! MySQL's binary form of a `decimal`: big-endian groups of nine digits, counted from the point.
//!
//! A negative number has all bits inverted. Then the first bit is inverted, so that the bytes sort as the numbers do.

use aurora_datum::Result;
use bytes::BufMut;

use super::input::Input;

const GROUP: usize = 9;
/// The bytes for each number of digits.
const BYTES: [usize; GROUP + 1] = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4];

/// The number of digits in each group.
fn groups(whole: usize, scale: usize) -> impl Iterator<Item = usize> {
    let full = std::iter::repeat_n(GROUP, whole / GROUP + scale / GROUP);
    let all = [whole % GROUP].into_iter().chain(full);
    all.chain([scale % GROUP]).filter(|digits| *digits > 0)
}

/// Appends a number like `-12.50`. Returns `None` if the column cannot hold it exactly.
pub(crate) fn put(out: &mut Vec<u8>, text: &str, precision: u8, scale: u8) -> Option<()> {
    let (width, scale) = (usize::from(precision.checked_sub(scale)?), scale.into());
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let (whole, fraction) = (
        whole.trim_start_matches('0'),
        fraction.trim_end_matches('0'),
    );
    let digits = format!("{whole:0>width$}{fraction:0<scale$}");
    if whole.len() > width || fraction.len() > scale || !digits.bytes().all(|b| b.is_ascii_digit())
    {
        return None;
    }
    let is_negative = text.starts_with('-') && !(whole.is_empty() && fraction.is_empty());
    let (start, mut rest) = (out.len(), digits.as_str());
    for count in groups(width, scale) {
        let group: u64 = rest[..count].parse().ok()?;
        let mask = if is_negative {
            (1 << (8 * BYTES[count])) - 1
        } else {
            0
        };
        out.put_uint(group ^ mask, BYTES[count]);
        rest = &rest[count..];
    }
    *out.get_mut(start)? ^= 0x80;
    Some(())
}

/// The reverse of [`put`].
pub(super) fn take(input: &mut Input<'_>, precision: u8, scale: u8) -> Result<String> {
    let width = precision
        .checked_sub(scale)
        .ok_or_else(|| input.malformed())?;
    let is_negative = input.0.first().is_some_and(|byte| byte & 0x80 == 0);
    let mut digits = String::new();
    for count in groups(width.into(), scale.into()) {
        let bits = 8 * BYTES[count];
        let mask = if is_negative { (1 << bits) - 1 } else { 0 };
        let sign = u64::from(digits.is_empty()) << (bits - 1);
        let group = input.big_endian(BYTES[count] as u64)? ^ mask ^ sign;
        if group >= 10_u64.pow(count as u32) {
            return Err(input.malformed());
        }
        digits += &format!("{group:0count$}");
    }
    let (whole, fraction) = digits.split_at(width.into());
    let (sign, point) = (
        if is_negative { "-" } else { "" },
        if scale > 0 { "." } else { "" },
    );
    Ok(format!(
        "{sign}{:0>1}{point}{fraction}",
        whole.trim_start_matches('0')
    ))
}
