//! Bases, digests and UUIDs.

use std::sync::atomic::{AtomicU64, Ordering};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::digest;

use crate::builtins::binary::{digest_of, from_base64, md5};
use crate::builtins::datetime::clock_us;
use crate::builtins::random::{fill_random, random_bytes};
use crate::builtins::strings::upper;
use crate::error::{Error, Result, SqlState, check_size};
use crate::function::{Declaration, scalar};
use crate::interrupt::paced;
use crate::mysql::number::{to_bits, unsigned};
use crate::types::Type;
use crate::value::Datum;
use crate::value::bytes::{format_uuid, from_hex, to_hex, with_hex};

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("hex(bytea) text", |_, a| {
        check_size(2 * a[0].bytes().len())?;
        upper(&with_hex("", a[0].bytes())?).and_then(Datum::long_text)
    }),
    scalar("_hex(any) text", |c, a| {
        Ok(Datum::text(format!("{:X}", to_bits(c, &a[0])?)))
    }),
    scalar("unhex(text) bytea", |_, a| {
        let digits = ["0".repeat(a[0].str().len() % 2).as_str(), a[0].str()].concat();
        let bytes = from_hex(&digits)
            .ok()
            .filter(|bytes| 2 * bytes.len() == digits.len());
        Ok(bytes.map_or(Datum::Null, |bytes| Datum::Bytes(bytes.into())))
    }),
    scalar("bin(text) text", |_, a| Ok(rebased(a[0].str(), 10, 2))),
    scalar("oct(text) text", |_, a| Ok(rebased(a[0].str(), 10, 8))),
    scalar("conv(text, int8, int8) text", |_, a| {
        Ok(rebased(a[0].str(), a[1].int(), a[2].int()))
    }),
    scalar("char(int8...) bytea nulls", |_, a| {
        let bytes_of = |code: &Datum| {
            let code = code.int() as u32;
            code.to_be_bytes()
                .into_iter()
                .skip((code.leading_zeros() as usize / 8).min(3))
        };
        Ok(Datum::Bytes(
            a.iter()
                .filter_map(Datum::non_null)
                .flat_map(bytes_of)
                .collect(),
        ))
    }),
    scalar("to_base64(bytea) text", |_, a| {
        const LINE_BYTES: usize = 57;
        check_size(2 * a[0].bytes().len())?;
        let mut out = String::new();
        for line in paced(a[0].bytes().chunks(LINE_BYTES)) {
            out.extend((!out.is_empty()).then_some('\n'));
            STANDARD.encode_string(line?, &mut out);
        }
        Datum::long_text(out)
    }),
    scalar("from_base64(text) bytea", |_, a| {
        let bytes = from_base64(&STANDARD, a[0].str())?;
        bytes.map_or(Ok(Datum::Null), Datum::long_bytes)
    }),
    scalar("md5(bytea) text", |_, a| md5(a[0].bytes())),
    scalar("sha sha1(bytea) text", |_, a| {
        hashed(&digest::SHA1_FOR_LEGACY_USE_ONLY, &a[0])
    }),
    scalar("sha2(bytea, int8) text", |_, a| match a[1].int() {
        0 | 256 => hashed(&digest::SHA256, &a[0]),
        384 => hashed(&digest::SHA384, &a[0]),
        512 => hashed(&digest::SHA512, &a[0]),
        224 => Err(Error::unsupported("SHA2 with 224 bits")),
        _ => Ok(Datum::Null),
    }),
    scalar("crc32(bytea) int8", crate::builtins::binary::crc32),
    scalar("uuid() text volatile", |_, _| {
        Ok(Datum::text(format_uuid(&next_uuid()?)))
    }),
    scalar("uuid_short() numeric volatile", |_, _| {
        Ok(unsigned(next_short_uuid()))
    }),
    // The hash of `PARTITION BY KEY`. Each integer is followed by the bytes of its type.
    scalar("aurora_partition_hash(any, any...) int8 nulls", |c, a| {
        let mut hash = [1_u64, 4];
        for [value, width] in a.as_chunks::<2>().0 {
            match (value, width) {
                (Datum::Null, _) => hash[0] ^= hash[0] << 1 | 1,
                (_, Datum::Int(width @ 1..=8)) => {
                    add_to_hash(
                        &mut hash,
                        &to_bits(c, value)?.to_le_bytes()[..*width as usize],
                    );
                }
                _ => return Ok(Datum::Null),
            }
        }
        Ok(Datum::Int((hash[0] as u32).into()))
    }),
    scalar("is_uuid(text) bool", |c, a| {
        Ok(Datum::Bool(Datum::parse(c, a[0].str(), Type::Uuid).is_ok()))
    }),
    scalar(
        "uuid_to_bin(text, int8?) bytea",
        |c, a| match Datum::parse(c, a[0].str(), Type::Uuid) {
            Ok(Datum::Uuid(id)) if swaps(a) => Ok(Datum::Bytes(
                [&id[6..8], &id[4..6], &id[..4], &id[8..]].concat().into(),
            )),
            Ok(Datum::Uuid(id)) => Ok(Datum::Bytes(id.into())),
            _ => no_uuid(),
        },
    ),
    scalar("bin_to_uuid(bytea, int8?) text", |_, a| {
        let Ok(mut id) = <[u8; 16]>::try_from(a[0].bytes()) else {
            return no_uuid();
        };
        if swaps(a) {
            let time = [&id[4..8], &id[2..4], &id[..2]].concat();
            id[..8].copy_from_slice(&time);
        }
        Ok(Datum::text(format_uuid(&id)))
    }),
    scalar("random_bytes(int8) bytea volatile", |_, a| {
        let count @ 1..=1024 = a[0].int() else {
            return Err(Error::out_of_range("the length of RANDOM_BYTES").mysql(1690));
        };
        let mut bytes = vec![0; count as usize];
        fill_random(&mut bytes)?;
        Ok(Datum::Bytes(bytes.into()))
    }),
];

fn hashed(algorithm: &'static digest::Algorithm, value: &Datum) -> Result<Datum> {
    Ok(Datum::text(to_hex(
        digest_of(algorithm, value.bytes())?.as_ref(),
    )))
}

/// A reading of the clock that is later than the last one, even if the clock has not moved.
fn next_tick(last: &AtomicU64, now: u64) -> u64 {
    last.fetch_max(now, Ordering::Relaxed);
    last.fetch_add(1, Ordering::Relaxed)
}

/// Version 1. The clock sequence and the node are random, because several processes make UUIDs for one server.
fn next_uuid() -> Result<[u8; 16]> {
    /// Time counts 100 ns since 1582.
    const EPOCH: u64 = 0x01b2_1dd2_1381_4000;
    static LAST: AtomicU64 = AtomicU64::new(0);
    let time = next_tick(&LAST, EPOCH + 10 * clock_us().cast_unsigned());
    let (time, mut uuid) = ((time | 1 << 60).to_be_bytes(), random_bytes()?);
    uuid[..8].copy_from_slice(&[&time[4..], &time[2..4], &time[..2]].concat());
    (uuid[8], uuid[10]) = (uuid[8] & 0x3f | 0x80, uuid[10] | 1);
    Ok(uuid)
}

/// The upper bits count steps of 8 µs, so that values rise across processes and restarts. The lowest seven tell
/// processes apart.
fn next_short_uuid() -> u64 {
    /// Above every value of earlier releases. The count from 2020 on stays within 63 bits until 2091.
    const FIRST: u64 = 0xff << 55;
    const YEAR_2020_US: u64 = 1_577_836_800_000_000;
    static LAST: AtomicU64 = AtomicU64::new(0);
    let now = clock_us().cast_unsigned().saturating_sub(YEAR_2020_US) / 8;
    FIRST + (next_tick(&LAST, now) << 7) + u64::from(std::process::id() % 128)
}

/// MySQL hashes the bytes of a number as a text in `latin1_swedish_ci`, so it ignores case and final spaces.
fn add_to_hash([sum, step]: &mut [u64; 2], bytes: &[u8]) {
    /// The weights of the last 64 bytes.
    const WEIGHTS: &[u8; 64] = b"AAAA\\[\\CEEEEIIIIDNOOOO]\xd7\xd8UUUYY\xde\xdfAAAA\\[\\CEEEEIIIIDNOOOO]\xf7\xd8UUUYY\xde\xff";
    let spaces = bytes.iter().rev().take_while(|byte| **byte == b' ').count();
    for byte in &bytes[..bytes.len() - spaces] {
        let weight = (byte.checked_sub(0xc0))
            .map_or(byte.to_ascii_uppercase(), |at| WEIGHTS[usize::from(at)]);
        *sum ^= (((*sum & 63) + *step) * u64::from(weight)).wrapping_add(*sum << 8);
        *step += 3;
    }
}

fn swaps(a: &[Datum]) -> bool {
    a.get(1).is_some_and(|flag| flag.int() != 0)
}

fn no_uuid() -> Result<Datum> {
    Err(SqlState::INVALID_TEXT_REPRESENTATION
        .error("Incorrect string value for a UUID")
        .mysql(1411))
}

/// A negative base stands for signed numbers.
fn rebased(text: &str, from: i64, to: i64) -> Datum {
    let bases = [from, to].map(|base| {
        u32::try_from(base.unsigned_abs())
            .ok()
            .filter(|base| (2..=36).contains(base))
    });
    let ([Some(source), Some(target)], false) = (bases, text.is_empty()) else {
        return Datum::Null;
    };
    let text = text.trim_start();
    let digits = text
        .trim_start_matches(['-', '+'])
        .chars()
        .map_while(|digit| digit.to_digit(source));
    let mut value = digits.fold(0_u64, |value, digit| {
        value
            .saturating_mul(source.into())
            .saturating_add(digit.into())
    });
    if text.starts_with('-') {
        value = value.wrapping_neg();
    }
    let is_negative = to < 0 && value.cast_signed() < 0;
    let (mut rest, mut out) = (
        if is_negative {
            value.wrapping_neg()
        } else {
            value
        },
        Vec::new(),
    );
    while rest > 0 || out.is_empty() {
        out.extend(char::from_digit((rest % u64::from(target)) as u32, target));
        rest /= u64::from(target);
    }
    out.extend(is_negative.then_some('-'));
    Datum::text(out.iter().rev().collect::<String>().to_ascii_uppercase())
}
