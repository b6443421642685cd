//! Which copies begin to move next, and how moves under way end. [`crate::placement`] says where copies belong.
//!
//! `aurora_coordinator::MemberChange` makes the steps.

use std::collections::BTreeSet;

use aurora_proto::{Manifest, Membership, NodeId, NodeSet, Place};
use aurora_redo::PgId;

use crate::displaced;
use crate::placement::{Move, rebalance_volume, without_spare};
use crate::repair::by_need;

/// Groups of which a copy moves at a time: each has a source and a receiver that have other work too.
pub const MOVING_MAX: usize = 8;

/// How the nodes are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Presence {
    /// Those that acknowledge nothing now, for whatever reason.
    pub mute: NodeSet,
    /// Those whose copies are gone.
    pub lost: NodeSet,
    /// Those that have been mute for so long that others are to take their copies.
    pub away: NodeSet,
    /// Whether those may be nodes of another zone, where their own has too few: see [`crate::displaced`].
    pub across_zones: bool,
}

/// A change of the members of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The group.
    pub pg: PgId,
    /// Its members afterwards.
    pub next: Membership,
    /// Whose copy goes: with the step, or if it begins a move, when it is given up.
    pub leaves: NodeId,
    /// Whether it begins a move.
    pub is_begin: bool,
}

impl Step {
    /// Whether it can still be made. Its newcomer may have been drained or removed while it waited for its quorums.
    pub fn applies(&self, manifest: &Manifest) -> bool {
        let stays = |id| manifest.node(id).is_some() && !manifest.draining().contains(id);
        let now = manifest.membership(self.pg);
        now.is_some_and(|now| now.epoch + 1 == self.next.epoch)
            && (!self.is_begin || stays(self.leaves))
    }
}

/// What a plan was made for.
#[derive(Debug, PartialEq)]
struct Facts {
    nodes: NodeSet,
    leaving: NodeSet,
    stranded: NodeSet,
    mute: NodeSet,
    groups: usize,
}

/// Decides on steps. It keeps its plan between calls, because making one looks at every copy of the volume.
#[derive(Debug, Default)]
pub struct Mover {
    planned: Vec<Move>,
    /// None while no plan holds.
    facts: Option<Facts>,
    /// Groups that the plan leaves out, because they were moving.
    left_out: Vec<PgId>,
    /// The sum of the membership epochs when the plan was made: every step raises it.
    epochs: u64,
}

impl Mover {
    /// Moves that are under way or planned.
    pub fn pending(&self, manifest: &Manifest) -> usize {
        let planned = self.planned.iter().filter(|next| is_open(manifest, next));
        moving(manifest).count() + planned.count()
    }

    /// The steps to take now, one for a group at the most. What can end does so before anything begins. `has_all(group, node)` says
    /// whether a copy has everything that is durable.
    pub fn next_steps(
        &mut self,
        manifest: &Manifest,
        nodes: &Presence,
        has_all: impl Fn(PgId, NodeId) -> bool,
    ) -> Vec<Step> {
        let ends = moving(manifest).filter_map(|(pg, members)| end(pg, members, nodes, &has_all));
        let mut steps: Vec<Step> = ends.collect();
        // A plan counts every move that has begun as complete. What makes one go back may be over before the facts are looked at again.
        if steps.iter().any(|step| reverts(manifest, step)) {
            self.facts = None;
        }
        let room = MOVING_MAX.saturating_sub(moving(manifest).count());
        // Who was lost just now is made anew first, which takes groups that stand still.
        let is_waited_for = !nodes.lost.is_subset(nodes.away);
        if !steps.is_empty() || room == 0 || is_waited_for || !manifest.out().is_empty() {
            return steps;
        }
        self.plan(manifest, nodes);
        // Each time: a group of which two copies are to move is less in need after the first.
        by_need(&mut self.planned, |next| {
            let members = manifest.pgs[next.pg.0 as usize].nodes();
            members.difference(nodes.mute).len()
        });
        for next in &self.planned {
            if steps.len() < room && steps.iter().all(|step| step.pg != next.pg) {
                steps.extend(begin(manifest, next));
            }
        }
        steps
    }

    /// Makes a new plan, unless the last one holds.
    fn plan(&mut self, manifest: &Manifest, nodes: &Presence) {
        let stranded = without_spare(manifest, nodes.away);
        let facts = Facts {
            nodes: manifest.nodes.iter().map(|info| info.id).collect(),
            leaving: manifest.draining().union(nodes.away.difference(stranded)),
            stranded,
            mute: nodes.mute,
            groups: manifest.pgs.len(),
        };
        let epochs = manifest.pgs.iter().map(|pg| pg.epoch).sum();
        self.planned.retain(|next| is_open(manifest, next));
        let is_used_up = self.planned.is_empty() && epochs != self.epochs;
        let mut left_out = self
            .left_out
            .iter()
            .filter_map(|pg| manifest.membership(*pg));
        let misses_one =
            left_out.any(|pg| pg.settled() && !pg.nodes().intersection(facts.leaving).is_empty());
        if self.facts.as_ref() == Some(&facts) && !is_used_up && !misses_one {
            return;
        }
        let mut planned = rebalance_volume(manifest, facts.leaving)
            .or_else(|_| rebalance_volume(manifest, manifest.draining()))
            .unwrap_or_default();
        planned.retain(|next| !nodes.mute.contains(next.to));
        // A group that moves within its zones is looked at again afterwards.
        let busy: BTreeSet<PgId> = planned.iter().map(|next| next.pg).collect();
        let others = displaced::moves(
            manifest,
            facts.leaving.union(stranded),
            nodes.mute,
            nodes.across_zones,
        );
        planned.extend(others.into_iter().filter(|next| !busy.contains(&next.pg)));
        *self = Mover {
            planned,
            facts: Some(facts),
            left_out: moving(manifest).map(|(pg, _)| pg).collect(),
            epochs,
        };
    }
}

fn moving(manifest: &Manifest) -> impl Iterator<Item = (PgId, &Membership)> {
    let groups = (0..).map(PgId).zip(&manifest.pgs);
    groups.filter(|(_, members)| !members.settled())
}

/// Whether a planned move has yet to begin.
fn is_open(manifest: &Manifest, next: &Move) -> bool {
    let members = manifest.membership(next.pg);
    members.is_some_and(|pg| pg.places.contains(&Place::Held(next.from)) && !pg.holds(next.to))
}

/// Whether a step ends a move without its newcomer.
fn reverts(manifest: &Manifest, step: &Step) -> bool {
    let members = manifest.membership(step.pg);
    members.is_some_and(|pg| pg.moves().any(|(_, to)| to == step.leaves))
}

fn begin(manifest: &Manifest, &Move { pg, from, to }: &Move) -> Option<Step> {
    let members = manifest
        .membership(pg)
        .filter(|members| members.settled())?;
    Some(Step {
        pg,
        next: members.begin_replace(from, to).ok()?,
        leaves: to,
        is_begin: true,
    })
}

/// How a move under way ends, if it can by now.
fn end(
    pg: PgId,
    members: &Membership,
    nodes: &Presence,
    has_all: impl Fn(PgId, NodeId) -> bool,
) -> Option<Step> {
    members.moves().find_map(|(from, to)| {
        let (next, leaves) = if has_all(pg, to) {
            (members.complete(from, to), from)
        } else if nodes.lost.union(nodes.away).contains(to) {
            // Also back to one that is lost: no node is made anew while a group moves.
            (members.revert(from, to), to)
        } else {
            return None;
        };
        Some(Step {
            pg,
            next: next.ok()?,
            leaves,
            is_begin: false,
        })
    })
}
