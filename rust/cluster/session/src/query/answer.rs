//! The result of a running query, read as record batches or as values.

use std::collections::VecDeque;

use arrow_array::RecordBatch;
use aurora_page::{Schema, Value};
use aurora_runtime::ScanReport;
use aurora_scan::each_row;

use crate::error::{Error, Result};
use crate::query::collect::Collected;
use crate::query::stream::BatchReader;
use crate::step::block;
use crate::step::{Thread, Waiter};

/// Rows of a batch that are converted to values per call.
const ROWS_AT_ONCE: usize = 1 << 10;

/// Where the rows come from.
pub(super) enum Rows {
    /// Groups, sorted rows, or the few rows that storage servers have selected. The table has been read.
    Collected(Box<Collected>),
    /// Rows in key or index order. The table is read on demand.
    Streamed(Box<BatchReader>),
}

/// The unread part of a query's result. An error loses rows, so do not read on after one.
pub struct Answer {
    schema: Schema,
    rows: Rows,
    ready: VecDeque<RecordBatch>,
}

impl Answer {
    pub(super) fn new(schema: Schema, rows: Rows) -> Answer {
        let ready = VecDeque::new();
        Answer {
            schema,
            rows,
            ready,
        }
    }

    /// The columns of the result.
    pub fn schema(&self) -> &Schema {
        &self.schema
    }

    /// The work that the query did. It is complete once all rows are read.
    pub fn report(&self) -> &ScanReport {
        match &self.rows {
            Rows::Collected(collected) => &collected.report,
            Rows::Streamed(reader) => &reader.report,
        }
    }

    /// The next rows as values; `None` at the end.
    pub fn next_rows(&mut self, waiter: impl Waiter) -> Result<Option<Vec<Vec<Value>>>> {
        if let Rows::Collected(collected) = &mut self.rows {
            return block(waiter, |interrupt| collected.next_rows(interrupt));
        }
        let Some(mut batch) = self.next_batch(waiter)? else {
            return Ok(None);
        };
        if let Some(rest @ 1..) = batch.num_rows().checked_sub(ROWS_AT_ONCE) {
            self.ready.push_front(batch.slice(ROWS_AT_ONCE, rest));
            batch = batch.slice(0, ROWS_AT_ONCE);
        }
        let types = self.schema.columns().iter().map(|column| column.data_type);
        let columns: Vec<_> = types
            .zip(batch.columns().iter().map(|array| &**array))
            .collect();
        let mut rows = Vec::with_capacity(batch.num_rows());
        let read = each_row(&columns, |row| {
            rows.push(row.iter().map(|value| (*value).to_owned()).collect());
            Ok::<(), String>(())
        });
        read.map_err(Error::Internal)?;
        Ok(Some(rows))
    }

    /// The next record batch; `None` at the end.
    pub fn next_batch(&mut self, waiter: impl Waiter) -> Result<Option<RecordBatch>> {
        match self.ready.pop_front() {
            Some(batch) => Ok(Some(batch)),
            None => block(waiter, |interrupt| self.read_batch(Thread, interrupt)),
        }
    }

    /// As [`Answer::next_batch`], for a caller that is already free to block. `waiter` only takes
    /// the transaction's mutex.
    pub fn read_batch(
        &mut self,
        waiter: impl Waiter,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<RecordBatch>> {
        while self.ready.is_empty() {
            match &mut self.rows {
                Rows::Streamed(reader) => return reader.next_batch(waiter, interrupt),
                Rows::Collected(collected) => match collected.next_batches(interrupt)? {
                    Some(batches) => self.ready.extend(batches),
                    None => break,
                },
            }
        }
        Ok(self.ready.pop_front())
    }

    /// Reads to the end and counts the rows.
    pub(super) fn count_rows(&mut self, waiter: impl Waiter) -> Result<u64> {
        let mut count = 0;
        loop {
            let more = match self.rows {
                Rows::Collected(_) => self.next_rows(waiter)?.map(|rows| rows.len()),
                Rows::Streamed(_) => self.next_batch(waiter)?.map(|batch| batch.num_rows()),
            };
            let Some(more) = more else { return Ok(count) };
            count += more as u64;
        }
    }
}
