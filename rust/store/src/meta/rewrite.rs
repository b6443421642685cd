//! Tracks metadata files that were found corrupt and must be rewritten from memory.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::error::StoreError;

/// Of one such file: whether it was written anew, and that may not have reached the disk. Then it only looks mended.
#[derive(Debug, Default)]
pub(crate) struct Rewrite(AtomicBool);

impl Rewrite {
    /// Writes the file anew if it was found damaged, or if the last time may not have reached the disk.
    pub(crate) fn mend<T>(
        &self,
        found: &Result<T, StoreError>,
        write: impl FnOnce() -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let is_damaged = matches!(found, Err(StoreError::Corrupt { .. }));
        if !is_damaged && !self.0.load(Ordering::Acquire) {
            return Ok(());
        }
        self.0.store(true, Ordering::Release);
        write()?;
        self.0.store(false, Ordering::Release);
        Ok(())
    }
}
