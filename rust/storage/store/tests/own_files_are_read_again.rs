//! A scrub verifies a node's identity, state file and layer list, and rewrites corrupt ones from memory. Otherwise they
//! are read only at startup, when corruption would lose the whole node.

use std::path::Path;
use std::sync::Arc;

use aurora_proto::{ClusterId, NodeId};
use aurora_store::{Disk, MemDisk, NodeConfig, NodeIdentity, NodeStore, OpenMode};

pub(crate) const IDENTITY: NodeIdentity = NodeIdentity {
    cluster: ClusterId(7),
    node: NodeId(0),
    incarnation: 1,
};

#[test]
fn a_scrub_rewrites_corrupt_metadata_files() {
    let disk = MemDisk::new();
    let config = NodeConfig::new(4096, 64);
    let open = || {
        let disk = Arc::new(disk.clone());
        NodeStore::open(
            disk,
            Path::new("node"),
            IDENTITY.cluster,
            IDENTITY.node,
            config,
        )
    };
    let node = NodeStore::create(Arc::new(disk.clone()), Path::new("node"), IDENTITY, config);
    let node = node.expect("a node");
    for name in ["node/identity", "node/state", "node/layers.list"] {
        let path = Path::new(name);
        let file = disk.open(path, OpenMode::Read).expect("there");
        for at in 0..file.len().expect("its length") {
            disk.flip(path, at, 1).expect("flipped");
            assert!(open().is_err(), "byte {at} of {name} is damaged");
            assert!(node.scrub(u64::MAX).expect("scrubbed").finished);
            open().expect("as it was");
            assert!(node.is_alive());
        }
    }
}

/// After a rewrite whose sync failed, the file reads correctly but is not durable. The next scrub must write it again.
#[test]
fn an_identity_that_did_not_reach_the_disk_is_written_again() {
    let (disk, dir) = (MemDisk::faulty(), Path::new("node"));
    let config = NodeConfig::new(4096, 64);
    let node = NodeStore::create(Arc::new(disk.clone()), dir, IDENTITY, config).expect("a node");
    disk.flip(Path::new("node/identity"), 39, 1)
        .expect("flipped");
    disk.fail_syncs(1);
    assert!(node.scrub(u64::MAX).is_err());
    assert!(node.scrub(u64::MAX).expect("scrubbed").finished);
    for seed in 0..64 {
        let left = Arc::new(disk.crash(seed));
        let opened = NodeStore::open(left, dir, IDENTITY.cluster, IDENTITY.node, config);
        assert!(opened.is_ok(), "{seed}: {opened:?}");
    }
}

/// The state file and the layer list are also written again if their rename may not be durable.
#[test]
fn files_whose_new_names_did_not_reach_the_disk_are_written_again() {
    let (dir, config) = (Path::new("node"), NodeConfig::new(4096, 64));
    for name in ["node/state", "node/layers.list"] {
        for changes in 0..8 {
            let disk = MemDisk::faulty();
            let node = NodeStore::create(Arc::new(disk.clone()), dir, IDENTITY, config);
            let node = node.expect("a node");
            disk.flip(Path::new(name), 8, 1).expect("flipped");
            disk.stop_after(changes);
            let _ = node.scrub(u64::MAX);
            disk.stop_after(u64::MAX);
            assert!(node.scrub(u64::MAX).expect("scrubbed").finished);
            for seed in 0..4 {
                let crashed = Arc::new(disk.crash(seed));
                let opened = NodeStore::open(crashed, dir, IDENTITY.cluster, IDENTITY.node, config);
                opened.unwrap_or_else(|e| panic!("{name}, {changes} changes, {seed}: {e}"));
            }
        }
    }
}
