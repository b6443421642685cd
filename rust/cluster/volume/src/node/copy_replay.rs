//! Restores a node's copies from its last checkpoint and the WAL.

use aurora_proto::Manifest;
use aurora_store::{LogEntry, NodeStore, StoreError};

use crate::node::Node;

impl Node {
    /// Restores the copies of the node's groups, and replays the unflushed WAL entries into its store.
    pub fn restore(&self, manifest: &Manifest, entries: &[LogEntry]) -> Result<(), StoreError> {
        let entries = since_creation(&self.store, entries);
        self.with_state(|state| state.restore_memberships(manifest, entries))
    }
}

/// Returns the WAL entries that belong to the node's current incarnation. A shared WAL may still hold entries from
/// before the node was rebuilt.
///
/// If a recovery created the node, replay starts at that recovery's fence entry, even if no entry announces the new
/// incarnation. (A fence entry records the promise of a new epoch.) Replay must not start at any other fence: a node
/// may have persisted that epoch while older records exist only in the WAL.
fn since_creation<'e>(store: &NodeStore, entries: &'e [LogEntry]) -> &'e [LogEntry] {
    let states = store.states();
    let newest = states.iter().map(|it| (it.epoch, it.installed)).max();
    let (node, (creation_epoch, 0)) = (store.identity().node, newest.unwrap_or_default()) else {
        return entries;
    };
    let is_fence = |entry: &LogEntry| matches!(entry, LogEntry::Fence { nodes, epoch, .. } if *epoch == creation_epoch && nodes.contains(node));
    &entries[entries.iter().position(is_fence).unwrap_or(0)..]
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;
    use std::sync::Arc;

    use aurora_page::{Lsn, PageId, VolumeId};
    use aurora_proto::{ClusterId, NewCluster, NodeId, NodeInfo, NodeSet};
    use aurora_redo::{History, Op, PgBatch, PgId, Record};
    use aurora_store::{MemDisk, NodeConfig, NodeIdentity, Ticket};

    use super::*;

    const NODE: NodeId = NodeId(0);

    fn batch(lsn: u64, epoch: u64) -> LogEntry {
        let (lsn, prev_pg) = (Lsn(lsn), Lsn(lsn - 1));
        let op = Op::Free.encode();
        let record = Record {
            lsn,
            origin: VolumeId(1),
            prev_pg,
            prev_page: Lsn::NONE,
            page: PageId(lsn.0),
            cpl: Some(1),
            op,
        };
        let batch = Arc::new(PgBatch {
            pg: PgId(0),
            epoch,
            vdl: prev_pg,
            records: vec![record],
        });
        LogEntry::batch(
            batch,
            [Ticket {
                node: NODE,
                pg: PgId(0),
                number: lsn.0,
            }],
        )
    }

    /// A rebuilt node must not replay its predecessor's WAL entries, because it lacks the blobs that they refer to.
    #[test]
    fn a_rebuilt_node_replays_nothing_from_before_its_fence() {
        let nodes = (0..6).map(|n| NodeInfo {
            id: NodeId(n),
            az: "az".into(),
            path: format!("node{n}"),
            device: 1,
            incarnation: 1,
        });
        let mut manifest = Manifest::create(NewCluster {
            cluster: ClusterId(7),
            origin: VolumeId(1),
            region: "here".into(),
            page_bytes: 16 << 10,
            segment_pages: 64,
            window: 1000,
            nodes: nodes.collect(),
            config: Default::default(),
            created_us: 0,
        });
        manifest.epoch = 5;
        let create = |incarnation| {
            let identity = NodeIdentity {
                cluster: manifest.cluster,
                node: NODE,
                incarnation,
            };
            let (disk, dir) = (Arc::new(MemDisk::new()), PathBuf::from("node0"));
            let store = NodeStore::create(disk, &dir, identity, NodeConfig::new(16 << 10, 64));
            Node::new(manifest.nodes[0].clone(), dir, 1, store.unwrap())
        };
        let fence = |epoch| {
            let (nodes, history) = (NodeSet::EMPTY.with(NODE), History::new(VolumeId(1)));
            LogEntry::Fence {
                nodes,
                tickets: Default::default(),
                epoch,
                history,
            }
        };
        let entries = [batch(1, 1), fence(3), batch(2, 3), fence(5), batch(4, 5)];
        let restored = |node: &Node| {
            node.restore(&manifest, &entries).unwrap();
            node.with_copy(PgId(0), |copy| (copy.scl(), copy.highest()))
        };
        let node = create(2);
        node.with_state(|it| it.begin_empty(&manifest)).unwrap();
        assert_eq!(restored(&node), Some((Lsn::NONE, Lsn(4))));
        let records = node.store.records(PgId(0), Lsn::NONE, Lsn(3), 1 << 20);
        assert!(records.unwrap().is_empty());
        // A node that was never rebuilt replays the whole WAL.
        assert_eq!(restored(&create(1)), Some((Lsn(2), Lsn(4))));
    }
}
