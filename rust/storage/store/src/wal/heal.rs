//! The writes that follow a WAL replay: repairing blocks, truncating a torn tail, and rewriting the last append.
//!
//! They are deferred until the caller has compared the WALs of the disk and decided to use this one. An apparent torn
//! tail may be half of an append whose next file was merely moved away, and a failed open must not destroy that half.

use std::collections::BTreeMap;

use super::files::LogFile;
use crate::error::LogError;

/// A pending write: file, offset and data.
pub(super) type Write = (LogFile, u64, Vec<u8>);

/// Pending writes, grouped into steps. Each step is durable before the next begins.
#[derive(Debug, Default)]
pub(super) struct PendingRepairs(Vec<Vec<Write>>);

impl PendingRepairs {
    pub(super) fn push(&mut self, step: impl IntoIterator<Item = Write>) {
        self.0.push(step.into_iter().collect());
    }

    pub(super) fn apply(self) -> Result<(), LogError> {
        for step in &self.0 {
            let mut touched = BTreeMap::new();
            for (LogFile { path, file, .. }, offset, bytes) in step {
                file.write_all_at(bytes, *offset)
                    .map_err(LogError::io(path))?;
                touched.insert(path, file);
            }
            for (path, file) in touched {
                file.sync_data().map_err(LogError::io(path))?;
            }
        }
        Ok(())
    }
}
