//! Keeps the backup of a running cluster up to date. Two threads write its objects:
//!
//! ```text
//!   aurora-backup   each interval: new records --> log/...; changes --> manifests/N+1; garbage collection
//!   aurora-base     when a base is due: the layers of nodes that together hold the volume --> base/...
//! ```

pub(crate) mod access;
mod base;
pub(crate) mod claim;
pub(crate) mod disputes;
mod driver;
pub(crate) mod home;
pub(crate) mod lineage;
pub(crate) mod progress;
pub(crate) mod setting;
pub(crate) mod source;
pub(crate) mod state;
pub(crate) mod uploader;
pub(crate) mod wait;
