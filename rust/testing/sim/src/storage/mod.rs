//! Drives the storage nodes of `aurora-node` on machines with a faulty disk.

pub mod blobs;
pub(crate) mod gossip;
pub mod machine;
mod observe;
pub(crate) mod repair;
pub(crate) mod server;
pub(crate) mod tails;
mod upkeep;
pub(crate) mod wals;
