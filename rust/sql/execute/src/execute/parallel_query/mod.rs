//! Reads through parallel query: which filters and aggregates go to the storage nodes, and how their results become rows.

pub(super) mod batches;
pub(super) mod key_filter;
pub(super) mod push_down;
pub(super) mod push_groups;
pub(super) mod pushed;
