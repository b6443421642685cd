//! Manifests for unit tests.

use std::collections::BTreeMap;

use aurora_page::VolumeId;
use aurora_proto::{ClusterId, Manifest, NewCluster, NodeId, NodeInfo};

/// Of a new volume on six nodes.
pub(crate) fn first() -> Manifest {
    let node = |id: u16| NodeInfo {
        id: NodeId(id),
        az: format!("az{}", id / 2),
        path: format!("n{id}"),
        device: 0,
        incarnation: 1,
    };
    Manifest::create(NewCluster {
        cluster: ClusterId(1),
        origin: VolumeId(1),
        region: "local".into(),
        page_bytes: 1024,
        segment_pages: 64,
        window: 100,
        nodes: (0..6).map(node).collect(),
        config: BTreeMap::new(),
        created_us: 0,
    })
}
