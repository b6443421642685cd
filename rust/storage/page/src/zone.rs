//! Zone maps: the minimum and maximum of a column in a leaf, as order-preserving eight-byte prefixes.
//!
//! Prefixes never reverse the order of two values, but different values may share one, as "database1" and "database2"
//! do. So a zone can prove that a page has no match, but never that it has one.

use crate::bytes_at::array_at;
use crate::cell::{Cell, code, fixed_value};
use crate::key::float64_to_ordered;
use crate::value::ValueRef;

/// The (min, max) bounds of a column without values. They are inverted, so that the first value added sets both.
pub(crate) const ZONE_EMPTY: (u64, u64) = (u64::MAX, 0);

const SIGN: u64 = 1 << 63;

/// A value's prefix, for comparison with [`crate::LeafRef::zone`]: `a <= b` implies `zone_prefix(a) <= zone_prefix(b)`.
/// `None` for null, which zones ignore, and for an overflow value, whose bytes are unknown.
///
/// Integers, dates and times map to 64-bit integers, and decimals are clamped to that range. Floats use their key
/// order. Text, bytes, json and uuid use their first eight bytes.
#[inline(always)]
pub fn zone_prefix(value: ValueRef<'_>) -> Option<u64> {
    let signed = |value: i64| Some(value as u64 ^ SIGN);
    match value {
        ValueRef::Null | ValueRef::Overflow(_) => None,
        ValueRef::Bool(value) => Some(u64::from(value)),
        ValueRef::Int(value) | ValueRef::Time(value) | ValueRef::Timestamp(value) => signed(value),
        ValueRef::Date(value) => signed(i64::from(value)),
        ValueRef::Decimal(value) => {
            signed(value.clamp(i128::from(i64::MIN), i128::from(i64::MAX)) as i64)
        }
        ValueRef::Float32(value) => Some(float64_to_ordered(f64::from(value))),
        ValueRef::Float64(value) => Some(float64_to_ordered(value)),
        ValueRef::Text(text) | ValueRef::Json(text) => Some(bytes_prefix(text.as_bytes())),
        ValueRef::Bytes(bytes) => Some(bytes_prefix(bytes)),
        ValueRef::Uuid(bytes) => Some(u64::from_be_bytes(array_at(&bytes, 0))),
    }
}

/// Returns the (min, max) bounds of one stored value: `None` for null, and the full range for an overflow value.
#[inline(always)]
pub(crate) fn cell_zone(code: u8, cell: Cell<'_>) -> Option<(u64, u64)> {
    let prefix = match cell {
        Cell::Null => return None,
        Cell::Overflow(_) => return Some((0, u64::MAX)),
        Cell::Var(bytes) => bytes_prefix(bytes),
        Cell::Fixed(bytes) if code == code::UUID => u64::from_be_bytes(array_at(bytes, 0)),
        Cell::Fixed(bytes) => zone_prefix(fixed_value(code, bytes, 0))?,
    };
    Some((prefix, prefix))
}

/// The first eight bytes as a zero-padded big-endian number. Overlapping loads avoid a call to `memcpy`.
#[inline(always)]
pub(crate) fn bytes_prefix(bytes: &[u8]) -> u64 {
    let len = bytes.len();
    let four = |at: usize| u64::from(u32::from_be_bytes(array_at(bytes, at))) << (32 - 8 * at);
    let one = |at: usize| u64::from(bytes[at]) << (56 - 8 * at);
    match len {
        0 => 0,
        1..4 => one(0) | one(len / 2) | one(len - 1),
        4..8 => four(0) | four(len - 4),
        _ => u64::from_be_bytes(array_at(bytes, 0)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ascending(values: &[ValueRef<'_>]) {
        for pair in values.windows(2) {
            assert!(zone_prefix(pair[0]) <= zone_prefix(pair[1]), "{pair:?}");
        }
    }

    #[test]
    fn a_prefix_is_the_first_bytes_and_zeros() {
        let bytes = [0xF1, 2, 0xE3, 4, 0xD5, 6, 0xC7, 8, 9];
        for len in 0..=bytes.len() {
            let padded = std::array::from_fn(|at| if at < len { bytes[at] } else { 0 });
            assert_eq!(bytes_prefix(&bytes[..len]), u64::from_be_bytes(padded));
        }
    }

    #[test]
    fn prefixes_keep_the_order() {
        ascending(&[
            ValueRef::Int(i64::MIN),
            ValueRef::Int(-1),
            ValueRef::Int(0),
            ValueRef::Int(i64::MAX),
        ]);
        ascending(&[
            ValueRef::Decimal(i128::MIN),
            ValueRef::Decimal(-1),
            ValueRef::Decimal(7),
            ValueRef::Decimal(i128::MAX),
        ]);
        ascending(&[
            ValueRef::Float32(f32::NEG_INFINITY),
            ValueRef::Float32(-0.5),
            ValueRef::Float32(0.0),
            ValueRef::Float32(3.0),
            ValueRef::Float32(f32::NAN),
        ]);
        ascending(&[
            ValueRef::Text(""),
            ValueRef::Text("a"),
            ValueRef::Text("ab"),
            ValueRef::Text("abcdefghij"),
        ]);
        ascending(&[
            ValueRef::Date(i32::MIN),
            ValueRef::Date(0),
            ValueRef::Date(i32::MAX),
        ]);
        ascending(&[ValueRef::Bool(false), ValueRef::Bool(true)]);
        assert_eq!(zone_prefix(ValueRef::Null), None);
    }
}
