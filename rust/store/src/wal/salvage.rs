//! Replaces WALs that cannot be trusted with new ones that hold what is readable.
//!
//! ```text
//!   damaged-N/      second names for the old files; they stay
//!   salvaging-N     marks the WAL as damaged until the salvage is on record; a repeated salvage reads damaged-N
//! ```

use std::path::PathBuf;

use super::set::{WalLayout, WalSet};
use super::{LogEntry, files, replay};
use crate::disk::OpenMode;
use crate::error::LogError;

const KEPT: &str = "damaged-";
const MARKER: &str = "salvaging-";

impl WalLayout {
    /// The number of a WAL's unfinished salvage.
    fn unfinished(&self, index: usize) -> Option<String> {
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
        self.unfinished(index)
            .map_or(Ok(()), |_| Err(LogError::Salvaging { path }))
    }

    /// The longest run of intact groups that any WAL has after its trim mark, whatever is damaged behind it. Changes no record.
    pub fn readable_entries(&self) -> Vec<LogEntry> {
        let read = |index| {
            let kept = self
                .unfinished(index)
                .map(|number| self.path(index, KEPT, &number));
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

    /// Makes new WALs that hold `entries`. They count as damaged at an opening until [`WalLayout::end_salvage`].
    pub fn salvage(self, entries: &[LogEntry]) -> Result<WalSet, LogError> {
        for index in (0..self.places.len()).filter(|index| self.unfinished(*index).is_none()) {
            let (disk, dir) = (&*self.disk, &self.places[index].dir);
            let is_free = |number: &String| !disk.exists(&self.path(index, KEPT, number));
            let number = (1..)
                .map(|n: u64| n.to_string())
                .find(is_free)
                .unwrap_or_default();
            files::link_all(disk, dir, &self.path(index, KEPT, &number))?;
            disk.create_dir_all(dir)
                .and_then(|()| disk.open(&self.path(index, MARKER, &number), OpenMode::Create))
                .and_then(|_| disk.sync_dir(dir))
                .map_err(LogError::io(dir))?;
        }
        let set = WalSet::create(self)?;
        set.append(entries)?;
        Ok(set)
    }

    /// Lets salvaged WALs count again, once the caller has recorded the loss. Does nothing to others.
    pub fn end_salvage(&self) -> Result<(), LogError> {
        for (index, place) in self.places.iter().enumerate() {
            if let Some(number) = self.unfinished(index) {
                let removed = self.disk.remove_file(&self.path(index, MARKER, &number));
                let synced = removed.and_then(|()| self.disk.sync_dir(&place.dir));
                synced.map_err(LogError::io(&place.dir))?;
            }
        }
        Ok(())
    }
}
