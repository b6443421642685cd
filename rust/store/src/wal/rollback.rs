//! Takes back an append that found the disk full.
//!
//! A copy-on-write file system needs new blocks even to overwrite zeros, so a write to a reserved part of the WAL can still fail for
//! lack of space. Nothing is known about the stripes of that write afterwards, and they are never synced again as they are:
//!
//! ```text
//!   at once                  every WAL's tail returns to its state before the group, and the append fails as full
//!   before the next append   those stripes are written again from memory, as they were before the group, and synced
//! ```
//! Until the second step succeeds the WAL takes nothing. A crash before it may leave the group whole or torn, like any crash in an append.

use std::ops::Range;

use super::block::BLOCK_BYTES;
use super::device::{LogDevice, Tail};
use crate::error::{LogError, is_full};

/// A tail as it was before the latest group.
#[derive(Debug, Default)]
pub(super) struct Rollback {
    /// Its bytes, if it was full and the group began in the next stripe, or if the group is large.
    buf: Vec<u8>,
    /// Whether the group is written in steps, which reuse the tail's buffer.
    is_large: bool,
    stripe: u64,
    at: usize,
    group: u64,
    /// Stripes that may hold parts of a group that was taken back.
    dirty: Range<u64>,
}

impl Tail {
    /// Remembers the tail, before a group is laid out behind it.
    pub(super) fn save(&mut self, is_large: bool) {
        let saved = &mut self.rollback;
        saved.is_large = is_large;
        if is_large {
            saved.buf.clone_from(&self.buf);
        }
        (saved.stripe, saved.at, saved.group) = (self.stripe, self.at, self.group);
    }

    /// Empties the buffer for a group that begins in the next stripe, and keeps the full one for a rollback.
    pub(super) fn set_aside(&mut self) {
        std::mem::swap(&mut self.buf, &mut self.rollback.buf);
        self.buf.clear();
    }

    /// Has the last stripe written again from memory, along with what was taken back behind it.
    pub(super) fn doubt_last_stripe(&mut self) {
        let dirty = &mut self.rollback.dirty;
        *dirty = self.stripe..dirty.end.max(self.stripe + 1);
    }

    /// Forgets the latest group, which was to be written from stripe `first` on.
    pub(super) fn restore(&mut self, first: u64, stripe_bytes: usize) {
        let saved = &mut self.rollback;
        saved.dirty = first..self.stripe + 1;
        if first == saved.stripe && !saved.is_large {
            // The group only added fragments where there were zeros.
            self.buf.truncate(stripe_bytes);
            for block in self.buf.chunks_exact_mut(BLOCK_BYTES) {
                block[saved.at..].fill(0);
            }
        } else {
            std::mem::swap(&mut self.buf, &mut saved.buf);
        }
        (self.stripe, self.at, self.group) = (saved.stripe, saved.at, saved.group);
    }
}

impl LogDevice {
    /// Overwrites what is left on disk of a group that was taken back. Any failure but a full disk poisons the WAL.
    pub(super) fn erase_rolled_back(&self, tail: &mut Tail) -> Result<(), LogError> {
        let dirty = tail.rollback.dirty.clone();
        if dirty.is_empty() {
            return Ok(());
        }
        let mut stripes = vec![0; (dirty.end - dirty.start) as usize * self.shape.stripe_bytes()];
        if dirty.start == tail.stripe {
            stripes[..tail.buf.len()].copy_from_slice(&tail.buf);
        }
        // Backwards: a file keeps its first stripe for as long as the next file has one.
        for piece in self.pieces(dirty)?.iter().rev() {
            if let Err(error) = piece.check(piece.write(&stripes).run()) {
                return Err(self.full_or_poisoned(tail, error));
            }
        }
        tail.rollback.dirty = Range::default();
        Ok(())
    }

    /// The outcome of a write that failed.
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
