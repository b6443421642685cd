//! `insert_many` and `upsert_many`: many rows by one call, from an iterable of rows or an Arrow stream.

use aurora_scan::infinity::has_infinity;
use aurora_scan::{BatchRows, FromArrowError};
use aurora_session::{Engine, Statement};
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString};

use crate::convert::errors::{raise_engine, raise_rows};
use crate::exceptions::at_row;
use crate::statement::load::{Stream, located, raise_stream, stream};
use crate::statement::many_rows::ManyRows;
use crate::statement::ops::Write;
use crate::table::arrow_rows::LeftOut;
use crate::table::handle::PyTable;
use crate::table::input::{kept_columns, push_row, row_values};

/// A method of the iterable in `aurora_engine._util.replay`.
const STOP_RECORDING: &str = "_aurora_stop_recording";

pub type WriteMany = Write<ManyRows>;

impl WriteMany {
    /// Inserts rows whose keys must not exist.
    pub fn insert(table: &Bound<'_, PyTable>, rows: &Bound<'_, PyAny>) -> PyResult<WriteMany> {
        WriteMany::new(table, rows, false)
    }

    /// Inserts rows, or replaces those with the same keys.
    pub fn upsert(table: &Bound<'_, PyTable>, rows: &Bound<'_, PyAny>) -> PyResult<WriteMany> {
        WriteMany::new(table, rows, true)
    }

    fn new(
        table: &Bound<'_, PyTable>,
        objects: &Bound<'_, PyAny>,
        upsert: bool,
    ) -> PyResult<WriteMany> {
        let (py, this) = (objects.py(), table.get());
        let engine = this.db.cluster(py)?.engine();
        let statement = aurora_session::WriteMany::new(&engine, this.table.clone(), upsert)
            .by_index(if upsert {
                this.primary_index(py)?
            } else {
                None
            });
        let mut rows = ManyRows::new(py, &engine, this, statement)?;
        match stream(this, objects)? {
            Some(batches) => take_stream(py, &engine, &mut rows, this, batches)?,
            None => take_objects(&engine, &mut rows, this, objects)?,
        }
        Ok(Write::of(table, rows))
    }
}

fn take_objects(
    engine: &Engine,
    write: &mut ManyRows,
    table: &PyTable,
    objects: &Bound<'_, PyAny>,
) -> PyResult<()> {
    let py = objects.py();
    let iterator = match objects.try_iter() {
        // A string and a dict are iterable too, but not over rows.
        Ok(rows)
            if !objects.is_instance_of::<PyString>() && !objects.is_instance_of::<PyDict>() =>
        {
            rows
        }
        _ => return Err(no_rows(table, objects)),
    };
    write.statement.takes_objects();
    for (index, object) in iterator.enumerate() {
        let at = |error| located(py, table, error, index as u64);
        let object = object?;
        let kept = match write.statement.is_upsert() {
            true => kept_columns(table, &object).map_err(at)?,
            false => Vec::new(),
        };
        let pushed = match kept.is_empty() && write.takes_encoded() {
            true => push_row(table, &object, write.statement.encoded()),
            false => row_values(table, &object).map(|row| write.push_keeping(row, kept)),
        };
        pushed
            .map_err(at)?
            .map_err(|error| at(raise_engine(py, &error)))?;
        let was_spilled = write.writes_in_steps();
        spill_if_full(py, engine, write)?;
        // `Cluster.insert_many` keeps the rows for a retry, which would take the memory that the spill has saved.
        if !was_spilled && write.writes_in_steps() && objects.hasattr(STOP_RECORDING)? {
            objects.call_method0(STOP_RECORDING)?;
        }
    }
    Ok(())
}

fn take_stream(
    py: Python<'_>,
    engine: &Engine,
    write: &mut ManyRows,
    table: &PyTable,
    batches: Stream,
) -> PyResult<()> {
    let unfit = |error: FromArrowError| raise_rows(py, &table.table.name, &error);
    let mut first = 0;
    for batch in batches {
        let batch = batch.map_err(|error| raise_stream(py, &error))?;
        let left_out = LeftOut::of(table, &batch);
        let schema = left_out.schema();
        let rows = BatchRows::new(&schema, &batch, first).map_err(unfit)?;
        let at =
            |index: usize| move |error| at_row(py, raise_engine(py, &error), first + index as u64);
        let is_kept = |index: &usize| {
            write.statement.is_upsert()
                && batch
                    .column_by_name(&table.columns()[*index].name)
                    .is_none()
        };
        let added = (0..table.columns().len())
            .filter(|index| table.place_of(*index) >= Some(table.known_columns()));
        let kept: Vec<u16> = added.filter(is_kept).map(|index| index as u16).collect();
        let mut taken = 0;
        if left_out.is_nothing() && kept.is_empty() && write.takes_encoded() {
            write.statement.encoded().has_infinity |=
                batch.columns().iter().any(|of| has_infinity(&**of));
            for row in rows.iter() {
                let row = row.map_err(unfit)?;
                write
                    .statement
                    .encoded()
                    .push_encoded(row.key, row.row)
                    .map_err(at(taken))?;
                taken += 1;
                spill_if_full(py, engine, write)?;
                if write.writes_in_steps() {
                    break;
                }
            }
        }
        for index in taken..rows.len() {
            let mut values = rows.values(index).map_err(unfit)?;
            left_out.fill(py, &mut values, first + index as u64)?;
            write
                .push_keeping(values, kept.clone())
                .map_err(at(index))?;
            spill_if_full(py, engine, write)?;
        }
        first += rows.len() as u64;
    }
    Ok(())
}

#[inline]
fn spill_if_full(py: Python<'_>, engine: &Engine, write: &mut ManyRows) -> PyResult<()> {
    // Only a full disk ends an endless iterator now, so Ctrl-C must work.
    if write.writes_in_steps() {
        py.check_signals()?;
    }
    write
        .spill_if_full(engine)
        .map_err(|error| raise_engine(py, &error))
}

fn no_rows(table: &PyTable, objects: &Bound<'_, PyAny>) -> PyErr {
    let expected = "an iterable of rows or an Arrow stream (use load for files)";
    table.wrong_type(expected, objects)
}
