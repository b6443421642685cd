//! The in-process redo stream, which carries the writer's MTRs to the replica threads (its *followers*).
//!
//! The writer appends each MTR to the stream under the lock that assigns its LSNs. When the VDL advances, the writer
//! wakes *one* sleeping replica, which wakes the next. So fifteen replicas cost a commit no more than one does.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use aurora_os::sync::atomic::{AtomicBool, Ordering};
use aurora_os::sync::{Mutex, planted};
use aurora_os::util::waiters::Parker;
use aurora_page::{Lsn, VolumeId};
use aurora_proto::{AssignedLsns, Next, Redo, RedoLog};
use aurora_redo::Mtr;

/// How often a sleeping follower checks whether it should exit.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum total size of the MTRs kept for lagging replicas. A small memory budget lowers this limit.
const STREAM_BYTES_MAX: usize = 64 << 20;

struct Inner {
    log: RedoLog,
    /// Each follower's id and the LSN that it has consumed.
    followers: Vec<(u64, Lsn)>,
}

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

/// The stream of one volume.
pub struct Stream {
    /// Whether there is any follower. Without one, no MTRs are kept.
    on: AtomicBool,
    inner: Mutex<Inner>,
    /// Sleeping followers, woken in FIFO order. Otherwise the most recent sleepers would only wake each other.
    sleepers: Mutex<VecDeque<Arc<Parker>>>,
}

impl Stream {
    pub(crate) fn new(tip: Lsn) -> Stream {
        Stream {
            on: AtomicBool::new(false),
            inner: Mutex::new(Inner {
                log: RedoLog::new(STREAM_BYTES_MAX.min(aurora_memory::limit() / 16), tip),
                followers: Vec::new(),
            }),
            sleepers: Mutex::default(),
        }
    }

    /// Whether any follower needs MTRs. Call it under the writer's lock.
    pub(crate) fn is_on(&self) -> bool {
        self.on.load(Ordering::Acquire)
    }

    /// Appends an MTR. Call it under the writer's lock that assigned its LSNs.
    pub(crate) fn push(&self, numbered: AssignedLsns, origin: VolumeId, mtr: Mtr) {
        let redo = Arc::new(Redo::new(numbered, origin, mtr));
        self.inner.lock().log.push(redo);
    }

    /// Adds a follower, which receives every MTR after `tip`. Call it under the writer's lock.
    pub(crate) fn join(&self, id: u64, tip: Lsn) {
        let mut inner = self.inner.lock();
        if !self.on.swap(true, Ordering::AcqRel) {
            inner.log.restart(tip);
        }
        inner.followers.push((id, tip));
    }

    /// Removes a follower.
    pub fn leave(&self, id: u64) {
        let mut inner = self.inner.lock();
        inner.followers.retain(|(follower, _)| *follower != id);
        if inner.followers.is_empty() {
            self.on.store(false, Ordering::Release);
            let tip = inner.log.tip();
            inner.log.restart(tip);
        }
    }

    /// Restarts the stream and all followers at `at` after a timeline switch. The volume must be paused.
    pub fn rebranch(&self, at: Lsn) {
        let mut inner = self.inner.lock();
        inner.log.restart(at);
        inner
            .followers
            .iter_mut()
            .for_each(|(_, taken)| *taken = at);
    }

    /// The next action for a follower that has applied everything up to `applied`.
    pub fn next(&self, applied: Lsn, vdl: Lsn, count_max: usize) -> Next {
        self.inner.lock().log.next(applied, vdl, count_max)
    }

    /// Records a follower's progress, and drops the MTRs that all followers have consumed.
    #[inline]
    pub fn took(&self, id: u64, applied: Lsn) {
        let mut inner = self.inner.lock();
        if let Some((_, taken)) = inner.followers.iter_mut().find(|(other, _)| *other == id) {
            *taken = applied;
        }
        let slowest = inner.followers.iter().map(|(_, taken)| *taken).min();
        let done = slowest.map(|slowest| inner.log.trim(slowest));
        drop(inner);
        drop(done);
    }

    /// The commit time of the oldest durable MTR that a follower lacks.
    pub fn behind(&self, applied: Lsn, vdl: Lsn) -> Option<i64> {
        self.inner.lock().log.behind(applied, vdl)
    }

    /// Whether the stream has dropped an MTR that a follower still needs.
    pub fn has_missed(&self, applied: Lsn) -> bool {
        let next = self.inner.lock().log.next(applied, Lsn::NONE, 0);
        matches!(next, Next::Rejoin(_))
    }

    /// Wakes the follower that has slept longest, if any.
    pub(crate) fn wake(&self) {
        if self.is_on()
            && let Some(sleeper) = self.sleepers.lock().pop_front()
        {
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
