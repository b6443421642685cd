//! Hosts for unit tests.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::VolumeId;
use aurora_proto::{ClusterId, Manifest, NewCluster, NodeId, NodeInfo};
use aurora_store::MemDisk;

use crate::directory::Directory;
use crate::host::Host;
use crate::wire::Identity;

/// A new volume of six nodes, each in its second incarnation.
pub(crate) fn manifest() -> Manifest {
    let node = |id| NodeInfo {
        id: NodeId(id),
        az: format!("az{}", id / 2),
        path: format!("n{id}"),
        device: 1,
        incarnation: 2,
    };
    Manifest::create(NewCluster {
        cluster: ClusterId(1),
        origin: VolumeId(1),
        region: "local".into(),
        page_bytes: 32 << 10,
        segment_pages: 64,
        window: 100,
        nodes: (0..6).map(node).collect(),
        config: BTreeMap::new(),
        created_us: 0,
    })
}

/// An empty node of that volume, in `/node` of a disk.
pub(crate) fn host(id: NodeId, disk: &MemDisk) -> Host {
    let (manifest, directory) = (
        manifest(),
        Directory::new(Arc::new(disk.clone()), "/node".into()),
    );
    directory
        .create(Identity::of(&manifest, id).unwrap(), &manifest)
        .unwrap()
}
