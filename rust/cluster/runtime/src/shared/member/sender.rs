//! Sends a member's messages over its connection to the owner (the link). If this process is the owner, the calling
//! thread can run a lock request directly instead.

use std::sync::{Arc, Weak};

use aurora_engine::{DirectRequest, LockChannel, LockRequest};
use aurora_instance::instance::Instance;
use parking_lot::RwLock;

use crate::shared::message::ToOwner;
use crate::shared::owner::own_link::OwnLink;
use crate::shared::socket::{Outbox, Socket};

/// Sends on the current link. Messages are dropped while there is no link.
#[derive(Default)]
pub(super) struct Sender(pub RwLock<Option<Arc<Route>>>);

/// The member's sending end of one link.
pub(super) struct Route {
    pub outbox: Arc<Outbox>,
    /// The in-process shortcut that bypasses the socket. Set only if this process is the owner.
    pub own: Option<OwnLink>,
    /// The member's engine. The reference is weak because the engine holds the sender.
    member: Weak<Instance>,
}

impl Route {
    pub fn new(socket: Arc<Socket>, own: Option<OwnLink>, member: &Arc<Instance>) -> Route {
        Route {
            outbox: Outbox::new(socket),
            own,
            member: Arc::downgrade(member),
        }
    }

    pub fn send(&self, message: &ToOwner) {
        if let (Some(own), ToOwner::Lock(_) | ToOwner::Commit(_)) = (&self.own, message) {
            own.note_sent();
        }
        self.outbox.put(message);
        self.outbox.flush();
    }
}

impl Sender {
    pub fn send(&self, message: &ToOwner) {
        if let Some(route) = &*self.0.read() {
            route.send(message);
        }
    }

    /// Returns the current link, if the calling thread may bypass the socket and run its commit in the owner directly.
    pub fn direct_route(&self, is_large: bool) -> Option<Arc<Route>> {
        let is_direct = |route: &&Arc<Route>| {
            route
                .own
                .as_ref()
                .is_some_and(|own| own.is_direct(is_large))
        };
        self.0.read().as_ref().filter(is_direct).cloned()
    }
}

impl LockChannel for Sender {
    fn send(&self, request: LockRequest) {
        if let Some(route) = &*self.0.read() {
            match route.own.as_ref().filter(|own| own.is_direct(false)) {
                Some(own) => own.serve_lock(request),
                None => route.send(&ToOwner::Lock(request)),
            }
        }
    }

    fn take_directly(&self, request: &DirectRequest) -> bool {
        self.0.read().as_ref().is_some_and(|route| {
            let own = route.own.as_ref().zip(route.member.upgrade());
            own.is_some_and(|(own, member)| own.take(request, member.published()))
        })
    }
}
