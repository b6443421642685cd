//! The I/O driver of the engines: it serves the requests that clients wait for.
//!
//! This is the driver that `aurora-engine` requires. It fetches pages over the network (`reads`), grows the volume by a
//! CAS of the manifest, sends new MTRs to the copies (`writer::appended`), makes commits wait for the VDL, and starts
//! and stops engines with their instances (`engines`).

pub mod client;
pub mod disk_cache;
pub mod engine_set;
pub(crate) mod engines;
pub(crate) mod failover;
pub(crate) mod reader_endpoint;
pub mod reads;
pub mod scans;
pub mod session;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::task::{Context, Waker};

use aurora_coordinator::Upload;
use aurora_engine::LockWait;
use aurora_page::Lsn;
use aurora_proto::{MetaStore, ReadRouter, Volume};

use crate::database::reads::Read;
use crate::database::scans::PendingScan;
use crate::database::session::{ClientContext, Request, Response, Session, Task};
use crate::env::net::InstanceId;
use crate::simulation::Simulation;
use crate::simulation::messages::Event;
use crate::storage::blobs::PendingUpload;
use crate::workloads::Workload;

/// The timeout for a commit to become durable. The client then looks for another writer.
const COMMIT_TIMEOUT_US: u64 = 6_000_000;
/// The range from which each lock timeout is drawn.
const LOCK_US: (u64, u64) = (50_000, 3_000_000);

/// The index of a client task.
pub type TaskId = usize;

/// What a client is waiting for.
#[derive(Debug)]
pub(crate) enum Wait {
    Timer,
    Session,
    Durable(Rc<Session>, Lsn),
    Read(Rc<Session>),
    Store(Rc<Session>),
    Lock(Rc<Session>, LockWait),
}

#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) ticket: u64,
    pub(crate) wait: Wait,
}

/// The database layer of a run: clients, sessions and requests in flight.
pub(crate) struct DatabaseLayer {
    pub(crate) context: Rc<ClientContext>,
    pub(crate) sessions: Vec<Rc<Session>>,
    pub(crate) tasks: Vec<Option<Task>>,
    /// The number of workload tasks. They come first in `tasks`.
    clients: usize,
    pub(crate) waiting: BTreeMap<TaskId, Waiting>,
    /// The instance in whose process a client runs.
    pub(crate) bound: BTreeMap<TaskId, InstanceId>,
    pub(crate) reads: BTreeMap<u64, Read>,
    pub(crate) scans: BTreeMap<u64, PendingScan>,
    pub(crate) stores: BTreeMap<u64, PendingUpload>,
    pub(crate) router: ReadRouter,
    tickets: u64,
}

impl std::fmt::Debug for DatabaseLayer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} clients, {:?}", self.tasks.len(), self.sessions)
    }
}

impl DatabaseLayer {
    pub(crate) fn new(context: Rc<ClientContext>, workload: Workload) -> DatabaseLayer {
        let tasks: Vec<Option<Task>> = workload.start(&context).into_iter().map(Some).collect();
        DatabaseLayer {
            clients: tasks.len(),
            tasks,
            context,
            sessions: Vec::new(),
            waiting: BTreeMap::new(),
            bound: BTreeMap::new(),
            reads: BTreeMap::new(),
            scans: BTreeMap::new(),
            stores: BTreeMap::new(),
            router: ReadRouter::new(16),
            tickets: 0,
        }
    }

    /// The instance in whose process a client currently runs.
    pub(crate) fn process_of(&self, task: TaskId) -> Option<InstanceId> {
        self.bound.get(&task).copied()
    }

    /// Returns the tasks whose wait satisfies `is_over`, each with the ticket that identifies the wait.
    pub(crate) fn waiting_for(&self, is_over: impl Fn(&Wait) -> bool) -> Vec<(TaskId, u64)> {
        let over = self.waiting.iter().filter(|(_, one)| is_over(&one.wait));
        over.map(|(task, one)| (*task, one.ticket)).collect()
    }

    /// Describes the clients' pending waits, for a failure message.
    pub(crate) fn describe(&self) -> String {
        let of_clients = self.waiting.range(..self.clients);
        format!(
            "rested {}, clients wait for {of_clients:?}",
            self.context.quiesced.get()
        )
    }

    /// Whether all workload clients have ended, except the one that does the final verification.
    pub(crate) fn clients_stopped(&self) -> bool {
        self.tasks[1..self.clients].iter().all(Option::is_none)
    }

    pub(crate) fn ticket(&mut self) -> u64 {
        self.tickets += 1;
        self.tickets
    }
}

impl Simulation {
    /// Schedules the first step of each client.
    pub(crate) fn start_clients(&mut self) {
        let count = self
            .database
            .as_ref()
            .map_or(0, |database| database.tasks.len());
        for task in 0..count {
            self.wake_after(task as u64, (task, 0), Response::Done);
        }
    }

    /// Schedules the end of a client's wait, with `response`, after `delay`.
    pub(crate) fn wake_after(
        &mut self,
        delay: u64,
        (task, ticket): (TaskId, u64),
        response: Response,
    ) {
        let event = Event::Wake {
            task,
            ticket,
            response,
        };
        self.queue.after(delay, event);
    }

    /// Resumes a client and runs it until its next wait. Does nothing if `ticket` identifies a wait that has already
    /// ended.
    pub(crate) fn on_wake(&mut self, task: TaskId, ticket: u64, response: Response) {
        let Some(database) = &mut self.database else {
            return;
        };
        let due = database
            .waiting
            .get(&task)
            .map_or(0, |waiting| waiting.ticket);
        if due != ticket {
            return;
        }
        database.waiting.remove(&task);
        let Some(future) = database.tasks.get_mut(task).and_then(Option::as_mut) else {
            return;
        };
        database.context.now_us.set(self.queue.now_us());
        database.context.response.set(Some(response));
        let ended = future
            .as_mut()
            .poll(&mut Context::from_waker(Waker::noop()))
            .is_ready();
        let request = database.context.request.take();
        let notes = database.context.notes.take();
        let failure = database.context.failure.take();
        if ended {
            database.tasks[task] = None;
            database.bound.remove(&task);
        }
        for note in notes {
            self.note(format_args!("{note}"));
        }
        self.collect_appended();
        if let Some(what) = failure {
            return self.fail(what);
        }
        if let Some(request) = request {
            self.serve(task, request);
        }
        self.wake_granted();
    }

    /// Wakes the clients whose locks were granted, after a short delay.
    fn wake_granted(&mut self) {
        let Some(database) = &self.database else {
            return;
        };
        let mut wake = Vec::new();
        for session in &database.sessions {
            let granted = session.granted.take();
            wake.extend(database.waiting_for(|wait| matches!(wait, Wait::Lock(of, lock) if of.id == session.id && granted.contains(&lock.txn))));
        }
        for (task, ticket) in wake {
            let delay = self.work.between(0, 500);
            self.wake_after(delay, (task, ticket), Response::Done);
        }
    }

    fn serve(&mut self, task: TaskId, request: Request) {
        let Some(database) = &mut self.database else {
            return;
        };
        let ticket = database.ticket();
        let bound = match &request {
            Request::Sleep(_) => database.bound.get(&task).copied(),
            Request::Session => None,
            Request::Page(session, ..)
            | Request::Grow(session, _)
            | Request::Scan(session, ..)
            | Request::Durable(session, _)
            | Request::Store(session, _)
            | Request::Lock(session, _) => Some(session.id),
        };
        match bound {
            Some(id) => database.bound.insert(task, id),
            None => database.bound.remove(&task),
        };
        let (wait, wakeup) = match request {
            Request::Sleep(us) => (Wait::Timer, Some((us, Response::Done))),
            Request::Session => {
                let newest = database.context.newest.borrow().clone();
                let has_writer = newest.is_some_and(|session| session.alive.get());
                (Wait::Session, has_writer.then_some((0, Response::Done)))
            }
            Request::Durable(session, lsn) => {
                let wakeup = match () {
                    () if !session.alive.get() => (0, Response::Gone),
                    () if session.volume.vdl() >= lsn => (0, Response::Done),
                    () => (COMMIT_TIMEOUT_US, Response::Gone),
                };
                (Wait::Durable(session, lsn), Some(wakeup))
            }
            Request::Lock(session, wait) => {
                let wakeup = match () {
                    () if !session.alive.get() => (0, Response::Gone),
                    () if !session.engine().is_lock_awaited(&wait) => (0, Response::Done),
                    () => (self.work.between(LOCK_US.0, LOCK_US.1), Response::TimedOut),
                };
                (Wait::Lock(session, wait), Some(wakeup))
            }
            Request::Grow(session, seen) => {
                let grown = self.grow_for(&session, seen);
                let response = if grown {
                    Response::Done
                } else {
                    Response::Gone
                };
                (Wait::Timer, Some((500, response)))
            }
            Request::Page(session, engine, page, at) => {
                let read = Read {
                    engine,
                    task,
                    ticket,
                    session: session.clone(),
                    page,
                    at,
                    copies: Default::default(),
                    began_us: self.queue.now_us(),
                };
                database.reads.insert(ticket, read);
                (Wait::Read(session), None)
            }
            Request::Scan(session, pages, at) => {
                let scanning = PendingScan::new((task, &session), (pages, at), self.tails);
                database.scans.insert(ticket, scanning);
                (Wait::Read(session), None)
            }
            Request::Store(session, blob) => {
                let storing = PendingUpload {
                    task,
                    ticket,
                    session: session.clone(),
                    upload: Upload::new(blob),
                    began_us: self.queue.now_us(),
                };
                database.stores.insert(ticket, storing);
                (Wait::Store(session), None)
            }
        };
        let (reads, stores) = (
            matches!(wait, Wait::Read(_)),
            matches!(wait, Wait::Store(_)),
        );
        if let Some(database) = &mut self.database {
            database.waiting.insert(task, Waiting { ticket, wait });
        }
        if let Some((delay, response)) = wakeup {
            self.wake_after(delay, (task, ticket), response);
        }
        if reads {
            self.begin_read(ticket);
            self.poll_scan(ticket);
        }
        if stores {
            self.store_blob(ticket);
        }
    }

    /// Adds a segment, unless the volume has grown since the client saw `seen` segments. Returns false on failure.
    fn grow_for(&mut self, session: &Rc<Session>, seen: u64) -> bool {
        if session.volume.segments() > seen {
            return true;
        }
        let latest = self.meta.latest();
        if latest.epoch != session.epoch {
            return false;
        }
        let membership = self.membership_of_next(&latest);
        let Ok(next) = latest.add_segment(membership.clone()) else {
            return false;
        };
        if self.meta.cas(latest.version, &next).is_err() {
            return false;
        }
        if let Some(writing) = self.writing_of(session.id) {
            writing.roster.manifest = next;
            let pg = writing.writer().add_pg(membership);
            writing.volume.grown();
            let id = session.id;
            self.note(format_args!("{id} grows the volume by {pg}"));
        }
        true
    }

    /// Wakes the clients whose commits the instance's new VDL covers.
    pub(crate) fn wake_durable(&mut self, id: InstanceId, vdl: Lsn) {
        let Some(database) = &self.database else {
            return;
        };
        let is_over =
            |wait: &Wait| matches!(wait, Wait::Durable(of, lsn) if of.id == id && *lsn <= vdl);
        for (task, ticket) in database.waiting_for(is_over) {
            self.wake_after(0, (task, ticket), Response::Done);
        }
    }
}
