//! Where things lie in a cluster's directory.
//!
//! ```text
//!   <cluster>/owner.lock                      who has it open
//!   <cluster>/manifest-<version>              one of seven places
//!   <cluster>/restoring                       what of a restore is still to come, until nothing is
//!   <cluster>/events                          what happened to instances and copies
//!   <cluster>/warm                            which pages the instances had in memory
//!   <cluster>/sort/                           where loads make the files in which they sort: they have no names for long
//!   <cluster>/log/                            the hot log of all nodes on the cluster directory's device
//!   <cluster>/az1/node1/ ... az3/node6/       a storage node each: manifest, identity, layers, blobs
//!   <node>/log/                               the hot log of a node on a device of its own
//! ```

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aurora_control::placement::{COPIES_PER_ZONE, ZONES};
use aurora_proto::{Manifest, NodeId, NodeInfo, NodeSet};
use aurora_store::Disk;

use crate::error::Error;

/// Directory of a hot log.
pub(crate) const LOG_DIR: &str = "log";

/// What a cluster has in its directory, besides manifests and nodes.
pub(crate) const OF_CLUSTER: [&str; 7] = [
    LOG_DIR,
    "sort",
    "owner.lock",
    "creating",
    "restoring",
    "events",
    "warm",
];

/// What a node has in its directory, besides manifests.
const OF_NODE: [&str; 11] = [
    "identity",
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

/// Before the directory of a log in the manifest's settings; the value lists the nodes whose names its blocks have: its nodes, but no more
/// than there are copies of a group.
const LOG_KEY: &str = "log:";
/// The same; the value lists its other nodes.
const ALSO_KEY: &str = "also:";
/// Blocks in a stripe of a log: each has everything, so that more would only be more to write.
const BLOCKS_MAX: usize = ZONES * COPIES_PER_ZONE;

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

/// Decides which nodes share a log: those on the cluster directory's device; a node elsewhere has its own. Kept in the manifest,
/// for device numbers change when disks are mounted anew.
pub(crate) fn assign_logs(
    disk: &Arc<dyn Disk>,
    dir: &Path,
    nodes: &[NodeInfo],
) -> Result<BTreeMap<String, String>, Error> {
    let home = disk
        .device_of(dir)
        .map_err(|source| Error::io(dir, source))?;
    let mut shared = Vec::new();
    let mut config = BTreeMap::new();
    for node in nodes {
        if node.device == home {
            shared.push(node.id.0.to_string());
        } else {
            let own = Path::new(&node.path).join(LOG_DIR);
            config.insert(format!("{LOG_KEY}{}", own.display()), node.id.0.to_string());
        }
    }
    if !shared.is_empty() {
        let (named, also) = shared.split_at(shared.len().min(BLOCKS_MAX));
        config.insert(format!("{LOG_KEY}{LOG_DIR}"), named.join(","));
        if !also.is_empty() {
            config.insert(format!("{ALSO_KEY}{LOG_DIR}"), also.join(","));
        }
    }
    Ok(config)
}

/// An id that no node has, and no log names.
pub(crate) fn free_id(manifest: &Manifest) -> Option<NodeId> {
    let is_log = |key: &String| key.starts_with(LOG_KEY) || key.starts_with(ALSO_KEY);
    let lists = manifest.config.iter().filter(|(key, _)| is_log(key));
    let named: NodeSet = lists.flat_map(|(_, list)| listed(list)).collect();
    let free = |id: &NodeId| !named.contains(*id) && manifest.node(*id).is_none();
    (0..NodeId::LIMIT).map(NodeId).find(free)
}

/// Says which log a new node has: that of the cluster's directory, or its own.
pub(crate) fn with_log(mut manifest: Manifest, info: &NodeInfo, is_shared: bool) -> Manifest {
    let id = info.id.0.to_string();
    if is_shared {
        let also = manifest
            .config
            .entry(format!("{ALSO_KEY}{LOG_DIR}"))
            .or_default();
        *also = if also.is_empty() {
            id
        } else {
            format!("{also},{id}")
        };
    } else {
        let own = Path::new(&info.path).join(LOG_DIR);
        manifest
            .config
            .insert(format!("{LOG_KEY}{}", own.display()), id);
    }
    manifest
}

/// A node goes, and its log if that is its own. One that others have goes on under the names of its blocks.
pub(crate) fn without_log(mut manifest: Manifest, info: &NodeInfo) -> Manifest {
    let own = Path::new(&info.path).join(LOG_DIR);
    manifest
        .config
        .remove(&format!("{LOG_KEY}{}", own.display()));
    let also = format!("{ALSO_KEY}{LOG_DIR}");
    if let Some(list) = manifest.config.remove(&also) {
        let others = listed(&list).filter(|id| *id != info.id);
        let others: Vec<String> = others.map(|id| id.0.to_string()).collect();
        if !others.is_empty() {
            manifest.config.insert(also, others.join(","));
        }
    }
    manifest
}

fn listed(list: &str) -> impl Iterator<Item = NodeId> + '_ {
    let ids = list.split(',').filter_map(|id| id.parse().ok());
    ids.map(NodeId)
}

/// A log of a cluster.
pub(crate) struct LogPlace {
    /// Its directory.
    pub(crate) path: PathBuf,
    /// The nodes whose names its blocks have. That does not change, and some may have gone.
    pub(crate) blocks: NodeSet,
    /// The nodes whose log it is.
    pub(crate) nodes: NodeSet,
}

/// The logs of a cluster.
pub(crate) fn logs(dir: &Path, manifest: &Manifest) -> Vec<LogPlace> {
    let there: NodeSet = manifest.nodes.iter().map(|info| info.id).collect();
    let nodes = |list: &String| -> NodeSet { listed(list).collect() };
    let entries = manifest.config.iter();
    let entries = entries.filter_map(|(key, list)| Some((key.strip_prefix(LOG_KEY)?, list)));
    let place = |(path, list): (&str, &String)| {
        let also = manifest.config.get(&format!("{ALSO_KEY}{path}"));
        let blocks = nodes(list);
        let all = blocks.union(also.map(nodes).unwrap_or_default());
        LogPlace {
            path: dir.join(path),
            blocks,
            nodes: all.intersection(there),
        }
    };
    let logs = entries.map(place);
    logs.filter(|log| !log.nodes.is_empty()).collect()
}

/// The Availability Zone and directory of one storage node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodePlacement {
    /// The name of the Availability Zone, such as `az1`.
    pub az: String,
    /// The node's directory; relative paths are below the cluster's directory.
    pub path: PathBuf,
}
