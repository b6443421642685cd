//! What a storage server needs of the process that it runs in.

use std::sync::Arc;
use std::time::Duration;

use aurora_proto::Manifest;

use crate::message::Reply;
use crate::node::Node;
use crate::suspicion::SuspectedLoss;
use crate::wire::Request;

/// The clock, the network and the log of a [`StorageServer`](crate::StorageServer). Its methods are called under the
/// server's locks, so they must not call the server or wait for a peer.
pub trait Environment: Send + Sync {
    /// The time since any fixed moment. It never goes back.
    fn now(&self) -> Duration;

    /// A number that no earlier call has returned, in an earlier process either.
    fn unique_number(&self) -> u64;

    /// Starts a link to the server at an address.
    fn link(&self, address: &str) -> Arc<dyn PeerLink>;

    /// Sends answers to the instances that they name.
    fn reply(&self, replies: Vec<Reply>);

    /// Takes a line for the log.
    fn info(&self, line: &str);

    /// Takes a warning for the log.
    fn warn(&self, line: &str);

    /// Takes the news that a sender has broken the protocol, or that two copies differ.
    fn on_violation(&self, fault: &str) {
        self.warn(fault);
    }

    /// Notes that the server has work, so that its upkeep does not rest.
    fn note_activity(&self);

    /// Whether there was no recent activity.
    fn is_idle(&self) -> bool;

    /// Whether the server is stopping. It then opens, creates and erases no node.
    fn is_stopped(&self) -> bool;

    /// Durably puts what a node has into the folder of a loss, or says why it cannot.
    fn keep(&self, node: &Node, manifest: &Manifest, loss: &SuspectedLoss) -> Result<(), String>;
}

/// The way to another storage server. It ends when it is dropped.
pub trait PeerLink: Send + Sync {
    /// Sends a request without waiting. It may be lost.
    fn send(&self, request: Request);

    /// Whether the peer has taken everything that was sent.
    fn is_idle(&self) -> bool;
}
