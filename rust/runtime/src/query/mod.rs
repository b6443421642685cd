//! Parallel query and ordered scans, with their cache and read threads.

pub(crate) mod ordered;
pub(crate) mod ordered_pages;
pub(crate) mod partition;
pub(crate) mod pushdown;
pub(crate) mod read_pool;
pub(crate) mod routing;
pub(crate) mod scan;
pub(crate) mod spill;
pub(crate) mod stats;

use std::sync::Arc;

use crate::instance::set::Instances;
use crate::query::read_pool::ScanHelpers;
use crate::query::stats::PqCounters;
use crate::storage::Storage;
use crate::volume::EmbeddedVolume;

/// Runs scans against the storage nodes.
pub(crate) struct Query {
    storage: Arc<Storage>,
    volume: Arc<EmbeddedVolume>,
    instances: Arc<Instances>,
    scan_helpers: Arc<ScanHelpers>,
    pq: PqCounters,
}

impl Query {
    pub(crate) fn new(storage: Arc<Storage>, instances: Arc<Instances>) -> Query {
        Query {
            volume: storage.volume.clone(),
            storage,
            instances,
            scan_helpers: Arc::default(),
            pq: PqCounters::default(),
        }
    }

    /// Stops the read threads.
    pub(crate) fn close(&self) {
        self.scan_helpers.close();
    }
}
