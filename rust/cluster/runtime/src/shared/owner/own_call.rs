//! Lets the member in the owner's process run a request directly on its own thread, instead of over the socket.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use crate::cluster::Cluster;
use crate::shared::owner::{Owner, Server, Stage};

/// A running in-process call. A hand-over waits for it with the same timeout as for any member's call, and then closes the
/// cluster even if the call is still running.
pub struct OwnCall {
    /// Weak, so that a stalled caller does not keep the server alive after a hand-over.
    server: Weak<Server>,
    cluster: Cluster,
}

impl Owner {
    /// Starts an in-process call. Returns `None` if this owner is handing over.
    pub(in crate::shared) fn own_call(&self) -> Option<OwnCall> {
        self.server.begin_call().then(|| OwnCall {
            server: Arc::downgrade(&self.server),
            cluster: self.cluster().clone(),
        })
    }
}

impl OwnCall {
    /// Returns the owner's cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Whether the owner has stopped or been replaced. Errors from its cluster then do not mean that the member's
    /// handle has failed.
    pub fn has_lost_owner(&self) -> bool {
        let has_left =
            |server: Arc<Server>| server.stage() == Stage::Stopped || server.is_replaced();
        self.server.upgrade().is_none_or(has_left)
    }
}

impl Drop for OwnCall {
    fn drop(&mut self) {
        if let Some(server) = self.server.upgrade() {
            server.publish_durable();
            server.calls.fetch_sub(1, Ordering::SeqCst);
        }
    }
}
