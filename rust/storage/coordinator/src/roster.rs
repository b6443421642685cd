//! What the writer of one epoch knows about the nodes: whose answers count, and what they lack.
//!
//! An answer may be in flight for any time. Meanwhile its node may be rebuilt, or its copy may move away and come
//! back empty. The answer then speaks for data that is gone, and must not count towards a quorum [20].

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_node::{Caller, Reply, ToInstance, ToNode};
use aurora_page::{Lsn, inject_bug, mark};
use aurora_proto::{Ack, Manifest, NodeId, NodeSet, Writer};
use aurora_redo::{History, PgId};

use crate::Send;

/// See the module.
#[derive(Debug)]
pub struct Roster {
    /// The newest manifest that the writer has written.
    pub manifest: Manifest,
    /// The timeline of its epoch.
    pub history: Arc<History>,
    /// The highest acknowledgement of each copy.
    pub scls: BTreeMap<(PgId, NodeId), Lsn>,
    /// The nodes that are sent the epoch at the next reminder. They answer with the acknowledgements of all their
    /// copies.
    pub uninstalled: NodeSet,
    /// For each node that was given up: this incarnation and older ones do not count.
    retired: BTreeMap<NodeId, u64>,
    /// For each copy that was dropped: answers to requests with a lower stamp do not count.
    dropped: BTreeMap<(PgId, NodeId), u64>,
    stamp: u64,
}

impl Roster {
    /// The roster of the writer that has opened this manifest.
    pub fn new(manifest: Manifest) -> Roster {
        Roster {
            history: Arc::new(manifest.history.clone()),
            scls: BTreeMap::new(),
            uninstalled: manifest.nodes_in_groups(),
            retired: BTreeMap::new(),
            dropped: BTreeMap::new(),
            stamp: 0,
            manifest,
        }
    }

    /// The same for storage servers. Even one without copies needs the epoch, or it would never delete the data of its
    /// former copies.
    pub fn of_servers(manifest: Manifest) -> Roster {
        Roster {
            uninstalled: manifest.nodes.iter().map(|info| info.id).collect(),
            ..Roster::new(manifest)
        }
    }

    /// Takes a later manifest of its epoch, whose new nodes need that epoch. Returns whether it is one.
    pub fn adopt(&mut self, manifest: &Manifest) -> bool {
        let is_later =
            self.manifest.epoch == manifest.epoch && self.manifest.version < manifest.version;
        if is_later {
            let new = (manifest.nodes.iter()).filter(|info| !self.manifest.nodes.contains(info));
            self.uninstalled = self.uninstalled.union(new.map(|info| info.id).collect());
            self.manifest = manifest.clone();
        }
        is_later
    }

    /// The nodes that do not count now, if these are `serving`.
    pub fn unavailable(&self, serving: NodeSet) -> NodeSet {
        let all = self.manifest.nodes.iter().map(|info| info.id);
        all.filter(|id| !serving.contains(*id) || self.is_retired(*id))
            .collect()
    }

    /// The nodes that had all records of an abandoned timeline, if every group has such a full copy that is available.
    pub fn holders_of(&self, history: &History, unavailable: NodeSet) -> Option<NodeSet> {
        let manifest = &self.manifest;
        let past = manifest
            .abandoned
            .iter()
            .find(|past| past.history == *history)?;
        let nodes = manifest.nodes_in_groups().iter();
        let mut nodes =
            Vec::from_iter(nodes.filter_map(|id| Some((id, manifest.node(id)?.incarnation))));
        let holders = manifest.holders_of(past, &nodes);
        nodes.retain(|(id, _)| !unavailable.contains(*id));
        manifest.holders_of(past, &nodes).and(holders)
    }

    /// The sender of a request that goes out now.
    pub fn caller(&self, instance: u64) -> Caller {
        let stamp = self.stamp;
        Caller { instance, stamp }
    }

    /// Whether a node's incarnation in the manifest was given up.
    pub fn is_retired(&self, node: NodeId) -> bool {
        let own = self.manifest.node(node).map(|info| info.incarnation);
        own.is_some() && own <= self.retired.get(&node).copied()
    }

    /// Whether this incarnation of a node is the one that the volume counts on.
    pub fn is_in_group(&self, node: NodeId, incarnation: u64) -> bool {
        let own = self.manifest.node(node).map(|info| info.incarnation);
        own == Some(incarnation) && !self.is_retired(node)
    }

    /// Whether an answer may be used. What is not a promise about stored data always may.
    pub fn counts(&self, reply: &Reply) -> bool {
        let is_in_group = self.is_in_group(reply.node, reply.incarnation);
        inject_bug!(LateAckOfLostNode => let is_in_group = true);
        match &reply.message {
            ToInstance::Ack(ack) => {
                let dropped = self.dropped.get(&(ack.pg, reply.node));
                let is_current = dropped.is_none_or(|stamp| reply.to.stamp >= *stamp);
                mark!("a dropped copy's acknowledgement arrives" if is_in_group && !is_current, reply.node);
                inject_bug!(LateAckOfMovedCopy => let is_current = true);
                is_in_group && is_current
            }
            ToInstance::BlobStored { .. }
            | ToInstance::Commit { .. }
            | ToInstance::Settled { .. } => is_in_group,
            _ => true,
        }
    }

    /// Records an acknowledgement that counts.
    pub fn on_ack(&mut self, ack: &Ack) {
        if ack.epoch == self.manifest.epoch {
            let scl = self.scls.entry((ack.pg, ack.node)).or_default();
            *scl = ack.scl.max(*scl);
        }
    }

    /// Records whether a node has installed the writer's epoch.
    pub fn on_install(&mut self, node: NodeId, message: &ToInstance) {
        match message {
            ToInstance::Installed { epoch } if *epoch == self.manifest.epoch => {
                self.uninstalled.remove(node);
            }
            ToInstance::NotInstalled => {
                self.uninstalled.insert(node);
            }
            _ => {}
        }
    }

    /// Gives up nodes that are to be rebuilt. Call it after [`Writer::forget`] has agreed.
    pub fn retire(&mut self, nodes: NodeSet) {
        self.scls.retain(|(_, node), _| !nodes.contains(*node));
        let known = nodes.iter().filter_map(|node| self.manifest.node(node));
        (self.retired).extend(known.map(|info| (info.id, info.incarnation)));
    }

    /// Notes that a node has dropped its copy of a group.
    pub fn drop_copy(&mut self, pg: PgId, node: NodeId) {
        self.stamp += 1;
        self.scls.remove(&(pg, node));
        self.dropped.insert((pg, node), self.stamp);
    }

    /// Starts to count new copies, once their nodes report a manifest of `version` or later. That manifest must list
    /// them as receiving: a node then drops nothing more, and whatever it acknowledged before is ignored [20].
    pub fn admit(
        &mut self,
        copies: &[(PgId, NodeId)],
        version: u64,
        reported: impl Fn(NodeId) -> Option<u64>,
    ) -> bool {
        let are_told = (copies.iter()).all(|(_, node)| reported(*node) >= Some(version));
        inject_bug!(AdmittedBeforeNotified => let are_told = true);
        if are_told {
            (copies.iter()).for_each(|(pg, node)| self.drop_copy(*pg, *node));
        }
        are_told
    }

    /// How far a copy is known to be complete.
    pub fn scl(&self, pg: PgId, node: NodeId) -> Lsn {
        self.scls.get(&(pg, node)).copied().unwrap_or_default()
    }

    /// The message that makes a node install the epoch, and then acknowledge these groups.
    pub fn install(&self, node: NodeId, pgs: Vec<PgId>) -> ToNode {
        let incarnation = self.manifest.node(node).map_or(0, |info| info.incarnation);
        ToNode::Install {
            epoch: self.manifest.epoch,
            history: Arc::clone(&self.history),
            incarnation,
            recalled: self.manifest.recalled(node, incarnation),
            pgs,
        }
    }

    /// Adds the epoch to `sends`, for each node that may not have it.
    pub fn remind_of_epoch(&self, writer: &Writer, sends: &mut Vec<Send>) {
        let mut groups: BTreeMap<NodeId, Vec<PgId>> = BTreeMap::new();
        for pg in groups_of(writer).filter(|_| !self.uninstalled.is_empty()) {
            for node in writer.recipients(pg) {
                groups.entry(node).or_default().push(pg);
            }
        }
        for node in self.uninstalled {
            let pgs = groups.remove(&node).unwrap_or_default();
            sends.push((node, self.install(node, pgs)));
        }
    }

    /// Adds the batches that lack a quorum to `sends`, for each copy that has not acknowledged them.
    pub fn remind_of_batches(&self, writer: &Writer, sends: &mut Vec<Send>) {
        for pg in groups_of(writer) {
            for node in writer.recipients(pg) {
                let batches = writer.resend(pg, self.scl(pg, node)).into_iter();
                sends.extend(batches.map(|batch| (node, ToNode::Batch(batch))));
            }
        }
    }

    /// Adds a request for the acknowledgements of a node that seems to be behind. A quiet group has no batch that would
    /// tell what gossip has brought the node, or that it has lost the epoch in a crash.
    pub fn ask_if_behind(&self, writer: &Writer, node: NodeId, sends: &mut Vec<Send>) {
        let behind = self.behind(writer, node);
        if !behind.is_empty() && !self.uninstalled.contains(node) {
            mark!("a quiet writer asks a node that is behind", node);
            sends.push((node, self.install(node, behind)));
        }
    }

    /// The groups in which a node is not known to have everything that has reached a quorum.
    pub fn behind(&self, writer: &Writer, node: NodeId) -> Vec<PgId> {
        let lacks = |pg: &PgId| self.scl(*pg, node) < writer.pgcl(*pg);
        let own = groups_of(writer).filter(|pg| writer.recipients(*pg).contains(node));
        own.filter(lacks).collect()
    }
}

/// The newest record of each group of a node. Whatever the node has acknowledged so far lies at or below these.
pub fn ends_of(writer: &Writer, node: NodeId) -> Vec<(PgId, Lsn)> {
    let own = groups_of(writer).filter(|pg| writer.recipients(*pg).contains(node));
    own.map(|pg| (pg, writer.tail(pg))).collect()
}

fn groups_of(writer: &Writer) -> impl Iterator<Item = PgId> {
    (0..writer.pgs() as u32).map(PgId)
}
