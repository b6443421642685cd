//! Repairs the WAL of a zone while the cluster is open, by copying another zone's.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use aurora_node::NodeServer;
use aurora_os::error::Result;
use aurora_volume::storage::site::name_in;
use aurora_volume::volume::log_device::Device;
use parking_lot::Mutex;

use crate::repair::Repair;

/// The pause after a failed repair of a WAL. Commits wait during each attempt.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// For each faulty WAL, when the fault was found and when a repair failed last.
#[derive(Default)]
pub(crate) struct WalFaults(Mutex<BTreeMap<PathBuf, (Instant, Option<Instant>)>>);

impl Repair {
    /// Repairs the WALs that have been faulty for `rebuild_after`, or all faulty ones if `skip_delay` is true. The
    /// delay lets a moved directory come back, and keeps a directory that is being deleted from reappearing. The caller
    /// holds the maintenance lock.
    pub(crate) fn repair_wals(&self, skip_delay: bool) {
        let devices = self.volume.devices();
        let Some(device) = devices.iter().find(|d| d.log().layout().places.len() > 1) else {
            return;
        };
        if self.storage.read_only.is_some() || self.volume.check_owner().is_err() {
            return;
        }
        let wals = device.log();
        wals.check();
        // Refresh the nodes' WAL fault flags even if there is no fault. A commit may have set them just after the WAL
        // was repaired.
        self.volume.update_wal_faults(device);
        for (index, reason) in wals.faults() {
            let dir = &wals.layout().places[index].dir;
            let (events, who) = (&self.storage.events, name_in(&self.storage.dir, dir));
            let mut fault_times = self.wal_faults.0.lock();
            let (since, failed) = fault_times.entry(dir.clone()).or_insert_with(|| {
                events.note("WAL damaged", &who, Some(reason), None);
                // Request a flush, so that the records are safe in layers if another WAL fails too.
                self.storage.flush_soon();
                (Instant::now(), None)
            });
            let is_due = since.elapsed() >= self.storage.options.rebuild_after
                && failed.is_none_or(|at| at.elapsed() >= RETRY_AFTER);
            if !skip_delay && !is_due {
                continue;
            }
            match self.repair_wal(device, index) {
                Ok(()) => {
                    events.note("WAL repaired", &who, None, Some(since.elapsed()));
                    fault_times.remove(dir);
                }
                Err(error) => {
                    *failed = Some(Instant::now());
                    events.note_rate_limited("WAL repair failed", &who, error.to_string());
                }
            }
        }
    }

    fn repair_wal(&self, device: &Device, index: usize) -> Result<()> {
        let faulty = device.nodes_without_wal();
        let io = device.io_unless_stalled()?;
        device.log().repair(index)?;
        drop(io);
        self.volume.update_wal_faults(device);
        for node in faulty.iter().filter_map(|id| self.volume.node(id)) {
            device.write_owed_states(node.id())?;
            for ack in node.acks() {
                self.volume.acknowledge_one(&node, ack);
            }
        }
        Ok(())
    }
}
