//! A long repair yields to other maintenance and to a close.
//!
//! Hydrating a large copy in one go would block both until it finished.

use crate::common;

use std::path::Path;
use std::sync::Arc;

use aurora_runtime::{Cluster, NodeState, OpenOptions};
use aurora_store::{Disk, MemDisk};
use common::{bulky, eventually, has_bulk, put_bulk, states};

const ROWS: i64 = 400;
/// At this rate, hydrating about 24 MB takes minutes. The copy is complete only if something wrongly waited for it.
const BYTES_PER_S: u64 = 128 << 10;

#[test]
fn a_large_repair_keeps_to_its_budget_and_ends_when_it_is_asked_to() {
    let disk = MemDisk::faulty();
    let open = || {
        let segment_bytes = Some(64 << 20);
        let options = OpenOptions {
            segment_bytes,
            repair_bytes_per_s: BYTES_PER_S,
            ..OpenOptions::at("/c")
        };
        Cluster::open_on(options, Arc::new(disk.clone()) as Arc<dyn Disk>).unwrap()
    };
    let cluster = open();
    let table = bulky(&cluster);
    (0..ROWS).for_each(|id| put_bulk(&cluster, &table, id).unwrap());
    cluster.flush_now().unwrap();
    cluster.close().unwrap();
    disk.remove_dir_all(Path::new("/c/az1/node1")).unwrap();
    let cluster = open();
    let table = bulky(&cluster);
    // After the first part has been copied, other work still proceeds.
    eventually("a part has come", || cluster.status().nodes[0].bytes > 0);
    assert_ne!(states(&cluster)[0], NodeState::Healthy);
    put_bulk(&cluster, &table, ROWS).unwrap();
    cluster.flush_now().unwrap();
    cluster.close().unwrap();
    let cluster = open();
    assert_ne!(
        states(&cluster)[0],
        NodeState::Healthy,
        "closing did not wait for the rest"
    );
    // The repair restarts, and `repair_now` finishes it without the rate limit.
    cluster.repair_now().unwrap();
    assert_eq!(states(&cluster), [NodeState::Healthy; 6]);
    let table = bulky(&cluster);
    (0..=ROWS)
        .step_by(17)
        .for_each(|id| assert!(has_bulk(&cluster, &table, id)));
}
