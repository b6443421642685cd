//! An idle volume records its VDL, so that the next open need not search layers.
//!
//! Copies normally learn the VDL from the next batch. An idle volume sends none, so a flush would persist a stale VDL,
//! and the next open would search layers for records that have long been durable [13].

use crate::common;

use std::path::Path;
use std::sync::Arc;

use aurora_proto::NodeId;
use aurora_runtime::{Cluster, OpenOptions};
use aurora_store::{Disk, MemDisk, NodeConfig, NodeIdentity, NodeStore};
use common::{accounts, put};

#[test]
fn a_flush_writes_down_that_everything_is_durable() {
    let disk: Arc<dyn Disk> = Arc::new(MemDisk::new());
    let options = OpenOptions {
        segment_bytes: Some(4 << 20),
        page_bytes: Some(16 << 10),
        ..OpenOptions::at("/c")
    };
    let cluster = Cluster::open_on(options, disk.clone()).unwrap();
    put(&cluster, &accounts(&cluster), &[(1, 1)]).unwrap();
    cluster.flush_now().unwrap();
    let vdl = cluster.vdl();
    cluster.close().unwrap();
    let dir = Path::new("/c/az1/node1");
    let identity = NodeIdentity::read(&*disk, dir).unwrap();
    let config = NodeConfig::new(16 << 10, (4 << 20) / (16 << 10));
    let node = NodeStore::open(disk, dir, identity.cluster, NodeId(0), config).unwrap();
    let states = node.states();
    assert_eq!(
        states
            .iter()
            .map(|state| (state.scl, state.vdl_hint))
            .collect::<Vec<_>>(),
        [(vdl, vdl)]
    );
    assert!(
        node.links_of_all(&states)
            .unwrap()
            .iter()
            .all(Vec::is_empty)
    );
    assert_eq!(node.indexed_layers(), 0);
}
