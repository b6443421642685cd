//! Transient faults: cut and slow links, slow and full disks, pauses and clock jumps.

use aurora_proto::{NodeId, NodeSet};

use crate::config::NODES;
use crate::env::net::{Direction, InstanceId};
use crate::simulation::Simulation;
use crate::simulation::messages::Event;

/// The size of a WAL block, which is also the disk's write unit.
const LOG_BLOCK_BYTES: u64 = 4096;

/// The action that ends a transient fault. Most variants name the link, disk or instance to restore.
#[derive(Clone, Copy, Debug)]
pub(crate) enum End {
    Link(NodeId, Direction),
    FastLink(NodeId),
    Isolation(InstanceId),
    FastDisk(usize),
    DiskSpace(usize),
    Power(usize),
    /// The isolation of this zone ends with a power failure of all machines.
    Outage(u16),
}

/// A process that a fault can suspend: a storage machine or a database instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Process {
    Machine(usize),
    Instance(InstanceId),
}

impl Simulation {
    pub(crate) fn ends_after(&mut self, delay_us: u64, end: End) {
        let number = self.ends_begun;
        self.ends_begun += 1;
        self.ends.insert(number, end);
        self.queue.after(delay_us, Event::FaultEnds(number));
    }

    pub(crate) fn on_fault_ends(&mut self, number: u64) {
        let Some(end) = self.ends.remove(&number) else {
            return;
        };
        self.note(format_args!("ends: {end:?}"));
        match end {
            End::Link(node, way) => self.net.set_link_cut(node, way, false),
            End::FastLink(node) => self.net.slow_down(node, 1),
            End::Isolation(instance) => self.net.isolate(instance, false),
            End::FastDisk(machine) => self.restore_disk_speed(machine),
            End::DiskSpace(machine) => self.machines[machine].disk.mem().set_capacity(None),
            End::Power(machine) if self.machines[machine].up => self.crash(machine),
            End::Power(_) => {}
            End::Outage(zone) => self.fail_power(zone),
        }
    }

    /// Restores a slow disk's speed. A sync queued behind its backlog, which can be minutes long, runs at once.
    fn restore_disk_speed(&mut self, machine: usize) {
        let now = self.queue.now_us();
        let running = &mut self.machines[machine];
        let was_slow = std::mem::replace(&mut running.slow, 1) != 1;
        running.busy_until_us = running.busy_until_us.min(now);
        if was_slow && running.syncing {
            let boot = running.boot;
            self.queue.after(1, Event::Sync { machine, boot });
        }
    }

    /// Ends all transient faults.
    pub(crate) fn end_all_faults(&mut self) {
        self.net.heal();
        self.ends.clear();
        self.paused.clear();
        for machine in 0..self.machines.len() {
            self.restore_disk_speed(machine);
            let machine = &self.machines[machine];
            machine.disk.cancel_misdirected_write();
            machine.disk.mem().set_capacity(None);
        }
    }

    /// Draws the duration of a fault. The bounds are multiplied by the run's time scale.
    fn fault_duration_us(&mut self, min_us: u64, max_us: u64) -> u64 {
        let scale = self.config.time_scale;
        self.fault_rng.between(scale * min_us, scale * max_us)
    }

    fn any_node(&mut self) -> NodeId {
        NodeId(self.fault_rng.below(u64::from(self.config.nodes)) as u16)
    }

    fn up_to_three_nodes(&mut self) -> NodeSet {
        let count = self.fault_rng.between(1, 3);
        (0..count).map(|_| self.any_node()).collect()
    }

    fn cut(&mut self, nodes: NodeSet, ways: &[Direction]) {
        let delay = self.fault_duration_us(2_000, 60_000);
        self.cut_for(nodes, ways, delay);
    }

    pub(crate) fn cut_for(&mut self, nodes: NodeSet, ways: &[Direction], delay: u64) {
        self.note(format_args!("{nodes} are cut off: {ways:?}"));
        for node in nodes {
            for way in ways {
                self.net.set_link_cut(node, *way, true);
                self.ends_after(delay, End::Link(node, *way));
            }
        }
    }

    /// Partitions up to three nodes from the rest.
    pub(crate) fn cut_off(&mut self) {
        let nodes = self.up_to_three_nodes();
        self.cut(nodes, &[Direction::In, Direction::Out]);
    }

    /// Partitions a whole zone from the rest.
    pub(crate) fn cut_zone(&mut self) {
        let zone = self.fault_rng.below(3) as u16;
        self.cut(self.nodes_of_zone(zone), &[Direction::In, Direction::Out]);
    }

    /// Cuts the links of up to three nodes in one direction.
    pub(crate) fn cut_one_way(&mut self) {
        let way = *self.fault_rng.pick(&[Direction::In, Direction::Out]);
        let nodes = self.up_to_three_nodes();
        self.cut(nodes, &[way]);
    }

    /// Isolates the writer, and may start a successor.
    pub(crate) fn isolate_writer(&mut self) {
        let Some(id) = self.writer() else { return };
        self.note(format_args!("{id} is isolated"));
        self.net.isolate(id, true);
        let delay = self.fault_duration_us(2_000, 60_000);
        self.ends_after(delay, End::Isolation(id));
        if !self.config.kind.is_managed() && self.fault_rng.chance(700) {
            self.start_instance();
        }
    }

    /// Slows the links of a random node.
    pub(crate) fn slow_link(&mut self) {
        let node = self.any_node();
        let times = self.fault_rng.between(5, 50);
        self.note(format_args!("the links of {node} are {times} times slower"));
        self.net.slow_down(node, times);
        let delay = self.fault_duration_us(5_000, 100_000);
        self.ends_after(delay, End::FastLink(node));
    }

    /// Slows every operation of a random disk.
    pub(crate) fn slow_disk(&mut self) {
        let machine = self.fault_rng.index(self.machines.len());
        let times = self.fault_rng.between(10, 500);
        self.note(format_args!(
            "the disk of m{machine} is {times} times slower"
        ));
        self.machines[machine].slow = times;
        let delay = self.fault_duration_us(5_000, 100_000);
        self.ends_after(delay, End::FastDisk(machine));
    }

    /// Leaves a random disk with almost no free space.
    pub(crate) fn fill_disk(&mut self) {
        let machine = self.fault_rng.index(self.machines.len());
        if !self.machines[machine].up {
            return;
        }
        let room = self.fault_rng.below(40_000);
        self.note(format_args!(
            "the disk of m{machine} has room for {room} bytes"
        ));
        let disk = self.machines[machine].disk.mem();
        disk.set_capacity(Some(disk.used_bytes() + room));
        let delay = self.fault_duration_us(5_000, 60_000);
        self.ends_after(delay, End::DiskSpace(machine));
    }

    /// Suspends the writer's process or a machine. It later resumes unaware of the pause.
    pub(crate) fn pause(&mut self) {
        let until = self.queue.now_us() + self.fault_duration_us(1_000, 50_000);
        let process = match self.writer() {
            Some(id) if self.fault_rng.chance(500) => Process::Instance(id),
            _ => Process::Machine(self.fault_rng.index(self.machines.len())),
        };
        self.note(format_args!("{process:?} is paused until {until}"));
        self.paused.insert(process, until);
        // Simulate a failure detector that declares the writer dead.
        if matches!(process, Process::Instance(_))
            && !self.config.kind.is_managed()
            && self.fault_rng.chance(600)
        {
            self.start_instance();
        }
    }

    /// Makes the writer's clock jump forward or back.
    pub(crate) fn jump_clock(&mut self) {
        let by = self.fault_rng.between(0, 4_000_000) as i64 - 2_000_000;
        let Some(session) = self.session() else {
            return;
        };
        self.note(format_args!("the clock of {} jumps by {by} us", session.id));
        session.skew_us.set(by);
    }

    /// Misdirects one of a node's next writes to another offset of the same file.
    pub(crate) fn misdirect(&mut self) {
        let Some(node) = self.pick_node_to_corrupt() else {
            return;
        };
        let by = *self.fault_rng.pick(&[512, 4096, 8192]);
        let after = self.fault_rng.below(12);
        self.note(format_args!("a write of {node} will be {by} bytes off"));
        self.data_loss_nodes.insert(node);
        let machine = &mut self.machines[self.home[&node]];
        machine.forget(node);
        machine.disk.misdirect(machine.store_dir(node), after, by);
    }

    /// Makes a WAL write land a few blocks from its offset. Then cuts the power to expose the damage, because the WAL
    /// is only read at startup. The WAL stores the same entries in one block per node, and these blocks form a stripe.
    /// A stripe can be repaired as long as one of its blocks is not overwritten.
    pub(crate) fn misdirect_log(&mut self) {
        let index = self.fault_rng.index(self.machines.len());
        let machine = &self.machines[index];
        let (ids, up) = (
            machine.ids,
            machine.up && !machine.log_is_flipped && !machine.wal_is_misdirected,
        );
        let blocks = self.fault_rng.between(1, 8);
        let heals = blocks < ids.len() as u64;
        let lost = if heals { NodeSet::EMPTY } else { ids };
        if !up || !self.tolerates_loss_of_all(lost) {
            return;
        }
        let (after, soon) = (self.fault_rng.below(6), self.fault_rng.between(100, 20_000));
        self.note(format_args!(
            "a write of m{index}'s log will be {blocks} blocks off"
        ));
        self.data_loss_nodes = self.data_loss_nodes.union(lost);
        let machine = &mut self.machines[index];
        lost.iter().for_each(|id| machine.forget(id));
        machine.wal_is_misdirected = true;
        machine
            .disk
            .misdirect(machine.wal_dir(), after, blocks * LOG_BLOCK_BYTES);
        self.ends_after(soon * self.config.time_scale, End::Power(index));
    }

    /// Whether losing all of `nodes` stays within the fault model.
    fn tolerates_loss_of_all(&self, nodes: NodeSet) -> bool {
        let Some(last) = nodes.iter().last() else {
            return true;
        };
        let data_loss_nodes = self.data_loss_nodes.union(nodes);
        let room = data_loss_nodes.len() <= self.data_loss_nodes_max()
            && self.meta.latest().excluded_nodes().is_empty();
        self.config.beyond
            || (room
                && self.data_loss_nodes.intersection(nodes).is_empty()
                && self.tolerates_loss(last)
                && self.full_copy_survives(data_loss_nodes))
    }

    /// Picks a node whose data may be corrupted within the fault model of one zone plus one node.
    pub(crate) fn pick_node_to_corrupt(&mut self) -> Option<NodeId> {
        let node = self.any_node();
        (!self.data_loss_nodes.contains(node) && self.tolerates_loss(node)).then_some(node)
    }

    pub(crate) fn data_loss_nodes_max(&self) -> usize {
        match self.config.beyond {
            true => usize::from(self.config.nodes),
            // Limit data loss to three nodes. Even a group with a copy on each of them then keeps three of its six
            // copies.
            false => usize::from(NODES) / 2,
        }
    }

    /// Injects one of the additional faults of database runs.
    pub(crate) fn transient_fault(&mut self) {
        match self.fault_rng.below(100) {
            0..12 => self.cut_zone(),
            12..24 => self.cut_one_way(),
            24..36 => self.isolate_writer(),
            36..46 => self.slow_link(),
            46..58 => self.slow_disk(),
            58..66 => self.fill_disk(),
            66..84 => self.pause(),
            84..92 => self.jump_clock(),
            _ => self.misdirect(),
        }
    }

    /// If the event belongs to a paused process, the time at which that process resumes.
    pub(crate) fn paused_until(&self, event: &Event) -> Option<u64> {
        if self.paused.is_empty() {
            return None;
        }
        let process = match event {
            Event::ToNode { node, .. } => Process::Machine(self.home[node]),
            Event::Sync { machine, .. }
            | Event::Maintenance { machine, .. }
            | Event::ToServer { machine, .. } => Process::Machine(*machine),
            Event::ToInstance(reply) => Process::Instance(reply.to.into()),
            Event::Tick(id) | Event::Follow(id, _) | Event::Report { to: id, .. } => {
                Process::Instance(*id)
            }
            Event::Wake { task, .. } => Process::Instance(
                self.database
                    .as_ref()
                    .and_then(|database| database.process_of(*task))?,
            ),
            _ => return None,
        };
        let until = *self.paused.get(&process)?;
        (until > self.queue.now_us()).then_some(until)
    }

    pub(crate) fn is_paused(&self, process: Process) -> bool {
        self.paused.get(&process) > Some(&self.queue.now_us())
    }

    pub(crate) fn is_database(&self) -> bool {
        self.config.kind.workload().is_some()
    }
}
