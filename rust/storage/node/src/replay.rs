//! Restores a node's copies from its last checkpoint and the WAL, on a storage server and in an embedded cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_page::{Lsn, inject_bug, mark};
use aurora_proto::{Copy, CopyState, Manifest, NodeId};
use aurora_redo::{History, PgId};
use aurora_store::{LogEntry, NodeStore, StoreError};

use crate::node::Node;

type States = BTreeMap<PgId, CopyState>;

impl Node {
    /// Restores every copy that the store or the WAL knows.
    pub fn restore(&mut self, entries: &[LogEntry]) -> Result<(), StoreError> {
        if let Some(store) = self.store.clone() {
            let states = self.replay(&store, entries);
            self.copies = with_links(&store, states.into_values().collect())?;
        }
        Ok(())
    }

    /// Restores the copies that a manifest puts on the node, and no others.
    pub fn restore_memberships(
        &mut self,
        manifest: &Manifest,
        entries: &[LogEntry],
    ) -> Result<(), StoreError> {
        let Some(store) = self.store.clone() else {
            return Ok(());
        };
        self.install(0, &Arc::new(History::new(manifest.origin)));
        let mut states = self.replay(&store, since_creation(&store, entries));
        let groups = (0..).map(PgId).zip(&manifest.pgs);
        let own = groups.filter(|(_, membership)| membership.holds(self.id));
        // A group that has had no record began under what the node had promised and installed for the others.
        let own = own.map(|(pg, _)| states.remove(&pg).unwrap_or_else(|| self.blank(pg)));
        self.copies = with_links(&store, own.collect())?;
        inject_bug!(PanicAtStart => assert!(self.promised <= 3, "a machine starts once more"));
        Ok(())
    }

    /// Gives the store what only the WAL has, and returns the states of the copies. Promises and installs apply in
    /// order, and records count under the History that results.
    fn replay(&mut self, store: &NodeStore, entries: &[LogEntry]) -> States {
        let mut states: States = store.states().into_iter().map(|s| (s.pg, s)).collect();
        if let Some(newest) = states.values().max_by_key(|s| s.installed) {
            self.install(newest.installed, &newest.history);
        }
        if let Some(newest) = states.values().max_by_key(|s| (s.epoch, s.installed)) {
            self.promise(newest.epoch, &newest.history);
        }
        let (id, incarnation) = (self.id, store.identity().incarnation);
        mark!("a node is restored", id);
        mark!("a WAL has records of a node's predecessor" if entries[..entries.len() - of_incarnation(entries, id, incarnation).len()].iter().any(|it| matches!(it, LogEntry::Batch { nodes, .. } if nodes.contains(id))), id);
        let entries = of_incarnation(entries, id, incarnation).iter();
        for entry in entries.filter(|entry| entry.nodes().contains(id)) {
            match entry {
                LogEntry::Batch { batch, .. } => {
                    let state = states
                        .entry(batch.pg)
                        .or_insert_with(|| self.blank(batch.pg));
                    state.vdl_hint = state.vdl_hint.max(batch.vdl);
                    if !batch.records.is_empty() {
                        store.ingest(Arc::clone(batch));
                    }
                }
                LogEntry::Fence { epoch, history, .. } => {
                    let history = Arc::new(history.clone());
                    self.promise(*epoch, &history);
                    again(&mut states, |copy| drop(copy.fence(*epoch, &history)));
                }
                LogEntry::Install { epoch, history, .. } if *epoch >= self.promised => {
                    let history = Arc::new(history.clone());
                    self.install(*epoch, &history);
                    again(&mut states, |copy| drop(copy.install(*epoch, &history)));
                }
                LogEntry::Install { .. } | LogEntry::NewIncarnation { .. } => {}
            }
        }
        states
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

/// The part of a WAL that belongs to one incarnation of a node. Earlier records came with blobs that it does not have.
/// It begins at the entry that says so, if there is one, and ends where the next incarnation begins.
fn of_incarnation(entries: &[LogEntry], id: NodeId, own: u64) -> &[LogEntry] {
    let begun = |entry: &LogEntry| match entry {
        LogEntry::NewIncarnation { node, incarnation } if *node == id => Some(*incarnation),
        _ => None,
    };
    let begin = entries.iter().rposition(|it| begun(it) == Some(own));
    let entries = &entries[begin.unwrap_or(0)..];
    let end = entries.iter().position(|it| begun(it) > Some(own));
    &entries[..end.unwrap_or(entries.len())]
}

/// Does to the stored states what the copies did when an entry was logged.
fn again(states: &mut States, step: impl Fn(&mut Copy)) {
    for state in states.values_mut() {
        let mut copy = Copy::restore(state.clone(), []);
        step(&mut copy);
        *state = copy.state().clone();
    }
}

/// Makes copies of states, which ascend by their groups, with the links of the records that are not settled.
fn with_links(
    store: &NodeStore,
    states: Vec<CopyState>,
) -> Result<BTreeMap<PgId, Copy>, StoreError> {
    let mut links = store.links_of_all(&in_their_places(&states))?;
    let restored = states.into_iter().map(|state| {
        let links = links.get_mut(state.pg.0 as usize).map(std::mem::take);
        (state.pg, Copy::restore(state, links.unwrap_or_default()))
    });
    Ok(restored.collect())
}

/// The states of some groups as those of the first ones, which the store goes by. Of a group without a copy here
/// nothing is looked for.
fn in_their_places(states: &[CopyState]) -> Vec<CopyState> {
    let mut places: Vec<CopyState> = Vec::with_capacity(states.len());
    for state in states {
        let others = places.len() as u32..state.pg.0;
        places.extend(others.map(|pg| CopyState {
            pg: PgId(pg),
            scl: Lsn::MAX,
            vdl_hint: Lsn::MAX,
            ..state.clone()
        }));
        places.push(state.clone());
    }
    places
}

#[cfg(test)]
mod tests {
    use aurora_page::PageId;
    use aurora_proto::NodeSet;
    use aurora_store::{MemDisk, NodeIdentity, Ticket};

    use super::*;
    use crate::message::ToNode;
    use crate::node_files::{NodeFiles, node_config};
    use crate::testing::{batch, manifest};

    /// A rebuilt node must not replay its predecessor's WAL entries, because it lacks the blobs that they refer to.
    #[test]
    fn a_rebuilt_node_replays_nothing_from_before_its_fence() {
        let (node, pg, mut manifest) = (NodeId(0), PgId(0), manifest().recovering());
        manifest.epoch = 5;
        let files = |incarnation| NodeFiles {
            disk: Arc::new(MemDisk::new()),
            dir: "node0".into(),
            identity: NodeIdentity {
                cluster: manifest.cluster,
                node,
                incarnation,
            },
            config: node_config(&manifest),
        };
        let record = |number: u64, epoch: u64| {
            let ToNode::Batch(mut batch) = batch(number, PageId(number)) else {
                unreachable!()
            };
            Arc::make_mut(&mut batch).epoch = epoch;
            LogEntry::batch(batch, [Ticket { node, pg, number }])
        };
        let fence = |epoch| LogEntry::Fence {
            nodes: NodeSet::one(node),
            tickets: Default::default(),
            epoch,
            history: History::new(manifest.origin),
        };
        let entries = [record(1, 1), fence(3), record(2, 3), fence(5), record(4, 5)];
        let restored = |mut node: Node| {
            node.restore_memberships(&manifest, &entries).unwrap();
            (node.scl(pg), node.copies[&pg].highest())
        };
        let (store, rebuilt) = files(2).recreate(&manifest).unwrap();
        assert_eq!(restored(rebuilt), (Lsn::NONE, Lsn(4)));
        let records = store.records(pg, Lsn::NONE, Lsn(3), 1 << 20);
        assert!(records.unwrap().is_empty());
        // A node that was never rebuilt replays the whole WAL.
        let (_, first) = files(1).create(&manifest).unwrap();
        assert_eq!(restored(first), (Lsn(2), Lsn(4)));
    }

    #[test]
    fn each_incarnation_has_its_own_part_of_a_shared_wal() {
        let begins = |node, incarnation| LogEntry::NewIncarnation {
            node: NodeId(node),
            incarnation,
        };
        // The second incarnation was made twice, and what its first attempt got went with its directory.
        let wal = [(1, 9), (0, 2), (1, 10), (0, 2), (1, 11), (0, 3)].map(|it| begins(it.0, it.1));
        let part = |own| {
            let part = of_incarnation(&wal, NodeId(0), own).as_ptr_range();
            let within = (0..wal.len()).filter(|at| part.contains(&&raw const wal[*at]));
            within.collect::<Vec<_>>()
        };
        assert_eq!([1, 2, 3].map(part), [vec![0], vec![3, 4], vec![5]]);
    }
}
