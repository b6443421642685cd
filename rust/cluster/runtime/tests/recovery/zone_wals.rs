//! One WAL for each zone: the conversion of a cluster, and what a faulty WAL does to the quorum.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_runtime::{Cluster, Error, NodePlacement, NodeState, OpenOptions, WalMode};
use aurora_store::{Disk, DiskFile, MemDisk, OpenMode, forward};

use crate::common::{accounts, balance, eventually, put};

const COMMITS: i64 = 40;

fn open(disk: &MemDisk, wal: Option<WalMode>) -> Result<Cluster, Error> {
    let options = OpenOptions {
        wal,
        rebuild_after: Duration::MAX,
        ..OpenOptions::at("/c")
    };
    Cluster::open_on(options, Arc::new(disk.clone()))
}

/// A disk that lost its power after the last commit.
fn written(wal: WalMode) -> MemDisk {
    let disk = MemDisk::faulty();
    let cluster = open(&disk, Some(wal)).unwrap();
    let table = accounts(&cluster);
    for key in 0..COMMITS {
        put(&cluster, &table, &[(key, key)]).unwrap();
    }
    disk.crash(0)
}

fn assert_whole(cluster: &Cluster) {
    let table = accounts(cluster);
    for key in 0..COMMITS {
        assert_eq!(balance(cluster, &table, key).unwrap(), Some(key));
    }
}

fn has_wal(disk: &MemDisk, dir: &str) -> bool {
    !disk.files(Path::new(dir)).is_empty()
}

#[test]
fn a_crash_at_any_step_of_a_conversion_loses_nothing() {
    let original = written(WalMode::Shared);
    for step in 0.. {
        let disk = original.crash(0);
        disk.stop_after(step);
        let opened = open(&disk, Some(WalMode::PerZone));
        let (is_done, left) = (opened.is_ok(), disk.crash(step));
        // Alternate between finishing the conversion and reverting it.
        let wal = [WalMode::PerZone, WalMode::Shared][step as usize % 2];
        assert_whole(&open(&left, Some(wal)).unwrap());
        assert_eq!(has_wal(&left, "/c/log"), wal == WalMode::Shared, "{step}");
        assert_eq!(
            has_wal(&left, "/c/az2/log"),
            wal == WalMode::PerZone,
            "{step}"
        );
        if is_done {
            return assert!(step > 30, "{step}");
        }
    }
}

#[test]
fn a_disk_without_room_for_the_new_wals_keeps_the_old_one() {
    let disk = written(WalMode::Shared);
    disk.set_capacity(Some(disk.used_bytes() + (7 << 20)));
    let cluster = open(&disk, Some(WalMode::PerZone)).unwrap();
    assert_whole(&cluster);
    assert!(
        cluster
            .events()
            .iter()
            .any(|event| event.what == "WAL conversion failed")
    );
    assert!(has_wal(&disk, "/c/log") && !has_wal(&disk, "/c/az1/log"));
}

#[test]
fn the_nodes_of_a_missing_wal_count_in_no_quorum() {
    let disk = written(WalMode::PerZone);
    let cluster = open(&disk, None).unwrap();
    let table = accounts(&cluster);
    disk.remove_dir_all(Path::new("/c/az1/log")).unwrap();
    put(&cluster, &table, &[(COMMITS, 0)]).unwrap();
    let nodes = cluster.status().nodes;
    let repairing = nodes
        .iter()
        .filter(|node| node.state == NodeState::Repairing);
    assert_eq!(
        repairing.map(|node| &*node.az).collect::<Vec<_>>(),
        ["az1"; 2]
    );
    // Five nodes are left, and three of them have a WAL.
    disk.remove_dir_all(Path::new("/c/az2/node3")).unwrap();
    eventually("the node is found lost", || {
        cluster.status().nodes[2].state == NodeState::Lost
    });
    let refused = put(&cluster, &table, &[(COMMITS, 1)]);
    assert!(
        matches!(refused, Err(Error::QuorumLost { .. })),
        "{refused:?}"
    );
    cluster.repair_now().unwrap();
    put(&cluster, &table, &[(COMMITS, 2)]).unwrap();
    assert_whole(&open(&disk.crash(0), None).unwrap());
}

/// A copy-on-write disk that has no room to overwrite the WALs of nodes.
#[derive(Debug)]
struct Full<T>(T);

impl Disk for Full<MemDisk> {
    forward!(0: create_dir_all, rename, link, remove_file, remove_dir_all);
    forward!(0: list, exists, sync_dir, free_bytes, device_of);

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.0.open(path, mode)?;
        let is_wal = path.parent().is_some_and(|dir| dir.ends_with("log"));
        Ok(if is_wal { Arc::new(Full(file)) } else { file })
    }
}

impl DiskFile for Full<Arc<dyn DiskFile>> {
    forward!(0: read_exact_at, sync_data, len, set_len, is_linked);

    fn write_all_at(&self, _buf: &[u8], _offset: u64) -> io::Result<()> {
        Err(io::ErrorKind::StorageFull.into())
    }
}

#[test]
fn full_disks_under_the_nodes_own_wals_are_reported_and_not_salvaged() {
    let disk = MemDisk::faulty();
    let place = |n: u64| {
        let (az, path) = (format!("az{}", n / 2), format!("/nodes/{n}"));
        disk.set_device(Path::new(&path), 10 + n);
        NodePlacement {
            az,
            path: path.into(),
        }
    };
    let options = OpenOptions {
        nodes: Some((0..6).map(place).collect()),
        ..OpenOptions::at("/c")
    };
    let cluster = Cluster::open_on(options, Arc::new(disk.clone())).unwrap();
    let table = accounts(&cluster);
    for key in 0..COMMITS {
        put(&cluster, &table, &[(key, key)]).unwrap();
    }
    let left = disk.crash(0);
    for salvage in [false, true] {
        let options = OpenOptions {
            salvage,
            ..OpenOptions::at("/c")
        };
        let error = Cluster::open_on(options, Arc::new(Full(left.clone()))).err();
        assert!(matches!(error, Some(Error::DiskFull { .. })), "{error:?}");
    }
    assert_whole(&open(&left, None).unwrap());
}
