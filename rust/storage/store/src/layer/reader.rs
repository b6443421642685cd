//! Reads a layer file: finds the blocks that may hold a page, and decodes them.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use aurora_page::{Lsn, PageId};
use aurora_redo::{BlobId, Record, RedoError};
use bytes::Bytes;
use parking_lot::Mutex;

use super::dir::LayerDir;
use super::entry::{self, Block, ImageEntry, RecordReader};
use super::footer::{BlockEntry, CommitBlock, Footer, Meta};
use super::frame;
use crate::disk::{DiskFile, OpenMode};
use crate::error::StoreError;
use crate::layer::cache::BlockCache;
use crate::types::{CommitPoint, Damage, LayerInfo, LayerKind};

/// An open layer.
#[derive(Debug)]
pub(crate) struct Layer {
    pub(crate) layer: u64,
    pub(crate) path: PathBuf,
    pub(crate) footer: Footer,
    pub(crate) bytes: u64,
    file: Arc<dyn DiskFile>,
    meta: OnceLock<Arc<Meta>>,
    /// Held while the index is read, so that several readers do not each read it.
    loading: Mutex<()>,
    /// The blob references that garbage collection has found in this layer so far.
    pub(crate) references: Mutex<References>,
    /// The offsets at which the scrub's last read met a device error.
    pub(crate) failed_reads: Mutex<BTreeSet<u64>>,
}

/// The first and the last reference to each blob, in the blocks of a delta layer that were read so far.
#[derive(Debug, Default)]
pub(crate) struct References {
    pub(crate) blocks_read: usize,
    pub(crate) ends: BTreeMap<BlobId, [Record; 2]>,
}

impl Layer {
    pub(crate) fn new(
        layer: u64,
        path: PathBuf,
        file: Arc<dyn DiskFile>,
        footer: Footer,
        bytes: u64,
        meta: Option<Arc<Meta>>,
    ) -> Layer {
        Layer {
            layer,
            path,
            footer,
            bytes,
            file,
            meta: meta.map_or_else(OnceLock::new, OnceLock::from),
            loading: Mutex::new(()),
            references: Mutex::default(),
            failed_reads: Mutex::default(),
        }
    }

    /// The same file under a new layer number, for a clone that combines the layers of several nodes.
    pub(crate) fn renumbered(&self, layer: u64) -> Layer {
        let (path, file, meta) = (self.path.clone(), self.file(), self.meta.get().cloned());
        Layer::new(layer, path, file, self.footer.clone(), self.bytes, meta)
    }

    /// Opens a layer; of its content only the footer is read.
    pub(crate) fn open(dir: &LayerDir, layer: u64) -> Result<Layer, StoreError> {
        let path = dir.path(layer);
        let file = dir
            .disk
            .open(&path, OpenMode::Read)
            .map_err(StoreError::io(&path))?;
        let footer = Footer::read(&*file, &path)?;
        let bytes = file.len().map_err(StoreError::io(&path))?;
        Ok(Layer::new(layer, path, file, footer, bytes, None))
    }

    /// Checks that both footers on disk match the one in memory. Without a valid footer, the layer could not be
    /// reopened.
    pub(crate) fn check_footers(&self) -> Result<(), StoreError> {
        let (front, back) = (self.footer.encode_front(), self.footer.encode_back());
        let back_at = self.bytes.saturating_sub(back.len() as u64);
        let len = self.file.len().map_err(StoreError::io(&self.path))?;
        let mut same = len == self.bytes;
        for (expected, at) in [(front, 0), (back, back_at)] {
            let mut found = vec![0; expected.len()];
            match self.file.read_exact_at(&mut found, at) {
                Ok(()) => same &= found == expected,
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => same = false,
                // A failed read may be transient, so it is not reported as corruption.
                Err(error) => return Err(StoreError::io(&self.path)(error)),
            }
        }
        match same {
            true => Ok(()),
            // Offset 0 marks the whole layer as corrupt.
            false => Err(StoreError::corrupt(
                &self.path,
                0,
                "a copy of the footer is damaged",
            )),
        }
    }

    pub(crate) fn kind(&self) -> LayerKind {
        self.footer.kind
    }

    pub(crate) fn info(&self) -> LayerInfo {
        LayerInfo {
            layer: self.layer,
            kind: self.footer.kind,
            bytes: self.bytes,
            lsns: self.footer.first_lsn..=self.footer.last_lsn,
        }
    }

    /// The open file, which stays readable after the layer is deleted.
    pub(crate) fn file(&self) -> Arc<dyn DiskFile> {
        self.file.clone()
    }

    pub(crate) fn is_indexed(&self) -> bool {
        self.meta.get().is_some()
    }

    /// The layer's index, which is read on first use. A search for a page asks every layer, so this takes no lock.
    #[inline]
    pub(crate) fn meta(&self) -> Result<&Arc<Meta>, StoreError> {
        self.meta.get().map_or_else(|| self.load_meta(), Ok)
    }

    #[cold]
    fn load_meta(&self) -> Result<&Arc<Meta>, StoreError> {
        let _loading = self.loading.lock();
        if let Some(meta) = self.meta.get() {
            return Ok(meta);
        }
        let raw = self.block(self.footer.meta_offset, self.footer.meta_len)?;
        let meta = Meta::decode(&raw).map_err(|e| self.unreadable(self.footer.meta_offset, &e))?;
        Ok(self.meta.get_or_init(|| Arc::new(meta)))
    }

    /// The error for a block that passes its checksum but cannot be decoded.
    pub(crate) fn unreadable(&self, offset: u64, error: &RedoError) -> StoreError {
        StoreError::corrupt(
            &self.path,
            offset,
            format!("a block cannot be decoded: {error}"),
        )
    }

    /// Reads a block, bypassing the cache. For callers that read each block once.
    pub(crate) fn block(&self, offset: u64, len: u32) -> Result<Bytes, StoreError> {
        frame::read_block(&*self.file, &self.path, offset, len as usize)
    }

    fn cached_block(
        &self,
        cache: &BlockCache,
        offset: u64,
        len: u32,
    ) -> Result<Arc<Block>, StoreError> {
        if let Some(block) = cache.get((self.layer, offset)) {
            return Ok(block);
        }
        let block = Arc::new(Block::new(self.block(offset, len)?));
        cache.put((self.layer, offset), block.clone());
        Ok(block)
    }

    /// Whether the layer may have data for the page in `(after, upto]`, judging by the footer alone.
    pub(crate) fn overlaps(&self, page: PageId, after: Lsn, upto: Lsn) -> bool {
        let f = &self.footer;
        f.first_page <= page && page <= f.last_page && f.last_lsn > after && f.first_lsn <= upto
    }

    /// Returns the index entries of the blocks that may hold records or image locations of the page in `(after, upto]`.
    fn blocks_of(
        meta: &Meta,
        page: PageId,
        after: Lsn,
        upto: Lsn,
    ) -> impl Iterator<Item = &BlockEntry> {
        let start = meta.blocks.partition_point(|b| b.last_page < page.0);
        let blocks = if meta.bloom.may_contain(page) {
            &meta.blocks[start..]
        } else {
            &[]
        };
        blocks
            .iter()
            .take_while(move |b| b.first_page <= page.0)
            .filter(move |b| b.last_lsn > after.0 && b.first_lsn <= upto.0)
    }

    /// For each `(page, after)` in `wanted`, appends the page's records in `(after, upto]`. `wanted` is sorted by page.
    pub(crate) fn records_of(
        &self,
        cache: &BlockCache,
        mut wanted: &[(PageId, Lsn)],
        upto: Lsn,
        out: &mut Vec<Record>,
    ) -> Result<(), StoreError> {
        let meta = self.meta()?;
        let mut read: Option<u64> = None;
        while let [(page, after), later @ ..] = wanted {
            for entry in Layer::blocks_of(meta, *page, *after, upto) {
                if read < Some(entry.offset) {
                    read = Some(entry.offset);
                    let block = self.cached_block(cache, entry.offset, entry.len)?;
                    let found = block.select_records(wanted, upto, out);
                    found.map_err(|e| self.unreadable(entry.offset, &e))?;
                }
            }
            wanted = later;
        }
        Ok(())
    }

    /// Appends to `out` the entries of the page's images with an LSN at or below `upto`.
    pub(crate) fn images_of(
        &self,
        cache: &BlockCache,
        page: PageId,
        upto: Lsn,
        out: &mut Vec<ImageEntry>,
    ) -> Result<(), StoreError> {
        let meta = self.meta()?;
        for entry in Layer::blocks_of(meta, page, Lsn::NONE, upto) {
            let block = self.cached_block(cache, entry.offset, entry.len)?;
            let found = block.select_images(page, upto, out);
            found.map_err(|e| self.unreadable(entry.offset, &e))?;
        }
        Ok(())
    }

    /// Reads a page image from this layer, in its sealed (compressed) form.
    pub(crate) fn image(&self, entry: &ImageEntry) -> Result<Bytes, StoreError> {
        self.block(entry.offset, entry.len)
    }

    pub(crate) fn listing(&self, entry: &BlockEntry) -> Result<Vec<ImageEntry>, StoreError> {
        let block = self.block(entry.offset, entry.len)?;
        entry::read_images(&block).map_err(|e| self.unreadable(entry.offset, &e))
    }

    /// Reads the records in a block of a delta layer, bypassing the cache.
    pub(crate) fn records(
        &self,
        block: &BlockEntry,
    ) -> Result<impl Iterator<Item = Result<Record, StoreError>>, StoreError> {
        let mut reader = RecordReader::new(self.block(block.offset, block.len)?);
        let records = std::iter::from_fn(move || reader.next());
        Ok(records.map(|record| record.map_err(|e| self.unreadable(block.offset, &e))))
    }

    pub(crate) fn commits(&self, block: &CommitBlock) -> Result<Vec<CommitPoint>, StoreError> {
        let raw = self.block(block.offset, block.len)?;
        entry::read_commits(&raw).map_err(|e| self.unreadable(block.offset, &e))
    }

    /// Describes the corruption of one block, or of the whole layer if `block` is `None`.
    pub(crate) fn damage(&self, block: Option<&BlockEntry>) -> Damage {
        let (offset, first, last) = match block {
            Some(b) => (b.offset, PageId(b.first_page), PageId(b.last_page)),
            None => (0, self.footer.first_page, self.footer.last_page),
        };
        Damage {
            layer: self.layer,
            path: self.path.clone(),
            offset,
            pages: first..=last,
        }
    }
}
