//! Packs unsigned numbers into a fixed number of bits each, least significant bit first.
//!
//! Unpacking widens each number to a *lane*: an array element of 0, 1, 2, 4 or 8 bytes.
//!
//! ```text
//!   5, 1, 6 in 3 bits each  =  0b110_001_101  =  bytes 8D 01
//! ```

/// One unaligned 64-bit load covers a number of up to this many bits. Wider numbers take all 64.
const UNALIGNED_BITS_MAX: usize = 56;

/// The bit width for packing numbers up to `max`.
pub(super) fn bits_for(max: u64) -> usize {
    match (u64::BITS - max.leading_zeros()) as usize {
        bits @ ..=UNALIGNED_BITS_MAX => bits,
        _ => 64,
    }
}

pub(super) fn is_possible(bits: usize) -> bool {
    bits <= UNALIGNED_BITS_MAX || bits == 64
}

pub(super) fn packed_bytes(count: usize, bits: usize) -> usize {
    (count * bits).div_ceil(8)
}

pub(super) fn pack(out: &mut Vec<u8>, bits: usize, numbers: impl Iterator<Item = u64>) {
    let (mut word, mut filled) = (0u64, 0);
    for number in numbers {
        word |= number << filled;
        filled += bits;
        if filled >= 64 {
            out.extend_from_slice(&word.to_le_bytes());
            filled -= 64;
            word = number.checked_shr((bits - filled) as u32).unwrap_or(0);
        }
    }
    out.extend_from_slice(&word.to_le_bytes()[..filled.div_ceil(8)]);
}

/// The width in bytes of the narrowest lane that holds `bits` bits.
pub(super) fn lane_bytes(bits: usize) -> usize {
    match bits {
        0 => 0,
        _ => bits.div_ceil(8).next_power_of_two(),
    }
}

/// Appends `count` numbers as little-endian lanes of [`lane_bytes`] each. Missing bytes count as zeros.
pub(super) fn unpack(bytes: &[u8], bits: usize, count: usize, out: &mut Vec<u8>) {
    let (start, width) = (out.len(), lane_bytes(bits));
    out.resize(start + count * width, 0);
    let lanes = &mut out[start..];
    macro_rules! by_bits {
        ($($width:literal: $($bits:literal)+;)+) => {
            match bits {
                0 => return,
                $($($bits => unpack_groups::<$bits, $width>(bytes, lanes),)+)+
                _ => 0,
            }
        };
    }
    let done = by_bits! {
        1: 1 2 3 4 5 6 7 8;
        2: 9 10 11 12 13 14 15 16;
        4: 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 32;
    };
    let number = |index: usize| word_at(bytes, index * bits / 8) >> (index * bits % 8) & mask(bits);
    match width {
        1 => put_rest::<1>(lanes, done, number),
        2 => put_rest::<2>(lanes, done, number),
        4 => put_rest::<4>(lanes, done, number),
        _ => put_rest::<8>(lanes, done, number),
    }
}

/// Unpacks groups of eight numbers with constant shifts, which works because each group starts on a byte boundary.
/// Stops before a load would pass the end of `bytes`, and returns how many numbers it unpacked.
fn unpack_groups<const BITS: usize, const WIDTH: usize>(bytes: &[u8], lanes: &mut [u8]) -> usize {
    let groups = lanes.as_chunks_mut::<WIDTH>().0.as_chunks_mut::<8>().0;
    for (index, group) in groups.iter_mut().enumerate() {
        let Some(window) = bytes.get(index * BITS..index * BITS + 7 * BITS / 8 + 8) else {
            return index * 8;
        };
        for (at, lane) in group.iter_mut().enumerate() {
            let number = word_at(window, at * BITS / 8) >> (at * BITS % 8) & mask(BITS);
            lane.copy_from_slice(&number.to_le_bytes()[..WIDTH]);
        }
    }
    groups.len() * 8
}

fn put_rest<const WIDTH: usize>(lanes: &mut [u8], first: usize, number: impl Fn(usize) -> u64) {
    let lanes = lanes.as_chunks_mut::<WIDTH>().0.iter_mut().enumerate();
    for (index, lane) in lanes.skip(first) {
        lane.copy_from_slice(&number(index).to_le_bytes()[..WIDTH]);
    }
}

#[inline(always)]
fn mask(bits: usize) -> u64 {
    u64::MAX >> (64 - bits)
}

/// Loads a little-endian `u64` at offset `at`. Bytes past the end of the slice count as zeros.
#[inline(always)]
fn word_at(bytes: &[u8], at: usize) -> u64 {
    if let Some(word) = bytes.get(at..).and_then(<[u8]>::first_chunk) {
        return u64::from_le_bytes(*word);
    }
    let missing = 8 * (at + 8 - bytes.len()) as u32;
    match bytes.last_chunk() {
        Some(last) => u64::from_le_bytes(*last).checked_shr(missing).unwrap_or(0),
        None => (bytes.iter().skip(at).rev()).fold(0, |word, byte| word << 8 | u64::from(*byte)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_of_every_width_round_trip() {
        for bits in (0..=64).filter(|bits| is_possible(*bits)) {
            let max = u64::MAX.checked_shr(64 - bits as u32).unwrap_or(0);
            assert_eq!(bits_for(max), bits);
            let scattered = (0..67u64).map(|n| n.wrapping_mul(0x9E37_79B9_7F4A_7C15) & max);
            let numbers: Vec<u64> = scattered.chain([max]).collect();
            let (mut packed, mut back) = (Vec::new(), Vec::new());
            pack(&mut packed, bits, numbers.iter().copied());
            assert_eq!(packed.len(), packed_bytes(numbers.len(), bits));
            unpack(&packed, bits, numbers.len(), &mut back);
            let lanes = crate::PackedArray::new(lane_bytes(bits), &back);
            let back: Vec<u64> = (0..numbers.len()).map(|at| lanes.get(at) as u64).collect();
            assert_eq!(back, numbers, "{bits} bits");
        }
        assert_eq!(bits_for(1 << 56), 64);
    }
}
