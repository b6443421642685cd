//! Replaces lost nodes while the writer runs. [`Replacer`] makes the decisions.

use aurora_control::liveness::Downtimes;
use aurora_coordinator::servers::{NodeChange, Replacer, VolumeRecovery};
use aurora_os::util::clock::wall_us;
use aurora_proto::{Manifest, NodeId, NodeSet};

use crate::options::OpenOptions;
use crate::remote::client::Route;
use crate::remote::{Phase, Remote};
use crate::volume::ClusterVolume;

impl Remote {
    /// Lists the changes of nodes that are due.
    pub fn node_changes(
        &self,
        (volume, manifest): (&ClusterVolume, &Manifest),
        absences: &Downtimes,
        options: &OpenOptions,
    ) -> Vec<NodeChange> {
        let fleet = &self.fleet_of(manifest);
        let changes = self.with_roster(|roster| {
            let replacer = Replacer {
                fleet,
                manifest,
                roster,
                absent: absences.nodes(),
                past_rebuild_after: absences.at_least(options.rebuild_after),
                past_replace_after: absences.at_least(options.replace_after),
            };
            replacer.changes(|| volume.writer.lock(), wall_us().unsigned_abs())
        });
        changes.unwrap_or_default()
    }

    /// Returns, for each responsive node, the number of corrupt parts that it has repaired since its server started.
    pub fn repaired_parts(&self) -> Vec<(NodeId, u64)> {
        let repaired = |route: &Route| {
            let report = route.endpoint.report(self.silent_after)?;
            Some((route.id(), report.repaired))
        };
        self.client.routes().iter().filter_map(repaired).collect()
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

    /// Asks the silent servers for reports, and returns whether a recovery is still the way to a write quorum.
    pub fn could_rebuild(&self, manifest: &Manifest) -> bool {
        self.probe(|fleet| fleet.has_write_quorum(manifest));
        VolumeRecovery::could_rebuild(manifest, &self.fleet_of(manifest))
    }
}
