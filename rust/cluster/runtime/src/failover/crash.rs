//! Injected writer crashes: the writer's memory is lost, and the volume continues at the VDL in a new epoch.
//!
//! ```text
//!   halt       stop assigning LSNs and ignore acknowledgements, which freezes the VDL
//!   branch     record the next epoch and the timeline cut at the VDL in the manifest, then in copies and WALs [3][4]
//!   failover   after the detection time, a replica or the restarted writer takes over
//! ```
//! Records above the VDL are lost, and were never acknowledged. A crash can also let a commit become durable without
//! acknowledging it. In both cases the committer gets [`Error::WriterCrashed`].

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use aurora_coordinator::Switch;
use aurora_engine::{Attempt, Commit, Engine};
use aurora_instance::instance::Instance;
use aurora_instance::instance::volume::InstanceVolume;
use aurora_os::error::{Error, Result};
use aurora_proto::Volume;
use serde::{Deserialize, Serialize};

use crate::failover::Supervisor;
use crate::timeline::branch::Branching;

/// How long a crash waits for its triggering commit to become durable.
const DURABLE_WAIT_MAX: Duration = Duration::from_secs(10);

/// The outcome of the commit during which the writer crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommitCrash {
    /// The commit is lost.
    Lost,
    /// The commit is durable.
    Kept,
}

const LOST: u8 = 1;
const KEPT: u8 = 2;
/// The triggering commit has its LSN, and the crash is pending.
const DUE: u8 = 4;
/// A thread is running the triggering commit.
const CLAIMED: u8 = 8;

impl Supervisor {
    /// Crashes the writer, discarding its in-memory state. The failure detector starts the failover later.
    pub(crate) fn crash_writer(&self, how: &'static str) -> Result<()> {
        let begun = Instant::now();
        let stopped = self.timeline.pause_lsn_assignment();
        // Look the writer up only now, because `pause_lsn_assignment` may have waited for a failover.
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
        // Unlock only now, so that the failover's event follows the crash's.
        drop(held);
        if crashed.is_err() && self.volume.is_halted() {
            // The triggering commit halted the volume, but the crash could not be carried out. Let commits resume.
            self.volume.resume();
        }
        self.volume.outcomes.resolve_withheld(crashed.is_ok());
        self.volume.wake_committers();
        self.instances.wake_all();
        self.control.wake();
        crashed
    }

    fn crash_now(&self, writer: &Instance, branching: &mut Branching<'_>) -> Result<()> {
        writer.crash();
        // The VDL is frozen from here on.
        let at = self.volume.halt();
        let switch = Switch::after_crash(branching.manifest(), at);
        branching.run(&switch.map_err(Error::corrupt)?)
    }

    /// Waits until a crash triggered by a commit has happened or failed. Runs a pending crash itself, because the
    /// caller may be the control thread, which normally does that.
    pub(crate) fn wait_crash(&self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let is_due = || self.commit_crash.load(Ordering::Acquire) & DUE != 0;
        while self.volume.is_halted() {
            let over = || is_due() || !self.volume.is_halted();
            self.instances.wait_until(&over, interrupt)?;
            self.crash_if_due();
        }
        Ok(())
    }

    /// Cancels an armed crash. One that a commit has already triggered must still happen, or that commit would wait
    /// forever.
    pub(crate) fn disarm_crash(&self) {
        let state = &self.commit_crash;
        let waits = |state: u8| (state & DUE == 0).then_some(0);
        let _ = state.fetch_update(Ordering::AcqRel, Ordering::Acquire, waits);
    }

    /// Runs the crash that a commit has triggered, if any.
    pub(crate) fn crash_if_due(&self) {
        let state = &self.commit_crash;
        let take = |state: u8| (state & DUE != 0).then_some(0);
        let Ok(due) = state.fetch_update(Ordering::AcqRel, Ordering::Acquire, take) else {
            return;
        };
        if due & KEPT != 0 {
            let (begun, upto) = (Instant::now(), self.volume.last_assigned_lsn());
            let should_abort = || self.storage.is_closed() || begun.elapsed() > DURABLE_WAIT_MAX;
            // Ignore a failed wait: if the commit does not become durable, the crash discards it.
            let _ = self.volume.wait(upto, &should_abort);
        }
        // Ignore the result, which `crash_writer` records in the event log.
        let _ = self.crash_writer("during a commit");
    }

    pub(crate) fn crash_writer_at_commit(&self, crash: CommitCrash) -> Result<Option<u64>> {
        let armed = match crash {
            CommitCrash::Lost => LOST,
            CommitCrash::Kept => KEPT,
        };
        // Do not overwrite a triggered crash, because the volume is waiting for it.
        let arm = |state: u8| (state & (DUE | CLAIMED) == 0).then_some(armed);

        let mut times_armed = self.times_armed.lock();
        let state = &self.commit_crash;
        let is_armed = state.fetch_update(Ordering::AcqRel, Ordering::Acquire, arm);
        *times_armed += u64::from(is_armed.is_ok());
        Ok(is_armed.is_ok().then_some(*times_armed))
    }

    pub(crate) fn cancel_armed_crash(&self, crash_id: u64) {
        // The lock keeps another crash from being armed meanwhile.
        let times_armed = self.times_armed.lock();
        if *times_armed == crash_id {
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
        let is_claimed = armed & (DUE | CLAIMED) == 0
            && state
                .compare_exchange(armed, claimed, Ordering::AcqRel, Ordering::Acquire)
                .is_ok();
        if !is_claimed {
            return commit(engine);
        }
        let made =
            self.volume
                .commit_before_crash(armed == LOST, || commit(engine), |commit| commit.lsn);
        // If the commit wrote nothing, the crash stays armed for the next one, unless it was cancelled.
        let next = match &made {
            Ok((_, true)) => armed | DUE,
            _ => armed,
        };
        let _ = state.compare_exchange(claimed, next, Ordering::AcqRel, Ordering::Acquire);
        if next & DUE != 0 {
            // The commit has its LSN, so the crash must happen even if it was cancelled meanwhile.
            state.store(next, Ordering::Release);
            self.control.wake();
        }
        made.map(|(made, _)| made)
    }
}
