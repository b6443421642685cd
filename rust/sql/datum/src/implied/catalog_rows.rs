//! The `ctid` and the `xmin` of a row of the catalog. No transaction has written such a row, so both are checksums of its
//! values. The first argument is the row's `tableoid`, which is null for the missing row of an outer join.

use std::hash::{DefaultHasher, Hash, Hasher};

use crate::custom::{Tid, Xid};
use crate::error::Result;
use crate::time::Context;
use crate::value::Datum;

/// The least `xmin`. It lies ahead of the IDs in use, so a tool that asks for the rows below some age misses no change.
const FIRST_VERSION: u32 = 1 << 30;

fn of_checksum(row: &[Datum], make: fn(u64) -> Datum) -> Result<Datum> {
    if row[0].is_null() {
        return Ok(Datum::Null);
    }
    let mut hasher = DefaultHasher::new();
    for value in row {
        value.try_text(&Context::default())?.hash(&mut hasher);
    }
    Ok(make(hasher.finish()))
}

pub(super) fn ctid(_: &Context, a: &[Datum]) -> Result<Datum> {
    of_checksum(a, |sum| {
        Datum::custom(Tid {
            block: (sum >> 33) as u32,
            offset: (sum as u16).max(1),
            key: Vec::new(),
        })
    })
}

pub(super) fn xmin(_: &Context, a: &[Datum]) -> Result<Datum> {
    of_checksum(a, |sum| {
        Datum::custom(Xid(FIRST_VERSION + sum as u32 % FIRST_VERSION))
    })
}
