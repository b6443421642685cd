//! Database clients: coroutines that run engine steps and wait in virtual time.
//!
//! A client is an `async fn` that blocks only by passing a [`Request`] to the event loop. The loop polls one client at
//! a time, so the interleaving depends only on when requests complete, which the seed determines.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;

use aurora_engine::{
    Attempt, Commit, Engine, EngineError, ErrorClass, Isolation, LoadPart, LockWait, LockWaker,
    Mode, Stop, Table, Txn, TxnId,
};
use aurora_node::Blob;
use aurora_page::{Lsn, PageId};
use aurora_proto::Refused;
use aurora_redo::{BlobId, History, PgId};
use aurora_store::ScanPage;
use bytes::Bytes;
use parking_lot::Mutex;

use crate::database::members::{Member, Members};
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
    pub members: Rc<Members>,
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
    pub fn engine(&self) -> Rc<Member> {
        let engine_index = self.engine_index.unwrap_or_else(|| self.members.writer());
        self.members.at(engine_index)
    }

    /// A session on the same instance that uses the engine at `engine_index`.
    pub fn by(&self, engine_index: usize) -> Rc<Session> {
        let engine_index = Some(engine_index);
        Rc::new(Session {
            engine_index,
            ..self.clone()
        })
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
    Page(Rc<Session>, Rc<Member>, PageId, Lsn),
    /// Pages of one extent as of an LSN, as storage nodes scan them.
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
    /// The pages returned by the scan that has just completed.
    pub(crate) scanned: RefCell<Vec<Arc<ScanPage>>>,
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

/// A client's handle on the simulation.
#[derive(Clone, Debug)]
pub struct Client {
    /// Shared with the event loop.
    pub context: Rc<ClientContext>,
    /// The client's id.
    pub number: u32,
}

impl Client {
    async fn ask(&self, request: Request) -> Response {
        let mut request = Some(request);
        // The first poll hands the request to the event loop, which polls again when it has the response.
        poll_fn(|_| match request.take() {
            Some(request) => {
                *self.context.request.borrow_mut() = Some(request);
                Poll::Pending
            }
            None => Poll::Ready(self.context.response.take().unwrap_or(Response::Gone)),
        })
        .await
    }

    /// Lets virtual time pass.
    pub async fn sleep(&self, us: u64) {
        self.ask(Request::Sleep(us)).await;
    }

    /// Sleeps for a random time within the bounds.
    pub async fn pause(&self, least_us: u64, most_us: u64) {
        let us = self.between(least_us, most_us);
        self.sleep(us).await;
    }

    /// Waits for a live writer and returns its session.
    pub async fn session(&self) -> Rc<Session> {
        loop {
            self.ask(Request::Session).await;
            let newest = self.context.newest.borrow().clone();
            if let Some(session) = newest.filter(|session| session.alive.get()) {
                return session;
            }
        }
    }

    /// Waits until the workload's setup is done.
    pub async fn when_ready(&self) {
        while !self.context.ready.get() {
            self.sleep(50_000).await;
        }
    }

    /// A random number below `n`. All clients share one generator.
    pub fn below(&self, n: u64) -> u64 {
        self.context.rng.borrow_mut().below(n)
    }

    /// A random number in `low..=high`.
    pub fn between(&self, low: u64, high: u64) -> u64 {
        self.context.rng.borrow_mut().between(low, high)
    }

    /// True with probability `per_mille` / 1000.
    pub fn chance(&self, per_mille: u32) -> bool {
        self.context.rng.borrow_mut().chance(per_mille)
    }

    /// Adds a line to the trace.
    pub fn note(&self, what: std::fmt::Arguments<'_>) {
        let line = format!("c{} {what}", self.number);
        self.context.notes.borrow_mut().push(line);
    }

    /// Fails the run with an invariant violation.
    pub fn fail(&self, what: String) {
        self.context.failure.borrow_mut().get_or_insert(what);
    }

    /// Increments a coverage counter.
    pub(crate) fn count(&self, what: Occurrence) {
        *self.context.occurred.borrow_mut().entry(what).or_default() += 1;
    }

    /// Whether the run is ending, so that the client should stop.
    pub fn ending(&self) -> bool {
        self.context.ending.get()
    }

    /// The clock of the session's machine.
    pub fn now_us(&self, session: &Session) -> i64 {
        self.context.now_us.get() as i64 + 1_000_000 + session.skew_us.get()
    }

    /// Retries an engine step until it completes, servicing each I/O request or wait that interrupts it.
    pub async fn step<T>(
        &self,
        session: &Rc<Session>,
        mut step: impl FnMut(&Engine<SimVolume>) -> Attempt<T>,
    ) -> Result<T, Fail> {
        loop {
            if !session.alive.get() {
                return Err(Fail::Gone);
            }
            let seen = aurora_proto::Volume::segments(&*session.volume);
            let member = session.engine();
            let stop = match step(&member) {
                Ok(done) => return Ok(done),
                Err(stop) => stop,
            };
            let request = match stop {
                Stop::NeedPage { page, at } => Request::Page(session.clone(), member, page, at),
                Stop::NeedSegment => Request::Grow(session.clone(), seen),
                Stop::NeedFeatureLevel => {
                    self.count(Occurrence::RecordsCombined);
                    self.pause(1_000, 5_000).await;
                    member.allow_combined_records(!self.chance(100));
                    continue;
                }
                Stop::WaitCommit => {
                    self.count(Occurrence::StagingAwaited);
                    let staged_to = member.wait_for_large_commit();
                    self.pause(1_000, 20_000).await;
                    if let Some(staged_to) = staged_to.filter(|_| self.chance(100)) {
                        member.restart_large_commit(staged_to);
                    }
                    continue;
                }
                Stop::NeedAutoValues { .. } => unreachable!("only a follower asks for numbers"),
                Stop::WaitLsn(lsn) => Request::Durable(session.clone(), lsn),
                Stop::WaitLock(wait) => {
                    self.lock(session, wait).await?;
                    continue;
                }
                Stop::Failed(error) => return Err(self.failed(session, error).await),
            };
            match self.ask(request).await {
                Response::Done => {}
                Response::TooOld => return Err(Fail::TooOld),
                Response::Gone | Response::TimedOut => return Err(Fail::Gone),
            }
        }
    }

    /// Waits for a lock; after that the step is tried again.
    async fn lock(&self, session: &Rc<Session>, wait: LockWait) -> Result<(), Fail> {
        let began_us = self.context.now_us.get();
        match self.ask(Request::Lock(session.clone(), wait)).await {
            Response::Done => {}
            Response::TimedOut => {
                let waited_ms = (self.context.now_us.get() - began_us) / 1000;
                if let Some(error) = session.engine().cancel_lock_wait(&wait, waited_ms) {
                    return Err(self.failed(session, error).await);
                }
            }
            Response::Gone | Response::TooOld => return Err(Fail::Gone),
        }
        self.context
            .lock_waits
            .set(self.context.lock_waits.get() + 1);
        Ok(())
    }

    /// Classifies an engine error. One that depends on another transaction's row is held back until that row is durable
    /// [15].
    async fn failed(&self, session: &Rc<Session>, error: EngineError) -> Fail {
        let depends_on_lsn = error.depends_on_lsn();
        if let Err(fail) = self.durable(session, depends_on_lsn).await {
            return fail;
        }
        if let EngineError::Deadlock { .. } | EngineError::LockTimeout { .. } = &error {
            self.context
                .lock_fails
                .set(self.context.lock_fails.get() + 1);
            self.note(format_args!("gives up a lock: {error}"));
        }
        match error {
            EngineError::Volume(Refused::Fenced { .. }) => Fail::Gone,
            EngineError::Volume(_) => {
                self.sleep(20_000).await;
                Fail::Retry(error)
            }
            error => match error.class() {
                ErrorClass::Retry => Fail::Retry(error),
                ErrorClass::Corrupt => {
                    self.fail(format!("the engine of {} reads: {error}", session.id));
                    Fail::Refused(error)
                }
                _ => Fail::Refused(error),
            },
        }
    }

    /// Waits until everything up to `lsn` is durable.
    pub async fn durable(&self, session: &Rc<Session>, lsn: Lsn) -> Result<(), Fail> {
        if lsn <= aurora_proto::Volume::vdl(&*session.volume) {
            return Ok(());
        }
        match self.ask(Request::Durable(session.clone(), lsn)).await {
            Response::Done => Ok(()),
            _ => Err(Fail::Gone),
        }
    }

    /// Begins a transaction.
    pub async fn begin(&self, session: &Rc<Session>, mode: Mode) -> Result<Txn, Fail> {
        self.step(session, |engine| engine.begin(mode)).await
    }

    /// Begins a read-write transaction at an isolation level.
    pub async fn begin_isolated(
        &self,
        session: &Rc<Session>,
        isolation: Isolation,
    ) -> Result<Txn, Fail> {
        self.begin_at(session, isolation, true).await
    }

    /// Begins a read-only or read-write transaction at an isolation level.
    pub async fn begin_at(
        &self,
        session: &Rc<Session>,
        isolation: Isolation,
        writable: bool,
    ) -> Result<Txn, Fail> {
        self.step(session, |engine| engine.begin_isolated(isolation, writable))
            .await
    }

    /// Commits and waits until that is durable.
    pub async fn commit(
        &self,
        session: &Rc<Session>,
        txn: &mut Txn,
        token: Option<&str>,
    ) -> Result<Commit, Fail> {
        let commit = self
            .step(session, |engine| {
                engine.commit(txn, self.now_us(session), token)
            })
            .await?;
        self.acknowledged(session, commit).await
    }

    /// Waits until a commit is durable.
    pub async fn acknowledged(
        &self,
        session: &Rc<Session>,
        commit: Commit,
    ) -> Result<Commit, Fail> {
        match self.durable(session, commit.lsn.max(commit.after)).await {
            Ok(()) => {
                self.context.commits.set(self.context.commits.get() + 1);
                Ok(commit)
            }
            Err(_) => {
                self.context.in_doubt.set(self.context.in_doubt.get() + 1);
                Err(Fail::InDoubt)
            }
        }
    }

    /// Waits for the acknowledgement of `commit`, if there is one.
    pub async fn confirm(&self, session: &Rc<Session>, commit: Option<Commit>) -> Result<(), Fail> {
        match commit {
            Some(commit) => self.acknowledged(session, commit).await.map(drop),
            None => Ok(()),
        }
    }

    /// Looks up the table `name` in the snapshot of `txn`.
    pub async fn find_table(
        &self,
        session: &Rc<Session>,
        txn: &Txn,
        name: &str,
    ) -> Result<Option<Arc<Table>>, Fail> {
        self.step(session, |engine| engine.table_in(txn, name))
            .await
    }

    /// Fetches pages of one extent for a scan.
    pub async fn scan(
        &self,
        session: &Rc<Session>,
        pages: Vec<PageId>,
        at: Lsn,
    ) -> Result<Vec<Arc<ScanPage>>, Fail> {
        if !session.alive.get() {
            return Err(Fail::Gone);
        }
        match self.ask(Request::Scan(session.clone(), pages, at)).await {
            Response::Done => Ok(self.context.scanned.take()),
            Response::TooOld => Err(Fail::TooOld),
            Response::Gone | Response::TimedOut => Err(Fail::Gone),
        }
    }

    /// Buffers a part of a blob. After the last part, stores the blob on a write quorum and returns true.
    pub async fn store(&self, session: &Rc<Session>, part: &LoadPart) -> Result<bool, Fail> {
        let mut pages = {
            let mut open = self.context.open_blobs.borrow_mut();
            open.remove(&part.blob).unwrap_or_default()
        };
        pages.extend(part.seal().into_iter().map(Bytes::from));
        if !part.is_last {
            let mut open = self.context.open_blobs.borrow_mut();
            open.insert(part.blob, pages);
            return Ok(false);
        }
        let sealed = Arc::new(Blob {
            id: part.blob,
            pg: PgId(part.segment as u32),
            pages,
        });
        self.context
            .blobs
            .borrow_mut()
            .insert(part.blob, Arc::clone(&sealed));
        if !session.alive.get() {
            return Err(Fail::Gone);
        }
        match self.ask(Request::Store(session.clone(), sealed)).await {
            Response::Done => Ok(true),
            _ => Err(Fail::Gone),
        }
    }

    /// Whether the commit with this token took effect. Retries until a writer can answer.
    pub async fn resolve(&self, token: &str) -> bool {
        loop {
            let session = self.session().await;
            let asked = self
                .step(&session, |engine| engine.token_status(token))
                .await;
            if let Ok(status) = asked {
                // If the token is missing, the commit can never take effect, because this writer has fenced the one
                // that received it.
                let Some(commit) = status else { return false };
                if self.durable(&session, commit.lsn).await.is_ok() {
                    return true;
                }
            }
            self.sleep(30_000).await;
        }
    }

    /// Whether the session's instance is alive and has the current epoch.
    pub fn is_current(&self, session: &Session) -> bool {
        session.alive.get() && session.epoch == self.context.epoch.get()
    }
}
