//! The binary form of global transaction ids.

use aurora_datum::Result;
pub(crate) use aurora_datum::gtid::{GtidSet, Uuid};
use bytes::BufMut;

use super::input::Input;

pub(super) fn read_uuid(input: &mut Input<'_>) -> Result<Uuid> {
    let (high, low) = (input.big_endian(8)?, input.big_endian(8)?);
    Ok(Uuid(u128::from(high) << 64 | u128::from(low)))
}

pub(super) fn decode_set(bytes: &[u8]) -> Result<GtidSet> {
    let (mut input, mut set) = (Input(bytes, "GTID set"), GtidSet::default());
    for _ in 0..input.number(8)? {
        let (uuid, mut end) = (read_uuid(&mut input)?, 0);
        for _ in 0..input.number(8)? {
            let range = input.number(8)?..input.number(8)?;
            // Any other order would take quadratic time.
            if range.start < std::mem::replace(&mut end, range.end) || !set.add(uuid, range) {
                return Err(input.malformed());
            }
        }
    }
    Ok(set)
}

pub(super) fn encode_set(set: &GtidSet) -> Vec<u8> {
    let mut out = Vec::new();
    out.put_u64_le(set.servers().len() as u64);
    for (uuid, ranges) in set.servers() {
        out.put_u128(uuid.0);
        out.put_u64_le(ranges.len() as u64);
        for range in ranges {
            out.put_u64_le(range.start);
            out.put_u64_le(range.end);
        }
    }
    out
}
