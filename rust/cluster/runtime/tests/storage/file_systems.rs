//! File systems that differ from ext4: copy-on-write, and without hard links.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_runtime::{Cluster, Error, NodeState, OpenOptions};
use aurora_store::{Disk, DiskFile, MemDisk, OpenMode, forward};

use crate::common::{accounts, balance, eventually, put, states};

/// A disk or file without hard links, which refuses every write while it is full, even an overwrite.
#[derive(Debug)]
struct Unusual<T> {
    inner: T,
    is_full: Arc<AtomicBool>,
}

impl Disk for Unusual<MemDisk> {
    forward!(inner: create_dir_all, rename, remove_file, remove_dir_all);
    forward!(inner: list, exists, sync_dir, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let (inner, is_full) = (self.inner.open(path, mode)?, self.is_full.clone());
        Ok(Arc::new(Unusual { inner, is_full }))
    }

    fn link(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Err(io::Error::from_raw_os_error(libc::EPERM))
    }
}

impl DiskFile for Unusual<Arc<dyn DiskFile>> {
    forward!(inner: read_exact_at, sync_data, len, set_len, is_linked);

    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        match self.is_full.load(Ordering::Acquire) {
            true => Err(io::ErrorKind::StorageFull.into()),
            false => self.inner.write_all_at(buf, offset),
        }
    }
}

fn open(disk: &MemDisk) -> (Cluster, Arc<AtomicBool>) {
    let is_full = Arc::new(AtomicBool::new(false));
    let disk = Unusual {
        inner: disk.clone(),
        is_full: is_full.clone(),
    };
    let cluster = Cluster::open_on(OpenOptions::at("/cluster"), Arc::new(disk));
    (cluster.unwrap(), is_full)
}

#[test]
fn commits_resume_after_a_copy_on_write_disk_was_full() {
    let disk = MemDisk::faulty();
    let (cluster, is_full) = open(&disk);
    let table = accounts(&cluster);
    for id in 0..3 {
        is_full.store(true, Ordering::Release);
        let refused = put(&cluster, &table, &[(100 + id, 0)]);
        assert!(
            matches!(refused, Err(Error::DiskFull { .. })),
            "{refused:?}"
        );
        is_full.store(false, Ordering::Release);
        eventually("commits resume", || {
            put(&cluster, &table, &[(id, id)]).is_ok()
        });
    }
    assert_eq!(states(&cluster), [NodeState::Healthy; 6]);
    let (recovered, _) = open(&disk.crash(1));
    let table = accounts(&recovered);
    for id in 0..3 {
        assert_eq!(balance(&recovered, &table, id).unwrap(), Some(id));
    }
}

#[test]
fn a_cluster_needs_no_hard_links() {
    let disk = MemDisk::faulty();
    let (cluster, _) = open(&disk);
    put(&cluster, &accounts(&cluster), &[(1, 7)]).unwrap();
    cluster.close().unwrap();
    let (cluster, _) = open(&disk.crash(1));
    assert_eq!(balance(&cluster, &accounts(&cluster), 1).unwrap(), Some(7));
}
