//! A read on a replica that has been replaced must end, also after a backtrack.
//!
//! A view stays readable after its instance is replaced. If the writer then crashes, the volume switches to a new
//! branch. The replaced instance's cache must not discard every fetched page as belonging to another branch, or the
//! reader would fetch the same page forever.

use crate::common;

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use aurora_engine::Mode;
use aurora_page::Value;
use aurora_runtime::{Cluster, Error, Instance, OpenOptions};
use common::{accounts, eventually, never, put};

/// A read that needs more polls than this is considered stuck.
const LOOKS_MAX: u32 = 1000;

/// Reads in a view of an instance that is replaced, after the writer has crashed.
fn read_on(of: impl FnOnce(&Cluster) -> Arc<Instance>, replace: impl FnOnce(&Cluster)) {
    let cluster = Cluster::open(OpenOptions {
        replicas: 1,
        detection: Duration::from_millis(20),
        ..OpenOptions::memory()
    })
    .unwrap();
    let table = accounts(&cluster);
    let commit = put(&cluster, &table, &[(1, 5)]).unwrap();
    let instance = of(&cluster);
    cluster
        .wait_until_visible(&instance, commit.lsn, None, &never)
        .unwrap();
    let begin = Mode::ReadOnly { at: None };
    let view = cluster.run_on(&instance, &never, |engine| engine.begin(begin));
    let view = view.unwrap();
    replace(&cluster);
    eventually("another one has its place", || instance.is_removed());
    cluster.crash_writer().unwrap();
    let (looks, key) = (Cell::new(0), table.key(&[Value::Int(1)]).unwrap());
    let late = || looks.replace(looks.get() + 1) > LOOKS_MAX;
    let found: Result<_, Error> = cluster.run_on(&instance, &late, |engine| {
        let row = engine.get(&view, &table, &key)?;
        row.map(|row| row.values()).transpose()
    });
    assert_eq!(found.unwrap().unwrap()[2], Value::Int(5));
}

#[test]
fn a_view_on_a_restarted_replica_stays_readable() {
    let crash = |cluster: &Cluster| cluster.crash_replica("instance-2").unwrap();
    read_on(|cluster| cluster.instance("instance-2").unwrap(), crash);
}

#[test]
fn a_view_on_a_replaced_writer_stays_readable() {
    let take = |cluster: &Cluster| drop(cluster.failover(None, true, &never).unwrap());
    read_on(Cluster::writer, take);
}
