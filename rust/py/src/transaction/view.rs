//! A view: everything as it was at one LSN.

use std::sync::Arc;
use std::time::Duration;

use aurora_page::Lsn;
use aurora_runtime::Connection;
use pyo3::prelude::*;
use pyo3::types::PyTuple;

use crate::convert::schema::PySchema;
use crate::db::Db;
use crate::interpreter::exit::protect_thread;
use crate::session::{Gil, OrRaise, unknown_table};
use crate::sql::result::SqlResult;
use crate::sql::session::SqlArgs;
use crate::statement::lookup::Get;
use crate::statement::ops::Operation;
use crate::statement::range::{RangeArgs, RowIterator};
use crate::statement::txn::Core;
use crate::table::definition::row_class;
use crate::table::handle::PyTable;
use crate::transaction::comparison::{Comparison, compare};
use crate::transaction::methods::with_methods;

/// A read-only snapshot of the cluster at one LSN. It holds back garbage collection, so close it or
/// use it in a `with` statement.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct View {
    pub core: Arc<Core>,
    lsn: Lsn,
}

impl View {
    /// A view at an LSN, which must be durable and still kept; or at the newest durable one.
    pub fn new(
        py: Python<'_>,
        db: Arc<Db>,
        via: Option<Connection>,
        at: Option<Lsn>,
    ) -> PyResult<View> {
        let (core, lsn) = Core::view(py, db, via, at)?;
        Ok(View {
            core: Arc::new(core),
            lsn,
        })
    }

    fn state(&self) -> &Arc<Core> {
        &self.core
    }

    fn run<'py, O: Operation>(
        &self,
        py: Python<'py>,
        make: impl FnOnce() -> PyResult<O>,
    ) -> PyResult<Bound<'py, PyAny>> {
        self.core.run(py, make()?)
    }

    fn core(&self, _: Python<'_>) -> PyResult<&Arc<Core>> {
        Ok(&self.core)
    }
}

with_methods!(
    [queries],
    impl View {
        fn __enter__(slf: PyRef<'_, Self>) -> PyRef<'_, Self> {
            slf
        }

        #[pyo3(signature = (*_exc))]
        fn __exit__(&self, py: Python<'_>, _exc: &Bound<'_, PyTuple>) {
            self.core.roll_back(py);
        }

        fn __repr__(&self) -> String {
            let closed = if self.core.is_open() { "" } else { " (closed)" };
            format!("<View at LSN {}{closed}>", self.lsn)
        }

        /// Closes the view and releases its snapshot.
        fn close(&self, py: Python<'_>) {
            self.core.roll_back(py);
        }

        /// The view sees every commit up to this LSN.
        #[getter]
        fn lsn(&self) -> u64 {
            self.lsn.0
        }

        /// A table as of the view's LSN, with a row class generated from its schema at that point.
        fn table(&self, py: Python<'_>, name: &str) -> PyResult<PyTable> {
            crate::table::arguments::check_reachable(py, name)?;
            let branch = self.core.db.cluster(py)?.engine().branch();
            let found = self
                .core
                .step(Gil(py), |engine, txn| engine.table_in(txn, name));
            let table = found.or_raise(py)?.ok_or_else(|| unknown_table(py, name))?;
            let schema = PySchema::shown(&table);
            let class = row_class(py, name, schema)?;
            PyTable::new(self.core.db.clone(), table, &class, &class, branch)
        }

        /// Runs a query in a database that exists at the view's LSN.
        fn _sql_in(&self, database: &str, text: &Bound<'_, PyAny>) -> PyResult<SqlResult> {
            SqlArgs(text, None).run_in_database(&self.core, Some(database))
        }

        /// The same, but it does not keep the rows. The view must stay open until they are read.
        fn _stream_sql(&self, database: &str, text: &Bound<'_, PyAny>) -> PyResult<SqlResult> {
            SqlArgs(text, None).stream_in_database(&self.core, database)
        }

        /// Counts the rows of a table that a return to the view `then` would change, for at most `limit_ms`.
        fn _compare(&self, py: Python<'_>, then: &Bound<'_, View>, name: &str, limit_ms: u64) -> PyResult<Comparison> {
            let (now, then) = (&self.core.txn, &then.get().core.txn);
            protect_thread();
            py.detach(|| compare(now, then, name, Duration::from_millis(limit_ms))).or_raise(py)
        }

        /// The row with a key, or None.
        #[pyo3(signature = (table, key, *, columns=None))]
        fn get<'py>(
            &self,
            py: Python<'py>,
            table: &Bound<'py, PyAny>,
            key: &Bound<'py, PyAny>,
            columns: Option<&Bound<'py, PyAny>>,
        ) -> PyResult<Bound<'py, PyAny>> {
            let get = Get::new(table, key, columns, |table| self.core.table(table))?;
            self.core.run(py, get)
        }

        /// The rows between two keys, in key order.
        #[expect(clippy::too_many_arguments, reason = "each is an argument of Python's")]
        #[pyo3(signature = (table, lo=None, hi=None, *, prefix=None, limit=None, reverse=false, columns=None, r#where=None))]
        fn range<'py>(
            &self,
            table: &Bound<'py, PyAny>,
            lo: Option<&Bound<'py, PyAny>>,
            hi: Option<&Bound<'py, PyAny>>,
            prefix: Option<&Bound<'py, PyAny>>,
            limit: Option<&Bound<'py, PyAny>>,
            reverse: bool,
            columns: Option<&Bound<'py, PyAny>>,
            r#where: Option<&Bound<'py, PyAny>>,
        ) -> PyResult<RowIterator> {
            let args = RangeArgs::new(lo, hi, prefix, reverse);
            RowIterator::new(&self.core, table, args, limit, columns, r#where)
        }
    }
);
