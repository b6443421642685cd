//! Transactions that run in one process and commit in another.
//!
//! ```text
//!   follower                                   sequencer
//!   reads its own pool       <── the feed ──   numbers every MTR
//!   locks a row              ── request ──>    the one lock table; the reply follows the feed
//!   validates up to its LSN  ── write set ─>   validates from there to the head, applies, numbers
//! ```
//! Both sides keep a conflict index from the same feed. So a transaction needs no state in the sequencer but its
//! locks, and it survives a hand-over.

pub(crate) mod admission;
pub(crate) mod follower;
pub(crate) mod forwarder;
pub(crate) mod publisher;
pub(crate) mod sequencer;
pub(crate) mod write_set;
