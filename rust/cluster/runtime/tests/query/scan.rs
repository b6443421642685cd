//! Scans on the storage nodes, with failed or slow nodes, cancellation and spills to disk. Every row must be counted
//! exactly once.

use crate::common;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use aurora_engine::{Mode, Table};
use aurora_page::{Lsn, Value};
use aurora_runtime::{Cluster, Error, Fault, Gather, OpenOptions, RowSort, ScanReport, Scanned};
use aurora_scan::expr::{Arithmetic, Expr};
use aurora_scan::{
    Aggregate, AggregateFunction, Job, Output, Plan, RowOrder, ScanError, decode_row, encode_row,
};
use common::{TempDir, begin, bulky, never, small};

const ROWS: i64 = 6_000;
const MEMORY: usize = 64 << 20;

/// A cluster with a table of several extents, half of its pages sealed, and a buffer pool far too small for it.
fn loaded(dir: &TempDir) -> (Cluster, Arc<Table>, Lsn) {
    let cluster = Cluster::open(OpenOptions {
        cache_bytes: 4 << 20,
        detection: Duration::from_millis(20),
        ..small(dir)
    })
    .unwrap();
    let table = bulky(&cluster);
    let mut load = cluster.bulk_load(&table, 64 << 20, &never).unwrap();
    let mut seed = 7u64;
    for id in 0..ROWS {
        let bytes = (0..3_000).map(|_| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 33) as u8
        });
        let row = [Value::Int(id), Value::Bytes(bytes.collect())];
        load.push(&row, &never).unwrap();
    }
    load.finish(&never).unwrap();
    let mut txn = begin(&cluster, Mode::ReadWrite);
    for id in (0..ROWS).step_by(40) {
        let row = vec![Value::Int(id), Value::Bytes(vec![1; 10])];
        cluster
            .run(&never, |engine| {
                engine.upsert(&mut txn, &table, row.clone())
            })
            .unwrap();
    }
    let commit = cluster
        .run(&never, |engine| engine.commit(&mut txn, 1, None))
        .unwrap();
    cluster.wait_durable(commit.lsn, &never).unwrap();
    (cluster, table, commit.lsn)
}

fn job(table: &Table, keys: Expr, memory_max: usize) -> Arc<Job> {
    let of = |function, of: Option<&str>| Aggregate {
        function,
        of: of.map(Expr::column),
    };
    let aggregates = [
        of(AggregateFunction::Len, None),
        of(AggregateFunction::Sum, Some("id")),
        of(AggregateFunction::Max, Some("bytes")),
    ];
    let plan = Plan {
        filter: Vec::new(),
        semi: Vec::new(),
        output: Output::Groups {
            keys: vec![("key".into(), keys)],
            aggregates: (0..)
                .zip(aggregates)
                .map(|(n, aggregate): (i32, _)| (format!("a{n}"), aggregate))
                .collect(),
        },
    };
    Arc::new(Job::new(
        plan.bind(&table.schema).unwrap(),
        None,
        memory_max,
    ))
}

fn by_remainder(table: &Table) -> Arc<Job> {
    let key = Expr::column("id").arithmetic(Arithmetic::Mod, Expr::int(7));
    job(table, key, MEMORY)
}

/// The rows of a result, in a canonical order.
fn rows(rows: &[Vec<Value>]) -> Vec<String> {
    let mut rows: Vec<String> = rows.iter().map(|row| format!("{row:?}")).collect();
    rows.sort();
    rows
}

fn scan(
    (cluster, table, at): &(Cluster, Arc<Table>, Lsn),
    job: &Arc<Job>,
    tell: &(dyn Fn(u64, u64) + Sync),
) -> Result<(Vec<String>, ScanReport), Error> {
    let (scanned, report) = cluster
        .scan((table, None), (job, Gather::All), *at, (&never, tell))?
        .unwrap()
        .unwrap();
    let found = match scanned {
        Scanned::Whole(partial) => partial.finish().unwrap(),
        Scanned::Rows(_) => panic!("groups, or rows in no order"),
        Scanned::Groups(mut groups) => {
            let mut found = Vec::new();
            while let Some(batch) = groups.next_rows(&never)?.unwrap() {
                found.extend(batch);
            }
            found
        }
    };
    Ok((rows(&found), report))
}

fn quiet(_: u64, _: u64) {}

#[test]
fn nodes_that_die_in_the_middle_cost_nothing_and_nothing_counts_twice() {
    let dir = TempDir::new();
    let loaded = loaded(&dir);
    let job = by_remainder(&loaded.1);
    let (expected, report) = scan(&loaded, &job, &quiet).unwrap();
    assert!(report.parts >= 8, "{report:?}");
    assert_eq!(report.counters.rows_scanned, ROWS as u64);
    // On a busy machine a node may be late, and then the others read its parts.
    common::eventually("all copies work", || {
        let (_, report) = scan(&loaded, &job, &quiet).unwrap();
        (report.nodes.len(), report.fallback_pages) == (6, 0)
    });
    for down in ["az1", "az2", "az3", "az1/node1", "az3/node6"] {
        let fallback_pages = |when| {
            let begun = AtomicU64::new(0);
            let kill = |_: u64, _: u64| {
                if begun.fetch_add(1, Ordering::Relaxed) == when {
                    let node = down.into();
                    loaded.0.start_fault(Fault::NodeDown { node }).unwrap();
                }
            };
            let (found, report) = scan(&loaded, &job, &kill).unwrap();
            assert_eq!(found, expected, "{down} at part {when}");
            assert_eq!(report.counters.rows_scanned, ROWS as u64);
            loaded.0.end_faults();
            report.fallback_pages
        };
        // On a busy machine the other threads may have read most parts before this one starts the fault.
        common::eventually("other nodes step in", || fallback_pages(0) > 0);
        fallback_pages(1);
        fallback_pages(2);
    }
    // With every copy down, the scan fails instead of returning a partial result.
    let all = |_: u64, _: u64| {
        for zone in ["az1", "az2", "az3"] {
            let node = zone.into();
            loaded.0.start_fault(Fault::NodeDown { node }).unwrap();
        }
    };
    common::eventually("the scan is refused", || {
        let outcome = scan(&loaded, &job, &all);
        loaded.0.end_faults();
        match outcome {
            Ok((found, _)) => assert_eq!(found, expected),
            Err(Error::QuorumLost { .. }) => return true,
            Err(error) => panic!("{error}"),
        }
        false
    });
    assert_eq!(scan(&loaded, &job, &quiet).unwrap().0, expected);
    let status = loaded.0.pq_status();
    assert_eq!((status.failed, status.in_progress), (1, 0), "{status:?}");
}

#[test]
fn a_slow_node_is_left_alone() {
    let dir = TempDir::new();
    let mut loaded = loaded(&dir);
    let job = by_remainder(&loaded.1);
    let (expected, _) = scan(&loaded, &job, &quiet).unwrap();
    for slow in ["az1/node1", "az2/node4"] {
        // Reopen to empty the nodes' caches, so that every read on the slow node hits its disk.
        loaded.0.close().unwrap();
        let cluster = Cluster::open(small(&dir)).unwrap();
        let table = bulky(&cluster);
        loaded = (cluster, table, loaded.2);
        // The longest delay that can be injected. Ending the fault cuts it short.
        let least = Duration::from_secs(60);
        let fault = Fault::DiskCongestion {
            node: Some(slow.into()),
            least,
            most: least,
            percent: 100,
        };
        loaded.0.start_fault(fault).unwrap();
        let (found, report) = scan(&loaded, &job, &quiet).unwrap();
        loaded.0.end_faults();
        assert_eq!(found, expected);
        // Other nodes also took over the slow node's running tasks, so the scan waited for none of its reads.
        assert!(u128::from(report.took_us) < least.as_micros(), "{report:?}");
        let own = report.nodes.iter().find(|node| node.node == slow);
        let pages = own.map_or(0, |node| node.pages);
        assert!(pages < 50 && report.counters.pages > 500, "{report:?}");
        assert_eq!(report.counters.rows_scanned, ROWS as u64);
    }
}

#[test]
fn a_scan_that_is_interrupted_or_fails_stops_everywhere() {
    let dir = TempDir::new();
    let loaded = loaded(&dir);
    let (cluster, table, at) = &loaded;
    let job = by_remainder(table);
    let asked = AtomicBool::new(false);
    let begun = AtomicU64::new(0);
    let tell = |_: u64, _: u64| {
        begun.fetch_add(1, Ordering::Relaxed);
        asked.store(true, Ordering::Relaxed);
    };
    let interrupt = || asked.load(Ordering::Relaxed);
    let stopped = cluster.scan((table, None), (&job, Gather::All), *at, (&interrupt, &tell));
    assert!(matches!(stopped, Err(Error::Interrupted)));
    assert_eq!(begun.load(Ordering::Relaxed), 1, "no part after that");
    // One row in the middle of the table divides by zero.
    let below = Expr::column("id").arithmetic(Arithmetic::Sub, Expr::int(ROWS / 2));
    let key = Expr::int(1).arithmetic(Arithmetic::FloorDiv, below);
    let failing = self::job(table, key, MEMORY);
    let failed = cluster.scan(
        (table, None),
        (&failing, Gather::All),
        *at,
        (&never, &quiet),
    );
    assert!(matches!(failed, Ok(Err(ScanError::Eval { .. }))));
    let status = cluster.pq_status();
    assert_eq!((status.attempted, status.failed), (2, 2), "{status:?}");
    assert_eq!((status.in_progress, status.executed), (0, 0), "{status:?}");
    // The failed scans do not affect the next one.
    assert_eq!(
        scan(&loaded, &job, &quiet).unwrap().1.counters.rows_scanned,
        ROWS as u64
    );
}

/// A close must not be reported as an interruption, which Python treats as Ctrl-C.
#[test]
fn a_scan_whose_cluster_is_closed_meanwhile_says_so() {
    let dir = TempDir::new();
    let loaded = loaded(&dir);
    let (cluster, table, at) = &loaded;
    let close = |_: u64, _: u64| cluster.close().unwrap();
    let closed = cluster.scan(
        (table, None),
        (&by_remainder(table), Gather::All),
        *at,
        (&never, &close),
    );
    assert!(matches!(closed, Err(Error::Closed)));
}

#[test]
fn groups_beyond_memory_go_through_files_and_come_back_complete() {
    let dir = TempDir::new();
    let loaded = loaded(&dir);
    let table = &loaded.1;
    // Each group has three rows that are far apart, so groups are split across the spilled hash tables.
    let key = || Expr::column("id").arithmetic(Arithmetic::Mod, Expr::int(ROWS / 3));
    let (expected, report) = scan(&loaded, &job(table, key(), MEMORY), &quiet).unwrap();
    assert!(!report.spilled && expected.len() as i64 == ROWS / 3);
    for memory in [256 << 10, 128 << 10] {
        let (found, report) = scan(&loaded, &job(table, key(), memory), &quiet).unwrap();
        assert!(report.spilled, "{memory}");
        assert_eq!(report.counters.rows_scanned, ROWS as u64);
        assert_eq!(found, expected, "{memory}");
    }
    let left = std::fs::read_dir(dir.0.join("sort")).into_iter().flatten();
    assert_eq!(left.count(), 0, "runs have no names");
}

#[test]
fn spilled_groups_can_be_interrupted() {
    let dir = TempDir::new();
    let (cluster, table, at) = loaded(&dir);
    let job = job(&table, Expr::column("id"), 128 << 10);
    let scanned = cluster.scan((&table, None), (&job, Gather::All), at, (&never, &quiet));
    let Some((Scanned::Groups(mut groups), _)) = scanned.unwrap().unwrap() else {
        panic!("6,000 groups in 128 KiB");
    };
    assert!(groups.next_rows(&never).unwrap().unwrap().is_some());
    assert!(matches!(
        groups.next_rows(&|| true),
        Err(Error::Interrupted)
    ));
}

#[test]
fn one_group_that_is_larger_than_memory_is_refused() {
    let dir = TempDir::new();
    let (cluster, table, at) = loaded(&dir);
    let plan = Plan {
        filter: Vec::new(),
        semi: Vec::new(),
        output: Output::Groups {
            keys: vec![("key".into(), Expr::int(1))],
            aggregates: vec![(
                "n".into(),
                Aggregate {
                    function: AggregateFunction::CountDistinct,
                    of: Some(Expr::column("bytes")),
                },
            )],
        },
    };
    let job = Arc::new(Job::new(plan.bind(&table.schema).unwrap(), None, 1 << 20));
    let scanned = cluster
        .scan((&table, None), (&job, Gather::All), at, (&never, &quiet))
        .unwrap();
    let Some((Scanned::Groups(mut groups), _)) = scanned.unwrap() else {
        panic!("18 MB of values in 1 MiB");
    };
    let refused = groups.next_rows(&never).unwrap();
    assert!(matches!(refused, Err(ScanError::Memory { limit, .. }) if limit == 1 << 20));
}

#[test]
fn sorted_rows_beyond_memory_go_through_files_and_come_back_in_their_order() {
    let dir = TempDir::new();
    let (cluster, table, at) = loaded(&dir);
    let columns = vec![
        (
            "k".into(),
            Expr::column("id").arithmetic(Arithmetic::Mod, Expr::int(1_000)),
        ),
        ("id".into(), Expr::column("id")),
    ];
    for limit in [None, Some(4_000)] {
        let sorted = |memory| {
            let plan = Plan {
                filter: Vec::new(),
                semi: Vec::new(),
                output: Output::Rows(columns.clone()),
            };
            let by = vec![(0, true), (1, false)];
            let plan = plan.bind(&table.schema).unwrap();
            let job = Arc::new(Job::new(plan, Some(RowOrder { by, limit }), memory));
            let scanned = cluster
                .scan((&table, None), (&job, Gather::All), at, (&never, &quiet))
                .unwrap();
            (scanned.unwrap().unwrap(), job)
        };
        let ((Scanned::Whole(partial), _), _) = sorted(MEMORY) else {
            panic!("{ROWS} small rows fit in memory");
        };
        let expected = partial.finish().unwrap();
        assert_eq!(expected.len(), limit.unwrap_or(ROWS as usize));
        let ((Scanned::Rows(mut rows), report), job) = sorted(128 << 10) else {
            panic!("{} rows in 128 KiB", expected.len());
        };
        assert!(report.spilled);
        for row in &expected {
            let found = rows.next_row().unwrap().unwrap();
            assert_eq!(
                &decode_row(job.types().iter().copied(), &found).unwrap(),
                row
            );
        }
        if limit.is_none() {
            assert_eq!(rows.next_row().unwrap(), None);
        }
    }
}

#[test]
fn rows_are_sorted_beyond_memory() {
    let cluster = Cluster::open(OpenOptions::memory()).unwrap();
    let mut sort = RowSort::new(cluster.temp_location(), 64 << 10);
    let mut model = BTreeMap::new();
    let mut bytes = Vec::new();
    for number in 0..20_000u64 {
        let key = (number.wrapping_mul(0x9E37_79B9) % 5_000).to_be_bytes();
        encode_row(&[Value::Int(number as i64), Value::Null], &mut bytes);
        sort.push(&key, &bytes).unwrap();
        model.insert((key, number), bytes.clone());
    }
    // Longer than any key of a table.
    for last in [2, 1] {
        let mut key = [0xFF; 70_000];
        key[69_999] = last;
        sort.push(&key, &[last]).unwrap();
    }
    let mut sorted = sort.finish().unwrap();
    for row in model.values().chain([&vec![1], &vec![2]]) {
        assert_eq!(sorted.next_row().unwrap().as_ref(), Some(row));
    }
    assert_eq!(sorted.next_row().unwrap(), None);
}
