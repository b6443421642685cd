//! The list of layers that a node must have. Without it, a deleted layer file would silently expose
//! older rows.
//!
//! ```text
//!   layers.list   magic "AUll" | crc u32 of what follows | format u16 | varints: count, delta-encoded layer numbers
//! ```
//! The list is written after new layers are durable, and before replaced layers are deleted. So when the node opens,
//! every listed layer either exists or is named as replaced in the footer of one that does.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use aurora_redo::varint::{Reader, put_u64};

use crate::disk::Disk;
use crate::error::StoreError;
use crate::meta::file::{self, HEADER_BYTES};

const MAGIC: &[u8; 4] = b"AUll";
const FORMAT: u16 = 1;

fn path_of(layers: &Path) -> PathBuf {
    layers.with_extension("list")
}

/// Writes the list of the layers in the directory `layers`.
pub(crate) fn write(
    disk: &dyn Disk,
    layers: &Path,
    numbers: &BTreeSet<u64>,
) -> Result<(), StoreError> {
    let (path, temp) = (path_of(layers), layers.with_extension("list.new"));
    let dir = path.parent().unwrap_or(layers);
    file::replace(disk, dir, (&temp, &path), &encode(numbers))
}

/// Reads the list. A missing list counts as corruption.
pub(crate) fn read(disk: &dyn Disk, layers: &Path) -> Result<BTreeSet<u64>, StoreError> {
    let path = path_of(layers);
    if !disk.exists(&path) {
        return Err(StoreError::corrupt(
            &path,
            0,
            "the list of layer files is missing",
        ));
    }
    let bytes = file::read(disk, &path, MAGIC, FORMAT, "list of layer files")?;
    decode(&path, &bytes)
}

fn encode(numbers: &BTreeSet<u64>) -> Vec<u8> {
    let mut body = FORMAT.to_le_bytes().to_vec();
    put_u64(&mut body, numbers.len() as u64);
    let mut last = 0;
    for &number in numbers {
        put_u64(&mut body, number - last);
        last = number;
    }
    file::framed(MAGIC, &body)
}

fn decode(path: &Path, bytes: &[u8]) -> Result<BTreeSet<u64>, StoreError> {
    let body = || {
        let mut reader = Reader::new("list of layers", &bytes[HEADER_BYTES..]);
        let mut numbers = BTreeSet::new();
        let mut last = 0_u64;
        for _ in 0..reader.u64()? {
            last = last.wrapping_add(reader.u64()?);
            numbers.insert(last);
        }
        reader.finish()?;
        Ok::<_, aurora_redo::RedoError>(numbers)
    };
    body().map_err(|error| {
        StoreError::corrupt(
            path,
            HEADER_BYTES as u64,
            format!("the list cannot be decoded: {error}"),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::atomic_file;
    use crate::disk::mem_disk::MemDisk;

    fn read_back(bytes: &[u8]) -> Result<BTreeSet<u64>, StoreError> {
        let (disk, layers) = (MemDisk::new(), Path::new("/node/layers"));
        disk.create_dir_all(layers).expect("created");
        atomic_file::write(&disk, &path_of(layers), bytes).expect("written");
        read(&disk, layers)
    }

    #[test]
    fn every_flipped_byte_is_noticed() {
        let numbers = BTreeSet::from([1, 2, 300, u64::MAX]);
        let bytes = encode(&numbers);
        assert_eq!(read_back(&bytes).expect("as written"), numbers);
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 0x20;
            assert!(read_back(&damaged).is_err(), "byte {at}");
            assert!(read_back(&bytes[..at]).is_err(), "cut at {at}");
        }
    }
}
