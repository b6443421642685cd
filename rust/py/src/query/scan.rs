//! The `Scan` and `GroupBy` classes.

use std::sync::Arc;

use aurora_runtime::PqMode;
use aurora_scan::expr::{ColumnName, Expr as Tree};
use aurora_session::{Answer, Grouped, JoinOn, Named, Order, ScanProgress};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyCapsule, PyDict, PyList, PyString, PyTuple};
use pyo3_arrow::input::AnyArray;

use crate::convert::arrow_stream::stream_capsule;
use crate::convert::schema::PySchema;
use crate::convert::vectors::VectorColumns;
use crate::exceptions::{describe, invalid_argument, invalid_option};
use crate::expr::expression::{Expr, named};
use crate::interpreter::allocator::keep_a_while;
use crate::interpreter::attach::attached;
use crate::interpreter::exit::protect_thread;
use crate::interpreter::hooks::hooks;
use crate::interpreter::progress_bar::Bar;
use crate::query::answer::{AnswerIterator, Pending, Stream, dict};
use crate::query::join::{column_or_expr, join_on};
use crate::session::{Gil, OrRaise, from_python};
use crate::statement::range::{RangeArgs, RowIterator, with_nulls_last};
use crate::statement::txn::Core;
use crate::table::definition::replace;
use crate::table::handle::PyTable;
use crate::table::preview::{self, Preview};

/// A lazy query over a table or a range of its keys. It reads the snapshot at which it was created
/// or, in a transaction, what the transaction sees when the scan runs.
#[pyclass(module = "aurora_engine._engine", frozen, generic)]
pub struct Scan {
    scan: aurora_session::Scan,
    /// The handle whose row class the rows have.
    table: Py<PyTable>,
    pending: Pending,
}

impl Scan {
    /// A scan of a table or an index.
    pub fn new(
        core: &Core,
        of: &Bound<'_, PyAny>,
        args: RangeArgs<'_, '_>,
        (mode, memory_bytes, show_progress): (Option<PqMode>, Option<usize>, Option<bool>),
    ) -> PyResult<Scan> {
        if with_nulls_last(of).is_some() {
            return Err(invalid_option(
                of.py(),
                "scan",
                "a table or an index",
                "nulls_last(), which only range() takes",
            ));
        }
        let (table, order, range) = args.resolve(core, of, None, false)?;
        // A whole table is read as it is stored.
        let (range, further) = match args.is_whole() && matches!(order, Order::Key) {
            true => (range, Vec::new()),
            false => args.in_parts((&table, of), (&order, range))?,
        };
        keep_a_while();
        let start_bar = move |table: &str| {
            let title = format!("scan {table}");
            let bar = attached(|py| Bar::new(py, &title, show_progress)).map_err(from_python)?;
            Ok(Box::new(move |done, total| bar.tell(done, total)) as ScanProgress)
        };
        let scan = aurora_session::Scan::new(core.txn.clone(), table.get(), order, range)
            .in_collation(table.get().collation(of.py())?.cloned())
            .followed_by(further)
            .parallel_query(mode)
            .on_progress(start_bar)
            .memory_bytes(memory_bytes);
        Scan::wrap(&table, scan)
    }

    /// See [`aurora_session::Scan::floating`].
    pub fn floating(self) -> Scan {
        let scan = self.scan.floating();
        Scan { scan, ..self }
    }

    fn wrap(
        table: &Bound<'_, PyTable>,
        scan: aurora_session::Result<aurora_session::Scan>,
    ) -> PyResult<Scan> {
        Ok(Scan {
            scan: scan.or_raise(table.py())?,
            table: table.clone().unbind(),
            pending: Pending::default(),
        })
    }

    /// This scan with one more step.
    fn then(
        &self,
        py: Python<'_>,
        step: impl FnOnce(aurora_session::Scan) -> aurora_session::Result<aurora_session::Scan>,
    ) -> PyResult<Scan> {
        Scan::wrap(self.table.bind(py), step(self.scan.clone()))
    }

    fn run(&self, py: Python<'_>) -> PyResult<Answer> {
        self.shown().run(Gil(py)).or_raise(py)
    }

    /// The scan as it runs. Until then, its steps can read a hidden key.
    fn shown(&self) -> aurora_session::Scan {
        self.table.get().hide_key(self.scan.clone())
    }

    fn vectors(&self) -> VectorColumns {
        VectorColumns::of(&self.shown())
    }

    fn join_scan(&self, py: Python<'_>, other: &Scan, on: &JoinOn) -> PyResult<Scan> {
        let joined = self.scan.clone().join(Gil(py), &other.scan, on);
        let joined = joined.or_raise(py)?;
        other.table_in(py, &joined)?;
        Scan::wrap(&self.table_in(py, &joined)?, Ok(joined))
    }

    /// Its table's handle at the snapshot of a join. Fails if the row class does not fit there.
    fn table_in<'py>(
        &self,
        py: Python<'py>,
        joined: &aurora_session::Scan,
    ) -> PyResult<Bound<'py, PyTable>> {
        let (table, txn) = (self.table.bind(py), joined.transaction());
        match Arc::ptr_eq(txn, self.scan.transaction()) {
            true => Ok(table.clone()),
            false => replace(table, txn.replacement(Gil(py), table.get())),
        }
    }

    /// Passes the scan to a library's constructor. If the stream fails, raises the original
    /// exception instead of the library's.
    fn read_by<'py>(
        slf: &Bound<'py, Self>,
        module: &str,
        class: &str,
    ) -> PyResult<Bound<'py, PyAny>> {
        protect_thread();
        // Discard the exception of an earlier stream that another consumer read.
        slf.get().pending.lock().take();
        let made = slf.py().import(module)?.call_method1(class, (slf,));
        made.map_err(|error| slf.get().pending.lock().take().unwrap_or(error))
    }
}

/// Converts positional column names, followed by `name=expression` arguments.
fn columns_of(
    step: &str,
    columns: &Bound<'_, PyTuple>,
    computed: Option<&Bound<'_, PyDict>>,
) -> PyResult<Vec<Named>> {
    let (py, mut out) = (columns.py(), Vec::new());
    for object in columns.iter() {
        let Some(tree) = column_or_expr(&object)? else {
            let expected = "the name of a column, or an expression";
            return Err(invalid_argument(step, expected, &object));
        };
        let name = match &tree {
            Tree::Column(ColumnName::Name(name)) => name.clone(),
            Tree::Column(other) => other.to_string(),
            _ => {
                let expected = "a name for the computed column (name=expression)";
                return Err(invalid_option(py, step, expected, tree));
            }
        };
        out.push((name, tree));
    }
    out.extend(computed_of(computed)?);
    Ok(out)
}

/// Converts `name=expression` arguments.
fn computed_of(computed: Option<&Bound<'_, PyDict>>) -> PyResult<Vec<Named>> {
    let items = computed.into_iter().flat_map(|computed| computed.iter());
    items
        .map(|(name, object)| Ok((name.extract()?, named(&object)?)))
        .collect()
}

#[pymethods]
impl Scan {
    fn __iter__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        let Some(cursor) = self.scan.cursor().or_raise(py)? else {
            return Ok(
                Bound::new(py, AnswerIterator::dicts(self.run(py)?, self.vectors()))?.into_any(),
            );
        };
        let (txn, table) = (self.scan.transaction().clone(), self.table.clone_ref(py));
        Ok(Bound::new(py, RowIterator::of(txn, table, None, cursor))?.into_any())
    }

    /// Keeps the rows for which every condition is true or, after `agg`, the groups.
    #[pyo3(signature = (*conditions))]
    fn filter(&self, py: Python<'_>, conditions: Vec<Bound<'_, PyAny>>) -> PyResult<Scan> {
        let mut trees = Vec::with_capacity(conditions.len());
        for condition in &conditions {
            let Ok(expr) = condition.cast::<Expr>() else {
                let expected = "a condition, such as col(\"x\") > 5";
                return Err(invalid_argument("filter", expected, condition));
            };
            trees.push(&*expr.get().tree);
        }
        self.then(py, |scan| scan.filter(trees))
    }

    /// Keeps the rows that have a match in another scan, a table or Arrow data, or those that have none.
    #[pyo3(signature = (other, on=None, how="inner", *, left_on=None, right_on=None))]
    fn join(
        &self,
        py: Python<'_>,
        other: &Bound<'_, PyAny>,
        on: Option<&Bound<'_, PyAny>>,
        how: &str,
        left_on: Option<&Bound<'_, PyAny>>,
        right_on: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Scan> {
        let on = join_on(py, how, [on, left_on, right_on])?;
        self.scan.check_join(&on).or_raise(py)?;
        if let Ok(other) = other.cast::<Scan>() {
            return self.join_scan(py, other.get(), &on);
        }
        if other.is_instance_of::<PyTable>() || other.is_instance_of::<PyString>() {
            let core = Core::of(self.table.get().db.clone(), self.scan.transaction().clone());
            let whole = Scan::new(&core, other, RangeArgs::default(), (None, None, None))?;
            return self.join_scan(py, &whole, &on);
        }
        let name = describe(other);
        let Ok(data) = other.extract::<AnyArray>() else {
            let expected = "a table, a scan, or Arrow data (anything with __arrow_c_stream__)";
            return Err(invalid_option(py, "join", expected, name));
        };
        let (field, arrays) = (data.field()?, data.into_reader()?);
        self.then(py, |scan| {
            scan.join_arrow(Gil(py), (field, &name), arrays, &on)
        })
    }

    /// Keeps these columns and computes the named expressions.
    #[pyo3(signature = (*columns, **named))]
    fn select(
        &self,
        py: Python<'_>,
        columns: &Bound<'_, PyTuple>,
        named: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Scan> {
        let columns = columns_of("select", columns, named)?;
        self.then(py, |scan| scan.select(&columns))
    }

    /// Adds computed columns, or replaces those of the same name.
    ///
    /// A computed column is expanded wherever a later expression uses it, and counts toward that
    /// expression's limit of 20,000 columns, constants and operations.
    #[pyo3(signature = (**named))]
    fn with_columns(&self, py: Python<'_>, named: Option<&Bound<'_, PyDict>>) -> PyResult<Scan> {
        let columns = computed_of(named)?;
        Scan::wrap(self.table.bind(py), self.shown().with_columns(&columns))
    }

    /// Groups the rows by these keys. Call `agg` on the result.
    #[pyo3(signature = (*columns, **named))]
    fn group_by(
        &self,
        py: Python<'_>,
        columns: &Bound<'_, PyTuple>,
        named: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<GroupBy> {
        let keys = columns_of("group_by", columns, named)?;
        Ok(GroupBy {
            grouped: self.scan.clone().group_by(&keys).or_raise(py)?,
            table: self.table.clone_ref(py),
        })
    }

    /// Reduces all rows to one row of aggregates.
    #[pyo3(signature = (**aggregates))]
    fn agg(&self, py: Python<'_>, aggregates: Option<&Bound<'_, PyDict>>) -> PyResult<Scan> {
        let aggregates = computed_of(aggregates)?;
        self.then(py, |scan| scan.aggregate(&aggregates))
    }

    /// Sorts by these columns. `None` comes first, or last in descending order.
    #[pyo3(signature = (*columns, descending=Directions::All(false)), text_signature = "($self, *columns, descending=False)")]
    fn sort(
        &self,
        py: Python<'_>,
        columns: Vec<Bound<'_, PyAny>>,
        descending: Directions,
    ) -> PyResult<Scan> {
        let by = descending.of(py, &columns)?;
        self.then(py, |scan| scan.sort(by))
    }

    /// Keeps at most this many rows.
    fn limit(&self, py: Python<'_>, rows: i64) -> PyResult<Scan> {
        let negative = |_| invalid_option(py, "limit", "a non-negative number", rows);
        let rows = usize::try_from(rows).map_err(negative)?;
        self.then(py, |scan| Ok(scan.limit(rows)))
    }

    fn __arrow_c_schema__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyCapsule>> {
        let (output, vectors) = (self.shown().output().or_raise(py)?, self.vectors());
        if vectors.is_empty() {
            return PySchema::of(output).to_capsule(py);
        }
        Ok(pyo3_arrow::ffi::to_schema_pycapsule(
            py,
            vectors.schema(&aurora_scan::to_arrow_schema(&output)),
        )?)
    }

    #[pyo3(signature = (requested_schema=None))]
    fn __arrow_c_stream__<'py>(
        &self,
        py: Python<'py>,
        requested_schema: Option<Bound<'py, PyCapsule>>,
    ) -> PyResult<Bound<'py, PyCapsule>> {
        let answer = self.run(py)?;
        let vectors = self.vectors();
        let schema = vectors.schema(&aurora_scan::to_arrow_schema(answer.schema()));
        let batches =
            Stream::new(answer, self.pending.clone()).map(move |batch| vectors.batch(batch?));
        stream_capsule(py, &schema, batches, requested_schema)
    }

    /// The number of rows in the result.
    fn count(&self, py: Python<'_>) -> PyResult<u64> {
        self.scan.count(Gil(py)).or_raise(py)
    }

    /// The result as a pyarrow table.
    fn to_arrow<'py>(slf: Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        Scan::read_by(&slf, "pyarrow", "table")
    }

    /// The result as a Polars data frame.
    fn to_polars<'py>(slf: Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        Scan::read_by(&slf, "polars", "DataFrame")
    }

    /// The result as a pandas data frame.
    fn to_pandas<'py>(slf: Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        let py = slf.py();
        let table = Scan::to_arrow(slf)?;
        hooks(py)?.to_pandas.bind(py).call1((table,))
    }

    /// The result as one NumPy array per column.
    fn to_numpy<'py>(slf: Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        let py = slf.py();
        let table = Scan::to_arrow(slf)?;
        hooks(py)?.to_numpy.bind(py).call1((table,))
    }

    /// Splits the rows into at most `n` parts that other processes can read.
    fn partitions<'py>(&self, py: Python<'py>, n: usize) -> PyResult<Bound<'py, PyAny>> {
        let parts = self.scan.split(Gil(py), n).or_raise(py)?.into_iter();
        let parts = parts.map(|part| Scan::wrap(self.table.bind(py), Ok(part)));
        let parts: Vec<Scan> = parts.collect::<PyResult<_>>()?;
        let cluster = self.scan.transaction().database().cluster().or_raise(py)?;
        let remote = cluster
            .remote_options()
            .map(|it| (it.url.clone(), it.tls.clone()));
        hooks(py)?.partitions.bind(py).call1((parts, remote))
    }

    /// A part for another machine: its table, its LSN, and the bytes for `_with_part`.
    fn _encode_part<'py>(&self, py: Python<'py>) -> PyResult<(&str, u64, Bound<'py, PyBytes>)> {
        let (lsn, bytes) = self.scan.encode_part(Gil(py)).or_raise(py)?;
        Ok((self.scan.table_name(), lsn.0, PyBytes::new(py, &bytes)))
    }

    /// Turns a scan of that table at that LSN into the part.
    fn _with_part(&self, py: Python<'_>, encoded: &[u8]) -> PyResult<Scan> {
        Scan::wrap(self.table.bind(py), self.scan.clone().with_part(encoded))
    }

    /// The result as a list of dictionaries.
    fn to_dicts<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        let (out, mut answer) = (PyList::empty(py), self.run(py)?);
        let vectors = self.vectors();
        while let Some(rows) = answer.next_rows(Gil(py)).or_raise(py)? {
            rows.iter()
                .try_for_each(|row| out.append(dict(py, (&answer, &vectors), row)?))?;
        }
        Ok(out)
    }

    /// The result as pyarrow record batches, read lazily.
    fn batches(&self, py: Python<'_>) -> PyResult<AnswerIterator> {
        Ok(AnswerIterator::batches(self.run(py)?, self.vectors()))
    }

    /// Describes the plan and where it runs. With `analyze`, runs the query and reports its work.
    #[pyo3(signature = (*, analyze=false))]
    fn explain(&self, py: Python<'_>, analyze: bool) -> PyResult<String> {
        self.scan.explain(Gil(py), analyze).or_raise(py)
    }

    fn _preview<'py>(&self, py: Python<'py>, rows: usize) -> PyResult<Preview<'py>> {
        preview::of_scan(py, &self.shown(), rows)
    }

    fn _repr_html_<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        let py = slf.py();
        let schema = PySchema::of(slf.get().shown().output().or_raise(py)?);
        hooks(py)?.scan_html.bind(py).call1((slf, schema))
    }

    fn __repr__(&self) -> String {
        let by = match self.scan.order() {
            Order::Key => String::new(),
            Order::Index(index) => format!(" by index {:?}", index.name()),
        };
        let (name, steps) = (self.scan.table_name(), self.scan.summary());
        let colon = if steps.is_empty() { "" } else { ": " };
        format!("<Scan of table {name:?}{by}{colon}{steps}>")
    }
}

/// Grouped rows. Call `agg` to get a scan with one row per group.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct GroupBy {
    grouped: Grouped,
    table: Py<PyTable>,
}

#[pymethods]
impl GroupBy {
    /// One row per group: its keys, then these aggregates.
    #[pyo3(signature = (**aggregates))]
    fn agg(&self, py: Python<'_>, aggregates: Option<&Bound<'_, PyDict>>) -> PyResult<Scan> {
        let scan = self.grouped.clone().aggregate(&computed_of(aggregates)?);
        Scan::wrap(self.table.bind(py), scan)
    }

    fn __repr__(&self) -> String {
        let keys: Vec<&str> = self.grouped.key_names().collect();
        format!("<GroupBy {}>", keys.join(", "))
    }
}

/// Which columns of an order descend.
enum Directions {
    All(bool),
    Each(Vec<bool>),
}

impl<'a, 'py> FromPyObject<'a, 'py> for Directions {
    type Error = PyErr;

    fn extract(object: Borrowed<'a, 'py, PyAny>) -> PyResult<Directions> {
        if let Ok(descending) = object.extract() {
            return Ok(Directions::All(descending));
        }
        object.extract().map(Directions::Each).map_err(|_: PyErr| {
            let expected = "True, False, or one of them for each column";
            invalid_argument("descending", expected, &object)
        })
    }
}

impl Directions {
    /// The column names, each with whether it descends. `desc(name)` always descends.
    fn of(self, py: Python<'_>, columns: &[Bound<'_, PyAny>]) -> PyResult<Vec<(String, bool)>> {
        let each = match self {
            Directions::All(descending) => vec![descending; columns.len()],
            Directions::Each(each) if each.len() == columns.len() => each,
            Directions::Each(each) => {
                let expected = format!("as many flags as columns ({})", columns.len());
                let got = each.len().to_string();
                return Err(invalid_option(py, "descending", &expected, got));
            }
        };
        let named = |(column, descending): (&Bound<'_, PyAny>, bool)| {
            if let Ok(name) = column.extract() {
                return Ok((name, descending));
            }
            let name = column.getattr(intern!(py, "column"));
            let name = name.and_then(|name| name.extract::<String>());
            name.map(|name| (name, true)).map_err(|_| {
                let expected = "names of columns, or desc(name)";
                invalid_argument("sort", expected, column)
            })
        };
        columns.iter().zip(each).map(named).collect()
    }
}
