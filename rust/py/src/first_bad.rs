//! Which of the rows of one call is the bad one. The engine writes them together and says what is broken, not by which row;
//! the way to tell costs only a call that has failed.

use arrow_array::RecordBatch;
use aurora_engine::{EngineError, NewRows, Stop, Txn};
use aurora_page::Value;
use aurora_scan::BatchRows;
use pyo3::prelude::*;

use crate::db::{Engine, Tried};
use crate::input::row_values;
use crate::load::raise_rows;
use crate::table::PyTable;

/// How often finding the row is begun again because a page had to be fetched.
const TRIES: usize = 16;

/// What a call was given, kept until it has succeeded. Neither objects nor batches are copied for it.
#[derive(Default)]
pub struct Given {
    objects: Vec<Py<PyAny>>,
    batches: Vec<RecordBatch>,
    /// In their place, the rows of a table with an auto-increment column.
    numbered: Vec<Vec<Value>>,
    /// What the rows failed with, while it is being looked for which one it was.
    failed: Option<EngineError>,
    tries: usize,
}

impl Given {
    /// One more row.
    pub fn keep_object(&mut self, object: &Bound<'_, PyAny>) {
        self.objects.push(object.clone().unbind());
    }

    /// Some more rows.
    pub fn keep_batch(&mut self, batch: &RecordBatch) {
        self.batches.push(batch.clone());
    }

    /// One more row that has got its number.
    pub fn keep_numbered(&mut self, values: Vec<Value>) {
        self.numbered.push(values);
    }

    /// What the rows failed with before, if which one it was is being looked for.
    pub fn failed(&self) -> Option<EngineError> {
        self.failed.clone()
    }

    /// The error of the rows, with the number and the key of the row. Rows are written one by one until one fails in the same
    /// way; then, and whenever this is stopped, none of that has happened. `write` is how they are written.
    pub fn first_bad(
        &mut self,
        py: Python<'_>,
        engine: &Engine,
        txn: &mut Txn,
        table: &PyTable,
        error: EngineError,
        write: impl Fn(&mut Txn, &mut NewRows) -> Result<(), Stop>,
    ) -> Tried<EngineError> {
        self.tries += 1;
        let is_last = self.tries >= TRIES;
        let said = error.to_string();
        let before = txn.savepoint(None).map_err(Stop::from)?;
        self.failed = Some(error.clone());
        let mut found = Ok(error);
        for number in 0.. {
            let (key, mut row) = match self.row(py, engine, table, number) {
                Ok(Some(made)) => made,
                Ok(None) => break,
                Err(halt) => {
                    found = Err(halt);
                    break;
                }
            };
            match write(txn, &mut row) {
                Err(Stop::Failed(source)) if source.to_string() == said => {
                    found = Ok(of_row(number as u64, key, source));
                    break;
                }
                // Rows may refer to later ones, which are not there yet.
                Ok(()) | Err(Stop::Failed(_)) => {}
                Err(_) if is_last => break,
                Err(stop) => {
                    found = Err(stop.into());
                    break;
                }
            }
        }
        txn.rollback_to(before).map_err(Stop::from)?;
        txn.release(before).map_err(Stop::from)?;
        found
    }

    /// A row by itself, and its key as it is shown.
    fn row(
        &self,
        py: Python<'_>,
        engine: &Engine,
        table: &PyTable,
        number: usize,
    ) -> Tried<Option<(String, NewRows)>> {
        let mut row = engine.new_rows(&table.table);
        let values = match self.objects.get(number) {
            Some(object) => Some(row_values(table, object.bind(py))?),
            None => self.numbered.get(number).cloned(),
        };
        if let Some(values) = values {
            let key = table.table.key_of(&values).map_err(Stop::from)?;
            row.push(values).map_err(Stop::from)?;
            return Ok(Some((table.table.show_key(&key), row)));
        }
        let mut place = number;
        for batch in &self.batches {
            if place >= batch.num_rows() {
                place -= batch.num_rows();
                continue;
            }
            let (schema, one) = (table.stream_schema(), batch.slice(place, 1));
            let unfit = |error| raise_rows(py, &table.table.name, &error);
            let rows = BatchRows::new(&schema, &one, number as u64).map_err(unfit)?;
            let encoded = rows.encode(0).map_err(unfit)?;
            let key = table.table.show_key(&encoded.key);
            let pushed = row.push_encoded(encoded.key, encoded.row);
            pushed.map_err(Stop::from)?;
            return Ok(Some((key, row)));
        }
        Ok(None)
    }
}

/// An error, saying which row it is about. That of the primary key says the row's key by itself.
fn of_row(row: u64, key: String, error: EngineError) -> EngineError {
    let source = match error {
        EngineError::DuplicateKey { index: None, .. } => Box::new(error),
        error => Box::new(EngineError::RowBreaks {
            key,
            source: Box::new(error),
        }),
    };
    EngineError::LoadRow { row, source }
}
