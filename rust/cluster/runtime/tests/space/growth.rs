//! A volume of small segments grows through hundreds of them while several threads write.

use crate::common;

use std::sync::Arc;

use aurora_engine::{Mode, Stop, Table};
use aurora_page::{Column, DataType, PageId, PageKind, Schema, Value};
use aurora_proto::Volume;
use aurora_runtime::{Cluster, OpenOptions};
use aurora_store::MemDisk;
use common::{TempDir, begin, durable_table, eventually, never};

/// The number of null decimal columns. Each takes 16 bytes in a page but one bit in a record, so pages fill with little
/// log.
const WIDE: usize = 250;
const THREADS: i64 = 4;

fn wide_schema() -> Schema {
    let mut columns = vec![Column::new(0, "id", DataType::Int64, false)];
    columns.extend((1..=WIDE).map(|id| Column {
        id: id as u16,
        name: format!("c{id}"),
        data_type: DataType::Decimal {
            precision: 38,
            scale: 0,
        },
        nullable: true,
    }));
    Schema::keyed_by_first(1, columns).unwrap()
}

fn wide(cluster: &Cluster) -> Arc<Table> {
    durable_table(cluster, "wide", &wide_schema(), cluster.now_us())
}

fn row(id: i64) -> Vec<Value> {
    let mut row = vec![Value::Null; WIDE + 1];
    row[0] = Value::Int(id);
    row[1] = Value::Decimal(i128::from(id) * 7);
    row
}

fn insert(cluster: &Cluster, table: &Arc<Table>, ids: std::ops::Range<i64>) {
    let mut txn = begin(cluster, Mode::ReadWrite);
    for id in ids {
        cluster
            .run(&never, |engine| engine.insert(&mut txn, table, row(id)))
            .unwrap();
    }
    let now = cluster.now_us();
    let commit = cluster
        .run(&never, |engine| engine.commit(&mut txn, now, None))
        .unwrap();
    cluster.wait_durable(commit.lsn, &never).unwrap();
}

fn check(cluster: &Cluster, table: &Arc<Table>, id: i64, written: bool) {
    let txn = begin(cluster, Mode::ReadOnly { at: None });
    let key = table.key(&[Value::Int(id)]).unwrap();
    let found = cluster
        .run(&never, |engine| {
            engine
                .get(&txn, table, &key)?
                .map(|view| view.values())
                .transpose()
        })
        .unwrap();
    let value = found.map(|values| values[1].clone());
    assert_eq!(
        value,
        written.then(|| Value::Decimal(i128::from(id) * 7)),
        "row {id}"
    );
}

/// Grows a volume from one segment to `until` with four writers; gives how many rows each has written.
fn grow(cluster: &Cluster, table: &Arc<Table>, until: u64) -> Vec<i64> {
    // The threads use disjoint keys, and contend only on the extent maps and on volume growth.
    let writer = |thread: i64| {
        move || {
            let mut written = 0;
            while cluster.engine().volume().segments() < until {
                let first = thread * 1_000_000 + written;
                insert(cluster, table, first..first + 40);
                written += 40;
            }
            written
        }
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..THREADS)
            .map(|thread| scope.spawn(writer(thread)))
            .collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap())
            .collect()
    })
}

/// The unused segments before the newest. There should be none, because a segment is added only when the others fill.
fn unused(cluster: &Cluster) -> Vec<u64> {
    let segment_pages = cluster.engine().geometry().segment_pages;
    let is_unused = |segment: &u64| {
        let page = PageId(segment * segment_pages);
        cluster
            .settle(
                &cluster.writer(),
                Stop::NeedPage {
                    page,
                    at: cluster.vdl(),
                },
                &never,
            )
            .unwrap();
        let heads = cluster.engine().cached_heads();
        !heads
            .iter()
            .any(|head| head.id() == page && head.kind() == PageKind::ExtentMap)
    };
    (0..cluster.status().segments - 1)
        .filter(is_unused)
        .collect()
}

fn grow_and_reopen(open: impl Fn() -> Cluster, until: u64) {
    let cluster = open();
    let table = wide(&cluster);
    let lengths = grow(&cluster, &table, until);
    let segments = cluster.status().segments;
    assert!(segments >= until);
    assert_eq!(unused(&cluster), [] as [u64; 0], "of {segments} segments");
    verify(&cluster, &table, &lengths);
    cluster.close().unwrap();

    let cluster = open();
    // The maintenance thread may have preallocated the next segment before the close.
    let reopened = cluster.status().segments;
    assert!(
        (segments..=segments + 1).contains(&reopened),
        "{reopened} of {segments} segments"
    );
    let table = wide(&cluster);
    verify(&cluster, &table, &lengths);
    insert(&cluster, &table, 9_000_000..9_000_100);
    check(&cluster, &table, 9_000_099, true);
}

#[test]
fn hundreds_of_segments_under_concurrent_writers() {
    let disk = Arc::new(MemDisk::new());
    let options = OpenOptions {
        segment_bytes: Some(1 << 20),
        ..OpenOptions::at("/grown")
    };
    grow_and_reopen(
        || Cluster::open_on(options.clone(), disk.clone()).unwrap(),
        220,
    );
}

/// On disk, each new segment costs a manifest write to seven replicas.
#[test]
fn dozens_of_segments_on_disk() {
    let dir = TempDir::new();
    let options = OpenOptions {
        segment_bytes: Some(1 << 20),
        ..OpenOptions::at(&dir.0)
    };
    grow_and_reopen(|| Cluster::open(options.clone()).unwrap(), 24);
}

fn verify(cluster: &Cluster, table: &Arc<Table>, lengths: &[i64]) {
    for (thread, written) in (0_i64..).zip(lengths) {
        let first = thread * 1_000_000;
        for id in (first..first + written)
            .step_by(37)
            .chain([first + written - 1])
        {
            check(cluster, table, id, true);
        }
        check(cluster, table, first + written, false);
    }
}

/// Threads that ask for a segment at the same moment get one, not one each.
#[test]
fn racing_threads_add_one_segment() {
    let options = OpenOptions {
        segment_bytes: Some(1 << 20),
        ..OpenOptions::memory()
    };
    let cluster = Cluster::open(options).unwrap();
    let table = wide(&cluster);
    insert(&cluster, &table, 0..40);
    let before = cluster.status().segments;
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                cluster
                    .settle(&cluster.writer(), Stop::NeedSegment, &never)
                    .unwrap()
            });
        }
    });
    assert_eq!(cluster.status().segments, before + 1);
}

/// The maintenance thread adds a segment once the last quarter of the last one is in use, before a writer needs it.
#[test]
fn the_next_segment_is_there_before_it_is_needed() {
    let options = OpenOptions {
        segment_bytes: Some(1 << 20),
        volume_bytes_max: 8 << 20,
        ..OpenOptions::memory()
    };
    let cluster = Cluster::open(options).unwrap();
    let table = wide(&cluster);
    let nearly_full = |segments: u64| {
        let from =
            aurora_control::growth::growth_trigger_page(&cluster.engine().geometry(), segments);
        let heads = cluster.engine().cached_heads();
        heads.iter().any(|head| head.id() >= from)
    };
    let mut rows = 0;
    let mut segments = cluster.status().segments;
    while segments < 8 {
        insert(&cluster, &table, rows..rows + 4);
        rows += 4;
        if nearly_full(segments) {
            eventually("the volume has another segment", || {
                cluster.status().segments > segments
            });
            segments = cluster.status().segments;
        }
        assert_eq!(cluster.status().segments, segments);
    }
    assert_eq!(cluster.status().background.segments_ahead, 7);
    // At the volume's size limit, no further segment is added.
    while !nearly_full(8) {
        insert(&cluster, &table, rows..rows + 4);
        rows += 4;
    }
    insert(&cluster, &table, rows..rows + 4);
    assert_eq!(cluster.status().segments, 8);
    check(&cluster, &table, rows, true);
}
