//! Where things lie in a cluster's directory.
//!
//! ```text
//!   <cluster>/owner.lock                      who has it open
//!   <cluster>/owner.sock                      where other processes reach the owner
//!   <cluster>/members                         mapped and locked by the processes of a shared cluster
//!   <cluster>/manifest-<version>              one of seven places
//!   <cluster>/restoring                       what of a restore is still to come, until nothing is
//!   <cluster>/events                          what happened to instances and copies
//!   <cluster>/warm                            which pages the instances had in memory
//!   <cluster>/sort/                           where loads make the files in which they sort: they have no names for long
//!   <cluster>/az1/log/ ... az3/log/           the WAL of each zone's nodes on the cluster directory's device
//!   <cluster>/log/                            the one WAL of those nodes with `wal="shared"`: see `wal_layout`
//!   <cluster>/az1/node1/ ... az3/node6/       a storage node each: manifest, identity, layers, blobs
//!   <node>/log/                               the hot log of a node on a device of its own
//! ```

use std::io;
use std::path::{Path, PathBuf};

use aurora_control::placement::COPIES_PER_ZONE;
use aurora_proto::NodeInfo;
use aurora_store::{Disk, IDENTITY_FILE, is_placeholder};
use serde::{Deserialize, Serialize};

/// Directory of a hot log.
pub(crate) const LOG_DIR: &str = "log";

/// What a cluster has in its directory, besides manifests and nodes.
pub(crate) const OF_CLUSTER: [&str; 9] = [
    LOG_DIR,
    "sort",
    "owner.lock",
    "owner.sock",
    "members",
    "creating",
    "restoring",
    "events",
    "warm",
];

/// What a node has in its directory, besides manifests.
const OF_NODE: [&str; 11] = [
    IDENTITY_FILE,
    "identity.new",
    "state",
    "state.new",
    "layers",
    "layers.list",
    "blobs",
    LOG_DIR,
    "manifest.tmp",
    "creating",
    "creating.new",
];

/// Whether a file or directory in a node's directory is the node's. `drop_cluster` of the Python layer knows the same names.
pub(crate) fn is_of_node(name: &str) -> bool {
    let number = name.strip_prefix("manifest-");
    let is_manifest = number.is_some_and(|number| number.bytes().all(|b| b.is_ascii_digit()));
    is_manifest || OF_NODE.contains(&name)
}

/// Makes a directory that stays: the names of all that are made, and its own in any case, are on disk when this returns. What is
/// synced below a name that a crash takes away is gone with it.
pub(crate) fn make_dir(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let made: Vec<&Path> = dir
        .ancestors()
        .take_while(|path| !path.as_os_str().is_empty() && !disk.exists(path))
        .collect();
    disk.create_dir_all(dir)?;
    let unsynced = if made.is_empty() { vec![dir] } else { made };
    unsynced
        .into_iter()
        .try_for_each(|path| sync_name(disk, path))
}

/// The names in a directory, without those that an empty one may have, such as `lost+found`.
pub(crate) fn contents(disk: &dyn Disk, dir: &Path) -> io::Result<Vec<String>> {
    let mut names = disk.list(dir)?;
    names.retain(|name| !is_placeholder(name));
    Ok(names)
}

/// Removes a node's files from its directory. That stays: it may be a mount point, and others may have theirs there.
pub(crate) fn clear_node(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let mut names = disk.list(dir)?;
    names.retain(|name| is_of_node(name));
    for entry in names.into_iter().map(|name| dir.join(name)) {
        disk.remove_file(&entry)
            .or_else(|_| disk.remove_dir_all(&entry))?;
    }
    disk.sync_dir(dir)
}

/// Makes the name of a directory durable, where the one that holds it may be read.
pub(crate) fn sync_name(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let Some(parent) = dir.parent() else {
        return Ok(());
    };
    let parent = if parent.as_os_str().is_empty() {
        Path::new(".")
    } else {
        parent
    };
    sync_readable(disk, parent)
}

/// Syncs a directory where it may be read: one that only lets through cannot be opened, and is not ours.
pub(crate) fn sync_readable(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    match disk.sync_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        synced => synced,
    }
}

/// Two nodes in each of three zones, below the cluster's directory.
pub(crate) fn default_nodes() -> Vec<NodePlacement> {
    let place = |n: usize| {
        let az = format!("az{}", n / 2 + 1);
        NodePlacement {
            path: PathBuf::from(format!("{az}/node{}", n + 1)),
            az,
        }
    };
    (0..6).map(place).collect()
}

/// A node's directory.
pub(crate) fn node_dir(cluster: &Path, info: &NodeInfo) -> PathBuf {
    cluster.join(&info.path)
}

/// The seven places of the manifest: the cluster's directory and those of the first two nodes of each zone. More would make a version no
/// safer, and each change slower: of seven, four are left when a zone and one node more are gone.
pub(crate) fn places(cluster: &Path, nodes: &[NodeInfo]) -> Vec<PathBuf> {
    let is_place = |(at, info): &(usize, &NodeInfo)| {
        let before = nodes[..*at].iter();
        before.filter(|other| other.az == info.az).count() < COPIES_PER_ZONE
    };
    let places = nodes.iter().enumerate().filter(is_place);
    std::iter::once(cluster.to_path_buf())
        .chain(places.map(|(_, info)| node_dir(cluster, info)))
        .collect()
}

/// The other nodes' directories. They have the manifest with which they were made, which tells whose they are and leads to the places.
pub(crate) fn other_dirs(cluster: &Path, nodes: &[NodeInfo]) -> Vec<PathBuf> {
    let places = places(cluster, nodes);
    let dirs = nodes.iter().map(|info| node_dir(cluster, info));
    dirs.filter(|dir| !places.contains(dir)).collect()
}

/// The Availability Zone and directory of one storage node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodePlacement {
    /// The name of the Availability Zone, such as `az1`.
    pub az: String,
    /// The node's directory; relative paths are below the cluster's directory.
    pub path: PathBuf,
}
