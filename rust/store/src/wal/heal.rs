//! The writes that a replay finds necessary: repaired blocks, a cut tail, the newest group once more.
//!
//! They are kept back until the caller accepts the WAL. What looks like a torn tail may be half of a group whose other file was only
//! moved away, and an opening that refuses must not destroy it.

use std::collections::BTreeMap;

use super::files::LogFile;
use crate::error::LogError;

/// Bytes for an offset of a file.
pub(super) type Write = (LogFile, u64, Vec<u8>);

/// Writes in steps. Each step is durable before the next begins.
#[derive(Debug, Default)]
pub(super) struct Healing(Vec<Vec<Write>>);

impl Healing {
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
