//! Repair of corrupt, lost and unresponsive nodes.

mod concurrent_faults;
mod corruption;
mod degraded_quorum;
mod hung_nodes;
mod node_rebuild;
mod yielding;
