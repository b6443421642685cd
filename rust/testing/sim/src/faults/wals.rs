//! Corrupts one zone's WAL, mainly its newest records, and cuts the power during WAL repairs and conversions.

use std::io;
use std::path::Path;

use aurora_store::{Disk, MemDisk, OpenMode};

use crate::simulation::Simulation;

/// The size of one WAL stripe: a 4 KiB block for each of the zone's two nodes.
const STRIPE_BYTES: u64 = 8 << 10;

impl Simulation {
    /// Crashes the machine and corrupts one file of one zone's WAL. The restart must recover its records from the other
    /// two WALs.
    pub(super) fn damage_wal(&mut self) {
        let machine = &self.machines[0];
        let is_sound = |wals: &aurora_store::WalSet| wals.faults().is_empty();
        let tolerates_loss = machine.has_zone_wals() && !machine.wal_is_damaged;
        if !tolerates_loss || !machine.log.as_deref().is_some_and(is_sound) {
            return;
        }
        let wal = self
            .fault_rng
            .pick(&machine.wal_layout(true).places)
            .clone();
        self.crash(0);
        self.machines[0].wal_is_damaged = true;
        let disk = self.machines[0].disk.mem().clone();
        let file = self.fault_rng.pick(&disk.files(&wal.dir)).clone();
        let done = self
            .damage_file(&disk, &file)
            .expect("a crashed disk has no faults");
        self.note(format_args!("{} {done}", file.display()));
    }

    fn damage_file(&mut self, disk: &MemDisk, path: &Path) -> io::Result<&'static str> {
        let file = disk.open(path, OpenMode::ReadWrite)?;
        let mut bytes = vec![0; file.len()? as usize];
        file.read_exact_at(&mut bytes, 0)?;
        let used = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0) as u64;
        let newest = used.saturating_sub(self.fault_rng.below(3 * STRIPE_BYTES));
        let done = match self.fault_rng.below(5) {
            0 => disk.remove_file(path).map(|()| "is removed"),
            1 => file.set_len(newest).map(|()| "is truncated"),
            2 => file
                .write_all_at(&vec![0xa5; (used - newest) as usize], newest)
                .map(|()| "has its newest records overwritten"),
            _ => file
                .write_all_at(&vec![0; bytes.len() - newest as usize], newest)
                .map(|()| "has its end zeroed"),
        };
        file.sync_data()?;
        disk.sync_dir(path.parent().unwrap_or(path))?;
        done
    }

    /// Lets a restarted machine repair its WALs, or convert a shared WAL to one per zone. Returns false if the power
    /// fails meanwhile.
    pub(crate) fn repair_and_convert_wals(&mut self, machine: usize) -> bool {
        if !self.ending && self.fault_rng.chance(500) {
            let changes = self.fault_rng.below(40);
            self.machines[machine].disk.mem().stop_after(changes);
        }
        match self.machines[machine].repair_and_convert_wals() {
            Ok(()) => self.machines[machine].wal_is_damaged = false,
            Err(_) if self.machines[machine].disk.mem().has_stopped() => self.crash(machine),
            Err(error) => self.fail(format!("m{machine} cannot repair its WALs: {error}")),
        }
        self.machines[machine].up
    }
}
