//! Copies move when nodes are added, drained or replaced.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_runtime::{Cluster, NodeStatus, OpenOptions};
use aurora_store::{Disk, MemDisk};

use super::{all_healthy, check_bulk, grow, level, place, spread};
use crate::common::{TempDir, accounts, balance, eventually, put, remove_dir};

fn six_become_twelve_and_the_last_six_stay(tails: bool) {
    let dir = TempDir::new();
    let options = || OpenOptions {
        nodes: None,
        tails: Some(tails),
        ..spread(&dir.0, [2, 2, 2])
    };
    let cluster = Cluster::open(options()).unwrap();
    let mut rows = grow(&cluster, 0, 15);
    for number in 7..13 {
        let az = format!("az{}", number % 3 + 1);
        let path = format!("{az}/node{number}");
        cluster.add_node(&place(&az, path)).unwrap();
        rows = grow(&cluster, rows, cluster.status().segments + 1);
    }
    level(&cluster, "grown");
    // The first node used to hold every group. Up to an eighth of its data may be garbage, and groups differ in size.
    eventually("what went to others takes no room any more", || {
        let nodes = cluster.status().nodes;
        let of_group = |node: &NodeStatus| node.bytes as f64 / node.groups as f64;
        let last = nodes.iter().rfind(|node| !node.tail).unwrap();
        of_group(&nodes[0]) < 1.3 * of_group(last)
    });
    check_bulk(&cluster, rows, "grown");
    drop(cluster);
    let cluster = Cluster::open(options()).unwrap();
    check_bulk(&cluster, rows, "opened again");
    // Drain the first six nodes, which hold all manifest replicas but one.
    for node in 1..=6 {
        cluster
            .drain_node(&format!("az{}/node{node}", (node + 1) / 2), false)
            .unwrap();
    }
    rows = grow(&cluster, rows, cluster.status().segments + 3);
    level(&cluster, "drained");
    for node in 1..=6 {
        let path = format!("az{}/node{node}", (node + 1) / 2);
        cluster.remove_node(&path).unwrap();
        remove_dir(dir.0.join(path));
        put(&cluster, &accounts(&cluster), &[(node, node)]).unwrap();
    }
    check_bulk(&cluster, rows, "shrunk");
    drop(cluster);
    let cluster = Cluster::open(options()).unwrap();
    let nodes = cluster.status().nodes;
    let of_tails = nodes.iter().filter(|node| node.tail).count();
    assert_eq!((nodes.len(), of_tails), (6, if tails { 3 } else { 0 }));
    check_bulk(&cluster, rows, "shrunk and opened again");
    let table = accounts(&cluster);
    (1..=6).for_each(|id| assert_eq!(balance(&cluster, &table, id).unwrap(), Some(id)));
}

#[test]
fn a_cluster_of_six_grows_to_twelve_and_shrinks_again() {
    six_become_twelve_and_the_last_six_stay(false);
}

/// Full copies move to full nodes, and log-only copies to log-only nodes.
#[test]
fn a_cluster_with_tails_grows_to_twelve_and_shrinks_again() {
    six_become_twelve_and_the_last_six_stay(true);
}

/// If a node's device is gone for good, its copies are rebuilt on other nodes of its zone.
#[test]
fn what_a_lost_node_had_is_rebuilt_on_others_when_its_place_is_gone() {
    let disk = Arc::new(MemDisk::faulty());
    disk.set_device(Path::new("/disk"), 2);
    let options = || {
        let mut options = OpenOptions {
            replace_after: Duration::from_millis(50),
            ..spread("/c", [4, 2, 2])
        };
        let nodes = options.nodes.as_mut().unwrap();
        nodes[0].path = "/disk/node1".into();
        options
    };
    let cluster = Cluster::open_on(options(), disk.clone()).unwrap();
    let rows = grow(&cluster, 0, 10);
    assert!(cluster.status().nodes[0].groups > 0);
    disk.set_device(Path::new("/disk"), 1);
    disk.remove_dir_all(Path::new("/disk")).unwrap();
    eventually("it has no copies any more", || {
        cluster.status().nodes[0].groups == 0
    });
    level(&cluster, "replaced");
    check_bulk(&cluster, rows, "replaced");
    cluster.drain_node("/disk/node1", false).unwrap();
    cluster.remove_node("/disk/node1").unwrap();
    assert_eq!(cluster.status().nodes.len(), 7);
    drop(cluster);
    check_bulk(
        &Cluster::open_on(OpenOptions::at("/c"), disk).unwrap(),
        rows,
        "opened again",
    );
}

#[test]
fn another_zone_takes_the_copies_until_their_own_has_a_node() {
    for tails in [false, true] {
        let disk = Arc::new(MemDisk::faulty());
        disk.set_device(Path::new("/disk"), 2);
        let mut options = OpenOptions {
            replace_after: Duration::from_millis(50),
            repair_across_zones: true,
            tails: Some(tails),
            ..spread("/c", [2, 4, 2])
        };
        options.nodes.as_mut().unwrap()[0].path = "/disk/node1".into();
        let cluster = Cluster::open_on(options, disk.clone()).unwrap();
        let rows = grow(&cluster, 0, 4);
        disk.set_device(Path::new("/disk"), 1);
        disk.remove_dir_all(Path::new("/disk")).unwrap();
        let rows = grow(&cluster, rows, 6);
        eventually("every group has six copies on the others", || {
            let status = cluster.status();
            status.nodes[0].groups == 0 && status.copies == [(6, status.segments)]
        });
        let said = cluster.status().fault_domains();
        assert!(said.contains("three copies in one zone"), "{said}");
        check_bulk(&cluster, rows, "displaced");
        drop(cluster);
        disk.create_dir_all(Path::new("/disk")).unwrap();
        disk.set_device(Path::new("/disk"), 2);
        let cluster = Cluster::open_on(OpenOptions::at("/c"), disk).unwrap();
        eventually("they are back", || cluster.status().displaced_groups == 0);
        all_healthy(&cluster, "back");
        check_bulk(&cluster, rows, "back");
    }
}
