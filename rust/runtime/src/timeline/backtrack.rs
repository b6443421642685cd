//! Backtrack: the whole cluster as it was at a moment, in place, and forward again; snapshots; and which moments there are.
//!
//! A time means the History that was active then. What a backtrack leaves is kept as abandoned for the window, so that every moment
//! of the window can be gone to, before and after.

use std::time::{Duration, Instant};

use aurora_page::Lsn;
use aurora_proto::{Manifest, Volume};
use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::meta::manifest_store::WINDOW_KEY;
use crate::options::check_window;
use crate::storage::edit_error;
use crate::timeline::Timeline;
use crate::timeline::lookup::{Place, Target, history_of, unknown};
use crate::timeline::space_budget::{FOR_CHOSEN, FOR_DEFAULT, SpaceBudget};
use crate::util::clock::{aged_us, wall_us};

/// The window of a cluster whose maker names none, where the disk has room for it.
const WINDOW_DEFAULT: Duration = Duration::from_secs(24 * 3600);

/// What a backtrack did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backtracked {
    /// The volume epoch that it began.
    pub epoch: u64,
    /// The commit that is the newest now.
    pub to: Lsn,
    /// Its time.
    pub to_us: i64,
    /// The commit that was the newest before.
    pub from: Lsn,
    /// Its time.
    pub from_us: i64,
    /// When it was asked for.
    pub requested_us: i64,
    /// How long it took, commits in flight included.
    pub took: Duration,
}

/// How far back the cluster can go.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// How far it should reach.
    pub target: Duration,
    /// How far it will reach with the room that there is on the disks, if commits go on as until now: less than it should once what is kept
    /// takes half of its share.
    pub allowed: Duration,
    /// The earliest moment that there is now, in microseconds since 1970.
    pub earliest_us: i64,
    /// Histories that were left by backtracks and can be gone back to.
    pub abandoned: usize,
}

/// A moment that is kept by name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotInfo {
    /// Its name.
    pub name: String,
    /// The commit that it ends with.
    pub lsn: Lsn,
    /// The time of that commit; once the window has gone past it, that at which the snapshot was made.
    pub time_us: i64,
    /// When it was made.
    pub created_us: i64,
}

impl Timeline {
    pub(crate) fn backtrack(
        &self,
        to: &Target,
        use_earliest: bool,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Backtracked, Error> {
        let (begun, requested_us) = (Instant::now(), wall_us());
        self.check_clock();
        // Asked once before anything stands still, and once more when it does.
        self.resolve(&self.storage.manifest(), to, use_earliest)?;
        let branching = self.begin_branch(interrupt)?;
        let manifest = branching.manifest();
        let (place, lsn) = self.resolve(manifest, to, use_earliest)?;
        let from = self.volume.vdl();
        let to_us = self.time_in(manifest, lsn, history_of(manifest, &place))?;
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
        if place == Place::Present && lsn == from {
            return Ok(done(manifest.epoch));
        }
        // Later than every commit of what is left, whatever the clock says: a time belongs to one History.
        let now_us = wall_us()
            .max(from_us + 1)
            .max(manifest.history_since_us + 1);
        let edited = match &place {
            Place::Present => manifest.backtracked(lsn, from, now_us),
            Place::Abandoned(past) => manifest.forwarded(*past, lsn, from, now_us),
            Place::Snapshot(name) => manifest.backtracked_to(name, from, now_us),
        };
        let next = edited
            .map_err(edit_error)?
            .with_complete(branching.complete());
        let known = self.known_of(manifest, &place);
        if let (Place::Abandoned(past), []) = (&place, &known[..]) {
            return Err(self.volume.unknown_way(&manifest.abandoned[*past]));
        }
        // A distributed cluster takes one more epoch for its recovery.
        let epoch = next.epoch + u64::from(self.storage.remote.is_some());
        branching.finish(next, lsn, &known)?;
        Ok(done(epoch))
    }

    fn info(&self, snapshot: &aurora_proto::Snapshot) -> Result<SnapshotInfo, Error> {
        Ok(SnapshotInfo {
            name: snapshot.name.clone(),
            lsn: snapshot.lsn,
            time_us: self.time_of_snapshot(snapshot)?,
            created_us: snapshot.created_us,
        })
    }

    /// How far back reads and backtracks shall reach.
    pub(crate) fn window(&self) -> Duration {
        self.window_chosen().unwrap_or(WINDOW_DEFAULT)
    }

    fn window_chosen(&self) -> Option<Duration> {
        let set = *self.window_set.lock();
        let kept = |manifest: &Manifest| manifest.config.get(WINDOW_KEY)?.parse().ok();
        set.or_else(|| {
            self.storage
                .with_recent_manifest(kept)
                .map(Duration::from_micros)
        })
    }

    /// One part in so many of the room on the disks is for the window.
    pub(crate) fn window_share(&self) -> u64 {
        match self.window_chosen() {
            Some(_) => FOR_CHOSEN,
            None => FOR_DEFAULT,
        }
    }

    /// How far back they will reach with the room that there is. `earliest_us` is as far back as they do now.
    pub(crate) fn window_in(&self, space: &SpaceBudget, earliest_us: i64) -> Duration {
        let reach_us = u64::try_from(aged_us() - earliest_us).unwrap_or_default();
        let reach = space.reach(self.window_share(), Duration::from_micros(reach_us));
        self.window().min(reach)
    }

    pub(crate) fn find(&self, target: &Target) -> Result<(Lsn, i64), Error> {
        self.check_clock();
        let manifest = self.storage.manifest();
        let (place, lsn) = self.resolve(&manifest, target, false)?;
        let history = history_of(&manifest, &place);
        Ok((lsn, self.time_in(&manifest, lsn, history)?))
    }

    pub(crate) fn backtrack_window(&self) -> Result<Window, Error> {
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

    pub(crate) fn set_backtrack_window(&self, window: Duration) -> Result<(), Error> {
        check_window(window)?;
        let micros = window.as_micros().to_string();
        self.storage
            .edit(|m| Ok(m.with_config(WINDOW_KEY, &micros)))?;
        *self.window_set.lock() = Some(window);
        Ok(())
    }

    pub(crate) fn snapshot(&self, name: &str) -> Result<SnapshotInfo, Error> {
        check_name(name)?;
        let now_us = wall_us();
        // Under the manifest's lock: no branch comes between the LSN and the History.
        let manifest = self
            .storage
            .edit(|m| m.with_snapshot(name, self.volume.vdl(), now_us))?;
        let made = manifest.snapshot(name).ok_or_else(|| unknown(name))?;
        self.info(made)
    }

    pub(crate) fn snapshots(&self) -> Result<Vec<SnapshotInfo>, Error> {
        let manifest = self.storage.manifest();
        manifest.snapshots.iter().map(|s| self.info(s)).collect()
    }
}

fn check_name(name: &str) -> Result<(), Error> {
    if (1..=100).contains(&name.len()) {
        return Ok(());
    }
    let got = format!("{} bytes", name.len());
    Err(Error::invalid("name", "1 to 100 bytes", got))
}
