//! The network connections (links) to one storage server, and its latest status report.

use std::sync::Arc;
use std::time::Duration;

use aurora_coordinator::servers::Server;
use aurora_net::{Dialer, Frame, Link, LinkFault, LinkState};
use aurora_node::wire::{Report, Request, Response};
use aurora_node::{Reply, ToInstance};
use parking_lot::Mutex;

use crate::remote::client::Calls;
use crate::remote::{Remote, TICK};

/// One of the separate connections to a server. A server handles each connection's requests in order, so small requests
/// must not share one with large ones.
#[derive(Clone, Copy)]
pub enum Lane {
    /// Reads of single pages.
    Read,
    /// Blob uploads, scans and requests for the server's worker threads.
    Bulk,
    /// Log batches, recovery messages and heartbeats. Because they share a connection, a server whose WAL hangs also
    /// stops answering heartbeats.
    Log,
}

/// The connections to one storage server.
pub struct Endpoint {
    /// The server's `HOST:PORT`.
    pub address: String,
    /// One link per lane.
    links: Vec<Link>,
    last_report: Arc<Mutex<LastReport>>,
}

#[derive(Default)]
struct LastReport {
    report: Option<Report>,
    /// The time since the last report. It advances with each heartbeat tick of this process, not with the clock, so
    /// that a pause of this process does not make the server look unresponsive.
    age: Duration,
    /// The time after the report in which an idle writer sent no heartbeat. It is added to the age once the server has
    /// missed several, so that a rest neither makes a server look slow nor delays the detection of a hung one.
    unasked: Duration,
}

impl Endpoint {
    /// Connects an instance other than the writer to a server. The log lane is opened only if `sends_commits` is set.
    pub(super) fn of_member(
        (dialer, address): (&Dialer, &str),
        calls: &Arc<Calls>,
        sends_commits: bool,
    ) -> Endpoint {
        let lanes = Lane::Log as usize + usize::from(sends_commits);
        Endpoint::new((dialer, address), calls, &[None; 3][..lanes], drop, || ())
    }

    pub(super) fn is_connecting(&self) -> bool {
        (self.links.iter()).any(|link| link.state() == LinkState::Connecting)
    }

    /// Opens one link per entry of `instance_ids`, which holds the id that the link announces to the server, if any.
    /// `on_replies` receives the replies that are not for reads. `on_disconnect` is called when a connection ends.
    fn new(
        (dialer, address): (&Dialer, &str),
        calls: &Arc<Calls>,
        instance_ids: &[Option<u64>],
        on_replies: impl Fn(Vec<Reply>) + Clone + Send + 'static,
        on_disconnect: impl Fn() + Clone + Send + 'static,
    ) -> Endpoint {
        let last_report = Arc::<Mutex<LastReport>>::default();
        let link = |instance: &Option<u64>| {
            let (calls, last_report, on_replies) =
                (calls.clone(), last_report.clone(), on_replies.clone());
            let on_disconnect = on_disconnect.clone();
            let receive = move |responses: Vec<Response>| match responses.is_empty() {
                true => on_disconnect(),
                false => on_replies(receive(&calls, &last_report, responses)),
            };
            dialer.link(address, *instance, receive)
        };
        Endpoint {
            address: address.into(),
            links: instance_ids.iter().map(link).collect(),
            last_report,
        }
    }

    pub(super) fn set_fault(&self, fault: LinkFault) {
        for link in &self.links {
            // Ignore a failure to start the thread that delays messages. The next heartbeat sets the fault again.
            let _ = link.set_fault(fault);
        }
    }

    pub(super) fn link(&self, lane: Lane) -> &Link {
        &self.links[lane as usize]
    }

    /// Sends a control request, such as a heartbeat or a node assignment, on the log lane.
    pub(super) fn request(&self, request: &Request) {
        self.link(Lane::Log).send(&Frame::new(request));
    }

    /// Adds `time` to the age of the last report, and discards the report if the connection is down. Returns whether
    /// the server has answered the last heartbeat.
    pub(super) fn age_report(&self, time: Duration) -> bool {
        let is_up = self.link(Lane::Log).state() == LinkState::Up;
        let mut last_report = self.last_report.lock();
        let has_answered = last_report.age.is_zero();
        let asked = if has_answered { time.min(TICK) } else { time };
        last_report.age += asked;
        last_report.unasked += time - asked;
        if last_report.age >= TICK * 5 {
            let unasked = std::mem::take(&mut last_report.unasked);
            last_report.age += unasked;
        }
        last_report.report.take_if(|_| !is_up);
        has_answered && last_report.report.is_some()
    }

    /// The server's last report, unless that is older than `limit`.
    pub(super) fn report(&self, limit: Duration) -> Option<Report> {
        let last_report = self.last_report.lock();
        last_report
            .report
            .clone()
            .filter(|_| last_report.age < limit)
    }

    /// What is known of the server now.
    pub(super) fn state(&self) -> Server {
        let is_down = self.fault().is_some();
        let last = self.last_report.lock();
        Server {
            report: last.report.clone(),
            age: last.age,
            is_down,
        }
    }

    /// Whether the server has reported corruption.
    pub fn is_corrupt(&self) -> bool {
        self.report(Duration::MAX).is_some_and(|it| it.is_corrupt)
    }

    /// Why the server cannot be reached, if an attempt has failed.
    pub(super) fn fault(&self) -> Option<String> {
        match self.link(Lane::Log).state() {
            LinkState::Down(fault) => Some(fault),
            LinkState::Connecting | LinkState::Up => None,
        }
    }
}

/// Delivers the responses that calls are waiting for, and returns the other replies.
fn receive(calls: &Calls, last_report: &Mutex<LastReport>, responses: Vec<Response>) -> Vec<Reply> {
    let mut replies = Vec::with_capacity(responses.len());
    for response in responses {
        match response {
            Response::Reply(reply) => match reply.message {
                // Pass read replies straight to their callers. They need no validation here, because the node has
                // checked that it can serve the read [21].
                ToInstance::Page { .. }
                | ToInstance::Scanned { .. }
                | ToInstance::Promised { .. } => calls.deliver(reply),
                _ => replies.push(reply),
            },
            Response::Called(id, called) => calls.deliver_work_reply(id, called),
            Response::Report(report) => {
                *last_report.lock() = LastReport {
                    report: Some(report),
                    ..LastReport::default()
                };
            }
        }
    }
    replies
}

impl Remote {
    pub(super) fn all_endpoints(&self) -> Vec<Arc<Endpoint>> {
        self.endpoints.read().values().cloned().collect()
    }

    /// Returns the endpoint for an address, and connects to it on first use.
    pub(super) fn endpoint(&self, address: &str) -> Arc<Endpoint> {
        let mut endpoints = self.endpoints.write();
        let known = endpoints.entry(address.into());
        let connect = || {
            let (this, instance_ids) = (self.this.clone(), [None, None, Some(self.instance)]);
            let on_replies = move |replies| _ = this.upgrade().map(|it| it.on_replies(replies));
            let backoff = self.backoff.clone();
            backoff.note_activity();
            Endpoint::new(
                (&self.dialer, address),
                &self.client.calls,
                &instance_ids,
                on_replies,
                move || backoff.note_activity(),
            )
            .into()
        };
        known.or_insert_with(connect).clone()
    }
}
