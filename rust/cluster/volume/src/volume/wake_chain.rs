//! Wakes the replicas' threads when the VDL advances. The writer wakes *one* of them, which wakes the next. So fifteen
//! replicas cost a commit no more than one does.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use aurora_os::sync::{Mutex, planted};
use aurora_os::util::waiters::Parker;
use aurora_page::Lsn;

/// How often a sleeping follower checks whether it should exit.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The callbacks of a follower's thread.
pub struct Follower<'a> {
    /// Returns the VDL.
    pub vdl: &'a dyn Fn() -> Lsn,
    /// Whether the thread should keep following.
    pub should_continue: &'a dyn Fn() -> bool,
    /// Applies pending redo. Returns false if there was none.
    pub follow: &'a dyn Fn() -> bool,
    /// Whether no redo is pending. Checked after the thread has registered for a wake-up.
    pub may_sleep: &'a dyn Fn() -> bool,
}

/// The threads that follow the VDL of one volume.
#[derive(Default)]
pub struct WakeChain {
    /// Sleeping followers, woken in FIFO order. Otherwise the most recent sleepers would only wake each other.
    sleepers: Mutex<VecDeque<Arc<Parker>>>,
}

impl WakeChain {
    /// Wakes the follower that has slept longest, if any.
    pub(crate) fn wake(&self) {
        if let Some(sleeper) = self.sleepers.lock().pop_front() {
            sleeper.wake();
        }
    }

    /// The body of a follower's thread.
    ///
    /// A woken follower wakes the next one, once per VDL. Followers that have not seen a VDL went to sleep before those
    /// that have, so they are woken first. When the chain reaches one that has already passed this VDL on, all have
    /// seen it. Passing on every wake-up would let two idle followers wake each other forever.
    ///
    /// ```text
    ///   sleepers A B    VDL = 20: the writer wakes A
    ///   sleepers B      A wakes B, applies up to 20 and sleeps
    ///   sleepers A      B wakes A, applies up to 20 and sleeps
    ///   sleepers B      A has already passed 20 on, so the chain ends
    /// ```
    pub fn run(&self, follower: Follower<'_>) {
        let (parker, mut passed_on) = (Parker::current(), None);
        while (follower.should_continue)() {
            let vdl = Some((follower.vdl)());
            if passed_on != vdl || planted("every wake-up is passed on") {
                passed_on = vdl;
                self.wake();
            }
            if (follower.follow)() {
                continue;
            }
            self.register(&parker);
            if planted("sleeps without a look") || (follower.may_sleep)() {
                parker.park(STOP_POLL_INTERVAL);
            }
            self.unregister(&parker);
        }
        // Pass on a wake-up that this exiting thread may have consumed.
        self.wake();
    }

    fn register(&self, parker: &Arc<Parker>) {
        self.sleepers.lock().push_back(parker.clone());
    }

    fn unregister(&self, parker: &Arc<Parker>) {
        self.sleepers
            .lock()
            .retain(|other| !Arc::ptr_eq(other, parker));
    }
}
