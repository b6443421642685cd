//! No node serves stale rows after a crash during a forward backtrack.
//!
//! While a zone was away, something was committed and then left by a backtrack. The way forward to it wrote the manifest, and the process
//! died before any copy had heard of it. The next opening went by what each copy knew of itself, which ended where the two Histories
//! part: nobody lacked anything, and the nodes of that zone answered reads without the commit that they had never got.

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

/// A way forward to what a zone had missed when it was left, on a machine that stopped then.
struct Way {
    disk: MemDisk,
    /// What it leads to.
    last: Commit,
    /// It had come to its end before.
    is_done: bool,
}

impl Way {
    fn stopped_after(steps: u64) -> Way {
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
        Way {
            disk,
            last,
            is_done,
        }
    }

    /// Whether a cluster opened at its end, and what the row then is. It did if the way had been gone.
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
fn a_node_that_lacks_what_was_left_gets_it_before_it_answers() {
    let mut forward_after_a_crash = 0;
    for steps in 0.. {
        let way = Way::stopped_after(steps);
        let again = Cluster::open_on(on_disk(), Arc::new(way.disk.clone())).unwrap();
        let (is_forward, expected) = way.seen(&again);
        let table = accounts(&again);
        healthy(&again);
        // Only those that were away answer.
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

/// The disk of one node failed at that opening, so that what the node was told could not be written down: nobody could open the cluster,
/// though five others were there (found in review). The node is lost then. Its part of the log goes with the next flush, and when its
/// directory is there again, it must not be told once more that it has everything.
#[test]
fn a_disk_that_fails_then_keeps_one_node_away_and_not_the_cluster() {
    let mut forward_without_it = 0;
    for steps in 0.. {
        let way = Way::stopped_after(steps);
        let disk = moody(Arc::new(way.disk.clone()), PathBuf::from("/c/az1/node1"));
        disk.broken.store(true, Ordering::Release);
        let cluster = Cluster::open_on(on_disk(), disk.clone()).unwrap();
        let (is_forward, expected) = way.seen(&cluster);
        let table = accounts(&cluster);
        assert_eq!(balance(&cluster, &table, 0).unwrap(), expected);
        let is_lost = states(&cluster)[0] == NodeState::Lost;
        cluster.flush_now().unwrap();
        // The log says from where on it counts when it is written to.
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
