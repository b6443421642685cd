//! The rows of a result that was collected: all at once, or some at a time where they are more than fit in memory.

use std::sync::Arc;

use arrow_array::RecordBatch;
use arrow_schema::ArrowError;
use aurora_page::{KeyBuf, Value};
use aurora_runtime::{Cluster, Error, RowsInOrder, ScanReport, Scanned, SpilledGroups};
use aurora_scan::{BatchBuilder, Partial, RowOrder, ScanError, decode_row, encode_row, sort_key};
use pyo3::prelude::*;

use crate::db::interruptible;
use crate::query::plan::{BATCH_ROWS, Prepared, raise_scan};
use crate::query::scan_batches::external;

/// Rows that are read back from files at one time.
const ROWS_AT_ONCE: usize = 8 << 10;

enum Source {
    Ready(Option<Vec<Vec<Value>>>),
    Groups(Box<SpilledGroups>),
    Sorted(RowsInOrder),
}

/// The rows, in the order that was asked for.
pub struct ResultRows {
    source: Source,
    prepared: Arc<Prepared>,
    left: usize,
}

/// Outside what the cluster says, inside what the query says.
type Outcome<T> = Result<Result<T, ScanError>, Error>;

macro_rules! inside {
    ($result:expr) => {
        match $result {
            Ok(value) => value,
            Err(error) => return Ok(Err(error)),
        }
    };
}

impl ResultRows {
    /// The rows of what was scanned: those that the conditions on groups leave, sorted, cut.
    pub fn new(
        cluster: &Cluster,
        prepared: &Arc<Prepared>,
        scanned: Scanned,
        interrupt: &dyn Fn() -> bool,
    ) -> Outcome<ResultRows> {
        let source = match scanned {
            Scanned::Whole(partial) => Source::Ready(Some(inside!(prepared.rows(*partial)))),
            Scanned::Rows(rows) => Source::Sorted(rows),
            Scanned::Groups(groups) => match prepared.job.order() {
                None => Source::Groups(groups),
                Some(order) => Source::Sorted(inside!(sorted(
                    cluster,
                    (prepared, order),
                    *groups,
                    interrupt
                )?)),
            },
        };
        Ok(Ok(ResultRows {
            source,
            prepared: prepared.clone(),
            left: prepared.limit.unwrap_or(usize::MAX),
        }))
    }

    /// Some more rows; `None` when there are no more.
    pub fn next_rows(&mut self, interrupt: &dyn Fn() -> bool) -> Outcome<Option<Vec<Vec<Value>>>> {
        if self.left == 0 {
            return Ok(Ok(None));
        }
        let rows = match &mut self.source {
            Source::Ready(rows) => rows.take(),
            Source::Groups(groups) => match inside!(groups.next_groups(interrupt)?) {
                Some(partial) => Some(inside!(self.prepared.rows(partial))),
                None => None,
            },
            Source::Sorted(sorted) => {
                if interrupt() {
                    return Err(Error::Interrupted);
                }
                let types = self.prepared.job.types();
                let mut rows = Vec::new();
                while rows.len() < ROWS_AT_ONCE.min(self.left)
                    && let Some(row) = sorted.next_row()?
                {
                    rows.push(inside!(decode_row(types.iter().copied(), &row)));
                }
                (!rows.is_empty()).then_some(rows)
            }
        };
        Ok(Ok(rows.map(|mut rows| {
            rows.truncate(self.left);
            self.left -= rows.len();
            rows
        })))
    }

    /// The same with the interpreter attached.
    pub fn next_attached(&mut self, py: Python<'_>) -> PyResult<Option<Vec<Vec<Value>>>> {
        let next = interruptible(py, |interrupt| self.next_rows(interrupt))?;
        next.map_err(|error| raise_scan(py, error))
    }

    /// The same as record batches.
    pub fn next_batches(
        &mut self,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<Vec<RecordBatch>>, ArrowError> {
        let rows = self
            .next_rows(interrupt)
            .map_err(external)?
            .map_err(external)?;
        let batches = rows.map(|rows| self.prepared.batches(&rows)).transpose();
        batches.map_err(|error| ArrowError::ExternalError(error.into()))
    }
}

/// Sorts groups that are more than fit in memory.
fn sorted(
    cluster: &Cluster,
    (prepared, order): (&Prepared, &RowOrder),
    mut groups: SpilledGroups,
    interrupt: &dyn Fn() -> bool,
) -> Outcome<RowsInOrder> {
    let mut sort = cluster.row_sort(prepared.job.memory_max());
    let (mut key, mut bytes) = (KeyBuf::new(), Vec::new());
    while let Some(partial) = inside!(groups.next_groups(interrupt)?) {
        for row in inside!(prepared.rows(partial)) {
            sort_key(&row, &order.by, prepared.job.types(), &mut key);
            encode_row(&row, &mut bytes);
            sort.push(&key, &bytes)?;
        }
    }
    sort.finish().map(Ok)
}

impl Prepared {
    /// The groups that the conditions on them leave, or the rows, as they are sorted.
    fn rows(&self, partial: Partial) -> Result<Vec<Vec<Value>>, ScanError> {
        partial.finish_where(&self.having)
    }

    /// The rows as record batches.
    fn batches(&self, rows: &[Vec<Value>]) -> Result<Vec<RecordBatch>, String> {
        let mut builder = BatchBuilder::new(self.job.plan().output(), None, BATCH_ROWS)
            .map_err(|error| error.to_string())?;
        let mut batches = Vec::new();
        let mut none = |reference: aurora_page::OverflowRef| -> Result<Vec<u8>, String> {
            let bytes = reference.len;
            Err(format!("a value of {bytes} bytes was not fetched"))
        };
        for row in rows {
            let values: Vec<_> = row.iter().map(Value::as_ref).collect();
            while !builder
                .append_row(&values, &mut none)
                .map_err(|error| error.to_string())?
            {
                batches.push(builder.finish().map_err(|error| error.to_string())?);
            }
        }
        if !builder.is_empty() {
            batches.push(builder.finish().map_err(|error| error.to_string())?);
        }
        Ok(batches)
    }
}

/// A result, and how it was come by.
pub struct Done {
    pub rows: ResultRows,
    pub report: ScanReport,
}
