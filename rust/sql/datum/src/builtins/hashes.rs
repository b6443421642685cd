//! PostgreSQL's hashes of texts and integers. Applications derive advisory locks and shards from them, and store the results.
//!
//! The algorithm is Bob Jenkins's lookup3, with the start value and the last block of PostgreSQL on a little-endian machine.

use crate::error::{Error, Result, SqlState};
use crate::function::{Declaration, scalar};
use crate::interrupt::spend;
use crate::time::Context;
use crate::types::Type;
use crate::value::Datum;
use crate::value::binary::{EPOCH_DAYS, EPOCH_US};

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("hashT(T) int4 for text name int2 int4 int8 oid", hash),
    scalar(
        "hashTextended(T, int8) int8 for text name int2 int4 int8 oid",
        hash,
    ),
    scalar(
        "satisfies_hash_partition(oid, int4, int4, any...) bool nulls",
        is_in_partition,
    ),
];

/// The values have their own types, so it does not look at the table that the first argument names.
fn is_in_partition(_: &Context, a: &[Datum]) -> Result<Datum> {
    let (&Datum::Int(modulus), &Datum::Int(remainder)) = (&a[1], &a[2]) else {
        return Ok(Datum::Bool(false));
    };
    if !(0..modulus).contains(&remainder) {
        return Err(Error::new(
            SqlState::INVALID_PARAMETER_VALUE,
            "the remainder must be at least 0, and less than the modulus",
        ));
    }
    Ok(Datum::Bool(
        partition_hash(&a[3..])? % modulus.cast_unsigned() == remainder.cast_unsigned(),
    ))
}

/// The hash by which a key finds its partition. A dump names the partition of each row, so it is PostgreSQL's for the usual
/// types. Stored rows depend on it, so it cannot change.
pub fn partition_hash(key: &[Datum]) -> Result<u64> {
    const SEED: i64 = 0x7A5B_2236_7996_DCFD;
    let mut whole = 0_u64;
    for value in key.iter().filter(|value| !value.is_null()) {
        let terms = [0x49a0_f4dd_15e5_a8e3, whole << 54, whole >> 7];
        whole ^= terms
            .into_iter()
            .fold(seeded(value, SEED)?, u64::wrapping_add);
    }
    Ok(whole)
}

fn seeded(value: &Datum, seed: i64) -> Result<u64> {
    let of_bytes = |bytes: &[u8]| {
        lookup3(bytes, seed).map(|[_, high, low]| u64::from(high) << 32 | u64::from(low))
    };
    // Equal integers of all widths have one hash.
    let of_integer =
        |number: i64| of_bytes(&((number ^ (number >> 32) ^ (number >> 63)) as u32).to_le_bytes());
    if let Datum::Custom(custom) = value
        && let Some(parts) = custom.hashed_parts()
    {
        let start = 1_u64.wrapping_add_signed(if parts.is_empty() { seed } else { 0 });
        return parts.iter().try_fold(start, |sum, part| {
            Ok(sum
                .wrapping_mul(31)
                .wrapping_add(of_bytes(part.as_bytes())?))
        });
    }
    match value {
        Datum::Int(number) | Datum::Time(number) => of_integer(*number),
        Datum::Bool(value) => of_integer((*value).into()),
        Datum::Date(days @ (i32::MIN | i32::MAX)) => of_integer((*days).into()),
        Datum::Date(days) => of_integer(i64::from(*days) - i64::from(EPOCH_DAYS)),
        Datum::Timestamp(us) | Datum::TimestampTz(us) => of_integer(if *us == i64::MAX {
            *us
        } else {
            us.saturating_sub(EPOCH_US)
        }),
        Datum::Text(_) | Datum::Bytes(_) => of_bytes(value.bytes()),
        Datum::Char(text) => of_bytes(text.trim_end_matches(' ').as_bytes()),
        Datum::Label(label) => of_bytes(label.text.as_bytes()),
        Datum::Uuid(bytes) => of_bytes(bytes),
        Datum::Float4(_) | Datum::Float8(_) => match value.float() {
            0.0 => Ok(seed.cast_unsigned()),
            number => of_bytes(&if number.is_nan() { f64::NAN } else { number }.to_le_bytes()),
        },
        Datum::Numeric(_) => {
            // The binary form has a length, the number of digits, the weight, the sign and the scale, and then the digits.
            let mut field = Vec::new();
            value.write_field(Some(Type::Numeric), &Context::default(), &mut field)?;
            let digits =
                Vec::from_iter(field[12..].chunks(2).flat_map(|digit| [digit[1], digit[0]]));
            let (weight, is_finite) = (
                i64::from(i16::from_be_bytes([field[6], field[7]])),
                field[8] < 0xC0,
            );
            match digits.is_empty() {
                true => Ok((seed - i64::from(is_finite)).cast_unsigned()),
                false => Ok(of_bytes(&digits)? ^ weight.cast_unsigned()),
            }
        }
        _ => {
            let mut key = Vec::new();
            value.sort_key(&mut key)?;
            of_bytes(&key)
        }
    }
}

/// A call with a seed gives 64 bits.
pub(crate) fn hash(_: &Context, a: &[Datum]) -> Result<Datum> {
    let seed = a.get(1).map(Datum::int);
    let hash = seeded(&a[0], seed.unwrap_or(0))?.cast_signed();
    Ok(Datum::Int(seed.map_or((hash as i32).into(), |_| hash)))
}

fn lookup3(bytes: &[u8], seed: i64) -> Result<[u32; 3]> {
    const START: u32 = 0x9e37_79b9 + 3_923_095;
    let mut state = [START.wrapping_add(bytes.len() as u32); 3];
    if seed != 0 {
        state = mixed(added(state, [(seed >> 32) as u32, seed as u32, 0]));
    }
    let (blocks, rest) = bytes.as_chunks::<12>();
    for block in blocks {
        spend(block.len())?;
        state = mixed(added(state, words(block)));
    }
    let [first, second, third] = words(rest);
    state = added(state, [first, second, third << 8]);
    for (step, bits) in [14, 11, 25, 16, 4, 14, 24].into_iter().enumerate() {
        let (own, other) = ((step + 2) % 3, state[(step + 1) % 3]);
        state[own] = (state[own] ^ other).wrapping_sub(other.rotate_left(bits));
    }
    Ok(state)
}

/// Up to 12 bytes, padded with zeros.
fn words(bytes: &[u8]) -> [u32; 3] {
    let mut padded = [0; 16];
    padded[..bytes.len()].copy_from_slice(bytes);
    [0, 32, 64].map(|shift| (u128::from_le_bytes(padded) >> shift) as u32)
}

fn added(state: [u32; 3], words: [u32; 3]) -> [u32; 3] {
    [0, 1, 2].map(|at| state[at].wrapping_add(words[at]))
}

fn mixed(mut state: [u32; 3]) -> [u32; 3] {
    for (step, bits) in [4, 6, 8, 16, 19, 4].into_iter().enumerate() {
        let [own, next, last] = [0, 1, 2].map(|at| (step + at) % 3);
        state[own] = state[own].wrapping_sub(state[last]) ^ state[last].rotate_left(bits);
        state[last] = state[last].wrapping_add(state[next]);
    }
    state
}
