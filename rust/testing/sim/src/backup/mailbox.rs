//! The mailbox between a backup task (an uploader or a restore) and the event loop: requests and their replies.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::future::{Future, poll_fn};
use std::rc::Rc;
use std::task::Poll;

use aurora_page::Lsn;
use aurora_redo::History;

use super::objects::{Reply, Request};
use crate::simulation::Simulation;

/// A task's request. The first number is the ticket that identifies the reply.
pub(super) enum TaskRequest {
    /// Sleep for this many microseconds.
    Sleep(u64, u64),
    /// Send a request to the object store.
    Object(u64, Request),
    /// Run a closure on the simulation state. No virtual time passes.
    Call(Box<dyn FnOnce(&mut Simulation)>),
}

/// State shared by one task and the event loop.
#[derive(Default)]
pub(super) struct Mailbox {
    /// Virtual time.
    pub now_us: Cell<u64>,
    /// The accelerated clock used for commit times and retention.
    pub clock_us: Cell<i64>,
    /// The LSN that the uploader has pinned. The GC horizon must not pass it.
    pub pinned: Cell<Lsn>,
    /// Whether a base backup has been requested.
    pub base_wanted: Cell<bool>,
    /// The LSN and timeline up to which the backup reaches. `None` before the first upload round, and while missing log
    /// records make that point unrestorable.
    pub reached: RefCell<Option<(Lsn, History)>>,
    /// Whether an upload is in progress, or garbage objects remain to be listed or deleted.
    pub busy: Cell<bool>,
    next: Cell<u64>,
    requests: RefCell<Vec<TaskRequest>>,
    waiting: RefCell<BTreeSet<u64>>,
    answers: RefCell<BTreeMap<u64, Reply>>,
}

impl Mailbox {
    async fn ask(&self, ask: impl FnOnce(u64) -> TaskRequest) -> Reply {
        let ticket = self.next.replace(self.next.get() + 1);
        self.requests.borrow_mut().push(ask(ticket));
        self.waiting.borrow_mut().insert(ticket);
        until(|| self.answers.borrow_mut().remove(&ticket)).await
    }

    pub async fn sleep(&self, us: u64) {
        self.ask(|ticket| TaskRequest::Sleep(ticket, us)).await;
    }

    /// Sends a request to the object store and waits for the reply.
    pub async fn object(&self, request: Request) -> Reply {
        self.ask(|ticket| TaskRequest::Object(ticket, request))
            .await
    }

    /// Queues a closure, which the event loop runs as soon as the task yields.
    pub fn post(&self, call: impl FnOnce(&mut Simulation) + 'static) {
        self.requests
            .borrow_mut()
            .push(TaskRequest::Call(Box::new(call)));
    }

    /// Runs a closure in the event loop and waits for its result.
    pub async fn call<T: 'static>(&self, call: impl FnOnce(&mut Simulation) -> T + 'static) -> T {
        let result = Rc::new(Cell::new(None));
        let slot = Rc::clone(&result);
        self.post(move |sim| slot.set(Some(call(sim))));
        until(|| result.take()).await
    }

    /// Takes the requests queued since the last call.
    pub fn take_requests(&self) -> Vec<TaskRequest> {
        self.requests.take()
    }

    /// Delivers a reply. Returns false if the ticket was already answered.
    pub fn answer(&self, ticket: u64, answer: Reply) -> bool {
        let waits = self.waiting.borrow_mut().remove(&ticket);
        if waits {
            self.answers.borrow_mut().insert(ticket, answer);
        }
        waits
    }
}

/// Waits until `take` returns a value.
pub(super) fn until<T>(take: impl Fn() -> Option<T>) -> impl Future<Output = T> {
    poll_fn(move |_| take().map_or(Poll::Pending, Poll::Ready))
}
