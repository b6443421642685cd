//! Clones: a new cluster that begins as another one was at a moment, copy-on-write.
//!
//! A branch of another volume [3]: the same History up to the moment, then LSNs under an origin of its own. Its nodes begin with the
//! layers of the other's nodes: on the same disk as second names of the same files (hard links), in memory as the same open files.
//! So nothing is copied but what is in no layer yet, and each may be deleted first. See `store::fork`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use aurora_control::backup::branched;
use aurora_page::{Lsn, VolumeId};
use aurora_proto::{
    ClusterId, CopyState, Manifest, Membership, NewCluster, NodeId, NodeInfo, WriterStart,
};
use aurora_redo::{History, PgId};
use aurora_store::{Fork, ForkTarget, NodeStore, StoreError, fork_linked};

use crate::error::Error;
use crate::meta::manifest_store::{DirMetaStore, INHERITED_KEYS};
use crate::meta::{layout, mounts, wal_layout};
use crate::node::Node;
use crate::options::OpenOptions;
use crate::startup::clone_links::{self, CloneLinks};
use crate::startup::create::{announce, assign_wals, begin, make_directories, make_logs};
use crate::startup::open::{Opened, check_empty, clear_unfinished};
use crate::storage::nodes::Cover;
use crate::storage::site::{BYTES_IN_FLIGHT_MAX, Site, identity, node_config};
use crate::timeline::Timeline;
use crate::timeline::lookup::{Place, Target, history_of};
use crate::util::random::random_u64;

/// So much that is in no layer yet is put into layers before a clone is made on disk.
const FLUSHED_FIRST_BYTES: u64 = 1 << 20;

/// What a clone begins with.
pub(crate) struct Seed {
    pub(crate) history: History,
    pub(crate) at: Lsn,
    /// The last record of each group that counts, or an LSN above it up to which nothing else is.
    pub(crate) tails: Vec<Lsn>,
    /// Nodes that together have everything up to `at`: any of them will do.
    pub(crate) sources: Vec<Cover>,
}

impl Timeline {
    pub(crate) fn fork(
        &self,
        options: &OpenOptions,
        at: Option<&Target>,
        site: impl FnOnce(&OpenOptions) -> Result<Site, Error>,
    ) -> Result<Opened, Error> {
        self.check_outside(options)?;
        self.check_clock();
        // No layer comes or goes, no branch and no growth happens meanwhile.
        let _work = self.storage.begin_work()?;
        if options.path.is_some() {
            self.flush_much();
        }
        let meta = self.storage.meta.lock();
        let parent = &meta.manifest;
        let mut seed = self.seed(parent, at)?;
        if let Some(path) = &options.path
            && self.storage.in_memory
        {
            let expected = "memory=True for the clone of a cluster in memory";
            return Err(Error::invalid("path", expected, path.display()));
        }
        let mut site = site(options).map_err(expects_new)?;
        check_new(&site, options)?;
        announce(&site, options)?;
        site.sync_at_once(options);
        let mut manifest = clone_manifest(&site, options, parent, &seed)?;
        aurora_backup::record_clone(&mut manifest);
        let borrowed = match &options.path {
            Some(_) => None,
            None => self.lend(&mut seed.sources)?,
        };
        let in_memory = options.path.is_none();
        let nodes = fork_nodes(&site, &manifest, &seed, in_memory, borrowed.as_ref())?;
        begin_branch(site, manifest, nodes, &seed, borrowed)
    }

    /// A clone within the directory of its source would go with it.
    fn check_outside(&self, options: &OpenOptions) -> Result<(), Error> {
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

    /// Puts much that is in no layer into layers here: a clone on disk would write it for itself, and so would the next one.
    fn flush_much(&self) {
        let is_much = |node: &Arc<Node>| node.store.unflushed_bytes() >= FLUSHED_FIRST_BYTES;
        if self.storage.read_only.is_some() || !self.storage.living().iter().any(is_much) {
            return;
        }
        for device in self.volume.devices().iter() {
            // What stays in memory comes along from there.
            self.storage.note_failure(self.storage.flush(device));
        }
    }

    /// A place for the names of what a clone in memory reads, if there is anything: beside those that this cluster reads itself, if it is such a
    /// clone. All of them lie on one disk, so of the sources those there are left.
    fn lend(&self, sources: &mut Vec<Cover>) -> Result<Option<CloneLinks>, Error> {
        let mut has_blobs = false;
        for source in sources.iter().flatten() {
            has_blobs |= source.store.has_blobs()?;
        }
        if !has_blobs {
            return Ok(None);
        }
        if let Some(borrowed) = &*self.borrowed.lock() {
            return borrowed.next().map(Some);
        }
        if self.volume.owner.get().is_none() {
            return CloneLinks::within(&self.storage.disk, &self.storage.dir).map(Some);
        }
        for (device, home) in
            clone_links::homes(&*self.storage.disk, &self.storage.dir, &sources.concat())?
        {
            let is_here = |source: &Cover| source.iter().all(|node| node.device == device);
            if sources.iter().any(is_here) {
                sources.retain(is_here);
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

    fn seed(&self, parent: &Manifest, at: Option<&Target>) -> Result<Seed, Error> {
        let (place, lsn) = match at {
            Some(target) => self.resolve(parent, target, false)?,
            None => (Place::Present, aurora_proto::Volume::vdl(&*self.volume)),
        };
        let known = self.known_of(parent, &place);
        let mut tails = Vec::with_capacity(parent.pgs.len());
        for pg in (0..parent.pgs.len() as u32).map(PgId) {
            let tail = self.volume.tail(pg);
            tails.push(match place {
                Place::Abandoned(_) => lsn,
                _ => tail.min(lsn),
            });
        }
        let has = |node: &Arc<Node>, pg: PgId| match place {
            Place::Abandoned(_) => known.contains(&node.id()) && node.holds(pg),
            _ => self.storage.scl(node, pg) >= tails[pg.0 as usize],
        };
        let sources = self.storage.covers(&self.storage.full(), tails.len(), has);
        if sources.is_empty() {
            return Err(match place {
                Place::Abandoned(past) => self.volume.unknown_way(&parent.abandoned[past]),
                _ => self.volume.quorum_lost(),
            });
        }
        Ok(Seed {
            history: history_of(parent, &place).clone(),
            at: lsn,
            tails,
            sources,
        })
    }
}

/// A clone is only made where nothing is that it could hide or destroy.
pub(crate) fn check_new(site: &Site, options: &OpenOptions) -> Result<(), Error> {
    options.check_six()?;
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

/// Says of a place for a new cluster what it should be: one with a cluster in it would be refused too.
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

/// The first manifest of a clone: a volume of its own origin whose History is the parent's up to the moment.
pub(crate) fn clone_manifest(
    site: &Site,
    options: &OpenOptions,
    parent: &Manifest,
    seed: &Seed,
) -> Result<Manifest, Error> {
    let mut manifest = branch_manifest(options, parent, seed, make_directories(site, options)?)?;
    let wal = options.wal.or(wal_layout::chosen_mode(parent));
    assign_wals(site, options, &mut manifest, wal)?;
    mounts::note_all(&mut manifest, &*site.disk, &site.dir);
    Ok(manifest)
}

/// The part of that manifest which does not depend on where the nodes are.
pub(crate) fn branch_manifest(
    options: &OpenOptions,
    parent: &Manifest,
    seed: &Seed,
    nodes: Vec<NodeInfo>,
) -> Result<Manifest, Error> {
    let mut config = BTreeMap::new();
    for key in INHERITED_KEYS {
        config.extend(
            parent
                .config
                .get(key)
                .map(|value| (key.into(), value.clone())),
        );
    }
    config.extend(super::doubtful_times::inherited(parent, seed.at));
    let members: Vec<NodeId> = nodes.iter().map(|node| node.id).collect();
    let mut manifest = Manifest::create(NewCluster {
        cluster: ClusterId(u128::from(random_u64()?) << 64 | u128::from(random_u64()?)),
        origin: VolumeId(random_u64()?.max(1)),
        region: options
            .region
            .clone()
            .unwrap_or_else(|| parent.region.clone()),
        page_bytes: parent.page_bytes,
        segment_pages: parent.segment_pages,
        window: parent.window,
        nodes,
        config,
        created_us: parent.created_us,
    });
    // Blobs that a clone begins with are of earlier epochs than its own.
    manifest.epoch = parent.epoch + 1;
    // The parent may be a clone of a moment below the floor of its own nodes.
    let sources = seed.sources.iter().flatten();
    let floors = sources.map(|node| node.store.floor());
    let (floor, window) = (
        floors.fold(parent.collection_floor, Lsn::max),
        parent.window,
    );
    manifest.history = branched(&seed.history, seed.at, floor, manifest.origin, window);
    manifest.pgs = vec![Membership::new(1, members); parent.pgs.len()];
    manifest.collection_floor = parent.collection_floor.min(seed.at);
    Ok(match options.tails.unwrap_or(!parent.tails().is_empty()) {
        true => manifest.with_tails(),
        false => manifest,
    })
}

fn fork_nodes(
    site: &Site,
    manifest: &Manifest,
    seed: &Seed,
    in_memory: bool,
    borrowed: Option<&CloneLinks>,
) -> Result<Vec<Arc<Node>>, Error> {
    let blobs = |info: &NodeInfo| borrowed.map(|borrowed| borrowed.dir.join(info.id.0.to_string()));
    let (infos, tails) = (manifest.nodes.iter(), manifest.tails());
    let (bare, branches): (Vec<Branch<'_>>, Vec<Branch<'_>>) = infos
        .map(|info| Branch::new(site, manifest, info, seed, blobs(info)))
        .partition(|branch| tails.contains(branch.info.id));
    let forks: Vec<Fork<'_>> = branches
        .iter()
        .zip(seed.sources.iter().cycle())
        .map(|(branch, sources)| Fork {
            sources: sources.iter().map(|node| &*node.store).collect(),
            target: &branch.target,
            states: &branch.states,
        })
        .collect();
    let stores = match in_memory {
        true => forks.iter().map(Fork::shared).collect::<Result<_, _>>()?,
        false => name_together(fork_linked(&forks)?)?,
    };
    let nodes = branches.into_iter().zip(stores);
    let mut nodes: Vec<_> = nodes
        .map(|(branch, store)| Arc::new(branch.node(store)))
        .collect();
    for branch in bare {
        let store = NodeStore::create_released(&branch.target, &branch.states)?;
        nodes.push(Arc::new(branch.node(store)));
    }
    nodes.sort_by_key(|node| node.id());
    Ok(nodes)
}

/// Gives the blobs of nodes on disk their names: thousands in a large volume, in directories that do not wait for each other.
fn name_together(stores: Vec<NodeStore>) -> Result<Vec<NodeStore>, Error> {
    let died = |_| {
        Err(StoreError::Io {
            path: PathBuf::new(),
            source: std::io::Error::other("a clone thread panicked"),
        })
    };
    std::thread::scope(|scope| {
        let naming: Vec<_> = stores
            .iter()
            .map(|store| scope.spawn(|| store.name_blobs()))
            .collect();
        naming
            .into_iter()
            .try_for_each(|named| named.join().unwrap_or_else(died))
    })?;
    Ok(stores)
}

/// A node of a volume that begins as a branch of another.
pub(crate) struct Branch<'a> {
    manifest: &'a Manifest,
    info: &'a NodeInfo,
    /// Where its store is to be made, of the other's layers.
    pub(crate) target: ForkTarget,
    /// What its copies begin with.
    pub(crate) states: Vec<CopyState>,
}

impl<'a> Branch<'a> {
    pub(crate) fn new(
        site: &Site,
        manifest: &'a Manifest,
        info: &'a NodeInfo,
        seed: &Seed,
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
            states: manifest.branch_states(info.id, seed.at, &seed.tails),
        }
    }

    /// The node, once it has its store.
    pub(crate) fn node(self, store: NodeStore) -> Node {
        let node = Node::new(self.info.clone(), self.target.dir, self.info.device, store);
        node.with_state(|state| state.begin(self.manifest, self.states));
        node
    }
}

/// The branch begins: with empty logs, and from the moment on at which its first manifest is written.
pub(crate) fn begin_branch(
    site: Site,
    manifest: Manifest,
    nodes: Vec<Arc<Node>>,
    seed: &Seed,
    borrowed: Option<CloneLinks>,
) -> Result<Opened, Error> {
    let devices = make_logs(&site, &manifest)?;
    let meta = begin(&site, &manifest)?;
    let writer = WriterStart::of_branch(&manifest, seed.at, &seed.tails, BYTES_IN_FLIGHT_MAX);
    Ok(Opened {
        site,
        meta,
        manifest,
        writer,
        nodes,
        devices,
        jobs: Vec::new(),
        read_only: None,
        borrowed,
    })
}
