//! Random values. Without `setseed` they come from the operating system, so a forked process does not repeat them.

use ring::rand::{SecureRandom, SystemRandom};

use crate::error::{Error, Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("random() float8 volatile", |c, _| {
        let seeded = c.random.as_ref().and_then(|random| random.draw());
        seeded.map(fraction_of).map_or_else(fraction, Ok)
    }),
    scalar("setseed(float8) text volatile", |c, a| {
        match (a[0].float(), &c.random) {
            (seed @ -1.0..=1.0, Some(random)) => {
                random.seed(seed);
                Ok(Datum::text(""))
            }
            (-1.0..=1.0, None) => Err(Error::unsupported("setseed outside of a session")),
            (seed, _) => Err(Error::invalid_parameter(format!(
                "setseed parameter {seed} is out of allowed range [-1,1]"
            ))),
        }
    }),
    scalar("gen_random_uuid() uuid volatile", |_, _| random_uuid()),
];

pub(super) fn random_uuid() -> Result<Datum> {
    Ok(uuid_of_version(random_bytes()?, 4))
}

/// Sets the bits that give the version, and the variant of RFC 9562.
pub(super) fn uuid_of_version(mut uuid: [u8; 16], version: u8) -> Datum {
    uuid[6] = uuid[6] & 0x0f | version << 4;
    uuid[8] = uuid[8] & 0x3f | 0x80;
    Datum::Uuid(uuid)
}

/// A float from 0 up to 1.
pub(super) fn fraction() -> Result<Datum> {
    Ok(fraction_of(u128::from_le_bytes(random_bytes()?) as u64))
}

fn fraction_of(bits: u64) -> Datum {
    Datum::Float8((bits >> 12) as f64 / (1u64 << 52) as f64)
}

pub(super) fn random_bytes() -> Result<[u8; 16]> {
    let mut bytes = [0; 16];
    fill_random(&mut bytes).map(|()| bytes)
}

pub(super) fn fill_random(bytes: &mut [u8]) -> Result<()> {
    SystemRandom::new()
        .fill(bytes)
        .map_err(|_| SqlState::INTERNAL_ERROR.error("could not generate random values"))
}
