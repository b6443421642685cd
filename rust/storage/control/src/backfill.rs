//! Decides which nodes need a copy of the timelines that backtracks have abandoned, and who supplies it.
//!
//! Gossip and hydration only promise the current timeline. So a node that was rebuilt, received a new copy, or was away
//! at a backtrack is not in [`Abandoned::complete`]. A *backfill* copies the rest from a *holder*: an available full
//! copy that is in that list. The node then joins the list.

use aurora_proto::{Abandoned, Manifest, Membership, NodeSet};
use aurora_redo::History;

use crate::backup::NodeIncarnation;
use crate::moves::Step;

/// A manifest, and those of its nodes that answer.
#[derive(Clone, Copy)]
pub struct Holdings<'a> {
    /// The manifest.
    pub manifest: &'a Manifest,
    /// The available nodes.
    pub available: &'a [NodeIncarnation],
}

impl Holdings<'_> {
    fn holders(&self, past: &Abandoned) -> NodeSet {
        let complete = (self.available.iter()).filter(|node| past.complete.contains(node));
        let complete: NodeSet = complete.map(|(id, _)| *id).collect();
        complete.difference(self.manifest.tails())
    }

    /// The abandoned timelines that have a holder in every group, with their holders.
    fn readable(&self) -> impl Iterator<Item = (&Abandoned, NodeSet)> {
        let all = (self.manifest.abandoned.iter()).map(|past| (past, self.holders(past)));
        all.filter(|(_, holders)| covers(*holders, self.manifest.pgs.iter().map(Membership::nodes)))
    }

    /// The available full copies that lack a timeline which others can supply.
    pub fn lacking(&self) -> Vec<NodeIncarnation> {
        if self.manifest.abandoned.is_empty() {
            return Vec::new();
        }
        let full = self
            .manifest
            .nodes_in_groups()
            .difference(self.manifest.tails());
        let lacking = (self.readable()).fold(NodeSet::EMPTY, |lacking, (_, holders)| {
            lacking.union(full.difference(holders))
        });
        let available = self.available.iter().copied();
        available.filter(|(id, _)| lacking.contains(*id)).collect()
    }

    /// The timelines for a node's next backfill: the oldest that it lacks, and all that the same holders can supply.
    pub fn next_timelines(&self, node: NodeIncarnation) -> Vec<History> {
        let lacked = || (self.readable()).filter(|(past, _)| !past.complete.contains(&node));
        let Some((_, first)) = lacked().next() else {
            return Vec::new();
        };
        let together = lacked().filter(|(_, holders)| first.is_subset(*holders));
        together.map(|(past, _)| past.history.clone()).collect()
    }

    /// The nodes that hold all of these timelines. Empty if one of them has expired.
    pub fn sources(&self, timelines: &[History]) -> NodeSet {
        let holders = |history: &History| {
            // Backtracks to and fro can abandon the same timeline twice.
            let equal = (self.manifest.abandoned.iter()).filter(|past| past.history == *history);
            equal.fold(NodeSet::EMPTY, |all, past| all.union(self.holders(past)))
        };
        let common = timelines.iter().map(holders).reduce(NodeSet::intersection);
        common.unwrap_or_default()
    }

    /// Holds back the steps of moves that would leave a group without a holder, until a backfill has made another.
    pub fn retain_safe(&self, steps: &mut Vec<Step>) {
        let mut holders: Vec<NodeSet> = self.readable().map(|(_, holders)| holders).collect();
        let mut groups: Vec<NodeSet> = self.manifest.pgs.iter().map(Membership::nodes).collect();
        steps.retain(|step| {
            let (pg, after) = (step.pg.0 as usize, step.next.nodes());
            let before = std::mem::replace(&mut groups[pg], after);
            // A node that gets a new copy stops being a holder of all its groups.
            let left = holders
                .iter()
                .map(|it| it.difference(after.difference(before)));
            let left: Vec<NodeSet> = left.collect();
            let is_safe = left.iter().all(|it| covers(*it, groups.iter().copied()));
            match is_safe {
                true => holders = left,
                false => groups[pg] = before,
            }
            is_safe
        });
    }
}

fn covers(holders: NodeSet, mut groups: impl Iterator<Item = NodeSet>) -> bool {
    groups.all(|group| !group.intersection(holders).is_empty())
}

/// The next manifest, in which `node` has all records of these abandoned timelines.
pub fn with_backfilled(
    manifest: &Manifest,
    node: NodeIncarnation,
    timelines: &[History],
) -> Manifest {
    let mut next = manifest.clone();
    next.version += 1;
    for past in (next.abandoned.iter_mut()).filter(|past| timelines.contains(&past.history)) {
        past.complete.retain(|(id, _)| *id != node.0);
        past.complete.push(node);
    }
    next
}
