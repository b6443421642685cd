//! Rebuilt copies keep their state across a reopen.
//!
//! A copy rebuilt from a peer's pages has an SCL that its own WAL does not show, so the SCL must be persisted.
//! Otherwise, after a close and the loss of the source copies, recovery would not know that the data is complete.

use crate::common;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_runtime::{Cluster, NodeState, OpenOptions};
use aurora_store::{Disk, MemDisk};
use common::{accounts, balance, eventually, put};

#[test]
fn rebuilt_copies_work_without_their_sources_after_a_reopen() {
    let disk = MemDisk::faulty();
    let open = || {
        let window = Some(Duration::from_millis(20));
        let options = OpenOptions {
            segment_bytes: Some(4 << 20),
            window,
            ..OpenOptions::at("/c")
        };
        Cluster::open_on(options, Arc::new(disk.clone()) as Arc<dyn Disk>).unwrap()
    };
    let remove = |nodes: [usize; 3]| {
        for n in nodes {
            disk.remove_dir_all(Path::new(&format!("/c/az{}/node{}", n / 2 + 1, n + 1)))
                .unwrap();
        }
    };
    let cluster = open();
    let table = accounts(&cluster);
    for round in 0..20 {
        put(
            &cluster,
            &table,
            &(0..200).map(|id| (id, round)).collect::<Vec<_>>(),
        )
        .unwrap();
    }
    // Move the first commits out of the WAL, and let compaction replace their records with page images.
    cluster.flush_now().unwrap();
    let bytes = |cluster: &Cluster| {
        cluster
            .status()
            .nodes
            .iter()
            .map(|node| node.bytes)
            .max()
            .unwrap()
    };
    let flushed = bytes(&cluster);
    let mut id = 200;
    eventually("the records are compacted", || {
        put(&cluster, &table, &[(id, id)]).unwrap();
        id += 1;
        !cluster.floor().is_none() && bytes(&cluster) * 2 <= flushed
    });
    cluster.close().unwrap();
    remove([0, 1, 2]);
    let cluster = open();
    cluster.repair_now().unwrap();
    let status = cluster.status();
    assert!(
        status
            .nodes
            .iter()
            .all(|node| node.state == NodeState::Healthy),
        "{:?}",
        status.nodes
    );
    cluster.close().unwrap();
    remove([3, 4, 5]);
    let cluster = open();
    let table = accounts(&cluster);
    for key in 0..id {
        let expected = if key < 200 { 19 } else { key };
        assert_eq!(
            balance(&cluster, &table, key).unwrap(),
            Some(expected),
            "id {key}"
        );
    }
}
