//! Getting a step of a new file to the disk without making it durable.
//!
//! The background hands the disk a little at a time, so that a commit never finds much before it. A sync would do that, but of a file
//! that grows it also writes the length and the new blocks' places, with every step: twice the time, during which commits wait too.
//!
//! ```text
//!   sync         bytes ──▶ inode, or the file system's journal ──▶ flush of the disk's cache
//!   write-back   bytes ──▶ (a commit may pass) ──────────────────▶ flush of the disk's cache
//! ```
//! Without the flush the bytes would lie in the disk's cache until the next commit flushes it, and waits for them.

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

type Turn = Arc<Mutex<()>>;

/// Who may hand a device a step: clusters share disks.
static TURNS: PerProcess<Mutex<BTreeMap<u64, Turn>>> = PerProcess::new(Mutex::default);

/// The way of one file to its disk.
#[derive(Debug)]
pub(crate) struct WriteBack {
    turn: Turn,
    /// Linux has no call that only flushes a disk's cache, but the sync of a file without name or bytes has nothing else to do. That of a
    /// directory could swallow a failure that somebody's rename has to hear of. None where a step has to be a sync.
    empty: Option<File>,
}

impl WriteBack {
    /// That of a file in a directory.
    pub(crate) fn of(file: &File, dir: &Path) -> io::Result<WriteBack> {
        let device = file.metadata()?.dev();
        let turn = TURNS.lock().entry(device).or_default().clone();
        let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
        let open = || rustix::fs::open(dir, flags, Mode::RUSR | Mode::WUSR).ok();
        let empty = writes_back(file).then(open).flatten().map(File::from);
        Ok(WriteBack { turn, empty })
    }

    /// The right to hand the disk bytes: a commit waits for all that is on its way there. It is given up before the flush, during which
    /// the next one gets ready; a disk that waited for that would stand still for a third of the time.
    pub(crate) fn turn(&self) -> MutexGuard<'_, ()> {
        self.turn.lock()
    }

    /// Hands the disk all bytes of the file that it has not got, and waits until it has them. A failure is told once: a later sync does
    /// not repeat it.
    pub(crate) fn write(&self, file: &File) -> io::Result<()> {
        match self.empty.as_ref().map(|_| write_bytes(file)) {
            // An emulated kernel, or a filter of system calls.
            Some(Err(error))
                if matches!(error.raw_os_error(), Some(libc::ENOSYS | libc::EPERM)) =>
            {
                file.sync_data()
            }
            Some(written) => written,
            None => file.sync_data(),
        }
    }

    /// Has the disk empty its cache of them.
    pub(crate) fn flush(&self) -> io::Result<()> {
        self.empty.as_ref().map_or(Ok(()), File::sync_data)
    }
}

/// Whether the file system is one that does both. Others say that they have, and leave everything to the last sync.
fn writes_back(file: &File) -> bool {
    let known = [libc::EXT4_SUPER_MAGIC, libc::XFS_SUPER_MAGIC].map(i128::from);
    fstatfs(file).is_ok_and(|system| known.contains(&system.f_type.into()))
}

fn write_bytes(file: &File) -> io::Result<()> {
    const AND_WAIT: u32 = libc::SYNC_FILE_RANGE_WAIT_BEFORE
        | libc::SYNC_FILE_RANGE_WRITE
        | libc::SYNC_FILE_RANGE_WAIT_AFTER;
    // SAFETY: the call takes numbers only, and the descriptor is open while `file` is borrowed. A length of 0 means all of the file.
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
