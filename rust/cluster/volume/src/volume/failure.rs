//! The failures that stop a volume's commits, and the recovery from a full disk.

use aurora_os::error::{Error, Result};
use aurora_os::sync::atomic::Ordering;
use aurora_os::sync::planted;
use aurora_proto::{NodeSet, Volume};
use aurora_store::Shortage;

use super::{ClusterVolume, IN_DOUBT};

/// Why no more commits become durable.
#[derive(Clone, Debug)]
pub enum Failure {
    /// A newer epoch owns the volume.
    Fenced {
        /// The newer volume epoch.
        by: u64,
    },
    /// Too few copies are left.
    QuorumLost,
    /// The WAL's disk is full. Commits resume when there is free space.
    DiskFull {
        /// The path that was being written.
        path: std::path::PathBuf,
        /// The exhausted resource.
        shortage: Shortage,
    },
    /// The log device failed and is not written again.
    LogFailed {
        /// The first failure.
        detail: String,
    },
    /// The volume is read-only.
    ReadOnly {
        /// Why it is read-only.
        reason: String,
    },
    /// The cluster was closed.
    Closed,
}

impl ClusterVolume {
    /// Returns the failure that has stopped commits, if any.
    #[inline]
    pub fn failure(&self) -> Option<Failure> {
        if self.failed.load(Ordering::Acquire) {
            self.failure.read().clone()
        } else {
            None
        }
    }

    pub(super) fn is_read_only(&self) -> bool {
        matches!(self.failure(), Some(Failure::ReadOnly { .. }))
    }

    /// Returns the volume's failure as an error, or `Ok` if it has not failed.
    #[inline]
    pub fn check(&self) -> Result<()> {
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

    /// Stops commits and fails every waiter. The first failure is kept, unless it is a full disk.
    pub fn fail(&self, failure: Failure) {
        let mut current = self.failure.write();
        if current.is_none() || matches!(*current, Some(Failure::DiskFull { .. })) {
            *current = Some(failure);
            self.failed.store(true, Ordering::Release);
        }
        let reason = current.clone();
        drop(current);
        if let Some(reason) = reason {
            self.completions
                .fail(self.vdl(), &self.outcomes, || self.error_of(&reason));
        }
        if planted("a failure wakes nobody") {
            return;
        }
        self.waiters.wake_all();
    }

    /// Stops the volume because a timeline switch may or may not be in the manifest. The next owner may discard any
    /// later commit, so none may be acknowledged.
    pub fn fail_in_doubt(&self, detail: String) {
        {
            let _writer = self.writer.lock();
            self.ack_state.store(IN_DOUBT, Ordering::Release);
        }
        self.fail(Failure::LogFailed { detail });
    }

    /// Fails if no commit can become durable. After a full disk, retries the pending write first.
    #[inline]
    pub fn check_or_retry(&self) -> Result<()> {
        if matches!(self.failure(), Some(Failure::DiskFull { .. })) {
            self.flush_pending();
        }
        self.check()
    }

    /// Handles a full disk on one of several WAL devices. Stops commits only if the others cannot form a write quorum.
    pub(crate) fn device_full(&self, path: std::path::PathBuf, shortage: Shortage) {
        if self.is_blocked_without(self.unavailable_nodes().union(self.full())) {
            self.fail(Failure::DiskFull { path, shortage });
        }
    }

    /// The nodes whose WAL entries are waiting in memory because their disk is full.
    fn full(&self) -> NodeSet {
        let devices = self.devices();
        let full = devices.iter().filter(|device| device.has_held());
        full.fold(NodeSet::EMPTY, |set, device| set.union(device.nodes()))
    }

    /// Whether commits would be blocked without these nodes.
    pub fn is_blocked_without(&self, nodes: NodeSet) -> bool {
        self.writer.lock().is_blocked_without(nodes)
    }

    /// Clears a disk-full failure if the devices with free space form a write quorum again.
    pub(super) fn recovered(&self) {
        if !self.failed.load(Ordering::Acquire) || self.is_blocked_without(self.full()) {
            return;
        }
        let mut current = self.failure.write();
        if matches!(*current, Some(Failure::DiskFull { .. })) {
            *current = None;
            self.failed.store(false, Ordering::Release);
        }
    }
}
