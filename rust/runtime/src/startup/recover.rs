//! Recovery of an embedded cluster: the driver of [`aurora_proto::Recovery`], in the order of its duties.
//!
//! No redo is replayed into pages: what this takes does not depend on the age or size of the volume [13].

use std::path::PathBuf;
use std::sync::Arc;

use aurora_backup::{record_salvage, record_writer_end};
use aurora_control::{Opening, Policy, opening};
use aurora_coordinator::by_pages;
use aurora_proto::{
    Copy, Inventory, Job, Manifest, MetaStore, NodeInfo, NodeSet, Plan, Recovery, RecoveryError,
    Refuse, Replacement,
};
use aurora_redo::History;
use aurora_store::{LogEntry, NodeIdentity, NodeStore, StoreError, Ticket};

use crate::error::Error;
use crate::io::access::check_access;
use crate::meta::manifest_store::{DirMetaStore, ManifestStore};
use crate::meta::placement::groups_of;
use crate::meta::{clean_shutdown, layout, mounts};
use crate::node::Node;
use crate::node::copy_replay::restore_copies;
use crate::options::OpenOptions;
use crate::repair::empty_node::{create_empty_node, probe_node};
use crate::repair::hydrate::hydrate;
use crate::startup::loss::{
    Consent, is_read_quorum, note_salvage, refused, too_few, too_much_lost,
};
use crate::startup::open::Opened;
use crate::startup::wals::{self, OpenWals};
use crate::storage::site::{BYTES_IN_FLIGHT_MAX, Site, identity, node_config};
use crate::storage::stale_copy;
use crate::volume::log_device::{Device, device_of};

/// Brings the cluster of a manifest to work again, or opens it for reading where too few copies are left to write.
pub(crate) fn recover(
    mut site: Site,
    meta: DirMetaStore,
    manifest: Manifest,
    options: &OpenOptions,
) -> Result<Opened, Error> {
    let mut logs = wals::open_all(&mut site, &manifest)?;
    let mut found = survey(&site, &manifest, &logs)?;
    wals::check_refusals(&mut logs, &manifest, ids(&found))?;
    let accept_loss = !is_read_quorum(&manifest, ids(&found));
    if accept_loss {
        let loss = too_much_lost(&site, &manifest, &logs, ids(&found));
        if !options.salvage {
            return Err(loss);
        }
        drop(found);
        wals::salvage(&mut logs);
        found = survey(&site, &manifest, &logs)?;
        note_salvage(&mut site, &loss);
    }
    let consent = Consent {
        too_few_copies: accept_loss,
        fewer_commits: options.salvage,
    };
    if options.read_only {
        let reason = "it was opened with read_only=True".into();
        return open_for_reading(site, (meta, manifest), found, logs, reason, consent);
    }
    // Six directories of one machine are rebuilt as soon as a read quorum is there: waiting would not bring them back.
    let policy = Policy {
        rebuild_from_read_quorum: true,
        accept_loss,
    };
    // Decided before anything is changed: a cluster that cannot open is left as it was found.
    let seen: Vec<_> = manifest
        .nodes
        .iter()
        .map(|info| (info.id, probe_node(&site, &manifest, info, &found)))
        .collect();
    let replace = match opening(&manifest, &seen, policy) {
        Opening::RecreateAndHydrate { replace, .. } => replace,
        Opening::ReadOnly { .. } => {
            let reason = too_few(&manifest, ids(&found)).to_string();
            return open_for_reading(site, (meta, manifest), found, logs, reason, consent);
        }
        Opening::Refuse { .. } => return Err(too_few(&manifest, ids(&found))),
    };
    check_pages(&manifest, &found)?;
    let mut recovering = manifest.recovering();
    for place in meta.places_without(&manifest) {
        site.note(
            "manifest repaired",
            &place,
            "its copy of the manifest was missing or damaged",
        );
    }
    if accept_loss {
        record_salvage(&mut recovering);
    }
    wals::prepare(&mut site, &mut recovering, &mut logs, options.wal)?;
    meta.cas(manifest.version, &recovering)?;
    wals::remove_unused(&site, &recovering);
    let (nodes, replace, mut failed) = all_nodes(&site, &recovering, found, replace);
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
        .for_each(|node| node.silence("its WAL is missing"));
    let rebuilt: NodeSet = replace.iter().map(|made| made.with.id).collect();
    let refused = |error| refused(&recovering, ids(&nodes).difference(rebuilt), error);
    let mut recovery = Recovery::new(&recovering, &replace).map_err(refused)?;
    if accept_loss {
        recovery.accept_loss();
    }
    let inventories = fence(&recovering, &nodes, &devices, &replace, &mut failed)?;
    let unlogged = mark_faulty_wals(&nodes, &devices);
    for inventory in inventories {
        if !unlogged.contains(inventory.node) {
            recovery.on_inventory(inventory).map_err(refused)?;
        }
    }
    tell_released(&mut recovery, &recovering, &nodes);
    let planned = recovery.plan();
    let mut plan = planned.map_err(|error| failed.take().unwrap_or_else(|| refused(error)))?;
    let has_lost = consent.check_closed(&mut site, &recovering, plan.vdl())?;
    if !plan.can_open() {
        if let Some(error) = failed {
            return Err(error);
        }
        let reason = too_few(&recovering, ids(&nodes)).to_string();
        let writer = plan.writer_start(&recovering, BYTES_IN_FLIGHT_MAX);
        let manifest = recovering;
        return Ok(Opened {
            site,
            meta: ManifestStore::Dir(meta),
            manifest,
            writer,
            nodes,
            devices,
            jobs: vec![],
            read_only: Some(reason),
            borrowed: None,
        });
    }
    let jobs = replicate(&recovering, &nodes, &devices, &mut plan)?;
    let mut opened = plan.opened().map_err(Error::corrupt)?;
    clean_shutdown::forget(&mut opened);
    stale_copy::note_opened(&mut opened, &site.dir, &devices, ids(&nodes));
    mounts::note(&mut opened, &*site.disk, &site.dir, ids(&nodes));
    record_writer_end(&mut opened, &manifest, plan.vdl());
    if has_lost {
        record_salvage(&mut opened);
    }
    meta.cas(recovering.version, &opened)?;
    install(&opened, &nodes, &devices)?;
    let writer = plan.writer_start(&opened, BYTES_IN_FLIGHT_MAX);
    Ok(Opened {
        site,
        meta: ManifestStore::Dir(meta),
        manifest: opened,
        writer,
        nodes,
        devices,
        jobs,
        read_only: None,
        borrowed: None,
    })
}

/// The nodes whose directories are there and theirs, each with its copies.
fn survey(site: &Site, manifest: &Manifest, logs: &[OpenWals]) -> Result<Vec<Arc<Node>>, Error> {
    let mut nodes = Vec::new();
    for info in &manifest.nodes {
        if let Some(entries) = wals::entries_of(logs, info.id) {
            nodes.extend(open_node(site, manifest, info, entries)?.map(Arc::new));
        }
    }
    Ok(nodes)
}

/// Takes the nodes whose WAL could not be repaired out of the quorums, and returns them.
fn mark_faulty_wals(nodes: &[Arc<Node>], devices: &[Arc<Device>]) -> NodeSet {
    let faulty = devices.iter().map(|device| device.nodes_without_wal());
    let faulty = faulty.fold(NodeSet::EMPTY, NodeSet::union);
    for node in nodes {
        node.set_wal_faulty(faulty.contains(node.id()));
    }
    faulty
}

/// A node as its directory has it; `None` when the directory is gone, damaged, or of another node or making of it: a lost copy.
fn open_node(
    site: &Site,
    manifest: &Manifest,
    info: &NodeInfo,
    entries: &[LogEntry],
) -> Result<Option<Node>, Error> {
    let dir = layout::node_dir(&site.dir, info);
    check_access(&*site.disk, &dir)?;
    match NodeIdentity::read(&*site.disk, &dir).map_err(Error::from) {
        Ok(found) if found == identity(manifest, info) => {}
        Err(error) if !error.is_loss() => return Err(error),
        Ok(_) | Err(_) => return Ok(None),
    }
    let opened = NodeStore::open(
        site.disk.clone(),
        &dir,
        manifest.cluster,
        info.id,
        node_config(manifest),
    );
    let store = match opened.map_err(Error::from) {
        Ok(store) => store,
        Err(error) if !error.is_loss() => return Err(error),
        Err(_) => return Ok(None),
    };
    let copies = match restore_copies(manifest, &store, entries) {
        Ok(copies) => copies,
        Err(error) if !error.is_loss() => return Err(error),
        Err(_) => return Ok(None),
    };
    let device = site
        .disk
        .device_of(&dir)
        .map_err(|source| Error::io(&dir, source))?;
    Ok(Some(Node::new(info.clone(), dir, device, store, copies)))
}

/// The nodes that answer.
fn ids(nodes: &[Arc<Node>]) -> NodeSet {
    nodes
        .iter()
        .filter(|node| node.acknowledges())
        .map(|node| node.id())
        .collect()
}

/// The nodes found, and empty ones in the place of those to be rebuilt; which those are, and what kept the others from being made:
/// a disk that is broken or full leaves its nodes away, and the cluster opens if the rest is enough.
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
        // Of nothing before the fence that is to come.
        match create_empty_node(site, manifest, &replacement.with, 0) {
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

/// Fences every copy, and gives the inventories that came in answer: one append for each device. `failed` gets what kept a node from
/// answering.
fn fence(
    manifest: &Manifest,
    nodes: &[Arc<Node>],
    devices: &[Arc<Device>],
    replace: &[Replacement],
    failed: &mut Option<Error>,
) -> Result<Vec<Inventory>, Error> {
    let history = Arc::new(manifest.history.clone());
    let mut inventories = Vec::new();
    for device in devices {
        let here: Vec<_> = nodes
            .iter()
            .filter(|node| device.nodes().contains(node.id()))
            .collect();
        match fence_device(manifest, &history, &here, device, replace, failed) {
            Ok(answers) => inventories.extend(answers),
            Err(error) => give_up(&here, devices, error)?,
        }
    }
    Ok(inventories)
}

/// What tails have given up, others must give to whoever lacks it.
fn tell_released(recovery: &mut Recovery, manifest: &Manifest, nodes: &[Arc<Node>]) {
    let tails = manifest.tails();
    for node in nodes.iter().filter(|node| tails.contains(node.id())) {
        for pg in groups_of(manifest, node.id()) {
            recovery.on_released(pg, node.id(), node.store.released(pg));
        }
    }
}

/// A device that fails while the cluster opens is lost with its nodes, as long as there are others.
fn give_up(nodes: &[&Arc<Node>], devices: &[Arc<Device>], error: Error) -> Result<(), Error> {
    if devices.len() == 1 {
        return Err(error);
    }
    let why = error.to_string();
    nodes.iter().for_each(|node| node.silence(&why));
    Ok(())
}

fn fence_device(
    manifest: &Manifest,
    history: &Arc<History>,
    nodes: &[&Arc<Node>],
    device: &Device,
    replace: &[Replacement],
    failed: &mut Option<Error>,
) -> Result<Vec<Inventory>, Error> {
    let mut tickets = Vec::new();
    let mut recalling = Vec::new();
    for node in nodes {
        let recalled = manifest.recalled(node.id(), node.info.incarnation);
        let fenced = node.with_copies(|copies| {
            if copies.iter().any(|copy| copy.agreed(history) < recalled) {
                recalling.push(*node);
            }
            let fence = |copy: &mut Copy| {
                let fenced = copy.fence_complete(manifest.epoch, history, recalled)?;
                Ok((copy.state().pg, fenced.ticket))
            };
            copies
                .iter_mut()
                .map(fence)
                .collect::<Result<Vec<_>, Refuse>>()
        });
        let fenced = fenced.map_err(|refuse| Error::Corrupt {
            detail: format!("{}: {refuse}", node.id()),
        })?;
        let ticket = |(pg, number)| Ticket {
            node: node.id(),
            pg,
            number,
        };
        tickets.extend(fenced.into_iter().map(ticket));
    }
    let of: NodeSet = nodes.iter().map(|node| node.id()).collect();
    let tickets = tickets.into();
    // What the log has of a lost node is none of the one that was made in its place.
    let empty_states = replace.iter().filter(|made| of.contains(made.with.id));
    let mut entries: Vec<LogEntry> = empty_states
        .map(|made| LogEntry::NewIncarnation {
            node: made.with.id,
            incarnation: made.with.incarnation,
        })
        .collect();
    entries.push(LogEntry::Fence {
        nodes: of,
        tickets,
        epoch: manifest.epoch,
        history: manifest.history.clone(),
    });
    let tokens = device.append(&entries)?.tokens;
    for node in recalling {
        // No record says what they have been told that they have.
        let (states, unsettled) = node.states();
        match node.store.flush_settled(&states, unsettled) {
            Ok(_) => {}
            // Nothing is wrong with it, and who is made anew needs room too.
            Err(error @ StoreError::Full { .. }) => return Err(error.into()),
            Err(error) => {
                // It would not know it after a crash. So it does not answer, and is made anew like any other that is lost.
                node.lose(&error.to_string());
                *failed = Some(error.into());
            }
        }
    }
    let answers = tokens.into_iter().filter_map(|token| {
        let mut answering = nodes.iter().filter(|node| !node.is_lost());
        let node = answering.find(|node| node.id() == token.node())?;
        node.with_copies(|copies| {
            copies
                .get_mut(token.pg())
                .and_then(|copy| copy.fenced(token))
        })
    });
    Ok(answers.collect())
}

/// Does the jobs that are needed to open; gives those that can go on beside the writer.
fn replicate(
    manifest: &Manifest,
    nodes: &[Arc<Node>],
    devices: &[Arc<Device>],
    plan: &mut Plan,
) -> Result<Vec<Job>, Error> {
    let jobs = plan.jobs().to_vec();
    let tails = manifest.tails();
    let mut later = Vec::new();
    let mut failed = None;
    for job in jobs {
        let passes = job.pages && tails.contains(job.to);
        if plan.ready() || passes && !plan.may_pass(&job) {
            later.push(job);
            continue;
        }
        // The one that the plan names, and where it cannot give what it has, the others that have everything.
        let others = plan.complete(job.pg).without(job.from).without(job.to);
        let others = match by_pages(&job, tails) {
            true => others.difference(tails),
            false => others,
        };
        let fill = |from| {
            let job = Job { from, ..job };
            hydrate(manifest, nodes, devices, &job, plan.vdl(), true)
        };
        let mut filled = fill(job.from);
        for from in others.iter() {
            filled = filled.or_else(|_| fill(from));
        }
        match filled {
            Ok(ack) => plan.on_ack(&ack),
            Err(error) => {
                // A tail waits for full copies: what has kept those from being filled is the reason.
                if failed.is_none() || !tails.contains(job.to) {
                    failed = Some(error);
                }
                later.push(job);
            }
        }
    }
    match failed {
        Some(error) if !plan.ready() => Err(error),
        _ => Ok(later),
    }
}

/// Every copy takes the epoch with its History, and logs it, before it takes anything of the epoch.
fn install(manifest: &Manifest, nodes: &[Arc<Node>], devices: &[Arc<Device>]) -> Result<(), Error> {
    let history = Arc::new(manifest.history.clone());
    for device in devices {
        let here: Vec<_> = nodes
            .iter()
            .filter(|node| device.nodes().contains(node.id()))
            .collect();
        let of: NodeSet = here.iter().map(|node| node.id()).collect();
        let entry = LogEntry::Install {
            nodes: of,
            tickets: Default::default(),
            epoch: manifest.epoch,
            history: manifest.history.clone(),
        };
        device
            .append(&[entry])
            .map(drop)
            .or_else(|error| give_up(&here, devices, error.into()))?;
    }
    for node in nodes {
        let installed = node.with_copies(|copies| {
            copies
                .iter_mut()
                .try_for_each(|c| c.install(manifest.epoch, &history))
        });
        installed.map_err(|refuse| Error::Corrupt {
            detail: format!("{}: {refuse}", node.id()),
        })?;
    }
    Ok(())
}

/// What a recovery would find at these nodes, without their promises.
fn foresee(
    recovering: &Manifest,
    nodes: &[Arc<Node>],
    accept_loss: bool,
) -> Result<Plan, RecoveryError> {
    let mut recovery = Recovery::new(recovering, &[])?;
    if accept_loss {
        recovery.accept_loss();
    }
    for node in nodes {
        let survey = |copy: &Copy| copy.survey(recovering.epoch);
        let inventories: Vec<_> = node.with_copies(|copies| copies.iter().map(survey).collect());
        for inventory in inventories {
            recovery.on_inventory(inventory)?;
        }
    }
    tell_released(&mut recovery, recovering, nodes);
    recovery.plan()
}

/// Tails and a full copy that was being filled are a read quorum, and have no pages: nobody is made anew in the place of those who have.
/// After a way forward, copies know what they have only once they are fenced.
fn check_pages(manifest: &Manifest, found: &[Arc<Node>]) -> Result<(), Error> {
    let lacks_full = !manifest.tails().is_empty() && !manifest.full().is_subset(ids(found));
    if !lacks_full || !manifest.resumed().is_none() {
        return Ok(());
    }
    match foresee(&manifest.recovering(), found, false) {
        Err(hole @ RecoveryError::Hole { .. }) => Err(refused(manifest, ids(found), hole)),
        _ => Ok(()),
    }
}

/// Opens what is there for reading: nothing is fenced or written, and another owner may open the cluster afterwards.
fn open_for_reading(
    mut site: Site,
    (meta, manifest): (DirMetaStore, Manifest),
    nodes: Vec<Arc<Node>>,
    logs: Vec<OpenWals>,
    reason: String,
    consent: Consent,
) -> Result<Opened, Error> {
    let plan = foresee(&manifest.recovering(), &nodes, consent.too_few_copies)
        .map_err(|error| refused(&manifest, ids(&nodes), error))?;
    consent.check_closed(&mut site, &manifest, plan.vdl())?;
    let writer = plan.writer_start(&manifest, BYTES_IN_FLIGHT_MAX);
    let devices = wals::devices_as_found(logs);
    Ok(Opened {
        site,
        meta: ManifestStore::Dir(meta),
        manifest,
        writer,
        nodes,
        devices,
        jobs: Vec::new(),
        read_only: Some(reason),
        borrowed: None,
    })
}
