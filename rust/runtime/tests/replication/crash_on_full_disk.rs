//! The outcome of a commit when the writer crashes while every disk is full.
//!
//! Every disk was full when the writer crashed during a commit. The manifest that was to cut the commit off reached the
//! cluster's own directory and no node's, so the crash failed and the volume went on: the commit became durable, and its caller was
//! told. The next owner found that manifest, completed it, and the commit was gone.
//!
//! A manifest that failed is taken back. Where that fails too, nobody is told of anything any more.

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

/// A disk on which nodes find no room for a manifest, and on which those that are there can stay for ever.
#[derive(Debug)]
struct Stubborn {
    inner: MemDisk,
    full: AtomicBool,
    keeps: AtomicBool,
}

impl Disk for Stubborn {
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
fn a_commit_is_there_if_its_caller_was_told_so() {
    for keeps in [false, true] {
        let disk = Arc::new(Stubborn {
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
        let told = cluster.wait_told(commit.unwrap().lsn, &never);
        disk.full.store(false, Ordering::Release);
        disk.keeps.store(false, Ordering::Release);
        // A volume whose log has failed says so once more.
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
