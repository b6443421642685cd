//! The layout of a machine's WALs. At startup, this module opens and repairs them, and converts a shared WAL to one per
//! zone.

use std::io;
use std::path::Path;
use std::sync::Arc;

use aurora_proto::NodeSet;
use aurora_store::{
    Disk, DurableWrite, KnownEnd, LogConfig, LogEntry, LogError, WalLayout, WalLocation, WalSet,
    atomic_file,
};

use crate::storage::machine::{LOG_DIR, Machine};

/// A file of this name stands in for the manifest's record that the machine has a WAL for each zone.
const CONVERTED: &str = "converted";
const HOME: &str = "/disk";
const ZONES: u16 = 3;

/// Issues all writes before syncing any of them, so that a crash can tear several. Returns for each write whether its
/// file still exists.
fn write_then_sync(writes: &[DurableWrite<'_>]) -> Vec<io::Result<bool>> {
    let write = |w: &DurableWrite<'_>| w.file.write_all_at(w.bytes, w.offset);
    let written: Vec<_> = writes.iter().map(write).collect();
    let sync = |(w, written): (&DurableWrite<'_>, io::Result<()>)| {
        written.and_then(|()| w.file.sync_data())
    };
    let synced: Vec<_> = writes.iter().zip(written).map(sync).collect();
    let is_linked =
        |(w, synced): (&DurableWrite<'_>, io::Result<()>)| synced.and_then(|()| w.file.is_linked());
    writes.iter().zip(synced).map(is_linked).collect()
}

impl Machine {
    pub(crate) fn has_zone_wals(&self) -> bool {
        self.disk.exists(&Path::new(HOME).join(CONVERTED))
    }

    /// The sizes of each of so many WALs.
    pub(super) fn log_config(&self, wals: u16) -> LogConfig {
        LogConfig {
            file_bytes: self.config.log_file_bytes / u64::from(wals),
            spare_files_max: 2,
        }
    }

    pub(crate) fn wal_layout(&self, per_zone: bool) -> WalLayout {
        let place = |dir, blocks: NodeSet| WalLocation {
            dir,
            blocks,
            config: self.log_config(if per_zone { ZONES } else { 1 }),
        };
        let of_zone = |zone| {
            let blocks = self.ids.iter().filter(|id| id.0 / 2 == zone).collect();
            place(Path::new(LOG_DIR).join(format!("zone{zone}")), blocks)
        };
        WalLayout {
            disk: self.arc(),
            places: match per_zone {
                true => (0..ZONES).map(of_zone).collect(),
                false => vec![place(LOG_DIR.into(), self.ids)],
            },
            salt: self.salt,
            submit: write_then_sync,
        }
    }

    /// Opens the WALs and returns their entries; `None` if they may have lost some.
    pub(crate) fn open_wals(
        &mut self,
        notes: &mut Vec<String>,
    ) -> Result<Option<Vec<LogEntry>>, String> {
        let text = |error: LogError| error.to_string();
        let layout = self.wal_layout(self.has_zone_wals());
        let found = WalSet::open(layout, KnownEnd::default()).map_err(text)?;
        let (entries, healed) = (found.entries.len(), &found.repaired_blocks);
        notes.push(format!("{entries} entries, healed {healed:?}"));
        notes.extend(found.set.faults().into_iter().map(|(_, fault)| fault));
        if !found.is_complete {
            return Ok(None);
        }
        self.log = Some(Arc::new(found.set));
        Ok(Some(found.entries))
    }

    /// Repairs corrupt WALs, and converts a shared WAL to one per zone.
    pub(crate) fn repair_and_convert_wals(&mut self) -> Result<(), String> {
        let text = |error: LogError| error.to_string();
        let Some(wals) = &self.log else { return Ok(()) };
        for (index, _) in wals.faults() {
            wals.repair(index).map_err(text)?;
        }
        let shared = self.wal_layout(false);
        if !self.has_zone_wals() {
            let converted = wals.convert(self.wal_layout(true)).map_err(text)?;
            atomic_file::replace(&self.disk, HOME.as_ref(), ("converting", CONVERTED), &[])
                .map_err(|error| error.to_string())?;
            self.log = Some(Arc::new(converted));
        }
        shared.remove().map_err(text)
    }
}
