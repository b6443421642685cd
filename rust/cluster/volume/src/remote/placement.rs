//! Shows the servers' reports to the procedures of [`aurora_coordinator::servers`], and sends their requests.

use std::time::{Duration, Instant};

pub use aurora_coordinator::servers::Spare;
use aurora_coordinator::servers::{Assignment, Fleet, NotCreated, Outbox, POLL_INTERVAL, Probe};
use aurora_net::Body;
use aurora_node::ToNode;
use aurora_node::wire::Request;
use aurora_os::error::{Error, Result};
use aurora_proto::{Manifest, NodeId, NodeSet};

use crate::remote::client::Route;
use crate::remote::endpoint::Lane;
use crate::remote::{Phase, Remote};

impl Remote {
    /// What is known of the servers now.
    pub(super) fn fleet(&self) -> Fleet {
        let endpoints = self.all_endpoints().into_iter();
        Fleet {
            servers: endpoints
                .map(|it| (it.address.clone(), it.state()))
                .collect(),
            silent_after: self.silent_after,
            is_in_process: false,
        }
    }

    /// The same, with the servers that a manifest names, whether or not they are registered.
    pub(super) fn fleet_of(&self, manifest: &Manifest) -> Fleet {
        // An endpoint that is not registered lasts only while it is held.
        let _named = Vec::from_iter(manifest.nodes.iter().map(|info| self.endpoint(&info.path)));
        self.fleet()
    }

    /// The route to each node of a manifest.
    pub(super) fn routes_of(&self, manifest: &Manifest) -> Vec<Route> {
        self.routes_in(&self.fleet_of(manifest), manifest)
    }

    pub(super) fn routes_in(&self, fleet: &Fleet, manifest: &Manifest) -> Vec<Route> {
        let routes = fleet.routes(manifest).map(|it| Route {
            identity: it.identity,
            endpoint: self.endpoint(it.address),
        });
        routes.collect()
    }

    /// Runs a procedure until it has an outcome. `tick` gets the time since the call began.
    pub(super) fn drive<T>(
        &self,
        mut tick: impl FnMut(Duration, &mut Phase, &mut Outbox) -> Option<T>,
    ) -> Result<T> {
        let begun = Instant::now();
        while !self.is_closing() {
            let (mut phase, mut out) = (self.phase.lock(), Outbox::default());
            let outcome = tick(begun.elapsed(), &mut phase, &mut out);
            if outcome.is_none() && out.is_empty() {
                self.changed.wait_for(&mut phase, POLL_INTERVAL);
            }
            drop(phase);
            self.post(out);
            if let Some(outcome) = outcome {
                return Ok(outcome);
            }
        }
        Err(Error::Closed)
    }

    /// Waits for a status report from every server. Once `is_enough` returns true, waits only briefly for the rest.
    pub(super) fn probe(&self, is_enough: impl Fn(&Fleet) -> bool) {
        let mut probe = Probe::new(Duration::ZERO);
        // After a close, the caller goes on with the reports that there are.
        let _ = self.drive(|now, _, out| {
            let fleet = self.fleet();
            probe
                .tick(now, &fleet, is_enough(&fleet), out)
                .then_some(())
        });
    }

    /// Creates on each spare the node that `manifest` lists at its address, and waits for that to finish.
    pub fn assign(&self, manifest: &Manifest, spares: &[Spare]) -> Result<()> {
        let _held = Vec::from_iter(spares.iter().map(|it| self.endpoint(&it.address)));
        let mut assignment = Assignment::new(manifest, spares, Duration::ZERO);
        let outcome = self.drive(|now, _, out| assignment.tick(now, &self.fleet(), out))?;
        outcome.map_err(|fault| self.not_created(fault))
    }

    pub(super) fn not_created(&self, NotCreated { address, failure }: NotCreated) -> Error {
        let cause = failure.map(|it| format!(" ({it})")).unwrap_or_default();
        self.unavailable(format!(
            "the server at {address} did not create its node; see its log{cause}"
        ))
    }

    /// Waits up to `limit` for `is_done`. Returns false on a timeout or a close.
    pub(super) fn wait_for(&self, limit: Duration, is_done: impl Fn(&Phase) -> bool) -> bool {
        let ended = self.drive(|now, phase, _| match is_done(phase) {
            false if now < limit => None,
            is_done => Some(is_done),
        });
        ended.unwrap_or_else(|_| is_done(&self.phase.lock()))
    }

    /// Sends what a procedure has put out.
    pub(super) fn post(&self, out: Outbox) {
        // A voucher is repeated at each heartbeat, and must not keep a link from taking the messages for its node.
        let is_voucher = |(_, it): &(String, Request)| matches!(it, Request::Vouch { .. });
        let (vouchers, requests): (Vec<_>, Vec<_>) = out.requests.into_iter().partition(is_voucher);
        for (address, request) in requests {
            self.endpoint(&address).request(&request);
        }
        if !out.sends.is_empty() {
            self.send_if_idle(out.sends);
        }
        for (address, voucher) in vouchers {
            let endpoint = self.endpoint(&address);
            if endpoint.link(Lane::Log).is_idle() {
                endpoint.request(&voucher);
            }
        }
    }

    /// Skips a link that is still busy, so that repeated messages do not pile up.
    fn send_if_idle(&self, sends: Vec<(NodeId, ToNode)>) {
        let (caller, routes) = self.client.caller_and_routes();
        let is_idle = |route: &&Route| route.endpoint.link(Lane::Log).is_idle();
        let idle: Vec<&Route> = routes.iter().filter(is_idle).collect();
        for route in idle {
            let own = sends.iter().filter(|(node, _)| *node == route.id());
            let frames = own.filter_map(|(_, it)| route.frame(caller, &Body::new(it).ok()?));
            route.endpoint.link(Lane::Log).send(&Vec::from_iter(frames));
        }
    }

    /// The nodes that have answered a heartbeat within `limit`.
    pub(super) fn responsive_within(&self, limit: Duration) -> NodeSet {
        (self.client).nodes_where(|it| it.endpoint.state().serves(it.identity, limit))
    }

    /// Lists the folders in which servers preserve log records that a recovery discarded, each as `HOST:PORT:PATH`.
    pub(crate) fn discarded_log_dirs(&self) -> Vec<String> {
        let mut all = Vec::new();
        for (address, server) in self.fleet().servers {
            let folders = server.report.unwrap_or_default().discarded;
            all.extend(folders.iter().map(|it| format!("{address}:{it}")));
        }
        all
    }
}
