//! Maps the volume's nodes to storage servers, and assigns nodes to spare servers.
//!
//! A node is known by the identity in its directory, so it may come back at another address.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_net::Body;
use aurora_node::ToNode;
use aurora_node::wire::{Identity, Report, Request};
use aurora_os::error::Result;
use aurora_os::util::clock::wall_us;
use aurora_proto::{Manifest, NodeId, NodeInfo, NodeSet};

use crate::remote::client::Route;
use crate::remote::endpoint::{Endpoint, Lane};
use crate::remote::{Phase, Remote, TICK};

/// How long a server may take to erase its directory and create a node.
const ASSIGN_LIMIT: Duration = Duration::from_secs(30);
/// A thread that waits for reports checks them at least this often.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A server that may be erased to become a node.
#[derive(Clone)]
pub struct Spare {
    pub(super) endpoint: Arc<Endpoint>,
    pub(super) report: Report,
}

impl Spare {
    /// Describes this server as a new node.
    pub(super) fn new_node(&self, id: NodeId) -> NodeInfo {
        self.successor(&NodeInfo {
            id,
            az: self.report.zone.clone(),
            path: String::new(),
            device: id.0.into(),
            incarnation: 0,
        })
    }

    /// Returns the manifest entry for a node's next incarnation, on this server. The incarnation number is a timestamp,
    /// so that it differs from those of earlier failed attempts.
    pub(super) fn successor(&self, of: &NodeInfo) -> NodeInfo {
        NodeInfo {
            path: self.endpoint.address.clone(),
            incarnation: (of.incarnation + 1).max(wall_us().unsigned_abs()),
            ..of.clone()
        }
    }
}

impl Remote {
    /// Finds the server of each node in a manifest: the one that reports the node's identity, or else the one at its
    /// recorded address.
    pub(super) fn routes_of(&self, manifest: &Manifest) -> Vec<Route> {
        let endpoints = self.all_endpoints();
        let route = |info: &NodeInfo| {
            let identity = Identity::of(manifest, info.id)?;
            let named = self.endpoint(&info.path);
            let mut all = std::iter::once(&named).chain(&endpoints);
            let found = all.find(|it| it.serves(identity, self.silent_after));
            let endpoint = found.unwrap_or(&named).clone();
            Some(Route { identity, endpoint })
        };
        manifest.nodes.iter().filter_map(route).collect()
    }

    /// The nodes that have answered within `limit`.
    pub(super) fn serving(routes: &[Route], limit: Duration) -> NodeSet {
        let serving = routes
            .iter()
            .filter(|it| it.endpoint.serves(it.identity, limit));
        serving.map(|route| route.id()).collect()
    }

    /// The healthy servers that are empty or hold a node that `is_stale` accepts. `is_stale` must reject the nodes of
    /// other volumes.
    pub(super) fn spares(&self, is_stale: impl Fn(Identity) -> bool) -> Vec<Spare> {
        let spare = |endpoint: Arc<Endpoint>| {
            let report = endpoint.report(self.silent_after)?;
            let is_free = report.identity.is_none_or(&is_stale) && report.failure.is_none();
            is_free.then_some(Spare { endpoint, report })
        };
        self.all_endpoints().into_iter().filter_map(spare).collect()
    }

    /// Returns the servers that this volume may erase: empty ones, and those that hold one of its replaced or removed
    /// nodes.
    pub(super) fn spares_of(&self, manifest: &Manifest) -> Vec<Spare> {
        self.spares(|it| {
            it.cluster == manifest.cluster && Identity::of(manifest, it.node) != Some(it)
        })
    }

    /// Creates on each spare the node that `manifest` lists at its address, and waits for that to finish.
    pub fn assign(&self, manifest: &Manifest, spares: &[Spare]) -> Result<()> {
        let (shared, mut routes) = (Arc::new(manifest.clone()), Vec::new());
        for Spare { endpoint, report } in spares {
            let info = manifest
                .nodes
                .iter()
                .filter(|it| it.path == endpoint.address);
            let newest = info.max_by_key(|info| info.incarnation);
            let Some(identity) = newest.and_then(|info| Identity::of(manifest, info.id)) else {
                continue;
            };
            endpoint.request(&Request::Assign {
                replaces: report.identity,
                identity,
                manifest: shared.clone(),
            });
            let endpoint = endpoint.clone();
            routes.push(Route { identity, endpoint });
        }
        let is_pending = |route: &&Route| !route.endpoint.serves(route.identity, Duration::MAX);
        let has_ended = |_: &Phase| {
            routes
                .iter()
                .filter(is_pending)
                .all(|it| it.endpoint.fault().is_some() || it.endpoint.has_failed())
        };
        self.wait_for(ASSIGN_LIMIT, has_ended);
        routes.iter().find(is_pending).map_or(Ok(()), |route| {
            let address = &route.endpoint.address;
            let failure = route
                .endpoint
                .report(Duration::MAX)
                .and_then(|it| it.failure);
            let cause = failure.map(|it| format!(" ({it})")).unwrap_or_default();
            Err(self.unavailable(format!(
                "the server at {address} did not create its node; see its log{cause}"
            )))
        })
    }

    /// Waits up to `limit` for `is_done`. Returns false on a timeout or a close.
    pub(super) fn wait_for(&self, limit: Duration, is_done: impl Fn(&Phase) -> bool) -> bool {
        let (begun, mut phase) = (Instant::now(), self.phase.lock());
        while !is_done(&phase) {
            if begun.elapsed() >= limit || self.is_closing() {
                return false;
            }
            self.changed.wait_for(&mut phase, POLL_INTERVAL.min(limit));
        }
        true
    }

    /// Sends messages that the caller retries periodically. Skips a link that is still busy, so that retries do not
    /// pile up.
    pub(super) fn send_if_idle(&self, sends: Vec<(NodeId, ToNode)>) {
        let (caller, routes) = self.client.caller_and_routes();
        let is_idle = |route: &&Route| route.endpoint.link(Lane::Log).is_idle();
        let idle: Vec<&Route> = routes.iter().filter(is_idle).collect();
        for route in idle {
            let own = sends.iter().filter(|(node, _)| *node == route.id());
            let frames = own.filter_map(|(_, it)| route.frame(caller, &Body::new(it).ok()?));
            route.endpoint.link(Lane::Log).send(&Vec::from_iter(frames));
        }
    }

    /// Sends a manifest to servers that still hold a replaced node, so that they can check whether that node has
    /// commits that a recovery discarded while it was absent.
    fn inform_replaced(&self, manifest: &Manifest) {
        for Spare { endpoint, report } in self.spares_of(manifest) {
            if report.identity.is_some() && report.reviewed < manifest.history.first_new_lsn() {
                endpoint.request(&Request::Review(manifest.clone().into()));
            }
        }
    }

    /// Sends a manifest to the nodes that have not reported it yet.
    pub(super) fn configure(&self, manifest: &Manifest) {
        self.inform_replaced(manifest);
        for route in self.client.routes().iter() {
            let lacks = |it: Report| it.manifest_version < manifest.version;
            if route.report(TICK * 5).is_some_and(lacks) {
                route
                    .endpoint
                    .request(&Request::Configure(manifest.clone().into()));
            }
        }
    }
}
