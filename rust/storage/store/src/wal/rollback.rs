//! Rolls back an append that ran out of disk space.
//!
//! A copy-on-write file system needs new blocks even to overwrite zeros, so a write to preallocated space can still
//! fail. The content of the affected stripes is then unknown, so the sync is never simply retried:
//!
//! 1. Every WAL's in-memory tail returns to its state before the append, which fails with [`LogError::Full`].
//! 2. Before the next append, those stripes are rewritten from memory with their earlier content, and synced.
//!
//! The WAL rejects appends until step 2 succeeds. A crash before that may leave the append complete or torn, like any
//! crash during an append.

use std::ops::Range;

use super::block::BLOCK_BYTES;
use super::device::{LogDevice, Tail};
use crate::error::{LogError, is_full};

/// The state of the WAL's tail before the latest group (append).
#[derive(Debug, Default)]
pub(super) struct Rollback {
    /// The last stripe's bytes. Saved only if the group began in the next stripe, or is large.
    buf: Vec<u8>,
    /// Whether the group is too large to buffer at once. It is then written in chunks, each of which overwrites the
    /// tail's buffer.
    is_large: bool,
    stripe: u64,
    block_offset: usize,
    group: u64,
    /// Stripes that may hold parts of a rolled-back group.
    dirty: Range<u64>,
}

impl Tail {
    /// Saves the tail's state before a group is added.
    pub(super) fn save(&mut self, is_large: bool) {
        let saved = &mut self.rollback;
        saved.is_large = is_large;
        if is_large {
            saved.buf.clone_from(&self.buf);
        }
        (saved.stripe, saved.block_offset, saved.group) = (self.stripe, self.at, self.group);
    }

    /// Empties the buffer for a group that begins in the next stripe, and saves the full stripe that it held for a
    /// rollback.
    pub(super) fn save_full_stripe(&mut self) {
        std::mem::swap(&mut self.buf, &mut self.rollback.buf);
        self.buf.clear();
    }

    /// Schedules the last stripe to be rewritten from memory, along with any rolled-back stripes after it.
    pub(super) fn mark_last_stripe_dirty(&mut self) {
        let dirty = &mut self.rollback.dirty;
        *dirty = self.stripe..dirty.end.max(self.stripe + 1);
    }

    /// Rolls back the latest group, which started in stripe `first`.
    pub(super) fn restore(&mut self, first: u64, stripe_bytes: usize) {
        let saved = &mut self.rollback;
        saved.dirty = first..self.stripe + 1;
        if first == saved.stripe && !saved.is_large {
            // Restore the stripe by zeroing it from the saved offset on, because the group only added fragments where
            // there were zeros.
            self.buf.truncate(stripe_bytes);
            for block in self.buf.chunks_exact_mut(BLOCK_BYTES) {
                block[saved.block_offset..].fill(0);
            }
        } else {
            std::mem::swap(&mut self.buf, &mut saved.buf);
        }
        (self.stripe, self.at, self.group) = (saved.stripe, saved.block_offset, saved.group);
    }
}

impl LogDevice {
    /// Overwrites the on-disk remains of a rolled-back group. Any failure other than a full disk makes the WAL reject
    /// all further appends.
    pub(super) fn erase_rolled_back(&self, tail: &mut Tail) -> Result<(), LogError> {
        let dirty = tail.rollback.dirty.clone();
        if dirty.is_empty() {
            return Ok(());
        }
        let mut stripes = vec![0; (dirty.end - dirty.start) as usize * self.shape.stripe_bytes()];
        if dirty.start == tail.stripe {
            stripes[..tail.buf.len()].copy_from_slice(&tail.buf);
        }
        // Erase the last file first. A file whose stripes are all zeroed counts as unused, so in the opposite order a
        // crash could leave an unused file before a used one, which replay would report as a missing WAL file.
        for piece in self.pieces(dirty)?.iter().rev() {
            if let Err(error) = piece.check(piece.write(&stripes).run()) {
                return Err(self.full_or_poisoned(tail, error));
            }
        }
        tail.rollback.dirty = Range::default();
        Ok(())
    }

    /// Classifies a failed write: a full disk can be retried, and any other error poisons the WAL, which then rejects
    /// all appends.
    pub(super) fn full_or_poisoned(&self, tail: &mut Tail, error: LogError) -> LogError {
        let path = self.dir.clone();
        match error {
            LogError::Io { source, .. } if is_full(&source) => LogError::Full {
                path,
                needed: tail.buf.len() as u64,
                source,
            },
            error => self.poison(tail, &error),
        }
    }

    /// Makes the WAL refuse all further appends.
    pub(super) fn poison(&self, tail: &mut Tail, error: &LogError) -> LogError {
        let (path, reason) = (
            self.dir.clone(),
            tail.poison.insert(error.to_string()).clone(),
        );
        LogError::Poisoned { path, reason }
    }
}
