//! The GC horizon (the manifest's collection floor): older page versions are garbage.
//!
//! It follows the beginning of the window, and stays below every open read point and below what a backup has yet to upload. Where that
//! takes more room than history may, the window is cut, and at last the backup does without a stretch of log: commits need the disk.

use std::time::Instant;

use aurora_control::retention;
use aurora_node::CommitQuery;
use aurora_page::Lsn;
use aurora_proto::{Manifest, Volume};
use aurora_redo::History;

use crate::error::Error;
use crate::maintenance::Maintenance;
use crate::timeline::space_budget::{FOR_CHOSEN, SpaceBudget};
use crate::util::clock::aged_us;

/// What there is no room for, as far as it was told.
#[derive(Default)]
pub(crate) struct SpaceShortage {
    /// The window will not reach as far back as it should.
    window: bool,
    /// Up to where log was given up that the backup did not have, when that was told last.
    gap_to: Lsn,
    /// Bytes that were history, and since when they are none.
    given_up: Option<(u64, Instant)>,
}

impl SpaceShortage {
    /// Notes that log up to `floor` was given up while the backup has what is up to `covered`; true where a gap begins with that. One
    /// gap lasts until the backup has something behind it.
    fn begins_gap(&mut self, floor: Lsn, covered: Lsn) -> bool {
        let begins = self.gap_to <= covered && covered < floor;
        if begins {
            self.gap_to = floor;
        }
        begins
    }

    /// What of that is not collected yet, at this pace.
    fn uncollected(&self, bytes_per_s: u64) -> u64 {
        self.given_up.map_or(0, |(bytes, since)| {
            let collected = bytes_per_s as f64 * since.elapsed().as_secs_f64();
            bytes.saturating_sub(collected as u64)
        })
    }
}

impl Maintenance {
    /// Whether there may soon be too little room for history.
    pub(crate) fn is_tight(&self) -> bool {
        self.timeline
            .space(self.storage.floor())
            .is_tight(self.timeline.window_share())
    }

    /// Moves the floor to where it belongs now. The manifest first, then the nodes: a floor that is not on record must not be collected
    /// to.
    pub(crate) fn advance_gc_horizon(&self, short: &mut SpaceShortage) -> Result<(), Error> {
        // Before the manifest's lock: disks and nodes are asked.
        let manifest = self.storage.manifest();
        let mut space = self.timeline.space(manifest.collection_floor);
        let limit = self.storage.options.background_bytes_per_s;
        let uncollected = short.uncollected(self.storage.link.collected_bytes_per_s(limit));
        space.count_free(uncollected);
        self.report_short_window(&manifest, &space, short)?;
        let start_us = self.window_start_us(&manifest, &space)?;
        let mut meta = self.storage.meta.lock();
        // Under the manifest's lock: a view that begins later asks for the floor, and finds the new one.
        let oldest = self.instances.oldest_read_point();
        if start_us <= meta.manifest.created_us {
            return Ok(());
        }
        // Histories that a snapshot lies on stay: they know which nodes have all of it.
        if let Some(next) = meta.manifest.forgetting(start_us) {
            meta.advance(next)?;
        }
        let history = self.volume.history();
        // A node that cannot answer only keeps the floor where it is.
        let found = self
            .storage
            .link
            .find_commit(CommitQuery::AtTime(start_us), &history);
        let Some(window_start) = found.ok().flatten().map(|point| point.lsn) else {
            return Ok(());
        };
        let waits = self.backups.pinned();
        let kept = waits.map(|waits| waits.max(space.lowest(FOR_CHOSEN)));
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
        short.given_up = Some((uncollected + space.given_up(floor), Instant::now()));
        let is_gap = waits.is_some_and(|waits| floor > waits);
        // Not one from before, when the cluster was open without its backup.
        let covered = self
            .backups
            .state
            .covered()
            .filter(|_| is_gap && kept > waits);
        if covered.is_some_and(|covered| short.begins_gap(floor, covered)) {
            self.report_backup_gap();
        }
        Ok(())
    }

    /// The time at which the window begins: later than it should where there is no room for more.
    fn window_start_us(&self, manifest: &Manifest, space: &SpaceBudget) -> Result<i64, Error> {
        let window_us = i64::try_from(self.timeline.window().as_micros()).unwrap_or(i64::MAX);
        let start_us = aged_us().saturating_sub(window_us);
        let lowest = space.lowest(self.timeline.window_share());
        if lowest.is_none() {
            return Ok(start_us);
        }
        let first = self.timeline.commit_at(lowest, &manifest.history)?;
        let first_us = first.map(|first| first.time_us);
        // What a backtrack has left goes as a whole: the floor stays below where it parted as long as it is kept.
        let holds = |history: &History| history.origin_of(lowest).is_some();
        let left = manifest
            .abandoned
            .iter()
            .filter(|past| holds(&past.history));
        let left = left.filter(|_| !holds(&manifest.history));
        let left_us = left.map(|past| past.until_us.saturating_add(1)).max();
        Ok(start_us.max(first_us.max(left_us).unwrap_or(start_us)))
    }

    /// Tells once that the window will not reach as far back as it should, and before that is so.
    fn report_short_window(
        &self,
        manifest: &Manifest,
        space: &SpaceBudget,
        short: &mut SpaceShortage,
    ) -> Result<(), Error> {
        let target = self.timeline.window();
        let allowed = match space.is_tight(self.timeline.window_share()) {
            true => self
                .timeline
                .window_in(space, self.timeline.earliest(manifest)?.1),
            false => target,
        };
        if allowed < target && !short.window {
            let detail = format!(
                "disk space is low: at the current write rate the window will cover {allowed:.0?} instead of {target:?}"
            );
            self.storage
                .note_event("window shrinks", "backtrack", detail);
        }
        // It is over once there is plenty of room, and not between two collections.
        let is_over = !space.is_tight(2 * self.timeline.window_share());
        short.window = allowed < target || short.window && !is_over;
        Ok(())
    }

    /// Tells that log was given up before the backup had it.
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

    /// A gap was taken to be over as soon as a base had begun. While the store was away each base failed, and the same gap was told
    /// again.
    #[test]
    fn a_gap_lasts_until_the_backup_has_something_behind_it() {
        let mut short = SpaceShortage::default();
        assert!(!short.begins_gap(Lsn(10), Lsn(10)), "nothing is missing");
        assert!(short.begins_gap(Lsn(20), Lsn(10)));
        assert!(!short.begins_gap(Lsn(30), Lsn(10)));
        assert!(!short.begins_gap(Lsn(35), Lsn(40)), "a base has come");
        assert!(short.begins_gap(Lsn(50), Lsn(40)));
    }
}
