//! Injects faults within the fault model: at most one zone and one more node lose data, and
//! everything else recovers.

pub(crate) mod manifest_loss;
mod outage;
pub(crate) mod transient;
mod wals;

use aurora_control::{Roots, collection_floor};
use aurora_page::Lsn;
use aurora_proto::{MetaStore, NodeId, NodeSet};
use aurora_store::{Disk, OpenMode};

use crate::config::Scenario;
use crate::managed::Occurrence;
use crate::simulation::Simulation;
use crate::simulation::messages::Event;
use crate::storage::machine::in_progress;
use crate::writer::instance::{Instance, Phase};

impl Simulation {
    pub(crate) fn inject_random_fault(&mut self) {
        if self.ending || self.report.faults >= self.config.faults_max {
            return;
        }
        self.report.faults += 1;
        let is_managed = self.config.kind.is_managed();
        let regroups = self.config.regroup && !is_managed;
        match self.fault_rng.below(100) {
            _ if is_managed && self.config.tails && self.fault_rng.chance(200) => {
                self.leave_full_behind()
            }
            _ if self.config.kind.rebuilds_online() && self.fault_rng.chance(300) => {
                self.wipe_or_partition_nodes()
            }
            _ if is_managed && self.fault_rng.chance(600) => self.managed_fault(),
            _ if self.manifest_loss.is_some() && self.fault_rng.chance(300) => {
                self.schedule_manifest_loss()
            }
            _ if regroups && self.fault_rng.chance(400) => self.begin_membership_change(),
            _ if regroups && self.fault_rng.chance(100) => self.cut_zone(),
            _ if self.is_database() && self.fault_rng.chance(450) => self.transient_fault(),
            _ if self.backup.is_some() && self.fault_rng.chance(400) => self.backup_fault(),
            _ if self.config.kind.backtracks() && self.fault_rng.chance(400) => {
                self.backtrack_fault()
            }
            0..30 if self.config.kind == Scenario::Outages => self.begin_outage(),
            60..82 if self.config.kind == Scenario::ZoneWals => self.damage_wal(),
            0..20 => self.at_some_machine(Simulation::crash_if_up),
            20..30 => self.at_some_machine(Simulation::stop_disk_soon),
            30..45 => self.cut_off(),
            45..55 => self.kill_writer(),
            55..65 if is_managed => self.raise_floor(),
            55..65 => self.start_rival_writer(),
            65..75 => self.lose_directories(),
            75..79 => self.flip_log(),
            79..82 => self.misdirect_log(),
            82..86 => self.flip_file(),
            86..88 => self.misdirect(),
            88..93 if self.config.kind.keeps_abandoned() => self.raise_backed_up_floor(true),
            88..93 => self.raise_floor(),
            93..96 => self.grow(),
            96..98 if !self.is_database() => self.backtrack(),
            _ => self.at_some_machine(Simulation::fail_next_sync),
        }
        let delay = self.fault_rng.between(
            self.config.fault_interval_us / 4,
            self.config.fault_interval_us * 2,
        );
        self.queue.after(delay, Event::InjectFault);
    }

    fn at_some_machine(&mut self, fault: fn(&mut Simulation, usize)) {
        let machine = self.fault_rng.index(self.machines.len());
        fault(self, machine);
    }

    pub(crate) fn crash_if_up(&mut self, machine: usize) {
        if self.machines[machine].up {
            self.crash(machine);
        }
    }

    /// Makes a disk fail after a few more writes, so that its machine crashes in the middle of an operation.
    pub(crate) fn stop_disk_soon(&mut self, machine: usize) {
        let changes = self.fault_rng.below(8);
        if self.machines[machine].up {
            self.note(format_args!("m{machine} will stop after {changes} changes"));
            self.machines[machine].disk.mem().stop_after(changes);
        }
    }

    pub(crate) fn fail_next_sync(&mut self, machine: usize) {
        if self.machines[machine].up {
            self.note(format_args!("the next sync of m{machine} will fail"));
            self.machines[machine].disk.mem().fail_syncs(1);
        }
    }

    pub(crate) fn kill_writer(&mut self) {
        self.instances
            .values_mut()
            .for_each(|instance| instance.phase = Phase::Dead);
        if self.config.kind.is_managed() {
            return self.note(format_args!("all instances die"));
        }
        let id = self.start_instance();
        self.note(format_args!("all instances die, {id} will take over"));
    }

    /// Starts a new instance while the old writer keeps running.
    pub(crate) fn start_rival_writer(&mut self) {
        let id = self.start_instance();
        self.note(format_args!("{id} takes over while others live"));
    }

    fn lose_directories(&mut self) {
        let room = self
            .data_loss_nodes_max()
            .saturating_sub(self.data_loss_nodes.len());
        let mut nodes: Vec<NodeId> = (0..self.config.nodes)
            .map(NodeId)
            .filter(|node| !self.data_loss_nodes.contains(*node))
            .collect();
        self.fault_rng.shuffle(&mut nodes);
        let count = self.fault_rng.between(1, 3) as usize;
        nodes.truncate(count.min(room));
        nodes.retain(|node| {
            let tolerates_loss = self.tolerates_loss(*node);
            if tolerates_loss {
                self.note(format_args!("{node} loses its directory"));
                self.lose(*node);
            }
            tolerates_loss
        });
        if !nodes.is_empty() && (self.data_loss_nodes.len() > 2 || self.fault_rng.chance(300)) {
            self.start_instance();
        }
    }

    /// Deletes a node's directory.
    pub(crate) fn lose(&mut self, node: NodeId) {
        self.data_loss_nodes.insert(node);
        let machine = &mut self.machines[self.home[&node]];
        machine.forget(node);
        machine
            .wipe(node)
            .expect("no fault of the memory disk hits a removal");
    }

    /// Corrupts one node's blocks in a shared WAL, which the other nodes' blocks can repair. Skips single-node WALs,
    /// where corruption at the end is indistinguishable from a torn write.
    fn flip_log(&mut self) {
        let index = self.fault_rng.index(self.machines.len());
        let machine = &self.machines[index];
        let slots = machine.ids.len() as u64;
        if slots < 2 || machine.wal_is_misdirected {
            return;
        }
        let slot = machine.boot % slots;
        let files = machine.disk.mem().files("/disk/log".as_ref());
        for _ in 0..self.fault_rng.between(1, 4) {
            if files.is_empty() {
                return;
            }
            let file = self.fault_rng.pick(&files).clone();
            let (near, early) = (self.fault_rng.chance(700), self.fault_rng.chance(700));
            let stripe = self.fault_rng.below(if near { 4 } else { 16 });
            let offset = (stripe * slots + slot) * 4096
                + self.fault_rng.below(if early { 600 } else { 4096 });
            let _ =
                self.machines[index]
                    .disk
                    .mem()
                    .flip(&file, offset, 1 << self.fault_rng.below(8));
        }
        self.machines[index].log_is_flipped = true;
        self.note(format_args!(
            "blocks of slot {slot} of m{index}'s log are damaged"
        ));
    }

    /// Flips a bit in one of a node's files, such as a layer, a blob or its state.
    fn flip_file(&mut self) {
        if let Some(node) = self.pick_node_to_corrupt() {
            // Aim half of the flips at the first 2,000 bytes, to hit metadata more often.
            let within = if self.fault_rng.chance(500) {
                2_000
            } else {
                u64::MAX
            };
            self.flip_file_of(node, "", within);
        }
    }

    /// Flips a bit `within` the first bytes of a file whose name begins with `prefix`.
    pub(crate) fn flip_file_of(&mut self, node: NodeId, prefix: &str, within: u64) {
        let disk = self.machines[self.home[&node]].disk.mem().clone();
        let mut files = disk.files(&self.machines[self.home[&node]].store_dir(node));
        // Skip unfinished files. No scrub reads them, so their corruption would surface after the node counts as
        // healed.
        files.retain(|file| !in_progress(file));
        files.retain(|file| {
            file.file_name()
                .is_some_and(|name| name.to_string_lossy().starts_with(prefix))
        });
        if files.is_empty() {
            return;
        }
        let file = self.fault_rng.pick(&files).clone();
        let len = disk.open(&file, OpenMode::Read).and_then(|file| file.len());
        let offset = self.fault_rng.below(len.unwrap_or(0).min(within));
        if disk
            .flip(&file, offset, 1 << self.fault_rng.below(8))
            .is_ok()
        {
            self.note(format_args!(
                "byte {offset} of {} is damaged",
                file.display()
            ));
            self.data_loss_nodes.insert(node);
            self.machines[self.home[&node]].forget(node);
        }
    }

    /// Raises the GC horizon.
    pub(crate) fn raise_floor(&mut self) {
        let session = self.session();
        let open_reads = session.map(|session| vec![session.engines.oldest_read_point()]);
        if self.is_database() && open_reads.is_none() {
            return;
        }
        let Some(id) = self.writer() else { return };
        let Some(writing) = self.instances.get_mut(&id).and_then(Instance::writing) else {
            return;
        };
        let vdl = writing.writer().vdl();
        let window_start = writing
            .roster
            .history
            .floor(Lsn(vdl.0.saturating_sub(self.fault_rng.below(60))));
        let latest = self.meta.latest();
        let floor = match &open_reads {
            // This is a page-level run that retains no abandoned timelines. The only limit on the horizon is therefore
            // the backtrack window, simulated as the last few LSNs below the VDL.
            None => window_start,
            Some(open_reads) => collection_floor(
                &latest,
                &Roots {
                    vdl,
                    open_reads: open_reads.clone(),
                    window_start,
                    pinned: Vec::new(),
                },
            ),
        };
        if let Some(next) = latest.with_floor(floor)
            && self.meta.cas(latest.version, &next).is_ok()
        {
            writing.roster.manifest = next;
            self.note(format_args!("the collection floor is {floor}"));
        }
    }

    pub(crate) fn grow(&mut self) {
        let Some(id) = self.writer() else { return };
        let latest = self.meta.latest();
        let membership = self.membership_of_next(&latest);
        let Ok(next) = latest.add_segment(membership.clone()) else {
            return;
        };
        if self.meta.cas(latest.version, &next).is_err() {
            return;
        }
        let Some(writing) = self.instances.get_mut(&id).and_then(Instance::writing) else {
            return;
        };
        writing.roster.manifest = next;
        let pg = writing.writer().add_pg(membership);
        writing.volume.grown();
        self.note(format_args!("{id} grows the volume by {pg}"));
        self.count_if_moving(Occurrence::GrowthWhileMoving);
    }

    /// Ends all faults, restarts stopped machines and rebuilds the nodes whose data was deleted or corrupted.
    pub(crate) fn begin_quiescing(&mut self) {
        self.ending = true;
        self.end_all_faults();
        self.end_backup_faults();
        if let Some(database) = &self.database {
            database.context.ending.set(true);
        }
        self.note(format_args!("the faults end"));
        for machine in 0..self.machines.len() {
            if !self.machines[machine].up {
                self.queue.after(1_000, Event::Boot { machine });
                continue;
            }
            let disk = self.machines[machine].disk.mem();
            disk.stop_after(u64::MAX);
            disk.fail_syncs(0);
            if self.machines[machine].wal_is_misdirected {
                self.crash(machine);
            }
        }
        for node in self.data_loss_nodes {
            self.lose(node);
        }
        let lost = !self.data_loss_nodes.is_empty();
        if lost || self.writer().is_none() {
            self.data_loss_nodes = NodeSet::EMPTY.union(self.data_loss_nodes);
            let id = self.start_instance();
            self.note(format_args!("{id} recovers for the last time"));
        }
    }
}
