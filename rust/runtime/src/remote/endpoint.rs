//! The links to one storage server, and its last report.

use std::sync::{Arc, Weak};
use std::time::Duration;

use aurora_net::{Frame, Link, LinkState};
use aurora_node::wire::{Identity, Report, Request, Response};
use parking_lot::Mutex;

use crate::remote::Remote;

/// A server handles each connection in order, so work of different sizes gets different connections.
#[derive(Clone, Copy)]
pub(super) enum Lane {
    /// Batches, recovery and heartbeats. A server whose WAL hangs therefore falls silent.
    Log,
    /// Single pages.
    Read,
    /// Blobs and scans.
    Bulk,
}

/// See the module.
pub(super) struct Endpoint {
    pub(super) address: String,
    links: [Link; 3],
    heard: Arc<Mutex<Heard>>,
}

#[derive(Default)]
struct Heard {
    report: Option<Report>,
    /// Counted in heartbeats, so that a pause of this process is not taken for silence of the server.
    silence: Duration,
}

impl Endpoint {
    pub(super) fn new(remote: &Remote, address: &str) -> Endpoint {
        let heard = Arc::<Mutex<Heard>>::default();
        let link = |instance| {
            let (this, heard) = (remote.this.clone(), heard.clone());
            let receive = move |responses| receive(&this, &heard, responses);
            remote.dialer.link(address, instance, receive)
        };
        Endpoint {
            address: address.into(),
            links: [link(Some(remote.instance)), link(None), link(None)],
            heard,
        }
    }

    pub(super) fn link(&self, lane: Lane) -> &Link {
        &self.links[lane as usize]
    }

    /// Sends a request that manages the server.
    pub(super) fn request(&self, request: &Request) {
        self.link(Lane::Log).send(&Frame::new(request));
    }

    /// Counts time without a report, and forgets the report of a connection that has ended.
    pub(super) fn listen(&self, time: Duration) {
        let is_up = self.link(Lane::Log).state() == LinkState::Up;
        let mut heard = self.heard.lock();
        heard.silence += time;
        heard.report.take_if(|_| !is_up);
    }

    /// Its last report, unless it has been silent for `limit`.
    pub(super) fn report(&self, limit: Duration) -> Option<Report> {
        let heard = self.heard.lock();
        heard.report.clone().filter(|_| heard.silence < limit)
    }

    /// Whether it answers as this node.
    pub(super) fn serves(&self, identity: Identity, limit: Duration) -> bool {
        let report = self.report(limit);
        report.is_some_and(|it| it.identity == Some(identity) && it.failure.is_none())
    }

    /// Why it cannot be reached, if an attempt has failed.
    pub(super) fn fault(&self) -> Option<String> {
        match self.link(Lane::Log).state() {
            LinkState::Down(fault) => Some(fault),
            LinkState::Connecting | LinkState::Up => None,
        }
    }
}

fn receive(remote: &Weak<Remote>, heard: &Mutex<Heard>, responses: Vec<Response>) {
    let mut replies = Vec::with_capacity(responses.len());
    for response in responses {
        match response {
            Response::Reply(reply) => replies.push(reply),
            Response::Report(report) => {
                let (report, silence) = (Some(report), Duration::ZERO);
                *heard.lock() = Heard { report, silence };
            }
        }
    }
    if let Some(remote) = remote.upgrade() {
        remote.on_replies(replies);
    }
}

impl Remote {
    pub(super) fn all_endpoints(&self) -> Vec<Arc<Endpoint>> {
        self.endpoints.read().values().cloned().collect()
    }

    /// The endpoint at an address, which is connected if it is new.
    pub(super) fn endpoint(&self, address: &str) -> Arc<Endpoint> {
        let mut endpoints = self.endpoints.write();
        let known = endpoints.entry(address.into());
        (known.or_insert_with(|| Endpoint::new(self, address).into())).clone()
    }
}
