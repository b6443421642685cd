//! The cluster's metadata on disk: directory layout and the replicated manifest.

pub(crate) mod clean_shutdown;
pub(crate) mod create_cleanup;
pub(crate) mod deferred_sync;
pub(crate) mod etcd_store;
pub(crate) mod layout;
pub(crate) mod manifest_store;
pub(crate) mod mounts;
pub(crate) mod path_overlap;
pub(crate) mod placement;
pub(crate) mod wal_layout;

/// The manifest's setting that has what a backtrack keeps, while the backtrack is incomplete.
pub(crate) const KEPT_KEY: &str = "kept-by-backtrack";
