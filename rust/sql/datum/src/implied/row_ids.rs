//! A row's `ctid` is its primary key in another form, so it never names a row with another key. It also has a checksum
//! of the row's values, so an update changes it.
//!
//! Tools split a table by ranges of the first number, the block. So each block has [`ROWS_PER_BLOCK`] consecutive values
//! of the *place*: the first column of the key if that is an integer, and otherwise 0. As in PostgreSQL, no row has the
//! offset 0, so two ranges that meet there share no row.
//!
//! If the place is the whole key, the offset has the rest of it. Any other key is kept as the text of its columns.

use crate::error::Result;
use crate::tid::{self, Tid};
use crate::time::Context;
use crate::value::{Datum, each};

/// The most rows in a block, if the key is one integer. A page of PostgreSQL has about as many.
pub const ROWS_PER_BLOCK: i64 = 64;
const _: () = assert!(ROWS_PER_BLOCK * (SHORT_MODULUS as i64) < *tid::OFFSETS.start() as i64);
/// It also has all greater places. Tools take `(4294967295,0)` for the end of a table.
const LAST_BLOCK: u32 = u32::MAX - 1;
/// The moduli of the checksum in an offset, and beside the text of a key. Both are prime.
const SHORT_MODULUS: u64 = 509;
const LONG_MODULUS: u64 = 4_294_967_291;
/// Ends the text of each column. UTF-8 has no such byte.
const END: u8 = 0xFF;

/// It is linear, so it always changes if one integer changes by less than the modulus.
fn checksum(values: &[Datum], modulus: u64) -> Result<u64> {
    let (mut sum, mut weight) = (0, 1);
    for value in values {
        let own = match value {
            // Half way from the small numbers, which must differ from a null.
            Datum::Int(number) => number.rem_euclid(modulus as i64) as u64 + modulus / 2,
            other => other.try_text(&Context::default())?.map_or(0, |text| {
                (text.bytes()).fold(1, |sum, byte| (sum * 257 + u64::from(byte)) % modulus)
            }),
        };
        sum = (sum + own % modulus * weight) % modulus;
        weight = weight * 40_503 % modulus;
    }
    Ok(sum)
}

/// The `ctid` of a row; null for the null row of an outer join.
fn address(place: &Datum, key: &[Datum], values: &[Datum]) -> Result<Datum> {
    let &Datum::Int(place) = place else {
        return Ok(Datum::Null);
    };
    let block = (place / ROWS_PER_BLOCK).clamp(0, LAST_BLOCK.into()) as u32;
    if matches!(key, [Datum::Int(only)] if *only == place) && place >= 0 && block < LAST_BLOCK {
        let slot = (place % ROWS_PER_BLOCK) as u64;
        let offset = (1 + slot * SHORT_MODULUS + checksum(values, SHORT_MODULUS)?) as u16;
        let key = Vec::new();
        return Ok(Datum::custom(Tid { block, offset, key }));
    }
    let mut texts = Vec::new();
    for value in key {
        let Some(text) = value.try_text(&Context::default())? else {
            return Ok(Datum::Null);
        };
        texts.extend(text.bytes().chain([END]));
    }
    texts.extend(format!("{:x}", checksum(values, LONG_MODULUS)?).bytes());
    Ok(Datum::custom(Tid::with_key(block, texts)))
}

/// What identifies the row with this primary key in all its versions: its `ctid` with the place 0 and no values.
pub fn row_id(key: &[Datum]) -> Result<Datum> {
    address(&Datum::Int(0), key, &[])
}

/// See [`super::Implied::RowId`].
pub(super) fn ctid(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (key, values) = a[2..].split_at(a[1].int() as usize);
    address(&a[0], key, values)
}

/// A bound on the place of the rows whose `ctid` is at least, or with `is_upper` at most, a value. It is inclusive.
pub fn key_limit(id: &Tid, is_upper: bool) -> i64 {
    let first_of = |block: i64| match block {
        0 => i128::from(i64::MIN),
        _ if block > LAST_BLOCK.into() => i128::from(i64::MAX) + 1,
        _ => (block * ROWS_PER_BLOCK).into(),
    };
    let limit = match is_upper {
        true => first_of(i64::from(id.block) + i64::from(id.offset > 0)) - 1,
        false => first_of(id.block.into()),
    };
    limit.clamp(i64::MIN.into(), i64::MAX.into()) as i64
}

pub(super) fn key_part(id: &Datum, position: usize, columns: usize) -> Datum {
    let Tid { key, block, offset } = id.get::<Tid>();
    if key.is_empty() {
        let slot = offset.saturating_sub(1) / SHORT_MODULUS as u16;
        return match columns {
            1 => Datum::text((i64::from(*block) * ROWS_PER_BLOCK + i64::from(slot)).to_string()),
            _ => Datum::Null,
        };
    }
    // The checksum follows the columns.
    let mut texts = key.split(|byte| *byte == END);
    let fits = texts.clone().count() == columns + 1;
    let text = texts
        .nth(position)
        .filter(|_| fits)
        .and_then(|text| std::str::from_utf8(text).ok());
    text.map_or(Datum::Null, Datum::text)
}

pub(super) fn keys(_: &Context, a: &[Datum]) -> Result<Datum> {
    let mut keys = Vec::new();
    for id in each(a[0].array().items()) {
        keys.extend(match id? {
            Datum::Null => Some(Datum::Null),
            id => Some(key_part(id, 0, 1)).filter(|key| !key.is_null()),
        });
    }
    Ok(Datum::list(keys))
}
