//! The catalog of a backup: the points that can be restored, and the objects that each needs.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_control::backup::{self as decide, BaseFacts, Era, Lacks, Parts, RangeFacts};
use aurora_control::clock::{DoubtfulTimes, is_ahead};
use aurora_page::{Lsn, VolumeId};
use aurora_redo::History;
use aurora_store::{CommitPoint, LogRange};
use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::format::manifest::{
    BackupManifest, BaseEntry, FORMAT_NAME, FormatObject, LAYER, LogEntry, ObjectEntry, PART,
    TableProof,
};
use crate::format::pack::Key;
use crate::object_store::{ObjectPlace, PlaceFault};
use crate::objects::{StepError, at, check_key, newest, read_format, read_object};
use crate::options::BackupOptions;

/// A running backup writes a manifest every minute. After this long without one, it has stopped.
const SILENCE_US: i64 = 120_000_000;

/// The moment that a restore is to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestoreAt {
    /// The latest commit that can be restored.
    Latest,
    /// The newest commit at or before a time, in microseconds since 1970.
    Time(i64),
    /// The newest commit at or below an LSN.
    Lsn(Lsn),
    /// The moment of a snapshot.
    Snapshot(String),
}

/// A snapshot in a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupSnapshot {
    /// Its name.
    pub name: String,
    /// The commit that it ends with.
    pub lsn: Lsn,
    /// The time of that commit.
    pub time_us: i64,
    /// When it was made.
    pub created_us: i64,
    /// Whether everything that it needs is there.
    pub available: bool,
}

/// What a backup can give back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupList {
    /// The cluster that it is of.
    pub cluster: String,
    /// The clusters that have a history in this location, the one that changed last first.
    pub clusters: Vec<String>,
    /// The earliest commit of the window, and its time.
    pub earliest: Option<(Lsn, i64)>,
    /// The latest commit, and its time.
    pub latest: Option<(Lsn, i64)>,
    /// Snapshots, oldest first.
    pub snapshots: Vec<BackupSnapshot>,
    /// Bytes of all objects that it names.
    pub stored_bytes: u64,
    /// The number of the newest manifest.
    pub manifest: u64,
    /// Days that it reaches back.
    pub retention_days: u32,
    /// Whether it is encrypted.
    pub encrypted: bool,
}

/// An object that a restore reads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedObject {
    /// Its name.
    pub name: String,
    /// Its bytes in the store.
    pub bytes: u64,
    /// Bytes of its content.
    pub raw: u64,
    /// SHA-256 of it, as the manifest has it.
    pub sha256: String,
}

/// What a restore to a moment would read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestorePlan {
    /// The cluster whose history is restored.
    pub cluster: String,
    /// Other clusters whose history in this location the caller may have meant.
    pub alternatives: Vec<String>,
    /// When the backup was last up to date, if the requested time is well after that.
    pub stale_since_us: Option<i64>,
    /// The commit.
    pub lsn: Lsn,
    /// Its time.
    pub time_us: i64,
    /// Up to where the base has everything.
    pub base_lsn: Lsn,
    /// The node that the base was taken from.
    pub base_node: u16,
    /// Stretches of log on top of it, each above its first LSN and up to its second.
    pub log: Vec<(Lsn, Lsn)>,
    /// Everything that is read.
    pub objects: Vec<PlannedObject>,
    /// What the source has counted at this commit, if it has.
    pub tables: Option<Vec<TableProof>>,
}

/// A backup that was found.
pub(crate) struct Catalog {
    pub(crate) options: BackupOptions,
    pub(crate) place: Arc<dyn ObjectPlace>,
    pub(crate) format: FormatObject,
    pub(crate) manifest: BackupManifest,
    bases: Vec<BaseFacts>,
    ranges: Vec<RangeFacts>,
    eras: Vec<Era>,
}

/// A moment of a backup.
#[derive(Clone, Debug)]
pub(crate) struct Found {
    pub(crate) history: History,
    pub(crate) lsn: Lsn,
    pub(crate) time_us: i64,
    /// As [`RestorePlan::alternatives`].
    pub(crate) alternatives: Vec<String>,
    /// As [`RestorePlan::stale_since_us`].
    pub(crate) stale_since_us: Option<i64>,
}

/// The objects that a moment is made from.
pub(crate) struct Wanted<'c> {
    pub(crate) base: &'c BaseEntry,
    pub(crate) log: Vec<&'c LogEntry>,
}

impl Wanted<'_> {
    /// Layers and ranges by the number that each gets, in the directory of a node.
    pub(crate) fn layers(&self) -> Result<BTreeMap<u64, String>, String> {
        let (mut layers, mut parts, mut last) = (BTreeMap::new(), Vec::new(), 0);
        for name in &self.base.objects {
            let (number, is_part) = layer_number(name)
                .ok_or_else(|| format!("invalid layer name {name:?} in the manifest"))?;
            last = number.max(last);
            match is_part {
                true => parts.push(name),
                false => drop(layers.insert(number, name.clone())),
            }
        }
        // A layer replaces lower numbers only, so none that is given here is ever one that was replaced, at whichever node.
        let ranges = self.log.iter().map(|log| &log.object);
        layers.extend((last + 1..).zip(parts.into_iter().chain(ranges).cloned()));
        Ok(layers)
    }

    /// Names of the blobs.
    pub(crate) fn blobs(&self) -> std::collections::BTreeSet<String> {
        let log = self.log.iter().flat_map(|log| &log.blobs);
        self.base.blobs.iter().chain(log).cloned().collect()
    }
}

/// The place of the first commit of a range, or before it.
fn first_commit(log: &LogEntry) -> CommitPoint {
    CommitPoint {
        lsn: Lsn(log.from).next(),
        origin: VolumeId(0),
        time_us: log.first_us,
    }
}

/// What a gap in the log begins with, at the earliest.
fn after(known: CommitPoint) -> CommitPoint {
    CommitPoint {
        lsn: known.lsn.next(),
        time_us: known.time_us + 1,
        ..known
    }
}

/// Whether a base was taken after an LSN, or when what followed it in a History had been left.
fn has_more(base: &BaseFacts, history: &History, known: Lsn) -> bool {
    let next = history.next_after(known).unwrap_or(known);
    decide::base_end(base, history, next) > known
}

fn base_commit(base: &BaseEntry) -> CommitPoint {
    CommitPoint {
        lsn: Lsn(base.lsn),
        origin: VolumeId(0),
        time_us: base.time_us,
    }
}

/// The number that a layer had at its node, and whether layers of other nodes may have had the same.
fn layer_number(name: &str) -> Option<(u64, bool)> {
    let mut file = name.rsplit('/').next()?.split('-');
    let is_part = match file.next()? {
        LAYER => false,
        PART => true,
        _ => return None,
    };
    Some((file.next()?.parse().ok()?, is_part))
}

impl Catalog {
    /// Reads what a backup says of itself.
    pub(crate) fn open(options: &BackupOptions) -> Result<Catalog, Error> {
        let place = options.patient_place(false)?;
        Catalog::read(options, place).map_err(|failed| failed.of(options))
    }

    fn read(options: &BackupOptions, place: Arc<dyn ObjectPlace>) -> Result<Catalog, StepError> {
        let bytes = place.get(FORMAT_NAME).map_err(|error| match error.what {
            PlaceFault::NotFound => StepError::Refused(
                "no backup found (the object \"format\" does not exist); check the URL".into(),
            ),
            _ => at(FORMAT_NAME)(error),
        })?;
        let format = read_format(&bytes)?;
        let given = options.key().map(Key::check);
        check_key(&format, given.as_deref(), "key").map_err(StepError::Refused)?;
        let found = newest(&*place, options)?;
        let (manifest, _) = found.ok_or_else(|| {
            StepError::Refused("the backup has no manifest yet; wait for its first upload".into())
        })?;
        Ok(Catalog {
            bases: manifest.base_facts()?,
            ranges: manifest.range_facts(),
            eras: manifest.eras()?,
            options: options.clone(),
            place,
            format,
            manifest,
        })
    }

    pub(crate) fn list(&self) -> BackupList {
        let manifest = &self.manifest;
        let usable = !manifest.bases.is_empty();
        let window = &manifest.restorable;
        let snapshots = manifest.snapshots.iter().map(|snapshot| BackupSnapshot {
            name: snapshot.name.clone(),
            lsn: Lsn(snapshot.lsn),
            time_us: snapshot.time_us,
            created_us: snapshot.created_us,
            available: snapshot
                .history
                .history()
                .is_ok_and(|history| self.parts(&history, Lsn(snapshot.lsn)).is_ok()),
        });
        BackupList {
            cluster: manifest.cluster.clone(),
            clusters: vec![manifest.cluster.clone()],
            earliest: usable.then_some((Lsn(window.from_lsn), window.from_us)),
            latest: usable.then_some((Lsn(window.lsn), window.time_us)),
            snapshots: snapshots.collect(),
            stored_bytes: manifest.objects.values().map(|object| object.bytes).sum(),
            manifest: manifest.number,
            retention_days: manifest.retention_days,
            encrypted: self.format.encryption.is_some(),
        }
    }

    fn parts(&self, history: &History, lsn: Lsn) -> Result<Parts, Lacks> {
        decide::parts(&self.bases, &self.ranges, history, lsn)
    }

    /// What a moment is made from.
    pub(crate) fn wanted(&self, found: &Found) -> Result<Wanted<'_>, Error> {
        let parts = self.parts(&found.history, found.lsn).map_err(|lacks| {
            self.options.failed(match lacks {
                Lacks::Base => {
                    format!("LSN {} cannot be restored: no base backup covers it", found.lsn)
                }
                Lacks::Log(from, to) => {
                    format!(
                        "LSN {} cannot be restored: the log after LSN {from} up to LSN {to} is missing",
                        found.lsn
                    )
                }
            })
        })?;
        Ok(Wanted {
            base: &self.manifest.bases[parts.base],
            log: parts
                .ranges
                .iter()
                .map(|i| &self.manifest.log[*i])
                .collect(),
        })
    }

    /// The commit that a moment means, and the History that it lies in.
    pub(crate) fn find(&self, target: &RestoreAt, now_us: i64) -> Result<Found, Error> {
        let window = &self.manifest.restorable;
        if self.bases.is_empty() {
            return Err(self
                .options
                .failed("the first base backup is still being uploaded; wait for it to finish"));
        }
        match target {
            RestoreAt::Latest => Ok(Found {
                history: self.present()?,
                lsn: Lsn(window.lsn),
                time_us: window.time_us,
                alternatives: Vec::new(),
                stale_since_us: None,
            }),
            RestoreAt::Snapshot(name) => self.find_snapshot(name),
            RestoreAt::Time(time_us) => {
                let known_us = self.newest_us();
                Ok(Found {
                    stale_since_us: (time_us.saturating_sub(known_us) > SILENCE_US)
                        .then_some(known_us),
                    ..self.find_time(*time_us, now_us)?
                })
            }
            RestoreAt::Lsn(lsn) => {
                let holds = |era: &&Era| era.history.origin_of(*lsn).is_some();
                let era = self.eras.iter().rev().find(holds);
                let covered = self.manifest.covered();
                // Before a gap, the log and its base are still there.
                let is_there = |era: &&Era| {
                    let in_window = (Lsn(window.from_lsn)..=covered).contains(lsn);
                    in_window || self.parts(&era.history, *lsn).is_ok()
                };
                match era.filter(is_there) {
                    Some(era) => self.newest_commit(&era.history, |commit| commit.lsn <= *lsn),
                    None => Err(Error::LsnOutsideWindow {
                        lsn: *lsn,
                        window: Lsn(window.from_lsn)..=covered,
                    }),
                }
            }
        }
    }

    /// The newest commit at or before a time, unless a wrong clock has made that time unreliable.
    fn find_time(&self, time_us: i64, now_us: i64) -> Result<Found, Error> {
        let found = self.newest_at_time(time_us, now_us);
        // A commit's own time identifies it, however wrong the clock was.
        if found.as_ref().is_ok_and(|found| found.time_us == time_us) {
            return found;
        }
        let mut periods = DoubtfulTimes::read(&self.manifest.volume.config);
        // The source may have ended before its clock was corrected.
        if is_ahead(self.latest_us(), now_us) {
            let reliable = match self.newest_at_time(now_us, now_us) {
                Err(Error::TimeOutsideWindow { .. }) => None,
                found => found.map(|found| Some((found.lsn, found.time_us)))?,
            };
            periods.push(DoubtfulTimes::new(reliable, self.latest_us()));
        }
        let Some(period) = periods.into_iter().find(|it| it.contains(time_us)) else {
            return found;
        };
        let last = self.newest_at_time(period.until_us, period.until_us);
        Err(Error::DoubtfulTime {
            time_us,
            period,
            last: last.map_or(self.manifest.covered(), |last| last.lsn),
        })
    }

    fn newest_at_time(&self, time_us: i64, now_us: i64) -> Result<Found, Error> {
        // The timeline of a copied snapshot ends with it, although its source went on.
        let is_open = |era: &Era| {
            era.history
                .intervals()
                .last()
                .is_some_and(|it| it.is_open())
        };
        let newest_us = match self.eras.last().is_some_and(is_open) {
            true => self.newest_us().max(now_us),
            false => self.newest_us(),
        };
        let window_us = self.manifest.restorable.from_us..=newest_us;
        if !window_us.contains(&time_us) && !self.logs(time_us) {
            return Err(Error::TimeOutsideWindow { time_us, window_us });
        }
        let era = decide::era_at(&self.eras, time_us);
        let era = era.ok_or_else(|| self.options.failed("the manifest has no timeline"))?;
        self.newest_commit(&era.history, |commit| commit.time_us <= time_us)
    }

    /// The time of the last commit or backtrack.
    pub(crate) fn latest_us(&self) -> i64 {
        let since_us = self.eras.last().map_or(i64::MIN, |era| era.since_us);
        self.manifest.restorable.time_us.max(since_us)
    }

    /// Whether the log says which commit was the newest at a time: also before a gap, where the window begins only after it.
    fn logs(&self, time_us: i64) -> bool {
        let has_begun = |log: &RangeFacts| log.first_us != 0 && log.first_us <= time_us;
        let Some(at) = self.ranges.iter().rposition(has_begun) else {
            return false;
        };
        let (log, next) = (&self.ranges[at], self.ranges.get(at + 1));
        log.last_us >= time_us || next.is_some_and(|next| next.from == log.to)
    }

    /// A cluster that was idle is as it was until the backup was last written.
    fn newest_us(&self) -> i64 {
        self.manifest
            .restorable
            .time_us
            .max(self.manifest.written_us)
    }

    fn present(&self) -> Result<History, Error> {
        let present = self.eras.last().map(|era| era.history.clone());
        present.ok_or_else(|| self.options.failed("the manifest has no timeline"))
    }

    fn find_snapshot(&self, name: &str) -> Result<Found, Error> {
        let snapshot = self
            .manifest
            .snapshots
            .iter()
            .find(|snapshot| snapshot.name == name);
        let snapshot = snapshot.ok_or_else(|| Error::UnknownSnapshot { name: name.into() })?;
        let history = snapshot.history.history();
        Ok(Found {
            history: history.map_err(|error| self.options.failed(error))?,
            lsn: Lsn(snapshot.lsn),
            time_us: snapshot.time_us,
            alternatives: Vec::new(),
            stale_since_us: None,
        })
    }

    /// The newest commit of a History that `wanted` accepts. Whatever it refuses is newer than all that it accepts.
    fn newest_commit(
        &self,
        history: &History,
        wanted: impl Fn(&CommitPoint) -> bool,
    ) -> Result<Found, Error> {
        let logged = self.newest_logged(history, &wanted)?;
        let of_bases = self.manifest.bases.iter().map(base_commit);
        let of_bases =
            of_bases.filter(|commit| history.origin_of(commit.lsn).is_some() && wanted(commit));
        let newest = logged
            .into_iter()
            .chain(of_bases)
            .max_by_key(|commit| commit.lsn);
        let commit = match newest {
            Some(newest) if self.is_last(newest, history, &wanted) => newest,
            // Where the log has a hole, and before the first base, it is in a base that was taken later.
            _ => self.newest_in_base(newest, history, &wanted)?,
        };
        Ok(Found {
            history: history.clone(),
            lsn: commit.lsn,
            time_us: commit.time_us,
            alternatives: Vec::new(),
            stale_since_us: None,
        })
    }

    fn newest_logged(
        &self,
        history: &History,
        wanted: &impl Fn(&CommitPoint) -> bool,
    ) -> Result<Option<CommitPoint>, Error> {
        for log in self.manifest.log.iter().rev().filter(|log| log.commits > 0) {
            let (first, last) = (Lsn(log.from), Lsn(log.to));
            let overlaps = history
                .intervals()
                .iter()
                .any(|i| i.first <= last && i.last > first);
            if overlaps && wanted(&first_commit(log)) {
                let commits = self.commits_of(&log.object)?;
                let counts = |commit: &&CommitPoint| {
                    history.contains(commit.origin, commit.lsn) && wanted(commit)
                };
                if let Some(commit) = commits.iter().rev().find(counts) {
                    return Ok(Some(*commit));
                }
            }
        }
        Ok(None)
    }

    /// Whether the log says that the next commit of a History after this one is not wanted.
    fn is_last(
        &self,
        mut known: CommitPoint,
        history: &History,
        wanted: &impl Fn(&CommitPoint) -> bool,
    ) -> bool {
        for log in &self.manifest.log {
            if Lsn(log.to) <= known.lsn {
                continue;
            }
            // Between two intervals of a History there is nothing to be logged.
            let next = history.next_after(known.lsn).map_or(known.lsn, Lsn::prev);
            if Lsn(log.from) > known.lsn.max(next) {
                return !wanted(&after(known));
            }
            if log.commits > 0 && Lsn(log.from) >= known.lsn && !wanted(&first_commit(log)) {
                return true;
            }
            known.lsn = known.lsn.max(Lsn(log.to));
            known.time_us = known.time_us.max(log.last_us);
        }
        // A base that was taken after the last range knows more than that.
        let has_more = |base: &BaseFacts| has_more(base, history, known.lsn);
        !self.bases.iter().any(has_more) || !wanted(&after(known))
    }

    /// Looks into the first base that was taken after a commit: it still has versions from before.
    fn newest_in_base(
        &self,
        after: Option<CommitPoint>,
        history: &History,
        wanted: &impl Fn(&CommitPoint) -> bool,
    ) -> Result<CommitPoint, Error> {
        let end = after.map_or(Lsn::NONE, |commit| commit.lsn);
        let none = || {
            self.options.failed(format!(
                "the commits after LSN {end} are in neither the log nor a base backup"
            ))
        };
        let bases = self.bases.iter().zip(&self.manifest.bases);
        let bases = bases.filter(|(facts, _)| has_more(facts, history, end));
        let (_, base) = bases.min_by_key(|(base, _)| base.lsn).ok_or_else(none)?;
        let counts =
            |commit: &CommitPoint| history.contains(commit.origin, commit.lsn) && wanted(commit);
        let mut newest = base.floor_commit().filter(counts);
        for name in &base.objects {
            let kept = self.commits_of(name)?.into_iter();
            let kept = kept.filter(|commit| commit.lsn.0 >= base.floor && counts(commit));
            newest = newest
                .into_iter()
                .chain(kept)
                .max_by_key(|commit| commit.lsn);
        }
        newest.ok_or_else(none)
    }

    fn commits_of(&self, name: &str) -> Result<Vec<CommitPoint>, Error> {
        LogRange::commits_in(&self.object(name)?)
            .map_err(|error| self.options.failed(format!("object {name}: {error}")))
    }

    /// What a restore to a moment reads.
    pub(crate) fn plan(&self, found: &Found) -> Result<RestorePlan, Error> {
        let wanted = self.wanted(found)?;
        let log = wanted.log.iter().map(|log| &log.object);
        let names = wanted
            .base
            .objects
            .iter()
            .chain(log)
            .cloned()
            .chain(wanted.blobs());
        let mut objects = Vec::new();
        for name in names {
            let ObjectEntry { bytes, raw, sha256 } = self.entry(&name)?.clone();
            objects.push(PlannedObject {
                name,
                bytes,
                raw,
                sha256,
            });
        }
        Ok(RestorePlan {
            cluster: self.manifest.cluster.clone(),
            alternatives: found.alternatives.clone(),
            stale_since_us: found.stale_since_us,
            lsn: found.lsn,
            time_us: found.time_us,
            base_lsn: Lsn(wanted.base.lsn),
            base_node: wanted.base.node,
            log: wanted
                .log
                .iter()
                .map(|log| (Lsn(log.from), Lsn(log.to)))
                .collect(),
            objects,
            tables: self.counted(found.lsn),
        })
    }

    /// The backup as it is by now, if something of a plan was deleted since it was read: that is done once the newest manifest has been
    /// without it for a while.
    pub(crate) fn renewed(&self, plan: &RestorePlan) -> Result<Option<Catalog>, Error> {
        let newest = Catalog::open(&self.options)?;
        let known = &newest.manifest.objects;
        let is_deleted = |object: &PlannedObject| {
            let given_up = !known.contains_key(&object.name);
            given_up && matches!(self.place.size(&object.name), Ok(None))
        };
        Ok(plan.objects.iter().any(is_deleted).then_some(newest))
    }

    /// The tables of a snapshot that ends with this commit.
    fn counted(&self, lsn: Lsn) -> Option<Vec<TableProof>> {
        let snapshots = self.manifest.snapshots.iter();
        let mut same = snapshots.filter(|snapshot| Lsn(snapshot.lsn) == lsn);
        same.find_map(|snapshot| snapshot.tables.clone())
    }

    pub(crate) fn entry(&self, name: &str) -> Result<&ObjectEntry, Error> {
        let entry = self.manifest.objects.get(name);
        entry.ok_or_else(|| {
            let number = self.manifest.number;
            self.options
                .failed(format!("manifest {number} has no entry for object {name}"))
        })
    }

    /// The content of an object.
    pub(crate) fn object(&self, name: &str) -> Result<Vec<u8>, Error> {
        let entry = self.entry(name)?;
        read_object(&*self.place, &self.options, name, Some(entry))
            .map_err(|failed| failed.of(&self.options))
    }
}
