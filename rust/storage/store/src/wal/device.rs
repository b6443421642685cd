//! A single WAL: its geometry, its tail (the stripe being filled), and its trim mark (where replay starts).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_proto::NodeSet;
use parking_lot::Mutex;

use super::Position;
use super::block::{self, BLOCK_BYTES, HEADER_BYTES};
use super::files::LogFiles;
use super::replay::{self, Replay};
use super::rollback::Rollback;
use crate::disk::Disk;
use crate::error::LogError;

/// The file size and the number of spare files of a WAL.
#[derive(Clone, Copy, Debug)]
pub struct LogConfig {
    /// The size of each WAL file in bytes, which is rounded down to whole stripes.
    pub file_bytes: u64,
    /// The maximum number of spare files kept for reuse. Any others are deleted.
    pub spare_files_max: usize,
}

impl Default for LogConfig {
    fn default() -> Self {
        LogConfig {
            file_bytes: 16 << 20,
            spare_files_max: 4,
        }
    }
}

/// The parameters of a WAL that never change.
#[derive(Clone, Copy, Debug)]
pub(super) struct WalGeometry {
    pub(super) nodes: NodeSet,
    pub(super) salt: u64,
    pub(super) stripes_per_file: u64,
    spare_files_max: usize,
}

impl WalGeometry {
    pub(super) fn new(nodes: NodeSet, salt: u64, config: LogConfig) -> WalGeometry {
        let stripe_bytes = (nodes.len().max(1) * BLOCK_BYTES) as u64;
        WalGeometry {
            nodes,
            salt,
            stripes_per_file: (config.file_bytes / stripe_bytes).max(1),
            spare_files_max: config.spare_files_max,
        }
    }

    pub(super) fn files(&self, disk: Arc<dyn Disk>, dir: &Path) -> LogFiles {
        LogFiles::new(disk, dir, self.file_bytes(), self.spare_files_max)
    }

    /// What a sealed group is bound to, so that it is valid only in this WAL and at this position.
    pub(super) fn cipher_context(&self, group: u64) -> [u8; 16] {
        (u128::from(group) << 64 | u128::from(self.salt)).to_le_bytes()
    }

    pub(super) fn stripe_bytes(&self) -> usize {
        self.nodes.len() * BLOCK_BYTES
    }

    pub(super) fn file_bytes(&self) -> u64 {
        self.stripes_per_file * self.stripe_bytes() as u64
    }

    pub(super) fn generation(&self, stripe: u64) -> u64 {
        stripe / self.stripes_per_file
    }

    pub(super) fn offset(&self, stripe: u64) -> u64 {
        stripe % self.stripes_per_file * self.stripe_bytes() as u64
    }
}

/// The stripe that is being filled.
#[derive(Debug)]
pub(super) struct Tail {
    /// The stripe's bytes as they are on disk. During an append, also those of the following stripes.
    pub(super) buf: Vec<u8>,
    pub(super) stripe: u64,
    /// Bytes used in each of its blocks.
    pub(super) at: usize,
    /// The sequence number of the next append.
    pub(super) group: u64,
    pub(super) body: Vec<u8>,
    pub(super) poison: Option<String>,
    pub(super) rollback: Rollback,
}

impl Tail {
    pub(super) fn new(buf: Vec<u8>, stripe: u64, at: usize, group: u64) -> Tail {
        Tail {
            buf,
            stripe,
            at,
            group,
            body: Vec::new(),
            poison: None,
            rollback: Rollback::default(),
        }
    }

    pub(super) fn position(&self) -> Position {
        Position {
            group: self.group,
            stripe: self.stripe,
        }
    }
}

/// A WAL that several nodes on one disk share.
///
/// Appends are serialised. `used_bytes`, `position`, `trim` and `prepare` never wait for an append.
#[derive(Debug)]
pub struct LogDevice {
    pub(super) dir: PathBuf,
    pub(super) shape: WalGeometry,
    pub(super) files: LogFiles,
    pub(super) tail: Mutex<Tail>,
    pub(super) points: Mutex<Positions>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Positions {
    pub(super) end: Position,
    pub(super) trimmed: Position,
    /// The newest trim mark that is on disk. Only data before it may be overwritten or removed.
    pub(super) trimmed_durable: Position,
}

impl LogDevice {
    /// Creates an empty WAL in `dir` for the nodes of one disk. `salt` seeds the checksums, and should differ from that
    /// of other WALs.
    pub fn create(
        disk: Arc<dyn Disk>,
        dir: &Path,
        nodes: NodeSet,
        salt: u64,
        config: LogConfig,
    ) -> Result<LogDevice, LogError> {
        LogDevice::create_at(
            disk,
            dir,
            WalGeometry::new(nodes, salt, config),
            Position::START,
        )
    }

    /// Creates an empty WAL that begins at position `start`, as if all earlier appends had been trimmed.
    pub(super) fn create_at(
        disk: Arc<dyn Disk>,
        dir: &Path,
        shape: WalGeometry,
        start: Position,
    ) -> Result<LogDevice, LogError> {
        assert!(!shape.nodes.is_empty(), "a log has at least one node");
        let missing = dir.ancestors().take_while(|path| !disk.exists(path));
        let parents: Vec<&Path> = dir
            .ancestors()
            .skip(1)
            .take(missing.count().max(1))
            .collect();
        disk.create_dir_all(dir).map_err(LogError::io(dir))?;
        let files = shape.files(disk.clone(), dir);
        files.begin()?;
        for parent in parents {
            disk.sync_dir(parent).map_err(LogError::io(parent))?;
        }
        let mut buf = Vec::new();
        block::push_stripe(&mut buf, shape.nodes, shape.salt, start.stripe, start);
        let tail = Tail::new(buf, start.stripe, HEADER_BYTES, start.group);
        Ok(LogDevice::from_parts(dir, shape, files, tail, start))
    }

    /// Opens a WAL and returns the entries appended since the last trim. Truncates a torn tail, and repairs a corrupt
    /// block from the other blocks of its stripe. Fails if data is corrupt in all of them.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        nodes: NodeSet,
        salt: u64,
        config: LogConfig,
    ) -> Result<(LogDevice, Replay), LogError> {
        LogDevice::open_as(disk, dir, WalGeometry::new(nodes, salt, config))
    }

    pub(super) fn open_as(
        disk: Arc<dyn Disk>,
        dir: &Path,
        shape: WalGeometry,
    ) -> Result<(LogDevice, Replay), LogError> {
        let (log, mut replay) = LogDevice::inspect(disk, dir, shape)?;
        std::mem::take(&mut replay.pending_repairs).apply()?;
        Ok((log, replay))
    }

    /// Opens and replays a WAL without writing to its files, although leftover temporary files are removed. The caller
    /// must apply the returned `pending_repairs` before the first append.
    pub(super) fn inspect(
        disk: Arc<dyn Disk>,
        dir: &Path,
        shape: WalGeometry,
    ) -> Result<(LogDevice, Replay), LogError> {
        let files = shape.files(disk, dir);
        let (tail, trimmed, replay) = replay::replay(&files, &shape)?;
        Ok((
            LogDevice::from_parts(dir, shape, files, tail, trimmed),
            replay,
        ))
    }

    fn from_parts(
        dir: &Path,
        shape: WalGeometry,
        files: LogFiles,
        tail: Tail,
        trimmed: Position,
    ) -> LogDevice {
        let points = Positions {
            end: tail.position(),
            trimmed,
            trimmed_durable: trimmed,
        };
        LogDevice {
            dir: dir.to_path_buf(),
            shape,
            files,
            tail: Mutex::new(tail),
            points: Mutex::new(points),
        }
    }

    /// Does one step of preallocating file space, so that appends need not wait for zero-filling. The runtime calls it
    /// in the background until it returns false.
    pub fn prepare(&self) -> Result<bool, LogError> {
        self.release()?;
        let stripe_bytes = self.shape.stripe_bytes() as u64;
        self.files.prepare(self.position().stripe * stripe_bytes)
    }

    /// The end of the log: everything appended so far is before it.
    pub fn position(&self) -> Position {
        self.points.lock().end
    }

    /// Discards the log before `position`. All nodes of the device must have flushed those records to layer files.
    ///
    /// The trim mark becomes durable with a later stripe. Until then, a replay also returns flushed entries, which is
    /// harmless.
    pub fn trim(&self, position: Position) -> Result<(), LogError> {
        let mut points = self.points.lock();
        assert!(
            position <= points.end,
            "only what was appended can be trimmed"
        );
        points.trimmed = points.trimmed.max(position);
        drop(points);
        self.release()
    }

    /// Recycles the files before the durable trim mark.
    pub(super) fn release(&self) -> Result<(), LogError> {
        let durable = self.points.lock().trimmed_durable;
        self.files.release(self.shape.generation(durable.stripe))
    }

    /// Removes the files that an idle WAL does not need. Blocks appends meanwhile.
    ///
    /// Files are kept until the trim mark is durable, but an idle WAL writes no new stripe that could carry the mark.
    /// So the last stripe is rewritten with the mark in its headers. A header fits in one sector, so it cannot be torn.
    pub fn shrink(&self) -> Result<(), LogError> {
        let mut tail = self.tail.lock();
        let Positions {
            trimmed,
            trimmed_durable,
            ..
        } = *self.points.lock();
        let WalGeometry { nodes, salt, .. } = self.shape;
        if tail.poison.is_some() {
            return Ok(());
        }
        let generation = self.shape.generation(trimmed.stripe);
        if generation > self.shape.generation(trimmed_durable.stripe) {
            let stripe = tail.stripe;
            block::set_mark(&mut tail.buf, nodes, salt, stripe, trimmed);
            tail.mark_last_stripe_dirty();
            self.erase_rolled_back(&mut tail)?;
            self.points.lock().trimmed_durable = trimmed;
        }
        drop(tail);
        self.files
            .release_keeping(generation, self.files.idle_spares())
    }

    /// The number of bytes between the trim mark and the end of the WAL, which a restart would have to replay.
    pub fn used_bytes(&self) -> u64 {
        let points = *self.points.lock();
        if points.end.group == points.trimmed.group {
            return 0;
        }
        (points.end.stripe - points.trimmed.stripe + 1) * self.shape.stripe_bytes() as u64
    }

    /// The WAL's directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The nodes that have a block in each stripe.
    pub fn nodes(&self) -> NodeSet {
        self.shape.nodes
    }

    /// Fails if a file was removed, moved or truncated since the log was opened.
    pub(super) fn check(&self) -> Result<(), LogError> {
        self.files.check(self.shape.stripe_bytes() as u64)
    }
}
