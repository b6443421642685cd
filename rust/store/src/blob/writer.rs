//! Blobs are written in parts, so that a large one is never in memory as a whole.
//!
//! ```text
//!   sealed pages ──▶ BlobLayout::add ──▶ BlobPart ──▶ BlobWriter::write at every copy ──▶ BlobWriter::finish: table, head, one sync, the name
//!                    once for all copies
//! ```
//! Before it has its name, a blob is not there: its writer removes the file when it goes, and a node those of a crash when it opens.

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

/// Pages that are written together where whoever asks has all of them.
pub(crate) const PART_PAGES: usize = 128;

/// Where the pages of a blob lie in its file, as far as they have come. It is the same at all copies.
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

/// Some pages of a blob as they lie in its file.
#[derive(Debug)]
pub struct BlobPart {
    at: u64,
    bytes: Vec<u8>,
}

impl BlobLayout {
    /// Lays out the sealed pages that come next.
    pub fn add(&mut self, pages: &[Bytes]) -> BlobPart {
        let room = pages.iter().map(|page| page.len() + frame::FRAME_BYTES);
        let (at, mut bytes) = (self.end, Vec::with_capacity(room.sum()));
        for page in pages {
            frame::put_block(&mut bytes, page, false);
            self.place(page);
        }
        BlobPart { at, bytes }
    }

    /// Gives the block of the next page its place.
    fn place(&mut self, page: &[u8]) {
        let len = (frame::FRAME_BYTES + page.len()) as u32;
        self.table.extend_from_slice(&self.end.to_le_bytes());
        self.table.extend_from_slice(&len.to_le_bytes());
        self.end += u64::from(len);
        self.digest = crc32c_append(self.digest, page);
        self.pages += 1;
    }

    /// Pages so far: the index of the next one.
    pub fn pages(&self) -> u32 {
        self.pages
    }
}

/// Writes a blob at one node, part by part. Dropped before [`BlobWriter::finish`], it leaves nothing.
#[derive(Debug)]
pub struct BlobWriter {
    blobs: Arc<Blobs>,
    node: NodeId,
    id: BlobId,
    temp: PathBuf,
    file: Arc<dyn DiskFile>,
    /// Pages that were found as they were written.
    pages_read_back: u32,
    /// The last of them.
    read: BlobRun,
    has_name: bool,
}

impl BlobWriter {
    /// Begins a blob in a file that nobody else writes to: another may be bringing the same one.
    pub(crate) fn new(
        blobs: Arc<Blobs>,
        node: NodeId,
        id: BlobId,
    ) -> Result<BlobWriter, StoreError> {
        let temp = blobs.place_to_write(id)?;
        let file = blobs.disk().open(&temp, OpenMode::Create);
        Ok(BlobWriter {
            file: file.map_err(StoreError::io(&temp))?,
            blobs,
            node,
            id,
            temp,
            pages_read_back: 0,
            read: BlobRun::default(),
            has_name: false,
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

    /// Lays out the pages that come next, which another copy has given, and writes them.
    pub fn append(&self, layout: &mut BlobLayout, run: &BlobRun) -> Result<(), StoreError> {
        let at = layout.end;
        run.pages().for_each(|page| layout.place(page));
        self.put(run.bytes(), at)
    }

    /// Has the disk take what was written so far. Who is in no hurry does so in small steps, between which commits come through.
    pub fn write_back(&self) -> Result<(), StoreError> {
        self.file.write_back().map_err(StoreError::io(&self.temp))
    }

    /// Reads the pages back that have come since the last time, once all that was laid out is written. Who does so while the disk is
    /// busy with a step leaves little to [`BlobWriter::finish_checked`], during which it would stand still.
    pub fn read_back(&mut self, layout: &BlobLayout) -> Result<(), StoreError> {
        while self.pages_read_back < layout.pages {
            let (file, first) = ((&*self.file, &*self.temp), self.pages_read_back);
            self.read.read(file, &layout.table, first, usize::MAX)?;
            self.pages_read_back += self.read.pages().len() as u32;
        }
        Ok(())
    }

    /// Lets the disk give up what it keeps of the pages in memory, once they are written back.
    pub fn evict(&self, layout: &BlobLayout) {
        // Not the blocks of the head and of the last byte: they are written to again, and would have to be read first.
        self.file.evict(HEAD_BYTES as u64..layout.end - 1);
    }

    /// Makes the blob durable and gives it its name, once everything that was laid out is written. `epoch` is the volume epoch of the load,
    /// as it is now: under an older one the blob could be collected before a record refers to it.
    pub fn finish(self, layout: &BlobLayout, epoch: u64) -> Result<PersistedBlob, StoreError> {
        self.put_ends(layout, epoch)?;
        self.publish()
    }

    /// The same, and the blob leaves the page cache.
    pub fn finish_uncached(
        self,
        layout: &BlobLayout,
        epoch: u64,
    ) -> Result<PersistedBlob, StoreError> {
        let file = self.file.clone();
        self.finish(layout, epoch)
            .inspect(|_| file.evict(0..layout.end))
    }

    /// The same, but it gets no name unless head, table and every page were read back with their checksums. Whoever reads a
    /// page after that gets it from the disk, not from what was written to its cache.
    pub fn finish_checked(
        mut self,
        layout: &BlobLayout,
        epoch: u64,
    ) -> Result<PersistedBlob, StoreError> {
        self.put_ends(layout, epoch)?;
        Blob::open(&**self.blobs.disk(), self.temp.clone())?;
        self.read_back(layout)?;
        let file = self.file.clone();
        self.publish().inspect(|_| file.evict(0..layout.end))
    }

    /// Writes the table behind the pages, and the head before them.
    fn put_ends(&self, layout: &BlobLayout, epoch: u64) -> Result<(), StoreError> {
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
        self.has_name = true;
        Ok(PersistedBlob::new(self.node, self.id))
    }
}

impl Drop for BlobWriter {
    fn drop(&mut self) {
        if !self.has_name {
            // Also removed at the next open; failing to remove it now changes nothing.
            let _ = self.blobs.disk().remove_file(&self.temp);
        }
    }
}

/// What a node store gives for a blob once its pages and digest are on disk.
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
