//! Recovery of an embedded cluster: finds its nodes, replaces the lost ones, and writes the manifests that the
//! recovery's state machine, [`Opener`], produces.
//!
//! ```text
//!   1. survey      read the WALs and open the nodes           5 of 6 nodes are found, in epoch 7
//!   2. CAS         write a "recovering" manifest              epoch 8; the lost node is recreated empty
//!   3. fence       each copy promises the epoch and reports   SCLs 110, 110, 100, 100, 90
//!   4. plan        cut the log at the last complete MTR       it ends at 105, so VDL = 105
//!   5. replicate   copy records until a write quorum has it   two more copies reach 105
//!   6. CAS         write the "open" manifest, and install it  106 to 110 are not in the new timeline
//! ```
//! No redo is replayed into pages, so the duration does not depend on the age or size of the volume [13].

use std::path::PathBuf;
use std::sync::Arc;

use aurora_backup::{record_salvage, record_writer_end};
use aurora_control::{OpenDecision, Policy, opening};
use aurora_coordinator::{Opener, Patience};
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::io::access::check_access;
use aurora_proto::{
    Copy, Manifest, MetaStore, NodeInfo, NodeSet, Plan, Recovery, RecoveryError, Replacement,
};
use aurora_store::{LogEntry, NodeIdentity, NodeStore, StoreError};
use aurora_volume::link::local_network::LocalNetwork;
use aurora_volume::meta::manifest_store::{DirMetaStore, ManifestStore};
use aurora_volume::meta::{clean_shutdown, layout, mounts};
use aurora_volume::node::Node;
use aurora_volume::options::OpenOptions;
use aurora_volume::storage::site::{BYTES_IN_FLIGHT_MAX, Site, identity, node_config};
use aurora_volume::storage::{discarded, stale_copy};
use aurora_volume::volume::log_device::{device_of, join_hosts};

use crate::repair::empty_node::{create_empty_node, probe_node};
use crate::startup::absent;
use crate::startup::fence::{Recovering, replicate};
use crate::startup::loss::{
    AcceptedLosses, is_read_quorum, no_read_quorum_error, note_salvage, refused, too_few,
};
use crate::startup::open::Opened;
use crate::startup::wals::{self, OpenWals};

/// Recovers a cluster, or opens it read-only if too few copies are left to write.
pub(crate) fn recover(
    mut site: Site,
    meta: DirMetaStore,
    manifest: Manifest,
    options: &OpenOptions,
) -> Result<Opened> {
    let mut logs = wals::open_all(&mut site, &manifest)?;
    let mut found = survey(&site, &manifest, &logs)?;
    wals::check_write_errors(&mut logs, &manifest, ids(&found))?;
    let accept_loss = !is_read_quorum(&manifest, ids(&found));
    if accept_loss {
        let loss = no_read_quorum_error(&site, &manifest, &logs, ids(&found));
        if !options.salvage {
            return Err(loss);
        }
        drop(found);
        wals::salvage(&mut logs);
        found = survey(&site, &manifest, &logs)?;
        note_salvage(&mut site, &loss);
    }
    let consent = AcceptedLosses {
        too_few_copies: accept_loss,
        fewer_commits: options.salvage,
    };
    if options.read_only {
        let reason = "it was opened with read_only=True".into();
        return open_for_reading(site, (meta, manifest), found, logs, reason, consent);
    }
    let found = review(&site, &manifest, found)?;
    let doubtful = absent::possibly_truncated_nodes(
        &site,
        &manifest,
        manifest.nodes_in_groups().difference(ids(&found)),
    );
    // Rebuild lost nodes as soon as a read quorum is present. Waiting would not bring local directories back.
    let policy = Policy {
        rebuild_from_read_quorum: true,
        accept_loss,
    };
    // Decide whether the cluster can open before changing any file, so that a rejected open leaves it untouched.
    let seen: Vec<_> = manifest
        .nodes
        .iter()
        .map(|info| (info.id, probe_node(&site, &manifest, info, &found)))
        .collect();
    let replace = match opening(&manifest, &seen, policy) {
        OpenDecision::RecreateAndHydrate { replace, .. } => replace,
        OpenDecision::ReadOnly { .. } => {
            let reason = too_few(&manifest, ids(&found)).to_string();
            return open_for_reading(site, (meta, manifest), found, logs, reason, consent);
        }
        OpenDecision::Refuse { .. } => return Err(too_few(&manifest, ids(&found))),
    };
    check_pages(&manifest, &found)?;
    let mut recovering = manifest.recovering();
    for location in meta.replicas_missing(&manifest) {
        site.note(
            "manifest repaired",
            &location,
            "its copy of the manifest was missing or damaged",
        );
    }
    if accept_loss {
        record_salvage(&mut recovering);
    }
    wals::prepare(&mut site, &mut recovering, &mut logs, options.wal)?;
    meta.cas(manifest.version, &recovering)?;
    wals::remove_unused(&site, &recovering);
    let (nodes, replace, failed) = all_nodes(&site, &recovering, found, replace);
    let dir_of = |made: &Replacement| layout::node_dir(&site.dir, &made.with);
    let dirs: Vec<PathBuf> = replace.iter().map(dir_of).collect();
    for dir in &dirs {
        site.note(
            "node lost",
            dir,
            "its files were missing or damaged when the cluster was opened",
        );
    }
    let devices = wals::make_devices(&mut site, &recovering, logs, &dirs)?;
    nodes
        .iter()
        .filter(|node| device_of(&devices, node.id()).is_none())
        .for_each(|node| _ = node.mark_lost("its WAL is missing"));
    join_hosts(&nodes, &devices);
    let network = LocalNetwork::new(&recovering, nodes.clone().into(), devices.clone().into());
    let rebuilt: NodeSet = replace.iter().map(|made| made.with.id).collect();
    let refused = |error| refused(&recovering, ids(&nodes).difference(rebuilt), error);
    let mut opener = Opener::new(&recovering, &replace, Patience::default(), 0).map_err(refused)?;
    if accept_loss {
        opener.accept_loss();
    }
    doubtful
        .iter()
        .for_each(|node| opener.on_crash_reported(node));
    let mut local = Recovering {
        nodes: &nodes,
        devices: &devices,
        epoch: recovering.epoch,
        failed,
    };
    local.fence(&mut opener, rebuilt)?;
    let planned = opener.stop_waiting();
    let plan = planned.map_err(|error| local.failed.take().unwrap_or_else(|| refused(error)))?;
    let has_lost = consent.check_closed(&mut site, &recovering, plan.vdl())?;
    if !plan.can_open() {
        if let Some(error) = local.failed {
            return Err(error);
        }
        let reason = too_few(&recovering, ids(&nodes)).to_string();
        let writer = plan.writer_start(&recovering, BYTES_IN_FLIGHT_MAX);
        let meta = ManifestStore::Dir(meta);
        return Ok(Opened {
            read_only: Some(reason),
            ..Opened::new(site, meta, recovering, writer, nodes, devices)
        });
    }
    replicate(&mut opener, &network, recovering.tails())?;
    let plan = opener.stop_waiting().map_err(refused)?;
    let jobs = plan.open_jobs().copied().collect();
    let mut opened = plan.opened().map_err(Error::corrupt)?;
    clean_shutdown::forget(&mut opened);
    let is_unsure = accept_loss || !doubtful.is_empty();
    if let Some(cut) = plan
        .cut()
        .filter(|it| is_unsure && !it.possibly_ahead.is_empty())
    {
        opened.record_cut(cut);
    }
    stale_copy::note_opened(&mut opened, &site.dir, &devices, ids(&nodes));
    mounts::note(&mut opened, &*site.disk, &site.dir, ids(&nodes));
    record_writer_end(&mut opened, &manifest, plan.vdl());
    if has_lost {
        record_salvage(&mut opened);
    }
    meta.cas(recovering.version, &opened)?;
    local.install(&opened)?;
    let writer = plan.writer_start(&opened, BYTES_IN_FLIGHT_MAX);
    let meta = ManifestStore::Dir(meta);
    Ok(Opened {
        jobs,
        ..Opened::new(site, meta, opened, writer, nodes, devices)
    })
}

/// Opens the nodes that are intact, and restores their copies.
fn survey(site: &Site, manifest: &Manifest, logs: &[OpenWals]) -> Result<Vec<Arc<Node>>> {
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
fn review(site: &Site, manifest: &Manifest, found: Vec<Arc<Node>>) -> Result<Vec<Arc<Node>>> {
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
fn ids(nodes: &[Arc<Node>]) -> NodeSet {
    nodes
        .iter()
        .filter(|node| node.acknowledges())
        .map(|node| node.id())
        .collect()
}

/// Adds empty replacements to the nodes that were found. Returns all nodes, the successful replacements, and the last
/// error. A broken or full disk only leaves its nodes out, and the cluster opens if the rest suffice.
fn all_nodes(
    site: &Site,
    manifest: &Manifest,
    found: Vec<Arc<Node>>,
    replace: Vec<Replacement>,
) -> (Vec<Arc<Node>>, Vec<Replacement>, Option<Error>) {
    let mut nodes = found;
    let mut failed = None;
    let mut made = Vec::with_capacity(replace.len());
    for replacement in replace {
        match create_empty_node(site, manifest, &replacement.with) {
            Ok(node) => {
                nodes.push(Arc::new(node));
                made.push(replacement);
            }
            Err(error) => failed = Some(error),
        }
    }
    nodes.sort_by_key(|node| node.id());
    (nodes, made, failed)
}

/// A dry run: the plan that a recovery would make with these nodes, without fencing them.
fn dry_run(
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
fn check_pages(manifest: &Manifest, found: &[Arc<Node>]) -> Result<()> {
    let lacks_full = !manifest.tails().is_empty() && !manifest.full().is_subset(ids(found));
    if !lacks_full || !manifest.resumed().is_none() {
        return Ok(());
    }
    match dry_run(&manifest.recovering(), found, false) {
        Err(hole @ RecoveryError::Hole { .. }) => Err(refused(manifest, ids(found), hole)),
        _ => Ok(()),
    }
}

/// Opens the cluster read-only. Nothing is fenced or written, and another owner may open it afterwards.
fn open_for_reading(
    mut site: Site,
    (meta, manifest): (DirMetaStore, Manifest),
    nodes: Vec<Arc<Node>>,
    logs: Vec<OpenWals>,
    reason: String,
    consent: AcceptedLosses,
) -> Result<Opened> {
    let plan = dry_run(&manifest.recovering(), &nodes, consent.too_few_copies)
        .map_err(|error| refused(&manifest, ids(&nodes), error))?;
    consent.check_closed(&mut site, &manifest, plan.vdl())?;
    let writer = plan.writer_start(&manifest, BYTES_IN_FLIGHT_MAX);
    let devices = wals::devices_as_found(&manifest, logs);
    let meta = ManifestStore::Dir(meta);
    Ok(Opened {
        read_only: Some(reason),
        ..Opened::new(site, meta, manifest, writer, nodes, devices)
    })
}
