//! Drives [`rebuild`] for lost nodes. Gossip then fills them like any empty copy.

use aurora_control::liveness::Downtimes;
use aurora_control::{ProbeResult, rebuildable_nodes};
use aurora_coordinator::{Rebuilder, rebuild};
use aurora_proto::{Manifest, NodeId, NodeInfo, NodeSet};

use super::{Occurrence, REBUILD_TICKS};
use crate::env::net::InstanceId;
use crate::simulation::Simulation;

/// For how long nodes have been lost.
#[derive(Debug, Default)]
pub(super) struct Losses(Downtimes);

impl Simulation {
    /// Deletes a node's directory without starting a recovery.
    pub(crate) fn wipe_node(&mut self, node: NodeId) {
        if !self.data_loss_nodes.contains(node) && self.tolerates_loss(node) {
            self.note(format_args!("{node} loses its directory"));
            self.lose(node);
        }
    }

    /// Tries to rebuild the nodes that have been lost for long enough.
    pub(super) fn rebuild_lost(&mut self, writer: Option<InstanceId>) {
        let lost = self.presence().lost;
        let (passed, long) = (self.ticks(1), self.ticks(REBUILD_TICKS));
        self.managed.losses.0.tick(passed, lost);
        let ready = self.managed.losses.0.at_least(long);
        let Some(writer) = writer.filter(|_| !ready.is_empty()) else {
            return;
        };
        let manifest = self.meta.latest();
        let gone = manifest.nodes.iter().filter(|info| lost.contains(info.id));
        let seen: Vec<_> = gone
            .map(|info| (info.id, self.probe_lost_node(info)))
            .collect();
        // The incarnation must exceed that of any earlier attempt, whose messages may still be in flight.
        let successor = |info: NodeInfo| NodeInfo {
            incarnation: info.incarnation.max(self.incarnations[&info.id] + 1),
            ..info
        };
        let successors = rebuildable_nodes(&manifest, &seen)
            .into_iter()
            .map(|it| successor(it.with));
        let successors: Vec<_> = successors.filter(|it| ready.contains(it.id)).collect();
        let mut rebuilt = RebuildDriver {
            sim: self,
            writer,
            manifest: (*manifest).clone(),
            unchecked: successors.iter().map(|it| it.id).collect(),
        };
        // A failure is retried at a later control tick.
        let _ = rebuild(&mut rebuilt, &successors);
    }

    /// Simulates a probe of a lost node's directory. The node is reported as lost only if its disk is writable.
    fn probe_lost_node(&self, info: &NodeInfo) -> ProbeResult {
        match self.is_disk_writable(info.id) {
            true => ProbeResult::Lost {
                device: info.device,
            },
            false => ProbeResult::Unknown,
        }
    }

    /// Whether the disk of a node can be written to.
    pub(super) fn is_disk_writable(&self, id: NodeId) -> bool {
        let is_misdirected = self.machines[self.home[&id]].wal_is_misdirected;
        !is_misdirected && !self.hanging().union(self.unreachable_nodes()).contains(id)
    }
}

/// The simulator's implementation of [`Rebuilder`].
struct RebuildDriver<'w> {
    sim: &'w mut Simulation,
    writer: InstanceId,
    manifest: Manifest,
    /// The nodes to rebuild. The first call to `create` checks that rebuilding them is safe, and empties this set.
    unchecked: NodeSet,
}

impl Rebuilder for RebuildDriver<'_> {
    type Node = NodeInfo;
    type Error = ();

    fn forget(&mut self, nodes: NodeSet) -> bool {
        let Some(writing) = self.sim.writing_of(self.writer) else {
            return false;
        };
        if !writing.writer().forget(nodes) {
            self.sim.count(Occurrence::RebuildWaited);
            // Poll the nodes for their SCLs. In an idle group, the writer would otherwise not learn that gossip has
            // caught them up.
            self.sim.ask_all_copies(self.writer);
            return false;
        }
        writing.roster.retire(nodes);
        true
    }

    fn create(&mut self, info: &NodeInfo) -> Result<NodeInfo, ()> {
        let sim = &mut *self.sim;
        if !self.unchecked.is_empty() {
            sim.check_rebuild(self.writer, std::mem::take(&mut self.unchecked));
        }
        sim.incarnations.insert(info.id, info.incarnation);
        let home = sim.home[&info.id];
        let created =
            sim.machines[home].create_node(info.id, info.incarnation, Some(&self.manifest));
        created.map_err(|error| sim.on_disk_failure(home, error))?;
        Ok(info.clone())
    }

    fn record(&mut self, nodes: &[NodeInfo]) -> Result<(), ()> {
        // A control tick is one atomic event, so a crash at this point must be injected here.
        if !self.sim.ending && self.sim.fault_rng.chance(100) {
            self.sim.count(Occurrence::RebuildInterrupted);
            self.sim.kill_writer();
            return Err(());
        }
        (self
            .sim
            .write_manifest(self.manifest.with_rebuilt_nodes(nodes))
            .then_some(()))
        .ok_or(())
    }

    fn join(&mut self, info: NodeInfo) {
        let (sim, writer) = (&mut *self.sim, self.writer);
        if let Some(writing) = sim.writing_of(writer) {
            writing.roster.uninstalled.insert(info.id);
        }
        sim.note(format_args!("{writer} rebuilds {}", info.id));
        sim.repeat_old_acks(info.id, None);
        sim.watch_rebuilt(writer, &info);
    }
}
