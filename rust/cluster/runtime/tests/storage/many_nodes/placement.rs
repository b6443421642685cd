//! Groups are spread evenly over the nodes, and survive the loss of a zone and one more node.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use aurora_page::Lsn;
use aurora_runtime::{Cluster, Error, OpenOptions, Target};
use aurora_store::MemDisk;

use super::{all_healthy, check_bulk, grow, loads, spread};
use crate::common::places::ShmDir;
use crate::common::{
    self, TempDir, accounts, balance, bulky, eventually, has_bulk, never, put, remove_dir,
};

#[test]
fn each_node_has_its_share_of_the_groups_and_of_the_bytes() {
    let dir = TempDir::new();
    let cluster = Cluster::open(OpenOptions {
        // Throttle compaction: page images double a node's size, and nodes with few groups would get theirs first.
        background_bytes_per_s: 1 << 20,
        ..spread(&dir.0, [5, 3, 2])
    })
    .unwrap();
    let rows = grow(&cluster, 0, 25);
    check_bulk(&cluster, rows, "while it is open");
    cluster.flush_now().unwrap();
    all_healthy(&cluster, "nothing was lost");
    let status = cluster.status();
    for (zone, loads) in loads(&status) {
        assert_eq!(
            loads.iter().sum::<usize>() as u64,
            2 * status.segments,
            "{zone:?}"
        );
        let spread = loads.iter().max().unwrap() - loads.iter().min().unwrap();
        assert!(spread <= 1, "{zone:?}: {loads:?}");
    }
    // Five nodes share two copies. The bound is loose, because their size depends on the progress of compaction.
    let bytes = |node: usize| status.nodes[node].bytes;
    assert!(
        (0..5).map(bytes).sum::<u64>() < 4 * bytes(9),
        "{:?}",
        status.nodes
    );
    cluster.close().unwrap();
    let cluster = Cluster::open(spread(&dir.0, [5, 3, 2])).unwrap();
    check_bulk(&cluster, rows, "opened again");
    let rows = grow(&cluster, rows, 30);
    drop(cluster);
    let reader = OpenOptions {
        read_only: true,
        ..OpenOptions::at(&dir.0)
    };
    check_bulk(&Cluster::open(reader).unwrap(), rows, "read only");
}

/// Removes each zone together with one more node. Recovery still reaches at least three copies of every group.
#[test]
fn a_zone_and_one_node_more_may_be_gone_before_an_opening() {
    let zones = [3, 3, 3];
    for zone in 1..=3 {
        let dir = TempDir::new();
        let cluster = Cluster::open(spread(&dir.0, zones)).unwrap();
        let table = accounts(&cluster);
        let mut rows = grow(&cluster, 0, 8);
        cluster.flush_now().unwrap();
        rows = grow(&cluster, rows, 12);
        put(&cluster, &table, &[(1, 1)]).unwrap();
        drop(cluster);
        for more in 0..3 {
            let about = format!("az{zone} and {more}");
            let other = zone % 3 + 1;
            remove_dir(dir.0.join(format!("az{zone}")));
            remove_dir(
                dir.0
                    .join(format!("az{other}/node{}", 3 * (other - 1) + 1 + more)),
            );
            let cluster = Cluster::open(spread(&dir.0, zones)).unwrap();
            check_bulk(&cluster, rows, &about);
            let table = accounts(&cluster);
            assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(1), "{about}");
            rows = grow(&cluster, rows, cluster.status().segments + 1);
            cluster.repair_now().unwrap();
            all_healthy(&cluster, &about);
        }
    }
}

#[test]
fn too_many_lost_nodes_are_named() {
    let dir = TempDir::new();
    let cluster = Cluster::open(spread(&dir.0, [3, 3, 3])).unwrap();
    let rows = grow(&cluster, 0, 12);
    drop(cluster);
    let kept = TempDir::new();
    std::fs::create_dir_all(&kept.0).unwrap();
    let away = ["az1/node1", "az1/node2", "az2/node4", "az2/node5"];
    for (number, node) in away.iter().enumerate() {
        std::fs::rename(dir.0.join(node), kept.0.join(number.to_string())).unwrap();
    }
    let error = Cluster::open(spread(&dir.0, [3, 3, 3])).err().unwrap();
    match &error {
        Error::QuorumLost {
            have, of, missing, ..
        } => {
            assert!(*have < 3 && *of == 6, "{error}");
            assert_eq!(missing[..], away);
        }
        other => panic!("expected QuorumLost, got {other}"),
    }
    for (number, node) in away.iter().enumerate() {
        std::fs::rename(kept.0.join(number.to_string()), dir.0.join(node)).unwrap();
    }
    check_bulk(
        &Cluster::open(spread(&dir.0, [3, 3, 3])).unwrap(),
        rows,
        "brought back",
    );
}

#[test]
fn lost_nodes_are_rebuilt_in_their_places_while_commits_go_on() {
    let dir = TempDir::new();
    let cluster = Cluster::open(spread(&dir.0, [3, 4, 2])).unwrap();
    let table = accounts(&cluster);
    let rows = grow(&cluster, 0, 12);
    cluster.flush_now().unwrap();
    let (stop, next) = (AtomicBool::new(false), AtomicI64::new(0));
    std::thread::scope(|scope| {
        let running = common::StopOnDrop(&stop);
        let writer = scope.spawn(|| {
            while !stop.load(Ordering::Acquire) {
                let id = next.load(Ordering::Acquire);
                put(&cluster, &table, &[(id, id)]).unwrap();
                next.store(id + 1, Ordering::Release);
            }
        });
        for lost in [
            &["az1/node1"][..],
            &["az2"],
            &["az3"],
            &["az1/node3", "az2/node7"],
        ] {
            lost.iter()
                .for_each(|place| remove_dir(common::move_aside(dir.0.join(place))));
            let before = next.load(Ordering::Acquire);
            eventually("the loss is noticed", || {
                let events = cluster.events();
                let is_lost = |place: &&str| {
                    let of = |event: &&aurora_runtime::Event| event.who.starts_with(*place);
                    events
                        .iter()
                        .filter(of)
                        .any(|event| event.what == "node repaired")
                };
                lost.iter().all(is_lost)
            });
            all_healthy(&cluster, &format!("{lost:?}"));
            eventually("commits go on", || {
                next.load(Ordering::Acquire) > before + 20
            });
        }
        drop(running);
        writer.join().unwrap();
    });
    check_bulk(&cluster, rows, "while it is open");
    drop(cluster);
    // The rebuilt copies must suffice without the others.
    remove_dir(dir.0.join("az1"));
    remove_dir(dir.0.join("az2/node4"));
    let cluster = Cluster::open(spread(&dir.0, [3, 4, 2])).unwrap();
    check_bulk(&cluster, rows, "without the others");
    let table = accounts(&cluster);
    for id in 0..next.load(Ordering::Acquire) {
        assert_eq!(balance(&cluster, &table, id).unwrap(), Some(id));
    }
}

/// A node's own WAL holds only the records of that node's groups.
#[test]
fn nodes_on_other_devices_have_logs_of_their_own_groups() {
    let (dir, shm) = (TempDir::new(), ShmDir::new());
    let options = || {
        let mut options = spread(&dir.0, [3, 3, 3]);
        for node in options
            .nodes
            .iter_mut()
            .flatten()
            .filter(|node| node.az != "az1")
        {
            node.path = shm.0.join(&node.path);
        }
        options
    };
    let mut rows = 0;
    for round in 1..=3 {
        let cluster = Cluster::open(options()).unwrap();
        check_bulk(&cluster, rows, "opened again");
        rows = grow(&cluster, rows, 6 * round);
        all_healthy(&cluster, "over two devices");
        if round == 2 {
            cluster.flush_now().unwrap();
        }
    }
    remove_dir(shm.0.join("az2"));
    remove_dir(shm.0.join("az3/node8"));
    check_bulk(
        &Cluster::open(options()).unwrap(),
        rows,
        "with a zone and a node lost",
    );
}

#[test]
fn back_and_forward_over_growth() {
    let disk = Arc::new(MemDisk::new());
    let cluster = Cluster::open_on(spread("/c", [3, 3, 2]), disk).unwrap();
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    let rows = grow(&cluster, 0, 6);
    let there = put(&cluster, &table, &[(1, 2)]).unwrap();
    let more = grow(&cluster, rows, 12);
    let last = put(&cluster, &table, &[(1, 3)]).unwrap();
    let go = |to: Lsn| cluster.backtrack(&Target::Lsn(to), false, &never).unwrap();
    go(there.lsn);
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(2));
    check_bulk(&cluster, rows, "back");
    assert!(!has_bulk(&cluster, &bulky(&cluster), more - 1));
    put(&cluster, &table, &[(1, 4)]).unwrap();
    go(last.lsn);
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(3));
    check_bulk(&cluster, more, "forward");
    all_healthy(&cluster, "forward");
}

#[test]
fn with_tails_a_group_has_one_full_copy_and_one_tail_in_each_zone() {
    let dir = TempDir::new();
    let options = || OpenOptions {
        tails: Some(true),
        ..spread(&dir.0, [4, 4, 2])
    };
    let cluster = Cluster::open(options()).unwrap();
    let rows = grow(&cluster, 0, 12);
    cluster.flush_now().unwrap();
    let status = cluster.status();
    let count = |tails: bool| {
        let of_kind = status.nodes.iter().filter(|node| node.tail == tails);
        of_kind.map(|node| node.groups as u64).sum::<u64>()
    };
    assert_eq!(
        (count(false), count(true)),
        (3 * status.segments, 3 * status.segments)
    );
    eventually("the tails have given up their layers", || {
        let status = cluster.status();
        let mut tails = status.nodes.iter().filter(|node| node.tail);
        tails.all(|node| node.bytes == 0)
    });
    check_bulk(&cluster, rows, "full copies have everything");
    drop(cluster);
    // Full nodes are node1, node3, node5, node7 and node9.
    for lost in ["az1/node1", "az2/node5", "az2/node7"] {
        remove_dir(dir.0.join(lost));
        let cluster = Cluster::open(options()).unwrap();
        check_bulk(&cluster, rows, lost);
        cluster.repair_now().unwrap();
        all_healthy(&cluster, lost);
    }
}

/// No node holds the whole volume, so a clone reads from a set of nodes that covers it.
#[test]
fn clones_of_now_and_of_before_have_everything() {
    let dir = TempDir::new();
    let cluster = Cluster::open(spread(dir.0.join("source"), [4, 3, 2])).unwrap();
    let table = accounts(&cluster);
    let rows = grow(&cluster, 0, 10);
    let before = put(&cluster, &table, &[(1, 1)]).unwrap();
    cluster.flush_now().unwrap();
    // Some of the data is in layers, and some in memory.
    let more = grow(&cluster, rows, 13);
    put(&cluster, &table, &[(1, 2)]).unwrap();
    let on_disk = OpenOptions::at(dir.0.join("clone"));
    let copy = cluster.clone_to(on_disk.clone(), None).unwrap();
    let in_memory = cluster.clone_to(OpenOptions::memory(), None).unwrap();
    let at = Target::Lsn(before.lsn);
    let earlier = cluster.clone_to(OpenOptions::memory(), Some(&at)).unwrap();
    drop(cluster);
    remove_dir(dir.0.join("source"));
    let check = |cluster: &Cluster, rows: i64, value: i64, about: &str| {
        check_bulk(cluster, rows, about);
        let found = balance(cluster, &accounts(cluster), 1).unwrap();
        assert_eq!(found, Some(value), "{about}");
    };
    check(&in_memory, more, 2, "in memory");
    check(&earlier, rows, 1, "as it was before");
    check(&copy, more, 2, "on disk");
    // The clone combines layers from several nodes, and none may overwrite another.
    let all = grow(&copy, more, 16);
    copy.close().unwrap();
    let copy = Cluster::open(on_disk).unwrap();
    check(&copy, all, 2, "on disk, opened again");
}

/// The largest node is no measure of the bytes in use: among eighteen nodes, it holds a third of the volume.
#[test]
fn the_bytes_in_use_are_those_of_one_copy_on_any_number_of_nodes() {
    for (zone, tails) in [(2, false), (6, false), (4, true)] {
        let options = OpenOptions {
            tails: Some(tails),
            volume_bytes_max: (64 << 20) + 5,
            ..spread("/c", [zone; 3])
        };
        let cluster = Cluster::open_on(options, Arc::new(MemDisk::new())).unwrap();
        let rows = grow(&cluster, 0, 7) as u64;
        let (status, written) = (cluster.status(), rows * 60_000);
        let used = status.used_bytes;
        assert!(
            (written..written * 3 / 2).contains(&used),
            "expected about {written}, got {used}"
        );
        assert_eq!(status.volume_bytes_max, 64 << 20);
        check_bulk(&cluster, 1, "from storage");
        let done = cluster.activity(Duration::MAX);
        assert!(
            done.commits >= rows && done.writes >= rows && done.reads > 0,
            "{done:?}"
        );
    }
}
