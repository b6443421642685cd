//! Advances the GC horizon (the manifest's `collection_floor`). Older page versions are garbage.
//!
//! The horizon follows the start of the backtrack window. It stays below every open read point, and below the records
//! that the backup has not uploaded. When disk space runs low, commits take priority: first the window shrinks, and as
//! a last resort the backup gets a gap.

use std::time::Instant;

use aurora_control::retention;
use aurora_os::error::Result;
use aurora_os::util::clock::{retention_clock_us, signed_micros};
use aurora_page::Lsn;
use aurora_proto::{Manifest, Volume};
use aurora_redo::History;

use crate::maintenance::Maintenance;
use crate::timeline::space_budget::{CONFIGURED_WINDOW_DIVISOR, SpaceBudget};

/// The effects of low disk space that have been reported, so that each is reported once.
#[derive(Default)]
pub(crate) struct SpaceShortage {
    /// Whether a warning was issued that the backtrack window will be shorter than configured.
    window: bool,
    /// The GC horizon at the time of the last reported gap in the backup.
    gap_to: Lsn,
    /// The bytes that fell below the horizon and may not be collected yet, and when they were counted.
    expired: Option<(u64, Instant)>,
}

impl SpaceShortage {
    /// Returns whether discarding the log up to `floor` opens a new gap in a backup that is uploaded up to `covered`.
    /// If so, records the gap. The gap stays open until the backup catches up with that `floor`.
    fn begins_gap(&mut self, floor: Lsn, covered: Lsn) -> bool {
        let begins = self.gap_to <= covered && covered < floor;
        if begins {
            self.gap_to = floor;
        }
        begins
    }

    /// Estimates the expired bytes that are still on disk, given the rate of garbage collection.
    fn uncollected_bytes(&self, bytes_per_s: u64) -> u64 {
        self.expired.map_or(0, |(bytes, since)| {
            let collected = bytes_per_s as f64 * since.elapsed().as_secs_f64();
            bytes.saturating_sub(collected as u64)
        })
    }
}

impl Maintenance {
    /// Whether past versions may soon exceed their share of the disk.
    pub(crate) fn is_tight(&self) -> bool {
        self.timeline
            .space(self.storage.floor())
            .is_tight(self.timeline.window_space_divisor())
    }

    /// Advances the horizon in the manifest. Nodes follow later, because they may collect only below a recorded
    /// horizon.
    pub(crate) fn advance_gc_horizon(&self, shortage: &mut SpaceShortage) -> Result<()> {
        // These steps query disks and nodes, so they run before the manifest is locked.
        let manifest = self.storage.manifest();
        let mut space = self.timeline.space(manifest.collection_floor);
        let limit = self.storage.options.background_bytes_per_s;
        let uncollected =
            shortage.uncollected_bytes(self.storage.link.collected_bytes_per_s(limit));
        space.count_free(uncollected);
        self.report_short_window(&manifest, &space, shortage)?;
        let start_us = self.window_start_us(&manifest, &space)?;
        let mut meta = self.storage.meta.lock();
        // Get the oldest read point under the manifest's lock. A view is then either counted here, or opens later and
        // sees the new horizon.
        let oldest = self.instances.oldest_read_point();
        if start_us <= meta.manifest.created_us {
            return Ok(());
        }
        // Drop the abandoned timelines that ended before the window. One with a snapshot is retained, because its
        // manifest entry lists the nodes that hold all of its records.
        if let Some(next) = meta.manifest.without_expired_timelines(start_us) {
            meta.advance(next)?;
        }
        let history = self.volume.history();
        // If the nodes cannot answer, the horizon stays where it is.
        let found = self.timeline.commit_at_time(start_us, &history);
        let Some(window_start) = found.ok().flatten().map(|point| point.lsn) else {
            return Ok(());
        };
        let not_uploaded = self.backups.pinned();
        let kept = not_uploaded
            .map(|not_uploaded| not_uploaded.max(space.lowest(CONFIGURED_WINDOW_DIVISOR)));
        let roots = retention::Roots {
            vdl: self.volume.vdl(),
            open_reads: vec![oldest],
            window_start,
            pinned: kept.into_iter().collect(),
        };
        let floor = retention::collection_floor(&meta.manifest, &roots);
        if let Some(next) = meta.manifest.with_floor(floor) {
            meta.advance(next)?;
        }
        drop(meta);
        shortage.expired = Some((uncollected + space.expiring_bytes(floor), Instant::now()));
        let is_gap = not_uploaded.is_some_and(|not_uploaded| floor > not_uploaded);
        // Report a backup gap only if low disk space caused it, not if the cluster was earlier opened without its
        // backup.
        let covered = self
            .backups
            .state
            .covered()
            .filter(|_| is_gap && kept > not_uploaded);
        if covered.is_some_and(|covered| shortage.begins_gap(floor, covered)) {
            self.report_backup_gap();
        }
        Ok(())
    }

    /// The start of the backtrack window. It is later than configured if disk space is low.
    fn window_start_us(&self, manifest: &Manifest, space: &SpaceBudget) -> Result<i64> {
        let window_us = signed_micros(self.timeline.window());
        let start_us = retention_clock_us().saturating_sub(window_us);
        let lowest = space.lowest(self.timeline.window_space_divisor());
        if lowest.is_none() {
            return Ok(start_us);
        }
        let first = self.timeline.commit_at(lowest, &manifest.history)?;
        let first_us = first.map(|first| first.time_us);
        // If the oldest LSN that fits on disk is on an abandoned timeline, start the window after that timeline ended.
        // The horizon cannot pass the branch point of a retained timeline, so the timeline can only expire as a whole.
        let holds = |history: &History| history.origin_of(lowest).is_some();
        let abandoned = manifest
            .abandoned
            .iter()
            .filter(|past| holds(&past.history));
        let abandoned = abandoned.filter(|_| !holds(&manifest.history));
        let abandoned_us = abandoned.map(|past| past.until_us.saturating_add(1)).max();
        Ok(start_us.max(first_us.max(abandoned_us).unwrap_or(start_us)))
    }

    /// Warns once, in advance, that the backtrack window will shrink.
    fn report_short_window(
        &self,
        manifest: &Manifest,
        space: &SpaceBudget,
        shortage: &mut SpaceShortage,
    ) -> Result<()> {
        let target = self.timeline.window();
        let allowed = match space.is_tight(self.timeline.window_space_divisor()) {
            true => self
                .timeline
                .window_in(space, self.timeline.earliest(manifest)?.1),
            false => target,
        };
        if allowed < target && !shortage.window {
            let detail = format!(
                "disk space is low: at the current write rate the window will cover {allowed:.0?} instead of {target:?}"
            );
            self.storage
                .note_event("window shrinks", "backtrack", detail);
        }
        // The shortage ends only with ample free space, so that the warning does not repeat after each collection.
        let is_over = !space.is_tight(2 * self.timeline.window_space_divisor());
        shortage.window = allowed < target || shortage.window && !is_over;
        Ok(())
    }

    /// Reports that records were discarded before the backup had uploaded them.
    fn report_backup_gap(&self) {
        let Some(status) = self.backups.status() else {
            return;
        };
        let detail = "disk space ran out, so log records were discarded before they were uploaded; new commits can be \
                      restored after the next base backup, and commits in the gap only if that base still contains \
                      them";
        self.storage
            .note_event("backup has a gap", &status.url, detail);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starting a base backup must not end the gap, or each failed attempt would report the same gap again.
    #[test]
    fn a_gap_lasts_until_the_backup_reaches_beyond_it() {
        let mut shortage = SpaceShortage::default();
        assert!(!shortage.begins_gap(Lsn(10), Lsn(10)), "nothing is missing");
        assert!(shortage.begins_gap(Lsn(20), Lsn(10)));
        assert!(!shortage.begins_gap(Lsn(30), Lsn(10)));
        assert!(!shortage.begins_gap(Lsn(35), Lsn(40)), "a base has come");
        assert!(shortage.begins_gap(Lsn(50), Lsn(40)));
    }
}
