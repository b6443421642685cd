//! If the directory sync for a new blob fails, a retry finds the file intact. The retry must still sync the directory,
//! or a crash could lose a blob that the copy has acknowledged.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_proto::{ClusterId, NodeId};
use aurora_redo::BlobId;
use aurora_store::{Disk, MemDisk, NodeConfig, NodeIdentity, NodeStore, forward};
use bytes::Bytes;

const CLUSTER: ClusterId = ClusterId(7);
const BLOB: BlobId = BlobId(3);

/// A disk on which one sync of a directory fails.
#[derive(Clone, Debug)]
struct Failing {
    disk: MemDisk,
    due: Arc<AtomicBool>,
}

impl Disk for Failing {
    forward!(disk: open, create_dir_all, rename, link, remove_file, remove_dir_all);
    forward!(disk: list, exists, free_bytes, device_of);

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        match self.due.swap(false, Ordering::Relaxed) {
            true => Err(io::Error::other("the sync of a directory failed")),
            false => self.disk.sync_dir(dir),
        }
    }
}

#[test]
fn an_acknowledged_blob_survives_a_crash() {
    for seed in 0..32 {
        let disk = Failing {
            disk: MemDisk::faulty(),
            due: Arc::default(),
        };
        let identity = NodeIdentity {
            cluster: CLUSTER,
            node: NodeId(0),
            incarnation: 1,
        };
        let (dir, config) = (Path::new("node"), NodeConfig::new(4096, 64));
        let node = NodeStore::create(Arc::new(disk.clone()), dir, identity, config);
        let node = node.expect("a node");
        let pages = [Bytes::from_static(b"a sealed page")];
        disk.due.store(true, Ordering::Relaxed);
        node.put_blob(BLOB, 1, &pages)
            .expect_err("its name is not synced");
        node.put_blob(BLOB, 1, &pages).expect("it is there");
        drop(node);
        let crashed = Arc::new(disk.disk.crash(seed));
        let node = NodeStore::open(crashed, dir, CLUSTER, NodeId(0), config).expect("a node");
        assert!(node.has_blob(BLOB), "seed {seed}");
        assert_eq!(node.blob_pages(BLOB).expect("its pages"), pages);
    }
}
