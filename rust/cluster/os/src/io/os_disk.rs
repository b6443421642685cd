//! Implements the [`Disk`] trait on the operating system's file system.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::num::NonZero;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use aurora_store::{DirectFile, Disk, DiskFile, OpenMode};
use parking_lot::Mutex;
use rustix::fs::{Advice, AtFlags, StatxFlags, fadvise, statx};

use crate::io::direct_io::Direct;
use crate::io::priority::LOG_WRITES;
use crate::io::throttle::Pace;
use crate::io::watchdog_disk::Caller;
use crate::io::writeback::WriteBack;
use crate::util::cpu_yield::yield_cpu;

/// A buffered write of this size is treated as background work, and yields the CPU.
const LARGE_WRITE_BYTES: usize = 128 << 10;

/// Files of the operating system, by absolute path.
#[derive(Clone, Copy, Debug, Default)]
pub struct OsDisk;

#[derive(Debug)]
struct OsFile {
    file: File,
    direct: Direct,
    /// Bytes written since the last write-back or sync.
    step_bytes: AtomicUsize,
    dir: PathBuf,
    /// The write-back state. It holds an extra file descriptor, so it is dropped at the sync: a layer file stays open
    /// long afterwards.
    write_back_state: Mutex<Option<WriteBack>>,
}

impl OsFile {
    fn new(file: File, path: &Path) -> OsFile {
        OsFile {
            file,
            direct: Direct::default(),
            step_bytes: AtomicUsize::new(0),
            dir: path.parent().unwrap_or(path).to_path_buf(),
            write_back_state: Mutex::new(None),
        }
    }
}

impl OsDisk {
    /// Opens a file. A new one gets these permission bits, less the umask.
    pub(crate) fn open_with(
        path: &Path,
        mode: OpenMode,
        permissions: u32,
    ) -> io::Result<Arc<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        options
            .read(true)
            .write(mode != OpenMode::Read)
            .create_new(mode == OpenMode::Create)
            .mode(permissions);
        Ok(Arc::new(OsFile::new(options.open(path)?, path)))
    }
}

impl Disk for OsDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        OsDisk::open_with(path, mode, 0o666)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::hard_link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(dir)? {
            // The cluster creates only UTF-8 names, so skip others.
            names.extend(entry?.file_name().into_string());
        }
        names.sort_unstable();
        Ok(names)
    }

    fn exists(&self, path: &Path) -> bool {
        path.exists()
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        File::open(dir)?.sync_all()
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        let stat = rustix::fs::statvfs(path)?;
        Ok(stat.f_bavail.saturating_mul(stat.f_frsize))
    }

    fn device_of(&self, path: &Path) -> io::Result<u64> {
        Ok(fs::metadata(path)?.dev())
    }
}

fn advise(file: &File, bytes: Range<u64>, advice: Advice) {
    // Skip an empty range, because `fadvise` takes a length of zero to mean the rest of the file.
    if let Some(len) = NonZero::new(bytes.end.saturating_sub(bytes.start)) {
        // Ignore errors: a rejected hint costs only memory or time.
        let _ = fadvise(file, bytes.start, Some(len), advice);
    }
}

impl DiskFile for OsFile {
    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        yield_cpu_in_background();
        self.file.read_exact_at(buf, offset)
    }

    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        let written = self.step_bytes.load(Ordering::Relaxed);
        if Pace::current()
            .step_bytes()
            .is_some_and(|step| written >= step)
        {
            self.write_back()?;
        }
        yield_cpu_in_background();
        self.file.write_all_at(buf, offset)?;
        self.step_bytes.fetch_add(buf.len(), Ordering::Relaxed);
        yield_cpu_in_background();
        if buf.len() >= LARGE_WRITE_BYTES {
            yield_cpu();
        }
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        yield_to_wal_in_background();
        self.step_bytes.store(0, Ordering::Relaxed);
        *self.write_back_state.lock() = None;
        self.file.sync_data()
    }

    fn write_back(&self) -> io::Result<()> {
        let held = self.write_back_state.lock().take();
        let write_back_state = held.map_or_else(|| WriteBack::of(&self.file, &self.dir), Ok)?;
        let has_concurrent_commits = !LOG_WRITES.are_idle();
        let turn = has_concurrent_commits.then(|| write_back_state.turn());
        yield_to_wal_in_background();
        let (bytes, began) = (self.step_bytes.swap(0, Ordering::Relaxed), Instant::now());
        write_back_state.write(&self.file)?;
        yield_to_wal_in_background();
        drop(turn);
        write_back_state.flush()?;
        if has_concurrent_commits {
            LOG_WRITES.note_step(Pace::current(), bytes, began);
        }
        *self.write_back_state.lock() = Some(write_back_state);
        Ok(())
    }

    fn evict(&self, bytes: Range<u64>) {
        advise(&self.file, bytes, Advice::DontNeed);
    }

    fn prefetch(&self, bytes: Range<u64>) {
        advise(&self.file, bytes, Advice::WillNeed);
    }

    fn direct(&self) -> Option<&dyn DirectFile> {
        Some(self.direct.of(&self.file)?)
    }

    fn write_durable_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        LOG_WRITES.run(|| {
            if self.direct.write(&self.file, buf, offset)? {
                return Ok(());
            }
            // Commits wait for this write, so do not yield before the sync.
            self.file.write_all_at(buf, offset)?;
            self.file.sync_data()
        })
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.direct.forget_blocks();
        self.file.set_len(len)
    }

    fn is_linked(&self) -> io::Result<bool> {
        // Request only the link count. Reading timestamps makes the file system update them on the next write, which
        // added a measured 50 us to every WAL sync.
        let file = statx(&self.file, "", AtFlags::EMPTY_PATH, StatxFlags::NLINK)?;
        Ok(file.stx_nlink > 0)
    }
}

fn yield_to_wal_in_background() {
    if Caller::current() == Caller::Background {
        LOG_WRITES.wait_for_running_write();
    }
}

fn yield_cpu_in_background() {
    if Caller::current() == Caller::Background {
        yield_cpu();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn created(name: &str) -> (PathBuf, OsFile) {
        let dir = std::env::temp_dir().join(format!("aurora-{name}-{}", std::process::id()));
        fs::create_dir(&dir).unwrap();
        let path = dir.join("file");
        (dir, OsFile::new(File::create_new(&path).unwrap(), &path))
    }

    #[test]
    fn steps_leave_nothing_but_the_file() {
        let (dir, file) = created("steps");
        for step in 0..3 {
            file.write_all_at(&[step; 5_000], u64::from(step) * 5_000)
                .unwrap();
            Caller::Background.runs(|| file.write_back()).unwrap();
            assert_eq!(file.step_bytes.load(Ordering::Relaxed), 0);
        }
        assert_eq!(OsDisk.list(&dir).unwrap(), ["file"]);
        file.sync_data().unwrap();
        assert!(
            file.write_back_state.lock().is_none(),
            "a descriptor for each layer"
        );
        let written = [[0; 5_000], [1; 5_000], [2; 5_000]].concat();
        assert!(fs::read(dir.join("file")).unwrap() == written);
        fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn what_is_evicted_is_still_there_and_can_be_written_to() {
        let (dir, file) = created("evicted");
        let mut written = vec![7; 50_000];
        file.write_all_at(&written, 0).unwrap();
        file.write_back().unwrap();
        file.evict(64..49_999);
        file.write_all_at(&[8; 100], 20_000).unwrap();
        // The range includes dirty pages.
        file.evict(0..50_000);
        written[20_000..20_100].fill(8);
        assert!(fs::read(dir.join("file")).unwrap() == written);
        fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    fn a_step_is_a_sync_where_no_file_can_be_made_beside_it() {
        let (dir, file) = created("no-directory");
        fs::remove_dir_all(dir).unwrap();
        file.write_all_at(&[7; 5_000], 0).unwrap();
        file.write_back().unwrap();
        assert_eq!(file.step_bytes.load(Ordering::Relaxed), 0);
    }
}
