//! The file `members`, which the processes of a shared cluster map and lock.
//!
//! Each attached process (member) that can take over holds a shared lock on the file, so members can be detected even
//! while the cluster has no owner. The file is an array of 64-bit words. Its contents matter only while members are
//! attached.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::ptr::{NonNull, null_mut};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rustix::mm::{MapFlags, ProtFlags, mmap, munmap};

use aurora_engine::SHARED_RANGE_WORDS;
use aurora_fork::ClosedInFork;

use crate::util::clock::micros;

/// The file's name in the cluster's directory.
pub(crate) const MEMBERS_FILE: &str = "members";

const WORDS: usize = RANGES + SHARED_RANGE_WORDS;
const BYTES: usize = WORDS * size_of::<u64>();

/// The index of the feed position: a counter that the owner increments before it acknowledges a commit [18].
const POSITION: usize = 0;
/// The index of the counter from which member ids are allocated.
const MEMBERS: usize = 1;
/// The index of the cluster's lease period, in microseconds.
const LEASE: usize = 2;
/// The index of the first word of the zero-terminated list of members that held transaction locks when the last owner
/// handed over.
const HOLDERS: usize = 3;
/// The index of the first word of the shared auto-increment ranges.
const RANGES: usize = 512;

/// The mapped and locked file.
pub struct MembersFile {
    words: NonNull<[AtomicU64; WORDS]>,
    lock: ClosedInFork<File>,
}

// SAFETY: the mapping is accessed only through atomics, and lives until the drop.
unsafe impl Send for MembersFile {}
// SAFETY: as for `Send`.
unsafe impl Sync for MembersFile {}

impl MembersFile {
    /// Opens the file. Only the owner may `create` it.
    pub fn open(dir: &Path, create: bool) -> io::Result<MembersFile> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(create).mode(0o600);
        let file = options.open(dir.join(MEMBERS_FILE))?;
        let length = file.metadata()?.len();
        if length < BYTES as u64 {
            // Write zeros instead of extending the file sparsely, so that a full disk fails here and not on a later
            // store to the mapping.
            file.write_all_at(&vec![0; BYTES - length as usize], length)?;
        }
        // Lock a separately opened descriptor. A forked child inherits the mapping, which would keep the mapped file
        // and its lock alive.
        let lock = ClosedInFork::open(|| options.open(dir.join(MEMBERS_FILE)))?;
        lock_whole(&lock, libc::F_OFD_SETLK, libc::F_RDLCK)?;
        let access = ProtFlags::READ | ProtFlags::WRITE;
        // SAFETY: the kernel picks an unused address, and the file has at least `BYTES` bytes.
        let address = unsafe { mmap(null_mut(), BYTES, access, MapFlags::SHARED, &file, 0) }?;
        let words = NonNull::new(address.cast()).ok_or(io::ErrorKind::OutOfMemory)?;
        Ok(MembersFile { words, lock })
    }

    fn words(&self) -> &[AtomicU64; WORDS] {
        // SAFETY: the mapping is page-aligned and has this size, and every bit pattern is a valid atomic.
        unsafe { self.words.as_ref() }
    }

    /// Returns the feed position. A member that has applied the owner's change stream (the feed) up to this position
    /// sees every acknowledged commit.
    #[inline]
    pub fn position(&self) -> u64 {
        self.words()[POSITION].load(Ordering::Acquire)
    }

    /// Increments the feed position, and returns the new value.
    pub fn advance(&self) -> u64 {
        self.words()[POSITION]
            .fetch_add(1, Ordering::AcqRel)
            .wrapping_add(1)
    }

    /// The words from which the members take auto-increment values.
    #[inline]
    pub fn range_words(&self) -> &[AtomicU64] {
        &self.words()[RANGES..]
    }

    /// Allocates an id for a new member.
    pub fn next_member(&self) -> u32 {
        member_id_for(self.words()[MEMBERS].fetch_add(1, Ordering::AcqRel))
    }

    /// Publishes the lease, so that joining members know how long the owner may be unresponsive.
    pub fn set_lease(&self, lease: Duration) {
        self.words()[LEASE].store(micros(lease), Ordering::Release);
    }

    /// Replaces the list of members that hold transaction locks, and returns the old list. The next owner waits for
    /// these members to reconnect and acquire those locks again.
    pub fn swap_holders(&self, holders: &[u32]) -> Vec<u32> {
        let new = holders.iter().copied().chain(std::iter::repeat(0));
        let swap = |(word, new): (&AtomicU64, u32)| word.swap(new.into(), Ordering::AcqRel) as u32;
        let mut old: Vec<u32> = self.words()[HOLDERS..RANGES]
            .iter()
            .zip(new)
            .map(swap)
            .collect();
        old.retain(|member| *member != 0);
        old
    }
}

impl Drop for MembersFile {
    fn drop(&mut self) {
        // Unlock explicitly, because a child process that another thread is spawning would keep the lock after the
        // close.
        let _ = lock_whole(&self.lock, libc::F_OFD_SETLK, libc::F_UNLCK);
        // SAFETY: this is the mapping of `open`, and no reference into it outlives `self`.
        let _ = unsafe { munmap(self.words.as_ptr().cast(), BYTES) };
    }
}

/// Converts the count of earlier members to a member id. Ids run from 1 to 2^24 - 1, and then wrap around.
pub fn member_id_for(count: u64) -> u32 {
    (count % ((1 << 24) - 1)) as u32 + 1
}

/// Takes or tests an open file description lock, and returns the kind that fcntl(2) reports. Unlike flock(2), such a
/// lock can be tested without taking it.
fn lock_whole(file: &File, command: libc::c_int, kind: libc::c_int) -> io::Result<libc::c_int> {
    // SAFETY: the structure holds only integers. Zeros mean the whole file.
    let mut lock: libc::flock = unsafe { std::mem::zeroed() };
    lock.l_type = kind as libc::c_short;
    // SAFETY: the descriptor is open, and both commands take a pointer to this structure.
    match unsafe { libc::fcntl(file.as_raw_fd(), command, &raw mut lock) } {
        -1 => Err(io::Error::last_os_error()),
        _ => Ok(lock.l_type.into()),
    }
}

/// Opens the members file, but only if some process has the cluster open in shared mode.
fn open_if_locked(dir: &Path) -> Option<File> {
    let file = File::open(dir.join(MEMBERS_FILE)).ok()?;
    let kind = lock_whole(&file, libc::F_OFD_GETLK, libc::F_WRLCK).ok()?;
    (kind != libc::F_UNLCK).then_some(file)
}

/// Whether any process has the cluster open in shared mode.
pub fn has_members(dir: &Path) -> bool {
    open_if_locked(dir).is_some()
}

/// Reads the lease period that the attached members use. Returns `None` if there are no members.
pub fn lease_of_members(dir: &Path) -> Option<Duration> {
    let mut word = [0; size_of::<u64>()];
    let offset = (LEASE * word.len()) as u64;
    open_if_locked(dir)?.read_exact_at(&mut word, offset).ok()?;
    Some(Duration::from_micros(u64::from_ne_bytes(word))).filter(|lease| !lease.is_zero())
}
