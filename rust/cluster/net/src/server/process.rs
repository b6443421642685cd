//! What the threads of a storage server share, and what they give it: the clock, the network and the log.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use aurora_node::wire::{Request, Response};
use aurora_node::{Environment, Node, PeerLink, Reply, SuspectedLoss};
use aurora_proto::Manifest;
use parking_lot::{Condvar, Mutex};

use crate::backoff::Backoff;
use crate::connection::{Connection, Frame};
use crate::link::{Dialer, Link};
use crate::server::work::{Queue, Worker};

/// Lines for the log that nobody has taken. Older ones are dropped.
const EVENTS_MAX: usize = 256;

/// See the module.
pub(super) struct Process {
    pub(super) dialer: Dialer,
    /// The connection of each instance that has named itself.
    pub(super) instances: Mutex<BTreeMap<u64, Arc<Connection>>>,
    pub(super) events: Events,
    /// Lets the upkeep thread rest.
    pub(super) backoff: Backoff,
    pub(super) work: Queue,
    pub(super) worker: Arc<dyn Worker>,
    started: Instant,
    is_stopped: Mutex<bool>,
    stopping: Condvar,
}

impl Process {
    pub(super) fn new(dialer: Dialer, worker: Arc<dyn Worker>) -> Process {
        Process {
            dialer,
            instances: Mutex::default(),
            events: Events::default(),
            backoff: Backoff::default(),
            work: Queue::default(),
            worker,
            started: Instant::now(),
            is_stopped: Mutex::new(false),
            stopping: Condvar::new(),
        }
    }

    /// Encodes a response, or logs why it cannot.
    pub(super) fn frame(&self, response: &Response) -> Option<Frame> {
        Frame::new(response).map_err(|it| self.events.warn(it)).ok()
    }

    /// Waits, and returns false if the server has stopped.
    pub(super) fn sleep(&self, time: Duration) -> bool {
        let mut is_stopped = self.is_stopped.lock();
        self.stopping
            .wait_while_for(&mut is_stopped, |it| !*it, time);
        !*is_stopped
    }

    /// Tells every thread to end.
    pub(super) fn halt(&self) {
        *self.is_stopped.lock() = true;
        self.stopping.notify_all();
        self.backoff.note_activity();
        self.work.wake();
    }
}

impl Environment for Process {
    fn now(&self) -> Duration {
        self.started.elapsed()
    }

    fn unique_number(&self) -> u64 {
        UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as u64
    }

    fn link(&self, address: &str) -> Arc<dyn PeerLink> {
        // A peer answers over its own link.
        Arc::new(self.dialer.link(address, None, drop))
    }

    fn reply(&self, replies: Vec<Reply>) {
        let encode = |it: Reply| Some((it.to.instance, self.frame(&Response::Reply(it))?));
        let frames: Vec<(u64, Frame)> = replies.into_iter().filter_map(encode).collect();
        for same in frames.chunk_by(|a, b| a.0 == b.0) {
            let connection = self.instances.lock().get(&same[0].0).cloned();
            connection.inspect(|it| it.send_all(same.iter().map(|(_, frame)| frame)));
        }
    }

    fn info(&self, line: &str) {
        self.events.info(line);
    }

    fn warn(&self, line: &str) {
        self.events.warn(line);
    }

    fn note_activity(&self) {
        self.backoff.note_activity();
    }

    fn is_idle(&self) -> bool {
        self.backoff.is_idle()
    }

    fn is_stopped(&self) -> bool {
        *self.is_stopped.lock()
    }

    fn keep(&self, node: &Node, manifest: &Manifest, loss: &SuspectedLoss) -> Result<(), String> {
        self.worker.keep(node, manifest, loss)
    }
}

impl PeerLink for Link {
    fn send(&self, request: Request) {
        Link::send(self, &Frame::new(&request));
    }

    fn is_idle(&self) -> bool {
        Link::is_idle(self)
    }
}

/// Lines for the server's log, each with whether it is a warning.
#[derive(Default)]
pub(super) struct Events {
    lines: Mutex<(VecDeque<(bool, String)>, String)>,
    added: Condvar,
}

impl Events {
    pub(super) fn info(&self, line: impl ToString) {
        self.add(false, line.to_string());
    }

    pub(super) fn warn(&self, line: impl ToString) {
        self.add(true, line.to_string());
    }

    fn add(&self, is_warning: bool, line: String) {
        let (lines, last) = &mut *self.lines.lock();
        // A peer that is refused tries again ten times a second.
        if std::mem::replace(last, line.clone()) == line {
            return;
        }
        if lines.len() == EVENTS_MAX {
            lines.pop_front();
        }
        lines.push_back((is_warning, line));
        self.added.notify_all();
    }

    pub(super) fn take(&self, limit: Duration) -> Vec<(bool, String)> {
        let mut lines = self.lines.lock();
        self.added
            .wait_while_for(&mut lines, |it| it.0.is_empty(), limit);
        lines.0.drain(..).collect()
    }
}
