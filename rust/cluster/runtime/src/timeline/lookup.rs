//! Resolves a time, an LSN or a snapshot to a commit and its timeline.
//!
//! An *abandoned* timeline is one that a backtrack has left. It is kept for the length of the backtrack window.

use aurora_node::CommitQuery;
use aurora_os::error::{Error, Result};
use aurora_os::util::clock::{utc, wall_us};
use aurora_page::Lsn;
use aurora_proto::{Manifest, TimelineRef, Volume};
use aurora_redo::History;
use aurora_store::CommitPoint;
use serde::{Deserialize, Serialize};

use crate::timeline::Timeline;

/// A point in time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// The newest commit at or before a time, in microseconds since 1970.
    Time(i64),
    /// The newest commit at or below an LSN, on the current timeline or an abandoned one.
    Lsn(Lsn),
    /// The commit of a snapshot.
    Snapshot(String),
}

/// An LSN, and the timeline that it is on.
type Position = (TimelineRef, Lsn);

impl Timeline {
    /// Resolves a target to its timeline and commit LSN.
    pub(crate) fn resolve(
        &self,
        manifest: &Manifest,
        target: &Target,
        use_earliest: bool,
    ) -> Result<Position> {
        match target {
            Target::Time(time_us) => self.resolve_time(manifest, *time_us, use_earliest),
            Target::Lsn(lsn) => self.resolve_lsn(manifest, *lsn, use_earliest),
            Target::Snapshot(name) => {
                let found = self.storage.key.snapshot(manifest, name);
                let found = found.ok_or_else(|| unknown_snapshot(name))?;
                Ok((manifest.timeline_of(found), found.lsn))
            }
        }
    }

    /// Like [`Self::resolve`], but without a target returns the newest durable LSN.
    pub(crate) fn resolve_or_latest(
        &self,
        manifest: &Manifest,
        at: Option<&Target>,
    ) -> Result<Position> {
        match at {
            Some(target) => self.resolve(manifest, target, false),
            None => Ok((TimelineRef::Current, self.volume.vdl())),
        }
    }

    fn resolve_time(
        &self,
        manifest: &Manifest,
        time_us: i64,
        use_earliest: bool,
    ) -> Result<Position> {
        let found = self.newest_at_time(manifest, time_us, use_earliest);
        let Err(doubtful) = self.check_reliable(manifest, time_us) else {
            return found;
        };
        // Even in a period of unreliable timestamps, accept a time that exactly matches a commit's timestamp.
        match found {
            Ok((timeline_ref, lsn))
                if self.time_of(lsn, manifest.timeline(&timeline_ref))? == time_us =>
            {
                Ok((timeline_ref, lsn))
            }
            _ => Err(doubtful),
        }
    }

    fn newest_at_time(
        &self,
        manifest: &Manifest,
        time_us: i64,
        use_earliest: bool,
    ) -> Result<Position> {
        let now_us = wall_us();
        let (earliest, earliest_us) = self.earliest(manifest)?;
        let outside = || Error::OutsideWindow {
            what: "time",
            expected: format!("{} to {}", utc(earliest_us), utc(now_us)),
            got: utc(time_us),
        };
        if time_us > now_us.max(self.newest_commit_us(manifest)?) {
            return Err(outside());
        }
        if time_us < earliest_us {
            return match use_earliest {
                true => Ok((TimelineRef::Current, earliest.min(self.volume.vdl()))),
                false => Err(outside()),
            };
        }
        let active = |(_, past): &(usize, &aurora_proto::Abandoned)| {
            (past.since_us..past.until_us).contains(&time_us)
        };
        let past = match time_us < manifest.history_since_us {
            true => manifest.abandoned.iter().enumerate().rev().find(active),
            false => None,
        };
        let history = past.map_or(&manifest.history, |(_, past)| &past.history);
        let found = self.commit_at_time(time_us, history)?;
        // Cap the result at the VDL, because a later commit is not readable yet. The VDL is itself the end of a commit.
        let vdl = self.volume.vdl();
        let lsn = found.map_or(earliest, |commit| commit.lsn);
        match past {
            None if lsn >= vdl && time_us >= manifest.history_since_us => {
                Ok((TimelineRef::Current, vdl))
            }
            _ if lsn < manifest.collection_floor => Err(outside()),
            Some((index, past)) if past.history.common_prefix(&manifest.history) < lsn => {
                Ok((TimelineRef::Abandoned(index), lsn))
            }
            _ => Ok((TimelineRef::Current, lsn.min(vdl))),
        }
    }

    fn resolve_lsn(&self, manifest: &Manifest, lsn: Lsn, use_earliest: bool) -> Result<Position> {
        let (earliest, _) = self.earliest(manifest)?;
        let vdl = self.volume.vdl();
        let outside = || Error::OutsideWindow {
            what: "LSN",
            expected: format!("{earliest} to {vdl}, or an LSN of an abandoned timeline"),
            got: lsn.to_string(),
        };
        // A backtrack to a snapshot can leave the newest commit below the GC horizon.
        if lsn == vdl {
            return Ok((TimelineRef::Current, vdl));
        }
        if lsn < earliest {
            return match use_earliest {
                true => Ok((TimelineRef::Current, earliest.min(vdl))),
                false => Err(outside()),
            };
        }
        let in_history = |history: &History| history.origin_of(lsn).is_some();
        let (timeline_ref, history) = if lsn <= vdl && in_history(&manifest.history) {
            (TimelineRef::Current, &manifest.history)
        } else {
            let past = manifest.abandoned.iter().enumerate().rev();
            let (index, past) = past
                .into_iter()
                .find(|(_, past)| in_history(&past.history))
                .ok_or_else(outside)?;
            (TimelineRef::Abandoned(index), &past.history)
        };
        let commit = self.commit_at(lsn, history)?;
        let lsn = commit.map_or(earliest, |commit| commit.lsn).max(earliest);
        match &timeline_ref {
            TimelineRef::Abandoned(_) if history.common_prefix(&manifest.history) >= lsn => {
                Ok((TimelineRef::Current, lsn))
            }
            _ => Ok((timeline_ref, lsn)),
        }
    }

    /// The last commit at or before a time, if it can be read now.
    pub(crate) fn lsn_at(&self, time_us: i64) -> Result<Lsn> {
        self.check_clock();
        let manifest = self.storage.manifest();
        match self.resolve_time(&manifest, time_us, false)? {
            (TimelineRef::Current, lsn) => Ok(lsn),
            (_, lsn) => Err(abandoned_error("time", lsn, utc(time_us))),
        }
    }

    /// Rejects an LSN that exists only on an abandoned timeline.
    pub(crate) fn check_not_abandoned(&self, at: Lsn) -> Result<()> {
        if self.volume.history().origin_of(at).is_some() {
            return Ok(());
        }
        let meta = self.storage.meta.lock();
        let mut past = meta.manifest.abandoned.iter();
        match past.any(|past| past.history.origin_of(at).is_some()) {
            true => Err(abandoned_error("LSN", at, at.to_string())),
            false => Ok(()),
        }
    }

    /// Rounds an LSN of the current timeline down to the end of a commit. The search includes unflushed records.
    pub(crate) fn round_down_to_commit(&self, at: Lsn) -> Result<Lsn> {
        let commit = self.commit_at(at, &self.volume.history())?;
        // Do not round to below the GC horizon. If the horizon falls between two commits, a read there sees the state
        // after the earlier commit.
        Ok(commit.map_or(at, |commit| commit.lsn.max(self.storage.floor().min(at))))
    }

    /// The earliest reachable commit, and its time.
    pub(crate) fn earliest(&self, manifest: &Manifest) -> Result<(Lsn, i64)> {
        let floor = manifest.collection_floor;
        let found = if floor.is_none() {
            self.storage
                .link
                .find_commit(CommitQuery::Oldest, &manifest.history)?
        } else {
            self.commit_at(floor, &manifest.history)?
        };
        Ok(found.map_or((floor, manifest.created_us), |commit| {
            (commit.lsn.max(floor), commit.time_us)
        }))
    }

    /// The time of the newest commit.
    pub(super) fn newest_commit_us(&self, manifest: &Manifest) -> Result<i64> {
        let last = self.commit_at(self.volume.vdl(), &manifest.history)?;
        Ok(last.map_or(manifest.created_us, |commit| commit.time_us))
    }

    /// The time of the commit at an LSN.
    pub(crate) fn time_of(&self, lsn: Lsn, history: &History) -> Result<i64> {
        let found = self.commit_at(lsn, history)?;
        Ok(found.map_or(0, |commit| commit.time_us))
    }

    /// Returns the time of the commit at an LSN. Unlike [`Self::time_of`], it also works for a snapshot's commit that
    /// has left the backtrack window.
    pub(super) fn time_of_commit_or_snapshot(
        &self,
        manifest: &Manifest,
        lsn: Lsn,
        history: &History,
    ) -> Result<i64> {
        let kept = manifest.snapshots.iter().find(|kept| kept.lsn == lsn);
        match kept {
            Some(snapshot) => self.time_of_snapshot(snapshot),
            None => self.time_of(lsn, history),
        }
    }

    /// The time of a snapshot's last commit. If that commit has left the backtrack window, returns the snapshot's
    /// creation time, at which the commit was still the newest.
    pub(crate) fn time_of_snapshot(&self, snapshot: &aurora_proto::Snapshot) -> Result<i64> {
        let commit = self.commit_at(snapshot.lsn, &snapshot.history)?;
        Ok(commit.map_or(snapshot.created_us, |commit| commit.time_us))
    }

    /// The newest commit of `history` at or before a time.
    pub(crate) fn commit_at_time(
        &self,
        time_us: i64,
        history: &History,
    ) -> Result<Option<CommitPoint>> {
        let query = CommitQuery::AtTime(time_us);
        self.storage.link.find_commit(query, history)
    }

    /// The newest commit of a timeline at or below an LSN.
    pub(crate) fn commit_at(&self, lsn: Lsn, history: &History) -> Result<Option<CommitPoint>> {
        self.storage
            .link
            .find_commit(CommitQuery::AtLsn(lsn), history)
    }
}

fn abandoned_error(what: &'static str, lsn: Lsn, got: String) -> Error {
    let expected = format!(
        "a point on the current timeline (a backtrack abandoned LSN {lsn}: clone(at=...) reads it, and backtrack(to=...) returns to it)"
    );
    Error::OutsideWindow {
        what,
        expected,
        got,
    }
}

pub(crate) fn unknown_snapshot(name: &str) -> Error {
    Error::UnknownSnapshot { name: name.into() }
}
