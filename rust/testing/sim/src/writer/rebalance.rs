//! Drives [`MembershipChange`] under load: zones leave and rejoin the quorum, and copies move between nodes.

use aurora_control::moves::Step;
use aurora_control::nodes::next_membership;
use aurora_control::{QuorumChange, next_quorum_change};
use aurora_coordinator::{Change, Groups, MembershipChange, Outcome};
use aurora_proto::{Manifest, Membership, MetaStore, NodeId, NodeSet};
use aurora_redo::PgId;

use crate::env::net::InstanceId;
use crate::simulation::Simulation;
use crate::writer::instance::{self, Instance, Phase};

/// A membership change in progress, and the writer that started it.
pub(crate) type PendingMembershipChange = (InstanceId, MembershipChange);

/// The simulator's implementation of [`Groups`], for the current writer.
struct MembershipDriver<'w> {
    sim: &'w mut Simulation,
    writer: InstanceId,
    manifest: Manifest,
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
        // Drop any stale copy first. The node still has one if its machine was down when an earlier copy moved away.
        self.sim.drop_copy(pg, node);
        let machine = &mut self.sim.machines[self.sim.home[&node]];
        machine.alive(node).ok_or(())?.copy(pg);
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
        match self.sim.instances.get_mut(&self.writer) {
            Some(Instance {
                phase: Phase::Writing(it),
                watch,
                ..
            }) => watch.fleet.admit(&mut it.roster, copies, version),
            _ => false,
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
            self.prepare_change(writer, change);
        }
    }

    /// Whether this writer has a membership change that is still waiting for its quorums.
    pub(crate) fn is_changing_membership(&self, writer: InstanceId) -> bool {
        self.membership_change
            .as_ref()
            .is_some_and(|(by, _)| *by == writer)
    }

    /// Returns the handle through which `writer` changes memberships, or `None` if it is no longer the current writer.
    fn membership_driver(&mut self, writer: InstanceId) -> Option<MembershipDriver<'_>> {
        let manifest = self.meta.latest();
        let epoch = self.writing_of(writer)?.writer().epoch();
        (epoch == manifest.epoch).then_some(MembershipDriver {
            sim: self,
            writer,
            manifest: (*manifest).clone(),
        })
    }

    pub(crate) fn prepare_change(&mut self, writer: InstanceId, change: Change) {
        self.note(format_args!("{writer} prepares {change:?}"));
        let begin = |mut it: MembershipDriver<'_>| MembershipChange::begin(change, &mut it).ok();
        let Some(begun) = self.membership_driver(writer).and_then(begin) else {
            return;
        };
        let newcomers = begun.is_admitted().then(|| begun.change().newcomers());
        self.membership_change = Some((writer, begun));
        self.regroup();
        self.check_newcomers(writer, &newcomers.unwrap_or_default());
    }

    fn check_newcomers(&mut self, writer: InstanceId, newcomers: &[(PgId, NodeId)]) {
        for &(pg, to) in newcomers {
            self.repeat_old_acks(to, Some(pg));
            self.check_not_overcounted(writer, to, Some(pg));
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

    pub(crate) fn ask_all_copies(&mut self, writer: InstanceId) {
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
        let moving = manifest
            .pgs
            .iter()
            .enumerate()
            .find_map(|(pg, membership)| {
                let (from, to) = membership.moves().next()?;
                Some((PgId(pg as u32), from, to))
            });
        if let Some((pg, from, to)) = moving {
            let membership = manifest.membership(pg)?;
            let (next, leaves) = match (complete(pg, to), complete(pg, from)) {
                (true, _) => (membership.complete(from, to), from),
                // No server is rebuilt while a copy moves.
                _ if self.config.servers && self.presence().lost.contains(to) => {
                    (membership.revert(from, to), to)
                }
                (false, true) if !self.ending => (membership.revert(from, to), to),
                _ => return None,
            };
            return Some(one_step(pg, next.ok()?, leaves, false));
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
        let next = manifest.membership(pg)?.begin_replace(from, to).ok()?;
        Some(one_step(pg, next, to, true))
    }

    /// Drops copies from nodes that are not in their group. Such a copy remains if its machine missed the
    /// removal, or if the writer did not finish it. Production does this cleanup when it opens a cluster.
    pub(crate) fn leave_groups(&mut self) {
        if !self.config.regroup {
            return;
        }
        let coming = (self.membership_change.as_ref()).map(|(_, it)| it.change().newcomers());
        let (coming, all): (_, NodeSet) = (
            coming.unwrap_or_default(),
            self.home.keys().copied().collect(),
        );
        for (pg, membership) in (0..).map(PgId).zip(self.meta.latest().pgs.clone()) {
            let elsewhere = all.difference(membership.nodes()).iter();
            for node in elsewhere.filter(|id| !coming.contains(&(pg, *id))) {
                self.drop_copy(pg, node);
            }
        }
    }

    fn drop_copy(&mut self, pg: PgId, node: NodeId) {
        let machine = &mut self.machines[self.home[&node]];
        if machine.up && machine.leave(node, pg) {
            if let Some(writing) = self.writer().and_then(|id| self.writing_of(id)) {
                writing.roster.drop_copy(pg, node);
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

    pub(crate) fn may_exclude_zone(&self, zone: NodeSet) -> bool {
        // Require an intact full copy outside the zone, because log-only copies do not retain records for an excluded
        // zone.
        let keeps_full = !self.config.kind.is_managed()
            || self.full_copy_survives(self.data_loss_nodes.union(zone));
        self.config.beyond || self.data_loss_nodes.difference(zone).len() <= 2 && keeps_full
    }

    /// Advances the pending membership change. Runs at each writer tick.
    pub(crate) fn regroup(&mut self) {
        let Some((writer, mut change)) = self.membership_change.take() else {
            return;
        };
        let was_admitted = change.is_admitted();
        let Some(outcome) = self
            .membership_driver(writer)
            .map(|mut it| change.step(&mut it))
        else {
            return;
        };
        if !was_admitted && change.is_admitted() {
            self.check_newcomers(writer, &change.change().newcomers());
        }
        match outcome {
            Ok(Outcome::Waiting) | Err(()) => self.membership_change = Some((writer, change)),
            Ok(Outcome::GivenUp) => self.note(format_args!("{writer} gives up {change:?}")),
            Ok(Outcome::Made(before)) => {
                self.note(format_args!("{writer} makes {change:?}"));
                if self.config.kind.is_managed() {
                    self.count_moves(&before, change.change().steps());
                }
            }
        }
    }
}

fn one_step(pg: PgId, next: Membership, leaves: NodeId, is_begin: bool) -> Change {
    Change::Moves(vec![Step {
        pg,
        next,
        leaves,
        is_begin,
    }])
}
