//! Displaced copies: when a zone has too few nodes, a copy moves to another zone until its own has enough again.
//!
//! | Copies per zone | Writes remain available after the loss of | Committed data survives the loss of |
//! |---|---|---|
//! | 2, 2, 1, and one unreachable | any one node | a zone and one more node |
//! | 3, 2, 1 | any two nodes | a zone, or any three nodes (two with log-only copies) |
//!
//! Neither layout is better in every respect, so displacement is opt-in. At most one copy per group is displaced, so
//! that no single zone holds a write quorum. [`crate::degraded_quorum`] handles the outage of a whole zone.

use std::collections::BTreeMap;

use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::PgId;

use crate::placement::{COPIES_PER_ZONE, Move, Placement, may_move};

/// The nodes of each zone.
fn zones(manifest: &Manifest) -> Vec<NodeSet> {
    let mut zones: BTreeMap<&str, NodeSet> = BTreeMap::new();
    for node in &manifest.nodes {
        zones.entry(&node.az).or_default().insert(node.id);
    }
    zones.into_values().collect()
}

/// The number of groups with a displaced copy, including copies that are still moving out or back.
pub fn displaced_groups(manifest: &Manifest) -> usize {
    let zones = zones(manifest);
    let is_crowded = |membership: &NodeSet| {
        zones
            .iter()
            .any(|zone| zone.intersection(*membership).len() > COPIES_PER_ZONE)
    };
    manifest
        .pgs
        .iter()
        .filter(|pg| pg.quorum_sets().iter().any(is_crowded))
        .count()
}

/// Plans moves off the `leaving` nodes wherever a target exists, and moves that return displaced copies to their zones.
/// `unresponsive` nodes are never targets.
pub(crate) fn moves(
    manifest: &Manifest,
    leaving: NodeSet,
    unresponsive: NodeSet,
    across_zones: bool,
) -> Vec<Move> {
    let Ok(placement) = Placement::of_volume(manifest, leaving.union(unresponsive)) else {
        return Vec::new();
    };
    let mut search = Search {
        zones: zones(manifest),
        tails: manifest.tails(),
        loads: placement.loads().collect(),
    };
    let mut moves = Vec::new();
    for (pg, membership) in (0..)
        .map(PgId)
        .zip(&manifest.pgs)
        .filter(|(_, pg)| may_move(pg))
    {
        let membership = membership.nodes();
        let departing = membership.intersection(leaving);
        // Prefer a move within the zone. A balanced group moves a copy to another zone only from an unresponsive node,
        // because a draining node that still responds holds a valid copy.
        let found = search.within_zone(membership, departing).or_else(|| {
            match search.unbalanced_zones(membership) {
                Some((crowded, short)) => search
                    .move_back_home(membership, crowded, short)
                    .or_else(|| {
                        search.move_across_zones(
                            membership,
                            departing.intersection(crowded),
                            across_zones,
                        )
                    }),
                None => search.move_across_zones(
                    membership,
                    departing.intersection(unresponsive),
                    across_zones,
                ),
            }
        });
        if let Some((from, to)) = found {
            *search.loads.entry(to).or_default() += 1;
            moves.push(Move { pg, from, to });
        }
    }
    moves
}

struct Search {
    zones: Vec<NodeSet>,
    tails: NodeSet,
    /// The number of copies on each eligible target node.
    loads: BTreeMap<NodeId, usize>,
}

impl Search {
    /// Returns the nodes of the zone in which the group has one copy too many, and of the zone in which it has one too
    /// few. `None` if the group is balanced.
    fn unbalanced_zones(&self, membership: NodeSet) -> Option<(NodeSet, NodeSet)> {
        let with = |copies| {
            self.zones
                .iter()
                .copied()
                .find(|zone| zone.intersection(membership).len() == copies)
        };
        with(COPIES_PER_ZONE + 1).zip(with(COPIES_PER_ZONE - 1))
    }

    /// Picks the least loaded node of the same kind (full or log-only) to replace the node `of`. Returns (from, to).
    fn pick_target(
        &self,
        membership: NodeSet,
        of: NodeId,
        is_allowed: impl Fn(NodeId) -> bool,
    ) -> Option<(NodeId, NodeId)> {
        let is_same_kind = |node| self.tails.contains(node) == self.tails.contains(of);
        let free = self.loads.iter().filter(|(node, _)| {
            !membership.contains(**node) && is_same_kind(**node) && is_allowed(**node)
        });
        free.min_by_key(|(_, load)| **load)
            .map(|(node, _)| (of, *node))
    }

    fn zone_of(&self, node: NodeId) -> NodeSet {
        let zone = self.zones.iter().find(|zone| zone.contains(node));
        zone.copied().unwrap_or_default()
    }

    fn within_zone(&self, membership: NodeSet, departing: NodeSet) -> Option<(NodeId, NodeId)> {
        departing.iter().find_map(|from| {
            self.pick_target(membership, from, |node| self.zone_of(from).contains(node))
        })
    }

    fn move_across_zones(
        &self,
        membership: NodeSet,
        departing: NodeSet,
        across_zones: bool,
    ) -> Option<(NodeId, NodeId)> {
        let kind_of = |node| self.tails.contains(node);
        // If a zone has three of the group's copies, move one out only if another copy of the same kind (full or
        // log-only) stays there. A single move can then still restore two copies per zone.
        let can_leave_zone = |from: &NodeId| {
            let neighbours = membership.intersection(self.zone_of(*from)).without(*from);
            let has_same_kind_neighbour = neighbours
                .iter()
                .any(|node| kind_of(node) == kind_of(*from));
            !neighbours.is_subset(departing)
                && (neighbours.len() < COPIES_PER_ZONE || has_same_kind_neighbour)
        };
        departing
            .iter()
            .filter(can_leave_zone)
            .find_map(|from| self.pick_target(membership, from, |_| across_zones))
    }

    fn move_back_home(
        &self,
        membership: NodeSet,
        crowded: NodeSet,
        short: NodeSet,
    ) -> Option<(NodeId, NodeId)> {
        let lacks_tail = !self.tails.is_empty()
            && membership
                .intersection(short)
                .intersection(self.tails)
                .is_empty();
        let spare = membership
            .intersection(crowded)
            .iter()
            .filter(|node| self.tails.contains(*node) == lacks_tail);
        // Prefer a source that is unresponsive or leaving. Such nodes have no entry in `loads`.
        let from = spare.max_by_key(|node| self.loads.get(node).copied().unwrap_or(usize::MAX))?;
        self.pick_target(membership, from, |node| short.contains(node))
    }
}
