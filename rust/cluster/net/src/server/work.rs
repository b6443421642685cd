//! The worker threads, and the node as they see it. What they do is the business of the layer above.

use std::collections::VecDeque;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use aurora_node::wire::{Called, Identity, Response};
use aurora_node::{Caller, HostError, Node, Seed, SuspectedLoss, Testimony};
use aurora_page::Lsn;
use aurora_proto::Manifest;
use aurora_redo::{History, PgId};
use aurora_store::{NodeFile, NodeStore};
use parking_lot::{Condvar, Mutex};

use crate::connection::{Connection, Frame};
use crate::server::requests::send;
use crate::server::state::{Served, Slot, State};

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

    fn next(&self, state: &State) -> Option<Work> {
        let mut waiting = self.waiting.lock();
        (self.changed).wait_while(&mut waiting, |it| it.is_empty() && !state.is_stopped());
        waiting.pop_front().filter(|_| !state.is_stopped())
    }
}

/// The body of a worker thread.
pub(super) fn run(state: &State) {
    while let Some(work) = state.work.next(state) {
        let node = LocalNode {
            state,
            identity: work.to,
            is_canceled: &work.is_canceled,
        };
        // One bad plan must not end a node: it would be sent to the other five next.
        let done = catch_unwind(AssertUnwindSafe(|| state.worker.run(&node, &work.request)));
        work.answer(done.ok().flatten().map_or(Called::Refused, Called::Done));
    }
}

/// The node that a request is for. Its methods return `None` if the server is not that node.
pub struct LocalNode<'s> {
    state: &'s State,
    identity: Identity,
    is_canceled: &'s AtomicBool,
}

/// The page store of a node, under one epoch.
pub struct NodeView {
    /// The store.
    pub store: Arc<NodeStore>,
    /// The epoch's timeline.
    pub history: Arc<History>,
    /// Those of the groups asked for that may be read.
    pub complete: Vec<PgId>,
}

impl LocalNode<'_> {
    /// Whether the answer is no longer wanted: the caller has canceled or left, or the server is stopping.
    pub fn is_canceled(&self) -> bool {
        self.is_canceled.load(Ordering::Relaxed) || self.state.is_stopped()
    }

    fn with<T>(&self, work: impl FnOnce(&Served) -> Option<T>) -> Option<T> {
        match &*self.state.slot.read() {
            Slot::Served(served) if served.identity == self.identity => work(served),
            _ => None,
        }
    }

    /// The store, if the node has installed `epoch`. `needs` says how far each group must be complete [21].
    pub fn view(&self, epoch: u64, needs: &[(PgId, Lsn)]) -> Option<NodeView> {
        self.with(|served| {
            let (host, id) = (served.host.lock(), self.identity.node);
            let node = host.nodes.get(&id).filter(|it| it.installed == epoch)?;
            Some(NodeView {
                store: node.store.clone()?,
                history: node.history.clone(),
                complete: host.complete_groups(id, epoch, needs),
            })
        })
    }

    /// The store, whatever the node's epoch is.
    pub fn store(&self) -> Option<Arc<NodeStore>> {
        self.with(|it| it.host.lock().nodes.get(&self.identity.node)?.store.clone())
    }

    /// Writes everything that the node has acknowledged to layers.
    pub fn flush(&self) -> Option<()> {
        self.with(|served| {
            let failed = |error| served.fail(&mut served.host.lock(), error);
            served.flush().map_err(failed).ok()
        })
    }

    /// Runs `work` while no compaction or garbage collection does. It must not call this node's other methods.
    pub fn without_collection<T>(&self, work: impl FnOnce() -> T) -> Option<T> {
        self.with(|served| {
            let _background = served.background.lock();
            Some(work())
        })
    }

    /// Has the upkeep thread flush the node within about a second.
    pub fn flush_soon(&self) -> Option<()> {
        self.with(|served| {
            served.flush_soon.store(true, Ordering::Relaxed);
            Some(())
        })
    }

    /// Stores a piece of a file for [`LocalNode::adopt`].
    pub fn receive(&self, file: NodeFile, offset: u64, bytes: &[u8]) -> Option<io::Result<()>> {
        let directory = &self.state.directory;
        self.with(|it| {
            it.is_unused()
                .then(|| directory.receive(file, offset, bytes))
        })
    }

    /// Makes the files that were received the node's data. Only a node that no writer has used may do that.
    pub fn adopt(&self, seed: &Seed) -> Option<Result<(), HostError>> {
        self.state.adopt(self.identity, seed)
    }

    /// Writes a manifest that etcd has to disk, so that it can be rebuilt from there.
    pub fn keep(&self, manifest: &Manifest) -> Option<io::Result<()>> {
        let is_own = manifest.cluster == self.identity.cluster;
        self.with(|it| is_own.then(|| it.keep(&self.state.directory, manifest)))
    }

    /// What the node knows of the manifest, after it has durably made a `promise` of an epoch.
    pub fn testify(&self, promise: Option<u64>) -> Option<Testimony> {
        self.with(|served| {
            if let Some(epoch) = promise {
                let _background = served.background.lock();
                (served.host.lock()).promise(self.identity.node, Caller::default(), epoch);
                send(self.state, served, served.sync(), None);
            }
            served.testify(&self.state.directory)
        })
    }

    /// Erases the node. The server is then a spare.
    pub fn erase(&self) -> Option<Result<(), HostError>> {
        self.state.erase(self.identity)
    }
}
