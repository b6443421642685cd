//! Sends a member's messages over its connection to the owner (the link).

use std::sync::Arc;

use aurora_engine::{LockChannel, LockRequest};
use parking_lot::RwLock;

use crate::shared::message::ToOwner;
use crate::shared::socket::Outbox;

/// Sends on the current link. Messages are dropped while there is no link.
#[derive(Default)]
pub(super) struct Sender(pub RwLock<Option<Arc<Outbox>>>);

impl Sender {
    pub fn send(&self, message: &ToOwner) {
        if let Some(outbox) = &*self.0.read() {
            outbox.put(message);
            outbox.flush();
        }
    }
}

impl LockChannel for Sender {
    fn send(&self, request: LockRequest) {
        Sender::send(self, &ToOwner::Lock(request));
    }
}
