//! A scrub must reread the header of an open blob from disk. The cached header would hide corruption that makes the
//! blob unreadable after a restart.

use std::path::Path;
use std::sync::Arc;

use aurora_redo::BlobId;
use aurora_store::{MemDisk, NodeConfig, NodeStore};
use bytes::Bytes;

use crate::own_files_are_read_again::IDENTITY;

const BLOB: BlobId = BlobId(3);

fn damaged(node: &NodeStore) -> Vec<BlobId> {
    let report = node.scrub(u64::MAX).expect("scrubbed");
    assert!(report.finished);
    report.blobs
}

#[test]
fn a_scrub_sees_a_damaged_head_of_an_open_blob() {
    let disk = MemDisk::new();
    let config = NodeConfig::new(4096, 64);
    let node = NodeStore::create(Arc::new(disk.clone()), Path::new("node"), IDENTITY, config);
    let node = node.expect("a node");
    let pages = [Bytes::from_static(b"one"), Bytes::from_static(b"two")];
    node.put_blob(BLOB, 1, &pages).expect("stored");
    assert_eq!(node.blob_pages(BLOB).expect("open from here on"), pages);
    let path = disk.files(Path::new("node/blobs"))[0].clone();
    for at in [0, 20, 45, 60] {
        disk.flip(&path, at, 1).expect("flipped");
        assert_eq!(damaged(&node), [BLOB], "byte {at} of the head");
        // Replace the blob, as a repair from a peer would.
        node.put_blob(BLOB, 1, &pages).expect("stored again");
        assert!(damaged(&node).is_empty());
        assert_eq!(node.blob_pages(BLOB).expect("whole"), pages);
    }
}
