//! What the [uploader](super::uploader) needs from the object store, the cluster and the clocks.
//!
//! The product's methods block, so its futures are ready at the first poll. The simulator's wait for virtual time.
//! A write that fails may have happened, or may still happen.

#![expect(
    async_fn_in_trait,
    reason = "each future stays on the thread that made it"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use aurora_page::Lsn;
use aurora_proto::{Manifest, Snapshot};
use aurora_redo::{BlobId, CommitPoint, History, Record, RedoError};

use super::KnownAs;
use super::manifest::{BackupManifest, MANIFESTS, ObjectEntry, TableProof, manifest_number};
use super::uploader::BaseFile;

/// The kinds of failure that the uploader tells apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// There is no such object.
    Missing,
    /// An object differs from what was uploaded.
    Corrupt,
    /// A create-only write found an object.
    Exists,
    /// The store does not allow the request.
    Denied,
    /// The cluster is closing.
    Stopped,
    /// A node's file is corrupt.
    CorruptSource,
    /// Anything else.
    Other,
}

/// The error type of a driver.
pub trait Failure: Display + From<RedoError> {
    /// Its kind.
    fn fault(&self) -> Fault;
    /// The error that ends an uploader, because the backup is somebody else's.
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
    /// A manifest as it is stored: whole, or as a change of another.
    async fn read_manifest(&self, number: u64) -> Result<BackupManifest, Self::Error>;
}

/// The newest manifest in full, and the whole one that it is a change of.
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
    Ok(Some((found.upon(&whole), whole)))
}

/// The cluster at one moment.
#[derive(Clone, Debug)]
pub struct ClusterState {
    /// Its manifest.
    pub manifest: Manifest,
    /// Its VDL, of the manifest's timeline.
    pub vdl: Lsn,
    /// How many snapshots had their tables counted by then.
    pub proofs: usize,
}

/// Records of one stretch of LSNs as the bytes of a delta layer.
#[derive(Clone, Debug, Default)]
pub struct LogRange {
    /// The file.
    pub bytes: Vec<u8>,
    /// How many records it has.
    pub records: u64,
    /// Its commits, ascending.
    pub commits: Vec<CommitPoint>,
    /// The blobs that its records refer to.
    pub blobs: BTreeSet<BlobId>,
}

/// The sealed files of one node.
pub struct SealedNode<Node, File> {
    /// The node.
    pub node: Node,
    /// Each layer with its file name, and a checksum that tells it from an earlier layer of that name.
    pub layers: Vec<(String, u32, File)>,
    /// Its blobs. Some may be collected before they are read.
    pub blobs: Vec<BlobId>,
    /// Versions below it may be missing.
    pub floor: Lsn,
    /// The newest commit at or below the floor.
    pub floor_commit: Option<CommitPoint>,
}

/// The input of a base.
pub struct Seal<Node, File> {
    /// The manifest when the files were sealed.
    pub manifest: Manifest,
    /// The files hold every commit up to this LSN.
    pub vdl: Lsn,
    /// The time of the commit at `vdl`.
    pub time_us: i64,
    /// A covering set of nodes. Never empty.
    pub nodes: Vec<SealedNode<Node, File>>,
}

/// How an object is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PutMode {
    /// Fails with [`Fault::Exists`] if the name is taken.
    CreateOnly,
    /// Replaces what is there.
    Replace,
    /// The same for an object that may need several requests.
    Large,
}

/// Something that the driver must act on, or tell the user. A `String` gives the cause.
#[derive(Debug)]
pub enum Event<'a> {
    /// More log is waiting, so the next round should start at once.
    Behind,
    /// Neither the store nor the cluster has the log in `(from, to]` any more. The driver must want a base.
    Gap(Lsn, Lsn),
    /// A base has ended without a manifest that names it. If true, the driver must want another.
    BaseLost(bool),
    /// A base found corruption at a node. The node must be repaired, and the next round should start at once.
    CorruptSource(String),
    /// The store has lost or changed this object, and it cannot be uploaded again.
    Damaged(&'a str, String),
    /// The store has lost or changed this object, and it is uploaded again.
    Repaired(&'a str, String),
    /// The first of a series of failed deletes.
    CannotDelete(String),
}

/// What the backup holds, after a manifest was read or a round has written all that it had.
pub struct Status<'a> {
    /// The newest manifest, in full.
    pub known: &'a BackupManifest,
    /// The state that the round has backed up. `None` if the manifest was only read.
    pub cluster: Option<&'a ClusterState>,
    /// False while there is a hole between the last base and the log.
    pub is_whole: bool,
    /// When the round began or the manifest was read, by [`Driver::elapsed_us`].
    pub begun_us: u64,
    /// Whether no log from before then is waiting.
    pub is_caught_up: bool,
    /// GC must keep the records above this LSN.
    pub pinned: Option<Lsn>,
    /// A base has begun that no manifest names yet.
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
    /// A clock that never goes back.
    fn elapsed_us(&self) -> u64;
    /// A number that no other owner draws.
    fn random_id(&self) -> Result<u64, Self::Error>;
    /// Acts on an event.
    fn report(&self, event: Event<'_>);
    /// Publishes the status to whoever waits for the backup.
    fn show(&self, status: &Status<'_>);

    /// Fails if this owner may no longer write.
    async fn check_writable(&self) -> Result<(), Self::Error>;
    /// The cluster as it is now.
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
    fn snapshot_tables(&self, _snapshot: &Snapshot) -> Option<Vec<TableProof>> {
        None
    }
    /// Refuses a backup that holds anything which is not of this cluster's past.
    fn check_lineage(&self, _: &Manifest, _: &BackupManifest) -> Result<(), Self::Error> {
        Ok(())
    }
    /// Records this owner in the cluster as the next writer of a backup.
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
    fn known_as(node: &Self::Node) -> KnownAs;
    /// About `max_bytes` of a node's records in `(from, to]`, and the LSN up to which they are complete.
    async fn records(
        &self,
        node: &Self::Node,
        stretch: (Lsn, Lsn),
        histories: &[History],
        max_bytes: u64,
    ) -> Result<(Vec<Record>, Lsn), Self::Error>;
    /// False if a node is known to lack a blob.
    fn may_have_blob(_node: &Self::Node, _blob: BlobId) -> bool {
        true
    }
    /// A verified copy of a blob.
    async fn blob(&self, node: &Self::Node, blob: BlobId) -> Result<Self::File, Self::Error>;
    /// The length of a file.
    fn file_bytes(file: &Self::File) -> u64;
    /// Encodes records as a range.
    fn encode_range(records: Vec<Record>) -> Result<LogRange, Self::Error>;
    /// Makes one range of the files of several.
    fn merge_ranges(files: &[Vec<u8>]) -> Result<LogRange, Self::Error>;

    /// Whether somebody has asked for a base.
    fn is_base_wanted(&self) -> bool;
    /// Notes that a base begins, so that later requests ask for the next one. Returns whether this one was wanted.
    fn begin_base(&self) -> bool;
    /// Flushes a covering set of nodes and seals their files.
    async fn seal(&self) -> Result<Seal<Self::Node, Self::File>, Self::Error>;
    /// Runs [`upload_base`](super::uploader::upload_base) in the background, until it ends or the driver is dropped.
    fn start_base(
        &mut self,
        files: Vec<BaseFile<Self::Node, Self::File>>,
    ) -> Result<(), Self::Error>;
    /// Takes the result of that upload, once it has ended.
    fn finished_base(&mut self) -> Option<Result<Uploaded, Self::Error>>;

    /// Reads the backup.
    fn objects(&self) -> impl ObjectReader<Error = Self::Error>;
    /// Whether the store has an object.
    async fn exists(&self, name: &str) -> Result<bool, Self::Error>;
    /// The entry that an object's trailer gives, if the object is complete and has `raw_bytes` of content.
    async fn there(&self, name: &str, raw_bytes: u64) -> Result<Option<ObjectEntry>, Self::Error>;
    /// Packs the file of a range.
    fn pack_range(
        &self,
        name: &str,
        raw: &[u8],
    ) -> Result<(Self::Object, ObjectEntry), Self::Error>;
    /// Packs a blob.
    fn pack_blob(
        &self,
        name: &str,
        node: &Self::Node,
        file: &Self::File,
    ) -> Result<(Self::Object, ObjectEntry), Self::Error>;
    /// Packs a manifest.
    fn pack_manifest(
        &self,
        name: &str,
        manifest: BackupManifest,
    ) -> Result<Self::Object, Self::Error>;
    /// Writes an object atomically.
    async fn put(&self, name: &str, object: Self::Object, mode: PutMode)
    -> Result<(), Self::Error>;
    /// Packs and writes a layer piece by piece. Fails before the last piece if this owner may no longer write.
    async fn put_layer(
        &self,
        name: &str,
        node: &Self::Node,
        file: &Self::File,
    ) -> Result<ObjectEntry, Self::Error>;
    /// Deletes an object, if it is there.
    async fn delete(&self, name: &str) -> Result<(), Self::Error>;
    /// Fails if the whole backup is gone, in a store that would accept writes all the same.
    fn check_present(&self) -> Result<(), Self::Error> {
        Ok(())
    }
    /// Fails if objects that such a store has accepted are not in the backup.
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
