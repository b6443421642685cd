//! The routes from an instance to the storage nodes, and the calls that wait for their answers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

use aurora_net::{Body, Frame, LinkState};
use aurora_node::wire::{Called, Identity, Report, Request};
use aurora_node::{Caller, Reply, ToInstance};
use aurora_proto::{NodeId, NodeSet, ReadRouter};
use aurora_redo::BlobId;
use parking_lot::{Mutex, RwLock};
use rustc_hash::FxHashMap;

use crate::remote::PROBE_EVERY;
use crate::remote::endpoint::{Endpoint, Lane};

/// A node's identity, and the connection to the server that is expected to host it.
#[derive(Clone)]
pub struct Route {
    /// The identity that the node must have.
    pub identity: Identity,
    /// Its server.
    pub endpoint: Arc<Endpoint>,
}

impl Route {
    /// The node's id.
    pub fn id(&self) -> NodeId {
        self.identity.node
    }

    /// Returns the server's last status report, if it is younger than `limit` and shows that the server hosts this
    /// node.
    pub(super) fn report(&self, limit: Duration) -> Option<Report> {
        let report = self.endpoint.report(limit);
        report.filter(|it| it.identity == Some(self.identity))
    }

    pub(super) fn frame(&self, from: Caller, body: &Body) -> Option<Frame> {
        Frame::message(self.identity, from, body).ok()
    }

    /// Whether the connection for this kind of traffic is established.
    pub fn is_up(&self, lane: Lane) -> bool {
        self.endpoint.link(lane).state() == LinkState::Up
    }
}

/// The current routing table.
#[derive(Default)]
pub(super) struct Routes {
    pub(super) caller: Caller,
    pub(super) nodes: Arc<[Route]>,
    /// The nodes that do not answer, or are being replaced.
    pub(super) unavailable: NodeSet,
}

/// Sends requests to the storage nodes, and matches their replies to calls.
pub struct NodeClient {
    pub(super) routes: RwLock<Routes>,
    pub(super) calls: Arc<Calls>,
    pub(super) router: Mutex<ReadRouter>,
}

impl Default for NodeClient {
    fn default() -> NodeClient {
        NodeClient {
            routes: RwLock::default(),
            calls: Arc::default(),
            router: Mutex::new(ReadRouter::new(PROBE_EVERY)),
        }
    }
}

impl NodeClient {
    /// The route to each node.
    pub fn routes(&self) -> Arc<[Route]> {
        self.routes.read().nodes.clone()
    }

    pub(super) fn node_ids(&self) -> NodeSet {
        self.nodes_where(|_| true)
    }

    pub(super) fn nodes_where(&self, holds: impl Fn(&Route) -> bool) -> NodeSet {
        let routes = self.routes();
        let matching = routes.iter().filter(|it| holds(it));
        matching.map(Route::id).collect()
    }

    pub(crate) fn caller_and_routes(&self) -> (Caller, Arc<[Route]>) {
        let routes = self.routes.read();
        (routes.caller, routes.nodes.clone())
    }

    /// Sends a message to some nodes. With `only_idle`, skips the links that are still sending earlier messages.
    pub(super) fn ask(&self, nodes: NodeSet, (lane, only_idle): (Lane, bool), body: &Body) {
        let (caller, routes) = self.caller_and_routes();
        for route in routes.iter().filter(|it| nodes.contains(it.id())) {
            let link = route.endpoint.link(lane);
            if !only_idle || link.is_idle() {
                link.send(&route.frame(caller, body));
            }
        }
    }

    /// Starts a set of RPCs to the servers' worker threads, such as query parts or backup reads.
    pub fn exchange<T>(&self) -> Exchange<'_, T> {
        let (sender, answers) = channel();
        Exchange {
            calls: &self.calls,
            sender,
            answers,
            tags: FxHashMap::default(),
        }
    }
}

/// Identifies the call that a reply belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Read(u64),
    Blob(BlobId),
}

/// The calls that wait for answers.
#[derive(Default)]
pub(super) struct Calls {
    last: AtomicU64,
    waiting: Mutex<FxHashMap<Key, Sender<Reply>>>,
    exchanges: Mutex<FxHashMap<u64, Sender<(u64, Called)>>>,
}

/// A request of the storage protocol, which several nodes may answer.
pub(super) struct Call<'c> {
    calls: &'c Calls,
    key: Key,
    pub(super) answers: Receiver<Reply>,
    pub(super) begun: Instant,
}

impl Call<'_> {
    /// The microseconds since the call began, which the `aurora_coordinator` state machines use as their clock.
    pub(super) fn now_us(&self) -> u64 {
        self.begun.elapsed().as_micros() as u64
    }
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        self.calls.waiting.lock().remove(&self.key);
    }
}

impl Calls {
    pub(super) fn begin(&self, key: Key) -> Call<'_> {
        let (sender, answers) = channel();
        self.waiting.lock().insert(key, sender);
        Call {
            calls: self,
            key,
            answers,
            begun: Instant::now(),
        }
    }

    pub(super) fn begin_read(&self) -> (u64, Call<'_>) {
        let read = self.last.fetch_add(1, Ordering::Relaxed);
        (read, self.begin(Key::Read(read)))
    }

    /// Passes a node's reply to the caller of the request, if the caller is still waiting.
    pub(super) fn deliver(&self, reply: Reply) {
        let key = match reply.message {
            ToInstance::BlobStored { blob } => Some(Key::Blob(blob)),
            _ => reply.message.read().map(Key::Read),
        };
        let waiting = self.waiting.lock();
        if let Some(call) = key.and_then(|key| waiting.get(&key)) {
            // The send cannot fail, because a call removes its entry before it drops its receiver.
            let _ = call.send(reply);
        }
    }

    pub(super) fn deliver_work_reply(&self, id: u64, called: Called) {
        if let Some(exchange) = self.exchanges.lock().remove(&id) {
            let _ = exchange.send((id, called));
        }
    }
}

/// A set of concurrent RPCs, whose replies one thread receives in any order. Each reply comes with the tag that the
/// caller gave its request. Requests and replies may be lost.
pub struct Exchange<'c, T> {
    calls: &'c Calls,
    sender: Sender<(u64, Called)>,
    answers: Receiver<(u64, Called)>,
    /// The unanswered calls by id: the caller's tag and, for a query, the server at which to cancel it when the
    /// exchange is dropped.
    tags: FxHashMap<u64, (T, Option<Arc<Endpoint>>)>,
}

impl<T> Exchange<'_, T> {
    pub(crate) fn send(&mut self, route: &Route, work: Vec<u8>, tag: T) {
        self.call(route, work, (tag, None));
    }

    /// Sends a part of a query. The server stops it if the exchange is dropped before the answer.
    pub fn send_query(&mut self, route: &Route, work: Vec<u8>, tag: T) {
        self.call(route, work, (tag, Some(route.endpoint.clone())));
    }

    fn call(&mut self, route: &Route, work: Vec<u8>, tag: (T, Option<Arc<Endpoint>>)) {
        let (to, id) = (
            route.identity,
            self.calls.last.fetch_add(1, Ordering::Relaxed),
        );
        self.calls.exchanges.lock().insert(id, self.sender.clone());
        self.tags.insert(id, tag);
        (route.endpoint.link(Lane::Bulk)).send(&Frame::new(&Request::Call { to, id, work }));
    }

    /// The next answer, or `None` after `limit`.
    pub fn next(&mut self, limit: Duration) -> Option<(T, Called)> {
        let (id, called) = self.answers.recv_timeout(limit).ok()?;
        Some((self.tags.remove(&id)?.0, called))
    }
}

impl<T> Drop for Exchange<'_, T> {
    fn drop(&mut self) {
        for (id, (_, server)) in &self.tags {
            self.calls.exchanges.lock().remove(id);
            if let Some(server) = server {
                server
                    .link(Lane::Bulk)
                    .send(&Frame::new(&Request::Cancel(*id)));
            }
        }
    }
}
