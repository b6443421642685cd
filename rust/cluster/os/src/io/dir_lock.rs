//! The directory lock: one owner per cluster, released by the OS when the process ends.
//!
//! The lock file holds the owner's process id for the `AlreadyOpen` message. Only the lock confers ownership, so an id
//! in an unlocked file is stale. Removing the file would let a second owner in. The owner therefore checks that the
//! file is still in place before every acknowledgement, and stops if it is not.
//!
//! Node directories outside the cluster's directory are locked too. A copy of the cluster's directory has its own lock
//! file but refers to the same nodes, so it could otherwise give them a second owner.
//!
//! A forked child shares its parent's open files, and so would keep the lock after the parent has died. `ClosedInFork`
//! prevents that by closing the descriptor in the child.

use std::fs::{File, Metadata, OpenOptions, metadata, read_dir};
use std::io::{ErrorKind, Read, Seek, SeekFrom, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use aurora_store::is_full;
use parking_lot::Mutex;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use rustix::process::{Pid, PidfdFlags, Signal, kill_process, pidfd_open};

use crate::error::{AtPath, Error, Result};
use crate::io::permissions::FileMode;
use aurora_fork::ClosedInFork;

/// Name of the lock file in the cluster's directory.
pub const LOCK_FILE: &str = "owner.lock";

/// How long a takeover waits for the killed owner's lock to be released.
const TAKEOVER_WAIT: Timespec = Timespec {
    tv_sec: 10,
    tv_nsec: 0,
};

/// How often a takeover polls the lock, if it has no pidfd with which to wait for the owner's exit.
const TAKEOVER_POLLS_PER_S: i64 = 100;

/// The held lock. Dropping it releases the directory.
#[derive(Debug)]
pub struct DirectoryLock {
    /// Locks on node directories outside the cluster's. They are dropped before `file`, so the next owner finds them
    /// free.
    nodes: Mutex<Vec<LockedFile>>,
    file: LockedFile,
    /// Exclusive for an owner, shared for a reader.
    mode: FlockOperation,
    /// The lock file's path.
    path: PathBuf,
}

/// A locked file that is closed in forked children. Dropping it releases the lock.
#[derive(Debug)]
struct LockedFile(ClosedInFork<File>);

/// The maximum number of node directories to lock. They need not all be locked, because a conflict on any one of them
/// keeps a second owner out.
const NODES_MAX: usize = 6;

impl LockedFile {
    /// Whether `path` still refers to this file.
    fn is_at(&self, path: &Path) -> bool {
        let (ours, at_path) = (self.0.metadata(), metadata(path));
        ours.is_ok_and(|ours| at_path.is_ok_and(|at_path| file_id(&at_path) == file_id(&ours)))
    }
}

impl Drop for LockedFile {
    /// Unlocks explicitly. Closing the file is not enough, because a child process that another thread is spawning
    /// shares the descriptor until it calls `exec`.
    fn drop(&mut self) {
        let _ = flock(&*self.0, FlockOperation::Unlock);
    }
}

impl DirectoryLock {
    fn hold(file: ClosedInFork<File>, dir: &Path, mode: FlockOperation) -> DirectoryLock {
        DirectoryLock {
            nodes: Mutex::default(),
            file: LockedFile(file),
            mode,
            path: dir.join(LOCK_FILE),
        }
    }

    /// Locks the node directories that are outside the cluster's, and releases the locks on directories that are no
    /// longer among them. Skips a directory that is missing, or whose file system cannot lock it.
    ///
    /// # Errors
    /// [`Error::AlreadyOpen`] if a node is already locked.
    pub fn cover(&self, nodes: impl Iterator<Item = PathBuf>) -> Result<()> {
        let home = self.path.parent().unwrap_or(Path::new("/"));
        let dirs = nodes.filter_map(|dir| dir.canonicalize().ok());
        let outside = dirs.filter(|dir| !dir.starts_with(home) && dir.is_dir());
        let outside: Vec<PathBuf> = outside.take(NODES_MAX).collect();
        let mut held = self.nodes.lock();
        held.retain(|lock| outside.iter().any(|dir| lock.is_at(dir)));
        for path in outside {
            if !held.iter().any(|lock| lock.is_at(&path))
                && let Ok(dir) = ClosedInFork::open(|| File::open(&path))
            {
                match flock(&*dir, self.mode) {
                    Ok(()) => held.push(LockedFile(dir)),
                    Err(Errno::WOULDBLOCK) => return Err(Error::AlreadyOpen { path, pid: None }),
                    Err(_) => {}
                }
            }
        }
        Ok(())
    }

    /// Returns the lock file's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the lock file is still at its path. If the directory was moved, another process may own that path now.
    pub fn is_held(&self) -> bool {
        self.file.is_at(&self.path)
    }

    /// Locks the directory exclusively.
    ///
    /// With `takeover` the holding process is killed first (SIGKILL) and its lock waited for, so there are never two
    /// owners.
    ///
    /// # Errors
    /// [`Error::AlreadyOpen`] with the owner's process id; [`Error::Io`] when the file cannot be made (a read-only
    /// directory).
    pub fn take(dir: &Path, takeover: bool, permissions: FileMode) -> Result<DirectoryLock> {
        let path = dir.join(LOCK_FILE);
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        options.mode(permissions.0);
        let file =
            ClosedInFork::open(|| options.open(&path)).map_err(|source| match source.kind() {
                ErrorKind::PermissionDenied => {
                    let reason = format!(
                        "{} cannot be written ({source}); open it with read_only=True",
                        path.display()
                    );
                    Error::ReadOnly { reason }
                }
                _ => Error::io(&path, source),
            })?;
        let mode = FlockOperation::NonBlockingLockExclusive;
        if !try_lock(&file, &path, mode)? {
            let pid = owner(&file);
            if !takeover || pid == Some(std::process::id()) {
                return Err(already_open(dir));
            }
            take_over_from_owner(&file, dir, pid)?;
        }
        write_owner(&file).at_path(&path)?;
        Ok(DirectoryLock::hold(file, dir, mode))
    }

    /// Takes a shared lock, which admits other readers and excludes owners. Writes nothing.
    ///
    /// # Errors
    /// [`Error::AlreadyOpen`] if an owner holds the lock.
    pub fn share(dir: &Path) -> Result<Option<DirectoryLock>> {
        // Without a lock file, a reader can neither detect nor exclude an owner.
        let path = dir.join(LOCK_FILE);
        let file = match ClosedInFork::open(|| File::open(&path)) {
            Ok(file) => file,
            Err(error) if is_full(&error) => return Err(Error::io(&path, error)),
            Err(_) => return Ok(None),
        };
        let mode = FlockOperation::NonBlockingLockShared;
        if !try_lock(&file, &path, mode)? {
            return Err(Error::AlreadyOpen {
                path: dir.to_path_buf(),
                pid: owner(&file),
            });
        }
        Ok(Some(DirectoryLock::hold(file, dir, mode)))
    }
}

/// Whether a directory is unlocked or has no lock file. Changes nothing.
pub fn is_free(dir: &Path) -> bool {
    match ClosedInFork::open(|| File::open(dir.join(LOCK_FILE))) {
        Ok(file) => flock(&*LockedFile(file).0, FlockOperation::NonBlockingLockShared).is_ok(),
        Err(error) => error.kind() == ErrorKind::NotFound,
    }
}

/// Reads the PID of the most recent owner from the lock file.
pub fn last_owner(dir: &Path) -> Option<u32> {
    owner(&File::open(dir.join(LOCK_FILE)).ok()?)
}

/// Builds the error for a directory that other processes have locked. Omits the PID if only readers hold the lock,
/// because the lock file then names a former owner.
pub fn already_open(dir: &Path) -> Error {
    Error::AlreadyOpen {
        path: dir.to_path_buf(),
        pid: last_owner(dir).filter(|_| !is_free(dir)),
    }
}

/// Kills process `pid` if it has the directory's lock file open, and returns whether it did. The OS releases the lock
/// when the process exits.
pub fn kill_owner(dir: &Path, pid: u32) -> bool {
    let target = Pid::from_raw(pid as i32).filter(|_| pid != std::process::id());
    let (Some(target), Ok(file)) = (target, File::open(dir.join(LOCK_FILE))) else {
        return false;
    };
    has_open(target, &file) && kill_process(target, Signal::KILL).is_ok()
}

/// Locks a file; false if another process holds it.
fn try_lock(file: &File, path: &Path, mode: FlockOperation) -> Result<bool> {
    is_locked(flock(file, mode), path)
}

fn is_locked(answer: rustix::io::Result<()>, path: &Path) -> Result<bool> {
    match answer {
        Ok(()) => Ok(true),
        Err(Errno::WOULDBLOCK) => Ok(false),
        Err(errno) => {
            let fault =
                format!("cannot lock the file: {errno}; use a file system that supports flock");
            Err(Error::io(path, std::io::Error::other(fault)))
        }
    }
}

fn owner(mut file: &File) -> Option<u32> {
    let mut text = String::new();
    file.seek(SeekFrom::Start(0)).ok()?;
    file.read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}

fn write_owner(mut file: &File) -> std::io::Result<()> {
    file.set_len(0)?;
    file.seek(SeekFrom::Start(0))?;
    writeln!(file, "{}", std::process::id())
}

/// Returns a file's identity: its device and inode.
fn file_id(data: &Metadata) -> (u64, u64) {
    (data.dev(), data.ino())
}

/// Whether a process has the lock file open. This protects a process that has reused an old owner's id from being
/// killed.
fn has_open(process: Pid, file: &File) -> bool {
    let Ok(ours) = file.metadata().as_ref().map(file_id) else {
        return false;
    };
    let Ok(descriptors) = read_dir(format!("/proc/{}/fd", process.as_raw_nonzero())) else {
        return false;
    };
    // A stat through the descriptor's link does not open the target.
    descriptors
        .flatten()
        .any(|entry| metadata(entry.path()).is_ok_and(|data| file_id(&data) == ours))
}

fn take_over_from_owner(file: &File, dir: &Path, pid: Option<u32>) -> Result<()> {
    let still_held = || already_open(dir);
    let target = pid
        .and_then(|pid| Pid::from_raw(pid as i32))
        .ok_or_else(still_held)?;
    // A pidfd keeps referring to this process even if its id is reused.
    let process = pidfd_open(target, PidfdFlags::empty()).ok();
    match kill_and_lock(file, dir, target, process)? {
        true => Ok(()),
        false => Err(still_held()),
    }
}

/// Kills the owner and takes its lock. `process` is `None` if the owner has exited, or if an old kernel or a seccomp
/// filter denies `pidfd_open`.
fn kill_and_lock(file: &File, dir: &Path, target: Pid, process: Option<OwnedFd>) -> Result<bool> {
    let lock = || {
        try_lock(
            file,
            &dir.join(LOCK_FILE),
            FlockOperation::NonBlockingLockExclusive,
        )
    };
    // Kill the process only if it has the lock file open. Otherwise the PID is stale or foreign: the lock is held by
    // readers, or by an owner on another machine or in another container.
    if has_open(target, file) {
        let _ = kill_process(target, Signal::KILL);
        if let Some(process) = process {
            let mut ended = [PollFd::new(&process, PollFlags::IN)];
            poll(&mut ended, Some(&TAKEOVER_WAIT))
                .map_err(|source| Error::io(dir, source.into()))?;
        } else {
            for _ in 0..TAKEOVER_WAIT.tv_sec * TAKEOVER_POLLS_PER_S {
                if lock()? {
                    return Ok(true);
                }
                std::thread::sleep(Duration::from_secs(1) / TAKEOVER_POLLS_PER_S as u32);
            }
        }
    }
    lock()
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::Command;

    use super::*;

    #[test]
    fn a_file_system_without_locks_is_not_an_owner() {
        let path = Path::new(LOCK_FILE);
        assert!(!is_locked(Err(Errno::WOULDBLOCK), path).unwrap());
        let error = is_locked(Err(Errno::NOLCK), path).unwrap_err();
        assert!(matches!(error, Error::Io { .. }), "{error}");
    }

    #[test]
    fn a_takeover_needs_no_process_descriptor() {
        let dir = std::env::temp_dir().join(format!("aurora-takeover-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        let held = File::create(dir.join(LOCK_FILE)).unwrap();
        flock(&held, FlockOperation::LockExclusive).unwrap();
        let mut owner = Command::new("sleep")
            .arg("600")
            .stdout(held)
            .spawn()
            .unwrap();
        let file = File::open(dir.join(LOCK_FILE)).unwrap();
        assert!(kill_and_lock(&file, &dir, Pid::from_child(&owner), None).unwrap());
        assert!(!owner.wait().unwrap().success());
        std::fs::remove_dir_all(&dir).unwrap();
    }

    #[test]
    fn a_copy_of_the_descriptor_does_not_keep_the_lock() {
        let dir = std::env::temp_dir().join(format!("aurora-lock-copy-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        let lock = DirectoryLock::take(&dir, false, FileMode::PRIVATE).unwrap();
        let _inherited = lock.file.0.try_clone().unwrap();
        drop(lock);
        assert!(is_free(&dir));
        std::fs::remove_dir_all(&dir).unwrap();
    }

    #[test]
    fn the_parent_keeps_the_lock_after_a_fork() {
        let dir = std::env::temp_dir().join(format!("aurora-lock-{}", std::process::id()));
        std::fs::create_dir_all(&dir).expect("a directory");
        let lock = DirectoryLock::take(&dir, false, FileMode::PRIVATE).expect("nobody has it");
        let mut child = Command::new("true");
        // SAFETY: the hook does nothing. It makes `spawn` call fork(2), which runs the fork handlers.
        unsafe { child.pre_exec(|| Ok(())) };
        assert!(child.status().expect("the child ran").success());
        assert!(lock.is_held());
        assert!(matches!(
            DirectoryLock::take(&dir, false, FileMode::PRIVATE),
            Err(Error::AlreadyOpen { .. })
        ));
        drop(lock);
        DirectoryLock::take(&dir, false, FileMode::PRIVATE).expect("given free");
        std::fs::remove_dir_all(&dir).expect("removed");
    }
}
