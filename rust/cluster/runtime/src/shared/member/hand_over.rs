//! The member's side of a planned change of owner: it tells the owner whether it writes, and closes this process's
//! [`Owner`] when another process should take over.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use aurora_os::error::Result;
use aurora_os::util::helpers::spawn_named;
use aurora_os::util::interrupt::{Interrupt, check_interrupt};
use parking_lot::Mutex;

use crate::shared::member::join::RETRY;
use crate::shared::member::{Core, Member};
use crate::shared::owner::{Owner, Successor};

/// If this process is the owner again, its successor may have failed to open the cluster. It gets no second offer for
/// this long.
const OFFER_PAUSE: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct HandOvers {
    /// Whether the member has written since its last report. A commit sets a flag, which is cheaper than the clock.
    has_written: AtomicBool,
    last_write: Mutex<Option<Instant>>,
    /// The session to which this process has last yielded, and when.
    last_offer: Mutex<Option<(u64, Instant)>>,
    running: Mutex<Option<JoinHandle<()>>>,
}

impl HandOvers {
    /// Returns the time since the member's last write, to the precision of its reports.
    pub fn quiet_for(&self) -> Option<Duration> {
        let mut last_write = self.last_write.lock();
        if self.has_written.swap(false, Ordering::Relaxed) {
            *last_write = Some(Instant::now());
        }
        last_write.map(|it| it.elapsed())
    }

    pub fn is_running(&self) -> bool {
        (self.running.lock().as_ref()).is_some_and(|it| !it.is_finished())
    }

    /// Waits for a hand-over that is under way. If the process exited now, the others would see their owner crash.
    pub fn finish(&self, interrupt: Interrupt<'_>) -> Result<()> {
        let running = self.running.lock().take();
        while running.as_ref().is_some_and(|it| !it.is_finished()) {
            check_interrupt(interrupt)?;
            std::thread::sleep(RETRY);
        }
        Ok(())
    }
}

impl Member {
    /// Records that this process writes, which makes it a better owner than one that does not.
    #[inline]
    pub fn note_write(&self) {
        let has_written = &self.core.hand_overs.has_written;
        // Read first, so that the committing threads do not contend for the cache line.
        if !has_written.load(Ordering::Relaxed) {
            has_written.store(true, Ordering::Relaxed);
        }
    }
}

impl Core {
    /// The periodic work of the owner's own member: it hands over if another process should be the owner.
    pub(super) fn review_ownership(&self) {
        let Some(owner) = self.owner.lock().clone() else {
            return;
        };
        if self.state.commits.lock().is_idle() {
            owner.pause_unused_feed();
        }
        let last_offer = *self.hand_overs.last_offer.lock();
        let recent = last_offer.filter(|(_, made)| made.elapsed() < OFFER_PAUSE);
        if let Some(successor) = owner.begin_yielding(recent.map(|(session, _)| session)) {
            *self.hand_overs.last_offer.lock() = Some((successor.session, Instant::now()));
            self.step_down(successor);
        }
    }

    /// Starts a hand-over, if this process is the owner.
    pub(super) fn step_down(&self, successor: Successor) {
        let mut running = self.hand_overs.running.lock();
        let owner = self.owner.lock().take();
        self.role_changes.note_activity();
        if let Some(owner) = owner {
            *running = close_in_background(owner, Some(successor));
        }
    }
}

/// Closes an owner on a new thread, because the member's thread must keep applying the feed meanwhile.
pub(super) fn close_in_background(
    owner: Arc<Owner>,
    successor: Option<Successor>,
) -> Option<JoinHandle<()>> {
    // Ignore errors, because the successor recovers whatever the close leaves undone. If the thread cannot start,
    // dropping `owner` closes the cluster.
    let close = move || drop(owner.hand_over(successor, &|| false));
    spawn_named("aurora-handover", close).ok()
}
