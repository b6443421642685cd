//! Volumes on more than six nodes. Each protection group has its copies on six of them, two in each zone. Every
//! acknowledged commit must survive the loss of a zone and one more node.

mod membership;
mod placement;
mod random_history;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use aurora_runtime::{Cluster, NodePlacement, NodeState, NodeStatus, OpenOptions, Status};

use crate::common::{bulky, eventually, has_bulk, put_bulk};

/// Places the given number of nodes in each zone, starting with `az1/node1`.
fn nodes(zones: [usize; 3]) -> Vec<NodePlacement> {
    let zones = (1..).zip(zones);
    let nodes = zones.flat_map(|(zone, count)| (0..count).map(move |_| format!("az{zone}")));
    let place = |(number, az): (i32, String)| NodePlacement {
        path: PathBuf::from(&az).join(format!("node{number}")),
        az,
    };
    (1..).zip(nodes).map(place).collect()
}

/// Segments of 32 pages, of which a few large rows fill one.
fn spread(dir: impl Into<PathBuf>, zones: [usize; 3]) -> OpenOptions {
    OpenOptions {
        nodes: Some(nodes(zones)),
        segment_bytes: Some(1 << 20),
        rebuild_after: Duration::ZERO,
        ..OpenOptions::at(dir)
    }
}

/// Writes large rows until the volume has `groups` protection groups. Returns the total number of rows.
fn grow(cluster: &Cluster, from: i64, groups: u64) -> i64 {
    let table = bulky(cluster);
    let mut next = from;
    while cluster.status().segments < groups {
        put_bulk(cluster, &table, next).unwrap();
        next += 1;
    }
    next
}

fn check_bulk(cluster: &Cluster, rows: i64, about: &str) {
    let table = bulky(cluster);
    cluster.engine().evict_all();
    for id in 0..rows {
        assert!(has_bulk(cluster, &table, id), "{about}: row {id}");
    }
}

/// The number of copies on each node, grouped by zone and by whether the node is log-only.
fn loads(status: &Status) -> BTreeMap<(&str, bool), Vec<usize>> {
    let mut loads: BTreeMap<(&str, bool), Vec<usize>> = BTreeMap::new();
    for node in &status.nodes {
        let kind = (&*node.az, node.tail);
        loads.entry(kind).or_default().push(node.groups);
    }
    loads
}

fn all_healthy(cluster: &Cluster, about: &str) {
    eventually(&format!("{about}: every copy has everything"), || {
        let status = cluster.status();
        let healthy = |node: &NodeStatus| node.state == NodeState::Healthy;
        status.nodes.iter().all(healthy) && status.copies == [(6, status.segments)]
    });
}

fn place(az: &str, path: impl Into<PathBuf>) -> NodePlacement {
    NodePlacement {
        az: az.into(),
        path: path.into(),
    }
}

/// Waits until no copies are moving, and the copy counts within each zone differ by at most one.
fn level(cluster: &Cluster, about: &str) {
    let (started, mut pending) = (Instant::now(), None);
    eventually(&format!("{about}: nothing is on its way"), || {
        let status = cluster.status();
        // After a failure, the output tells slow moves from stuck ones.
        let moves = status.background.moves_pending;
        if pending.replace(moves) != Some(moves) {
            println!("{about}: {moves} moves left at {:.1?}", started.elapsed());
        }
        let mut staying = status.clone();
        staying
            .nodes
            .retain(|node| !node.draining && node.state != NodeState::Lost);
        let even =
            |loads: &Vec<usize>| loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 1;
        let mut others = status.nodes.iter().filter(|node| node.draining);
        moves == 0 && loads(&staying).values().all(even) && others.all(|node| node.groups == 0)
    });
    all_healthy_but_lost(cluster, about);
}

fn all_healthy_but_lost(cluster: &Cluster, about: &str) {
    eventually(&format!("{about}: six copies of each group"), || {
        let status = cluster.status();
        status.copies == [(6, status.segments)]
    });
}
