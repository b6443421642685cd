//! A scan cut into scans of ranges of the key, for readers that work beside each other.

use std::ops::Bound;

use aurora_engine::{RangeSpec, Txn};
use aurora_page::KeyBuf;
use pyo3::prelude::*;

use crate::db::interruptible;
use crate::exceptions::invalid_option;
use crate::query::scan::Scan;
use crate::table::index::Order;

impl Scan {
    /// Scans of ranges of the key that make up this one, of about as many pages each.
    pub fn split(&self, py: Python<'_>, n: usize) -> PyResult<Vec<Scan>> {
        let refused =
            |expected: &str, got: &str| Err(invalid_option(py, "partitions", expected, got));
        if n == 0 {
            return refused("at least one part", "0");
        }
        if self.query().is_collected() || self.query().limit.is_some() {
            let expected =
                "a scan without groups, sort or limit: they are of all rows, not of a part";
            return refused(expected, "one of them");
        }
        let Order::Key = &self.order else {
            return refused("a scan of a table", "one of an index");
        };
        let changes = self
            .core
            .step(py, |_, _, txn: &mut Txn| Ok(txn.changes()))?;
        if changes > 0 {
            return refused(
                "a scan of what was committed",
                "one with changes of its own",
            );
        }
        let cluster = self.core.db.cluster(py)?;
        let table = &self.table.get().table;
        let at = self
            .core
            .step(py, |_, _, txn: &mut Txn| Ok(txn.snapshot()))?;
        let keys = interruptible(py, |interrupt| cluster.split_keys(table, at, n, interrupt))?;
        let mut ends: Vec<Bound<KeyBuf>> = keys.into_iter().map(Bound::Excluded).collect();
        ends.push(Bound::Unbounded);
        let mut low = Bound::Unbounded;
        let mut parts = Vec::with_capacity(ends.len());
        for end in ends {
            let next = match &end {
                Bound::Excluded(key) => Bound::Included(key.clone()),
                _ => Bound::Unbounded,
            };
            let mut part = self.with(py, self.query().clone());
            part.spec = within(&self.spec, low, end);
            parts.push(part);
            low = next;
        }
        Ok(parts)
    }
}

/// A range within another: from `low`, included, to `high`, left out. A bound of the other may be the first values of keys.
fn within(spec: &RangeSpec, low: Bound<KeyBuf>, high: Bound<KeyBuf>) -> RangeSpec {
    let mut part = spec.clone();
    if let Bound::Included(key) = low {
        let later = match &spec.low {
            Bound::Unbounded => true,
            Bound::Included(bound) => key > *bound,
            // All keys that begin so are left out.
            Bound::Excluded(bound) => key > *bound && !key.starts_with(bound),
        };
        if later {
            part.low = Bound::Included(key);
        }
    }
    if let Bound::Excluded(key) = high {
        let earlier = match &spec.high {
            Bound::Unbounded => true,
            Bound::Excluded(bound) => key < *bound,
            Bound::Included(bound) => key < *bound || key.starts_with(bound),
        };
        if earlier {
            part.high = Bound::Excluded(key);
        }
    }
    part
}
