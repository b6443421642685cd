//! The rows of a table as of one LSN, in key order, to be merged with those of a load.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use aurora_engine::{Cursor, EngineError, RangeSpec, RowView, Table, Txn};
use aurora_os::error::Result;
use aurora_page::{KeyBuf, LeafRef, Lsn, Page, Value, ValueRef};
use aurora_scan::expr::Kind;
use aurora_scan::long_value;

use crate::cluster::Cluster;
use crate::load::bulk::BulkLoad;

/// A cursor over the table's rows at the load's base LSN.
pub(crate) struct ExistingRows<'c> {
    cluster: &'c Cluster,
    table: &'c Table,
    cursor: Cursor,
    /// The number of rows consumed.
    pub passed: u64,
    at: Lsn,
    rows: Rows,
    key: Option<KeyBuf>,
}

/// The buffered rows that have not been consumed yet, in key order.
enum Rows {
    /// A leaf that has the table's current schema, and the range of its remaining rows.
    Leaf(Arc<Page>, Range<usize>),
    /// Rows converted from an earlier schema.
    Mapped(VecDeque<Vec<Value>>),
}

impl<'c> ExistingRows<'c> {
    pub fn new(
        cluster: &'c Cluster,
        txn: &Txn,
        table: &'c Arc<Table>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<ExistingRows<'c>> {
        let cursor = cluster.run(interrupt, |engine| {
            engine.range(txn, table, RangeSpec::default())
        })?;
        let mut stored = ExistingRows {
            cluster,
            table,
            cursor,
            passed: 0,
            at: txn.snapshot(),
            rows: Rows::Mapped(VecDeque::new()),
            key: None,
        };
        stored.find_key(interrupt)?;
        Ok(stored)
    }

    /// Returns the key of the next row.
    pub fn key(&self) -> Option<&KeyBuf> {
        self.key.as_ref()
    }

    /// Skips the next row.
    pub fn next(&mut self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        self.passed += 1;
        match &mut self.rows {
            Rows::Leaf(_, ranks) => ranks.start += 1,
            Rows::Mapped(rows) => drop(rows.pop_front()),
        }
        self.find_key(interrupt)
    }

    fn find_key(&mut self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        loop {
            self.key = match &self.rows {
                Rows::Leaf(page, ranks) if !ranks.is_empty() => {
                    let leaf = LeafRef::new(page).map_err(EngineError::from)?;
                    Some(leaf.key_at(ranks.start))
                }
                Rows::Leaf(..) => None,
                Rows::Mapped(rows) => {
                    let row = rows.front();
                    row.map(|row| self.table.key_of(row)).transpose()?
                }
            };
            if self.key.is_some() || !self.read(interrupt)? {
                return Ok(());
            }
        }
    }

    /// Buffers the next block of rows. Returns false at the end of the table.
    fn read(&mut self, interrupt: &dyn Fn() -> bool) -> Result<bool> {
        let (cluster, cursor) = (self.cluster, &mut self.cursor);
        let block = cluster.run(interrupt, |engine| cursor.next_block(engine))?;
        let Some(block) = block else {
            return Ok(false);
        };
        self.rows = match block.leaf() {
            Some((page, ranks)) => Rows::Leaf(page.clone(), ranks),
            None => {
                let rows = cluster.run(interrupt, |_| {
                    block.rows()?.iter().map(RowView::values).collect()
                })?;
                Rows::Mapped(rows)
            }
        };
        Ok(true)
    }

    /// Pushes the rows below `key` into the load, or all remaining rows if it is `None`.
    pub fn push_below(
        &mut self,
        key: Option<&KeyBuf>,
        load: &mut BulkLoad,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        while let Some(own) = &self.key
            && key.is_none_or(|key| own < key)
        {
            let is_overflow = |value: &Value| matches!(value, Value::Overflow(_));
            match &self.rows {
                Rows::Leaf(page, ranks) => {
                    let leaf = LeafRef::new(page).map_err(EngineError::from)?;
                    let rank = ranks.start;
                    let long = |value: ValueRef<'_>| matches!(value, ValueRef::Overflow(_));
                    if leaf.row_values(rank).any(long) {
                        let row = self.with_overflow_values(leaf.row(rank), interrupt)?;
                        load.push_row(&row, None, interrupt)?;
                    } else {
                        load.push_encoded_row(own, &leaf.row_bytes(rank), None, interrupt)?;
                    }
                }
                Rows::Mapped(rows) => {
                    let mut values = rows.front().cloned().unwrap_or_default();
                    if values.iter().any(is_overflow) {
                        values = self.with_overflow_values(values, interrupt)?;
                    }
                    load.push_row(&values, None, interrupt)?;
                }
            }
            self.next(interrupt)?;
        }
        Ok(())
    }

    /// Replaces a row's overflow references with their values.
    fn with_overflow_values(
        &self,
        mut values: Vec<Value>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Vec<Value>> {
        for (value, column) in values.iter_mut().zip(self.table.schema.columns()) {
            let Value::Overflow(reference) = value else {
                continue;
            };
            let bytes = self.cluster.read_long(*reference, self.at, interrupt)?;
            *value = long_value(Kind::of(column.data_type), bytes);
        }
        Ok(values)
    }
}
