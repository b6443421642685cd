//! A storage node that is reached by messages: request in, response out.
//!
//! ```text
//!   StorageServer   the node of one directory: assignment, reports, reviews, peers, the rounds of upkeep
//!     NodeServer    a host that threads share: the order of its locks, syncs and checkpoints
//!       Host        one WAL and its nodes
//!
//!   ToNode ──> Host::dispatch ──> Out::Reply, Out::Peer
//!                   │ accepted records, fences and installs wait
//!                   └──> Host::begin_sync ──> Group::append (WAL, fsync) ──> Host::finish_sync ──> acknowledgements [8]
//! ```
//!
//! The crate has no clock, threads, sockets or randomness, and its only I/O goes through a
//! [`Disk`](aurora_store::Disk). `aurora-net` drives a [`StorageServer`], an embedded cluster a [`NodeServer`] for each
//! disk, and the simulator both. Any message may be lost, repeated or delayed: senders repeat what is not answered.
//!
//! A module imports only from those listed before it.
//!
//! | Module | Role |
//! |---|---|
//! | `codec` | serde adapters for pages and shared values |
//! | `policy` | how a node spends its background I/O |
//! | `schedule` | when nodes flush, compact and scrub |
//! | `comparison` | comparing received pages with those of a second peer |
//! | `message` | what instances and nodes tell each other |
//! | `asking` | how often a copy asks its peers for the same data |
//! | `states` | writing the states of copies, in order |
//! | `node` | one node: its page store, its copies and the epochs that bind it |
//! | `replay` | restoring its copies after a restart |
//! | `node_files` | opening and creating a node of an embedded cluster |
//! | `suspicion` | whether it holds commits that a recovery has missed |
//! | `host` | one WAL and the nodes that write to it; handles the messages |
//! | `node_server` | a host that several threads may call at once |
//! | `corruption` | the scrub, and the repair of corrupt data from peers |
//! | `space` | measuring disk space and history |
//! | `refill_limit` | the rate at which a storage server refills its copies |
//! | `wire` | the frames of a connection, with those that manage a storage server |
//! | `testimony` | what a node tells when the manifest is lost |
//! | `directory` | the files of a storage server |
//! | `storage_server` | a storage server without its sockets, threads and clock |

#![forbid(unsafe_code)]

mod asking;
mod codec;
mod comparison;
mod corruption;
mod directory;
mod host;
mod message;
mod node;
mod node_files;
mod node_server;
pub mod policy;
mod refill_limit;
mod replay;
pub mod schedule;
mod space;
mod states;
mod storage_server;
mod suspicion;
mod testimony;
#[cfg(test)]
mod testing;
pub mod wire;

pub use aurora_store::CommitPoint;
pub use comparison::{ForEach, Mismatch, PartDigest, PartId};
pub use corruption::{CorruptionRepair, LastResort, Obstacle, RepairRound};
pub use directory::{Directory, Found, Marks, Seed, Sizes, Unlock};
pub use host::blobs::reference;
pub use host::log::Group;
pub use host::upkeep::Checkpoint;
pub use host::{Host, HostConfig, Task};
pub use message::{
    Blob, Caller, CommitQuery, FoundCommit, HostError, NoPage, Out, PageRequest, Pages, ReadPoint,
    Reply, Scanned, ToInstance, ToNode, referred_to,
};
pub use node::{Node, must_store_new_copy};
pub use node_files::{NodeFiles, OpenNode, node_config};
pub use node_server::NodeServer;
pub use refill_limit::RefillLimit;
pub use space::{DiskUsage, HistoryMeter};
pub use states::{FrozenNode, States};
pub use storage_server::{
    Environment, LocalNode, NodeView, PeerLink, Rounds, StorageServer, collected_bytes_per_s,
};
pub use suspicion::{DISCARDED_PREFIX, DISCARDING, SuspectedLoss, discarded_in};
pub use testimony::Testimony;
