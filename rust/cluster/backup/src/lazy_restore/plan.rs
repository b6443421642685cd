//! The plan: the on-disk record of a lazy restore. It is written before the new cluster's first manifest, and kept
//! until the restore is complete.
//!
//! ```text
//! <cluster>/restoring    CRC-32C of the JSON, 8 hex digits | newline | JSON
//! ```
//! The file is replaced atomically, after the ranges that it lists have been synced. So every listed range is on disk.
//! Ranges downloaded after the last save are fetched again after a crash.

use std::io;
use std::path::{Path, PathBuf};

use aurora_page::crc32c;
use aurora_store::{Disk, atomic_file};
use serde::{Deserialize, Serialize};

use super::spans::Spans;
use crate::error::{Error, Result};
use crate::format::manifest::ObjectEntry;

/// Name of the file.
const FILE: &str = "restoring";
/// The temporary name of a plan that is being written.
const TEMP: &str = "restoring.new";
const FORMAT: u32 = 1;

/// The objects to restore, and the ranges of each that are on disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Plan {
    pub(super) format: u32,
    /// The backup's location. A directory is an absolute path.
    pub(super) url: String,
    /// The name prefix of the source cluster's backup within that location.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) prefix: String,
    /// Whether the backup is encrypted.
    pub(super) encrypted: bool,
    /// The cluster that is restored, 32 hex digits.
    pub(super) cluster: String,
    /// The id and incarnation of each original node. A rebuilt node has a new incarnation and its own files.
    pub(super) nodes: Vec<(u16, u64)>,
    pub(super) objects: Vec<PlanObject>,
}

/// One backup object, and the node file to which it is restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PlanObject {
    pub(super) name: String,
    #[serde(flatten)]
    pub(super) entry: ObjectEntry,
    /// The path relative to a node's directory.
    pub(super) file: PathBuf,
    /// The byte ranges of the file that are durable on every node.
    #[serde(rename = "here")]
    pub(super) restored_ranges: Vec<(u64, u64)>,
}

impl PlanObject {
    pub(super) fn spans(&self) -> Spans {
        Spans::of(self.restored_ranges.iter().copied())
    }
}

impl Plan {
    /// An empty plan.
    pub(super) fn new(url: String, encrypted: bool, cluster: String) -> Plan {
        Plan {
            format: FORMAT,
            url,
            prefix: String::new(),
            encrypted,
            cluster,
            nodes: Vec::new(),
            objects: Vec::new(),
        }
    }

    /// Reads the plan in a cluster's directory. `None` if no restore is in progress.
    pub(super) fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Plan>> {
        let path = dir.join(FILE);
        if !disk.exists(&path) {
            return Ok(None);
        }
        let bytes =
            atomic_file::read(disk, &path, u64::MAX).map_err(|source| Error::io(&path, source))?;
        let damaged = |expected: &str, got: String| Error::Corrupt {
            detail: format!("{}: expected {expected}, got {got}", path.display()),
        };
        let (crc, json) = bytes
            .split_at_checked(9)
            .ok_or_else(|| damaged("a checksum", format!("{} bytes", bytes.len())))?;
        let (stored, got) = (
            String::from_utf8_lossy(crc),
            format!("{:08x}\n", crc32c(json)),
        );
        if stored != got {
            return Err(damaged(
                &format!("crc {}", stored.trim_end()),
                format!("crc {}", got.trim_end()),
            ));
        }
        let value: serde_json::Value =
            serde_json::from_slice(json).map_err(|error| damaged("JSON", error.to_string()))?;
        match value.get("format").and_then(serde_json::Value::as_u64) {
            Some(got) if got != u64::from(FORMAT) => Err(Error::NewerFormat {
                path,
                expected: FORMAT,
                got: u32::try_from(got).unwrap_or(u32::MAX),
            }),
            _ => serde_json::from_value(value)
                .map(Some)
                .map_err(|error| damaged("a plan", error.to_string())),
        }
    }

    /// Replaces the plan of a directory.
    pub(super) fn write(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let json = serde_json::to_vec(self).map_err(io::Error::other)?;
        let mut bytes = format!("{:08x}\n", crc32c(&json)).into_bytes();
        bytes.extend_from_slice(&json);
        atomic_file::replace(disk, dir, (TEMP, FILE), &bytes).map(drop)
    }

    /// Durably removes the plan and its temporary file.
    pub(super) fn remove(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        let mut paths = [FILE, TEMP].map(|name| dir.join(name)).into_iter();
        if !paths.clone().any(|path| disk.exists(&path)) {
            return Ok(());
        }
        paths.try_for_each(|path| match disk.exists(&path) {
            true => disk.remove_file(&path),
            false => Ok(()),
        })?;
        disk.sync_dir(dir)
    }
}

#[cfg(test)]
mod tests {
    use aurora_store::{MemDisk, OpenMode};

    use super::*;

    #[test]
    fn a_plan_round_trips_and_every_flipped_byte_is_detected() {
        let (disk, dir) = (MemDisk::new(), Path::new("/c"));
        disk.create_dir_all(dir).unwrap();
        assert_eq!(Plan::read(&disk, dir).unwrap(), None);
        let mut plan = Plan::new("/backup".into(), true, "0f".repeat(16));
        plan.nodes = vec![(0, 1), (5, u64::MAX)];
        plan.objects.push(PlanObject {
            name: "base/n1-1/layer-0000000000000001-01020304".into(),
            entry: ObjectEntry {
                bytes: 1,
                raw: u64::MAX,
                sha256: "aa".into(),
            },
            file: "layers/layer-0000000000000001".into(),
            restored_ranges: vec![(0, 512), (1024, u64::MAX)],
        });
        plan.write(&disk, dir).unwrap();
        assert_eq!(Plan::read(&disk, dir).unwrap().as_ref(), Some(&plan));
        let path = dir.join(FILE);
        let verified = atomic_file::read(&disk, &path, u64::MAX).unwrap();
        let file = disk.open(&path, OpenMode::ReadWrite).unwrap();
        for at in 0..verified.len() {
            file.write_all_at(&[verified[at] ^ 1], at as u64).unwrap();
            let error = Plan::read(&disk, dir).unwrap_err().to_string();
            assert!(error.contains("restoring: expected"), "{at}: {error}");
            file.write_all_at(&verified[at..=at], at as u64).unwrap();
        }
        Plan::remove(&disk, dir).unwrap();
        Plan::remove(&disk, dir).unwrap();
        assert_eq!(Plan::read(&disk, dir).unwrap(), None);
    }
}
