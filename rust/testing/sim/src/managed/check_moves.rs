//! Checks copy placement: hung disks are detected, nodes are replaced only after a long absence, and load ends up
//! balanced.

use aurora_control::moves::Step;
use aurora_proto::{Manifest, Membership, NodeId, NodeSet};
use aurora_redo::PgId;

use super::streaks::Streaks;
use super::{HANG_TICKS, Occurrence, REPLACE_TICKS};
use crate::simulation::Simulation;

/// The maximum number of groups that may move copies concurrently, according to the design.
const MOVING_MAX: usize = 8;

#[derive(Debug, Default)]
pub(super) struct MoveChecker {
    hanging: Streaks,
    unresponsive: Streaks,
    /// Whether any group has had a copy moved into another zone since the mover (the planner of copy moves) was last
    /// idle. If so, the checker accepts moves within a zone that is already balanced, because the mover may have
    /// planned them while the extra copy was there.
    pub(super) was_displaced: bool,
}

/// Whether the nodes' copy counts will differ by at most one after the current moves.
fn is_even(manifest: &Manifest, nodes: NodeSet) -> bool {
    let keeps = |pg: &Membership, id| pg.holds(id) && pg.moves().all(|(from, _)| from != id);
    let load = |id| manifest.pgs.iter().filter(|pg| keeps(pg, id)).count();
    nodes.iter().map(load).max() <= nodes.iter().map(|id| load(id) + 1).min()
}

impl Simulation {
    /// Checks that a disk is declared hung after the timeout, and not before.
    pub(super) fn check_hang_detection(&mut self) {
        let (hanging, unresponsive) = (self.hanging(), self.presence().unresponsive);
        let seen = &mut self.managed.seen;
        seen.hanging.note(hanging);
        seen.unresponsive.note(unresponsive);
        let (due, declared_hung) = (
            seen.hanging.above(HANG_TICKS),
            self.managed.disks.declared_hung,
        );
        // Every overdue disk must be declared hung, provided that at most two nodes are then unavailable. With more,
        // doing so could break the four-of-six write quorum.
        let keeps_quorum =
            unresponsive.union(due).len() <= 2 && self.meta.latest().excluded_nodes().is_empty();
        if !declared_hung.is_subset(due) || keeps_quorum && declared_hung != due {
            self.fail(format!(
                "silence: the disks of {due} hang, those of {declared_hung} are given up"
            ));
        }
    }

    /// Counts groups in which a second node has just failed while the first is being replaced.
    pub(super) fn count_second_failures(&mut self) {
        let earlier = self.managed.seen.unresponsive.above(1);
        let now = self.managed.seen.unresponsive.above(0).difference(earlier);
        for membership in &self.meta.latest().pgs {
            let replaces = membership.moves().any(|(from, _)| earlier.contains(from));
            if replaces && !membership.nodes().intersection(now).is_empty() {
                self.count(Occurrence::SecondFailureInStep);
            }
        }
    }

    /// Checks the membership steps that the mover has just chosen.
    pub(crate) fn check_steps(&mut self, steps: &[Step]) -> Result<(), String> {
        if steps.iter().any(|step| !step.is_begin) {
            return Ok(());
        }
        let (manifest, nodes) = (self.meta.latest(), self.presence());
        let long_unresponsive = self.managed.seen.unresponsive.above(REPLACE_TICKS);
        let leaving = long_unresponsive.union(manifest.draining());
        let moving = manifest.pgs.iter().filter(|pg| !pg.settled()).count() + steps.len();
        if moving > MOVING_MAX {
            return Err(format!("too many at once, {moving}"));
        }
        let begun = steps
            .iter()
            .flat_map(|step| step.next.moves().map(|begun| (step.pg, begun)));
        for (pg, (from, to)) in begun {
            if self.zone_of(from) != self.zone_of(to) {
                self.check_cross_zone_move(
                    manifest.pgs[pg.0 as usize].nodes(),
                    (from, to),
                    leaving,
                )?;
                continue;
            }
            let zone = self.zone_peers(from);
            if !zone.difference(leaving).contains(to) {
                return Err(format!(
                    "a wrong receiver, {to} for {from} while {leaving} leave"
                ));
            }
            let is_needless = zone.intersection(leaving).is_empty() && is_even(&manifest, zone);
            if is_needless && !self.managed.seen.was_displaced {
                return Err(format!("a copy is taken without need from {from}"));
            }
        }
        if !nodes.lost.is_subset(long_unresponsive) || !manifest.excluded_nodes().is_empty() {
            return Ok(());
        }
        if moving == 0 {
            self.managed.seen.was_displaced = false;
            self.check_idle(&manifest, long_unresponsive, leaving)?;
        }
        let can_move = |id: NodeId, membership: NodeSet| {
            let others = self.zone_peers(id).difference(leaving);
            // The move needs a target node that is not yet in the group. A zone that holds a third copy of the
            // group therefore needs one more node than usual.
            let has_room =
                others.len() >= self.copies_per_zone_and_kind() && !others.is_subset(membership);
            has_room && others.intersection(nodes.unresponsive).is_empty()
        };
        let copies = |pg: PgId| {
            manifest.pgs[pg.0 as usize]
                .nodes()
                .difference(nodes.unresponsive)
                .len()
        };
        for (pg, membership) in (0..).map(PgId).zip(&manifest.pgs) {
            let waits = membership.settled() && steps.iter().all(|step| step.pg != pg);
            let mut going = membership.nodes().intersection(leaving).iter();
            let is_due = going.any(|id| can_move(id, membership.nodes()));
            let is_passed = steps.iter().any(|step| copies(step.pg) > copies(pg));
            if waits && is_due && (moving < MOVING_MAX || is_passed) {
                return Err(format!(
                    "a group is left waiting, {pg} while {leaving} leave"
                ));
            }
        }
        Ok(())
    }

    /// Describes why the placement is not final and balanced yet. `None` if it is.
    pub(crate) fn why_not_balanced(&self) -> Option<String> {
        let manifest = self.meta.latest();
        if !manifest.draining().is_empty() {
            return Some(format!("{} still drain", manifest.draining()));
        }
        let is_right = |zone: &NodeSet| {
            let copies = self.copies_per_zone_and_kind();
            let has_all = |pg: &Membership| pg.nodes().intersection(*zone).len() == copies;
            manifest.pgs.iter().all(has_all) && is_even(&manifest, *zone)
        };
        let mut zones = self.meta.nodes().iter().map(|id| self.zone_peers(id));
        let wrong = zones.find(|zone| !is_right(zone))?;
        Some(format!("{wrong} are not balanced: {:?}", manifest.pgs))
    }

    /// The nodes in the zone of `id` that are of the same kind (full or log-only), including `id`.
    fn zone_peers(&self, id: NodeId) -> NodeSet {
        self.nodes_in_same_zone(id)
            .intersection(self.nodes_of_same_kind(id))
    }

    /// All nodes of the same kind as `id`: full or log-only.
    pub(super) fn nodes_of_same_kind(&self, id: NodeId) -> NodeSet {
        match self.tails.contains(id) {
            true => self.tails,
            false => self.meta.nodes().difference(self.tails),
        }
    }

    fn copies_per_zone_and_kind(&self) -> usize {
        if self.config.tails { 1 } else { 2 }
    }
}
