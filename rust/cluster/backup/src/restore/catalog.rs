//! The catalog of a backup: the points that can be restored, and the objects that each needs.

use std::sync::Arc;

pub(crate) use aurora_control::backup::RestoreObjects;
use aurora_control::backup::{
    self as decide, BaseFacts, CommitSearch, Era, MissingPart, RangeFacts, RestoreParts,
};
use aurora_control::clock::{DoubtfulTimes, is_ahead};
use aurora_page::Lsn;
use aurora_redo::History;
use aurora_store::{CommitPoint, commits_in};
use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::format::manifest::{
    BackupManifest, FORMAT_NAME, FormatObject, ObjectEntry, TableChecksum,
};
use crate::format::pack::Key;
use crate::object_store::{BackupStore, ObjectStoreFault};
use crate::objects::{StepError, StepResult, at, check_key, newest, read_format, read_object, run};
use crate::options::BackupOptions;
use crate::wrapped_keys::has_wrapped_keys;

/// A running backup writes a manifest every minute. After this long without one, the backup is considered stopped.
const STALE_AFTER_US: i64 = 120_000_000;

/// The point in time to restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestoreAt {
    /// The latest commit that can be restored.
    Latest,
    /// The newest commit at or before a time, in microseconds since 1970.
    Time(i64),
    /// The newest commit at or below an LSN.
    Lsn(Lsn),
    /// The snapshot of this name.
    Snapshot(String),
}

/// A snapshot in a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupSnapshot {
    /// Its name.
    pub name: String,
    /// The LSN of the snapshot's last commit.
    pub lsn: Lsn,
    /// The time of that commit.
    pub time_us: i64,
    /// When it was made.
    pub created_us: i64,
    /// Whether the backup has the base and the log needed to restore the snapshot.
    pub available: bool,
}

/// The points in time that a backup can restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupList {
    /// The id of the cluster that was backed up.
    pub cluster: String,
    /// The ids of the clusters that have a backup in this location, most recently changed first.
    pub clusters: Vec<String>,
    /// The LSN and time of the earliest commit in the restorable window.
    pub earliest: Option<(Lsn, i64)>,
    /// The latest commit, and its time.
    pub latest: Option<(Lsn, i64)>,
    /// Snapshots, oldest first.
    pub snapshots: Vec<BackupSnapshot>,
    /// The total size of the objects in the manifest.
    pub stored_bytes: u64,
    /// The number of the newest manifest.
    pub manifest: u64,
    /// The retention period.
    pub retention_days: u32,
    /// Whether it is encrypted.
    pub encrypted: bool,
}

/// An object that a restore reads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedObject {
    /// Its name.
    pub name: String,
    /// The stored size.
    pub bytes: u64,
    /// The uncompressed size.
    pub raw: u64,
    /// The SHA-256 recorded in the manifest.
    pub sha256: String,
}

/// The target commit of a restore, and the objects that it reads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestorePlan {
    /// The cluster whose history is restored.
    pub cluster: String,
    /// The ids of other clusters with a backup in this location that also matches the restore target.
    pub alternatives: Vec<String>,
    /// When the backup was last up to date, if the requested time is well after that.
    pub stale_since_us: Option<i64>,
    /// The LSN of the last commit restored.
    pub lsn: Lsn,
    /// Its time.
    pub time_us: i64,
    /// The LSN up to which the base backup is complete.
    pub base_lsn: Lsn,
    /// The node that the base was taken from, or the first of them if there were several.
    pub base_node: u16,
    /// The log ranges applied on top of the base. Each excludes its first LSN and includes its second.
    pub log: Vec<(Lsn, Lsn)>,
    /// All objects that the restore reads.
    pub objects: Vec<PlannedObject>,
    /// The row counts and digests that the source cluster recorded at this commit, if any.
    pub tables: Option<Vec<TableChecksum>>,
}

/// An open backup, with its newest manifest.
pub(crate) struct Catalog {
    pub(crate) options: BackupOptions,
    pub(crate) store: Arc<dyn BackupStore>,
    pub(crate) format: FormatObject,
    pub(crate) manifest: BackupManifest,
    bases: Vec<BaseFacts>,
    ranges: Vec<RangeFacts>,
    eras: Vec<Era>,
}

/// A restore target, resolved to a commit on a timeline.
#[derive(Clone, Debug)]
pub(crate) struct ResolvedTarget {
    pub(crate) history: History,
    pub(crate) lsn: Lsn,
    pub(crate) time_us: i64,
    /// The ids of other clusters with a backup in this location that also matches the target.
    pub(crate) alternatives: Vec<String>,
    /// When the backup was last up to date, if the requested time is well after that.
    pub(crate) stale_since_us: Option<i64>,
}

impl ResolvedTarget {
    fn at(history: History, lsn: Lsn, time_us: i64) -> ResolvedTarget {
        ResolvedTarget {
            history,
            lsn,
            time_us,
            alternatives: Vec::new(),
            stale_since_us: None,
        }
    }
}

impl Catalog {
    /// Reads the backup's `format` object and its newest manifest.
    pub(crate) fn open(options: &BackupOptions) -> Result<Catalog> {
        let store = options.open_store_with_long_retries(false)?;
        Catalog::read(options, store).map_err(|failed| failed.of(options))
    }

    fn read(options: &BackupOptions, store: Arc<dyn BackupStore>) -> StepResult<Catalog> {
        let bytes = store.get(FORMAT_NAME).map_err(|error| match error.what {
            ObjectStoreFault::NotFound => StepError::Refused(
                "no backup found (the object \"format\" does not exist); check the URL".into(),
            ),
            _ => at(FORMAT_NAME)(error),
        })?;
        let format = read_format(&bytes)?;
        let fingerprint = options.key().map(Key::check);
        if format.key_check.is_some() && fingerprint.is_none() && has_wrapped_keys(options) {
            let fault = "the backup is encrypted; pass its cluster's key as encryption_key= or --encryption-key-file";
            return Err(StepError::Refused(fault.into()));
        }
        check_key(&format, fingerprint.as_deref(), "key").map_err(StepError::Refused)?;
        let found = newest(&*store, options)?;
        let (manifest, _) = found.ok_or_else(|| {
            StepError::Refused("the backup has no manifest yet; wait for its first upload".into())
        })?;
        Ok(Catalog {
            bases: manifest.base_facts()?,
            ranges: manifest.range_facts(),
            eras: manifest.eras()?,
            options: options.clone(),
            store,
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

    fn parts(&self, history: &History, lsn: Lsn) -> Result<RestoreParts, MissingPart> {
        decide::parts(&self.bases, &self.ranges, history, lsn)
    }

    /// The base and the log ranges needed to restore a target.
    pub(crate) fn wanted(&self, found: &ResolvedTarget) -> Result<RestoreObjects<'_>> {
        let parts = self.parts(&found.history, found.lsn).map_err(|lacks| {
            self.options.failed(match lacks {
                MissingPart::Base => {
                    format!("LSN {} cannot be restored: no base backup covers it", found.lsn)
                }
                MissingPart::Log(from, to) => {
                    format!(
                        "LSN {} cannot be restored: the log after LSN {from} up to LSN {to} is missing",
                        found.lsn
                    )
                }
            })
        })?;
        Ok(RestoreObjects::of(&self.manifest, &parts))
    }

    /// Resolves a restore target to a commit and its timeline.
    pub(crate) fn find(&self, target: &RestoreAt, now_us: i64) -> Result<ResolvedTarget> {
        let window = &self.manifest.restorable;
        if self.bases.is_empty() {
            return Err(self
                .options
                .failed("the first base backup is still being uploaded; wait for it to finish"));
        }
        match target {
            RestoreAt::Latest => Ok(ResolvedTarget::at(
                self.current_timeline()?,
                Lsn(window.lsn),
                window.time_us,
            )),
            RestoreAt::Snapshot(name) => self.find_snapshot(name),
            RestoreAt::Time(time_us) => {
                let known_us = self.newest_us();
                Ok(ResolvedTarget {
                    stale_since_us: (time_us.saturating_sub(known_us) > STALE_AFTER_US)
                        .then_some(known_us),
                    ..self.find_time(*time_us, now_us)?
                })
            }
            RestoreAt::Lsn(lsn) => {
                let holds = |era: &&Era| era.history.origin_of(*lsn).is_some();
                let era = self.eras.iter().rev().find(holds);
                let covered = self.manifest.covered();
                // Also accept an LSN before the restorable window if its base and log still exist. The window only
                // starts after the last gap in the log.
                let is_restorable = |era: &&Era| {
                    let in_window = (Lsn(window.from_lsn)..=covered).contains(lsn);
                    in_window || self.parts(&era.history, *lsn).is_ok()
                };
                match era.filter(is_restorable) {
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
    fn find_time(&self, time_us: i64, now_us: i64) -> Result<ResolvedTarget> {
        let found = self.newest_at_time(time_us, now_us);
        // Accept a time that is exactly a commit's timestamp: it identifies that commit even if the clock was wrong.
        if found.as_ref().is_ok_and(|found| found.time_us == time_us) {
            return found;
        }
        let mut periods = DoubtfulTimes::read(&self.manifest.volume.config);
        // Also distrust timestamps in the future: the source cluster may have stopped before its clock was corrected,
        // and so never recorded the unreliable period.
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

    fn newest_at_time(&self, time_us: i64, now_us: i64) -> Result<ResolvedTarget> {
        // Extend the window to the present only if the timeline is still open. In a backup made by copying a snapshot,
        // the timeline ends at the snapshot, although the source cluster may have later commits.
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
        if !window_us.contains(&time_us) && !self.log_covers(time_us) {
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

    /// Whether the uploaded log determines the newest commit at a time. This can hold before a gap in the log, although
    /// the restorable window starts after the gap.
    fn log_covers(&self, time_us: i64) -> bool {
        let has_begun = |log: &RangeFacts| log.first_us != 0 && log.first_us <= time_us;
        let Some(at) = self.ranges.iter().rposition(has_begun) else {
            return false;
        };
        let (log, next) = (&self.ranges[at], self.ranges.get(at + 1));
        log.last_us >= time_us || next.is_some_and(|next| next.from == log.to)
    }

    /// The latest time that the backup covers. For an idle cluster, that is the time of the last manifest write.
    fn newest_us(&self) -> i64 {
        self.manifest
            .restorable
            .time_us
            .max(self.manifest.written_us)
    }

    fn current_timeline(&self) -> Result<History> {
        let current_timeline = self.eras.last().map(|era| era.history.clone());
        current_timeline.ok_or_else(|| self.options.failed("the manifest has no timeline"))
    }

    fn find_snapshot(&self, name: &str) -> Result<ResolvedTarget> {
        let snapshot = self
            .manifest
            .snapshots
            .iter()
            .find(|snapshot| snapshot.name == name);
        let snapshot = snapshot.ok_or_else(|| Error::UnknownSnapshot { name: name.into() })?;
        let history = snapshot.history.history();
        let history = history.map_err(|error| self.options.failed(error))?;
        Ok(ResolvedTarget::at(
            history,
            Lsn(snapshot.lsn),
            snapshot.time_us,
        ))
    }

    /// Searches the log ranges and base backups for the newest commit on `history` that satisfies `wanted`.
    fn newest_commit(
        &self,
        history: &History,
        wanted: impl Fn(&CommitPoint) -> bool,
    ) -> Result<ResolvedTarget> {
        let search = CommitSearch {
            manifest: &self.manifest,
            bases: &self.bases,
            history,
            wanted: &wanted,
        };
        let found = run(search.newest(async |name: &str| self.commits_of(name)))?;
        let commit = found.map_err(|end| {
            self.options.failed(format!(
                "the commits after LSN {end} are in neither the log nor a base backup"
            ))
        })?;
        Ok(ResolvedTarget::at(
            history.clone(),
            commit.lsn,
            commit.time_us,
        ))
    }

    fn commits_of(&self, name: &str) -> Result<Vec<CommitPoint>> {
        commits_in(&self.object(name)?)
            .map_err(|error| self.options.failed(format!("object {name}: {error}")))
    }

    /// Lists the objects needed to restore a target.
    pub(crate) fn plan(&self, found: &ResolvedTarget) -> Result<RestorePlan> {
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
            tables: self.table_proofs(found.lsn),
        })
    }

    /// Reloads the catalog, and returns it if an object of `plan` has been garbage collected. The uploader deletes an
    /// object some time after dropping it from the manifest.
    pub(crate) fn reload_if_objects_deleted(&self, plan: &RestorePlan) -> Result<Option<Catalog>> {
        let newest = Catalog::open(&self.options)?;
        let known = &newest.manifest.objects;
        let is_deleted = |object: &PlannedObject| {
            let is_unlisted = !known.contains_key(&object.name);
            is_unlisted && matches!(self.store.size(&object.name), Ok(None))
        };
        Ok(plan.objects.iter().any(is_deleted).then_some(newest))
    }

    /// Returns the tables' row counts and digests, if they were recorded for a snapshot at this commit.
    fn table_proofs(&self, lsn: Lsn) -> Option<Vec<TableChecksum>> {
        let snapshots = self.manifest.snapshots.iter();
        let mut same = snapshots.filter(|snapshot| Lsn(snapshot.lsn) == lsn);
        same.find_map(|snapshot| snapshot.tables.clone())
    }

    pub(crate) fn entry(&self, name: &str) -> Result<&ObjectEntry> {
        let entry = self.manifest.objects.get(name);
        entry.ok_or_else(|| {
            let number = self.manifest.number;
            self.options
                .failed(format!("manifest {number} has no entry for object {name}"))
        })
    }

    /// Downloads, verifies and unpacks an object.
    pub(crate) fn object(&self, name: &str) -> Result<Vec<u8>> {
        let entry = self.entry(name)?;
        read_object(&*self.store, &self.options, name, Some(entry))
            .map_err(|failed| failed.of(&self.options))
    }
}
