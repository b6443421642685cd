//! Hung disks, which neither answer nor fail, and their detection as in the production runtime.
//!
//! While a machine's disk hangs, all requests to its nodes are delayed.

use std::collections::BTreeMap;
use std::time::Duration;

use aurora_control::liveness::{Downtimes, PendingCalls, newly_hung};
use aurora_control::moves::Availability;
use aurora_proto::{NodeId, NodeInfo, NodeSet};

use super::{HANG_TICKS, Occurrence, REPLACE_TICKS};
use crate::faults::transient::Process;
use crate::simulation::Simulation;

#[derive(Debug, Default)]
pub(super) struct Disks {
    /// The outstanding calls of each hung disk.
    calls: BTreeMap<NodeId, PendingCalls>,
    /// The nodes that were declared hung. Nothing is sent to them.
    pub(super) declared_hung: NodeSet,
    absences: Downtimes,
}

impl Simulation {
    /// Hangs a random disk, either briefly or for so long that its copies are moved elsewhere.
    pub(super) fn hang_disk(&mut self) {
        let Some(node) = self.any_of(self.meta.nodes().difference(self.hanging())) else {
            return;
        };
        let ticks_max = *self
            .fault_rng
            .pick(&[HANG_TICKS + REPLACE_TICKS, 5 * REPLACE_TICKS]);
        let until = self.queue.now_us()
            + self.fault_rng.between(ticks_max / 5, ticks_max) * self.config.tick_us();
        self.note(format_args!("the disk of {node} hangs until {until}"));
        self.paused
            .insert(Process::Machine(self.home[&node]), until);
    }

    /// The nodes whose disks hang, whether or not the hang has been detected.
    pub(super) fn hanging(&self) -> NodeSet {
        let hangs = |id: &NodeId| self.is_paused(Process::Machine(self.home[id]));
        self.meta.nodes().iter().filter(hangs).collect()
    }

    /// Whether the disk of a node can be written to.
    pub(crate) fn is_disk_writable(&self, id: NodeId) -> bool {
        let is_misdirected = self.machines[self.home[&id]].wal_is_misdirected;
        !is_misdirected && !self.hanging().union(self.unreachable_nodes()).contains(id)
    }

    pub(crate) fn is_declared_hung(&self, node: NodeId) -> bool {
        self.managed.disks.declared_hung.contains(node)
    }

    /// Detects newly hung disks and those that have recovered.
    pub(super) fn detect_hung_disks(&mut self) {
        let hanging = self.hanging();
        for id in self.managed.disks.declared_hung.difference(hanging) {
            self.note(format_args!("{id} is back"));
            self.managed.disks.declared_hung.remove(id);
            if !self.unreachable_for(REPLACE_TICKS).contains(id) {
                self.count(Occurrence::DiskBackInTime);
            }
        }
        let overdue = self
            .overdue(hanging)
            .difference(self.managed.disks.declared_hung);
        let groups = self.meta.latest().pgs.clone();
        let is_blocked = |without| groups.iter().any(|pg| pg.write_quorum().blocked(without));
        for id in newly_hung(overdue, self.presence().unresponsive, is_blocked) {
            self.note(format_args!("{id} is silent"));
            self.managed.disks.declared_hung.insert(id);
            self.count(Occurrence::DiskHung);
        }
        let (passed, unresponsive) = (self.ticks(1), self.presence().unresponsive);
        self.managed.disks.absences.tick(passed, unresponsive);
    }

    /// The nodes with an overdue disk call. A hung disk always has a call, because maintenance does I/O in every round.
    fn overdue(&mut self, hanging: NodeSet) -> NodeSet {
        let (passed, limit) = (self.ticks(1), self.ticks(HANG_TICKS));
        let disks = &mut self.managed.disks.calls;
        disks.retain(|id, _| hanging.contains(*id));
        let is_overdue = |id: &NodeId| {
            let calls = disks.entry(*id).or_default();
            calls.begin();
            calls.tick(passed) >= Some(limit)
        };
        hanging.iter().filter(is_overdue).collect()
    }

    /// The control plane's view of the nodes. As in production, losses and partitions are known at once, but hangs only
    /// after detection.
    pub(crate) fn presence(&self) -> Availability {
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
        let unresponsive = lost
            .union(self.unreachable_nodes())
            .union(self.managed.disks.declared_hung);
        Availability {
            unresponsive: unresponsive.intersection(self.meta.nodes()),
            lost,
            long_unresponsive: self.unreachable_for(REPLACE_TICKS),
            across_zones: self.config.across_zones,
        }
    }

    pub(super) fn unreachable_for(&self, ticks: u64) -> NodeSet {
        self.managed.disks.absences.at_least(self.ticks(ticks))
    }

    pub(super) fn ticks(&self, count: u64) -> Duration {
        Duration::from_micros(count * self.config.tick_us())
    }
}
