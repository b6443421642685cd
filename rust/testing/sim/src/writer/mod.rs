//! Drives recovery and the writer of a volume.

pub(crate) mod appended;
pub(crate) mod backtrack;
mod in_place;
mod in_process;
pub mod instance;
pub(crate) mod loads;
pub(crate) mod questions;
pub mod random_mtrs;
pub(crate) mod rebalance;
pub(crate) mod rebuilds;
pub(crate) mod servers;
mod shrink;
pub mod volume;
