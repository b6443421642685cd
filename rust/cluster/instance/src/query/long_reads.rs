//! Checks for cancellation and for the memory budget before a query reads each long value (one in overflow pages).
//!
//! The rows of a leaf are evaluated together, and one leaf can refer to gigabytes in overflow pages.

use std::cell::Cell;

use aurora_memory::{Claim, held};
use aurora_os::error::{Error, Result};
use aurora_page::OverflowRef;
use aurora_scan::{ScanError, set_memory_check};

use crate::query::fold::QueryError;

/// Tracks the memory of the overflow values that this thread reads while it evaluates a set of leaves.
pub struct LongReads<'a> {
    interrupt: &'a dyn Fn() -> bool,
    /// The baseline of the thread's memory use. Anything above it is attributed to the overflow values, and to results
    /// computed from them.
    held_before: Cell<usize>,
    /// The error that stopped the query. It is saved here because the evaluator propagates only an error's text.
    failed: Cell<Option<QueryError>>,
}

impl<'a> LongReads<'a> {
    /// Starts the accounting. Long strings that the query computes are checked against the budget too.
    pub fn new(interrupt: &'a dyn Fn() -> bool) -> LongReads<'a> {
        set_memory_check(|kept| wait_for_memory(kept, 0, &|| false));
        LongReads {
            interrupt,
            held_before: Cell::new(held()),
            failed: Cell::new(None),
        }
    }

    /// Fetches a value, unless the query is interrupted or the memory budget has no room.
    ///
    /// # Errors
    /// A message for the evaluator. [`LongReads::finish`] returns the underlying error.
    pub fn read(
        &self,
        reference: OverflowRef,
        fetch: impl FnOnce() -> Result<Vec<u8>>,
    ) -> Result<Vec<u8>, String> {
        if let Err(failed) = self.admit(reference.len as usize) {
            let text = failed.to_string();
            self.failed.set(Some(failed));
            return Err(text);
        }
        let expected = held() + reference.len as usize;
        let fetched = fetch();
        // Add to the baseline whatever the fetch allocated besides the value. Those are pages that belong to the buffer
        // pool.
        self.held_before
            .set((self.held_before.get() + held()).saturating_sub(expected));
        fetched.map_err(|error| error.to_string())
    }

    fn admit(&self, bytes: usize) -> Result<(), QueryError> {
        let kept = held().saturating_sub(self.held_before.get());
        let room = wait_for_memory(kept, bytes, self.interrupt);
        match (self.interrupt)() {
            true => Err(Error::Interrupted.into()),
            false => Ok(room?),
        }
    }

    /// Returns the error that stopped the reads, if any. Call it before using the evaluator's result.
    ///
    /// # Errors
    /// [`Error::Interrupted`] in the outer `Result`, and a lack of memory in the inner one.
    pub fn finish(&self) -> Result<Result<(), ScanError>> {
        QueryError::split(self.failed.take().map_or(Ok(()), Err))
    }
}

/// Waits until the memory budget allows `bytes` more. `kept` is the size of the long values that the thread still
/// holds.
fn wait_for_memory(
    kept: usize,
    bytes: usize,
    interrupt: &dyn Fn() -> bool,
) -> Result<(), ScanError> {
    // Also require space for two copies of the retained values, which a grouped query makes. A filter drops each value
    // at once, and so retains none.
    let room = Claim::new(kept, 2 * kept + bytes, interrupt);
    room.map(drop).map_err(|shortage| ScanError::Memory {
        limit: shortage.limit,
        got: shortage.needed,
    })
}
