//! Assigns storage nodes to WALs. The manifest's settings record the assignment, because device numbers change when
//! disks are mounted again.
//!
//! A WAL writes each batch of entries as a *stripe* of redundant *blocks*, each labelled with a node id. A setting's
//! key has the WAL's directory, and its value lists node ids:
//!
//! ```text
//!   zone-log:az1/log = 0,1        the WAL of one zone's nodes on the cluster directory's device
//!   zone-log:az1/log_b = 1        a zone's second WAL, where that device has fewer than three zones
//!   log:log = 0,1,2,3,4,5         the one WAL of that device, with `wal="shared"` or only one node
//!   log:<node>/log = 3            the WAL of a node on another device
//!   also:<directory> = 6,7        further nodes of a WAL, which have no block of their own in its stripes
//! ```

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use aurora_control::placement::{COPIES_PER_ZONE, ZONES};
use aurora_proto::{Manifest, NodeId, NodeInfo, NodeSet};
use aurora_store::{LogConfig, WalLocation};
use serde::{Deserialize, Serialize};

use crate::meta::layout::LOG_DIR;

const ZONE_KEY: &str = Manifest::ZONE_WAL_KEY;
const LOG_KEY: &str = "log:";
const EXTRA_NODES_KEY: &str = "also:";
/// Set while the user wants one shared WAL, so that a later open does not convert it.
const SHARED_KEY: &str = "shared_wal";

/// How the nodes on the cluster directory's device share WALs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WalMode {
    /// One WAL for each zone: no single file holds the only copy of a commit.
    PerZone,
    /// One WAL for all: commits are faster, and corruption of that WAL loses the newest ones.
    Shared,
}

/// The WALs of one device.
pub struct DeviceWals {
    /// The location of each WAL.
    pub places: Vec<WalLocation>,
    /// The current nodes of each WAL in `places`, possibly none. A WAL's blocks may also carry the ids of removed
    /// nodes.
    pub nodes: Vec<NodeSet>,
    /// Whether it is the cluster directory's device.
    pub is_home: bool,
}

impl DeviceWals {
    /// The nodes of all these WALs.
    pub fn all_nodes(&self) -> NodeSet {
        self.nodes
            .iter()
            .copied()
            .fold(NodeSet::EMPTY, NodeSet::union)
    }
}

/// Lists the WALs of a cluster, grouped by device.
///
/// A WAL whose nodes were all removed stays in use while its device has other nodes. Recovery detects that a WAL has
/// lost its last entries (its end was zeroed) by comparing it with another on the same device. After the loss of a
/// zone, the WAL without nodes may be the only one left for that comparison.
pub fn devices(dir: &Path, manifest: &Manifest) -> Vec<DeviceWals> {
    let listed: NodeSet = manifest.nodes.iter().map(|info| info.id).collect();
    let mut devices: Vec<DeviceWals> = Vec::new();
    for (key, list) in &manifest.config {
        let Some(path) = path_in(key) else { continue };
        let also = manifest.config.get(&format!("{EXTRA_NODES_KEY}{path}"));
        let blocks = parse(list);
        let nodes = blocks.union(also.map(|list| parse(list)).unwrap_or_default());
        let nodes = nodes.intersection(listed);
        let is_zone = key.starts_with(ZONE_KEY);
        let mut config = LogConfig::default();
        // Use smaller files for per-zone WALs, so that together they take the space of one shared WAL.
        config.file_bytes /= if is_zone { ZONES as u64 } else { 1 };
        let location = WalLocation {
            dir: dir.join(path),
            blocks,
            config,
        };
        match devices.iter_mut().find(|device| is_zone && device.is_home) {
            Some(home) => {
                home.places.push(location);
                home.nodes.push(nodes);
            }
            None => devices.push(DeviceWals {
                places: vec![location],
                nodes: vec![nodes],
                is_home: is_zone || path == LOG_DIR,
            }),
        }
    }
    devices.retain(|device| !device.all_nodes().is_empty());
    devices
}

/// The WALs of the cluster directory's device, if any node is there.
pub fn home(dir: &Path, manifest: &Manifest) -> Option<DeviceWals> {
    devices(dir, manifest).into_iter().find(|wals| wals.is_home)
}

/// The mode that the user chose last, if that is not the default.
pub fn chosen_mode(manifest: &Manifest) -> Option<WalMode> {
    let is_shared = manifest.config.contains_key(SHARED_KEY);
    is_shared.then_some(WalMode::Shared)
}

/// Records the user's choice for later opens.
pub fn choose_mode(manifest: &mut Manifest, mode: Option<WalMode>) {
    match mode {
        Some(WalMode::Shared) => drop(manifest.config.insert(SHARED_KEY.into(), "1".into())),
        Some(WalMode::PerZone) => drop(manifest.config.remove(SHARED_KEY)),
        None => {}
    }
}

/// Assigns a WAL to every node of a new cluster. `home_device` is the device of the cluster's directory.
pub fn assign(manifest: &mut Manifest, home_device: u64, mode: WalMode) {
    let (at_home, elsewhere): (Vec<_>, Vec<_>) = manifest
        .nodes
        .iter()
        .partition(|node| node.device == home_device);
    let mut settings = home_settings(&at_home, &manifest.nodes, mode);
    for node in elsewhere {
        settings.insert(own_key(node), node.id.0.to_string());
    }
    manifest.config.extend(settings);
}

/// A copy of the manifest with the WALs of the cluster directory's device laid out for `mode`.
pub fn with_mode(manifest: &Manifest, mode: WalMode) -> Manifest {
    let mut next = manifest.clone();
    let Some(home) = home(Path::new(""), manifest) else {
        return next;
    };
    let is_home = |key: &&String| key.starts_with(ZONE_KEY) || path_in(key) == Some(LOG_DIR);
    for key in manifest.config.keys().filter(is_home) {
        next.config.remove(key);
        next.config.remove(&format!(
            "{EXTRA_NODES_KEY}{}",
            path_in(key).unwrap_or_default()
        ));
    }
    let ids = home.all_nodes().into_iter();
    let at_home: Vec<&NodeInfo> = ids.filter_map(|id| manifest.node(id)).collect();
    next.config
        .extend(home_settings(&at_home, &manifest.nodes, mode));
    next
}

fn home_settings(
    at_home: &[&NodeInfo],
    all: &[NodeInfo],
    mode: WalMode,
) -> BTreeMap<String, String> {
    let mut zones: BTreeMap<&str, Vec<&NodeInfo>> = BTreeMap::new();
    for node in at_home {
        zones.entry(&node.az).or_default().push(node);
    }
    let mut settings = BTreeMap::new();
    // Give at most `blocks_max` nodes a block of their own, and list the rest as extra nodes. Each block holds all of
    // its stripe's records, so more blocks than a protection group has copies here would only add writes.
    let mut add = |key: &str, path: &str, nodes: &[&NodeInfo], blocks_max: usize| {
        let (named, also) = nodes.split_at(nodes.len().min(blocks_max));
        for (key, nodes) in [(key, named), (EXTRA_NODES_KEY, also)] {
            if !nodes.is_empty() {
                let ids = nodes.iter().map(|node| node.id).collect();
                settings.insert(format!("{key}{path}"), format_ids(ids));
            }
        }
    };
    if mode == WalMode::Shared || at_home.len() < 2 {
        add(LOG_KEY, LOG_DIR, at_home, ZONES * COPIES_PER_ZONE);
        return settings;
    }
    // With fewer than three zones on the device, use two WALs per zone. After the loss of a zone, recovery still needs
    // a second WAL to detect that the end of the first was zeroed.
    let suffixes: &[&str] = if zones.len() < ZONES {
        &["", "_b"]
    } else {
        &[""]
    };
    for (number, nodes) in (1..).zip(zones.values()) {
        for (nodes, suffix) in nodes
            .chunks(nodes.len().div_ceil(suffixes.len()))
            .zip(suffixes)
        {
            let path = zone_wal_path(nodes[0], all, &format!("{LOG_DIR}{suffix}"));
            let path =
                path.unwrap_or_else(|| Path::new(LOG_DIR).join(format!("zone{number}{suffix}")));
            add(ZONE_KEY, &path.to_string_lossy(), nodes, COPIES_PER_ZONE);
        }
    }
    settings
}

/// Returns a WAL path next to a node's directory (`az1/<name>` for `az1/node1`), if only that zone uses the parent
/// directory. Moving or losing the zone's directory then affects its nodes and its WAL together.
fn zone_wal_path(node: &NodeInfo, all: &[NodeInfo], name: &str) -> Option<PathBuf> {
    let parts: Vec<Component<'_>> = Path::new(&node.path).components().collect();
    let [Component::Normal(zone), Component::Normal(_)] = parts[..] else {
        return None;
    };
    let wal = Path::new(zone).join(name);
    let is_in_the_way = |other: &NodeInfo| {
        let path = Path::new(&other.path);
        path.starts_with(&wal) || other.az != node.az && path.starts_with(zone)
    };
    (!all.iter().any(is_in_the_way)).then_some(wal)
}

/// Returns the relative directory of the existing WAL that a new node of zone `az` should share. The node must be on
/// the cluster directory's device. `None` means that it needs its own WAL.
///
/// A WAL created for one node takes no second node, unless the user chose a shared WAL. After the loss of a zone it may
/// be the only WAL on its device, and recovery could then not detect that its last entries were zeroed. Such an
/// undetected loss must not affect more than one copy.
pub fn to_join(manifest: &Manifest, az: &str) -> Option<PathBuf> {
    let home = home(Path::new(""), manifest)?;
    let is_of_zone = |id| manifest.node(id).is_some_and(|node| node.az == az);
    let fits = |nodes: &NodeSet| !manifest.has_zone_wals() || nodes.iter().any(is_of_zone);
    let location = &home.places[home.nodes.iter().position(fits)?];
    let is_for_several = location.blocks.len() > 1 || chosen_mode(manifest).is_some();
    is_for_several.then(|| location.dir.clone())
}

/// Returns the lowest node id that neither a node nor a WAL setting uses.
pub fn free_id(manifest: &Manifest) -> Option<NodeId> {
    let is_wal = |key: &String| path_in(key).is_some() || key.starts_with(EXTRA_NODES_KEY);
    let lists = manifest.config.iter().filter(|(key, _)| is_wal(key));
    let named: NodeSet = lists.flat_map(|(_, list)| parse(list)).collect();
    let free = |id: &NodeId| !named.contains(*id) && manifest.node(*id).is_none();
    (0..NodeId::LIMIT).map(NodeId).find(free)
}

/// Records the WAL of a new node: the one that it joins, or else its own.
pub fn with_node(mut manifest: Manifest, info: &NodeInfo, joins: Option<&Path>) -> Manifest {
    let key = joins.map_or_else(
        || own_key(info),
        |path| format!("{EXTRA_NODES_KEY}{}", path.display()),
    );
    let list = manifest.config.entry(key).or_default();
    *list = format_ids(parse(list).with(info.id));
    manifest
}

/// Removes a node from the WAL settings, along with its private WAL if it has one. A shared WAL's blocks keep their
/// node ids.
pub fn without_node(mut manifest: Manifest, info: &NodeInfo) -> Manifest {
    manifest.config.remove(&own_key(info));
    manifest.config.retain(|key, list| {
        if key.starts_with(EXTRA_NODES_KEY) {
            *list = format_ids(parse(list).without(info.id));
        }
        !key.starts_with(EXTRA_NODES_KEY) || !list.is_empty()
    });
    manifest
}

fn own_key(info: &NodeInfo) -> String {
    format!("{LOG_KEY}{}", Path::new(&info.path).join(LOG_DIR).display())
}

fn path_in(key: &str) -> Option<&str> {
    key.strip_prefix(ZONE_KEY).or(key.strip_prefix(LOG_KEY))
}

fn parse(list: &str) -> NodeSet {
    let ids = list.split(',').filter_map(|id| id.parse().ok());
    ids.map(NodeId).collect()
}

fn format_ids(nodes: NodeSet) -> String {
    let ids: Vec<String> = nodes.iter().map(|id| id.0.to_string()).collect();
    ids.join(",")
}
