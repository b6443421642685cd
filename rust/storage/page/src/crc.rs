//! CRC-32C (Castagnoli), the checksum of all on-disk formats.

use crc_fast::{CrcAlgorithm, Digest, crc32_iscsi};

/// The CRC-32C of some bytes.
pub fn crc32c(bytes: &[u8]) -> u32 {
    crc32_iscsi(bytes)
}

/// Extends the running checksum `crc` with `bytes`.
pub fn crc32c_append(crc: u32, bytes: &[u8]) -> u32 {
    // A finished CRC is the inverted register, so invert it again to resume.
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

    /// The library uses different instructions depending on length and alignment.
    #[test]
    fn every_length_and_alignment_matches_a_bitwise_crc() {
        let bytes: Vec<u8> = (0..2_100u32).map(|n| (n * n / 7) as u8).collect();
        for first in [0, 1, 12] {
            let mut register = u32::MAX;
            for end in first..bytes.len() {
                let input = &bytes[first..end];
                let (head, rest) = input.split_at(input.len() / 3);
                assert_eq!(crc32c(input), !register);
                assert_eq!(crc32c_append(crc32c(head), rest), !register);
                register = (0..8).fold(register ^ u32::from(bytes[end]), |bits, _| {
                    (bits >> 1) ^ ((bits & 1) * 0x82f6_3b78)
                });
            }
        }
    }
}
