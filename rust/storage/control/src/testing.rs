//! Manifests for tests.

use aurora_page::VolumeId;
use aurora_proto::{ClusterId, Manifest, NewCluster, NodeInfo};

/// The first manifest of a cluster on these nodes.
pub(crate) fn manifest_of(nodes: Vec<NodeInfo>) -> Manifest {
    Manifest::create(NewCluster {
        cluster: ClusterId(1),
        origin: VolumeId(1),
        region: "local".into(),
        page_bytes: 32 * 1024,
        segment_pages: 64,
        window: 100,
        nodes,
        config: Default::default(),
        created_us: 0,
    })
}
