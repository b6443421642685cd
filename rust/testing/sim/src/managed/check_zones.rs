//! Checks moves of copies between zones. A group normally has two copies in each zone. At most one copy may move to
//! another zone, only if `across_zones` is set, and only for as long as its original zone has no node for it.

use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::PgId;

use super::Occurrence;
use crate::simulation::Simulation;

impl Simulation {
    /// Checks that every zone holds one to three copies of each group, whether its moves complete or revert.
    pub(super) fn check_zones(&mut self) {
        let manifest = self.meta.latest();
        let may_be_uneven = self.config.across_zones && manifest.excluded_nodes().is_empty();
        for (pg, membership) in (0..).map(PgId).zip(&manifest.pgs) {
            for group in membership.quorum_sets() {
                let mut copies = self.copies_by_zone(group.union(membership.excluded_nodes()));
                copies.sort_unstable();
                self.managed.seen.was_displaced |= copies != [2, 2, 2];
                if copies != [2, 2, 2] && !(may_be_uneven && copies == [1, 2, 3]) {
                    self.fail(format!(
                        "zones: a group lies as {copies:?}, {pg} {membership:?}"
                    ));
                }
                if self.config.tails
                    && !self.has_both_kinds(group.union(membership.excluded_nodes()))
                {
                    self.fail(format!(
                        "zones: tails are misplaced, {} in {pg} {membership:?}",
                        self.tails
                    ));
                }
            }
        }
    }

    /// Whether three nodes are log-only, and each zone with several copies has both a full and a log-only one.
    fn has_both_kinds(&self, membership: NodeSet) -> bool {
        let tails = membership.intersection(self.tails);
        let zones = self.copies_by_zone(membership).into_iter();
        let mut zones = zones.zip(self.copies_by_zone(tails));
        tails.len() == 3 && zones.all(|(all, tails)| all == 1 || (1..all).contains(&tails))
    }

    /// Checks that a move to another zone is necessary and has a valid target.
    pub(super) fn check_cross_zone_move(
        &self,
        membership: NodeSet,
        (from, to): (NodeId, NodeId),
        leaving: NodeSet,
    ) -> Result<(), String> {
        let free = self
            .eligible_targets(membership, leaving)
            .intersection(self.nodes_of_same_kind(from));
        if !free.contains(to) {
            return Err(format!("a wrong receiver, {to} is none of {free}"));
        }
        let copies = self.copies_by_zone(membership);
        let [source, target] = [from, to].map(|id| copies[usize::from(self.zone_of(id))]);
        if (source, target) == (3, 1) {
            return Ok(());
        }
        let is_copy_still = source == 2 && !self.presence().unresponsive.contains(from);
        let has_room = !free.intersection(self.nodes_in_same_zone(from)).is_empty();
        if !leaving.contains(from) || is_copy_still || has_room {
            return Err(format!(
                "a copy leaves its zone without need, {from} for {to} while {leaving} leave"
            ));
        }
        Ok(())
    }

    /// Checks, while no move is running or planned, that no copy should be changing its zone.
    pub(super) fn check_idle(
        &self,
        manifest: &Manifest,
        long_unresponsive: NodeSet,
        leaving: NodeSet,
    ) -> Result<(), String> {
        for (pg, membership) in (0..).map(PgId).zip(&manifest.pgs) {
            let membership = membership.nodes();
            let free = self.eligible_targets(membership, leaving);
            let neighbours = |id| {
                membership
                    .intersection(self.nodes_in_same_zone(id))
                    .without(id)
            };
            if let Some(alone) = membership.iter().find(|id| neighbours(*id).is_empty()) {
                let mut home = free.intersection(self.nodes_in_same_zone(alone));
                if self.config.tails {
                    home = home.difference(self.nodes_of_same_kind(alone));
                }
                if !home.is_empty() {
                    return Err(format!("a copy does not come back, {pg} to {home}"));
                }
                continue;
            }
            // Expect no replacement if the group's other copy in the zone is leaving too, because a wholly unreachable
            // zone is excluded from the quorum instead.
            let is_due = |id: &NodeId| !neighbours(*id).is_subset(leaving);
            let has_replacement =
                |id: &NodeId| !free.intersection(self.nodes_of_same_kind(*id)).is_empty();
            let due = membership
                .intersection(long_unresponsive)
                .iter()
                .filter(is_due)
                .find(has_replacement);
            if let Some(id) = due.filter(|_| self.config.across_zones) {
                return Err(format!("a copy is not replaced, {pg} of {id} by {free}"));
            }
        }
        Ok(())
    }

    /// Counts a completed move between zones. `membership` is the group after the move.
    pub(super) fn count_cross_zone_move(
        &mut self,
        membership: NodeSet,
        (from, to): (NodeId, NodeId),
    ) {
        if self.zone_of(from) != self.zone_of(to) {
            self.count(match self.copies_by_zone(membership) {
                [2, 2, 2] => Occurrence::CopyReturnedToZone,
                _ => Occurrence::CopyDisplaced,
            });
        }
    }

    /// The nodes that could take a copy of a group with these nodes.
    fn eligible_targets(&self, membership: NodeSet, leaving: NodeSet) -> NodeSet {
        let taken = membership
            .union(leaving)
            .union(self.presence().unresponsive);
        self.meta.nodes().difference(taken)
    }

    pub(super) fn nodes_in_same_zone(&self, node: NodeId) -> NodeSet {
        self.nodes_of_zone(self.zone_of(node))
    }

    fn copies_by_zone(&self, membership: NodeSet) -> [usize; 3] {
        [0, 1, 2].map(|zone| self.nodes_of_zone(zone).intersection(membership).len())
    }
}
