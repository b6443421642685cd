//! Encodes records or images as the blocks and the index of a layer.

use std::borrow::Borrow;
use std::collections::BTreeSet;

use aurora_page::{Lsn, PageId};
use aurora_redo::{BlobId, Op, Record};
use bytes::Bytes;

use super::bloom::Bloom;
use super::entry::{self, ImageEntry};
use super::file::{FanOutWriter, NodeResults, Tee, single_result};
use super::footer::{BlockEntry, CommitBlock, Footer, ImageCandidate, Meta};
use super::memory::commit_of;
use super::{Layer, LayerDir};
use crate::error::StoreError;
use crate::types::{CommitPoint, LayerKind};

/// Records are cut into blocks of about this size before compression.
const BLOCK_BYTES: usize = 16 << 10;
const IMAGES_PER_BLOCK: usize = 128;
const COMMITS_PER_BLOCK: usize = 4096;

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
        self.out.add_files(destinations);
    }

    /// See [`FanOutWriter::copy_to`].
    pub(crate) fn copy_to(&mut self, tee: &Tee) {
        self.out.copy_to(tee);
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
            digest: None,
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

    /// See [`FanOutWriter::copy_to`].
    pub(crate) fn copy_to(&mut self, tee: &Tee) {
        self.out.copy_to(tee);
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
