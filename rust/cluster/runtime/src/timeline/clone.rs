//! Copy-on-write clones: new clusters that start from another cluster's state at a point in time.
//!
//! A clone is a branch of its parent's volume [3]. It shares the timeline up to that point, and then assigns LSNs under
//! its own *origin*, the volume id that distinguishes its records from the parent's. Its nodes share the parent's
//! layers: as hard links on the same disk, or as open files for an in-memory clone. Only unflushed records are copied,
//! and either cluster may be deleted first. See `store::fork`.

use std::path::PathBuf;
use std::sync::Arc;

use aurora_control::branch::{BranchPoint, Parent};
use aurora_node::node_config;
use aurora_os::error::{Error, Result};
use aurora_os::io::parallel::parallel_outcomes;
use aurora_os::util::random::random_u64;
use aurora_page::VolumeId;
use aurora_proto::{ClusterId, CopyState, Manifest, NodeInfo, TimelineRef, Volume, WriterStart};
use aurora_store::{Fork, ForkTarget, NodeStore, StoreError, fork_linked};
use aurora_volume::meta::manifest_store::{DirMetaStore, INHERITED_KEYS};
use aurora_volume::meta::{layout, mounts, wal_layout};
use aurora_volume::node::Node;
use aurora_volume::options::OpenOptions;
use aurora_volume::storage::nodes::CoveringSet;
use aurora_volume::storage::site::{BYTES_IN_FLIGHT_MAX, Site, identity};

use crate::startup::clone_links::{self, CloneLinks};
use crate::startup::create::{
    assign_wals, begin, make_directories, make_logs, write_creation_marker,
};
use crate::startup::open::{Opened, check_empty, clear_unfinished};
use crate::timeline::lookup::Target;
use crate::timeline::{Timeline, kept};

/// A parent with this many unflushed bytes is flushed before it is cloned on disk.
const FLUSHED_FIRST_BYTES: u64 = 1 << 20;

impl Timeline {
    pub(crate) fn fork(
        &self,
        options: &OpenOptions,
        at: Option<&Target>,
        site: impl FnOnce(&OpenOptions) -> Result<Site>,
    ) -> Result<Opened> {
        self.check_outside(options)?;
        self.check_clock();
        // Block layer changes, timeline switches and volume growth.
        let _work = self.storage.begin_work()?;
        if options.path.is_some() {
            self.flush_if_large();
        }
        let meta = self.storage.meta.lock();
        let parent = &meta.manifest;
        let (point, mut sources) = self.branch_point(parent, at)?;
        if let Some(path) = &options.path
            && self.storage.in_memory
        {
            let expected = "memory=True for the clone of a cluster in memory";
            return Err(Error::invalid("path", expected, path.display()));
        }
        let mut site = site(options).map_err(expects_new)?;
        check_new(&site, options)?;
        write_creation_marker(&site, options)?;
        site.defer_syncs(options);
        let mut manifest = clone_manifest(&site, options, parent, &point)?;
        aurora_backup::record_clone(&mut manifest);
        if point.at == self.volume.vdl() {
            kept::inherit(&mut manifest, parent);
        }
        site.unlock(options, &manifest)?;
        let parent_links = match &options.path {
            Some(_) => None,
            None => self.prepare_links(&mut sources)?,
        };
        let in_memory = options.path.is_none();
        let nodes = fork_nodes(
            &site,
            &manifest,
            (&point, &sources),
            in_memory,
            parent_links.as_ref(),
        )?;
        begin_branch(site, manifest, nodes, &point, parent_links)
    }

    /// Rejects a clone inside its parent's directory, where it would be deleted with the parent.
    pub(crate) fn check_outside(&self, options: &OpenOptions) -> Result<()> {
        let path = options.path.as_ref();
        let path = path.and_then(|path| std::path::absolute(path).ok());
        match path.filter(|path| !self.storage.in_memory && path.starts_with(&self.storage.dir)) {
            Some(path) => Err(Error::invalid(
                "path",
                format!("a directory outside {}", self.storage.dir.display()),
                path.display(),
            )),
            None => Ok(()),
        }
    }

    /// Flushes a parent with many unflushed records, which every clone on disk would otherwise write for itself.
    fn flush_if_large(&self) {
        let is_large = |node: &Arc<Node>| node.store.unflushed_bytes() >= FLUSHED_FIRST_BYTES;
        if self.storage.read_only.is_some() || !self.storage.live_nodes().iter().any(is_large) {
            return;
        }
        for device in self.volume.devices().iter() {
            // A failure is harmless, because unflushed records are copied from memory.
            self.storage.note_failure(self.storage.flush(device));
        }
    }

    /// Chooses the directory for an in-memory clone's hard links, if the sources have blobs. A clone of such a clone
    /// shares its link directory. All links must be on one device, so sources on other devices are removed.
    fn prepare_links(&self, sources: &mut Vec<CoveringSet>) -> Result<Option<CloneLinks>> {
        let mut has_blobs = false;
        for source in sources.iter().flatten() {
            has_blobs |= source.store.has_blobs()?;
        }
        if !has_blobs {
            return Ok(None);
        }
        if let Some(parent_links) = &*self.parent_links.lock() {
            return parent_links.next().map(Some);
        }
        if !self.volume.has_directory_lock() {
            return CloneLinks::within(&self.storage.disk, &self.storage.dir).map(Some);
        }
        for (device, home) in
            clone_links::homes(&*self.storage.disk, &self.storage.dir, &sources.concat())?
        {
            let is_on_device =
                |source: &CoveringSet| source.iter().all(|node| node.device == device);
            if sources.iter().any(is_on_device) {
                sources.retain(is_on_device);
                return CloneLinks::beside(&self.storage.disk, &home).map(Some);
            }
        }
        Err(Error::unavailable(
            "clone",
            "cannot clone a cluster whose data is spread over several disks; restore a backup of it instead",
            "a cluster that has a complete copy of its data on one disk",
            "a cluster whose data is spread over several disks",
        ))
    }

    /// The point to clone, and the alternative sets of nodes to clone from.
    fn branch_point(
        &self,
        parent: &Manifest,
        at: Option<&Target>,
    ) -> Result<(BranchPoint, Vec<CoveringSet>)> {
        let (on, lsn) = self.resolve_or_latest(parent, at)?;
        let nodes = Parent {
            manifest: parent,
            tail: &|pg| self.volume.tail(pg),
            available: &self.storage.link.available_nodes(parent),
            full: &self.storage.full(),
            id_and_floor: |node| (node.id(), node.store.floor()),
            scl: |node, pg| node.scl(pg),
        };
        nodes.branch_point(&on, lsn).ok_or_else(|| match on {
            TimelineRef::Abandoned(past) => {
                (self.volume).abandoned_timeline_unavailable(&parent.abandoned[past])
            }
            _ => self.volume.quorum_lost(),
        })
    }
}

/// Checks that a clone can be created in the directory without hiding or destroying other files.
pub(crate) fn check_new(site: &Site, options: &OpenOptions) -> Result<()> {
    options.check_at_most_six_nodes()?;
    let known = DirMetaStore::discover(&site.disk, &site.dir);
    if !matches!(known, Ok(None)) {
        return Err(Error::NotACluster {
            path: site.dir.clone(),
            expected: "a new directory".into(),
            got: "a directory that already holds a cluster".into(),
        });
    }
    check_empty(&site.disk, &site.dir, options).map_err(expects_new)?;
    clear_unfinished(site)
}

/// Rewords an error to ask for a new or empty directory, because an existing cluster would be rejected too.
pub(crate) fn expects_new(error: Error) -> Error {
    match error {
        Error::NotACluster { path, got, .. } => Error::NotACluster {
            path,
            expected: "a new or empty directory".into(),
            got,
        },
        other => other,
    }
}

/// The first manifest of a clone: a new origin, with the parent's timeline up to the clone's LSN.
pub(crate) fn clone_manifest(
    site: &Site,
    options: &OpenOptions,
    parent: &Manifest,
    point: &BranchPoint,
) -> Result<Manifest> {
    let mut manifest = branch_manifest(options, parent, point, make_directories(site, options)?)?;
    let wal = options.wal.or(wal_layout::chosen_mode(parent));
    assign_wals(site, options, &mut manifest, wal)?;
    mounts::note_all(&mut manifest, &*site.disk, &site.dir);
    Ok(manifest)
}

/// Builds a clone's first manifest, apart from its WAL and mount settings.
pub(crate) fn branch_manifest(
    options: &OpenOptions,
    parent: &Manifest,
    point: &BranchPoint,
    nodes: Vec<NodeInfo>,
) -> Result<Manifest> {
    let mut config = parent.config.clone();
    config.retain(|key, _| INHERITED_KEYS.contains(&key.as_str()));
    if config.remove(Manifest::ENCRYPTION_KEY).is_some() && !options.encryption.has_key() {
        let fault = "the source cluster is encrypted, so its copy must be too; pass a key as encryption_key= or --encryption-key-file";
        return Err(Error::unavailable(
            "encryption_key",
            fault,
            "a key",
            "no key",
        ));
    }
    config.extend(options.encryption.first_settings());
    config.extend(super::doubtful_times::inherited(parent, point.at));
    let cluster = ClusterId(u128::from(random_u64()?) << 64 | u128::from(random_u64()?));
    let mut manifest = point.manifest(parent, (cluster, VolumeId(random_u64()?.max(1))), nodes);
    manifest.config = config;
    manifest.region = options.region.clone().unwrap_or(manifest.region);
    Ok(match options.tails.unwrap_or(!parent.tails().is_empty()) {
        true => manifest.with_tails(),
        false => manifest,
    })
}

fn fork_nodes(
    site: &Site,
    manifest: &Manifest,
    (point, sources): (&BranchPoint, &[CoveringSet]),
    in_memory: bool,
    parent_links: Option<&CloneLinks>,
) -> Result<Vec<Arc<Node>>> {
    let blobs = |info: &NodeInfo| {
        parent_links.map(|parent_links| parent_links.dir.join(info.id.0.to_string()))
    };
    let (infos, tails) = (manifest.nodes.iter(), manifest.tails());
    let (log_only, branches): (Vec<Branch<'_>>, Vec<Branch<'_>>) = infos
        .map(|info| Branch::new(site, manifest, info, point, blobs(info)))
        .partition(|branch| tails.contains(branch.info.id));
    let forks: Vec<Fork<'_>> = branches
        .iter()
        .zip(sources.iter().cycle())
        .map(|(branch, sources)| Fork {
            sources: sources.iter().map(|node| &*node.store).collect(),
            target: &branch.target,
            states: &branch.states,
        })
        .collect();
    let stores = match in_memory {
        true => forks.iter().map(Fork::shared).collect::<Result<_, _>>()?,
        false => link_blobs_in_parallel(fork_linked(&forks)?)?,
    };
    let nodes = branches.into_iter().zip(stores);
    let mut nodes: Vec<_> = nodes
        .map(|(branch, store)| Arc::new(branch.node(store)))
        .collect();
    for branch in log_only {
        let store = NodeStore::create_released(&branch.target, &branch.states)?;
        nodes.push(Arc::new(branch.node(store)));
    }
    nodes.sort_by_key(|node| node.id());
    Ok(nodes)
}

/// Hard-links the blobs of all nodes in parallel. A large volume has thousands, and the nodes' directories are
/// independent.
fn link_blobs_in_parallel(stores: Vec<NodeStore>) -> Result<Vec<NodeStore>> {
    let died = |_| {
        Err(StoreError::Io {
            path: PathBuf::new(),
            source: std::io::Error::other("a clone thread panicked"),
        })
    };
    parallel_outcomes(&stores, NodeStore::link_borrowed_blobs)
        .into_iter()
        .try_for_each(|linked| linked.unwrap_or_else(died))?;
    Ok(stores)
}

/// The plan for creating one node of a clone or a restored volume.
pub(crate) struct Branch<'a> {
    manifest: &'a Manifest,
    info: &'a NodeInfo,
    /// Where to create the node's store from the parent's layers.
    pub(crate) target: ForkTarget,
    /// The initial states of the node's copies.
    pub(crate) states: Vec<CopyState>,
}

impl<'a> Branch<'a> {
    pub(crate) fn new(
        site: &Site,
        manifest: &'a Manifest,
        info: &'a NodeInfo,
        point: &BranchPoint,
        blobs: Option<PathBuf>,
    ) -> Branch<'a> {
        let target = ForkTarget {
            disk: site.disk.clone(),
            dir: layout::node_dir(&site.dir, info),
            identity: identity(manifest, info),
            config: node_config(manifest),
            blobs,
        };
        Branch {
            manifest,
            info,
            target,
            states: manifest.branch_states(info.id, point.at, &point.tails),
        }
    }

    /// Builds the node from its newly created store.
    pub(crate) fn node(self, store: NodeStore) -> Node {
        let node = Node::new(self.info.clone(), self.target.dir, self.info.device, store);
        node.with_state(|state| state.begin(self.manifest, self.states));
        node
    }
}

/// Finishes a clone or restore: creates empty WALs, then writes the first manifest, which is the commit point.
pub(crate) fn begin_branch(
    site: Site,
    manifest: Manifest,
    nodes: Vec<Arc<Node>>,
    point: &BranchPoint,
    parent_links: Option<CloneLinks>,
) -> Result<Opened> {
    let devices = make_logs(&site, &manifest)?;
    let meta = begin(&site, &manifest)?;
    let writer = WriterStart::of_branch(&manifest, point.at, &point.tails, BYTES_IN_FLIGHT_MAX);
    Ok(Opened {
        parent_links,
        ..Opened::new(site, meta, manifest, writer, nodes, devices)
    })
}
