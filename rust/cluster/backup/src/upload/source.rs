//! The uploader's view of the cluster that it backs up.

use std::path::Path;
use std::sync::Arc;

use aurora_control::backup::NodeIncarnation;
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeInfo, Snapshot};
use aurora_redo::{BlobId, History, Record};
use aurora_store::{CommitPoint, ImmutableFile, Sealed, StoreError};

use super::state::BackupState;
use crate::error::Result;
use crate::upload::home::Home;

/// A cluster that is being backed up.
pub trait BackupSource: Send + Sync {
    /// The state that the cluster shares with its uploader.
    fn state(&self) -> &BackupState;
    /// The directory of an embedded cluster.
    fn home(&self) -> Option<&Home>;
    /// Whether the cluster has been closed.
    fn is_closed(&self) -> bool;
    /// Fails if this process may no longer write: the volume is fenced, failed or closed.
    fn check_writable(&self) -> Result<()>;
    /// The manifest and the VDL, read under one lock so that no backtrack comes between them.
    fn manifest_and_vdl(&self) -> (Manifest, Lsn);
    /// Durably replaces the manifest.
    fn edit_manifest(&self, edit: &dyn Fn(&Manifest) -> Manifest) -> Result<()>;
    /// The current timeline.
    fn history(&self) -> Arc<History>;
    /// The highest LSN that has been assigned, durable or not.
    fn assigned_lsn(&self) -> Lsn;
    /// The recorded GC horizon. Records at or below it may be gone.
    fn gc_horizon(&self) -> Lsn;
    /// The newest commit of a timeline at or below an LSN.
    fn commit_at(&self, lsn: Lsn, history: &History) -> Result<Option<CommitPoint>>;
    /// The time of a snapshot's last commit.
    fn snapshot_time_us(&self, snapshot: &Snapshot) -> Result<i64>;
    /// Nodes that together hold every record up to `vdl`. Prefers nodes that also hold the
    /// abandoned timelines above `from`. Fails if too many nodes are missing.
    fn covering_nodes(
        &self,
        manifest: &Manifest,
        vdl: Lsn,
        from: Lsn,
    ) -> Result<Vec<Arc<dyn SourceNode>>>;
    /// Flushes a set of nodes that together hold the whole volume, and pins their layer files for a base backup.
    /// Maintenance is paused meanwhile.
    fn seal(&self) -> Result<PinnedBase>;
    /// Starts the repair of corruption that was reported to a node's store.
    fn wake_repair(&self);
    /// Records an event.
    fn event(&self, kind: &'static str, subject: &str, detail: Option<String>);
    /// The wall clock, in microseconds since 1970.
    fn now_us(&self) -> i64;
    /// The clock for retention, which does not follow a sudden forward jump of the wall clock.
    fn retention_now_us(&self) -> i64;
}

/// A storage node that the uploader reads.
pub trait SourceNode: Send + Sync {
    /// The node's entry in the manifest.
    fn info(&self) -> &NodeInfo;
    /// The node's directory or address, for error messages.
    fn dir(&self) -> &Path;
    /// Reads the records of the given timelines in `(range.0, range.1]`. Also returns the LSN up to which the result is
    /// complete, which is below the range's end if the records exceed about `max_bytes`.
    fn records_in(
        &self,
        range: (Lsn, Lsn),
        histories: &[History],
        max_bytes: u64,
    ) -> Result<(Vec<Record>, Lsn)>;
    /// Pins and returns the node's current layer files. They hold everything that the node has acknowledged and
    /// flushed.
    fn sealed(&self) -> Result<Sealed>;
    /// False if the node is known to lack a blob.
    fn may_have_blob(&self, blob: BlobId) -> bool;
    /// Tells the node of corruption that was found in one of its files.
    fn report(&self, error: &StoreError);
    /// A verified copy of a blob, from another node if this node's copy is corrupt.
    fn verified_blob(&self, blob: BlobId) -> Result<ImmutableFile>;
}

/// The input of a base backup.
pub struct PinnedBase {
    /// The cluster's manifest at the time when the files were pinned.
    pub manifest: Manifest,
    /// The files hold every commit up to this LSN.
    pub vdl: Lsn,
    /// The time of the commit at `vdl`.
    pub time_us: i64,
    /// Each node's pinned files, and the node.
    pub files: Vec<(Sealed, Arc<dyn SourceNode>)>,
}

/// Returns each node's id and incarnation, which together identify it in the manifest.
pub fn known_as(nodes: &[Arc<dyn SourceNode>]) -> Vec<NodeIncarnation> {
    let infos = nodes.iter().map(|node| node.info());
    infos.map(|info| (info.id, info.incarnation)).collect()
}
