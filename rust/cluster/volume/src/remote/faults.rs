//! Fault injection in a distributed cluster. This process applies the network faults, and sends the disk faults to the
//! storage servers.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use aurora_net::LinkFault;
use aurora_proto::{NodeId, NodeSet};

use crate::node::condition::DiskFault;
use crate::remote::work::Work;
use crate::remote::{Remote, TICK};
use crate::volume::remote::RemoteNodes;

/// A server ends a disk fault that was not renewed for this long, so that the fault does not outlive the writer that
/// injected it.
pub const DISK_FAULT_TTL: Duration = Duration::from_secs(3);

/// The active injected faults.
#[derive(Default)]
pub(super) struct InjectedFaults {
    pub(super) links: BTreeMap<NodeId, LinkFault>,
    disks: BTreeMap<NodeId, DiskFault>,
    /// A version that rises with each change of the faults, so that a server can ignore a request that it handles out
    /// of order.
    changes: u64,
}

impl Remote {
    /// Replaces all faults.
    pub fn set_faults(
        &self,
        links: BTreeMap<NodeId, LinkFault>,
        disks: BTreeMap<NodeId, DiskFault>,
    ) {
        let mut faults = self.faults.lock();
        let known = faults.disks.keys().chain(disks.keys()).copied();
        let changed = known.filter(|node| faults.disks.get(node) != disks.get(node));
        let (changed, changes) = (changed.collect(), faults.changes + 1);
        *faults = InjectedFaults {
            links,
            disks,
            changes,
        };
        drop(faults);
        self.backoff.note_activity();
        self.with_roster(|roster| self.route(roster));
        // Wait for every server that still answers, even a slow one.
        let (mut unconfirmed, begun): (NodeSet, _) = (changed, Instant::now());
        while !unconfirmed.is_empty() && begun.elapsed() < self.silent_after && !self.is_closing() {
            let confirmed = self.send_disk_faults(unconfirmed, TICK * 5);
            unconfirmed = unconfirmed.difference(confirmed.union(self.unavailable_nodes()));
        }
    }

    pub(super) fn renew_disk_faults(&self) {
        let nodes = self.faults.lock().disks.keys().copied().collect();
        self.send_disk_faults(nodes, Duration::ZERO);
    }

    /// Sends these nodes their injected disk faults. Returns the nodes that confirm within `timeout`.
    fn send_disk_faults(&self, nodes: NodeSet, timeout: Duration) -> NodeSet {
        let (mut exchange, begun) = (self.client.exchange(), Instant::now());
        let routes = self.client.routes();
        for route in routes.iter().filter(|it| nodes.contains(it.id())) {
            let faults = self.faults.lock();
            let work = Work::DiskFault {
                version: (self.instance, faults.changes),
                fault: faults.disks.get(&route.id()).copied(),
            };
            drop(faults);
            if let Ok(work) = work.encode() {
                exchange.send(route, work, route.id());
            }
        }
        let mut confirmed = NodeSet::EMPTY;
        while confirmed != nodes
            && let Some((node, _)) = exchange.next(timeout.saturating_sub(begun.elapsed()))
        {
            confirmed.insert(node);
        }
        confirmed
    }
}
