//! Gives disk space back without waiting for more writes, in an idle cluster and when it closes, and estimates what history takes.

use std::time::{Duration, Instant};

use aurora_page::Lsn;
use aurora_proto::Volume;

use crate::error::Error;
use crate::maintenance::gc_horizon::SpaceShortage;
use crate::maintenance::{GC_EVERY, Maintenance};
use crate::util::clock::{aged_us, wall_us};

/// After so long without a commit the cluster is idle.
const IDLE: Duration = Duration::from_secs(2);
/// No step of reclaiming starts later than this into a close.
const CLOSE_MAX: Duration = Duration::from_secs(1);
/// Bytes that one of these steps may read and write.
const CLOSE_STEP_BYTES: u64 = 24 << 20;

/// Since when the VDL has stood still.
pub(super) struct Idleness {
    vdl: Lsn,
    since: Instant,
    is_handled: bool,
}

impl Idleness {
    pub(super) fn new(now: Instant) -> Idleness {
        Idleness {
            vdl: Lsn::NONE,
            since: now,
            is_handled: false,
        }
    }

    /// True once in each idle period.
    fn begins(&mut self, vdl: Lsn, now: Instant) -> bool {
        if vdl != self.vdl {
            *self = Idleness {
                vdl,
                ..Idleness::new(now)
            };
        }
        now.duration_since(self.since) >= IDLE && !std::mem::replace(&mut self.is_handled, true)
    }
}

impl Maintenance {
    /// Garbage collection sees only layers, and an idle cluster would never fill the memory that triggers a flush.
    pub(super) fn flush_frees_when_idle(&self, idleness: &mut Idleness) {
        if idleness.begins(self.volume.vdl(), Instant::now()) {
            self.flush_frees();
        }
    }

    /// Flushes if that lets space come back.
    fn flush_frees(&self) {
        let full = self.storage.full();
        if full.iter().any(|node| node.store.has_unflushed_frees()) {
            self.storage.flush_soon();
            self.storage.prepare_and_flush();
        }
    }

    /// Estimates the share of history at one node, unless its layers are the `measured` ones.
    pub(super) fn measure_history(&self, measured: &mut Option<Vec<u64>>) {
        let mut full = self.storage.full().into_iter();
        let Some(node) = full.find(|node| {
            node.acknowledges() && node.reach.is_steady() && !node.groups().is_empty()
        }) else {
            return;
        };
        let layers = Some(
            node.store
                .layers()
                .iter()
                .map(|layer| layer.layer)
                .collect(),
        );
        // What cannot be read is for the scrubber to report, and an unfinished estimate goes on next time.
        if *measured != layers
            && let Ok(Some(history)) = node
                .store
                .history_bytes(self.volume.history(), self.volume.vdl())
        {
            let all = node.store.used_bytes() + node.store.unflushed_bytes();
            *self.history_share.lock() = Some(history.min(all) as f64 / all.max(1) as f64);
            *measured = layers;
        }
    }

    /// Frees the extents of dropped tables and failed loads until the deadline; whether there may be more.
    pub(super) fn sweep_until(
        &self,
        deadline: Instant,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<bool, Error> {
        let ends = || self.must_not_commit() || interrupt();
        while self
            .instances
            .run(&ends, |engine| engine.sweep(wall_us()))?
        {
            if Instant::now() >= deadline {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Deletes entries of the change log that are older than its retention. Returns whether more may be left.
    pub(super) fn purge_changes_until(&self, deadline: Instant) -> Result<bool, Error> {
        let before = aurora_engine::PurgeBefore::RetentionAt(aged_us());
        let ends = || self.must_not_commit();
        while (self.instances)
            .run(&ends, |engine| engine.purge_changes(before, wall_us()))?
            .is_some()
        {
            if Instant::now() >= deadline {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Frees what can be freed quickly. With a longer window the background is never more than a moment behind.
    pub(crate) fn reclaim_before_close(&self) {
        let storage = &self.storage;
        let has_files = !storage.in_memory && storage.remote.is_none();
        if self.timeline.window() >= GC_EVERY || !has_files || storage.is_restoring() {
            return;
        }
        let deadline = Instant::now() + CLOSE_MAX;
        // A long repair gives the lock up only once the cluster is closed.
        let Some(_work) = storage.background.work.begin_within(CLOSE_MAX / 2) else {
            return;
        };
        if self.is_sound() {
            // The next open goes on with what is left.
            let _ = self.reclaim(deadline);
        }
    }

    fn reclaim(&self, deadline: Instant) -> Result<(), Error> {
        let is_late = || Instant::now() >= deadline;
        self.sweep_until(deadline, &is_late)?;
        self.volume.wait(self.volume.numbered(), &is_late)?;
        self.flush_frees();
        self.advance_gc_horizon(&mut SpaceShortage::default())?;
        let mut idle_rounds = 0;
        // One round makes the images of freed pages and raises the floor, and the next finds what these cover.
        while idle_rounds < 2 && !is_late() {
            idle_rounds += usize::from(!self.rewrite(CLOSE_STEP_BYTES));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_idle_period_begins_once() {
        let start = Instant::now();
        let mut idleness = Idleness::new(start);
        let mut begins =
            |vdl, seconds| idleness.begins(Lsn(vdl), start + Duration::from_secs(seconds));
        let seen = [(5, 0), (5, 1), (6, 2), (6, 4), (6, 9), (7, 10), (7, 12)]
            .map(|(vdl, at)| begins(vdl, at));
        assert_eq!(seen, [false, false, false, true, false, false, true]);
    }
}
