//! The directory entries of a new cluster are synced.
//!
//! Syncing the files is not enough: without the directory's own entry, a crash loses the whole cluster.

use crate::common;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use aurora_runtime::{Cluster, OpenOptions};
use aurora_store::{Disk, MemDisk, forward};
use common::{accounts, put};

/// A disk that notes which directories were synced.
#[derive(Debug)]
struct Noting {
    inner: MemDisk,
    synced: Mutex<BTreeSet<PathBuf>>,
}

impl Disk for Noting {
    forward!(inner: open, create_dir_all, rename, link, remove_file, remove_dir_all);
    forward!(inner: list, exists, free_bytes, device_of);

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.synced.lock().unwrap().insert(dir.to_path_buf());
        self.inner.sync_dir(dir)
    }
}

#[test]
fn every_directory_above_a_new_cluster_and_in_it_is_synced() {
    let disk = Arc::new(Noting {
        inner: MemDisk::new(),
        synced: Mutex::default(),
    });
    let options = OpenOptions {
        segment_bytes: Some(4 << 20),
        ..OpenOptions::at("/data/deep/cluster")
    };
    let cluster = Cluster::open_on(options, disk.clone()).unwrap();
    put(&cluster, &accounts(&cluster), &[(1, 1)]).unwrap();
    let synced = disk.synced.lock().unwrap();
    for holds in [
        "/",
        "/data",
        "/data/deep",
        "/data/deep/cluster",
        "/data/deep/cluster/az1",
        "/data/deep/cluster/az3/node6",
    ] {
        assert!(synced.contains(Path::new(holds)), "{holds} of {synced:?}");
    }
}
