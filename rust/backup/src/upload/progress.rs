//! The progress of a backup: the uploader publishes it, and callers wait on it.
//!
//! A base is asked for, begins, and is named by a manifest, or is lost and asked for again. All of that changes under one lock: who
//! waits for a base never sees a moment between two of these, in which there seems to be none to wait for.

use std::sync::Arc;
use std::time::Duration;

use aurora_page::Lsn;
use aurora_redo::History;

use crate::object_store::ObjectPlace;
use crate::sync::{Condvar, Instant, Mutex, planted};

/// A waiting thread looks for signals this often.
pub(crate) const SIGNALS_EVERY: Duration = Duration::from_millis(50);

/// How much there was to say of a cluster besides its commits. Both numbers only rise.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct MetadataVersion {
    /// The version of its manifest, which has the snapshots.
    pub(super) version: u64,
    /// Snapshots whose tables were counted.
    pub(super) proofs: usize,
}

impl MetadataVersion {
    pub(super) fn has(self, other: MetadataVersion) -> bool {
        self.version >= other.version && self.proofs >= other.proofs
    }
}

/// What the uploader has reached.
#[derive(Debug, Default)]
pub(super) struct UploadState {
    pub(super) state: State,
    pub(super) last_error: Option<String>,
    /// Every commit up to here can be restored,
    pub(super) covered: Lsn,
    /// unless there is a hole between the last base and the log,
    pub(super) whole: bool,
    /// and of this History, which is the present one unless the volume has gone over to another since.
    pub(super) history: Option<History>,
    /// What the backup says besides commits.
    pub(super) metadata: MetadataVersion,
    /// Versions above it are needed for what is to be uploaded yet; none until the backup was read.
    pub(super) pinned: Option<Lsn>,
    /// When what is covered was all there was.
    pub(super) caught_up: Option<Instant>,
    pub(super) restorable: Option<(Lsn, i64)>,
    pub(super) earliest: Option<(Lsn, i64)>,
    pub(super) stored_bytes: u64,
    pub(super) manifest: u64,
    /// A base has begun that no manifest names yet.
    pub(super) base_in_progress: bool,
    /// Another one is asked for.
    base_wanted: bool,
    pub(super) snapshots: Vec<String>,
    /// Rounds that have ended, whether they went well or not.
    pub(super) rounds: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    #[default]
    Starting,
    Running,
    Failing,
    Refused,
}

impl UploadState {
    /// Whether what the present History has up to an LSN can be restored. LSNs alone do not tell: a backtrack goes back below what is
    /// covered, and what was undone came back from a backup that was waited for (found by the independent reader).
    pub(super) fn covers(&self, lsn: Lsn, present: &History) -> bool {
        let is_present = self.history.as_ref() == Some(present);
        self.restorable.is_some() && self.whole && is_present && self.covered >= lsn
    }

    /// The same, and all that there was to say. Only commits were asked for: who waited right after a snapshot could have a backup
    /// without it, or without what it had counted.
    pub(super) fn has_all(
        &self,
        (lsn, metadata): (Lsn, MetadataVersion),
        present: &History,
    ) -> bool {
        self.covers(lsn, present) && self.metadata.has(metadata)
    }

    /// Whether every base that was asked for is in the backup.
    pub(super) fn has_bases(&self) -> bool {
        !self.base_wanted && !self.base_in_progress
    }
}

/// Why a wait has ended without that for which somebody waited.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum WaitError {
    Closed,
    Interrupted,
    /// It takes too long or can never be; what went wrong last.
    Late(Option<String>),
}

/// The state that the uploader shares with waiting callers and with the thread that closes the cluster.
pub(super) struct Progress {
    /// Starts the uploader's next round at once.
    pub(super) wake: Box<dyn Fn() + Send + Sync>,
    reached: Mutex<UploadState>,
    changed: Condvar,
    place: Mutex<Option<Arc<dyn ObjectPlace>>>,
}

impl Progress {
    pub(super) fn new(wake: impl Fn() + Send + Sync + 'static) -> Progress {
        Progress {
            wake: Box::new(wake),
            reached: Mutex::default(),
            changed: Condvar::default(),
            place: Mutex::default(),
        }
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&UploadState) -> T) -> T {
        read(&self.reached.lock())
    }

    pub(super) fn update(&self, change: impl FnOnce(&mut UploadState)) {
        change(&mut self.reached.lock());
        self.changed.notify_all();
    }

    /// From now on [`Progress::stop`] ends what is under way at this place.
    pub(super) fn work_at(&self, place: &Arc<dyn ObjectPlace>, is_closed: impl Fn() -> bool) {
        if planted("a close is looked for before the place is known") && !is_closed() {
            *self.place.lock() = Some(place.clone());
            return;
        }
        *self.place.lock() = Some(place.clone());
        // Whoever closed before that has found no place to stop.
        if is_closed() {
            place.stop();
        }
    }

    /// The cluster is closed: ends what is under way at the object store, and every wait.
    pub(super) fn stop(&self) {
        if let Some(place) = self.place.lock().as_ref() {
            place.stop();
        }
        (self.wake)();
        if !planted("a close is told between a look and a wait") {
            // Who looked before the cluster was closed waits by now, and hears of it.
            drop(self.reached.lock());
        }
        self.changed.notify_all();
    }

    /// Has the thread take another base.
    pub(super) fn want_base(&self) {
        self.reached.lock().base_wanted = true;
    }

    pub(super) fn is_base_wanted(&self) -> bool {
        self.reached.lock().base_wanted
    }

    /// A base begins: who asks from now on asks for the next one, for this one may not have what is to be in it. Gives whether this
    /// one was asked for.
    pub(super) fn begin_base(&self) -> bool {
        if planted("a base begins in two steps") {
            let wanted = std::mem::take(&mut self.reached.lock().base_wanted);
            self.reached.lock().base_in_progress = true;
            return wanted;
        }
        let mut reached = self.reached.lock();
        reached.base_in_progress = true;
        std::mem::take(&mut reached.base_wanted)
    }

    /// A base has ended, or could not begin, and no manifest names it.
    pub(super) fn lose_base(&self, is_wanted: bool) {
        self.update(|reached| {
            reached.base_in_progress = false;
            reached.base_wanted |= is_wanted;
        });
    }

    /// Waits until `done` holds of what the thread has reached. `interrupt` is asked about every 50 ms; true ends the wait.
    pub(super) fn wait(
        &self,
        limit: Duration,
        is_closed: &dyn Fn() -> bool,
        interrupt: &dyn Fn() -> bool,
        done: impl Fn(&UploadState) -> bool,
    ) -> Result<(), WaitError> {
        let begun = Instant::now();
        (self.wake)();
        let mut reached = self.reached.lock();
        loop {
            if done(&reached) {
                return Ok(());
            }
            if is_closed() {
                return Err(WaitError::Closed);
            }
            let left = limit.saturating_sub(begun.elapsed());
            if left.is_zero() || reached.state == State::Refused {
                return Err(WaitError::Late(reached.last_error.clone()));
            }
            let waited = self.changed.wait_for(&mut reached, left.min(SIGNALS_EVERY));
            if waited.timed_out() {
                // Whoever asks may wait for a thread that wants to look, or may look itself.
                drop(reached);
                if interrupt() {
                    return Err(WaitError::Interrupted);
                }
                reached = self.reached.lock();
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
        let interrupt = || progress.read(|reached| reached.rounds == 0);
        let waited = progress.wait(Duration::from_secs(10), &|| false, &interrupt, |_| false);
        assert!(matches!(waited, Err(WaitError::Interrupted)));
    }
}
