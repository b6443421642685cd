//! Relays the fragments of a member's query to the replicas, and their results back. The owner must relay
//! them because members do not connect to each other.

use std::sync::mpsc::{SyncSender, sync_channel};

use aurora_os::util::random::random_u64;
use aurora_volume::options::MemberRole;
use parking_lot::Mutex;
use rustc_hash::FxHashMap;

use crate::shared::message::{Bytes, Notice};
use crate::shared::owner::{Server, Stage};
use crate::shared::socket::{POLL, Socket};

/// The calls that are waiting for a replica's result, by request id (ticket).
#[derive(Default)]
pub(super) struct Shares(Mutex<FxHashMap<u64, SyncSender<Option<Bytes>>>>);

impl Shares {
    pub fn answer(&self, ticket: u64, result: Option<Bytes>) {
        if let Some(call) = self.0.lock().remove(&ticket) {
            // Ignore a failed send, because the caller may just have cancelled.
            let _ = call.send(result);
        }
    }
}

impl Server {
    /// Returns the names of the replicas, excluding a replica that has become the owner.
    pub(super) fn replicas(&self) -> Vec<String> {
        let peers = self.hub.peers();
        let replicas = (peers.iter()).filter(|peer| {
            peer.profile.role == MemberRole::Replica && peer.session != self.own_session
        });
        replicas.map(|peer| peer.name.clone()).collect()
    }

    /// Sends a fragment to a replica and waits for the result. `None` if the replica rejects it or leaves, or if
    /// `caller` disconnects.
    pub(super) fn share(&self, replica: &str, request: Bytes, caller: &Socket) -> Option<Bytes> {
        let peer = self.hub.peers().into_iter().find(|it| it.name == replica)?;
        // Use a random ticket, so that a late result meant for an earlier owner cannot match it.
        let (ticket, (call, results)) = (random_u64().ok()?, sync_channel(1));
        self.shares.0.lock().insert(ticket, call);
        peer.notify(Notice::RunFragment { ticket, request });
        let mut result = None;
        while result.is_none()
            && !(caller.is_hung_up() || peer.socket.is_closed())
            && self.stage() != Stage::Stopped
        {
            result = results.recv_timeout(POLL).ok();
        }
        if self.shares.0.lock().remove(&ticket).is_some() {
            peer.notify(Notice::CancelFragment(ticket));
        }
        result.flatten()
    }
}
