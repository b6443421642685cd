//! Why a volume takes no commits, who is told, and when it goes on.

use aurora_proto::{NodeSet, Volume};
use aurora_store::Shortage;

use super::{EmbeddedVolume, IN_DOUBT};
use crate::error::Error;
use crate::sync::atomic::Ordering;
use crate::sync::planted;

/// Why no more commits become durable.
#[derive(Clone, Debug)]
pub(crate) enum Failure {
    /// A newer epoch owns the volume.
    Fenced { by: u64 },
    /// Too few copies are left.
    QuorumLost,
    /// No room for the log; goes on when there is.
    DiskFull {
        path: std::path::PathBuf,
        shortage: Shortage,
    },
    /// The log device failed and is not written again.
    LogFailed { detail: String },
    /// It was opened for reading.
    ReadOnly { reason: String },
    /// The cluster was closed.
    Closed,
}

impl EmbeddedVolume {
    /// Why the volume takes no commits, if it does not.
    pub(crate) fn failure(&self) -> Option<Failure> {
        if self.failed.load(Ordering::Acquire) {
            self.failure.read().clone()
        } else {
            None
        }
    }

    pub(super) fn is_read_only(&self) -> bool {
        matches!(self.failure(), Some(Failure::ReadOnly { .. }))
    }

    /// The failure as an error for a caller.
    pub(crate) fn check(&self) -> Result<(), Error> {
        match self.failure() {
            None => Ok(()),
            Some(failure) => Err(self.error_of(&failure)),
        }
    }

    pub(super) fn error_of(&self, failure: &Failure) -> Error {
        match failure {
            Failure::Fenced { by } => Error::Fenced { by: *by },
            Failure::QuorumLost => self.quorum_lost(),
            Failure::DiskFull { path, shortage } => Error::DiskFull {
                path: path.clone(),
                shortage: *shortage,
            },
            Failure::LogFailed { detail } => Error::LogFailed {
                detail: detail.clone(),
            },
            Failure::ReadOnly { reason } => Error::ReadOnly {
                reason: reason.clone(),
            },
            Failure::Closed => Error::Closed,
        }
    }

    /// Ends the volume: every waiter gets an error, nothing more becomes durable. The first reason stays.
    pub(crate) fn fail(&self, failure: Failure) {
        let mut place = self.failure.write();
        if place.is_none() || matches!(*place, Some(Failure::DiskFull { .. })) {
            *place = Some(failure);
            self.failed.store(true, Ordering::Release);
        }
        let reason = place.clone();
        drop(place);
        if let Some(reason) = reason {
            self.completions
                .fail(self.vdl(), &self.outcomes, || self.error_of(&reason));
        }
        if planted("a failure wakes nobody") {
            return;
        }
        self.waiters.wake_all();
    }

    /// Ends the volume because it is not known whether a branch was written: the next owner may leave behind whatever becomes durable
    /// from here on, so nobody is told that it did.
    pub(crate) fn end_in_doubt(&self, detail: String) {
        {
            let _writer = self.writer.lock();
            self.counting.store(IN_DOUBT, Ordering::Release);
        }
        self.fail(Failure::LogFailed { detail });
    }

    /// Refuses when no commit can become durable; after a full disk, tries the disk first.
    pub(crate) fn check_or_retry(&self) -> Result<(), Error> {
        if matches!(self.failure(), Some(Failure::DiskFull { .. })) {
            self.flush_pending();
        }
        self.check()
    }

    /// One of several devices is full. Commits go on while the others make a write quorum.
    pub(crate) fn device_full(&self, path: std::path::PathBuf, shortage: Shortage) {
        if self.is_blocked_without(self.mute().union(self.full())) {
            self.fail(Failure::DiskFull { path, shortage });
        }
    }

    /// The nodes on devices that hold back what they had no room for.
    fn full(&self) -> NodeSet {
        let devices = self.devices();
        let full = devices.iter().filter(|device| device.has_held());
        full.fold(NodeSet::EMPTY, |set, device| set.union(device.nodes()))
    }

    pub(crate) fn is_blocked_without(&self, nodes: NodeSet) -> bool {
        self.writer.lock().is_blocked_without(nodes)
    }

    /// Room was found again, on a device at least.
    pub(super) fn recovered(&self) {
        if !self.failed.load(Ordering::Acquire) || self.is_blocked_without(self.full()) {
            return;
        }
        let mut place = self.failure.write();
        if matches!(*place, Some(Failure::DiskFull { .. })) {
            *place = None;
            self.failed.store(false, Ordering::Release);
        }
    }
}
