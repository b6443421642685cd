//! A scrub must tell a bad sector from a transient read error, for which it would refetch intact files.

use std::io;
use std::path::Path;
use std::sync::Arc;

use aurora_redo::BlobId;
use aurora_store::{Disk, DiskFile, MemDisk, NodeStore, NotRestoredYet, OpenMode, forward};
use bytes::Bytes;
use parking_lot::Mutex;

use crate::common::*;

/// The error of a read, given whether it covers the middle of its file.
type Fault = fn(bool) -> Option<io::Error>;

const HEALTHY: Fault = |_| None;
const EIO: i32 = 5;
const EMFILE: i32 = 24;

/// A disk whose reads can be made to fail.
#[derive(Debug)]
struct Failing {
    disk: MemDisk,
    fails: Arc<Mutex<Fault>>,
}

#[derive(Debug)]
struct FailingFile {
    file: Arc<dyn DiskFile>,
    fails: Arc<Mutex<Fault>>,
}

impl Disk for Failing {
    forward!(disk: create_dir_all, rename, link, remove_file, remove_dir_all);
    forward!(disk: list, exists, sync_dir, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(FailingFile {
            file: self.disk.open(path, mode)?,
            fails: self.fails.clone(),
        }))
    }
}

impl DiskFile for FailingFile {
    forward!(file: write_all_at, sync_data, len, set_len, is_linked);

    fn read_exact_at(&self, buf: &mut [u8], offset: u64) -> io::Result<()> {
        let has_middle = (offset..offset + buf.len() as u64).contains(&(self.file.len()? / 2));
        let fault = *self.fails.lock();
        fault(has_middle).map_or_else(|| self.file.read_exact_at(buf, offset), Err)
    }
}

fn failing_node() -> (NodeStore, Arc<Mutex<Fault>>) {
    let disk = MemDisk::new();
    let node = new_node(&disk, config());
    let (mut writer, mut rng) = (Writer::new(), Rng(5));
    for lsn in 1..=500u64 {
        node.ingest(batch(vec![writer.some(lsn % 40, &mut rng)]));
    }
    node.flush(&[]).expect("flushed");
    let identity = node.identity();
    drop(node);
    let fails = Arc::new(Mutex::new(HEALTHY));
    let failing = Failing {
        disk,
        fails: fails.clone(),
    };
    let (cluster, id) = (identity.cluster, identity.node);
    let node = NodeStore::open(Arc::new(failing), &node_dir(), cluster, id, config());
    (node.expect("opened"), fails)
}

#[test]
fn a_transient_read_error_is_not_corruption() {
    let (node, fails) = failing_node();
    let hung: Fault = |_| Some(io::Error::other("the disk does not answer"));
    let broken: Fault = |_| Some(io::Error::from_raw_os_error(EIO));
    for fault in [HEALTHY, hung, hung, broken, HEALTHY, broken, HEALTHY] {
        *fails.lock() = fault;
        // The scrub may or may not return an error.
        let _ = node.scrub(u64::MAX);
        assert!(node.damage().is_empty(), "{:?}", node.damage());
    }
}

#[test]
fn a_lasting_device_error_is_corruption_of_its_block() {
    let (node, fails) = failing_node();
    *fails.lock() = |has_middle| has_middle.then(|| io::Error::from_raw_os_error(EIO));
    for is_found in [false, true] {
        let _ = node.scrub(u64::MAX);
        assert_eq!(node.damage().iter().any(|it| it.offset != 0), is_found);
    }
}

#[test]
fn a_blob_that_cannot_be_read_for_now_is_not_corrupt() {
    let (node, fails) = failing_node();
    node.put_blob(BlobId(3), 1, &[Bytes::from_static(b"one")])
        .expect("stored");
    let no_descriptors: Fault = |_| Some(io::Error::from_raw_os_error(EMFILE));
    let not_restored: Fault = |_| {
        let (from, detail) = ("backup".into(), "no answer".into());
        Some(io::Error::other(NotRestoredYet { from, detail }))
    };
    for fault in [no_descriptors, not_restored] {
        *fails.lock() = fault;
        assert!(node.scrub(u64::MAX).expect("scrubbed").blobs.is_empty());
    }
}
