//! Spilled groups, divided into partitions by the hash of their keys.
//!
//! All partial states of a group lie in one partition, so threads can combine partitions independently.
//!
//! ```text
//!   block    entries, until they reach the block size
//!   entry    hash u64, big-endian | length u32, little-endian | the encoded group
//! ```

use aurora_os::error::{Error, Result};
use aurora_scan::{Job, Partial};

use crate::query::spill_blocks::{Block, BlockStore};

const PARTITIONS_MIN: usize = 16;
const PARTITIONS_MAX: usize = 256;
const BLOCK_BYTES_MIN: usize = 2 << 10;
const BLOCK_BYTES_MAX: usize = 64 << 10;
/// The open blocks of one thread hold up to this fraction of the query's memory.
const BUFFER_FRACTION: usize = 128;

/// The partial states of the groups whose hashes begin with the same bits.
pub(super) struct Partition {
    blocks: Vec<Block>,
    /// The size of the encoded groups.
    bytes: usize,
    lowest_hash: u64,
    highest_hash: u64,
}

/// Divides groups into partitions, by the bits of their hashes that follow a common prefix.
pub(super) struct Partitioner<'s> {
    blocks: &'s BlockStore,
    partitions: Vec<(Partition, Vec<u8>)>,
    prefix_bits: u32,
    block_bytes: usize,
}

/// One partial state of a group.
pub(super) struct Entry<'b> {
    hash: u64,
    pub(super) group: &'b [u8],
}

impl<'s> Partitioner<'s> {
    /// All partitioners of one job and prefix assign a hash to the same position.
    pub(super) fn new(blocks: &'s BlockStore, job: &Job, prefix_bits: u32) -> Self {
        let buffer_bytes = job.memory_max() / BUFFER_FRACTION;
        let fitting = (buffer_bytes / BLOCK_BYTES_MIN).clamp(PARTITIONS_MIN, PARTITIONS_MAX);
        let count = 1 << fitting.ilog2();
        let empty = || Partition {
            blocks: Vec::new(),
            bytes: 0,
            lowest_hash: u64::MAX,
            highest_hash: 0,
        };
        Partitioner {
            blocks,
            partitions: (0..count).map(|_| (empty(), Vec::new())).collect(),
            prefix_bits,
            block_bytes: (buffer_bytes / count).clamp(BLOCK_BYTES_MIN, BLOCK_BYTES_MAX),
        }
    }

    /// Moves all groups out of a partial result.
    pub(super) fn take(&mut self, partial: &mut Partial) -> Result<()> {
        partial.drain_encoded(|hash, group| {
            let hash = u64::from_be_bytes(hash.try_into().map_err(Error::corrupt)?);
            self.push(&Entry { hash, group })
        })
    }

    #[inline]
    pub(super) fn push(&mut self, &Entry { hash, group }: &Entry<'_>) -> Result<()> {
        let position = (hash << self.prefix_bits) >> (u64::BITS - self.partitions.len().ilog2());
        let (partition, block) = &mut self.partitions[position as usize];
        partition.bytes += group.len();
        partition.lowest_hash = partition.lowest_hash.min(hash);
        partition.highest_hash = partition.highest_hash.max(hash);
        block.extend_from_slice(&hash.to_be_bytes());
        block.extend_from_slice(&(group.len() as u32).to_le_bytes());
        block.extend_from_slice(group);
        if block.len() >= self.block_bytes {
            partition.blocks.push(self.blocks.put(block)?);
            block.clear();
            // A large group must not leave a large buffer in every partition.
            block.shrink_to(2 * self.block_bytes);
        }
        Ok(())
    }

    /// Writes the open blocks, and returns a partition for each position.
    pub(super) fn finish(self) -> Result<Vec<Partition>> {
        let close = |(mut partition, block): (Partition, Vec<u8>)| {
            if !block.is_empty() {
                partition.blocks.push(self.blocks.put(&block)?);
            }
            Ok(partition)
        };
        self.partitions.into_iter().map(close).collect()
    }
}

impl Partition {
    pub(super) fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds the partition that another partitioner has written at the same position.
    pub(super) fn append(&mut self, other: Partition) {
        self.blocks.extend(other.blocks);
        self.bytes += other.bytes;
        self.lowest_hash = self.lowest_hash.min(other.lowest_hash);
        self.highest_hash = self.highest_hash.max(other.highest_hash);
    }

    /// The number of leading bits that all hashes share. `None` if the hashes are equal, so that no bit divides them.
    pub(super) fn prefix_bits(&self) -> Option<u32> {
        let differing = self.lowest_hash ^ self.highest_hash;
        (differing != 0).then(|| differing.leading_zeros())
    }

    pub(super) fn blocks(&self) -> &[Block] {
        &self.blocks
    }
}

/// Returns the entries of a block, which may be read into `buffer`.
pub(super) fn entries_of<'b>(block: &'b Block, buffer: &'b mut Vec<u8>) -> Result<Vec<Entry<'b>>> {
    let (mut rest, mut entries) = (block.read(buffer)?, Vec::new());
    while !rest.is_empty() {
        let cut_off = || Error::corrupt("a spilled group is cut off");
        entries.push(next_entry(&mut rest).ok_or_else(cut_off)?);
    }
    Ok(entries)
}

fn next_entry<'b>(bytes: &mut &'b [u8]) -> Option<Entry<'b>> {
    let (hash, rest) = bytes.split_first_chunk()?;
    let (len, rest) = rest.split_first_chunk()?;
    let group;
    (group, *bytes) = rest.split_at_checked(u32::from_le_bytes(*len) as usize)?;
    let hash = u64::from_be_bytes(*hash);
    Some(Entry { hash, group })
}
