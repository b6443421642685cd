//! Resolves a time, an LSN or a snapshot to a commit and its timeline.

use aurora_node::CommitQuery;
use aurora_page::Lsn;
use aurora_proto::{Manifest, Membership, NodeId, Volume};
use aurora_redo::History;
use aurora_store::CommitPoint;
use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::timeline::Timeline;
use crate::util::clock::{utc, wall_us};

/// A moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// The newest commit at or before a time, in microseconds since 1970.
    Time(i64),
    /// The newest commit at or below an LSN, present or left by a backtrack.
    Lsn(Lsn),
    /// The moment of a snapshot.
    Snapshot(String),
}

/// Which History a moment lies in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Present,
    Abandoned(usize),
    /// Only this snapshot keeps it.
    Snapshot(String),
}

impl Timeline {
    /// Where a moment lies, and the commit that it means.
    pub(crate) fn resolve(
        &self,
        manifest: &Manifest,
        target: &Target,
        use_earliest: bool,
    ) -> Result<(Place, Lsn), Error> {
        match target {
            Target::Time(time_us) => self.resolve_time(manifest, *time_us, use_earliest),
            Target::Lsn(lsn) => self.resolve_lsn(manifest, *lsn, use_earliest),
            Target::Snapshot(name) => {
                let found = manifest.snapshot(name).ok_or_else(|| unknown(name))?;
                Ok((
                    place_of(manifest, &found.history, found.lsn, name),
                    found.lsn,
                ))
            }
        }
    }

    fn resolve_time(
        &self,
        manifest: &Manifest,
        time_us: i64,
        use_earliest: bool,
    ) -> Result<(Place, Lsn), Error> {
        let found = self.newest_at_time(manifest, time_us, use_earliest);
        let Err(doubtful) = self.check_reliable(manifest, time_us) else {
            return found;
        };
        // A commit's own time identifies it, however wrong the clock was.
        match found {
            Ok((place, lsn)) if self.time_of(lsn, history_of(manifest, &place))? == time_us => {
                Ok((place, lsn))
            }
            _ => Err(doubtful),
        }
    }

    fn newest_at_time(
        &self,
        manifest: &Manifest,
        time_us: i64,
        use_earliest: bool,
    ) -> Result<(Place, Lsn), Error> {
        let now_us = wall_us();
        let (earliest, earliest_us) = self.earliest(manifest)?;
        let outside = || Error::OutsideWindow {
            what: "time",
            expected: format!("{} to {}", utc(earliest_us), utc(now_us)),
            got: utc(time_us),
        };
        if time_us > now_us.max(self.last_us(manifest)?) {
            return Err(outside());
        }
        if time_us < earliest_us {
            return match use_earliest {
                true => Ok((Place::Present, earliest)),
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
        let found = self
            .storage
            .link
            .find_commit(CommitQuery::AtTime(time_us), history)?;
        // A commit above the VDL is not readable yet; the VDL is a commit too, and an earlier one.
        let vdl = self.volume.vdl();
        let lsn = found.map_or(earliest, |commit| commit.lsn);
        match past {
            Some((index, past)) if past.history.common_prefix(&manifest.history) < lsn => {
                Ok((Place::Abandoned(index), lsn))
            }
            _ if lsn < manifest.collection_floor => Err(outside()),
            _ => Ok((Place::Present, lsn.min(vdl))),
        }
    }

    fn resolve_lsn(
        &self,
        manifest: &Manifest,
        lsn: Lsn,
        use_earliest: bool,
    ) -> Result<(Place, Lsn), Error> {
        let (earliest, _) = self.earliest(manifest)?;
        let vdl = self.volume.vdl();
        let outside = || Error::OutsideWindow {
            what: "LSN",
            expected: format!("{earliest} to {vdl}, or an LSN of an abandoned timeline"),
            got: lsn.to_string(),
        };
        if lsn < earliest {
            return match use_earliest {
                true => Ok((Place::Present, earliest)),
                false => Err(outside()),
            };
        }
        let in_history = |history: &History| history.origin_of(lsn).is_some();
        let (place, history) = if lsn <= vdl && in_history(&manifest.history) {
            (Place::Present, &manifest.history)
        } else {
            let past = manifest.abandoned.iter().enumerate().rev();
            let (index, past) = past
                .into_iter()
                .find(|(_, past)| in_history(&past.history))
                .ok_or_else(outside)?;
            (Place::Abandoned(index), &past.history)
        };
        let commit = self.commit_at(lsn, history)?;
        let lsn = commit.map_or(earliest, |commit| commit.lsn).max(earliest);
        match &place {
            Place::Abandoned(_) if history.common_prefix(&manifest.history) >= lsn => {
                Ok((Place::Present, lsn))
            }
            _ => Ok((place, lsn)),
        }
    }

    /// Nodes that have all of an abandoned History: those that had it when it was left, and were not made anew since.
    pub(crate) fn known_of(&self, manifest: &Manifest, place: &Place) -> Vec<NodeId> {
        let Place::Abandoned(past) = place else {
            return Vec::new();
        };
        let complete = &manifest.abandoned[*past].complete;
        let here = self.storage.link.acknowledging(manifest).into_iter();
        let same = here.filter(|node| complete.contains(node));
        let known: Vec<NodeId> = same.map(|(id, _)| id).collect();
        // Tails alone could not give a page of it.
        let gives = |id: &NodeId| !self.volume.is_tail(*id);
        let is_there = |pg: &Membership| known.iter().any(|id| gives(id) && pg.holds(*id));
        match manifest.pgs.iter().all(is_there) {
            true => known,
            false => Vec::new(),
        }
    }

    /// The last commit at or before a time, if it can be read now.
    pub(crate) fn lsn_at(&self, time_us: i64) -> Result<Lsn, Error> {
        self.check_clock();
        let manifest = self.storage.manifest();
        match self.resolve_time(&manifest, time_us, false)? {
            (Place::Present, lsn) => Ok(lsn),
            (_, lsn) => Err(left("time", lsn, utc(time_us))),
        }
    }

    /// Refuses an LSN that happened in a History that was left, and not in the present one.
    pub(crate) fn check_kept(&self, at: Lsn) -> Result<(), Error> {
        if self.volume.history().origin_of(at).is_some() {
            return Ok(());
        }
        let meta = self.storage.meta.lock();
        let mut past = meta.manifest.abandoned.iter();
        match past.any(|past| past.history.origin_of(at).is_some()) {
            true => Err(left("LSN", at, at.to_string())),
            false => Ok(()),
        }
    }

    /// Where the newest commit up to an LSN of the present History ends. The records that are in memory are looked through for it.
    pub(crate) fn whole(&self, at: Lsn) -> Result<Lsn, Error> {
        let commit = self.commit_at(at, &self.volume.history())?;
        // A floor may lie between two commits; there is nothing between it and the one before.
        Ok(commit.map_or(at, |commit| commit.lsn.max(self.storage.floor().min(at))))
    }

    /// The earliest commit that can be gone to, and its time.
    pub(crate) fn earliest(&self, manifest: &Manifest) -> Result<(Lsn, i64), Error> {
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
    pub(super) fn last_us(&self, manifest: &Manifest) -> Result<i64, Error> {
        let last = self.commit_at(self.volume.vdl(), &manifest.history)?;
        Ok(last.map_or(manifest.created_us, |commit| commit.time_us))
    }

    /// The time of the commit at an LSN.
    pub(crate) fn time_of(&self, lsn: Lsn, history: &History) -> Result<i64, Error> {
        let found = self.commit_at(lsn, history)?;
        Ok(found.map_or(0, |commit| commit.time_us))
    }

    /// The same of a moment that a snapshot may be what keeps.
    pub(super) fn time_in(
        &self,
        manifest: &Manifest,
        lsn: Lsn,
        history: &History,
    ) -> Result<i64, Error> {
        let kept = manifest.snapshots.iter().find(|kept| kept.lsn == lsn);
        match kept {
            Some(snapshot) => self.time_of_snapshot(snapshot),
            None => self.time_of(lsn, history),
        }
    }

    /// The time of the commit that a snapshot ends with. Once the window has gone past it nobody knows that commit any more: then the
    /// time at which the snapshot was made, for up to there it was the newest.
    pub(crate) fn time_of_snapshot(&self, snapshot: &aurora_proto::Snapshot) -> Result<i64, Error> {
        let commit = self.commit_at(snapshot.lsn, &snapshot.history)?;
        Ok(commit.map_or(snapshot.created_us, |commit| commit.time_us))
    }

    /// The newest commit of a History at or below an LSN.
    pub(crate) fn commit_at(
        &self,
        lsn: Lsn,
        history: &History,
    ) -> Result<Option<CommitPoint>, Error> {
        self.storage
            .link
            .find_commit(CommitQuery::AtLsn(lsn), history)
    }
}

/// Where the moment of a snapshot lies, as long as something else keeps it too.
fn place_of(manifest: &Manifest, history: &History, lsn: Lsn, name: &str) -> Place {
    let on = |other: &History| other.common_prefix(history) >= lsn;
    if on(&manifest.history) && lsn >= manifest.collection_floor {
        return Place::Present;
    }
    let past = manifest.abandoned.iter().position(|past| on(&past.history));
    match past.filter(|_| !on(&manifest.history) && lsn >= manifest.collection_floor) {
        Some(index) => Place::Abandoned(index),
        None => Place::Snapshot(name.into()),
    }
}

/// The History of a place.
pub(crate) fn history_of<'m>(manifest: &'m Manifest, place: &Place) -> &'m History {
    match place {
        Place::Present => &manifest.history,
        Place::Abandoned(past) => &manifest.abandoned[*past].history,
        Place::Snapshot(name) => manifest
            .snapshot(name)
            .map_or(&manifest.history, |snapshot| &snapshot.history),
    }
}

fn left(what: &'static str, lsn: Lsn, got: String) -> Error {
    let expected = format!(
        "a point on the current timeline (a backtrack abandoned LSN {lsn}: clone(at=...) reads it, and backtrack(to=...) returns to it)"
    );
    Error::OutsideWindow {
        what,
        expected,
        got,
    }
}

pub(crate) fn unknown(name: &str) -> Error {
    Error::UnknownSnapshot { name: name.into() }
}
