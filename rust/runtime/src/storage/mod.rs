//! The volume together with its manifest: page fetches and growth.

pub(crate) mod blob_transfer;
pub(crate) mod covering_sets;
pub(crate) mod fetch;
pub(crate) mod growth;
pub(crate) mod stale_copy;
