//! PostgreSQL's hashes of texts and integers. Applications derive advisory locks and shards from them, and store the results.
//!
//! The algorithm is Bob Jenkins's lookup3, with the start value and the last block of PostgreSQL on a little-endian machine.

use crate::error::Result;
use crate::function::{Declaration, scalar};
use crate::interrupt::spend;
use crate::time::Context;
use crate::value::Datum;

pub(super) const FUNCTIONS: &[Declaration] = &[
    scalar("hashT(T) int4 for text name int2 int4 int8 oid", hash),
    scalar(
        "hashTextended(T, int8) int8 for text name int2 int4 int8 oid",
        hash,
    ),
];

/// A call with a seed gives 64 bits.
fn hash(_: &Context, a: &[Datum]) -> Result<Datum> {
    let seed = a.get(1).map(Datum::int);
    let [_, high, low] = match a[0] {
        Datum::Int(number) => {
            // Equal integers of all widths have one hash.
            let upper = (number >> 32) ^ (number >> 63);
            lookup3(&((number ^ upper) as u32).to_le_bytes(), seed.unwrap_or(0))?
        }
        _ => lookup3(a[0].bytes(), seed.unwrap_or(0))?,
    };
    Ok(Datum::Int(match seed {
        Some(_) => i64::from(high) << 32 | i64::from(low),
        None => low.cast_signed().into(),
    }))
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
