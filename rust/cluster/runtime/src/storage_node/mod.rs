//! The operations of a distributed cluster that need no writer: running a storage server, creating certificates,
//! running a built-in substitute for etcd, and reporting the cluster's state.

mod faults;
mod keys;
mod scans;
mod worker;

use std::io::ErrorKind;
use std::ops::Deref;
use std::path::Path;
use std::sync::Arc;

pub use aurora_net::{
    Backoff, MetadataServer, certificate_expiry, describe_certificates, reload_certificates,
};
use aurora_net::{ClusterUrl, METADATA_FILE, MemberEntry, Server, ServerOptions, Survey, Tls};
use aurora_node::Directory;
use aurora_node::wire::{Identity, Report};
use aurora_os::encryption::{Encryption, EncryptionKey};
use aurora_os::error::{Error, Result};
use aurora_os::io::dir_lock::{DirectoryLock, LOCK_FILE};
use aurora_os::io::permissions::{FileMode, ModeDisk};
use aurora_proto::{NodeId, NodeSet};
use aurora_store::{Disk, is_placeholder};
use aurora_volume::meta::etcd_store::manifest_lost;
use aurora_volume::options::{OpenOptions, RemoteOptions};
use aurora_volume::storage::fault_disk::FaultDisk;

use crate::storage_node::faults::ServerFaults;
use crate::storage_node::keys::ServerKeys;
use crate::storage_node::worker::NodeWorker;

/// How a storage node runs.
#[derive(Clone, Debug)]
pub struct NodeOptions<'a> {
    /// Its Availability Zone.
    pub zone: &'a str,
    /// The `HOST:PORT` that it listens on.
    pub listen: &'a str,
    /// The `HOST:PORT` at which others reach it, if that differs.
    pub advertise: Option<&'a str>,
    /// The `aurora://` URL of its cluster.
    pub url: &'a str,
    /// The directory with the cluster's certificates.
    pub tls: &'a Path,
    /// The memory budget of the scan cache. By default, a quarter of the available memory.
    pub cache_bytes: Option<u64>,
    /// The key of an encrypted cluster.
    pub encryption_key: Option<EncryptionKey>,
}

/// A running storage node, which owns its directory until it is dropped.
pub struct StorageNode {
    server: Server,
    _lock: DirectoryLock,
}

impl StorageNode {
    /// Starts a node in a directory that is empty or holds a node.
    ///
    /// # Errors
    /// [`Error::InvalidOption`], [`Error::NotACluster`], [`Error::AlreadyOpen`], or an I/O error.
    pub fn start(dir: &Path, options: &NodeOptions<'_>) -> Result<StorageNode> {
        if !(1..=63).contains(&options.zone.trim().len()) {
            let got = format!("{:?}", options.zone);
            return Err(Error::invalid("zone", "a name of 1 to 63 bytes", got));
        }
        let mut fitted = OpenOptions::memory();
        fitted.fit_cache_to(aurora_os::io::memory::available_memory());
        let cache_bytes = options.cache_bytes.unwrap_or(fitted.cache_bytes);
        let at = RemoteOptions::at(options.url.into(), options.tls.into());
        let mut encryption = Encryption::from(options.encryption_key.clone());
        let options = ServerOptions {
            zone: options.zone.into(),
            listen: options.listen.into(),
            advertise: options.advertise.map(Into::into),
            url: ClusterUrl::parse("etcd", options.url)?,
            tls: Tls::load(options.tls)?,
        };
        let (disk, io) = (ModeDisk::new(FileMode::PRIVATE), |it| Error::io(dir, it));
        // Reject a directory with unrelated files, because the writer may later tell this server to erase it.
        let names = disk
            .exists(dir)
            .then(|| disk.list(dir))
            .transpose()
            .map_err(io)?;
        let is_own = |name: &str| name == LOCK_FILE || Directory::is_own(name);
        let names = names.unwrap_or_default();
        let was_node = names.iter().any(|name| name == LOCK_FILE);
        let is_foreign = |name: &&String| !(was_node && is_own(name) || is_placeholder(name));
        if let Some(foreign) = names.iter().find(is_foreign) {
            return Err(Error::NotACluster {
                path: dir.into(),
                expected: "an empty directory, or that of a storage node".into(),
                got: format!("a directory with other files ({foreign})"),
            });
        }
        ServerKeys::check(dir, &at, &mut encryption)?;
        disk.create_dir_all(dir).map_err(io)?;
        let dir = dir.canonicalize().map_err(io)?;
        aurora_volume::meta::layout::sync_dir_entry(&disk, &dir).map_err(io)?;
        let lock = DirectoryLock::take(&dir, false, FileMode::PRIVATE)?;
        let disk = FaultDisk::over(Arc::new(disk));
        let (keys, files) = ServerKeys::over(disk.0, &at.url, encryption);
        keys.await_cluster(at)?;
        let location = (files.clone(), dir.clone());
        let directory = Directory::new(files.clone(), dir).with_keys(keys);
        let faults = ServerFaults::new(directory.clone(), (files, disk.1));
        let worker = NodeWorker::new(cache_bytes, location, faults);
        // Reject a change of zone, because the writer would still count the node towards its old zone [10].
        if let Some(zone) = directory.zone().filter(|zone| *zone != options.zone) {
            let expected =
                format!("{zone}, the zone of the node in this directory, or an empty directory");
            return Err(Error::invalid("zone", expected, options.zone));
        }
        Ok(StorageNode {
            server: Server::start(directory, options, Arc::new(worker))?,
            _lock: lock,
        })
    }
}

impl Deref for StorageNode {
    type Target = Server;

    fn deref(&self) -> &Server {
        &self.server
    }
}

/// Serves the manifest and the leases of a cluster from a directory, in place of etcd.
///
/// # Errors
/// [`Error::InvalidOption`] for the certificates, [`Error::Corrupt`] for the file, or an I/O error.
pub fn serve_metadata(dir: &Path, tls: &Path) -> Result<MetadataServer> {
    let (disk, file) = (
        Arc::new(ModeDisk::new(FileMode::PRIVATE)),
        dir.join(METADATA_FILE),
    );
    let started = MetadataServer::start(disk, dir.into(), &Tls::load(tls)?);
    started.map_err(|error| match error.kind() {
        ErrorKind::InvalidData | ErrorKind::UnexpectedEof => Error::corrupt(format!(
            "{} is corrupt ({error}); move it away, run `aurora-engine up` with --no-writer, and pass its URL to \
             `aurora-engine recover-manifest`",
            file.display()
        )),
        _ => Error::io(&file, error),
    })
}

/// Makes the certificates of a new distributed cluster. See [`aurora_net::make_certificates`].
///
/// # Errors
/// [`Error::InvalidOption`] if the directory has certificates already, or cannot be written.
pub fn make_certificates(dir: &Path, hosts: &[String], days: Option<u16>) -> Result<()> {
    Ok(aurora_net::make_certificates(dir, hosts, days)?)
}

/// A storage server, or a node whose server is missing.
#[derive(Clone, Debug)]
pub struct ServerState {
    /// Its `HOST:PORT`.
    pub address: String,
    /// Its Availability Zone, if that is known.
    pub zone: String,
    /// The id of the node that this server hosts, or is expected to host.
    pub node: Option<NodeId>,
    /// `up`, `spare`, `lost`, `failed`, `corrupt`, `foreign` or `unreachable`.
    pub state: &'static str,
    /// The total size of its layers and blobs.
    pub bytes: u64,
    /// Why it is unreachable or has failed, or what else needs attention.
    pub detail: Option<String>,
}

/// The state of a distributed cluster, as etcd and the storage servers report it.
#[derive(Clone, Debug)]
pub struct ClusterState {
    /// The process that holds the writer's lease.
    pub writer: Option<String>,
    /// The instances that may become the writer, each with whether it holds the lease.
    pub instances: Vec<(MemberEntry, bool)>,
    /// Whether the nodes that are up form a write quorum of every protection group.
    pub has_write_quorum: bool,
    /// The volume's epoch, once it is created.
    pub epoch: Option<u64>,
    /// The storage servers.
    pub servers: Vec<ServerState>,
    /// What is wrong with etcd, and the remedy: it has lost the manifest, or refuses to change it.
    pub etcd_fault: Option<String>,
}

/// A warning for the operator about a running server.
fn server_warning(report: &Report) -> Option<String> {
    match &report.discarded[..] {
        [] => (report.crashed).map(|_| "has crashed; no writer has checked its log yet".into()),
        folders => Some(format!("possible data loss: see {}", folders.join(", "))),
    }
}

/// Reports a cluster's state by querying etcd and the storage servers. It does not open or change the cluster.
///
/// # Errors
/// [`Error::InvalidOption`]; [`Error::Unreachable`] without etcd.
pub fn survey(url: &str, tls: &Path) -> Result<ClusterState> {
    let Survey {
        manifest,
        writer,
        instances,
        servers,
        is_manifest_lost,
        refusal,
    } = aurora_net::survey(ClusterUrl::parse("path", url)?, Tls::load(tls)?)?;
    let lost = is_manifest_lost.then(|| manifest_lost(url));
    let etcd_fault = refusal.map(|it| it.to_string()).or(lost);
    let manifest = manifest.as_ref();
    let hosted = |report: &Report| {
        report
            .identity
            .filter(|it| manifest.and_then(|m| Identity::of(m, it.node)) == Some(*it))
    };
    let found: Vec<NodeId> = servers
        .values()
        .flatten()
        .filter_map(hosted)
        .map(|it| it.node)
        .collect();
    let state = |(address, report): (&String, &Result<Report, String>)| {
        let mut nodes = manifest.into_iter().flat_map(|it| &it.nodes);
        let expected = nodes.find(|it| it.path == *address && !found.contains(&it.id));
        let own = report.as_ref().ok().and_then(hosted);
        let (state, detail) = match report {
            Err(fault) => ("unreachable", Some(fault.clone())),
            Ok(it) if it.failure.is_some() => ("failed", it.failure.clone()),
            Ok(it) if own.is_some() => (if it.is_corrupt { "corrupt" } else { "up" }, None),
            Ok(it)
                if it
                    .identity
                    .is_some_and(|it| Some(it.cluster) != manifest.map(|m| m.cluster)) =>
            {
                ("foreign", None)
            }
            Ok(_) => (if expected.is_some() { "lost" } else { "spare" }, None),
        };
        let detail = detail.or_else(|| report.as_ref().ok().and_then(server_warning));
        let zone = report
            .as_ref()
            .ok()
            .map(|it| &it.zone)
            .or(expected.map(|it| &it.az));
        ServerState {
            address: address.clone(),
            zone: zone.cloned().unwrap_or_default(),
            node: own.map(|it| it.node).or(expected.map(|it| it.id)),
            bytes: report.as_ref().map_or(0, |it| it.size.bytes),
            state,
            detail,
        }
    };
    let mut servers: Vec<ServerState> = servers.iter().map(state).collect();
    // Omit the old address of a node that has moved. The manifest lists it until a writer corrects that.
    let nodes = manifest.into_iter().flat_map(|it| &it.nodes);
    for moved in nodes.filter(|it| found.contains(&it.id)) {
        servers.retain(|it| it.address != moved.path || it.state != "unreachable");
    }
    // Count corrupt nodes towards the write quorum, because they accept writes during their repair.
    let up = servers
        .iter()
        .filter(|it| matches!(it.state, "up" | "corrupt"));
    let up: NodeSet = up.filter_map(|it| it.node).collect();
    let has_write_quorum =
        manifest.is_some_and(|it| it.pgs.iter().all(|pg| pg.write_quorum().satisfied(up)));
    let epoch = manifest.map(|it| it.epoch);
    Ok(ClusterState {
        writer,
        instances,
        has_write_quorum,
        epoch,
        servers,
        etcd_fault,
    })
}
