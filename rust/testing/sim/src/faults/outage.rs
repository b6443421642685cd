//! Simulates a power failure of all machines. Afterwards one zone's WALs have lost their last writes, and the only zone
//! that still has the newest commits restarts late.

use std::io;
use std::path::{Path, PathBuf};

use aurora_page::Lsn;
use aurora_proto::{Manifest, Membership, NodeId};
use aurora_redo::PgId;
use aurora_store::{Disk, MemDisk, OpenMode};

use crate::env::net::{Direction, InstanceId};
use crate::faults::transient::End;
use crate::simulation::Simulation;
use crate::simulation::messages::Event;
use crate::writer::instance::{Instance, POST_CRASH_WAIT_US};

const BLOCK_BYTES: usize = 4096;
const BLOCK_MAGIC: &[u8] = b"AUlb";

impl Simulation {
    /// Partitions one zone and schedules the power failure. Commits made until then reach only the other two zones.
    pub(super) fn begin_outage(&mut self) {
        let zone = self.fault_rng.below(3) as u16;
        let delay = self.fault_rng.between(2_000, 20_000);
        self.cut_for(
            self.nodes_of_zone(zone),
            &[Direction::In, Direction::Out],
            delay,
        );
        self.ends_after(delay, End::Outage(zone));
    }

    /// Cuts the power of all machines. `behind` is the zone that was partitioned beforehand.
    pub(super) fn fail_power(&mut self, behind: u16) {
        self.note(format_args!("the power fails everywhere"));
        let damaged = (behind + 1 + self.fault_rng.below(2) as u16) % 3;
        let late = self.nodes_of_zone(3 - behind - damaged);
        let late_us = match self.fault_rng.chance(150) {
            true => 3 * POST_CRASH_WAIT_US,
            false => self
                .fault_rng
                .between(POST_CRASH_WAIT_US / 3, POST_CRASH_WAIT_US * 3 / 4),
        };
        for (id, machine) in self.home.clone() {
            if self.machines[machine].up {
                self.machines[machine].crash(self.fault_rng.bits());
                let delay = if late.contains(id) { late_us } else { 1_000 };
                self.queue.after(delay, Event::Boot { machine });
            }
        }
        for id in self.nodes_of_zone(damaged) {
            if self.fault_rng.chance(900) {
                self.lose_wal_end(id);
            }
        }
        self.kill_writer();
    }

    /// Overwrites the last writes to the WAL of a storage server that is down, if the fault model allows it.
    pub(crate) fn lose_wal_end(&mut self, id: NodeId) {
        let is_down = self.config.servers && !self.machines[self.home[&id]].up;
        if !is_down || self.data_loss_nodes.contains(id) || !self.tolerates_loss(id) {
            return;
        }
        self.data_loss_nodes.insert(id);
        let machine = &mut self.machines[self.home[&id]];
        machine.forget(id);
        let (disk, dir) = (machine.disk.mem().clone(), machine.wal_dir());
        let bytes = self.fault_rng.between(1, 2 * BLOCK_BYTES as u64) as usize;
        let filler = *self.fault_rng.pick(&[0, 0, 0xa5]);
        overwrite_end(&disk, &dir, bytes, filler).expect("a crashed disk has no faults");
        self.note(format_args!(
            "the last {bytes} bytes of {id}'s WAL read as {filler}"
        ));
    }

    /// Checks a recovery that has just taken effect. The recovery may lose commits only after waiting its full timeout
    /// for absent nodes. A node must then report a suspected data loss, which ends the run. If nothing was lost, no
    /// node may report a loss as certain. Returns whether the run continues.
    pub(crate) fn check_recovery_after_outage(&mut self, id: InstanceId) -> bool {
        let (latest, instance) = (self.meta.latest(), &self.instances[&id]);
        let has_waited = self.queue.now_us() - instance.began_us >= POST_CRASH_WAIT_US;
        let lost = self.lsn_lost_by_recovery(&latest, instance);
        // Beyond the fault model, every node that acknowledged a commit may have lost it. No trace of it is left then.
        let is_lost = |of: &Membership| of.write_quorum().satisfied(self.data_loss_nodes);
        if let Some(lsn) = lost.filter(|_| self.config.beyond && latest.pgs.iter().any(is_lost)) {
            self.report.stopped = Some(format!("a write quorum has lost LSN {lsn}"));
            return false;
        }
        if let Some(lsn) = lost.filter(|_| !has_waited) {
            self.fail(format!(
                "[10] {id} has lost LSN {lsn}, and did not wait for the absent nodes"
            ));
            return false;
        }
        if lost.is_some() {
            (0..self.machines.len()).for_each(|machine| self.boot(machine));
        }
        let nodes = self.machines.iter().flat_map(|it| it.nodes.values());
        let alarms: Vec<_> = nodes.filter_map(|it| it.suspected_loss(&latest)).collect();
        match (lost, alarms.iter().find(|it| it.is_certain)) {
            (Some(lsn), _) if alarms.is_empty() => {
                self.fail(format!("[10] LSN {lsn} is lost, and no node says so"));
            }
            (Some(lsn), _) => self.report.stopped = Some(format!("an alarm for LSN {lsn}")),
            (None, Some(alarm)) => self.fail(format!("a false alarm: {alarm}")),
            (None, None) => return true,
        }
        false
    }

    /// Returns an LSN that was durable but that the instance's recovery did not find, if there is one.
    fn lsn_lost_by_recovery(&self, opened: &Manifest, instance: &Instance) -> Option<Lsn> {
        let is_kept = |origin, lsn| opened.histories().any(|it| it.contains(origin, lsn));
        let mut acknowledged = self.model.mtrs().filter(|mtr| mtr.acknowledged);
        let cut_off = acknowledged.find(|mtr| !is_kept(mtr.origin, mtr.last));
        let vdl = opened.history.floor(opened.history.first_new_lsn().prev());
        let skipped = |(pg, found): (u32, &Lsn)| {
            let pages = self.pages_of(PgId(pg));
            Some(self.model.tail(pages, vdl, &opened.history)).filter(|last| last > found)
        };
        let cut_off = cut_off.map(|mtr| mtr.last);
        cut_off.or_else(|| (0..).zip(&instance.found).find_map(skipped))
    }
}

/// Overwrites the last `bytes` written bytes of a WAL with `filler`. The WAL must belong to a single node, because a
/// shared WAL repeats each block once per node.
fn overwrite_end(disk: &MemDisk, dir: &Path, mut bytes: usize, filler: u8) -> io::Result<()> {
    let mut blocks: Vec<(u64, PathBuf, usize, usize)> = Vec::new();
    for path in disk.files(dir) {
        let file = disk.open(&path, OpenMode::Read)?;
        let mut content = vec![0; file.len()? as usize];
        file.read_exact_at(&mut content, 0)?;
        for (index, block) in content.chunks_exact(BLOCK_BYTES).enumerate() {
            if block.starts_with(BLOCK_MAGIC) {
                let stripe = u64::from_le_bytes(std::array::from_fn(|at| block[16 + at]));
                let used = block.iter().rposition(|it| *it != 0).map_or(0, |at| at + 1);
                blocks.push((stripe, path.clone(), index * BLOCK_BYTES, used));
            }
        }
    }
    blocks.sort();
    for (_, path, start, used) in blocks.into_iter().rev() {
        let lost = bytes.min(used);
        let file = disk.open(&path, OpenMode::ReadWrite)?;
        file.write_all_at(&vec![filler; lost], (start + used - lost) as u64)?;
        file.sync_data()?;
        bytes -= lost;
        if bytes == 0 {
            break;
        }
    }
    Ok(())
}
