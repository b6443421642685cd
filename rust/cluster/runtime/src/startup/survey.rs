//! Opens the nodes of an embedded cluster, before its recovery changes anything.

use std::sync::Arc;

use aurora_os::error::{AtPath, Error, Result};
use aurora_os::io::access::check_access;
use aurora_proto::{Copy, Manifest, NodeInfo, NodeSet, Plan, Recovery, RecoveryError};
use aurora_store::{LogEntry, NodeIdentity, NodeStore, StoreError};
use aurora_volume::meta::layout;
use aurora_volume::node::Node;
use aurora_volume::storage::discarded;
use aurora_volume::storage::site::{Site, identity, node_config};

use crate::startup::loss::refused;
use crate::startup::wals::{self, OpenWals};

/// Opens the nodes that are intact, and restores their copies.
pub(super) fn survey(
    site: &Site,
    manifest: &Manifest,
    logs: &[OpenWals],
) -> Result<Vec<Arc<Node>>> {
    let mut nodes = Vec::new();
    for info in &manifest.nodes {
        if let Some(entries) = wals::entries_of(logs, info.id) {
            nodes.extend(open_node(site, manifest, info, entries)?.map(Arc::new));
        }
    }
    Ok(nodes)
}

/// Saves any records that a node still holds, but that an earlier recovery discarded while the node was absent. Returns
/// the nodes that can take part in this recovery.
pub(super) fn review(
    site: &Site,
    manifest: &Manifest,
    found: Vec<Arc<Node>>,
) -> Result<Vec<Arc<Node>>> {
    let mut usable = Vec::new();
    for node in found {
        let location = (&site.disk, node.dir.as_path());
        let loss = node.with_state(|state| discarded::review(location, state, manifest))?;
        // If the new timeline does not exclude all those records, the node would serve different pages from its peers,
        // so it counts as lost. Rebuilding it keeps the saved records.
        if loss.is_none_or(|it| !it.conflicts) {
            usable.push(node);
        }
    }
    Ok(usable)
}

/// Opens a node. `None` means that it is lost: its directory is missing, corrupt, or of another node or incarnation.
fn open_node(
    site: &Site,
    manifest: &Manifest,
    info: &NodeInfo,
    entries: &[LogEntry],
) -> Result<Option<Node>> {
    let dir = layout::node_dir(&site.dir, info);
    check_access(&*site.disk, &dir)?;
    if unless_lost(NodeIdentity::read(&*site.disk, &dir))? != Some(identity(manifest, info)) {
        return Ok(None);
    }
    let (disk, config) = (site.disk.clone(), node_config(manifest));
    let opened = NodeStore::open(disk, &dir, manifest.cluster, info.id, config);
    let Some(store) = unless_lost(opened)? else {
        return Ok(None);
    };
    let device = site.disk.device_of(&dir).at_path(&dir)?;
    let node = Node::new(info.clone(), dir, device, store);
    Ok(unless_lost(node.restore(manifest, entries))?.map(|()| node))
}

/// Returns `None` if the error means that the node's data is lost.
fn unless_lost<T>(read: Result<T, StoreError>) -> Result<Option<T>> {
    match read.map_err(Error::from) {
        Err(error) if error.is_loss() => Ok(None),
        read => read.map(Some),
    }
}

/// Returns the ids of those nodes that can acknowledge writes.
pub(super) fn ids(nodes: &[Arc<Node>]) -> NodeSet {
    nodes
        .iter()
        .filter(|node| node.acknowledges())
        .map(|node| node.id())
        .collect()
}

/// A dry run: the plan that a recovery would make with these nodes, without fencing them.
pub(super) fn dry_run(
    recovering: &Manifest,
    nodes: &[Arc<Node>],
    accept_loss: bool,
) -> Result<Plan, RecoveryError> {
    let mut recovery = Recovery::new(recovering, &[])?;
    if accept_loss {
        recovery.accept_loss();
    }
    let tails = recovering.tails();
    for node in nodes {
        let survey = |copy: &Copy| copy.survey(recovering.epoch);
        let inventories: Vec<_> = node.with_copies(|copies| copies.values().map(survey).collect());
        for inventory in inventories {
            if tails.contains(node.id()) {
                recovery.on_released(inventory.pg, node.id(), node.store.released(inventory.pg));
            }
            recovery.on_inventory(inventory)?;
        }
    }
    recovery.plan()
}

/// Fails if the surviving nodes cannot supply every page. Log-only copies and a partly filled full copy can form a read
/// quorum, and the recovery would then replace the missing nodes that do have the pages.
///
/// The check is skipped after a backtrack to an abandoned timeline, because copies then know their SCLs only once they
/// are fenced.
pub(super) fn check_pages(manifest: &Manifest, found: &[Arc<Node>]) -> Result<()> {
    let lacks_full = !manifest.tails().is_empty() && !manifest.full().is_subset(ids(found));
    if !lacks_full || !manifest.resumed().is_none() {
        return Ok(());
    }
    match dry_run(&manifest.recovering(), found, false) {
        Err(hole @ RecoveryError::Hole { .. }) => Err(refused(manifest, ids(found), hole)),
        _ => Ok(()),
    }
}
