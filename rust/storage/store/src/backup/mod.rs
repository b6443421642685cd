//! Exports a node's layers and records for a backup, and creates a node from a backup's files.
//!
//! ```text
//!   sealed()          a snapshot of the layers, which stay readable while it is held
//!   records_in()      the records of all protection groups in an LSN range
//!   encode_range()    encodes records as one delta layer; merge_ranges() merges such layers
//!   adopt()           creates a node from files that are already in its directory
//! ```

pub(crate) mod block_check;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_control::backup::RestoreObjects;
use aurora_control::backup::driver::LogRange;
use aurora_page::{Lsn, PageId, VolumeId, crc32c, inject_bug};
use aurora_proto::CopyState;
use aurora_redo::{BlobId, History, Op, Record};

use crate::backup::block_check::{BlockCheck, ImmutableKind};
use crate::disk::mem_disk::MemDisk;
use crate::disk::{Disk, DiskFile, OpenMode};
use crate::error::StoreError;
use crate::layer::iter::{LayerRecords, Merge, Records};
use crate::layer::memory::commit_of;
use crate::layer::{DeltaWriter, Layer, LayerDir};
use crate::meta::state::State;
use crate::node::{BLOBS, ForkTarget, LAYERS, NodeStore};
use crate::types::{CommitPoint, LayerKind};

/// How many bytes at the end of a file [`ImmutableFile::footer_checksum`] checksums.
const FOOTER_BYTES: u64 = 512;

/// An immutable file of a node: a layer or a blob.
#[derive(Clone, Debug)]
pub struct ImmutableFile {
    /// A name that is unique among the node's current files.
    pub name: String,
    /// The open file, which stays readable after it is unlinked.
    pub file: Arc<dyn DiskFile>,
    /// The file's length.
    pub bytes: u64,
    path: PathBuf,
    kind: ImmutableKind,
}

impl ImmutableFile {
    /// Wraps a file that the caller has opened. `path` identifies the file in errors.
    pub fn new(
        path: PathBuf,
        kind: ImmutableKind,
        file: Arc<dyn DiskFile>,
        bytes: u64,
    ) -> ImmutableFile {
        let name = path.file_name().unwrap_or_default();
        ImmutableFile {
            name: name.to_string_lossy().into_owned(),
            file,
            bytes,
            path,
            kind,
        }
    }

    /// Returns a checksum verifier, to which the caller passes the whole file in order.
    pub fn check(&self) -> BlockCheck {
        BlockCheck::new(&self.path, self.kind, self.bytes)
    }

    /// Returns a checksum of the footer, which distinguishes this layer from one that had the same file name before a
    /// crash.
    pub fn footer_checksum(&self) -> std::io::Result<u32> {
        let mut footer = vec![0; FOOTER_BYTES.min(self.bytes) as usize];
        let from = self.bytes - footer.len() as u64;
        self.file.read_exact_at(&mut footer, from)?;
        Ok(crc32c(&footer))
    }
}

/// A snapshot of a node's immutable files.
#[derive(Clone, Debug)]
pub struct Sealed {
    /// The layers.
    pub layers: Vec<ImmutableFile>,
    /// The node's blobs. Unlike layers, they may be removed while the snapshot is held.
    pub blobs: Vec<BlobId>,
    /// The GC horizon: older page versions may be missing.
    pub floor: Lsn,
    /// The newest commit at or below the GC horizon.
    pub floor_commit: Option<CommitPoint>,
}

impl NodeStore {
    /// Takes a snapshot of the node's immutable files.
    pub fn sealed(&self) -> Result<Sealed, StoreError> {
        let set = self.map.set();
        self.check_readable(&set)?;
        // Read the state after the layer set, so that none of these layers was compacted with a higher GC horizon.
        let state = self.state();
        let sealed = |layer: &Arc<Layer>| ImmutableFile {
            name: format!("layer-{:016}", layer.layer),
            file: layer.file(),
            bytes: layer.bytes,
            path: layer.path.clone(),
            kind: ImmutableKind::Layer,
        };
        Ok(Sealed {
            layers: set.all().map(sealed).collect(),
            blobs: self.blobs()?,
            floor: state.floor,
            floor_commit: state.floor_commit,
        })
    }

    /// Opens a blob's file for copying.
    pub fn open_blob_file(&self, id: BlobId) -> Result<ImmutableFile, StoreError> {
        let path = self.blobs.read_path(id);
        let file = self
            .disk
            .open(&path, OpenMode::Read)
            .map_err(StoreError::io(&path))?;
        Ok(ImmutableFile {
            name: format!("{:032x}", id.0),
            bytes: file.len().map_err(StoreError::io(&path))?,
            file,
            path,
            kind: ImmutableKind::Blob,
        })
    }

    /// Reads a whole blob and verifies its digest.
    pub fn check_blob(&self, id: BlobId) -> Result<(), StoreError> {
        self.blobs.check(id)
    }

    /// Records corruption that a caller such as the backup uploader found while reading this node's files directly, so
    /// that it gets repaired.
    pub fn report(&self, error: &StoreError) {
        self.record_corruption(error);
    }

    /// Like [`report`](Self::report), for a remote reader that knows only the layer's file name.
    pub fn report_in_layer(&self, name: &str, offset: u64) {
        if let Some(layer) = self.map.set().all().find(|it| it.path.ends_with(name)) {
            self.record_corruption(&StoreError::corrupt(
                &layer.path,
                offset,
                "a block fails its checksum",
            ));
        }
    }

    /// Returns the records of all protection groups in `(after, upto]` that are on one of the given timelines, and the
    /// LSN up to which the result is complete. That LSN is below `upto` if the records exceed about `max_bytes`.
    pub fn records_in(
        &self,
        after: Lsn,
        upto: Lsn,
        histories: &[History],
        max_bytes: u64,
    ) -> Result<(Vec<Record>, Lsn), StoreError> {
        let mut found: BTreeMap<(Lsn, VolumeId), Record> = BTreeMap::new();
        let (mut bytes, mut complete) = (0, upto);
        let all = PageId(0)..=PageId(u64::MAX);
        self.visit_pages(&all, after, |record| {
            let contains_record = |history: &History| history.contains(record.origin, record.lsn);
            if record.lsn > complete || !histories.iter().any(contains_record) {
                return;
            }
            let weight = record.weight() as u64;
            if found
                .insert((record.lsn, record.origin), record.clone())
                .is_none()
            {
                bytes += weight;
            }
            while bytes > max_bytes && found.len() > 1 {
                if let Some((_, dropped)) = found.pop_last() {
                    bytes -= dropped.weight() as u64;
                    complete = complete.min(dropped.lsn.prev());
                }
            }
        })?;
        found.retain(|(lsn, _), _| *lsn <= complete);
        inject_bug!(RangeCutShort => complete = upto);
        Ok((found.into_values().collect(), complete))
    }

    /// Creates a node from the files already in `<dir>/layers` and `<dir>/blobs`. `layers` lists the layer numbers, and
    /// `states` describes the node's copies. The identity file is written last and makes the directory a valid node.
    pub fn adopt(
        target: &ForkTarget,
        layers: &BTreeSet<u64>,
        floor: Lsn,
        floor_commit: Option<CommitPoint>,
        states: &[CopyState],
    ) -> Result<NodeStore, StoreError> {
        let ForkTarget { disk, dir, .. } = target;
        for sub in [LAYERS, BLOBS] {
            let sub = dir.join(sub);
            disk.create_dir_all(&sub).map_err(StoreError::io(&sub))?;
            disk.sync_dir(&sub).map_err(StoreError::io(&sub))?;
        }
        let skippable_lsn = |copy: &CopyState| copy.history.first_new_lsn().prev();
        let state = State {
            copies: states.to_vec(),
            floor,
            floor_commit,
            skippable_lsn: states.first().map_or(Lsn::NONE, skippable_lsn),
            released: BTreeMap::new(),
        };
        target.finish(&state, layers)
    }
}

/// A file that a restore or a clone transfers into a node's directory.
#[derive(Clone, Copy, Debug, serde::Serialize, serde::Deserialize)]
pub enum NodeFile {
    /// A layer file, identified by its layer number.
    Layer(u64),
    /// A blob.
    Blob(BlobId),
}

impl NodeFile {
    /// The files of a restore, each with the name of its object, in download order.
    pub fn of_restore(wanted: &RestoreObjects<'_>) -> Result<Vec<(NodeFile, String)>, String> {
        let layers = wanted.layers()?.into_iter();
        let mut files =
            Vec::from_iter(layers.map(|(number, name)| (NodeFile::Layer(number), name)));
        for name in wanted.blobs() {
            let id = (name.strip_prefix("blob/")).and_then(|id| u128::from_str_radix(id, 16).ok());
            let id = id.ok_or_else(|| format!("invalid blob name {name:?} in the manifest"))?;
            files.push((NodeFile::Blob(BlobId(id)), name));
        }
        // Download the newest log first: the source soon merges and deletes those ranges, while older ranges and bases
        // last longer.
        files.sort_by_cached_key(|(_, name)| {
            Reverse(name.starts_with("log/").then(|| name.clone()))
        });
        Ok(files)
    }

    /// The file's path, given the node's directory.
    pub fn path(self, dir: &Path) -> PathBuf {
        match self {
            NodeFile::Layer(number) => layer_path(dir, number),
            NodeFile::Blob(id) => blob_path(dir, id),
        }
    }

    /// Durably writes part of the file. Repeating a write is harmless.
    pub fn write(
        self,
        disk: &dyn Disk,
        dir: &Path,
        offset: u64,
        bytes: &[u8],
    ) -> std::io::Result<()> {
        let path = self.path(dir);
        (path.parent()).map_or(Ok(()), |dir| disk.create_dir_all(dir))?;
        let mode = match disk.exists(&path) {
            true => OpenMode::ReadWrite,
            false => OpenMode::Create,
        };
        let file = disk.open(&path, mode)?;
        file.write_all_at(bytes, offset)?;
        file.sync_data()
    }
}

/// The path of a layer file, given the node's directory.
pub fn layer_path(dir: &Path, number: u64) -> PathBuf {
    dir.join(LAYERS).join(format!("layer-{number:016}"))
}

/// The path of a blob file, given the node's directory.
pub fn blob_path(dir: &Path, id: BlobId) -> PathBuf {
    dir.join(BLOBS).join(format!("blob-{:032x}", id.0))
}

/// The layer number (file id) given to a temporary layer that is built in memory.
const TEMP_LAYER_NUMBER: u64 = 1;

/// Encodes records as one delta layer.
pub fn encode_range(mut records: Vec<Record>) -> Result<LogRange, StoreError> {
    records.sort_by_key(|record| (record.page, record.lsn, record.origin));
    write(Merge::new(vec![Records::Memory(records.into_iter())]))
}

/// Merges encoded delta layers into one.
pub fn merge_ranges(files: &[Vec<u8>]) -> Result<LogRange, StoreError> {
    let dir = in_memory_dir();
    let mut sources = Vec::new();
    for (number, bytes) in (TEMP_LAYER_NUMBER + 1..).zip(files) {
        let layer = Arc::new(open(&dir, number, bytes)?);
        sources.push(Records::Layer(LayerRecords::new(
            layer,
            PageId(0),
            Arc::default(),
        )?));
    }
    write(Merge::new(sources))
}

/// Returns the commits in an encoded layer file, in LSN order. An image layer has none.
pub fn commits_in(bytes: &[u8]) -> Result<Vec<CommitPoint>, StoreError> {
    let layer = open(&in_memory_dir(), TEMP_LAYER_NUMBER, bytes)?;
    if layer.kind() == LayerKind::Image {
        return Ok(Vec::new());
    }
    let mut commits = Vec::new();
    for block in &layer.meta()?.commits {
        commits.extend(layer.commits(block)?);
    }
    Ok(commits)
}

fn in_memory_dir() -> LayerDir {
    LayerDir {
        disk: Arc::new(MemDisk::new()),
        dir: PathBuf::from("/range"),
    }
}

fn open(dir: &LayerDir, number: u64, bytes: &[u8]) -> Result<Layer, StoreError> {
    let path = dir.path(number);
    dir.disk
        .create_dir_all(&dir.dir)
        .map_err(StoreError::io(&dir.dir))?;
    let file = dir
        .disk
        .open(&path, OpenMode::Create)
        .map_err(StoreError::io(&path))?;
    file.write_all_at(bytes, 0).map_err(StoreError::io(&path))?;
    Layer::open(dir, number)
}

fn write(mut records: Merge<Records>) -> Result<LogRange, StoreError> {
    let dir = in_memory_dir();
    dir.disk
        .create_dir_all(&dir.dir)
        .map_err(StoreError::io(&dir.dir))?;
    let mut writer = DeltaWriter::create(&dir, TEMP_LAYER_NUMBER)?;
    let mut range = LogRange::default();
    while let Some(record) = records.next()? {
        range.commits.extend(commit_of(&record));
        range.blobs.extend(Op::blob_in(&record.op));
        range.records += 1;
        writer.push(&record)?;
    }
    range
        .commits
        .sort_by_key(|commit| (commit.lsn, commit.origin));
    let commits = range.commits.iter().copied().map(Ok);
    let layer = writer.finish(commits, Lsn::NONE, &[])?;
    range.bytes = vec![0; layer.bytes as usize];
    let file = layer.file();
    file.read_exact_at(&mut range.bytes, 0)
        .map_err(StoreError::io(&layer.path))?;
    Ok(range)
}
