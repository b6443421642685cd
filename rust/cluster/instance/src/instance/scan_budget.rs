//! The memory budget of the scan cache.
//!
//! Unless it has its own budget, the cache borrows the memory that the writer's buffer pool does not use. So one
//! setting bounds both, and a query never evicts a page that transactions use.

use crate::instance::set::Instances;

/// The budget when the buffer pool is full. It is enough for small tables that are joined repeatedly.
const BUDGET_BYTES_MIN: usize = 4 << 20;

impl Instances {
    /// Registers a new scan with the scan cache, and returns the scan's id.
    pub(crate) fn begin_scan(&self) -> u64 {
        self.scans.begin(self.scan_budget())
    }

    /// Shrinks the scan cache as the buffer pool grows.
    pub fn resize_scan_cache(&self) {
        if self.storage.options.scan_cache_bytes.is_none() && self.scans.bytes() > BUDGET_BYTES_MIN
        {
            self.scans.fit(self.scan_budget());
        }
    }

    fn scan_budget(&self) -> usize {
        let unused = || {
            let pool = self.writer().cache_stats();
            pool.bytes_max
                .saturating_sub(pool.bytes)
                .max(BUDGET_BYTES_MIN as u64)
        };
        let room = self.storage.options.scan_cache_bytes.unwrap_or_else(unused);
        usize::try_from(room).unwrap_or(usize::MAX)
    }
}
