//! UUIDs that begin with their time, and the parts of a UUID.

use std::sync::atomic::{AtomicI64, Ordering};

use super::datetime::{add, clock_us};
use super::random::{random_bytes, random_uuid, uuid_of_version};
use crate::error::{Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::time::Context;
use crate::time::calendar::{Civil, DAY_US};
use crate::value::Datum;

/// Version 7 has 48 bits of milliseconds, and 12 bits of their fraction.
const TICKS_PER_MS: i128 = 1 << 12;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("uuidv4() uuid volatile", |_, _| random_uuid()),
    scalar("uuidv7(shift:interval?) uuid volatile", version_7),
    scalar("uuid_extract_version(uuid) int2", |_, a| {
        Ok(parts(&a[0]).map_or(Datum::Null, |(version, _)| Datum::Int(version.into())))
    }),
    scalar("uuid_extract_timestamp(uuid) timestamptz", |_, a| {
        Ok(time_us(&a[0]).map_or(Datum::Null, Datum::TimestampTz))
    }),
];

fn ticks_of(us: i64) -> i128 {
    (i128::from(us) * TICKS_PER_MS).div_euclid(1000)
}

/// The present time, but later than any that this process has used. So its UUIDs ascend.
fn next_ticks(now_us: i64) -> i64 {
    static LAST: AtomicI64 = AtomicI64::new(0);
    LAST.fetch_max(ticks_of(now_us) as i64, Ordering::Relaxed);
    LAST.fetch_add(1, Ordering::Relaxed)
}

fn version_7(context: &Context, a: &[Datum]) -> Result<Datum> {
    let now_us = clock_us();
    let mut ticks = i128::from(next_ticks(now_us));
    if let Some(shift) = a.first() {
        let shifted = add(context, &Datum::TimestampTz(now_us), shift.interval())?;
        ticks += ticks_of(shifted.micros()) - ticks_of(now_us);
    }
    if !(0..TICKS_PER_MS << 48).contains(&ticks) {
        return Err(
            SqlState::DATETIME_FIELD_OVERFLOW.error("timestamp out of range for UUID version 7")
        );
    }
    let time = (((ticks / TICKS_PER_MS) << 16) | (ticks % TICKS_PER_MS)) as u64;
    let mut uuid = random_bytes()?;
    uuid[..8].copy_from_slice(&time.to_be_bytes());
    Ok(uuid_of_version(uuid, 7))
}

/// The version and the first half, if it has the variant of RFC 9562.
fn parts(value: &Datum) -> Option<(u8, u64)> {
    let Datum::Uuid(uuid) = value else {
        value.mistyped()
    };
    (uuid[8] >> 6 == 0b10).then(|| (uuid[6] >> 4, (u128::from_be_bytes(*uuid) >> 64) as u64))
}

fn time_us(value: &Datum) -> Option<i64> {
    // Version 1 counts 100 ns since the Gregorian reform, with its lowest bits first.
    const REFORM_US: i64 = Civil::new(1582, 10, 15).days() * DAY_US;
    match parts(value)? {
        (1, half) => {
            let count = ((half & 0xfff) << 48) | (((half >> 16) & 0xffff) << 32) | (half >> 32);
            Some(count.cast_signed() / 10 + REFORM_US)
        }
        (7, half) => Some((half >> 16).cast_signed() * 1000),
        _ => None,
    }
}
