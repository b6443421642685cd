//! A scan of a table: its rows in the order of the key, or what a query makes of them; to iterate over, or as Arrow.

use std::sync::Arc;

use arrow_array::{ArrayRef, StructArray};
use arrow_schema::Field;
use aurora_engine::{RangeSpec, Txn};
use aurora_runtime::{NotChosen, PqMode};
use aurora_scan::expr::Expr as Tree;
use aurora_scan::{Aggregate, AggregateFunction};
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyCapsule, PyDict, PyList, PyString, PyTuple};
use pyo3_arrow::ffi::ArrayIterator;

use crate::convert::schema::PySchema;
use crate::exceptions::{describe, invalid_option};
use crate::expr::expression::{Expr, raise_expr};
use crate::interpreter::hooks::hooks;
use crate::query::answer::{AnswerIterator, Pending};
use crate::query::group_by::GroupBy;
use crate::query::join::{Join, JoinArgs};
use crate::query::plan::{Groups, Prepared, Query};
use crate::statement::filter::Filter;
use crate::statement::range::{RangeArgs, RowIterator};
use crate::statement::txn::Core;
use crate::table::handle::PyTable;
use crate::table::index::Order;

/// The least that a query may be given to work with: some pages' groups.
const MEMORY_BYTES_MIN: usize = 64 << 10;

/// The rows of a table, or of a range of its keys, and what is asked of them. Nothing is read before it is wanted: then they are as they
/// were when the scan was made; within a transaction, as it sees them by then.
#[pyclass(module = "aurora_engine._engine", frozen, generic)]
pub struct Scan {
    pub(crate) core: Arc<Core>,
    pub(crate) table: Py<PyTable>,
    pub(crate) order: Order,
    pub(crate) spec: RangeSpec,
    query: Query,
    /// It named no moment, so it may be read at that of another scan.
    floats: bool,
    /// What ended a stream, as an exception: whoever reads it only learns that it has ended, and the text.
    pending: Pending,
}

impl Scan {
    /// A scan of a table or an index.
    pub fn new(core: Arc<Core>, of: &Bound<'_, PyAny>, args: RangeArgs<'_, '_>) -> PyResult<Scan> {
        let (table, order, spec) = args.resolve(&core, of)?;
        Ok(Scan {
            core,
            table: table.unbind(),
            order,
            spec,
            query: Query::default(),
            floats: false,
            pending: Pending::default(),
        })
    }

    /// The same, run where the caller says, within so many bytes.
    pub fn with_options(
        mut self,
        py: Python<'_>,
        mode: Option<PqMode>,
        (memory_bytes, progress): (Option<usize>, Option<bool>),
    ) -> PyResult<Scan> {
        crate::interpreter::allocator::keep_a_while();
        if let Some(got) = memory_bytes.filter(|bytes| *bytes < MEMORY_BYTES_MIN) {
            let expected = format!("at least {MEMORY_BYTES_MIN} bytes");
            let got = got.to_string();
            return Err(invalid_option(py, "memory_bytes", &expected, &got));
        }
        (self.query.mode, self.query.memory) = (mode, memory_bytes);
        self.query.progress = progress;
        Ok(self)
    }

    /// The same, to be read at the moment of another scan if need be.
    pub fn floating(mut self) -> Scan {
        self.floats = true;
        self
    }

    /// Whether it may be read at the moment of another scan.
    pub fn floats(&self) -> bool {
        self.floats
    }

    pub fn query(&self) -> &Query {
        &self.query
    }

    pub fn core(&self) -> &Core {
        &self.core
    }

    pub fn same_core(&self, other: &Scan) -> bool {
        Arc::ptr_eq(&self.core, &other.core)
    }

    pub fn same_cluster(&self, other: &Scan) -> bool {
        Arc::ptr_eq(&self.core.db, &other.core.db)
    }

    pub fn table_name(&self) -> &str {
        &self.table.get().table.name
    }

    /// The same, read at the moment of another scan.
    pub fn at_moment(&self, py: Python<'_>, moment: &Scan) -> PyResult<Scan> {
        if self.same_core(moment) {
            return Ok(self.with(py, self.query.clone()));
        }
        let mut query = self.query.clone();
        for join in &mut query.joins {
            *join = join.at(py, moment)?;
        }
        Ok(Scan {
            core: moment.core.clone(),
            table: moment.core.table(self.table.bind(py))?.unbind(),
            order: self.order.clone(),
            spec: self.spec.clone(),
            query,
            floats: moment.floats,
            pending: Pending::default(),
        })
    }

    /// The columns of the result.
    pub fn output(&self, py: Python<'_>) -> PyResult<aurora_page::Schema> {
        if self.query.is_plain() {
            return Ok(self.schema().clone());
        }
        let prepared = self.query.prepare(py, self.schema())?;
        Ok(prepared.job.plan().output().clone())
    }

    /// Begins reading: at READ COMMITTED a transaction sees what is newest now. Scans that a join reads belong to the same operation.
    fn begin(&self, py: Python<'_>) -> PyResult<()> {
        self.core.step(py, |_, engine, txn: &mut Txn| {
            engine.begin_statement(txn);
            Ok(())
        })
    }

    /// The plan with everything that it needs read.
    pub fn ready(&self, py: Python<'_>) -> PyResult<Arc<Prepared>> {
        let joins = self.query.read_joins(py)?;
        self.query.prepare_with(py, self.schema(), joins)
    }

    pub(crate) fn with(&self, py: Python<'_>, query: Query) -> Scan {
        Scan {
            core: self.core.clone(),
            table: self.table.clone_ref(py),
            order: self.order.clone(),
            spec: self.spec.clone(),
            query,
            floats: self.floats,
            pending: Pending::default(),
        }
    }

    /// The columns of the table.
    pub fn schema(&self) -> &aurora_page::Schema {
        &self.table.get().table.schema
    }

    /// A row per group: its keys, and what is computed from them and from its rows.
    pub fn grouped(
        &self,
        py: Python<'_>,
        keys: Vec<(String, Tree)>,
        named: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Scan> {
        let mut computed = Vec::new();
        for (name, object) in named.iter().flat_map(|named| named.iter()) {
            let name: String = name.extract()?;
            let given = crate::expr::expression::named(&object)?;
            let given = (name.as_str(), &given);
            let tree = self.query.resolve_groups(py, self.schema(), &keys, given)?;
            computed.push((name, tree));
        }
        if computed.is_empty() && keys.is_empty() {
            return Err(invalid_option(py, "agg", "at least one aggregate", "none"));
        }
        let mut query = self.query.clone();
        query.groups = Some(Groups::new(keys, computed));
        let scan = self.with(py, query);
        scan.query.prepare(py, scan.schema())?;
        Ok(scan)
    }

    /// Refuses a step that reads the table's rows when these have been put into groups, or in order.
    fn before(&self, py: Python<'_>, step: &str) -> PyResult<()> {
        if self.query.groups.is_some() {
            return Err(too_late(py, step, "agg"));
        }
        self.before_order(py, step)
    }

    /// Refuses a step that comes after the order of the result.
    fn before_order(&self, py: Python<'_>, step: &str) -> PyResult<()> {
        if !self.query.sort.is_empty() {
            return Err(too_late(py, step, "sort"));
        }
        if self.query.limit.is_some() {
            return Err(too_late(py, step, "limit"));
        }
        Ok(())
    }

    fn named_exprs(
        &self,
        py: Python<'_>,
        step: &str,
        columns: &Bound<'_, PyTuple>,
        named: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Vec<(String, Tree)>> {
        let mut out = Vec::new();
        for object in columns.iter() {
            let tree = match (object.cast::<PyString>(), object.cast::<Expr>()) {
                (Ok(name), _) => Tree::column(name.to_str()?),
                (_, Ok(expr)) => Tree::clone(&expr.get().tree),
                _ => {
                    let expected = "the name of a column, or an expression";
                    return Err(invalid_option(py, step, expected, &describe(&object)));
                }
            };
            let Tree::Column(name) = &tree else {
                let expected = "a name for what is computed: name=expression";
                return Err(invalid_option(py, step, expected, &tree.to_string()));
            };
            let name = match name {
                aurora_scan::expr::ColumnName::Name(name) => name.clone(),
                other => other.to_string(),
            };
            out.push((name, self.query.resolve(py, self.schema(), &tree)?));
        }
        for (name, object) in named.iter().flat_map(|named| named.iter()) {
            let tree = crate::expr::expression::named(&object)?;
            out.push((
                name.extract()?,
                self.query.resolve(py, self.schema(), &tree)?,
            ));
        }
        // Those of groups read no rows.
        for (name, tree) in out.iter().filter(|_| self.query.groups.is_none()) {
            tree.bind(self.schema()).map_err(|error| {
                raise_expr(py, &format!("{step}: {name} = {tree}"), None, error)
            })?;
        }
        Ok(out)
    }
}

fn too_late(py: Python<'_>, step: &str, later: &str) -> PyErr {
    if step == later {
        let expected =
            format!("one {step}: what follows is for Polars or DuckDB, which read the result");
        return invalid_option(py, step, &expected, "another one");
    }
    let (expected, got) = (
        format!("{step} before {later}"),
        format!("{later} before {step}"),
    );
    invalid_option(py, step, &expected, &got)
}

#[pymethods]
impl Scan {
    fn __iter__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        if !self.query.has_whole_rows() {
            self.begin(py)?;
            let dicts = AnswerIterator::dicts(self.answer(py, Pending::default())?);
            return Ok(Bound::new(py, dicts)?.into_any());
        }
        let (_, refused) = self.setting(py)?;
        self.core
            .db
            .count_not_chosen(&refused.unwrap_or(NotChosen::RowObjects));
        let conditions = self.query.filter.iter().cloned();
        let condition = conditions.reduce(|all, one| Tree::And(all.into(), one.into()));
        let filter = condition
            .map(|condition| Filter::bind(py, self.table.get(), &condition))
            .transpose()?;
        let mut spec = self.range_for(&self.query.prepare(py, self.schema())?.job);
        spec.limit = self.query.limit;
        let rows = RowIterator::of(
            self.core.clone(),
            self.table.clone_ref(py),
            None,
            filter,
            spec,
        );
        Ok(Bound::new(py, rows.in_order(self.order.clone()))?.into_any())
    }

    /// Rows for which a condition is true; after `agg`, groups.
    #[pyo3(signature = (*conditions))]
    fn filter(&self, py: Python<'_>, conditions: Vec<Bound<'_, PyAny>>) -> PyResult<Scan> {
        let mut query = self.query.clone();
        if query.limit.is_some() {
            let (expected, got) = ("filter before limit", "limit before filter");
            return Err(invalid_option(py, "filter", expected, got));
        }
        for condition in &conditions {
            let Ok(expr) = condition.cast::<Expr>() else {
                let expected = "a condition, such as col(\"x\") > 5";
                return Err(invalid_option(py, "filter", expected, &describe(condition)));
            };
            let tree = &expr.get().tree;
            let resolved = query.resolve(py, self.schema(), tree)?;
            if query.groups.is_some() {
                query.push_having(resolved);
            } else {
                let bound = resolved.bind(self.schema());
                bound
                    .and_then(|bound| bound.expect_condition())
                    .map_err(|error| raise_expr(py, &format!("filter: {tree}"), None, error))?;
                query.filter.push(resolved);
            }
        }
        let scan = self.with(py, query);
        scan.query.prepare(py, scan.schema())?;
        Ok(scan)
    }

    /// Rows that have a match among the rows of something else, or none.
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
        self.before(py, "join")?;
        let args = JoinArgs {
            other,
            on,
            left_on,
            right_on,
            how,
        };
        // If only the other side names a moment, this one is read there.
        let left = match other.cast::<Scan>() {
            Ok(other) if self.floats && !other.get().floats && self.same_cluster(other.get()) => {
                self.at_moment(py, other.get())?
            }
            _ => self.with(py, self.query.clone()),
        };
        let join = Join::new(py, &left, &args)?;
        let mut query = left.query.clone();
        query.joins.push(join);
        let scan = left.with(py, query);
        scan.query.prepare(py, scan.schema())?;
        Ok(scan)
    }

    /// These columns, and expressions by name; after `agg`, of groups.
    #[pyo3(signature = (*columns, **named))]
    fn select(
        &self,
        py: Python<'_>,
        columns: &Bound<'_, PyTuple>,
        named: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Scan> {
        self.before_order(py, "select")?;
        let columns = self.named_exprs(py, "select", columns, named)?;
        if columns.is_empty() {
            return Err(invalid_option(py, "select", "at least one column", "none"));
        }
        let scan = self.with(py, self.query.clone().with_columns(columns));
        scan.query.prepare(py, scan.schema())?;
        Ok(scan)
    }

    /// The columns that there are, and expressions by name; one of a name that there is takes its place. A computed column is
    /// computed anew wherever a later expression uses it, and counts there with all that it is computed from: an expression has at
    /// most 20,000 columns, constants and operations.
    #[pyo3(signature = (**named))]
    fn with_columns(&self, py: Python<'_>, named: Option<&Bound<'_, PyDict>>) -> PyResult<Scan> {
        self.before_order(py, "with_columns")?;
        let mut columns = self.query.present(self.schema());
        for (name, tree) in self.named_exprs(py, "with_columns", &PyTuple::empty(py), named)? {
            match columns.iter_mut().find(|(of, _)| *of == name) {
                Some(place) => place.1 = tree,
                None => columns.push((name, tree)),
            }
        }
        let scan = self.with(py, self.query.clone().with_columns(columns));
        scan.query.prepare(py, scan.schema())?;
        Ok(scan)
    }

    /// Rows in groups of equal values; `agg` says what is wanted of each.
    #[pyo3(signature = (*columns, **named))]
    fn group_by(
        slf: &Bound<'_, Self>,
        columns: &Bound<'_, PyTuple>,
        named: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<GroupBy> {
        let (py, scan) = (slf.py(), slf.get());
        scan.before(py, "group_by")?;
        Ok(GroupBy {
            keys: scan.named_exprs(py, "group_by", columns, named)?,
            scan: slf.clone().unbind(),
        })
    }

    /// One row of aggregates of all rows.
    #[pyo3(signature = (**aggregates))]
    fn agg(&self, py: Python<'_>, aggregates: Option<&Bound<'_, PyDict>>) -> PyResult<Scan> {
        self.before(py, "agg")?;
        self.grouped(py, Vec::new(), aggregates)
    }

    /// The result in the order of these columns. `None` is less than any value: it comes first, and last if the order descends.
    #[pyo3(signature = (*columns, descending=Directions::All(false)), text_signature = "($self, *columns, descending=False)")]
    fn sort(
        &self,
        py: Python<'_>,
        columns: Vec<Bound<'_, PyAny>>,
        descending: Directions,
    ) -> PyResult<Scan> {
        let mut query = self.query.clone();
        if query.limit.is_some() {
            return Err(invalid_option(
                py,
                "sort",
                "sort before limit",
                "limit before sort",
            ));
        }
        query.sort = descending.of(py, &columns)?;
        let scan = self.with(py, query);
        scan.query.prepare(py, scan.schema())?;
        Ok(scan)
    }

    /// At most so many rows.
    fn limit(&self, py: Python<'_>, rows: i64) -> PyResult<Scan> {
        let rows = usize::try_from(rows).map_err(|_| {
            invalid_option(
                py,
                "limit",
                "a number that is not negative",
                &rows.to_string(),
            )
        })?;
        let mut query = self.query.clone();
        query.limit = Some(query.limit.map_or(rows, |limit| limit.min(rows)));
        Ok(self.with(py, query))
    }

    fn __arrow_c_schema__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyCapsule>> {
        let schema = self.output(py)?;
        PySchema(Arc::new(schema)).to_capsule(py)
    }

    #[pyo3(signature = (requested_schema=None))]
    fn __arrow_c_stream__<'py>(
        &self,
        py: Python<'py>,
        requested_schema: Option<Bound<'py, PyCapsule>>,
    ) -> PyResult<Bound<'py, PyCapsule>> {
        self.begin(py)?;
        let batches = self.answer(py, self.pending.clone())?;
        let schema = aurora_scan::to_arrow_schema(&batches.schema);
        let field = Arc::new(Field::new_struct("", schema.fields().clone(), false));
        let arrays =
            batches.map(|batch| batch.map(|batch| Arc::new(StructArray::from(batch)) as ArrayRef));
        let arrays = Box::new(ArrayIterator::new(arrays, field));
        Ok(pyo3_arrow::ffi::to_stream_pycapsule(
            py,
            arrays,
            requested_schema,
        )?)
    }

    /// How many rows there are.
    fn count(&self, py: Python<'_>) -> PyResult<u64> {
        self.begin(py)?;
        let limit = self.query.limit.map_or(u64::MAX, |limit| limit as u64);
        let mut query = self.query.clone();
        if let Some(groups) = &mut query.groups {
            // Nothing else of them is computed.
            groups.keep_keys();
            query.sort.clear();
            return self
                .with(py, query)
                .answer(py, Pending::default())?
                .count_rows(py);
        }
        query.columns = None;
        query.sort = Vec::new();
        query.limit = None;
        let rows = Aggregate {
            function: AggregateFunction::Len,
            of: None,
        };
        let rows = vec![("rows".into(), Tree::Aggregate(Arc::new(rows)))];
        query.groups = Some(Groups::new(Vec::new(), rows));
        let mut answer = self.with(py, query).answer(py, Pending::default())?;
        let rows = answer.next_rows(py)?.unwrap_or_default();
        match rows.first().and_then(|row| row.first()) {
            Some(aurora_page::Value::Int(rows)) => Ok((*rows as u64).min(limit)),
            _ => Ok(0),
        }
    }

    /// The result as a table of pyarrow.
    fn to_arrow<'py>(slf: Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        Scan::read_by(&slf, "pyarrow", "table")
    }

    /// The result as a data frame of polars.
    fn to_polars<'py>(slf: Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        Scan::read_by(&slf, "polars", "DataFrame")
    }

    /// The result as a data frame of pandas.
    fn to_pandas<'py>(slf: Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        Scan::to_arrow(slf)?.call_method0("to_pandas")
    }

    /// The columns of the result as arrays of NumPy.
    fn to_numpy<'py>(slf: Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        let py = slf.py();
        let table = Scan::to_arrow(slf)?;
        hooks(py)?.to_numpy.bind(py).call1((table,))
    }

    /// The rows in parts that other processes can read.
    fn partitions<'py>(slf: &Bound<'py, Self>, n: usize) -> PyResult<Bound<'py, PyAny>> {
        let py = slf.py();
        let parts = slf.get().split(py, n)?;
        hooks(py)?.partitions.bind(py).call1((parts,))
    }

    /// The result as dictionaries.
    fn to_dicts<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        self.begin(py)?;
        let out = PyList::empty(py);
        let mut answer = self.answer(py, Pending::default())?;
        while let Some(rows) = answer.next_rows(py)? {
            rows.iter()
                .try_for_each(|row| out.append(answer.dict(py, row)?))?;
        }
        Ok(out)
    }

    /// The result as record batches of pyarrow, read as they are wanted.
    fn batches(&self, py: Python<'_>) -> PyResult<AnswerIterator> {
        self.begin(py)?;
        self.answer(py, Pending::default())
            .map(AnswerIterator::batches)
    }

    /// What the query does and where, as a text; with `analyze` it is run, and the text says what that took.
    #[pyo3(signature = (*, analyze=false))]
    fn explain(&self, py: Python<'_>, analyze: bool) -> PyResult<String> {
        if analyze {
            self.begin(py)?;
        }
        self.explanation(py, analyze)
    }

    fn __repr__(&self) -> String {
        let name = &self.table.get().table.name;
        match &self.order {
            Order::Key => format!("<Scan of table {name:?}>"),
            Order::Index(index) => {
                format!("<Scan of table {name:?} by index {:?}>", index.name())
            }
        }
    }
}

impl Scan {
    /// The result as something that is made of Arrow streams. An error is the exception that it is everywhere else.
    fn read_by<'py>(
        slf: &Bound<'py, Self>,
        module: &str,
        class: &str,
    ) -> PyResult<Bound<'py, PyAny>> {
        // What an earlier stream left, which somebody else has read.
        slf.get().pending.lock().take();
        let made = slf.py().import(module)?.call_method1(class, (slf,));
        made.map_err(|error| slf.get().pending.lock().take().unwrap_or(error))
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
            invalid_option(object.py(), "descending", expected, &describe(&object))
        })
    }
}

impl Directions {
    /// The names of the columns, each with whether it descends. One that is given as `desc(name)` does in any case.
    fn of(self, py: Python<'_>, columns: &[Bound<'_, PyAny>]) -> PyResult<Vec<(String, bool)>> {
        let each = match self {
            Directions::All(descending) => vec![descending; columns.len()],
            Directions::Each(each) if each.len() == columns.len() => each,
            Directions::Each(each) => {
                let expected = format!("one for each of {} columns", columns.len());
                let got = each.len().to_string();
                return Err(invalid_option(py, "descending", &expected, &got));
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
                invalid_option(py, "sort", expected, &describe(column))
            })
        };
        columns.iter().zip(each).map(named).collect()
    }
}
