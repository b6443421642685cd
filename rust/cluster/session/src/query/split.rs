//! Splits a scan into key ranges that can be read in parallel.

use std::ops::Bound;
use std::sync::Arc;

use aurora_engine::{RangeSpec, Txn};
use aurora_page::{KeyBuf, Lsn};
use aurora_scan::SemiJoin;
use aurora_scan::expr::Expr;
use serde::{Deserialize, Serialize};

use crate::admin::SplitKeys;
use crate::error::{Error, Result};
use crate::query::join::Join;
use crate::query::plan::Named;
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

    /// A part of [`Scan::split`] for another process: its LSN, and the bytes for [`Scan::with_part`]. They include the
    /// keys of its joins.
    pub fn encode_part(&self, waiter: impl Waiter) -> Result<(Lsn, Vec<u8>)> {
        let bytes = |bound: &Bound<KeyBuf>| bound.as_ref().map(|key| key.to_vec());
        let part = Part {
            range: (bytes(&self.range.low), bytes(&self.range.high)),
            reverse: self.range.reverse,
            filter: self.query.filter.clone(),
            columns: self.query.current_columns(self.schema()),
            joins: self.read_joins(waiter)?,
        };
        let encoded = postcard::to_stdvec(&part).map_err(Error::internal)?;
        Ok((self.inspect(waiter, Txn::snapshot)?, encoded))
    }

    /// Turns a scan of a whole table at that LSN into the part.
    pub fn with_part(mut self, encoded: &[u8]) -> Result<Scan> {
        let malformed = |_| {
            let fault = "it is corrupt or from another release; partition the scan again";
            let expected = "one that this release has made";
            Error::misused("partition", fault, expected, "other bytes")
        };
        let part: Part = postcard::from_bytes(encoded).map_err(malformed)?;
        self.range = RangeSpec {
            low: part.range.0.map(KeyBuf::from_vec),
            high: part.range.1.map(KeyBuf::from_vec),
            reverse: part.reverse,
            limit: None,
        };
        let is_plain = part.columns == self.query.current_columns(self.schema());
        (self.query.filter, self.query.columns) =
            (part.filter, (!is_plain).then_some(part.columns));
        self.joins = part
            .joins
            .into_iter()
            .map(Join::of_keys)
            .map(Arc::new)
            .collect();
        Ok(self)
    }
}

/// The steps of a part.
#[derive(Serialize, Deserialize)]
struct Part {
    range: (Bound<Vec<u8>>, Bound<Vec<u8>>),
    reverse: bool,
    filter: Vec<Expr>,
    columns: Vec<Named>,
    joins: Vec<SemiJoin>,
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
