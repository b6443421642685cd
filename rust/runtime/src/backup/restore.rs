//! A new cluster from a backup: a clone whose layers come from the object store [3].

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use aurora_page::{Lsn, VolumeId};
use aurora_proto::{ClusterId, Manifest, NewCluster};
use aurora_redo::BlobId;
use aurora_store::{Disk, NodeStore, blob_path, layer_path};

use super::BackupOptions;
use super::catalog::{BackupList, Catalog, Found, RestoreAt, RestorePlan, Wanted};
use super::download::{Copies, download};
use super::filling::{FillDisk, Filling, Needed, RestoreStatus};
use super::watch::{Going, RestoreProgress, watched};
use crate::cluster::Cluster;
use crate::cluster::create::announce;
use crate::cluster::open::{Opened, Site, prepare_site, site_on};
use crate::error::Error;
use crate::io::dir_lock::LOCK_FILE;
use crate::meta::create_cleanup;
use crate::meta::layout;
use crate::node::Node;
use crate::options::OpenOptions;
use crate::timeline::clone::{Branch, Seed, begin_branch, check_new, clone_manifest, expects_new};

impl Cluster {
    /// A new cluster, in a new directory or in memory, as a backed-up one was at a moment. The source need not live.
    ///
    /// # Errors
    /// [`Error::Backup`] naming the object that is missing or damaged; [`Error::OutsideWindow`], [`Error::UnknownSnapshot`]; as
    /// [`Cluster::open`] for the place.
    pub fn restore(
        options: OpenOptions,
        from: &BackupOptions,
        to: &RestoreAt,
    ) -> Result<(Cluster, RestorePlan), Error> {
        Cluster::restore_watched(options, from, to, &|_| false)
    }

    /// The same; `watch` is told about every 50 ms how far it is, and ends it with true: then nothing is left of it.
    ///
    /// # Errors
    /// As [`Cluster::restore`]; [`Error::Interrupted`] when it was ended.
    pub fn restore_watched(
        options: OpenOptions,
        from: &BackupOptions,
        to: &RestoreAt,
        watch: &dyn Fn(RestoreProgress) -> bool,
    ) -> Result<(Cluster, RestorePlan), Error> {
        restore(options, from, to, watch, How::Whole, None)
    }

    /// The same, and it opens before everything has come: what a read meets is fetched for it, the rest comes in the background
    /// ([`Cluster::restore_status`], [`Cluster::restore_wait`]). A cluster in memory is restored as a whole.
    ///
    /// # Errors
    /// As [`Cluster::restore_watched`]; what is missing or damaged in the rest is told by reads, by the status and by who waits.
    pub fn restore_at_once(
        options: OpenOptions,
        from: &BackupOptions,
        to: &RestoreAt,
        watch: &dyn Fn(RestoreProgress) -> bool,
    ) -> Result<(Cluster, RestorePlan), Error> {
        let how = match options.path {
            Some(_) => How::AtOnce,
            None => How::Whole,
        };
        restore(options, from, to, watch, how, None)
    }

    /// The same on a disk that is handed in, for tests: as [`Cluster::open_on`].
    ///
    /// # Errors
    /// As [`Cluster::restore_at_once`].
    pub fn restore_at_once_on(
        options: OpenOptions,
        disk: Arc<dyn Disk>,
        from: &BackupOptions,
        to: &RestoreAt,
    ) -> Result<(Cluster, RestorePlan), Error> {
        restore(options, from, to, &|_| false, How::AtOnce, Some(disk))
    }

    /// How far a restore is that has opened before everything had come; none for any other cluster.
    pub fn restore_status(&self) -> Option<RestoreStatus> {
        let filling = self.shared().filling.as_ref()?;
        Some(filling.status())
    }

    /// Waits until everything of a restore has come.
    ///
    /// # Errors
    /// [`Error::Incomplete`] with what is wrong, when another try is in vain or it takes longer than `limit`; the rest is still
    /// tried for. [`Error::Interrupted`], [`Error::Closed`].
    pub fn restore_wait(
        &self,
        limit: Option<Duration>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        self.check_open()?;
        let filling = self.shared().filling.as_ref();
        filling.map_or(Ok(()), |filling| filling.wait(limit, interrupt))
    }

    /// What a restore to a moment would read.
    ///
    /// # Errors
    /// As [`Cluster::restore_watched`].
    pub fn explain_restore(
        from: &BackupOptions,
        to: &RestoreAt,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<RestorePlan, Error> {
        reading(from, &|_| interrupt(), |from, _| {
            let catalog = Catalog::open(from)?;
            let found = catalog.find(to)?;
            catalog.plan(&found)
        })
    }

    /// What a backup can give back.
    ///
    /// # Errors
    /// [`Error::Backup`] where there is none, or it cannot be read; [`Error::Interrupted`].
    pub fn backups(
        from: &BackupOptions,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<BackupList, Error> {
        reading(from, &|_| interrupt(), |from, _| {
            Ok(Catalog::open(from)?.list())
        })
    }
}

/// Whether everything comes before the cluster opens.
#[derive(Clone, Copy, PartialEq, Eq)]
enum How {
    Whole,
    AtOnce,
}

fn restore(
    options: OpenOptions,
    from: &BackupOptions,
    to: &RestoreAt,
    watch: &dyn Fn(RestoreProgress) -> bool,
    how: How,
    disk: Option<Arc<dyn Disk>>,
) -> Result<(Cluster, RestorePlan), Error> {
    options.check()?;
    let (opened, plan) = reading(from, watch, |from, going| {
        let mut catalog = Catalog::open(from)?;
        let found = catalog.find(to)?;
        loop {
            let plan = catalog.plan(&found)?;
            let made = make(&options, disk.clone(), (&catalog, &found), going, how);
            let failed = match made {
                Err(failed @ Error::Backup { .. }) => failed,
                made => return Ok((made?, plan)),
            };
            // It was slower than the source, which deletes what it has merged: it begins anew, with what has taken its place.
            catalog = match catalog.renewed(&plan) {
                Ok(Some(renewed)) => renewed,
                _ => return Err(failed),
            };
        }
    })?;
    let cluster = Cluster::start(options, opened)?;
    if let Some(filling) = &cluster.shared().filling {
        // What opening has read is there again when the store is not.
        filling.save()?;
    }
    Ok((cluster, plan))
}

/// Makes the new cluster where the options say; nothing is left of one that does not come to its end.
fn make(
    options: &OpenOptions,
    disk: Option<Arc<dyn Disk>>,
    from: (&Catalog, &Found),
    going: &Going,
    how: How,
) -> Result<Opened, Error> {
    let there = |path: &Path| match &disk {
        Some(disk) => disk.exists(path),
        None => path.exists(),
    };
    let made = options.path.as_ref().is_some_and(|path| !there(path));
    let site = match disk {
        Some(disk) => site_on(options, disk),
        None => prepare_site(options),
    }
    .map_err(expects_new)?;
    build(options, site, made, from, going, how)
}

/// Reads a backup while its caller watches.
fn reading<T: Send>(
    from: &BackupOptions,
    watch: &dyn Fn(RestoreProgress) -> bool,
    work: impl FnOnce(&BackupOptions, &Going) -> Result<T, Error> + Send,
) -> Result<T, Error> {
    let place = from.place(false)?;
    let from = BackupOptions {
        place: Some(place.clone()),
        ..from.clone()
    };
    watched(&[&place], watch, |going| work(&from, going))
}

fn build(
    options: &OpenOptions,
    mut site: Site,
    made: bool,
    (catalog, found): (&Catalog, &Found),
    going: &Going,
    how: How,
) -> Result<Opened, Error> {
    check_new(&site, options)?;
    let names = site.disk.list(&site.dir);
    let names = names.map_err(|source| Error::io(&site.dir, source))?;
    let before = Before {
        made,
        names: names.into_iter().collect(),
    };
    let branch = fill(&mut site, options, catalog, found, going, how).and_then(|branch| {
        going.settle()?;
        Ok(branch)
    });
    match branch {
        Ok((manifest, nodes, seed)) => begin_branch(site, manifest, nodes, &seed, None),
        Err(error) => {
            // What failed is what counts. Should anything be left, a mark says that it is no cluster.
            let _ = abandon(&*site.disk, &site.dir, &before);
            Err(error)
        }
    }
}

/// Everything but the first manifest: until that is written there is no cluster.
fn fill(
    site: &mut Site,
    options: &OpenOptions,
    catalog: &Catalog,
    found: &Found,
    going: &Going,
    how: How,
) -> Result<(Manifest, Vec<Arc<Node>>, Seed), Error> {
    let wanted = catalog.wanted(found)?;
    announce(site, options)?;
    let seed = Seed {
        history: found.history.clone(),
        at: found.lsn,
        tails: vec![found.lsn; wanted.base.segments.max(catalog.manifest.volume.segments) as usize],
        sources: Vec::new(),
    };
    let parent = parent(catalog, &wanted, &seed)?;
    let manifest = clone_manifest(site, options, &parent, &seed)?;
    let parts = parts(catalog, &wanted)?;
    make_directories(site, &manifest)?;
    match how {
        How::Whole => fetch(site, options, &manifest, catalog, &parts, going)?,
        How::AtOnce => fetch_ends(site, options, &manifest, catalog, &parts, going)?,
    }
    let number = |(part, _): &(Part, String)| match part {
        Part::Layer(number) => Some(*number),
        Part::Blob(_) => None,
    };
    let layers: BTreeSet<u64> = parts.iter().filter_map(number).collect();
    let floor = (Lsn(wanted.base.floor), wanted.base.floor_commit());
    let tails = manifest.tails();
    let mut nodes = Vec::with_capacity(manifest.nodes.len());
    for info in &manifest.nodes {
        going.check()?;
        let branch = Branch::new(site, &manifest, info, &seed, None);
        let (target, states) = (&branch.target, &branch.states);
        let store = match tails.contains(info.id) {
            true => NodeStore::create_released(target, states)?,
            false => NodeStore::adopt(target, &layers, floor.0, floor.1, states)?,
        };
        nodes.push(Arc::new(branch.node(store)));
    }
    Ok((manifest, nodes, seed))
}

/// The cluster that was backed up, as far as a clone of it asks.
fn parent(catalog: &Catalog, wanted: &Wanted<'_>, seed: &Seed) -> Result<Manifest, Error> {
    let volume = &catalog.manifest.volume;
    let cluster = u128::from_str_radix(&catalog.manifest.cluster, 16).map_err(|error| {
        catalog
            .options
            .failed(format!("expected a cluster's id, got {error}"))
    })?;
    let mut parent = Manifest::create(NewCluster {
        cluster: ClusterId(cluster),
        origin: VolumeId(volume.origin),
        region: volume.region.clone(),
        page_bytes: volume.page_bytes,
        segment_pages: volume.segment_pages,
        window: volume.window,
        nodes: Vec::new(),
        config: volume.config.clone(),
        created_us: volume.created_us,
    });
    parent.epoch = catalog.manifest.epoch;
    parent.pgs = vec![parent.pgs[0].clone(); seed.tails.len()];
    parent.collection_floor = Lsn(wanted.base.floor);
    Ok(parent)
}

/// What one object becomes in a node's directory.
#[derive(Clone, Copy, Debug)]
enum Part {
    Layer(u64),
    Blob(BlobId),
}

impl Part {
    fn path(self, dir: &Path) -> PathBuf {
        match self {
            Part::Layer(number) => layer_path(dir, number),
            Part::Blob(id) => blob_path(dir, id),
        }
    }
}

/// What the nodes begin with, each part with its object.
fn parts(catalog: &Catalog, wanted: &Wanted<'_>) -> Result<Vec<(Part, String)>, Error> {
    let layers = wanted
        .layers()
        .map_err(|detail| catalog.options.failed(detail))?
        .into_iter()
        .map(|(number, name)| Ok((Part::Layer(number), name)));
    let blobs = wanted.blobs().into_iter().map(|name| {
        let id = name
            .strip_prefix("blob/")
            .and_then(|id| u128::from_str_radix(id, 16).ok());
        let wrong = || format!("expected a blob's name, got {name:?}");
        let id = id.ok_or_else(|| catalog.options.failed(wrong()))?;
        Ok((Part::Blob(BlobId(id)), name))
    });
    let mut parts: Vec<_> = layers.chain(blobs).collect::<Result<_, Error>>()?;
    // The newest log first: the source merges its ranges soon and deletes them, while older ones and a base stay for long.
    let range = |(_, name): &(Part, String)| name.starts_with("log/").then(|| name.clone());
    parts.sort_by_cached_key(|part| Reverse(range(part)));
    Ok(parts)
}

/// The directories of the nodes that get pages.
fn node_dirs(site: &Site, manifest: &Manifest) -> Vec<PathBuf> {
    let tails = manifest.tails();
    let nodes = manifest.nodes.iter();
    nodes
        .filter(|info| !tails.contains(info.id))
        .map(|info| layout::node_dir(&site.dir, info))
        .collect()
}

/// Where layers and blobs will lie.
fn make_directories(site: &Site, manifest: &Manifest) -> Result<(), Error> {
    let kinds = [Part::Layer(0), Part::Blob(BlobId(0))];
    let dirs = node_dirs(site, manifest);
    for path in dirs.iter().flat_map(|dir| kinds.map(|kind| kind.path(dir))) {
        if let Some(dir) = path.parent() {
            let made = site.disk.create_dir_all(dir);
            made.map_err(|source| Error::io(dir, source))?;
        }
    }
    Ok(())
}

/// Brings of each layer what opening its node reads. Everything else comes later: from here on the disk of the site sees to that.
fn fetch_ends(
    site: &mut Site,
    options: &OpenOptions,
    manifest: &Manifest,
    catalog: &Catalog,
    parts: &[(Part, String)],
    going: &Going,
) -> Result<(), Error> {
    let needed = parts.iter().map(|(part, name)| {
        Ok(Needed {
            name: name.clone(),
            entry: catalog.entry(name)?.clone(),
            file: part.path(Path::new("")),
        })
    });
    let needed = needed.collect::<Result<_, Error>>()?;
    let bytes_per_s = options.restore_bytes_per_s;
    let filling = Filling::begin(site, manifest, &catalog.options, needed, bytes_per_s)?;
    let filling = Arc::new(filling);
    filling.bring_ends(going)?;
    filling.save()?;
    site.disk = FillDisk::over(site.disk.clone(), filling.clone());
    site.filling = Some(filling);
    Ok(())
}

/// Brings everything into the directories of the nodes: to each as files of its own, for a sector that goes bad must not be that of
/// all six. In memory, where there are no sectors, they share them, as those of a clone do.
fn fetch(
    site: &Site,
    options: &OpenOptions,
    manifest: &Manifest,
    catalog: &Catalog,
    parts: &[(Part, String)],
    going: &Going,
) -> Result<(), Error> {
    let dirs = node_dirs(site, manifest);
    let own = match options.path {
        Some(_) => dirs.len(),
        None => 1,
    };
    let copies = |(part, name): &(Part, String)| Copies {
        object: name.clone(),
        files: dirs[..own].iter().map(|dir| part.path(dir)).collect(),
    };
    let copies: Vec<Copies> = parts.iter().map(copies).collect();
    let bytes = copies
        .iter()
        .map(|one| Ok(catalog.entry(&one.object)?.bytes));
    going.expect(bytes.sum::<Result<u64, Error>>()?);
    download(&site.disk, catalog, &copies, going)?;
    for (part, _) in parts {
        for dir in &dirs[own..] {
            let to = part.path(dir);
            let linked = site.disk.link(&part.path(&dirs[0]), &to);
            linked.map_err(|source| Error::io(&to, source))?;
        }
    }
    Ok(())
}

/// Takes away what a restore that did not come to its end has made: the place is as it was, and can be restored into again.
fn abandon(disk: &dyn Disk, dir: &Path, before: &Before) -> io::Result<()> {
    if let Some(places) = create_cleanup::marked(disk, dir)? {
        create_cleanup::clear(disk, dir, &places)?;
    }
    for name in disk.list(dir)? {
        if !before.names.contains(&name) && name != LOCK_FILE {
            let entry = dir.join(name);
            disk.remove_file(&entry)
                .or_else(|_| disk.remove_dir_all(&entry))?;
        }
    }
    if before.made {
        return disk.remove_dir_all(dir);
    }
    disk.sync_dir(dir)
}

/// What was at the place of a new cluster before.
struct Before {
    /// It was not there.
    made: bool,
    names: BTreeSet<String>,
}
