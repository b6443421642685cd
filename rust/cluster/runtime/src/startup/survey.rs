//! Opens the nodes of an embedded cluster, before its recovery changes anything.

use std::sync::Arc;

use aurora_os::error::{AtPath, Result};
use aurora_os::io::access::check_access;
use aurora_proto::{Copy, Manifest, NodeSet, Plan, Recovery, RecoveryError};
use aurora_volume::node::Node;
use aurora_volume::storage::discarded;
use aurora_volume::storage::site::Site;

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
        let Some(entries) = wals::entries_of(logs, info.id) else {
            continue;
        };
        let files = site.node_files(manifest, info);
        check_access(&*site.disk, &files.dir)?;
        if let Some(opened) = files.open(manifest, entries)? {
            let device = site.disk.device_of(&files.dir).at_path(&files.dir)?;
            nodes.push(Arc::new(Node::of(info.clone(), files.dir, device, opened)));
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
