//! Parallel query and ordered scans, with their cache and read threads.

pub(crate) mod cache;
pub(crate) mod cache_budget;
pub(crate) mod ordered;
pub(crate) mod ordered_pages;
pub(crate) mod partition;
pub(crate) mod pushdown;
pub(crate) mod read_pool;
pub(crate) mod routing;
pub(crate) mod runs;
pub(crate) mod scan;
pub(crate) mod spill;
pub(crate) mod stats;
