//! The protocol between the *owner* of a shared cluster and its *members*. The runtime runs it over sockets and threads,
//! and the simulator over its network.
//!
//! ```text
//!   member                                        owner
//!   MemberState ── ToOwner ──────── link ───────> Peer ── PeerCommit ── Batch
//!               <─ ToMember ───────────────────── Hub, which has all peers and the feed
//! ```
//!
//! | Module | Job |
//! |---|---|
//! | `message` | the messages and their frames |
//! | `ports` | what both sides need from their driver: a send queue, shared counters and an error type |
//! | `hub` | the owner's list of members: admission, the feed, heartbeats and dismissal |
//! | `election` | the ranks of the members, and when each tries to become the owner |
//! | `serve` | the requests on one link: locks, commits and their outcomes |
//! | `replies` | answers commits and syncs once they are durable |
//! | `volume` | a member's mirror of the owner's LSNs |
//! | `state` | the member's side: follows the feed, catches up, and returns after a change of owner |
//!
//! - A *link* is a member's long-lived, ordered connection to the owner.
//! - The *position* is a counter of the feed's progress, which the owner publishes. A member that has applied the feed
//!   up to it has every acknowledged commit [18].
//! - A *sync* asks the owner for the feed up to now. Its *ticket* is its sequence number.

mod election;
mod hub;
mod message;
mod ports;
mod replies;
mod serve;
mod state;
mod volume;

pub use election::{Candidacy, FirstCandidacy, rank_delay};
pub use hub::{Hub, HubConfig, Limits, Newcomer, Peer};
pub use message::{
    Frame, Hello, MemberRole, ProcessKind, Profile, RejoinState, SyncRequest, ToMember, ToOwner,
    Welcome, check_length, decode, frame_of, malformed,
};
pub use ports::{Counters, LinkError, Outlet, OwnerProcess, sendable};
pub use replies::{Batch, Replier, ReplyQueue};
pub use serve::{Lane, Lease, PeerCommit, Progress, Served, check_read_point};
pub use state::{Applied, Connection, Link, MemberProcess, MemberState, SyncWait, Uplink};
pub use volume::FollowedVolume;
