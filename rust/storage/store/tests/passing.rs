//! The streaming check of copied layers and blobs detects modified, truncated and extended files.

use crate::common;

use aurora_redo::BlobId;
use aurora_store::{ImmutableFile, MemDisk, StoreError};
use bytes::Bytes;
use common::*;

/// The size of the front footer with its padding. The padding is not checksummed.
const FRONT_BYTES: usize = 512;

fn content(file: &ImmutableFile) -> Vec<u8> {
    let mut bytes = vec![0; file.bytes as usize];
    file.file.read_exact_at(&mut bytes, 0).expect("read");
    bytes
}

fn check(file: &ImmutableFile, bytes: &[u8], piece: usize) -> Result<(), StoreError> {
    let mut check = file.check();
    for piece in bytes.chunks(piece) {
        check.pass(piece)?;
    }
    check.finish()
}

#[test]
fn a_streaming_check_detects_any_changed_byte() {
    let disk = MemDisk::new();
    let node = new_node(&disk, config());
    let (mut writer, mut rng) = (Writer::new(), Rng(5));
    for lsn in 1..=300_u64 {
        node.ingest(batch(vec![writer.some(lsn % 10, &mut rng)]));
    }
    node.flush(&[]).expect("flushed");
    // Create image layers as well as delta layers.
    while node.compact(1 << 20, &roots(300, 300)).expect("compacted") > 0 {}
    let blob = BlobId(3);
    let pages = [Bytes::from_static(b"one"), Bytes::from_static(b"two")];
    node.put_blob(blob, 1, &pages).expect("stored");
    let mut files = node.sealed().expect("sealed").layers;
    assert!(!files.is_empty());
    files.push(node.open_blob_file(blob).expect("there"));
    for file in &files {
        let bytes = content(file);
        for piece in [1, 7, 16, 511, 512, bytes.len()] {
            check(file, &bytes, piece).expect("sound");
        }
        let footer = 8 + u32::from_le_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]) as usize;
        let says_nothing =
            |at: usize| file.name.starts_with("layer") && (footer..FRONT_BYTES).contains(&at);
        for at in (0..bytes.len()).filter(|at| !says_nothing(*at)) {
            let mut other = bytes.clone();
            other[at] ^= 0x10;
            let noticed = check(file, &other, 4096);
            assert!(
                matches!(
                    noticed,
                    Err(StoreError::Corrupt { .. } | StoreError::NewerFormat { .. })
                ),
                "{}: byte {at}",
                file.name
            );
        }
        for cut in 0..bytes.len() {
            assert!(check(file, &bytes[..cut], 4096).is_err(), "cut at {cut}");
        }
        let longer = [&bytes[..], b"x"].concat();
        assert!(check(file, &longer, 4096).is_err());
    }
}
