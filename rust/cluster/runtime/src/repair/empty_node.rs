//! Creates an empty node in place of a lost one, during recovery or a rebuild.

use std::io;
use std::path::Path;
use std::sync::Arc;

use aurora_node::node_config;
use aurora_os::error::{Error, Result};
use aurora_proto::{Manifest, NodeInfo};
use aurora_store::{NodeIdentity, NodeStore};
use aurora_volume::meta::mounts::Mount;
use aurora_volume::meta::{layout, wal_layout};
use aurora_volume::node::Node;
use aurora_volume::storage::discarded;
use aurora_volume::storage::site::Site;

use crate::repair::set_aside::set_aside;

/// Whether a lost node may be rebuilt in its directory: only if its disk or a replacement is mounted. `found` are the
/// nodes that are intact.
pub(crate) fn is_rebuildable(
    site: &Site,
    manifest: &Manifest,
    info: &NodeInfo,
    found: &[Arc<Node>],
) -> bool {
    let (disk, dir) = (&*site.disk, layout::node_dir(&site.dir, info));
    let Some(mount) = Mount::of(disk, &dir) else {
        return false;
    };
    // Device numbers change. In case the manifest records no mount point, get the current number from a live node that
    // was recorded on the same device.
    let neighbour = found.iter().find(|node| node.info.device == info.device);
    let device = neighbour.map_or(info.device, |node| node.device);
    let is_mounted = mount.is_for(disk, manifest, &site.dir, info, device);
    // Do not rebuild if another node's disk was mounted here by mistake.
    let is_other = |found: NodeIdentity| (found.cluster, found.node) != (manifest.cluster, info.id);
    let is_mixed_up = mount.device != device && NodeIdentity::read(disk, &dir).is_ok_and(is_other);
    is_mounted && !is_mixed_up
}

/// Creates an empty node in place of a lost one, whose files are set aside.
pub(crate) fn create_empty_node(site: &Site, manifest: &Manifest, info: &NodeInfo) -> Result<Node> {
    let dir = layout::node_dir(&site.dir, info);
    let io = |source| Error::io(&dir, source);
    if site.disk.exists(&dir) {
        match save_missed_records(site, manifest, info, &dir)? {
            true => layout::clear_node(&*site.disk, &dir).map_err(io)?,
            false => move_old_files_aside(site, manifest, info, &dir).map_err(io)?,
        }
    }
    layout::make_dir(&*site.disk, &dir).map_err(io)?;
    let device = site.disk.device_of(&dir).map_err(io)?;
    let created = site.node_files(manifest, info).recreate(manifest);
    if created.is_err() {
        // Removes the partial node, or the next attempt would set it aside as if it held data.
        let _ = layout::clear_node(&*site.disk, &dir);
    }
    Ok(Node::of(info.clone(), dir, device, created?))
}

/// If a node's disk has come back with records that a recovery discarded in its absence, saves them in a separate
/// folder before the rebuild erases the node. Returns whether any were saved.
fn save_missed_records(
    site: &Site,
    manifest: &Manifest,
    info: &NodeInfo,
    dir: &Path,
) -> Result<bool> {
    if !manifest
        .cuts()
        .iter()
        .any(|it| it.possibly_ahead.contains(info.id))
    {
        return Ok(false);
    }
    // If the old node cannot be opened, report that nothing was saved. The caller then moves all its files aside.
    let open = || {
        let (disk, config) = (site.disk.clone(), node_config(manifest));
        let store = NodeStore::open(disk, dir, manifest.cluster, info.id, config).ok()?;
        let mut devices = wal_layout::devices(&site.dir, manifest).into_iter();
        let wals = devices.find(|it| !it.is_home && it.all_nodes().contains(info.id))?;
        let entries = site.wal_layout(manifest, &wals).readable_entries();
        let mut node = aurora_node::Node::new(info.id, Some(store.into()));
        node.restore_memberships(manifest, &entries).ok()?;
        Some(node)
    };
    let review = |node| discarded::review((&site.disk, dir), &node, manifest);
    Ok(open().map_or(Ok(None), review)?.is_some())
}

/// Sets the old files aside for a rebuild. Only the remains of an earlier attempt at this rebuild are deleted.
fn move_old_files_aside(
    site: &Site,
    manifest: &Manifest,
    info: &NodeInfo,
    dir: &Path,
) -> io::Result<()> {
    let attempt = |found: NodeIdentity| {
        (found.cluster, found.node) == (manifest.cluster, info.id)
            && found.incarnation >= info.incarnation
    };
    match NodeIdentity::read(&*site.disk, dir).is_ok_and(attempt) {
        true => layout::clear_node(&*site.disk, dir),
        false => set_aside(&*site.disk, dir),
    }
}
