//! The record batches of a parallel query, read as rows of values.

use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::{
    Array, ArrayRef, Date32Array, Decimal128Array, Int32Array, Int64Array, RecordBatch, StringArray,
};
use arrow_schema::DataType as Arrow;
use aurora_datum::{Datum, Error, Numeric, Result, SqlState, Type};
use aurora_engine::Table;
use aurora_page::{DataType, ValueRef};
use aurora_scan::each_row;
use aurora_session::{Answer, ForkSafe, Scan};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::error::is_data_exception;
use aurora_sql_system::client::Event;

use crate::execute::env::{Env, address};
use crate::execute::work::Report;

/// Rows that are prepared at a time, so that converted values stay in the CPU cache.
const WINDOW_ROWS: usize = 1024;

pub(crate) struct Batches {
    /// `None` after its end.
    answer: Option<ForkSafe<Answer>>,
    report: Option<Report>,
    /// The table for which its rows are counted, and how many have been.
    counted: (Arc<Table>, u64),
    pub columns: Arc<[SqlColumn]>,
    /// The rows of the last batch that follow the window.
    waiting: Option<RecordBatch>,
    window: Vec<Values>,
    window_rows: usize,
    /// The row of the window that follows the current one.
    position: usize,
}

/// The values of one column. The common types are read in place.
enum Values {
    Int32(Int32Array),
    Int64(Int64Array),
    Date(Date32Array),
    Decimal(Decimal128Array, u16),
    Text(StringArray),
    Converted(Vec<Datum>),
}

impl Batches {
    /// Reads the first batch. `None` after an error in the data, because the rows must then decide: the storage
    /// layer also fails on a decimal of more than 38 digits, and on rows beyond a limit.
    /// The same holds after a lack of memory, because single rows need less than the long values of a whole page.
    pub fn start(
        env: &Env<'_, '_>,
        scan: &Scan,
        columns: Vec<SqlColumn>,
        planned: &aurora_sql_plan::Scan,
    ) -> Result<Option<Batches>> {
        let (report, table) = (env.run.new_report(planned), planned.table.table());
        let start = || {
            if env.run.notes_choices() {
                let choice = env.waiter.finish(scan.explain(env.waiter, false))?;
                env.run
                    .usage
                    .choices
                    .lock()
                    .insert(address(planned), choice);
            }
            let answer = env.waiter.finish(scan.run_in_statement(env.waiter))?;
            let mut batches = Batches {
                answer: Some(ForkSafe::new(answer)),
                report,
                counted: (table.clone(), 0),
                columns: columns.into(),
                waiting: None,
                window: Vec::new(),
                window_rows: 0,
                position: 0,
            };
            env.run.settings.count(table, Event::Scan, 1);
            batches.waiting = batches.take_rows(env, usize::MAX)?;
            Ok::<_, Error>(batches)
        };
        match start() {
            Err(error) if is_data_exception(&error) || error.state() == SqlState::OUT_OF_MEMORY => {
                Ok(None)
            }
            started => started.map(Some),
        }
    }

    /// Removes at most `rows_max` of the next rows; `None` at the end.
    pub fn take_rows(&mut self, env: &Env<'_, '_>, rows_max: usize) -> Result<Option<RecordBatch>> {
        if let (None, Some(answer)) = (&self.waiting, &mut self.answer) {
            self.waiting = env.waiter.finish(answer.get_mut().next_batch(env.waiter))?;
            let (table, counted) = &mut self.counted;
            let read = answer.get_mut().report().counters.rows_scanned;
            let new = read.saturating_sub(std::mem::replace(counted, read));
            env.run.settings.count(table, Event::Read, new);
            if let Some(report) = &self.report {
                report.lock().clone_from(answer.get_mut().report());
            }
        }
        let Some(batch) = self.waiting.take() else {
            self.answer = None;
            return Ok(None);
        };
        let Some(rest @ 1..) = batch.num_rows().checked_sub(rows_max) else {
            return Ok(Some(batch));
        };
        self.waiting = Some(batch.slice(rows_max, rest));
        Ok(Some(batch.slice(0, rows_max)))
    }

    /// Goes to the next row.
    #[inline]
    pub fn advance(&mut self, env: &Env<'_, '_>) -> Result<bool> {
        while self.position == self.window_rows {
            if !self.move_window(env)? {
                return Ok(false);
            }
        }
        self.position += 1;
        Ok(true)
    }

    fn move_window(&mut self, env: &Env<'_, '_>) -> Result<bool> {
        let Some(batch) = self.take_rows(env, WINDOW_ROWS)? else {
            return Ok(false);
        };
        let columns = self.columns.iter().zip(batch.columns());
        self.window = columns
            .map(|(column, array)| Values::new(column, array))
            .collect::<Result<_>>()?;
        (self.window_rows, self.position) = (batch.num_rows(), 0);
        Ok(true)
    }

    /// A value of the current row.
    #[inline]
    pub fn value(&self, column: usize) -> Datum {
        let row = self.position - 1;
        match &self.window[column] {
            Values::Int32(array) if array.is_valid(row) => Datum::Int(array.value(row).into()),
            Values::Int64(array) if array.is_valid(row) => Datum::Int(array.value(row)),
            Values::Date(array) if array.is_valid(row) => Datum::Date(array.value(row)),
            Values::Decimal(array, scale) if array.is_valid(row) => {
                Datum::Numeric(Numeric::new(array.value(row), *scale))
            }
            Values::Text(array) if array.is_valid(row) => Datum::text(array.value(row)),
            Values::Converted(values) => values[row].clone(),
            _ => Datum::Null,
        }
    }
}

impl Values {
    fn new(column: &SqlColumn, array: &ArrayRef) -> Result<Values> {
        Ok(match (column.ty, column.stored, array.data_type()) {
            (ty, _, Arrow::Int32) if ty.is_integer() => Values::Int32(array.as_primitive().clone()),
            (ty, _, Arrow::Int64) if ty.is_integer() => Values::Int64(array.as_primitive().clone()),
            (Type::Date, _, Arrow::Date32) => Values::Date(array.as_primitive().clone()),
            (_, DataType::Decimal { scale, .. }, Arrow::Decimal128(..)) => {
                Values::Decimal(array.as_primitive().clone(), scale.into())
            }
            (Type::Text | Type::Varchar, _, Arrow::Utf8) => Values::Text(array.as_string().clone()),
            _ => Values::Converted(convert(column, array)?),
        })
    }
}

pub(crate) fn convert(column: &SqlColumn, array: &ArrayRef) -> Result<Vec<Datum>> {
    let mut values = Vec::with_capacity(array.len());
    let converted = each_row(&[(column.stored, &**array)], |row| {
        values.push(match (column.ty, row[0]) {
            (Type::Numeric, ValueRef::Int(value)) => Datum::Numeric(Numeric::new(value.into(), 0)),
            (_, value) => column.to_datum(value).map_err(Unconverted)?,
        });
        Ok(())
    });
    converted.map_err(|Unconverted(error)| error)?;
    Ok(values)
}

struct Unconverted(Error);

impl From<String> for Unconverted {
    fn from(fault: String) -> Unconverted {
        Unconverted(Error::new(SqlState::INTERNAL_ERROR, fault))
    }
}
