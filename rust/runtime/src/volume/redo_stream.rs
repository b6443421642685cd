//! The in-process redo stream, which carries the writer's MTRs to the replica threads.
//!
//! The writer does two things for it: while it holds the lock that numbers an MTR it puts the MTR into the log, and when the VDL has
//! moved it wakes *one* sleeping replica, which wakes the next. So fifteen replicas cost a commit no more than one does.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use aurora_page::{Lsn, VolumeId};
use aurora_proto::{Next, Numbered, Redo, RedoLog};
use aurora_redo::Mtr;

use crate::sync::atomic::{AtomicBool, Ordering};
use crate::sync::{Mutex, planted};
use crate::util::waiters::Parker;

/// How often one who sleeps looks whether it still is a follower.
const IDLE: Duration = Duration::from_millis(50);
/// Bytes of MTRs that are kept for replicas that are behind, unless the memory budget is small.
const STREAM_BYTES_MAX: usize = 64 << 20;

struct Inner {
    log: RedoLog,
    /// Who follows, and what each has taken.
    followers: Vec<(u64, Lsn)>,
}

/// A follower, as its thread sees it.
pub(crate) struct Follower<'a> {
    pub(crate) vdl: &'a dyn Fn() -> Lsn,
    /// Whether it is one still.
    pub(crate) goes_on: &'a dyn Fn() -> bool,
    /// Applies what is due; false when there was nothing.
    pub(crate) follow: &'a dyn Fn() -> bool,
    /// Whether nothing is due, asked once it is among those that are woken.
    pub(crate) may_sleep: &'a dyn Fn() -> bool,
}

/// The stream of one volume.
pub(crate) struct Stream {
    /// Whether anybody follows: without a follower nothing is kept.
    on: AtomicBool,
    inner: Mutex<Inner>,
    /// Who sleeps longest is woken first: else those who have just gone to sleep would wake each other.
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

    /// Whether MTRs are wanted. Asked under the lock that numbers them.
    pub(crate) fn is_on(&self) -> bool {
        self.on.load(Ordering::Acquire)
    }

    /// Takes an MTR, under the lock that numbered it.
    pub(crate) fn push(&self, numbered: Numbered, origin: VolumeId, mtr: Mtr) {
        let redo = Arc::new(Redo::new(numbered, origin, mtr));
        self.inner.lock().log.push(redo);
    }

    /// Somebody follows from now on: everything after `tip` will be told. Called under the lock that numbers MTRs.
    pub(crate) fn join(&self, id: u64, tip: Lsn) {
        let mut inner = self.inner.lock();
        if !self.on.swap(true, Ordering::AcqRel) {
            inner.log.restart(tip);
        }
        inner.followers.push((id, tip));
    }

    /// Somebody follows no more.
    pub(crate) fn leave(&self, id: u64) {
        let mut inner = self.inner.lock();
        inner.followers.retain(|(follower, _)| *follower != id);
        if inner.followers.is_empty() {
            self.on.store(false, Ordering::Release);
            let tip = inner.log.tip();
            inner.log.restart(tip);
        }
    }

    /// The volume has gone over to another branch at `at`, and every follower with it. Nothing is numbered meanwhile.
    pub(crate) fn rebranch(&self, at: Lsn) {
        let mut inner = self.inner.lock();
        inner.log.restart(at);
        inner
            .followers
            .iter_mut()
            .for_each(|(_, taken)| *taken = at);
    }

    /// What a follower that has everything up to `applied` does next.
    pub(crate) fn next(&self, applied: Lsn, vdl: Lsn, count_max: usize) -> Next {
        self.inner.lock().log.next(applied, vdl, count_max)
    }

    /// A follower has everything up to `applied`; what all have is dropped.
    pub(crate) fn took(&self, id: u64, applied: Lsn) {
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
    pub(crate) fn behind(&self, applied: Lsn, vdl: Lsn) -> Option<i64> {
        self.inner.lock().log.behind(applied, vdl)
    }

    /// Whether the log has forgotten something that a follower lacks.
    pub(crate) fn has_missed(&self, applied: Lsn) -> bool {
        let next = self.inner.lock().log.next(applied, Lsn::NONE, 0);
        matches!(next, Next::Rejoin(_))
    }

    /// Wakes one who sleeps, if anybody does.
    pub(crate) fn wake(&self) {
        if self.is_on()
            && let Some(sleeper) = self.sleepers.lock().pop_front()
        {
            sleeper.wake();
        }
    }

    /// The body of a follower's thread.
    ///
    /// Whoever was woken wakes the next, once for each VDL. Every one that sleeps without having seen a VDL went to sleep before those
    /// that have, and is woken before them: when one is woken that has passed this VDL on already, all have seen it. To wake the next
    /// each time would have two that have nothing to do wake each other without end.
    pub(crate) fn run(&self, follower: Follower<'_>) {
        let (parker, mut passed_on) = (Parker::current(), None);
        while (follower.goes_on)() {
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
                parker.park(IDLE);
            }
            self.unregister(&parker);
        }
        // It may have been woken just now.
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
