//! Writes a layer file: streams the blocks, adds the meta block and both footers, syncs once, and renames the file.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_page::{Lsn, PageId, skip_if_bug};
use aurora_redo::{BlobId, Op, Record};
use bytes::Bytes;

use super::bloom::Bloom;
use super::entry::{self, ImageEntry};
use super::footer::{BlockEntry, CommitBlock, FRONT_BYTES, Footer, ImageCandidate, Meta};
use super::memory::commit_of;
use super::{Layer, frame};
use crate::disk::{Disk, DiskFile, OpenMode, STEP_BYTES};
use crate::error::StoreError;
use crate::types::{CommitPoint, LayerKind};

/// Records are cut into blocks of about this size before compression.
const BLOCK_BYTES: usize = 16 << 10;
const IMAGES_PER_BLOCK: usize = 128;
const COMMITS_PER_BLOCK: usize = 4096;
/// The write buffer is small so that commits do not wait long for the CPU: the runtime makes background threads yield
/// between writes.
const BUFFER_BYTES: usize = 32 << 10;
const TEMP_PREFIX: &str = "new-";
const LAYER_PREFIX: &str = "layer-";

/// Where a node keeps its layers.
#[derive(Clone, Debug)]
pub(crate) struct LayerDir {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
}

impl LayerDir {
    fn temp_path(&self, layer: u64) -> PathBuf {
        self.dir.join(format!("{TEMP_PREFIX}{layer:016}"))
    }

    pub(crate) fn path(&self, layer: u64) -> PathBuf {
        self.dir.join(format!("{LAYER_PREFIX}{layer:016}"))
    }

    /// Returns the sorted numbers of the layer files, and removes unfinished files.
    pub(crate) fn list(&self) -> Result<Vec<u64>, StoreError> {
        let names = list_and_clean(&*self.disk, &self.dir, TEMP_PREFIX)?;
        let number = |name: &String| name.strip_prefix(LAYER_PREFIX)?.parse().ok();
        let mut layers: Vec<u64> = names.iter().filter_map(number).collect();
        layers.sort_unstable();
        Ok(layers)
    }

    pub(crate) fn remove(&self, layer: u64) -> Result<(), StoreError> {
        let path = self.path(layer);
        self.disk.remove_file(&path).map_err(StoreError::io(&path))
    }

    /// Makes the removal of layers durable.
    pub(crate) fn sync(&self) -> Result<(), StoreError> {
        self.disk
            .sync_dir(&self.dir)
            .map_err(StoreError::io(&self.dir))
    }
}

/// A layer file that is being written. Dropping it before it is finished deletes the file.
#[derive(Debug)]
struct NewFile {
    dir: LayerDir,
    layer: u64,
    temp: PathBuf,
    file: Arc<dyn DiskFile>,
    is_renamed: bool,
}

impl NewFile {
    fn create(dir: &LayerDir, layer: u64) -> Result<NewFile, StoreError> {
        let temp = dir.temp_path(layer);
        let file = dir
            .disk
            .open(&temp, OpenMode::Create)
            .map_err(StoreError::io(&temp))?;
        Ok(NewFile {
            dir: dir.clone(),
            layer,
            temp,
            file,
            is_renamed: false,
        })
    }

    fn write(&self, bytes: &[u8], at: u64, needs_writeback: bool) -> Result<(), StoreError> {
        let written = self.file.write_all_at(bytes, at);
        let result = written.and_then(|()| match needs_writeback {
            true => self.file.write_back(),
            false => Ok(()),
        });
        result.map_err(StoreError::io(&self.temp))
    }

    /// Writes the front footer and makes the file durable under its final name.
    fn finish(mut self, footer: &Footer, bytes: u64, meta: Arc<Meta>) -> Result<Layer, StoreError> {
        self.write(&footer.encode_front(), 0, false)?;
        let failed = StoreError::io(&self.temp);
        skip_if_bug!(LayerNotSynced, self.file.sync_data().map_err(failed)?);
        let path = self.dir.path(self.layer);
        self.dir
            .disk
            .rename(&self.temp, &path)
            .map_err(StoreError::io(&path))?;
        self.is_renamed = true;
        self.dir
            .disk
            .sync_dir(&self.dir.dir)
            .map_err(StoreError::io(&path))?;
        let (file, footer) = (self.file.clone(), footer.clone());
        Ok(Layer::new(
            self.layer,
            path,
            file,
            footer,
            bytes,
            Some(meta),
        ))
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        if !self.is_renamed {
            // A failure is harmless: the next open removes the file.
            let _ = self.dir.disk.remove_file(&self.temp);
        }
    }
}

/// A buffered writer that sends the same bytes to one new file per node.
#[derive(Debug)]
struct FanOutWriter {
    /// Each node's file or its error. One file's failure does not stop the others.
    files: Vec<Result<NewFile, StoreError>>,
    buf: Vec<u8>,
    flushed: u64,
    written_back: u64,
}

impl FanOutWriter {
    fn create(dir: &LayerDir, layer: u64) -> Result<FanOutWriter, StoreError> {
        let file = NewFile::create(dir, layer)?;
        let mut buf = Vec::with_capacity(BUFFER_BYTES);
        buf.resize(FRONT_BYTES, 0);
        Ok(FanOutWriter {
            files: vec![Ok(file)],
            buf,
            flushed: 0,
            written_back: 0,
        })
    }

    fn position(&self) -> u64 {
        self.flushed + self.buf.len() as u64
    }

    fn write_block(&mut self, raw: &[u8], compress: bool) -> Result<(u64, u32), StoreError> {
        let offset = self.position();
        frame::put_block(&mut self.buf, raw, compress);
        let len = (self.position() - offset) as u32;
        if self.buf.len() >= BUFFER_BYTES {
            self.flush()?;
        }
        Ok((offset, len))
    }

    /// Writes the buffer to every file. If all have failed, removes and returns the first file's error.
    fn flush(&mut self) -> Result<(), StoreError> {
        let needs_writeback = self.position() - self.written_back >= STEP_BYTES;
        for file in &mut self.files {
            let written = match file {
                Ok(file) => file.write(&self.buf, self.flushed, needs_writeback),
                Err(_) => continue,
            };
            if let Err(error) = written {
                *file = Err(error);
            }
        }
        self.flushed += self.buf.len() as u64;
        if needs_writeback {
            self.written_back = self.flushed;
        }
        self.buf.clear();
        match self.files.iter().any(Result::is_ok) {
            true => Ok(()),
            false => self.files.remove(0).map(drop),
        }
    }

    fn write_trailer(&mut self, footer: &mut Footer, meta: &Meta) -> Result<(), StoreError> {
        (footer.meta_offset, footer.meta_len) = self.write_block(&meta.encode(), true)?;
        self.buf.extend_from_slice(&footer.encode_back());
        self.flush()
    }

    fn finish(mut self, mut footer: Footer, meta: Meta) -> NodeResults {
        if let Err(first) = self.write_trailer(&mut footer, &meta) {
            return self.into_errors(first);
        }
        let (bytes, meta) = (self.flushed, Arc::new(meta));
        let finish = |file: NewFile| file.finish(&footer, bytes, meta.clone());
        let files = self.files.into_iter();
        files.map(|file| file.and_then(finish)).collect()
    }

    /// Returns one error per output file after all have failed. `first` is the error that [`FanOutWriter::flush`] returned.
    fn into_errors(self, first: StoreError) -> NodeResults {
        let others = self.files.into_iter().filter_map(Result::err);
        std::iter::once(first).chain(others).map(Err).collect()
    }
}

/// The result of writing one layer to several nodes, starting with the writer's own node.
pub(crate) type NodeResults = Vec<Result<Layer, StoreError>>;

/// Unwraps the result of a write to a single node.
fn single_result(written: NodeResults) -> Result<Layer, StoreError> {
    debug_assert_eq!(written.len(), 1, "the layer has one destination");
    written.into_iter().next().expect("a writer has a file")
}

/// Lists the names in `dir`, and deletes the files whose names begin with `temp`, which a crash has left unfinished.
pub(crate) fn list_and_clean(
    disk: &dyn Disk,
    dir: &Path,
    temp: &str,
) -> Result<Vec<String>, StoreError> {
    let names = disk.list(dir).map_err(StoreError::io(dir))?;
    for name in names.iter().filter(|name| name.starts_with(temp)) {
        let path = dir.join(name);
        disk.remove_file(&path).map_err(StoreError::io(&path))?;
    }
    Ok(names)
}

/// The minimum and maximum of the values added.
#[derive(Clone, Copy, Debug)]
struct MinMax {
    first: u64,
    last: u64,
}

impl Default for MinMax {
    fn default() -> MinMax {
        MinMax {
            first: u64::MAX,
            last: 0,
        }
    }
}

impl MinMax {
    fn add(&mut self, n: u64) {
        self.first = self.first.min(n);
        self.last = self.last.max(n);
    }

    fn first(&self) -> u64 {
        self.first.min(self.last)
    }
}

/// The statistics and index entries that both kinds of layer writer collect.
#[derive(Debug, Default)]
struct LayerStats {
    entries: u64,
    weight: u64,
    pages: MinMax,
    lsns: MinMax,
    block_pages: MinMax,
    block_lsns: MinMax,
    distinct_pages: Vec<u64>,
    blocks: Vec<BlockEntry>,
}

impl LayerStats {
    fn add(&mut self, page: PageId, lsn: Lsn, weight: u64) {
        debug_assert!(
            self.distinct_pages.last().is_none_or(|p| *p <= page.0),
            "a layer is written in page order"
        );
        self.entries += 1;
        self.weight += weight;
        self.pages.add(page.0);
        self.lsns.add(lsn.0);
        self.block_pages.add(page.0);
        self.block_lsns.add(lsn.0);
        if self.distinct_pages.last() != Some(&page.0) {
            self.distinct_pages.push(page.0);
        }
    }

    fn end_block(&mut self, (offset, len): (u64, u32)) {
        self.blocks.push(BlockEntry {
            first_page: self.block_pages.first(),
            last_page: self.block_pages.last,
            first_lsn: self.block_lsns.first(),
            last_lsn: self.block_lsns.last,
            offset,
            len,
        });
        self.block_pages = MinMax::default();
        self.block_lsns = MinMax::default();
    }

    fn footer(&self, kind: LayerKind, floor: Lsn, replaced: &[u64]) -> Footer {
        Footer {
            kind,
            entries: self.entries,
            first_page: PageId(self.pages.first()),
            last_page: PageId(self.pages.last),
            first_lsn: Lsn(self.lsns.first()),
            last_lsn: Lsn(self.lsns.last),
            weight: self.weight,
            floor,
            meta_offset: 0,
            meta_len: 0,
            replaced: replaced.to_vec(),
        }
    }
}

/// Writes a delta layer. Records must be pushed in (page, LSN, origin) order.
#[derive(Debug)]
pub(crate) struct DeltaWriter {
    out: FanOutWriter,
    block: Vec<u8>,
    last: entry::DeltaBase,
    stats: LayerStats,
    image_candidates: Vec<ImageCandidate>,
    page: Option<ImageCandidate>,
    blobs: BTreeSet<BlobId>,
}

impl DeltaWriter {
    pub(crate) fn create(dir: &LayerDir, layer: u64) -> Result<DeltaWriter, StoreError> {
        Ok(DeltaWriter {
            out: FanOutWriter::create(dir, layer)?,
            block: Vec::with_capacity(BLOCK_BYTES * 2),
            last: entry::DeltaBase::default(),
            stats: LayerStats::default(),
            image_candidates: Vec::new(),
            page: None,
            blobs: BTreeSet::new(),
        })
    }

    /// Also writes the layer to other nodes, each given by its directory and layer number.
    pub(crate) fn also_write_to(&mut self, destinations: &[(LayerDir, u64)]) {
        debug_assert!(
            self.is_empty(),
            "destinations are added before the first record"
        );
        let create = |(dir, layer): &(LayerDir, u64)| NewFile::create(dir, *layer);
        self.out.files.extend(destinations.iter().map(create));
    }

    pub(crate) fn push(&mut self, record: &Record) -> Result<(), StoreError> {
        let before = self.block.len();
        entry::put_record(&mut self.block, record, &mut self.last);
        let bytes = (self.block.len() - before) as u64;
        self.stats.add(record.page, record.lsn, bytes);
        self.track_image_candidate(record, bytes);
        self.blobs.extend(Op::blob_in(&record.op));
        if self.block.len() >= BLOCK_BYTES {
            self.end_block()?;
        }
        Ok(())
    }

    fn track_image_candidate(&mut self, record: &Record, bytes: u64) {
        let is_freed = Op::encoded_frees_page(&record.op);
        match &mut self.page {
            Some(candidate) if candidate.page == record.page => {
                candidate.bytes += bytes;
                candidate.last_lsn = record.lsn;
                candidate.is_freed = is_freed;
            }
            page => {
                let new = ImageCandidate {
                    page: record.page,
                    bytes,
                    first_lsn: record.lsn,
                    last_lsn: record.lsn,
                    is_freed,
                };
                self.image_candidates
                    .extend(page.replace(new).filter(ImageCandidate::is_worth_listing));
            }
        }
    }

    /// Pushes all of `records`, and returns the commits among them in order.
    pub(crate) fn push_all(
        &mut self,
        records: impl Iterator<Item = Result<impl Borrow<Record>, StoreError>>,
    ) -> Result<Vec<CommitPoint>, StoreError> {
        let mut commits = Vec::new();
        for record in records {
            let record = record?;
            commits.extend(commit_of(record.borrow()));
            self.push(record.borrow())?;
        }
        commits.sort_by_key(|c| (c.lsn, c.origin));
        Ok(commits)
    }

    fn end_block(&mut self) -> Result<(), StoreError> {
        if !self.block.is_empty() {
            let location = self.out.write_block(&self.block, true)?;
            self.stats.end_block(location);
            self.block.clear();
            self.last = entry::DeltaBase::default();
        }
        Ok(())
    }

    /// Bytes written so far.
    pub(crate) fn bytes(&self) -> u64 {
        self.out.position()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.stats.entries == 0
    }

    /// Adds the commits, ascending by LSN, and makes the layer durable.
    pub(crate) fn finish(
        self,
        commits: impl Iterator<Item = Result<CommitPoint, StoreError>>,
        floor: Lsn,
        replaced: &[u64],
    ) -> Result<Layer, StoreError> {
        single_result(self.finish_all(commits, floor, replaced))
    }

    /// Like [`finish`](Self::finish), but returns a result for each node.
    pub(crate) fn finish_all(
        mut self,
        commits: impl Iterator<Item = Result<CommitPoint, StoreError>>,
        floor: Lsn,
        replaced: &[u64],
    ) -> NodeResults {
        let commits = match self.end_block().and_then(|()| self.write_commits(commits)) {
            Ok(commits) => commits,
            Err(first) => return self.into_errors(first),
        };
        self.image_candidates
            .extend(self.page.take().filter(ImageCandidate::is_worth_listing));
        let footer = self.stats.footer(LayerKind::Delta, floor, replaced);
        let meta = Meta {
            blocks: self.stats.blocks,
            commits,
            image_candidates: self.image_candidates,
            blobs: self.blobs.into_iter().collect(),
            bloom: Bloom::build(&self.stats.distinct_pages),
        };
        self.out.finish(footer, meta)
    }

    /// Returns one error per node after writing has failed on all of them. `first` is the error that the write
    /// returned.
    pub(crate) fn into_errors(self, first: StoreError) -> NodeResults {
        self.out.into_errors(first)
    }

    fn write_commits(
        &mut self,
        mut commits: impl Iterator<Item = Result<CommitPoint, StoreError>>,
    ) -> Result<Vec<CommitBlock>, StoreError> {
        let mut blocks = Vec::new();
        loop {
            let batch: Vec<CommitPoint> = commits
                .by_ref()
                .take(COMMITS_PER_BLOCK)
                .collect::<Result<_, _>>()?;
            let (Some(first), Some(last)) = (batch.first(), batch.last()) else {
                return Ok(blocks);
            };
            let mut raw = Vec::new();
            entry::put_commits(&mut raw, &batch);
            let (offset, len) = self.out.write_block(&raw, true)?;
            blocks.push(CommitBlock {
                first_lsn: first.lsn.0,
                last_lsn: last.lsn.0,
                first_time: batch
                    .iter()
                    .map(|c| c.time_us)
                    .min()
                    .unwrap_or(first.time_us),
                last_time: batch
                    .iter()
                    .map(|c| c.time_us)
                    .max()
                    .unwrap_or(last.time_us),
                offset,
                len,
            });
        }
    }
}

/// Writes an image layer of sealed (compressed) pages. Images must be pushed in (page, LSN, origin) order.
#[derive(Debug)]
pub(crate) struct ImageWriter {
    out: FanOutWriter,
    listing: Vec<ImageEntry>,
    stats: LayerStats,
}

impl ImageWriter {
    pub(crate) fn create(dir: &LayerDir, layer: u64) -> Result<ImageWriter, StoreError> {
        Ok(ImageWriter {
            out: FanOutWriter::create(dir, layer)?,
            listing: Vec::new(),
            stats: LayerStats::default(),
        })
    }

    /// Writes one image. Uses only the key of `image`, and assigns the offset and length itself.
    pub(crate) fn push(&mut self, image: &ImageEntry, sealed: &Bytes) -> Result<(), StoreError> {
        let (offset, len) = self.out.write_block(sealed, false)?;
        self.listing.push(ImageEntry {
            offset,
            len,
            ..*image
        });
        self.stats.add(image.page, image.lsn, u64::from(len));
        if self.listing.len() >= IMAGES_PER_BLOCK {
            self.end_block()?;
        }
        Ok(())
    }

    fn end_block(&mut self) -> Result<(), StoreError> {
        if !self.listing.is_empty() {
            let mut raw = Vec::new();
            entry::put_images(&mut raw, &self.listing);
            let location = self.out.write_block(&raw, true)?;
            self.stats.end_block(location);
            self.listing.clear();
        }
        Ok(())
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.out.position()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.stats.entries == 0
    }

    /// Makes the layer durable.
    pub(crate) fn finish(mut self, floor: Lsn, replaced: &[u64]) -> Result<Layer, StoreError> {
        self.end_block()?;
        let footer = self.stats.footer(LayerKind::Image, floor, replaced);
        let bloom = Bloom::build(&self.stats.distinct_pages);
        let meta = Meta {
            blocks: self.stats.blocks,
            bloom,
            ..Meta::default()
        };
        single_result(self.out.finish(footer, meta))
    }
}
