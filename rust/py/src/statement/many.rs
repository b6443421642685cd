//! `insert_many` and `upsert_many`: many rows by one call, from an iterable of rows or an Arrow stream.

use std::collections::VecDeque;

use aurora_engine::{NewRows, Stop, Txn};
use aurora_page::Value;
use aurora_scan::{BatchRows, FromArrowError};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString};

use crate::convert::errors::raise_engine;
use crate::db::{Engine, Tried};
use crate::exceptions::{Raise, at_row, describe, in_table};
use crate::statement::load::{raise_rows, raise_stream, stream};
use crate::statement::ops::Operation;
use crate::table::arrow_rows::LeftOut;
use crate::table::handle::PyTable;
use crate::table::input::{push_row, row_values};

/// Rows that are written together: all of them, or none.
pub struct WriteMany {
    table: Py<PyTable>,
    rows: NewRows,
    /// Rows of a table with an auto-increment column, before they have their numbers.
    unnumbered: VecDeque<Vec<Value>>,
    upsert: bool,
    count: usize,
}

impl WriteMany {
    /// Rows that must not be there.
    pub fn insert(table: &Bound<'_, PyTable>, rows: &Bound<'_, PyAny>) -> PyResult<WriteMany> {
        WriteMany::new(table, rows, false)
    }

    /// Rows that take the place of those with their keys.
    pub fn upsert(table: &Bound<'_, PyTable>, rows: &Bound<'_, PyAny>) -> PyResult<WriteMany> {
        WriteMany::new(table, rows, true)
    }

    fn new(
        table: &Bound<'_, PyTable>,
        objects: &Bound<'_, PyAny>,
        upsert: bool,
    ) -> PyResult<WriteMany> {
        let (py, this) = (objects.py(), table.get());
        let rows = this.db.cluster(py)?.engine().new_rows(&this.table);
        let mut made = WriteMany {
            table: table.clone().unbind(),
            rows,
            unnumbered: VecDeque::new(),
            upsert,
            count: 0,
        };
        if objects.hasattr(intern!(py, "__arrow_c_stream__"))? {
            made.take_stream(this, objects)?;
        } else {
            made.take_objects(this, objects)?;
        }
        made.count = made.rows.len() + made.unnumbered.len();
        Ok(made)
    }

    fn take_objects(&mut self, table: &PyTable, objects: &Bound<'_, PyAny>) -> PyResult<()> {
        let py = objects.py();
        let iterator = match objects.try_iter() {
            // These are iterables too, of characters or of the names of one row's columns.
            Ok(rows)
                if !objects.is_instance_of::<PyString>() && !objects.is_instance_of::<PyDict>() =>
            {
                rows
            }
            _ => return Err(no_rows(table, objects)),
        };
        for (index, object) in iterator.enumerate() {
            let at = |error| in_table(py, at_row(py, error, index as u64), &table.table.name, None);
            let object = object?;
            if table.table.auto.is_some() {
                self.unnumbered
                    .push_back(row_values(table, &object).map_err(at)?);
            } else {
                let pushed = push_row(table, &object, &mut self.rows).map_err(at)?;
                pushed.map_err(|error| at(raise_engine(py, &error)))?;
            }
        }
        Ok(())
    }

    fn take_stream(&mut self, table: &PyTable, data: &Bound<'_, PyAny>) -> PyResult<()> {
        let py = data.py();
        let unfit = |error: &FromArrowError| raise_rows(py, &table.table.name, error);
        let mut first = 0;
        for batch in stream(table, data)? {
            let batch = batch.map_err(|error| raise_stream(py, &error))?;
            let left_out = LeftOut::of(table, &batch);
            let schema = left_out.schema();
            let rows = BatchRows::new(&schema, &batch, first).map_err(|error| unfit(&error))?;
            if !left_out.is_nothing() {
                for row in 0..rows.len() {
                    let mut values = rows.values(row).map_err(|error| unfit(&error))?;
                    let number = first + row as u64;
                    left_out.fill(py, &mut values, number)?;
                    if table.table.auto.is_some() {
                        self.unnumbered.push_back(values);
                    } else {
                        let pushed = self.rows.push(values);
                        pushed.map_err(|error| at_row(py, raise_engine(py, &error), number))?;
                    }
                }
            } else {
                for (index, row) in rows.iter().enumerate() {
                    let row = row.map_err(|error| unfit(&error))?;
                    let pushed = self.rows.push_encoded(row.key, row.row);
                    pushed.map_err(|error| {
                        at_row(py, raise_engine(py, &error), first + index as u64)
                    })?;
                }
            }
            first += rows.len() as u64;
        }
        Ok(())
    }

    /// Numbers rows. What a stop finds numbered stays so.
    fn number(&mut self, py: Python<'_>, engine: &Engine) -> Tried<()> {
        let table = self.table.get();
        while let Some(row) = self.unnumbered.front_mut() {
            engine.number_row(&table.table, row, table.db.cluster(py)?.now_us())?;
            let values = self.unnumbered.pop_front().unwrap_or_default();
            let index = self.rows.len() as u64;
            let pushed = self
                .rows
                .push_values(&values.iter().map(Value::as_ref).collect::<Vec<_>>());
            pushed.map_err(|error| at_row(py, raise_engine(py, &error), index))?;
        }
        Ok(())
    }
}

fn no_rows(table: &PyTable, objects: &Bound<'_, PyAny>) -> PyErr {
    let (expected, got) = (
        "an iterable of rows or an Arrow stream (load reads files)",
        describe(objects),
    );
    let message = format!(
        "table {:?}: expected {expected}, got {got}",
        table.table.name
    );
    Raise::new(objects.py(), "TypeMismatch", message)
        .with("expected", expected)
        .with("got", got)
        .err()
}

impl Operation for WriteMany {
    const WRITES: bool = true;

    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        self.number(py, engine)?;
        let written = match self.upsert {
            true => engine.upsert_many(txn, &mut self.rows),
            false => engine.insert_many(txn, &mut self.rows),
        };
        written.map_err(|stop| match stop {
            Stop::Failed(error) => Stop::Failed(self.rows.with_row(error)),
            stop => stop,
        })?;
        Ok(self
            .count
            .into_pyobject(py)
            .map_err(PyErr::from)?
            .into_any())
    }
}
