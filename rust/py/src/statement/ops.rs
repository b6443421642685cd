//! The operations of a transaction: each converts its arguments once, and its result inside the attempt.
//!
//! Row objects are made straight from the page.

use aurora_engine::{EngineError, RowView, Stop, Txn};
use aurora_page::{DataType, KeyBuf, Lsn, OverflowRef, ValueRef};
use aurora_session::{Engine, IndexLookup, LongValues, RowChanges, RowKey, Statement};
use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyList, PyString, PyTuple};
use smallvec::SmallVec;

use crate::convert::errors::raise_engine;
use crate::convert::row_shape::RowShape;
use crate::convert::special_times::cell_to_py;
use crate::convert::to_py::stored_json_to_py;
use crate::exceptions::in_table;
use crate::session::{Gil, Halt, OrRaise, Tried};
use crate::statement::txn::Core;
use crate::table::handle::{Part, PyTable};
use crate::table::index::PyIndex;
use crate::table::input::{kept_columns, row_values};

/// A statement whose result is a Python object.
pub trait Operation: Send + 'static {
    /// See [`Statement::writes`].
    fn writes(&self) -> bool {
        false
    }

    /// See [`Statement::may_cascade`].
    fn may_cascade(&self) -> bool {
        false
    }

    /// See [`Statement::writes_in_steps`].
    fn writes_in_steps(&self) -> bool {
        false
    }

    /// Runs a write whose attempt has reached a table with triggers.
    fn run_triggered<'py>(&mut self, _: Python<'py>, _: &Core) -> PyResult<Bound<'py, PyAny>> {
        unreachable!("only a write reaches triggers")
    }

    /// See [`Statement::attempt`].
    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>>;
}

/// The encoded key of a value or a tuple of values.
pub fn key_of(table: &Bound<'_, PyTable>, key: &Bound<'_, PyAny>) -> PyResult<KeyBuf> {
    let key = table.get().key(key);
    key.map_err(|error| of_table(table, error, None))
}

/// The key of a row that is to be changed.
fn row_key(table: &Bound<'_, PyTable>, key: &Bound<'_, PyAny>) -> PyResult<RowKey> {
    let Some(index) = PyIndex::primary(table)? else {
        return key_of(table, key).map(RowKey::from);
    };
    let lookup = index
        .lookup(key)
        .map_err(|error| of_table(table, error, None))?;
    let shown: Vec<String> = parts_of(key).iter().map(ToString::to_string).collect();
    Ok(RowKey::indexed(lookup, format!("({})", shown.join(", "))))
}

fn parts_of<'py>(key: &Bound<'py, PyAny>) -> Vec<Bound<'py, PyAny>> {
    match key.cast::<PyTuple>() {
        Ok(values) => values.iter().collect(),
        Err(_) => vec![key.clone()],
    }
}

fn of_table(table: &Bound<'_, PyTable>, error: PyErr, key: Option<&str>) -> PyErr {
    in_table(table.py(), error, &table.get().table.name, key)
}

/// A row that was looked up, as Python's, or `None`; of the columns that `part` has, if it is given.
pub fn found<'py>(
    py: Python<'py>,
    engine: &Engine,
    txn: &Txn,
    table: &PyTable,
    part: Option<&RowShape>,
    row: Option<RowView>,
    long: &mut LongValues,
) -> Tried<Bound<'py, PyAny>> {
    match row {
        Some(row) => {
            let shape = part.unwrap_or(&table.shape);
            make_row(py, engine, txn.snapshot(), table, shape, &row, long)
        }
        None => Ok(py.None().into_bound(py)),
    }
}

/// The rows of many keys, `None` where there is none.
pub struct GetMany {
    table: Py<PyTable>,
    part: Part,
    keys: Keys,
}

enum Keys {
    Stored(aurora_session::GetMany<Py<PyAny>>),
    /// With the rows that earlier attempts have found.
    Indexed(Vec<IndexLookup>, Vec<Py<PyAny>>, LongValues),
}

impl GetMany {
    pub fn new(
        table: &Bound<'_, PyTable>,
        keys: &Bound<'_, PyAny>,
        columns: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<GetMany> {
        let part = table.get().part(columns)?;
        let this = table.get();
        let keys = match PyIndex::primary(table)? {
            Some(index) => this
                .keys(keys, |key| index.lookup(key))
                .map(|lookups| Keys::Indexed(lookups, Vec::new(), LongValues::default())),
            None => this
                .keys(keys, |key| this.key(key))
                .map(|keys| Keys::Stored(aurora_session::GetMany::new(this.table.clone(), keys))),
        };
        let keys = keys.map_err(|error| of_table(table, error, None))?;
        Ok(GetMany {
            part,
            table: table.clone().unbind(),
            keys,
        })
    }
}

impl Operation for GetMany {
    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        let (table, part) = (self.table.get(), self.part.as_deref());
        let rows = match &mut self.keys {
            Keys::Stored(get) => get.attempt_with(engine, txn, |row, long| {
                found(py, engine, txn, table, part, row, long).map(Bound::unbind)
            })?,
            Keys::Indexed(lookups, rows, long) => {
                while let Some(lookup) = lookups.get(rows.len()) {
                    let row = lookup.get(engine, txn, &table.table)?;
                    rows.push(found(py, engine, txn, table, part, row, long)?.unbind());
                    long.clear();
                }
                std::mem::take(rows)
            }
        };
        Ok(PyList::new(py, rows)?.into_any())
    }
}

/// A write of the session, with the handle of its table.
pub struct Write<S> {
    table: Py<PyTable>,
    statement: S,
}

impl<S: Statement> Write<S> {
    pub fn of(table: &Bound<'_, PyTable>, statement: S) -> Write<S> {
        let table = table.clone().unbind();
        Write { table, statement }
    }

    fn write(&mut self, py: Python<'_>, engine: &Engine, txn: &mut Txn) -> Tried<S::Output> {
        let table = self.table.get();
        if table.table.has_triggers || table.table.is_partitioned {
            return Err(Stop::from(EngineError::NeedsTriggers {
                table: table.table.name.clone(),
            })
            .into());
        }
        let written = self.statement.attempt(&table.db, engine, txn);
        written.map_err(|halt| Halt::of(py, halt))
    }
}

/// The result of a write.
pub trait Written {
    fn wrap(self, py: Python<'_>) -> PyResult<Bound<'_, PyAny>>;
}

impl Written for () {
    fn wrap(self, py: Python<'_>) -> PyResult<Bound<'_, PyAny>> {
        Ok(py.None().into_bound(py))
    }
}

impl Written for bool {
    fn wrap(self, py: Python<'_>) -> PyResult<Bound<'_, PyAny>> {
        self.into_bound_py_any(py)
    }
}

impl Written for usize {
    fn wrap(self, py: Python<'_>) -> PyResult<Bound<'_, PyAny>> {
        self.into_bound_py_any(py)
    }
}

impl<S: RowChanges<Output: Written> + Send + 'static> Operation for Write<S> {
    fn run_triggered<'py>(&mut self, py: Python<'py>, core: &Core) -> PyResult<Bound<'py, PyAny>> {
        S::output(
            core.write_triggered(py, self.table.get(), &mut self.statement)?
                .count,
        )
        .wrap(py)
    }

    fn writes(&self) -> bool {
        true
    }

    fn may_cascade(&self) -> bool {
        self.statement.may_cascade()
    }

    fn writes_in_steps(&self) -> bool {
        self.statement.writes_in_steps()
    }

    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        let table = self.table.get();
        if table.sets_on_update && self.statement.keeps_columns() {
            let table = table.table.name.clone();
            return Err(Stop::from(EngineError::NeedsTriggers { table }).into());
        }
        Ok(self.write(py, engine, txn)?.wrap(py)?)
    }
}

pub type Upsert = Write<aurora_session::Upsert>;
pub type Update = Write<aurora_session::Update>;
pub type UpdateKey = Write<aurora_session::UpdateKey>;
pub type Delete = Write<aurora_session::Delete>;

impl Upsert {
    pub fn new(table: &Bound<'_, PyTable>, row: &Bound<'_, PyAny>) -> PyResult<Upsert> {
        let this = table.get();
        let upsert = aurora_session::Upsert::new(this.table.clone(), row_values(this, row)?)
            .by_index(this.primary_index(table.py())?);
        Ok(Write::of(table, upsert.keeping(kept_columns(this, row)?)))
    }
}

impl Update {
    pub fn new(
        table: &Bound<'_, PyTable>,
        key: &Bound<'_, PyAny>,
        changes: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<Update> {
        let (this, key) = (table.get(), row_key(table, key)?);
        let at_key = |error| of_table(table, error, Some(&key.show(&this.table)));
        let changes = this.changes(table.py(), changes).map_err(at_key)?;
        if let Some(index) = this.primary_index(table.py())? {
            let computed = changes.expressions.iter().map(|(column, _)| *column);
            let changed = changes
                .values
                .iter()
                .map(|(column, _)| *column)
                .chain(computed);
            if let Some(column) = changed.map(usize::from).find(|column| index.reads(*column)) {
                let error = EngineError::KeyColumn {
                    table: this.table.name.clone(),
                    column: this.columns()[column].name.clone(),
                };
                return Err(raise_engine(table.py(), &error));
            }
        }
        let update = aurora_session::Update::new(this.table.clone(), key, changes);
        Ok(Write::of(table, update))
    }
}

impl UpdateKey {
    pub fn new(
        table: &Bound<'_, PyTable>,
        key: &Bound<'_, PyAny>,
        to: &Bound<'_, PyAny>,
    ) -> PyResult<UpdateKey> {
        let (this, key) = (table.get(), row_key(table, key)?);
        // This gives the errors of any other key, so that `to` has the key's shape afterwards.
        row_key(table, to)?;
        let columns: Vec<u16> = match this.primary_index(table.py())? {
            Some(index) => index.parts().filter_map(|(of, _)| of.column()).collect(),
            None => this.table.schema.key().iter().map(|of| of.column).collect(),
        };
        let parts = columns.into_iter().zip(parts_of(to));
        let to = parts.map(|(column, value)| Ok((column, this.key_value(column.into(), &value)?)));
        let update =
            aurora_session::UpdateKey::new(this.table.clone(), key, to.collect::<PyResult<_>>()?);
        Ok(Write::of(table, update))
    }
}

impl Delete {
    pub fn new(table: &Bound<'_, PyTable>, key: &Bound<'_, PyAny>) -> PyResult<Delete> {
        let delete = aurora_session::Delete::new(table.get().table.clone(), row_key(table, key)?);
        Ok(Write::of(table, delete))
    }
}

/// Inserts a row. The result is the given object if that is a complete row of the table's class, otherwise the stored row.
pub struct Insert {
    insert: Write<aurora_session::Insert>,
    /// The given object, if it is of the table's class.
    given: Option<Py<PyAny>>,
    inserted: Option<KeyBuf>,
    long: LongValues,
}

impl Insert {
    pub fn new(table: &Bound<'_, PyTable>, row: &Bound<'_, PyAny>) -> PyResult<Insert> {
        let this = table.get();
        let insert = aurora_session::Insert::new(this.table.clone(), row_values(this, row)?);
        Ok(Insert {
            insert: Write::of(table, insert),
            given: (this.shape.is_row(row)?).then(|| row.clone().unbind()),
            inserted: None,
            long: LongValues::default(),
        })
    }
}

impl Operation for Insert {
    fn run_triggered<'py>(&mut self, py: Python<'py>, core: &Core) -> PyResult<Bound<'py, PyAny>> {
        let table = self.insert.table.get();
        let written = core.write_triggered(py, table, &mut self.insert.statement)?;
        if let Some(row) = written.last_row {
            let row = || Some(RowView::own(row.clone()));
            return core
                .step(Gil(py), |engine, txn| {
                    found(py, engine, txn, table, None, row(), &mut self.long)
                })
                .or_raise(py);
        }
        self.inserted = written.last_key;
        match self.inserted {
            Some(_) => core
                .step(Gil(py), |engine, txn| self.attempt(py, engine, txn))
                .or_raise(py),
            None => Ok(py.None().into_bound(py)),
        }
    }

    fn writes(&self) -> bool {
        true
    }

    fn attempt<'py>(
        &mut self,
        py: Python<'py>,
        engine: &Engine,
        txn: &mut Txn,
    ) -> Tried<Bound<'py, PyAny>> {
        if self.inserted.is_none() {
            if let (None, Some(given)) = (self.insert.write(py, engine, txn)?, &self.given) {
                return Ok(given.bind(py).clone());
            }
            let Write { table, statement } = &self.insert;
            let key = table.get().table.key_of(statement.row());
            self.inserted = Some(key.map_err(Stop::from)?);
        }
        let (table, key) = (self.insert.table.get(), self.inserted.as_deref());
        let row = engine.get(txn, &table.table, key.unwrap_or_default())?;
        found(py, engine, txn, table, None, row, &mut self.long)
    }
}

/// A row object, and those of its columns that are still to be set because their values lie in overflow pages.
type Started<'py> = (Bound<'py, PyAny>, SmallVec<[(usize, OverflowRef); 2]>);

/// The row object of a stored row, made straight from the page's columns.
#[inline]
pub fn start_row<'py>(
    py: Python<'py>,
    table: &PyTable,
    shape: &RowShape,
    row: &RowView,
) -> Tried<Started<'py>> {
    let columns = table.columns();
    let made = shape.start(py)?;
    let mut failed = None;
    let mut outside = SmallVec::new();
    let mut set = |place: usize, index: usize, value: ValueRef<'_>| {
        if failed.is_some() || index >= columns.len() {
            return;
        }
        let set = if let ValueRef::Overflow(reference) = value {
            outside.push((place, reference));
            shape.defer(&made, place)
        } else {
            let is_json = matches!(value, ValueRef::Json(_));
            cell_to_py(py, value, columns[index].data_type).and_then(|value| {
                if is_json && value.is_none() {
                    shape.note_json_null(&made, place)?;
                }
                shape.set(&made, place, value)
            })
        };
        failed = set.err();
    };
    if shape.is_whole() {
        row.for_each(|index, value| set(index, index, value))?;
    } else {
        for (place, index) in shape.columns().iter().enumerate() {
            let index = usize::from(*index);
            set(place, index, row.value(index)?);
        }
    }
    failed.map_or(Ok((made, outside)), |error| Err(error.into()))
}

/// The row object of a row that was read at `at`, with the values that lie in overflow pages.
#[inline]
pub fn make_row<'py>(
    py: Python<'py>,
    engine: &Engine,
    at: Lsn,
    table: &PyTable,
    shape: &RowShape,
    row: &RowView,
    long: &mut LongValues,
) -> Tried<Bound<'py, PyAny>> {
    let (made, outside) = start_row(py, table, shape, row)?;
    for (place, reference) in outside {
        let column = usize::from(shape.columns()[place]);
        let value = long_value(
            py,
            table.columns()[column].data_type,
            long.get(engine, at, reference)?,
        )?;
        shape.set(&made, place, value)?;
    }
    Ok(shape.finish(made)?)
}

/// The object of a value that was kept in overflow pages.
fn long_value<'py>(
    py: Python<'py>,
    data_type: DataType,
    bytes: &[u8],
) -> PyResult<Bound<'py, PyAny>> {
    match data_type {
        DataType::Bytes => Ok(PyBytes::new(py, bytes).into_any()),
        DataType::Json => stored_json_to_py(&PyString::from_bytes(py, bytes)?),
        _ => Ok(PyString::from_bytes(py, bytes)?.into_any()),
    }
}
