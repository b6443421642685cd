//! Creates an empty node in place of a lost one, during recovery or a rebuild.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_control::Seen;
use aurora_proto::{Manifest, NodeInfo};
use aurora_store::{Disk, NodeIdentity, NodeStore};

use crate::error::Error;
use crate::meta::layout;
use crate::node::Node;
use crate::node::copy_replay::{empty_states, restore_copies};
use crate::storage::site::{Site, identity, node_config};

/// What is where a node should be. Device numbers change between mounts: living neighbours of the same recorded device tell what
/// its number is now.
pub(crate) fn probe_node(site: &Site, info: &NodeInfo, found: &[Arc<Node>]) -> Seen {
    if found.iter().any(|node| node.id() == info.id) {
        return Seen::Living;
    }
    let dir = layout::node_dir(&site.dir, info);
    let standing = dir.ancestors().find(|path| site.disk.exists(path));
    let Some(device) = standing.and_then(|path| site.disk.device_of(path).ok()) else {
        return Seen::Unknown;
    };
    let mut neighbours = found
        .iter()
        .filter(|node| node.info.device == info.device)
        .peekable();
    let renumbered = neighbours.peek().is_some();
    match neighbours.any(|node| node.device == device) {
        true => Seen::Lost {
            device: info.device,
        },
        false if renumbered => Seen::Unknown,
        false => Seen::Lost { device },
    }
}

/// An empty node in the place of a lost one, with this epoch installed.
pub(crate) fn create_empty_node(
    site: &Site,
    manifest: &Manifest,
    info: &NodeInfo,
    installed: u64,
) -> Result<Node, Error> {
    let dir = layout::node_dir(&site.dir, info);
    if site.disk.exists(&dir) {
        set_aside(site, manifest, info, &dir)?;
    }
    let io = |source| Error::io(&dir, source);
    layout::make_dir(&*site.disk, &dir).map_err(io)?;
    let made = NodeStore::create(
        site.disk.clone(),
        &dir,
        identity(manifest, info),
        node_config(manifest),
    );
    let begun = made.and_then(|store| {
        store
            .flush(&empty_states(manifest, info.id, installed))
            .map(|_| store)
    });
    let store = begun.inspect_err(|_| {
        // Half a node would be set aside as if it had been one; when it cannot even be removed, it is.
        let _ = site.disk.remove_dir_all(&dir);
    })?;
    let copies = restore_copies(manifest, info.id, &store, &[])?;
    let device = site.disk.device_of(&dir).map_err(io)?;
    Ok(Node::new(info.clone(), dir, device, store, copies))
}

/// What is in the way of a rebuilt node is kept beside it, for whoever wants to know what happened to it: it may hold the last
/// copy of something, so nothing that was set aside earlier is overwritten. Only what an earlier attempt at rebuilding left goes.
fn set_aside(site: &Site, manifest: &Manifest, info: &NodeInfo, dir: &Path) -> Result<(), Error> {
    let io = |source| Error::io(dir, source);
    let attempt = |found: NodeIdentity| {
        (found.cluster, found.node) == (manifest.cluster, info.id)
            && found.incarnation >= info.incarnation
    };
    if NodeIdentity::read(&*site.disk, dir).is_ok_and(attempt) {
        return site.disk.remove_dir_all(dir).map_err(io);
    }
    let free = (1..)
        .map(|n| kept_name(dir, n))
        .find(|kept| !site.disk.exists(kept));
    free.map_or(Ok(()), |kept| site.disk.rename(dir, &kept))
        .map_err(io)
}

/// The name under which a node's directory is kept that was in the way.
fn kept_name(dir: &Path, n: usize) -> PathBuf {
    let mut name = dir.as_os_str().to_owned();
    name.push(format!(".damaged-{n}"));
    PathBuf::from(name)
}

/// How many directories of a node are kept aside.
pub(crate) fn set_aside_already(disk: &dyn Disk, dir: &Path) -> usize {
    (1..)
        .take_while(|n| disk.exists(&kept_name(dir, *n)))
        .count()
}
