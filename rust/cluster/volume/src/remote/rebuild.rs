//! Decides which storage server replaces a lost node, and when. The new node is empty, and fills itself by gossip.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use aurora_proto::{Manifest, Membership, NodeId, NodeInfo, NodeSet};

use crate::options::OpenOptions;
use crate::remote::client::Route;
use crate::remote::placement::Spare;
use crate::remote::{Phase, Remote};
use crate::volume::ClusterVolume;

/// The time at which each unavailable node became unavailable.
#[derive(Default)]
pub struct Absences(BTreeMap<NodeId, Instant>);

/// A change of the manifest's nodes.
pub enum NodeChange {
    /// A node answers at another address.
    Moved(NodeInfo),
    /// A node is replaced. Holds the spare server, the node's next incarnation, and the reason for the event log.
    Replaced(Box<Spare>, NodeInfo, String),
}

impl Absences {
    /// How long a node has been unavailable.
    fn of(&self, node: NodeId) -> Option<Duration> {
        self.0.get(&node).map(Instant::elapsed)
    }

    /// The nodes that have been unavailable for at least `long`.
    pub fn at_least(&self, long: Duration) -> NodeSet {
        let absent = self.0.iter().filter(|(_, since)| since.elapsed() >= long);
        absent.map(|(node, _)| *node).collect()
    }

    /// Records which nodes are unavailable now. Returns those that have become unavailable since the last call, and
    /// those that have become available.
    pub fn update(&mut self, unavailable: NodeSet) -> (NodeSet, NodeSet) {
        let before: NodeSet = self.0.keys().copied().collect();
        self.0.retain(|node, _| unavailable.contains(*node));
        for node in unavailable {
            self.0.entry(node).or_insert_with(Instant::now);
        }
        (
            unavailable.difference(before),
            before.difference(unavailable),
        )
    }
}

impl Remote {
    /// Lists the address changes and node replacements that are due. The caller must apply at most one, because that
    /// makes the others stale.
    pub fn node_changes(
        &self,
        (volume, manifest): (&ClusterVolume, &Manifest),
        absences: &Absences,
        options: &OpenOptions,
    ) -> Vec<NodeChange> {
        let change = |route: &Route| {
            let (info, path) = (manifest.node(route.id())?, route.endpoint.address.clone());
            if path != info.path && route.identity.incarnation == info.incarnation {
                return Some(NodeChange::Moved(NodeInfo {
                    path,
                    ..info.clone()
                }));
            }
            let (spare, why) = match absences.of(info.id) {
                // Replace no node while copies are moving. This cannot block forever: a move whose target is lost is
                // reverted, and any other move can finish without this node.
                _ if !manifest.pgs.iter().all(Membership::settled) => None,
                Some(absent) => self.successor((manifest, route), absent, options),
                None => self.corrupt_server(volume, route),
            }?;
            let (node, why) = (
                spare.successor(info),
                format!("the node at {} {why}", info.path),
            );
            Some(NodeChange::Replaced(spare.into(), node, why))
        };
        self.client.routes().iter().filter_map(change).collect()
    }

    /// The server that should replace an unavailable node now, and why.
    fn successor(
        &self,
        (manifest, route): (&Manifest, &Route),
        absent: Duration,
        options: &OpenOptions,
    ) -> Option<(Spare, &'static str)> {
        let info = manifest.node(route.id())?;
        let mut spares = self.spares_of(manifest);
        // A node may come back after a failed attempt to replace it. It is already excluded from quorums (retired), so
        // treat its server as a spare.
        if self.with_roster(|roster| roster.is_retired(info.id))? {
            spares.extend(self.spares(|it| it == route.identity));
        }
        spares.retain(|spare| spare.report.zone == info.az);
        if let Some(own) = spares.iter().find(|it| it.endpoint.address == info.path) {
            return (absent >= options.rebuild_after).then(|| (own.clone(), "had lost its data"));
        }
        // Skip spares at another node's address, because they are reserved for rebuilding that node.
        let is_free = |spare: &Spare| {
            manifest
                .nodes
                .iter()
                .all(|it| it.path != spare.endpoint.address)
        };
        let spare = spares.into_iter().find(is_free)?;
        (absent >= options.replace_after).then_some((spare, "did not answer"))
    }

    /// Returns, for each responsive node, the number of corrupt parts that it has repaired since its server started.
    pub fn repaired_parts(&self) -> Vec<(NodeId, u64)> {
        let repaired = |route: &Route| {
            let report = route.endpoint.report(self.silent_after)?;
            Some((route.id(), report.repaired))
        };
        self.client.routes().iter().filter_map(repaired).collect()
    }

    /// If a node has corruption that it cannot repair, returns its own server as the spare on which to rebuild it, and
    /// the reason. Requires a write quorum of other nodes that are intact and up to date.
    fn corrupt_server(
        &self,
        volume: &ClusterVolume,
        route: &Route,
    ) -> Option<(Spare, &'static str)> {
        let report = route
            .endpoint
            .report(self.silent_after)
            .filter(|it| it.is_corrupt)?;
        let Phase::Writing(roster) = &*self.phase.lock() else {
            return None;
        };
        let is_unsound = |other: &Route| {
            let report = other.report(self.silent_after);
            report.is_none_or(|it| it.is_corrupt)
                || !roster.behind(&volume.writer.lock(), other.id()).is_empty()
        };
        let unsound = self.client.nodes_where(is_unsound);
        let endpoint = route.endpoint.clone();
        (!volume.is_blocked_without(unsound))
            .then_some((Spare { endpoint, report }, "had corrupt files"))
    }

    /// Excludes nodes from quorums. Returns false while some durable record lacks a write quorum among the others.
    pub fn retire(&self, volume: &ClusterVolume, nodes: NodeSet) -> bool {
        let Phase::Writing(roster) = &mut *self.phase.lock() else {
            return false;
        };
        if !volume.forget(nodes) {
            return false;
        }
        roster.retire(nodes);
        self.route(roster);
        true
    }

    /// Whether the write quorum is lost, a node is due for replacement, and a recovery could restore the quorum with
    /// the available spares.
    pub fn needs_recovery(
        &self,
        (volume, manifest): (&ClusterVolume, &Manifest),
        absences: &Absences,
        options: &OpenOptions,
    ) -> bool {
        let is_due = |route: &Route| {
            let absent = absences.of(route.id());
            absent
                .is_some_and(|absent| self.successor((manifest, route), absent, options).is_some())
        };
        volume.lacks_quorum()
            && self.client.routes().iter().any(is_due)
            && self.can_recover(manifest)
    }
}
