//! An unused protection group is released, and is reused before the volume grows.
//!
//! Otherwise its copies would keep an image of every page, and the volume would never shrink.

use crate::common::{self, WITHIN};
use crate::objects::Objects;
use crate::versions::node_bytes;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_engine::{Mode, OverflowReader};
use aurora_page::{Geometry, PageId, Value};
use aurora_runtime::{BackupOptions, Cluster, Fault, NodeState, OpenOptions, RestoreAt, Target};
use aurora_store::{Disk, MemDisk, NodeConfig, NodeIdentity, NodeStore};

use common::{TempDir, accounts, begin, bulky, eventually, never, put, put_seeded_bulk, states};

const ROWS: i64 = 120;
const PAGE_BYTES: usize = 16 << 10;
const SEGMENT_PAGES: u64 = 64;

fn options() -> OpenOptions {
    OpenOptions {
        window: Some(Duration::from_millis(100)),
        page_bytes: Some(PAGE_BYTES),
        segment_bytes: Some(SEGMENT_PAGES * PAGE_BYTES as u64),
        ..OpenOptions::at("/c")
    }
}

fn open(disk: &MemDisk, options: OpenOptions) -> Cluster {
    let cluster = Cluster::open_on(options, Arc::new(disk.clone())).unwrap();
    accounts(&cluster);
    cluster
}

fn node_dir(node: usize) -> String {
    format!("/c/az{}/node{}", node / 2 + 1, node + 1)
}

fn fill(cluster: &Cluster, rows: i64) {
    let table = bulky(cluster);
    (0..rows).for_each(|id| put_seeded_bulk(cluster, &table, id, id as u64).unwrap());
    cluster.flush_now().unwrap();
}

/// The long values of the first rows, from storage.
fn read(cluster: &Cluster, rows: i64) -> Vec<Vec<u8>> {
    let table = bulky(cluster);
    cluster.engine().evict_all();
    let txn = begin(cluster, Mode::ReadOnly { at: None });
    let row = |id| {
        let key = table.key(&[Value::Int(id)]).unwrap();
        let found = cluster.run(&never, |engine| {
            let found = engine.get(&txn, &table, &key)?;
            found.map(|view| view.values()).transpose()
        });
        let value = found.unwrap().unwrap().swap_remove(1);
        let Value::Overflow(long) = value else {
            panic!("expected a long value, got {value:?}")
        };
        let mut reader = OverflowReader::new(long, txn.snapshot());
        cluster
            .run(&never, |engine| engine.resume_overflow_read(&mut reader))
            .unwrap()
    };
    (0..rows).map(row).collect()
}

fn drop_it(cluster: &Cluster) {
    let now = cluster.now_us();
    cluster
        .run(&never, |engine| engine.drop_table("bulky", now))
        .unwrap();
    while cluster.run(&never, |engine| engine.sweep(now)).unwrap() {}
}

/// Advances the backtrack window with commits to another table, until the condition holds.
fn until(cluster: &Cluster, what: &str, holds: impl Fn() -> bool) {
    let small = accounts(cluster);
    eventually(what, || {
        put(cluster, &small, &[(1, 1)]).unwrap();
        holds()
    });
}

/// Waits until only the first group remains, plus at most one preallocated group.
fn shrinks(cluster: &Cluster) {
    until(cluster, "the volume shrinks", || {
        let status = cluster.status();
        status.volume_bytes() <= 2 * status.segment_bytes
    });
}

/// Whether the files of a node have no record and no image of a data page beyond the first group.
fn is_emptied(disk: &MemDisk, node: usize) -> bool {
    let (disk, dir) = (disk.crash(0), node_dir(node));
    let identity = NodeIdentity::read(&disk, Path::new(&dir)).unwrap();
    let config = NodeConfig::new(PAGE_BYTES, SEGMENT_PAGES);
    let store = NodeStore::open(
        Arc::new(disk),
        Path::new(&dir),
        identity.cluster,
        identity.node,
        config,
    );
    let all = store
        .unwrap()
        .export(PageId(SEGMENT_PAGES)..=PageId(u64::MAX), u64::MAX)
        .unwrap();
    let geometry = Geometry::new(PAGE_BYTES, SEGMENT_PAGES);
    all.chains
        .iter()
        .all(|chain| geometry.extent_of(chain.page).is_none())
}

fn empties(cluster: &Cluster, disk: &MemDisk, nodes: std::ops::Range<usize>) {
    shrinks(cluster);
    for node in nodes {
        until(cluster, "a node keeps the maps alone", || {
            is_emptied(disk, node)
        });
    }
}

fn told(cluster: &Cluster, what: &str) -> u64 {
    cluster
        .events()
        .iter()
        .filter(|event| event.what == what)
        .count() as u64
}

fn heals(cluster: &Cluster) {
    eventually("six copies of every group", || {
        let status = cluster.status();
        status.copies == [(6, status.segments)] && states(cluster) == [NodeState::Healthy; 6]
    });
}

#[test]
fn groups_are_released_stay_so_and_are_filled_before_the_volume_grows() {
    let disk = MemDisk::faulty();
    let cluster = open(&disk, options());
    fill(&cluster, ROWS);
    let rows = read(&cluster, ROWS - 10);
    assert_eq!(cluster.status().segments_released, 0);
    assert!(!is_emptied(&disk, 0));
    drop_it(&cluster);
    empties(&cluster, &disk, 0..6);
    let before = cluster.status();
    assert!(before.segments_released >= 7, "{before:?}");
    cluster.close().unwrap();

    let cluster = open(&disk, options());
    assert_eq!(cluster.status().segments_released, before.segments_released);
    assert_eq!(told(&cluster, "group released"), before.segments_released);
    fill(&cluster, ROWS - 10);
    eventually("they are in use", || {
        told(&cluster, "group in use again") >= 6
    });
    let after = cluster.status();
    assert!(after.volume_bytes() > before.volume_bytes());
    assert_eq!(
        after.segments - after.background.segments_ahead,
        before.segments
    );
    assert!(read(&open(&disk.crash(1), options()), ROWS - 10) == rows);
    drop_it(&cluster);
    empties(&cluster, &disk, 0..6);
}

#[test]
fn a_snapshot_keeps_its_groups_and_a_clone_its_pages() {
    let disk = MemDisk::faulty();
    let cluster = open(&disk, options());
    fill(&cluster, ROWS);
    let rows = read(&cluster, ROWS);
    cluster.snapshot("full").unwrap();
    drop_it(&cluster);
    // Advance the GC horizon twice, so that the maintenance round of the first advance has finished.
    for _ in 0..2 {
        let lsn = put(&cluster, &accounts(&cluster), &[(1, 1)]).unwrap().lsn;
        cluster.flush_now().unwrap();
        until(&cluster, "the floor passes", || cluster.floor() >= lsn);
    }
    assert_eq!(cluster.status().segments_released, 0);
    let at = Target::Snapshot("full".into());
    let clone = cluster.clone_to(OpenOptions::memory(), Some(&at)).unwrap();
    cluster.delete_snapshot("full").unwrap();
    empties(&cluster, &disk, 0..6);
    assert!(read(&clone, ROWS) == rows);
}

#[test]
fn nodes_that_were_away_or_lost_follow_and_can_stand_alone() {
    let disk = MemDisk::faulty();
    let remove = |node| disk.remove_dir_all(Path::new(&node_dir(node))).unwrap();
    let cluster = open(&disk, options());
    fill(&cluster, ROWS);
    let rows = read(&cluster, ROWS);
    let away = cluster
        .start_fault(Fault::NodeDown { node: "az3".into() })
        .unwrap();
    drop_it(&cluster);
    empties(&cluster, &disk, 0..4);
    cluster.end_fault(away.id);
    heals(&cluster);
    remove(3);
    heals(&cluster);
    empties(&cluster, &disk, 0..6);
    fill(&cluster, ROWS);
    heals(&cluster);
    cluster.close().unwrap();
    (0..3).for_each(remove);
    assert!(read(&open(&disk, options()), ROWS) == rows);
}

#[test]
fn a_backup_gives_back_what_was_before_the_release_and_after_it() {
    let backup = BackupOptions {
        store: Some(Arc::new(Objects::default())),
        ..BackupOptions::new("/objects")
    };
    let disk = MemDisk::faulty();
    let cluster = open(
        &disk,
        OpenOptions {
            backup: Some(backup.clone()),
            ..options()
        },
    );
    fill(&cluster, ROWS);
    let (rows, full) = (read(&cluster, ROWS), cluster.vdl());
    cluster.backup_wait(None, WITHIN, &never).unwrap();
    drop_it(&cluster);
    empties(&cluster, &disk, 0..6);
    cluster.backup_base(WITHIN, &never).unwrap();
    fill(&cluster, ROWS / 2);
    cluster.close().unwrap();
    for (at, count) in [(RestoreAt::Lsn(full), ROWS), (RestoreAt::Latest, ROWS / 2)] {
        let dir = TempDir::new();
        let (restored, _) = Cluster::restore(OpenOptions::at(&dir.0), &backup, &at).unwrap();
        if count < ROWS {
            until(&restored, "it finds what is unused", || {
                restored.status().segments_released >= 3
            });
        }
        assert!(read(&restored, count) == rows[..count as usize]);
    }
}

#[test]
fn a_volume_with_tails_shrinks_too() {
    let disk = MemDisk::faulty();
    let cluster = open(
        &disk,
        OpenOptions {
            tails: Some(true),
            ..options()
        },
    );
    fill(&cluster, ROWS);
    let (rows, most) = (read(&cluster, ROWS), node_bytes(&cluster));
    drop_it(&cluster);
    shrinks(&cluster);
    until(&cluster, "bytes fall", || node_bytes(&cluster) < most / 5);
    fill(&cluster, ROWS);
    assert!(read(&open(&disk.crash(1), options()), ROWS) == rows);
}
