//! Drives the storage nodes: machines with a disk, a WAL, copies and page stores.

pub mod accept;
pub mod blobs;
pub(crate) mod gossip;
pub(crate) mod late_fence;
pub mod machine;
pub mod node;
pub(crate) mod repair;
pub(crate) mod tails;
pub(crate) mod wals;
