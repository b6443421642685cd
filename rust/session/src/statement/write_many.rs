//! Writes many rows as one statement: all of them or none.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_engine::{EngineError, Index, NewRows, Stop, Table, Txn};
use aurora_page::Value;

use crate::database::Database;
use crate::statement::Statement;
use crate::statement::long_values::LongValues;
use crate::statement::row_key::RowIds;
use crate::statement::write::{auto_increment, keep_stored};
use crate::step::{Engine, Tried};

/// Inserts or upserts rows. The result is their count.
pub struct WriteMany {
    table: Arc<Table>,
    rows: NewRows,
    /// Rows that wait for auto-increment or for stored values, each with the columns that it keeps. They follow `rows`.
    incomplete: VecDeque<(Vec<Value>, Vec<u16>)>,
    /// The bytes of their strings, bytes and JSON.
    incomplete_bytes: usize,
    long: LongValues,
    upsert: bool,
    row_ids: Option<Box<RowIds>>,
    /// Set by the first attempt.
    count: Option<usize>,
}

impl WriteMany {
    /// A write with no rows yet. With `upsert`, its rows replace those with the same keys.
    pub fn new(engine: &Engine, table: Arc<Table>, upsert: bool) -> WriteMany {
        WriteMany {
            rows: engine.new_rows(&table),
            table,
            incomplete: VecDeque::new(),
            long: LongValues::default(),
            incomplete_bytes: 0,
            upsert,
            row_ids: None,
            count: None,
        }
    }

    /// Finds the rows to replace in this index, if the table's primary key is one.
    pub fn by_index(self, primary: Option<Arc<Index>>) -> WriteMany {
        let row_ids = primary.map(RowIds::new);
        WriteMany { row_ids, ..self }
    }

    /// Adds a row. Null in an auto-increment column asks for the next number.
    pub fn push(&mut self, row: Vec<Value>) -> Result<(), EngineError> {
        self.push_keeping(row, Vec::new())
    }

    /// Adds a row that leaves the columns `kept` of an existing row unchanged.
    pub fn push_keeping(&mut self, row: Vec<Value>, kept: Vec<u16>) -> Result<(), EngineError> {
        if kept.is_empty() && self.takes_encoded() {
            return self.rows.push(row);
        }
        // Checked now, because the caller's rows may never end.
        self.incomplete_bytes += row.iter().map(Value::heap_bytes).sum::<usize>();
        let count = self.incomplete.len() + 1;
        (self.rows).check_size(count as u64, self.incomplete_bytes as u64)?;
        self.incomplete.push_back((row, kept));
        Ok(())
    }

    /// Whether the next row may be added through [`WriteMany::encoded`].
    pub fn takes_encoded(&self) -> bool {
        self.table.filled_columns().next().is_none()
            && self.incomplete.is_empty()
            && self.row_ids.is_none()
    }

    /// Whether its rows replace those with the same keys.
    pub fn is_upsert(&self) -> bool {
        self.upsert
    }

    /// The encoded rows, to add borrowed or encoded values without a copy. Rows added here bypass auto-increment.
    pub fn encoded(&mut self) -> &mut NewRows {
        &mut self.rows
    }
}

impl Statement for WriteMany {
    type Output = usize;

    fn attempt(&mut self, db: &Database, engine: &Engine, txn: &mut Txn) -> Tried<usize> {
        let given = self.rows.len() + self.incomplete.len();
        let count = *self.count.get_or_insert(given);
        while let Some((values, kept)) = self.incomplete.front_mut() {
            let row = self.rows.len() as u64;
            let at_row = |error| {
                let source = Box::new(error);
                Stop::Failed(EngineError::LoadRow { row, source })
            };
            let number = auto_increment(db, engine, &self.table, values)?;
            if let Some(row_ids) = &mut self.row_ids {
                match row_ids.assign(engine, txn, &self.table, values, number.is_some()) {
                    Err(Stop::Failed(error)) if !row_ids.is_searching() => {
                        return Err(at_row(error).into());
                    }
                    assigned => assigned?,
                }
            }
            if !kept.is_empty() {
                self.table.key_of(values).map_err(at_row)?;
                keep_stored(engine, txn, &self.table, (values, kept), &mut self.long)?;
            }
            let (values, _) = self.incomplete.pop_front().unwrap_or_default();
            self.rows.push(values).map_err(at_row)?;
        }
        let written = match self.upsert {
            true => engine.upsert_many(txn, &mut self.rows),
            false => engine.insert_many(txn, &mut self.rows),
        };
        written.map_err(|stop| match stop {
            Stop::Failed(error) => Stop::Failed(self.rows.with_row(error)),
            stop => stop,
        })?;
        Ok(count)
    }
}
