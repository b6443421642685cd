//! The WALs at startup: replay, salvage, conversion to another layout, and repair.
//!
//! The *layout* is either one WAL for each zone or one shared WAL. A *salvage*, which the user must request, keeps the
//! readable entries of WALs that may have lost acknowledged records.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_os::error::{Error, Result};
use aurora_os::io::access::check_access;
use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_store::{FoundWals, KnownEnd, LogEntry, LogError, WalSet};
use aurora_volume::meta::mounts;
use aurora_volume::meta::wal_layout::{self, DeviceWals, WalMode};
use aurora_volume::storage::site::Site;
use aurora_volume::storage::stale_copy;
use aurora_volume::volume::log_device::Device;

/// The WALs of one device, and the result of reading them at startup.
pub(crate) struct OpenWals {
    wals: DeviceWals,
    found: FoundWals,
    /// The user has accepted that `found.entries` may end early.
    is_salvaged: bool,
    /// The error from repairing a node's own WAL, if its cause is the environment (such as a full disk) rather than
    /// corruption.
    write_error: Option<LogError>,
}

/// Opens and replays the WALs of every device.
pub(crate) fn open_all(site: &mut Site, manifest: &Manifest) -> Result<Vec<OpenWals>> {
    let mut all = Vec::new();
    for wals in wal_layout::devices(&site.dir, manifest) {
        let known = match wals.is_home {
            true => stale_copy::known_end(manifest),
            false => KnownEnd::default(),
        };
        for location in &wals.places {
            check_access(&*site.disk, &location.dir)?;
        }
        let mut found = WalSet::inspect(site.wal_layout(manifest, &wals), known)?;
        // Repair a node's own WAL now, because the node is lost if its disk takes no writes. The home WALs are not
        // changed until the open is sure to proceed.
        let mut write_error = None;
        if !wals.is_home
            && let Err(error) = found.heal()
        {
            (found.is_complete, found.is_sound) = (false, vec![false]);
            write_error = Some(error).filter(|error| !error.is_damage());
        }
        for (index, reason) in found.set.faults() {
            site.note("WAL damaged", &wals.places[index].dir, reason);
        }
        all.push(OpenWals {
            wals,
            found,
            is_salvaged: false,
            write_error,
        });
    }
    Ok(all)
}

/// Fails if an intact WAL could not be written, for example on a full disk, and the `living` nodes do not form a write
/// quorum. With a quorum, the cluster can open without that WAL's node. Otherwise the write error is returned, because
/// it must not lead to further rebuilds or a salvage.
pub(crate) fn check_write_errors(
    all: &mut [OpenWals],
    manifest: &Manifest,
    living: NodeSet,
) -> Result<()> {
    let mut groups = manifest.pgs.iter();
    if groups.all(|pg| pg.write_quorum().satisfied(living)) {
        return Ok(());
    }
    let write_error = all.iter_mut().find_map(|open| open.write_error.take());
    write_error.map_or(Ok(()), |error| Err(error.into()))
}

/// The WAL entries for a node, or `None` if entries that it acknowledged may be lost.
pub(crate) fn entries_of(all: &[OpenWals], node: NodeId) -> Option<&[LogEntry]> {
    all.iter().find_map(|open| {
        let index = open.wals.nodes.iter().position(|of| of.contains(node))?;
        let is_usable = open.is_salvaged || open.found.is_complete || open.found.is_sound[index];
        is_usable.then_some(&open.found.entries[..])
    })
}

/// Describes the faults of the incomplete WALs, for an error or an event.
pub(crate) fn losses(all: &[OpenWals]) -> Vec<String> {
    let incomplete = all.iter().filter(|open| !open.found.is_complete);
    let faults = incomplete.flat_map(|open| open.found.set.faults());
    faults.map(|(_, reason)| reason).collect()
}

/// Recovers the readable entries of WALs that may have lost acknowledged records. Changes nothing on disk.
pub(crate) fn salvage(all: &mut [OpenWals]) {
    for open in all.iter_mut().filter(|open| !open.found.is_complete) {
        open.found.entries = open.found.set.layout().readable_entries();
        open.is_salvaged = true;
    }
}

/// Writes the WALs that must exist before the manifest `recovering` is stored, and lists them in that manifest:
/// replacements for salvaged WALs, and copies in a new layout. Storing the manifest, with one compare-and-swap, then
/// switches the cluster to the new WALs.
pub(crate) fn prepare(
    site: &mut Site,
    recovering: &mut Manifest,
    all: &mut [OpenWals],
    chosen: Option<WalMode>,
) -> Result<()> {
    wal_layout::choose_mode(recovering, chosen);
    for open in all {
        let layout = open.found.set.layout();
        if !open.is_salvaged {
            open.heal(site)?;
        } else if open.wals.is_home || has_node_dir(site, recovering, &layout.places[0].dir) {
            open.found.set = layout.clone().salvage(&open.found.entries)?;
        }
        if open.wals.is_home {
            if open.is_salvaged || open.is_lost() {
                stale_copy::note_new(recovering, &site.dir);
            }
            convert(site, recovering, open);
        }
    }
    Ok(())
}

fn convert(site: &mut Site, recovering: &mut Manifest, open: &mut OpenWals) {
    let mode = wal_layout::chosen_mode(recovering).unwrap_or(WalMode::PerZone);
    let next = wal_layout::with_mode(recovering, mode);
    let is_due = open.found.is_complete && next.has_zone_wals() != recovering.has_zone_wals();
    let Some(wals) = wal_layout::home(&site.dir, &next).filter(|_| is_due) else {
        return;
    };
    let (home, layout) = (site.dir.clone(), site.wal_layout(&next, &wals));
    match open.found.set.convert(layout) {
        Ok(set) => {
            let detail = match mode {
                WalMode::PerZone => "to one WAL for each zone",
                WalMode::Shared => "to one shared WAL",
            };
            site.note("WAL converted", &home, detail);
            open.found.is_sound = vec![true; wals.places.len()];
            (open.found.set, open.wals, *recovering) = (set, wals, next);
        }
        // Only record a failed conversion, because a full disk must not prevent the open. The next open tries again.
        Err(error) => site.note("WAL conversion failed", &home, error),
    }
}

/// Removes the WALs of the layout that the stored manifest does not use: the old ones after a conversion, or the new
/// ones after an interrupted conversion.
pub(crate) fn remove_unused(site: &Site, manifest: &Manifest) {
    let other = match manifest.has_zone_wals() {
        true => wal_layout::with_mode(manifest, WalMode::Shared),
        false => wal_layout::with_mode(manifest, WalMode::PerZone),
    };
    if other.has_zone_wals() != manifest.has_zone_wals()
        && let Some(wals) = wal_layout::home(&site.dir, &other)
    {
        // Ignore a failed removal. These WALs are never read, and the next open tries again.
        let _ = site.wal_layout(manifest, &wals).remove();
    }
}

/// Repairs faulty WALs and creates lost ones. `rebuilt` are the directories of the nodes that were just replaced by
/// empty ones.
pub(crate) fn make_devices(
    site: &mut Site,
    manifest: &Manifest,
    all: Vec<OpenWals>,
    rebuilt: &[PathBuf],
) -> Result<Vec<Arc<Device>>> {
    let mut devices = Vec::new();
    let has_others = all.len() > 1;
    for open in all {
        let dir = open.found.set.dir();
        // Recreate a WAL that is lost, or that was moved aside with the directory of a rebuilt node.
        let made = if open.is_lost() || rebuilt.iter().any(|node| dir.starts_with(node)) {
            if !open.wals.is_home && !has_node_dir(site, manifest, dir) {
                continue;
            }
            site.create_device(manifest, open.wals).map_err(Error::from)
        } else {
            open.repair(site).map(|()| open.into_device(manifest))
        };
        let made = made.and_then(|device| {
            device.log().layout().end_salvage()?;
            Ok(device)
        });
        match made {
            Ok(device) => devices.push(device),
            Err(_) if has_others => {}
            Err(error) => return Err(error),
        }
    }
    Ok(devices)
}

/// Whether the node directory that contains the WAL at `wal` exists, on a mounted disk.
fn has_node_dir(site: &Site, manifest: &Manifest, wal: &Path) -> bool {
    let unmounted = mounts::unmounted(&*site.disk, manifest, &site.dir);
    wal.parent()
        .is_some_and(|node| site.disk.exists(node) && !unmounted.iter().any(|dir| dir == node))
}

/// Builds the WAL devices for a read-only open, without repairing anything.
pub(crate) fn devices_as_found(manifest: &Manifest, all: Vec<OpenWals>) -> Vec<Arc<Device>> {
    all.into_iter().map(|it| it.into_device(manifest)).collect()
}

impl OpenWals {
    fn is_lost(&self) -> bool {
        self.found.set.faults().len() == self.wals.places.len()
    }

    fn heal(&mut self, site: &mut Site) -> Result<()> {
        self.found.heal()?;
        let healed = self.wals.places.iter().zip(&self.found.repaired_blocks);
        for (location, blocks) in healed.filter(|(_, blocks)| **blocks > 0) {
            let detail = format!("damaged blocks, replaced by other nodes' blocks: {blocks}");
            site.note("WAL repaired", &location.dir, detail);
        }
        Ok(())
    }

    /// Repairs the faulty WALs. Those whose contents are unreliable come first, so that a crash during the repair
    /// cannot reduce the number of reliable WALs.
    fn repair(&self, site: &mut Site) -> Result<()> {
        let set = &self.found.set;
        let mut faulty: Vec<usize> = set.faults().iter().map(|(index, _)| *index).collect();
        faulty.sort_by_key(|index| self.found.is_sound[*index]);
        let mut failed = None;
        for index in faulty {
            let dir = &self.wals.places[index].dir;
            match set.repair(index) {
                Ok(()) => site.note("WAL repaired", dir, "copied from another zone's WAL"),
                Err(error) => site.note("WAL repair failed", dir, failed.insert(error)),
            }
        }
        let fatal = failed.filter(|_| set.failure().is_some());
        fatal.map_or(Ok(()), |error| Err(error.into()))
    }

    fn into_device(self, manifest: &Manifest) -> Arc<Device> {
        let DeviceWals { nodes, is_home, .. } = self.wals;
        Arc::new(Device::new(manifest, self.found.set, nodes, is_home))
    }
}
