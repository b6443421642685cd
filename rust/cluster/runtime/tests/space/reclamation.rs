//! The space of dropped, truncated and deleted rows is freed once they leave the backtrack window.
//!
//! Freeing their extents for other tables is not enough: storage must also discard the pages that are never reused.

use crate::common;
use crate::versions;

use std::sync::Arc;
use std::time::Duration;

use aurora_engine::{Mode, Table};
use aurora_page::Value;
use aurora_runtime::{Cluster, Error, OpenOptions};

use common::{accounts, bulky, eventually, has_bulk, never, put, put_bulk};
use versions::node_bytes;

const ROWS: i64 = 200;

fn open() -> Cluster {
    Cluster::open(OpenOptions {
        window: Some(Duration::from_millis(100)),
        ..OpenOptions::memory()
    })
    .unwrap()
}

/// Advances the backtrack window with commits to another table, until the largest node shrinks to `bytes`.
fn falls_below(cluster: &Cluster, bytes: u64) {
    let small = accounts(cluster);
    eventually("bytes fall", || {
        put(cluster, &small, &[(1, 1)]).unwrap();
        cluster.flush_now().unwrap();
        node_bytes(cluster) < bytes
    });
}

fn drop_it(cluster: &Cluster) {
    let now = cluster.now_us();
    let dropped = cluster.run(&never, |engine| engine.drop_table("bulky", now));
    dropped.unwrap();
}

fn written(cluster: &Cluster) -> Arc<Table> {
    let table = bulky(cluster);
    (0..ROWS).for_each(|id| put_bulk(cluster, &table, id).unwrap());
    table
}

fn loaded(cluster: &Cluster) -> Result<(), Error> {
    let mut load = cluster.bulk_load(&bulky(cluster), 64 << 20, &never)?;
    let mut seed = 1_u64;
    for id in 0..4 * ROWS {
        let bytes = (0..3_000).map(|_| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 33) as u8
        });
        load.push(&[Value::Int(id), Value::Bytes(bytes.collect())], &never)?;
    }
    load.finish(&never).map(drop)
}

fn delete(cluster: &Cluster, table: &Arc<Table>, id: i64) {
    let begun = cluster.run(&never, |engine| engine.begin(Mode::ReadWrite));
    let (mut txn, key) = (begun.unwrap(), table.key(&[Value::Int(id)]).unwrap());
    let deleted = cluster.run(&never, |engine| engine.delete(&mut txn, table, &key));
    assert!(deleted.unwrap(), "row {id}");
    let now = cluster.now_us();
    let commit = cluster.run(&never, |engine| engine.commit(&mut txn, now, None));
    cluster.wait_durable(commit.unwrap().lsn, &never).unwrap();
}

#[test]
fn a_dropped_table_gives_its_bytes_back() {
    let cluster = open();
    written(&cluster);
    cluster.flush_now().unwrap();
    let most = node_bytes(&cluster);
    assert!(most > 10_000_000, "{most}");
    drop_it(&cluster);
    falls_below(&cluster, most / 20);
}

#[test]
fn a_table_that_was_loaded_gives_its_blobs_back() {
    let cluster = open();
    loaded(&cluster).unwrap();
    let most = node_bytes(&cluster);
    assert!(most > 2_000_000, "{most}");
    drop_it(&cluster);
    falls_below(&cluster, most / 20);
}

#[test]
fn what_is_deleted_and_truncated_goes_too() {
    let cluster = open();
    let table = written(&cluster);
    cluster.flush_now().unwrap();
    let most = node_bytes(&cluster);
    (1..ROWS).for_each(|id| delete(&cluster, &table, id));
    falls_below(&cluster, most / 10);
    assert!(has_bulk(&cluster, &table, 0));
    (1..ROWS).for_each(|id| put_bulk(&cluster, &table, id).unwrap());
    let now = cluster.now_us();
    let truncated = cluster.run(&never, |engine| engine.truncate_table("bulky", now));
    truncated.unwrap();
    falls_below(&cluster, most / 10);
}
