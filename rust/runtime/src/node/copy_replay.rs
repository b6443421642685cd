//! Restores a node's copies from its last checkpoint and the WAL.

use std::sync::Arc;

use aurora_node::restore_members;
use aurora_page::Lsn;
use aurora_proto::{Copy, CopyState, Manifest, NodeId};
use aurora_store::{LogEntry, NodeStore};

use crate::error::Error;
use crate::meta::placement::groups_of;

/// Restores the copies of the groups of which a store's node is a member, and gives the store what only the WAL has.
pub(crate) fn restore_copies(
    manifest: &Manifest,
    store: &NodeStore,
    entries: &[LogEntry],
) -> Result<Vec<Copy>, Error> {
    Ok(restore_members(
        manifest,
        store,
        since_creation(store, entries),
    )?)
}

/// A WAL outlives its nodes. One that a recovery has made begins at that recovery's fence, even without an entry that
/// says so. Other fences say nothing: states may be written while older records are in the WAL alone.
fn since_creation<'e>(store: &NodeStore, entries: &'e [LogEntry]) -> &'e [LogEntry] {
    let states = store.states();
    let newest = states.iter().map(|it| (it.epoch, it.installed)).max();
    let (node, (made_under, 0)) = (store.identity().node, newest.unwrap_or_default()) else {
        return entries;
    };
    let is_fence = |entry: &LogEntry| matches!(entry, LogEntry::Fence { nodes, epoch, .. } if *epoch == made_under && nodes.contains(node));
    &entries[entries.iter().position(is_fence).unwrap_or(0)..]
}

/// The copies of a node that is made anew under the epoch of a manifest, empty; with 0 installed, of nothing before its fence.
pub(crate) fn empty_states(manifest: &Manifest, node: NodeId, installed: u64) -> Vec<CopyState> {
    let history = Arc::new(manifest.history.clone());
    let state = |pg| CopyState {
        pg,
        node,
        epoch: manifest.epoch,
        installed,
        history: history.clone(),
        scl: Lsn::NONE,
        vdl_hint: Lsn::NONE,
    };
    groups_of(manifest, node).map(state).collect()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use aurora_page::{PageId, VolumeId};
    use aurora_proto::{ClusterId, NewCluster, NodeInfo, NodeSet};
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

    /// The log of a device outlives its nodes. A node that was made anew took what the one before it had written for its own when
    /// it was opened the next time: records without their blobs (found in review).
    #[test]
    fn a_node_made_anew_takes_nothing_from_before_its_fence() {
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
        let identity = NodeIdentity {
            cluster: manifest.cluster,
            node: NODE,
            incarnation: 2,
        };
        let disk = Arc::new(MemDisk::new());
        let store = NodeStore::create(
            disk,
            Path::new("node0"),
            identity,
            NodeConfig::new(16 << 10, 64),
        )
        .unwrap();
        let fence = |epoch| {
            let (nodes, history) = (NodeSet::EMPTY.with(NODE), History::new(VolumeId(1)));
            LogEntry::Fence {
                nodes,
                tickets: Default::default(),
                epoch,
                history,
            }
        };
        manifest.epoch = 5;
        store.flush(&empty_states(&manifest, NODE, 0)).unwrap();
        let entries = [batch(1, 1), fence(3), batch(2, 3), fence(5), batch(4, 5)];
        let copies = restore_copies(&manifest, &store, &entries).unwrap();
        assert_eq!((copies[0].scl(), copies[0].highest()), (Lsn::NONE, Lsn(4)));
        assert!(
            store
                .records(PgId(0), Lsn::NONE, Lsn(3), 1 << 20)
                .unwrap()
                .is_empty()
        );
        // The same log is all that there is of a node that was always there.
        let identity = NodeIdentity {
            incarnation: 1,
            ..identity
        };
        let disk = Arc::new(MemDisk::new());
        let store = NodeStore::create(
            disk,
            Path::new("node0"),
            identity,
            NodeConfig::new(16 << 10, 64),
        )
        .unwrap();
        let copies = restore_copies(&manifest, &store, &entries).unwrap();
        assert_eq!((copies[0].scl(), copies[0].highest()), (Lsn(2), Lsn(4)));
    }
}
