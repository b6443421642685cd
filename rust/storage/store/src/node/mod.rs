//! A storage node's page store: its memory layer, its layers on disk and its identity.
//!
//! ```text
//!   ingest --> open layer --flush--> delta layers --compact--> fewer, larger ones, and image layers
//!                  |                      |                        |
//!                  +----------------------+------------------------+--> materialise(page, at, history)
//! ```
//! The runtime that drives the store must:
//!
//! 1. [`ingest`](NodeStore::ingest) the batches that a copy accepted, once the WAL has made them durable.
//! 2. Keep the WAL bounded. Under the lock that serialises step 1, capture the WAL position and the copies' states, and
//!    [`freeze`](NodeStore::freeze) each node's memory. Then [`flush_together`](crate::flush_together) all nodes of the
//!    device, and trim the WAL to that position.
//! 3. Call [`compact`](NodeStore::compact), [`collect`](NodeStore::collect) and [`scrub`](NodeStore::scrub) with the
//!    current byte budget for background work. Call [`reclaim_if_unused`](NodeStore::reclaim_if_unused) for a group
//!    once the GC horizon has passed its last record.
//! 4. When [`damage`](NodeStore::damage) is not empty, fetch the pages from another copy and
//!    [`repair`](NodeStore::repair).

pub(crate) mod jobs;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use aurora_page::{Lsn, PageId, invariant};
use aurora_proto::{ClusterId, CopyState, NodeId};
use aurora_redo::{BlobId, PgBatch, PgId};
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};

use crate::blob::Blobs;
use crate::blob::run::BlobRun;
use crate::blob::writer::{BlobLayout, BlobWriter, PART_PAGES, PersistedBlob};
use crate::disk::{Disk, DiskFile};
use crate::error::StoreError;
use crate::layer::LayerDir;
use crate::layer::map::{LayerMap, LayerSet};
use crate::layer::memory::MemLayer;
use crate::meta::identity::NodeIdentity;
use crate::meta::layer_list;
use crate::meta::rewrite::Rewrite;
use crate::meta::state::State;
use crate::node::jobs::{Background, EmptyMapVersions, ReadCount, ScrubCursor};
use crate::types::{Damage, LayerInfo, NodeConfig};

pub(crate) const LAYERS: &str = "layers";
pub(crate) const BLOBS: &str = "blobs";

#[derive(Debug, Default)]
pub(crate) struct Memory {
    pub(crate) open: Arc<MemLayer>,
    /// Layers that are being flushed or are waiting for disk space, oldest first.
    pub(crate) frozen: Vec<Arc<MemLayer>>,
}

/// The pages of one storage node.
#[derive(Debug)]
pub struct NodeStore {
    pub(crate) config: NodeConfig,
    pub(crate) map: LayerMap,
    pub(crate) blobs: Arc<Blobs>,
    /// Pages that have accumulated many records, and so are candidates for an image.
    pub(crate) candidates: Mutex<BTreeSet<PageId>>,
    /// The lock serialises background work.
    pub(crate) background: Mutex<Background>,
    pub(crate) reads: ReadCount,
    pub(crate) damaged: Mutex<Vec<Damage>>,
    pub(crate) damaged_blobs: Mutex<BTreeSet<BlobId>>,
    pub(crate) scrubbed: Mutex<ScrubCursor>,
    /// Protection groups whose copies have moved to other nodes.
    pub(crate) moved_groups: RwLock<Arc<BTreeSet<PgId>>>,
    /// Whether a group has come back to this node since the last import.
    pub(crate) has_returned_group: AtomicBool,
    /// The all-free versions of each extent map page that have been found since the node was opened.
    pub(crate) empty_maps: RwLock<BTreeMap<PageId, EmptyMapVersions>>,
    state: RwLock<Arc<State>>,
    /// Held while the state file is written, so that readers of the state never wait for a disk.
    writing: Mutex<()>,
    pub(crate) disk: Arc<dyn Disk>,
    dir: PathBuf,
    identity: NodeIdentity,
    identity_file: Arc<dyn DiskFile>,
    identity_rewrite: Rewrite,
    state_rewrite: Rewrite,
    pub(crate) memory: RwLock<Memory>,
    /// Held during a flush.
    pub(crate) flushing: Mutex<()>,
}

impl NodeStore {
    /// Creates an empty node. The directory must not already hold one.
    pub fn create(
        disk: Arc<dyn Disk>,
        dir: &Path,
        identity: NodeIdentity,
        config: NodeConfig,
    ) -> Result<NodeStore, StoreError> {
        for sub in [LAYERS, BLOBS] {
            disk.create_dir_all(&dir.join(sub))
                .map_err(StoreError::io(dir))?;
        }
        State::default().write(&*disk, dir)?;
        layer_list::write(&*disk, &dir.join(LAYERS), &BTreeSet::new())?;
        // The identity is written last, because it makes the directory a valid node.
        identity.write(&*disk, dir)?;
        if let Some(parent) = dir.parent() {
            disk.sync_dir(parent).map_err(StoreError::io(parent))?;
        }
        NodeStore::open(disk, dir, identity.cluster, identity.node, config)
    }

    /// Opens a node as of its last flush. The caller must [`ingest`](Self::ingest) the later records from the WAL.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        cluster: ClusterId,
        node: NodeId,
        config: NodeConfig,
    ) -> Result<NodeStore, StoreError> {
        let (identity, identity_file) = NodeIdentity::read_open(&*disk, dir)?;
        if (identity.cluster, identity.node) != (cluster, node) {
            return Err(StoreError::Identity {
                path: dir.to_path_buf(),
                expected: format!("{node} of cluster {cluster}"),
                got: format!("{} of cluster {}", identity.node, identity.cluster),
            });
        }
        let mut state = State::read(&*disk, dir)?;
        let layers = LayerDir {
            disk: disk.clone(),
            dir: dir.join(LAYERS),
        };
        let map = LayerMap::open(layers, config.cache_bytes)?;
        let blobs = Blobs::new(disk.clone(), dir.join(BLOBS));
        blobs.clean()?;
        let set = map.set();
        state.floor = set
            .all()
            .map(|l| l.footer.floor)
            .fold(state.floor, Lsn::max);
        let damaged = set.broken.clone();
        Ok(NodeStore {
            config,
            map,
            blobs: Arc::new(blobs),
            candidates: Mutex::default(),
            background: Mutex::default(),
            reads: ReadCount::default(),
            damaged_blobs: Mutex::default(),
            damaged: Mutex::new(damaged),
            scrubbed: Mutex::default(),
            moved_groups: RwLock::default(),
            has_returned_group: AtomicBool::new(false),
            empty_maps: RwLock::default(),
            state: RwLock::new(Arc::new(state)),
            writing: Mutex::new(()),
            disk,
            dir: dir.to_path_buf(),
            identity,
            identity_file,
            identity_rewrite: Rewrite::default(),
            state_rewrite: Rewrite::default(),
            memory: RwLock::default(),
            flushing: Mutex::new(()),
        })
    }

    /// The node's identity.
    pub fn identity(&self) -> NodeIdentity {
        self.identity
    }

    /// Whether the node's directory still exists. If not, the node is lost and must not acknowledge writes.
    pub fn is_alive(&self) -> bool {
        self.identity_file.is_linked().unwrap_or(false)
    }

    /// The node's copies as of the last flush.
    pub fn states(&self) -> Vec<CopyState> {
        self.state().copies.clone()
    }

    /// The GC horizon. Reads below it are rejected, because older versions may have been garbage collected.
    pub fn floor(&self) -> Lsn {
        self.state().floor
    }

    /// Adds records that are durable in the WAL to the memory layer, without copying them.
    pub fn ingest(&self, batch: Arc<PgBatch>) {
        self.memory.read().open.push(batch);
    }

    /// Bytes of records in memory that a flush would write to layer files.
    pub fn unflushed_bytes(&self) -> u64 {
        self.memory().iter().map(|m| m.bytes()).sum()
    }

    /// About how many pages were read since the node was opened, other than by compaction.
    pub fn pages_read(&self) -> u64 {
        self.reads.by_others()
    }

    /// Layers in memory, newest first.
    pub(crate) fn memory(&self) -> Vec<Arc<MemLayer>> {
        let memory = self.memory.read();
        std::iter::once(&memory.open)
            .chain(memory.frozen.iter().rev())
            .cloned()
            .collect()
    }

    /// Persists the copies' states without flushing. Needed after a timeline branches, when a restart could no longer
    /// rebuild these states from the last flush and the WAL.
    ///
    /// The caller guarantees that up to `skippable_lsn`, no layer has a record above its copy's `min(SCL, VDL hint)`.
    pub fn write_states(&self, states: &[CopyState], skippable_lsn: Lsn) -> Result<(), StoreError> {
        self.persist_state(|state| {
            state.copies = states.to_vec();
            state.skippable_lsn = skippable_lsn;
        })
        .map(drop)
    }

    pub(crate) fn state(&self) -> Arc<State> {
        self.state.read().clone()
    }

    /// Initialises a clone's node with the memory layers and layer files of its source.
    pub(crate) fn share(&mut self, memory: Vec<Arc<MemLayer>>, set: Arc<LayerSet>, next: u64) {
        self.memory.get_mut().frozen = memory;
        self.map.share(set, next);
    }

    /// Switches the node to another directory for its blobs.
    pub(crate) fn set_blob_dir(&mut self, disk: Arc<dyn Disk>, dir: PathBuf) {
        self.blobs = Arc::new(Blobs::new(disk, dir));
    }

    /// Updates the state on disk first and then in memory, so that a GC horizon is durable before data below it is
    /// dropped.
    pub(crate) fn persist_state(&self, change: impl FnOnce(&mut State)) -> Result<u64, StoreError> {
        let _writing = self.writing.lock();
        let present = self.state();
        let mut next = State::clone(&present);
        change(&mut next);
        invariant!(
            next.floor >= present.floor,
            "[21] the GC horizon falls from {} to {}",
            present.floor,
            next.floor
        );
        if next == *present {
            return Ok(0);
        }
        let written = next.write(&*self.disk, &self.dir)?;
        *self.state.write() = Arc::new(next);
        Ok(written)
    }

    /// Verifies the files that are otherwise read only at startup: the identity, the state and the layer list. Rewrites
    /// corrupt ones from memory.
    pub(crate) fn repair_metadata_files(&self) -> Result<(), StoreError> {
        {
            let _writing = self.writing.lock();
            let found = State::read(&*self.disk, &self.dir);
            let write = || self.state().write(&*self.disk, &self.dir).map(drop);
            self.state_rewrite.repair_if_corrupt(&found, write)?;
        }
        let rewrite = &self.identity_rewrite;
        self.identity
            .repair_if_corrupt(&*self.disk, &self.dir, rewrite)?;
        self.map.repair_list()
    }

    /// Returns the range of page ids in a protection group.
    pub(crate) fn pages_of(&self, pg: aurora_redo::PgId) -> std::ops::RangeInclusive<PageId> {
        let first = u64::from(pg.0) * self.config.segment_pages;
        PageId(first)..=PageId(first + self.config.segment_pages - 1)
    }

    /// Stores the sealed pages of a bulk load as a blob, unless an intact one exists. `epoch` is the load's volume
    /// epoch.
    pub fn put_blob(
        &self,
        id: BlobId,
        epoch: u64,
        pages: &[Bytes],
    ) -> Result<PersistedBlob, StoreError> {
        if self.has_durable_blob(id)? {
            return Ok(PersistedBlob::new(self.identity.node, id));
        }
        let (writer, mut layout) = (self.begin_blob(id)?, BlobLayout::default());
        for part in pages.chunks(PART_PAGES) {
            writer.write(&layout.add(part))?;
        }
        writer.finish(&layout, epoch)
    }

    /// Starts writing a blob in parts. When finished, it replaces any blob with the same id.
    pub fn begin_blob(&self, id: BlobId) -> Result<BlobWriter, StoreError> {
        BlobWriter::new(self.blobs.clone(), self.identity.node, id)
    }

    /// Whether the blob is present, intact and durable.
    pub fn has_durable_blob(&self, id: BlobId) -> Result<bool, StoreError> {
        self.blobs.keeps(id)
    }

    /// Whether the blob's file exists.
    pub fn has_blob(&self, id: BlobId) -> bool {
        self.blobs.has(id)
    }

    /// Whether the node has any blobs.
    pub fn has_blobs(&self) -> Result<bool, StoreError> {
        Ok(!self.blobs.all()?.is_empty())
    }

    /// Durably hard-links the blobs that this clone still reads from its source, so that the source can be removed. An
    /// on-disk clone is complete only after this call.
    pub fn link_borrowed_blobs(&self) -> Result<(), StoreError> {
        self.blobs.link_borrowed()
    }

    /// Hard-links the blobs that clones still read from this node into their directories. Call it before removing the
    /// node.
    pub fn link_blobs_into_clones(&self) -> Result<(), StoreError> {
        self.blobs.link_into_clones()
    }

    /// Reads part of a blob into `run`, for transfer to another copy. Starts at page index `first`, and stops at the
    /// latest with the page that reaches `wanted_bytes`. The run is empty only past the last page.
    pub fn read_blob_run(
        &self,
        id: BlobId,
        first: u32,
        wanted_bytes: usize,
        run: &mut BlobRun,
    ) -> Result<(), StoreError> {
        self.blobs.read_run(id, first, wanted_bytes, run)
    }

    /// Reads all pages of a blob, in their sealed (compressed) form.
    pub fn blob_pages(&self, id: BlobId) -> Result<Vec<Bytes>, StoreError> {
        self.blobs.pages(id)
    }

    /// The blob's digest, equal in all copies, and the epoch of its load.
    pub fn blob_digest(&self, id: BlobId) -> Result<(u32, u64), StoreError> {
        Ok((self.blobs.digest(id)?, self.blobs.epoch(id)?))
    }

    /// The ids of the node's blobs.
    pub fn blobs(&self) -> Result<Vec<BlobId>, StoreError> {
        self.blobs.list()
    }

    /// The number of layers whose index is loaded. Opening the node loads none [13].
    pub fn indexed_layers(&self) -> usize {
        self.map.set().all().filter(|l| l.is_indexed()).count()
    }

    /// Returns a summary of each layer, for status reports.
    pub fn layers(&self) -> Vec<LayerInfo> {
        self.map.set().all().map(|l| l.info()).collect()
    }

    /// The total size of the node's layer and blob files, in bytes.
    pub fn used_bytes(&self) -> u64 {
        let layers: u64 = self.map.set().all().map(|l| l.bytes).sum();
        let blobs = self.blobs.list().unwrap_or_default();
        layers
            + blobs
                .into_iter()
                .filter_map(|id| self.blobs.bytes(id).ok())
                .sum::<u64>()
    }
}

/// The location and settings of a new node.
#[derive(Clone, Debug)]
pub struct ForkTarget {
    /// The node's disk.
    pub disk: Arc<dyn Disk>,
    /// The node's directory.
    pub dir: PathBuf,
    /// The node's identity.
    pub identity: NodeIdentity,
    /// Sizes and thresholds. The page and segment sizes must match the source node's.
    pub config: NodeConfig,
    /// If the new node is on another disk: a directory on the source's disk for hard links to blobs. Created on first
    /// use.
    pub blobs: Option<PathBuf>,
}
