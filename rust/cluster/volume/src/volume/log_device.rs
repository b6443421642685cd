//! A WAL device: the WALs on one disk, and the `Host` that holds the protocol state of that disk's nodes. If a volume
//! has several devices, each also has a writer thread with a queue of batches.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use aurora_node::{Group, Host, HostConfig};
use aurora_os::error::{Error, Result};
use aurora_os::sync::atomic::{AtomicBool, Ordering};
use aurora_os::sync::{Mutex, MutexGuard, RwLock, planted};
use aurora_os::util::waiters::Parker;
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::PgBatch;
use aurora_store::{Appended, LogEntry, LogError, Shortage, WalSet};

use crate::node::Node;
use crate::volume::ClusterVolume;

/// The maximum number of batches queued for a slow device. Beyond that, the oldest batches that are durable elsewhere
/// are dropped, and the device's copies fetch them from their peers by gossip.
const QUEUE_MAX: usize = 4096;

/// The WAL's size limit while too few nodes can flush. Unflushed records also take memory.
const UNFLUSHED_BYTES_MAX: u64 = 1 << 30;

/// Background work treats a disk as stalled if a write takes longer than this.
const STALL_TIMEOUT: Duration = Duration::from_secs(1);
/// How often a device's thread checks its stop flag.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The size limit of the records or pages in one message between nodes.
static PART_BYTES: AtomicU64 = AtomicU64::new(8 << 20);

/// One log device.
pub struct Device {
    /// The WALs. They are replaced when a node on its own disk is rebuilt.
    log: RwLock<Arc<WalSet>>,
    /// The protocol state of the device's nodes. Lock it after the volume's writer, and never hold it during disk I/O.
    pub host: Arc<Mutex<Host>>,
    /// The nodes of each WAL, including those added since the open.
    nodes: RwLock<Vec<NodeSet>>,
    /// Whether it is the cluster directory's device.
    pub is_home: bool,
    /// Held from a WAL append until the page stores have ingested it. So all entries before a WAL position that is read
    /// under this lock are in the page stores.
    pub io: Mutex<()>,
    /// Set at the close. It blocks further writes, because another process may then own the WAL.
    closed: AtomicBool,
    /// An injected disk-full fault.
    full: AtomicBool,
    /// Set if the last flush succeeded on too few nodes for a write quorum.
    unflushed: AtomicBool,
    /// Set while entries that did not fit in the WAL are *held* in memory for a retry. Names the resource that ran out.
    held: Mutex<Option<Shortage>>,
    queue: Mutex<VecDeque<Arc<PgBatch>>>,
    thread: Mutex<Option<Arc<Parker>>>,
    /// Whether the device's thread has been started or is about to be.
    has_thread: AtomicBool,
}

impl Device {
    /// Makes each repair take many steps, on the devices that this process creates from now on. Only tests call this.
    pub fn use_tiny_parts() {
        PART_BYTES.store(1, Ordering::Relaxed);
    }

    /// Creates a device from a disk's WALs. `nodes` lists the nodes of each WAL.
    pub fn new(manifest: &Manifest, log: WalSet, nodes: Vec<NodeSet>, is_home: bool) -> Device {
        let log = Arc::new(log);
        let mut host = Host::new(HostConfig {
            checks_files: false,
            ..HostConfig::of(manifest, PART_BYTES.load(Ordering::Relaxed))
        });
        host.log = Some(log.clone());
        Device {
            log: RwLock::new(log),
            host: Arc::new(Mutex::new(host)),
            nodes: RwLock::new(nodes),
            is_home,
            io: Mutex::new(()),
            closed: AtomicBool::new(false),
            full: AtomicBool::new(false),
            unflushed: AtomicBool::new(false),
            held: Mutex::default(),
            queue: Mutex::default(),
            thread: Mutex::new(None),
            has_thread: AtomicBool::new(false),
        }
    }

    /// Records whether the last flush succeeded on too few nodes.
    pub(crate) fn set_unflushed(&self, unflushed: bool) {
        self.unflushed.store(unflushed, Ordering::Release);
    }

    /// Appends to the WAL. Fails if the cluster is closed, a full disk is injected, or the WAL is over its limit and
    /// cannot be flushed. The caller holds `io` or has exclusive access.
    pub fn append_entries(&self, entries: &[LogEntry]) -> Result<Appended, LogError> {
        let only_grows = || {
            self.unflushed.load(Ordering::Acquire) && self.log().used_bytes() > UNFLUSHED_BYTES_MAX
        };
        if self.full.load(Ordering::Acquire) || only_grows() {
            return Err(LogError::Full {
                path: self.log().dir().to_path_buf(),
                needed: 0,
                source: io::ErrorKind::StorageFull.into(),
            });
        }
        self.append_always(entries)
    }

    /// Appends control entries, such as fences, regardless of an injected full disk and the size limit.
    pub fn append_always(&self, entries: &[LogEntry]) -> Result<Appended, LogError> {
        if self.closed.load(Ordering::Acquire) {
            let reason = "the cluster was closed".into();
            return Err(LogError::Poisoned {
                path: Default::default(),
                reason,
            });
        }
        self.log().append(entries)
    }

    /// Removes the surplus WAL files that an idle cluster does not need. Does nothing after the close.
    pub fn shrink(&self) -> Result<()> {
        let _io = self.io_unless_stalled()?;
        if !self.closed.load(Ordering::Acquire) {
            self.log().shrink()?;
        }
        Ok(())
    }

    /// The nodes that use this device's WALs.
    pub fn nodes(&self) -> NodeSet {
        let nodes = self.nodes.read();
        nodes.iter().copied().fold(NodeSet::EMPTY, NodeSet::union)
    }

    /// The nodes whose WAL needs a repair.
    pub fn nodes_without_wal(&self) -> NodeSet {
        let faulty = self.log().faults().into_iter();
        faulty.fold(NodeSet::EMPTY, |set, (index, _)| {
            set.union(self.nodes.read()[index])
        })
    }

    /// Adds a node to the WAL in `dir`.
    pub fn add(&self, node: NodeId, dir: &Path) {
        let (log, mut nodes) = (self.log(), self.nodes.write());
        let wals = log.layout().places.iter().zip(nodes.iter_mut());
        for (_, nodes) in wals.filter(|(location, _)| location.dir == dir) {
            nodes.insert(node);
        }
    }

    /// Removes a node from a device that it shares with others.
    pub(crate) fn remove(&self, node: NodeId) {
        for nodes in self.nodes.write().iter_mut() {
            nodes.remove(node);
        }
        self.host.lock().nodes.remove(&node);
    }

    /// The current WALs.
    pub fn log(&self) -> Arc<WalSet> {
        self.log.read().clone()
    }

    /// Replaces a WAL that was lost with its node, and discards the entries that were queued for the old one.
    pub fn renew(&self, log: WalSet) -> Result<()> {
        let _io = self.io_unless_stalled()?;
        self.queue.lock().clear();
        drop(self.begin_sync(&mut self.host.lock()));
        let log = Arc::new(log);
        self.host.lock().log = Some(log.clone());
        *self.log.write() = log;
        Ok(())
    }

    /// Turns the injected disk-full fault on or off.
    pub fn set_full(&self, full: bool) {
        self.full.store(full, Ordering::Release);
    }

    /// Closes the device. Nothing is written after this returns.
    pub fn close(&self) {
        let _io = self.io.lock();
        self.closed.store(true, Ordering::Release);
    }

    /// Takes `io` with a timeout, so that background work can skip a stalled disk.
    pub fn io_unless_stalled(&self) -> Result<MutexGuard<'_, ()>> {
        self.io.try_lock_for(STALL_TIMEOUT).ok_or_else(|| {
            let source = io::Error::new(
                io::ErrorKind::TimedOut,
                format!("a write has taken longer than {STALL_TIMEOUT:?}"),
            );
            Error::io(self.log().dir(), source)
        })
    }

    /// Whether WAL entries are waiting in memory because the disk is full.
    pub fn has_held(&self) -> bool {
        self.held.lock().is_some()
    }

    /// The resource whose exhaustion kept the held entries out of the WAL.
    pub fn shortage(&self) -> Shortage {
        self.held.lock().unwrap_or_default()
    }

    /// Takes the entries to write to the WAL next, starting with any that could not be written earlier because the disk
    /// was full. The caller holds `io`.
    pub(crate) fn begin_sync(&self, host: &mut Host) -> Option<Group> {
        *self.held.lock() = None;
        host.begin_sync()
    }

    /// Keeps entries that did not fit in the WAL, for a retry.
    pub(crate) fn hold(&self, group: Group, shortage: Shortage) {
        *self.held.lock() = (!group.entries.is_empty()).then_some(shortage);
        self.host.lock().put_back(group);
    }

    /// Queues batches for the device's thread. On overflow, batches that are durable elsewhere are dropped, and gossip
    /// fills the gap. Batches that are not durable yet must stay, or they would be lost if every device were slow. The
    /// writer's LSN allocation limit bounds their number.
    pub(crate) fn enqueue(&self, batches: impl Iterator<Item = Arc<PgBatch>>, vdl: Lsn) {
        if planted("a device is woken before it has work") {
            self.wake();
            self.queue.lock().extend(batches);
            return;
        }
        let mut queue = self.queue.lock();
        queue.extend(batches);
        while queue.len() > QUEUE_MAX && queue.front().is_some_and(|batch| batch.last_lsn() <= vdl)
        {
            queue.pop_front();
        }
        drop(queue);
        self.wake();
    }

    pub(crate) fn wake(&self) {
        if let Some(thread) = self.thread.lock().as_ref() {
            thread.wake();
        }
    }

    /// Returns true for the first caller only, which must start the device's thread.
    pub fn claim_thread_start(&self) -> bool {
        !self.has_thread.swap(true, Ordering::AcqRel)
    }

    /// The body of the device's thread: one append for everything that is queued.
    pub fn run(&self, volume: &ClusterVolume, stop: &AtomicBool) {
        let parker = Parker::current();
        *self.thread.lock() = Some(parker.clone());
        while !stop.load(Ordering::Acquire) && !self.closed.load(Ordering::Acquire) {
            // Retry the held entries first. New batches stay in the bounded queue until there is space, which bounds
            // memory.
            let held = self.has_held();
            let batches: Vec<_> = if held {
                Vec::new()
            } else {
                self.queue.lock().drain(..).collect()
            };
            if batches.is_empty() && !held {
                parker.park(STOP_POLL_INTERVAL);
                continue;
            }
            // Only a full disk needs handling here, because `write` records any other failure in the volume.
            let written = volume.write(self, &batches);
            volume.wake_waiters();
            if let Err(LogError::Full { path, source, .. }) = written {
                volume.device_full(path, Shortage::of(&source));
                parker.park(STOP_POLL_INTERVAL);
            }
        }
    }

    /// Writes the remaining queue at shutdown, after the thread has exited, so that a slow device catches up. Errors
    /// are ignored: either a quorum has the batches, or their committers got an error.
    pub fn write_last(&self, volume: &ClusterVolume) {
        let batches: Vec<_> = self.queue.lock().drain(..).collect();
        if !batches.is_empty() && !self.has_held() {
            let _ = volume.write(self, &batches);
        }
    }
}

/// The log device of a node.
pub fn device_of(devices: &[Arc<Device>], node: NodeId) -> Option<&Arc<Device>> {
    devices.iter().find(|device| device.nodes().contains(node))
}

/// Puts each node that has a device into that device's host.
pub fn join_hosts(nodes: &[Arc<Node>], devices: &[Arc<Device>]) {
    for node in nodes {
        if let Some(device) = device_of(devices, node.id()) {
            node.join(&device.host);
        }
    }
}
