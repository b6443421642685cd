//! The quorum degrades to 3 of 4 during a long zone outage, and returns to 4 of 6 afterwards.

use crate::common;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_runtime::{Cluster, Error, NodeState, OpenOptions};
use aurora_store::{Disk, MemDisk};
use common::places::options;
use common::{accounts, balance, commit_some, eventually, put, states};

/// A cluster whose zones 2 and 3 are on their own devices, which can be unmounted.
struct Site {
    disk: MemDisk,
}

impl Site {
    fn new() -> Site {
        let site = Site {
            disk: MemDisk::faulty(),
        };
        site.mount("/mnt/az2", 3);
        site.mount("/mnt/az3", 5);
        site
    }

    fn mount(&self, at: &str, device: u64) {
        self.disk.set_device(Path::new(at), device);
    }

    /// Removes a device and its data. No node can be rebuilt there.
    fn unmount(&self, at: &str, nodes: &[&str]) {
        self.mount(at, 1);
        for node in nodes {
            self.disk.remove_dir_all(Path::new(node)).unwrap();
        }
    }

    fn open(&self, narrow_after: Duration) -> Cluster {
        let quick = OpenOptions {
            rebuild_after: Duration::ZERO,
            narrow_after,
            ..options(Path::new("/cluster"), Path::new("/mnt"))
        };
        Cluster::open_on(quick, Arc::new(self.disk.clone())).unwrap()
    }
}

fn check(cluster: &Cluster, upto: i64) {
    let table = accounts(cluster);
    cluster.engine().evict_all();
    for id in 0..upto {
        assert_eq!(balance(cluster, &table, id).unwrap(), Some(id), "row {id}");
    }
}

fn happened(cluster: &Cluster, what: &str) -> usize {
    let events = cluster.events();
    let zone = events
        .iter()
        .filter(|event| event.what == what && event.who == "az3");
    zone.count()
}

const ZONE: [&str; 2] = ["/mnt/az3/node5", "/mnt/az3/node6"];

#[test]
fn with_a_zone_out_one_node_more_may_be_lost_and_all_count_when_it_is_back() {
    let site = Site::new();
    let cluster = site.open(Duration::ZERO);
    commit_some(&cluster, 0, 10);
    assert_eq!(cluster.status().zone_out, None);
    site.unmount("/mnt/az3", &ZONE);
    commit_some(&cluster, 10, 10);
    eventually("the zone is out", || {
        happened(&cluster, "zone excluded") == 1
    });
    let status = cluster.status();
    assert_eq!(status.zone_out.as_deref(), Some("az3"));
    let sentence = status.fault_domains();
    assert!(
        sentence.ends_with(
            "az3 is unreachable and excluded from the quorum: writes need 3 of the other 4 copies"
        ),
        "{sentence}"
    );
    // A node of another zone loses its device too, which leaves three of four.
    site.unmount("/mnt/az2", &["/mnt/az2/node3"]);
    commit_some(&cluster, 20, 10);
    eventually("the node is lost", || {
        states(&cluster)[2] == NodeState::Lost
    });
    commit_some(&cluster, 30, 10);
    check(&cluster, 40);
    cluster.close().unwrap();
    // The degraded quorum survives a restart.
    let cluster = site.open(Duration::ZERO);
    assert_eq!(cluster.status().zone_out.as_deref(), Some("az3"));
    check(&cluster, 40);
    commit_some(&cluster, 40, 10);
    // All devices return. The zone rejoins the quorum once it has caught up.
    site.mount("/mnt/az2", 3);
    site.mount("/mnt/az3", 5);
    commit_some(&cluster, 50, 10);
    cluster.close().unwrap();
    let cluster = site.open(Duration::ZERO);
    eventually("all are whole", || {
        states(&cluster) == [NodeState::Healthy; 6]
    });
    eventually("the zone counts again", || {
        happened(&cluster, "zone included") == 1
    });
    assert_eq!(cluster.status().zone_out, None);
    commit_some(&cluster, 60, 10);
    check(&cluster, 70);
    cluster.close().unwrap();
    // The returned zone and one other zone are enough.
    site.unmount(
        "/cluster/az1",
        &["/cluster/az1/node1", "/cluster/az1/node2"],
    );
    let cluster = site.open(Duration::MAX);
    commit_some(&cluster, 70, 10);
    check(&cluster, 80);
}

/// Without a restart, the zone's rebuilt nodes rejoin the quorum as soon as they have caught up.
#[test]
fn a_zone_that_comes_back_while_it_is_open_counts_again() {
    let site = Site::new();
    let cluster = site.open(Duration::ZERO);
    for round in 0..2 {
        commit_some(&cluster, round * 20, 10);
        site.unmount("/mnt/az3", &ZONE);
        commit_some(&cluster, round * 20 + 10, 10);
        let times = round as usize + 1;
        eventually("the zone is out", || {
            happened(&cluster, "zone excluded") == times
        });
        site.mount("/mnt/az3", 5);
        eventually("the zone is back", || {
            happened(&cluster, "zone included") == times
        });
        assert_eq!(states(&cluster), [NodeState::Healthy; 6]);
    }
    check(&cluster, 40);
}

/// During a short outage the zone stays in the quorum, so the loss of one more node stops writes.
#[test]
fn losing_a_zone_and_a_node_stops_writes_before_the_quorum_degrades() {
    let site = Site::new();
    let cluster = site.open(Duration::MAX);
    commit_some(&cluster, 0, 10);
    site.unmount("/mnt/az3", &ZONE);
    commit_some(&cluster, 10, 10);
    site.unmount("/mnt/az2", &["/mnt/az2/node3"]);
    let table = accounts(&cluster);
    eventually("writes are refused", || {
        let refused = put(&cluster, &table, &[(99, 99)]);
        // The loss of the node's WAL may be detected first.
        matches!(
            refused,
            Err(Error::LogFailed { .. }
                | Error::QuorumLost {
                    have: 3,
                    of: 6,
                    need: 4,
                    ..
                })
        )
    });
    assert_eq!(happened(&cluster, "zone excluded"), 0);
    check(&cluster, 20);
}
