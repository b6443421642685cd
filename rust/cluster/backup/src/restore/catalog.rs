//! Reads the catalog of a backup from its store, and describes it and its restores to the user.

use std::ops::Deref;
use std::sync::Arc;

use aurora_control::backup::{
    self as decide, FindError, MissingPart, ResolvedTarget, RestoreAt, RestoreObjects,
};
use aurora_page::Lsn;
use aurora_store::{CommitPoint, commits_in};
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::format::manifest::{FORMAT_NAME, FormatObject, ObjectEntry, TableChecksum};
use crate::format::pack::Key;
use crate::object_store::{BackupStore, ObjectStoreFault};
use crate::objects::{StepError, StepResult, at, check_key, newest, read_format, read_object, run};
use crate::options::BackupOptions;
use crate::wrapped_keys::has_wrapped_keys;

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
    points: decide::Catalog,
}

impl Deref for Catalog {
    type Target = decide::Catalog;

    fn deref(&self) -> &decide::Catalog {
        &self.points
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
            points: decide::Catalog::new(manifest)?,
            options: options.clone(),
            store,
            format,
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
                .is_ok_and(|history| self.objects(&history, Lsn(snapshot.lsn)).is_ok()),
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

    /// The base and the log ranges needed to restore a target.
    pub(crate) fn wanted(&self, found: &ResolvedTarget) -> Result<RestoreObjects<'_>> {
        self.objects(&found.history, found.lsn).map_err(|lacks| {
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
        })
    }

    /// Resolves a restore target to a commit and its timeline.
    pub(crate) fn find(&self, target: &RestoreAt, now_us: i64) -> Result<ResolvedTarget> {
        let commits_of = async |name: &str| self.commits_of(name);
        run(self.resolve(target, now_us, &commits_of)).map_err(|error| match error {
            FindError::Target(bad) => bad.into(),
            FindError::Read(error) => error,
            other => self.options.failed(other),
        })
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
            alternatives: Vec::new(),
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
