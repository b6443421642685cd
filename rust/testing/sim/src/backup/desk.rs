//! What a process of the backup and its world share: what it asks for, and what it was answered.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::future::{Future, poll_fn};
use std::rc::Rc;
use std::task::Poll;

use aurora_page::Lsn;
use aurora_redo::History;

use super::objects::{Reply, Request};
use crate::world::World;

/// What a process wants. The number is the ticket of the answer.
pub(super) enum Ask {
    /// So much time.
    Sleep(u64, u64),
    /// Something of the object store.
    Object(u64, Request),
    /// Something of the world that takes no time.
    Call(Box<dyn FnOnce(&mut World)>),
}

/// What both look at.
#[derive(Default)]
pub(super) struct Desk {
    /// Virtual time.
    pub now_us: Cell<u64>,
    /// The clock of commits and retention.
    pub clock_us: Cell<i64>,
    /// Below it nothing may be collected.
    pub pinned: Cell<Lsn>,
    /// Somebody asks for a base.
    pub base_wanted: Cell<bool>,
    /// What is covered of which History, once nothing waits.
    pub reached: RefCell<Option<(Lsn, History)>>,
    /// An upload is under way, or objects wait to be found or deleted.
    pub busy: Cell<bool>,
    next: Cell<u64>,
    asked: RefCell<Vec<Ask>>,
    waiting: RefCell<BTreeSet<u64>>,
    answers: RefCell<BTreeMap<u64, Reply>>,
}

impl Desk {
    async fn ask(&self, ask: impl FnOnce(u64) -> Ask) -> Reply {
        let ticket = self.next.replace(self.next.get() + 1);
        self.asked.borrow_mut().push(ask(ticket));
        self.waiting.borrow_mut().insert(ticket);
        until(|| self.answers.borrow_mut().remove(&ticket)).await
    }

    pub async fn sleep(&self, us: u64) {
        self.ask(|ticket| Ask::Sleep(ticket, us)).await;
    }

    /// Asks the object store.
    pub async fn object(&self, request: Request) -> Reply {
        self.ask(|ticket| Ask::Object(ticket, request)).await
    }

    /// Has the world do something as soon as the process waits.
    pub fn tell(&self, call: impl FnOnce(&mut World) + 'static) {
        self.asked.borrow_mut().push(Ask::Call(Box::new(call)));
    }

    /// The same, and waits for the result.
    pub async fn call<T: 'static>(&self, call: impl FnOnce(&mut World) -> T + 'static) -> T {
        let result = Rc::new(Cell::new(None));
        let slot = Rc::clone(&result);
        self.tell(move |world| slot.set(Some(call(world))));
        until(|| result.take()).await
    }

    /// What was asked for since the last call.
    pub fn take_asked(&self) -> Vec<Ask> {
        self.asked.take()
    }

    /// An answer; nothing if there was one already.
    pub fn answer(&self, ticket: u64, answer: Reply) -> bool {
        let waits = self.waiting.borrow_mut().remove(&ticket);
        if waits {
            self.answers.borrow_mut().insert(ticket, answer);
        }
        waits
    }
}

/// Waits until `take` gives something.
pub(super) fn until<T>(take: impl Fn() -> Option<T>) -> impl Future<Output = T> {
    poll_fn(move |_| take().map_or(Poll::Pending, Poll::Ready))
}
