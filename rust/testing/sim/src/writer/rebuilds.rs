//! Gives a writer's [`Replacer`] and [`change_nodes`] their nodes. Gossip then fills the new nodes like any empty copy.

use std::slice::from_ref;
use std::time::Duration;

use aurora_coordinator::servers::{Assignment, NodeChange, Outbox, Replacer, Successor, TICK};
use aurora_coordinator::{Rebuilder, change_nodes};
use aurora_proto::{MetaStore, NodeInfo, NodeSet};

use crate::env::net::{Endpoint, InstanceId};
use crate::managed::Occurrence;
use crate::simulation::Simulation;
use crate::writer::instance::{Instance, Phase};

/// For how many heartbeats, or control ticks, a node is lost before it is rebuilt.
pub(crate) const REBUILD_TICKS: u64 = 2;

impl Simulation {
    /// Rebuilds the nodes that have been lost for long enough.
    pub(crate) fn replace_nodes(&mut self, id: InstanceId) {
        let wall_us = self.queue.now_us();
        let Instance {
            phase: Phase::Writing(writing),
            watch,
            ..
        } = self.instance(id)
        else {
            return;
        };
        let replacer = Replacer {
            fleet: &watch.fleet,
            manifest: &writing.roster.manifest,
            roster: &writing.roster,
            absent: watch.absences.nodes(),
            past_rebuild_after: watch.absences.at_least(TICK * REBUILD_TICKS as u32),
            past_replace_after: NodeSet::EMPTY,
        };
        let changes = replacer.changes(|| writing.writer(), wall_us);
        if let Some(moved) = changes.iter().find(|it| matches!(it, NodeChange::Moved(_))) {
            return self.fail(format!("{id} finds a node at another address: {moved:?}"));
        }
        let mut nodes = Rebuilding {
            sim: self,
            writer: id,
            unchecked: NodeSet::EMPTY,
        };
        // The next round tries again.
        let _ = change_nodes(&mut nodes, &changes);
    }
}

/// Its requests bypass the network, because [`change_nodes`] waits for their outcome.
struct Rebuilding<'s> {
    sim: &'s mut Simulation,
    writer: InstanceId,
    /// The nodes to rebuild. The first call to `create` checks that rebuilding them is safe, and empties this set.
    unchecked: NodeSet,
}

impl Rebuilder for Rebuilding<'_> {
    type Node = NodeInfo;
    type Error = ();

    fn forget(&mut self, nodes: NodeSet) -> bool {
        (self.sim).note(format_args!("{} wants to rebuild {nodes}", self.writer));
        self.unchecked = nodes;
        let Some(writing) = self.sim.writing_of(self.writer) else {
            return false;
        };
        let is_safe = writing.writer().forget(nodes);
        match is_safe {
            true => writing.roster.retire(nodes),
            false => self.sim.count(Occurrence::RebuildWaited),
        }
        is_safe
    }

    fn create(&mut self, successor: &Successor) -> Result<NodeInfo, ()> {
        let (info, spare) = (&successor.node, &successor.spare);
        let (sim, mut out) = (&mut *self.sim, Outbox::default());
        if sim.unreachable_nodes().contains(info.id) || sim.net.is_isolated(self.writer) {
            return Err(());
        }
        if sim.config.kind.is_managed() && !self.unchecked.is_empty() {
            sim.check_rebuild(self.writer, std::mem::take(&mut self.unchecked));
        }
        sim.data_loss_nodes.insert(info.id);
        let manifest = sim.meta.latest().with_rebuilt_nodes(from_ref(info));
        let mut assignment = Assignment::new(&manifest, from_ref(spare), Duration::ZERO);
        let fleet = &sim.instance(self.writer).watch.fleet;
        assignment.tick(Duration::ZERO, fleet, &mut out);
        let machine = sim.home[&info.id];
        for (_, request) in out.requests {
            match sim.config.servers {
                true => sim.on_server_request(machine, Endpoint::Instance(self.writer), request),
                false => sim.assign_in_process(request),
            }
        }
        let is_created = sim.machines[machine].incarnation(info.id) == Some(info.incarnation);
        is_created.then(|| info.clone()).ok_or(())
    }

    fn record(&mut self, nodes: &[NodeInfo]) -> Result<(), ()> {
        let sim = &mut *self.sim;
        // A rebuild is one atomic event, so a crash at this point must be injected here.
        if !sim.ending && sim.config.script.is_none() && sim.fault_rng.chance(100) {
            sim.count(Occurrence::RebuildInterrupted);
            sim.kill_writer();
        }
        let next = sim.meta.latest().with_rebuilt_nodes(nodes);
        sim.writing_of(self.writer).ok_or(())?;
        sim.meta.cas(next.version - 1, &next).map_err(drop)?;
        sim.writing_of(self.writer).ok_or(())?.roster.adopt(&next);
        Ok(())
    }

    fn join(&mut self, info: NodeInfo) {
        let (sim, writer) = (&mut *self.sim, self.writer);
        sim.note(format_args!("{writer} rebuilds {}", info.id));
        if let Some(writing) = sim.writing_of(writer) {
            writing.catch_ups.forget(|_, node| node == info.id);
        }
        sim.repeat_old_acks(info.id, None);
        sim.watch_rebuilt(writer, &info);
    }

    fn recover(&mut self) {
        let (sim, id) = (&mut *self.sim, self.writer);
        sim.instance(id).phase = Phase::Dead;
        let next = sim.start_instance();
        sim.note(format_args!("{id} has lost its quorum, so {next} recovers"));
    }
}
