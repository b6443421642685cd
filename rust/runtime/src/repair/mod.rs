//! Restores redundancy: repairs copies, rebuilds nodes and rebalances them.

pub(crate) mod corruption;
pub(crate) mod degraded_quorum;
pub(crate) mod hung_nodes;
pub(crate) mod hydrate;
pub(crate) mod node_rebuild;
pub(crate) mod rebalance;
pub(crate) mod scheduler;
pub(crate) mod verify;
