//! Creates a cluster from an [`Image`], in a directory or on storage servers. The new cluster's timeline branches from
//! the image's LSN [3].

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

use aurora_backup::Restore;
use aurora_control::branch::BranchPoint;
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::io::dir_lock::LOCK_FILE;
use aurora_proto::{Manifest, MetaStore};
use aurora_store::{Disk, NodeStore};
use aurora_volume::meta::create_cleanup;
use aurora_volume::meta::etcd_store::EtcdMetaStore;
use aurora_volume::node::Node;
use aurora_volume::options::{OpenOptions, RemoteOptions};
use aurora_volume::remote::create::{Files, is_finished};
use aurora_volume::remote::{Remote, reach};
use aurora_volume::storage::site::Site;

use crate::backup::image::Image;
use crate::startup;
use crate::startup::create::write_creation_marker;
use crate::startup::open::{Opened, prepare_site, site_on};
use crate::timeline::clone::{
    Branch, begin_branch, branch_manifest, check_new, clone_manifest, expects_new,
};

/// Whether the backup is downloaded before the cluster opens (`Full`), or while it is already in use (`Lazy`).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Full,
    Lazy,
}

/// A callback that writes an image's files into the directories of the nodes that the manifest lists.
type Fill<'f> = &'f dyn Fn(&mut Site, &Manifest) -> Result<()>;

/// Restores a backup into a directory, or into memory.
pub(crate) fn download(
    options: &OpenOptions,
    disk: Option<Arc<dyn Disk>>,
    restore: &Restore<'_>,
    mode: Mode,
) -> Result<Opened> {
    create(options, disk, restore, &|site, manifest| {
        let to = site.restore_destination(manifest);
        match mode {
            Mode::Full => restore.download(&to, options.path.is_none())?,
            Mode::Lazy => {
                let lazy = restore.download_lazily(&to, options.restore_bytes_per_s)?;
                site.disk = lazy.disk();
                site.lazy_restore = Some(lazy);
            }
        }
        Ok(())
    })
}

/// Creates a cluster from an image, in a directory or in memory. In memory, the nodes share one copy of each file.
pub(crate) fn copy(options: &OpenOptions, image: &dyn Image) -> Result<Opened> {
    create(options, None, image, &|site, manifest| {
        let (nodes, disk) = (site.restore_destination(manifest).nodes, &*site.disk);
        let dirs: Vec<_> = nodes.iter().filter(|it| !it.log_only).collect();
        image.stream(&|file, offset, bytes| {
            for (index, node) in dirs.iter().enumerate() {
                let path = file.path(&node.dir);
                let written = match options.path.is_none() && index > 0 {
                    true if offset > 0 => Ok(()),
                    true => (path.parent().map_or(Ok(()), |dir| disk.create_dir_all(dir)))
                        .and_then(|()| disk.link(&file.path(&dirs[0].dir), &path)),
                    false => file.write(disk, &node.dir, offset, bytes),
                };
                written.at_path(&path)?;
            }
            Ok(())
        })
    })
}

/// Copies an image to six empty storage servers. After a failure the same URL can be used again.
pub(crate) fn upload(remote: &Remote, options: &OpenOptions, image: &dyn Image) -> Result<Opened> {
    let store = remote.manifest_store();
    let found = unfinished_manifest(&store, remote.url())?;
    let (parent, point) = parent_of(image)?;
    let new = |nodes| {
        let mut manifest = branch_manifest(options, &parent, &point, nodes)?;
        image.record(&mut manifest);
        Ok(manifest)
    };
    let files = Files {
        seed: image.seed()?,
        stream: &|put| image.stream(put).and_then(|()| image.commit()),
    };
    let manifest = remote.create((&store, found), new, Some(files))?;
    startup::remote::recover(remote, store, manifest, false)
}

/// Fails if the URL names a cluster that exists or is being created. This check does not take the writer's lease,
/// because that cluster's writer may hold it.
pub(crate) fn check_url_is_new(at: &RemoteOptions) -> Result<()> {
    let (etcd, _) = reach(at)?;
    let (url, writer) = (etcd.url().to_string(), etcd.writer()?);
    unfinished_manifest(&EtcdMetaStore::new(etcd, 0), url.clone())?;
    writer.map_or(Ok(()), |writer| {
        Err(Error::NotACluster {
            path: url.into(),
            expected: "another URL, or retry once that process and its lease have ended".into(),
            got: format!("the URL of a cluster that {} is creating", writer.process),
        })
    })
}

/// Returns the manifest left by a failed attempt to create the cluster, if any. Fails if the cluster exists.
fn unfinished_manifest(store: &EtcdMetaStore, url: String) -> Result<Option<Manifest>> {
    match store.read_latest()? {
        Some(found) if is_finished(&found) => Err(Error::NotACluster {
            path: url.into(),
            expected: "the URL of a new cluster".into(),
            got: "the URL of a cluster that exists".into(),
        }),
        found => Ok(found),
    }
}

fn parent_of(image: &dyn Image) -> Result<(Manifest, BranchPoint)> {
    let parent = image.parent()?;
    let point = BranchPoint::of_files(&parent, image.history().clone(), image.seed()?.at);
    Ok((parent, point))
}

/// Creates the new cluster, and removes its files again on failure.
fn create(
    options: &OpenOptions,
    disk: Option<Arc<dyn Disk>>,
    image: &dyn Image,
    fill: Fill<'_>,
) -> Result<Opened> {
    let exists_on_disk = |path: &Path| match &disk {
        Some(disk) => disk.exists(path),
        None => path.exists(),
    };
    let is_created = options
        .path
        .as_ref()
        .is_some_and(|path| !exists_on_disk(path));
    let mut site = match disk {
        Some(disk) => site_on(options, disk),
        None => prepare_site(options),
    }
    .map_err(expects_new)?;
    check_new(&site, options)?;
    let names = site.disk.list(&site.dir).at_path(&site.dir)?;
    let before = OriginalDir {
        is_created,
        names: names.into_iter().collect(),
    };
    match create_nodes(&mut site, options, image, fill) {
        Ok((manifest, nodes, point)) => begin_branch(site, manifest, nodes, &point, None),
        Err(error) => {
            // Ignore a cleanup failure and report the original error. The creation marker file identifies any
            // leftovers.
            let _ = abandon(&*site.disk, &site.dir, &before);
            Err(error)
        }
    }
}

/// Creates the storage nodes and their files. Returns the first manifest without storing it, so the cluster does not
/// exist yet.
fn create_nodes(
    site: &mut Site,
    options: &OpenOptions,
    image: &dyn Image,
    fill: Fill<'_>,
) -> Result<(Manifest, Vec<Arc<Node>>, BranchPoint)> {
    write_creation_marker(site, options)?;
    let (parent, point) = parent_of(image)?;
    let mut manifest = clone_manifest(site, options, &parent, &point)?;
    image.record(&mut manifest);
    site.unlock(options, &manifest)?;
    fill(site, &manifest)?;
    let files = image.seed()?;
    let tails = manifest.tails();
    let mut nodes = Vec::with_capacity(manifest.nodes.len());
    for info in &manifest.nodes {
        image.check()?;
        let branch = Branch::new(site, &manifest, info, &point, None);
        let (target, states) = (&branch.target, &branch.states);
        let store = match tails.contains(info.id) {
            true => NodeStore::create_released(target, states)?,
            false => NodeStore::adopt(
                target,
                &files.layers,
                files.floor,
                files.floor_commit,
                states,
            )?,
        };
        nodes.push(Arc::new(branch.node(store)));
    }
    image.commit()?;
    Ok((manifest, nodes, point))
}

/// Removes the files of a failed restore, so that the directory can be used again.
fn abandon(disk: &dyn Disk, dir: &Path, before: &OriginalDir) -> io::Result<()> {
    if let Some(listed_dirs) = create_cleanup::marked(disk, dir)? {
        create_cleanup::clear(disk, dir, &listed_dirs)?;
    }
    for name in disk.list(dir)? {
        if !before.names.contains(&name) && name != LOCK_FILE {
            let entry = dir.join(name);
            disk.remove_file(&entry)
                .or_else(|_| disk.remove_dir_all(&entry))?;
        }
    }
    if before.is_created {
        return disk.remove_dir_all(dir);
    }
    disk.sync_dir(dir)
}

/// The state of the directory before the restore.
struct OriginalDir {
    /// Whether the restore created the directory.
    is_created: bool,
    names: BTreeSet<String>,
}
