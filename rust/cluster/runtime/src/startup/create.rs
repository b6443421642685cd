//! Creates a cluster: empty nodes, their WALs and the first manifest.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use aurora_os::error::{AtPath, Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_os::util::random::random_u64;
use aurora_page::VolumeId;
use aurora_proto::{ClusterId, Manifest, MetaStore, NewCluster, NodeId, NodeInfo, WriterStart};
use aurora_volume::meta::manifest_store::{DirMetaStore, ManifestStore, WINDOW_KEY};
use aurora_volume::meta::path_overlap::check_no_overlap;
use aurora_volume::meta::wal_layout::{self, WalMode};
use aurora_volume::meta::{create_cleanup, layout, mounts, placement};
use aurora_volume::options::{OpenOptions, SEGMENT_BYTES_DEFAULT};
use aurora_volume::storage::site::{BYTES_IN_FLIGHT_MAX, Site};
use aurora_volume::storage::stale_copy;
use aurora_volume::volume::log_device::Device;

use crate::startup::open::Opened;

/// The LSN allocation limit: how far above the VDL the writer may assign LSNs, as in the Aurora paper (Verbitski et
/// al., SIGMOD 2017).
const LAL_WINDOW: u64 = 10_000_000;
/// The default region.
const REGION_DEFAULT: &str = "local";
/// The default page size.
const PAGE_BYTES_DEFAULT: usize = 32 << 10;

/// Makes a cluster in an empty directory. Its manifest is written last: a directory without one was never a cluster.
pub(crate) fn create(mut site: Site, options: &OpenOptions) -> Result<Opened> {
    write_creation_marker(&site, options)?;
    site.defer_syncs(options);
    let manifest = first_manifest(&site, options)?;
    site.unlock(options, &manifest)?;
    let mut nodes = Vec::new();
    for info in &manifest.nodes {
        nodes.push(Arc::new(site.create_node(&manifest, info)?));
    }
    let devices = make_logs(&site, &manifest)?;
    let meta = begin(&site, &manifest)?;
    let writer = WriterStart::of_new(&manifest, BYTES_IN_FLIGHT_MAX);
    Ok(Opened::new(site, meta, manifest, writer, nodes, devices))
}

/// Creates the empty WALs of all nodes.
pub(crate) fn make_logs(site: &Site, manifest: &Manifest) -> Result<Vec<Arc<Device>>> {
    let create = |wals| Ok(site.create_device(manifest, wals)?);
    let devices = wal_layout::devices(&site.dir, manifest);
    devices.into_iter().map(create).collect()
}

/// Gives the nodes of a new cluster their WALs. `chosen` is the WAL mode that the user chose, if any.
pub(crate) fn assign_wals(
    site: &Site,
    options: &OpenOptions,
    manifest: &mut Manifest,
    chosen: Option<WalMode>,
) -> Result<()> {
    let home = site.disk.device_of(&site.dir).at_path(&site.dir)?;
    // An in-memory cluster defaults to one shared WAL, because per-zone WALs only protect against the loss of a file.
    let default = match options.path {
        Some(_) => WalMode::PerZone,
        None => WalMode::Shared,
    };
    wal_layout::assign(manifest, home, chosen.unwrap_or(default));
    wal_layout::choose_mode(manifest, chosen);
    stale_copy::note_new(manifest, &site.dir);
    Ok(())
}

/// Writes the first manifest, which is the commit point of the creation.
pub(crate) fn begin(site: &Site, manifest: &Manifest) -> Result<ManifestStore> {
    if let Some(deferred_sync) = &site.deferred_sync {
        deferred_sync.finish().at_path(&site.dir)?;
    }
    let dirs = layout::manifest_replica_dirs(&site.dir, &manifest.nodes);
    let meta = DirMetaStore::new(site.disk.clone(), dirs);
    meta.cas(0, manifest)?;
    let others = layout::non_replica_dirs(&site.dir, &manifest.nodes);
    if !others.is_empty() {
        DirMetaStore::new(site.disk.clone(), others).cas(0, manifest)?;
    }
    create_cleanup::unmark(&*site.disk, &site.dir).at_path(&site.dir)?;
    Ok(ManifestStore::Dir(meta))
}

/// Writes the creation marker, so that the leftovers of a crash can be removed. Every node directory must be empty or
/// missing.
pub(crate) fn write_creation_marker(site: &Site, options: &OpenOptions) -> Result<()> {
    let nodes = options.nodes.clone().unwrap_or_else(layout::default_nodes);
    for (at, node_placement) in nodes.iter().enumerate() {
        let before = nodes[..at].iter().map(|other| other.path.as_path());
        check_no_overlap("nodes", &site.dir, &node_placement.path, before)?;
    }
    for dir in nodes
        .iter()
        .map(|node_placement| site.dir.join(&node_placement.path))
        .filter(|dir| site.disk.exists(dir))
    {
        if !layout::contents(&*site.disk, &dir)
            .at_path(&dir)?
            .is_empty()
        {
            return Err(not_empty(dir));
        }
    }
    let dirs = nodes
        .iter()
        .filter_map(|node_placement| node_placement.path.to_str())
        .chain([layout::LOG_DIR]);
    create_cleanup::mark(&*site.disk, &site.dir, dirs)
        // Sync the cluster directory's own entry too, because whoever created it may not have done so.
        .and_then(|()| layout::sync_dir_entry(&*site.disk, &site.dir))
        .at_path(&site.dir)
}

fn not_empty(path: PathBuf) -> Error {
    let expected = "an empty directory for a new node".into();
    Error::NotACluster {
        path,
        expected,
        got: "a directory that is not empty".into(),
    }
}

/// Builds the first manifest of an empty volume on these nodes.
pub(crate) fn new_manifest(options: &OpenOptions, nodes: Vec<NodeInfo>) -> Result<Manifest> {
    let page_bytes = options.page_bytes.unwrap_or(PAGE_BYTES_DEFAULT);
    let mut config = BTreeMap::from_iter(options.encryption.first_settings());
    if let Some(window) = options.window {
        config.insert(WINDOW_KEY.into(), window.as_micros().to_string());
    }
    let manifest = Manifest::create(NewCluster {
        cluster: ClusterId(u128::from(random_u64()?) << 64 | u128::from(random_u64()?)),
        origin: VolumeId(random_u64()?.max(1)),
        region: options
            .region
            .clone()
            .unwrap_or_else(|| REGION_DEFAULT.into()),
        page_bytes: page_bytes as u32,
        segment_pages: options.segment_bytes.unwrap_or(SEGMENT_BYTES_DEFAULT) / page_bytes as u64,
        window: LAL_WINDOW,
        nodes,
        config,
        created_us: wall_us(),
    });
    Ok(match options.tails {
        Some(true) => manifest.with_tails(),
        _ => manifest,
    })
}

fn first_manifest(site: &Site, options: &OpenOptions) -> Result<Manifest> {
    let mut manifest = new_manifest(options, make_directories(site, options)?)?;
    assign_wals(site, options, &mut manifest, options.wal)?;
    mounts::note_all(&mut manifest, &*site.disk, &site.dir);
    placement::placed(manifest, 1)
}

pub(crate) fn make_directories(site: &Site, options: &OpenOptions) -> Result<Vec<NodeInfo>> {
    let dirs = options.nodes.clone().unwrap_or_else(layout::default_nodes);
    let mut nodes = Vec::with_capacity(dirs.len());
    for (index, node_placement) in dirs.into_iter().enumerate() {
        let path = node_placement.path.to_str().ok_or_else(|| {
            Error::invalid("nodes", "paths in UTF-8", node_placement.path.display())
        })?;
        let dir = site.dir.join(path);
        let make = || {
            layout::make_dir(&*site.disk, &dir)?;
            if !layout::contents(&*site.disk, &dir)?.is_empty() {
                return Ok(None);
            }
            site.disk.device_of(&dir).map(Some)
        };
        let device = make()
            .at_path(&dir)?
            .ok_or_else(|| not_empty(dir.clone()))?;
        nodes.push(NodeInfo {
            id: NodeId(index as u16),
            az: node_placement.az,
            path: path.into(),
            device,
            incarnation: 1,
        });
    }
    Ok(nodes)
}
