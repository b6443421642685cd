//! A volume with three full copies and three log-only copies ("tails") gives the same guarantees in about half the
//! space.

use crate::common::{self, WITHIN};
use crate::objects;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_engine::Table;
use aurora_page::Value;
use aurora_runtime::{
    BackupOptions, Cluster, Error, Fault, NodeState, OpenOptions, RestoreAt, Target,
};
use aurora_store::{Disk, MemDisk};
use common::places::options;
use common::{
    TempDir, accounts, balance, bulky, eventually, has_bulk, never, node_dir, put, put_bulk,
    remove_dir, small, states,
};
use objects::Objects;

const FULL: [usize; 3] = [0, 2, 4];
const TAILS: [usize; 3] = [1, 3, 5];
const HEALTHY: [NodeState; 6] = [NodeState::Healthy; 6];

fn tailed(dir: &TempDir) -> OpenOptions {
    OpenOptions {
        tails: Some(true),
        rebuild_after: Duration::ZERO,
        ..small(dir)
    }
}

fn bytes(cluster: &Cluster, nodes: &[usize]) -> u64 {
    let status = cluster.status();
    nodes.iter().map(|node| status.nodes[*node].bytes).sum()
}

/// Flushes everything to layers, and waits until the log-only copies have discarded theirs.
fn released(cluster: &Cluster) {
    cluster.flush_now().unwrap();
    eventually("the tails have given up their layers", || {
        bytes(cluster, &TAILS) == 0
    });
}

/// Waits for a full maintenance round, in which log-only copies are trimmed. A round ends with a scrub, and the first
/// one to end may have begun before this call.
fn await_maintenance(cluster: &Cluster) {
    let scrubbed = || cluster.status().background.scrubbed_bytes;
    for _ in 0..2 {
        let before = scrubbed();
        eventually("a round of maintenance has ended", || scrubbed() > before);
    }
}

fn write(cluster: &Cluster, table: &Arc<Table>, ids: std::ops::Range<i64>) {
    let rows: Vec<_> = ids.map(|id| (id, id)).collect();
    put(cluster, table, &rows).unwrap();
}

fn check(cluster: &Cluster, rows: i64, about: &str) {
    let table = accounts(cluster);
    cluster.engine().evict_all();
    for id in 0..rows {
        let found = balance(cluster, &table, id).unwrap();
        assert_eq!(found, Some(id), "{about}: row {id}");
    }
    assert_eq!(
        balance(cluster, &table, rows).unwrap(),
        None,
        "{about}: a row too many"
    );
}

/// A cluster with 100 rows that only the full copies have, and 20 that are in every node's WAL.
fn filled(dir: &TempDir) -> Cluster {
    let cluster = Cluster::open(tailed(dir)).unwrap();
    let table = accounts(&cluster);
    write(&cluster, &table, 0..100);
    released(&cluster);
    write(&cluster, &table, 100..120);
    cluster
}

#[test]
fn tails_keep_the_end_of_the_log_only() {
    let dir = TempDir::new();
    let cluster = Cluster::open(tailed(&dir)).unwrap();
    let table = bulky(&cluster);
    (0..60).for_each(|id| put_bulk(&cluster, &table, id).unwrap());
    released(&cluster);
    assert!(bytes(&cluster, &FULL) > 3 * 60 * 50_000);
    let tails: Vec<bool> = cluster.status().nodes.iter().map(|n| n.tail).collect();
    assert_eq!(tails, [false, true, false, true, false, true]);
    cluster.engine().evict_all();
    (0..60).for_each(|id| assert!(has_bulk(&cluster, &table, id), "row {id}"));
    assert_eq!(states(&cluster), HEALTHY);
    cluster.close().unwrap();

    // The `tails` option is fixed when the volume is created.
    let other = OpenOptions {
        tails: Some(false),
        ..small(&dir)
    };
    match Cluster::open(other).map(drop) {
        Err(Error::InvalidOption { option, .. }) => assert_eq!(option, "tails"),
        other => panic!("expected InvalidOption, got {other:?}"),
    }
    let cluster = Cluster::open(small(&dir)).unwrap();
    assert!(cluster.status().nodes[1].tail);
    let table = bulky(&cluster);
    (0..60).for_each(|id| assert!(has_bulk(&cluster, &table, id), "row {id}"));
}

/// After the loss of any zone and any one other node, the cluster has all data and accepts writes.
#[test]
fn any_zone_and_one_node_more_may_go() {
    for zone in 0..3 {
        for node in (0..6).filter(|node| node / 2 != zone) {
            let dir = TempDir::new();
            let cluster = filled(&dir);
            cluster.close().unwrap();
            remove_dir(dir.0.join(format!("az{}", zone + 1)));
            remove_dir(node_dir(&dir, node));
            let about = format!("without zone {} and node {}", zone + 1, node + 1);
            let cluster = Cluster::open(tailed(&dir)).unwrap();
            assert!(cluster.read_only().is_none(), "{about}");
            check(&cluster, 120, &about);
            write(&cluster, &accounts(&cluster), 120..125);
            cluster.repair_now().unwrap();
            assert_eq!(states(&cluster), HEALTHY, "{about}");
            released(&cluster);
            check(&cluster, 125, &about);
        }
    }
}

/// Log-only copies have no pages. With only those left, an open names the missing nodes and changes nothing.
#[test]
fn tails_alone_are_refused_until_a_full_copy_is_back() {
    let dir = TempDir::new();
    filled(&dir).close().unwrap();
    let aside = |node: usize| dir.0.join(format!("aside{node}"));
    for node in FULL {
        std::fs::rename(node_dir(&dir, node), aside(node)).unwrap();
    }
    match Cluster::open(tailed(&dir)).map(drop) {
        Err(Error::QuorumLost { missing, hint, .. }) => {
            assert_eq!(missing, ["az1/node1", "az2/node3", "az3/node5"]);
            assert!(hint.contains("tails"), "{hint}");
        }
        other => panic!("expected QuorumLost, got {other:?}"),
    }
    std::fs::rename(aside(2), node_dir(&dir, 2)).unwrap();
    check(&Cluster::open(tailed(&dir)).unwrap(), 120, "one is back");
}

/// Log-only copies and an empty full copy form a read quorum. The open must name the missing full copies, not report
/// corruption or replace them with empty nodes (simulator scenario `mendingtails`, seed 47).
#[test]
fn tails_and_an_empty_full_copy_say_who_is_missing() {
    let dir = TempDir::new();
    filled(&dir).close().unwrap();
    remove_dir(node_dir(&dir, FULL[0]));
    let unfilled = OpenOptions {
        repair_bytes_per_s: 1,
        ..tailed(&dir)
    };
    Cluster::open(unfilled).unwrap().close().unwrap();
    let aside = |node: usize| dir.0.join(format!("aside{node}"));
    for node in [FULL[1], FULL[2]] {
        std::fs::rename(node_dir(&dir, node), aside(node)).unwrap();
    }
    match Cluster::open(tailed(&dir)).map(drop) {
        Err(Error::QuorumLost { missing, .. }) => assert_eq!(missing, ["az2/node3", "az3/node5"]),
        other => panic!("expected QuorumLost, got {other:?}"),
    }
    assert!(!node_dir(&dir, 2).exists(), "nobody has taken its place");
    std::fs::rename(aside(2), node_dir(&dir, 2)).unwrap();
    check(&Cluster::open(tailed(&dir)).unwrap(), 120, "one is back");
}

/// Writing a node's copy states without a flush must not make the next open skip records that are only in the WAL.
#[test]
fn what_is_in_the_log_alone_outlives_states_that_are_written() {
    let dir = TempDir::new();
    filled(&dir).close().unwrap();
    for opening in ["second", "third"] {
        let cluster = Cluster::open(tailed(&dir)).unwrap();
        // Scrub comes after the states are written.
        eventually("the background has had a look", || {
            cluster.status().background.scrubbed_bytes > 0
        });
        check(&cluster, 120, opening);
        cluster.close().unwrap();
    }
}

/// The only surviving full copy lacks the last commits. Log-only copies have them, because they keep every record that
/// any full copy lacks.
#[test]
fn a_full_copy_that_was_behind_gets_the_rest_from_tails() {
    for window in [None, Some(Duration::ZERO)] {
        let dir = TempDir::new();
        let options = || OpenOptions {
            window,
            ..tailed(&dir)
        };
        let cluster = Cluster::open(options()).unwrap();
        let table = accounts(&cluster);
        write(&cluster, &table, 0..100);
        released(&cluster);
        let node = "az1/node1".to_owned();
        cluster.start_fault(Fault::NodeDown { node }).unwrap();
        let before = cluster.status().floor;
        for id in 100..150 {
            write(&cluster, &table, id..id + 1);
        }
        cluster.flush_now().unwrap();
        if window.is_some() {
            // Let the full copies garbage collect older versions.
            eventually("the floor has moved", || cluster.status().floor > before);
        }
        await_maintenance(&cluster);
        assert!(
            bytes(&cluster, &TAILS) > 0,
            "a full copy lacks what they have"
        );
        cluster.close().unwrap();
        remove_dir(dir.0.join("az2"));
        remove_dir(node_dir(&dir, 4));
        let cluster = Cluster::open(options()).unwrap();
        check(&cluster, 150, "the rest came from tails");
        cluster.repair_now().unwrap();
        assert_eq!(states(&cluster), HEALTHY);
        released(&cluster);
    }
}

/// Nodes are lost during commits. A rebuilt full copy gets pages, and a rebuilt log-only copy only the recent log.
#[test]
fn lost_nodes_are_rebuilt_while_it_is_open() {
    let dir = TempDir::new();
    let cluster = filled(&dir);
    let table = accounts(&cluster);
    let mut rows = 120;
    let losses: [&[usize]; 5] = [&[0], &[3], &[4, 5], &[1], &[2, 3]];
    for lost in losses {
        for node in lost {
            remove_dir(node_dir(&dir, *node));
        }
        write(&cluster, &table, rows..rows + 5);
        rows += 5;
        cluster.repair_now().unwrap();
        eventually("six healthy copies", || states(&cluster) == HEALTHY);
        released(&cluster);
        check(&cluster, rows, &format!("{lost:?} came back"));
    }
    cluster.close().unwrap();
    // Keep only a rebuilt full copy and two log-only copies, one of them rebuilt.
    for node in [0, 1, 4] {
        remove_dir(node_dir(&dir, node));
    }
    check(
        &Cluster::open(tailed(&dir)).unwrap(),
        rows,
        "the one that was rebuilt",
    );
}

/// Cuts the power at many points, including flushes and trims, and then removes a zone and one more node.
#[test]
fn power_cuts_cost_nothing() {
    let open = |disk: &MemDisk| {
        let options = OpenOptions {
            segment_bytes: Some(4 << 20),
            tails: Some(true),
            ..OpenOptions::at("/c")
        };
        Cluster::open_on(options, Arc::new(disk.clone()) as Arc<dyn Disk>)
    };
    for cut in (0..300).step_by(7) {
        let disk = MemDisk::faulty();
        let cluster = open(&disk).unwrap();
        let table = accounts(&cluster);
        write(&cluster, &table, 0..50);
        disk.stop_after(cut);
        let mut rows = 50;
        while rows < 200 && put(&cluster, &table, &[(rows, rows)]).is_ok() {
            rows += 1;
            if rows % 10 == 0 {
                let _ = cluster.flush_now();
                std::thread::sleep(Duration::from_millis(30));
            }
        }
        let left = disk.crash(cut);
        drop(cluster);
        let zone = cut as usize % 3;
        let more = (2 * zone + 2 + cut as usize % 4) % 6;
        for node in [2 * zone, 2 * zone + 1, more] {
            let path = format!("/c/az{}/node{}", node / 2 + 1, node + 1);
            let _ = left.remove_dir_all(Path::new(&path));
        }
        let cluster = open(&left).unwrap_or_else(|error| panic!("cut {cut}: {error}"));
        let table = accounts(&cluster);
        cluster.engine().evict_all();
        for id in 0..rows {
            let found = balance(&cluster, &table, id).unwrap();
            assert_eq!(found, Some(id), "cut {cut}: row {id}");
        }
    }
}

/// A log-only copy rebuilt during a zone outage must get the records that the zone's full copy lacks. That copy needs
/// them if the other two full copies are lost.
#[test]
fn a_tail_that_is_rebuilt_has_what_a_full_copy_lacks_that_is_away() {
    let disk = MemDisk::faulty();
    let zone = Path::new("/mnt/az3");
    let mount = |path: &str, device| disk.set_device(Path::new(path), device);
    mount("/mnt/az2", 4);
    mount("/mnt/az2/node3", 3);
    let mount_zone = |devices: [u64; 2]| {
        mount("/mnt/az3/node5", devices[0]);
        mount("/mnt/az3/node6", devices[1]);
    };
    mount_zone([5, 6]);
    let open = || {
        let options = OpenOptions {
            tails: Some(true),
            ..options(Path::new("/cluster"), Path::new("/mnt"))
        };
        Cluster::open_on(options, Arc::new(disk.clone())).unwrap()
    };
    let rename = |from: &Path, to: &Path| {
        for file in disk.files(from) {
            let moved = to.join(file.strip_prefix(from).unwrap());
            disk.create_dir_all(moved.parent().unwrap()).unwrap();
            disk.rename(&file, &moved).unwrap();
        }
        for (node, empty) in [
            ("node5", "layers"),
            ("node5", "blobs"),
            ("node6", "layers"),
            ("node6", "blobs"),
        ] {
            disk.create_dir_all(&to.join(node).join(empty)).unwrap();
        }
        disk.remove_dir_all(from).unwrap();
    };
    let cluster = open();
    write(&cluster, &accounts(&cluster), 0..50);
    cluster.close().unwrap();
    rename(zone, Path::new("/away"));
    mount_zone([1, 1]);
    let cluster = open();
    write(&cluster, &accounts(&cluster), 50..80);
    cluster.close().unwrap();
    disk.remove_dir_all(Path::new("/mnt/az2/node4")).unwrap();
    let cluster = open();
    assert_eq!(cluster.read_only(), None);
    check(&cluster, 80, "without a zone");
    cluster.close().unwrap();
    rename(Path::new("/away"), zone);
    mount_zone([5, 6]);
    for lost in ["/cluster/az1", "/mnt/az2/node3"] {
        disk.remove_dir_all(Path::new(lost)).unwrap();
    }
    check(
        &open(),
        80,
        "the zone is back, and another one and a node are lost",
    );
}

#[test]
fn back_and_forward_again() {
    let dir = TempDir::new();
    let cluster = filled(&dir);
    let table = accounts(&cluster);
    let middle = put(&cluster, &table, &[(120, 120)]).unwrap().lsn;
    write(&cluster, &table, 121..140);
    released(&cluster);
    let last = cluster.vdl();
    cluster
        .backtrack(&Target::Lsn(middle), false, &never)
        .unwrap();
    check(&cluster, 121, "back");
    write(&cluster, &table, 121..125);
    released(&cluster);
    cluster
        .backtrack(&Target::Lsn(last), false, &never)
        .unwrap();
    check(&cluster, 140, "forward");
    write(&cluster, &table, 140..150);
    cluster.close().unwrap();
    remove_dir(dir.0.join("az3"));
    remove_dir(node_dir(&dir, 0));
    let cluster = Cluster::open(tailed(&dir)).unwrap();
    check(&cluster, 150, "forward, and a zone and one more lost");
    cluster.repair_now().unwrap();
    cluster
        .backtrack(&Target::Lsn(middle), false, &never)
        .unwrap();
    check(&cluster, 121, "back once more");
}

/// Log-only copies keep the records of an abandoned timeline that a full copy lacks, for a later forward backtrack.
#[test]
fn an_abandoned_timeline_is_kept_for_a_full_copy_that_lacks_it() {
    let dir = TempDir::new();
    filled(&dir).close().unwrap();
    // This budget ends with the first part, so no backfill gives the full copy that timeline.
    let options = OpenOptions {
        repair_bytes_per_s: 1,
        ..tailed(&dir)
    };
    let cluster = Cluster::open(options).unwrap();
    let table = accounts(&cluster);
    let middle = cluster.vdl();
    let node = "az1/node1".to_owned();
    let fault = cluster.start_fault(Fault::NodeDown { node }).unwrap().id;
    write(&cluster, &table, 120..140);
    let last = cluster.vdl();
    cluster
        .backtrack(&Target::Lsn(middle), false, &never)
        .unwrap();
    cluster.end_fault(fault);
    write(&cluster, &table, 120..122);
    let has_the_present = || {
        let (vdl, nodes) = (cluster.vdl(), cluster.status().nodes);
        nodes.iter().all(|node| node.complete_to >= vdl)
    };
    eventually("all six", has_the_present);
    cluster.flush_now().unwrap();
    await_maintenance(&cluster);
    assert!(
        bytes(&cluster, &TAILS) > 0,
        "only they and two others have it"
    );
    cluster
        .backtrack(&Target::Lsn(last), false, &never)
        .unwrap();
    write(&cluster, &table, 140..141);
    cluster.repair_now().unwrap();
    cluster.close().unwrap();
    remove_dir(dir.0.join("az2"));
    remove_dir(node_dir(&dir, 4));
    let cluster = Cluster::open(tailed(&dir)).unwrap();
    check(&cluster, 141, "only the one that lacked it is left");
}

#[test]
fn clones_have_tails_too() {
    let (home, place) = (TempDir::new(), TempDir::new());
    let parent = filled(&home);
    let middle = parent.vdl();
    write(&parent, &accounts(&parent), 120..130);
    let memory = parent
        .clone_to(OpenOptions::memory(), Some(&Target::Lsn(middle)))
        .unwrap();
    check(&memory, 120, "in memory, of a moment");
    let clone = parent.clone_to(OpenOptions::at(&place.0), None).unwrap();
    assert_eq!(bytes(&clone, &TAILS), 0, "they begin with nothing");
    write(&clone, &accounts(&clone), 130..140);
    parent.close().unwrap();
    remove_dir(&home.0);
    released(&clone);
    clone.close().unwrap();
    remove_dir(place.0.join("az1"));
    remove_dir(node_dir(&place, 4));
    let clone = Cluster::open(OpenOptions::at(&place.0)).unwrap();
    assert!(clone.status().nodes[1].tail);
    check(&clone, 140, "on disk, without a zone and one more");
    // A clone can have log-only copies although its source has none.
    let plain = Cluster::open(OpenOptions::memory()).unwrap();
    write(&plain, &accounts(&plain), 0..50);
    let options = OpenOptions {
        tails: Some(true),
        ..OpenOptions::memory()
    };
    let clone = plain.clone_to(options, None).unwrap();
    assert!(clone.status().nodes[1].tail && !plain.status().nodes[1].tail);
    write(&clone, &accounts(&clone), 50..60);
    released(&clone);
    check(&clone, 60, "of one without");
}

#[test]
fn a_backup_and_what_is_restored_from_it() {
    let (home, objects) = (TempDir::new(), Arc::new(Objects::default()));
    let from = BackupOptions {
        store: Some(objects.clone()),
        delete_after: Duration::ZERO,
        ..BackupOptions::new("/objects")
    };
    let options = OpenOptions {
        backup: Some(from.clone()),
        ..tailed(&home)
    };
    let cluster = Cluster::open(options).unwrap();
    let table = accounts(&cluster);
    write(&cluster, &table, 0..100);
    released(&cluster);
    cluster.backup_base(WITHIN, &never).unwrap();
    write(&cluster, &table, 100..120);
    cluster.backup_wait(None, WITHIN, &never).unwrap();
    cluster.close().unwrap();
    remove_dir(&home.0);
    let (memory, _) = Cluster::restore(OpenOptions::memory(), &from, &RestoreAt::Latest).unwrap();
    check(&memory, 120, "in memory");
    for at_once in [false, true] {
        let place = TempDir::new();
        let (restored, _) = match at_once {
            true => Cluster::restore_lazily(
                OpenOptions::at(&place.0),
                &from,
                &RestoreAt::Latest,
                &|_| false,
            ),
            false => Cluster::restore(OpenOptions::at(&place.0), &from, &RestoreAt::Latest),
        }
        .unwrap();
        check(&restored, 120, "restored");
        restored.restore_wait(Some(WITHIN), &never).unwrap();
        assert_eq!(bytes(&restored, &TAILS), 0, "they begin with nothing");
        write(&restored, &accounts(&restored), 120..130);
        restored.close().unwrap();
        remove_dir(place.0.join("az1"));
        remove_dir(node_dir(&place, 3));
        let restored = Cluster::open(OpenOptions::at(&place.0)).unwrap();
        check(&restored, 130, "restored, without a zone and one more");
    }
}

/// A log-only copy discards a blob together with the last record that refers to it.
#[test]
fn blobs_of_a_bulk_load_stay_at_full_copies() {
    let dir = TempDir::new();
    let cluster = Cluster::open(tailed(&dir)).unwrap();
    let table = bulky(&cluster);
    let mut load = cluster.bulk_load(&table, 1 << 20, &never).unwrap();
    let row = |id: i64| vec![Value::Int(id), Value::Bytes(vec![id as u8; 3000])];
    (0..1500).for_each(|id| load.push(&row(id), &never).unwrap());
    load.finish(&never).unwrap();
    released(&cluster);
    cluster.engine().evict_all();
    let all = |cluster: &Cluster| {
        let table = bulky(cluster);
        (0..1500)
            .step_by(7)
            .for_each(|id| assert!(has_bulk(cluster, &table, id), "row {id}"));
    };
    all(&cluster);
    cluster.close().unwrap();
    remove_dir(dir.0.join("az3"));
    remove_dir(node_dir(&dir, 2));
    all(&Cluster::open(tailed(&dir)).unwrap());
}
