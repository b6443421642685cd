//! What a backup says of itself. In the product it is JSON (`docs/reference/formats/backup.md`); here it is the same facts.

use std::collections::{BTreeMap, BTreeSet};

use aurora_control::backup::{BaseFacts, Era, RangeFacts};
use aurora_page::{Lsn, crc32c};
use aurora_redo::{BlobId, History};
use aurora_store::CommitPoint;

/// Before the numbers of manifests.
pub const MANIFESTS: &str = "manifests/";
/// Manifests that are kept behind the newest one, for whoever has begun to read.
pub const MANIFESTS_KEPT: u64 = 8;

/// The name of a manifest.
pub fn manifest_name(number: u64) -> String {
    format!("{MANIFESTS}{number:020}")
}

/// The number of a manifest of this name.
pub fn manifest_number(name: &str) -> Option<u64> {
    name.strip_prefix(MANIFESTS)?.parse().ok()
}

/// The name of a blob's object.
pub fn blob_name(blob: BlobId) -> String {
    format!("blob/{:032x}", blob.0)
}

/// The blob of an object of this name.
pub fn blob_of(name: &str) -> Option<BlobId> {
    let digits = name.strip_prefix("blob/")?;
    u128::from_str_radix(digits, 16).ok().map(BlobId)
}

/// What an object must be.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ObjectEntry {
    /// Its length.
    pub bytes: u64,
    /// CRC-32C of it.
    pub crc: u32,
}

impl ObjectEntry {
    /// Of these bytes.
    pub fn of(bytes: &[u8]) -> ObjectEntry {
        ObjectEntry {
            bytes: bytes.len() as u64,
            crc: crc32c(bytes),
        }
    }
}

/// A base.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BaseEntry {
    /// What decisions need to know.
    pub facts: BaseFacts,
    /// The newest commit at or below its floor.
    pub floor_commit: Option<CommitPoint>,
    /// Its layers, by number.
    pub objects: BTreeMap<u64, String>,
    /// The blobs that they refer to.
    pub blobs: Vec<String>,
}

/// A log range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogEntry {
    /// What decisions need to know.
    pub facts: RangeFacts,
    /// Where it lies.
    pub object: String,
    /// The blobs that its records refer to.
    pub blobs: Vec<String>,
}

/// A moment that is kept by name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SnapshotEntry {
    /// Its name.
    pub name: String,
    /// What had happened.
    pub history: History,
    /// The commit that it ends with.
    pub lsn: Lsn,
}

/// A manifest.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct BackupManifest {
    /// Its number.
    pub number: u64,
    /// Tells it from another one of the same number.
    pub nonce: u64,
    /// Of whom it is.
    pub epoch: u64,
    /// Segments of the volume.
    pub segments: u32,
    /// Which History was active when.
    pub eras: Vec<Era>,
    /// Moments that are kept by name.
    pub snapshots: Vec<SnapshotEntry>,
    /// The first and the last LSN of the window.
    pub window: Option<(Lsn, Lsn)>,
    /// The bases.
    pub bases: Vec<BaseEntry>,
    /// The ranges, ascending.
    pub log: Vec<LogEntry>,
    /// Every object that counts.
    pub objects: BTreeMap<String, ObjectEntry>,
}

impl BackupManifest {
    /// Facts of the bases.
    pub fn base_facts(&self) -> Vec<BaseFacts> {
        self.bases.iter().map(|base| base.facts.clone()).collect()
    }

    /// Facts of the ranges.
    pub fn range_facts(&self) -> Vec<RangeFacts> {
        self.log.iter().map(|log| log.facts).collect()
    }

    /// Names of all objects that bases and ranges need.
    pub fn needed(&self) -> BTreeSet<String> {
        let bases = self.bases.iter();
        let bases = bases.flat_map(|base| base.objects.values().chain(&base.blobs));
        let log = self.log.iter();
        let log = log.flat_map(|log| std::iter::once(&log.object).chain(&log.blobs));
        bases.chain(log).cloned().collect()
    }
}
