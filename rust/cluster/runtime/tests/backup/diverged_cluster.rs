//! A cluster that was replaced by an older copy must not write to its old backup.
//!
//! Such a cluster reuses LSNs that the backup holds for other commits, so a restore would mix two histories.

use std::sync::Arc;

use aurora_runtime::{BackupOptions, Cluster, OpenOptions};
use aurora_store::MemDisk;

use crate::common::{WITHIN, accounts, eventually, never, put};
use crate::objects::{FailureMode, Objects};

fn open(disk: &MemDisk, objects: Option<&Arc<Objects>>) -> Cluster {
    let options = OpenOptions {
        segment_bytes: Some(4 << 20),
        backup: objects.map(|objects| BackupOptions {
            store: Some(objects.clone()),
            ..BackupOptions::new("/objects")
        }),
        ..OpenOptions::at("/db")
    };
    Cluster::open_on(options, Arc::new(disk.clone())).unwrap()
}

fn write(cluster: &Cluster, id: i64) {
    put(cluster, &accounts(cluster), &[(id, id)]).unwrap();
    if cluster.backup_status().is_some() {
        cluster.backup_wait(None, WITHIN, &never).unwrap();
    }
}

fn first_state(cluster: &Cluster) -> &'static str {
    let state = || cluster.backup_status().unwrap().state;
    eventually("the first round", || state() != "starting");
    state()
}

fn assert_refused(disk: &MemDisk, objects: &Arc<Objects>) {
    let before = objects.names("");
    let cluster = open(disk, Some(objects));
    assert_eq!(first_state(&cluster), "refused");
    let reason = cluster.backup_status().unwrap().last_error.unwrap();
    assert!(reason.contains("replaced by an older copy"), "{reason}");
    cluster.close().unwrap();
    assert_eq!(objects.names(""), before);
}

#[test]
fn a_copy_of_a_closed_cluster_is_refused_also_once_it_has_come_further() {
    let (disk, objects) = (MemDisk::faulty(), Arc::default());
    write(&open(&disk, Some(&objects)), 1);
    let (copy, further) = (disk.crash(0), disk.crash(0));
    write(&open(&disk, Some(&objects)), 2);
    assert_refused(&copy, &objects);
    let cluster = open(&further, None);
    (3..9).for_each(|id| write(&cluster, id));
    cluster.close().unwrap();
    assert_refused(&further, &objects);
    write(&open(&copy, Some(&Arc::default())), 9);
    write(&open(&disk, Some(&objects)), 9);
}

#[test]
fn a_copy_of_an_open_cluster_is_refused_unless_it_has_everything() {
    let (disk, objects) = (MemDisk::faulty(), Arc::default());
    let cluster = open(&disk, Some(&objects));
    write(&cluster, 1);
    let early = disk.crash(0);
    write(&cluster, 2);
    let late = disk.crash(0);
    cluster.close().unwrap();
    assert_refused(&early, &objects);
    write(&open(&late, Some(&objects)), 3);
}

#[test]
fn a_cluster_goes_on_with_its_backup_after_many_openings_that_added_nothing_to_it() {
    let (disk, objects) = (MemDisk::new(), Arc::<Objects>::default());
    write(&open(&disk, Some(&objects)), 1);
    write(&open(&disk, None), 2);
    write(&open(&disk, Some(&Arc::default())), 3);
    objects.refuse_after(0);
    for _ in 0..33 {
        assert_eq!(first_state(&open(&disk, Some(&objects))), "failing");
    }
    objects.set_failure_mode(FailureMode::Working);
    write(&open(&disk, Some(&objects)), 4);
}
