//! A run of consecutive pages of a blob in their stored form: the unit of transfer between copies.
//!
//! A blob's blocks are identical in all copies, so they are verified and forwarded without decoding. The buffer is
//! reused from one read to the next.

use std::path::Path;

use crate::blob::file::block_location;
use crate::disk::DiskFile;
use crate::error::StoreError;
use crate::layer::frame::{self, FRAME_BYTES};

/// The maximum size of a run of several pages, chosen to fit in the CPU cache.
const BYTES_MAX: usize = 256 << 10;

/// Consecutive blocks of a blob, with verified checksums. Empty after a failed read.
#[derive(Debug, Default)]
pub struct BlobRun {
    buffer: Vec<u8>,
    /// The length of each block in `buffer`, including its header.
    lens: Vec<usize>,
}

impl BlobRun {
    /// Whether the run has no pages, as after a read past the end of the blob.
    pub fn is_empty(&self) -> bool {
        self.lens.is_empty()
    }

    /// Iterates over the run's pages in their sealed (compressed) form, without the block headers.
    pub fn pages(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        blocks(&self.buffer, &self.lens).map(|block| &block[FRAME_BYTES..])
    }

    /// The blocks in their on-disk form.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.buffer[..self.lens.iter().sum()]
    }

    /// Replaces the run with the pages from index `first` on, using one disk read. Stops at the latest with the page
    /// that reaches `wanted_bytes`. Reads at least one page unless `first` is past the end.
    pub(crate) fn read(
        &mut self,
        (file, path): (&dyn DiskFile, &Path),
        table: &[u8],
        first: u32,
        wanted_bytes: usize,
    ) -> Result<(), StoreError> {
        self.lens.clear();
        let mut locations = (first..u32::MAX).map_while(|index| block_location(table, index));
        let Some((mut offset, mut bytes)) = locations.next() else {
            return Ok(());
        };
        let mut lens = vec![bytes];
        for (at, len) in locations {
            // An invalid table entry ends this run. The next read starts with that entry and reports the error.
            let follows = at.checked_sub(offset) == Some(bytes as u64);
            let are_blocks = bytes.min(len) >= FRAME_BYTES;
            if !follows || !are_blocks || bytes >= wanted_bytes || bytes + len > BYTES_MAX {
                break;
            }
            lens.push(len);
            bytes += len;
        }
        frame::read_raw_blocks(file, path, offset, bytes, &mut self.buffer)?;
        for block in blocks(&self.buffer, &lens) {
            frame::check_plain(block, path, offset)?;
            offset += block.len() as u64;
        }
        self.lens = lens;
        Ok(())
    }
}

fn blocks<'b>(mut bytes: &'b [u8], lens: &[usize]) -> impl ExactSizeIterator<Item = &'b [u8]> {
    lens.iter().map(move |len| {
        let (block, rest) = bytes.split_at(*len);
        bytes = rest;
        block
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::mem_disk::MemDisk;
    use crate::disk::{Disk, OpenMode};

    /// Builds a file with pages of the given lengths, each filled with its index. Also returns the blocks' locations.
    fn file_of(lens: &[usize]) -> (Vec<u8>, Vec<(u64, u32)>) {
        let (mut bytes, mut locations) = (Vec::new(), Vec::new());
        for (index, len) in lens.iter().enumerate() {
            locations.push((bytes.len() as u64, (len + FRAME_BYTES) as u32));
            frame::put_block(&mut bytes, &vec![index as u8; *len], false);
        }
        (bytes, locations)
    }

    /// Reads the file run by run, and returns the page indexes of each run or the first error.
    fn runs(bytes: &[u8], locations: &[(u64, u32)], wanted: usize) -> Result<Vec<Vec<u8>>, String> {
        let (disk, path) = (MemDisk::new(), Path::new("/d/blob"));
        disk.create_dir_all(Path::new("/d")).unwrap();
        let file = disk.open(path, OpenMode::Create).unwrap();
        file.write_all_at(bytes, 0).unwrap();
        let entry = |(at, len): &(u64, u32)| [&at.to_le_bytes()[..], &len.to_le_bytes()].concat();
        let table: Vec<u8> = locations.iter().flat_map(entry).collect();
        let (mut run, mut all) = (BlobRun::default(), Vec::<Vec<u8>>::new());
        loop {
            let first = all.concat().len() as u32;
            let read = run.read((&*file, path), &table, first, wanted);
            if run.is_empty() {
                return read.map(|()| all).map_err(|error| error.to_string());
            }
            all.push(run.pages().map(|page| page[page.len() - 1]).collect());
        }
    }

    #[test]
    fn a_run_ends_where_it_is_long_enough_and_has_a_page_however_large() {
        let (bytes, locations) = file_of(&[100 << 10, 100 << 10, 100 << 10, 300 << 10, 9, 9]);
        let split = |wanted| runs(&bytes, &locations, wanted).unwrap();
        assert_eq!(split(usize::MAX), [&[0, 1][..], &[2], &[3], &[4, 5]]);
        assert_eq!(split(26), [&[0][..], &[1], &[2], &[3], &[4, 5]]);
        assert_eq!(split(0).len(), 6);
    }

    #[test]
    fn table_entries_are_validated() {
        let (bytes, locations) = file_of(&[50; 4]);
        let swapped = [0, 1, 3, 2].map(|index| locations[index]);
        let read = runs(&bytes, &swapped, usize::MAX).unwrap();
        assert_eq!(read, [&[0, 1][..], &[3], &[2]]);
        for wrong in [(66, 3), (66, 0), (66, u32::MAX), (u64::MAX - 99, 66)] {
            assert!(runs(&bytes, &[locations[0], wrong], usize::MAX).is_err());
        }
        assert!(runs(&bytes, &[(0, 3), (3, 63)], usize::MAX).is_err());
    }

    #[test]
    fn corruption_is_reported_with_its_block_offset() {
        let (mut bytes, locations) = file_of(&[50; 4]);
        bytes[2 * 66 + 30] ^= 1;
        let message = runs(&bytes, &locations, usize::MAX).unwrap_err();
        assert!(
            message.contains("132") && message.contains("checksum"),
            "{message}"
        );
    }
}
