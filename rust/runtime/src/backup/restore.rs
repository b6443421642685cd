//! Creates a cluster from a backup: a clone whose layers come from the object store [3].

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

use aurora_backup::Restore;
use aurora_proto::Manifest;
use aurora_store::{Disk, NodeStore};

use crate::error::Error;
use crate::io::dir_lock::LOCK_FILE;
use crate::meta::create_cleanup;
use crate::node::Node;
use crate::options::OpenOptions;
use crate::startup::create::announce;
use crate::startup::open::{Opened, prepare_site, site_on};
use crate::storage::site::Site;
use crate::timeline::clone::{Branch, Seed, begin_branch, check_new, clone_manifest, expects_new};
use crate::util::clock::wall_us;

/// Whether the download ends before the cluster opens, or after.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    Full,
    Lazy,
}

/// Creates the new cluster, and removes its files again on failure.
pub(crate) fn create(
    options: &OpenOptions,
    disk: Option<Arc<dyn Disk>>,
    restore: &Restore<'_>,
    mode: Mode,
) -> Result<Opened, Error> {
    let there = |path: &Path| match &disk {
        Some(disk) => disk.exists(path),
        None => path.exists(),
    };
    let made = options.path.as_ref().is_some_and(|path| !there(path));
    let mut site = match disk {
        Some(disk) => site_on(options, disk),
        None => prepare_site(options),
    }
    .map_err(expects_new)?;
    check_new(&site, options)?;
    let names = site.disk.list(&site.dir);
    let names = names.map_err(|source| Error::io(&site.dir, source))?;
    let before = Before {
        made,
        names: names.into_iter().collect(),
    };
    match create_nodes(&mut site, options, restore, mode) {
        Ok((manifest, nodes, seed)) => begin_branch(site, manifest, nodes, &seed, None),
        Err(error) => {
            // The first error is the one to report. A marker file identifies any leftovers.
            let _ = abandon(&*site.disk, &site.dir, &before);
            Err(error)
        }
    }
}

/// Creates everything but the first manifest, without which there is no cluster yet.
fn create_nodes(
    site: &mut Site,
    options: &OpenOptions,
    restore: &Restore<'_>,
    mode: Mode,
) -> Result<(Manifest, Vec<Arc<Node>>, Seed), Error> {
    announce(site, options)?;
    let parent = restore.parent_manifest()?;
    let seed = Seed {
        history: restore.history.clone(),
        at: restore.lsn,
        tails: vec![restore.lsn; parent.pgs.len()],
        sources: Vec::new(),
    };
    let mut manifest = clone_manifest(site, options, &parent, &seed)?;
    aurora_backup::record_restore(&mut manifest, wall_us());
    let to = site.restore_destination(&manifest);
    match mode {
        Mode::Full => restore.download(&to, options.path.is_none())?,
        Mode::Lazy => {
            let lazy = restore.download_lazily(&to, options.restore_bytes_per_s)?;
            site.disk = lazy.disk();
            site.lazy_restore = Some(lazy);
        }
    }
    let layers: BTreeSet<u64> = restore.layers()?.into_keys().collect();
    let floor = restore.gc_horizon();
    let tails = manifest.tails();
    let mut nodes = Vec::with_capacity(manifest.nodes.len());
    for info in &manifest.nodes {
        restore.check()?;
        let branch = Branch::new(site, &manifest, info, &seed, None);
        let (target, states) = (&branch.target, &branch.states);
        let store = match tails.contains(info.id) {
            true => NodeStore::create_released(target, states)?,
            false => NodeStore::adopt(target, &layers, floor.0, floor.1, states)?,
        };
        nodes.push(Arc::new(branch.node(store)));
    }
    restore.commit()?;
    Ok((manifest, nodes, seed))
}

/// Removes the files of a failed restore, so that the directory can be used again.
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

/// The state of the directory before the restore.
struct Before {
    /// The restore created the directory.
    made: bool,
    names: BTreeSet<String>,
}
