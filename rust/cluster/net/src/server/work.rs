//! The worker threads. What they do is the business of the layer above.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use aurora_node::wire::{Called, Identity, Response};
use aurora_node::{Environment, LocalNode, Node, StorageServer, SuspectedLoss};
use aurora_proto::Manifest;
use parking_lot::{Condvar, Mutex};

use crate::connection::{Connection, Frame};
use crate::server::process::Process;

/// A call is refused if so many wait already, or so many bytes.
const WAITING_MAX: (usize, usize) = (1024, 256 << 20);

/// Runs the requests for the worker threads.
pub trait Worker: Send + Sync {
    /// The encoded result of an encoded request. `None` refuses it.
    fn run(&self, node: &LocalNode<'_>, request: &[u8]) -> Option<Vec<u8>>;

    /// Durably puts what a node has into the folder of a loss, or says why it cannot.
    fn keep(&self, node: &Node, manifest: &Manifest, loss: &SuspectedLoss) -> Result<(), String>;
}

/// A request that waits for a worker.
pub(super) struct Work {
    pub(super) connection: Arc<Connection>,
    pub(super) to: Identity,
    pub(super) id: u64,
    pub(super) request: Vec<u8>,
    pub(super) is_canceled: Arc<AtomicBool>,
}

impl Work {
    fn answer(&self, called: Called) {
        let response = Response::Called(self.id, called);
        self.connection.send_all(&Frame::new(&response));
    }
}

/// The unfinished calls of one connection, by number. Dropping it cancels them.
#[derive(Default)]
pub(super) struct OpenCalls(Mutex<Vec<(u64, Weak<AtomicBool>)>>);

impl OpenCalls {
    /// Returns the flag that a cancellation sets. The call is open until that is dropped.
    pub(super) fn add(&self, id: u64) -> Arc<AtomicBool> {
        let (mut calls, flag) = (self.0.lock(), Arc::default());
        calls.retain(|(_, flag)| flag.strong_count() > 0);
        calls.push((id, Arc::downgrade(&flag)));
        flag
    }

    pub(super) fn cancel(&self, is_meant: impl Fn(u64) -> bool) {
        for (id, flag) in &*self.0.lock() {
            if is_meant(*id)
                && let Some(flag) = flag.upgrade()
            {
                flag.store(true, Ordering::Relaxed);
            }
        }
    }
}

impl Drop for OpenCalls {
    fn drop(&mut self) {
        self.cancel(|_| true);
    }
}

#[derive(Default)]
pub(super) struct Queue {
    waiting: Mutex<VecDeque<Work>>,
    changed: Condvar,
}

impl Queue {
    pub(super) fn push(&self, work: Work) {
        let mut waiting = self.waiting.lock();
        let bytes: usize = waiting.iter().map(|it| it.request.len()).sum();
        if waiting.len() >= WAITING_MAX.0 || bytes >= WAITING_MAX.1 {
            return work.answer(Called::Refused);
        }
        waiting.push_back(work);
        self.changed.notify_one();
    }

    /// Makes the workers look whether the server has stopped.
    pub(super) fn wake(&self) {
        let _waiting = self.waiting.lock();
        self.changed.notify_all();
    }

    fn next(&self, process: &Process) -> Option<Work> {
        let mut waiting = self.waiting.lock();
        (self.changed).wait_while(&mut waiting, |it| it.is_empty() && !process.is_stopped());
        waiting.pop_front().filter(|_| !process.is_stopped())
    }
}

/// The body of a worker thread.
pub(super) fn run(server: &StorageServer, process: &Process) {
    while let Some(work) = process.work.next(process) {
        let node = server.node(work.to, &work.is_canceled);
        // One bad plan must not end a node: it would be sent to the other five next.
        let done = catch_unwind(AssertUnwindSafe(|| {
            process.worker.run(&node, &work.request)
        }));
        work.answer(done.ok().flatten().map_or(Called::Refused, Called::Done));
    }
}
