//! An in-memory clone reads blobs from its source's directory. The source links a blob into the clone before removing
//! it.

use crate::common;

use std::path::Path;
use std::sync::Arc;

use aurora_proto::NodeId;
use aurora_redo::BlobId;
use aurora_store::{Disk, Fork, ForkTarget, MemDisk, NodeIdentity, NodeStore, fork_linked};
use bytes::Bytes;
use common::*;

const COUNT: u128 = 5;

fn pages(blob: u128) -> Vec<Bytes> {
    vec![Bytes::from(vec![blob as u8; 100])]
}

fn source(disk: &MemDisk) -> NodeStore {
    let node = new_node(disk, config());
    for blob in 0..COUNT {
        node.put_blob(BlobId(blob), 1, &pages(blob)).expect("put");
    }
    node
}

fn clone(source: &NodeStore, disk: Arc<dyn Disk>, dir: &str, blobs: Option<&str>) -> NodeStore {
    let target = ForkTarget {
        disk,
        dir: dir.into(),
        identity: NodeIdentity {
            node: NodeId(0),
            ..source.identity()
        },
        config: config(),
        blobs: blobs.map(Into::into),
    };
    let states = [state(1, 0)];
    let fork = Fork {
        sources: vec![source],
        target: &target,
        states: &states,
    };
    match blobs {
        Some(_) => fork.shared().expect("forked"),
        None => fork_linked(&[fork]).expect("forked").remove(0),
    }
}

fn check(node: &NodeStore) {
    let blobs: Vec<BlobId> = (0..COUNT).map(BlobId).collect();
    assert_eq!(node.blobs().expect("listed"), blobs);
    for blob in blobs {
        assert_eq!(node.blob_pages(blob).expect("readable"), pages(blob.0));
    }
}

/// Garbage collects all blobs, which are unreferenced, by advancing the epoch.
fn collect_all(node: &NodeStore) {
    node.flush(&[state(2, 0)]).expect("flushed");
    node.collect(1 << 20, &roots(2, 0)).expect("collected");
    assert!(node.blobs().expect("listed").is_empty());
}

#[test]
fn clones_keep_blobs_that_their_source_removes() {
    let disk = MemDisk::new();
    let source = source(&disk);
    let on_disk = clone(&source, Arc::new(disk.clone()), "/clone", None);
    on_disk.link_borrowed_blobs().expect("named");
    let in_memory = clone(&source, Arc::new(MemDisk::new()), "/m", Some("/names"));
    // Borrowing is not transitive, so cloning `in_memory` first makes it link its own blobs.
    let below = clone(&in_memory, Arc::new(MemDisk::new()), "/m", Some("/below"));
    let later = clone(&source, Arc::new(MemDisk::new()), "/m", Some("/later"));
    let names = |dir: &str| disk.files(Path::new(dir)).len();
    assert_eq!(
        [names("/names"), names("/below"), names("/later")],
        [5, 0, 0]
    );
    // A blob added after cloning does not belong to the clones.
    source.put_blob(BlobId(77), 1, &pages(77)).expect("put");
    collect_all(&source);
    assert_eq!(names("/later"), 5);
    [&on_disk, &in_memory, &below, &later]
        .into_iter()
        .for_each(check);
    collect_all(&on_disk);
    in_memory.link_blobs_into_clones().expect("named");
    collect_all(&in_memory);
    check(&below);
    // A borrowed blob that the clone has dropped is not linked later.
    let last = clone(&below, Arc::new(MemDisk::new()), "/m", Some("/last"));
    collect_all(&last);
    below.link_blobs_into_clones().expect("nothing to do");
    assert_eq!(names("/last"), 0);
    check(&below);
}

/// A clone has no blob directory until its first link. Checking a borrowed blob must not report that as a disk failure.
#[test]
fn a_borrowed_blob_needs_no_local_directory() {
    let disk = MemDisk::new();
    let source = source(&disk);
    let clone = clone(&source, Arc::new(MemDisk::new()), "/m", Some("/names"));
    assert!(clone.has_durable_blob(BlobId(1)).expect("looked"));
    assert!(!clone.has_durable_blob(BlobId(COUNT)).expect("looked"));
    assert!(disk.files(Path::new("/names")).is_empty());
}
