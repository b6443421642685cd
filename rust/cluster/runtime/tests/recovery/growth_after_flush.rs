//! Acknowledged commits survive a crash when the volume grew after a flush.
//!
//! A protection group added after the last flush is in no state file, and the current epoch's fence and install entries
//! have been trimmed from the WAL. If its copies are restored as never fenced or truncated, the next fence mistakes the
//! end of the timeline's first interval for the end of their log. Recovery then drops the last commits.

use crate::common;

use std::sync::Arc;

use aurora_runtime::{Cluster, OpenOptions};
use aurora_store::{Disk, MemDisk};
use common::{accounts, balance, put};

#[test]
fn a_group_that_came_after_the_last_flush_is_there_after_a_crash() {
    let disk = MemDisk::faulty();
    let options = || OpenOptions {
        segment_bytes: Some(4 << 20),
        ..OpenOptions::at("/c")
    };
    let open =
        |disk: &MemDisk| Cluster::open_on(options(), Arc::new(disk.clone()) as Arc<dyn Disk>);
    let cluster = open(&disk).unwrap();
    put(&cluster, &accounts(&cluster), &[(0, 0)]).unwrap();
    cluster.close().unwrap();
    // After the second open, the timeline has two intervals.
    let cluster = open(&disk).unwrap();
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    cluster.flush_now().unwrap();
    let before = cluster.status().segments;
    let mut last = 2;
    while cluster.status().segments == before {
        let rows: Vec<_> = (last..last + 2000).map(|id| (id, id)).collect();
        put(&cluster, &table, &rows).unwrap();
        last += 2000;
    }
    for id in last..last + 5000 {
        put(&cluster, &table, &[(id, id)]).unwrap();
    }
    let crashed = disk.crash(7);
    let cluster = open(&crashed).unwrap();
    let table = accounts(&cluster);
    for id in (0..last + 5000).step_by(97) {
        assert_eq!(
            balance(&cluster, &table, id).unwrap(),
            Some(id),
            "id {id} of {}",
            last + 5000
        );
    }
}
