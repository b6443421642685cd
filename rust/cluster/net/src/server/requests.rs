//! Handles the requests of one connection. Those that arrive together share one fsync.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_node::wire::{Request, Response, WriterState};
use aurora_node::{Blob, Caller, Host, Mismatch, Out, ToNode};
use parking_lot::MutexGuard;

use crate::connection::{Connection, Frame, Input};
use crate::server::review::{is_premature, review};
use crate::server::state::{Served, Slot, State};
use crate::server::work::{OpenCalls, Work};

/// Serves a connection until it ends.
pub(super) fn serve(
    state: &State,
    connection: &Arc<Connection>,
    mut input: Input,
    instance: Option<u64>,
) -> io::Result<()> {
    let session = Session {
        state,
        connection,
        calls: OpenCalls::default(),
    };
    let named = instance.map(|id| (id, connection.clone()));
    state.instances.lock().extend(named);
    let ended = session.run(&mut input);
    let mut instances = state.instances.lock();
    instances.retain(|_, known| !Arc::ptr_eq(known, connection));
    ended
}

struct Session<'s> {
    state: &'s State,
    connection: &'s Arc<Connection>,
    calls: OpenCalls,
}

impl Session<'_> {
    fn run(&self, input: &mut Input) -> io::Result<()> {
        while !self.state.is_stopped() {
            let mut needs_sync = false;
            while let Some(request) = input.next()? {
                needs_sync |= self.handle(request);
            }
            if needs_sync && let Slot::Served(served) = &*self.state.slot.read() {
                send(self.state, served, served.sync(), None);
            }
            self.connection.receive(input)?;
        }
        Ok(())
    }

    /// Returns whether something waits for the WAL.
    fn handle(&self, request: Request) -> bool {
        // Heartbeats, gossip and health checks go on while a cluster is idle.
        match &request {
            Request::Heartbeat { .. }
            | Request::Message {
                message: ToNode::Summary(_) | ToNode::Confirm { .. },
                ..
            } => {}
            _ => self.state.backoff.note_activity(),
        }
        if let Request::Configure(manifest)
        | Request::Review(manifest)
        | Request::Assign { manifest, .. } = &request
            && let Slot::Served(served) = &*self.state.slot.read()
            && manifest.cluster == served.identity.cluster
            && !review(self.state, served, manifest)
        {
            return false;
        }
        if let Request::Assign {
            replaces,
            identity,
            manifest,
        } = &request
        {
            self.state.assign(*replaces, *identity, manifest.clone());
        }
        let slot = self.state.slot.read();
        match (request, &*slot) {
            (Request::Message { to, from, message }, Slot::Served(served))
                if to == served.identity && !is_premature(served, &message) =>
            {
                return self.on_message(served, from, message);
            }
            (Request::Message { .. }, _) => return false,
            (Request::Call { to, id, work }, _) => {
                self.state.work.push(Work {
                    connection: self.connection.clone(),
                    to,
                    id,
                    request: work,
                    is_canceled: self.calls.add(id),
                });
                return false;
            }
            (Request::Cancel(id), _) => {
                self.calls.cancel(|open| open == id);
                return false;
            }
            (Request::Configure(manifest), Slot::Served(served))
                if manifest.cluster == served.identity.cluster =>
            {
                let mut host = served.host.lock();
                let mut peers = served.peers.lock();
                if manifest.version > peers.version() {
                    host.configure(&manifest);
                }
                drop(host);
                peers.configure(manifest, served.identity.node, &self.state.dialer);
            }
            (
                Request::Heartbeat {
                    writer: Some(writer),
                },
                Slot::Served(served),
            ) if writer.cluster == served.identity.cluster => {
                self.on_heartbeat(served, writer);
            }
            (
                Request::Vouch {
                    crashed,
                    epoch,
                    ends,
                },
                Slot::Served(served),
            ) if crashed == served.opening => {
                if let Some(node) = served.host.lock().nodes.get_mut(&served.identity.node) {
                    node.vouch(epoch, ends);
                }
            }
            _ => {}
        }
        let report = Response::Report(self.state.report(&slot));
        self.connection.send_all(&Frame::new(&report));
        false
    }

    fn on_heartbeat(&self, served: &Served, writer: WriterState) {
        let (mut host, epoch) = (served.host.lock(), writer.epoch);
        if epoch >= served.promised(&host) {
            served.refill_limit.lock().bytes_per_s = Some(writer.refill_bytes_per_s);
        }
        let node = host.nodes.get_mut(&served.identity.node);
        if let Some(node) = node.filter(|it| (it.installed, it.promised) == (epoch, epoch)) {
            node.raise_vdl_hint(writer.vdl);
            (self.state.background_bytes_per_s)
                .store(writer.background_bytes_per_s, Ordering::Relaxed);
        }
    }

    fn on_message(&self, served: &Served, from: Caller, message: ToNode) -> bool {
        match &message {
            ToNode::Hydrate { .. } | ToNode::PutBlob { .. } => {
                served.refill_limit.lock().charge(&message)
            }
            ToNode::Compared {
                mismatch: Some(fault @ Mismatch::Unreadable(_)),
                ..
            } => self.state.events.warn(fault),
            _ => {}
        }
        let is_from_peer = matches!(
            message,
            ToNode::Answer(..)
                | ToNode::Hydrate { .. }
                | ToNode::Compared { .. }
                | ToNode::Replicate { .. }
                | ToNode::Patch { .. }
        );
        let is_new_epoch = match &message {
            ToNode::Fence { epoch, .. } | ToNode::Install { epoch, .. } => {
                *epoch > served.promised(&served.host.lock())
            }
            _ => false,
        };
        let writes_states = matches!(message, ToNode::Settle { .. } | ToNode::Release { .. });
        let _background =
            (is_from_peer || is_new_epoch || writes_states).then(|| served.background.lock());
        let (blob_bytes, writing) = match &message {
            ToNode::PutBlob { blob, .. } => match self.admit(served, blob) {
                None => return false,
                writing => (blob.bytes(), writing),
            },
            _ => (0, None),
        };
        (served.arriving_bytes).fetch_add(blob_bytes, Ordering::Relaxed);
        let (mut outs, mut next, mut needs_sync) = (Vec::new(), Some(message), false);
        while let Some(message) = next.take() {
            let mut host = served.host.lock();
            let Some(task) = host.dispatch(served.identity.node, from, message, &mut outs) else {
                needs_sync = host.has_pending();
                break;
            };
            drop(host);
            // Those states count on records that only the WAL has, so a loss of its end must not go unnoticed.
            if writes_states && let Err(error) = served.mark(&self.state.directory, true) {
                served.fail(&mut served.host.lock(), error);
                break;
            }
            outs.extend(task());
            if let Some(Out::Failed(error)) = outs.last() {
                served.needed_bytes.fetch_max(blob_bytes, Ordering::Relaxed);
                served.fail(&mut served.host.lock(), error);
            }
            next = Out::take_again(&mut outs);
        }
        drop(writing);
        if is_from_peer {
            outs.extend(served.sync());
        }
        send(self.state, served, outs, Some(self.connection));
        (served.arriving_bytes).fetch_sub(blob_bytes, Ordering::Relaxed);
        needs_sync && !is_from_peer
    }

    /// Returns the lock under which the blob is written, or `None` if the node refuses it.
    ///
    /// A load must leave a reserve on the disk. A blob that the log refers to may use it, because the copy cannot
    /// advance without that blob. If even that fails, so does the node, and a spare replaces it.
    fn admit<'a>(&self, served: &'a Served, blob: &Blob) -> Option<MutexGuard<'a, ()>> {
        let writing = served.blobs.lock();
        let is_wanted = served.wanted_blobs.lock().remove(&blob.id);
        let fits = || (self.state.directory.free_bytes()).is_none_or(|free| blob.fits_in(free));
        let is_stored = || {
            let store = |host: &Host| host.nodes.get(&served.identity.node)?.store.clone();
            let store = store(&served.host.lock());
            store.is_some_and(|store| store.has_blob(blob.id))
        };
        if is_wanted || fits() || is_stored() {
            return Some(writing);
        }
        // The writer learns the reason from the next report.
        (self.state.events).warn("no space left for the pages of a load; free some space");
        None
    }
}

/// Sends what a host has put out. The answer to a read goes back on the connection of its `request`.
pub(super) fn send(state: &State, served: &Served, outs: Vec<Out>, request: Option<&Connection>) {
    let mut replies: Vec<(u64, Frame)> = Vec::new();
    for out in outs {
        match out {
            Out::Reply(reply) => {
                let is_read = reply.message.read().is_some();
                let instance = reply.to.instance;
                match (Frame::new(&Response::Reply(reply)), request) {
                    (Ok(frame), Some(connection)) if is_read => connection.send(&frame),
                    (Ok(frame), _) => replies.push((instance, frame)),
                    (Err(error), _) => state.events.warn(error),
                }
            }
            Out::Peer { to, from, message } => {
                if let ToNode::WantBlob { blob, .. } = &message {
                    served.wanted_blobs.lock().insert(*blob);
                }
                let route = served.peers.lock().route(to);
                let admitted = served.refill_limit.lock().admit(to, message);
                if let Some((route, message)) = route.zip(admitted) {
                    route.send(from, message);
                }
            }
            Out::Violation(fault) => state.events.warn(fault),
            Out::Again(_)
            | Out::Failed(_)
            | Out::Unreadable(_)
            | Out::Refused(_)
            | Out::Note(_) => {}
        }
    }
    for same in replies.chunk_by(|a, b| a.0 == b.0) {
        let connection = state.instances.lock().get(&same[0].0).cloned();
        connection.inspect(|it| it.send_all(same.iter().map(|(_, frame)| frame)));
    }
}
