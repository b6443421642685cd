//! Lets a test replace a deadline that no option sets, so that it does not depend on a fast machine.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::util::clock::micros;

/// A deadline that no option sets.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub enum Deadline {
    /// How long a new owner keeps the locks that members held at the hand-over.
    LockClaim,
    /// How long a member lets the one that ranks before it take over.
    HeadStart,
    /// How long a disk or a storage server may be unresponsive.
    HungNode,
    /// How long the creation of a distributed cluster waits for its nodes.
    Creation,
    /// How long a storage server keeps an injected fault that is not renewed.
    DiskFault,
    /// How long a failover waits for the user's promotion policy.
    Chooser,
    /// How long a member waits for a page from the storage servers, before it asks the owner.
    DirectRead,
    /// How long a close spends on freeing space.
    Reclaim,
    /// How long an open waits for each step of the backup's start.
    BackupStart,
    /// How long a close waits for the last upload.
    BackupClose,
}

/// The replacements in microseconds, or 0.
static REPLACED: [AtomicU64; Deadline::COUNT] = [const { AtomicU64::new(0) }; Deadline::COUNT];

impl Deadline {
    const COUNT: usize = Deadline::BackupClose as usize + 1;

    /// Replaces the deadline in this process, or restores it. Only tests call this.
    pub fn replace(self, value: Option<Duration>) {
        REPLACED[self as usize].store(value.map_or(0, micros), Ordering::Relaxed);
    }

    /// Returns `usual`, unless a test has replaced it.
    pub fn or(self, usual: Duration) -> Duration {
        match REPLACED[self as usize].load(Ordering::Relaxed) {
            0 => usual,
            replaced => Duration::from_micros(replaced),
        }
    }
}
