//! The storage nodes of a distributed cluster, as its writer reaches them over the network.
//!
//! The volume of such a cluster has no nodes or WALs in this process. It hands its batches to [`Remote`], and gets the
//! acknowledgements from the threads that serve the network connections (links). The procedures of
//! [`aurora_coordinator::servers`] decide, and this module carries their messages.
//!
//! | module | job |
//! |---|---|
//! | `endpoint` | the links to one storage server, and its last report |
//! | `client` | sends requests to the nodes and matches their replies; used by every instance, not only the writer |
//! | `work` | requests for a node's worker threads |
//! | `reader` | reads by an instance that is not the writer |
//! | `courier` | the writer's messages that another instance sends |
//! | `placement` | the servers' reports as a `Fleet`, and the loop that runs a procedure over them |
//! | `calls` | the writer's reads, scans, commit times and blobs |
//! | `writing` | acknowledgements, heartbeats and resends |
//! | `faults` | injected faults of the links and of the servers' disks |
//! | `create` | creating a volume, empty or from the files of another |
//! | `manifest_copies` | updates the nodes' copies of the manifest, and detects when etcd has lost the manifest |
//! | `drop` | deleting a volume |
//! | `recover` | a recovery's steps in etcd, and its errors |
//! | `recover_manifest` | rebuilding a lost manifest from the nodes' copies |
//! | `rebuild` | replacing lost nodes while the writer runs |
//! | `moves` | adding nodes, and the writer's part in moving a copy |
//! | `tails` | trimming log-only nodes |
//! | `space` | the servers' disk space, and freeing empty groups |
//! | `registry` | the writer's lease and the list of servers, in etcd |
//!
//! Lock order: `phase`, then the volume's writer. Every other lock is a leaf: no lock is taken while it is held.

mod calls;
pub mod client;
pub mod courier;
pub mod create;
pub mod drop;
mod endpoint;
pub mod faults;
mod manifest_copies;
mod moves;
pub mod placement;
pub mod reader;
pub mod rebuild;
mod recover;
pub mod recover_manifest;
pub mod registry;
mod space;
mod tails;
pub mod work;
mod writing;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use aurora_coordinator::servers::{TICK, VolumeRecovery};
use aurora_coordinator::{Roster, TailTrim};
use aurora_net::{Backoff, Claim, ClusterUrl, Dialer, Etcd, Inlet, Tls};
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::io::permissions::{FileMode, ModeDisk};
use aurora_os::io::temp_file::configured_dir;
use aurora_os::util::helpers::spawn_named;
use aurora_os::util::random::random_u64;
use aurora_page::Lsn;
use aurora_store::Disk;
use parking_lot::{Condvar, Mutex, RwLock};

use crate::meta::etcd_store::{EtcdMetaStore, recovery_hint};
use crate::options::{LEASE_DEFAULT, OpenOptions, RemoteOptions};
use crate::remote::client::NodeClient;
use crate::remote::courier::Couriers;
use crate::remote::endpoint::Endpoint;
use crate::remote::faults::InjectedFaults;
use crate::remote::manifest_copies::StoredManifest;
use crate::remote::writing::HeartbeatState;
use crate::volume::{ClusterVolume, Failure};

/// The longest interval between two heartbeats of an idle cluster.
const IDLE_TICK_MAX: Duration = Duration::from_secs(1);
/// One in this many reads probes a copy other than the fastest.
pub(crate) const PROBE_EVERY: u64 = 64;
/// How long the owner trusts a check that its epoch is still current. A check for each of its own transactions would
/// double their round trips to the nodes. Its successor commits nothing until that time has passed.
pub const EPOCH_CHECK_TTL: Duration = Duration::from_millis(100);

/// The writer's connection to etcd and the storage servers.
pub struct Remote {
    this: Weak<Remote>,
    etcd: Arc<Etcd>,
    dialer: Dialer,
    /// The random id that identifies this process to the nodes.
    pub instance: u64,
    /// The listener that accepts connections from other instances.
    pub inlet: Arc<Inlet>,
    lease: Duration,
    silent_after: Duration,
    recovery_wait: Duration,
    background_bytes_per_s: u64,
    repair_bytes_per_s: u64,
    /// The local directory for sorts and caches. It is removed on close.
    pub temp_dir: PathBuf,
    claim: Mutex<Claim>,
    /// Whether the last request to etcd was answered.
    is_etcd_reachable: AtomicBool,
    /// Whether the previous writer had closed the cluster in order.
    pub follows_clean_close: AtomicBool,
    /// The volume's epoch before this writer's recovery, which may take several.
    pub previous_epoch: AtomicU64,
    stored: StoredManifest,
    /// By address: the servers that are registered or in the manifest.
    endpoints: RwLock<BTreeMap<String, Arc<Endpoint>>>,
    /// Sends requests to the nodes.
    pub client: NodeClient,
    /// The members that send batches and blobs on the writer's behalf.
    pub couriers: Couriers,
    faults: Mutex<InjectedFaults>,
    tail_trim: Mutex<TailTrim>,
    phase: Mutex<Phase>,
    /// Wakes the threads that wait on `phase` when replies from nodes have been handled.
    changed: Condvar,
    volume: OnceLock<Weak<ClusterVolume>>,
    /// Each group's PGCL (the LSN up to which a write quorum is complete) at the heartbeat before the last one.
    recent_pgcls: Mutex<Vec<Lsn>>,
    /// Lets the periodic threads rest while nothing is written and every server answers.
    pub(crate) backoff: Arc<Backoff>,
    is_closed: AtomicBool,
}

/// The writer's phase, which decides how replies from nodes are handled.
enum Phase {
    Idle,
    Recovering(Box<VolumeRecovery>),
    Writing(Box<Roster>),
}

/// Creates the etcd client of a cluster, and the dialer for its servers and instances. No connection is opened yet.
pub fn reach(at: &RemoteOptions) -> Result<(Arc<Etcd>, Dialer)> {
    let (url, tls) = (ClusterUrl::parse("path", &at.url)?, Tls::load(&at.tls)?);
    let cluster = url.name.clone();
    Ok((Etcd::new(url, tls.clone())?.into(), Dialer { tls, cluster }))
}

impl Remote {
    /// Takes the writer's lease, and starts the threads that renew it and that send heartbeats to the nodes.
    pub fn connect(at: &RemoteOptions, options: &OpenOptions) -> Result<Arc<Remote>> {
        let (etcd, dialer) = reach(at)?;
        let (instance, lease) = (random_u64()?.max(1), options.lease());
        let inlet = Inlet::open(&dialer, etcd.url(), at.listen.as_deref())?;
        let may_replace =
            |other| options.takeover && options.shared.is_none() || at.replaces == Some(other);
        let claim = registry::take_lease(&etcd, (instance, inlet.address()), lease, may_replace);
        let claim = claim.inspect_err(|_| inlet.close())?;
        let temp_dir = configured_dir().unwrap_or_else(std::env::temp_dir);
        let remote = Arc::new_cyclic(|this| Remote {
            this: this.clone(),
            etcd,
            dialer,
            instance,
            inlet,
            lease,
            silent_after: options.silent_after,
            recovery_wait: options.recovery_wait,
            background_bytes_per_s: options.background_bytes_per_s,
            repair_bytes_per_s: options.repair_bytes_per_s,
            temp_dir: temp_dir.join(format!("aurora-{instance:016x}")),
            claim: Mutex::new(claim),
            is_etcd_reachable: AtomicBool::new(true),
            follows_clean_close: AtomicBool::new(false),
            previous_epoch: AtomicU64::new(0),
            stored: StoredManifest::default(),
            endpoints: RwLock::default(),
            client: NodeClient::default(),
            couriers: Couriers::default(),
            faults: Mutex::default(),
            tail_trim: Mutex::default(),
            phase: Mutex::new(Phase::Idle),
            changed: Condvar::new(),
            volume: OnceLock::new(),
            recent_pgcls: Mutex::default(),
            backoff: Arc::default(),
            is_closed: AtomicBool::new(false),
        });
        remote.start().inspect_err(|_| remote.close())?;
        Ok(remote)
    }

    fn start(&self) -> Result<()> {
        ModeDisk::new(FileMode::PRIVATE)
            .create_dir_all(&self.temp_dir)
            .at_path(&self.temp_dir)?;
        let mut watch = HeartbeatState::default();
        let idle_tick = (self.silent_after / 10).min(self.lease / 5);
        let ticks = (TICK, idle_tick.clamp(TICK, IDLE_TICK_MAX));
        self.every("aurora-nodes", ticks, move |it, rest| {
            it.tick(&mut watch, rest)
        })?;
        let quarter = self.lease / 4;
        let renewals = (quarter.min(5 * TICK), quarter.min(LEASE_DEFAULT / 4));
        let mut surveyed = Instant::now();
        self.every("aurora-lease", renewals, move |it, _| {
            it.renew(&mut surveyed)
        })
    }

    /// Starts a thread that calls `work` repeatedly, with `pause` in between, until the `Remote` is closed or dropped.
    /// While the cluster is idle, the thread rests for up to `idle_pause` instead, and `work` is told for how long.
    fn every(
        &self,
        name: &str,
        (pause, idle_pause): (Duration, Duration),
        mut work: impl FnMut(&Remote, Option<Duration>) + Send + 'static,
    ) -> Result<()> {
        let (this, backoff) = (self.this.clone(), self.backoff.clone());
        let run = move || {
            let mut rest = None;
            while let Some(remote) = this.upgrade().filter(|it| !it.is_closed()) {
                work(&remote, rest);
                drop(remote);
                let begun = Instant::now();
                rest = (backoff.rest(idle_pause)).then(|| begun.elapsed().min(idle_pause));
                if rest.is_none() {
                    std::thread::sleep(pause);
                }
            }
        };
        spawn_named(name, run).map(drop).at_path(Path::new(name))
    }

    /// The cluster's URL.
    pub fn url(&self) -> String {
        self.etcd.url().to_string()
    }

    /// The store of the manifest in etcd. It tells this handle about each version that it writes.
    pub fn manifest_store(&self) -> EtcdMetaStore {
        let this = self.this.clone();
        EtcdMetaStore::new(self.etcd.clone(), self.instance).with_on_written(Box::new(
            move |manifest| {
                if let Some(remote) = this.upgrade() {
                    remote.on_manifest_written(manifest);
                }
            },
        ))
    }

    /// Whether etcd answered the last request. If not, background work skips the steps that need etcd.
    pub fn is_etcd_reachable(&self) -> bool {
        self.is_etcd_reachable.load(Ordering::Relaxed)
    }

    fn volume(&self) -> Option<Arc<ClusterVolume>> {
        self.volume.get()?.upgrade()
    }

    fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    /// Whether waits for nodes should be cancelled. This also checks the volume, because a closing cluster waits for a
    /// running recovery before it closes the `Remote`.
    fn is_closing(&self) -> bool {
        let failure = self.volume().and_then(|volume| volume.failure());
        self.is_closed() || matches!(failure, Some(Failure::Closed))
    }

    /// The error for a URL without a manifest.
    pub fn does_not_exist(&self) -> Error {
        if self.list_servers().is_ok() {
            self.probe(|_| false);
        }
        if let Err(lost) = self.check_no_data(1) {
            return lost;
        }
        Error::NotACluster {
            path: self.url().into(),
            expected: format!(
                "the URL of a cluster that exists; if etcd has lost its data, {}",
                recovery_hint(self.url())
            ),
            got: "a name that has no manifest in etcd".into(),
        }
    }

    fn unavailable(&self, detail: impl ToString) -> Error {
        let detail = format!("{}: {}", self.url(), detail.to_string());
        Error::Unreachable { detail }
    }

    /// Closes the links and releases the lease, so that the next writer need not wait.
    pub fn close(&self) {
        if self.is_closed.swap(true, Ordering::AcqRel) {
            return;
        }
        self.backoff.note_activity();
        self.endpoints.write().clear();
        self.client.routes.write().nodes = Arc::default();
        if self.is_etcd_reachable() {
            self.claim.lock().release();
        }
        // Close the listener only after releasing the lease. Other instances assume that a lease holder with a closed
        // port has died.
        self.inlet.close();
        // Ignore a failure, because the directory holds only temporary files.
        let _ = std::fs::remove_dir_all(&self.temp_dir);
    }
}
