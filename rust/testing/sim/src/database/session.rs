//! Sessions, and the requests and state that database clients share with the event loop.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;

use aurora_engine::{EngineError, LockWait, LockWaker, Table, TxnId};
use aurora_node::Blob;
use aurora_page::{Lsn, PageId};
use aurora_redo::{BlobId, History};
use aurora_store::ScanPage;
use bytes::Bytes;
use parking_lot::Mutex;

use crate::database::disk_cache::InstanceCache;
use crate::database::engine_set::{EngineSet, SimEngine};
use crate::env::net::InstanceId;
use crate::env::rng::Rng;
use crate::managed::Occurrence;
use crate::writer::volume::SimVolume;

/// A connection to an instance that has opened the volume. Clients keep using a superseded writer's session until it
/// learns that it is fenced.
#[derive(Clone)]
pub struct Session {
    /// The instance.
    pub id: InstanceId,
    /// Its epoch.
    pub epoch: u64,
    /// The timeline that the instance opened.
    pub history: Arc<History>,
    /// Its volume.
    pub volume: Arc<SimVolume>,
    /// The production engines: a writer, and replicas.
    pub engines: Rc<EngineSet>,
    /// The disk cache, in runs that have one.
    pub disk_cache: Option<Arc<InstanceCache>>,
    /// The index of the engine to use. `None` means the current writer.
    pub engine_index: Option<usize>,
    /// Transactions that were granted a lock and have not been woken yet.
    pub granted: Arc<Granted>,
    /// How far the instance's clock is off, in microseconds.
    pub skew_us: Rc<Cell<i64>>,
    /// False once the process is dead or knows that it is fenced.
    pub alive: Rc<Cell<bool>>,
}

impl Session {
    /// The engine that this session is connected to.
    pub fn engine(&self) -> Rc<SimEngine> {
        let engine_index = self.engine_index.unwrap_or_else(|| self.engines.writer());
        self.engines.at(engine_index)
    }
}

/// Transactions that were granted a lock. The engine adds them, and the event loop wakes their clients.
#[derive(Debug, Default)]
pub struct Granted(Mutex<Vec<TxnId>>);

impl Granted {
    /// Takes the transactions added since the last call.
    pub fn take(&self) -> Vec<TxnId> {
        std::mem::take(&mut self.0.lock())
    }
}

impl LockWaker for Granted {
    fn wake(&self, granted: &[TxnId]) {
        self.0.lock().extend(granted);
    }
}

impl std::fmt::Debug for Session {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "session of {} e{}", self.id, self.epoch)
    }
}

/// What a client waits for.
#[derive(Debug)]
pub enum Request {
    /// A delay, in microseconds.
    Sleep(u64),
    /// A live writer to connect to.
    Session,
    /// A page as of an LSN, installed in the engine that needs it.
    Page(Rc<Session>, Rc<SimEngine>, PageId, Lsn),
    /// Pages as of an LSN, as storage nodes scan them.
    Scan(Rc<Session>, Vec<PageId>, Lsn),
    /// A new segment. The number is the segment count that the client saw.
    Grow(Rc<Session>, u64),
    /// The VDL reaching this LSN.
    Durable(Rc<Session>, Lsn),
    /// A lock that another transaction has.
    Lock(Rc<Session>, LockWait),
    /// A write quorum storing a blob of a bulk load.
    Store(Rc<Session>, Arc<Blob>),
}

/// How a wait ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Response {
    /// The request succeeded.
    Done,
    /// The instance is dead, fenced or unresponsive.
    Gone,
    /// The requested version was garbage-collected.
    TooOld,
    /// The lock wait timed out.
    TimedOut,
}

impl Response {
    /// The outcome of the step that waited.
    pub(crate) fn into_result(self) -> Result<(), Fail> {
        match self {
            Response::Done => Ok(()),
            Response::TooOld => Err(Fail::TooOld),
            Response::Gone | Response::TimedOut => Err(Fail::Gone),
        }
    }
}

/// State shared by the event loop and the clients.
#[derive(Debug, Default)]
pub struct ClientContext {
    pub(crate) now_us: Cell<u64>,
    /// A logical clock that orders transaction starts and ends, even within one microsecond.
    order: Cell<u64>,
    pub(crate) ending: Cell<bool>,
    /// Whether the setup has created the tables and initial rows.
    pub(crate) ready: Cell<bool>,
    /// An LSN at which the setup is visible.
    pub(crate) ready_at: Cell<Lsn>,
    /// The faults are over and every copy is complete.
    pub(crate) quiesced: Cell<bool>,
    pub(crate) verified: Cell<bool>,
    pub(crate) rng: RefCell<Rng>,
    pub(crate) notes: RefCell<Vec<String>>,
    pub(crate) failure: RefCell<Option<String>>,
    pub(crate) request: RefCell<Option<Request>>,
    pub(crate) response: Cell<Option<Response>>,
    /// The pages of each reply that counts, for the scan that has just completed.
    pub(crate) scanned: RefCell<Vec<Vec<Arc<ScanPage>>>>,
    pub(crate) newest: RefCell<Option<Rc<Session>>>,
    /// The manifest's current epoch.
    pub(crate) epoch: Cell<u64>,
    pub(crate) tables: RefCell<Vec<(Arc<Table>, Vec<aurora_engine::Run>)>>,
    /// Every blob that a bulk load has finished building. The model uses them to resolve log records that refer to
    /// blobs.
    pub(crate) blobs: RefCell<BTreeMap<BlobId, Arc<Blob>>>,
    /// The pages buffered so far for each blob that is still being built.
    pub(crate) open_blobs: RefCell<BTreeMap<BlobId, Vec<Bytes>>>,
    pub(crate) commits: Cell<u64>,
    pub(crate) in_doubt: Cell<u64>,
    pub(crate) reads: Cell<u64>,
    /// The number of pages that parallel queries scanned, by format: sealed (compressed), sealed with later changes,
    /// and uncompressed.
    pub(crate) pages_scanned: Cell<[u64; 3]>,
    /// The number of locks granted after a wait.
    pub(crate) lock_waits: Cell<u64>,
    /// The number of lock waits that ended in a timeout or deadlock.
    pub(crate) lock_fails: Cell<u64>,
    /// Coverage counters of client-side events.
    pub(crate) occurred: RefCell<BTreeMap<Occurrence, u64>>,
}

impl ClientContext {
    /// Creates the initial state.
    pub fn new(rng: Rng) -> Rc<ClientContext> {
        Rc::new(ClientContext {
            rng: RefCell::new(rng),
            epoch: Cell::new(1),
            ..ClientContext::default()
        })
    }

    /// Advances the logical clock and returns its value.
    pub fn next_order(&self) -> u64 {
        self.order.set(self.order.get() + 1);
        self.order.get()
    }
}

/// Why a step of a client failed.
#[derive(Debug)]
pub enum Fail {
    /// The instance is gone, and the transaction definitely did not commit.
    Gone,
    /// The instance was lost during the commit, so the outcome is unknown.
    InDoubt,
    /// A conflict or back-pressure. The transaction can be retried.
    Retry(EngineError),
    /// The requested version was garbage-collected.
    TooOld,
    /// The engine returned an error that a retry does not fix.
    Refused(EngineError),
}

/// A client's coroutine.
pub type Task = Pin<Box<dyn Future<Output = ()>>>;
