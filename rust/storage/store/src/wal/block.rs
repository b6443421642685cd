//! The byte layout of WAL blocks and fragments. A *group* is the entries of one append, and is split into *fragments*
//! at block boundaries. A *stripe* is one block per node, each with the same fragments.
//!
//! ```text
//!   block header, 40 bytes                          fragment header, 24 bytes
//!    0  magic       u32                              0  header crc  u32   of bytes 4..24
//!    4  crc         u32   of bytes 8..40             4  body crc    u32
//!    8  format      u16                              8  length      u16   of the body
//!   10  slot        u8    which block of the stripe 10  flags       u16   1 = last of its group
//!   11  slots       u8    blocks in the stripe      12  index       u32   in its group, from 0
//!   12  node        u16   whose block               16  group       u64
//!   14  zero        u16                             24  body
//!   16  stripe      u64
//!   24  trim group  u64   everything before it is in layers
//!   32  trim stripe u64
//! ```
//! `stripe` and `group` are sequence numbers. `trim group` and `trim stripe` form the *trim mark*: the group at which
//! replay starts, and the stripe in which to look for it.

use aurora_page::{crc32c, crc32c_append, inject_bug, mark, u16_at, u32_at, u64_at};
use aurora_proto::NodeSet;

use super::Position;

pub(super) const BLOCK_BYTES: usize = 4096;
pub(super) const HEADER_BYTES: usize = 40;
pub(super) const FRAGMENT_HEADER_BYTES: usize = 24;
pub(super) const FORMAT: u16 = 1;
const MAGIC: u32 = u32::from_le_bytes(*b"AUlb");
const LAST: u16 = 1;
/// The minimum size of a fragment at the end of a block, unless the fragment completes its group.
const FRAGMENT_BODY_MIN: usize = 32;

const _: () = assert!(HEADER_BYTES + FRAGMENT_HEADER_BYTES + FRAGMENT_BODY_MIN < BLOCK_BYTES);
const _: () = assert!(BLOCK_BYTES <= u16::MAX as usize);

/// The checksum seed of a stripe.
fn seed(salt: u64, stripe: u64) -> u32 {
    crc32c_append(crc32c(&salt.to_le_bytes()), &stripe.to_le_bytes())
}

/// A block header that passed its checksum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) format: u16,
    pub(super) slot: u8,
    pub(super) slots: u8,
    pub(super) node: u16,
    pub(super) stripe: u64,
    pub(super) trimmed: Position,
}

/// Parses and verifies a block header. Its checksum is seeded with the salt alone, so a block can be identified without
/// knowing its stripe.
pub(super) fn read_header(block: &[u8], salt: u64) -> Option<Header> {
    if u32_at(block, 0) != MAGIC {
        return None;
    }
    let crc = crc32c_append(crc32c(&salt.to_le_bytes()), &block[8..HEADER_BYTES]);
    (crc == u32_at(block, 4)).then(|| Header {
        format: u16_at(block, 8),
        slot: block[10],
        slots: block[11],
        node: u16_at(block, 12),
        stripe: u64_at(block, 16),
        trimmed: Position {
            group: u64_at(block, 24),
            stripe: u64_at(block, 32),
        },
    })
}

/// Appends an empty stripe: for each node, a block header followed by zeros.
pub(super) fn push_stripe(
    out: &mut Vec<u8>,
    nodes: NodeSet,
    salt: u64,
    stripe: u64,
    trimmed: Position,
) {
    for (slot, node) in nodes.iter().enumerate() {
        let at = out.len();
        out.resize(at + BLOCK_BYTES, 0);
        let block = &mut out[at..];
        block[0..4].copy_from_slice(&MAGIC.to_le_bytes());
        block[8..10].copy_from_slice(&FORMAT.to_le_bytes());
        block[10] = slot as u8;
        block[11] = nodes.len() as u8;
        block[12..14].copy_from_slice(&node.0.to_le_bytes());
        block[16..24].copy_from_slice(&stripe.to_le_bytes());
        block[24..32].copy_from_slice(&trimmed.group.to_le_bytes());
        block[32..40].copy_from_slice(&trimmed.stripe.to_le_bytes());
        let crc = crc32c_append(crc32c(&salt.to_le_bytes()), &block[8..HEADER_BYTES]);
        block[4..8].copy_from_slice(&crc.to_le_bytes());
    }
}

/// How many of a group's remaining `body` bytes fit in a block that is filled up to `at`. Zero means start a new block.
pub(super) fn fitting_bytes(at: usize, body: usize) -> usize {
    let fitting_bytes = BLOCK_BYTES.saturating_sub(at + FRAGMENT_HEADER_BYTES);
    if fitting_bytes >= body.min(FRAGMENT_BODY_MIN) {
        fitting_bytes.min(body)
    } else {
        0
    }
}

/// Replaces the trim mark (the position where replay starts) in the block headers of a stripe.
pub(super) fn set_mark(
    bytes: &mut [u8],
    nodes: NodeSet,
    salt: u64,
    stripe: u64,
    trimmed: Position,
) {
    let mut marked = Vec::with_capacity(bytes.len());
    push_stripe(&mut marked, nodes, salt, stripe, trimmed);
    let headers = marked.chunks_exact(BLOCK_BYTES);
    for (block, header) in bytes.chunks_exact_mut(BLOCK_BYTES).zip(headers) {
        block[..HEADER_BYTES].copy_from_slice(&header[..HEADER_BYTES]);
    }
}

/// The position of a fragment, which seeds its checksums.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FragmentPosition {
    pub(super) salt: u64,
    pub(super) stripe: u64,
    /// Offset in the block.
    pub(super) at: usize,
}

impl FragmentPosition {
    fn seed(&self) -> u32 {
        crc32c_append(
            seed(self.salt, self.stripe),
            &(self.at as u16).to_le_bytes(),
        )
    }
}

/// The fields of a fragment header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fragment {
    pub(super) group: u64,
    pub(super) index: u32,
    pub(super) last: bool,
    pub(super) len: usize,
}

/// Checksums a fragment once, and writes it into every block of a stripe.
pub(super) fn put_fragment(
    stripe: &mut [u8],
    position: FragmentPosition,
    fragment: Fragment,
    body: &[u8],
) {
    put_with_header(
        stripe,
        position,
        &fragment_header(position, fragment, body),
        body,
    );
}

/// The header of a fragment, with its checksums.
pub(super) type FragmentHeader = [u8; FRAGMENT_HEADER_BYTES];

/// Encodes a fragment's header, with checksums seeded by its position.
pub(super) fn fragment_header(
    position: FragmentPosition,
    fragment: Fragment,
    body: &[u8],
) -> FragmentHeader {
    let seed = position.seed();
    let mut header = [0u8; FRAGMENT_HEADER_BYTES];
    header[4..8].copy_from_slice(&crc32c_append(seed, body).to_le_bytes());
    header[8..10].copy_from_slice(&(body.len() as u16).to_le_bytes());
    header[10..12].copy_from_slice(&(if fragment.last { LAST } else { 0 }).to_le_bytes());
    header[12..16].copy_from_slice(&fragment.index.to_le_bytes());
    header[16..24].copy_from_slice(&fragment.group.to_le_bytes());
    let crc = crc32c_append(seed, &header[4..]);
    header[0..4].copy_from_slice(&crc.to_le_bytes());
    header
}

/// Copies a checksummed fragment into every block of a stripe.
pub(super) fn put_with_header(
    stripe: &mut [u8],
    position: FragmentPosition,
    header: &FragmentHeader,
    body: &[u8],
) {
    let start = position.at + FRAGMENT_HEADER_BYTES;
    for block in stripe.chunks_exact_mut(BLOCK_BYTES) {
        block[position.at..start].copy_from_slice(header);
        block[start..start + body.len()].copy_from_slice(body);
    }
}

/// Reads and verifies a fragment in one block. The header's checksum is verified before the length is used.
pub(super) fn read_fragment(block: &[u8], position: FragmentPosition) -> Option<(Fragment, &[u8])> {
    let start = position.at + FRAGMENT_HEADER_BYTES;
    let header = block.get(position.at..start)?;
    let seed = position.seed();
    if crc32c_append(seed, &header[4..]) != u32_at(header, 0) {
        return None;
    }
    let len = usize::from(u16_at(header, 8));
    let body = block.get(start..start + len)?;
    let whole = crc32c_append(seed, body) == u32_at(header, 4);
    mark!("a WAL has a torn fragment" if !whole);
    inject_bug!(TornTailAccepted => let whole = true);
    if !whole {
        return None;
    }
    let last = u16_at(header, 10) & LAST != 0;
    Some((
        Fragment {
            group: u64_at(header, 16),
            index: u32_at(header, 12),
            last,
            len,
        },
        body,
    ))
}

/// Reads a fragment from the first block that has an intact copy.
pub(super) fn any_copy<'b>(
    mut blocks: impl Iterator<Item = &'b [u8]>,
    position: FragmentPosition,
) -> Option<(Fragment, &'b [u8])> {
    blocks.find_map(|b| read_fragment(b, position))
}

#[cfg(test)]
mod tests {
    use super::*;
    use aurora_proto::NodeId;

    #[test]
    fn a_fragment_is_valid_only_at_its_position() {
        let nodes = NodeSet::one(NodeId(0)).with(NodeId(3));
        let mut stripe = Vec::new();
        push_stripe(&mut stripe, nodes, 7, 5, Position::START);
        let position = FragmentPosition {
            salt: 7,
            stripe: 5,
            at: HEADER_BYTES,
        };
        let fragment = Fragment {
            group: 9,
            index: 0,
            last: true,
            len: 3,
        };
        put_fragment(&mut stripe, position, fragment, b"abc");
        for block in stripe.chunks(BLOCK_BYTES) {
            assert_eq!(
                read_fragment(block, position),
                Some((fragment, &b"abc"[..]))
            );
            assert_eq!(
                read_fragment(
                    block,
                    FragmentPosition {
                        stripe: 6,
                        ..position
                    }
                ),
                None
            );
            assert_eq!(
                read_fragment(
                    block,
                    FragmentPosition {
                        salt: 8,
                        ..position
                    }
                ),
                None
            );
            assert!(read_header(block, 8).is_none());
        }
        let second = read_header(&stripe[BLOCK_BYTES..], 7).expect("header");
        assert_eq!(
            (second.slot, second.slots, second.node, second.stripe),
            (1, 2, 3, 5)
        );
    }

    #[test]
    fn any_flipped_bit_is_seen() {
        let mut stripe = Vec::new();
        push_stripe(&mut stripe, NodeSet::one(NodeId(0)), 1, 2, Position::START);
        let position = FragmentPosition {
            salt: 1,
            stripe: 2,
            at: HEADER_BYTES,
        };
        put_fragment(
            &mut stripe,
            position,
            Fragment {
                group: 1,
                index: 0,
                last: true,
                len: 8,
            },
            b"12345678",
        );
        for byte in 0..HEADER_BYTES + FRAGMENT_HEADER_BYTES + 8 {
            for bit in 0..8 {
                stripe[byte] ^= 1 << bit;
                let seen =
                    read_header(&stripe, 1).is_none() || read_fragment(&stripe, position).is_none();
                assert!(seen, "byte {byte} bit {bit}");
                stripe[byte] ^= 1 << bit;
            }
        }
    }
}
