//! A storage node that is reached by messages: request in, response out.
//!
//! ```text
//!   ToNode ──> Host::handle ──> Out::Reply, Out::Peer
//!                   │ accepted records, fences and installs wait
//!                   └──> Host::begin_sync ──> Group::append (WAL, fsync) ──> Host::finish_sync ──> acknowledgements [8]
//! ```
//!
//! The crate has no clock, threads, sockets or randomness, and its only I/O goes through a
//! [`Disk`](aurora_store::Disk). The storage server in `aurora-net` and the simulator drive the same
//! code. Any message may be lost, repeated or delayed: senders repeat what is not answered.
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `codec` | serde adapters for pages and shared values |
//! | `message` | what instances and nodes tell each other |
//! | `asking` | how often a copy asks its peers for the same data |
//! | `node` | one node: its page store, its copies and the epochs that bind it |
//! | `replay` | restoring its copies after a restart |
//! | `host` | one WAL and the nodes that write to it; handles the messages |
//! | `wire` | the frames of a connection, with those that manage a storage server |
//! | `directory` | the files of a storage server |

mod asking;
mod codec;
mod directory;
mod host;
mod message;
mod node;
mod replay;
pub mod wire;

pub use aurora_store::CommitPoint;
pub use directory::{Directory, Found, Marks, Seed};
pub use host::blobs::{reference, referred_to};
pub use host::log::Group;
pub use host::upkeep::{Checkpoint, compact};
pub use host::{Host, HostConfig, HostError, Task};
pub use message::{
    Blob, Caller, CommitQuery, FoundCommit, NoPage, Out, Pages, ReadPoint, Reply, Scanned,
    ToInstance, ToNode,
};
pub use node::Node;
pub use replay::restore_members;
