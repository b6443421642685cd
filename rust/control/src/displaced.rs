//! Copies whose zone has too few nodes left: they go to the best node there is, and come back when there are enough.
//!
//! | copies by zone | writes go on without | nothing committed is lost with |
//! |---|---|---|
//! | 2, 2, 1 and one that is away | any one node | a zone and one node more |
//! | 3, 2, 1 | any two nodes | a zone, or any three nodes (two with tails) |
//!
//! Neither is better in all, so a copy leaves its zone only where that was asked for, and only one of a group: no zone ever has a write
//! quorum. A zone that is away as a whole is a matter for [`crate::degraded_quorum`].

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

/// How many groups have a copy in another zone than its own, or on its way there or back.
pub fn displaced_groups(manifest: &Manifest) -> usize {
    let zones = zones(manifest);
    let is_crowded = |members: &NodeSet| {
        zones
            .iter()
            .any(|zone| zone.intersection(*members).len() > COPIES_PER_ZONE)
    };
    manifest
        .pgs
        .iter()
        .filter(|pg| pg.groups().iter().any(is_crowded))
        .count()
}

/// What is to go from `leaving` nodes, as far as there is room anywhere, and what can go back to its zone. `mute` nodes take nothing.
pub(crate) fn moves(
    manifest: &Manifest,
    leaving: NodeSet,
    mute: NodeSet,
    across_zones: bool,
) -> Vec<Move> {
    let Ok(placement) = Placement::of_volume(manifest, leaving.union(mute)) else {
        return Vec::new();
    };
    let mut search = Search {
        zones: zones(manifest),
        tails: manifest.tails(),
        loads: placement.loads().collect(),
    };
    let mut moves = Vec::new();
    for (pg, members) in (0..)
        .map(PgId)
        .zip(&manifest.pgs)
        .filter(|(_, pg)| may_move(pg))
    {
        let members = members.nodes();
        let going = members.intersection(leaving);
        // A node that drains and answers is a copy still: it does not cost a group its two in each zone.
        let found = search
            .within_zone(members, going)
            .or_else(|| match search.uneven(members) {
                Some((crowded, short)) => search
                    .way_back(members, crowded, short)
                    .or_else(|| search.way_out(members, going.intersection(crowded), across_zones)),
                None => search.way_out(members, going.intersection(mute), across_zones),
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
    /// Copies of each node that takes more.
    loads: BTreeMap<NodeId, usize>,
}

impl Search {
    /// The zone with a copy too many, and the one that lacks it.
    fn uneven(&self, members: NodeSet) -> Option<(NodeSet, NodeSet)> {
        let with = |copies| {
            self.zones
                .iter()
                .copied()
                .find(|zone| zone.intersection(members).len() == copies)
        };
        with(COPIES_PER_ZONE + 1).zip(with(COPIES_PER_ZONE - 1))
    }

    /// The node with the fewest copies that can take the place of a member: a tail that of a tail.
    fn heir(
        &self,
        members: NodeSet,
        of: NodeId,
        may: impl Fn(NodeId) -> bool,
    ) -> Option<(NodeId, NodeId)> {
        let is_like = |node| self.tails.contains(node) == self.tails.contains(of);
        let free = self
            .loads
            .iter()
            .filter(|(node, _)| !members.contains(**node) && is_like(**node) && may(**node));
        free.min_by_key(|(_, load)| **load)
            .map(|(node, _)| (of, *node))
    }

    fn zone_of(&self, node: NodeId) -> NodeSet {
        let zone = self.zones.iter().find(|zone| zone.contains(node));
        zone.copied().unwrap_or_default()
    }

    fn within_zone(&self, members: NodeSet, going: NodeSet) -> Option<(NodeId, NodeId)> {
        going
            .iter()
            .find_map(|from| self.heir(members, from, |node| self.zone_of(from).contains(node)))
    }

    fn way_out(
        &self,
        members: NodeSet,
        going: NodeSet,
        across_zones: bool,
    ) -> Option<(NodeId, NodeId)> {
        let kind_of = |node| self.tails.contains(node);
        // With tails a zone of three gives up only what it has twice: one move then still makes the group even.
        let is_spare = |from: &NodeId| {
            let neighbours = members.intersection(self.zone_of(*from)).without(*from);
            let is_twice = neighbours
                .iter()
                .any(|node| kind_of(node) == kind_of(*from));
            !neighbours.is_subset(going) && (neighbours.len() < COPIES_PER_ZONE || is_twice)
        };
        going
            .iter()
            .filter(is_spare)
            .find_map(|from| self.heir(members, from, |_| across_zones))
    }

    fn way_back(
        &self,
        members: NodeSet,
        crowded: NodeSet,
        short: NodeSet,
    ) -> Option<(NodeId, NodeId)> {
        let lacks_tail = !self.tails.is_empty()
            && members
                .intersection(short)
                .intersection(self.tails)
                .is_empty();
        let spare = members
            .intersection(crowded)
            .iter()
            .filter(|node| self.tails.contains(*node) == lacks_tail);
        // Best of all one that is away, or is to go.
        let from = spare.max_by_key(|node| self.loads.get(node).copied().unwrap_or(usize::MAX))?;
        self.heir(members, from, |node| short.contains(node))
    }
}
