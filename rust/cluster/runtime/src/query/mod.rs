//! Parallel query and ordered scans.

pub(crate) mod batch_size;
pub(crate) mod fold;
mod group_partitions;
pub(crate) mod head;
mod hedge;
pub(crate) mod leaf_batches;
pub(crate) mod long_reads;
pub(crate) mod on_servers;
pub(crate) mod ordered;
pub(crate) mod ordered_pages;
pub(crate) mod partition;
pub(crate) mod pushdown;
pub(crate) mod rows_on_servers;
pub(crate) mod scan;
pub(crate) mod spill;
mod spill_blocks;
pub(crate) mod spilled_groups;
pub(crate) mod stats;

use std::sync::Arc;

use crate::instance::set::Instances;
use crate::query::stats::PqCounters;
use crate::storage::Storage;
use crate::volume::EmbeddedVolume;

/// Runs scans against the storage nodes.
pub(crate) struct Query {
    storage: Arc<Storage>,
    volume: Arc<EmbeddedVolume>,
    instances: Arc<Instances>,
    pq: PqCounters,
}

impl Query {
    pub(crate) fn new(storage: Arc<Storage>, instances: Arc<Instances>) -> Query {
        Query {
            volume: storage.volume.clone(),
            storage,
            instances,
            pq: PqCounters::default(),
        }
    }
}
