//! A run of consecutive pages of a blob in their stored form: the unit of transfer between copies.
//!
//! A blob's blocks are the same at all copies, so they are checked and passed on as they are. A run keeps its memory for the next.

use std::path::Path;

use crate::blob::file::place_in;
use crate::disk::DiskFile;
use crate::error::StoreError;
use crate::layer::frame::{self, FRAME_BYTES};

/// A run of more than one page has no more: so much stays in the processor's cache.
const BYTES_MAX: usize = 256 << 10;

/// Some blocks of a blob whose checksums were found right; none after a read that failed.
#[derive(Debug, Default)]
pub struct BlobRun {
    buffer: Vec<u8>,
    /// Of the blocks at the beginning of the buffer, with their heads.
    lens: Vec<usize>,
}

impl BlobRun {
    /// Whether it has no page: it was read behind the last.
    pub fn is_empty(&self) -> bool {
        self.lens.is_empty()
    }

    /// The sealed pages.
    pub fn pages(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        blocks(&self.buffer, &self.lens).map(|block| &block[FRAME_BYTES..])
    }

    /// The blocks, as they lie in a file.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.buffer[..self.lens.iter().sum()]
    }

    /// Becomes the pages from `first` on of a file with this table, with one call of the disk: up to the one that makes them `wanted_bytes`,
    /// or fewer, but at least one if there is one.
    pub(crate) fn read(
        &mut self,
        (file, path): (&dyn DiskFile, &Path),
        table: &[u8],
        first: u32,
        wanted_bytes: usize,
    ) -> Result<(), StoreError> {
        self.lens.clear();
        let mut places = (first..u32::MAX).map_while(|index| place_in(table, index));
        let Some((mut offset, mut bytes)) = places.next() else {
            return Ok(());
        };
        let mut lens = vec![bytes];
        for (at, len) in places {
            // What is wrong with a place is said when it is the first of a run.
            let follows = at.checked_sub(offset) == Some(bytes as u64);
            let are_blocks = bytes.min(len) >= FRAME_BYTES;
            if !follows || !are_blocks || bytes >= wanted_bytes || bytes + len > BYTES_MAX {
                break;
            }
            lens.push(len);
            bytes += len;
        }
        frame::read_stretch(file, path, offset, bytes, &mut self.buffer)?;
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

    /// The bytes of a file with pages of these lengths, each filled with its index, and the places of their blocks.
    fn file_of(lens: &[usize]) -> (Vec<u8>, Vec<(u64, u32)>) {
        let (mut bytes, mut places) = (Vec::new(), Vec::new());
        for (index, len) in lens.iter().enumerate() {
            places.push((bytes.len() as u64, (len + FRAME_BYTES) as u32));
            frame::put_block(&mut bytes, &vec![index as u8; *len], false);
        }
        (bytes, places)
    }

    /// Which pages each run has, up to the last or to an error.
    fn runs(bytes: &[u8], places: &[(u64, u32)], wanted: usize) -> Result<Vec<Vec<u8>>, String> {
        let (disk, path) = (MemDisk::new(), Path::new("/d/blob"));
        disk.create_dir_all(Path::new("/d")).unwrap();
        let file = disk.open(path, OpenMode::Create).unwrap();
        file.write_all_at(bytes, 0).unwrap();
        let entry = |(at, len): &(u64, u32)| [&at.to_le_bytes()[..], &len.to_le_bytes()].concat();
        let table: Vec<u8> = places.iter().flat_map(entry).collect();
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
        let (bytes, places) = file_of(&[100 << 10, 100 << 10, 100 << 10, 300 << 10, 9, 9]);
        let split = |wanted| runs(&bytes, &places, wanted).unwrap();
        assert_eq!(split(usize::MAX), [&[0, 1][..], &[2], &[3], &[4, 5]]);
        assert_eq!(split(26), [&[0][..], &[1], &[2], &[3], &[4, 5]]);
        assert_eq!(split(0).len(), 6);
    }

    #[test]
    fn a_table_is_not_believed() {
        let (bytes, places) = file_of(&[50; 4]);
        let swapped = [0, 1, 3, 2].map(|index| places[index]);
        let read = runs(&bytes, &swapped, usize::MAX).unwrap();
        assert_eq!(read, [&[0, 1][..], &[3], &[2]]);
        for wrong in [(66, 3), (66, 0), (66, u32::MAX), (u64::MAX - 99, 66)] {
            assert!(runs(&bytes, &[places[0], wrong], usize::MAX).is_err());
        }
        assert!(runs(&bytes, &[(0, 3), (3, 63)], usize::MAX).is_err());
    }

    #[test]
    fn damage_in_the_middle_is_found_and_told_with_its_block() {
        let (mut bytes, places) = file_of(&[50; 4]);
        bytes[2 * 66 + 30] ^= 1;
        let told = runs(&bytes, &places, usize::MAX).unwrap_err();
        assert!(told.contains("132") && told.contains("checksum"), "{told}");
    }
}
