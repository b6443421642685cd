//! Copies go from node to node while the cluster is open: a node that was added gets its share, one that is to go loses what it has, and what
//! a lost or silent node had is made anew on others of its zone when its own place cannot be used.
//!
//! ```text
//!   begin      the newcomer has an empty copy, and the quorums of both memberships are needed; what is durable has met both; CAS [4]
//!   fill       pages from several peers, each compared with another peer's, as for a node that was made anew
//!   complete   it has everything: the same way to the membership without the other one, whose copy goes
//!   revert     it was lost before that: the same way back
//! ```
//! `control::placement` says what moves. Commits go on all the while: four of the five others are a quorum of either membership [14].

use std::collections::VecDeque;

use aurora_control::{Move, rebalance_volume};
use aurora_proto::{Manifest, Membership, NodeId, NodeSet, VolumeState};
use aurora_redo::PgId;
use parking_lot::Mutex;

use crate::Error;
use crate::cluster::Shared;
use crate::silence::without_spare;

/// Groups of which a copy moves at a time: each has a source and a receiver that have other work too.
const MOVING_MAX: usize = 8;
/// After so many looks a change that has not met its quorums is given up. Another one may.
const LOOKS_MAX: u32 = 100;

/// What is to move, and the changes of members that wait for their quorums.
#[derive(Default)]
pub(crate) struct Rearranging(Mutex<State>);

#[derive(Default)]
struct State {
    steps: Vec<Step>,
    looks: u32,
    /// Whether a manifest with the steps was written is not known: both quorums are needed until one is.
    in_doubt: bool,
    planned: VecDeque<Move>,
    /// Who was away for long when they were planned.
    away: NodeSet,
    /// For these the loads were found to be even.
    even: Option<Facts>,
}

/// What decides who has which copies.
#[derive(Clone, PartialEq)]
struct Facts {
    nodes: NodeSet,
    leaving: NodeSet,
    groups: usize,
}

/// A change of the members of a group.
struct Step {
    pg: PgId,
    next: Membership,
    /// Whose copy goes: with it, or if it begins a move, when it is given up.
    leaves: NodeId,
    is_begin: bool,
}

impl Rearranging {
    /// Copies that are still to begin moving.
    pub(crate) fn planned(&self) -> usize {
        self.0.lock().planned.len()
    }
}

impl Shared {
    /// Takes the next steps. The caller does the background's work, so no branch begins meanwhile.
    pub(crate) fn rearrange(&self) -> Result<(), Error> {
        if self.volume.failure().is_some() {
            return Ok(());
        }
        // Held to the end: the volume does not grow, and nobody else changes the manifest.
        let mut meta = self.meta.lock();
        let manifest = &meta.manifest;
        if manifest.state != VolumeState::Open || !manifest.is_spread() {
            return Ok(());
        }
        self.fill_newcomers(manifest);
        let mut state = self.rearranging.0.lock();
        let state = &mut *state;
        self.think(manifest, state)?;
        if state.steps.is_empty() {
            return Ok(());
        }
        let pairs = |step: &Step| (step.pg, step.next.clone());
        let members: Vec<(PgId, Membership)> = state.steps.iter().map(pairs).collect();
        if !self.volume.prepare_members(&members) {
            state.looks += 1;
            if state.looks > LOOKS_MAX && !state.in_doubt {
                self.give_up(manifest, std::mem::take(&mut state.steps));
            }
            return Ok(());
        }
        let next = manifest.with_members(&members);
        let next = next.map_err(|error| Error::Corrupt {
            detail: error.to_string(),
        })?;
        let holds = |manifest: &Manifest, id| manifest.pgs.iter().any(|pg| pg.holds(id));
        let draining = manifest.draining().iter();
        let drained: Vec<NodeId> = draining
            .filter(|id| holds(manifest, *id) && !holds(&next, *id))
            .collect();
        state.in_doubt = true;
        let begin = state.steps.iter().filter(|step| step.is_begin);
        let newcomers = begin.map(|step| step.leaves);
        meta.advance(newcomers.fold(next, Manifest::with_newcomer))?;
        self.volume.set_members(&members);
        for step in state.steps.drain(..).filter(|step| !step.is_begin) {
            self.drop_copy(step.pg, step.leaves);
        }
        drained.into_iter().for_each(|id| self.tell_drained(id));
        Ok(())
    }

    /// Finds the next steps, if none is under way.
    fn think(&self, manifest: &Manifest, state: &mut State) -> Result<(), Error> {
        let is_next = |step: &Step| {
            let now = manifest.membership(step.pg);
            now.is_some_and(|now| now.epoch + 1 == step.next.epoch)
        };
        if !state.steps.iter().all(is_next) {
            // A zone went out, or came back, since they were thought of.
            self.give_up(manifest, std::mem::take(&mut state.steps));
        }
        if state.steps.is_empty() {
            state.steps = self.next_steps(manifest, state)?;
            (state.looks, state.in_doubt) = (0, false);
        }
        Ok(())
    }

    /// Nothing is left at a node that is to go.
    pub(crate) fn tell_drained(&self, id: NodeId) {
        let detail = "its copies are at other nodes of its zone: it can be removed";
        let (events, who) = (&self.instances.events, self.volume.path_of(id));
        events.note("node drained", &who, Some(detail.into()), None);
    }

    /// Groups of which a copy is moving.
    pub(crate) fn moving(&self, manifest: &Manifest) -> usize {
        let moving = manifest.pgs.iter().filter(|pg| !pg.settled());
        moving.count() + self.rearranging.planned()
    }

    fn give_up(&self, manifest: &Manifest, steps: Vec<Step>) {
        let before = steps.iter().filter_map(|step| {
            let members = manifest.membership(step.pg)?;
            Some((step.pg, members.clone()))
        });
        self.volume.set_members(&before.collect::<Vec<_>>());
        for step in steps.into_iter().filter(|step| step.is_begin) {
            self.drop_copy(step.pg, step.leaves);
        }
    }

    fn drop_copy(&self, pg: PgId, node: NodeId) {
        if let Some(node) = self.volume.node(node) {
            node.with_copies(|copies| copies.remove(pg));
            node.store.leave([pg]);
        }
    }

    /// What is under way ends before something else begins.
    fn next_steps(&self, manifest: &Manifest, state: &mut State) -> Result<Vec<Step>, Error> {
        let groups = (0..).map(PgId).zip(&manifest.pgs);
        let moving: Vec<_> = groups.filter(|(_, pg)| !pg.settled()).collect();
        let away = self.away_for(self.options.replace_after);
        let ends = moving
            .iter()
            .filter_map(|(pg, members)| self.end_of(*pg, members, away));
        let ends: Vec<Step> = ends.collect();
        if !ends.is_empty() {
            return Ok(ends);
        }
        // Who was lost just now is made anew first, which takes groups that stand still.
        let is_waited_for = !self.volume.gone().difference(away).is_empty();
        if moving.len() >= MOVING_MAX || is_waited_for || !manifest.out().is_empty() {
            return Ok(Vec::new());
        }
        self.plan(manifest, away, state);
        let mut begun: Vec<Step> = Vec::new();
        // One step at a time in each group: the next one goes by what this one makes of it.
        while begun.len() + moving.len() < MOVING_MAX
            && let Some(next) = state.planned.front().copied()
            && begun.iter().all(|step| step.pg != next.pg)
        {
            state.planned.pop_front();
            begun.extend(self.begin(manifest, next)?);
        }
        Ok(begun)
    }

    /// How a move under way ends, if it can by now.
    fn end_of(&self, pg: PgId, members: &Membership, away: NodeSet) -> Option<Step> {
        let is_there = |id| self.volume.node(id).is_some_and(|node| node.has_log());
        members.moves().find_map(|(from, to)| {
            let (next, leaves) = if self.has_all(pg, to) {
                (members.complete(from, to), from)
            } else if (!is_there(to) || away.contains(to)) && is_there(from) {
                (members.revert(from, to), to)
            } else {
                return None;
            };
            let next = next.ok()?;
            Some(Step {
                pg,
                next,
                leaves,
                is_begin: false,
            })
        })
    }

    /// Finds what is to move, unless it is known that nothing is.
    fn plan(&self, manifest: &Manifest, away: NodeSet, state: &mut State) {
        if std::mem::replace(&mut state.away, away) != away {
            // Who is back keeps what has not begun to move.
            state.planned.clear();
        }
        if !state.planned.is_empty() {
            return;
        }
        let facts = |leaving| Facts {
            nodes: manifest.nodes.iter().map(|info| info.id).collect(),
            leaving,
            groups: manifest.pgs.len(),
        };
        let draining = manifest.draining();
        // A zone without enough others waits for its nodes.
        let replaced = away.difference(without_spare(manifest, away));
        let leaving = [draining.union(replaced), draining].into_iter();
        for leaving in leaving {
            if state.even.as_ref() == Some(&facts(leaving)) {
                return;
            }
            if let Ok(moves) = rebalance_volume(manifest, leaving) {
                state.even = moves.is_empty().then(|| facts(leaving));
                state.planned = moves.into();
                return;
            }
        }
    }

    /// Has a node get an empty copy, which takes part from then on and counts for nothing.
    fn begin(&self, manifest: &Manifest, next: Move) -> Result<Option<Step>, Error> {
        let Move { pg, from, to } = next;
        let members = manifest.membership(pg).filter(|members| members.settled());
        let members = members.and_then(|members| members.begin_replace(from, to).ok());
        let node = self.volume.node(to).filter(|node| node.acknowledges());
        let (Some(next), Some(node)) = (members, node) else {
            // It was planned for what has changed since.
            return Ok(None);
        };
        node.add_copy(pg, self.volume.epoch(), &self.volume.history());
        if node.store.states().is_empty() {
            // What the node has promised is in no entry of its log.
            self.write_states(&node)?;
        }
        Ok(Some(Step {
            pg,
            next,
            leaves: to,
            is_begin: true,
        }))
    }

    /// Has those that are to come get what they lack.
    fn fill_newcomers(&self, manifest: &Manifest) {
        let moves = manifest.pgs.iter().flat_map(Membership::moves);
        let newcomers: NodeSet = moves.map(|(_, to)| to).collect();
        for id in newcomers {
            let node = self.volume.node(id).filter(|node| node.acknowledges());
            let mut jobs = node.map_or_else(Vec::new, |node| self.jobs_for(&node));
            jobs.retain(|job| !self.maintenance.repairs_group(id, job.pg));
            if !jobs.is_empty() {
                self.queue(jobs);
            }
        }
    }
}
