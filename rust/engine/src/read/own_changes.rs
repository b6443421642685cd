//! A cursor's window on its transaction's changes.
//!
//! Any number of changes can fall into one leaf, as when a transaction fills an empty table. So the cursor reads them a
//! window at a time, and treats the end of the window as the end of the leaf.

use aurora_page::KeyBuf;

use crate::error::EngineError;
use crate::storage::btree::Fences;
use crate::txn::{Write, WriteCursor};

/// The first window is small, because many readers stop after a few rows. Each further window is twice as large.
const WINDOW_ROWS_MIN: usize = 32;
const WINDOW_ROWS_MAX: usize = 1024;
const WINDOW_BYTES_MAX: usize = 256 << 10;

pub(super) struct OwnChanges {
    /// The changes in the window, in ascending key order.
    pub window: Vec<(KeyBuf, Write)>,
    rest: Box<WriteCursor>,
    reverse: bool,
}

impl OwnChanges {
    pub fn new(rest: Box<WriteCursor>, reverse: bool) -> OwnChanges {
        let window = Vec::new();
        OwnChanges {
            window,
            rest,
            reverse,
        }
    }

    /// Where the window ends, as a fence: inclusive in a reverse scan, and exclusive otherwise. `None` for the last one.
    fn edge(&self) -> Option<&KeyBuf> {
        let next = self.rest.peek()?;
        Some(
            &if self.reverse {
                self.window.first()?
            } else {
                next
            }
            .0,
        )
    }

    /// Reads the next window, if the scan has reached the end of this one. `position` is the bound of the key range
    /// that advances with the scan.
    pub fn slide_to(&mut self, position: Option<&KeyBuf>) -> Result<(), EngineError> {
        if !self.window.is_empty() && self.edge().is_none_or(|edge| Some(edge) != position) {
            return Ok(());
        }
        let rows = (2 * self.window.len()).clamp(WINDOW_ROWS_MIN, WINDOW_ROWS_MAX);
        let (mut window, mut bytes) = (std::mem::take(&mut self.window), 0);
        window.clear();
        while window.len() < rows
            && bytes < WINDOW_BYTES_MAX
            && let Some(change) = self.rest.next()?
        {
            bytes += change.1.weight();
            window.push(change);
        }
        if self.reverse {
            window.reverse();
        }
        self.window = window;
        Ok(())
    }

    /// Narrows a leaf's fences to the window.
    pub fn clip(&self, fences: &mut Fences) {
        let Some(edge) = self.edge() else { return };
        if self.reverse && fences.lower.as_ref().is_none_or(|lower| lower < edge) {
            fences.lower = Some(edge.clone());
        } else if !self.reverse && fences.upper.as_ref().is_none_or(|upper| upper > edge) {
            fences.upper = Some(edge.clone());
        }
    }
}
