//! Appends whole lines to a file that other processes append to as well.
//!
//! Each line opens the file by its name. So all processes follow a rotation, also those that no signal reaches.

use std::fs::{File, Metadata, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use rustix::fs::OFlags;

use super::record::{Actor, HOST, Record};

/// A process that is stopped while it has the file's lock must not stop the others.
const LOCK_WAIT: Duration = Duration::from_millis(100);
const LOCK_RETRY: Duration = Duration::from_micros(200);
/// A lasting fault is reported again after this time.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Faults {
    unreported: Option<String>,
    last_reported: Option<Instant>,
    has_ended: bool,
}

/// The file of an audit log.
pub struct AuditLog {
    path: PathBuf,
    opened_by: u32,
    lost: AtomicU64,
    /// The lost records that the file does not mention yet.
    gap: AtomicU64,
    faults: Mutex<Faults>,
    has_fault: Condvar,
}

fn identity_of(metadata: &Metadata) -> String {
    format!("{}:{}:{}", *HOST, metadata.dev(), metadata.ino())
}

/// Returns whether it has got the lock.
fn lock(file: &File) -> bool {
    let deadline = Instant::now() + LOCK_WAIT;
    loop {
        match file.try_lock() {
            Err(TryLockError::WouldBlock) if Instant::now() < deadline => {
                std::thread::sleep(LOCK_RETRY);
            }
            result => return result.is_ok(),
        }
    }
}

impl AuditLog {
    /// Opens the file at an absolute path, and creates it if it is missing.
    pub fn open(path: PathBuf) -> io::Result<AuditLog> {
        let log = AuditLog {
            path,
            opened_by: std::process::id(),
            lost: AtomicU64::new(0),
            gap: AtomicU64::new(0),
            faults: Mutex::default(),
            has_fault: Condvar::new(),
        };
        log.reopen().map(|()| log)
    }

    /// The path of its file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Creates the file again after a rotation, and checks that it can be opened.
    pub fn reopen(&self) -> io::Result<()> {
        self.file().map(drop)
    }

    fn file(&self) -> io::Result<File> {
        OpenOptions::new()
            .append(true)
            .create(true)
            .mode(0o600)
            // A pipe that nobody reads must not block statements.
            .custom_flags(OFlags::NONBLOCK.bits().cast_signed())
            .open(&self.path)
    }

    /// A text that is the same in all processes that have this file.
    pub(crate) fn identity(&self) -> Option<String> {
        self.path.metadata().ok().as_ref().map(identity_of)
    }

    /// Appends lines, and returns the identity of the file that has them. Lines that cannot be written are counted and
    /// reported, and the next one that can is preceded by a record of the gap.
    pub fn append(&self, lines: &str) -> Option<String> {
        let gap = self.gap.swap(0, Ordering::AcqRel);
        let written = match gap {
            0 => self.write(lines),
            _ => {
                let actor = Actor {
                    interface: "cluster".to_owned(),
                    ..Actor::default()
                };
                let record = Record::new("gap", &actor).with("records", gap);
                self.write(&(record.line("lost") + lines))
            }
        };
        if let Err(error) = &written {
            let count = lines.lines().count() as u64;
            self.gap.fetch_add(gap + count, Ordering::AcqRel);
            self.lost.fetch_add(count, Ordering::Relaxed);
            self.report(error, gap == 0);
        }
        written.ok()
    }

    fn write(&self, lines: &str) -> io::Result<String> {
        let mut file = self.file()?;
        let is_locked = lock(&file);
        let written = file.metadata().and_then(|before| {
            let appended = file.write_all(lines.as_bytes());
            if appended.is_err() && is_locked {
                // A full disk takes a part of the line, which would spoil the next one.
                let _ = file.set_len(before.len());
            }
            appended.map(|()| identity_of(&before))
        });
        // Closing would not release the lock if a fork has inherited the descriptor meanwhile.
        let _ = file.unlock();
        written
    }

    fn report(&self, error: &io::Error, is_new: bool) {
        let message = format!(
            "cannot write to the audit log {}: {error}; records are lost until that is fixed ({} so far)",
            self.path.display(),
            self.lost()
        );
        if self.opened_by != std::process::id() {
            // A fork has no thread that waits for faults.
            let _ = writeln!(io::stderr(), "{message}");
            return;
        }
        let mut faults = self.faults.lock();
        let is_due = |then: Instant| then.elapsed() >= REPORT_INTERVAL;
        if is_new || faults.last_reported.is_none_or(is_due) {
            (faults.unreported, faults.last_reported) = (Some(message), Some(Instant::now()));
            self.has_fault.notify_all();
        }
    }

    /// The number of records that this process could not write.
    pub fn lost(&self) -> u64 {
        self.lost.load(Ordering::Relaxed)
    }

    /// Waits for a message about lost records. Returns `None` after [`AuditLog::end_faults`].
    pub fn next_fault(&self) -> Option<String> {
        let mut faults = self.faults.lock();
        self.has_fault.wait_while(&mut faults, |faults| {
            faults.unreported.is_none() && !faults.has_ended
        });
        faults.unreported.take()
    }

    /// Ends the wait for faults.
    pub fn end_faults(&self) {
        if self.opened_by == std::process::id() {
            self.faults.lock().has_ended = true;
            self.has_fault.notify_all();
        }
    }
}
