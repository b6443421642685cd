//! The progress of a backup: the uploader publishes it, and callers wait on it.
//!
//! A base backup is requested, starts, and then either enters a manifest or fails and is requested again. Each
//! transition happens under one lock, so a waiter never sees an intermediate state in which no base seems pending.

use std::sync::Arc;
use std::time::Duration;

use aurora_page::Lsn;
use aurora_redo::History;

use crate::object_store::BackupStore;
use crate::sync::{Condvar, Instant, Mutex, planted};

/// How often a waiting thread checks for signals.
pub(crate) const INTERRUPT_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The version of the cluster's metadata that a backup stores besides commits. Both numbers only increase.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct MetadataVersion {
    /// The version of the cluster's manifest, which lists the snapshots.
    pub(super) version: u64,
    /// The number of snapshots with table proofs (recorded row counts and digests).
    pub(super) proofs: usize,
}

impl MetadataVersion {
    pub(super) fn has(self, other: MetadataVersion) -> bool {
        self.version >= other.version && self.proofs >= other.proofs
    }
}

/// The uploader's published progress.
#[derive(Debug, Default)]
pub(super) struct UploadState {
    pub(super) state: State,
    pub(super) last_error: Option<String>,
    /// Every commit of `history` up to this LSN can be restored, provided that `is_contiguous` is true.
    pub(super) covered: Lsn,
    /// False if there is a gap between the last base and the log.
    pub(super) is_contiguous: bool,
    /// The backup's newest timeline. The volume may have switched to another since.
    pub(super) history: Option<History>,
    /// The version of the metadata in the backup.
    pub(super) metadata: MetadataVersion,
    /// Garbage collection should keep the records above this LSN for upload. `None` until the backup has been read.
    pub(super) pinned: Option<Lsn>,
    /// When the backup last covered every commit.
    pub(super) caught_up: Option<Instant>,
    pub(super) restorable: Option<(Lsn, i64)>,
    pub(super) earliest: Option<(Lsn, i64)>,
    pub(super) stored_bytes: u64,
    pub(super) manifest: u64,
    /// Whether a base has started that is not in a manifest yet.
    pub(super) base_in_progress: bool,
    /// Whether another base has been requested.
    base_wanted: bool,
    pub(super) snapshots: Vec<String>,
    /// The number of finished rounds, including failed ones.
    pub(super) rounds: u64,
    /// Whether the writer was confirmed since a round last found that it was not.
    pub(super) is_newly_confirmed: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    #[default]
    Starting,
    Running,
    Failing,
    Refused,
    /// The uploader waits for someone to confirm that this cluster is the location's writer.
    Unconfirmed,
}

impl State {
    /// Whether nothing is uploaded until the user acts.
    pub(super) fn is_blocked(self) -> bool {
        matches!(self, State::Refused | State::Unconfirmed)
    }
}

impl UploadState {
    /// Whether the timeline `current` can be restored up to `lsn`. Comparing LSNs is not enough: a backtrack moves
    /// below `covered`, and until the new timeline is uploaded, a restore would bring back the undone commits.
    pub(super) fn covers(&self, lsn: Lsn, current: &History) -> bool {
        let is_current = self.history.as_ref() == Some(current);
        self.restorable.is_some() && self.is_contiguous && is_current && self.covered >= lsn
    }

    /// Like [`UploadState::covers`], but also requires the metadata. A snapshot creates no commit, so a wait for
    /// commits alone could end before the snapshot or its table proofs are uploaded.
    pub(super) fn has_all(
        &self,
        (lsn, metadata): (Lsn, MetadataVersion),
        current: &History,
    ) -> bool {
        self.covers(lsn, current) && self.metadata.has(metadata)
    }

    /// Whether every base that was asked for is in the backup.
    pub(super) fn has_bases(&self) -> bool {
        !self.base_wanted && !self.base_in_progress
    }
}

/// Why a wait ended before its condition held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum WaitError {
    Closed,
    Interrupted,
    /// The wait timed out or the uploader stopped permanently because the location's content does not match this
    /// cluster. Holds the last upload error.
    TimedOutOrRejected(Option<String>),
}

/// The state that the uploader shares with waiting callers and with the thread that closes the cluster.
pub(super) struct Progress {
    /// Starts the uploader's next round at once.
    pub(super) wake: Box<dyn Fn() + Send + Sync>,
    upload_state: Mutex<UploadState>,
    changed: Condvar,
    store: Mutex<Option<Arc<dyn BackupStore>>>,
}

impl Progress {
    pub(super) fn new(wake: impl Fn() + Send + Sync + 'static) -> Progress {
        Progress {
            wake: Box::new(wake),
            upload_state: Mutex::default(),
            changed: Condvar::default(),
            store: Mutex::default(),
        }
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&UploadState) -> T) -> T {
        read(&self.upload_state.lock())
    }

    pub(super) fn update(&self, change: impl FnOnce(&mut UploadState)) {
        change(&mut self.upload_state.lock());
        self.changed.notify_all();
    }

    /// Registers the object store whose requests [`Progress::stop`] cancels.
    pub(super) fn register_store(
        &self,
        store: &Arc<dyn BackupStore>,
        is_closed: impl Fn() -> bool,
    ) {
        if planted("a close is looked for before the place is known") && !is_closed() {
            *self.store.lock() = Some(store.clone());
            return;
        }
        *self.store.lock() = Some(store.clone());
        // If the cluster closed before the store was registered, `stop` could not cancel its requests, so do that here.
        if is_closed() {
            store.stop();
        }
    }

    /// Cancels the object store requests and ends every wait, after the cluster has closed.
    pub(super) fn stop(&self) {
        if let Some(store) = self.store.lock().as_ref() {
            store.stop();
        }
        (self.wake)();
        if !planted("a close is told between a look and a wait") {
            // Taking the lock prevents a lost wake-up: a waiter that saw the cluster open is blocked by now.
            drop(self.upload_state.lock());
        }
        self.changed.notify_all();
    }

    /// Requests another base backup.
    pub(super) fn want_base(&self) {
        self.upload_state.lock().base_wanted = true;
    }

    pub(super) fn is_base_wanted(&self) -> bool {
        self.upload_state.lock().base_wanted
    }

    /// Marks a base as started, and returns whether it had been requested. A later request needs another base, because
    /// this one may lack the requester's data.
    pub(super) fn begin_base(&self) -> bool {
        if planted("a base begins in two steps") {
            let wanted = std::mem::take(&mut self.upload_state.lock().base_wanted);
            self.upload_state.lock().base_in_progress = true;
            return wanted;
        }
        let mut upload_state = self.upload_state.lock();
        upload_state.base_in_progress = true;
        std::mem::take(&mut upload_state.base_wanted)
    }

    /// Records that a base failed or could not start. `is_wanted` requests another.
    pub(super) fn record_base_failure(&self, is_wanted: bool) {
        self.update(|upload_state| {
            upload_state.base_in_progress = false;
            upload_state.base_wanted |= is_wanted;
        });
    }

    /// Waits until `done` is true of the uploader's progress. Polls `interrupt` about every 50 ms, and stops if it
    /// returns true.
    pub(super) fn wait(
        &self,
        limit: Duration,
        is_closed: &dyn Fn() -> bool,
        interrupt: &dyn Fn() -> bool,
        done: impl Fn(&UploadState) -> bool,
    ) -> Result<(), WaitError> {
        let begun = Instant::now();
        (self.wake)();
        let mut upload_state = self.upload_state.lock();
        loop {
            if done(&upload_state) {
                return Ok(());
            }
            if is_closed() {
                return Err(WaitError::Closed);
            }
            let left = limit.saturating_sub(begun.elapsed());
            if left.is_zero() || upload_state.state.is_blocked() {
                return Err(WaitError::TimedOutOrRejected(
                    upload_state.last_error.clone(),
                ));
            }
            let waited = self
                .changed
                .wait_for(&mut upload_state, left.min(INTERRUPT_POLL_INTERVAL));
            if waited.timed_out() {
                // Unlock first: the callback may read the progress, or wait for a thread that does.
                drop(upload_state);
                if interrupt() {
                    return Err(WaitError::Interrupted);
                }
                upload_state = self.upload_state.lock();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A signal handler may call `db.status()` during a wait, so the wait must not hold the lock then.
    #[test]
    fn the_interrupt_callback_may_read_the_progress() {
        let progress = Progress::new(|| {});
        let interrupt = || progress.read(|upload_state| upload_state.rounds == 0);
        let waited = progress.wait(Duration::from_secs(10), &|| false, &interrupt, |_| false);
        assert!(matches!(waited, Err(WaitError::Interrupted)));
    }
}
