//! The checker of who has which copies: hangs are found, who is away for long is replaced and nobody else, and loads end up even.

use aurora_control::moves::Step;
use aurora_proto::{Manifest, Membership, NodeId, NodeSet};
use aurora_redo::PgId;

use super::streaks::Streaks;
use super::{Occurrence, REPLACE_LOOKS, SILENT_LOOKS};
use crate::world::World;

/// Groups that may move at once, as the design states it.
const MOVING_MAX: usize = 8;

#[derive(Debug, Default)]
pub(super) struct Seen {
    hanging: Streaks,
    mute: Streaks,
    /// A copy has been outside of its zone since nothing moved last. Plans count it where it is, and may level what its return levels too.
    pub(super) was_displaced: bool,
}

/// Whether these nodes have as many copies as each other, but for one, once the moves under way are complete.
fn is_even(manifest: &Manifest, nodes: NodeSet) -> bool {
    let keeps = |pg: &Membership, id| pg.holds(id) && pg.moves().all(|(from, _)| from != id);
    let load = |id| manifest.pgs.iter().filter(|pg| keeps(pg, id)).count();
    nodes.iter().map(load).max() <= nodes.iter().map(|id| load(id) + 1).min()
}

impl World {
    /// A disk is given up when it has hung for long enough, and not before.
    pub(super) fn check_silences(&mut self) {
        let (hanging, mute) = (self.hanging(), self.presence().mute);
        let seen = &mut self.managed.seen;
        seen.hanging.note(hanging);
        seen.mute.note(mute);
        let (due, silent) = (seen.hanging.above(SILENT_LOOKS), self.managed.disks.silent);
        // Four of six can do without any two.
        let is_bearable = mute.union(due).len() <= 2 && self.meta.latest().out().is_empty();
        if !silent.is_subset(due) || is_bearable && silent != due {
            self.fail(format!(
                "silence: the disks of {due} hang, those of {silent} are given up"
            ));
        }
    }

    /// Counts the groups of which a member has failed since the last look, while one that failed earlier is being replaced.
    pub(super) fn count_second_failures(&mut self) {
        let earlier = self.managed.seen.mute.above(1);
        let now = self.managed.seen.mute.above(0).difference(earlier);
        for members in &self.meta.latest().pgs {
            let replaces = members.moves().any(|(from, _)| earlier.contains(from));
            if replaces && !members.nodes().intersection(now).is_empty() {
                self.count(Occurrence::SecondFailureInStep);
            }
        }
    }

    /// The steps that were decided on just now.
    pub(super) fn check_steps(&mut self, steps: &[Step]) -> Result<(), String> {
        if steps.iter().any(|step| !step.is_begin) {
            return Ok(());
        }
        let (manifest, nodes) = (self.meta.latest(), self.presence());
        let away = self.managed.seen.mute.above(REPLACE_LOOKS);
        let leaving = away.union(manifest.draining());
        let moving = manifest.pgs.iter().filter(|pg| !pg.settled()).count() + steps.len();
        if moving > MOVING_MAX {
            return Err(format!("too many at once, {moving}"));
        }
        let begun = steps
            .iter()
            .flat_map(|step| step.next.moves().map(|begun| (step.pg, begun)));
        for (pg, (from, to)) in begun {
            if self.zone_of(from) != self.zone_of(to) {
                self.check_crossing(manifest.pgs[pg.0 as usize].nodes(), (from, to), leaving)?;
                continue;
            }
            let zone = self.mates_of(from);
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
        if !nodes.lost.is_subset(away) || !manifest.out().is_empty() {
            return Ok(());
        }
        if moving == 0 {
            self.managed.seen.was_displaced = false;
            self.check_idle(&manifest, away, leaving)?;
        }
        let can_go = |id: NodeId, members: NodeSet| {
            let others = self.mates_of(id).difference(leaving);
            // A zone that has a third copy of the group needs a node more.
            let has_room = others.len() >= self.copies_among_mates() && !others.is_subset(members);
            has_room && others.intersection(nodes.mute).is_empty()
        };
        let copies = |pg: PgId| {
            manifest.pgs[pg.0 as usize]
                .nodes()
                .difference(nodes.mute)
                .len()
        };
        for (pg, members) in (0..).map(PgId).zip(&manifest.pgs) {
            let waits = members.settled() && steps.iter().all(|step| step.pg != pg);
            let mut going = members.nodes().intersection(leaving).iter();
            let is_due = going.any(|id| can_go(id, members.nodes()));
            let is_passed = steps.iter().any(|step| copies(step.pg) > copies(pg));
            if waits && is_due && (moving < MOVING_MAX || is_passed) {
                return Err(format!(
                    "a group is left waiting, {pg} while {leaving} leave"
                ));
            }
        }
        Ok(())
    }

    /// What keeps the nodes from being as they must be at rest.
    pub(crate) fn why_not_balanced(&self) -> Option<String> {
        let manifest = self.meta.latest();
        if !manifest.draining().is_empty() {
            return Some(format!("{} still drain", manifest.draining()));
        }
        let is_right = |zone: &NodeSet| {
            let copies = self.copies_among_mates();
            let has_all = |pg: &Membership| pg.nodes().intersection(*zone).len() == copies;
            manifest.pgs.iter().all(has_all) && is_even(&manifest, *zone)
        };
        let mut zones = self.meta.nodes().iter().map(|id| self.mates_of(id));
        let wrong = zones.find(|zone| !is_right(zone))?;
        Some(format!("{wrong} are not balanced: {:?}", manifest.pgs))
    }

    /// The nodes of a node's zone that are of its kind, and itself.
    fn mates_of(&self, id: NodeId) -> NodeSet {
        self.zone_around(id).intersection(self.like(id))
    }

    /// The nodes that are tails if this one is, and full if it is.
    pub(super) fn like(&self, id: NodeId) -> NodeSet {
        match self.tails.contains(id) {
            true => self.tails,
            false => self.meta.nodes().difference(self.tails),
        }
    }

    fn copies_among_mates(&self) -> usize {
        if self.config.tails { 1 } else { 2 }
    }
}
