//! Bulk loads and failovers.
//!
//! The new writer must know about a running load. Otherwise it frees the load's extents, other tables reuse them, and
//! the load overwrites their pages. A load that ends during a hand-over must also be deregistered. The simulator found
//! both cases (`followed`, seeds 33 and 45).

use crate::common;

use std::sync::Arc;

use aurora_engine::{Mode, Table};
use aurora_page::Value;
use aurora_runtime::{BulkLoad, Cluster, Error, OpenOptions};

use common::{accounts, bulky, never, put};

const ROWS: i64 = 4_000;

fn open() -> (Cluster, Arc<Table>) {
    let cluster = Cluster::open(OpenOptions {
        replicas: 1,
        ..OpenOptions::memory()
    })
    .unwrap();
    let table = bulky(&cluster);
    (cluster, table)
}

/// Rows that fill a page each.
fn push(load: &mut BulkLoad, ids: std::ops::Range<i64>) -> Result<(), Error> {
    let row = |id: i64| [Value::Int(id), Value::Bytes(vec![id as u8; 9_000])];
    ids.into_iter()
        .try_for_each(|id| load.push(&row(id), &never))
}

fn count(cluster: &Cluster, table: &Arc<Table>) -> i64 {
    let txn = cluster.run(&never, |engine| engine.begin(Mode::ReadWrite));
    let txn = txn.unwrap();
    let has = |id: &i64| {
        let key = table.key(&[Value::Int(*id)]).unwrap();
        let row = cluster.run(&never, |engine| {
            engine
                .get(&txn, table, &key)?
                .map(|row| row.values())
                .transpose()
        });
        row.unwrap().is_some()
    };
    (0..ROWS).filter(has).count() as i64
}

/// Runs the new writer's sweep of unused extents, and then lets another table allocate space.
fn take_what_is_free(cluster: &Cluster) -> Arc<Table> {
    while cluster
        .run(&never, |engine| engine.sweep(cluster.now_us()))
        .unwrap()
    {}
    let table = accounts(cluster);
    for first in (0..60_000).step_by(1_000) {
        let rows: Vec<_> = (first..first + 1_000).map(|id| (id, id)).collect();
        put(cluster, &table, &rows).unwrap();
    }
    table
}

fn is_whole(cluster: &Cluster, table: &Arc<Table>) {
    cluster
        .run(&never, |engine| {
            engine.evict_all();
            Ok(())
        })
        .unwrap();
    for id in 0..60_000 {
        assert_eq!(
            common::balance(cluster, table, id).unwrap(),
            Some(id),
            "{id}"
        );
    }
}

/// Checks that a load continues across a failover, and corrupts no other table.
fn goes_on_over(is_forced: bool) {
    let (cluster, table) = open();
    let mut load = cluster.bulk_load(&table, 64 << 20, &never).unwrap();
    push(&mut load, 0..ROWS / 2).unwrap();
    cluster.failover(None, is_forced, &never).unwrap();
    let others = take_what_is_free(&cluster);
    push(&mut load, ROWS / 2..ROWS).unwrap();
    load.finish(&never).unwrap();
    is_whole(&cluster, &others);
    assert_eq!(count(&cluster, &table), ROWS);
}

#[test]
fn a_load_goes_on_over_a_forced_failover() {
    goes_on_over(true);
}

#[test]
fn a_load_goes_on_over_a_planned_failover() {
    goes_on_over(false);
}
