//! A crash during cluster creation: everything is synced by the time the first manifest is.

use crate::common;

use std::sync::Arc;

use aurora_runtime::{Cluster, OpenOptions};
use aurora_store::MemDisk;
use common::{accounts, balance, put};

#[test]
fn a_crash_while_a_cluster_is_made_leaves_it_or_a_place_for_another() {
    let open = |disk: &MemDisk| Cluster::open_on(OpenOptions::at("/c"), Arc::new(disk.clone()));
    for steps in 0.. {
        let disk = MemDisk::faulty();
        disk.stop_after(steps * 3);
        let made = open(&disk).map(|cluster| cluster.status().cluster);
        let again = open(&disk.crash(steps)).unwrap();
        let table = accounts(&again);
        put(&again, &table, &[(0, 1)]).unwrap();
        assert_eq!(balance(&again, &table, 0).unwrap(), Some(1));
        if let Ok(made) = made {
            assert_eq!(again.status().cluster, made, "after {steps} times 3 steps");
            assert!(steps > 10, "{steps}");
            return;
        }
    }
}
