//! The files of a WAL: creation, assignment to a generation, and recycling.
//!
//! Generation `g` of the log is the stripes `[g * stripes_per_file, (g + 1) * stripes_per_file)`. A file is bound to a
//! generation by the first stripe that is written to it, so that reusing a spare file needs no rename or directory
//! sync.
//!
//! A file has its full length before it is renamed into place, so a shorter one is corrupt. The first file of a WAL
//! starts sparse, with a marker in its last bytes. Background zero-filling overwrites the marker last, so the marker
//! shows after a restart that the file is not fully allocated.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::disk::{Disk, DiskFile, OpenMode, STEP_BYTES, WalCipher};
use crate::error::{LogError, is_full};

const NAME: &str = "log-";
const TEMP: &str = "new-";
/// The step size for zero-filling a new WAL's first file. Creating a cluster waits only for the first step. The others
/// run in the background, or before an append that needs the space.
const FILL_BYTES: u64 = 1 << 20;
/// A new WAL preallocates up to this multiple of the bytes that it has used, so that a small cluster stays small.
const PREALLOCATION_FACTOR: u64 = 4;
/// The marker at the end of a file that is not completely zero-filled.
const UNFILLED: &[u8; 8] = b"unfilled";
/// The name of a WAL's first file in format version 1, which extended that file while zero-filling it. It is the only
/// file that may be shorter than the configured size.
const LEGACY_FIRST: &str = "log-00000000";
/// The name of a new WAL's first file. Number 1 is skipped, because format version 1 used it for its first spare.
const FIRST: &str = "log-00000002";

#[derive(Clone, Debug)]
pub(super) struct LogFile {
    pub(super) path: PathBuf,
    pub(super) file: Arc<dyn DiskFile>,
    filled: Arc<Filled>,
}

/// How far a file is zero-filled. Nothing is written beyond it.
#[derive(Debug)]
struct Filled {
    bytes: AtomicU64,
    filling: Mutex<()>,
}

impl LogFile {
    fn new(path: PathBuf, file: Arc<dyn DiskFile>, filled: u64) -> LogFile {
        let (bytes, filling) = (AtomicU64::new(filled), Mutex::new(()));
        let filled = Arc::new(Filled { bytes, filling });
        LogFile { path, file, filled }
    }

    fn filled_bytes(&self) -> u64 {
        self.filled.bytes.load(Ordering::Acquire)
    }

    /// Marks the bytes before `end` as in use, so that zero-filling does not overwrite them.
    pub(super) fn used_upto(&self, end: u64) {
        self.filled.bytes.fetch_max(end, Ordering::AcqRel);
    }
}

#[derive(Debug)]
pub(super) struct LogFiles {
    disk: Arc<dyn Disk>,
    pub(super) cipher: Option<Arc<dyn WalCipher>>,
    dir: PathBuf,
    file_bytes: u64,
    spare_files_max: usize,
    state: Mutex<State>,
    /// Held while a file is created, so that concurrent callers do not each create one.
    creating: Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    live: Vec<(u64, LogFile)>,
    free: Vec<LogFile>,
    last_name: u64,
}

impl LogFiles {
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        dir: &Path,
        file_bytes: u64,
        spare_files_max: usize,
    ) -> LogFiles {
        LogFiles {
            cipher: disk.wal_cipher(),
            disk,
            dir: dir.to_path_buf(),
            file_bytes,
            spare_files_max,
            state: Mutex::default(),
            creating: Mutex::new(()),
        }
    }

    /// Opens all WAL files, and removes unfinished ones.
    pub(super) fn open_all(&self) -> Result<Vec<LogFile>, LogError> {
        if !self.disk.exists(&self.dir) {
            return Err(LogError::Missing {
                path: self.dir.clone(),
            });
        }
        let mut files = Vec::new();
        for name in self.disk.list(&self.dir).map_err(LogError::io(&self.dir))? {
            let path = self.dir.join(&name);
            if name.starts_with(TEMP) {
                self.disk.remove_file(&path).map_err(LogError::io(&path))?;
            } else if let Some(number) = name.strip_prefix(NAME).and_then(|n| n.parse::<u64>().ok())
            {
                let file = self
                    .disk
                    .open(&path, OpenMode::ReadWrite)
                    .map_err(LogError::io(&path))?;
                let filled = filled_bytes(&*file).map_err(LogError::io(&path))?;
                files.push(LogFile::new(path, file, filled));
                let mut state = self.state.lock();
                state.last_name = state.last_name.max(number);
            }
        }
        if files.is_empty() {
            return Err(LogError::Missing {
                path: self.dir.clone(),
            });
        }
        Ok(files)
    }

    pub(super) fn set(&self, live: Vec<(u64, LogFile)>, free: Vec<LogFile>) {
        let mut state = self.state.lock();
        state.live = live;
        state.free = free;
    }

    /// Fails if a file has been truncated.
    pub(super) fn check_length(&self, file: &LogFile, stripe_bytes: u64) -> Result<(), LogError> {
        let io = || LogError::io(&file.path);
        let len = file.file.len().map_err(io())?;
        if len >= self.file_bytes {
            return Ok(());
        }
        if file.path.ends_with(LEGACY_FIRST) && len >= FILL_BYTES {
            // This file grows in whole fill steps, and stripes are written only where they fit entirely. Data in a
            // partial step or stripe therefore means truncation.
            let unused = (len % stripe_bytes).max(len % FILL_BYTES);
            let (mut partial, offset) = (vec![0; unused as usize], len - unused);
            file.file
                .read_exact_at(&mut partial, offset)
                .map_err(io())?;
            if partial.iter().all(|byte| *byte == 0) {
                return Ok(());
            }
        }
        Err(LogError::Truncated {
            path: file.path.clone(),
            expected: self.file_bytes,
            got: len,
        })
    }

    /// For a WAL without records: fails if its first file is gone, and only a spare is left.
    pub(super) fn check_first_exists(&self, files: &[LogFile]) -> Result<(), LogError> {
        let is_first =
            |file: &LogFile| file.path.ends_with(FIRST) || file.path.ends_with(LEGACY_FIRST);
        match files.iter().any(is_first) {
            true => Ok(()),
            false => Err(LogError::Missing {
                path: self.dir.join(FIRST),
            }),
        }
    }

    /// Fails if a file was removed, moved or truncated since it was opened.
    pub(super) fn check(&self, stripe_bytes: u64) -> Result<(), LogError> {
        let state = self.state.lock();
        let live = state.live.iter().map(|(_, file)| file);
        live.chain(&state.free).try_for_each(|file| {
            if !self.disk.exists(&file.path) {
                let path = file.path.clone();
                return Err(LogError::Missing { path });
            }
            self.check_length(file, stripe_bytes)
        })
    }

    /// Makes the first file of a new log.
    pub(super) fn begin(&self) -> Result<(), LogError> {
        self.state.lock().last_name = 1;
        let file = self.make(FILL_BYTES.min(self.file_bytes), FILL_BYTES)?;
        self.state.lock().free.push(file);
        Ok(())
    }

    /// Does one step of preallocation: zero-fills more of the first file, or creates a spare file if there is none.
    /// Returns false if there was nothing to do. `used_bytes`, the total ever written, limits how much a new WAL
    /// preallocates.
    pub(super) fn prepare(&self, used_bytes: u64) -> Result<bool, LogError> {
        let wanted = used_bytes.saturating_mul(PREALLOCATION_FACTOR);
        let _creating = self.creating.lock();
        let (unfilled, has_spare) = {
            let state = self.state.lock();
            let mut files = state.live.iter().map(|(_, file)| file).chain(&state.free);
            let unfilled = files.find(|file| file.filled_bytes() < self.file_bytes);
            (unfilled.cloned(), !state.free.is_empty())
        };
        let ready = unfilled
            .as_ref()
            .map_or(self.file_bytes, LogFile::filled_bytes);
        if wanted <= ready.max(FILL_BYTES) && self.file_bytes > FILL_BYTES {
            return Ok(false);
        }
        if let Some(file) = unfilled {
            // Do not use up the last free space, which the manifest and the layers need.
            let left = self.file_bytes - file.filled_bytes();
            if self
                .disk
                .free_bytes(&self.dir)
                .is_ok_and(|free| free < left)
            {
                return Err(self.allocation_error(file.path, io::ErrorKind::StorageFull.into()));
            }
            self.fill(&file, file.filled_bytes() + 1)?;
        } else if has_spare {
            return Ok(false);
        } else {
            // A spare file is either filled completely or not created.
            let file = self.make(self.file_bytes, STEP_BYTES)?;
            self.state.lock().free.push(file);
        }
        Ok(true)
    }

    /// Zero-fills a file at least up to the given offset. Call this before writing to that part of the file.
    pub(super) fn fill(&self, file: &LogFile, upto: u64) -> Result<(), LogError> {
        while file.filled_bytes() < upto.min(self.file_bytes) {
            // Lock for one step at a time, because an append may be waiting.
            let _filling = file.filled.filling.lock();
            // Check the length first, because zero-filling would re-extend a truncated file and hide the data loss.
            if !file.path.ends_with(LEGACY_FIRST) {
                self.check_length(file, 1)?;
            }
            let at = file.filled_bytes();
            let step = FILL_BYTES.min(self.file_bytes.saturating_sub(at));
            let fill = || {
                // Use a separate descriptor. The kernel reports a sync error once per open file, and this sync must not
                // consume an error that an append needs to see.
                let zeros = self.disk.open(&file.path, OpenMode::ReadWrite)?;
                zeros.allocate(at..at + step)?;
                zeros.sync_data()
            };
            fill().map_err(|source| self.allocation_error(file.path.clone(), source))?;
            file.filled.bytes.store(at + step, Ordering::Release);
        }
        Ok(())
    }

    fn make(&self, bytes: u64, step_bytes: u64) -> Result<LogFile, LogError> {
        let number = {
            let mut state = self.state.lock();
            state.last_name += 1;
            state.last_name
        };
        let temp = self.dir.join(format!("{TEMP}{number:08}"));
        let path = self.dir.join(format!("{NAME}{number:08}"));
        let made = self.zero_filled(&temp, bytes, step_bytes).and_then(|file| {
            self.disk.rename(&temp, &path)?;
            self.disk.sync_dir(&self.dir)?;
            Ok(file)
        });
        let made = made.map(|file| LogFile::new(path, file, bytes));
        made.map_err(|source| {
            // A failure is harmless: the next open removes the file.
            let _ = self.disk.remove_file(&temp);
            self.allocation_error(temp, source)
        })
    }

    fn allocation_error(&self, temp: PathBuf, source: io::Error) -> LogError {
        match is_full(&source) {
            true => LogError::Full {
                path: self.dir.clone(),
                needed: self.file_bytes,
                source,
            },
            false => LogError::Io { path: temp, source },
        }
    }

    fn zero_filled(
        &self,
        path: &Path,
        bytes: u64,
        step_bytes: u64,
    ) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.disk.open(path, OpenMode::Create)?;
        if bytes < self.file_bytes {
            file.write_all_at(UNFILLED, self.file_bytes - UNFILLED.len() as u64)?;
        }
        // Sync in steps, because a concurrent commit waits for all writes queued on the disk.
        for at in (0..bytes).step_by(step_bytes as usize) {
            file.allocate(at..bytes.min(at + step_bytes))?;
            file.sync_data()?;
        }
        Ok(file)
    }

    /// Returns the file of a generation. A new generation is assigned a spare file, or a newly created one if there is
    /// no spare.
    pub(super) fn attach(&self, generation: u64) -> Result<LogFile, LogError> {
        if let Some(file) = self.attached(generation) {
            return Ok(file);
        }
        let _creating = self.creating.lock();
        let spare = {
            let mut state = self.state.lock();
            if state.free.is_empty() {
                None
            } else {
                Some(state.free.remove(0))
            }
        };
        let file = match spare {
            Some(file) => file,
            None => self.make(self.file_bytes, self.file_bytes)?,
        };
        self.state.lock().live.push((generation, file.clone()));
        Ok(file)
    }

    pub(super) fn attached(&self, generation: u64) -> Option<LogFile> {
        let state = self.state.lock();
        state
            .live
            .iter()
            .rev()
            .find(|(g, _)| *g == generation)
            .map(|(_, f)| f.clone())
    }

    /// Whether there are more files than an idle WAL needs.
    pub(super) fn has_excess_files(&self) -> bool {
        let state = self.state.lock();
        state.live.len() + state.free.len() > self.idle_spares() + 1
    }

    /// The number of spare files that an idle WAL keeps: one fewer than under load, but at least one.
    pub(super) fn idle_spares(&self) -> usize {
        self.spare_files_max.saturating_sub(1).max(1)
    }

    /// Turns the files before `generation` into spares, and removes spares beyond the configured maximum.
    pub(super) fn release(&self, generation: u64) -> Result<(), LogError> {
        self.release_keeping(generation, self.spare_files_max)
    }

    /// Like [`release`](Self::release), but keeps at most `spares` spare files.
    pub(super) fn release_keeping(&self, generation: u64, spares: usize) -> Result<(), LogError> {
        let extra = {
            let mut state = self.state.lock();
            let (old, live) = std::mem::take(&mut state.live)
                .into_iter()
                .partition(|(g, _)| *g < generation);
            state.live = live;
            state
                .free
                .extend(old.into_iter().map(|(_, file): (u64, LogFile)| file));
            let keep = state.free.len().min(spares);
            state.free.split_off(keep)
        };
        for file in extra {
            self.disk
                .remove_file(&file.path)
                .map_err(LogError::io(&file.path))?;
        }
        Ok(())
    }
}

/// Whether this is the name of a WAL file. An unfinished layer has the same prefix as an unfinished WAL file, but its
/// number has 16 digits.
pub fn is_wal_file(name: &str) -> bool {
    let number = name.strip_prefix(NAME).or(name.strip_prefix(TEMP));
    number.is_some_and(|number| number.len() < 16 && number.parse::<u64>().is_ok())
}

/// The names of the WAL files in a directory, which need not exist.
fn names_in(disk: &dyn Disk, dir: &Path) -> Result<Vec<String>, LogError> {
    if !disk.exists(dir) {
        return Ok(Vec::new());
    }
    let names = disk.list(dir).map_err(LogError::io(dir))?;
    Ok(names.into_iter().filter(|name| is_wal_file(name)).collect())
}

/// Durably removes the WAL files of a directory, so that none can reappear beside those of a new WAL.
pub(super) fn remove_all(disk: &dyn Disk, dir: &Path) -> Result<(), LogError> {
    let names = names_in(disk, dir)?;
    for path in names.iter().map(|name| dir.join(name)) {
        disk.remove_file(&path).map_err(LogError::io(&path))?;
    }
    match names.is_empty() {
        true => Ok(()),
        false => disk.sync_dir(dir).map_err(LogError::io(dir)),
    }
}

/// Hard-links the WAL files of `dir` into the new directory `kept`.
pub(super) fn link_all(disk: &dyn Disk, dir: &Path, kept: &Path) -> Result<(), LogError> {
    for name in names_in(disk, dir)? {
        disk.create_dir_all(kept)
            .and_then(|()| disk.link(&dir.join(&name), &kept.join(&name)))
            .and_then(|()| disk.sync_dir(kept))
            .map_err(LogError::io(kept))?;
    }
    Ok(())
}

/// Returns how many bytes of an existing file are known to be allocated: all of them, or 0 if it ends with the
/// `UNFILLED` marker.
fn filled_bytes(file: &dyn DiskFile) -> io::Result<u64> {
    let len = file.len()?;
    let mut end = [0; UNFILLED.len()];
    if let Some(offset) = len.checked_sub(end.len() as u64) {
        file.read_exact_at(&mut end, offset)?;
    }
    Ok(if end == *UNFILLED { 0 } else { len })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemDisk;

    #[test]
    fn an_exceeded_quota_counts_as_a_full_disk() {
        let files = LogFiles::new(Arc::new(MemDisk::new()), Path::new("log"), 1 << 20, 1);
        let refused =
            |kind: io::ErrorKind| files.allocation_error(PathBuf::from("log/new-1"), kind.into());
        for kind in [io::ErrorKind::QuotaExceeded, io::ErrorKind::StorageFull] {
            assert!(matches!(refused(kind), LogError::Full { .. }), "{kind}");
        }
        assert!(matches!(
            refused(io::ErrorKind::NotFound),
            LogError::Io { .. }
        ));
    }
}
