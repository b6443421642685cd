//! Range reads on a cold cache prefetch pages, and return the same rows.

use crate::common;

use aurora_engine::{Mode, RangeSpec};
use aurora_page::Value;
use aurora_runtime::{Cluster, OpenOptions};
use common::{TempDir, accounts, begin, eventually, never, put, small};

const ROWS: i64 = 40_000;

/// Reads a range. Waits after the first block until pages have been prefetched, because busy readers could starve the
/// prefetch threads.
fn read(cluster: &Cluster, spec: &RangeSpec) -> Vec<i64> {
    let table = accounts(cluster);
    let txn = begin(cluster, Mode::ReadOnly { at: None });
    let mut cursor = cluster
        .run(&never, |engine| engine.range(&txn, &table, spec.clone()))
        .unwrap();
    let (mut ids, mut is_first) = (Vec::new(), true);
    while let Some(block) = cluster
        .run(&never, |engine| cursor.next_block(engine))
        .unwrap()
    {
        for row in block.rows().unwrap() {
            let Value::Int(id) = row.values().unwrap()[0] else {
                panic!("no id")
            };
            ids.push(id);
        }
        if std::mem::take(&mut is_first) {
            eventually("pages are fetched ahead", || {
                cluster.status().cache.prefetched > 10
            });
        }
    }
    ids
}

#[test]
fn a_cold_range_is_fetched_ahead_by_several_readers_at_once() {
    let dir = TempDir::new();
    let rows: Vec<(i64, i64)> = (0..ROWS).map(|id| (id, id)).collect();
    {
        let cluster = Cluster::open(small(&dir)).unwrap();
        let table = accounts(&cluster);
        put(&cluster, &table, &rows).unwrap();
        cluster.close().unwrap();
    }
    let options = OpenOptions {
        cache_bytes: 4 << 20,
        ..small(&dir)
    };
    let cluster = Cluster::open(options).unwrap();
    let forward: Vec<i64> = (0..ROWS).collect();
    let backward: Vec<i64> = (0..ROWS).rev().collect();
    std::thread::scope(|scope| {
        for reverse in [false, true, false, true] {
            let (cluster, expected) = (&cluster, if reverse { &backward } else { &forward });
            let spec = RangeSpec {
                reverse,
                ..RangeSpec::default()
            };
            scope.spawn(move || assert!(read(cluster, &spec) == *expected, "reverse: {reverse}"));
        }
    });
    // A close first stops the running prefetches.
    cluster.close().unwrap();
}
