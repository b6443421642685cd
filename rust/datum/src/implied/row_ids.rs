//! A row's `ctid` is its primary key in another form, so it never names a row with another key.
//!
//! An integer of up to 48 bits is split into the two numbers. Any other key is kept as the text of its columns.

use crate::custom::Tid;
use crate::error::Result;
use crate::time::Context;
use crate::value::{Datum, each};

/// Ends the text of each column. UTF-8 has no such byte.
const END: u8 = 0xFF;

/// The `ctid` of the row with this primary key; null for the null row of an outer join.
pub fn row_id(values: &[Datum]) -> Result<Datum> {
    let mut key = Vec::new();
    if let [Datum::Int(number)] = values
        && let Ok(block) = u32::try_from(number >> 16)
    {
        return Ok(Datum::custom(Tid {
            key,
            block,
            offset: *number as u16,
        }));
    }
    for value in values {
        let Some(text) = value.try_text(&Context::default())? else {
            return Ok(Datum::Null);
        };
        key.extend(text.bytes().chain([END]));
    }
    Ok(Datum::custom(Tid {
        key,
        block: 0,
        offset: 0,
    }))
}

pub(super) fn key_part(id: &Datum, position: usize, columns: usize) -> Datum {
    let Tid { key, block, offset } = id.get::<Tid>();
    let Some(texts) = key.strip_suffix(&[END]) else {
        let number = i64::from(*block) << 16 | i64::from(*offset);
        return if key.is_empty() && columns == 1 {
            Datum::text(number.to_string())
        } else {
            Datum::Null
        };
    };
    let mut texts = texts.split(|byte| *byte == END);
    let fits = texts.clone().count() == columns;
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
