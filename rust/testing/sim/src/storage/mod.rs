//! Drives the storage nodes of `aurora-node` on machines with a faulty disk.

pub mod blobs;
pub mod machine;
mod merges;
mod observe;
pub(crate) mod repair;
pub(crate) mod server;
pub(crate) mod tails;
pub(crate) mod wals;
