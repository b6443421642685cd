//! In-memory counters of the writer: row counts and reserved auto-increment ranges.

use std::sync::Arc;

use aurora_page::{Lsn, ObjectId};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::sync::Mutex;

/// The net change in each table's row count since these counters were created.
#[derive(Clone, Default)]
pub(crate) struct RowCounts {
    tables: FxHashMap<ObjectId, RowCount>,
    /// Distinguishes these counters from those that replace them after a backtrack or a writer crash.
    identity: Arc<()>,
}

#[derive(Clone, Copy, Default)]
struct RowCount {
    /// Rows inserted minus rows deleted.
    change: i64,
    /// The row count when `change` was zero, if known.
    before: Option<i64>,
}

impl RowCounts {
    pub fn add(&mut self, counted: &[(ObjectId, i64)]) {
        for (object, change) in counted {
            self.tables.entry(*object).or_default().change += change;
        }
    }

    /// Records that a table was created empty. Rows inserted since then stay counted.
    pub fn begin(&mut self, object: ObjectId) {
        self.tables.entry(object).or_default().before = Some(0);
    }

    /// Records that a full scan counted `rows` rows. `then` is a copy of these counters as of the scan's snapshot.
    pub fn counted(&mut self, object: ObjectId, rows: u64, then: &RowCounts) {
        if Arc::ptr_eq(&self.identity, &then.identity) {
            let change = then.tables.get(&object).map_or(0, |count| count.change);
            self.tables.entry(object).or_default().before = Some(rows as i64 - change);
        }
    }

    pub fn rows(&self, object: ObjectId) -> Option<u64> {
        let count = self.tables.get(&object)?;
        u64::try_from(count.before? + count.change).ok()
    }
}

/// The reserved but unused auto-increment values, by table.
pub(crate) type Sequences = Mutex<FxHashMap<ObjectId, Range>>;

/// Reserved values of one auto-increment column.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Range {
    pub(crate) next: i64,
    /// The exclusive end of the range.
    pub(crate) end: i64,
    /// The LSN of the reservation. The range may be used once this LSN is durable.
    pub(crate) reserved: Lsn,
}

/// Reserved auto-increment values that an engine returns to the writer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnusedAutoValues {
    /// The unused ranges, as (table, start, exclusive end).
    pub(crate) unused_ranges: Vec<(ObjectId, i64, i64)>,
    /// The LSN of the newest change that the engine had seen when it returned the values. The writer ignores them if
    /// any table's auto-increment counter was explicitly set after that, as by `setval`.
    pub(crate) at: Lsn,
}
