//! Moves a slot to the position that an LSN confirms.

use std::collections::VecDeque;

use super::history::History;
use super::lsn::{end_lsn, position_at};
use super::slots::HeldSlot;

/// A slot, and what has been decoded beyond its position.
pub struct Progress<'a> {
    pub held: &'a mut HeldSlot,
    /// The position of the last entry that has been dealt with.
    pub(super) done: u64,
    /// Since the slot's position: each new history with its position, and each pair of positions with none between.
    pub(super) histories: VecDeque<(u64, History)>,
    gaps: VecDeque<(u64, u64)>,
}

impl<'a> Progress<'a> {
    pub(super) fn new(held: &'a mut HeldSlot) -> Progress<'a> {
        Progress {
            done: held.slot.hold.position,
            histories: VecDeque::new(),
            gaps: VecDeque::new(),
            held,
        }
    }

    /// Notes that the next entry has been dealt with.
    pub(super) fn pass(&mut self, position: u64) {
        if position > self.done + 1 {
            self.gaps.push_back((self.done, position));
        }
        self.done = position;
    }

    /// Notes that the consumer has all changes up to an LSN. Returns whether the slot has moved, and so should be stored.
    pub fn confirm(&mut self, lsn: u64) -> bool {
        let (lsn, slot) = (lsn.min(end_lsn(self.done)), &mut self.held.slot);
        if lsn <= slot.confirmed || slot.hold.position == 0 {
            return false;
        }
        let mut position = position_at(lsn);
        while let Some(&(previous, next)) = self.gaps.front().filter(|gap| gap.0 <= position) {
            if position < next {
                position = previous;
                break;
            }
            self.gaps.pop_front();
        }
        while self
            .histories
            .front()
            .is_some_and(|(since, _)| *since <= position)
        {
            slot.history = self.histories.pop_front().unwrap_or_default().1;
        }
        (slot.hold.position, slot.confirmed) = (position, lsn);
        true
    }
}
