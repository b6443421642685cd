//! The row counts that the writer keeps in memory.

use std::sync::Arc;

use aurora_page::ObjectId;
use rustc_hash::FxHashMap;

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
