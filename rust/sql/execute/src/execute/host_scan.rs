//! Reads a table of the embedding program, whose rows come as Arrow record batches.

use arrow_array::{ArrayRef, RecordBatch};
use aurora_datum::{Error, Result, SqlState};
use aurora_page::{DATE_DAYS, DataType, TIME_US_END, TIMESTAMP_US, ValueRef};
use aurora_scan::each_row;
use aurora_scan::infinity::{is_infinite_date, is_infinite_timestamp};
use aurora_session::{ForkSafe, Waiter};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_plan::HostScan;

use super::batch::{Batch, BatchRows, Morsel, Supply, import_column};
use super::env::{Env, Run, internal};
use super::operator::Operator;

/// The rows of one scan. Only `next` may wait or run code of the program.
pub type HostBatches = Box<dyn Iterator<Item = Result<RecordBatch>> + Send>;

/// Starts a scan of a table of the embedding program. It gets the positions of the columns that are needed, with which the
/// batches must begin.
pub type HostRows = Box<dyn Fn(Vec<usize>) -> HostBatches + Send + Sync>;

pub(super) struct HostTableScan<'p> {
    reader: Reader<'p>,
    rows: BatchRows<'p>,
}

struct Reader<'p> {
    scan: &'p HostScan,
    /// `None` after the last.
    batches: Option<ForkSafe<HostBatches>>,
    /// The rows of the latest batch that have not been given yet.
    waiting: Option<RecordBatch>,
}

impl<'p> HostTableScan<'p> {
    pub fn new(scan: &'p HostScan) -> HostTableScan<'p> {
        HostTableScan {
            reader: Reader {
                scan,
                batches: None,
                waiting: None,
            },
            rows: BatchRows::default(),
        }
    }
}

impl<'p> Operator<'p> for HostTableScan<'p> {
    fn open(&mut self, _: &mut Env<'_, 'p>) -> Result<()> {
        let scan = self.reader.scan;
        let start = (scan.table.source.downcast_ref::<HostRows>())
            .ok_or_else(|| internal("a registered table has no rows"))?;
        *self = HostTableScan::new(scan);
        let positions = scan.columns.iter().map(|(position, _)| *position);
        self.reader.batches = Some(ForkSafe::new(start(positions.collect())));
        Ok(())
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.rows.next(env, |env| self.reader.next_morsel(env))
    }

    fn supply(&mut self, _: &Run) -> Supply {
        Supply::Streamed
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        self.reader.next_morsel(env)
    }
}

impl<'p> Reader<'p> {
    /// The values are copied on the statement's thread. A helper must not free the program's memory, because that can need
    /// a lock which the statement's thread holds, such as Python's GIL.
    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        let Some(rows) = self.next_batch(env)? else {
            return Ok(None);
        };
        let HostScan { table, columns, .. } = self.scan;
        if rows.num_columns() < columns.len() {
            return Err(internal("a batch of a registered table lacks a column"));
        }
        let arrays = || columns.iter().zip(rows.columns());
        let mut count = rows.num_rows().min(env.run.batch_rows());
        for ((position, _), array) in arrays() {
            let first = array.slice(0, count);
            count = rows_within(&table.columns[*position], &first, env.run.batch_bytes());
        }
        let mut batch = Batch::new(count);
        for ((position, slot), array) in arrays() {
            let (column, array) = (&table.columns[*position], array.slice(0, count));
            let values = check_times(column, &array).and_then(|()| import_column(column, &array));
            let values = values.map_err(|error| self.in_column(column, &error))?;
            batch.push(Some(*slot), values.into());
        }
        self.waiting =
            (count < rows.num_rows()).then(|| rows.slice(count, rows.num_rows() - count));
        Ok(Some(Morsel::of_batch(batch)))
    }

    /// The next rows, of which there is at least one.
    fn next_batch(&mut self, env: &Env<'_, 'p>) -> Result<Option<RecordBatch>> {
        loop {
            env.check_interrupt()?;
            if let Some(rows) = self.waiting.take().filter(|rows| rows.num_rows() > 0) {
                return Ok(Some(rows));
            }
            let Some(batches) = self.batches.as_mut().map(ForkSafe::get_mut) else {
                return Ok(None);
            };
            let next = Waiter::block(env.waiter, |_| Ok(batches.next()));
            self.waiting = env.waiter.finish(next)?.transpose()?;
            if self.waiting.is_none() {
                self.batches = None;
            }
        }
    }

    fn in_column(&self, column: &SqlColumn, error: &Error) -> Error {
        let state = match error.state() {
            // The conversion expects the values of a stored table, which were checked.
            SqlState::INTERNAL_ERROR => SqlState::DATA_EXCEPTION,
            state => state,
        };
        let message = format!(
            "registered table \"{}\", column \"{}\": invalid value: {}; convert the column, and register the table again",
            self.scan.table.name,
            column.name,
            error.message()
        );
        Error::new(state, message)
    }
}

/// The number of the first rows whose strings take about so many bytes.
fn rows_within(column: &SqlColumn, array: &ArrayRef, bytes_max: usize) -> usize {
    if !matches!(
        column.stored,
        DataType::Text | DataType::Json | DataType::Bytes
    ) {
        return array.len();
    }
    let (mut count, mut bytes) = (0, 0);
    // The conversion reports an error.
    let _ = each_row::<String>(&[(column.stored, &**array)], |row| {
        count += 1;
        bytes += match row[0] {
            ValueRef::Text(text) | ValueRef::Json(text) => text.len(),
            ValueRef::Bytes(value) => value.len(),
            _ => 0,
        };
        match bytes < bytes_max {
            true => Ok(()),
            false => Err(String::new()),
        }
    });
    count.max(1)
}

/// Refuses the dates and times that a load refuses. Some of the others would be taken for MySQL's partial dates.
fn check_times(column: &SqlColumn, array: &ArrayRef) -> Result<()> {
    if !matches!(
        column.stored,
        DataType::Date | DataType::Time | DataType::Timestamp { .. }
    ) {
        return Ok(());
    }
    let checked = each_row(&[(column.stored, &**array)], |row| match row[0] {
        ValueRef::Date(days) if !DATE_DAYS.contains(&days) && !is_infinite_date(days) => Err(
            format!("day {days} since 1970, outside the years 1 to 9999"),
        ),
        ValueRef::Timestamp(us) if !TIMESTAMP_US.contains(&us) && !is_infinite_timestamp(us) => {
            Err(format!("{us} us since 1970, outside the years 1 to 9999"))
        }
        ValueRef::Time(us) if !(0..TIME_US_END).contains(&us) => {
            Err(format!("{us} us, outside of a day"))
        }
        _ => Ok(()),
    });
    checked.map_err(|fault| Error::new(SqlState::DATETIME_FIELD_OVERFLOW, fault))
}
