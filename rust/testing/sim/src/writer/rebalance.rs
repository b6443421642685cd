//! Changes membership under load: zones leave and rejoin the quorum, and copies move between nodes.
//!
//! The driver's duties are those in the headers of `proto::membership` and `control::placement`: the writer needs the quorums of both
//! memberships first, the manifest is written once everything durable has met both, and then the writer needs the next one only.

use aurora_control::moves::Step;
use aurora_control::placement::place_next;
use aurora_control::{Geometry, geometry};
use aurora_proto::{Manifest, Membership, MetaStore, NodeId, NodeSet};
use aurora_redo::PgId;

use crate::env::net::InstanceId;
use crate::injected_bug::InjectedBug;
use crate::world::World;
use crate::writer::instance::Instance;

/// Looks of a writer after which a change that has not met its quorums is given up.
const PATIENCE: u32 = 60;

/// A change of members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// These nodes' places are out.
    Narrow(NodeSet),
    /// All places count.
    Widen,
    /// A node joins beside the one that it is to replace.
    Begin(PgId, NodeId, NodeId),
    /// It has everything: the other one goes.
    Complete(PgId, NodeId, NodeId),
    /// It goes again.
    Revert(PgId, NodeId, NodeId),
    /// What `control::moves` has decided on.
    Steps(Vec<Step>),
}

/// A change that waits for its quorums.
#[derive(Clone, Debug)]
pub(crate) struct Regrouping {
    writer: InstanceId,
    change: Change,
    looks: u32,
    /// The version of the manifest that storage servers must report before their new copies count.
    admission: Option<u64>,
}

impl Change {
    /// The copies that it brings into their groups.
    fn newcomers(&self) -> Vec<(PgId, NodeId)> {
        let begins = self.steps().iter().filter(|step| step.is_begin);
        match *self {
            Change::Begin(pg, _, to) => vec![(pg, to)],
            _ => begins.map(|step| (step.pg, step.leaves)).collect(),
        }
    }

    fn steps(&self) -> &[Step] {
        match self {
            Change::Steps(steps) => steps,
            _ => &[],
        }
    }

    fn made(&self, manifest: &Manifest) -> Option<Manifest> {
        let step = |pg: PgId, next: &dyn Fn(&Membership) -> Option<Membership>| {
            let members = next(manifest.membership(pg)?)?;
            manifest.step_membership(pg, members).ok()
        };
        let next = match *self {
            Change::Narrow(zone) => manifest.without_zone(zone).ok(),
            Change::Widen => manifest.with_all_zones().ok(),
            Change::Begin(pg, from, to) => step(pg, &|m| m.begin_replace(from, to).ok()),
            Change::Complete(pg, from, to) => step(pg, &|m| m.complete(from, to).ok()),
            Change::Revert(pg, from, to) => step(pg, &|m| m.revert(from, to).ok()),
            Change::Steps(ref steps) => {
                let members = steps.iter().map(|step| (step.pg, step.next.clone()));
                manifest.with_members(&members.collect::<Vec<_>>()).ok()
            }
        };
        let newcomers = self.newcomers().into_iter().map(|(_, to)| to);
        let next = next?.with_receiving(NodeSet::EMPTY);
        Some(newcomers.fold(next, Manifest::with_newcomer))
    }
}

/// Groups whose members a manifest changes.
fn changed(now: &Manifest, next: &Manifest) -> Vec<(PgId, Membership)> {
    let pairs = now.pgs.iter().zip(&next.pgs).enumerate();
    pairs
        .filter(|(_, (now, next))| now != next)
        .map(|(pg, (_, next))| (PgId(pg as u32), next.clone()))
        .collect()
}

impl World {
    /// The zone of a node.
    pub(crate) fn zone_of(&self, node: NodeId) -> u16 {
        (u32::from(node.0) * 3 / u32::from(self.config.nodes)) as u16
    }

    pub(crate) fn nodes_of_zone(&self, zone: u16) -> NodeSet {
        let ids = (0..self.config.nodes).map(NodeId);
        ids.filter(|id| self.zone_of(*id) == zone).collect()
    }

    /// Could this node's copies be lost without breaking the promise? Of the places that count in a group, half at the most.
    pub(crate) fn bears(&self, node: NodeId) -> bool {
        if self.config.beyond {
            return true;
        }
        let out = self.meta.latest().out();
        let harmed = self.harmed.with(node);
        let counted = harmed.difference(out).len();
        let room = self.harmed.len() < self.harmed_max() && (out.is_empty() || counted <= 2);
        // A zone that is out has not what tails have given up since.
        room && self.leaves_full(harmed.union(out))
    }

    /// Where there are tails, not any three nodes may go: those of a zone, and one more.
    pub(crate) fn leaves_full(&self, harmed: NodeSet) -> bool {
        let one_more = |zone: u16| harmed.difference(self.nodes_of_zone(zone)).len() <= 1;
        // Once a full copy has left its zone, those may be all three.
        let may_be_all = self.config.across_zones && harmed.difference(self.tails).len() > 2;
        self.tails.is_empty() || (0..3).any(one_more) && !may_be_all
    }

    /// Who is to hold a new group.
    pub(crate) fn members_of_next(&self, manifest: &Manifest) -> Membership {
        if usize::from(self.config.nodes) == manifest.next_members().places.len()
            && !self.config.regroup
        {
            return manifest.next_members();
        }
        let gone = match self.config.kind.is_managed() {
            true => self.presence().lost,
            false => NodeSet::EMPTY,
        };
        let members = place_next(manifest, gone).unwrap_or_else(|_| manifest.next_members());
        let out = manifest.out().intersection(members.nodes());
        members.without_zone(out).unwrap_or(members)
    }

    /// Thinks of a change and prepares it.
    pub(crate) fn begin_regrouping(&mut self) {
        let Some(writer) = self.writer() else { return };
        if !self.config.regroup || self.config.kind.is_managed() || self.is_regrouping(writer) {
            return;
        }
        self.ask_members(writer);
        if let Some(change) = self.think_of_change() {
            self.prepare_change(writer, change);
        }
    }

    /// Whether a change of this writer's waits for its quorums.
    pub(crate) fn is_regrouping(&self, writer: InstanceId) -> bool {
        self.regrouping.as_ref().is_some_and(|r| r.writer == writer)
    }

    pub(crate) fn prepare_change(&mut self, writer: InstanceId, change: Change) {
        let (newcomers, mut admission) = (change.newcomers(), None);
        for &(pg, to) in &newcomers {
            if self.servers.is_some() {
                admission = self.announce(writer, to);
                if admission.is_none() {
                    return;
                }
                continue;
            }
            // An empty copy, which takes part from now on and counts for nothing.
            let machine = &mut self.machines[self.home[&to]];
            let Some(node) = machine.alive(to) else {
                return;
            };
            node.copy(pg);
        }
        self.note(format_args!("{writer} prepares {change:?}"));
        self.regrouping = Some(Regrouping {
            writer,
            change,
            looks: 0,
            admission,
        });
        self.regroup();
        if admission.is_none() {
            self.check_newcomers(writer, &newcomers);
        }
    }

    fn check_newcomers(&mut self, writer: InstanceId, newcomers: &[(PgId, NodeId)]) {
        for &(pg, to) in newcomers {
            self.repeat_old_acks(to, Some(pg));
            self.check_counted(writer, to, Some(pg));
        }
    }

    /// Whether the change that waits may go on. It is given up if its newcomers do not report in time.
    fn admit_newcomers(&mut self) -> bool {
        let Some(mut waiting) = self.regrouping.take() else {
            return false;
        };
        if let Some(version) = waiting.admission {
            let newcomers = waiting.change.newcomers();
            waiting.looks += 1;
            if self.admit(waiting.writer, &newcomers, version) {
                (waiting.admission, waiting.looks) = (None, 0);
                self.check_newcomers(waiting.writer, &newcomers);
            } else if waiting.looks > PATIENCE {
                return false;
            }
        }
        self.regrouping.insert(waiting).admission.is_none()
    }

    /// Who fills up gets it from its peers, and the writer, which has nothing to send to a quiet group, hears nothing of it unless it
    /// asks, and nothing of those whose answers were lost: a node that has the epoch answers with what its copies have.
    fn ask_members(&mut self, writer: InstanceId) {
        let manifest = self.meta.latest();
        if !manifest.out().is_empty() || !manifest.pgs.iter().all(Membership::settled) {
            self.ask_all_members(writer);
        }
    }

    pub(crate) fn ask_all_members(&mut self, writer: InstanceId) {
        if let Some(writing) = self.instances.get_mut(&writer).and_then(Instance::writing) {
            writing.roster.uninstalled = writing
                .roster
                .uninstalled
                .union(self.meta.latest().members());
        }
    }

    /// What is under way is ended before something else begins. In the end, nothing else does.
    fn think_of_change(&mut self) -> Option<Change> {
        let manifest = self.meta.latest();
        let writing = self.instances.get(&self.writer()?)?.written()?;
        let told = |pg: PgId, node: NodeId| writing.roster.scls.get(&(pg, node)).copied();
        let complete = |pg: PgId, node: NodeId| {
            let pgcl = writing.writer().pgcl(pg);
            let bug = self.config.bug == Some(InjectedBug::StepUnsettled);
            bug || pgcl.is_none() || told(pg, node) >= Some(pgcl)
        };
        let moving = manifest.pgs.iter().enumerate().find_map(|(pg, members)| {
            let (from, to) = members.moves().next()?;
            Some((PgId(pg as u32), from, to))
        });
        if let Some((pg, from, to)) = moving {
            return match (complete(pg, to), complete(pg, from)) {
                (true, _) => Some(Change::Complete(pg, from, to)),
                (false, true) if !self.ending => Some(Change::Revert(pg, from, to)),
                _ => None,
            };
        }
        let away = self.silent();
        match geometry(&manifest, away, complete) {
            Some(Geometry::Widen { .. }) => return Some(Change::Widen),
            Some(Geometry::Narrow { nodes, .. }) if !self.ending => {
                return self.may_narrow(nodes).then_some(Change::Narrow(nodes));
            }
            _ => {}
        }
        if self.ending || !manifest.out().is_empty() {
            return None;
        }
        // A zone may be taken for away that is not: what is told must be right all the same.
        if self.work.chance(300) {
            let zone = self.work.below(3) as u16;
            let nodes = self.nodes_of_zone(zone).intersection(manifest.members());
            return self.may_narrow(nodes).then_some(Change::Narrow(nodes));
        }
        let pg = PgId(self.work.index(manifest.pgs.len()) as u32);
        let members: Vec<NodeId> = manifest.membership(pg)?.nodes().iter().collect();
        let from = *self.work.pick(&members);
        let mates = self.nodes_of_zone(self.zone_of(from)).iter();
        let is_like = |mate: &NodeId| self.tails.contains(*mate) == self.tails.contains(from);
        let free = mates.filter(|mate| !members.contains(mate) && is_like(mate));
        let free: Vec<NodeId> = free.collect();
        (!free.is_empty()).then(|| Change::Begin(pg, from, *self.work.pick(&free)))
    }

    /// Copies of groups that went to other nodes go, and what is in no manifest yet where its change was given up. As in the product, whoever
    /// does this sees all nodes.
    pub(crate) fn leave_groups(&mut self) {
        if !self.config.regroup || self.servers.is_some() {
            return;
        }
        let latest = self.meta.latest();
        let coming = self.regrouping.as_ref().map(|r| r.change.newcomers());
        let coming = coming.unwrap_or_default();
        let mut gone = Vec::new();
        for machine in self.machines.iter_mut().filter(|machine| machine.up) {
            for (pg, members) in (0..).map(PgId).zip(&latest.pgs) {
                let elsewhere = |id: &NodeId| !members.holds(*id) && !coming.contains(&(pg, *id));
                for id in machine.ids.iter().filter(elsewhere) {
                    gone.extend(machine.leave(id, pg).then_some((pg, id)));
                }
            }
        }
        let writer = self.writer().and_then(|id| self.instances.get_mut(&id));
        if let Some(writing) = writer.and_then(Instance::writing) {
            for (pg, node) in &gone {
                writing.roster.drop_copy(*pg, *node);
            }
        }
        if !gone.is_empty() {
            self.note(format_args!("copies go: {gone:?}"));
        }
    }

    /// Nodes that hear nothing, or are on machines that do not run.
    pub(crate) fn silent(&self) -> NodeSet {
        let silent =
            |(id, home): &(&NodeId, &usize)| self.net.is_cut(**id) || !self.machines[**home].up;
        self.home.iter().filter(silent).map(|(id, _)| *id).collect()
    }

    pub(crate) fn may_narrow(&self, zone: NodeSet) -> bool {
        // Tails do not keep for a zone that is out what it lacks.
        let keeps_full =
            !self.config.kind.is_managed() || self.leaves_full(self.harmed.union(zone));
        self.config.beyond || self.harmed.difference(zone).len() <= 2 && keeps_full
    }

    /// Goes on with the change that waits: the writer's periodic work.
    pub(crate) fn regroup(&mut self) {
        if !self.admit_newcomers() {
            return;
        }
        let Some(Regrouping { writer, change, .. }) = self.regrouping.clone() else {
            return;
        };
        let latest = self.meta.latest();
        let Some(next) = change.made(&latest) else {
            self.regrouping = None;
            return;
        };
        let Some(writing) = self.instances.get_mut(&writer).and_then(Instance::writing) else {
            self.regrouping = None;
            return;
        };
        let groups = changed(&latest, &next);
        if writing.writer().epoch() != latest.epoch {
            self.regrouping = None;
            return;
        }
        let skip = self.config.bug == Some(InjectedBug::StepUnsettled);
        for (pg, members) in groups.iter().filter(|_| !skip) {
            if !writing.writer().is_preparing(*pg) {
                writing.writer().prepare(*pg, members.clone());
            }
        }
        let settled = groups.iter().all(|(pg, _)| writing.writer().settled(*pg));
        let applies = change.steps().iter().all(|step| step.applies(&latest));
        let done = applies && (settled || skip) && self.meta.cas(latest.version, &next).is_ok();
        if done {
            for node in groups.iter().flat_map(|(_, members)| members.nodes()) {
                writing.roster.uninstalled.insert(node);
            }
            writing.roster.manifest = next.clone();
        }
        let given_up = !done && self.regrouping.as_ref().is_some_and(|r| r.looks > PATIENCE);
        let ends = done || given_up || !applies;
        if let Some(waiting) = &mut self.regrouping {
            waiting.looks += 1;
        }
        if !ends {
            return;
        }
        self.regrouping = None;
        let kept = if done { &next } else { &latest };
        let (from, mut to) = (writing.writer().vdl(), None);
        for (pg, _) in groups {
            if let Some(members) = kept.membership(pg) {
                let moved = writing.writer().set_membership(pg, members.clone());
                to = moved.or(to);
            }
        }
        if done {
            self.count_moves(&latest, change.steps());
        }
        let what = if done { "makes" } else { "gives up" };
        self.note(format_args!("{writer} {what} {change:?}"));
        self.check_quorum_of_opening(from);
        if let Some(to) = to {
            self.on_step(writer, crate::writer::instance::Step::Durable { from, to });
        }
    }
}
