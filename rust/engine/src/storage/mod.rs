//! Pages as data structures: B+trees, overflow chains and extents, and the MTR that changes them.

pub(crate) mod btree;
pub(crate) mod calls;
pub(crate) mod combine;
pub(crate) mod deferred;
pub(crate) mod edit;
pub(crate) mod effects;
pub(crate) mod extents;
pub(crate) mod free_space;
pub(crate) mod mtr;
pub(crate) mod overflow;
pub(crate) mod parts;
pub(crate) mod row;
pub(crate) mod staging;
