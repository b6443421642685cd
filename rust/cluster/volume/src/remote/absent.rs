//! Waits for absent nodes before a crash recovery. Recovery may replace those nodes, and they may hold commits that the
//! others have lost, so it waits before it changes the manifest or any node.

use std::time::Duration;

use aurora_node::wire::Report;
use aurora_proto::{Manifest, NodeSet};

use crate::remote::Remote;
use crate::remote::client::Route;

/// The state of a volume's nodes, according to their servers' reports.
#[derive(Default)]
struct NodeStates {
    serving: NodeSet,
    /// The serving nodes that have crashed, and may have lost the ends of their WALs.
    crashed: NodeSet,
    /// The nodes whose servers respond but no longer have the node's data.
    wiped: NodeSet,
}

impl NodeStates {
    /// The absent nodes worth waiting for, because they may hold commits that the crashed nodes have lost.
    fn nodes_to_wait_for(&self, manifest: &Manifest) -> NodeSet {
        if self.crashed.is_empty() {
            return NodeSet::EMPTY;
        }
        let possibly_ahead = manifest.possibly_ahead(self.serving, self.crashed);
        possibly_ahead.difference(self.wiped)
    }
}

impl Remote {
    fn node_states(&self, manifest: &Manifest) -> NodeStates {
        let mut found = NodeStates::default();
        for Route { identity, endpoint } in self.routes_of(manifest) {
            let (node, report) = (identity.node, endpoint.report(self.silent_after));
            let Some(report) = report.filter(|it: &Report| it.failure.is_none()) else {
                continue;
            };
            if report.identity == Some(identity) {
                found.serving.insert(node);
                if report.crashed.is_some() {
                    found.crashed.insert(node);
                }
            } else if report.identity.is_none_or(|it| it.node == node) {
                found.wiped.insert(node);
            }
        }
        found
    }

    /// Waits for absent nodes, as long as they may have commits that the present ones have lost: up to `limit` for a
    /// read quorum, and then up to `limit` again for the rest. Returns the nodes that recovery should give up on: those
    /// that were awaited and are still absent, and those whose data is gone.
    pub(super) fn await_absent(&self, manifest: &Manifest, limit: Duration) -> NodeSet {
        let is_complete = || {
            self.node_states(manifest)
                .nodes_to_wait_for(manifest)
                .is_empty()
        };
        let can_read = || {
            let (serving, mut groups) = (self.node_states(manifest).serving, manifest.pgs.iter());
            groups.all(|pg| pg.write_quorum().blocked(serving))
        };
        if self.wait_for(limit, |_| is_complete() || can_read()) {
            self.wait_for(limit, |_| is_complete());
        }
        let found = self.node_states(manifest);
        found.nodes_to_wait_for(manifest).union(found.wiped)
    }

    /// Lists the folders in which servers preserve log records that a recovery discarded, each as `HOST:PORT:PATH`.
    pub(crate) fn discarded_log_dirs(&self) -> Vec<String> {
        let mut all = Vec::new();
        for endpoint in self.all_endpoints() {
            let folders = endpoint.report(Duration::MAX).unwrap_or_default().discarded;
            all.extend(
                folders
                    .iter()
                    .map(|it| format!("{}:{it}", endpoint.address)),
            );
        }
        all
    }
}
