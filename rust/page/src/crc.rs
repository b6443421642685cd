//! CRC-32C (Castagnoli), the one checksum of everything on disk.

use crc_fast::{CrcAlgorithm, Digest, crc32_iscsi};

/// The CRC-32C of some bytes.
pub fn crc32c(bytes: &[u8]) -> u32 {
    crc32_iscsi(bytes)
}

/// The CRC-32C of what had the CRC `crc`, followed by `bytes`.
pub fn crc32c_append(crc: u32, bytes: &[u8]) -> u32 {
    // A CRC is the register's bits, inverted.
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!crc));
    digest.update(bytes);
    digest.finalize() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn check_value_of_the_polynomial() {
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
        assert_eq!(crc32c_append(crc32c(b"1234"), b"56789"), 0xe306_9283);
    }

    /// The library takes other instructions for other lengths and addresses.
    #[test]
    fn any_stretch_has_the_crc_that_its_bits_give_one_by_one() {
        let bytes: Vec<u8> = (0..2_100u32).map(|n| (n * n / 7) as u8).collect();
        for first in [0, 1, 12] {
            let mut register = u32::MAX;
            for end in first..bytes.len() {
                let stretch = &bytes[first..end];
                let (head, rest) = stretch.split_at(stretch.len() / 3);
                assert_eq!(crc32c(stretch), !register);
                assert_eq!(crc32c_append(crc32c(head), rest), !register);
                register = (0..8).fold(register ^ u32::from(bytes[end]), |bits, _| {
                    (bits >> 1) ^ ((bits & 1) * 0x82f6_3b78)
                });
            }
        }
    }
}
