//! Writes many rows as one statement: all of them or none.

use std::collections::VecDeque;
use std::sync::Arc;

use aurora_engine::{EngineError, NewRows, Stop, Table, Txn};
use aurora_page::Value;

use crate::database::Database;
use crate::statement::Statement;
use crate::statement::write::auto_increment;
use crate::step::{Engine, Tried};

/// Inserts or upserts rows. The result is their count.
pub struct WriteMany {
    table: Arc<Table>,
    rows: NewRows,
    /// Rows that still wait for auto-increment.
    unnumbered: VecDeque<Vec<Value>>,
    /// The bytes of their strings, bytes and JSON.
    unnumbered_bytes: usize,
    upsert: bool,
    /// Set by the first attempt.
    count: Option<usize>,
}

impl WriteMany {
    /// A write with no rows yet. With `upsert`, its rows replace those with the same keys.
    pub fn new(engine: &Engine, table: Arc<Table>, upsert: bool) -> WriteMany {
        WriteMany {
            rows: engine.new_rows(&table),
            table,
            unnumbered: VecDeque::new(),
            unnumbered_bytes: 0,
            upsert,
            count: None,
        }
    }

    /// Adds a row. Null in an auto-increment column asks for the next number.
    pub fn push(&mut self, row: Vec<Value>) -> Result<(), EngineError> {
        if self.table.auto.is_none() {
            return self.rows.push(row);
        }
        // Checked now, because the caller's rows may never end.
        let length = |value: &Value| match value {
            Value::Text(text) | Value::Json(text) => text.len(),
            Value::Bytes(bytes) => bytes.len(),
            _ => 0,
        };
        self.unnumbered_bytes += row.iter().map(length).sum::<usize>();
        let count = self.unnumbered.len() + 1;
        (self.rows).check_size(count as u64, self.unnumbered_bytes as u64)?;
        self.unnumbered.push_back(row);
        Ok(())
    }

    /// The encoded rows, to add borrowed or encoded values without a copy. Rows added here bypass auto-increment.
    pub fn encoded(&mut self) -> &mut NewRows {
        &mut self.rows
    }
}

impl Statement for WriteMany {
    type Output = usize;

    fn attempt(&mut self, db: &Database, engine: &Engine, txn: &mut Txn) -> Tried<usize> {
        let given = self.rows.len() + self.unnumbered.len();
        let count = *self.count.get_or_insert(given);
        while let Some(values) = self.unnumbered.front_mut() {
            auto_increment(db, engine, &self.table, values)?;
            let values = self.unnumbered.pop_front().unwrap_or_default();
            let row = self.rows.len() as u64;
            self.rows.push(values).map_err(|error| {
                let source = Box::new(error);
                Stop::Failed(EngineError::LoadRow { row, source })
            })?;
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
