//! Detects misdirected writes: blocks that the disk wrote to the wrong place.
//!
//! ```text
//!   intended   | stripe 7 | stripe 8 |    an append writes stripe 8
//!   actual     | stripe 8 | old data |    stripe 7 is overwritten, and acknowledged data is at the wrong offset
//! ```
//! Each block header has its stripe number and node, so replay can recognise a misdirected block and use it as one more
//! copy of its stripe. The stripe is then written to the right offset, and the wrong location is cleared. The
//! overwritten data is recovered from other nodes' blocks, or else handled like any other corruption.
//!
//! Only whole blocks are detected, on the assumption that a disk misdirects by multiples of 4 KiB.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use aurora_page::mark;

use super::Position;
use super::block::{self, BLOCK_BYTES, FragmentPosition, HEADER_BYTES, Header};
use super::device::WalGeometry;
use super::files::LogFile;
use super::heal::PendingRepairs;
use crate::error::LogError;

/// A block that was found at the wrong offset.
#[derive(Debug)]
pub(super) struct MisdirectedBlock {
    /// The file in which the block was found.
    pub(super) file: LogFile,
    pub(super) offset: u64,
    /// The stripe that the block belongs to.
    pub(super) stripe: u64,
    pub(super) block: Vec<u8>,
}

/// All misdirected blocks of a WAL.
#[derive(Debug, Default)]
pub(super) struct MisdirectedBlocks {
    blocks: Vec<MisdirectedBlock>,
}

/// Whether a block with this header does not belong in `slot` of the file's stripe `index`. Stripe numbers are compared
/// modulo the stripes per file, because a recycled file still has blocks from its earlier use.
pub(super) fn is_misdirected(
    header: &Header,
    shape: &WalGeometry,
    index: u64,
    slot: usize,
) -> bool {
    usize::from(header.slot) != slot || header.stripe % shape.stripes_per_file != index
}

impl MisdirectedBlocks {
    pub(super) fn add(&mut self, stray: MisdirectedBlock) {
        mark!("a WAL has a misdirected block");
        self.blocks.push(stray);
    }

    pub(super) fn len(&self) -> u64 {
        self.blocks.len() as u64
    }

    /// Returns the misdirected blocks that should have been written to `stripe`.
    pub(super) fn blocks_of(&self, stripe: u64) -> impl Iterator<Item = &[u8]> {
        let belongs = move |stray: &&MisdirectedBlock| stray.stripe == stripe;
        self.blocks
            .iter()
            .filter(belongs)
            .map(|stray| &*stray.block)
    }

    /// Whether a misdirected block occupies part of the stripe at this file offset.
    pub(super) fn occupies_stripe(&self, path: &Path, offset: u64, shape: &WalGeometry) -> bool {
        let stripe = offset..offset + shape.stripe_bytes() as u64;
        let is_in_stripe =
            |stray: &MisdirectedBlock| stray.file.path == path && stripe.contains(&stray.offset);
        self.blocks.iter().any(is_in_stripe)
    }

    /// `rescued` lists the stripes whose data survives only in misdirected blocks. Picks the next one to write to its
    /// proper offset, preferring one that does not overwrite the only copy of another.
    ///
    /// If a write of stripes 8 and 9 landed on 7 and 8, then 9 must be restored first. Restoring 8 first would
    /// overwrite the only copy of 9, and a crash at that point would lose it.
    pub(super) fn next_to_restore(
        &self,
        rescued: &BTreeSet<u64>,
        shape: &WalGeometry,
        files: &BTreeMap<u64, LogFile>,
    ) -> Option<u64> {
        let is_safe_to_restore = |stripe: &&u64| {
            let Some(file) = files.get(&shape.generation(**stripe)) else {
                return true;
            };
            let begin = shape.offset(**stripe);
            let stripe_range = begin..begin + shape.stripe_bytes() as u64;
            let is_needed = |stray: &MisdirectedBlock| {
                let of_another = stray.stripe != **stripe && rescued.contains(&stray.stripe);
                of_another && stray.file.path == file.path && stripe_range.contains(&stray.offset)
            };
            !self.blocks.iter().any(is_needed)
        };
        rescued
            .iter()
            .find(is_safe_to_restore)
            .or(rescued.first())
            .copied()
    }

    /// Takes a spare file back into use if it holds misdirected blocks of a generation (a file-sized section of the
    /// log) that has no file.
    pub(super) fn claim(
        &self,
        shape: &WalGeometry,
        start: u64,
        kept: &mut BTreeMap<u64, LogFile>,
        free: &mut Vec<LogFile>,
    ) {
        for stray in &self.blocks {
            let generation = shape.generation(stray.stripe);
            let spare = free.iter().position(|file| file.path == stray.file.path);
            if generation >= start
                && !kept.contains_key(&generation)
                && let Some(spare) = spare
            {
                kept.insert(generation, free.remove(spare));
            }
        }
    }

    /// Fails if a misdirected block belongs to a missing file and holds an append that was not replayed, which may have
    /// been acknowledged. `group` is the sequence number of the first append that was not replayed.
    pub(super) fn check_all_replayed(
        &self,
        group: u64,
        shape: &WalGeometry,
        files: &BTreeMap<u64, LogFile>,
    ) -> Result<(), LogError> {
        for stray in &self.blocks {
            let fragment_position = FragmentPosition {
                salt: shape.salt,
                stripe: stray.stripe,
                at: HEADER_BYTES,
            };
            let first = block::read_fragment(&stray.block, fragment_position);
            let is_later = first.is_some_and(|(fragment, _)| fragment.group >= group);
            if is_later && !files.contains_key(&shape.generation(stray.stripe)) {
                return Err(LogError::Damaged {
                    path: stray.file.path.clone(),
                    offset: stray.offset,
                    expected: "a block of this WAL file".into(),
                    got: "one of a later file, which is missing".into(),
                });
            }
        }
        Ok(())
    }

    /// Zeroes the misdirected blocks outside the replayed range, which a later replay would otherwise read. Those
    /// inside the range are overwritten when their stripes are repaired.
    pub(super) fn clear(
        &self,
        shape: &WalGeometry,
        trimmed: Position,
        kept: &BTreeMap<u64, LogFile>,
        pending_repairs: &mut PendingRepairs,
    ) {
        for stray in &self.blocks {
            let path = &stray.file.path;
            let generation = kept.iter().find(|(_, file)| file.path == *path);
            let index = stray.offset / shape.stripe_bytes() as u64;
            let was_read = generation.is_some_and(|(generation, _)| {
                generation * shape.stripes_per_file + index >= trimmed.stripe
            });
            if !was_read {
                pending_repairs.push([(stray.file.clone(), stray.offset, vec![0; BLOCK_BYTES])]);
            }
        }
    }
}
