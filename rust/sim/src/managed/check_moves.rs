//! The checker of who has which copies: hangs are found, who is away for long is replaced and nobody else, and loads end up even.

use std::collections::BTreeMap;

use aurora_control::moves::Step;
use aurora_proto::{Manifest, Membership, NodeId, NodeSet};
use aurora_redo::PgId;

use super::{REPLACE_LOOKS, SILENT_LOOKS};
use crate::world::World;

/// Groups that may move at once, as the design states it.
const MOVING_MAX: usize = 8;

/// At how many looks in a row something was true of each node.
#[derive(Debug, Default)]
struct Streaks(BTreeMap<NodeId, u64>);

impl Streaks {
    fn note(&mut self, nodes: NodeSet) {
        let longer = |id| (id, self.0.get(&id).unwrap_or(&0) + 1);
        self.0 = nodes.iter().map(longer).collect();
    }

    fn above(&self, looks: u64) -> NodeSet {
        self.0
            .keys()
            .copied()
            .filter(|id| self.0[id] > looks)
            .collect()
    }
}

#[derive(Debug, Default)]
pub(super) struct Seen {
    hanging: Streaks,
    mute: Streaks,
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

    /// The steps that were decided on just now.
    pub(super) fn check_steps(&self, steps: &[Step]) -> Result<(), String> {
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
        for (from, to) in steps.iter().flat_map(|step| step.next.moves()) {
            let zone = self.present_in(self.zone_of(from));
            if !zone.difference(leaving).contains(to) {
                return Err(format!(
                    "a wrong receiver, {to} for {from} while {leaving} leave"
                ));
            }
            if zone.intersection(leaving).is_empty() && is_even(&manifest, zone) {
                return Err(format!("a copy is taken without need from {from}"));
            }
        }
        if !nodes.lost.is_subset(away) || !manifest.out().is_empty() {
            return Ok(());
        }
        let can_go = |id: NodeId| {
            let others = self.present_in(self.zone_of(id)).difference(leaving);
            others.len() >= 2 && others.intersection(nodes.mute).is_empty()
        };
        let copies = |pg: PgId| {
            manifest.pgs[pg.0 as usize]
                .nodes()
                .difference(nodes.mute)
                .len()
        };
        for (pg, members) in (0..).map(PgId).zip(&manifest.pgs) {
            let waits = members.settled() && steps.iter().all(|step| step.pg != pg);
            let is_due = members.nodes().intersection(leaving).iter().any(can_go);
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
            let has_two = |pg: &Membership| pg.nodes().intersection(*zone).len() == 2;
            manifest.pgs.iter().all(has_two) && is_even(&manifest, *zone)
        };
        let wrong = (0..3)
            .map(|zone| self.present_in(zone))
            .find(|zone| !is_right(zone))?;
        Some(format!("{wrong} are not balanced: {:?}", manifest.pgs))
    }

    fn present_in(&self, zone: u16) -> NodeSet {
        self.nodes_of_zone(zone).intersection(self.meta.nodes())
    }
}
