//! A WAL device: the WALs and the host of the nodes on one disk, and its thread's queue if there are several.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use aurora_node::{Group, Host, HostConfig};
use aurora_page::Lsn;
use aurora_proto::{Manifest, NodeId, NodeSet};
use aurora_redo::PgBatch;
use aurora_store::{Appended, LogEntry, LogError, Shortage, WalSet};

use crate::error::Error;
use crate::node::Node;
use crate::sync::atomic::{AtomicBool, Ordering};
use crate::sync::{Mutex, MutexGuard, RwLock, planted};
use crate::util::waiters::Parker;
use crate::volume::EmbeddedVolume;

/// Batches a slow device may be behind before the oldest are dropped: its copies get them by gossip.
const QUEUE_MAX: usize = 4096;

/// What a log may come to have as long as too few layers can be written: what is in it takes some memory too.
const UNFLUSHED_BYTES_MAX: u64 = 1 << 30;

/// A disk that takes longer than this for a write stands still, as far as the background is concerned.
const STALLED: Duration = Duration::from_secs(1);
/// How often a device's thread looks at its stop flag.
const IDLE: Duration = Duration::from_millis(200);

/// Bytes of records or pages in one message from node to node. The unit tests of repairs need many parts.
const PART_BYTES: u64 = if cfg!(test) { 1 } else { 8 << 20 };

/// One log device.
pub(crate) struct Device {
    /// Another one after that of a node on a disk of its own was made anew.
    log: RwLock<Arc<WalSet>>,
    /// The state of its nodes. It is locked after the writer, and never while a disk is used.
    pub(crate) host: Arc<Mutex<Host>>,
    /// The nodes of each WAL. More may come.
    nodes: RwLock<Vec<NodeSet>>,
    /// Whether it is the cluster directory's device.
    pub(crate) is_home: bool,
    /// Held from the append to the end of the ingest: a position read under it has everything before it in the page stores.
    pub(crate) io: Mutex<()>,
    /// The cluster was closed: the log may have another owner by now.
    closed: AtomicBool,
    /// An injected fault: there is no room.
    full: AtomicBool,
    /// What is in the log could not be put into layers lately by as many nodes as must have it.
    unflushed: AtomicBool,
    /// What ran out, while the host holds entries that the WAL had no room for.
    held: Mutex<Option<Shortage>>,
    queue: Mutex<VecDeque<Arc<PgBatch>>>,
    thread: Mutex<Option<Arc<Parker>>>,
    /// It has a thread, or will have one.
    is_run: AtomicBool,
}

impl Device {
    /// The WALs of a disk, with the nodes of each.
    pub(crate) fn new(
        manifest: &Manifest,
        log: WalSet,
        nodes: Vec<NodeSet>,
        is_home: bool,
    ) -> Device {
        let log = Arc::new(log);
        let mut host = Host::new(HostConfig {
            checks_files: false,
            ..HostConfig::of(manifest, PART_BYTES)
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
            is_run: AtomicBool::new(false),
        }
    }

    /// Notes whether too few nodes could put it into layers.
    pub(crate) fn set_unflushed(&self, unflushed: bool) {
        self.unflushed.store(unflushed, Ordering::Release);
    }

    /// Appends, unless the cluster was closed, an injected fault says that there is no room, or the log only grows. The caller holds `io`, or
    /// is alone.
    pub(crate) fn append(&self, entries: &[LogEntry]) -> Result<Appended, LogError> {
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

    /// The same for what decides over the volume, which an injected fault does not keep out.
    pub(crate) fn append_always(&self, entries: &[LogEntry]) -> Result<Appended, LogError> {
        if self.closed.load(Ordering::Acquire) {
            let reason = "the cluster was closed".into();
            return Err(LogError::Poisoned {
                path: Default::default(),
                reason,
            });
        }
        self.log().append(entries)
    }

    /// Removes the WAL files that are not needed at rest, unless the cluster was closed.
    pub(crate) fn shrink(&self) -> Result<(), Error> {
        let _io = self.io_unless_stalled()?;
        if !self.closed.load(Ordering::Acquire) {
            self.log().shrink()?;
        }
        Ok(())
    }

    /// The nodes whose log it is.
    pub(crate) fn nodes(&self) -> NodeSet {
        let nodes = self.nodes.read();
        nodes.iter().copied().fold(NodeSet::EMPTY, NodeSet::union)
    }

    /// The nodes whose WAL needs a repair.
    pub(crate) fn nodes_without_wal(&self) -> NodeSet {
        let faulty = self.log().faults().into_iter();
        faulty.fold(NodeSet::EMPTY, |set, (index, _)| {
            set.union(self.nodes.read()[index])
        })
    }

    /// A node was added that shares the WAL in `dir`.
    pub(crate) fn add(&self, node: NodeId, dir: &Path) {
        let (log, mut nodes) = (self.log(), self.nodes.write());
        let wals = log.layout().places.iter().zip(nodes.iter_mut());
        for (_, nodes) in wals.filter(|(place, _)| place.dir == dir) {
            nodes.insert(node);
        }
    }

    /// One of several that share the log is none any more.
    pub(crate) fn remove(&self, node: NodeId) {
        for nodes in self.nodes.write().iter_mut() {
            nodes.remove(node);
        }
        self.host.lock().nodes.remove(&node);
    }

    /// The log as it is now.
    pub(crate) fn log(&self) -> Arc<WalSet> {
        self.log.read().clone()
    }

    /// Another log in the place of one that was lost with its node: nothing that was meant for that one is written to it.
    pub(crate) fn renew(&self, log: WalSet) -> Result<(), Error> {
        let _io = self.io_unless_stalled()?;
        self.queue.lock().clear();
        drop(self.begin_sync(&mut self.host.lock()));
        let log = Arc::new(log);
        self.host.lock().log = Some(log.clone());
        *self.log.write() = log;
        Ok(())
    }

    /// Has the device refuse everything for lack of room, or no more.
    pub(crate) fn set_full(&self, full: bool) {
        self.full.store(full, Ordering::Release);
    }

    /// Ends the device for this owner: when this returns, nothing is written any more.
    pub(crate) fn close(&self) {
        let _io = self.io.lock();
        self.closed.store(true, Ordering::Release);
    }

    /// Takes `io`, unless the disk stands still: the background goes on with other devices then.
    pub(crate) fn io_unless_stalled(&self) -> Result<MutexGuard<'_, ()>, Error> {
        self.io.try_lock_for(STALLED).ok_or_else(|| {
            let source = io::Error::new(
                io::ErrorKind::TimedOut,
                format!("a write has taken longer than {STALLED:?}"),
            );
            Error::io(self.log().dir(), source)
        })
    }

    pub(crate) fn has_held(&self) -> bool {
        self.held.lock().is_some()
    }

    /// What ran out when the held entries were refused.
    pub(crate) fn shortage(&self) -> Shortage {
        self.held.lock().unwrap_or_default()
    }

    /// Takes what its host has accepted, the held entries first. The caller holds `io`.
    pub(crate) fn begin_sync(&self, host: &mut Host) -> Option<Group> {
        *self.held.lock() = None;
        host.begin_sync()
    }

    /// Keeps a group that the WAL had no room for.
    pub(crate) fn hold(&self, group: Group, shortage: Shortage) {
        *self.held.lock() = (!group.entries.is_empty()).then_some(shortage);
        self.host.lock().put_back(group);
    }

    /// Gives batches to the device's thread. What is durable elsewhere may be dropped, for gossip brings it; what is not yet
    /// durable may not: should every device be slow, nobody would have it. The writer's limit on what is in flight bounds that.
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

    /// True for the first who asks: he starts its thread.
    pub(crate) fn begins_to_run(&self) -> bool {
        !self.is_run.swap(true, Ordering::AcqRel)
    }

    /// The body of the device's thread: one append for everything that is queued.
    pub(crate) fn run(&self, volume: &EmbeddedVolume, stop: &AtomicBool) {
        let parker = Parker::current();
        *self.thread.lock() = Some(parker.clone());
        while !stop.load(Ordering::Acquire) && !self.closed.load(Ordering::Acquire) {
            // What there was no room for goes first. Nothing more is taken until there is: the queue is bounded, so memory is.
            let held = self.has_held();
            let batches: Vec<_> = if held {
                Vec::new()
            } else {
                self.queue.lock().drain(..).collect()
            };
            if batches.is_empty() && !held {
                parker.park(IDLE);
                continue;
            }
            // A failure is on record with the volume.
            let written = volume.write(self, &batches);
            volume.wake_waiters();
            if let Err(LogError::Full { path, source, .. }) = written {
                volume.device_full(path, Shortage::of(&source));
                parker.park(IDLE);
            }
        }
    }

    /// Once its thread has ended: a close leaves the copies of a device that was behind with everything too. Should it refuse, enough
    /// others have it; the volume has told whoever waited otherwise.
    pub(crate) fn write_last(&self, volume: &EmbeddedVolume) {
        let batches: Vec<_> = self.queue.lock().drain(..).collect();
        if !batches.is_empty() && !self.has_held() {
            let _ = volume.write(self, &batches);
        }
    }
}

/// The log device of a node.
pub(crate) fn device_of(devices: &[Arc<Device>], node: NodeId) -> Option<&Arc<Device>> {
    devices.iter().find(|device| device.nodes().contains(node))
}

/// Puts each node that has a device into that device's host.
pub(crate) fn join_hosts(nodes: &[Arc<Node>], devices: &[Arc<Device>]) {
    for node in nodes {
        if let Some(device) = device_of(devices, node.id()) {
            node.join(&device.host);
        }
    }
}
