//! Hosts for unit tests.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::{Lsn, PageId, VolumeId};
use aurora_proto::{ClusterId, Manifest, NewCluster, NodeId, NodeInfo};
use aurora_redo::{Op, PgBatch, PgId, Record};
use aurora_store::MemDisk;

use crate::directory::Directory;
use crate::host::Host;
use crate::message::{Caller, Out, ToNode};
use crate::node_server::NodeServer;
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

/// Gives a node a message.
pub(crate) fn handle(host: &mut Host, id: NodeId, message: ToNode) -> Vec<Out> {
    let handled = RefCell::new(host).handle((id, Caller::default()), message, || Ok(()));
    handled.unwrap()
}

/// The message that installs the manifest's epoch for the first group.
pub(crate) fn installation() -> ToNode {
    let manifest = manifest();
    ToNode::Install {
        epoch: manifest.epoch,
        history: manifest.history.into(),
        incarnation: 2,
        recalled: Lsn::NONE,
        pgs: vec![PgId(0)],
    }
}

/// Gives a node that message.
pub(crate) fn install(host: &mut Host, id: NodeId) {
    handle(host, id, installation());
}

/// The message with one record of the first group, which follows the LSN before it.
pub(crate) fn batch(lsn: u64, page: PageId) -> ToNode {
    let (manifest, pg) = (manifest(), PgId(0));
    let record = Record {
        lsn: Lsn(lsn),
        origin: VolumeId(1),
        prev_pg: Lsn(lsn - 1),
        prev_page: Lsn::NONE,
        page,
        cpl: Some(1),
        op: Op::Free.encode(),
    };
    let batch = PgBatch {
        pg,
        epoch: manifest.epoch,
        vdl: Lsn(lsn - 1),
        records: vec![record],
    };
    ToNode::Batch(batch.into())
}

/// Gives a node the next record of the first group, durably.
pub(crate) fn commit_to(host: &mut Host, id: NodeId, lsn: u64, page: PageId) {
    install(host, id);
    handle(host, id, batch(lsn, page));
    sync(host);
}

/// Writes the accepted entries to the WAL.
pub(crate) fn sync(host: &mut Host) {
    RefCell::new(host).sync().unwrap();
}
