//! The arguments of range reads, and the iterator over their rows.

use std::ops::Bound as Limit;
use std::sync::Arc;

use aurora_engine::{LockMode, LockWaitPolicy, RangeSpec, Txn};
use aurora_page::KeyBuf;
use aurora_session::{Engine, Filter, Order, RowCursor, Transaction};
use parking_lot::Mutex;
use pyo3::exceptions::PyStopAsyncIteration;
use pyo3::prelude::*;
use pyo3::types::PyBool;

use crate::exceptions::{both_given, in_table, invalid_argument, invalid_option, misused_option};
use crate::expr::expression::Expr;
use crate::interpreter::lock::lock;
use crate::session::{Gil, Halt, OrRaise, Tried};
use crate::statement::label_order::by_labels;
use crate::statement::ops::{Operation, make_row};
use crate::statement::txn::Core;
use crate::table::arguments::{check_not_partitioned, wrong_type};
use crate::table::handle::{Part, PyTable};
use crate::table::index::PyIndex;

/// The arguments of a range as they come from Python.
#[derive(Clone, Copy, Default)]
pub struct RangeArgs<'a, 'py> {
    pub lo: Option<&'a Bound<'py, PyAny>>,
    pub hi: Option<&'a Bound<'py, PyAny>>,
    pub prefix: Option<&'a Bound<'py, PyAny>>,
    pub reverse: bool,
}

impl<'a, 'py> RangeArgs<'a, 'py> {
    pub fn new(
        lo: Option<&'a Bound<'py, PyAny>>,
        hi: Option<&'a Bound<'py, PyAny>>,
        prefix: Option<&'a Bound<'py, PyAny>>,
        reverse: bool,
    ) -> Self {
        RangeArgs {
            lo,
            hi,
            prefix,
            reverse,
        }
    }

    /// Whether it has neither a bound nor a direction.
    pub fn is_whole(&self) -> bool {
        self.lo.or(self.hi).or(self.prefix).is_none() && !self.reverse
    }

    /// The table handle, the order and the encoded range for reading a table or an index.
    ///
    /// Unless `is_ordered`, a whole table is read as it is stored, even if its primary key is an index.
    pub fn resolve(
        &self,
        core: &Core,
        of: &Bound<'py, PyAny>,
        limit: Option<&Bound<'_, PyAny>>,
        is_ordered: bool,
    ) -> PyResult<(Bound<'py, PyTable>, Order, RangeSpec)> {
        let py = of.py();
        let encode = |table: &PyTable, bound: &dyn Fn(&Bound<'_, PyAny>) -> PyResult<KeyBuf>| {
            let spec = self.encode_by(py, limit, bound);
            spec.map_err(|error| in_table(py, error, &table.table.name, None))
        };
        let has_bounds = self.lo.is_some() || self.hi.is_some();
        if let Ok(index) = of.cast::<PyIndex>() {
            let (index, handle) = (index.get(), index.get().handle(py));
            if has_bounds && !index.is_ordered() {
                return Err(invalid_option(
                    py,
                    "range",
                    "a prefix for a hash index",
                    "lo or hi",
                ));
            }
            check_not_partitioned(py, &handle.get().table)?;
            let spec = encode(handle.get(), &|object| index.bound(object))?;
            return Ok((core.table(&handle)?, index.order(), spec));
        }
        let table = core.table(of)?;
        check_not_partitioned(py, &table.get().table)?;
        if (is_ordered || !self.is_whole())
            && let Some(index) = PyIndex::primary(&table)?
        {
            let spec = encode(table.get(), &|object| index.bound(object))?;
            return Ok((table, index.order(), spec));
        }
        let spec = encode(table.get(), &|object| table.get().bound(object))?;
        Ok((table, Order::Key, spec))
    }

    /// Splits a range into a first part and further ones, if that gives the order of an enum or puts the
    /// nulls last.
    pub fn in_parts(
        &self,
        (table, of): (&Bound<'py, PyTable>, &Bound<'py, PyAny>),
        (order, range): (&Order, RangeSpec),
    ) -> PyResult<(RangeSpec, Vec<RangeSpec>)> {
        let Ok(index) = of.cast::<PyIndex>().map(Bound::get) else {
            let primary = match order {
                Order::Index(index) => Some(PyIndex::new(table, index.clone())),
                Order::Key => None,
            };
            let parts = by_labels(of.py(), (table.get(), primary.as_ref()), self, &range)?;
            return Ok(parts.map_or((range, Vec::new()), |mut parts| (parts.remove(0), parts)));
        };
        if index.has_nulls_last && (self.lo.is_some() || self.hi.is_some()) {
            return Err(misused_option(
                of.py(),
                "range",
                "lo and hi cannot be used with nulls_last(); pass only a prefix",
                "at most a prefix with nulls_last()",
                "lo or hi",
            ));
        }
        if let Some(mut parts) = by_labels(of.py(), (table.get(), Some(index)), self, &range)? {
            return Ok((parts.remove(0), parts));
        }
        let null = index
            .has_nulls_last
            .then(|| index.leading_nulls(of.py(), self.prefix));
        let Some(null) = null.transpose()?.flatten() else {
            return Ok((range, Vec::new()));
        };
        let nulls = RangeSpec {
            reverse: range.reverse,
            limit: range.limit,
            ..RangeSpec::prefix(null.clone())
        };
        let others = RangeSpec {
            low: Limit::Excluded(null),
            ..range
        };
        Ok(if self.reverse {
            (nulls, vec![others])
        } else {
            (others, vec![nulls])
        })
    }

    /// The range, with its bounds encoded by `encode`.
    fn encode_by(
        &self,
        py: Python<'_>,
        limit: Option<&Bound<'_, PyAny>>,
        encode: impl Fn(&Bound<'_, PyAny>) -> PyResult<KeyBuf>,
    ) -> PyResult<RangeSpec> {
        let limit = limit.map(row_limit).transpose()?;
        let bound = |object: Option<&Bound<'_, PyAny>>| object.map(&encode).transpose();
        if self.prefix.is_some() && (self.lo.is_some() || self.hi.is_some()) {
            return Err(both_given(py, "range", "lo and hi, or a prefix"));
        }
        let (low, high) = match bound(self.prefix)? {
            Some(prefix) => (Limit::Included(prefix.clone()), Limit::Included(prefix)),
            None => (
                bound(self.lo)?.map_or(Limit::Unbounded, Limit::Included),
                bound(self.hi)?.map_or(Limit::Unbounded, Limit::Excluded),
            ),
        };
        Ok(RangeSpec {
            low,
            high,
            reverse: self.reverse,
            limit,
        })
    }
}

/// The index, if this is one with its nulls last.
pub fn with_nulls_last<'a>(of: &'a Bound<'_, PyAny>) -> Option<&'a PyIndex> {
    of.cast::<PyIndex>()
        .ok()
        .map(Bound::get)
        .filter(|index| index.has_nulls_last)
}

fn row_limit(limit: &Bound<'_, PyAny>) -> PyResult<usize> {
    let number = limit.extract::<usize>();
    match number {
        Ok(number) if !limit.is_instance_of::<PyBool>() => Ok(number),
        _ => {
            let expected = "a non-negative number of rows, or None";
            Err(invalid_argument("limit", expected, limit))
        }
    }
}

/// Binds the `where` argument.
fn filter_of(table: &PyTable, given: &Bound<'_, PyAny>) -> PyResult<Filter> {
    let Ok(expr) = given.cast::<Expr>() else {
        let expected = "a condition, such as col(\"n\") > 3";
        return Err(wrong_type("where", expected, given));
    };
    let typing = table.typing(given.py())?;
    Filter::bind_typed(typing, &expr.get().tree).or_raise(given.py())
}

/// The rows of a range. Close it, or read it to its end, before its transaction ends.
#[pyclass(module = "aurora_engine._engine", frozen, generic)]
pub struct RowIterator {
    txn: Arc<Transaction>,
    table: Py<PyTable>,
    part: Part,
    cursor: Mutex<RowCursor>,
}

impl RowIterator {
    /// An iterator over a range of a table or an index.
    pub fn new(
        core: &Core,
        of: &Bound<'_, PyAny>,
        args: RangeArgs<'_, '_>,
        limit: Option<&Bound<'_, PyAny>>,
        columns: Option<&Bound<'_, PyAny>>,
        condition: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<RowIterator> {
        let (handle, order, range) = args.resolve(core, of, limit, true)?;
        let table = handle.get();
        let part = table.part(columns)?;
        let filter = condition.map(|given| filter_of(table, given));
        let (range, further) = args.in_parts((&handle, of), (&order, range))?;
        let cursor = RowCursor::new(table.table.clone(), order, range, filter.transpose()?)
            .followed_by(further);
        Ok(RowIterator::of(
            core.txn.clone(),
            handle.unbind(),
            part,
            cursor,
        ))
    }

    /// An iterator over the rows of a cursor.
    pub fn of(
        txn: Arc<Transaction>,
        table: Py<PyTable>,
        part: Part,
        cursor: RowCursor,
    ) -> RowIterator {
        let cursor = Mutex::new(cursor);
        RowIterator {
            txn,
            table,
            part,
            cursor,
        }
    }

    /// Locks each row before yielding it.
    pub fn locking(mut self, locking: Option<(LockMode, LockWaitPolicy)>) -> RowIterator {
        self.cursor.get_mut().set_locking(locking);
        self
    }

    /// One attempt at the next row; `None` at the end.
    fn attempt<'py>(
        &self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
        cursor: &mut RowCursor,
    ) -> Tried<Option<Bound<'py, PyAny>>> {
        let next = cursor.peek(Gil(py), engine, txn);
        let Some((row, at, long)) = next.map_err(|halt| Halt::of(py, halt))? else {
            return Ok(None);
        };
        let table = self.table.get();
        let shape = self.part.as_deref().unwrap_or(&table.shape);
        let row = make_row(py, engine, at, table, shape, row, long)?;
        cursor.advance();
        Ok(Some(row))
    }
}

/// The next row of an iterator, for event loops. At the end it raises `StopAsyncIteration`.
pub struct NextRow(pub Arc<RowIterator>);

impl Operation for NextRow {
    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        let row = self
            .0
            .attempt(py, engine, txn, &mut lock(py, &self.0.cursor))?;
        row.ok_or_else(|| Halt::Python(PyStopAsyncIteration::new_err(())))
    }
}

#[pymethods]
impl RowIterator {
    fn __iter__(slf: PyRef<'_, Self>) -> PyRef<'_, Self> {
        slf
    }

    fn __repr__(&self) -> String {
        let name = &self.table.get().table.name;
        let state = match self.cursor.try_lock() {
            Some(cursor) if cursor.is_done() => " (ended)",
            _ => "",
        };
        format!("<RowIterator over table {name:?}{state}>")
    }

    fn __next__<'py>(&self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyAny>>> {
        let mut cursor = lock(py, &self.cursor);
        if cursor.is_done() {
            return Ok(None);
        }
        let step = |engine: &Engine, txn: &mut Txn| self.attempt(py, engine, txn, &mut cursor);
        self.txn.step(Gil(py), step).or_raise(py)
    }

    fn __enter__(slf: PyRef<'_, Self>) -> PyRef<'_, Self> {
        slf
    }

    #[pyo3(signature = (*_exc))]
    fn __exit__(&self, py: Python<'_>, _exc: &Bound<'_, pyo3::types::PyTuple>) {
        self.close(py);
    }

    /// Ends the iteration and frees the pages it holds.
    pub fn close(&self, py: Python<'_>) {
        lock(py, &self.cursor).close();
    }
}
