//! The cluster's metadata on disk: directory layout and the replicated manifest.

pub mod clean_shutdown;
pub mod create_cleanup;
pub(crate) mod deferred_sync;
pub mod etcd_store;
pub mod layout;
pub mod manifest_store;
pub mod mounts;
pub mod path_overlap;
pub mod placement;
pub mod wal_layout;

/// The manifest's setting that has what a backtrack keeps, while the backtrack is incomplete.
pub const KEPT_KEY: &str = "kept-by-backtrack";
