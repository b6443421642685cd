//! Gives a writer's [`Rebalancer`] its volume. In managed runs it decides on the changes of membership. In the others
//! they are random, and need not make sense.

use std::rc::Rc;

use aurora_control::moves::{self, Step};
use aurora_control::nodes::next_membership;
use aurora_control::{Move, QuorumChange, next_quorum_change};
use aurora_coordinator::{Change, Groups, Rebalancer};
use aurora_node::{FrozenNode, must_store_new_copy};
use aurora_proto::{Manifest, Membership, MetaStore, NodeId, NodeSet};
use aurora_redo::PgId;

use crate::env::net::InstanceId;
use crate::simulation::Simulation;
use crate::writer::instance::{self, Instance, Phase};

/// The simulator's implementation of [`Groups`], for the current writer.
struct MembershipDriver<'w> {
    sim: &'w mut Simulation,
    writer: InstanceId,
    manifest: Manifest,
    unresponsive: NodeSet,
    /// The new copies that have begun to count.
    newcomers: Vec<(PgId, NodeId)>,
}

impl Groups for MembershipDriver<'_> {
    type Error = ();

    fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    fn advance(&mut self, next: Manifest) -> Result<(), ()> {
        // Occasionally simulate a metadata store error, after which the writer cannot know whether the change was
        // stored.
        if !self.sim.ending && self.sim.fault_rng.chance(50) {
            return Err(());
        }
        self.sim
            .meta
            .cas(self.manifest.version, &next)
            .map_err(drop)?;
        self.sim.writing_of(self.writer).ok_or(())?.roster.manifest = next.clone();
        self.manifest = next;
        Ok(())
    }

    fn prepare(&mut self, next: &[(PgId, Membership)]) -> bool {
        (self.sim.writing_of(self.writer)).is_some_and(|it| it.writer().prepare_all(next))
    }

    fn set(&mut self, membership: &[(PgId, Membership)]) {
        let Some(writing) = self.sim.writing_of(self.writer) else {
            return;
        };
        let (from, mut to) = (writing.writer().vdl(), None);
        for (pg, membership) in membership {
            writing.roster.uninstalled = writing.roster.uninstalled.union(membership.nodes());
            to = writing
                .writer()
                .set_membership(*pg, membership.clone())
                .or(to);
        }
        self.sim.check_quorum_of_opening(from);
        if let Some(to) = to {
            (self.sim).on_step(self.writer, instance::Step::Durable { from, to });
        }
    }

    fn create_copy(&mut self, pg: PgId, node: NodeId) -> Result<(), ()> {
        // One of several machines may have missed the move of an earlier copy, and not have noticed it yet.
        if self.sim.machines.len() > 1 {
            self.sim.drop_copy(pg, node);
        }
        let home = self.sim.home[&node];
        let target = self.sim.machines[home].alive(node).ok_or(())?;
        target.copy(pg);
        if (target.store.as_deref()).is_some_and(|it| must_store_new_copy(it, pg))
            && let Some(Err(error)) = target.freeze().map(FrozenNode::write)
        {
            self.sim.on_disk_failure(home, error);
            return Err(());
        }
        self.newcomers.push((pg, node));
        Ok(())
    }

    fn drop_copy(&mut self, pg: PgId, node: NodeId) {
        if !self.has_servers() {
            self.sim.drop_copy(pg, node);
            if let Some(writing) = self.sim.writing_of(self.writer) {
                writing.roster.drop_copy(pg, node);
            }
        }
    }

    fn has_servers(&self) -> bool {
        self.sim.config.servers
    }

    fn admit(&mut self, copies: &[(PgId, NodeId)], version: u64) -> bool {
        let is_admitted = match self.sim.instances.get_mut(&self.writer) {
            Some(Instance {
                phase: Phase::Writing(it),
                watch,
                ..
            }) => watch.fleet.admit(&mut it.roster, copies, version),
            _ => false,
        };
        self.newcomers.extend(copies.iter().filter(|_| is_admitted));
        is_admitted
    }

    fn has_all(&self, pg: PgId, node: NodeId) -> bool {
        let writing = self.sim.instances[&self.writer].written();
        let pgcl = writing.map(|it| it.writer().pgcl(pg));
        // Count a node as complete in an empty group, even if it has no copy yet. The simulator creates a copy at the
        // group's first message, whereas production creates it with the segment.
        let scl = self.sim.scl(pg, node).unwrap_or_default();
        !self.unresponsive.contains(node) && pgcl.is_some_and(|pgcl| scl >= pgcl)
    }

    /// No step waits for a backfill, because the simulator runs none.
    fn review(&mut self, steps: &mut Vec<Step>) {
        if let Err(what) = self.sim.check_steps(steps) {
            self.sim.fail(format!("moves: {what}"));
        }
    }

    fn on_made(&mut self, change: &Change, before: &Manifest) {
        (self.sim).note(format_args!("{} makes {change:?}", self.writer));
        if self.sim.config.kind.is_managed() {
            self.sim.count_moves(before, change.steps());
        }
    }
}

impl Simulation {
    /// The zone of a node.
    pub(crate) fn zone_of(&self, node: NodeId) -> u16 {
        (u32::from(node.0) * 3 / u32::from(self.config.nodes)) as u16
    }

    pub(crate) fn nodes_of_zone(&self, zone: u16) -> NodeSet {
        let ids = (0..self.config.nodes).map(NodeId);
        ids.filter(|id| self.zone_of(*id) == zone).collect()
    }

    /// Whether losing this node stays within the fault model. A group may lose at most half of the copies that count
    /// towards its quorum: three of six, or two of four while a zone is excluded.
    pub(crate) fn tolerates_loss(&self, node: NodeId) -> bool {
        if self.config.beyond {
            return true;
        }
        let out = self.meta.latest().excluded_nodes();
        let data_loss_nodes = self.data_loss_nodes.with(node);
        let counted = data_loss_nodes.difference(out).len();
        let room = self.data_loss_nodes.len() < self.data_loss_nodes_max()
            && (out.is_empty() || counted <= 2);
        // Count an excluded zone as lost too, because it lacks the records that log-only copies have discarded since
        // its exclusion.
        room && self.full_copy_survives(data_loss_nodes.union(out))
    }

    /// Whether a full copy survives the loss of `data_loss_nodes`. With log-only copies, only one zone plus one node
    /// may be lost, not any three nodes.
    pub(crate) fn full_copy_survives(&self, data_loss_nodes: NodeSet) -> bool {
        let one_more = |zone: u16| data_loss_nodes.difference(self.nodes_of_zone(zone)).len() <= 1;
        // If copies may change zones, one zone plus one node may hold all three full copies.
        let may_be_all =
            self.config.across_zones && data_loss_nodes.difference(self.tails).len() > 2;
        self.tails.is_empty() || (0..3).any(one_more) && !may_be_all
    }

    /// Chooses the nodes of a new group.
    pub(crate) fn membership_of_next(&self, manifest: &Manifest) -> Membership {
        let gone = match self.config.kind.is_managed() {
            true => self.presence().lost,
            false => NodeSet::EMPTY,
        };
        next_membership(manifest, gone).unwrap_or_else(|_| manifest.next_membership())
    }

    /// Chooses a membership change and prepares it.
    pub(crate) fn begin_membership_change(&mut self) {
        let Some(writer) = self.writer() else { return };
        if !self.config.regroup
            || self.config.kind.is_managed()
            || self.is_changing_membership(writer)
        {
            return;
        }
        self.ask_copies(writer);
        if let Some(change) = self.choose_change() {
            self.note(format_args!("{writer} prepares {change:?}"));
            self.with_rebalancer(writer, |it, volume| {
                it.begin(change, volume).and_then(|()| it.step(volume))
            });
        }
    }

    /// Runs a round of a managed run. No zone leaves the quorum if that would exceed the fault model.
    pub(crate) fn rebalance(&mut self, writer: InstanceId, mut past_narrow_after: NodeSet) {
        if self.is_changing_membership(writer) {
            self.ask_all_copies(writer);
        }
        let change = next_quorum_change(&self.meta.latest(), past_narrow_after, |_, _| false);
        if matches!(change, Some(QuorumChange::ExcludeZone { nodes, .. }) if !self.may_exclude_zone(nodes))
        {
            past_narrow_after = NodeSet::EMPTY;
        }
        let nodes = self.presence();
        self.with_rebalancer(writer, |it, volume| {
            volume.unresponsive = nodes.unresponsive;
            it.round(volume, &nodes, past_narrow_after)
        });
    }

    /// Runs at each tick of a writer.
    pub(crate) fn continue_membership_change(&mut self, writer: InstanceId) {
        if self.is_changing_membership(writer) {
            self.with_rebalancer(writer, |it, volume| it.step(volume));
        }
    }

    /// Whether this writer has a membership change that is still waiting for its quorums.
    pub(crate) fn is_changing_membership(&self, writer: InstanceId) -> bool {
        let writing = self.instances[&writer].written();
        writing.is_some_and(|it| it.rebalancer.running().is_some())
    }

    /// Calls the rebalancer of the current writer, and checks the copies that it has added. It retries what has failed.
    fn with_rebalancer(
        &mut self,
        writer: InstanceId,
        call: impl FnOnce(&mut Rebalancer, &mut MembershipDriver<'_>) -> Result<(), ()>,
    ) {
        let manifest = Manifest::clone(&self.meta.latest());
        let writing = self.writing_of(writer);
        let Some(writing) = writing.filter(|it| it.writer().epoch() == manifest.epoch) else {
            return;
        };
        let mut rebalancer = std::mem::take(&mut writing.rebalancer);
        let mut volume = MembershipDriver {
            sim: self,
            writer,
            manifest,
            unresponsive: NodeSet::EMPTY,
            newcomers: Vec::new(),
        };
        let _ = call(&mut rebalancer, &mut volume);
        for (pg, to) in volume.newcomers {
            self.repeat_old_acks(to, Some(pg));
            self.check_not_overcounted(writer, to, Some(pg));
        }
        if let Some(writing) = self.writing_of(writer) {
            writing.rebalancer = rebalancer;
        }
    }

    /// During a change, resends the epoch so that each node reports the LSN up to which it is complete. In an idle
    /// group, the writer would otherwise never learn that a new copy has caught up, nor recover a lost acknowledgement.
    fn ask_copies(&mut self, writer: InstanceId) {
        let manifest = self.meta.latest();
        if !manifest.excluded_nodes().is_empty() || !manifest.pgs.iter().all(Membership::settled) {
            self.ask_all_copies(writer);
        }
    }

    fn ask_all_copies(&mut self, writer: InstanceId) {
        if let Some(writing) = self.instances.get_mut(&writer).and_then(Instance::writing) {
            writing.roster.uninstalled = writing
                .roster
                .uninstalled
                .union(self.meta.latest().nodes_in_groups());
        }
    }

    /// Chooses the next membership change. Changes in progress come first, and no new one starts after the faults end.
    fn choose_change(&mut self) -> Option<Change> {
        let manifest = self.meta.latest();
        let writing = self.instances.get(&self.writer()?)?.written()?;
        let acked = |pg: PgId, node: NodeId| writing.roster.scls.get(&(pg, node)).copied();
        let complete = |pg: PgId, node: NodeId| {
            let pgcl = writing.writer().pgcl(pg);
            pgcl.is_none() || acked(pg, node) >= Some(pgcl)
        };
        let mut groups = (0..).map(PgId).zip(&manifest.pgs);
        if let Some((pg, membership)) = groups.find(|(_, it)| !it.settled()) {
            let (from, to) = membership.moves().next()?;
            let gone = match complete(pg, from) && !self.ending {
                true => NodeSet::one(to),
                // No server is rebuilt while a copy moves.
                false if self.config.servers => self.presence().lost,
                false => NodeSet::EMPTY,
            };
            let step = moves::end(pg, membership, gone, complete)?;
            return Some(Change::Moves(vec![step]));
        }
        match next_quorum_change(&manifest, self.unreachable_nodes(), complete) {
            Some(QuorumChange::ExcludeZone { nodes, .. })
                if self.ending || !self.may_exclude_zone(nodes) =>
            {
                return None;
            }
            Some(change) => return Some(Change::Zones(change)),
            None => {}
        }
        if self.ending || !manifest.excluded_nodes().is_empty() {
            return None;
        }
        // Sometimes exclude a healthy zone. A false suspicion must not affect correctness.
        if self.work.chance(300) {
            let zone = self.work.below(3) as u16;
            let nodes = self
                .nodes_of_zone(zone)
                .intersection(manifest.nodes_in_groups());
            let zone = zone.to_string();
            return self
                .may_exclude_zone(nodes)
                .then_some(Change::Zones(QuorumChange::ExcludeZone { zone, nodes }));
        }
        let pg = PgId(self.work.index(manifest.pgs.len()) as u32);
        let membership: Vec<NodeId> = manifest.membership(pg)?.nodes().iter().collect();
        let from = *self.work.pick(&membership);
        let mates = self.nodes_of_zone(self.zone_of(from)).iter();
        let is_like = |mate: &NodeId| self.tails.contains(*mate) == self.tails.contains(from);
        let free = mates.filter(|mate| !membership.contains(mate) && is_like(mate));
        let free: Vec<NodeId> = free.collect();
        let to = (!free.is_empty()).then(|| *self.work.pick(&free))?;
        let step = moves::begin(&manifest, &Move { pg, from, to })?;
        Some(Change::Moves(vec![step]))
    }

    /// The manifest, as if the moves that the writer is beginning were in it. Unlike the nodes of one process, a machine
    /// may restart while its writer goes on and counts on its new copies.
    pub(crate) fn manifest_with_newcomers(&self) -> Rc<Manifest> {
        let writing = self.writer().and_then(|id| self.instances[&id].written());
        let change = writing.and_then(|it| it.rebalancer.running());
        let (steps, mut manifest) = (change.map_or(&[][..], Change::steps), self.meta.latest());
        for step in steps.iter().filter(|step| step.is_begin) {
            Rc::make_mut(&mut manifest).pgs[step.pg.0 as usize] = step.next.clone();
        }
        manifest
    }

    /// An embedded cluster's open restores only the copies that the manifest names. The nodes of a single machine may
    /// outlive their writer here, so they drop the others when the next one has opened the volume.
    pub(crate) fn drop_unnamed_copies(&mut self) {
        let [machine] = &self.machines[..] else {
            return;
        };
        let (manifest, mut unnamed) = (self.manifest_with_newcomers(), Vec::new());
        for (id, node) in &machine.nodes {
            let is_elsewhere =
                |pg: &&PgId| manifest.membership(**pg).is_some_and(|it| !it.holds(*id));
            unnamed.extend(node.copies.keys().filter(is_elsewhere).map(|pg| (*pg, *id)));
        }
        for (pg, node) in unnamed {
            self.drop_copy(pg, node);
        }
    }

    fn drop_copy(&mut self, pg: PgId, node: NodeId) {
        let machine = &mut self.machines[self.home[&node]];
        if machine.up && machine.leave(node, pg) {
            if let Some(writing) = self.writer().and_then(|id| self.writing_of(id)) {
                writing.roster.drop_copy(pg, node);
                writing.catch_ups.forget(|of, on| (of, on) == (pg, node));
            }
            self.note(format_args!("{node} drops {pg}"));
        }
    }

    /// The nodes whose outgoing links are cut or whose machine is down.
    pub(crate) fn unreachable_nodes(&self) -> NodeSet {
        let silent =
            |(id, home): &(&NodeId, &usize)| self.net.is_cut(**id) || !self.machines[**home].up;
        self.home.iter().filter(silent).map(|(id, _)| *id).collect()
    }

    fn may_exclude_zone(&self, zone: NodeSet) -> bool {
        // Require an intact full copy outside the zone, because log-only copies do not retain records for an excluded
        // zone.
        let keeps_full = !self.config.kind.is_managed()
            || self.full_copy_survives(self.data_loss_nodes.union(zone));
        self.config.beyond || self.data_loss_nodes.difference(zone).len() <= 2 && keeps_full
    }
}
