//! Parallel query and ordered scans.

pub(crate) mod fold;
pub(crate) mod head;
pub(crate) mod on_servers;
pub(crate) mod ordered;
pub(crate) mod ordered_pages;
pub(crate) mod pace;
pub(crate) mod partition;
pub(crate) mod pushdown;
pub(crate) mod read_pool;
pub(crate) mod routing;
pub(crate) mod scan;
pub(crate) mod spill;
pub(crate) mod stats;

use std::sync::Arc;

use crate::instance::set::Instances;
use crate::query::read_pool::ReadPool;
use crate::query::stats::PqCounters;
use crate::storage::Storage;
use crate::volume::EmbeddedVolume;

/// Runs scans against the storage nodes.
pub(crate) struct Query {
    storage: Arc<Storage>,
    volume: Arc<EmbeddedVolume>,
    instances: Arc<Instances>,
    read_pool: Arc<ReadPool>,
    pq: PqCounters,
}

impl Query {
    pub(crate) fn new(storage: Arc<Storage>, instances: Arc<Instances>) -> Query {
        Query {
            volume: storage.volume.clone(),
            storage,
            instances,
            read_pool: Arc::default(),
            pq: PqCounters::default(),
        }
    }

    /// Stops the read threads.
    pub(crate) fn close(&self) {
        self.read_pool.close();
    }
}
