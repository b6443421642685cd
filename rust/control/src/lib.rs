//! Decisions about a cluster, without I/O, clock, threads or randomness: the facts are handed in, a plan comes out.
//!
//! | Module | What it decides |
//! |---|---|
//! | [`backup`] | which objects of a backup a moment needs, and which may be deleted |
//! | [`balance`] | which instance a reader's connection goes to |
//! | [`displaced`] | where a copy goes whose zone has too few nodes left, and when it comes back |
//! | [`geometry`] | whether writes need four of six, or three of four while a zone is away |
//! | [`growth`] | when the volume gets its next segment |
//! | [`health`] | how many healthy copies the groups have, for a status |
//! | [`moves`] | which copies begin to move next, and how moves end |
//! | [`placement`] | which nodes hold a protection group, and what moves when nodes come or go |
//! | [`promotion`] | who is silent for too long, and who becomes the writer |
//! | [`repair`] | what to do about node directories that are gone: at opening, and while running; order, budget and back-off of repairs |
//! | [`retention`] | below which LSN versions may be collected, and which abandoned Histories are kept |
//! | [`silence`] | whose disk hangs, and who has been away for long |

pub mod backup;
pub mod balance;
mod cover;
pub mod displaced;
pub mod geometry;
pub mod growth;
pub mod health;
pub mod moves;
pub mod placement;
pub mod promotion;
pub mod repair;
pub mod retention;
pub mod silence;

pub use cover::covers;
pub use geometry::{Geometry, geometry};
pub use placement::{Move, Placement, PlacementError, rebalance, rebalance_volume};
pub use promotion::{CLASSES, Candidate, Detector, TIER_MAX, choose, class_rank};
pub use repair::{Opening, Policy, Seen, by_need, opening, renewals};
pub use retention::{Roots, collection_floor, forget_before_us};
