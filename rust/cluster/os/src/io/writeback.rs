//! Writes a new file back to disk in small steps, without making it durable.
//!
//! Small steps keep the disk's queue short for commits. A sync per step would also write the growing file's length and
//! block map. That doubles the time of a step, and commits wait for it too.
//!
//! ```text
//!   sync         bytes ──▶ inode, or the file system's journal ──▶ flush of the disk's cache
//!   write-back   bytes ──▶ (a commit's I/O may run here) ────────▶ flush of the disk's cache
//! ```
//! Without the flush, the bytes would stay in the disk's cache, and the next commit would have to flush them.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use rustix::fs::{Mode, OFlags, fstatfs};

use aurora_fork::PerProcess;

type DeviceLock = Arc<Mutex<()>>;

/// One write-back lock per device. They are global because clusters share disks.
static DEVICE_LOCKS: PerProcess<Mutex<BTreeMap<u64, DeviceLock>>> = PerProcess::new(Mutex::default);

/// The write-back state of one file.
#[derive(Debug)]
pub(crate) struct WriteBack {
    turn: DeviceLock,
    /// An empty, unnamed file. Linux has no call that only flushes a disk's cache, but syncing this file has that
    /// effect. A directory would not do: Linux reports a sync error only once, so syncing one here could hide the error
    /// from the sync that makes a rename durable. `None` if each step must be a full sync.
    empty: Option<File>,
}

impl WriteBack {
    /// Prepares the write-back of `file`, which is in `dir`.
    pub(crate) fn of(file: &File, dir: &Path) -> io::Result<WriteBack> {
        let device = file.metadata()?.dev();
        let turn = DEVICE_LOCKS.lock().entry(device).or_default().clone();
        let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
        let open = || rustix::fs::open(dir, flags, Mode::RUSR | Mode::WUSR).ok();
        let empty = writes_back(file).then(open).flatten().map(File::from);
        Ok(WriteBack { turn, empty })
    }

    /// Takes the device's write-back lock, which limits the data ahead of a commit to one step. Release it before the
    /// flush, so that another thread can write its step during the flush. Otherwise the disk is idle for a third of the
    /// time.
    pub(crate) fn turn(&self) -> MutexGuard<'_, ()> {
        self.turn.lock()
    }

    /// Writes the file's dirty pages to the disk and waits for them. An error is reported only once: a later sync does
    /// not repeat it.
    pub(crate) fn write(&self, file: &File) -> io::Result<()> {
        match self.empty.as_ref().map(|_| write_bytes(file)) {
            // Fall back on a full sync if `sync_file_range` is unavailable, as under an emulated kernel or a seccomp
            // filter.
            Some(Err(error))
                if matches!(error.raw_os_error(), Some(libc::ENOSYS | libc::EPERM)) =>
            {
                file.sync_data()
            }
            Some(written) => written,
            None => file.sync_data(),
        }
    }

    /// Flushes the disk's cache.
    pub(crate) fn flush(&self) -> io::Result<()> {
        self.empty.as_ref().map_or(Ok(()), File::sync_data)
    }
}

/// Whether the file system implements both the write-back and the flush. Others report success but defer the work to
/// the final sync.
fn writes_back(file: &File) -> bool {
    let known = [libc::EXT4_SUPER_MAGIC, libc::XFS_SUPER_MAGIC].map(i128::from);
    fstatfs(file).is_ok_and(|system| known.contains(&system.f_type.into()))
}

fn write_bytes(file: &File) -> io::Result<()> {
    const AND_WAIT: u32 = libc::SYNC_FILE_RANGE_WAIT_BEFORE
        | libc::SYNC_FILE_RANGE_WRITE
        | libc::SYNC_FILE_RANGE_WAIT_AFTER;
    // SAFETY: the call takes numbers only, and the descriptor is open while `file` is borrowed. A length of 0 means all
    // of the file.
    match unsafe { libc::sync_file_range(file.as_raw_fd(), 0, 0, AND_WAIT) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::OwnedFd;

    use super::*;

    #[test]
    fn a_refusal_of_the_system_is_an_error() {
        let (pipe, _) = io::pipe().unwrap();
        assert!(write_bytes(&File::from(OwnedFd::from(pipe))).is_err());
    }

    #[test]
    fn files_of_one_disk_take_turns_also_where_steps_are_syncs() {
        let file = File::open(std::env::current_exe().unwrap()).unwrap();
        let way = || WriteBack::of(&file, Path::new("/no/such/directory")).unwrap();
        let (one, other) = (way(), way());
        assert!(one.empty.is_none());
        let _turn = one.turn();
        assert!(other.turn.try_lock().is_none());
    }
}
