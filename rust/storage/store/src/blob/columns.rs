//! Partial reads of a column run, a blob block that stores several B-tree leaves column by column.
//!
//! A *chunk* is one column of the whole run, and a *slice* is one leaf's part of a chunk. The run's own checksums cover
//! these parts. The block's checksum is for scrubbing and copying, which read the whole block.

use std::ops::Range;
use std::sync::Arc;

use aurora_page::{Opened, PageError, PageId, RunHeader, SealedRef, run_header_bytes};
use bytes::Bytes;

use crate::blob::file::{Blob, block_location};
use crate::error::StoreError;
use crate::layer::frame::{self, FRAME_BYTES};

/// The size of the first read of a block, which covers the header of most runs.
const HEAD_GUESS_BYTES: usize = 4096;
/// Column slices of one leaf that are at most this many bytes apart are fetched with one read.
const SLICE_GAP_BYTES: usize = 16 << 10;
/// Chunks that are at most this many bytes apart are fetched with one read. The disk reads in units of about this size
/// anyway.
const CHUNK_GAP_BYTES: usize = 8 << 10;

/// A block of an open blob, which may be a column run.
#[derive(Debug)]
pub(crate) struct StoredRun {
    blob: Arc<Blob>,
    /// The file offset of the block's header.
    offset: u64,
    len: usize,
    /// The requested page.
    page: PageId,
}

/// Joins ascending ranges that are at most `gap` apart.
fn coalesce(
    ranges: &[Range<usize>],
    gap: usize,
) -> impl Iterator<Item = (Range<usize>, &[Range<usize>])> {
    let groups = ranges.chunk_by(move |one, next| next.start <= one.end + gap);
    groups.map(|group| (group[0].start..group[group.len() - 1].end, group))
}

impl StoredRun {
    pub(crate) fn new(blob: Arc<Blob>, index: u32, page: PageId) -> Result<StoredRun, StoreError> {
        match block_location(&blob.table, index) {
            Some((offset, len)) => Ok(StoredRun {
                blob,
                offset,
                len,
                page,
            }),
            None => {
                let fault = format!("the blob has no block {index}");
                Err(StoreError::corrupt(&blob.path, 0, fault))
            }
        }
    }

    /// Reads the requested page. The block may be that page alone, or a column run that contains it.
    pub(crate) fn page(&self) -> Result<Opened<'static>, StoreError> {
        let start = self.read_start()?;
        if run_header_bytes(&start).is_none() {
            let sealed =
                frame::read_block(&*self.blob.file, &self.blob.path, self.offset, self.len)?;
            let opened = Opened::new(&sealed, self.page).map(Opened::into_owned);
            return opened.map_err(StoreError::of_page(self.page));
        }
        let head = self.head_from(start)?;
        let leaf = head
            .leaf_of(self.page)
            .map_err(StoreError::of_page(self.page))?;
        let slices = (0..head.columns().len()).map(|column| head.slice(column, leaf));
        let slices = self.read_all(&slices.collect::<Vec<_>>(), SLICE_GAP_BYTES)?;
        let leaf = head.leaf(leaf, |column| &slices[column]);
        leaf.map(Opened::Leaf).map_err(|error| self.corrupt(&error))
    }

    pub(crate) fn head(&self) -> Result<RunHeader, StoreError> {
        self.head_from(self.read_start()?)
    }

    /// Reads and verifies the chunks of `columns`, which must be sorted.
    pub(crate) fn chunks(
        &self,
        head: &RunHeader,
        columns: &[usize],
    ) -> Result<Vec<Bytes>, StoreError> {
        let chunk_ranges: Vec<_> = columns.iter().map(|column| head.chunk(*column)).collect();
        let chunks = self.read_all(&chunk_ranges, CHUNK_GAP_BYTES)?;
        for (column, chunk) in columns.iter().zip(&chunks) {
            (head.check_chunk(*column, chunk)).map_err(|error| self.corrupt(&error))?;
        }
        Ok(chunks)
    }

    /// Assembles one leaf from the chunks of all columns.
    pub(crate) fn leaf_of_chunks(
        &self,
        head: &RunHeader,
        leaf: usize,
        chunks: &[Bytes],
    ) -> Result<SealedRef<'static>, StoreError> {
        let slice = |column: usize| {
            let (slice, start) = (head.slice(column, leaf), head.chunk(column).start);
            &chunks[column][slice.start - start..slice.end - start]
        };
        head.leaf(leaf, slice).map_err(|error| self.corrupt(&error))
    }

    pub(crate) fn prefetch_head(&self) {
        self.prefetch(0..HEAD_GUESS_BYTES);
    }

    pub(crate) fn prefetch_chunks(&self, head: &RunHeader, columns: &[usize]) {
        let chunk_ranges: Vec<_> = columns.iter().map(|column| head.chunk(*column)).collect();
        coalesce(&chunk_ranges, CHUNK_GAP_BYTES).for_each(|(bytes, _)| self.prefetch(bytes));
    }

    fn prefetch(&self, bytes: Range<usize>) {
        let file = &self.blob.file;
        file.prefetch(self.in_file(bytes.start)..self.in_file(bytes.end));
    }

    fn in_file(&self, at: usize) -> u64 {
        self.offset.saturating_add((FRAME_BYTES + at) as u64)
    }

    fn read_start(&self) -> Result<Bytes, StoreError> {
        self.read(0..HEAD_GUESS_BYTES.min(self.len.saturating_sub(FRAME_BYTES)))
    }

    fn head_from(&self, mut start: Bytes) -> Result<RunHeader, StoreError> {
        if let Some(len) = run_header_bytes(&start).filter(|len| *len > start.len()) {
            start = self.read(0..len)?;
        }
        RunHeader::parse(&start, self.page).map_err(|error| self.corrupt(&error))
    }

    /// Reads sorted byte ranges, with one read for ranges that are at most `gap` apart.
    fn read_all(&self, ranges: &[Range<usize>], gap: usize) -> Result<Vec<Bytes>, StoreError> {
        let mut parts = Vec::with_capacity(ranges.len());
        for (whole, group) in coalesce(ranges, gap) {
            let (start, bytes) = (whole.start, self.read(whole)?);
            let part = |range: &Range<usize>| bytes.slice(range.start - start..range.end - start);
            parts.extend(group.iter().map(part));
        }
        Ok(parts)
    }

    /// Reads a byte range of the block's payload.
    fn read(&self, bytes: Range<usize>) -> Result<Bytes, StoreError> {
        let Blob { file, path, .. } = &*self.blob;
        if FRAME_BYTES + bytes.end > self.len {
            let fault = "a column run is longer than its block";
            return Err(StoreError::corrupt(path, self.offset, fault));
        }
        let mut buffer = Vec::new();
        frame::read_bytes(
            &**file,
            path,
            self.in_file(bytes.start),
            bytes.len(),
            &mut buffer,
        )?;
        Ok(buffer.into())
    }

    fn corrupt(&self, error: &PageError) -> StoreError {
        StoreError::corrupt(&self.blob.path, self.offset, error.to_string())
    }
}
