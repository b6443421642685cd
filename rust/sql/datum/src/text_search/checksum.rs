//! The checksum by which PostgreSQL sorts the lexemes of queries and shortens trigrams.

const TABLE: [u32; 256] = {
    let mut table = [0; 256];
    let mut byte = 0;
    while byte < table.len() {
        let (mut sum, mut bit) = (byte as u32, 0);
        while bit < 8 {
            sum = (sum >> 1) ^ ((sum & 1) * 0xedb8_8320);
            bit += 1;
        }
        table[byte] = sum;
        byte += 1;
    }
    table
};

/// It has the table of CRC-32 but shifts in the other direction, so no library computes it.
pub(super) fn checksum(bytes: &[u8]) -> u32 {
    !bytes.iter().fold(u32::MAX, |sum, byte| {
        TABLE[usize::from((sum >> 24) as u8 ^ byte)] ^ (sum << 8)
    })
}
