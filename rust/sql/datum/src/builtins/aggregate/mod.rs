//! Aggregates.

pub(crate) mod basic;
pub(super) mod collect;
pub(super) mod ordered;
pub(super) mod statistics;
