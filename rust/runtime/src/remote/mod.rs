//! The storage nodes of a distributed cluster, as its writer reaches them over the network.
//!
//! The volume of such a cluster has no nodes or WALs in this process. It hands its batches to [`Remote`], and gets
//! the acknowledgements from the threads of the links.
//!
//! | module | job |
//! |---|---|
//! | `endpoint` | the links to one storage server, and its last report |
//! | `placement` | which server is, or becomes, which node |
//! | `calls` | requests that a thread waits for: reads, scans, commit times, blobs |
//! | `writing` | acknowledgements, heartbeats and reminders |
//! | `recover` | creating a volume, and recovery |
//! | `rebuild` | replacing lost nodes beside the writer |
//! | `registry` | the writer's lease and the list of servers, in etcd |
//!
//! Lock order: `phase`, then the volume's writer. The other locks are leaves.

mod calls;
mod endpoint;
mod placement;
pub(crate) mod rebuild;
mod recover;
mod registry;
mod writing;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::thread::Builder;
use std::time::Duration;

use aurora_coordinator::{Opener, Roster};
use aurora_net::{Claim, ClusterUrl, Dialer, Etcd, Tls};
use aurora_node::Caller;
use aurora_proto::{NodeSet, ReadRouter};
use aurora_store::Disk;
use parking_lot::{Condvar, Mutex, RwLock};

use crate::error::Error;
use crate::io::permissions::{FileMode, ModeDisk};
use crate::meta::etcd_store::EtcdMetaStore;
use crate::options::{LEASE_DEFAULT, OpenOptions, RemoteOptions};
use crate::remote::calls::Calls;
use crate::remote::endpoint::Endpoint;
use crate::remote::placement::Route;
use crate::remote::writing::Watch;
use crate::util::random::random_u64;
use crate::volume::{EmbeddedVolume, Failure};

/// The interval between two heartbeats.
const TICK: Duration = Duration::from_millis(100);
/// Every so many reads go to another copy than the fastest.
pub(crate) const PROBE_EVERY: u64 = 64;

/// See the module.
pub(crate) struct Remote {
    this: Weak<Remote>,
    etcd: Arc<Etcd>,
    dialer: Dialer,
    /// Names this process to the nodes.
    instance: u64,
    lease: Duration,
    silent_after: Duration,
    /// The local directory for sorts and caches, which goes with the process's handle.
    pub(crate) scratch: PathBuf,
    claim: Mutex<Claim>,
    /// Whether the last request to etcd was answered.
    etcd_answers: AtomicBool,
    /// By address: the servers that are registered or in the manifest.
    endpoints: RwLock<BTreeMap<String, Arc<Endpoint>>>,
    routes: RwLock<Routes>,
    phase: Mutex<Phase>,
    /// Signalled when a report or an answer has changed what a waiter for `phase` sees.
    changed: Condvar,
    volume: OnceLock<Weak<EmbeddedVolume>>,
    calls: Calls,
    router: Mutex<ReadRouter>,
    is_closed: AtomicBool,
}

/// Where requests go now.
#[derive(Default)]
struct Routes {
    caller: Caller,
    members: Arc<[Route]>,
    /// The members that do not answer, or are being replaced.
    mute: NodeSet,
}

/// What the answers of nodes are used for.
enum Phase {
    Idle,
    /// With the epoch of another process that has overtaken it.
    Recovering(Box<Opener>, Option<u64>),
    Writing(Box<Roster>),
}

impl Remote {
    /// Takes the writer's lease, and starts the threads that keep it and that watch the nodes.
    pub(crate) fn connect(at: &RemoteOptions, options: &OpenOptions) -> Result<Arc<Remote>, Error> {
        let (url, tls) = (ClusterUrl::parse("path", &at.url)?, Tls::load(&at.tls)?);
        let cluster = url.name.clone();
        let etcd = Arc::new(Etcd::new(url, tls.clone())?);
        let (instance, lease) = (random_u64()?.max(1), at.lease.unwrap_or(LEASE_DEFAULT));
        let claim = registry::take_lease(&etcd, instance, lease, options.takeover)?;
        let remote = Arc::new_cyclic(|this| Remote {
            this: this.clone(),
            etcd,
            dialer: Dialer { tls, cluster },
            instance,
            lease,
            silent_after: options.silent_after,
            scratch: std::env::temp_dir().join(format!("aurora-{instance:016x}")),
            claim: Mutex::new(claim),
            etcd_answers: AtomicBool::new(true),
            endpoints: RwLock::default(),
            routes: RwLock::default(),
            phase: Mutex::new(Phase::Idle),
            changed: Condvar::new(),
            volume: OnceLock::new(),
            calls: Calls::default(),
            router: Mutex::new(ReadRouter::new(PROBE_EVERY)),
            is_closed: AtomicBool::new(false),
        });
        let made = ModeDisk::new(FileMode::PRIVATE).create_dir_all(&remote.scratch);
        made.map_err(|source| Error::io(&remote.scratch, source))?;
        let mut watch = Watch::default();
        remote.every("aurora-nodes", TICK, move |it| it.tick(&mut watch))?;
        remote.every("aurora-lease", (lease / 4).min(5 * TICK), Remote::renew)?;
        Ok(remote)
    }

    /// Runs `work` in a thread of its own until this is closed or dropped.
    fn every(
        &self,
        name: &str,
        pause: Duration,
        mut work: impl FnMut(&Remote) + Send + 'static,
    ) -> Result<(), Error> {
        let this = self.this.clone();
        let run = move || {
            while let Some(remote) = this.upgrade().filter(|it| !it.is_closed()) {
                work(&remote);
                drop(remote);
                std::thread::sleep(pause);
            }
        };
        let thread = Builder::new().name(name.into()).spawn(run);
        thread
            .map(drop)
            .map_err(|it| Error::io(Path::new(name), it))
    }

    /// The cluster's URL.
    pub(crate) fn url(&self) -> String {
        self.etcd.url().to_string()
    }

    pub(crate) fn manifest_store(&self) -> EtcdMetaStore {
        EtcdMetaStore::new(self.etcd.clone(), self.instance)
    }

    /// Whether etcd answered lately. Background work does not wait for it otherwise.
    pub(crate) fn etcd_answers(&self) -> bool {
        self.etcd_answers.load(Ordering::Relaxed)
    }

    fn volume(&self) -> Option<Arc<EmbeddedVolume>> {
        self.volume.get()?.upgrade()
    }

    fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    /// Whether the waits for nodes should end. A cluster that closes waits for its recovery before it closes this.
    fn is_closing(&self) -> bool {
        let failure = self.volume().and_then(|volume| volume.failure());
        self.is_closed() || matches!(failure, Some(Failure::Closed))
    }

    fn unavailable(&self, detail: impl ToString) -> Error {
        let detail = format!("{}: {}", self.url(), detail.to_string());
        Error::Unreachable { detail }
    }

    /// Closes the links and gives the lease up, so that the next writer need not wait.
    pub(crate) fn close(&self) {
        if self.is_closed.swap(true, Ordering::AcqRel) {
            return;
        }
        self.endpoints.write().clear();
        self.routes.write().members = Arc::default();
        if self.etcd_answers() {
            self.claim.lock().release();
        }
        // It holds only temporary files.
        let _ = std::fs::remove_dir_all(&self.scratch);
    }
}
