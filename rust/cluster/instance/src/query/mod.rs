//! Parallel query and ordered scans.
//!
//! If the storage nodes are in this process, `scan` and `ordered` call them directly. Otherwise:
//!
//! ```text
//!   gather, remote_rows ──> link ── ScanRequest ──> a storage server, the owner or a replica ──> run
//!          merge        <──      <── ScanReply ────
//! ```

pub mod batch_size;
pub mod fold;
pub mod gather;
mod group_partitions;
pub mod head;
pub mod leaf_batches;
pub mod link;
pub mod long_reads;
pub mod message;
pub mod on_servers;
pub mod ordered;
pub mod ordered_pages;
pub(crate) mod partition;
pub mod pushdown;
mod remote_rows;
pub mod run;
pub mod scan;
pub mod spill;
mod spill_blocks;
pub mod spilled_groups;
pub mod stats;

use std::sync::Arc;

use aurora_volume::storage::Storage;
use aurora_volume::volume::ClusterVolume;

use crate::instance::set::Instances;
use crate::query::stats::PqCounters;

/// Runs scans against the storage nodes.
pub struct Query {
    storage: Arc<Storage>,
    volume: Arc<ClusterVolume>,
    instances: Arc<Instances>,
    pq: PqCounters,
}

impl Query {
    /// Starts with all counters at zero.
    pub fn new(storage: Arc<Storage>, instances: Arc<Instances>) -> Query {
        Query {
            volume: storage.volume.clone(),
            storage,
            instances,
            pq: PqCounters::default(),
        }
    }
}
