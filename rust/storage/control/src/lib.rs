//! The control plane's decisions: placement, repair, failover, retention and backup.
//!
//! The caller passes in facts and gets a plan. The crate has no I/O, clock, threads or randomness of its own, so the
//! runtime and the simulator run the same code. Numbers in brackets refer to `docs/design/invariants.md`.
//!
//! # Terms
//!
//! A volume is split into *protection groups* ("groups"), each replicated as six *copies* on different nodes. A copy
//! has every record of its group up to its *SCL*, and every commit up to the *VDL* is durable. A *backtrack* rewinds
//! the volume in place, and *abandons* its current timeline. `aurora_proto` defines the protocol's other terms, and
//! [`backup`] those of backups. In addition:
//!
//! - A *lost* node's data is gone. The node is *rebuilt*: recreated empty, then hydrated from its peers.
//! - An *unreachable* node does not respond, but may return with its data.
//! - A *draining* node is being removed. Its copies move to other nodes.
//! - An *excluded* zone counts towards no quorum during a long outage.
//! - A *move* transfers one copy to another node with two membership changes: begin, then complete or revert.
//! - A *covering set* is a set of nodes that together hold every protection group.
//! - The *owner* is the process that has the cluster open for writing. Its *successor* is the next such process.
//! - A backup consists of *bases* (full backups) and *log ranges* (the records between two LSNs). Its manifest lists
//!   them, and its *eras*: the periods during which each timeline was current.
//! - A node's *load* is its number of copies.
//! - In names, `floor` is the GC horizon, `History` is a timeline, and a `tail` is a log-only copy.
//!
//! # Modules
//!
//! | Module | What it decides |
//! |---|---|
//! | `clock` | which times are unreliable because the wall clock was wrong |
//! | `backup` | the steps of an upload round, and which commit and objects a restore takes |
//! | `covering_sets` | which nodes together hold every protection group |
//! | `branch` | where a clone or a restored volume leaves its parent, and which nodes a clone shares |
//! | `growth` | when the volume gets its next segment |
//! | `health` | how many healthy copies each protection group has |
//! | `liveness` | which disks hang, and which nodes have been unreachable for too long |
//! | `load_balancing` | which instance serves a reader's connection |
//! | `promotion` | when the writer counts as failed, and which replica replaces it |
//! | `retention` | the GC horizon, and which abandoned timelines are kept |
//! | `placement` | which nodes hold a protection group, and what moves when nodes join or leave |
//! | `displaced` | where a copy goes while its zone has too few nodes, and when it returns |
//! | `degraded_quorum` | whether writes need four of six copies, or three of four |
//! | `repair` | the order and back-off of repairs |
//! | `moves` | which copies start to move next, and how moves end |
//! | `backfill` | which nodes need a copy of the abandoned timelines, and which moves wait for that |
//! | `directory_id` | whether a directory is a copy of another |
//! | `nodes` | whether a new node is full or log-only, how a node is removed, and which nodes hold a new group |

#![forbid(unsafe_code)]

pub mod backfill;
pub mod backup;
pub mod branch;
pub mod clock;
mod covering_sets;
pub mod degraded_quorum;
pub mod directory_id;
pub mod displaced;
pub mod growth;
pub mod health;
pub mod liveness;
pub mod load_balancing;
pub mod moves;
pub mod nodes;
pub mod placement;
pub mod promotion;
pub mod repair;
pub mod retention;
#[cfg(test)]
mod testing;

pub use covering_sets::covers;
pub use degraded_quorum::{QuorumChange, next_quorum_change};
pub use placement::{Move, Placement, PlacementError, rebalance};
pub use promotion::{CLASSES, Candidate, Detector, TIER_MAX, choose, class_rank};
pub use repair::sort_by_urgency;
pub use retention::{Roots, collection_floor, timeline_expiry_cutoff_us};
