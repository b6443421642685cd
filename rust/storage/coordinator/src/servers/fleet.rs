//! Maps the nodes of a volume to storage servers.
//!
//! A node is known by the identity in its directory, so it may come back at another address.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use aurora_node::wire::{Identity, Report, Request};
use aurora_proto::{Manifest, NodeId, NodeInfo, NodeSet};
use aurora_redo::PgId;

use crate::roster::Roster;
use crate::servers::{Outbox, RECENT};
use crate::tails::TailFacts;

/// What is known of one storage server.
#[derive(Clone, Debug, Default)]
pub struct Server {
    /// Its last report on the present connection.
    pub report: Option<Report>,
    /// The age of that report.
    pub age: Duration,
    /// Whether an attempt to connect has failed.
    pub is_down: bool,
}

impl Server {
    /// Its last report, unless that is older than `limit`.
    pub fn report(&self, limit: Duration) -> Option<&Report> {
        self.report.as_ref().filter(|_| self.age < limit)
    }

    /// Whether it is healthy and holds this node.
    pub fn serves(&self, identity: Identity, limit: Duration) -> bool {
        (self.report(limit)).is_some_and(|it| it.identity == Some(identity) && it.failure.is_none())
    }

    /// Whether it has reported that its disk takes no writes.
    pub fn has_failed(&self) -> bool {
        (self.report.as_ref()).is_some_and(|it| it.failure.is_some())
    }
}

/// A node, and the server that is expected to hold it.
#[derive(Clone, Copy, Debug)]
pub struct Route<'f> {
    /// The identity that the node must have.
    pub identity: Identity,
    /// The server's address.
    pub address: &'f str,
    /// The server.
    pub server: &'f Server,
}

impl<'f> Route<'f> {
    /// The server's last report, if it is younger than `limit` and shows this node.
    pub fn report(&self, limit: Duration) -> Option<&'f Report> {
        (self.server.report(limit)).filter(|it| it.identity == Some(self.identity))
    }
}

/// A server that may be erased to become a node.
#[derive(Clone, Debug)]
pub struct Spare {
    /// Its address.
    pub address: String,
    /// The report that showed it to be free.
    pub report: Report,
}

impl Spare {
    /// Describes this server as a new node. See [`Spare::successor`].
    pub fn new_node(&self, id: NodeId, wall_us: u64) -> NodeInfo {
        let none = NodeInfo {
            id,
            az: self.report.zone.clone(),
            path: String::new(),
            device: id.0.into(),
            incarnation: 0,
        };
        self.successor(&none, wall_us)
    }

    /// The manifest entry for a node's next incarnation, on this server. The incarnation is the time, so that it differs
    /// from those of earlier attempts that have failed.
    pub fn successor(&self, of: &NodeInfo, wall_us: u64) -> NodeInfo {
        NodeInfo {
            path: self.address.clone(),
            incarnation: (of.incarnation + 1).max(wall_us),
            ..of.clone()
        }
    }
}

/// The storage servers at one moment.
#[derive(Clone, Debug)]
pub struct Fleet {
    /// By address: the servers that are registered, and those that the manifest names.
    pub servers: BTreeMap<String, Server>,
    /// A server without a report for this long counts as unavailable.
    pub silent_after: Duration,
    /// Whether the nodes are in the writer's process. They then answer at once, and no other writer can reach them.
    pub is_in_process: bool,
}

impl Fleet {
    /// The reports of the available servers, with their addresses.
    pub fn reports(&self) -> impl Iterator<Item = (&String, &Report)> {
        let all = self.servers.iter();
        all.filter_map(|(address, it)| Some((address, it.report(self.silent_after)?)))
    }

    /// The server of each node of a manifest: the one that reports the node's identity, or else the one at its recorded
    /// address.
    pub fn routes<'f>(&'f self, manifest: &'f Manifest) -> impl Iterator<Item = Route<'f>> {
        manifest.nodes.iter().filter_map(|info| {
            let identity = Identity {
                cluster: manifest.cluster,
                node: info.id,
                incarnation: info.incarnation,
            };
            let named = self.servers.get_key_value(&info.path);
            let mut all = named.into_iter().chain(&self.servers);
            let found = all.find(|(_, it)| it.serves(identity, self.silent_after));
            let (address, server) = found.or(named)?;
            Some(Route {
                identity,
                address,
                server,
            })
        })
    }

    pub(super) fn nodes_where(
        &self,
        manifest: &Manifest,
        holds: impl Fn(&Route<'_>) -> bool,
    ) -> NodeSet {
        let matching = self.routes(manifest).filter(holds);
        matching.map(|it| it.identity.node).collect()
    }

    /// The nodes that are available.
    pub fn serving(&self, manifest: &Manifest) -> NodeSet {
        self.nodes_where(manifest, |it| {
            it.server.serves(it.identity, self.silent_after)
        })
    }

    /// The nodes that have answered one of the last few heartbeats.
    pub(super) fn responsive(&self, manifest: &Manifest) -> NodeSet {
        self.nodes_where(manifest, |it| it.server.serves(it.identity, RECENT))
    }

    /// Whether the available nodes are a write quorum of every group.
    pub fn has_write_quorum(&self, manifest: &Manifest) -> bool {
        is_write_quorum(manifest, self.serving(manifest))
    }

    /// Whether a node has seen a later manifest. A recovery from this one would hide commits, and reuse their LSNs.
    pub fn is_ahead_of(&self, manifest: &Manifest) -> bool {
        self.reports().any(|(_, it)| it.is_ahead_of(manifest))
    }

    /// [`Roster::admit`], by the versions that the nodes have reported.
    pub fn admit(&self, roster: &mut Roster, copies: &[(PgId, NodeId)], version: u64) -> bool {
        let reported = |it: Route<'_>| {
            Some((
                it.identity.node,
                it.report(self.silent_after)?.manifest_version,
            ))
        };
        let versions: BTreeMap<_, _> = self.routes(&roster.manifest).filter_map(reported).collect();
        roster.admit(copies, version, |node| versions.get(&node).copied())
    }

    /// What [`TailTrim`](crate::TailTrim) needs to know.
    pub fn tail_facts(&self, manifest: &Manifest, is_loading: bool) -> TailFacts {
        let has_layers = |it: &Route<'_>| {
            (it.server.report(self.silent_after)).is_some_and(|it| it.size.layers > 0)
        };
        TailFacts {
            responsive: self.responsive(manifest),
            with_layers: self.nodes_where(manifest, has_layers),
            is_loading,
        }
    }

    /// The healthy servers that are empty or hold a node that `is_stale` accepts. `is_stale` must reject the nodes of
    /// other volumes.
    pub fn spares(&self, is_stale: impl Fn(Identity) -> bool) -> Vec<Spare> {
        let is_free = |it: &Report| it.identity.is_none_or(&is_stale) && it.failure.is_none();
        let spare = |(address, report): (&String, &Report)| Spare {
            address: address.clone(),
            report: report.clone(),
        };
        self.reports()
            .filter(|(_, it)| is_free(it))
            .map(spare)
            .collect()
    }

    /// The servers that a volume may erase: empty ones, and those that hold one of its replaced or removed nodes.
    pub fn spares_of(&self, manifest: &Manifest) -> Vec<Spare> {
        self.spares(|it| {
            it.cluster == manifest.cluster && Identity::of(manifest, it.node) != Some(it)
        })
    }

    /// Sends a manifest to the nodes that have not reported it. A server that still holds a replaced node gets it too,
    /// because that node may have commits that a recovery discarded while it was absent.
    pub fn configure(&self, manifest: &Manifest, out: &mut Outbox) {
        let mut shared = None;
        let mut shared = || Arc::clone(shared.get_or_insert_with(|| Arc::new(manifest.clone())));
        for Spare { address, report } in self.spares_of(manifest) {
            if report.identity.is_some() && report.reviewed < manifest.history.first_new_lsn() {
                out.requests.push((address, Request::Review(shared())));
            }
        }
        for route in self.routes(manifest) {
            if (route.report(RECENT)).is_some_and(|it| it.manifest_version < manifest.version) {
                out.requests
                    .push((route.address.into(), Request::Configure(shared())));
            }
        }
    }
}

pub(super) fn is_write_quorum(manifest: &Manifest, nodes: NodeSet) -> bool {
    (manifest.pgs.iter()).all(|pg| pg.write_quorum().satisfied(nodes))
}
