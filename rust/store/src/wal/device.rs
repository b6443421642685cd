//! One WAL: its shape, its tail, and its trim mark.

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

/// Sizes of a log.
#[derive(Clone, Copy, Debug)]
pub struct LogConfig {
    /// Bytes of a file, rounded down to whole stripes.
    pub file_bytes: u64,
    /// Spare files kept for reuse; more are removed.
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

/// What is fixed for the life of a log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shape {
    pub(super) nodes: NodeSet,
    pub(super) salt: u64,
    pub(super) stripes_per_file: u64,
    spare_files_max: usize,
}

impl Shape {
    pub(super) fn new(nodes: NodeSet, salt: u64, config: LogConfig) -> Shape {
        let stripe_bytes = (nodes.len().max(1) * BLOCK_BYTES) as u64;
        Shape {
            nodes,
            salt,
            stripes_per_file: (config.file_bytes / stripe_bytes).max(1),
            spare_files_max: config.spare_files_max,
        }
    }

    pub(super) fn files(&self, disk: Arc<dyn Disk>, dir: &Path) -> LogFiles {
        LogFiles::new(disk, dir, self.file_bytes(), self.spare_files_max)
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
    /// Its bytes as they are on disk; during an append, those of the stripes after it too.
    pub(super) buf: Vec<u8>,
    pub(super) stripe: u64,
    /// Bytes used in each of its blocks.
    pub(super) at: usize,
    /// The next group.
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

/// One WAL, which some nodes of one disk share.
///
/// One append at a time; `used_bytes`, `position`, `trim` and `prepare` never wait for one.
#[derive(Debug)]
pub struct LogDevice {
    pub(super) dir: PathBuf,
    pub(super) shape: Shape,
    pub(super) files: LogFiles,
    pub(super) tail: Mutex<Tail>,
    pub(super) points: Mutex<Points>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Points {
    pub(super) end: Position,
    pub(super) trimmed: Position,
    /// The newest trim mark that is on disk: only what is before it may be overwritten or removed.
    pub(super) trimmed_durable: Position,
}

impl LogDevice {
    /// Makes an empty log in `dir` for the nodes of one disk. `salt` is any number that other logs are unlikely to have.
    pub fn create(
        disk: Arc<dyn Disk>,
        dir: &Path,
        nodes: NodeSet,
        salt: u64,
        config: LogConfig,
    ) -> Result<LogDevice, LogError> {
        LogDevice::create_at(disk, dir, Shape::new(nodes, salt, config), Position::START)
    }

    /// Makes an empty log that counts everything before `start` as trimmed.
    pub(super) fn create_at(
        disk: Arc<dyn Disk>,
        dir: &Path,
        shape: Shape,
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
        Ok(LogDevice::with(dir, shape, files, tail, start))
    }

    /// Opens a log and gives back what nodes had accepted since the last trim. A torn tail is cut, damaged blocks are
    /// healed from those of other nodes; what is damaged in all of them is an error.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        nodes: NodeSet,
        salt: u64,
        config: LogConfig,
    ) -> Result<(LogDevice, Replay), LogError> {
        LogDevice::open_as(disk, dir, Shape::new(nodes, salt, config))
    }

    pub(super) fn open_as(
        disk: Arc<dyn Disk>,
        dir: &Path,
        shape: Shape,
    ) -> Result<(LogDevice, Replay), LogError> {
        let (log, mut replay) = LogDevice::inspect(disk, dir, shape)?;
        std::mem::take(&mut replay.healing).apply()?;
        Ok((log, replay))
    }

    /// Opens a log without changing a record. It must not be written before the replay's healing is applied.
    pub(super) fn inspect(
        disk: Arc<dyn Disk>,
        dir: &Path,
        shape: Shape,
    ) -> Result<(LogDevice, Replay), LogError> {
        let files = shape.files(disk, dir);
        let (tail, trimmed, replay) = replay::replay(&files, &shape)?;
        Ok((LogDevice::with(dir, shape, files, tail, trimmed), replay))
    }

    fn with(dir: &Path, shape: Shape, files: LogFiles, tail: Tail, trimmed: Position) -> LogDevice {
        let points = Points {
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

    /// Makes the next file ahead of need, so that no append waits for zeros. The shell calls it in the background, again as long as
    /// it says true.
    pub fn prepare(&self) -> Result<bool, LogError> {
        self.release()?;
        let stripe_bytes = self.shape.stripe_bytes() as u64;
        self.files.prepare(self.position().stripe * stripe_bytes)
    }

    /// The end of the log: everything appended so far is before it.
    pub fn position(&self) -> Position {
        self.points.lock().end
    }

    /// Gives up what is before `position`. To be called when all nodes of the device have it in layers that are on
    /// disk. The mark itself becomes durable with a later stripe: until then a replay gives entries that are already
    /// in layers, which is harmless.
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

    /// Recycles files that a replay would not look at.
    pub(super) fn release(&self) -> Result<(), LogError> {
        let durable = self.points.lock().trimmed_durable;
        self.files.release(self.shape.generation(durable.stripe))
    }

    /// Removes the files that a WAL at rest does not need. Appends wait meanwhile.
    ///
    /// Files are kept until the trim mark is on disk, and without appends no new stripe takes it there. So the last stripe
    /// is written again with the mark in its headers. A header lies in one sector, so a torn write leaves the old or the new.
    pub fn shrink(&self) -> Result<(), LogError> {
        let mut tail = self.tail.lock();
        let Points {
            trimmed,
            trimmed_durable,
            ..
        } = *self.points.lock();
        let Shape { nodes, salt, .. } = self.shape;
        if tail.poison.is_some() {
            return Ok(());
        }
        let generation = self.shape.generation(trimmed.stripe);
        if generation > self.shape.generation(trimmed_durable.stripe) {
            let stripe = tail.stripe;
            block::set_mark(&mut tail.buf, nodes, salt, stripe, trimmed);
            tail.doubt_last_stripe();
            self.erase_rolled_back(&mut tail)?;
            self.points.lock().trimmed_durable = trimmed;
        }
        drop(tail);
        self.files
            .release_keeping(generation, self.files.spares_at_rest())
    }

    /// Bytes between the trim position and the end: what opening would have to read.
    pub fn used_bytes(&self) -> u64 {
        let points = *self.points.lock();
        if points.end.group == points.trimmed.group {
            return 0;
        }
        (points.end.stripe - points.trimmed.stripe + 1) * self.shape.stripe_bytes() as u64
    }

    /// Where it lies.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The nodes whose log it is.
    pub fn nodes(&self) -> NodeSet {
        self.shape.nodes
    }

    /// Fails if a file was removed, moved or truncated since the log was opened.
    pub(super) fn check(&self) -> Result<(), LogError> {
        self.files.check(self.shape.stripe_bytes() as u64)
    }
}
