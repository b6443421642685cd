//! A storage node's page store: its memory layer, its layers on disk and its identity.
//!
//! ```text
//!   ingest --> open layer --flush--> delta layers --compact--> fewer, larger ones, and image layers
//!                  |                      |                        |
//!                  +----------------------+------------------------+--> materialise(page, at, history)
//! ```
//! Duties of the driver:
//!
//! 1. [`ingest`](NodeStore::ingest) what a copy accepted, once the log device has given its token.
//! 2. To bound the log: under the lock that orders 1, take the log's position and the states of the nodes' copies, and
//!    [`freeze`](NodeStore::freeze) what they have in memory; then [`flush_together`](crate::flush_together) all nodes of the
//!    device; then trim the log to the position.
//! 3. Call [`compact`](NodeStore::compact), [`collect`](NodeStore::collect) and [`scrub`](NodeStore::scrub) with as many
//!    bytes as background work may use now, and [`vacate`](NodeStore::vacate) for a group whose last record the floor has passed.
//! 4. When [`damage`](NodeStore::damage) is not empty, fetch the pages from another copy and
//!    [`repair`](NodeStore::repair).

pub(crate) mod jobs;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_page::{Lsn, PageId};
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
use crate::node::jobs::{Background, ScrubCursor, Vacancies};
use crate::types::{Damage, LayerInfo, NodeConfig};

pub(crate) const LAYERS: &str = "layers";
pub(crate) const BLOBS: &str = "blobs";

#[derive(Debug, Default)]
pub(crate) struct Memory {
    pub(crate) open: Arc<MemLayer>,
    /// Oldest first: on their way to disk, or waiting for room there.
    pub(crate) frozen: Vec<Arc<MemLayer>>,
}

/// The pages of one storage node.
#[derive(Debug)]
pub struct NodeStore {
    pub(crate) config: NodeConfig,
    pub(crate) map: LayerMap,
    pub(crate) blobs: Arc<Blobs>,
    /// Pages that have come to hold many records: candidates for an image.
    pub(crate) candidates: Mutex<BTreeSet<PageId>>,
    /// Who holds the lock does background work.
    pub(crate) background: Mutex<Background>,
    pub(crate) damaged: Mutex<Vec<Damage>>,
    pub(crate) damaged_blobs: Mutex<BTreeSet<BlobId>>,
    pub(crate) scrubbed: Mutex<ScrubCursor>,
    /// Groups that have no copy here any more.
    pub(crate) left: RwLock<Arc<BTreeSet<PgId>>>,
    /// By map page, as far as they were looked for since the opening.
    pub(crate) vacancies: RwLock<BTreeMap<PageId, Vacancies>>,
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
    /// Held while memory becomes a layer.
    pub(crate) flushing: Mutex<()>,
}

impl NodeStore {
    /// Makes an empty node in a directory that has none.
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
        // Last: a directory without it is no node.
        identity.write(&*disk, dir)?;
        if let Some(parent) = dir.parent() {
            disk.sync_dir(parent).map_err(StoreError::io(parent))?;
        }
        NodeStore::open(disk, dir, identity.cluster, identity.node, config)
    }

    /// Opens a node as it was at its last flush. What the log has since is for the driver to [`ingest`](Self::ingest).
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
            damaged_blobs: Mutex::default(),
            damaged: Mutex::new(damaged),
            scrubbed: Mutex::default(),
            left: RwLock::default(),
            vacancies: RwLock::default(),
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

    /// Whose directory it is.
    pub fn identity(&self) -> NodeIdentity {
        self.identity
    }

    /// Is the directory still there? Once it is gone, the node is a lost copy and acknowledges nothing.
    pub fn is_alive(&self) -> bool {
        self.identity_file.is_linked().unwrap_or(false)
    }

    /// The node's copies as of the last flush.
    pub fn states(&self) -> Vec<CopyState> {
        self.state().copies.clone()
    }

    /// Reads below it are refused: older versions may have been collected.
    pub fn floor(&self) -> Lsn {
        self.state().floor
    }

    /// Takes records that the log device has made durable. The batch is shared, nothing is copied.
    pub fn ingest(&self, batch: Arc<PgBatch>) {
        self.memory.read().open.push(batch);
    }

    /// Bytes in memory that a flush would put into layers.
    pub fn unflushed_bytes(&self) -> u64 {
        self.memory().iter().map(|m| m.bytes()).sum()
    }

    /// Layers in memory, newest first.
    pub(crate) fn memory(&self) -> Vec<Arc<MemLayer>> {
        let memory = self.memory.read();
        std::iter::once(&memory.open)
            .chain(memory.frozen.iter().rev())
            .cloned()
            .collect()
    }

    /// Writes the states of the copies down without putting anything into layers: after a branch, when they are not what the
    /// last flush and the log since say. No layer has a record of theirs above the lower of SCL and VDL hint and at or below
    /// `quiet`.
    pub fn write_states(&self, states: &[CopyState], quiet: Lsn) -> Result<(), StoreError> {
        self.persist_state(|state| {
            state.copies = states.to_vec();
            state.quiet = quiet;
        })
        .map(drop)
    }

    pub(crate) fn state(&self) -> Arc<State> {
        self.state.read().clone()
    }

    /// Begins with the layers of another node, as they are.
    pub(crate) fn share(&mut self, memory: Vec<Arc<MemLayer>>, set: Arc<LayerSet>, next: u64) {
        self.memory.get_mut().frozen = memory;
        self.map.share(set, next);
    }

    /// Keeps blobs in another directory from now on.
    pub(crate) fn keep_blobs_at(&mut self, disk: Arc<dyn Disk>, dir: PathBuf) {
        self.blobs = Arc::new(Blobs::new(disk, dir));
    }

    /// Changes the state on disk, then in memory: a floor is durable before anything below it is given up.
    pub(crate) fn persist_state(&self, change: impl FnOnce(&mut State)) -> Result<u64, StoreError> {
        let _writing = self.writing.lock();
        let present = self.state();
        let mut next = State::clone(&present);
        change(&mut next);
        if next == *present {
            return Ok(0);
        }
        let written = next.write(&*self.disk, &self.dir)?;
        *self.state.write() = Arc::new(next);
        Ok(written)
    }

    /// Reads the files that only a start reads: identity, state, the list of layers. What they say is in memory too, so one that is damaged is
    /// written anew.
    pub(crate) fn mend_own_files(&self) -> Result<(), StoreError> {
        {
            let _writing = self.writing.lock();
            let found = State::read(&*self.disk, &self.dir);
            let write = || self.state().write(&*self.disk, &self.dir).map(drop);
            self.state_rewrite.mend(&found, write)?;
        }
        let rewrite = &self.identity_rewrite;
        self.identity.mend(&*self.disk, &self.dir, rewrite)?;
        self.map.mend_list()
    }

    /// Pages of a protection group.
    pub(crate) fn pages_of(&self, pg: aurora_redo::PgId) -> std::ops::RangeInclusive<PageId> {
        let first = u64::from(pg.0) * self.config.segment_pages;
        PageId(first)..=PageId(first + self.config.segment_pages - 1)
    }

    /// Stores a blob: sealed pages of a bulk load. One that is here and sound stays. `epoch` is the volume epoch of the load.
    pub fn put_blob(
        &self,
        id: BlobId,
        epoch: u64,
        pages: &[Bytes],
    ) -> Result<PersistedBlob, StoreError> {
        if self.keeps_blob(id)? {
            return Ok(PersistedBlob::new(self.identity.node, id));
        }
        let (writer, mut layout) = (self.begin_blob(id)?, BlobLayout::default());
        for part in pages.chunks(PART_PAGES) {
            writer.write(&layout.add(part))?;
        }
        writer.finish(&layout, epoch)
    }

    /// Begins a blob that comes in parts; it takes the place of one that is here.
    pub fn begin_blob(&self, id: BlobId) -> Result<BlobWriter, StoreError> {
        BlobWriter::new(self.blobs.clone(), self.identity.node, id)
    }

    /// Whether the blob is here and sound, and will be whatever happens to the machine.
    pub fn keeps_blob(&self, id: BlobId) -> Result<bool, StoreError> {
        self.blobs.keeps(id)
    }

    /// Is the blob here?
    pub fn has_blob(&self, id: BlobId) -> bool {
        self.blobs.has(id)
    }

    /// Whether it has any blob.
    pub fn has_blobs(&self) -> Result<bool, StoreError> {
        Ok(!self.blobs.all()?.is_empty())
    }

    /// Gives the blobs that a new clone borrows names of their own, durably: its source may go. One on disk counts only after that.
    pub fn name_blobs(&self) -> Result<(), StoreError> {
        self.blobs.name_all()
    }

    /// Gives what clones borrow here names of their own, before this node goes.
    pub fn name_blobs_of_clones(&self) -> Result<(), StoreError> {
        self.blobs.name_for_readers()
    }

    /// Makes `run` some pages of a blob, from `first` on, for another copy: a large one is more than belongs into memory. They end with
    /// the one that makes them `wanted_bytes`, or earlier; there are none only behind the last.
    pub fn read_blob_run(
        &self,
        id: BlobId,
        first: u32,
        wanted_bytes: usize,
        run: &mut BlobRun,
    ) -> Result<(), StoreError> {
        self.blobs.read_run(id, first, wanted_bytes, run)
    }

    /// All sealed pages of a blob.
    pub fn blob_pages(&self, id: BlobId) -> Result<Vec<Bytes>, StoreError> {
        self.blobs.pages(id)
    }

    /// The blob's digest, equal in all copies, and the epoch of its load.
    pub fn blob_digest(&self, id: BlobId) -> Result<(u32, u64), StoreError> {
        Ok((self.blobs.digest(id)?, self.blobs.epoch(id)?))
    }

    /// Blobs that are here.
    pub fn blobs(&self) -> Result<Vec<BlobId>, StoreError> {
        self.blobs.list()
    }

    /// Layers whose index has been read since the node was opened: none by opening it [13].
    pub fn indexed_layers(&self) -> usize {
        self.map.set().all().filter(|l| l.is_indexed()).count()
    }

    /// The layers, for status.
    pub fn layers(&self) -> Vec<LayerInfo> {
        self.map.set().all().map(|l| l.info()).collect()
    }

    /// Bytes of layers and blobs.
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

/// Where a new node lies.
#[derive(Clone, Debug)]
pub struct ForkTarget {
    /// Its disk.
    pub disk: Arc<dyn Disk>,
    /// Its directory.
    pub dir: PathBuf,
    /// Whose it is.
    pub identity: NodeIdentity,
    /// Sizes and thresholds: page and segment sizes are those of the other node.
    pub config: NodeConfig,
    /// A directory on the disk of the other node's blobs for their new names, where the new node lies on another disk. It is made when there
    /// is one.
    pub blobs: Option<PathBuf>,
}
