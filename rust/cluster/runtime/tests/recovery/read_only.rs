//! A read-only cluster sends nothing to its nodes.
//!
//! A caller may commit without checking that the cluster is writable. That commit reuses an LSN that the owner has
//! assigned, so it looks durable at once. The close must not send it to the copies.

use crate::common;

use std::sync::Arc;

use aurora_engine::Mode;
use aurora_runtime::{Cluster, Error, OpenOptions};
use aurora_store::{Disk, MemDisk};
use common::{accounts, balance, begin, never, put, row};

#[test]
fn a_read_only_cluster_sends_no_commit_to_its_nodes() {
    let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
    let open = |read_only| {
        let options = OpenOptions {
            segment_bytes: Some(4 << 20),
            read_only,
            ..OpenOptions::at("/c")
        };
        Cluster::open_on(options, disk.clone()).unwrap()
    };
    let cluster = open(false);
    put(&cluster, &accounts(&cluster), &[(1, 1)]).unwrap();
    cluster.close().unwrap();
    let cluster = open(true);
    assert!(cluster.read_only().is_some());
    let table = cluster
        .run(&never, |engine| engine.table("accounts", cluster.vdl()))
        .unwrap()
        .unwrap();
    assert_eq!(balance(&cluster, &table, 1).unwrap(), Some(1));
    let before = cluster.vdl();
    let mut txn = begin(&cluster, Mode::ReadWrite);
    cluster
        .run(&never, |engine| engine.upsert(&mut txn, &table, row(2, 2)))
        .unwrap();
    let committed = cluster.run(&never, |engine| engine.commit(&mut txn, 7, None));
    assert!(
        matches!(committed, Err(Error::ReadOnly { .. })),
        "{committed:?}"
    );
    assert_eq!(balance(&cluster, &table, 2).unwrap(), None);
    cluster.close().unwrap();
    assert_eq!(cluster.vdl(), before, "nothing has become durable");
}
