//! The writer's side of the storage protocol, for nodes that are reached by messages.
//!
//! Time is an argument, and messages are returned instead of sent. The runtime drives this code over
//! TCP, and the simulator drives it over a network that loses, repeats and delays messages.
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `opener` | recovery: fence, plan, and copy until a write quorum has everything [11][12] |
//! | `roster` | after that: whose answers count, and what must be sent again [20] |
//! | `reads` | which copy a read goes to next, and what that copy must have [21] |
//! | `upload` | a blob on its way to a write quorum |
//! | `questions` | whether the writer's epoch is the newest [18], and which commit belongs to a time or an LSN |

mod opener;
mod questions;
mod reads;
mod roster;
mod upload;

pub use opener::{Opener, Patience, Progress};
pub use questions::{CommitSearch, EpochCheck};
pub use reads::{Next, Read, read_point};
pub use roster::Roster;
pub use upload::Upload;

/// A message and the node that it is for.
pub type Send = (aurora_proto::NodeId, aurora_node::ToNode);
