//! The outcome of a commit when the writer crashes while every disk is full.
//!
//! The manifest that truncates the commit may reach the cluster's directory but no node. If the volume then continued
//! and acknowledged the commit, the next owner would complete that manifest and discard the commit.
//!
//! So a failed manifest write is rolled back. If the rollback fails too, no further commit is acknowledged.

use crate::common;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_engine::Mode;
use aurora_runtime::{Cluster, CommitCrash, Error, OpenOptions};
use aurora_store::{Disk, DiskFile, MemDisk, OpenMode, forward};
use common::{accounts, balance, never, put, row};

const DIR: &str = "/cluster";

/// A disk on which the nodes' manifest writes can fail for lack of space, and manifest deletes can fail too.
#[derive(Debug)]
struct ManifestFaultDisk {
    inner: MemDisk,
    full: AtomicBool,
    keeps: AtomicBool,
}

impl Disk for ManifestFaultDisk {
    forward!(inner: create_dir_all, rename, link, remove_dir_all);
    forward!(inner: list, exists, sync_dir, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let is_manifest = path.ends_with("manifest.tmp") && path.parent() != Some(Path::new(DIR));
        match is_manifest && self.full.load(Ordering::Acquire) {
            true => Err(io::ErrorKind::StorageFull.into()),
            false => self.inner.open(path, mode),
        }
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let name = path.file_name().unwrap_or_default();
        let is_version = name.to_string_lossy().starts_with("manifest-");
        match is_version && self.keeps.load(Ordering::Acquire) {
            true => Err(io::Error::other("it stays")),
            false => self.inner.remove_file(path),
        }
    }
}

#[test]
fn an_acknowledged_commit_survives() {
    for keeps in [false, true] {
        let disk = Arc::new(ManifestFaultDisk {
            inner: MemDisk::new(),
            full: AtomicBool::new(false),
            keeps: AtomicBool::new(false),
        });
        let open = || Cluster::open_on(OpenOptions::at(DIR), disk.clone()).unwrap();
        let cluster = open();
        let table = accounts(&cluster);
        put(&cluster, &table, &[(1, 1)]).unwrap();
        let mut txn = cluster.run(&never, |e| e.begin(Mode::ReadWrite)).unwrap();
        cluster
            .run(&never, |e| e.upsert(&mut txn, &table, row(1, 2)))
            .unwrap();
        disk.full.store(true, Ordering::Release);
        disk.keeps.store(keeps, Ordering::Release);
        cluster.crash_writer_at_commit(CommitCrash::Lost).unwrap();
        let commit = cluster.run(&never, |e| {
            cluster.committing(e, |e| e.commit(&mut txn, cluster.now_us(), None))
        });
        let told = cluster.wait_to_acknowledge(commit.unwrap().lsn, &never);
        disk.full.store(false, Ordering::Release);
        disk.keeps.store(false, Ordering::Release);
        // The close reports a WAL failure again.
        let _ = cluster.close();
        drop(cluster);
        let found = balance(&open(), &table, 1).unwrap();
        match told {
            Ok(()) => assert!(!keeps && found == Some(2), "{found:?}"),
            Err(Error::LogFailed { .. }) => assert!(keeps && found == Some(1), "{found:?}"),
            Err(other) => panic!("{other}"),
        }
    }
}
