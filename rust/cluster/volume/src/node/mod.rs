//! A storage node in this process: its directory, its health, and access to its protocol state, which its device's
//! `Host` owns.

pub mod condition;
pub(crate) mod reach;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use aurora_node::{CorruptionRepair, FrozenNode, Host, Node as State, OpenNode};
use aurora_os::sync::atomic::{AtomicBool, Ordering};
use aurora_os::sync::{Instant, Mutex};
use aurora_page::Lsn;
use aurora_proto::{Ack, Copy, NodeId, NodeInfo};
use aurora_redo::{BlobId, PgId};
use aurora_store::{NodeStore, StoreError};

use crate::node::reach::Reachability;

/// When and why a node was lost.
pub struct Loss {
    /// When the loss was noticed.
    pub at: Instant,
    /// The reason.
    pub why: String,
}

/// One storage node.
pub struct Node {
    /// The node's entry in the manifest.
    pub info: NodeInfo,
    /// Its directory.
    pub dir: PathBuf,
    /// The device that holds the directory.
    pub device: u64,
    /// Its records and pages.
    pub store: Arc<NodeStore>,
    /// Holds the node's protocol state until [`Node::join`] moves it into the device's `Host`. After that it holds an
    /// empty placeholder. If the node is rebuilt, this stale handle uses the placeholder instead of the new
    /// incarnation's state.
    detached: Mutex<State>,
    host: OnceLock<Arc<Mutex<Host>>>,
    lost: AtomicBool,
    /// The progress of this node's corruption repair. Locked only under the maintenance lock.
    pub corruption: Mutex<CorruptionRepair>,
    /// When and why the node was first found lost, or its WAL failed.
    loss: OnceLock<Loss>,
    /// Set when the node's WAL has failed. The node still serves reads, but acknowledges nothing.
    wal_failed: AtomicBool,
    /// Set while the WAL of the node's zone needs a repair. The node still receives records, but its acknowledgements
    /// do not count towards a quorum.
    wal_faulty: AtomicBool,
    /// The groups whose last repair step failed. Their copies may stay behind.
    failing_repairs: Mutex<BTreeSet<PgId>>,
    /// Missing blobs that batches referred to. The node skipped those batches.
    missing_blobs: Mutex<BTreeSet<BlobId>>,
    /// The state of the link to it.
    pub reach: Arc<Reachability>,
}

impl Node {
    /// Creates a node that has no copies and no epoch yet.
    pub fn new(info: NodeInfo, dir: PathBuf, device: u64, store: NodeStore) -> Node {
        let store = Arc::new(store);
        let state = State::new(info.id, Some(store.clone()));
        Node::of(info, dir, device, (store, state))
    }

    /// Takes a node that was opened or created.
    pub fn of(info: NodeInfo, dir: PathBuf, device: u64, (store, state): OpenNode) -> Node {
        Node {
            detached: Mutex::new(state),
            host: OnceLock::new(),
            info,
            dir,
            device,
            store,
            lost: AtomicBool::new(false),
            corruption: Mutex::default(),
            loss: OnceLock::new(),
            wal_failed: AtomicBool::new(false),
            wal_faulty: AtomicBool::new(false),
            failing_repairs: Mutex::default(),
            missing_blobs: Mutex::default(),
            reach: Arc::default(),
        }
    }

    /// The node's id.
    #[inline]
    pub fn id(&self) -> NodeId {
        self.info.id
    }

    /// Whether the node's directory is gone or its files have failed. A lost node never acknowledges again.
    #[inline]
    pub fn is_lost(&self) -> bool {
        self.lost.load(Ordering::Acquire)
    }

    /// Whether the node takes part in commits: it is not lost, its WAL works, its link is up and its disk is not hung.
    pub fn acknowledges(&self) -> bool {
        self.counts_for_quorum() && !self.reach.is_unwritable()
    }

    /// Whether the node's acknowledgements count towards a quorum.
    pub fn counts_for_quorum(&self) -> bool {
        self.has_log() && !self.wal_faulty.load(Ordering::Acquire)
    }

    /// Records whether the last repair step for this node's copy of a group failed.
    pub fn note_repair(&self, pg: PgId, has_failed: bool) {
        let mut failing = self.failing_repairs.lock();
        match has_failed {
            true => failing.insert(pg),
            false => failing.remove(&pg),
        };
    }

    pub(crate) fn failing_repairs(&self) -> BTreeSet<PgId> {
        self.failing_repairs.lock().clone()
    }

    /// Records whether the node's WAL needs a repair. Returns true if that changed.
    pub fn set_wal_faulty(&self, is_faulty: bool) -> bool {
        self.wal_faulty.swap(is_faulty, Ordering::AcqRel) != is_faulty
    }

    /// Whether the node is not lost and its WAL has not failed, regardless of its link.
    pub fn has_log(&self) -> bool {
        !self.is_lost() && !self.wal_failed.load(Ordering::Acquire)
    }

    /// True while the node can be read.
    pub fn is_readable(&self) -> bool {
        !self.is_lost() && !self.reach.is_unreachable()
    }

    /// Whether a write that failed may succeed later, because the node's disk hangs or is busy.
    pub fn may_retry(&self, error: &dyn std::error::Error) -> bool {
        let is_busy = |it: &io::Error| it.kind() == ErrorKind::ResourceBusy;
        let source = error.source().and_then(|it| it.downcast_ref());
        self.reach.is_hung() || source.is_some_and(is_busy)
    }

    /// Whether a failed flush may succeed later, because the disk is hung, busy or full. The WAL keeps the records
    /// meanwhile.
    pub fn may_flush_later(&self, error: &StoreError) -> bool {
        self.may_retry(error) || matches!(error, StoreError::Full { .. })
    }

    /// Marks the node's WAL as failed. The node still serves reads, but receives no more records.
    pub fn mark_wal_failed(&self, why: &str) {
        self.record_loss(why);
        self.wal_failed.store(true, Ordering::Release);
    }

    /// Marks the node as lost. Returns true if it was not lost before.
    pub fn mark_lost(&self, why: &str) -> bool {
        self.record_loss(why);
        !self.lost.swap(true, Ordering::AcqRel)
    }

    fn record_loss(&self, why: &str) {
        let loss = || Loss {
            at: Instant::now(),
            why: why.to_owned(),
        };
        self.loss.get_or_init(loss);
    }

    /// When and why the node was lost, or `None` if it was not.
    pub fn loss(&self) -> Option<&Loss> {
        self.loss.get()
    }

    /// Whether the node's directory still exists. Checked before every acknowledgement: without its directory the node
    /// is lost, whatever the WAL holds.
    pub fn is_alive(&self) -> bool {
        !self.is_lost() && self.store.is_alive()
    }

    /// Whether the node lacks any of the blobs that a batch refers to. The node must then skip the batch, because its
    /// SCL must not pass a reference to a missing blob. Repair copies the blobs that [`Node::take_missing_blobs`]
    /// returns, and resends the batch.
    pub(crate) fn lacks(&self, pg: PgId, blobs: &BTreeSet<BlobId>) -> bool {
        let mut lacks = false;
        if blobs.is_empty() || !self.holds(pg) {
            return lacks;
        }
        for blob in blobs.iter().filter(|blob| !self.store.has_blob(**blob)) {
            self.missing_blobs.lock().insert(*blob);
            lacks = true;
        }
        lacks
    }

    /// Takes the blobs that were found missing since the last call.
    pub fn take_missing_blobs(&self) -> BTreeSet<BlobId> {
        std::mem::take(&mut self.missing_blobs.lock())
    }

    /// The groups of which the node has copies.
    pub fn groups(&self) -> Vec<PgId> {
        self.with_copies(|copies| copies.keys().copied().collect())
    }

    /// Whether the node has a copy of a group.
    pub fn holds(&self, pg: PgId) -> bool {
        self.scl(pg).is_some()
    }

    /// The SCL of the node's copy of a group, if it has one.
    pub fn scl(&self, pg: PgId) -> Option<Lsn> {
        self.with_copy(pg, Copy::scl)
    }

    /// The SCL of every copy.
    pub fn scls(&self) -> Vec<(PgId, Lsn)> {
        self.with_copies(|copies| copies.iter().map(|(pg, it)| (*pg, it.scl())).collect())
    }

    /// Whether the node has a copy of the group that is complete up to `upto`.
    pub fn has_upto(&self, pg: PgId, upto: Lsn) -> bool {
        self.scl(pg).is_some_and(|scl| scl >= upto)
    }

    /// The current acknowledgement of each copy.
    pub fn acks(&self) -> Vec<Ack> {
        self.with_copies(|copies| copies.values().map(Copy::ack).collect())
    }

    /// Moves the node's state into a host, replacing any earlier incarnation. No other thread may use the node yet.
    pub(crate) fn join(&self, host: &Arc<Mutex<Host>>) {
        if self.host.set(host.clone()).is_ok() {
            let state = std::mem::replace(&mut *self.detached.lock(), State::new(self.id(), None));
            host.lock().insert(state);
        }
    }

    /// Runs `f` on the node's protocol state. That locks the whole host, so `f` must take no lock and wait for no disk.
    pub fn with_state<T>(&self, f: impl FnOnce(&mut State) -> T) -> T {
        if let Some(host) = self.host.get()
            && let Some(state) = host.lock().nodes.get_mut(&self.id())
            && (state.store.as_ref()).is_some_and(|store| Arc::ptr_eq(store, &self.store))
        {
            return f(state);
        }
        f(&mut self.detached.lock())
    }

    /// Runs `f` on the node's copies, under the rules of [`Node::with_state`].
    pub fn with_copies<T>(&self, f: impl FnOnce(&BTreeMap<PgId, Copy>) -> T) -> T {
        self.with_state(|state| f(&state.copies))
    }

    /// Runs `f` on the node's copy of a group, if it has one.
    pub fn with_copy<T>(&self, pg: PgId, f: impl FnOnce(&Copy) -> T) -> Option<T> {
        self.with_copies(|copies| copies.get(&pg).map(f))
    }

    /// Adds an empty copy of a group.
    pub fn add_copy(&self, pg: PgId) {
        self.with_state(|state| _ = state.copy(pg));
    }

    /// Flushes the node's in-memory records to a layer, then persists the states of its copies.
    pub fn write_states(&self) -> Result<(), StoreError> {
        let frozen = self.with_state(State::freeze);
        frozen.map_or(Ok(0), FrozenNode::write).map(drop)
    }
}

/// Whether this error means that the node must be marked as lost.
pub(crate) fn is_fatal(error: &StoreError) -> bool {
    !matches!(
        error,
        StoreError::Full { .. }
            | StoreError::BelowFloor { .. }
            | StoreError::MovedAway { .. }
            | StoreError::Corrupt { .. }
            | StoreError::NotRestoredYet { .. }
    )
}
