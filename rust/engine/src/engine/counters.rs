//! In-memory counters of the writer: row counts and reserved auto-increment ranges.

use std::sync::Arc;

use aurora_page::{Lsn, ObjectId};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use crate::sync::Mutex;

/// Rows that came and went since the counting began, by table.
#[derive(Clone, Default)]
pub(crate) struct RowCounts {
    tables: FxHashMap<ObjectId, RowCount>,
    /// Tells this counting from the one that begins after a backtrack, or the crash of a writer.
    identity: Arc<()>,
}

#[derive(Clone, Copy, Default)]
struct RowCount {
    /// Rows that came, less those that went.
    change: i64,
    /// Rows that there were before, if that is known.
    before: Option<i64>,
}

impl RowCounts {
    pub fn add(&mut self, counted: &[(ObjectId, i64)]) {
        for (object, change) in counted {
            self.tables.entry(*object).or_default().change += change;
        }
    }

    /// A table without rows has been made. Some may have come since.
    pub fn begin(&mut self, object: ObjectId) {
        self.tables.entry(object).or_default().before = Some(0);
    }

    /// A table had so many rows when the counts were as `then`.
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

/// Numbers that are reserved and not given yet, by table.
pub(crate) type Sequences = Mutex<FxHashMap<ObjectId, Range>>;

/// Reserved values of one auto-increment column.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Range {
    pub(crate) next: i64,
    /// The first number after the range.
    pub(crate) end: i64,
    /// The range may be used once this is durable.
    pub(crate) reserved: Lsn,
}

/// Reserved numbers that an engine has given up, on their way back to the writer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnusedNumbers {
    /// Each has its table, its first number and the first number after it.
    pub(crate) tails: Vec<(ObjectId, i64, i64)>,
    /// The engine had seen all commits up to here.
    pub(crate) at: Lsn,
}

/// Where an auto-increment counter stands.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct CounterState {
    /// The number that it gives next.
    pub next: i64,
    /// Whether the number before that counts as given, as `is_called` of a sequence says. `None` if that was never stored.
    pub is_called: Option<bool>,
}
