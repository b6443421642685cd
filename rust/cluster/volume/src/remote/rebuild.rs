//! Replaces lost nodes while the writer runs. [`Replacer`] makes the decisions.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

pub use aurora_coordinator::servers::NodeChange;
use aurora_coordinator::servers::{Replacer, VolumeRecovery};
use aurora_os::util::clock::wall_us;
use aurora_proto::{Manifest, NodeId, NodeSet};

use crate::options::OpenOptions;
use crate::remote::client::Route;
use crate::remote::{Phase, Remote};
use crate::volume::ClusterVolume;

/// The time at which each unavailable node became unavailable.
#[derive(Default)]
pub struct Absences(BTreeMap<NodeId, Instant>);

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
        let changes =
            |it: &Replacer<'_>| it.changes(|| volume.writer.lock(), wall_us().unsigned_abs());
        (self.with_replacer(manifest, absences, options, changes)).unwrap_or_default()
    }

    fn with_replacer<T>(
        &self,
        manifest: &Manifest,
        absences: &Absences,
        options: &OpenOptions,
        ask: impl FnOnce(&Replacer<'_>) -> T,
    ) -> Option<T> {
        let fleet = &self.fleet_of(manifest);
        self.with_roster(|roster| {
            ask(&Replacer {
                fleet,
                manifest,
                roster,
                absence: &|node| absences.of(node),
                rebuild_after: options.rebuild_after,
                replace_after: options.replace_after,
            })
        })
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

    /// Whether the write quorum is lost, a node is due for replacement, and a recovery could restore the quorum with
    /// the available spares.
    pub fn needs_recovery(
        &self,
        (volume, manifest): (&ClusterVolume, &Manifest),
        absences: &Absences,
        options: &OpenOptions,
    ) -> bool {
        let is_due = || self.with_replacer(manifest, absences, options, |it| it.is_any_due());
        if !volume.lacks_quorum() || is_due() != Some(true) {
            return false;
        }
        self.probe(|fleet| fleet.has_write_quorum(manifest));
        VolumeRecovery::could_rebuild(manifest, &self.fleet_of(manifest))
    }
}
