//! The replication protocol of aurora-engine, as state machines without I/O, clock, threads or randomness.
//!
//! A volume is split into protection groups, each with six *copies* on six storage nodes. One writer assigns LSNs to
//! redo records and sends each record to all copies of its group. A record is durable once a write quorum has it on
//! disk. A *driver* (the runtime or the simulator) does all networking, storage and waiting. It performs every arrow in
//! this picture of a commit:
//!
//! ```text
//!   Volume::append -> Writer::append -> Writer::poll_send -> Copy::receive -> WAL + sync -> Copy::persisted
//!                                       Writer::on_ack <- Ack <----------------------------------'
//!                                         `-> VDL >= the commit's LSN: acknowledged
//! ```
//!
//! The driver's duties are listed at the top of [`copy`], [`writer`], [`gossip`] and [`recovery`]. Numbers in brackets
//! refer to `docs/design/invariants.md`.
//!
//! # Terms
//!
//! | Term | Meaning |
//! |---|---|
//! | Segment | A fixed-size range of the volume's pages. Each protection group stores one. |
//! | Zone | An availability zone. A group normally has two copies in each of three zones. |
//! | Blob | An immutable file of pages, such as those of a bulk load. Records refer to it instead of carrying them. |
//! | MTR, CPL | A mini-transaction (an atomic run of records), and the LSN of its last record. |
//! | SCL | Segment complete LSN: one copy has all of its group's records up to here. |
//! | PGCL | Protection group complete LSN: a write quorum has all of the group's records up to here. |
//! | VCL, VDL | The LSN up to which every group is complete, and the last CPL at or below it. |
//! | VDL hint | The highest VDL that has been reported to a copy. |
//! | LAL | LSN allocation limit: the writer stays within a fixed window above the VDL. |
//! | Back link | The LSN of the previous record in the same group. Back links reveal gaps. |
//! | Epoch, fence | Each new writer has a higher epoch. A fenced copy has promised to reject older epochs. |
//! | Timeline (`History`) | The LSN ranges that are valid. A *branch* truncates it and starts a new range. |
//! | Backtrack | An in-place rewind. It *abandons* the current timeline, and undoing it *resumes* that one. |
//! | Origin | The id of the volume that wrote a record. |
//! | GC horizon (`floor`) | Records and page versions below this LSN may have been garbage collected. |
//! | Hydration | Filling a copy from its peers. |
//! | Incarnation | A node's counter, which rises each time the node is rebuilt. |
//! | Log-only copy | A copy with recent records but no pages. The code calls it a `tail`, as Aurora does. |
//! | A group's tail | The LSN that the group's next record will link back to. |
//!
//! # Modules
//!
//! | Module | Subject |
//! |---|---|
//! | [`quorum`] | node sets and quorum arithmetic |
//! | [`membership`] | a group's nodes, and their online replacement [14] |
//! | [`points`] | the order of VDL, VCL, allocated LSN and LAL [2] |
//! | [`writer`], `group` | LSN assignment, batching, and tracking of PGCL, VCL and VDL [9][10] |
//! | [`answer`] | a copy's replies and persistent state |
//! | [`copy`] | one copy: accepting batches, the SCL, fencing [8][12] |
//! | [`gossip`] | filling gaps from peers |
//! | [`reads`] | choosing the copy that serves a read |
//! | [`manifest`], [`codec`] | the cluster's metadata, changed by compare-and-swap (CAS) [4] |
//! | `feature_level` | which releases can open a volume |
//! | `timelines` | the compact encoding of a manifest's timelines |
//! | `timeline_ref` | which timeline a point is on, and which nodes hold it |
//! | `tails` | log-only copies |
//! | `spread` | volumes with more than six nodes |
//! | `released` | protection groups that are no longer used |
//! | `cut` | where recoveries truncated the log while nodes were unreachable |
//! | [`recovery`], `replicate` | crash recovery and its re-replication jobs [11][12][13] |
//! | [`volume`] | the storage interface of the database engine |

#![forbid(unsafe_code)]

pub mod answer;
pub mod codec;
pub mod copy;
mod cut;
mod feature_level;
pub mod gossip;
mod group;
pub mod manifest;
pub mod membership;
pub mod points;
pub mod quorum;
pub mod reads;
pub mod recovery;
mod released;
mod replicate;
mod spread;
mod tails;
mod timeline_ref;
mod timelines;
pub mod volume;
pub mod writer;

pub use answer::{
    Accepted, Ack, CopyState, FenceTicket, Fresh, Gap, Inventory, Link, Persisted, Refuse,
};
pub use codec::ManifestError;
pub use copy::Copy;
pub use cut::Cut;
pub use feature_level::FeatureLevel;
pub use gossip::{Answer, Ask, Summary};
pub use manifest::{
    Abandoned, ClusterId, EditError, Manifest, MetaError, MetaStore, NewCluster, NodeInfo,
    Snapshot, VolumeState,
};
pub use membership::{Membership, MembershipError, QuorumSlot};
pub use points::Points;
pub use quorum::{NodeId, NodeSet, Quorum};
pub use reads::ReadRouter;
pub use recovery::{Job, Plan, Recovery, RecoveryError, Replacement};
pub use tails::full_copies_complete_lsn;
pub use timeline_ref::TimelineRef;
pub use volume::{AssignedLsns, Refused, Volume};
pub use writer::{PgStart, Writer, WriterStart};
