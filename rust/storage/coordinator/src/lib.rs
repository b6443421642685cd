//! The writer's procedures for its volume.
//!
//! Time is an argument. A procedure returns its messages, or acts through a trait that its driver implements. The
//! runtime drives this code with real nodes, and the simulator with a network that loses, repeats and delays messages.
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `clean_shutdown` | the VDL at which the last writer closed the volume |
//! | `manifest_writer` | compare-and-swap of the manifest when answers are lost [4] |
//! | `manifest_recovery` | rebuilding a lost manifest from the nodes' copies |
//! | `opener` | recovery: fence, plan, and copy until a write quorum has everything [11][12] |
//! | `roster` | after that: whose answers count, and what must be sent again [20] |
//! | `reads` | which copy a read goes to next, and what that copy must have [21] |
//! | `dispatch` | which copy scans which pages, and which answers count |
//! | `upload` | a blob on its way to a write quorum |
//! | `questions` | whether the writer's epoch is the newest [18], and which commit belongs to a time or an LSN |
//! | `conversation` | the messages that nodes in the writer's process have yet to get |
//! | `lag` | which of their copies lack records, and from whom those hear |
//! | `catch_up` | the turns in which those copies fetch records and pages |
//! | `membership` | a change of the nodes of groups: moves, and a zone that leaves or rejoins the quorum |
//! | `rebalance` | which of those changes comes next |
//! | `switch` | moving an open volume to a new timeline, as in a backtrack [3] |
//! | `tails` | what log-only copies may drop or skip |
//! | `shrink` | which groups are checked for free extents, and which are released |
//! | `servers` | where the nodes are, on servers or in this process: their reports, heartbeats, spares and recovery |
//! | `rebuild` | putting empty nodes in the place of lost ones |

#![forbid(unsafe_code)]

pub mod catch_up;
pub mod clean_shutdown;
mod conversation;
mod dispatch;
mod lag;
mod manifest_recovery;
mod manifest_writer;
mod membership;
mod opener;
mod questions;
mod reads;
mod rebalance;
mod rebuild;
mod roster;
pub mod servers;
mod shrink;
mod switch;
mod tails;
#[cfg(test)]
mod testing;
mod upload;

pub use conversation::{Conversation, Envelope, Undelivered};
pub use dispatch::{Attempt, Dispatch, Pace, Task};
pub use manifest_recovery::{Doubt, Rebuilt, plan_manifest, rebuild_manifest};
pub use manifest_writer::{ManifestWriter, Register, Written};
pub use membership::{Change, Groups};
pub use opener::Opener;
pub use questions::{CommitSearch, EpochCheck};
pub use reads::{Next, Read, read_point};
pub use rebalance::Rebalancer;
pub use rebuild::{Rebuilder, change_nodes};
pub use roster::{Roster, ends_of};
pub use shrink::{Shrinker, Shrinking};
pub use switch::{LocalVolume, Switch, Unreachable};
pub use tails::{TailFacts, TailTrim, release_point};
pub use upload::Upload;

/// A message and the node that it is for.
pub type Send = (aurora_proto::NodeId, aurora_node::ToNode);
