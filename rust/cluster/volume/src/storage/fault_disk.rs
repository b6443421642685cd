//! A disk wrapper that makes node directories slow, failing or full. Without a fault it costs one atomic load.
//!
//! The WALs of an embedded cluster are exempt, because several nodes share one. Instead,
//! [`FaultLink`](crate::volume::fault_link::FaultLink) drops or delays the faulty node's batches. A storage server has
//! its own WAL, which suffers the same faults as its other files.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use aurora_os::io::watchdog_disk::{Watchdogs, WatchedDisk};
use aurora_os::util::rng::Rng;
use aurora_store::{DirectFile, Disk, DiskFile, OpenMode, forward};
use parking_lot::{Condvar, Mutex};

use crate::meta::layout::LOG_DIR;
use crate::node::condition::DiskFault;

/// The fault injected into the files below a directory.
#[derive(Clone, Debug, Default)]
pub struct DiskRule {
    /// The directory.
    pub dir: PathBuf,
    /// The fault.
    pub fault: DiskFault,
    /// When the fault expires. Set on a storage server, because the writer that injected the fault may die without
    /// ending it.
    pub until: Option<Instant>,
}

/// The faults of one disk.
#[derive(Debug, Default)]
pub struct DiskFaults {
    on: AtomicBool,
    rules: Mutex<Vec<DiskRule>>,
    changed: Condvar,
    /// Decides which calls a fault hits.
    pub rng: Rng,
    /// The watchdogs that detect real hangs of a disk, as opposed to injected faults.
    pub watchdogs: Arc<Watchdogs>,
}

impl DiskFaults {
    /// Replaces all rules.
    pub fn set(&self, rules: Vec<DiskRule>) {
        let mut current = self.rules.lock();
        self.on.store(!rules.is_empty(), Ordering::Release);
        *current = rules;
        self.changed.notify_all();
    }

    fn check(&self, path: &Path, writes: bool) -> io::Result<()> {
        if self.on.load(Ordering::Relaxed) {
            self.inject(path, writes)
        } else {
            Ok(())
        }
    }

    #[cold]
    fn inject(&self, path: &Path, writes: bool) -> io::Result<()> {
        let applies_to_path = |rule: &&DiskRule| match path.strip_prefix(&rule.dir) {
            Ok(inside) => !inside.starts_with(LOG_DIR),
            Err(_) => false,
        };
        let mut rules = self.rules.lock();
        rules.retain(|rule| rule.until.is_none_or(|until| Instant::now() < until));
        self.on.store(!rules.is_empty(), Ordering::Release);
        let Some(rule) = rules.iter().find(applies_to_path).cloned() else {
            return Ok(());
        };
        if let Some(delay) = rule.fault.delay.and_then(|delay| self.rng.delay(delay)) {
            // Sleep for the delay, but wake early if the fault is ended.
            let is_slow = |rules: &mut Vec<DiskRule>| {
                rules
                    .iter()
                    .filter(applies_to_path)
                    .any(|rule| rule.fault.delay.is_some())
            };
            self.changed.wait_while_for(&mut rules, is_slow, delay);
        }
        drop(rules);
        if rule.fault.full && writes {
            return Err(io::ErrorKind::StorageFull.into());
        }
        if self.rng.percent(rule.fault.percent) {
            // Use a transient error kind, so that the files are not considered lost.
            let kind = io::ErrorKind::ResourceBusy;
            return Err(io::Error::new(kind, "injected disk failure"));
        }
        Ok(())
    }
}

/// A disk that applies the injected faults to its operations.
#[derive(Debug)]
pub struct FaultDisk {
    inner: Arc<dyn Disk>,
    faults: Arc<DiskFaults>,
}

impl FaultDisk {
    /// Wraps a disk, and returns it with the handle that controls its faults.
    pub fn over(inner: Arc<dyn Disk>) -> (Arc<dyn Disk>, Arc<DiskFaults>) {
        let faults = Arc::new(DiskFaults::default());
        let disk = FaultDisk {
            inner: WatchedDisk::over(inner, faults.watchdogs.clone()),
            faults: faults.clone(),
        };
        (Arc::new(disk), faults)
    }
}

impl Disk for FaultDisk {
    forward!(inner: remove_dir_all, list, exists, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        self.faults.check(path, mode == OpenMode::Create)?;
        Ok(Arc::new(FaultFile {
            inner: self.inner.open(path, mode)?,
            path: path.to_path_buf(),
            faults: self.faults.clone(),
        }))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.faults.check(path, true)?;
        self.inner.create_dir_all(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.faults.check(to, false)?;
        self.inner.rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.faults.check(to, true)?;
        self.inner.link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.faults.check(path, false)?;
        self.inner.remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.faults.check(dir, false)?;
        self.inner.sync_dir(dir)
    }
}

#[derive(Debug)]
struct FaultFile {
    inner: Arc<dyn DiskFile>,
    path: PathBuf,
    faults: Arc<DiskFaults>,
}

impl DiskFile for FaultFile {
    forward!(inner: len, is_linked, evict, prefetch);

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        self.faults.check(&self.path, false)?;
        self.inner.read_exact_at(buf, offset)
    }

    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.faults.check(&self.path, true)?;
        self.inner.write_all_at(buf, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.faults.check(&self.path, false)?;
        self.inner.sync_data()
    }

    fn write_back(&self) -> io::Result<()> {
        self.faults.check(&self.path, false)?;
        self.inner.write_back()
    }

    fn direct(&self) -> Option<&dyn DirectFile> {
        let is_on = self.faults.on.load(Ordering::Relaxed);
        self.inner.direct().filter(|_| !is_on)
    }

    fn write_durable_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.faults.check(&self.path, true)?;
        self.inner.write_durable_at(buf, offset)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.faults.check(&self.path, true)?;
        self.inner.set_len(len)
    }

    fn allocate(&self, bytes: Range<u64>) -> io::Result<()> {
        self.faults.check(&self.path, true)?;
        self.inner.allocate(bytes)
    }
}
