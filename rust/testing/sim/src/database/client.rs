//! Database clients: coroutines that run engine steps and wait in virtual time.
//!
//! A client is an `async fn` that blocks only by passing a [`Request`] to the event loop. The loop polls one client at
//! a time, so the interleaving depends only on when requests complete, which the seed determines.

use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;

use aurora_engine::{
    Attempt, Commit, Engine, EngineError, ErrorClass, Isolation, LoadPart, LockWait, Mode, Stop,
    Table, Txn,
};
use aurora_node::Blob;
use aurora_page::{Lsn, PageId};
use aurora_proto::Refused;
use aurora_redo::PgId;
use aurora_store::ScanPage;
use bytes::Bytes;

use crate::database::session::{ClientContext, Fail, Request, Response, Session};
use crate::managed::Occurrence;
use crate::writer::volume::SimVolume;

/// A coroutine's handle on the simulation: virtual time, random numbers and the trace.
#[derive(Clone, Debug)]
pub struct Actor {
    /// Shared with the event loop.
    pub context: Rc<ClientContext>,
    /// The actor's id.
    pub number: u32,
}

impl Actor {
    /// Creates the actor with the id `number`.
    pub fn new(context: &Rc<ClientContext>, number: u32) -> Actor {
        let context = context.clone();
        Actor { context, number }
    }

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

    /// Connects to `session`.
    pub fn with_session(&self, session: Rc<Session>) -> Client {
        let actor = self.clone();
        Client { actor, session }
    }

    /// Waits for a live writer and connects to it.
    pub async fn connect(&self) -> Client {
        loop {
            self.ask(Request::Session).await;
            let newest = self.context.newest.borrow().clone();
            if let Some(session) = newest.filter(|session| session.alive.get()) {
                return self.with_session(session);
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

    /// Whether the commit with this token (a client-chosen id that is stored with the commit) took effect. Retries
    /// until a writer can answer.
    pub async fn resolve(&self, token: &str) -> bool {
        loop {
            let client = self.connect().await;
            if let Ok(status) = client.step(|engine| engine.token_status(token)).await {
                // If the token is missing, the commit can never take effect, because this writer has fenced the writer
                // that received the commit.
                let Some(commit) = status else { return false };
                if client.durable(commit.lsn).await.is_ok() {
                    return true;
                }
            }
            self.sleep(30_000).await;
        }
    }
}

/// An actor that is connected to one session.
#[derive(Clone, Debug)]
pub struct Client {
    actor: Actor,
    /// The session in which the client runs its steps.
    pub session: Rc<Session>,
}

impl std::ops::Deref for Client {
    type Target = Actor;

    fn deref(&self) -> &Actor {
        &self.actor
    }
}

impl Client {
    /// The same actor, connected to the engine at `engine_index` of the same instance.
    pub fn on_engine(&self, engine_index: usize) -> Client {
        let mut session = Session::clone(&self.session);
        session.engine_index = Some(engine_index);
        self.with_session(Rc::new(session))
    }

    /// The same actor, connected to a random engine of the same instance.
    pub fn on_random_engine(&self) -> Client {
        self.on_engine(self.below(self.session.engines.count() as u64) as usize)
    }

    /// The clock of the session's machine.
    pub fn now_us(&self) -> i64 {
        self.context.now_us.get() as i64 + 1_000_000 + self.session.skew_us.get()
    }

    /// Retries an engine step until it completes, servicing each I/O request or wait that interrupts it.
    pub async fn step<T>(
        &self,
        mut step: impl FnMut(&Engine<SimVolume>) -> Attempt<T>,
    ) -> Result<T, Fail> {
        loop {
            if !self.session.alive.get() {
                return Err(Fail::Gone);
            }
            let seen = aurora_proto::Volume::segments(&*self.session.volume);
            let engine = self.session.engine();
            let stop = match step(&engine) {
                Ok(done) => return Ok(done),
                Err(stop) => stop,
            };
            let request = match stop {
                Stop::NeedPage { page, at } => {
                    Request::Page(self.session.clone(), engine, page, at)
                }
                Stop::NeedSegment => Request::Grow(self.session.clone(), seen),
                Stop::NeedFeatureLevel => {
                    self.count(Occurrence::RecordsCombined);
                    self.pause(1_000, 5_000).await;
                    engine.allow_combined_records(!self.chance(100));
                    continue;
                }
                Stop::NeedResults(results) => {
                    while results.compute_next() {}
                    continue;
                }
                Stop::WaitCommit => {
                    self.count(Occurrence::StagingAwaited);
                    let staged_to = engine.wait_for_large_commit();
                    self.pause(1_000, 20_000).await;
                    if let Some(staged_to) = staged_to.filter(|_| self.chance(100)) {
                        engine.restart_large_commit(staged_to);
                    }
                    continue;
                }
                Stop::Yield => Request::Sleep(self.between(0, 2_000)),
                Stop::WaitSpilledCommit(_) => {
                    self.count(Occurrence::SpilledCommitAwaited);
                    Request::Sleep(self.between(1_000, 20_000))
                }
                Stop::StoreBlobs(id) => {
                    let Some(upload) = engine.upload_of(id) else {
                        continue;
                    };
                    upload.begin(self.context.rng.borrow_mut().bits(), Box::new(drop));
                    while let Some(part) = upload.take_part().map_err(Fail::Refused)? {
                        self.store(&part).await?;
                    }
                    upload.finish();
                    self.count(Occurrence::SpilledPagesStored);
                    continue;
                }
                Stop::NeedAutoValues { .. } => unreachable!("only a follower asks for numbers"),
                Stop::WaitLsn(lsn) => Request::Durable(self.session.clone(), lsn),
                Stop::WaitLock(wait) => {
                    self.lock(wait).await?;
                    continue;
                }
                Stop::Failed(error) => return Err(self.failed(*error).await),
            };
            self.ask(request).await.into_result()?;
        }
    }

    /// Waits for a lock; after that the step is tried again.
    async fn lock(&self, wait: LockWait) -> Result<(), Fail> {
        let began_us = self.context.now_us.get();
        match self.ask(Request::Lock(self.session.clone(), wait)).await {
            Response::Done => {}
            Response::TimedOut => {
                let waited_ms = (self.context.now_us.get() - began_us) / 1000;
                if let Some(error) = self.session.engine().cancel_lock_wait(&wait, waited_ms) {
                    return Err(self.failed(error).await);
                }
            }
            Response::Gone | Response::TooOld => return Err(Fail::Gone),
        }
        self.context.lock_waits.update(|count| count + 1);
        Ok(())
    }

    /// Classifies an engine error. An error caused by another transaction's row, such as a duplicate key, is held back
    /// until that row is durable [15].
    async fn failed(&self, error: EngineError) -> Fail {
        let depends_on_lsn = error.depends_on_lsn();
        if let Err(fail) = self.durable(depends_on_lsn).await {
            return fail;
        }
        if let EngineError::Deadlock { .. } | EngineError::LockTimeout { .. } = &error {
            self.context.lock_fails.update(|count| count + 1);
            self.note(format_args!("stops waiting for a lock: {error}"));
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
                    self.fail(format!(
                        "[5] the engine of {} reads: {error}",
                        self.session.id
                    ));
                    Fail::Refused(error)
                }
                _ => Fail::Refused(error),
            },
        }
    }

    /// Waits until everything up to `lsn` is durable.
    pub async fn durable(&self, lsn: Lsn) -> Result<(), Fail> {
        if lsn <= aurora_proto::Volume::vdl(&*self.session.volume) {
            return Ok(());
        }
        match self.ask(Request::Durable(self.session.clone(), lsn)).await {
            Response::Done => Ok(()),
            _ => Err(Fail::Gone),
        }
    }

    /// Begins a transaction.
    pub async fn begin(&self, mode: Mode) -> Result<Txn, Fail> {
        self.step(|engine| engine.begin(mode)).await
    }

    /// Begins a read-write transaction at an isolation level.
    pub async fn begin_isolated(&self, isolation: Isolation) -> Result<Txn, Fail> {
        self.begin_at(isolation, true).await
    }

    /// Begins a read-only or read-write transaction at an isolation level.
    pub async fn begin_at(&self, isolation: Isolation, writable: bool) -> Result<Txn, Fail> {
        self.step(|engine| engine.begin_isolated(isolation, writable))
            .await
    }

    /// Commits and waits until that is durable.
    pub async fn commit(&self, txn: &mut Txn, token: Option<&str>) -> Result<Commit, Fail> {
        let commit = self
            .step(|engine| engine.commit(txn, self.now_us(), token))
            .await?;
        self.acknowledged(commit).await
    }

    /// Waits until a commit is durable.
    pub async fn acknowledged(&self, commit: Commit) -> Result<Commit, Fail> {
        match self.durable(commit.lsn.max(commit.after)).await {
            Ok(()) => {
                self.context.commits.update(|count| count + 1);
                Ok(commit)
            }
            Err(_) => {
                self.context.in_doubt.update(|count| count + 1);
                Err(Fail::InDoubt)
            }
        }
    }

    /// Waits for the acknowledgement of `commit`, if there is one.
    pub async fn confirm(&self, commit: Option<Commit>) -> Result<(), Fail> {
        match commit {
            Some(commit) => self.acknowledged(commit).await.map(drop),
            None => Ok(()),
        }
    }

    /// Looks up the table `name` in the snapshot of `txn`.
    pub async fn find_table(&self, txn: &Txn, name: &str) -> Result<Option<Arc<Table>>, Fail> {
        self.step(|engine| engine.table_in(txn, name)).await
    }

    /// Fetches pages for a scan, and returns those of each reply that counts.
    pub async fn scan(&self, pages: Vec<PageId>, at: Lsn) -> Result<Vec<Vec<Arc<ScanPage>>>, Fail> {
        if !self.session.alive.get() {
            return Err(Fail::Gone);
        }
        let request = Request::Scan(self.session.clone(), pages, at);
        self.ask(request).await.into_result()?;
        Ok(self.context.scanned.take())
    }

    /// Buffers a part of a blob. After the last part, stores the blob on a write quorum and returns true.
    pub async fn store(&self, part: &LoadPart) -> Result<bool, Fail> {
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
        if !self.session.alive.get() {
            return Err(Fail::Gone);
        }
        match self.ask(Request::Store(self.session.clone(), sealed)).await {
            Response::Done => Ok(true),
            _ => Err(Fail::Gone),
        }
    }

    /// Whether the session's instance is alive and has the current epoch.
    pub fn is_current(&self) -> bool {
        self.session.alive.get() && self.session.epoch == self.context.epoch.get()
    }
}
