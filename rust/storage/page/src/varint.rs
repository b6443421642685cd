//! Variable-length integers: seven bits per byte, least significant first, with the top bit set on all but the last
//! byte.

use crate::error::RowError;

/// Appends a number: 1 byte below 128, 2 below 16,384, 10 at the most.
#[inline]
pub fn put_varint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Appends a byte string after its length.
#[inline]
pub fn put_length_prefixed(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// Reads a number and advances `at` past it. Rejects one that overflows 64 bits or is not in its shortest form, so
/// every number has exactly one encoding.
#[inline(always)]
pub fn read_varint(bytes: &[u8], at: &mut usize) -> Result<u64, RowError> {
    let (value, len) = match bytes.get(*at) {
        Some(&only) if only < 0x80 => (u64::from(only), 1),
        _ => read_long(bytes, *at)?,
    };
    *at += len;
    Ok(value)
}

/// Reads the number at `start`, and returns it with its encoded length.
fn read_long(bytes: &[u8], start: usize) -> Result<(u64, usize), RowError> {
    let mut value = 0;
    for (index, byte) in bytes.get(start..).unwrap_or(&[]).iter().enumerate() {
        let bits = u64::from(byte & 0x7F);
        if index > 9 || (index == 9 && *byte > 1) || (index > 0 && *byte == 0) {
            return Err(RowError::Varint { at: start });
        }
        value |= bits << (7 * index);
        if byte & 0x80 == 0 {
            return Ok((value, index + 1));
        }
    }
    Err(RowError::Truncated {
        at: bytes.len(),
        expected: 1,
        got: 0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trip_at_the_edges() {
        for value in [
            0,
            1,
            127,
            128,
            16_383,
            16_384,
            u64::from(u32::MAX),
            1 << 62,
            1 << 63,
            u64::MAX,
        ] {
            let mut bytes = vec![9];
            put_varint(&mut bytes, value);
            let mut at = 1;
            assert_eq!(read_varint(&bytes, &mut at), Ok(value));
            assert_eq!(at, bytes.len());
            assert!(read_varint(&bytes[..bytes.len() - 1], &mut 1).is_err());
        }
    }

    #[test]
    fn other_forms_are_refused() {
        assert_eq!(
            read_varint(&[0x80, 0], &mut 0),
            Err(RowError::Varint { at: 0 })
        );
        assert_eq!(
            read_varint(&[0xFF; 12], &mut 0),
            Err(RowError::Varint { at: 0 })
        );
    }
}
