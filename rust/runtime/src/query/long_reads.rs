//! Lets a query stop between two of the long values that it reads.
//!
//! The rows of a leaf are evaluated together, and one leaf can refer to gigabytes in overflow pages.

use std::cell::Cell;

use aurora_memory::{Claim, held};
use aurora_page::OverflowRef;
use aurora_scan::{ScanError, check_room_with};

use crate::error::Error;
use crate::query::fold::Failed;

/// The long values that this thread reads for some pages.
pub struct LongReads<'a> {
    interrupt: &'a dyn Fn() -> bool,
    /// What the thread holds apart from these values and what was computed of them.
    held_before: Cell<usize>,
    /// The evaluator passes on only the text of a reader's error.
    failed: Cell<Option<Failed>>,
}

impl<'a> LongReads<'a> {
    /// None has been read yet. The long strings that the query computes must find room in the budget too.
    pub fn new(interrupt: &'a dyn Fn() -> bool) -> LongReads<'a> {
        check_room_with(|kept| find_room(kept, 0, &|| false));
        LongReads {
            interrupt,
            held_before: Cell::new(held()),
            failed: Cell::new(None),
        }
    }

    /// Fetches a value, unless the query is interrupted or the memory budget has no room.
    ///
    /// # Errors
    /// A text for the evaluator. [`LongReads::finish`] gives the reason for a stop.
    pub fn read(
        &self,
        reference: OverflowRef,
        fetch: impl FnOnce() -> Result<Vec<u8>, Error>,
    ) -> Result<Vec<u8>, String> {
        if let Err(failed) = self.admit(reference.len as usize) {
            let text = failed.to_string();
            self.failed.set(Some(failed));
            return Err(text);
        }
        let expected = held() + reference.len as usize;
        let fetched = fetch();
        // The pages that it has read belong to the buffer pool.
        self.held_before
            .set((self.held_before.get() + held()).saturating_sub(expected));
        fetched.map_err(|error| error.to_string())
    }

    fn admit(&self, bytes: usize) -> Result<(), Failed> {
        let kept = held().saturating_sub(self.held_before.get());
        let room = find_room(kept, bytes, self.interrupt);
        match (self.interrupt)() {
            true => Err(Error::Interrupted.into()),
            false => Ok(room?),
        }
    }

    /// Call it before looking at the evaluator's result.
    ///
    /// # Errors
    /// [`Error::Interrupted`] outside, and a lack of memory inside.
    pub fn finish(&self) -> Result<Result<(), ScanError>, Error> {
        Failed::split(self.failed.take().map_or(Ok(()), Err))
    }
}

/// Waits until the budget has room for more `bytes`, beside the long values that a thread has `kept`.
fn find_room(kept: usize, bytes: usize, interrupt: &dyn Fn() -> bool) -> Result<(), ScanError> {
    // A filter drops each value at once. Groups keep them, and then make two copies.
    let room = Claim::new(kept, 2 * kept + bytes, interrupt);
    room.map(drop).map_err(|shortage| ScanError::Memory {
        limit: shortage.limit,
        got: shortage.needed,
    })
}
