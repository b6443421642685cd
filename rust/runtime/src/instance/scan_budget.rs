//! The memory budget of the scan cache.
//!
//! Unless they were given a budget of their own they borrow what the writer's buffer pool does not use. So one number bounds both, and
//! a query never takes a page from transactions.

use crate::instance::set::Instances;

/// Beside a pool that is full: enough for the small tables that are joined again and again.
const BUDGET_BYTES_MIN: usize = 4 << 20;

impl Instances {
    /// A scan begins: its number in the cache.
    pub(crate) fn begin_scan(&self) -> u64 {
        self.scans.begin(self.scan_budget())
    }

    /// Has scans give back what the pool has come to use.
    pub(crate) fn fit_scan_cache(&self) {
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
