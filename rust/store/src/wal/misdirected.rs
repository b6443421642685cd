//! Detects misdirected writes: blocks that the disk wrote to the wrong place.
//!
//! ```text
//!   told      | stripe 7 | stripe 8 | stripe 9 |        an append of stripe 8
//!   done      | stripe 8 | as it was | stripe 9 |       stripe 7 is gone, and what was acknowledged is not in its place
//! ```
//! A block says which stripe it is and whose, so a replay finds it: it counts as one more copy of its stripe, which is then written where
//! it belongs, and the wrong place is cleared. What was overwritten there comes from the blocks of other nodes, or is damage as any other. Only
//! whole blocks are looked for: a disk that errs is wrong by whole sectors of 4 KiB.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::Position;
use super::block::{self, BLOCK_BYTES, HEADER_BYTES, Header, Place};
use super::device::Shape;
use super::files::LogFile;
use super::heal::Healing;
use crate::error::LogError;

/// A block in a wrong place.
#[derive(Debug)]
pub(super) struct Stray {
    /// Where it was found.
    pub(super) file: LogFile,
    pub(super) offset: u64,
    /// Where it belongs.
    pub(super) stripe: u64,
    pub(super) block: Vec<u8>,
}

/// All of a log.
#[derive(Debug, Default)]
pub(super) struct Astray {
    blocks: Vec<Stray>,
}

/// Does a block with this header not belong into this slot of this stripe of a file? Files are recycled, and a stripe's number
/// modulo the stripes of a file stays.
pub(super) fn is_astray(header: &Header, shape: &Shape, index: u64, slot: usize) -> bool {
    usize::from(header.slot) != slot || header.stripe % shape.stripes_per_file != index
}

impl Astray {
    pub(super) fn add(&mut self, stray: Stray) {
        self.blocks.push(stray);
    }

    pub(super) fn len(&self) -> u64 {
        self.blocks.len() as u64
    }

    /// The blocks that belong to a stripe.
    pub(super) fn blocks_of(&self, stripe: u64) -> impl Iterator<Item = &[u8]> {
        let belongs = move |stray: &&Stray| stray.stripe == stripe;
        self.blocks
            .iter()
            .filter(belongs)
            .map(|stray| &*stray.block)
    }

    /// Does one of them lie in the stripe at this offset of a file?
    pub(super) fn lies_in(&self, path: &Path, offset: u64, shape: &Shape) -> bool {
        let stripe = offset..offset + shape.stripe_bytes() as u64;
        let here = |stray: &Stray| stray.file.path == path && stripe.contains(&stray.offset);
        self.blocks.iter().any(here)
    }

    /// Of stripes that are to be written where they belong, one whose place no other one's only copy lies in. A write of several stripes lies
    /// askew over itself: in the wrong order, a crash between two of them would lose one.
    pub(super) fn next_to_place(
        &self,
        rescued: &BTreeSet<u64>,
        shape: &Shape,
        files: &BTreeMap<u64, LogFile>,
    ) -> Option<u64> {
        let is_free = |stripe: &&u64| {
            let Some(file) = files.get(&shape.generation(**stripe)) else {
                return true;
            };
            let begin = shape.offset(**stripe);
            let place = begin..begin + shape.stripe_bytes() as u64;
            let is_needed = |stray: &Stray| {
                let of_another = stray.stripe != **stripe && rescued.contains(&stray.stripe);
                of_another && stray.file.path == file.path && place.contains(&stray.offset)
            };
            !self.blocks.iter().any(is_needed)
        };
        rescued.iter().find(is_free).or(rescued.first()).copied()
    }

    /// A spare file in which the first stripes of a generation went astray is the file of that generation.
    pub(super) fn claim(
        &self,
        shape: &Shape,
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

    /// Whatever was acknowledged was found: nothing of a later group lies where no replay has looked for its stripe. `group` is the one after
    /// the last.
    pub(super) fn check_taken(
        &self,
        group: u64,
        shape: &Shape,
        files: &BTreeMap<u64, LogFile>,
    ) -> Result<(), LogError> {
        for stray in &self.blocks {
            let place = Place {
                salt: shape.salt,
                stripe: stray.stripe,
                at: HEADER_BYTES,
            };
            let first = block::read_fragment(&stray.block, place);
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

    /// Clears wrong places that no replay reads now, and one of a later generation would. The others were written anew with their stripes.
    pub(super) fn clear(
        &self,
        shape: &Shape,
        trimmed: Position,
        kept: &BTreeMap<u64, LogFile>,
        healing: &mut Healing,
    ) {
        for stray in &self.blocks {
            let path = &stray.file.path;
            let generation = kept.iter().find(|(_, file)| file.path == *path);
            let index = stray.offset / shape.stripe_bytes() as u64;
            let was_read = generation.is_some_and(|(generation, _)| {
                generation * shape.stripes_per_file + index >= trimmed.stripe
            });
            if !was_read {
                healing.push([(stray.file.clone(), stray.offset, vec![0; BLOCK_BYTES])]);
            }
        }
    }
}
