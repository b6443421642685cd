//! A full disk while the object store is unreachable, and the space that is freed afterwards.

use crate::common::{self, WITHIN};
use crate::objects;
use crate::versions;

use std::sync::Arc;
use std::time::Duration;

use aurora_runtime::{BackupOptions, Cluster, Error, NodeState, OpenOptions, RestoreAt};
use aurora_store::MemDisk;

use common::{eventually, never, states};
use objects::{FailureMode, Fault, Objects};
use versions::{IDS, ROW_BYTES, Versions, node_bytes};

fn from(objects: &Arc<Objects>) -> BackupOptions {
    BackupOptions {
        store: Some(objects.clone()),
        ..BackupOptions::new("/objects")
    }
}

fn open(disk: &MemDisk, objects: &Arc<Objects>) -> Cluster {
    let options = OpenOptions {
        window: Some(Duration::from_millis(100)),
        backup: Some(from(objects)),
        ..OpenOptions::at("/cluster")
    };
    Cluster::open_on(options, Arc::new(disk.clone())).unwrap()
}

/// Waits for the running maintenance round and two full ones. Each round compacts and then scrubs.
fn wait_for_compaction(cluster: &Cluster) {
    let scrubbed = || cluster.status().background.scrubbed_bytes;
    for _ in 0..3 {
        let before = scrubbed();
        eventually("the background goes on", || scrubbed() > before);
    }
}

#[test]
fn a_full_disk_and_an_unreachable_store_lose_nothing_and_recover() {
    let (disk, objects) = (MemDisk::faulty(), Arc::new(Objects::default()));
    let cluster = open(&disk, &objects);
    let mut versions = Versions::default();
    (0..IDS).for_each(|id| versions.next(&cluster, id).unwrap());
    cluster.backup_wait(None, WITHIN, &never).unwrap();

    // With the store unreachable and the disk full, commits report the disk, and the backup status reports the store.
    objects.set_failure_mode(FailureMode::Refuses(Fault::Unreachable));
    disk.set_capacity(Some(disk.used_bytes()));
    let mut count = 0;
    let (full, held) = loop {
        let id = count % IDS;
        match versions.next(&cluster, id) {
            Ok(()) => count += 1,
            Err(error) => break (error, id),
        }
        assert!(count < 20_000, "the disk has room without end");
    };
    assert!(matches!(full, Error::DiskFull { .. }), "{full}");
    assert!(count > 5 * IDS, "only {count} rows fit");
    eventually("the backup says that the store is away", || {
        let status = cluster.backup_status().unwrap();
        status.state == "failing" && status.last_error.is_some()
    });
    cluster.engine().evict_all();
    versions.check(&cluster, (0..IDS).filter(|id| *id != held));

    // With free space, commits resume although the store is still unreachable.
    disk.set_capacity(None);
    (0..IDS).for_each(|id| versions.next(&cluster, id).unwrap());
    assert_eq!(cluster.backup_status().unwrap().state, "failing");
    cluster.flush_now().unwrap();
    // Compact first. A snapshot pins the records since each page's last image, which without images is all of them.
    wait_for_compaction(&cluster);
    let kept = cluster.snapshot("kept").unwrap();
    let most = node_bytes(&cluster);
    assert!(most > 50 * IDS as u64 * ROW_BYTES as u64, "{most}");

    // The store is back: everything is uploaded, and obsolete versions are garbage collected.
    objects.set_failure_mode(FailureMode::Working);
    cluster.backup_wait(None, WITHIN, &never).unwrap();
    eventually("bytes fall", || {
        // Commits advance the backtrack window.
        versions.next(&cluster, 0).unwrap();
        cluster.flush_now().unwrap();
        node_bytes(&cluster) < most / 4
    });
    assert_eq!(states(&cluster), [NodeState::Healthy; 6]);
    cluster.engine().evict_all();
    versions.check(&cluster, 0..IDS);
    cluster.backup_wait(None, WITHIN, &never).unwrap();
    cluster.close().unwrap();
    let restore = |to: &RestoreAt| {
        let (restored, _) = Cluster::restore(OpenOptions::memory(), &from(&objects), to).unwrap();
        restored
    };
    versions.check(&restore(&RestoreAt::Latest), 0..IDS);
    // Row 0 has been written since.
    versions.check(&restore(&RestoreAt::Snapshot(kept.name)), 1..IDS);
    versions.check(&open(&disk, &objects), 0..IDS);
}
