//! Splits a scan into key ranges that can be read in parallel.

use std::ops::Bound;

use aurora_engine::RangeSpec;
use aurora_page::KeyBuf;

use crate::admin::SplitKeys;
use crate::error::{Error, Result};
use crate::query::scan::{Order, Scan};
use crate::step::Waiter;

impl Scan {
    /// At most `n` scans of key ranges that together make up this scan, of about equal size.
    pub fn split(&self, waiter: impl Waiter, n: usize) -> Result<Vec<Scan>> {
        let cannot = |what: &str, expected: &str, got: &str| {
            let fault = format!("cannot split {what}");
            Err(Error::misused("partitions", fault, expected, got))
        };
        if n == 0 {
            return Err(Error::invalid("partitions", "at least one part", 0));
        }
        if self.query.is_collected() || self.query.limit.is_some() {
            let what = "a scan with groups, sort or limit, which apply to all of its rows";
            return cannot(what, "a scan without groups, sort or limit", "one of them");
        }
        let Order::Key = &self.order else {
            return cannot(
                "an index scan; scan the table instead",
                "a scan of a table",
                "one of an index",
            );
        };
        let (changes, at) = self.inspect(waiter, |txn| (txn.changes(), txn.snapshot()))?;
        if changes > 0 {
            let what = "a scan in a transaction with uncommitted changes; commit them first";
            return cannot(
                what,
                "a scan of committed rows",
                "one with uncommitted changes",
            );
        }
        let (table, lsn, parts) = (self.table.table.id, at, n);
        let keys = (self.txn.database()).call(waiter, SplitKeys { table, lsn, parts })?;
        let keys = keys.into_iter().map(KeyBuf::from_vec);
        let mut ends: Vec<Bound<KeyBuf>> = keys.map(Bound::Excluded).collect();
        ends.push(Bound::Unbounded);
        let mut low = Bound::Unbounded;
        let mut parts = Vec::with_capacity(ends.len());
        for end in ends {
            let next = match &end {
                Bound::Excluded(key) => Bound::Included(key.clone()),
                _ => Bound::Unbounded,
            };
            let mut part = self.clone();
            part.range = within(&self.range, low, end);
            parts.push(part);
            low = next;
        }
        Ok(parts)
    }
}

/// Intersects a range with `low..high`. The bounds of `spec` may be key prefixes.
fn within(spec: &RangeSpec, low: Bound<KeyBuf>, high: Bound<KeyBuf>) -> RangeSpec {
    let mut part = spec.clone();
    if let Bound::Included(key) = low {
        let later = match &spec.low {
            Bound::Unbounded => true,
            Bound::Included(bound) => key > *bound,
            // An excluded prefix excludes every key that starts with it.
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
