//! Repairs that coincide with crashes and disk failures.

use crate::common;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use aurora_runtime::{Cluster, Fault, NodeState, OpenOptions, OsDisk};
use aurora_store::{Disk, MemDisk};
use common::moody::moody;
use common::places::{ShmDir, options};
use common::{
    LOG_FILE_BYTES, TempDir, accounts, balance, bulky, caught_up, eventually, node_dir, put,
    put_bulk, small, states,
};

const HEALTHY: [NodeState; 6] = [NodeState::Healthy; 6];

fn happened(cluster: &Cluster, what: &str, who: &str) -> usize {
    let events = cluster.events();
    let of = events.iter().filter(|e| e.what == what && e.who == who);
    of.count()
}

/// A repair started at open must resume after its node was unreachable, or the node lags forever.
#[test]
fn a_repair_goes_on_after_a_fault_that_kept_its_node_away() {
    let disk = MemDisk::faulty();
    let open = || {
        let options = OpenOptions {
            segment_bytes: Some(64 << 20),
            repair_bytes_per_s: 4 << 20,
            ..OpenOptions::at("/c")
        };
        Cluster::open_on(options, Arc::new(disk.clone()) as Arc<dyn Disk>).unwrap()
    };
    let cluster = open();
    let table = bulky(&cluster);
    (0..400).for_each(|id| put_bulk(&cluster, &table, id).unwrap());
    cluster.flush_now().unwrap();
    cluster.close().unwrap();
    disk.remove_dir_all(Path::new("/c/az2/node3")).unwrap();
    let cluster = open();
    assert_eq!(states(&cluster)[2], NodeState::Repairing);
    let node = "az2/node3".to_owned();
    let cut = cluster.start_fault(Fault::Partition { node }).unwrap();
    eventually("the repair has met the fault", || {
        let error = cluster.status().background.last_error;
        error.is_some_and(|error| error.contains("it is unreachable"))
    });
    assert_ne!(states(&cluster)[2], NodeState::Healthy);
    cluster.end_fault(cut.id);
    cluster.repair_now().unwrap();
    eventually("it goes on", || states(&cluster) == HEALTHY);
    caught_up(&cluster);
}

/// An injected fault applies to the node's slot: a node rebuilt there is unreachable too, and hydrates afterwards.
#[test]
fn a_fault_holds_for_the_node_that_is_rebuilt_in_its_place() {
    let dir = TempDir::new();
    let quick = OpenOptions {
        rebuild_after: Duration::ZERO,
        ..small(&dir)
    };
    let cluster = Cluster::open(quick).unwrap();
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    caught_up(&cluster);
    let node = "az3/node6".to_owned();
    let cut = cluster.start_fault(Fault::Partition { node }).unwrap();
    common::remove_dir(common::move_aside(node_dir(&dir, 5)));
    eventually("it is rebuilt", || {
        node_dir(&dir, 5).join("layers").is_dir()
            && happened(&cluster, "node lost", "az3/node6") == 1
    });
    put(&cluster, &table, &[(1, 2)]).unwrap();
    assert_eq!(states(&cluster)[5], NodeState::Unreachable);
    assert_eq!(happened(&cluster, "node repaired", "az3/node6"), 0);
    cluster.end_fault(cut.id);
    eventually("it is filled", || {
        happened(&cluster, "node repaired", "az3/node6") == 1
    });
    caught_up(&cluster);
}

/// The fully preallocated files of a WAL.
fn log_files(log: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(log).unwrap().flatten();
    let mut files: Vec<PathBuf> = entries
        .filter(|entry| entry.file_name().to_string_lossy().starts_with("log-"))
        .filter(|entry| {
            entry
                .metadata()
                .is_ok_and(|data| data.len() > LOG_FILE_BYTES)
        })
        .map(|entry| entry.path())
        .collect();
    files.sort();
    files
}

/// The content of a WAL's files.
fn bytes_of(log: &Path) -> Vec<u8> {
    let read = |file: &PathBuf| std::fs::read(file).unwrap();
    log_files(log).iter().flat_map(read).collect()
}

/// Ends the disk stalls when dropped.
struct Resume<'a>(&'a [Arc<AtomicBool>]);

impl Drop for Resume<'_> {
    fn drop(&mut self) {
        self.0
            .iter()
            .for_each(|s| s.store(false, Ordering::Release));
    }
}

/// A batch in flight must be sent to nodes that are rebuilt before it is durable. Gossip carries only durable records,
/// so the commit would otherwise wait forever.
#[test]
fn a_batch_in_flight_reaches_the_nodes_that_were_rebuilt_meanwhile() {
    let (dir, shm) = (TempDir::new(), ShmDir::new());
    // Stall only the WALs of these nodes. Their manifest replicas stay writable.
    let log = |node: &str| shm.0.join(node).join("log");
    let logs = ["az2/node3", "az2/node4", "az3/node5"].map(log);
    let [third, fourth, fifth] = logs.clone();
    let third = moody(Arc::new(OsDisk), third);
    let fourth = moody(third.clone(), fourth);
    let fifth = moody(fourth.clone(), fifth);
    let quick = OpenOptions {
        rebuild_after: Duration::ZERO,
        wal: Some(aurora_runtime::WalMode::Shared),
        ..options(&dir.0, &shm.0)
    };
    let cluster = Cluster::open_on(quick, fifth.clone()).unwrap();
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    caught_up(&cluster);
    let first = dir.0.join("log");
    // A WAL of one node fills half as fast.
    (0..2).for_each(|_| common::outgrow_new_wals(&cluster));
    caught_up(&cluster);
    eventually("spare files are made: that would stand still too", || {
        let all = logs.iter().chain([&first]);
        all.into_iter().all(|log| log_files(log).len() >= 2)
    });
    let stalled = [&third, &fourth, &fifth].map(|disk| disk.stalled.clone());
    stalled
        .iter()
        .for_each(|s| s.store(true, Ordering::Release));
    let before = bytes_of(&first);
    std::thread::scope(|scope| {
        // A failed assertion must not leave the scope waiting for the commit.
        let _end = Resume(&stalled);
        let commit = scope.spawn(|| put(&cluster, &table, &[(1, 2)]));
        eventually("zone 1 has it", || bytes_of(&first) != before);
        assert!(!commit.is_finished(), "three copies are no quorum");
        common::remove_dir(common::move_aside(dir.0.join("az1")));
        eventually("zone 1 is rebuilt", || {
            happened(&cluster, "node lost", "az1/node1") == 1
                && happened(&cluster, "node lost", "az1/node2") == 1
                && states(&cluster)[..2].iter().all(|s| *s != NodeState::Lost)
        });
        // Two original copies now have or get the batch. The rest of the quorum must be rebuilt copies.
        fifth.stalled.store(false, Ordering::Release);
        eventually("the commit is durable", || commit.is_finished());
        assert!(third.stalled.load(Ordering::Acquire));
        commit.join().unwrap().unwrap();
    });
    caught_up(&cluster);
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(2));
}

/// While a shared WAL has failed, it cannot record a node's new incarnation. Its nodes' directories must then stay in
/// place, because no rebuild can start.
#[test]
fn no_node_is_set_aside_while_its_shared_wal_has_failed() {
    let (dir, shm) = (TempDir::new(), ShmDir::new());
    let disk = moody(Arc::new(OsDisk), dir.0.join("log"));
    let open = || {
        let quick = OpenOptions {
            rebuild_after: Duration::ZERO,
            wal: Some(aurora_runtime::WalMode::Shared),
            ..options(&dir.0, &shm.0)
        };
        Cluster::open_on(quick, disk.clone()).unwrap()
    };
    let cluster = open();
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    disk.broken.store(true, Ordering::Release);
    put(&cluster, &table, &[(1, 2)]).unwrap();
    eventually("the attempts are on record", || {
        happened(&cluster, "node repair failed", "az1/node1") == 1
    });
    let events = cluster.events();
    let failed = events.iter().find(|e| e.what == "node repair failed");
    let why = failed.and_then(|event| event.detail.clone()).unwrap();
    assert!(
        why.contains("the WAL that it shares with other nodes"),
        "{why}"
    );
    assert!(!dir.0.join("az1/node1.damaged-1").exists());
    assert!(dir.0.join("az1/node1/layers").is_dir());
    put(&cluster, &table, &[(1, 3)]).unwrap();
    cluster.close().unwrap();
    disk.broken.store(false, Ordering::Release);
    let cluster = open();
    cluster.repair_now().unwrap();
    caught_up(&cluster);
    assert_eq!(balance(&cluster, &accounts(&cluster), 1).unwrap(), Some(3));
}

/// A disk on which each of these nodes is out of space while its flag is set.
fn without_room(dir: &TempDir, nodes: &[usize]) -> (Arc<dyn Disk>, Vec<Arc<AtomicBool>>) {
    let mut disk: Arc<dyn Disk> = Arc::new(OsDisk);
    let mut full = Vec::new();
    for node in nodes {
        let one = moody(disk, node_dir(dir, *node));
        full.push(one.full.clone());
        disk = one;
    }
    (disk, full)
}

/// A node must not be marked as lost because its disk is too full for its copy states when the writer crashes.
#[test]
fn a_full_disk_at_a_crash_of_the_writer_loses_no_node() {
    let dir = TempDir::new();
    let (disk, full) = without_room(&dir, &[4, 5]);
    let options = OpenOptions {
        detection: Duration::from_millis(10),
        ..small(&dir)
    };
    let cluster = Cluster::open_on(options, disk).unwrap();
    let table = accounts(&cluster);
    put(&cluster, &table, &[(1, 1)]).unwrap();
    caught_up(&cluster);
    full.iter()
        .for_each(|full| full.store(true, Ordering::Release));
    cluster.crash_writer().unwrap();
    eventually("there is a writer", || {
        put(&cluster, &table, &[(1, 2)]).is_ok()
    });
    full.iter()
        .for_each(|full| full.store(false, Ordering::Release));
    caught_up(&cluster);
    assert_eq!(happened(&cluster, "node lost", "az3/node5"), 0);
    assert_eq!(happened(&cluster, "node lost", "az3/node6"), 0);
}

/// Regression test for a lost commit. After a writer crash with commits in flight, copies that could not persist their
/// state reported the crash LSN as their SCL. The next record linked back to that LSN, which no record of the group
/// had. The next recovery then missed everything that these copies had acknowledged since.
#[test]
fn what_is_acknowledged_after_a_crash_is_found_where_states_could_not_be_written() {
    for round in 0..6 {
        let dir = TempDir::new();
        let (disk, full) = without_room(&dir, &[2, 3, 4]);
        let options = || OpenOptions {
            detection: Duration::from_millis(10),
            ..small(&dir)
        };
        let cluster = Cluster::open_on(options(), disk).unwrap();
        let table = accounts(&cluster);
        put(&cluster, &table, &[(0, 0)]).unwrap();
        full.iter()
            .for_each(|full| full.store(true, Ordering::Release));
        // Commits are in flight when the writer crashes.
        let (stop, told) = (AtomicBool::new(false), AtomicI64::new(0));
        std::thread::scope(|scope| {
            let running = common::StopOnDrop(&stop);
            for writer in 1..=3 {
                let (cluster, table, stop, told) = (&cluster, &table, &stop, &told);
                scope.spawn(move || {
                    while !stop.load(Ordering::Acquire) {
                        let n = told.load(Ordering::Acquire);
                        if put(cluster, table, &[(writer, n)]).is_ok() {
                            told.fetch_add(1, Ordering::AcqRel);
                        }
                    }
                });
            }
            eventually("they are at work", || told.load(Ordering::Acquire) > 20);
            cluster.crash_writer().unwrap();
            let crashed = told.load(Ordering::Acquire);
            eventually("commits go on", || {
                told.load(Ordering::Acquire) > crashed + 10
            });
            drop(running);
        });
        put(&cluster, &table, &[(9, round)]).unwrap();
        assert!(full.iter().all(|full| full.load(Ordering::Acquire)));
        drop(cluster);
        // The three that could not write their states are all that is left.
        [0, 1, 5]
            .iter()
            .for_each(|node| common::remove_dir(node_dir(&dir, *node)));
        let cluster = Cluster::open(options()).unwrap();
        let table = accounts(&cluster);
        assert_eq!(
            balance(&cluster, &table, 9).unwrap(),
            Some(round),
            "round {round}"
        );
    }
}
