//! Disks that neither answer nor fail, as `runtime::silence` deals with them.
//!
//! While the disk of a machine hangs, everything that any of its nodes is asked for waits, and is done late.

use std::collections::BTreeMap;
use std::time::Duration;

use aurora_control::liveness::{Absences, Calls, newly_hung};
use aurora_control::moves::Presence;
use aurora_proto::{NodeId, NodeInfo, NodeSet};

use super::{Occurrence, REPLACE_LOOKS, SILENT_LOOKS};
use crate::faults::transient::Process;
use crate::injected_bug::InjectedBug;
use crate::world::World;

#[derive(Debug, Default)]
pub(super) struct Disks {
    /// Of the disks that hang.
    calls: BTreeMap<NodeId, Calls>,
    /// The nodes that were given up: nothing is sent to them.
    pub(super) silent: NodeSet,
    absences: Absences,
}

impl World {
    /// A disk hangs: for a moment, or for long enough to lose its copies.
    pub(super) fn hang_disk(&mut self) {
        let Some(node) = self.any_of(self.meta.nodes().difference(self.hanging())) else {
            return;
        };
        let looks_max = *self
            .chaos
            .pick(&[SILENT_LOOKS + REPLACE_LOOKS, 5 * REPLACE_LOOKS]);
        let until = self.queue.now_us()
            + self.chaos.between(looks_max / 5, looks_max) * self.config.look_us();
        self.note(format_args!("the disk of {node} hangs until {until}"));
        self.paused
            .insert(Process::Machine(self.home[&node]), until);
    }

    /// The nodes whose disks hang, whether that has been found or not.
    pub(super) fn hanging(&self) -> NodeSet {
        let hangs = |id: &NodeId| self.is_paused(Process::Machine(self.home[id]));
        self.meta.nodes().iter().filter(hangs).collect()
    }

    pub(crate) fn is_given_up(&self, node: NodeId) -> bool {
        self.managed.disks.silent.contains(node)
    }

    /// Finds who has fallen silent and who is back.
    pub(super) fn listen_to_disks(&mut self) {
        let hanging = self.hanging();
        for id in self.managed.disks.silent.difference(hanging) {
            self.note(format_args!("{id} is back"));
            self.managed.disks.silent.remove(id);
            if !self.away_for(REPLACE_LOOKS).contains(id) {
                self.count(Occurrence::DiskBackInTime);
            }
        }
        let overdue = self.overdue(hanging).difference(self.managed.disks.silent);
        let groups = self.meta.latest().pgs.clone();
        let is_blocked = |without| groups.iter().any(|pg| pg.write_quorum().blocked(without));
        for id in newly_hung(overdue, self.presence().mute, is_blocked) {
            self.note(format_args!("{id} is silent"));
            self.managed.disks.silent.insert(id);
            self.count(Occurrence::DiskSilent);
        }
        let (passed, mute) = (self.looks(1), self.presence().mute);
        self.managed.disks.absences.tick(passed, mute);
    }

    /// The nodes with a call that has not returned for too long. There always is a call: the background makes some in every round.
    fn overdue(&mut self, hanging: NodeSet) -> NodeSet {
        let (passed, limit) = (self.looks(1), self.looks(SILENT_LOOKS));
        let forgets = self.config.has(InjectedBug::HangUnnoticed);
        let disks = &mut self.managed.disks.calls;
        disks.retain(|id, _| hanging.contains(*id) && !forgets);
        let is_overdue = |id: &NodeId| {
            let calls = disks.entry(*id).or_default();
            calls.begin();
            calls.tick(passed) >= Some(limit)
        };
        hanging.iter().filter(is_overdue).collect()
    }

    /// What is known of the nodes. As in the product, a loss or a cut is known at once, and a hang only when it has been found.
    pub(crate) fn presence(&self) -> Presence {
        let is_lost = |info: &&NodeInfo| {
            let machine = &self.machines[self.home[&info.id]];
            machine.up && machine.incarnation(info.id) != Some(info.incarnation)
        };
        let lost: NodeSet = self
            .meta
            .latest()
            .nodes
            .iter()
            .filter(is_lost)
            .map(|info| info.id)
            .collect();
        let mute = lost.union(self.silent()).union(self.managed.disks.silent);
        let away = match self.config.has(InjectedBug::ReplacedAtOnce) {
            true => self.away_for(0),
            false => self.away_for(REPLACE_LOOKS),
        };
        Presence {
            mute: mute.intersection(self.meta.nodes()),
            lost,
            away,
            across_zones: match self.config.bug {
                Some(InjectedBug::ZoneNeverLeft) => false,
                Some(InjectedBug::ZoneLeftUnasked) => true,
                _ => self.config.across_zones,
            },
        }
    }

    pub(super) fn away_for(&self, looks: u64) -> NodeSet {
        self.managed.disks.absences.at_least(self.looks(looks))
    }

    pub(super) fn looks(&self, count: u64) -> Duration {
        Duration::from_micros(count * self.config.look_us())
    }
}
