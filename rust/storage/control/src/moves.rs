//! Schedules the moves of copies between nodes: which start next, and which are completed or reverted.
//!
//! [`crate::placement`] decides where copies belong, and `aurora_coordinator::Rebalancer` executes the steps.

use std::collections::BTreeSet;

use aurora_page::{inject_bug, invariant, mark};
use aurora_proto::{Manifest, Membership, NodeId, NodeSet, QuorumSlot};
use aurora_redo::PgId;

use crate::displaced;
use crate::placement::{Move, rebalance_volume, without_spare};
use crate::repair::sort_by_urgency;

/// The maximum number of groups with a move in progress. Each move adds I/O on two nodes that also serve requests.
pub const MOVING_MAX: usize = 8;

/// The availability of the nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Availability {
    /// Nodes that are not acknowledging writes, for any reason.
    pub unresponsive: NodeSet,
    /// Nodes whose data is gone.
    pub lost: NodeSet,
    /// Nodes that have been unresponsive for so long that their copies should move elsewhere.
    pub long_unresponsive: NodeSet,
    /// Whether a copy may move to another zone when its own has too few nodes. See [`crate::displaced`].
    pub across_zones: bool,
}

/// A change of the nodes of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The group.
    pub pg: PgId,
    /// Its nodes afterwards.
    pub next: Membership,
    /// The node whose copy is dropped after this step. If the step begins a move, this is the target, whose copy is
    /// dropped if the step is aborted.
    pub leaves: NodeId,
    /// True if the step begins a move, and false if it completes or reverts one.
    pub is_begin: bool,
}

impl Step {
    /// Whether the step is still valid. Its target may have been drained or removed while the step waited for its
    /// quorums.
    pub fn applies(&self, manifest: &Manifest) -> bool {
        let stays = |id| manifest.node(id).is_some() && !manifest.draining().contains(id);
        let now = manifest.membership(self.pg);
        now.is_some_and(|now| now.epoch + 1 == self.next.epoch)
            && (!self.is_begin || stays(self.leaves))
    }
}

/// The inputs of a plan. The plan is recomputed when they change.
#[derive(Clone, Debug, PartialEq)]
struct PlanInputs {
    nodes: NodeSet,
    leaving: NodeSet,
    stranded: NodeSet,
    unresponsive: NodeSet,
    groups: usize,
}

/// Chooses membership steps. It caches its plan between calls, because planning visits every copy of the volume.
#[derive(Clone, Debug, Default)]
pub struct Mover {
    planned: Vec<Move>,
    /// `None` while there is no valid plan.
    inputs: Option<PlanInputs>,
    /// The groups that the plan omits, because they had a move in progress when it was computed.
    omitted_groups: Vec<PgId>,
    /// The sum of the membership epochs when the plan was made: every step raises it.
    epochs: u64,
}

impl Mover {
    /// The number of moves that are in progress or planned.
    pub fn pending(&self, manifest: &Manifest) -> usize {
        let planned = self
            .planned
            .iter()
            .filter(|next| is_not_started(manifest, next));
        groups_being_moved(manifest).count() + planned.count()
    }

    /// The steps to take now, at most one per group. Running moves are finished before new ones start.
    /// `has_all(group, node)` says whether a copy has every durable record.
    pub fn next_steps(
        &mut self,
        manifest: &Manifest,
        nodes: &Availability,
        has_all: impl Fn(PgId, NodeId) -> bool,
    ) -> Vec<Step> {
        let gone = nodes.lost.union(nodes.long_unresponsive);
        let ends = groups_being_moved(manifest)
            .filter_map(|(pg, membership)| end(pg, membership, gone, &has_all));
        let mut steps: Vec<Step> = ends.collect();
        // A plan assumes that every started move completes, so a revert invalidates it. Comparing the inputs is not
        // enough, because the revert's cause may be gone by the next check.
        if steps.iter().any(|step| reverts(manifest, step)) {
            mark!("a reverted move ends a plan" if !self.planned.is_empty());
            self.inputs = None;
        }
        let free_slots = MOVING_MAX.saturating_sub(groups_being_moved(manifest).count());
        // Start no new moves while a recently lost node awaits its rebuild, which requires that no move is in progress.
        let awaits_rebuild = !nodes.lost.is_subset(nodes.long_unresponsive);
        if !steps.is_empty()
            || free_slots == 0
            || awaits_rebuild
            || !manifest.excluded_nodes().is_empty()
        {
            return steps;
        }
        self.plan(manifest, nodes);
        // Sort on every call: a group with two copies to move becomes less urgent after the first move.
        sort_by_urgency(&mut self.planned, |next| {
            let membership = manifest.pgs[next.pg.0 as usize].nodes();
            membership.difference(nodes.unresponsive).len()
        });
        for next in &self.planned {
            if steps.len() < free_slots && steps.iter().all(|step| step.pg != next.pg) {
                steps.extend(begin(manifest, next));
            }
        }
        steps
    }

    /// Recomputes the plan, unless the cached one is still valid.
    fn plan(&mut self, manifest: &Manifest, nodes: &Availability) {
        inject_bug!(ReplacedAtOnce => let nodes = &Availability { long_unresponsive: nodes.unresponsive, ..*nodes });
        inject_bug!(ZoneNeverLeft => let nodes = &Availability { across_zones: false, ..*nodes });
        inject_bug!(ZoneLeftUnasked => let nodes = &Availability { across_zones: true, ..*nodes });
        inject_bug!(DrainIgnored => let manifest = &manifest.clone().with_draining(NodeSet::EMPTY));
        let stranded = without_spare(manifest, nodes.long_unresponsive);
        let inputs = PlanInputs {
            nodes: manifest.nodes.iter().map(|info| info.id).collect(),
            leaving: manifest
                .draining()
                .union(nodes.long_unresponsive.difference(stranded)),
            stranded,
            unresponsive: nodes.unresponsive,
            groups: manifest.pgs.len(),
        };
        let epochs = manifest.pgs.iter().map(|pg| pg.epoch).sum();
        self.planned.retain(|next| is_not_started(manifest, next));
        let is_exhausted = self.planned.is_empty() && epochs != self.epochs;
        let mut omitted_groups = self
            .omitted_groups
            .iter()
            .filter_map(|pg| manifest.membership(*pg));
        let omits_movable_group = omitted_groups
            .any(|pg| pg.settled() && !pg.nodes().intersection(inputs.leaving).is_empty());
        if self.inputs.as_ref() == Some(&inputs) && !is_exhausted && !omits_movable_group {
            return;
        }
        let mut planned = rebalance_volume(manifest, inputs.leaving)
            .or_else(|_| rebalance_volume(manifest, manifest.draining()))
            .unwrap_or_default();
        planned.retain(|next| !nodes.unresponsive.contains(next.to));
        // A group with a planned move inside a zone is considered for a move between zones only after that move.
        let busy: BTreeSet<PgId> = planned.iter().map(|next| next.pg).collect();
        let others = displaced::moves(
            manifest,
            inputs.leaving.union(stranded),
            nodes.unresponsive,
            nodes.across_zones,
        );
        planned.extend(others.into_iter().filter(|next| !busy.contains(&next.pg)));
        *self = Mover {
            planned,
            inputs: Some(inputs),
            omitted_groups: groups_being_moved(manifest).map(|(pg, _)| pg).collect(),
            epochs,
        };
    }
}

fn groups_being_moved(manifest: &Manifest) -> impl Iterator<Item = (PgId, &Membership)> {
    let groups = (0..).map(PgId).zip(&manifest.pgs);
    groups.filter(|(_, membership)| !membership.settled())
}

/// Whether a planned move has yet to begin.
fn is_not_started(manifest: &Manifest, next: &Move) -> bool {
    let membership = manifest.membership(next.pg);
    membership
        .is_some_and(|pg| pg.slots.contains(&QuorumSlot::Held(next.from)) && !pg.holds(next.to))
}

/// Whether a step cancels a move by dropping its target.
fn reverts(manifest: &Manifest, step: &Step) -> bool {
    let membership = manifest.membership(step.pg);
    membership.is_some_and(|pg| pg.moves().any(|(_, to)| to == step.leaves))
}

/// The step that begins a move, unless the group has one already.
pub fn begin(manifest: &Manifest, &Move { pg, from, to }: &Move) -> Option<Step> {
    let membership = manifest
        .membership(pg)
        .filter(|membership| membership.settled())?;
    let next = membership.begin_replace(from, to).ok()?;
    invariant!(
        membership.nodes().is_subset(next.nodes()),
        "[14] a move of {pg} begins by dropping a node"
    );
    Some(Step {
        pg,
        next,
        leaves: to,
        is_begin: true,
    })
}

/// The step that completes a running move, or else reverts it if its target is `gone`.
pub fn end(
    pg: PgId,
    membership: &Membership,
    gone: NodeSet,
    has_all: impl Fn(PgId, NodeId) -> bool,
) -> Option<Step> {
    membership.moves().find_map(|(from, to)| {
        let (next, leaves) = if has_all(pg, to) {
            (membership.complete(from, to), from)
        } else if gone.contains(to) {
            // Revert the move even if its source node is lost too, because no node can be rebuilt while a move is in
            // progress.
            (membership.revert(from, to), to)
        } else {
            return None;
        };
        let next = next.ok()?;
        invariant!(
            membership.nodes().without(leaves).is_subset(next.nodes()),
            "[14] a move of {pg} ends by dropping more than {leaves}"
        );
        Some(Step {
            pg,
            next,
            leaves,
            is_begin: false,
        })
    })
}
