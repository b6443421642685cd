//! Gathers statistics of a table: row count, size and the distribution of each column.
//!
//! | Statistic | Source |
//! |---|---|
//! | bytes | The table's extent list, read on demand. |
//! | rows | Counted once on demand, unless this writer created the table. Commits then adjust the count in memory. |
//! | nulls, distinct values, minimum, maximum | An analysis: one scan of the table at a snapshot, a leaf at a time. |
//!
//! The result of an analysis is stored in the catalog, with the table's definition. Distinct values are estimated by a
//! HyperLogLog sketch of 2^12 registers (standard error 1.6%). Its hash is fixed, so the estimate is deterministic.

use std::sync::Arc;

use aurora_page::{DataType, KeyBuf, LeafRef, Lsn, Value, ValueRef, encode_part, encode_value};
use aurora_proto::Volume;
use datasketches::hll::{HllSketch, HllType};

use crate::engine::Engine;
use crate::engine::counters::RowCounts;
use crate::error::{Attempt, EngineError};
use crate::read::cursor::{Cursor, RangeSpec};
use crate::schema::statistics::{ColumnStatistics, Statistics};
use crate::schema::table::Table;
use crate::storage::edit::Edit;
use crate::storage::overflow::{Chains, var_bytes};
use crate::txn::{Commit, Isolation};

/// The base-2 logarithm of the number of registers in a HyperLogLog sketch.
const SKETCH_REGISTERS_LOG2: u8 = 12;
/// Strings and byte values longer than this are ignored for the minimum and maximum.
const BOUND_BYTES_MAX: usize = 64;

/// The current size of a table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TableSize {
    /// Rows; `None` until [`Engine::begin_count`] or an analysis has counted them.
    pub rows: Option<u64>,
    /// Bytes of its extents.
    pub bytes: u64,
    /// Name of each index, and the bytes of its extents.
    pub index_bytes: Vec<(String, u64)>,
}

/// A full table scan that gathers statistics.
pub struct Analysis {
    table: Arc<Table>,
    cursor: Cursor,
    rows: u64,
    columns: Vec<Counter>,
    /// The writer's row counters as of the scan's snapshot.
    counts: RowCounts,
}

impl Analysis {
    /// The number of rows scanned so far.
    pub fn rows(&self) -> u64 {
        self.rows
    }
}

struct Counter {
    data_type: DataType,
    nulls: u64,
    sketch: HllSketch,
    /// Keys of the smallest and the largest value, with the values.
    bounds: Option<[(KeyBuf, Value); 2]>,
    key: KeyBuf,
}

impl Counter {
    fn new(data_type: DataType) -> Attempt<Counter> {
        let sketch = HllSketch::new(SKETCH_REGISTERS_LOG2, HllType::Hll8).map_err(|error| {
            EngineError::corrupt(
                Default::default(),
                Lsn::NONE,
                "a sketch of 2^12 registers",
                error.to_string(),
            )
        })?;
        Ok(Counter {
            data_type,
            nulls: 0,
            sketch,
            bounds: None,
            key: KeyBuf::new(),
        })
    }

    fn count(&mut self, value: ValueRef<'_>) {
        match value {
            ValueRef::Null => self.nulls += 1,
            ValueRef::Overflow(reference) => self.sketch.update(reference.to_bytes()),
            value => {
                self.key.clear();
                encode_part(&mut self.key, self.data_type, value, false, false);
                self.sketch.update(&*self.key);
                self.bound(value);
            }
        }
    }

    fn bound(&mut self, value: ValueRef<'_>) {
        let is_long = var_bytes(value).is_some_and(|bytes| bytes.len() > BOUND_BYTES_MAX);
        if is_long || self.data_type == DataType::Json {
            return;
        }
        let owned = || (KeyBuf::from_slice(&self.key), value.to_owned());
        match &mut self.bounds {
            None => self.bounds = Some([owned(), owned()]),
            Some([least, greatest]) => {
                if self.key < least.0 {
                    *least = owned();
                }
                if self.key > greatest.0 {
                    *greatest = owned();
                }
            }
        }
    }

    fn finish(&self, column: u16) -> ColumnStatistics {
        let bound = |which: usize| match &self.bounds {
            Some(bounds) => encode_value(self.data_type, bounds[which].1.as_ref()),
            None => encode_value(self.data_type, ValueRef::Null),
        };
        ColumnStatistics {
            column,
            data_type: self.data_type,
            nulls: self.nulls,
            distinct: self.sketch.estimate().round() as u64,
            bounds: (bound(0), bound(1)),
        }
    }
}

impl<V: Volume> Engine<V> {
    /// Begins to count a table's rows at the latest state. This is an analysis without column statistics.
    pub fn begin_count(&self, name: &str) -> Attempt<Analysis> {
        let (txn, counts) = {
            // The commit lock keeps the snapshot and the counters consistent with each other.
            let committing = self.committing.lock();
            let txn = self.begin_txn(Isolation::Snapshot, false, || self.published());
            (txn, committing.counts.clone())
        };
        let table = self
            .table_in(&txn, name)?
            .ok_or_else(|| EngineError::unknown_table(name, txn.snapshot()))?;
        Ok(Analysis {
            columns: Vec::new(),
            cursor: self.range(&txn, &table, RangeSpec::default())?,
            rows: 0,
            counts,
            table,
        })
    }

    /// Begins an analysis of the table of this name, at the newest state.
    pub fn begin_analysis(&self, name: &str) -> Attempt<Analysis> {
        let count = self.begin_count(name)?;
        let columns = count.table.schema.columns().iter();
        let columns = columns
            .map(|column| Counter::new(column.data_type))
            .collect::<Attempt<_>>()?;
        Ok(Analysis { columns, ..count })
    }

    /// Analyzes the next leaf. At the end, records the row count and returns false. A retry after a cache miss resumes
    /// at the same leaf.
    pub fn analysis_step(&self, analysis: &mut Analysis) -> Attempt<bool> {
        let Some(block) = analysis.cursor.next_block(self)? else {
            let counts = &mut self.committing.lock().counts;
            counts.counted(analysis.table.id, analysis.rows, &analysis.counts);
            return Ok(false);
        };
        if let Some((page, ranks)) = block.leaf() {
            let leaf = LeafRef::new(page)?;
            for (column, counter) in analysis
                .columns
                .iter_mut()
                .enumerate()
                .take(leaf.column_count())
            {
                let mut last = ValueRef::Null;
                for value in ranks.clone().map(|rank| leaf.value_at(rank, column)) {
                    // A repeated value changes neither the sketch nor the bounds.
                    if value.is_null() || !value.is_identical(last) {
                        counter.count(value);
                        last = value;
                    }
                }
            }
        } else if !analysis.columns.is_empty() {
            for row in block.rows()? {
                row.for_each(|column, value| analysis.columns[column].count(value))?;
            }
        }
        analysis.rows += block.len() as u64;
        Ok(true)
    }

    /// Stores the result of a finished analysis in the catalog.
    pub fn store_analysis(
        &self,
        analysis: &Analysis,
        now_us: i64,
    ) -> Attempt<(Arc<Table>, Option<Commit>)> {
        let columns = analysis.table.schema.columns().iter();
        let statistics = Statistics {
            at: analysis.cursor.at(),
            time_us: now_us,
            rows: analysis.rows,
            columns: columns
                .zip(&analysis.columns)
                .map(|(column, counter)| counter.finish(column.id))
                .collect(),
        };
        let id = analysis.table.id;
        let keep = |_: &mut Edit<'_>, head: &Table, _: &mut Chains| {
            if head.id != id {
                // Do not store the statistics if the table was truncated after the scan.
                return Ok((None, ()));
            }
            let mut definition = head.definition.clone();
            definition.statistics = Some(statistics.clone());
            Ok((Some(head.clone().defined(head.version, definition)?), ()))
        };
        let ((), table, commit) = self.redefine(&analysis.table, now_us, keep)?;
        Ok((table, commit))
    }

    /// Returns a table's size in bytes at a read point, and its current row count.
    pub fn table_size(&self, table: &Table, at: Lsn) -> Attempt<TableSize> {
        let bytes = |tree: &Table| -> Attempt<u64> {
            let extents: u64 = self.extents_of(tree, at)?.iter().map(|run| run.count).sum();
            Ok(extents * self.geometry.extent_pages * self.geometry.page_bytes as u64)
        };
        let mut index_bytes = Vec::new();
        for index in &table.indexes {
            index_bytes.push((index.name().to_owned(), bytes(&index.tree)?));
        }
        let rows = self.committing.lock().counts.rows(table.id);
        Ok(TableSize {
            rows,
            bytes: bytes(table)?,
            index_bytes,
        })
    }
}
