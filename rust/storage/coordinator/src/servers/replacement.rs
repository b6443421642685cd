//! Decides which storage server replaces a lost node while the writer runs, and when. The new node is empty, and fills
//! itself by gossip.

use std::ops::Deref;

use aurora_page::inject_bug;
use aurora_proto::{Manifest, Membership, NodeInfo, NodeSet, Writer};

use crate::roster::Roster;
use crate::servers::{Fleet, Route, Spare, VolumeRecovery};

/// A change of the manifest's nodes.
#[derive(Debug)]
pub enum NodeChange {
    /// A node answers at another address.
    Moved(NodeInfo),
    /// These nodes are replaced together.
    Replaced(Vec<Successor>),
    /// The write quorum is lost, and a recovery could restore it with the spares.
    Recovery,
}

/// What replaces a node.
#[derive(Debug)]
pub struct Successor {
    /// The node's next incarnation.
    pub node: NodeInfo,
    /// Its server.
    pub spare: Spare,
    /// The reason, for the event log.
    pub why: String,
}

/// The facts that decide.
pub struct Replacer<'a> {
    /// The servers.
    pub fleet: &'a Fleet,
    /// The newest manifest.
    pub manifest: &'a Manifest,
    /// The writer's roster.
    pub roster: &'a Roster,
    /// The nodes that are unavailable.
    pub absent: NodeSet,
    /// Those that are due for a rebuild, if their own server has lost them.
    pub past_rebuild_after: NodeSet,
    /// Those that are due for a replacement by any spare.
    pub past_replace_after: NodeSet,
}

impl Replacer<'_> {
    /// The changes that are due, for [`change_nodes`](crate::change_nodes). `writer` locks the writer.
    pub fn changes<W: Deref<Target = Writer>>(
        &self,
        writer: impl Fn() -> W,
        wall_us: u64,
    ) -> Vec<NodeChange> {
        if self.needs_recovery(&writer) {
            return vec![NodeChange::Recovery];
        }
        // Replace no node while copies are moving. This cannot block forever: a move whose target is lost is reverted,
        // and any other move can finish without this node.
        let is_settled = self.manifest.pgs.iter().all(Membership::settled);
        let may_replace = is_settled && self.fleet.has_write_quorum(self.manifest);
        let mut changes = Vec::new();
        for route in self.fleet.routes(self.manifest) {
            let Some(info) = self.manifest.node(route.identity.node) else {
                continue;
            };
            if route.address != info.path {
                let path = route.address.into();
                changes.push(NodeChange::Moved(NodeInfo {
                    path,
                    ..info.clone()
                }));
                continue;
            }
            let Some((spare, why)) = (match self.absent.contains(info.id) {
                _ if !may_replace => None,
                true => self.successor(&route),
                false => self.corrupt_server(&route, &writer),
            }) else {
                continue;
            };
            let successor = Successor {
                node: spare.successor(info, wall_us),
                spare,
                why: format!("the node at {} {why}", info.path),
            };
            // Servers are replaced one at a time, because two may need the same spare.
            match changes.last_mut() {
                Some(NodeChange::Replaced(all)) if self.fleet.is_in_process => all.push(successor),
                _ => changes.push(NodeChange::Replaced(vec![successor])),
            }
        }
        changes
    }

    /// Without a write quorum, only a recovery can replace a node. An embedded cluster leaves that to its next open.
    fn needs_recovery<W: Deref<Target = Writer>>(&self, writer: impl Fn() -> W) -> bool {
        let (fleet, manifest) = (self.fleet, self.manifest);
        !fleet.is_in_process
            && (fleet.routes(manifest)).any(|route| self.successor(&route).is_some())
            && writer().is_blocked_without(self.absent)
            && VolumeRecovery::could_rebuild(manifest, fleet)
    }

    /// The server that should replace an unavailable node now, and why.
    fn successor(&self, route: &Route<'_>) -> Option<(Spare, &'static str)> {
        inject_bug!(LossUnnoticed => return None);
        let info = self.manifest.node(route.identity.node);
        let info = info.filter(|it| self.absent.contains(it.id))?;
        let mut spares = self.fleet.spares_of(self.manifest);
        // A node may come back after a failed attempt to replace it. It no longer counts, so its server is a spare.
        if self.roster.is_retired(info.id) {
            spares.extend(self.fleet.spares(|it| it == route.identity));
        }
        spares.retain(|spare| spare.report.zone == info.az);
        if let Some(own) = spares.iter().find(|it| it.address == info.path) {
            return (self.past_rebuild_after.contains(info.id))
                .then(|| (own.clone(), "had lost its data"));
        }
        // A spare at another node's address is reserved for rebuilding that node.
        let is_free = |spare: &Spare| {
            self.manifest
                .nodes
                .iter()
                .all(|it| it.path != spare.address)
        };
        let spare = spares.into_iter().find(is_free)?;
        (self.past_replace_after.contains(info.id)).then_some((spare, "did not answer"))
    }

    /// A node with corruption that it cannot repair is rebuilt on its own server. That needs a write quorum of other
    /// nodes that are intact and up to date.
    fn corrupt_server<W: Deref<Target = Writer>>(
        &self,
        route: &Route<'_>,
        writer: impl Fn() -> W,
    ) -> Option<(Spare, &'static str)> {
        let limit = self.fleet.silent_after;
        let report = route.report(limit).filter(|it| it.is_corrupt)?.clone();
        let is_unsound = |other: &Route<'_>| {
            other.report(limit).is_none_or(|it| it.is_corrupt)
                || !self
                    .roster
                    .behind(&writer(), other.identity.node)
                    .is_empty()
        };
        let (unsound, address) = (
            self.fleet.nodes_where(self.manifest, is_unsound),
            route.address.into(),
        );
        (!writer().is_blocked_without(unsound))
            .then_some((Spare { address, report }, "had corrupt files"))
    }
}
