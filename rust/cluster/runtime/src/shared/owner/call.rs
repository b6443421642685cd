//! Serves members' calls: page reads, auto-increment ranges, and requests for the [`Service`].

use std::cell::{Cell, RefCell};
use std::io;
use std::net::Shutdown;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use aurora_engine::member;
use aurora_os::error::{Error, Result};
use aurora_os::util::interrupt::Interrupt;
use aurora_page::{Lsn, Page, PageId};
use aurora_proto::Volume;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::cluster::Cluster;
use crate::cluster::status::InstanceStatus;
use crate::shared::message::{Bytes, Call, Notice, Reply, sendable};
use crate::shared::owner::scans::ConnectionScan;
use crate::shared::owner::{Server, Stage, TICK};
use crate::shared::socket::{Inbox, POLL, Socket, decode, frame_of, malformed};

/// The maximum number of pages that one call may request.
pub(in crate::shared) const PAGES_MAX: usize = 32;

/// Runs an encoded request of a member in the owner's process, and returns the encoded reply.
pub type Service = fn(&ServedCall<'_>, &[u8]) -> Result<Vec<u8>>;

/// A member's call that a [`Service`] is running.
pub struct ServedCall<'a> {
    server: &'a Server,
    socket: &'a Socket,
    inbox: RefCell<Inbox>,
    last_polled: Cell<Instant>,
    is_hung_up: Cell<bool>,
    has_received: Cell<bool>,
}

impl ServedCall<'_> {
    /// Returns the owner's cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.server.cluster
    }

    /// Whether the member has cancelled the call, or the owner has stopped serving.
    pub fn is_interrupted(&self) -> bool {
        if self.last_polled.get().elapsed() >= POLL {
            self.last_polled.set(Instant::now());
            self.is_hung_up.set(self.socket.is_hung_up());
        }
        self.is_hung_up.get() || self.server.stage() == Stage::Stopped
    }

    /// Reports the call's progress to the member. Returns true if the call is interrupted.
    pub fn report(&self, done: u64, total: u64) -> bool {
        self.server
            .send(self.socket, &Reply::Progress(done, total))
            .is_err()
            || self.is_interrupted()
    }

    /// Waits for the next message that the member sends as part of this call.
    ///
    /// # Errors
    /// [`Error::Interrupted`] if the connection ends or the owner stops first.
    pub fn receive<T: DeserializeOwned>(&self) -> Result<T> {
        self.has_received.set(true);
        let received = self
            .inbox
            .borrow_mut()
            .receive(self.socket, &|| self.server.stage() == Stage::Stopped);
        received.or(Err(Error::Interrupted))
    }

    /// Decodes a request.
    ///
    /// # Errors
    /// [`Error::Corrupt`].
    pub fn decode<T: DeserializeOwned>(&self, bytes: &[u8]) -> Result<T> {
        decode(bytes).map_err(Error::corrupt)
    }

    /// Decodes the start of a request.
    ///
    /// # Errors
    /// [`Error::Corrupt`].
    pub fn peek<T: DeserializeOwned>(&self, bytes: &[u8]) -> Result<T> {
        postcard::from_bytes(bytes).map_err(Error::corrupt)
    }

    /// Encodes a reply.
    ///
    /// # Errors
    /// [`Error::Corrupt`].
    pub fn encode(&self, reply: &impl Serialize) -> Result<Vec<u8>> {
        Ok(Bytes::of(reply)?.0)
    }

    /// Returns the status of each process of a shared cluster, the owner first. `None` if the cluster is not shared.
    pub fn members(&self) -> Option<Vec<InstanceStatus>> {
        self.server.presence.as_ref().map(|_| self.server.members())
    }

    /// Starts to transfer ownership to the member named `to`, or by default to the first in the failover order.
    ///
    /// # Errors
    /// [`Error::UnknownInstance`]; [`Error::Unavailable`] if no other process can take over.
    pub fn hand_over(&self, to: Option<&str>) -> Result<()> {
        self.wait_for_return(to);
        let (candidates, peers) = (self.server.hub.candidates(), self.server.hub.peers());
        let own = peers
            .iter()
            .find(|peer| peer.session == self.server.own_session);
        let successor = candidates
            .iter()
            .find(|peer| to.is_none_or(|to| peer.name == to));
        match (own, successor, to) {
            (Some(own), Some(successor), _) => {
                own.notify(Notice::StepDown(successor.session));
                Ok(())
            }
            (_, None, Some(to)) if peers.iter().all(|peer| peer.name != to) => {
                Err(Error::UnknownInstance {
                    instance: to.to_owned(),
                    available: peers.iter().map(|peer| peer.name.clone()).collect(),
                })
            }
            (_, _, Some(to)) => Err(Error::unavailable(
                "to",
                format!(
                    "{to} cannot take over; name a writer, replica or worker other than the owner"
                ),
                "a writer, replica or worker other than the owner",
                to,
            )),
            (_, _, None) => Err(Error::unavailable(
                "to",
                "no other instance can take over; open the cluster in another process first",
                "a writer, replica or worker other than the owner",
                "none that is attached",
            )),
        }
    }

    /// Just after a takeover, waits for the member named `name`, or else for any that can take over.
    fn wait_for_return(&self, name: Option<&str>) {
        let server = self.server;
        let has_returned = || match name {
            Some(name) => server.hub.peers().iter().any(|peer| peer.name == name),
            None => !server.hub.candidates().is_empty(),
        };
        while server.took_over.is_some()
            && server.expects_returns()
            && server.stage() == Stage::Serving
            && !has_returned()
            && !self.is_interrupted()
        {
            std::thread::sleep(TICK);
        }
    }
}

/// Refuses a member's read point that is not on the cluster's timeline.
pub(in crate::shared) fn check_read_point(cluster: &Cluster, at: Lsn) -> Result<()> {
    let volume = &cluster.parts().volume;
    Ok(member::check_read_point(&**volume, &volume.history(), at)?)
}

/// Reads pages for a member. The first page is required. The rest are prefetches: if one fails, the pages before it are
/// returned.
fn read_pages(
    cluster: &Cluster,
    (pages, at): (&[PageId], Lsn),
    interrupt: Interrupt<'_>,
) -> Result<Vec<Arc<Page>>> {
    check_read_point(cluster, at)?;
    let (parts, sequencer) = (cluster.parts(), cluster.engine());
    let is_inside =
        |page: &PageId| parts.volume.geometry().segment_of(*page) < parts.volume.segments();
    let is_missing = |page: &PageId| is_inside(page) && !sequencer.is_resident(*page, at);
    let ahead: Vec<_> = pages.iter().skip(1).copied().filter(is_missing).collect();
    if !ahead.is_empty() {
        (parts.instances.prefetcher).fetch_for(&sequencer, &ahead, at.min(cluster.vdl()));
    }
    let mut found = Vec::new();
    for page in pages {
        let read = match is_inside(page) {
            true => cluster.run(interrupt, |engine| engine.page_at(*page, at)),
            false => Err(Error::corrupt(format!("page {page} is outside the volume"))),
        };
        match read {
            Ok(page) => found.push(page),
            Err(error) if found.is_empty() || matches!(error, Error::Interrupted) => {
                return Err(error);
            }
            Err(_) => break,
        }
    }
    Ok(found)
}

impl Server {
    /// Serves the calls on one connection, until it ends.
    pub(super) fn serve_calls(&self, socket: &Socket, inbox: &mut Inbox) -> io::Result<()> {
        let mut scan = ConnectionScan::default();
        loop {
            let done = match inbox.receive(socket, &|| self.stage() == Stage::Stopped)? {
                Call::Pages { pages, .. } if pages.len() > PAGES_MAX => {
                    return Err(malformed("too many pages"));
                }
                Call::Pages { pages, at } => {
                    let encode = |page: &Arc<Page>| Bytes(page.to_disk().into_vec());
                    read_pages(&self.cluster, (&pages, at), &|| self.is_overdue())
                        .and_then(|pages| Bytes::of(&Vec::from_iter(pages.iter().map(encode))))
                }
                Call::Scan(request) => {
                    self.serve_scan(socket, request, &mut scan)?;
                    continue;
                }
                Call::BeginScan => {
                    scan.begin(&self.cluster);
                    Bytes::of(&())
                }
                Call::EndScan(report) => {
                    scan.end(&report);
                    Bytes::of(&())
                }
                Call::AutoValues(request) => (self.cluster)
                    .serve_auto_values(&request, &|| self.is_overdue())
                    .and_then(|drawn| Bytes::of(&drawn)),
                Call::PeekAutoValue(table) => (self.cluster)
                    .run(&|| self.is_overdue(), |engine| engine.peek_counter(table))
                    .and_then(|next| Bytes::of(&next)),
                Call::VolumeMap => {
                    let parts = self.cluster.parts();
                    Bytes::of(
                        &parts
                            .storage
                            .remote
                            .as_ref()
                            .and_then(|it| it.map(&parts.volume)),
                    )
                }
                Call::Repack(loose, at) => {
                    self.cluster.parts().query.offer_for_repack(loose, at);
                    Bytes::of(&())
                }
                Call::RegisterCourier(ticket) => return self.serve_courier(socket, ticket),
                Call::Replicas => Bytes::of(&self.replicas()),
                Call::RelayFragment { replica, request } => {
                    Bytes::of(&self.share(&replica, request, socket))
                }
                Call::FragmentResult { ticket, result } => {
                    self.shares.answer(ticket, result);
                    Bytes::of(&())
                }
                Call::Service(request) => self.run_service(socket, inbox, &request.0)?,
            };
            if matches!(done, Err(Error::Interrupted)) || done.is_err() && self.is_replaced() {
                return Ok(());
            }
            self.send(socket, &Reply::Done(done.map_err(sendable)))?;
        }
    }

    fn serve_courier(&self, socket: &Socket, ticket: u64) -> io::Result<()> {
        let parts = self.cluster.parts();
        let remote = parts.storage.remote.as_ref();
        let remote = remote.ok_or_else(|| malformed("an embedded cluster has no couriers"))?;
        let has_left = || socket.is_hung_up() || self.stage() == Stage::Stopped;
        remote.serve_courier(
            (&parts.volume, ticket),
            |it| self.send(socket, &it),
            has_left,
        );
        Ok(())
    }

    /// Sends a reply. Fails if the socket stays full for a lease period because the member is not reading.
    pub(super) fn send(&self, socket: &Socket, reply: &impl Serialize) -> io::Result<()> {
        socket.send_all(&frame_of(reply)?, &self.send_abort_check())
    }

    /// Returns the abort check for a blocked send: true after a lease period of waiting, or once the owner has stopped.
    pub(super) fn send_abort_check(&self) -> impl Fn() -> bool {
        let waits = Cell::new(0);
        move || {
            waits.set(waits.get() + 1);
            POLL * waits.get() > self.settings.lease() || self.stage() == Stage::Stopped
        }
    }

    /// Registers a running call, for which a hand-over will wait. Returns false, without registering it, if this owner
    /// is leaving and the next one must run the call.
    pub(super) fn begin_call(&self) -> bool {
        self.pass_gate();
        // Increment before reading the stage: a hand-over sets the stage before it reads the count.
        self.calls.fetch_add(1, Ordering::SeqCst);
        let is_serving = self.stage() == Stage::Serving
            && !self.is_yielding.load(Ordering::SeqCst)
            && !self.is_replaced();
        if !is_serving {
            self.calls.fetch_sub(1, Ordering::SeqCst);
        }
        is_serving
    }

    /// Makes the durable commits visible to all members, before they are acknowledged [18]. Returns their last LSN.
    pub(super) fn publish_durable(&self) -> Lsn {
        self.hub.publish_durable(self)
    }

    /// Runs a request in the [`Service`]. A result of `Interrupted` closes the connection. During a hand-over, returns
    /// `Interrupted` without running the request, and the member retries on the next owner.
    fn run_service(
        &self,
        socket: &Socket,
        inbox: &mut Inbox,
        request: &[u8],
    ) -> io::Result<Result<Bytes>> {
        struct Running<'s>(&'s Server);
        impl Drop for Running<'_> {
            fn drop(&mut self) {
                self.0.calls.fetch_sub(1, Ordering::SeqCst);
            }
        }
        if !self.begin_call() {
            return Ok(Err(Error::Interrupted));
        }
        let _running = Running(self);
        self.send(socket, &Reply::Accepted)?;
        let served = ServedCall {
            server: self,
            socket,
            inbox: RefCell::new(std::mem::take(inbox)),
            last_polled: Cell::new(Instant::now()),
            is_hung_up: Cell::new(false),
            has_received: Cell::new(false),
        };
        let reply = (self.service)(&served, request);
        *inbox = served.inbox.take();
        self.publish_durable();
        if served.has_received.get() && !matches!(reply, Err(Error::Interrupted)) {
            // Unread messages of this call must not be parsed as new calls, so the connection ends with this reply.
            socket.shut_down(Shutdown::Read);
            self.send(socket, &Reply::Done(reply.map(Bytes).map_err(sendable)))?;
            return Ok(Err(Error::Interrupted));
        }
        Ok(reply.map(Bytes))
    }
}
