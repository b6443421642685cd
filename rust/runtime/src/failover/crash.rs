//! Injected writer crashes: the writer's memory is lost, and the volume continues at the VDL in a new epoch.
//!
//! ```text
//!   halt      nothing is numbered, and no acknowledgement counts any more: the VDL stays where it is
//!   branch    the manifest with the next epoch, the History cut at the VDL; copies and logs follow [3][4]
//!   silence   after the detection time another instance, or the writer made anew, takes over
//! ```
//! Whatever was numbered above the VDL is gone, and was confirmed to nobody. A commit can also be made to become durable and then be
//! confirmed to nobody: what its caller sees is the same, [`Error::WriterCrashed`].

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aurora_engine::{Attempt, Commit, Engine};
use aurora_proto::Volume;
use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::failover::Supervisor;
use crate::instance::Instance;
use crate::instance::volume::InstanceVolume;
use crate::timeline::branch::Branching;

/// How long the commit that a crash is bound to may take to become durable.
const KEPT_MAX: Duration = Duration::from_secs(10);

/// What becomes of the commit during which the writer crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommitCrash {
    /// It does not reach storage.
    Lost,
    /// It is durable.
    Kept,
}

const LOST: u8 = 1;
const KEPT: u8 = 2;
/// The commit was made, and the crash is on its way.
const DUE: u8 = 4;
/// Somebody makes that commit.
const CLAIMED: u8 = 8;

impl Supervisor {
    /// Ends the writer as a crash would. When this returns, what was in its memory is gone; who writes next is found by its silence.
    pub(crate) fn crash_writer(&self, how: &'static str) -> Result<(), Error> {
        let begun = Instant::now();
        let stopped = self.timeline.stop_numbering();
        // Whoever it is by now: a failover may have been waited for.
        let writer = self.instances.writer();
        let (held, crashed) = match stopped {
            Ok(mut branching) => {
                let crashed = self.crash_now(&writer, &mut branching);
                (Some(branching), crashed)
            }
            Err(error) => (None, Err(error)),
        };
        let events = &self.storage.events;
        let detail = match &crashed {
            Ok(()) => how.to_owned(),
            Err(error) => format!("{how}: {error}"),
        };
        let took = Some(begun.elapsed());
        events.note("writer crashed", writer.name(), Some(detail), took);
        // Not before: who takes over is noted after what it follows from.
        drop(held);
        if crashed.is_err() && self.volume.is_halted() {
            // It was bound to a commit and cannot come: commits go on.
            self.volume.resume();
        }
        self.volume.outcomes.settle_due(crashed.is_ok());
        self.volume.wake_committers();
        self.instances.wake_all();
        self.control.wake();
        crashed
    }

    fn crash_now(&self, writer: &Instance, branching: &mut Branching<'_>) -> Result<(), Error> {
        writer.crash();
        // Frozen from here on.
        let at = self.volume.halt();
        let next = branching.manifest().failed_over(at);
        let next = next.map_err(Error::corrupt)?;
        branching.cut(next, at)
    }

    /// Waits until a crash that a commit is bound to has come, or turned out not to come. It has it come itself if it is due: the thread that
    /// does so otherwise may be the one that waits here.
    pub(crate) fn wait_crash(&self, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let is_due = || self.commit_crash.load(Ordering::Acquire) & DUE != 0;
        while self.volume.is_halted() {
            let over = || is_due() || !self.volume.is_halted();
            self.instances.wait_until(&over, interrupt)?;
            self.crash_if_due();
        }
        Ok(())
    }

    /// A crash that waits for a commit does not come. One whose commit was made does: nothing else would have it go on.
    pub(crate) fn disarm_crash(&self) {
        let state = &self.commit_crash;
        let waits = |state: u8| (state & DUE == 0).then_some(0);
        let _ = state.fetch_update(Ordering::AcqRel, Ordering::Acquire, waits);
    }

    /// Has the crash come that a commit was bound to.
    pub(crate) fn crash_if_due(&self) {
        let state = &self.commit_crash;
        let take = |state: u8| (state & DUE != 0).then_some(0);
        let Ok(due) = state.fetch_update(Ordering::AcqRel, Ordering::Acquire, take) else {
            return;
        };
        if due & KEPT != 0 {
            let (begun, upto) = (Instant::now(), self.volume.numbered());
            let late = || self.storage.is_closed() || begun.elapsed() > KEPT_MAX;
            // Where it cannot become durable, the crash leaves nothing of it.
            let _ = self.volume.wait(upto, &late);
        }
        // On record among the events, whatever comes of it.
        let _ = self.crash_writer("during a commit");
    }

    pub(crate) fn crash_writer_at_commit(&self, crash: CommitCrash) -> Result<Option<u64>, Error> {
        let armed = match crash {
            CommitCrash::Lost => LOST,
            CommitCrash::Kept => KEPT,
        };
        // One that is on its way stays: the volume stands still until it has come.
        let arm = |state: u8| (state & (DUE | CLAIMED) == 0).then_some(armed);

        let mut times_armed = self.times_armed.lock();
        let state = &self.commit_crash;
        let is_armed = state.fetch_update(Ordering::AcqRel, Ordering::Acquire, arm);
        *times_armed += u64::from(is_armed.is_ok());
        Ok(is_armed.is_ok().then_some(*times_armed))
    }

    pub(crate) fn call_off_crash(&self, number: u64) {
        // Nobody arms another one meanwhile.
        let times_armed = self.times_armed.lock();
        if *times_armed == number {
            self.disarm_crash();
        }
    }

    pub(crate) fn crash_is_armed(&self) -> bool {
        self.commit_crash.load(Ordering::Acquire) != 0
    }

    #[inline]
    pub(crate) fn committing(
        &self,
        engine: &Engine<InstanceVolume>,
        commit: impl FnOnce(&Engine<InstanceVolume>) -> Attempt<Commit>,
    ) -> Attempt<Commit> {
        let armed = &self.commit_crash;
        match armed.load(Ordering::Acquire) {
            0 => commit(engine),
            armed => self.commit_and_crash(armed, engine, commit),
        }
    }

    #[cold]
    fn commit_and_crash(
        &self,
        armed: u8,
        engine: &Engine<InstanceVolume>,
        commit: impl FnOnce(&Engine<InstanceVolume>) -> Attempt<Commit>,
    ) -> Attempt<Commit> {
        let state = &self.commit_crash;
        let claimed = armed | CLAIMED;
        let mine = armed & (DUE | CLAIMED) == 0
            && state
                .compare_exchange(armed, claimed, Ordering::AcqRel, Ordering::Acquire)
                .is_ok();
        if !mine {
            return commit(engine);
        }
        let made = self
            .volume
            .crash_within(armed == LOST, || commit(engine), |commit| commit.lsn);
        // Nothing was numbered: it is bound to the next one, unless it was called off.
        let next = match &made {
            Ok((_, true)) => armed | DUE,
            _ => armed,
        };
        let _ = state.compare_exchange(claimed, next, Ordering::AcqRel, Ordering::Acquire);
        if next & DUE != 0 {
            // Called off or not, the commit is numbered, and somebody must go on.
            state.store(next, Ordering::Release);
            self.control.wake();
        }
        made.map(|(made, _)| made)
    }
}
