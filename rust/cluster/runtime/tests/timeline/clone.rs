//! Copy-on-write clones, also of other clones, can be deleted in any order and leak nothing.

use crate::common;

use std::path::Path;
use std::sync::Arc;

use aurora_engine::Table;
use aurora_runtime::{Cluster, NodePlacement, NodeState, OpenOptions, Target};
use aurora_store::MemDisk;
use common::places::ShmDir;
use common::*;

fn balances(cluster: &Cluster, table: &Arc<Table>) -> Vec<Option<i64>> {
    (0..4)
        .map(|id| balance(cluster, table, id).expect("readable"))
        .collect()
}

fn all(cluster: &Cluster, table: &Arc<Table>, n: i64) -> aurora_engine::Commit {
    let rows: Vec<_> = (0..4).map(|id| (id, n)).collect();
    put(cluster, table, &rows).expect("committed")
}

#[test]
fn clones_of_clones_go_their_own_ways() {
    let parent = Cluster::open(OpenOptions::memory()).unwrap();
    let table = accounts(&parent);
    all(&parent, &table, 1);
    parent.flush_now().unwrap();
    let second = all(&parent, &table, 2);
    all(&parent, &table, 3);
    let now = parent.clone_to(OpenOptions::memory(), None).unwrap();
    let at = Target::Lsn(second.lsn);
    let then = parent.clone_to(OpenOptions::memory(), Some(&at)).unwrap();
    let (in_now, in_then) = (accounts(&now), accounts(&then));
    assert_eq!(balances(&now, &in_now), vec![Some(3); 4]);
    assert_eq!(balances(&then, &in_then), vec![Some(2); 4]);
    all(&parent, &table, 4);
    put(&now, &in_now, &[(0, 10)]).unwrap();
    let below = now.clone_to(OpenOptions::memory(), None).unwrap();
    let in_below = accounts(&below);
    put(&now, &in_now, &[(0, 11)]).unwrap();
    // Drop the parent first, then the intermediate clone.
    drop(parent);
    drop(now);
    assert_eq!(balance(&below, &in_below, 0).unwrap(), Some(10));
    assert_eq!(balance(&below, &in_below, 1).unwrap(), Some(3));
    for round in 0..20 {
        all(&below, &in_below, round);
        below.flush_now().unwrap();
    }
    // A clone shares its parent's history up to the point where it was created.
    below
        .backtrack(&Target::Lsn(second.lsn), false, &never)
        .unwrap();
    assert_eq!(balances(&below, &in_below), vec![Some(2); 4]);
    assert_eq!(balances(&then, &in_then), vec![Some(2); 4]);
}

#[test]
fn on_disk_in_any_order_and_opened_again() {
    let (home, other, third) = (TempDir::new(), TempDir::new(), TempDir::new());
    let parent = Cluster::open(small(&home)).unwrap();
    let table = accounts(&parent);
    let first = all(&parent, &table, 1);
    parent.flush_now().unwrap();
    all(&parent, &table, 2);
    let clone = parent.clone_to(OpenOptions::at(&other.0), None).unwrap();
    let memory = parent
        .clone_to(OpenOptions::memory(), Some(&Target::Lsn(first.lsn)))
        .unwrap();
    let in_clone = accounts(&clone);
    assert_eq!(balances(&clone, &in_clone), vec![Some(2); 4]);
    put(&clone, &in_clone, &[(3, 30)]).unwrap();
    drop(clone);
    drop(parent);
    remove_dir(&home.0);
    let in_memory = accounts(&memory);
    assert_eq!(balances(&memory, &in_memory), vec![Some(1); 4]);
    let clone = Cluster::open(OpenOptions::at(&other.0)).unwrap();
    let in_clone = accounts(&clone);
    let expected = vec![Some(2), Some(2), Some(2), Some(30)];
    assert_eq!(balances(&clone, &in_clone), expected);
    let last = clone.clone_to(OpenOptions::at(&third.0), None).unwrap();
    drop(clone);
    remove_dir(&other.0);
    drop(last);
    let last = Cluster::open(OpenOptions::at(&third.0)).unwrap();
    let in_last = accounts(&last);
    assert_eq!(balances(&last, &in_last), expected);
    all(&last, &in_last, 5);
    assert_eq!(balances(&last, &in_last), vec![Some(5); 4]);
}

/// Bulk-loaded rows are stored in blobs. An in-memory clone must keep them when its source's directory is deleted.
#[test]
fn blobs_come_along() {
    let (site, memory) = (TempDir::new(), ShmDir::new());
    let home = site.0.join("bank");
    let on = |paths: [&str; 6]| {
        let place = |(n, path): (usize, &str)| NodePlacement {
            az: format!("az{}", n / 2 + 1),
            path: path.into(),
        };
        let nodes = (0..6).zip(paths).map(place).collect();
        OpenOptions {
            nodes: Some(nodes),
            ..bank(&site)
        }
    };
    let elsewhere = ["a", "b", "c", "d", "e", "f"].map(|name| memory.0.join(name));
    let elsewhere = elsewhere.each_ref().map(|path| path.to_str().unwrap());
    let [_, _, c, d, e, f] = elsewhere;
    let partly = on(["az1/node1", "az1/node2", c, d, e, f]);
    for options in [OpenOptions::memory(), bank(&site), partly, on(elsewhere)] {
        let parent = Cluster::open(options).unwrap();
        let table = accounts(&parent);
        let mut load = parent.bulk_load(&table, 1 << 20, &never).unwrap();
        (0..1000).for_each(|id| load.push(&row(id, id), &never).unwrap());
        load.finish(&never).unwrap();
        let clone = parent.clone_to(OpenOptions::memory(), None).unwrap();
        parent.close().unwrap();
        drop(parent);
        for dir in [home.to_str().unwrap()].iter().chain(&elsewhere) {
            let _ = std::fs::remove_dir_all(dir);
        }
        let table = accounts(&clone);
        clone.engine().evict_all();
        for id in [0, 17, 999] {
            assert_eq!(balance(&clone, &table, id).unwrap(), Some(id));
        }
        assert!(
            clone
                .status()
                .nodes
                .iter()
                .all(|node| node.state == NodeState::Healthy)
        );
        drop(clone);
        assert_eq!(shelves(&site.0).len() + shelves(&memory.0).len(), 0);
    }
}

/// Options for a cluster in a subdirectory of `site`, because clones keep hard links next to the cluster's directory.
fn bank(site: &TempDir) -> OpenOptions {
    OpenOptions {
        segment_bytes: Some(4 << 20),
        ..OpenOptions::at(site.0.join("bank"))
    }
}

/// The hidden directories that in-memory clones keep next to their parents.
fn shelves(site: &Path) -> Vec<String> {
    let names = std::fs::read_dir(site).into_iter().flatten();
    let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.starts_with('.')).collect()
}

/// An open removes the leftovers of in-memory clones, but no files that a live clone still reads.
#[test]
fn clones_in_memory_outlive_owners_of_their_parent() {
    let site = TempDir::new();
    let parent = Cluster::open(bank(&site)).unwrap();
    let table = accounts(&parent);
    let mut load = parent.bulk_load(&table, 1 << 20, &never).unwrap();
    (0..1000).for_each(|id| load.push(&row(id, id), &never).unwrap());
    load.finish(&never).unwrap();
    let clone = parent.clone_to(OpenOptions::memory(), None).unwrap();
    parent.close().unwrap();
    let parent = Cluster::open(bank(&site)).unwrap();
    let second = clone.clone_to(OpenOptions::memory(), None).unwrap();
    drop(clone);
    parent.close().unwrap();
    let parent = Cluster::open(bank(&site)).unwrap();
    let table = accounts(&second);
    second.engine().evict_all();
    for id in [0, 17, 999] {
        assert_eq!(balance(&second, &table, id).unwrap(), Some(id));
    }
    drop(second);
    eventually("nothing is left of them", || shelves(&site.0).is_empty());
    parent.close().unwrap();
}

#[test]
fn a_thousand_clones_leave_nothing() {
    // The test counts the process's threads and files, so it reruns itself alone in a child process.
    const ALONE: &str = "AURORA_TEST_ALONE";
    if std::env::var_os(ALONE).is_none() {
        let child = std::process::Command::new(std::env::current_exe().unwrap())
            .args([
                "--exact",
                "timeline::clone::a_thousand_clones_leave_nothing",
            ])
            .env(ALONE, "1")
            .output()
            .unwrap();
        let printed = String::from_utf8_lossy(&child.stdout);
        assert!(printed.contains("ok. 1 passed"), "{printed}");
        return;
    }
    let parent = Cluster::open(OpenOptions::memory()).unwrap();
    let table = accounts(&parent);
    all(&parent, &table, 1);
    let threads = || std::fs::read_dir("/proc/self/task").unwrap().count();
    let files = || std::fs::read_dir("/proc/self/fd").unwrap().count();
    for round in 0..1000 {
        let clone = parent.clone_to(OpenOptions::memory(), None).unwrap();
        if round % 100 == 0 {
            let in_clone = accounts(&clone);
            all(&clone, &in_clone, round);
        }
        if round % 250 == 0 {
            assert!(threads() < 60 && files() < 200, "{} {}", threads(), files());
        }
    }
    assert!(threads() < 60 && files() < 200, "{} {}", threads(), files());
    assert_eq!(balances(&parent, &table), vec![Some(1); 4]);
}

/// Crashes at every seventh disk write of a clone. The clone is either complete, or absent with its path reusable. The
/// parent loses nothing.
#[test]
fn a_crash_while_a_clone_is_made_leaves_all_of_it_or_nothing() {
    let at = |path: &str| OpenOptions {
        segment_bytes: Some(4 << 20),
        ..OpenOptions::at(path)
    };
    let mut stopped = 0;
    for steps in 0.. {
        let disk = MemDisk::faulty();
        let parent = Cluster::open_on(at("/parent"), Arc::new(disk.clone())).unwrap();
        let table = accounts(&parent);
        let mut load = parent.bulk_load(&table, 1 << 20, &never).unwrap();
        (0..1000).for_each(|id| load.push(&row(id, 1), &never).unwrap());
        load.finish(&never).unwrap();
        parent.flush_now().unwrap();
        // Commits that have not been flushed to a layer are cloned too.
        all(&parent, &table, 2);
        disk.stop_after(steps * 7);
        let done = parent.clone_on(at("/clone"), None, Arc::new(disk.clone()));
        let crashed = disk.crash(steps);
        let made = done.is_ok();
        drop((done, parent));
        for path in ["/clone", "/parent"] {
            let again = Cluster::open_on(at(path), Arc::new(crashed.clone())).unwrap();
            let tables = again
                .run(&never, |engine| engine.tables(engine.readable()))
                .unwrap();
            let is_new = path == "/clone" && tables.is_empty();
            assert!(!is_new || !made, "{path} after {steps} steps");
            let table = accounts(&again);
            let expected = if is_new { None } else { Some(2) };
            assert_eq!(balances(&again, &table), vec![expected; 4], "{path}");
            if !is_new {
                assert_eq!(balance(&again, &table, 999).unwrap(), Some(1), "{path}");
            }
            all(&again, &table, 3);
        }
        if made {
            break;
        }
        stopped += 1;
    }
    assert!(stopped > 5, "{stopped}");
}

/// An in-memory clone reads its source's blob files. They must survive a reload, garbage collection and removal of the
/// source.
#[test]
fn a_clone_in_memory_keeps_blobs_that_its_source_gives_up() {
    let site = TempDir::new();
    let options = OpenOptions {
        window: Some(std::time::Duration::ZERO),
        ..bank(&site)
    };
    let parent = Cluster::open(options).unwrap();
    let load = |cluster: &Cluster, table: &Arc<Table>, n: i64| {
        let mut load = cluster.bulk_load(table, 1 << 20, &never).unwrap();
        (0..1000).for_each(|id| load.push(&row(id, n), &never).unwrap());
        load.finish(&never).unwrap();
    };
    let table = accounts(&parent);
    load(&parent, &table, 1);
    let clone = parent.clone_to(OpenOptions::memory(), None).unwrap();
    let below = clone.clone_to(OpenOptions::memory(), None).unwrap();
    parent.close().unwrap();
    drop(parent);
    let parent = Cluster::open(bank(&site)).unwrap();
    let second = parent.clone_to(OpenOptions::memory(), None).unwrap();
    parent.close().unwrap();
    std::fs::remove_dir_all(site.0.join("bank")).unwrap();
    for clone in [&clone, &below, &second] {
        let table = accounts(clone);
        clone.engine().evict_all();
        for id in [0, 17, 999] {
            assert_eq!(balance(clone, &table, id).unwrap(), Some(1));
        }
    }
}
