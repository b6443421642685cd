//! Writes many rows as one statement: all of them or none.

use std::sync::Arc;

use aurora_engine::{EngineError, Index, NewRows, Numbering, QueuedRows, Stop, Table, Txn};
use aurora_page::Value;

use crate::database::Database;
use crate::statement::Statement;
use crate::statement::json::{has_json, is_ambiguous, keep_documents_of_row};
use crate::statement::long_values::LongValues;
use crate::statement::row_change::{ChangeList, RowChange, RowChanges};
use crate::statement::row_key::RowIds;
use crate::statement::write::{auto_increment, keep_stored};
use crate::step::{Engine, Tried};

/// Inserts or upserts rows. The result is their count.
pub struct WriteMany {
    table: Arc<Table>,
    rows: NewRows,
    /// Rows that wait for auto-increment or for stored values, each with the columns that it keeps. They follow `rows`.
    /// Once the rows have spilled, they all wait here.
    incomplete: QueuedRows,
    /// The bytes of their strings, bytes and JSON.
    incomplete_bytes: usize,
    long: LongValues,
    upsert: bool,
    /// Whether rows that replace others may have JSON documents that a program has read from those.
    keeps_documents: bool,
    /// Whether a row leaves some columns unchanged.
    keeps_columns: bool,
    row_ids: Option<Box<RowIds>>,
    numbering: Numbering,
    /// The number of rows in the batches that are written.
    written: usize,
}

impl WriteMany {
    /// A write with no rows yet. With `upsert`, its rows replace those with the same keys.
    pub fn new(engine: &Engine, table: Arc<Table>, upsert: bool) -> WriteMany {
        WriteMany {
            rows: engine.new_rows(&table),
            table,
            incomplete: QueuedRows::default(),
            long: LongValues::default(),
            incomplete_bytes: 0,
            upsert,
            keeps_documents: false,
            keeps_columns: false,
            row_ids: None,
            numbering: Numbering::default(),
            written: 0,
        }
    }

    /// Finds the rows to replace in this index, if the table's primary key is one.
    pub fn by_index(self, primary: Option<Arc<Index>>) -> WriteMany {
        let row_ids = primary.map(RowIds::new);
        WriteMany { row_ids, ..self }
    }

    /// Says that the rows are a program's objects, in which a null may stand for JSON's. Arrow data tells them apart.
    pub fn takes_objects(&mut self) {
        self.keeps_documents = self.upsert && has_json(&self.table);
    }

    /// Adds a row. Null in an auto-increment column asks for the next number.
    pub fn push(&mut self, row: Vec<Value>) -> Result<(), EngineError> {
        self.push_keeping(row, Vec::new())
    }

    /// Adds a row that leaves the columns `kept` of an existing row unchanged.
    pub fn push_keeping(&mut self, row: Vec<Value>, kept: Vec<u16>) -> Result<(), EngineError> {
        let is_unclear = |(at, value)| self.keeps_documents && is_ambiguous(&self.table, at, value);
        if kept.is_empty() && self.needs_no_queue() && !row.iter().enumerate().any(is_unclear) {
            return self.rows.push(row);
        }
        if !self.incomplete.is_spilled() {
            // Checked now, because the caller's rows may never end.
            self.incomplete_bytes += row.iter().map(Value::heap_bytes).sum::<usize>();
            let count = self.incomplete.len() + 1;
            (self.rows).check_size(count as u64, self.incomplete_bytes as u64)?;
        }
        self.keeps_columns |= !kept.is_empty();
        self.incomplete.push((row, kept));
        Ok(())
    }

    /// Moves the rows to a temporary file if they are too many for one batch. Call it after adding each row.
    #[inline]
    pub fn spill_if_full(&mut self, engine: &Engine) -> Result<(), EngineError> {
        engine.spill_rows_if_full(&mut self.rows, &mut self.incomplete)
    }

    /// Whether the next row may be added through [`WriteMany::encoded`].
    pub fn takes_encoded(&self) -> bool {
        !self.keeps_documents && self.needs_no_queue()
    }

    fn needs_no_queue(&self) -> bool {
        self.table.filled_columns().next().is_none()
            && self.incomplete.is_empty()
            && self.row_ids.is_none()
            && !self.table.has_triggers
            && !self.table.is_partitioned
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

    fn writes_in_steps(&self) -> bool {
        self.incomplete.is_spilled()
    }

    fn attempt(&mut self, db: &Database, engine: &Engine, txn: &mut Txn) -> Tried<usize> {
        if self.upsert && self.writes_in_steps() {
            txn.postpone_unique_checks();
        }
        (self.numbering).expect_rows(self.written + self.rows.len() + self.incomplete.len());
        while !self.incomplete.has_filled(&self.rows)
            && let Some((values, kept)) = self.incomplete.front().map_err(Stop::from)?
        {
            let row = (self.written + self.rows.len()) as u64;
            let at_row = |error| {
                let source = Box::new(error);
                Stop::from(EngineError::LoadRow { row, source })
            };
            let number = auto_increment(db, engine, &self.table, values, &mut self.numbering)?;
            if let Some(row_ids) = &mut self.row_ids {
                match row_ids.assign(engine, txn, &self.table, values, number.is_some()) {
                    Err(Stop::Failed(error)) if !row_ids.is_searching() => {
                        return Err(at_row(*error).into());
                    }
                    assigned => assigned?,
                }
            }
            if self.keeps_documents {
                keep_documents_of_row(engine, txn, &self.table, values, &mut self.long)?;
            }
            if !kept.is_empty() {
                self.table.key_of(values).map_err(at_row)?;
                keep_stored(engine, txn, &self.table, (values, kept), &mut self.long)?;
            }
            let (values, _) = self
                .incomplete
                .pop_front()
                .map_err(Stop::from)?
                .unwrap_or_default();
            self.rows.push(values).map_err(at_row)?;
        }
        if self.incomplete.is_empty() && self.numbering.has_surplus() {
            engine.end_numbering(&mut self.numbering, db.cluster()?.now_us())?;
        }
        let count = self.rows.len();
        let written = match self.upsert {
            true => engine.upsert_many(txn, &mut self.rows),
            false => engine.insert_many(txn, &mut self.rows),
        };
        written.map_err(|stop| match stop {
            Stop::Failed(error) => {
                let mut error = self.rows.with_row(*error);
                if let EngineError::LoadRow { row, .. } = &mut error {
                    *row += self.written as u64;
                }
                error.into()
            }
            stop => stop,
        })?;
        self.written += count;
        if let Some(row_ids) = &mut self.row_ids {
            row_ids.forget_earlier();
        }
        match self.incomplete.is_empty() {
            true => Ok(self.written),
            false => Err(Stop::Yield.into()),
        }
    }
}

impl RowChanges for WriteMany {
    fn keeps_columns(&self) -> bool {
        self.keeps_columns && self.written + self.rows.len() == 0
    }

    fn changes(&mut self, _: &Engine, _: &mut Txn) -> Tried<ChangeList> {
        // An attempt has encoded the rows before an action of theirs reached a trigger.
        if self.written + self.rows.len() > 0 {
            return Err(Stop::from(EngineError::NeedsTriggers {
                table: self.table.name.clone(),
            })
            .into());
        }
        let (mut rows, upsert) = (std::mem::take(&mut self.incomplete), self.upsert);
        let change = move |(row, kept)| match upsert {
            true => RowChange::Upsert(row, kept),
            false => RowChange::Insert(row),
        };
        Ok(Box::new(std::iter::from_fn(move || {
            rows.pop_front().map(|row| row.map(change)).transpose()
        })))
    }

    fn output(written: usize) -> usize {
        written
    }
}
