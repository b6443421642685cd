//! After a crash, an embedded cluster waits for disks that are not mounted, if they may have commits that the others
//! have lost.

use std::time::{Duration, Instant};

use aurora_os::error::Result;
use aurora_os::io::members_file::has_members;
use aurora_os::util::interrupt::check_interrupt;
use aurora_proto::{Manifest, NodeInfo, NodeSet};
use aurora_volume::meta::{clean_shutdown, layout, mounts, wal_layout};
use aurora_volume::options::OpenOptions;
use aurora_volume::storage::site::Site;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns the nodes that may have lost the end of their WAL undetected, because their disk has no second WAL to
/// compare it with. Returns none if waiting for the `absent` nodes cannot help: after a clean close, or when none of
/// them has its own WAL.
pub(crate) fn possibly_truncated_nodes(
    site: &Site,
    manifest: &Manifest,
    absent: NodeSet,
) -> NodeSet {
    let devices = wal_layout::devices(&site.dir, manifest);
    let mut elsewhere = devices.iter().filter(|wals| !wals.is_home);
    let is_absent = elsewhere.any(|wals| !wals.all_nodes().intersection(absent).is_empty());
    if !is_absent || clean_shutdown::closed_at(manifest).is_some() {
        return NodeSet::EMPTY;
    }
    let single_wal_devices = devices.iter().filter(|wals| wals.places.len() == 1);
    single_wal_devices
        .flat_map(|wals| wals.all_nodes())
        .collect()
}

/// Waits up to the option `recovery_wait` for unmounted disks. A `Disk` supplied by the caller has no mounts to wait
/// for.
pub(crate) fn await_disks(
    site: &Site,
    manifest: &Manifest,
    options: &OpenOptions,
    interrupt: &dyn Fn() -> bool,
) -> Result<()> {
    if options.read_only || options.salvage || site.lock.is_none() {
        return Ok(());
    }
    let all: NodeSet = manifest.nodes.iter().map(|info| info.id).collect();
    // Skip the mount checks in the common case that all WALs are on the disk of the cluster's directory.
    if possibly_truncated_nodes(site, manifest, all).is_empty() {
        return Ok(());
    }
    // Do not wait if member processes are still running. This is then a failover on a machine that has not crashed.
    if has_members(&site.dir) {
        return Ok(());
    }
    let begun = Instant::now();
    while begun.elapsed() < options.recovery_wait {
        let unmounted = mounts::unmounted(&*site.disk, manifest, &site.dir);
        let is_absent = |info: &&NodeInfo| unmounted.contains(&layout::node_dir(&site.dir, info));
        let absent = manifest.nodes.iter().filter(is_absent);
        let absent: NodeSet = absent.map(|info| info.id).collect();
        let possibly_truncated_nodes = possibly_truncated_nodes(site, manifest, absent);
        if possibly_truncated_nodes.is_empty()
            || manifest
                .possibly_ahead(all.difference(absent), possibly_truncated_nodes)
                .is_empty()
        {
            break;
        }
        check_interrupt(interrupt)?;
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}
