//! A clone of a clone is readable below the GC horizon of its parent.
//!
//! The first clone is of a snapshot far below the GC horizon. The second must not assign LSNs right above that
//! snapshot: they would be below its nodes' GC horizon, so every read would ask for discarded versions.

use crate::common;

use std::sync::Arc;
use std::time::Duration;

use aurora_runtime::{Cluster, OpenOptions, Target};
use aurora_store::MemDisk;
use common::*;

#[test]
fn a_clone_of_a_clone_of_an_old_snapshot_can_be_read() {
    let disk = MemDisk::new();
    let open = || {
        let options = OpenOptions {
            window: Some(Duration::from_millis(1)),
            segment_bytes: Some(4 << 20),
            ..OpenOptions::at("/c")
        };
        Cluster::open_on(options, Arc::new(disk.clone())).unwrap()
    };
    let cluster = open();
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 7)]).unwrap();
    let snapshot = cluster.snapshot("before").unwrap();
    drop(cluster);
    // Each open skips a range of LSNs.
    drop(open());
    let cluster = open();
    let table = accounts(&cluster);
    let begun = put(&cluster, &table, &[(1, 8)]).unwrap().lsn;
    eventually("the floor passes two openings", || {
        put(&cluster, &table, &[(1, 9)]).unwrap();
        cluster.flush_now().unwrap();
        cluster.floor() >= begun
    });
    let at = Target::Snapshot("before".into());
    let clone = cluster.clone_to(OpenOptions::memory(), Some(&at)).unwrap();
    assert_eq!(clone.vdl(), snapshot.lsn);
    let second = clone.clone_to(OpenOptions::memory(), None).unwrap();
    for cluster in [&clone, &second] {
        let table = accounts(cluster);
        assert_eq!(balance(cluster, &table, 1).unwrap(), Some(7));
        put(cluster, &table, &[(1, 10)]).unwrap();
        assert_eq!(balance(cluster, &table, 1).unwrap(), Some(10));
    }
}
