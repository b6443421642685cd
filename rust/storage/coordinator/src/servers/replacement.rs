//! Decides which storage server replaces a lost node while the writer runs, and when. The new node is empty, and fills
//! itself by gossip.

use std::ops::Deref;
use std::time::Duration;

use aurora_page::inject_bug;
use aurora_proto::{Manifest, Membership, NodeId, NodeInfo, Writer};

use crate::roster::Roster;
use crate::servers::{Fleet, Route, Spare};

/// A change of the manifest's nodes.
#[derive(Debug)]
pub enum NodeChange {
    /// A node answers at another address.
    Moved(NodeInfo),
    /// A node is replaced. Holds the spare server, the node's next incarnation, and the reason for the event log.
    Replaced(Box<Spare>, NodeInfo, String),
}

/// The facts that decide.
pub struct Replacer<'a> {
    /// The servers.
    pub fleet: &'a Fleet,
    /// The newest manifest.
    pub manifest: &'a Manifest,
    /// The writer's roster.
    pub roster: &'a Roster,
    /// How long a node has been unavailable, if it is.
    pub absence: &'a dyn Fn(NodeId) -> Option<Duration>,
    /// After this long, a server that has lost its node gets a new one.
    pub rebuild_after: Duration,
    /// After this long, a spare replaces a node that does not answer.
    pub replace_after: Duration,
}

impl Replacer<'_> {
    /// The address changes and replacements that are due. Two replacements may name the same spare, unless each is on
    /// the node's own server. `writer` locks the writer.
    pub fn changes<W: Deref<Target = Writer>>(
        &self,
        writer: impl Fn() -> W,
        wall_us: u64,
    ) -> Vec<NodeChange> {
        // Replace no node while copies are moving. This cannot block forever: a move whose target is lost is reverted,
        // and any other move can finish without this node.
        let is_settled = self.manifest.pgs.iter().all(Membership::settled);
        let may_replace = is_settled && self.fleet.has_write_quorum(self.manifest);
        let change = |route: Route<'_>| {
            let info = self.manifest.node(route.identity.node)?;
            if route.address != info.path {
                let path = route.address.into();
                return Some(NodeChange::Moved(NodeInfo {
                    path,
                    ..info.clone()
                }));
            }
            let (spare, why) = match (self.absence)(info.id) {
                _ if !may_replace => None,
                Some(_) => self.successor(&route),
                None => self.corrupt_server(&route, &writer),
            }?;
            let (node, why) = (
                spare.successor(info, wall_us),
                format!("the node at {} {why}", info.path),
            );
            Some(NodeChange::Replaced(spare.into(), node, why))
        };
        self.fleet
            .routes(self.manifest)
            .filter_map(change)
            .collect()
    }

    /// Whether a spare is due to replace an unavailable node. Without a write quorum only a recovery can do that.
    pub fn is_any_due(&self) -> bool {
        (self.fleet.routes(self.manifest)).any(|route| self.successor(&route).is_some())
    }

    /// The server that should replace an unavailable node now, and why.
    fn successor(&self, route: &Route<'_>) -> Option<(Spare, &'static str)> {
        inject_bug!(LossUnnoticed => return None);
        let info = self.manifest.node(route.identity.node)?;
        let absent = (self.absence)(info.id)?;
        let mut spares = self.fleet.spares_of(self.manifest);
        // A node may come back after a failed attempt to replace it. It no longer counts, so its server is a spare.
        if self.roster.is_retired(info.id) {
            spares.extend(self.fleet.spares(|it| it == route.identity));
        }
        spares.retain(|spare| spare.report.zone == info.az);
        if let Some(own) = spares.iter().find(|it| it.address == info.path) {
            return (absent >= self.rebuild_after).then(|| (own.clone(), "had lost its data"));
        }
        // A spare at another node's address is reserved for rebuilding that node.
        let is_free = |spare: &Spare| {
            self.manifest
                .nodes
                .iter()
                .all(|it| it.path != spare.address)
        };
        let spare = spares.into_iter().find(is_free)?;
        (absent >= self.replace_after).then_some((spare, "did not answer"))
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
