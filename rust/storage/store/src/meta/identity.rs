//! The identity file, which names the node and the cluster that own a directory.
//!
//! ```text
//!   magic "AUid" | crc u32 of what follows | format u16 | node u16 | zero u32 | incarnation u64 | cluster u128
//! ```
//! A node that is rebuilt in an empty directory gets a new incarnation, so that it is not assumed to have its
//! predecessor's data. The file stays open while the node runs. If it is unlinked, the directory counts as deleted and
//! the node as lost.

use std::path::Path;
use std::sync::Arc;

use aurora_page::{array_at, crc32c, u16_at, u32_at, u64_at};
use aurora_proto::{ClusterId, NodeId};

use crate::disk::{Disk, DiskFile, OpenMode};
use crate::error::StoreError;
use crate::meta::file;
use crate::meta::rewrite::Rewrite;

/// Name of the file in a node's directory.
pub const IDENTITY_FILE: &str = "identity";
const TEMP: &str = "identity.new";
const MAGIC: &[u8; 4] = b"AUid";
const FORMAT: u16 = 1;
const BYTES: usize = 40;

/// The node that a directory belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeIdentity {
    /// The cluster.
    pub cluster: ClusterId,
    /// The node's id in the cluster.
    pub node: NodeId,
    /// Changes each time the node is rebuilt.
    pub incarnation: u64,
}

impl NodeIdentity {
    fn encode(&self) -> [u8; BYTES] {
        let mut out = [0; BYTES];
        out[0..4].copy_from_slice(MAGIC);
        out[8..10].copy_from_slice(&FORMAT.to_le_bytes());
        out[10..12].copy_from_slice(&self.node.0.to_le_bytes());
        out[16..24].copy_from_slice(&self.incarnation.to_le_bytes());
        out[24..40].copy_from_slice(&self.cluster.0.to_le_bytes());
        let crc = crc32c(&out[8..]);
        out[4..8].copy_from_slice(&crc.to_le_bytes());
        out
    }

    /// Atomically writes the identity file of a new directory.
    pub(crate) fn write(&self, disk: &dyn Disk, dir: &Path) -> Result<(), StoreError> {
        let (temp, path) = (dir.join(TEMP), dir.join(IDENTITY_FILE));
        file::replace(disk, dir, (&temp, &path), &self.encode())
    }

    /// Verifies the identity file, and rewrites it if it is corrupt. The write is in place, because a rename would
    /// unlink the open file and make the node look lost. The 40 bytes fit in one sector, so the write is atomic.
    pub(crate) fn repair_if_corrupt(
        &self,
        disk: &dyn Disk,
        dir: &Path,
        rewrite: &Rewrite,
    ) -> Result<(), StoreError> {
        let found = NodeIdentity::read(disk, dir);
        let path = dir.join(IDENTITY_FILE);
        let write = || {
            let file = disk.open(&path, OpenMode::ReadWrite)?;
            file.set_len(BYTES as u64)?;
            file.write_durable_at(&self.encode(), 0)
        };
        rewrite.repair_if_corrupt(&found, || write().map_err(StoreError::io(&path)))
    }

    /// Reads the identity of a directory.
    pub fn read(disk: &dyn Disk, dir: &Path) -> Result<NodeIdentity, StoreError> {
        NodeIdentity::read_open(disk, dir).map(|(identity, _)| identity)
    }

    pub(crate) fn read_open(
        disk: &dyn Disk,
        dir: &Path,
    ) -> Result<(NodeIdentity, Arc<dyn DiskFile>), StoreError> {
        let path = dir.join(IDENTITY_FILE);
        if !disk.exists(&path) {
            let (expected, got) = (
                "a node's directory".into(),
                "one without an identity file".into(),
            );
            return Err(StoreError::Identity {
                path,
                expected,
                got,
            });
        }
        let file = disk
            .open(&path, OpenMode::Read)
            .map_err(StoreError::io(&path))?;
        let len = file.len().map_err(StoreError::io(&path))?;
        if len != BYTES as u64 {
            let fault = format!("the file has the wrong size: expected {BYTES} bytes, got {len}");
            return Err(StoreError::corrupt(&path, 0, fault));
        }
        let mut bytes = [0; BYTES];
        file.read_exact_at(&mut bytes, 0)
            .map_err(StoreError::io(&path))?;
        if bytes[0..4] != *MAGIC || crc32c(&bytes[8..]) != u32_at(&bytes, 4) {
            return Err(StoreError::corrupt(
                &path,
                0,
                "the node's identity file fails its checksum",
            ));
        }
        StoreError::check_format(&path, FORMAT..=FORMAT, u16_at(&bytes, 8))?;
        let identity = NodeIdentity {
            cluster: ClusterId(u128::from_le_bytes(array_at(&bytes, 24))),
            node: NodeId(u16_at(&bytes, 10)),
            incarnation: u64_at(&bytes, 16),
        };
        Ok((identity, file))
    }
}
