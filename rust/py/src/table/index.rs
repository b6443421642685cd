//! Indexes as Python sees them: handles, look-ups, ranges, and builds that Ctrl-C ends.

use std::sync::Arc;

use aurora_engine::{
    CheckSpec, Commit, Index, IndexBuild, IndexOn, IndexSpec, LockWaiting, LockingCursor, OnDelete,
    ReferenceSpec, RowView, Stop, Table, TableSpec, Txn,
};
use aurora_page::{KEY_BYTES_MAX, KeyBuf, Lsn, Schema};
use aurora_scan::expr::{ColumnName, Expr as Tree};
use aurora_session::{ForkSafe, LongValues};
use pyo3::prelude::*;
use pyo3::types::PyTuple;

use crate::cluster::handle::Cluster;
use crate::convert::from_py::{is_null, push_key_part, to_value};
use crate::db::{Db, Engine, interruptible};
use crate::exceptions::{Raise, describe, in_table, invalid_option, is_a};
use crate::expr::expression::{Expr, raise_expr};
use crate::interpreter::signals::check_interrupted;
use crate::session::{Gil, OrRaise, Tried};
use crate::statement::ops::{Get, GetForUpdate, Operation, found};
use crate::statement::txn::Core;
use crate::table::arguments::{self, wrong_type};
use crate::table::handle::{Part, PyTable};

/// An index of a table.
#[pyclass(name = "Index", module = "aurora_engine._engine", frozen, generic)]
pub struct PyIndex {
    table: Py<PyTable>,
    index: Arc<Index>,
}

#[pymethods]
impl PyIndex {
    /// Its name.
    #[getter]
    fn name(&self) -> &str {
        self.index.name()
    }

    /// Its table.
    #[getter]
    fn table(&self, py: Python<'_>) -> Py<PyTable> {
        self.table.clone_ref(py)
    }

    /// Each column's name, and whether its largest value comes first.
    #[getter]
    fn columns<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyTuple>> {
        let columns = self.index.tree.schema.columns().iter();
        let parts = columns.zip(self.index.parts());
        let parts: Vec<(String, bool)> = parts
            .map(|(column, (_, descending))| (column.name.clone(), descending))
            .collect();
        PyTuple::new(py, parts)
    }

    /// Whether two rows may not have the same values.
    #[getter]
    fn unique(&self) -> bool {
        self.index.def.unique
    }

    /// Whether it was ready, and not still being built, when this handle was made.
    #[getter]
    fn ready(&self) -> bool {
        self.index.is_ready()
    }

    fn __repr__(&self) -> String {
        let unique = if self.unique() { ", unique" } else { "" };
        let building = if self.ready() { "" } else { " (being built)" };
        let columns: Vec<String> = self
            .index
            .tree
            .schema
            .columns()
            .iter()
            .zip(self.index.parts())
            .map(|(column, (_, descending))| {
                format!("{}{}", column.name, if descending { " desc" } else { "" })
            })
            .collect();
        format!(
            "<Index {:?} of table {:?}: {}{unique}{building}>",
            self.name(),
            self.table.get().table.name,
            columns.join(", ")
        )
    }
}

impl PyIndex {
    /// The handle of its table.
    pub fn handle<'py>(&self, py: Python<'py>) -> Bound<'py, PyTable> {
        self.table.bind(py).clone()
    }

    /// What a range by it goes over.
    pub fn order(&self) -> Order {
        Order::Index(self.index.clone())
    }

    /// The encoded bound of a range: the values of the first columns of its entries, which end with the primary key.
    pub fn bound(&self, object: &Bound<'_, PyAny>) -> PyResult<KeyBuf> {
        let most = self.index.tree.schema.key().len();
        match object.cast::<PyTuple>() {
            Ok(values) if (1..=most).contains(&values.len()) => self.encode(values),
            Ok(_) => Err(self.wrong(object, "a tuple of at most", most)),
            Err(_) => self.encode(&PyTuple::new(object.py(), [object])?),
        }
    }

    /// The encoded values of all its own columns.
    fn exact(&self, object: &Bound<'_, PyAny>) -> PyResult<KeyBuf> {
        let count = self.index.def.parts.len();
        match object.cast::<PyTuple>() {
            Ok(values) if values.len() == count => self.encode(values),
            Err(_) if count == 1 => self.encode(&PyTuple::new(object.py(), [object])?),
            _ => Err(self.wrong(object, "a tuple of", count)),
        }
    }

    fn encode(&self, values: &Bound<'_, PyTuple>) -> PyResult<KeyBuf> {
        let schema = &self.index.tree.schema;
        let mut key = KeyBuf::new();
        for (part, value) in schema.key().iter().zip(values.iter_borrowed()) {
            push_key_part(&mut key, schema.key_column(*part), part.descending, &value)?;
        }
        if key.len() <= KEY_BYTES_MAX {
            return Ok(key);
        }
        let message = format!(
            "index {:?}: expected a key of at most {KEY_BYTES_MAX} bytes when encoded, got {}",
            self.name(),
            key.len()
        );
        Err(Raise::new(values.py(), "KeyTooLong", message)
            .with("index", self.name())
            .with("limit", KEY_BYTES_MAX)
            .with("got", key.len().to_string())
            .err())
    }

    fn wrong(&self, object: &Bound<'_, PyAny>, how: &str, count: usize) -> PyErr {
        let columns = self.index.tree.schema.columns().iter().take(count);
        let names: Vec<&str> = columns.map(|column| column.name.as_str()).collect();
        let expected = format!("{how} {count} values ({})", names.join(", "));
        let got = describe(object);
        let message = format!("index {:?}: expected {expected}, got {got}", self.name());
        Raise::new(object.py(), "TypeMismatch", message)
            .with("index", self.name())
            .with("expected", expected)
            .with("got", got)
            .err()
    }
}

/// The row with these values in a unique index, or `None`.
pub struct IndexGet {
    table: Py<PyTable>,
    index: Arc<Index>,
    key: KeyBuf,
    /// One of the values is `None`. Any number of rows may have that, so it is no row's own, as in SQL.
    has_null: bool,
    part: Part,
    long: LongValues,
}

impl IndexGet {
    /// `table` is the handle for what is read.
    pub fn new(
        table: &Bound<'_, PyTable>,
        index: &PyIndex,
        key: &Bound<'_, PyAny>,
        columns: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<IndexGet> {
        Ok(IndexGet {
            part: table.get().part(columns)?,
            table: table.clone().unbind(),
            index: index.index.clone(),
            key: index.exact(key)?,
            has_null: match key.cast::<PyTuple>() {
                Ok(values) => values.iter_borrowed().any(|value| is_null(&value)),
                Err(_) => is_null(key),
            },
            long: LongValues::default(),
        })
    }
}

impl Operation for IndexGet {
    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        let (table, part) = (self.table.get(), self.part.as_deref());
        let index = engine.index_as(txn, &table.table, &self.index)?;
        let row = engine.index_get(txn, &table.table, &index, &self.key)?;
        let row = row.filter(|_| !self.has_null);
        found(py, engine, txn, table, part, row, &mut self.long)
    }
}

/// A look-up of one row, by its key or by a unique index.
pub enum GetBy {
    Key(Get),
    Index(IndexGet),
}

impl GetBy {
    /// `of` is a table or an index.
    pub fn new(
        core: &Core,
        of: &Bound<'_, PyAny>,
        key: &Bound<'_, PyAny>,
        columns: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<GetBy> {
        if let Ok(index) = of.cast::<PyIndex>() {
            let table = core.table(&index.get().handle(of.py()))?;
            let get = IndexGet::new(&table, index.get(), key, columns)?;
            return Ok(GetBy::Index(get));
        }
        let table = core.table(table_of(of)?)?;
        Ok(GetBy::Key(Get::new(&table, key, columns)?))
    }
}

impl Operation for GetBy {
    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        match self {
            GetBy::Key(get) => get.attempt(py, engine, txn),
            GetBy::Index(get) => get.attempt(py, engine, txn),
        }
    }
}

/// A look-up that locks the row, by its key or by a unique index.
pub enum LockBy {
    Key(GetForUpdate),
    Index(Box<IndexLock>),
}

/// The row with these values in a unique index, locked, or `None`.
pub struct IndexLock {
    get: IndexGet,
    waiting: LockWaiting,
    /// Kept over the tries: the lock that one has waited for is the one that the next takes. And where it began to read.
    cursor: Option<(ForkSafe<LockingCursor>, Lsn)>,
    row: Option<RowView>,
}

impl LockBy {
    /// `of` is a table or an index.
    pub fn new(
        core: &Core,
        of: &Bound<'_, PyAny>,
        key: &Bound<'_, PyAny>,
        columns: Option<&Bound<'_, PyAny>>,
        waiting: LockWaiting,
    ) -> PyResult<LockBy> {
        Ok(match GetBy::new(core, of, key, columns)? {
            GetBy::Key(get) => LockBy::Key(GetForUpdate { get, waiting }),
            GetBy::Index(get) => LockBy::Index(Box::new(IndexLock {
                get,
                waiting,
                cursor: None,
                row: None,
            })),
        })
    }
}

impl IndexLock {
    fn lock(&mut self, engine: &Engine, txn: &mut Txn) -> Tried<Option<RowView>> {
        let (table, index) = (&self.get.table.get().table, &self.get.index);
        let spec = index.range_of(table, &self.get.key)?;
        while self.row.is_none() && !self.get.has_null {
            let (cursor, began) = self.cursor.get_or_insert_with(|| {
                let cursor = LockingCursor::new(table.clone(), spec.clone(), self.waiting);
                (
                    ForkSafe::new(cursor.by_index(index.clone())),
                    txn.snapshot(),
                )
            });
            self.row = cursor.get_mut().next(engine, txn)?;
            if *began == txn.snapshot() {
                break;
            }
            // Whoever was waited for may have given the values to another row.
            self.cursor = None;
        }
        Ok(self.row.clone())
    }
}

impl Operation for LockBy {
    const WRITES: bool = true;

    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        match self {
            LockBy::Key(get) => get.attempt(py, engine, txn),
            LockBy::Index(locking) => {
                let row = locking.lock(engine, txn)?;
                let IndexGet {
                    table, part, long, ..
                } = &mut locking.get;
                found(py, engine, txn, table.get(), part.as_deref(), row, long)
            }
        }
    }
}

/// The table that is read in the order of its key.
pub fn table_of<'a, 'py>(of: &'a Bound<'py, PyAny>) -> PyResult<&'a Bound<'py, PyTable>> {
    of.cast::<PyTable>()
        .map_err(|_| wrong_type("table", "a table or an index", of))
}

/// What a range goes over.
#[derive(Clone)]
pub enum Order {
    /// The rows of the table, in the order of its key.
    Key,
    /// The rows in the order of an index.
    Index(Arc<Index>),
}

/// The indexes of a table as it is now.
pub fn indexes<'py>(table: &Bound<'py, PyTable>) -> PyResult<Vec<PyIndex>> {
    let head = head(table)?;
    let handle = |index: &Arc<Index>| PyIndex {
        table: table.clone().unbind(),
        index: index.clone(),
    };
    Ok(head.indexes.iter().map(handle).collect())
}

/// The table as it is now.
pub fn head(table: &Bound<'_, PyTable>) -> PyResult<Arc<aurora_engine::Table>> {
    let (py, this) = (table.py(), table.get());
    let at = this.db.cluster(py)?.engine().published();
    let seen = this.definition_at(Gil(py), at).or_raise(py)?;
    this.db.call(py, |engine| engine.head_table(&seen))
}

/// The index of a name.
pub fn index(table: &Bound<'_, PyTable>, name: &str) -> PyResult<PyIndex> {
    let found = indexes(table)?
        .into_iter()
        .find(|index| index.name() == name);
    found.ok_or_else(|| unknown_index(table, name))
}

fn unknown_index(table: &Bound<'_, PyTable>, name: &str) -> PyErr {
    let table_name = &table.get().table.name;
    let message = format!("table {table_name:?}: expected an index {name:?}, got none");
    Raise::new(table.py(), "UnknownIndex", message)
        .with("table", table_name)
        .with("index", name)
        .err()
}

/// Steps of a build between two reports of its progress.
const STEPS: usize = 16;

/// Builds an index while others write. An error, or a signal's exception, leaves nothing of it, unless
/// it is `CommitUnknown`.
#[pyfunction]
#[pyo3(signature = (cluster, table, name, columns, unique, exist_ok, report))]
#[expect(clippy::too_many_arguments, reason = "each is an argument of Python's")]
pub fn create_index(
    py: Python<'_>,
    cluster: &Bound<'_, Cluster>,
    #[pyo3(from_py_with = arguments::table)] table: &Bound<'_, PyTable>,
    name: String,
    columns: Vec<(IndexColumn, bool)>,
    unique: bool,
    exist_ok: bool,
    report: &Bound<'_, PyAny>,
) -> PyResult<PyIndex> {
    let db = &cluster.get().db;
    cluster.get().writable(py)?;
    let table = crate::table::definition::newest(db, table)?;
    let spec = index_spec(py, &table.get().table, &name, &columns, unique)?;
    if exist_ok && let Some(there) = same_index(&table, &spec)? {
        return Ok(there);
    }
    let of = table.get().table.clone();
    let mut build = drive(py, db, |engine, now_us| {
        engine.begin_index(&of, &spec, now_us)
    })?;
    let built = build_all(py, db, &mut build, report);
    match built.and_then(|commit| db.confirm(py, commit)) {
        Ok(()) => index(&table, &name),
        Err(error) if is_a(py, &error, "CommitUnknown") => Err(error),
        Err(error) => {
            // What went wrong matters more than whether it could be cleaned up, which opening again does too.
            let given_up = drive(py, db, |engine, now_us| {
                engine.abandon_index(&build, now_us)
            });
            let _ = given_up.and_then(|commit| db.confirm(py, commit));
            Err(error)
        }
    }
}

fn build_all(
    py: Python<'_>,
    db: &Db,
    build: &mut IndexBuild,
    report: &Bound<'_, PyAny>,
) -> PyResult<Option<Commit>> {
    for step in 1.. {
        check_interrupted(py)?;
        let progress = drive(py, db, |engine, now_us| engine.index_step(build, now_us))?;
        if progress.done || step % STEPS == 0 {
            report.call1((progress.rows,))?;
        }
        if progress.done {
            break;
        }
    }
    let (_, commit) = drive(py, db, |engine, now_us| engine.finish_index(build, now_us))?;
    Ok(commit)
}

/// Runs a step with the interpreter free, and does what it stops for, until it has come to its end.
pub fn drive<T: Send>(
    py: Python<'_>,
    db: &Db,
    mut step: impl FnMut(&Engine, i64) -> Result<T, Stop> + Send,
) -> PyResult<T> {
    loop {
        let cluster = db.cluster(py)?;
        let (writer, now_us) = (cluster.engine(), cluster.now_us());
        match py.detach(|| step(&writer, now_us)) {
            Ok(done) => return Ok(done),
            Err(stop) => interruptible(py, |interrupt| cluster.settle(&writer, stop, interrupt))?,
        }
    }
}

/// Drops an index.
#[pyfunction]
pub fn drop_index(
    py: Python<'_>,
    cluster: &Bound<'_, Cluster>,
    #[pyo3(from_py_with = arguments::table)] table: &Bound<'_, PyTable>,
    name: &str,
) -> PyResult<()> {
    let db = &cluster.get().db;
    cluster.get().writable(py)?;
    let now_us = db.cluster(py)?.now_us();
    crate::table::definition::check_owner(db, table)?;
    let this = table.get();
    match db.call(py, |engine| engine.drop_index(&this.table, name, now_us))? {
        commit @ Some(_) => db.confirm(py, commit),
        None => Err(unknown_index(table, name)),
    }
}

/// What is asked for, with columns by position.
pub fn index_spec(
    py: Python<'_>,
    table: &Table,
    name: &str,
    columns: &[(IndexColumn, bool)],
    unique: bool,
) -> PyResult<IndexSpec> {
    index_parts(py, (&table.name, &table.schema), name, columns, unique)
}

/// A column of an index, as Python gives it.
#[derive(FromPyObject)]
pub enum IndexColumn {
    Name(String),
    Expr(Py<Expr>),
}

fn index_parts(
    py: Python<'_>,
    (table, schema): (&str, &Schema),
    name: &str,
    columns: &[(IndexColumn, bool)],
    unique: bool,
) -> PyResult<IndexSpec> {
    let place = |column: &String| {
        let place = schema.column_index(column);
        let place = place.ok_or_else(|| no_column(py, table, schema, column))?;
        Ok::<_, PyErr>(IndexOn::Column(place as u16))
    };
    let part = |(column, descending): &(IndexColumn, bool)| {
        let on = match column {
            IndexColumn::Name(name) => place(name)?,
            IndexColumn::Expr(expr) => match &*expr.get().tree {
                // A column by itself is a column.
                Tree::Column(ColumnName::Name(name)) => place(name)?,
                tree => {
                    let named =
                        |error| raise_expr(py, &format!("index {name}: {tree}"), None, error);
                    tree.bind(schema).map_err(named)?;
                    IndexOn::Expr(tree.clone())
                }
            },
        };
        Ok((on, *descending))
    };
    Ok(IndexSpec {
        name: name.to_owned(),
        parts: columns.iter().map(part).collect::<PyResult<_>>()?,
        unique,
    })
}

/// A column that the table does not have.
pub fn no_column(py: Python<'_>, table: &str, schema: &Schema, column: &str) -> PyErr {
    let names: Vec<&str> = schema
        .columns()
        .iter()
        .map(|column| column.name.as_str())
        .collect();
    let expected = format!("a column among {}", names.join(", "));
    let message = format!("table {table:?}: expected {expected}, got {column}");
    Raise::new(py, "UnknownColumn", message)
        .with("table", table)
        .with("column", column)
        .with("expected", expected)
        .with("got", column)
        .err()
}

/// The index that is there, if it is what is asked for and ready.
fn same_index(table: &Bound<'_, PyTable>, spec: &IndexSpec) -> PyResult<Option<PyIndex>> {
    let mut there = indexes(table)?.into_iter();
    let of = &table.get().table;
    Ok(there.find(|found| found.index.is_ready() && found.index.is_as(of, spec)))
}

/// Name, columns and whether they are descending, unique.
type IndexArgs = (String, Vec<(IndexColumn, bool)>, bool);
/// Name, columns, parent, on delete.
type ReferenceArgs = (String, Vec<String>, String, String);

/// What becomes of rows whose parent is deleted, as Python says it.
pub fn on_delete_of(py: Python<'_>, on_delete: &str) -> PyResult<OnDelete> {
    match on_delete {
        "restrict" => Ok(OnDelete::Restrict),
        "cascade" => Ok(OnDelete::Cascade),
        "set null" => Ok(OnDelete::SetNull),
        other => {
            let expected = "\"restrict\", \"cascade\" or \"set null\"";
            let got = format!("{other:?}");
            Err(invalid_option(py, "on_delete", expected, &got))
        }
    }
}

/// As Python writes it.
pub fn on_delete_name(on_delete: OnDelete) -> &'static str {
    match on_delete {
        OnDelete::Restrict => "restrict",
        OnDelete::Cascade => "cascade",
        OnDelete::SetNull => "set null",
    }
}

/// What a table is asked to be beside columns and key, as Python gives it.
#[derive(FromPyObject)]
pub struct Extras {
    #[pyo3(item)]
    indexes: Vec<IndexArgs>,
    /// Name and condition.
    #[pyo3(item)]
    checks: Vec<(String, Py<Expr>)>,
    #[pyo3(item)]
    references: Vec<ReferenceArgs>,
    /// The auto-increment column.
    #[pyo3(item)]
    auto: Option<String>,
    /// Names of columns with their defaults.
    #[pyo3(item)]
    defaults: Vec<(String, Py<PyAny>)>,
}

impl Extras {
    /// The whole of what is asked for.
    pub fn spec(self, py: Python<'_>, table: &str, schema: &Schema) -> PyResult<TableSpec> {
        let place = |column: &String| {
            let place = schema.column_index(column);
            let place = place.ok_or_else(|| no_column(py, table, schema, column))?;
            Ok(place as u16)
        };
        let index = |(name, columns, unique): &IndexArgs| {
            index_parts(py, (table, schema), name, columns, *unique)
        };
        let check = |(name, condition): &(String, Py<Expr>)| CheckSpec {
            name: name.clone(),
            condition: (*condition.get().tree).clone(),
        };
        let reference = |(name, columns, parent, on_delete): &ReferenceArgs| {
            Ok(ReferenceSpec {
                name: name.clone(),
                columns: columns.iter().map(place).collect::<PyResult<_>>()?,
                parent: parent.clone(),
                on_delete: on_delete_of(py, on_delete)?,
            })
        };
        let default = |(name, value): &(String, Py<PyAny>)| {
            let column = &schema.columns()[usize::from(place(name)?)];
            let value = to_value(column, value.bind(py));
            Ok((
                name.clone(),
                value.map_err(|error| in_table(py, error, table, None))?,
            ))
        };
        Ok(TableSpec {
            defaults: self.defaults.iter().map(default).collect::<PyResult<_>>()?,
            schema: schema.clone(),
            indexes: self.indexes.iter().map(index).collect::<PyResult<_>>()?,
            checks: self.checks.iter().map(check).collect(),
            references: self
                .references
                .iter()
                .map(reference)
                .collect::<PyResult<_>>()?,
            auto: self.auto.as_ref().map(place).transpose()?,
        })
    }
}
