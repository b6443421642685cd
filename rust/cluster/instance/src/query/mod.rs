//! Parallel query and ordered scans.

pub mod batch_size;
pub mod fold;
mod group_partitions;
pub mod head;
mod hedge;
pub mod leaf_batches;
pub mod long_reads;
pub mod on_servers;
pub mod ordered;
pub mod ordered_pages;
pub(crate) mod partition;
pub mod pushdown;
pub mod rows_on_servers;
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
