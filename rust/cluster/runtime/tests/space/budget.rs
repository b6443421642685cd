//! Before the disk fills, the backtrack window shrinks and log that waits for the backup is discarded.

use crate::common::{self, WITHIN};
use crate::objects;
use crate::versions;

use std::sync::Arc;
use std::time::Duration;

use aurora_page::Lsn;
use aurora_runtime::{BackupOptions, Cluster, Error, OpenOptions, RestoreAt, Target};
use aurora_store::MemDisk;

use common::{eventually, never};
use objects::{FailureMode, Fault, Objects};
use versions::{IDS, ROW_BYTES, Versions};

const DAY: Duration = Duration::from_secs(24 * 3600);
/// The free disk space. The WAL takes about 80 MiB of it.
const ROOM: u64 = 600 << 20;

/// The number of commits between two checks of the free space.
const BATCH: u64 = 100;
/// Six copies of every row.
const BATCH_BYTES: u64 = BATCH * 6 * IDS as u64 * ROW_BYTES as u64;

/// Writes twice the disk's free space, slowly enough for maintenance to keep up. Returns the first commit's LSN.
fn write_more_than_fits(cluster: &Cluster, disk: &MemDisk, versions: &mut Versions) -> Lsn {
    let capacity = disk.used_bytes() + ROOM;
    disk.set_capacity(Some(capacity));
    let first = versions.next_of_all(cluster).unwrap();
    for _ in 0..2 * ROOM / BATCH_BYTES {
        for _ in 0..BATCH {
            versions.next_of_all(cluster).unwrap();
        }
        cluster.flush_now().unwrap();
        eventually("there is room again", || {
            disk.used_bytes() + ROOM / 4 < capacity
        });
    }
    first
}

fn told(cluster: &Cluster, what: &str) -> usize {
    let events = cluster.events();
    events.iter().filter(|event| event.what == what).count()
}

/// The window must shrink relative to the history actually stored. A fifth of the configured 24 hours would free
/// nothing in a cluster that filled its disk in one hour.
#[test]
fn the_window_shrinks_before_the_disk_is_full() {
    let disk = MemDisk::faulty();
    let cluster = Cluster::open_on(OpenOptions::at("/cluster"), Arc::new(disk.clone())).unwrap();
    let mut versions = Versions::default();
    versions.next_of_all(&cluster).unwrap();
    let window = cluster.backtrack_window().unwrap();
    assert_eq!((window.target, window.allowed), (DAY, DAY));
    assert_eq!(told(&cluster, "window shrinks"), 0);

    let first = write_more_than_fits(&cluster, &disk, &mut versions);
    assert_eq!(cluster.backtrack_window().unwrap().target, DAY);
    assert_eq!(told(&cluster, "window shrinks"), 1);
    let back = cluster.backtrack(&Target::Lsn(first), false, &never);
    assert!(matches!(back, Err(Error::OutsideWindow { .. })), "{back:?}");
    cluster.engine().evict_all();
    versions.check(&cluster, 0..IDS);
}

/// Log retained for an unreachable backup must not fill the disk and block commits.
#[test]
fn log_that_waits_for_a_store_that_is_away_gives_way_to_commits() {
    let (disk, objects) = (MemDisk::faulty(), Arc::new(Objects::default()));
    let from = || BackupOptions {
        store: Some(objects.clone()),
        ..BackupOptions::new("/objects")
    };
    let options = OpenOptions {
        window: Some(Duration::from_millis(100)),
        backup: Some(from()),
        ..OpenOptions::at("/cluster")
    };
    let cluster = Cluster::open_on(options, Arc::new(disk.clone())).unwrap();
    let mut versions = Versions::default();
    let before = versions.next_of_all(&cluster).unwrap();
    cluster.backup_wait(None, WITHIN, &never).unwrap();

    objects.set_failure_mode(FailureMode::Refuses(Fault::Unreachable));
    let first = write_more_than_fits(&cluster, &disk, &mut versions);
    assert_eq!(cluster.backup_status().unwrap().state, "failing");
    assert_eq!(
        told(&cluster, "backup has a gap"),
        1,
        "{:#?}",
        cluster.events()
    );

    // The backup resumes with a new base. Earlier points stay restorable, and a restore into the gap fails.
    objects.set_failure_mode(FailureMode::Working);
    cluster.backup_wait(None, WITHIN, &never).unwrap();
    cluster.close().unwrap();
    let restore = |to: &RestoreAt| Cluster::restore(OpenOptions::memory(), &from(), to);
    versions.check(&restore(&RestoreAt::Latest).unwrap().0, 0..IDS);
    let (old, plan) = restore(&RestoreAt::Lsn(before)).unwrap();
    assert_eq!(plan.lsn, before);
    Versions::first().check(&old, 0..IDS);
    let lost = restore(&RestoreAt::Lsn(first)).map(|(_, plan)| plan);
    assert!(matches!(lost, Err(Error::OutsideWindow { .. })), "{lost:?}");
}
