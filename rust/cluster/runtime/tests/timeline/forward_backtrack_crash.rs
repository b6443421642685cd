//! No node serves stale rows after a crash during a forward backtrack.
//!
//! A zone misses a commit, and a backtrack abandons that commit. A forward backtrack to it writes the manifest, and the
//! process dies before any copy is notified. Each copy's own state ends where the timelines fork, so all look complete.
//! The next open must still detect that the zone lacks the commit.

use crate::common;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_engine::Commit;
use aurora_runtime::{Cluster, Fault, NodeState, OpenOptions, Target};
use aurora_store::MemDisk;
use common::moody::moody;
use common::*;

fn on_disk() -> OpenOptions {
    OpenOptions {
        segment_bytes: Some(4 << 20),
        ..OpenOptions::at("/c")
    }
}

fn down(cluster: &Cluster, zone: &str) -> u64 {
    let node = zone.to_owned();
    let fault = cluster.start_fault(Fault::NodeDown { node });
    fault.expect("a zone").id
}

/// A forward backtrack to a commit that one zone missed, interrupted by a power loss.
struct ForwardBacktrack {
    disk: MemDisk,
    /// The target commit.
    last: Commit,
    /// Whether the backtrack finished before the power loss.
    is_done: bool,
}

impl ForwardBacktrack {
    fn stopped_after(steps: u64) -> ForwardBacktrack {
        let disk = MemDisk::faulty();
        let cluster = Cluster::open_on(on_disk(), Arc::new(disk.clone())).unwrap();
        let table = accounts(&cluster);
        let first = put(&cluster, &table, &[(0, 1)]).unwrap();
        let zone = down(&cluster, "az2");
        let last = put(&cluster, &table, &[(0, 2)]).unwrap();
        let back = |to| cluster.backtrack(&Target::Lsn(to), false, &never);
        back(first.lsn).unwrap();
        cluster.end_fault(zone);
        put(&cluster, &table, &[(1, 5)]).unwrap();
        disk.stop_after(steps);
        let is_done = back(last.lsn).is_ok();
        let disk = disk.crash(steps);
        ForwardBacktrack {
            disk,
            last,
            is_done,
        }
    }

    /// Returns whether the cluster opened at the target, as it must after a finished backtrack, and the expected row.
    fn seen(&self, cluster: &Cluster) -> (bool, Option<i64>) {
        let is_forward = cluster.vdl() == self.last.lsn;
        assert!(is_forward || !self.is_done);
        (is_forward, Some(if is_forward { 2 } else { 1 }))
    }
}

fn healthy(cluster: &Cluster) {
    eventually("every node says that it has everything", || {
        let states = states(cluster);
        states.iter().all(|state| *state == NodeState::Healthy)
    });
}

#[test]
fn a_node_catches_up_on_an_abandoned_timeline_before_serving_it() {
    let mut forward_after_a_crash = 0;
    for steps in 0.. {
        let way = ForwardBacktrack::stopped_after(steps);
        let again = Cluster::open_on(on_disk(), Arc::new(way.disk.clone())).unwrap();
        let (is_forward, expected) = way.seen(&again);
        let table = accounts(&again);
        healthy(&again);
        // Leave only the zone that missed the commit to serve reads.
        down(&again, "az1");
        down(&again, "az3");
        let found = balance(&again, &table, 0).unwrap();
        assert_eq!(found, expected, "steps {steps}");
        if way.is_done {
            break;
        }
        forward_after_a_crash += u32::from(is_forward);
    }
    assert!(forward_after_a_crash > 0);
}

/// If one node cannot persist its new state during that open, the node is lost and the cluster opens with the other
/// five. The next flush trims the node's WAL entries, so it must not be treated as complete when its disk returns.
#[test]
fn a_disk_that_fails_then_keeps_one_node_away_and_not_the_cluster() {
    let mut forward_without_it = 0;
    for steps in 0.. {
        let way = ForwardBacktrack::stopped_after(steps);
        let disk = moody(Arc::new(way.disk.clone()), PathBuf::from("/c/az1/node1"));
        disk.broken.store(true, Ordering::Release);
        let cluster = Cluster::open_on(on_disk(), disk.clone()).unwrap();
        let (is_forward, expected) = way.seen(&cluster);
        let table = accounts(&cluster);
        assert_eq!(balance(&cluster, &table, 0).unwrap(), expected);
        let is_lost = states(&cluster)[0] == NodeState::Lost;
        cluster.flush_now().unwrap();
        // The WAL persists its new start with the next write.
        put(&cluster, &table, &[(1, 6)]).unwrap();
        cluster.close().unwrap();

        disk.broken.store(false, Ordering::Release);
        let cluster = Cluster::open_on(on_disk(), disk).unwrap();
        healthy(&cluster);
        let table = accounts(&cluster);
        for others in ["az1/node2", "az2", "az3"] {
            down(&cluster, others);
        }
        let found = [0, 1].map(|id| balance(&cluster, &table, id).unwrap());
        assert_eq!(found, [expected, Some(6)], "steps {steps}");
        if way.is_done {
            break;
        }
        forward_without_it += u32::from(is_forward && is_lost);
    }
    assert!(forward_without_it > 0);
}
