//! The interface between the [uploader](super::uploader) and the object store, the cluster and the clocks.
//!
//! The production driver blocks, so its futures are ready at the first poll. The simulator's futures wait for virtual
//! time. A failed write may have taken effect, or may still take effect later.

#![expect(
    async_fn_in_trait,
    reason = "each future stays on the thread that made it"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use aurora_page::Lsn;
use aurora_proto::{Manifest, Snapshot};
use aurora_redo::{BlobId, CommitPoint, History, Record, RedoError};

use super::NodeIncarnation;
use super::manifest::{BackupManifest, MANIFESTS, ObjectEntry, TableChecksum, manifest_number};
use super::uploader::BaseFile;

/// The kinds of failure that the uploader distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// There is no such object.
    Missing,
    /// An object differs from what was uploaded.
    Corrupt,
    /// A create-only write failed because the object already exists.
    Exists,
    /// The store does not allow the request.
    Denied,
    /// The cluster is closing.
    Stopped,
    /// A node's file is corrupt.
    CorruptSource,
    /// Any other failure.
    Other,
}

/// The error type of a driver.
pub trait Failure: Display + From<RedoError> {
    /// The kind of this failure.
    fn fault(&self) -> Fault;
    /// Builds the fatal error for a backup that belongs to another owner.
    fn refused(detail: String) -> Self;
}

/// Verified reads of the objects of a backup.
pub trait ObjectReader {
    /// Why a read failed.
    type Error: Failure;
    /// The names that begin with `prefix` and a slash.
    async fn list(&self, prefix: &'static str) -> Result<Vec<String>, Self::Error>;
    /// The content of an object, checked against its entry in a manifest.
    async fn read(&self, name: &str, entry: Option<&ObjectEntry>) -> Result<Vec<u8>, Self::Error>;
    /// Reads a manifest in its stored form, which is either full or a delta.
    async fn read_manifest(&self, number: u64) -> Result<BackupManifest, Self::Error>;
}

/// The newest manifest with any delta applied, and the full manifest on which it is based.
pub async fn newest<R: ObjectReader>(
    objects: R,
) -> Result<Option<(BackupManifest, BackupManifest)>, R::Error> {
    let names = objects.list(MANIFESTS).await?;
    let Some(number) = names.iter().filter_map(|name| manifest_number(name)).max() else {
        return Ok(None);
    };
    let found = objects.read_manifest(number).await?;
    let Some(on) = found.on else {
        return Ok(Some((found.clone(), found)));
    };
    let whole = objects.read_manifest(on).await?;
    Ok(Some((found.apply_delta_to(&whole), whole)))
}

/// The cluster's state at one point in time.
#[derive(Clone, Debug)]
pub struct ClusterState {
    /// The cluster's manifest.
    pub manifest: Manifest,
    /// The VDL on that manifest's timeline.
    pub vdl: Lsn,
    /// The number of snapshots whose table row counts and digests have been computed.
    pub proofs: usize,
}

/// The records of one LSN range, encoded as a delta layer file.
#[derive(Clone, Debug, Default)]
pub struct LogRange {
    /// The file's content.
    pub bytes: Vec<u8>,
    /// How many records it has.
    pub records: u64,
    /// Its commits, ascending.
    pub commits: Vec<CommitPoint>,
    /// The blobs that its records refer to.
    pub blobs: BTreeSet<BlobId>,
}

/// The files of one node, captured for a base backup after a flush.
pub struct CapturedNode<Node, File> {
    /// The node.
    pub node: Node,
    /// Each layer with its file name, and a checksum that distinguishes it from an earlier layer of that name.
    pub layers: Vec<(String, u32, File)>,
    /// The node's blobs. Some may be garbage collected before they are read.
    pub blobs: Vec<BlobId>,
    /// The node's GC horizon. Older page versions may be missing.
    pub floor: Lsn,
    /// The newest commit at or below the GC horizon.
    pub floor_commit: Option<CommitPoint>,
}

/// The files from which a base backup is made.
pub struct BaseCapture<Node, File> {
    /// The cluster's manifest when the files were captured.
    pub manifest: Manifest,
    /// The files hold every commit up to this LSN.
    pub vdl: Lsn,
    /// The time of the commit at `vdl`.
    pub time_us: i64,
    /// Nodes that together hold every protection group. Never empty.
    pub nodes: Vec<CapturedNode<Node, File>>,
}

/// How an object is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PutMode {
    /// Fails with [`Fault::Exists`] if the name is taken.
    CreateOnly,
    /// Overwrites any existing object.
    Replace,
    /// Like `Replace`, for an object that may need a multipart upload.
    Large,
}

/// Something that the driver must act on, or tell the user. A `String` gives the cause.
#[derive(Debug)]
pub enum Event<'a> {
    /// More log is waiting, so the next round should start at once.
    Behind,
    /// Neither the store nor the cluster still has the log in `(from, to]`. The driver must request a base backup.
    Gap(Lsn, Lsn),
    /// A base backup ended without being listed in a manifest. If the flag is true, the driver must request another.
    BaseLost(bool),
    /// A base backup read a corrupt file on a node. The node must be repaired, and the next round should start at once.
    CorruptSource(String),
    /// The store has lost or changed this object, and it cannot be uploaded again.
    Damaged(&'a str, String),
    /// The store has lost or changed this object, and it is uploaded again.
    Repaired(&'a str, String),
    /// Deleting an obsolete object failed. Only the first of consecutive failures is reported.
    CannotDelete(String),
}

/// The backup's status, published after a manifest is read and after each round's uploads.
pub struct Status<'a> {
    /// The newest manifest, with any delta applied.
    pub known: &'a BackupManifest,
    /// The state that the round has backed up. `None` if the manifest was only read.
    pub cluster: Option<&'a ClusterState>,
    /// Whether the backup's newest point can be restored. False while log is missing after the last base backup.
    pub is_whole: bool,
    /// When the round began or the manifest was read, by [`Driver::elapsed_us`].
    pub begun_us: u64,
    /// Whether all log written before `begun_us` has been uploaded.
    pub is_caught_up: bool,
    /// GC must keep the records above this LSN.
    pub pinned: Option<Lsn>,
    /// Whether a base backup has started that no manifest lists yet.
    pub base_in_progress: bool,
}

/// The entries of uploaded objects, by name.
pub type Uploaded = BTreeMap<String, ObjectEntry>;

/// The I/O, clocks and randomness of an uploader. Methods with a default serve features that a driver may lack.
pub trait Driver: Sized {
    /// Why a step failed.
    type Error: Failure;
    /// A storage node.
    type Node: Clone;
    /// A layer or blob of a node, which stays readable while it is held.
    type File;
    /// An object that is ready to be written.
    type Object;

    /// The wall clock, in microseconds since 1970.
    fn now_us(&self) -> i64;
    /// The clock for retention, which does not follow a sudden forward jump of the wall clock.
    fn retention_now_us(&self) -> i64;
    /// A monotonic clock.
    fn elapsed_us(&self) -> u64;
    /// A random id that is unique among owners.
    fn random_id(&self) -> Result<u64, Self::Error>;
    /// Acts on an event.
    fn report(&self, event: Event<'_>);
    /// Publishes the status to callers that wait for the backup.
    fn publish_status(&self, status: &Status<'_>);

    /// Fails if this owner may no longer write.
    async fn check_writable(&self) -> Result<(), Self::Error>;
    /// Reads the cluster's current manifest and VDL.
    async fn cluster(&self) -> Result<ClusterState, Self::Error>;
    /// The highest LSN that has been assigned, durable or not.
    async fn assigned_lsn(&self) -> Result<Lsn, Self::Error>;
    /// The recorded GC horizon. Records at or below it may be gone.
    async fn gc_horizon(&self) -> Result<Lsn, Self::Error>;
    /// The newest commit of a timeline at or below an LSN.
    async fn commit_at(
        &self,
        lsn: Lsn,
        history: &History,
    ) -> Result<Option<CommitPoint>, Self::Error>;
    /// The time of a snapshot's last commit.
    async fn snapshot_time_us(&self, snapshot: &Snapshot) -> Result<i64, Self::Error>;
    /// The row counts and digests of a snapshot, if they were taken.
    fn snapshot_tables(&self, _snapshot: &Snapshot) -> Option<Vec<TableChecksum>> {
        None
    }
    /// Fails if the backup has diverged from this cluster, for example because the cluster's files were replaced by an
    /// older copy.
    fn check_lineage(&self, _: &Manifest, _: &BackupManifest) -> Result<(), Self::Error> {
        Ok(())
    }
    /// Records in the cluster's manifest that this owner is about to write to the backup.
    fn register(&self, _: &BackupManifest) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Nodes that together hold every record up to the VDL, and if possible the abandoned timelines above `from`.
    async fn covering_nodes(
        &self,
        cluster: &ClusterState,
        from: Lsn,
    ) -> Result<Vec<Self::Node>, Self::Error>;
    /// The id and incarnation of a node.
    fn node_incarnation(node: &Self::Node) -> NodeIncarnation;
    /// Reads about `max_bytes` of a node's records in the LSN range `(from, to]`. Returns them with the LSN up to which
    /// they are complete.
    async fn records(
        &self,
        node: &Self::Node,
        range: (Lsn, Lsn),
        histories: &[History],
        max_bytes: u64,
    ) -> Result<(Vec<Record>, Lsn), Self::Error>;
    /// False if a node is known to lack a blob.
    fn may_have_blob(_node: &Self::Node, _blob: BlobId) -> bool {
        true
    }
    /// Opens a node's blob and verifies its checksums.
    async fn blob(&self, node: &Self::Node, blob: BlobId) -> Result<Self::File, Self::Error>;
    /// The length of a file.
    fn file_bytes(file: &Self::File) -> u64;
    /// Encodes records as the file of a log range.
    fn encode_range(records: Vec<Record>) -> Result<LogRange, Self::Error>;
    /// Merges the files of several log ranges into one range.
    fn merge_ranges(files: &[Vec<u8>]) -> Result<LogRange, Self::Error>;

    /// Whether a base backup has been requested.
    fn is_base_wanted(&self) -> bool;
    /// Marks the start of a base backup, so that later requests apply to the next one. Returns whether it was
    /// requested.
    fn begin_base(&self) -> bool;
    /// Flushes a set of nodes that together hold every protection group, and captures their files for a base backup.
    async fn capture_base(&self) -> Result<BaseCapture<Self::Node, Self::File>, Self::Error>;
    /// Runs [`upload_base`](super::uploader::upload_base) in the background, until it ends or the driver is dropped.
    fn start_base(
        &mut self,
        files: Vec<BaseFile<Self::Node, Self::File>>,
    ) -> Result<(), Self::Error>;
    /// Takes the result of [`Driver::start_base`], once the upload has ended.
    fn finished_base(&mut self) -> Option<Result<Uploaded, Self::Error>>;

    /// Returns a reader for the backup's objects.
    fn objects(&self) -> impl ObjectReader<Error = Self::Error>;
    /// Whether the store has an object.
    async fn exists(&self, name: &str) -> Result<bool, Self::Error>;
    /// Reads an object's manifest entry from its trailer. `None` unless the object is complete and has `raw_bytes` of
    /// content.
    async fn stored_entry(
        &self,
        name: &str,
        raw_bytes: u64,
    ) -> Result<Option<ObjectEntry>, Self::Error>;
    /// Encodes a log range's file as an object for upload. Returns the object and its manifest entry.
    fn pack_range(
        &self,
        name: &str,
        raw: &[u8],
    ) -> Result<(Self::Object, ObjectEntry), Self::Error>;
    /// Encodes a blob as an object for upload. Returns the object and its manifest entry.
    fn pack_blob(
        &self,
        name: &str,
        node: &Self::Node,
        file: &Self::File,
    ) -> Result<(Self::Object, ObjectEntry), Self::Error>;
    /// Encodes a backup manifest as an object for upload.
    fn pack_manifest(
        &self,
        name: &str,
        manifest: BackupManifest,
    ) -> Result<Self::Object, Self::Error>;
    /// Writes an object atomically.
    async fn put(&self, name: &str, object: Self::Object, mode: PutMode)
    -> Result<(), Self::Error>;
    /// Encodes and uploads a layer file in parts. Fails before the last part if this owner may no longer write.
    async fn put_layer(
        &self,
        name: &str,
        node: &Self::Node,
        file: &Self::File,
    ) -> Result<ObjectEntry, Self::Error>;
    /// Deletes an object, if it exists.
    async fn delete(&self, name: &str) -> Result<(), Self::Error>;
    /// Fails if the whole backup has disappeared. This is for stores that would still accept writes in that case.
    fn check_present(&self) -> Result<(), Self::Error> {
        Ok(())
    }
    /// Fails if objects that the store accepted are missing from the backup. This is for stores that still accept
    /// writes after the backup has disappeared.
    fn check_arrived<'a>(
        &self,
        _uploaded: impl Iterator<Item = (&'a String, &'a ObjectEntry)>,
    ) -> Result<(), Self::Error> {
        Ok(())
    }
    /// Removes the temporary files of killed uploads, in a store that keeps them.
    fn clear_unfinished(&self) -> Result<(), Self::Error> {
        Ok(())
    }
}
