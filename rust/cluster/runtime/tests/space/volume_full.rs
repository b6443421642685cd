//! A volume at its size limit rejects writes that need more pages, and stays readable. Drops, truncates and deletes
//! free space. The limit here is a few 1 MiB segments. The tests in `src/storage/growth.rs` go to 13,107 segments of 10
//! GiB.

use crate::common;

use std::sync::Arc;

use aurora_engine::{Mode, Table};
use aurora_page::Value;
use aurora_proto::Volume;
use aurora_runtime::{Cluster, Error, OpenOptions};
use aurora_store::MemDisk;
use common::{bulky, durable_table, has_bulk, never};

const SEGMENT: u64 = 1 << 20;
const SEGMENTS: u64 = 16;

fn open(disk: &Arc<MemDisk>) -> Cluster {
    let options = OpenOptions {
        segment_bytes: Some(SEGMENT),
        volume_bytes_max: SEGMENTS * SEGMENT + 1,
        ..OpenOptions::at("/full")
    };
    Cluster::open_on(options, disk.clone()).unwrap()
}

fn table(cluster: &Cluster, name: &str) -> Arc<Table> {
    let schema = bulky(cluster).schema.clone();
    durable_table(cluster, name, &schema, cluster.now_us())
}

/// Writes a row of `bytes` bytes.
fn put(cluster: &Cluster, table: &Arc<Table>, id: i64, bytes: usize) -> Result<(), Error> {
    let mut txn = cluster.run(&never, |e| e.begin(Mode::ReadWrite))?;
    let row = vec![Value::Int(id), Value::Bytes(vec![7; bytes])];
    cluster.run(&never, |e| e.upsert(&mut txn, table, row.clone()))?;
    let now = cluster.now_us();
    let commit = cluster.run(&never, |e| e.commit(&mut txn, now, None))?;
    cluster.wait_durable(commit.lsn, &never)
}

fn delete(cluster: &Cluster, table: &Arc<Table>, id: i64) {
    let mut txn = cluster.run(&never, |e| e.begin(Mode::ReadWrite)).unwrap();
    let key = table.key(&[Value::Int(id)]).unwrap();
    cluster
        .run(&never, |e| e.delete(&mut txn, table, &key))
        .unwrap();
    let now = cluster.now_us();
    let commit = cluster
        .run(&never, |e| e.commit(&mut txn, now, None))
        .unwrap();
    cluster.wait_durable(commit.lsn, &never).unwrap();
}

/// Writes page-sized rows from `first` on until the volume is full. Returns the id of the first rejected row.
fn fill(cluster: &Cluster, table: &Arc<Table>, first: i64) -> i64 {
    for id in first.. {
        match put(cluster, table, id, 30_000) {
            Ok(()) => assert!(
                id - first < 2000,
                "a volume of {SEGMENTS} MiB has room for this"
            ),
            Err(error) => {
                assert_full(&error);
                return id;
            }
        }
    }
    unreachable!("numbers do not end")
}

fn assert_full(error: &Error) {
    assert!(
        matches!(error, Error::VolumeFull { bytes_max, segment_bytes: SEGMENT } if *bytes_max == SEGMENTS * SEGMENT),
        "{error:?}"
    );
    assert_eq!(
        error.to_string(),
        "the volume is full: another segment of 1048576 bytes would exceed its limit of 16777216 bytes; \
         delete rows, or truncate or drop tables, to free space (reads still work)"
    );
}

fn assert_rows(cluster: &Cluster, table: &Arc<Table>, ids: std::ops::Range<i64>) {
    for id in ids.clone() {
        assert!(has_bulk(cluster, table, id), "row {id} of {ids:?}");
    }
    assert!(!has_bulk(cluster, table, ids.end));
}

#[test]
fn a_full_volume_refuses_what_needs_room_and_reads_everything() {
    let disk = Arc::new(MemDisk::new());
    let cluster = open(&disk);
    let rows = table(&cluster, "rows");
    put(&cluster, &rows, -1, 10).unwrap();
    let end = fill(&cluster, &rows, 0);
    assert!(end > 400, "{end} rows of 30,000 bytes in 16 MiB");
    assert_eq!(cluster.status().segments, SEGMENTS);
    assert!(!cluster.engine().volume().can_grow());
    // The rejected row was not stored, and further inserts fail on every thread.
    std::thread::scope(|scope| {
        for thread in 0..4 {
            let (cluster, rows) = (&cluster, &rows);
            scope.spawn(move || {
                assert_full(&put(cluster, rows, end + thread * 10, 30_000).unwrap_err())
            });
        }
    });
    assert_rows(&cluster, &rows, 0..end);
    // Writes that need no new page still succeed.
    put(&cluster, &rows, -1, 11).unwrap();
    cluster.flush_now().unwrap();
    cluster.close().unwrap();

    let cluster = open(&disk);
    let rows = table(&cluster, "rows");
    assert_rows(&cluster, &rows, 0..end);
    assert_full(&put(&cluster, &rows, end, 30_000).unwrap_err());
    // Deleting rows frees space for about as many new ones.
    (0..100).for_each(|id| delete(&cluster, &rows, id));
    let again = fill(&cluster, &rows, end);
    assert!((80..=120).contains(&(again - end)), "{}", again - end);
    assert_rows(&cluster, &rows, 100..again);
}

#[test]
fn what_is_dropped_or_truncated_makes_room_at_once() {
    let disk = Arc::new(MemDisk::new());
    let cluster = open(&disk);
    let (kept, other) = (table(&cluster, "kept"), table(&cluster, "other"));
    (0..50).for_each(|id| put(&cluster, &kept, id, 30_000).unwrap());
    let end = fill(&cluster, &other, 0);
    // The table's own last extent may still have space.
    let mine = fill(&cluster, &kept, 50);
    assert!(mine < 60);
    let now = cluster.now_us();
    // A truncate needs a new root page, for which there is no space until the old rows are freed.
    cluster
        .run(&never, |e| e.truncate_table("other", now))
        .unwrap();
    let other = table(&cluster, "other");
    let again = fill(&cluster, &other, 0);
    assert!((end - 20..=end + 20).contains(&again), "{again} of {end}");
    assert_full(&put(&cluster, &kept, mine, 30_000).unwrap_err());
    let dropped = cluster.run(&never, |e| e.drop_table("other", now)).unwrap();
    assert!(dropped.is_some());
    // A drop frees some extents at once and the rest gradually. A writer that needs space does not wait for that.
    let full = fill(&cluster, &kept, mine);
    assert!(
        (end..=end + 70).contains(&full),
        "{full} of {end} and 50 rows"
    );
    assert_rows(&cluster, &kept, 0..full);
    assert_eq!(cluster.status().segments, SEGMENTS);
}

/// An open reads no extent maps, and an allocation searches only four unread segments before it grows the volume. At
/// the size limit, it must search all segments before it reports a full volume.
#[test]
fn room_is_found_anywhere_in_a_volume_that_was_just_opened() {
    let disk = Arc::new(MemDisk::new());
    let cluster = open(&disk);
    let (first, rest) = (table(&cluster, "first"), table(&cluster, "rest"));
    let early = (0..60).map(|id| put(&cluster, &rest, -1 - id, 30_000));
    early.for_each(Result::unwrap);
    (0..60).for_each(|id| put(&cluster, &first, id, 30_000).unwrap());
    let end = fill(&cluster, &rest, 0);
    (0..60).for_each(|id| delete(&cluster, &first, id));
    cluster.flush_now().unwrap();
    cluster.close().unwrap();

    let cluster = open(&disk);
    let rest = table(&cluster, "rest");
    let again = fill(&cluster, &rest, end);
    assert!((40..=80).contains(&(again - end)), "{}", again - end);
    assert_rows(&cluster, &rest, 0..again);
}
