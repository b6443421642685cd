//! Tracks metadata files that were found corrupt and must be rewritten from memory.

use std::sync::atomic::{AtomicBool, Ordering};

use aurora_page::mark;

use crate::error::StoreError;

/// Set from the start of a rewrite until one succeeds. After a failed rewrite the file may read correctly without being
/// durable, so reading it cannot show that a retry is needed.
#[derive(Debug, Default)]
pub(crate) struct Rewrite(AtomicBool);

impl Rewrite {
    /// Calls `write` if `found` reports corruption, or if the previous rewrite failed.
    pub(crate) fn repair_if_corrupt<T>(
        &self,
        found: &Result<T, StoreError>,
        write: impl FnOnce() -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let is_damaged = matches!(found, Err(StoreError::Corrupt { .. }));
        if !is_damaged && !self.0.load(Ordering::Acquire) {
            return Ok(());
        }
        mark!("a failed rewrite of a metadata file is repeated" if !is_damaged);
        self.0.store(true, Ordering::Release);
        write()?;
        self.0.store(false, Ordering::Release);
        Ok(())
    }
}
