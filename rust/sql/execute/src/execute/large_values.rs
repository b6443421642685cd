//! Asks the memory budget before large values are copied or converted.

use aurora_datum::{Datum, Result, Type};
use aurora_memory::LARGE_BYTES;

/// A result is built in a buffer, which may be half empty, and is then copied into a value or a message.
const COPIES: usize = 3;

/// Whether the values together may be large. It looks into no array or row.
#[inline]
fn may_be_large(values: &[Datum]) -> bool {
    let size = |value: &Datum| match value {
        Datum::Text(text) | Datum::Char(text) | Datum::Json(text) => text.len(),
        Datum::Bytes(bytes) => bytes.len(),
        Datum::Custom(value) => value.heap_bytes(),
        Datum::Jsonb(_) | Datum::Array(_) | Datum::Record(_) => LARGE_BYTES,
        _ => 0,
    };
    values.iter().map(size).sum::<usize>() >= LARGE_BYTES
}

/// Reserves room for a result that is computed from the values. A function whose result can be much larger than its
/// arguments asks for more by itself.
#[inline]
pub(super) fn prepare_result(values: &[Datum], ty: Type) -> Result<()> {
    match may_be_large(values) && ty.length() < 0 {
        true => reserve_for(values),
        false => Ok(()),
    }
}

/// Reserves room for the copies of some values.
pub(super) fn reserve_for(values: &[Datum]) -> Result<()> {
    // The text of bytes has two digits for each.
    let size = |value: &Datum| match value {
        Datum::Bytes(bytes) => 2 * bytes.len(),
        value => value.heap_bytes(),
    };
    reserve_copies(values.iter().map(size).sum())
}

/// Reserves room for the copies of so many bytes.
#[inline]
pub(super) fn reserve_copies(bytes: usize) -> Result<()> {
    Ok(aurora_memory::reserve(bytes.saturating_mul(COPIES))?)
}
