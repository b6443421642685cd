//! A storage node inside this process: its page store and its copies of protection groups.

pub(crate) mod copies;
pub(crate) mod copy_replay;
pub(crate) mod gate;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use aurora_page::{Lsn, PageId};
use aurora_proto::{Accepted, Ack, Copy, CopyState, Fresh, NodeId, NodeInfo, Refuse};
use aurora_redo::{BlobId, History, Op, PgBatch, PgId, Record};
use aurora_store::{Damage, NodeStore, PersistedToken, StoreError};

use crate::node::copies::Copies;
use crate::node::gate::Gate;
use crate::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use crate::sync::{Instant, Mutex};

/// What became of a node that is lost.
pub(crate) struct Loss {
    pub(crate) at: Instant,
    pub(crate) why: String,
}

/// A look at all damage of a node, which may take several rounds.
#[derive(Default)]
pub(crate) struct Look {
    /// Parts that could not be mended in it: they are still there, before all others.
    pub(crate) left: usize,
    /// No peer with as much as the node had could give one of them.
    pub(crate) is_unserved: bool,
    /// The node did not take one of them.
    pub(crate) refused: Option<StoreError>,
    /// The part that is being mended, and from which page on nothing has been brought for it yet.
    pub(crate) begun: Option<(Damage, PageId)>,
}

/// One storage node.
pub(crate) struct Node {
    pub(crate) info: NodeInfo,
    pub(crate) dir: PathBuf,
    /// The device its directory lies on.
    pub(crate) device: u64,
    pub(crate) store: NodeStore,
    copies: Mutex<Copies>,
    lost: AtomicBool,
    /// Looks in a row at which it did not take what would mend it.
    refused: AtomicU32,
    /// Looks in a row at which no peer with as much as it had gave what would mend it.
    unserved: AtomicU32,
    /// The look at its damage that is not over yet.
    look: Mutex<Look>,
    /// When it was found lost or silent first, and why.
    loss: OnceLock<Loss>,
    /// Its log takes nothing more: it is read, and acknowledges nothing.
    silent: AtomicBool,
    /// Its zone's WAL needs a repair: it receives records, and its acknowledgements do not count.
    wal_faulty: AtomicBool,
    /// The groups whose last repair step failed. Their copies may stay behind.
    failing_repairs: Mutex<BTreeSet<PgId>>,
    /// A copy is complete further than its records prove, and no state says so yet.
    pub(crate) owes_state: AtomicBool,
    /// Blobs to which it was offered references, and that it has not. Their batches did not reach it.
    lacking: Mutex<BTreeSet<BlobId>>,
    /// What of its traffic comes through, while faults are injected.
    pub(crate) gate: Arc<Gate>,
}

impl Node {
    pub(crate) fn new(
        info: NodeInfo,
        dir: PathBuf,
        device: u64,
        store: NodeStore,
        copies: impl IntoIterator<Item = Copy>,
    ) -> Node {
        Node {
            info,
            dir,
            device,
            store,
            copies: Mutex::new(copies.into_iter().collect()),
            lost: AtomicBool::new(false),
            refused: AtomicU32::new(0),
            unserved: AtomicU32::new(0),
            look: Mutex::default(),
            loss: OnceLock::new(),
            silent: AtomicBool::new(false),
            wal_faulty: AtomicBool::new(false),
            failing_repairs: Mutex::default(),
            owes_state: AtomicBool::new(false),
            lacking: Mutex::default(),
            gate: Arc::default(),
        }
    }

    pub(crate) fn id(&self) -> NodeId {
        self.info.id
    }

    /// True once the node's directory was found gone or its files refused: it acknowledges nothing more.
    pub(crate) fn is_lost(&self) -> bool {
        self.lost.load(Ordering::Acquire)
    }

    /// True while the node takes part in commits: it is there, so is its log, and neither a hung disk nor an injected fault keeps it away.
    pub(crate) fn acknowledges(&self) -> bool {
        self.counts() && !self.gate.is_closed()
    }

    /// True while what the node acknowledges counts for a quorum.
    pub(crate) fn counts(&self) -> bool {
        self.has_log() && !self.wal_faulty.load(Ordering::Acquire)
    }

    /// Notes how a step that brings a copy up to date has ended.
    pub(crate) fn note_repair(&self, pg: PgId, has_failed: bool) {
        let mut failing = self.failing_repairs.lock();
        match has_failed {
            true => failing.insert(pg),
            false => failing.remove(&pg),
        };
    }

    pub(crate) fn failing_repairs(&self) -> BTreeSet<PgId> {
        self.failing_repairs.lock().clone()
    }

    /// Notes whether its WAL needs a repair; true if that is news.
    pub(crate) fn set_wal_faulty(&self, is_faulty: bool) -> bool {
        self.wal_faulty.swap(is_faulty, Ordering::AcqRel) != is_faulty
    }

    /// True while the node and its log are there, whether anything reaches it or not.
    pub(crate) fn has_log(&self) -> bool {
        !self.is_lost() && !self.silent.load(Ordering::Acquire)
    }

    /// True while the node can be read.
    pub(crate) fn answers(&self) -> bool {
        !self.is_lost() && !self.gate.is_cut()
    }

    /// The log of its device has failed: what the node has can be read, and it gets nothing more.
    pub(crate) fn silence(&self, why: &str) {
        self.remember(why);
        self.silent.store(true, Ordering::Release);
    }

    /// True when this call is the one that found the node lost.
    pub(crate) fn lose(&self, why: &str) -> bool {
        self.remember(why);
        !self.lost.swap(true, Ordering::AcqRel)
    }

    /// It did not take what would mend it; for how many looks in a row, this one included.
    pub(crate) fn refused(&self) -> u32 {
        self.refused.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// It has no damage that it refuses to have mended.
    pub(crate) fn mended(&self) {
        self.refused.store(0, Ordering::Relaxed);
    }

    /// Goes on with the look that [`Node::pause_look`] has left, or begins one.
    pub(crate) fn go_on_looking(&self) -> Look {
        std::mem::take(&mut *self.look.lock())
    }

    /// The rest of a look is for another round.
    pub(crate) fn pause_look(&self, look: Look) {
        *self.look.lock() = look;
    }

    /// A look at its damage has ended: was there something that no peer with as much as it had could give?
    pub(crate) fn looked(&self, is_unserved: bool) {
        let looks = self.unserved.load(Ordering::Relaxed);
        let now = if is_unserved {
            looks.saturating_add(1)
        } else {
            0
        };
        self.unserved.store(now, Ordering::Relaxed);
    }

    /// For how many looks in a row there was.
    pub(crate) fn unserved(&self) -> u32 {
        self.unserved.load(Ordering::Relaxed)
    }

    fn remember(&self, why: &str) {
        let loss = || Loss {
            at: Instant::now(),
            why: why.to_owned(),
        };
        self.loss.get_or_init(loss);
    }

    /// When and why it was lost, if it was.
    pub(crate) fn loss(&self) -> Option<&Loss> {
        self.loss.get()
    }

    /// Whether the node's directory is still there; asked before every acknowledgement, for a node whose directory is gone is a
    /// lost copy whatever the log still holds.
    pub(crate) fn is_alive(&self) -> bool {
        !self.is_lost() && self.store.is_alive()
    }

    /// Whether a blob is not here that records of a batch refer to. Such a batch passes it by: no SCL passes a reference without its
    /// blob. It is to be brought, [`Node::take_lacking`] says which, and the batch to be sent again.
    pub(crate) fn lacks(&self, pg: PgId, blobs: &[BlobId]) -> bool {
        let mut lacks = false;
        if blobs.is_empty() || !self.holds(pg) {
            return lacks;
        }
        for blob in blobs.iter().filter(|blob| !self.store.has_blob(**blob)) {
            self.lacking.lock().insert(*blob);
            lacks = true;
        }
        lacks
    }

    /// The blobs to which it was offered references since the last call, and that it had not.
    pub(crate) fn take_lacking(&self) -> BTreeSet<BlobId> {
        std::mem::take(&mut self.lacking.lock())
    }

    /// The groups of which it has copies.
    pub(crate) fn groups(&self) -> Vec<PgId> {
        let copies = self.copies.lock();
        copies.iter().map(|copy| copy.state().pg).collect()
    }

    /// Whether it has a copy of a group.
    pub(crate) fn holds(&self, pg: PgId) -> bool {
        self.copies.lock().get(pg).is_some()
    }

    /// Up to where its copy of a group has everything; `None` if it has no such copy.
    pub(crate) fn scl(&self, pg: PgId) -> Option<Lsn> {
        self.copies.lock().get(pg).map(Copy::scl)
    }

    /// Whether its copy of a group has everything up to there; never so without a copy.
    pub(crate) fn has_upto(&self, pg: PgId, upto: Lsn) -> bool {
        self.scl(pg).is_some_and(|scl| scl >= upto)
    }

    /// Offers a batch to the copy of its group; `None` if it has no such copy.
    pub(crate) fn receive(&self, batch: &PgBatch) -> Option<Result<Accepted, Refuse>> {
        let mut copies = self.copies.lock();
        copies.get_mut(batch.pg).map(|copy| copy.receive(batch))
    }

    /// Makes the accepted records readable. They are on disk, so a read may show them once the VDL has passed them.
    pub(crate) fn ingest(&self, batch: &Arc<PgBatch>, fresh: &Fresh) {
        match fresh {
            Fresh::All => self.store.ingest(batch.clone()),
            Fresh::Some(indices) if indices.is_empty() => {}
            Fresh::Some(indices) => {
                let records = indices
                    .iter()
                    .map(|&index| batch.records[index].clone())
                    .collect();
                self.store.ingest(Arc::new(PgBatch { records, ..**batch }));
            }
        }
    }

    /// Exchanges the store's token for the acknowledgement [8].
    pub(crate) fn persisted(&self, token: PersistedToken) -> Option<Ack> {
        let mut copies = self.copies.lock();
        copies.get_mut(token.pg()).map(|copy| copy.persisted(token))
    }

    /// The states of the copies, and the oldest record that any of them is restored with.
    pub(crate) fn states(&self) -> (Vec<CopyState>, Option<Lsn>) {
        let copies = self.copies.lock();
        let states = copies.iter().map(|copy| copy.state().clone()).collect();
        (states, copies.iter().filter_map(Copy::unsettled).min())
    }

    /// The current acknowledgement of each copy.
    pub(crate) fn acks(&self) -> Vec<Ack> {
        self.copies.lock().iter().map(Copy::ack).collect()
    }

    /// Runs `f` on the copies, for opening, repair and status.
    pub(crate) fn with_copies<T>(&self, f: impl FnOnce(&mut Copies) -> T) -> T {
        f(&mut self.copies.lock())
    }

    /// The volume has grown: this node gets an empty copy of the new group.
    pub(crate) fn add_copy(&self, pg: PgId, epoch: u64, history: &Arc<History>) {
        self.store.join(pg);
        let copy = Copy::new(pg, self.id(), epoch, history.clone());
        self.copies.lock().add(copy);
    }
}

/// Whether a node with this error must count as lost, or may go on and be read again.
pub(crate) fn is_fatal(error: &StoreError) -> bool {
    !matches!(
        error,
        StoreError::Full { .. }
            | StoreError::BelowFloor { .. }
            | StoreError::Left { .. }
            | StoreError::Corrupt { .. }
            | StoreError::Away { .. }
    )
}

/// The blobs that records refer to, each once where its references follow one another.
pub(crate) fn referenced(records: &[Record]) -> impl Iterator<Item = BlobId> + '_ {
    let mut last = None;
    records
        .iter()
        .filter_map(|record| Op::blob_in(&record.op))
        .filter(move |blob| last.replace(*blob) != Some(*blob))
}
