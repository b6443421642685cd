//! Lets several processes use one cluster.
//!
//! ```text
//!   process A                          process B
//!   Member                             Member: its own engine and buffer pool
//!     │        owner.sock                 │  one link:  the feed <──, locks and commits ──>
//!     │    Owner <────────────────────────┘  calls:     pages, DDL, loads, status
//!     └──────┴─ Cluster: storage nodes and sequencer
//! ```
//! Every handle is a [`member::Member`], even in the process that holds the directory lock, which additionally runs an
//! [`owner::Owner`]. That member works on the sequencer itself. Handles stay valid when the owner changes.
//!
//! [`aurora_engine::member`] has the protocol of a link, and the election. This module gives them sockets, threads and
//! clocks.
//!
//! In a distributed cluster the owner is the holder of the writer's lease, and each connection is a tunnel over TLS.
//!
//! | module | job |
//! |---|---|
//! | `socket` | the Unix socket, frames, and queues that never block a sender |
//! | `presence` | the owner's counters (feed position, member ids), which local members read from shared memory |
//! | `settings` | cluster-wide options, which a member must not contradict and the next owner inherits |
//! | `ranking` | when an owner gives way to a better one |
//! | `message` | what the processes tell each other beyond the protocol, and their calls |
//! | `owner` | runs the links of members, serves their calls, and hands over |
//! | `member` | follows the owner, forwards commits, and takes over |
//!
//! Terms:
//!
//! - The *sequencer* is the owner's engine. It holds the locks and assigns the LSNs of all commits.
//! - A *link* is a member's long-lived connection to the owner. A *call* is a request on a separate connection.
//! - The *feed* is the stream of MTRs and timeline changes that keeps each member's buffer pool current.
//! - A *hand-over* is a planned change of owner. A member's *rank* is its place in the failover order.
//! - A number in brackets, such as [18], refers to `docs/design/invariants.md`.

pub(crate) mod member;
mod message;
pub(crate) mod owner;
mod presence;
mod ranking;
mod settings;
mod socket;
