//! Salvage: replaces corrupt WALs with new ones that hold the entries that are still readable. The Nth salvage creates
//! these names in the directory of each WAL:
//!
//! ```text
//!   damaged-N/    hard links to the old files, which are kept; a repeated salvage reads these
//!   salvaging-N   marks the WAL as corrupt until the caller has recorded the salvage
//! ```

use std::path::PathBuf;

use super::set::{WalLayout, WalSet};
use super::{LogEntry, files, replay};
use crate::disk::OpenMode;
use crate::error::LogError;

const OLD_FILES_PREFIX: &str = "damaged-";
const MARKER: &str = "salvaging-";

impl WalLayout {
    /// Returns the suffix N of the `salvaging-N` marker file in the directory of WAL `index`, or `None` if no salvage
    /// is in progress there.
    fn unfinished_salvage_id(&self, index: usize) -> Option<String> {
        let names = self.disk.list(&self.places[index].dir).ok()?;
        names
            .iter()
            .find_map(|name| name.strip_prefix(MARKER).map(str::to_owned))
    }

    fn path(&self, index: usize, prefix: &str, number: &str) -> PathBuf {
        self.places[index].dir.join(format!("{prefix}{number}"))
    }

    pub(super) fn check_not_salvaging(&self, index: usize) -> Result<(), LogError> {
        let path = self.places[index].dir.clone();
        self.unfinished_salvage_id(index)
            .map_or(Ok(()), |_| Err(LogError::Salvaging { path }))
    }

    /// Reads each WAL from the start of replay up to its first corruption, and returns the entries of the WAL that
    /// reaches furthest. Leaves the WALs' contents unchanged, but removes leftover temporary files.
    pub fn readable_entries(&self) -> Vec<LogEntry> {
        let read = |index| {
            let kept = self
                .unfinished_salvage_id(index)
                .map(|number| self.path(index, OLD_FILES_PREFIX, &number));
            let (dir, shape) = (
                kept.as_ref().unwrap_or(&self.places[index].dir),
                self.shape(index),
            );
            replay::readable_part(&shape.files(self.disk.clone(), dir), &shape).ok()
        };
        let parts = (0..self.places.len()).filter_map(read);
        parts
            .max_by_key(|(_, groups)| *groups)
            .unwrap_or_default()
            .0
    }

    /// Creates new WALs that hold `entries`. An open treats them as corrupt until [`WalLayout::end_salvage`] is called.
    pub fn salvage(self, entries: &[LogEntry]) -> Result<WalSet, LogError> {
        for index in
            (0..self.places.len()).filter(|index| self.unfinished_salvage_id(*index).is_none())
        {
            let (disk, dir) = (&*self.disk, &self.places[index].dir);
            let is_free =
                |number: &String| !disk.exists(&self.path(index, OLD_FILES_PREFIX, number));
            let number = (1..)
                .map(|n: u64| n.to_string())
                .find(is_free)
                .unwrap_or_default();
            files::link_all(disk, dir, &self.path(index, OLD_FILES_PREFIX, &number))?;
            disk.create_dir_all(dir)
                .and_then(|()| disk.open(&self.path(index, MARKER, &number), OpenMode::Create))
                .and_then(|_| disk.sync_dir(dir))
                .map_err(LogError::io(dir))?;
        }
        let set = WalSet::create(self)?;
        set.append(entries)?;
        Ok(set)
    }

    /// Marks salvaged WALs as valid, once the caller has recorded the data loss. Other WALs are unaffected.
    pub fn end_salvage(&self) -> Result<(), LogError> {
        for (index, location) in self.places.iter().enumerate() {
            if let Some(number) = self.unfinished_salvage_id(index) {
                let removed = self.disk.remove_file(&self.path(index, MARKER, &number));
                let synced = removed.and_then(|()| self.disk.sync_dir(&location.dir));
                synced.map_err(LogError::io(&location.dir))?;
            }
        }
        Ok(())
    }
}
