//! The uploader's production I/O driver: a running cluster, an object store and the real clocks.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use aurora_control::backup::NodeIncarnation;
use aurora_control::backup::driver::{
    BaseCapture, CapturedNode, ClusterState, Driver, Event, LogRange, ObjectReader, PutMode,
    Status, Uploaded,
};
use aurora_control::backup::uploader::BaseFile;
use aurora_page::Lsn;
use aurora_proto::{Manifest, Snapshot};
use aurora_redo::{BlobId, History, Record};
use aurora_store::{CommitPoint, ImmutableFile};

use super::base::{BaseJob, FilePieces};
use super::progress::MetadataVersion;
use super::source::{BackupSource, SourceNode};
use super::{disputes, lineage};
use crate::error::Error;
use crate::format::manifest::{BackupManifest, ObjectEntry, TableChecksum, encode};
use crate::format::pack::{CHUNK_BYTES, Packer, pack, random_id};
use crate::object_store::BackupStore;
use crate::objects::{
    Objects, StepError, StepResult, at, check_arrived, check_present, existing_entry,
};
use crate::options::BackupOptions;
use crate::upload::setting::check_last_writer;

pub(super) type Node = Arc<dyn SourceNode>;

/// Performs the uploader's I/O. The backup thread has one driver, and each base upload thread has its own.
pub(super) struct ClusterDriver {
    pub(super) source: Arc<dyn BackupSource>,
    pub(super) options: BackupOptions,
    pub(super) store: Arc<dyn BackupStore>,
    /// Cancels a base upload. `None` on the backup thread.
    pub(super) stop: Option<Arc<AtomicBool>>,
    base: Option<BaseJob>,
    begun: Instant,
    /// Whether the event about missing conditional puts has been recorded.
    has_reported_no_conditional_puts: Cell<bool>,
}

impl ClusterDriver {
    pub(super) fn new(
        source: &Arc<dyn BackupSource>,
        options: &BackupOptions,
        store: &Arc<dyn BackupStore>,
    ) -> ClusterDriver {
        ClusterDriver {
            source: source.clone(),
            options: options.clone(),
            store: store.clone(),
            stop: None,
            base: None,
            begun: Instant::now(),
            has_reported_no_conditional_puts: Cell::new(false),
        }
    }

    pub(super) fn count(&self, bytes: u64) {
        let uploaded = &self.source.state().uploaded;
        uploaded.fetch_add(bytes, Ordering::Relaxed);
    }

    fn report_no_conditional_puts(&self) {
        if self.store.lacks_conditional_puts()
            && !self.has_reported_no_conditional_puts.replace(true)
        {
            let detail = "the store has no conditional puts, so two clusters that write here at the same moment may not notice each other";
            self.source
                .event("backup not fenced", &self.options.url, Some(detail.into()));
        }
    }
}

impl Driver for ClusterDriver {
    type Error = StepError;
    type Node = Node;
    type File = ImmutableFile;
    type Object = Vec<u8>;

    fn now_us(&self) -> i64 {
        self.source.now_us()
    }

    fn retention_now_us(&self) -> i64 {
        self.source.retention_now_us()
    }

    fn elapsed_us(&self) -> u64 {
        micros(self.begun.elapsed())
    }

    fn random_id(&self) -> StepResult<u64> {
        Ok(random_id()?)
    }

    fn report(&self, event: Event<'_>) {
        let (source, state, url) = (&self.source, self.source.state(), &self.options.url);
        match event {
            Event::Behind => state.wake(),
            Event::Gap(..) => state.progress.want_base(),
            Event::BaseLost(is_wanted) => state.progress.record_base_failure(is_wanted),
            Event::CorruptSource(cause) => {
                source.event("backup found corruption", url, Some(cause));
                source.wake_repair();
                state.wake();
            }
            Event::Damaged(name, cause) => source.event("backup corrupt", name, Some(cause)),
            Event::Repaired(name, cause) => source.event("backup repaired", name, Some(cause)),
            Event::CannotDelete(cause) => {
                let detail =
                    format!("expired objects stay in the store until it allows deletes: {cause}");
                source.event("backup cannot delete", url, Some(detail));
            }
        }
    }

    fn publish_status(&self, status: &Status<'_>) {
        if status.cluster.is_some() {
            self.report_no_conditional_puts();
        }
        let known = status.known;
        let usable = !known.bases.is_empty();
        let (restorable, covered) = (&known.restorable, known.covered());
        let era = known.eras().unwrap_or_default().pop();
        let snapshots = known.snapshots.iter();
        let available = snapshots.filter(|it| usable && Lsn(it.lsn) <= covered);
        self.source.state().progress.update(|upload_state| {
            upload_state.covered = covered;
            upload_state.is_contiguous = status.is_whole;
            upload_state.history = era.map(|era| era.history);
            upload_state.metadata = status.cluster.map(metadata_of).unwrap_or_default();
            upload_state.pinned = status.pinned;
            if status.is_caught_up || upload_state.caught_up.is_none() {
                upload_state.caught_up = Some(self.begun + Duration::from_micros(status.begun_us));
            }
            upload_state.restorable = usable.then_some((Lsn(restorable.lsn), restorable.time_us));
            upload_state.earliest =
                usable.then_some((Lsn(restorable.from_lsn), restorable.from_us));
            upload_state.stored_bytes = known.objects.values().map(|object| object.bytes).sum();
            upload_state.manifest = known.number;
            upload_state.base_in_progress = status.base_in_progress;
            upload_state.snapshots = available.map(|it| it.name.clone()).collect();
        });
    }

    async fn check_writable(&self) -> StepResult<()> {
        Ok(self.source.check_writable()?)
    }

    async fn cluster(&self) -> StepResult<ClusterState> {
        Ok(cluster_state(&*self.source))
    }

    async fn assigned_lsn(&self) -> StepResult<Lsn> {
        Ok(self.source.assigned_lsn())
    }

    async fn gc_horizon(&self) -> StepResult<Lsn> {
        Ok(self.source.gc_horizon())
    }

    async fn commit_at(&self, lsn: Lsn, history: &History) -> StepResult<Option<CommitPoint>> {
        Ok(self.source.commit_at(lsn, history)?)
    }

    async fn snapshot_time_us(&self, snapshot: &Snapshot) -> StepResult<i64> {
        Ok(self.source.snapshot_time_us(snapshot)?)
    }

    fn snapshot_tables(&self, snapshot: &Snapshot) -> Option<Vec<TableChecksum>> {
        let proofs = self.source.state().proofs.lock();
        proofs.get(&(snapshot.name.clone(), snapshot.lsn)).cloned()
    }

    fn check_lineage(&self, manifest: &Manifest, backup: &BackupManifest) -> StepResult<()> {
        // A replaced owner of a distributed cluster, which has no home, would mistake its successor for a copy.
        if let Some(home) = self.source.home() {
            disputes::raise(&*self.store, manifest, backup, home)?;
        }
        lineage::check(manifest, backup)?;
        check_last_writer(manifest, backup, self.source.home())
    }

    fn register(&self, backup: &BackupManifest) -> StepResult<()> {
        let id = random_id()?;
        let edit = |manifest: &Manifest| lineage::with_writer(manifest, backup, id);
        Ok(self.source.edit_manifest(&edit)?)
    }

    async fn covering_nodes(&self, of: &ClusterState, from: Lsn) -> StepResult<Vec<Node>> {
        Ok(self.source.covering_nodes(&of.manifest, of.vdl, from)?)
    }

    fn node_incarnation(node: &Node) -> NodeIncarnation {
        (node.info().id, node.info().incarnation)
    }

    async fn records(
        &self,
        node: &Node,
        range: (Lsn, Lsn),
        histories: &[History],
        max_bytes: u64,
    ) -> StepResult<(Vec<Record>, Lsn)> {
        Ok(node.records_in(range, histories, max_bytes)?)
    }

    fn may_have_blob(node: &Node, blob: BlobId) -> bool {
        node.may_have_blob(blob)
    }

    async fn blob(&self, node: &Node, blob: BlobId) -> StepResult<ImmutableFile> {
        Ok(node.verified_blob(blob)?)
    }

    fn file_bytes(file: &ImmutableFile) -> u64 {
        file.bytes
    }

    fn encode_range(records: Vec<Record>) -> StepResult<LogRange> {
        Ok(aurora_store::encode_range(records)?)
    }

    fn merge_ranges(files: &[Vec<u8>]) -> StepResult<LogRange> {
        Ok(aurora_store::merge_ranges(files)?)
    }

    fn is_base_wanted(&self) -> bool {
        self.source.state().progress.is_base_wanted()
    }

    fn begin_base(&self) -> bool {
        self.source.state().progress.begin_base()
    }

    async fn capture_base(&self) -> StepResult<BaseCapture<Node, ImmutableFile>> {
        let base = self.source.seal()?;
        let mut nodes = Vec::new();
        for (sealed, node) in base.files {
            let with_checksum = |layer: ImmutableFile| {
                let checksum = layer
                    .footer_checksum()
                    .map_err(|error| Error::io(node.dir(), error))?;
                Ok((layer.name.clone(), checksum, layer))
            };
            nodes.push(CapturedNode {
                layers: sealed
                    .layers
                    .into_iter()
                    .map(with_checksum)
                    .collect::<StepResult<_>>()?,
                node,
                blobs: sealed.blobs,
                floor: sealed.floor,
                floor_commit: sealed.floor_commit,
            });
        }
        Ok(BaseCapture {
            manifest: base.manifest,
            vdl: base.vdl,
            time_us: base.time_us,
            nodes,
        })
    }

    fn start_base(&mut self, files: Vec<BaseFile<Node, ImmutableFile>>) -> StepResult<()> {
        self.base = Some(BaseJob::start(self, files)?);
        Ok(())
    }

    fn finished_base(&mut self) -> Option<StepResult<Uploaded>> {
        self.base.as_mut()?.finished()
    }

    fn objects(&self) -> impl ObjectReader<Error = StepError> {
        Objects(&*self.store, &self.options)
    }

    async fn exists(&self, name: &str) -> StepResult<bool> {
        Ok(self.store.size(name).map_err(at(name))?.is_some())
    }

    async fn stored_entry(&self, name: &str, raw_bytes: u64) -> StepResult<Option<ObjectEntry>> {
        existing_entry(&*self.store, name, raw_bytes)
    }

    fn pack_range(&self, name: &str, raw: &[u8]) -> StepResult<(Vec<u8>, ObjectEntry)> {
        let (object, packed) = pack(name, self.options.key(), raw)?;
        self.count(object.len() as u64);
        Ok((object, packed))
    }

    /// Packs chunk by chunk, so that only the packed object is held in memory. Only base uploads are rate limited.
    fn pack_blob(
        &self,
        name: &str,
        node: &Node,
        file: &ImmutableFile,
    ) -> StepResult<(Vec<u8>, ObjectEntry)> {
        if self.stop.is_some() {
            let (mut pieces, mut object) = (FilePieces::new(self, name, file), Vec::new());
            let gathered = pieces.gather(&mut object);
            return Ok((object, pieces.finish(name, node, gathered)?));
        }
        let (mut packer, mut object) = Packer::new(name, self.options.key());
        let (mut at, mut piece) = (0, vec![0; CHUNK_BYTES]);
        while at < file.bytes {
            let raw = &mut piece[..(file.bytes - at).min(CHUNK_BYTES as u64) as usize];
            let read = file.file.read_exact_at(raw, at);
            read.map_err(|source| Error::io(node.dir(), source))?;
            object.extend_from_slice(&packer.chunk(raw)?);
            at += raw.len() as u64;
        }
        let (end, packed) = packer.finish();
        object.extend_from_slice(&end);
        self.count(object.len() as u64);
        Ok((object, packed))
    }

    fn pack_manifest(&self, name: &str, manifest: BackupManifest) -> StepResult<Vec<u8>> {
        let json = encode(&manifest).map_err(std::io::Error::other)?;
        Ok(self.pack_range(name, &json)?.0)
    }

    async fn put(&self, name: &str, object: Vec<u8>, mode: PutMode) -> StepResult<()> {
        let put = match mode {
            PutMode::Large => {
                let mut object = Some(object);
                self.store.put_pieces(name, &mut || Ok(object.take()))
            }
            _ => self.store.put(name, object, mode == PutMode::CreateOnly),
        };
        put.map_err(at(name))
    }

    async fn put_layer(
        &self,
        name: &str,
        node: &Node,
        file: &ImmutableFile,
    ) -> StepResult<ObjectEntry> {
        let mut pieces = FilePieces::new(self, name, file);
        let put = self.store.put_pieces(name, &mut || pieces.next());
        pieces.finish(name, node, put)
    }

    async fn delete(&self, name: &str) -> StepResult<()> {
        self.store.delete(name).map_err(at(name))
    }

    fn check_present(&self) -> StepResult<()> {
        check_present(&*self.store)
    }

    fn check_arrived<'a>(
        &self,
        uploaded: impl Iterator<Item = (&'a String, &'a ObjectEntry)>,
    ) -> StepResult<()> {
        check_arrived(&*self.store, &self.options.url, uploaded)
    }

    fn clear_unfinished(&self) -> StepResult<()> {
        let cleared = self.store.clear_unfinished("");
        cleared.map_err(at("unfinished uploads"))
    }
}

pub(super) fn cluster_state(source: &dyn BackupSource) -> ClusterState {
    // Count the snapshots with recorded table digests before reading the manifest, so that the manifest includes every
    // snapshot counted.
    let proofs = source.state().proofs.lock().len();
    let (manifest, vdl) = source.manifest_and_vdl();
    ClusterState {
        manifest,
        vdl,
        proofs,
    }
}

pub(super) fn metadata_of(cluster: &ClusterState) -> MetadataVersion {
    let (version, proofs) = (cluster.manifest.version, cluster.proofs);
    MetadataVersion { version, proofs }
}

pub(super) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
