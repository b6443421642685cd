//! Write forwarding: transactions that run in one process and commit in another.
//!
//! The *sequencer* is the engine that commits for all processes. It runs in the cluster's *owner* process. A *follower*
//! is the engine on which a *member* process runs its transactions. The *feed* is the stream of MTRs and timeline
//! switches from the sequencer to the followers.
//!
//! ```text
//!   follower                                   sequencer
//!   reads its own pool       <── the feed ──   assigns LSNs to every MTR
//!   locks a row              ── request ──>    has the only lock table; replies are ordered with the feed
//!   validates up to its LSN  ── write set ─>   validates against the later commits, then commits
//! ```
//! Both sides keep a conflict index from the same feed. So a transaction needs no state in the sequencer but its locks,
//! and it survives a handover. The member in the owner's process runs on the sequencer itself (`takeover`).

pub(crate) mod admission;
pub(crate) mod follower;
pub(crate) mod forwarder;
mod journal;
pub(crate) mod publisher;
pub(crate) mod row_stream;
pub(crate) mod sequencer;
pub(crate) mod takeover;
pub(crate) mod write_set;
