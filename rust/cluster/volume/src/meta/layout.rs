//! The layout of a cluster's directory.
//!
//! ```text
//!   <cluster>/owner.lock                      the owner's lock and process id
//!   <cluster>/owner.sock                      where other processes reach the owner
//!   <cluster>/members                         mapped and locked by the processes of a shared cluster
//!   <cluster>/manifest-<version>              one of the seven manifest replicas
//!   <cluster>/restoring                       the state of an unfinished lazy restore
//!   <cluster>/events                          the event log
//!   <cluster>/warm                            the pages that were in the buffer pools
//!   <cluster>/sort/                           temporary sort files, unlinked once they are open
//!   <cluster>/az1/log/ ... az3/log/           the WAL of each zone's nodes on the cluster directory's device
//!   <cluster>/log/                            the one WAL of those nodes with `wal="shared"`: see `wal_layout`
//!   <cluster>/az1/node1/ ... az3/node6/       a storage node each: manifest, identity, layers, blobs
//!   <node>/log/                               the WAL of a node on its own device
//! ```

use std::io;
use std::path::{Path, PathBuf};

use aurora_control::placement::COPIES_PER_ZONE;
use aurora_proto::NodeInfo;
use aurora_store::{Disk, IDENTITY_FILE, is_placeholder};
use serde::{Deserialize, Serialize};

/// The name of a WAL directory.
pub const LOG_DIR: &str = "log";

/// The entries of a cluster's directory, apart from manifests and nodes.
pub(crate) const CLUSTER_ENTRIES: [&str; 9] = [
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

/// The entries of a node's directory, apart from manifests.
const NODE_ENTRIES: [&str; 11] = [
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

/// Whether an entry with this name in a node's directory belongs to the node. Python's `drop_cluster` has the same list
/// of names.
pub fn is_node_entry(name: &str) -> bool {
    let number = name.strip_prefix("manifest-");
    let is_manifest = number.is_some_and(|number| number.bytes().all(|b| b.is_ascii_digit()));
    is_manifest || NODE_ENTRIES.contains(&name)
}

/// Creates a directory durably: syncs its entry and those of all new ancestors. If a crash lost one of these entries,
/// even the synced files below it would be lost.
pub fn make_dir(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let made: Vec<&Path> = dir
        .ancestors()
        .take_while(|path| !path.as_os_str().is_empty() && !disk.exists(path))
        .collect();
    disk.create_dir_all(dir)?;
    let unsynced = if made.is_empty() { vec![dir] } else { made };
    unsynced
        .into_iter()
        .try_for_each(|path| sync_dir_entry(disk, path))
}

/// Lists a directory, ignoring entries such as `lost+found` that a freshly created file system has.
pub fn contents(disk: &dyn Disk, dir: &Path) -> io::Result<Vec<String>> {
    let mut names = disk.list(dir)?;
    names.retain(|name| !is_placeholder(name));
    Ok(names)
}

/// Removes a node's files but keeps the directory, which may be a mount point or hold unrelated files.
pub fn clear_node(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let mut names = disk.list(dir)?;
    names.retain(|name| is_node_entry(name));
    for entry in names.into_iter().map(|name| dir.join(name)) {
        disk.remove_file(&entry)
            .or_else(|_| disk.remove_dir_all(&entry))?;
    }
    disk.sync_dir(dir)
}

/// Makes a directory's entry durable by syncing its parent, if that is readable.
pub fn sync_dir_entry(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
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

/// Syncs a directory if it is readable. An execute-only directory cannot be opened for a sync. It is skipped, since it
/// cannot be one that the cluster created.
pub(crate) fn sync_readable(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    match disk.sync_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        synced => synced,
    }
}

/// Returns the default placement: two nodes in each of three zones, below the cluster's directory.
pub fn default_nodes() -> Vec<NodePlacement> {
    let placement = |n: usize| {
        let az = format!("az{}", n / 2 + 1);
        NodePlacement {
            path: PathBuf::from(format!("{az}/node{}", n + 1)),
            az,
        }
    };
    (0..6).map(placement).collect()
}

/// A node's directory.
pub fn node_dir(cluster: &Path, info: &NodeInfo) -> PathBuf {
    cluster.join(&info.path)
}

/// The seven directories that replicate the manifest: the cluster's, and those of the first two nodes of each zone.
/// Four survive the loss of a zone and one more node. More replicas would only slow each change.
pub fn manifest_replica_dirs(cluster: &Path, nodes: &[NodeInfo]) -> Vec<PathBuf> {
    let is_replica = |(at, info): &(usize, &NodeInfo)| {
        let before = nodes[..*at].iter();
        before.filter(|other| other.az == info.az).count() < COPIES_PER_ZONE
    };
    let replicas = nodes.iter().enumerate().filter(is_replica);
    std::iter::once(cluster.to_path_buf())
        .chain(replicas.map(|(_, info)| node_dir(cluster, info)))
        .collect()
}

/// The node directories that do not replicate the manifest. Each keeps the manifest that was current when the node was
/// created, which identifies the cluster and lists the replicas.
pub fn non_replica_dirs(cluster: &Path, nodes: &[NodeInfo]) -> Vec<PathBuf> {
    let replicas = manifest_replica_dirs(cluster, nodes);
    let dirs = nodes.iter().map(|info| node_dir(cluster, info));
    dirs.filter(|dir| !replicas.contains(dir)).collect()
}

/// The Availability Zone and directory of one storage node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodePlacement {
    /// The name of the Availability Zone, such as `az1`.
    pub az: String,
    /// The node's directory; relative paths are below the cluster's directory.
    pub path: PathBuf,
}
