//! Backtrack, snapshots and the backtrack window. A backtrack moves the whole cluster to another point in time, in
//! place.
//!
//! A backtrack keeps the abandoned timeline for the length of the window, so it can be undone. A time refers to the
//! timeline that was current then:
//!
//! ```text
//!   10:00 commit A    10:05 commit B    10:10 backtrack to 10:02    10:15 commit C
//!
//!   current timeline     A ── C        a backtrack to 10:12 gives A
//!   abandoned timeline   A ── B        a backtrack to 10:07 gives A and B (a forward backtrack)
//! ```

use std::time::{Duration, Instant};

use aurora_coordinator::{Switch, Unreachable};
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::{retention_clock_us, wall_us};
use aurora_page::Lsn;
use aurora_proto::{Manifest, TimelineRef, Volume};
use aurora_volume::meta::KEPT_KEY;
use aurora_volume::meta::manifest_store::WINDOW_KEY;
use aurora_volume::options::check_window;
use aurora_volume::storage::edit_error;
use serde::{Deserialize, Serialize};

use crate::timeline::lookup::{Target, unknown_snapshot};
use crate::timeline::space_budget::{
    CONFIGURED_WINDOW_DIVISOR, DEFAULT_WINDOW_DIVISOR, SpaceBudget,
};
use crate::timeline::{Timeline, kept};

/// The default backtrack window, if the disk has space for it.
const WINDOW_DEFAULT: Duration = Duration::from_secs(24 * 3600);

/// The most abandoned timelines that are listed. Each costs a few questions to the nodes.
const LISTED_TIMELINES_MAX: usize = 50;

/// The result of a backtrack.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backtracked {
    /// The volume epoch after the backtrack.
    pub epoch: u64,
    /// The LSN of the newest commit after the backtrack.
    pub to: Lsn,
    /// The time of the commit `to`, in microseconds since 1970.
    pub to_us: i64,
    /// The LSN of the newest commit before the backtrack.
    pub from: Lsn,
    /// The time of the commit `from`, in microseconds since 1970.
    pub from_us: i64,
    /// When the backtrack was requested.
    pub requested_us: i64,
    /// How long the backtrack took, including the wait for commits in flight.
    pub took: Duration,
}

/// How far back the cluster can go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// The configured window.
    pub target: Duration,
    /// The window that the disk space allows at the current write rate. It is estimated once old versions take half of
    /// their space budget, and equals `target` before that.
    pub allowed: Duration,
    /// The earliest reachable time, in microseconds since 1970.
    pub earliest_us: i64,
    /// The number of abandoned timelines that a backtrack can return to.
    pub abandoned: usize,
}

/// A timeline that a backtrack has left, and that has commits which the current timeline lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbandonedTimeline {
    /// The LSN of its last commit. A backtrack to this LSN returns to the timeline.
    pub lsn: Lsn,
    /// The time of that commit, in microseconds since 1970.
    pub time_us: i64,
    /// The time of the last commit that it shares with the current timeline, or the start of the window.
    pub forked_us: i64,
    /// When it was abandoned.
    pub abandoned_us: i64,
}

/// A snapshot: a named point in time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotInfo {
    /// Its name.
    pub name: String,
    /// The LSN of the snapshot's last commit.
    pub lsn: Lsn,
    /// The time of that commit. Once the commit is older than the backtrack window, this is the snapshot's creation
    /// time instead.
    pub time_us: i64,
    /// When it was made.
    pub created_us: i64,
}

impl Timeline {
    /// Fails unless a backtrack can reach a target now.
    pub(crate) fn check_target(&self, to: &Target, use_earliest: bool) -> Result<()> {
        self.check_clock();
        let manifest = self.storage.manifest();
        self.resolve(&manifest, to, use_earliest).map(drop)
    }

    /// Switches timelines. With a `saved` state it leaves the engine held if it has switched, even after an error.
    pub(crate) fn backtrack(
        &self,
        (to, use_earliest): (&Target, bool),
        saved: Option<&[u8]>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Backtracked> {
        let (begun, requested_us) = (Instant::now(), wall_us());
        let mut branching = self.begin_branch(interrupt)?;
        let manifest = branching.manifest();
        let (timeline_ref, lsn) = self.resolve(manifest, to, use_earliest)?;
        let from = self.volume.vdl();
        let to_us =
            self.time_of_commit_or_snapshot(manifest, lsn, manifest.timeline(&timeline_ref))?;
        let from_us = self.time_of(from, &manifest.history)?;
        let done = |epoch| Backtracked {
            epoch,
            to: lsn,
            to_us,
            from,
            from_us,
            requested_us,
            took: begun.elapsed(),
        };
        if timeline_ref == TimelineRef::Current && lsn == from {
            return Ok(done(manifest.epoch));
        }
        let link = &self.storage.link;
        let (complete, available) = (link.complete_nodes(), link.available_nodes(manifest));
        let to = (&timeline_ref, lsn);
        let switch = Switch::backtrack(
            manifest,
            to,
            (from, from_us),
            wall_us(),
            complete,
            &available,
        );
        let mut switch = switch.map_err(|error| match error {
            Unreachable::Edit(error) => edit_error(error),
            Unreachable::NoHolder(past) => {
                (self.volume).abandoned_timeline_unavailable(&manifest.abandoned[past])
            }
        })?;
        // A distributed cluster takes one more epoch for its recovery.
        let epoch = switch.next.epoch + u64::from(self.storage.remote.is_some());
        let writer = self.instances.writer();
        let branch = writer.branch();
        // The state of an incomplete backtrack is there only if this one undoes it.
        switch.next.config.remove(KEPT_KEY);
        if let Some(saved) = saved {
            kept::record(&mut switch.next, &self.storage.key, saved)?;
            kept::begin_hold(&writer);
        }
        let finished = branching.run(&switch);
        drop(branching);
        if saved.is_some() && writer.branch() == branch {
            writer.end_hold();
        }
        finished.map(|()| done(epoch))
    }

    /// Returns to the end of the timeline that an incomplete backtrack has left. The hold has kept out all commits since,
    /// so this loses none. Returns false if it could not.
    pub(crate) fn undo_backtrack(&self) -> bool {
        let manifest = self.storage.manifest();
        let left = manifest.abandoned.last();
        let Some(left) = left.filter(|it| it.until_us == manifest.history_since_us) else {
            return false;
        };
        let end = Target::Lsn(left.history.floor(Lsn::MAX));
        self.backtrack((&end, false), None, &|| false).is_ok()
            && !kept::is_pending(&self.storage.manifest())
    }

    fn info(&self, snapshot: &aurora_proto::Snapshot) -> Result<SnapshotInfo> {
        Ok(SnapshotInfo {
            name: self.storage.key.open_name(&snapshot.name),
            lsn: snapshot.lsn,
            time_us: self.time_of_snapshot(snapshot)?,
            created_us: snapshot.created_us,
        })
    }

    /// The configured window for historical reads and backtracks.
    pub(crate) fn window(&self) -> Duration {
        self.configured_window().unwrap_or(WINDOW_DEFAULT)
    }

    fn configured_window(&self) -> Option<Duration> {
        let set = *self.window_override.lock();
        let kept = |manifest: &Manifest| manifest.config.get(WINDOW_KEY)?.parse().ok();
        set.or_else(|| {
            self.storage
                .with_recent_manifest(kept)
                .map(Duration::from_micros)
        })
    }

    /// Returns `n` such that old versions kept for the backtrack window may use `1 / n` of the disk space.
    pub(crate) fn window_space_divisor(&self) -> u64 {
        match self.configured_window() {
            Some(_) => CONFIGURED_WINDOW_DIVISOR,
            None => DEFAULT_WINDOW_DIVISOR,
        }
    }

    /// The window that the disk space allows. `earliest_us` is the earliest time that is reachable now.
    pub(crate) fn window_in(&self, space: &SpaceBudget, earliest_us: i64) -> Duration {
        let reach_us = u64::try_from(retention_clock_us() - earliest_us).unwrap_or_default();
        let reach = space.reach(self.window_space_divisor(), Duration::from_micros(reach_us));
        self.window().min(reach)
    }

    pub(crate) fn find(&self, target: &Target) -> Result<(Lsn, i64)> {
        self.check_clock();
        let manifest = self.storage.manifest();
        let (timeline_ref, lsn) = self.resolve(&manifest, target, false)?;
        let history = manifest.timeline(&timeline_ref);
        Ok((
            lsn,
            self.time_of_commit_or_snapshot(&manifest, lsn, history)?,
        ))
    }

    pub(crate) fn backtrack_window(&self) -> Result<Window> {
        let manifest = self.storage.with_recent_manifest(Manifest::clone);
        let earliest_us = self.earliest(&manifest)?.1;
        let space = self.space(manifest.collection_floor);
        Ok(Window {
            target: self.window(),
            allowed: self.window_in(&space, earliest_us),
            earliest_us,
            abandoned: manifest.abandoned.len(),
        })
    }

    pub(crate) fn abandoned_timelines(&self) -> Result<Vec<AbandonedTimeline>> {
        let manifest = self.storage.manifest();
        let (earliest, earliest_us) = self.earliest(&manifest)?;
        let mut found: Vec<AbandonedTimeline> = Vec::new();
        for past in manifest.abandoned.iter().rev() {
            let end = past.history.floor(Lsn(u64::MAX));
            let fork = past.history.common_prefix(&manifest.history);
            if end <= fork.max(earliest) {
                continue;
            }
            let last = self.commit_at(end, &past.history)?;
            let is_new = |lsn: Lsn| lsn > fork && found.iter().all(|newer| newer.lsn != lsn);
            let Some(last) = last.filter(|last| is_new(last.lsn)) else {
                continue;
            };
            let forked_us = match fork > earliest {
                true => self.time_of(fork, &manifest.history)?,
                false => earliest_us,
            };
            found.push(AbandonedTimeline {
                lsn: last.lsn,
                time_us: last.time_us,
                forked_us,
                abandoned_us: past.until_us,
            });
            if found.len() == LISTED_TIMELINES_MAX {
                break;
            }
        }
        Ok(found)
    }

    pub(crate) fn set_backtrack_window(&self, window: Duration) -> Result<()> {
        check_window(window)?;
        let micros = window.as_micros().to_string();
        self.storage
            .edit(|m| Ok(m.with_config(WINDOW_KEY, &micros)))?;
        *self.window_override.lock() = Some(window);
        Ok(())
    }

    pub(crate) fn snapshot(&self, name: &str) -> Result<SnapshotInfo> {
        check_name(name)?;
        let now_us = wall_us();
        // Read the VDL under the manifest lock, so that it belongs to the manifest's timeline.
        let (key, stored) = (&self.storage.key, self.storage.key.seal_name(name));
        let manifest = self.storage.edit(|m| match key.snapshot(m, name) {
            Some(_) => Err(aurora_proto::EditError::SnapshotExists { name: name.into() }),
            None => m.with_snapshot(&stored, self.volume.vdl(), now_us),
        })?;
        let made = manifest
            .snapshot(&stored)
            .ok_or_else(|| unknown_snapshot(name))?;
        self.info(made)
    }

    pub(crate) fn snapshots(&self) -> Result<Vec<SnapshotInfo>> {
        let manifest = self.storage.manifest();
        manifest.snapshots.iter().map(|s| self.info(s)).collect()
    }
}

fn check_name(name: &str) -> Result<()> {
    if (1..=100).contains(&name.len()) {
        return Ok(());
    }
    let got = format!("{} bytes", name.len());
    Err(Error::invalid("name", "1 to 100 bytes", got))
}
