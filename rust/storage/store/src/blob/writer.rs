//! Blobs are written in parts, so that a large one is never in memory as a whole.
//!
//! ```text
//!   BlobLayout::add      encodes sealed pages as a BlobPart, once for all copies
//!   BlobWriter::write    writes the part to a temporary file, on every copy
//!   BlobWriter::finish   writes the table and the header, syncs once, and renames the file
//! ```
//! A blob does not exist until the rename. Dropping the writer removes the temporary file, and opening a node removes
//! any that a crash left.

use std::path::PathBuf;
use std::sync::Arc;

use aurora_page::{crc32c_append, inject_bug};
use aurora_proto::NodeId;
use aurora_redo::BlobId;
use bytes::Bytes;

use crate::blob::Blobs;
use crate::blob::file::{Blob, HEAD_BYTES, Head};
use crate::blob::run::BlobRun;
use crate::disk::{DiskFile, OpenMode};
use crate::error::StoreError;
use crate::layer::frame;

/// Pages per write when the caller passes a whole blob at once.
pub(crate) const PART_PAGES: usize = 128;

/// The file offsets of the pages added to a blob so far. The layout is the same in all copies.
#[derive(Debug)]
pub struct BlobLayout {
    pages: u32,
    table: Vec<u8>,
    end: u64,
    digest: u32,
}

impl Default for BlobLayout {
    fn default() -> BlobLayout {
        BlobLayout {
            pages: 0,
            table: Vec::new(),
            end: HEAD_BYTES as u64,
            digest: 0,
        }
    }
}

/// Consecutive pages of a blob in their on-disk form.
#[derive(Debug)]
pub struct BlobPart {
    at: u64,
    bytes: Vec<u8>,
}

impl BlobLayout {
    /// Assigns file offsets to the blob's next sealed (compressed) pages, and encodes them as blocks.
    pub fn add(&mut self, pages: &[Bytes]) -> BlobPart {
        let block_sizes = pages.iter().map(|page| page.len() + frame::FRAME_BYTES);
        let (at, mut bytes) = (self.end, Vec::with_capacity(block_sizes.sum()));
        for page in pages {
            frame::put_block(&mut bytes, page, false);
            self.record_page(page);
        }
        BlobPart { at, bytes }
    }

    /// Adds the next page to the table and the digest.
    fn record_page(&mut self, page: &[u8]) {
        let len = (frame::FRAME_BYTES + page.len()) as u32;
        self.table.extend_from_slice(&self.end.to_le_bytes());
        self.table.extend_from_slice(&len.to_le_bytes());
        self.end += u64::from(len);
        self.digest = crc32c_append(self.digest, page);
        self.pages += 1;
    }

    /// The number of pages added so far, which is also the index of the next page.
    pub fn pages(&self) -> u32 {
        self.pages
    }
}

/// Writes a blob on one node, part by part. Dropping the writer before [`BlobWriter::finish`] deletes its temporary
/// file.
#[derive(Debug)]
pub struct BlobWriter {
    blobs: Arc<Blobs>,
    node: NodeId,
    id: BlobId,
    temp: PathBuf,
    file: Arc<dyn DiskFile>,
    /// The number of pages that have been read back and verified.
    pages_read_back: u32,
    /// The buffer for reading pages back.
    read: BlobRun,
    is_published: bool,
}

impl BlobWriter {
    /// Starts a blob in a unique temporary file, because another writer may be storing the same blob concurrently.
    pub(crate) fn new(
        blobs: Arc<Blobs>,
        node: NodeId,
        id: BlobId,
    ) -> Result<BlobWriter, StoreError> {
        let temp = blobs.temp_path(id)?;
        let file = blobs.disk().open(&temp, OpenMode::Create);
        Ok(BlobWriter {
            file: file.map_err(StoreError::io(&temp))?,
            blobs,
            node,
            id,
            temp,
            pages_read_back: 0,
            read: BlobRun::default(),
            is_published: false,
        })
    }

    fn put(&self, bytes: &[u8], at: u64) -> Result<(), StoreError> {
        let written = self.file.write_all_at(bytes, at);
        written.map_err(StoreError::io(&self.temp))
    }

    /// Writes some pages. Parts may come in any order.
    pub fn write(&self, part: &BlobPart) -> Result<(), StoreError> {
        self.put(&part.bytes, part.at)
    }

    /// Adds pages received from another copy to the layout, and writes them.
    pub fn append(&self, layout: &mut BlobLayout, run: &BlobRun) -> Result<(), StoreError> {
        let at = layout.end;
        run.pages().for_each(|page| layout.record_page(page));
        self.put(run.bytes(), at)
    }

    /// Flushes the data written so far from the page cache to the device. Background work does this in small steps, so
    /// that commits can use the disk in between.
    pub fn write_back(&self) -> Result<(), StoreError> {
        self.file.write_back().map_err(StoreError::io(&self.temp))
    }

    /// Reads back and verifies the pages added since the last call. All pages in `layout` must have been written.
    /// Calling it during writeback shortens [`BlobWriter::finish_checked`], which would otherwise verify with the disk
    /// idle.
    pub fn read_back(&mut self, layout: &BlobLayout) -> Result<(), StoreError> {
        while self.pages_read_back < layout.pages {
            let (file, first) = ((&*self.file, &*self.temp), self.pages_read_back);
            self.read.read(file, &layout.table, first, usize::MAX)?;
            self.pages_read_back += self.read.pages().len() as u32;
        }
        Ok(())
    }

    /// Lets the OS drop the pages from its page cache once they are written back.
    pub fn evict(&self, layout: &BlobLayout) {
        // Keep the first and last file system blocks: they are written again, and would have to be read first.
        self.file.evict(HEAD_BYTES as u64..layout.end - 1);
    }

    /// Makes the blob durable under its final name. All pages in `layout` must have been written. `epoch` must be the
    /// current volume epoch: with an older one, the blob could be garbage collected before a record refers to it.
    pub fn finish(self, layout: &BlobLayout, epoch: u64) -> Result<PersistedBlob, StoreError> {
        self.write_table_and_header(layout, epoch)?;
        self.publish()
    }

    /// Like [`finish`](Self::finish), but also evicts the blob from the page cache.
    pub fn finish_uncached(
        self,
        layout: &BlobLayout,
        epoch: u64,
    ) -> Result<PersistedBlob, StoreError> {
        let file = self.file.clone();
        self.finish(layout, epoch)
            .inspect(|_| file.evict(0..layout.end))
    }

    /// Like [`finish`](Self::finish), but first reads back and verifies the header, the table and every page. Then
    /// evicts the blob from the page cache, so that later reads see what is really on disk.
    pub fn finish_checked(
        mut self,
        layout: &BlobLayout,
        epoch: u64,
    ) -> Result<PersistedBlob, StoreError> {
        self.write_table_and_header(layout, epoch)?;
        Blob::open(&**self.blobs.disk(), self.temp.clone())?;
        self.read_back(layout)?;
        let file = self.file.clone();
        self.publish().inspect(|_| file.evict(0..layout.end))
    }

    /// Writes the table after the pages, and the header before them.
    fn write_table_and_header(&self, layout: &BlobLayout, epoch: u64) -> Result<(), StoreError> {
        let mut table = Vec::new();
        frame::put_block(&mut table, &layout.table, true);
        self.put(&table, layout.end)?;
        let head = Head {
            pages: layout.pages,
            id: self.id,
            epoch,
            table_offset: layout.end,
            table_len: table.len() as u32,
            digest: layout.digest,
        };
        self.put(&head.encode(), 0)
    }

    fn publish(mut self) -> Result<PersistedBlob, StoreError> {
        let durable = true;
        inject_bug!(BlobNotSynced => let durable = false);
        if durable {
            self.file.sync_data().map_err(StoreError::io(&self.temp))?;
        }
        self.blobs.take(self.id, &self.temp, durable)?;
        self.is_published = true;
        Ok(PersistedBlob::new(self.node, self.id))
    }
}

impl Drop for BlobWriter {
    fn drop(&mut self) {
        if !self.is_published {
            // A failure is harmless: the next open removes the file.
            let _ = self.blobs.disk().remove_file(&self.temp);
        }
    }
}

/// Proof that a node has stored a blob durably.
#[derive(Debug, PartialEq, Eq)]
pub struct PersistedBlob {
    node: NodeId,
    blob: BlobId,
}

impl PersistedBlob {
    pub(crate) fn new(node: NodeId, blob: BlobId) -> PersistedBlob {
        PersistedBlob { node, blob }
    }

    /// The blob.
    pub fn blob(&self) -> BlobId {
        self.blob
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::Disk;
    use crate::disk::mem_disk::MemDisk;

    #[test]
    fn a_blob_that_does_not_read_back_gets_no_name() {
        let (disk, dir) = (Arc::new(MemDisk::new()), PathBuf::from("/blobs"));
        disk.create_dir_all(&dir).unwrap();
        let blobs = Arc::new(Blobs::new(disk, dir));
        for is_sound in [false, true] {
            let mut writer = BlobWriter::new(blobs.clone(), NodeId(0), BlobId(1)).unwrap();
            let mut layout = BlobLayout::default();
            writer
                .write(&layout.add(&[Bytes::from(vec![6; 100])]))
                .unwrap();
            writer.read_back(&layout).unwrap();
            let mut part = layout.add(&[Bytes::from(vec![7; 100])]);
            part.bytes[50] ^= u8::from(!is_sound);
            writer.write(&part).unwrap();
            assert_eq!(writer.read_back(&layout).is_ok(), is_sound);
            assert_eq!(writer.finish_checked(&layout, 1).is_ok(), is_sound);
            assert_eq!(blobs.has(BlobId(1)), is_sound);
        }
    }
}
