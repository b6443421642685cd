//! Frees disk space while the cluster runs and when it closes, and estimates the space that past versions take.

use std::time::{Duration, Instant};

use aurora_node::HistoryMeter;
use aurora_os::error::Result;
use aurora_os::util::clock::{retention_clock_us, wall_us};
use aurora_os::util::deadline::Deadline;
use aurora_proto::Volume;
use aurora_store::Load;

use crate::maintenance::gc_horizon::SpaceShortage;
use crate::maintenance::{GC_EVERY, Maintenance};

/// The time limit for reclaiming space during a close. No new step starts after it.
const CLOSE_MAX: Duration = Duration::from_secs(1);
/// The I/O budget in bytes of one compaction step during a close.
const CLOSE_STEP_BYTES: u64 = 24 << 20;

impl Maintenance {
    /// Estimates the share of bytes that only past versions need, with one node as the sample.
    pub(super) fn measure_history(&self, meter: &mut HistoryMeter) {
        let sample = || {
            let node = self.storage.full().into_iter().find(|node| {
                node.acknowledges() && node.reach.is_fault_free() && !node.groups().is_empty()
            })?;
            Some((node.store.clone(), self.volume.history(), self.volume.vdl()))
        };
        if let Some(share) = meter.estimate(|| self.repair.began.elapsed(), sample) {
            *self.history_share.lock() = Some(share);
        }
    }

    /// Frees the extents of dropped tables and failed loads until the deadline. Returns whether more may be left.
    pub(super) fn sweep_until(
        &self,
        deadline: Instant,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<bool> {
        let should_abort = || self.must_postpone_upkeep() || interrupt();
        repeat_until(deadline, || {
            self.instances
                .run(&should_abort, |engine| engine.sweep(wall_us()))
        })
    }

    /// Drops temporary tables whose sessions have ended. Returns whether more may be left.
    ///
    /// A session's locks show that it is alive. After a change of owner, this therefore does not run until the member
    /// processes have had time to reacquire their locks.
    pub(super) fn sweep_temporary_until(&self, deadline: Instant) -> Result<bool> {
        let should_abort = || self.must_postpone_upkeep();
        repeat_until(deadline, || {
            self.instances
                .run(&should_abort, |engine| engine.sweep_temporary(wall_us()))
        })
    }

    /// Deletes entries of the change log that are older than its retention, unless a slot keeps them. Returns whether
    /// more may be left.
    pub(super) fn purge_changes_until(&self, deadline: Instant) -> Result<bool> {
        let released = self.released_slots()?;
        let before = aurora_engine::PurgeBefore::RetentionAt(retention_clock_us(), &released);
        let should_abort = || self.must_not_commit();
        repeat_until(deadline, || {
            self.instances
                .run(&should_abort, |engine| {
                    engine.purge_changes(before, wall_us())
                })
                .map(|commit| commit.is_some())
        })
    }

    /// Frees space briefly before a close, if the backtrack window is very short. With a longer window, the maintenance
    /// thread keeps up by itself.
    pub(crate) fn reclaim_before_close(&self) {
        let storage = &self.storage;
        let has_files = !storage.in_memory && storage.remote.is_none();
        if self.timeline.window() >= GC_EVERY || !has_files || storage.is_restoring() {
            return;
        }
        let deadline = Instant::now() + Deadline::Reclaim.or(CLOSE_MAX);
        // Limit the wait for the maintenance lock, because a long repair holds it until the cluster is closed.
        let Some(_work) = storage
            .background
            .work
            .begin_within(Deadline::Reclaim.or(CLOSE_MAX) / 2)
        else {
            return;
        };
        if self.is_writable_and_healthy() {
            // Ignore a failure or timeout: the remaining space is freed after the next open.
            let _ = self.reclaim(deadline);
        }
    }

    fn reclaim(&self, deadline: Instant) -> Result<()> {
        let is_late = || Instant::now() >= deadline;
        self.sweep_until(deadline, &is_late)?;
        self.volume.wait_for_assigned(&is_late)?;
        self.storage.flush_for_space();
        self.advance_gc_horizon(&mut SpaceShortage::default())?;
        let mut idle_rounds = 0;
        // Allow two rounds that do not use up their budget. The first builds the images of freed pages and raises the
        // nodes' GC horizon, and the second deletes the versions that those images supersede.
        while idle_rounds < 2 && !is_late() {
            idle_rounds += usize::from(!self.rewrite(CLOSE_STEP_BYTES, Load::Light));
        }
        Ok(())
    }
}

/// Repeats `step` while it finds work, until the deadline. Returns whether more may be left.
fn repeat_until(deadline: Instant, step: impl Fn() -> Result<bool>) -> Result<bool> {
    while step()? {
        if Instant::now() >= deadline {
            return Ok(true);
        }
    }
    Ok(false)
}
