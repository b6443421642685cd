//! A backup's manifests, and the names of its objects.
//!
//! Manifests are numbered. Each is stored either in full, or as a delta against the full manifest that `on` names.

#![expect(
    missing_docs,
    reason = "docs/reference/formats/backup.md specifies each field"
)]

use std::collections::{BTreeMap, BTreeSet};

use aurora_page::{Lsn, VolumeId, inject_bug};
use aurora_redo::{BlobId, CommitPoint, History, Interval, RedoError};
use serde::{Deserialize, Serialize};

use super::{BaseFacts, Era, RangeFacts};

/// The version of the backup format.
pub const FORMAT: u16 = 1;
/// The name prefix of manifest objects.
pub const MANIFESTS: &str = "manifests";

/// Returns the object name of the manifest with this sequence number.
pub fn manifest_name(number: u64) -> String {
    format!("{MANIFESTS}/{number:020}")
}

/// Parses the sequence number from a manifest's object name. `None` for any other name.
pub fn manifest_number(name: &str) -> Option<u64> {
    let digits = name.strip_prefix(MANIFESTS)?.strip_prefix('/')?;
    (digits.len() == 20).then(|| digits.parse().ok()).flatten()
}

/// The name of a blob's object.
pub fn blob_name(blob: BlobId) -> String {
    format!("blob/{:032x}", blob.0)
}

/// The file name prefix of a layer in a base backup taken from one node.
pub const LAYER: &str = "layer";
/// The file name prefix of a layer in a base backup taken from several nodes, whose layer numbers may collide. Releases
/// that do not support such backups reject the name.
pub const PART: &str = "part";

/// Whether `name` has the form of a backup's data object. Other files are never deleted, because the backup's location
/// may be a directory with an unrelated `log` folder.
pub fn is_object_name(name: &str) -> bool {
    let hex =
        |part: &str, len: usize| part.len() == len && part.bytes().all(|b| b.is_ascii_hexdigit());
    let digits =
        |part: &str, len: usize| part.len() == len && part.bytes().all(|b| b.is_ascii_digit());
    let range = |name: &str| {
        let parts: Vec<_> = name.split('-').collect();
        matches!(parts[..], [from, to, nonce] if digits(from, 20) && digits(to, 20) && hex(nonce, 16))
    };
    let layer = |name: &str| {
        let parts: Vec<_> = name.split('-').collect();
        matches!(parts[..], [LAYER | PART, number, mark] if hex(number, 16) && hex(mark, 8))
    };
    let parts: Vec<_> = name.split('/').collect();
    match parts[..] {
        ["blob", id] => hex(id, 32),
        ["log", name] => range(name),
        ["base", node, name] => node.starts_with('n') && layer(name),
        _ => false,
    }
}

/// The stored form of a timeline: (origin, first LSN, last LSN) per interval. An open interval has no last LSN.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Intervals(Vec<(u64, u64, Option<u64>)>);

impl From<&History> for Intervals {
    fn from(history: &History) -> Intervals {
        let last = |i: &Interval| (!i.is_open()).then_some(i.last.0);
        let all = history.intervals().iter();
        Intervals(all.map(|i| (i.origin.0, i.first.0, last(i))).collect())
    }
}

impl Intervals {
    pub fn history(&self) -> Result<History, RedoError> {
        let interval = |(origin, first, last): &(u64, u64, Option<u64>)| Interval {
            origin: VolumeId(*origin),
            first: Lsn(*first),
            last: last.map_or(Lsn::MAX, Lsn),
        };
        History::from_intervals(self.0.iter().map(interval).collect())
    }
}

/// A volume's parameters and size.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeFacts {
    pub origin: u64,
    pub region: String,
    pub page_bytes: u32,
    pub segment_pages: u64,
    pub window: u64,
    pub segments: u32,
    pub created_us: i64,
    pub config: BTreeMap<String, String>,
    /// Zero if the release that wrote the manifest did not record it.
    #[serde(default)]
    pub feature_level: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EraEntry {
    pub history: Intervals,
    pub since_us: i64,
    pub until_us: Option<i64>,
}

impl From<&Era> for EraEntry {
    fn from(era: &Era) -> EraEntry {
        EraEntry {
            history: (&era.history).into(),
            since_us: era.since_us,
            until_us: era.until_us,
        }
    }
}

/// The row count and digest of a table at one LSN.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableChecksum {
    /// The table's name.
    pub name: String,
    /// The row count.
    pub rows: u64,
    /// The sum of its rows' digests; see `docs/reference/formats/backup.md`.
    pub digest: String,
}

/// A snapshot: a named point in time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotEntry {
    pub name: String,
    pub history: Intervals,
    pub lsn: u64,
    pub time_us: i64,
    pub created_us: i64,
    pub tables: Option<Vec<TableChecksum>>,
}

/// The earliest and the latest commit that can be restored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restorable {
    pub from_lsn: u64,
    pub from_us: i64,
    pub lsn: u64,
    pub time_us: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BaseEntry {
    pub id: u64,
    pub node: u16,
    pub incarnation: u64,
    pub lsn: u64,
    pub time_us: i64,
    pub taken_us: i64,
    pub floor: u64,
    pub floor_commit: Option<(u64, u64, i64)>,
    pub histories: Vec<Intervals>,
    pub segments: u32,
    pub objects: Vec<String>,
    pub blobs: Vec<String>,
    pub tables: Option<Vec<TableChecksum>>,
}

impl BaseEntry {
    pub fn floor_commit(&self) -> Option<CommitPoint> {
        self.floor_commit.map(|(lsn, origin, time_us)| CommitPoint {
            lsn: Lsn(lsn),
            origin: VolumeId(origin),
            time_us,
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEntry {
    pub object: String,
    pub from: u64,
    pub to: u64,
    pub first_us: i64,
    pub last_us: i64,
    pub records: u64,
    pub commits: u64,
    pub level: u8,
    pub blobs: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectEntry {
    pub bytes: u64,
    pub raw: u64,
    pub sha256: String,
}

impl ObjectEntry {
    /// Whether a download is the object that this entry lists.
    pub fn accepts(&self, got: &ObjectEntry) -> bool {
        inject_bug!(TornObjectAccepted => return true);
        self == got
    }
}

/// The entries that a delta manifest removes from its full manifest.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovedEntries {
    pub bases: Vec<u64>,
    pub log: Vec<String>,
    pub objects: Vec<String>,
}

/// The catalog of a backup: its timelines, snapshots, bases, log ranges and objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupManifest {
    pub format: u16,
    pub number: u64,
    pub nonce: String,
    pub on: Option<u64>,
    pub cluster: String,
    pub epoch: u64,
    pub written_us: i64,
    pub engine: String,
    pub retention_days: u32,
    pub volume: VolumeFacts,
    pub eras: Vec<EraEntry>,
    pub snapshots: Vec<SnapshotEntry>,
    pub restorable: Restorable,
    pub bases: Vec<BaseEntry>,
    pub log: Vec<LogEntry>,
    pub objects: BTreeMap<String, ObjectEntry>,
    pub gone: RemovedEntries,
}

impl BackupManifest {
    /// The empty manifest, number 0, of a new backup.
    pub fn begin(cluster: String, volume: VolumeFacts) -> BackupManifest {
        BackupManifest {
            format: FORMAT,
            cluster,
            engine: env!("CARGO_PKG_VERSION").into(),
            volume,
            ..BackupManifest::default()
        }
    }

    /// Computes this manifest's delta against the full manifest `whole`.
    pub fn delta_against(&self, whole: &BackupManifest) -> BackupManifest {
        let had: BTreeMap<u64, &BaseEntry> =
            whole.bases.iter().map(|base| (base.id, base)).collect();
        let logs: BTreeMap<&str, &LogEntry> =
            whole.log.iter().map(|log| (&*log.object, log)).collect();
        let ids: BTreeSet<u64> = self.bases.iter().map(|base| base.id).collect();
        let names: BTreeSet<&str> = self.log.iter().map(|log| &*log.object).collect();
        let changed = |base: &&BaseEntry| had.get(&base.id) != Some(base);
        let gone = RemovedEntries {
            bases: had.keys().copied().filter(|id| !ids.contains(id)).collect(),
            log: logs
                .keys()
                .filter(|name| !names.contains(*name))
                .map(|name| (*name).into())
                .collect(),
            objects: whole
                .objects
                .keys()
                .filter(|name| !self.objects.contains_key(*name))
                .cloned()
                .collect(),
        };
        BackupManifest {
            on: Some(whole.number),
            bases: self.bases.iter().filter(changed).cloned().collect(),
            log: self
                .log
                .iter()
                .filter(|log| logs.get(&*log.object) != Some(log))
                .cloned()
                .collect(),
            objects: self
                .objects
                .iter()
                .filter(|(name, object)| whole.objects.get(*name) != Some(object))
                .map(|(name, object)| (name.clone(), object.clone()))
                .collect(),
            gone,
            ..self.clone()
        }
    }

    /// Applies this delta to the full manifest `whole`.
    pub fn apply_delta_to(mut self, whole: &BackupManifest) -> BackupManifest {
        let gone = std::mem::take(&mut self.gone);
        let changed: BTreeSet<u64> = self
            .bases
            .iter()
            .map(|base| base.id)
            .chain(gone.bases)
            .collect();
        let kept = whole
            .bases
            .iter()
            .filter(|base| !changed.contains(&base.id));
        self.bases = kept.cloned().chain(self.bases).collect();
        self.bases.sort_by_key(|base| base.id);
        let changed: BTreeSet<String> = self
            .log
            .iter()
            .map(|log| log.object.clone())
            .chain(gone.log)
            .collect();
        let kept = whole
            .log
            .iter()
            .filter(|log| !changed.contains(&log.object));
        self.log = kept.cloned().chain(self.log).collect();
        self.log.sort_by_key(|log| (log.from, log.to));
        let gone: BTreeSet<String> = gone.objects.into_iter().collect();
        let kept = whole
            .objects
            .iter()
            .filter(|(name, _)| !gone.contains(*name));
        let mut objects: BTreeMap<_, _> = kept
            .map(|(name, object)| (name.clone(), object.clone()))
            .collect();
        objects.append(&mut self.objects);
        self.objects = objects;
        self.on = None;
        self
    }

    /// The highest LSN in the backup.
    pub fn covered(&self) -> Lsn {
        let log = self.log.iter().map(|log| log.to);
        let bases = self.bases.iter().map(|base| base.lsn);
        Lsn(log.chain(bases).max().unwrap_or(0))
    }

    pub fn base_facts(&self) -> Result<Vec<BaseFacts>, RedoError> {
        let facts = |base: &BaseEntry| {
            let histories: Result<Vec<_>, _> =
                base.histories.iter().map(Intervals::history).collect();
            let of = |name: &String| self.objects.get(name).map_or(0, |object| object.bytes);
            Ok(BaseFacts {
                id: base.id,
                lsn: Lsn(base.lsn),
                floor: Lsn(base.floor),
                histories: histories?,
                taken_us: base.taken_us,
                bytes: base.objects.iter().chain(&base.blobs).map(of).sum(),
            })
        };
        self.bases.iter().map(facts).collect()
    }

    pub fn range_facts(&self) -> Vec<RangeFacts> {
        let facts = |log: &LogEntry| RangeFacts {
            from: Lsn(log.from),
            to: Lsn(log.to),
            first_us: log.first_us,
            last_us: log.last_us,
            bytes: self
                .objects
                .get(&log.object)
                .map_or(0, |object| object.bytes),
            level: log.level,
        };
        self.log.iter().map(facts).collect()
    }

    pub fn eras(&self) -> Result<Vec<Era>, RedoError> {
        let era = |entry: &EraEntry| {
            Ok(Era {
                history: entry.history.history()?,
                since_us: entry.since_us,
                until_us: entry.until_us,
            })
        };
        self.eras.iter().map(era).collect()
    }

    /// Names of all objects that bases and ranges need.
    pub fn needed(&self) -> BTreeSet<String> {
        let bases = self
            .bases
            .iter()
            .flat_map(|base| base.objects.iter().chain(&base.blobs));
        let log = self
            .log
            .iter()
            .flat_map(|log| std::iter::once(&log.object).chain(&log.blobs));
        bases.chain(log).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest() -> BackupManifest {
        let mut manifest = BackupManifest::begin("ab".into(), VolumeFacts::default());
        manifest.number = 1;
        for n in 1..4 {
            add(&mut manifest, n);
        }
        manifest
    }

    fn add(manifest: &mut BackupManifest, n: u64) {
        let object = format!("log/{n}");
        manifest.objects.insert(
            object.clone(),
            ObjectEntry {
                bytes: n,
                raw: n,
                sha256: String::new(),
            },
        );
        manifest.log.push(LogEntry {
            object,
            from: n,
            to: n + 1,
            first_us: 0,
            last_us: 0,
            records: 1,
            commits: 1,
            level: 0,
            blobs: vec![],
        });
    }

    /// The cleanup of orphaned objects must not delete unrelated files in a `log` folder at the backup's location.
    #[test]
    fn foreign_files_are_not_backup_objects() {
        for name in [
            "blob/0123456789abcdef0123456789abcdef",
            "log/00000000000000000154-00000000000010000155-8effe349114dc940",
            "base/n0-1/layer-0000000000000002-e0ec8f2a",
            "base/n7-1/part-0000000000000002-e0ec8f2a",
        ] {
            assert!(is_object_name(name), "{name}");
        }
        for name in [
            "log/log-00000000",
            "log/syslog",
            "log/apt/history.log",
            "blob/photo",
            "base/n0-1/layer-0000000000000002",
            "base/layer-0000000000000002-e0ec8f2a",
            "format",
        ] {
            assert!(!is_object_name(name), "{name}");
        }
    }

    #[test]
    fn applying_a_delta_restores_the_full_manifest() {
        let whole = manifest();
        let mut next = whole.clone();
        next.number = 2;
        add(&mut next, 4);
        next.log.remove(1);
        next.objects.remove("log/2");
        let change = next.delta_against(&whole);
        assert_eq!((change.log.len(), change.objects.len()), (1, 1));
        assert_eq!(change.apply_delta_to(&whole), next);
    }

    #[test]
    fn names_of_manifests_have_their_numbers() {
        assert_eq!(manifest_number(&manifest_name(42)), Some(42));
        assert_eq!(manifest_number("manifests/42"), None);
        assert_eq!(manifest_number("log/00000000000000000042"), None);
    }
}
