//! A copy that imports pages must adopt the source's GC horizon, because older versions are missing from the import.

use crate::common;

use std::io;
use std::path::Path;
use std::sync::{Arc, OnceLock, Weak};

use aurora_page::{Lsn, PageId};
use aurora_redo::History;
use aurora_store::{Disk, DiskFile, Export, MemDisk, NodeStore, OpenMode, StoreError, forward};
use common::*;

#[test]
fn an_import_adopts_the_gc_horizon() {
    let (disk, other) = (MemDisk::new(), MemDisk::new());
    let (source, target) = (new_node(&disk, config()), new_node(&other, config()));
    let (mut writer, mut rng) = (Writer::new(), Rng(5));
    for lsn in 1..=900 {
        source.ingest(batch(vec![writer.some(lsn % 2, &mut rng)]));
        if lsn % 100 == 0 {
            source.flush(&[]).expect("flushed");
        }
    }
    while source.compact(1 << 20, &roots(900, 0)).expect("compacted") > 0 {}
    while source
        .collect(1 << 20, &roots(900, 600))
        .expect("collected")
        > 1000
    {}
    let export = source
        .export(PageId(0)..=PageId(9), 1 << 30)
        .expect("exported");
    target.import(&export).expect("imported");
    let check = |target: &aurora_store::NodeStore| {
        assert_eq!(target.floor(), Lsn(600));
        let history = History::new(ORIGIN);
        let below = target.materialise(PageId(0), Lsn(599), &history);
        assert!(
            matches!(below, Err(StoreError::BelowFloor { .. })),
            "{below:?}"
        );
        let known = target.lsn_at(6005, &history).expect("asked");
        assert_eq!(known.map(|commit| commit.lsn), Some(Lsn(600)));
    };
    check(&target);
    drop(target);
    check(&open_node(&other, config()));
}

/// A disk or file. Once it knows its node, each read first lets that node import pages with the GC horizon 400.
#[derive(Debug)]
struct Importing<T> {
    inner: T,
    node: Arc<OnceLock<Weak<NodeStore>>>,
}

impl Disk for Importing<MemDisk> {
    forward!(inner: create_dir_all, rename, link, remove_file, remove_dir_all);
    forward!(inner: list, exists, sync_dir, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let (inner, node) = (self.inner.open(path, mode)?, self.node.clone());
        Ok(Arc::new(Importing { inner, node }))
    }
}

impl DiskFile for Importing<Arc<dyn DiskFile>> {
    forward!(inner: write_all_at, sync_data, len, set_len, is_linked);

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        if let Some(node) = self.node.get().and_then(Weak::upgrade) {
            let export = Export {
                chains: Vec::new(),
                blobs: Vec::new(),
                next: None,
                floor: Lsn(400),
                floor_commit: None,
            };
            node.import(&export).expect("imported");
        }
        self.inner.read_exact_at(buf, offset)
    }
}

/// A collection looks up the commit at its horizon before it stores that horizon, and an import can come between.
#[test]
fn a_collection_keeps_the_higher_horizon_of_a_concurrent_import() {
    let disk = MemDisk::new();
    let node = new_node(&disk, config());
    let (mut writer, mut rng) = (Writer::new(), Rng(5));
    for lsn in 1..=500 {
        node.ingest(batch(vec![writer.some(lsn % 2, &mut rng)]));
    }
    node.flush(&[]).expect("flushed");
    let identity = node.identity();
    drop(node);
    let known = Arc::new(OnceLock::new());
    let disk = Arc::new(Importing {
        inner: disk,
        node: known.clone(),
    });
    let node = NodeStore::open(disk, &node_dir(), identity.cluster, identity.node, config());
    let node = Arc::new(node.expect("opened"));
    known.set(Arc::downgrade(&node)).expect("set once");
    // Without a budget it reads nothing after it has stored the horizon.
    node.collect(0, &roots(500, 100)).expect("collected");
    assert_eq!(node.floor(), Lsn(400));
}
