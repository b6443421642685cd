//! The extension `uuid-ossp`: the UUIDs of RFC 9562.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::UNIX_EPOCH;

use md5::{Digest, Md5};
use sha1::Sha1;

use crate::builtins::binary::hashed;
use crate::builtins::random::{random_bytes, random_uuid, uuid_of_version};
use crate::error::Result;
use crate::function::{Declaration, scalar};
use crate::value::Datum;

#[rustfmt::skip]
pub(in crate::builtins) const FUNCTIONS: &[Declaration] = &[
    scalar("uuid_nil() uuid in=uuid-ossp", |_, _| Ok(Datum::Uuid([0; 16]))),
    scalar("uuid_ns_dns() uuid in=uuid-ossp", |_, _| Ok(namespace(0))),
    scalar("uuid_ns_url() uuid in=uuid-ossp", |_, _| Ok(namespace(1))),
    scalar("uuid_ns_oid() uuid in=uuid-ossp", |_, _| Ok(namespace(2))),
    scalar("uuid_ns_x500() uuid in=uuid-ossp", |_, _| Ok(namespace(4))),
    scalar("uuid_generate_v1 uuid_generate_v1mc() uuid volatile in=uuid-ossp", |_, _| from_clock()),
    scalar("uuid_generate_v3(namespace:uuid, name:text) uuid in=uuid-ossp", |_, a| from_name::<Md5>(a, 3)),
    scalar("uuid_generate_v4() uuid volatile in=uuid-ossp", |_, _| random_uuid()),
    scalar("uuid_generate_v5(namespace:uuid, name:text) uuid in=uuid-ossp", |_, a| from_name::<Sha1>(a, 5)),
];

fn namespace(number: u128) -> Datum {
    Datum::Uuid((0x6ba7_b810_9dad_11d1_80b4_00c0_4fd4_30c8 + (number << 96)).to_be_bytes())
}

fn from_name<D: Digest>(a: &[Datum], version: u8) -> Result<Datum> {
    let Datum::Uuid(namespace) = &a[0] else {
        a[0].mistyped()
    };
    let digest = hashed::<D>(&[namespace, a[1].bytes()])?;
    Ok(uuid_of_version(
        std::array::from_fn(|at| digest[at]),
        version,
    ))
}

/// Version 1, with a random multicast address in place of the machine's.
fn from_clock() -> Result<Datum> {
    /// The ticks of 100 ns from 1582-10-15 to 1970-01-01.
    const EPOCH_TICKS: u64 = 122_192_928_000_000_000;
    static NEXT_TICK: AtomicU64 = AtomicU64::new(0);
    let now = EPOCH_TICKS + (UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() / 100) as u64;
    NEXT_TICK.fetch_max(now, Ordering::Relaxed);
    let time = NEXT_TICK.fetch_add(1, Ordering::Relaxed).to_be_bytes();
    let mut uuid = random_bytes()?;
    uuid[..8].copy_from_slice(&[4, 5, 6, 7, 2, 3, 0, 1].map(|at| time[at]));
    uuid[10] |= 0x03;
    Ok(uuid_of_version(uuid, 1))
}
