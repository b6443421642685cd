//! Handles the requests that arrive, and sends what the node puts out.

use std::sync::atomic::Ordering;

use crate::message::{Out, ToNode};
use crate::storage_server::messages::Serving;
use crate::storage_server::review::{is_premature, review};
use crate::storage_server::served::Served;
use crate::storage_server::{Slot, StorageServer};
use crate::wire::{Called, Request, Response, WriterState};

/// Sends a response on the connection that a request came from.
type Respond<'r> = &'r dyn Fn(Response);

impl StorageServer {
    /// Handles a request. Returns whether an answer waits for [`StorageServer::sync`], which the requests that arrive
    /// together should share.
    ///
    /// It refuses a [`Request::Call`]. A caller with threads for those runs them over [`StorageServer::node`] instead.
    pub fn handle(&self, request: Request, respond: Respond<'_>) -> bool {
        // Heartbeats, gossip and health checks go on while a cluster is idle.
        match &request {
            Request::Heartbeat { .. }
            | Request::Message {
                message: ToNode::Summary(_) | ToNode::Confirm { .. },
                ..
            } => {}
            _ => self.env.note_activity(),
        }
        if let Request::Configure(manifest)
        | Request::Review(manifest)
        | Request::Assign { manifest, .. } = &request
            && let Slot::Served(served) = &*self.slot.read()
            && manifest.cluster == served.identity.cluster
            && !review(self, served, manifest)
        {
            return false;
        }
        if let Request::Assign {
            replaces,
            identity,
            manifest,
        } = &request
        {
            self.assign(*replaces, *identity, manifest.clone());
        }
        let slot = self.slot.read();
        match (request, &*slot) {
            (Request::Message { to, from, message }, Slot::Served(served))
                if to == served.identity && !is_premature(served, &message) =>
            {
                if matches!(message, ToNode::Hydrate { .. } | ToNode::PutBlob { .. }) {
                    served.refill_limit.lock().charge(&message);
                }
                let send = |outs| send(self, served, outs, Some(respond));
                return Serving(self, served).on_message(from, message, send);
            }
            (Request::Message { .. } | Request::Cancel(_), _) => return false,
            (Request::Call { id, .. }, _) => {
                respond(Response::Called(id, Called::Refused));
                return false;
            }
            (Request::Configure(manifest), Slot::Served(served))
                if manifest.cluster == served.identity.cluster =>
            {
                let mut host = served.server.host.lock();
                let mut peers = served.peers.lock();
                if manifest.version > peers.version() {
                    host.configure(&manifest);
                }
                drop(host);
                peers.configure(manifest, served.identity.node, &*self.env);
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
                if let Some(node) = served
                    .server
                    .host
                    .lock()
                    .nodes
                    .get_mut(&served.identity.node)
                {
                    node.vouch(epoch, ends);
                }
            }
            _ => {}
        }
        respond(Response::Report(self.report(&slot)));
        false
    }

    /// Writes what was accepted to the WAL, and sends the answers that waited for it.
    pub fn sync(&self) {
        if let Slot::Served(served) = &*self.slot.read() {
            send(self, served, Serving(self, served).sync_or_stop(), None);
        }
    }

    fn on_heartbeat(&self, served: &Served, writer: WriterState) {
        let (mut host, epoch) = (served.server.host.lock(), writer.epoch);
        if epoch >= served.server.promised(&host) {
            served.refill_limit.lock().bytes_per_s = Some(writer.refill_bytes_per_s);
        }
        let node = host.nodes.get_mut(&served.identity.node);
        if let Some(node) = node.filter(|it| (it.installed, it.promised) == (epoch, epoch)) {
            node.raise_vdl_hint(writer.vdl);
            (self.background_bytes_per_s).store(writer.background_bytes_per_s, Ordering::Relaxed);
        }
    }
}

/// Sends what a host has put out. The answer to a read goes back on the connection of its request.
pub(super) fn send(
    storage: &StorageServer,
    served: &Served,
    outs: Vec<Out>,
    respond: Option<Respond<'_>>,
) {
    let mut replies = Vec::new();
    for out in outs {
        match out {
            Out::Reply(reply) => {
                assert_eq!(
                    (reply.node, reply.incarnation),
                    (served.identity.node, served.identity.incarnation),
                    "[20] an answer names another node than the request did"
                );
                match respond.filter(|_| reply.message.read().is_some()) {
                    Some(respond) => respond(Response::Reply(reply)),
                    None => replies.push(reply),
                }
            }
            Out::Peer { to, from, message } => {
                let route = served.peers.lock().route(to);
                let admitted = served.refill_limit.lock().admit(to, message);
                if let Some((route, message)) = route.zip(admitted) {
                    route.send(from, message);
                }
            }
            Out::Violation(fault) => storage.env.on_violation(&fault),
            Out::Again(_)
            | Out::Failed(_)
            | Out::Unreadable(_)
            | Out::Refused(_)
            | Out::Note(_) => {}
        }
    }
    if !replies.is_empty() {
        storage.env.reply(replies);
    }
}
