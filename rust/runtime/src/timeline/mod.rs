//! Time travel: branches, backtrack, snapshots and clones.

pub(crate) mod backtrack;
pub(crate) mod branch;
pub(crate) mod clone;
pub(crate) mod clone_links;
