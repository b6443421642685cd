//! The operating system's files behind the store's [`Disk`].

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use aurora_store::{Disk, DiskFile, OpenMode};
use rustix::fs::{AtFlags, StatxFlags, statx};

use crate::courtesy::give_way;
use crate::direct::Direct;
use crate::pace::Pace;
use crate::right_of_way::LOG_WRITES;
use crate::watched::Caller;

/// Who writes so much at once, and does not wait for it to be durable, is in the background.
const MUCH_BYTES: usize = 128 << 10;

/// Files of the operating system, by absolute path.
#[derive(Clone, Copy, Debug, Default)]
pub struct OsDisk;

#[derive(Debug)]
struct OsFile {
    file: File,
    direct: Direct,
    unsynced_bytes: AtomicUsize,
}

impl OsFile {
    fn new(file: File) -> OsFile {
        OsFile {
            file,
            direct: Direct::default(),
            unsynced_bytes: AtomicUsize::new(0),
        }
    }
}

impl Disk for OsDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        options
            .read(true)
            .write(mode != OpenMode::Read)
            .create_new(mode == OpenMode::Create);
        Ok(Arc::new(OsFile::new(options.open(path)?)))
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
            // A name that is not UTF-8 is none of ours.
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

impl DiskFile for OsFile {
    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        give_way_in_background();
        self.file.read_exact_at(buf, offset)
    }

    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        let unsynced = self.unsynced_bytes.load(Ordering::Relaxed);
        if Pace::current()
            .step_bytes()
            .is_some_and(|step| unsynced >= step)
        {
            self.sync_data()?;
        }
        give_way_in_background();
        self.file.write_all_at(buf, offset)?;
        self.unsynced_bytes.fetch_add(buf.len(), Ordering::Relaxed);
        give_way_in_background();
        if buf.len() >= MUCH_BYTES {
            give_way();
        }
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        if Caller::current() == Caller::Background {
            LOG_WRITES.let_pass();
        }
        self.unsynced_bytes.store(0, Ordering::Relaxed);
        self.file.sync_data()
    }

    fn write_durable_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        LOG_WRITES.run(|| {
            if self.direct.write(&self.file, buf, offset)? {
                return Ok(());
            }
            // Commits wait for this: no other thread's turn comes before the sync.
            self.file.write_all_at(buf, offset)?;
            self.file.sync_data()
        })
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn is_linked(&self) -> io::Result<bool> {
        // Only the number of links is asked for. A question for its times would make the file system write down a new one with the next
        // write, and every sync of a log would pay for that: 50 us where this was measured.
        let file = statx(&self.file, "", AtFlags::EMPTY_PATH, StatxFlags::NLINK)?;
        Ok(file.stx_nlink > 0)
    }
}

fn give_way_in_background() {
    if Caller::current() == Caller::Background {
        give_way();
    }
}
