//! A table: its place in the engine, its row class, and keys from Python objects.

use std::ops::Deref;
use std::sync::{Arc, OnceLock, Weak};

use aurora_datum::{Field, SqlState};
use aurora_engine::{Index, Stop, Table};
use aurora_page::{Column, DataType, KEY_BYTES_MAX, KeyBuf, Value};
use aurora_session::{Changes, Defaults, Error, Scan, TableHandle, Transaction, Typing};
use aurora_sql::DomainGuard;
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyString, PyTuple, PyType};

use crate::convert::from_py::push_key_part;
use crate::convert::iterable::bounded;
use crate::convert::row_shape::{RowShape, declared_columns};
use crate::convert::scalars::is_null;
use crate::convert::schema::{PySchema, hidden_key};
use crate::db::Db;
use crate::exceptions::{Raise, invalid_argument, none_given};
use crate::expr::expression::Expr;
use crate::host::with_host;
use crate::interpreter::hooks::hooks;
use crate::session::{Gil, OrRaise, from_python};
use crate::table::arguments::wrong_type;
use crate::table::defaults::{self, Maker};
use crate::table::definition::row_class;
use crate::table::encoders::Encoders;
use crate::table::index::{PyIndex, head};
use crate::table::preview::{self, Preview};

/// A table of rows of one class.
#[pyclass(name = "Table", module = "aurora_engine._engine", frozen, generic)]
pub struct PyTable {
    pub db: Arc<Db>,
    handle: TableHandle,
    pub shape: RowShape,
    /// The position of the hidden key, unless the rows have that column.
    pub hidden: Option<usize>,
    /// The names of all columns, including those that the row class lacks.
    names: Vec<Py<PyString>>,
    /// The schema whose first columns the row class describes: the table's, or an earlier one.
    pub described: Arc<PySchema>,
    /// The class whose defaults it has: that of its rows, or the one that was given for dicts or tuples.
    #[pyo3(get, name = "_declared")]
    pub declared: Py<PyType>,
    defaults: Defaults<Maker>,
    pub encoders: Encoders,
    /// The columns with a domain that the table's checks do not enforce in full. Few tables have one.
    guards: Vec<(usize, DomainGuard)>,
    /// Whether an update sets the time in a column, which only the SQL layer does.
    pub sets_on_update: bool,
    /// The collation of its database, once an expression has needed it.
    collation: OnceLock<Option<Arc<str>>>,
    /// Handles like this one for definitions that came later.
    pub successors: Mutex<Vec<Py<PyTable>>>,
    /// Shapes of some of the columns, as they were asked for lately.
    parts: Mutex<Vec<Arc<RowShape>>>,
    /// The transaction that opened it. While that is open, the handle describes the table as it sees it.
    opened_in: Weak<Transaction>,
}

impl Deref for PyTable {
    type Target = TableHandle;

    fn deref(&self) -> &TableHandle {
        &self.handle
    }
}

/// Parts whose shapes are kept.
const PARTS_MAX: usize = 32;

/// Columns that are asked for: all of them where none are named.
pub type Part = Option<Arc<RowShape>>;

#[pymethods]
impl PyTable {
    #[getter]
    fn name(slf: &Bound<'_, PyTable>) -> PyResult<String> {
        Ok(PyTable::head(slf)?.name.clone())
    }

    /// A number that stays the table's through all schema changes.
    #[getter]
    fn id(&self) -> u64 {
        self.table.stable_id().0
    }

    #[getter]
    fn row<'py>(slf: &Bound<'py, PyTable>) -> Bound<'py, PyType> {
        let this = slf.get();
        // A closed cluster's table has the class that it had; so has one whose class does not fit any more.
        let table = match this.draft(slf.py()) {
            Some(_) => slf.clone(),
            None => crate::table::definition::newest(&this.db, slf).unwrap_or_else(|_| slf.clone()),
        };
        table.get().shape.class(slf.py()).clone()
    }

    /// The defaults that are currently stored with the table, by column name.
    #[getter(defaults)]
    fn stored_defaults<'py>(slf: &Bound<'py, PyTable>) -> PyResult<Bound<'py, PyDict>> {
        defaults::stored(slf.py(), &*PyTable::head(slf)?)
    }

    fn _batches(
        &self,
        kinds: Vec<String>,
        rows: &Bound<'_, PyList>,
    ) -> PyResult<crate::table::batches::Batches> {
        crate::table::batches::batches(self, kinds, rows)
    }

    #[getter]
    fn schema(slf: &Bound<'_, PyTable>) -> PyResult<PySchema> {
        let head = PyTable::head(slf)?;
        Ok(slf.get().schema_of(&head))
    }

    /// This handle or, if the table has a hidden key, one whose rows include that.
    fn _with_hidden_key(slf: Bound<'_, PyTable>) -> PyResult<Bound<'_, PyTable>> {
        match slf.get().hidden {
            Some(_) => PyTable::with_all_columns(slf),
            None => Ok(slf),
        }
    }

    /// The table's current indexes.
    #[getter]
    fn indexes<'py>(slf: &Bound<'py, PyTable>) -> PyResult<Bound<'py, PyTuple>> {
        let head = head(slf)?;
        let handle = |index| PyIndex::new(slf, Arc::clone(index));
        PyTuple::new(slf.py(), head.indexes.iter().map(handle))
    }

    /// The table's current check and foreign key constraints.
    #[getter]
    fn constraints<'py>(slf: &Bound<'py, PyTable>) -> PyResult<Bound<'py, PyTuple>> {
        crate::table::spec::constraints(slf)
    }

    /// Returns the index with this name.
    fn index(slf: &Bound<'_, PyTable>, name: &str) -> PyResult<PyIndex> {
        let index = aurora_session::index_named(&*head(slf)?, name).or_raise(slf.py())?;
        Ok(PyIndex::new(slf, index))
    }

    fn _preview<'py>(&self, py: Python<'py>, rows: usize) -> PyResult<Preview<'py>> {
        preview::of_table(py, self, rows)
    }

    #[getter]
    fn _encoders<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        self.encoders.by_name(py, self.columns())
    }

    fn _repr_html_<'py>(slf: &Bound<'py, PyTable>) -> PyResult<Bound<'py, PyAny>> {
        hooks(slf.py())?.table_html.bind(slf.py()).call1((slf,))
    }

    fn __repr__(slf: &Bound<'_, PyTable>) -> PyResult<String> {
        Ok(format!(
            "<Table {:?} of {}>",
            PyTable::head(slf)?.name,
            slf.get().shape.class(slf.py()).name()?
        ))
    }
}

impl PyTable {
    /// A handle whose rows are of `class`, with the defaults of `declared`. See [`TableHandle::new`] for `branch`.
    pub fn new(
        db: Arc<Db>,
        table: Arc<Table>,
        class: &Bound<'_, PyType>,
        declared: &Bound<'_, PyType>,
        branch: u64,
    ) -> PyResult<PyTable> {
        let handle = TableHandle::new(db.session.clone(), table, branch);
        PyTable::of(db, handle, class, declared)
    }

    /// The same for a handle of the session.
    pub fn of(
        db: Arc<Db>,
        handle: TableHandle,
        class: &Bound<'_, PyType>,
        declared: &Bound<'_, PyType>,
    ) -> PyResult<PyTable> {
        let name = |column: &Column| PyString::intern(class.py(), &column.name).unbind();
        let mut hidden = hidden_key(&handle.table);
        if let (Some(position), Some(names)) = (hidden, declared_columns(class)?)
            && names.contains(&handle.table.schema.columns()[position].name)?
        {
            hidden = None;
        }
        Ok(PyTable {
            hidden,
            names: handle.table.schema.columns().iter().map(name).collect(),
            shape: RowShape::new((class, declared), &handle.table, hidden)?,
            described: Arc::new(PySchema::without(&handle.table.schema, hidden)),
            declared: declared.clone().unbind(),
            defaults: defaults::of_columns(declared, &handle.table)?,
            encoders: Encoders::new(declared, &handle.table)?,
            guards: (0..handle.table.schema.columns().len())
                .filter_map(|at| Some((at, DomainGuard::of(&handle.table, at)?)))
                .collect(),
            sets_on_update: aurora_sql::sets_on_update(&handle.table),
            db,
            handle,
            collation: OnceLock::new(),
            successors: Mutex::default(),
            parts: Mutex::default(),
            opened_in: Weak::new(),
        })
    }

    /// This handle as one that a transaction has opened.
    pub fn opened_in(self, txn: Option<&Arc<Transaction>>) -> PyTable {
        let opened_in = txn.map_or_else(Weak::new, Arc::downgrade);
        PyTable { opened_in, ..self }
    }

    /// The transaction that opened it, if that still exists.
    pub fn opener(&self) -> Option<Arc<Transaction>> {
        self.opened_in.upgrade()
    }

    /// The uncommitted definition that the transaction which opened the handle has given its table.
    pub fn draft(&self, py: Python<'_>) -> Option<Arc<Table>> {
        Some(self.opener()?.draft_of(Gil(py), self).ok()??.table)
    }

    /// A handle whose row class is generated from the table's schema.
    pub fn generated(py: Python<'_>, db: Arc<Db>, handle: TableHandle) -> PyResult<PyTable> {
        let class = row_class(py, &handle.table.name, PySchema::shown(&handle.table))?;
        PyTable::of(db, handle, &class, &class)
    }

    /// A handle whose generated class has all stored columns.
    fn whole(&self, py: Python<'_>) -> PyResult<PyTable> {
        let class = row_class(
            py,
            &self.table.name,
            PySchema::without(&self.table.schema, None),
        )?;
        PyTable::of(self.db.clone(), self.handle.clone(), &class, &class)
    }

    /// The columns and the key of a definition of its table, as this handle shows them.
    pub fn schema_of(&self, definition: &Table) -> PySchema {
        match self.hidden.is_none() && hidden_key(&self.table).is_some() {
            true => PySchema::without(&definition.schema, None),
            false => PySchema::shown(definition),
        }
    }

    /// The place of a column among those that a row can have.
    #[inline]
    pub fn place_of(&self, index: usize) -> Option<usize> {
        match self.hidden {
            Some(hidden) if hidden <= index => (hidden < index).then(|| index - 1),
            _ => Some(index),
        }
    }

    /// A scan of the table without its hidden key.
    pub fn hide_key(&self, scan: Scan) -> Scan {
        match self.hidden {
            Some(position) => scan.without_column(position),
            None => scan,
        }
    }

    /// This handle or, if its row class lacks columns, one with a generated class.
    pub fn with_all_columns<'py>(slf: Bound<'py, PyTable>) -> PyResult<Bound<'py, PyTable>> {
        let (py, this) = (slf.py(), slf.get());
        if this.shape.is_whole() {
            return Ok(slf);
        }
        Bound::new(py, this.whole(py)?)
    }

    /// The number of columns that the row class has. Any others were added to the table later.
    pub fn known_columns(&self) -> usize {
        self.shape.columns().len()
    }

    /// The name of a column.
    pub fn column_name<'py>(&self, py: Python<'py>, index: usize) -> &Bound<'py, PyString> {
        self.names[index].bind(py)
    }

    /// The shape of the columns that are named, all of them if none are.
    pub fn part(&self, columns: Option<&Bound<'_, PyAny>>) -> PyResult<Part> {
        let Some(columns) = columns else {
            return Ok(None);
        };
        let py = columns.py();
        let names: Vec<String> = columns.extract().unwrap_or_default();
        if names.is_empty() {
            return Err(no_columns(columns));
        }
        let mut places = Vec::with_capacity(names.len());
        for name in &names {
            let place = self.table.schema.column_index(name);
            let place = place.ok_or_else(|| self.no_column(py, name))? as u16;
            if places.contains(&place) {
                return Err(no_columns(columns));
            }
            places.push(place);
        }
        let known = |parts: &Vec<Arc<RowShape>>| {
            let found = parts.iter().find(|part| part.columns() == places);
            found.cloned()
        };
        if let Some(part) = known(&self.parts.lock()) {
            return Ok(Some(part));
        }
        let is_added = |place: &u16| !self.shape.columns().contains(place);
        let part = if self.shape.is_typed() && places.iter().any(is_added) {
            let whole = self.whole(py)?;
            whole.shape.part(py, &self.table.schema, places.clone())
        } else {
            self.shape.part(py, &self.table.schema, places.clone())
        };
        let part = Arc::new(part?);
        let mut parts = self.parts.lock();
        if parts.len() == PARTS_MAX {
            parts.remove(0);
        }
        parts.push(part.clone());
        Ok(Some(part))
    }

    /// The table as it is now; of one that is gone, or of a closed cluster, as it was.
    pub fn head(slf: &Bound<'_, PyTable>) -> PyResult<Arc<Table>> {
        let this = slf.get();
        if let Some(draft) = this.draft(slf.py()) {
            return Ok(draft);
        }
        let Ok(cluster) = this.db.session.cluster() else {
            return Ok(this.table.clone());
        };
        this.db.current(slf.py())?;
        let head = cluster.engine().published();
        match this.definition_at(Gil(slf.py()), head) {
            Err(Error::UnknownTable { .. }) => Ok(this.table.clone()),
            found => found.or_raise(slf.py()),
        }
    }

    /// The collation of the texts that declare none. `None` for the order of code points.
    pub fn collation(&self, py: Python<'_>) -> PyResult<Option<&Arc<str>>> {
        if let Some(known) = self.collation.get() {
            return Ok(known.as_ref());
        }
        let found = with_host(py, |host| {
            aurora_sql::default_collation(&self.db.session, host, &self.table.name)
        })?;
        Ok(self.collation.get_or_init(|| found.map(Arc::from)).as_ref())
    }

    /// The SQL types in expressions over its rows.
    pub fn typing(&self, py: Python<'_>) -> PyResult<Typing<'_>> {
        let collation = self.collation(py)?.map(Arc::as_ref);
        Ok(Typing::of(&self.table).in_collation(collation))
    }

    /// Whether the column is numbered or generated.
    pub fn is_filled(&self, index: usize) -> bool {
        self.table.filled_columns().any(|at| at == index)
    }

    /// Whether None may stand for a stored JSON null, which a write then keeps even if the column is not nullable.
    fn may_hold_json_null(&self, index: usize) -> bool {
        self.columns()[index].data_type == DataType::Json && !self.table.is_key(index as u16)
    }

    /// The value of an object for a column. None in an auto-increment column stands for the next number.
    pub fn value(
        &self,
        index: usize,
        column: &Column,
        object: &Bound<'_, PyAny>,
    ) -> PyResult<Value> {
        if (self.is_filled(index) || self.may_hold_json_null(index)) && is_null(object) {
            Ok(Value::Null)
        } else {
            let value = self.encoders.value(index, column, object)?;
            self.test_domain(object.py(), index, &value)?;
            Ok(value)
        }
    }

    /// Whether the engine's own tests are all that a value in its stored form needs.
    pub fn takes_stored_values(&self) -> bool {
        self.encoders.is_empty() && self.guards.is_empty()
    }

    /// Tests a value for a column against those constraints of its domain that the engine does not test.
    #[inline]
    pub fn test_domain(&self, py: Python<'_>, index: usize, value: &Value) -> PyResult<()> {
        let Some((_, guard)) = self.guards.iter().find(|(at, _)| *at == index) else {
            return Ok(());
        };
        match guard.test(&self.db.session, &self.table, value, &Gil(py)) {
            Err(error) if error.state() == SqlState::CHECK_VIOLATION => {
                let constraint = error.field(Field::Constraint).unwrap_or_default();
                Err(Raise::new(py, "CheckViolation", error.message().to_owned())
                    .with("table", &self.table.name)
                    .with("constraint", constraint)
                    .err())
            }
            tested => tested.or_raise(py),
        }
    }

    /// Places of the columns that have a default other than null.
    pub fn defaulted(&self) -> impl Iterator<Item = usize> {
        self.defaults.columns()
    }

    /// What a column is where a row does not say it: its default, or null.
    pub fn default(&self, py: Python<'_>, index: usize) -> PyResult<Value> {
        let call = |maker: &Maker| {
            let made = match maker {
                Maker::Python(make) => (make.bind(py).call0())
                    .and_then(|made| self.encoders.value(index, &self.columns()[index], &made)),
                Maker::Sql(default) => {
                    let drafting = self.opener().filter(|_| self.table.is_draft());
                    (default.value(&self.db.session, drafting, &self.table, &Gil(py))).or_raise(py)
                }
            };
            made.map_err(from_python)
        };
        self.defaults.value(index, call).or_raise(py)
    }

    /// The columns.
    pub fn columns(&self) -> &[Column] {
        self.table.schema.columns()
    }

    /// The encoded key of a value, or of a tuple of values for a key of several columns.
    pub fn key(&self, object: &Bound<'_, PyAny>) -> PyResult<KeyBuf> {
        let parts = self.table.schema.key();
        if let [part] = parts {
            let column = self.table.schema.key_column(*part);
            let json = column.data_type == DataType::Json;
            if object.is_instance_of::<PyTuple>() && !json {
                return Err(self.wrong_key(object, "the value itself, of"));
            }
            let mut key = KeyBuf::new();
            push_key_part(&mut key, column, part.descending, object)?;
            return self.check_length(object.py(), key);
        }
        match object.cast::<PyTuple>() {
            Ok(values) if values.len() == parts.len() => self.prefix_of(values),
            _ => Err(self.wrong_key(object, "a tuple of")),
        }
    }

    /// The encoded bound of a range: the values of the key's first columns.
    pub fn bound(&self, object: &Bound<'_, PyAny>) -> PyResult<KeyBuf> {
        match object.cast::<PyTuple>() {
            Ok(values) if (1..=self.table.schema.key().len()).contains(&values.len()) => {
                self.prefix_of(values)
            }
            Ok(_) => Err(self.wrong_key(object, "a tuple of at most")),
            Err(_) => self.prefix_of(&PyTuple::new(object.py(), [object])?),
        }
    }

    /// The index that is the primary key, unless this handle finds rows by their stored key.
    #[inline]
    pub fn primary_index(&self, py: Python<'_>) -> PyResult<Option<Arc<Index>>> {
        if self.hidden.is_none() {
            return Ok(None);
        }
        // A new index does not make a handle stale, and its key must not be taken for a row ID.
        let head = self.db.session.step(Gil(py), |engine| {
            match engine.latest_definition(&self.table) {
                // The table is not committed yet, or only a view of the past has it.
                Err(Stop::Failed(_)) => Ok(None),
                found => found.map(Some),
            }
        });
        let head = head
            .or_raise(py)?
            .filter(|head| head.since == self.table.since);
        let mut definitions = head.iter().chain([&self.table]);
        Ok(definitions.find_map(|table| aurora_sql::primary_index(table).cloned()))
    }

    /// The SQL type of a column that stores its values as text.
    fn sql_type(&self, position: usize) -> Option<&str> {
        let declared = &self.table.declaration(position)?.sql_type;
        let is_text = self.columns()[position].data_type == DataType::Text;
        (is_text && !declared.is_empty()).then_some(declared.as_str())
    }

    /// The stored value of a key's column. A plain `numeric` takes numbers as well as their text.
    pub fn key_value(&self, position: usize, object: &Bound<'_, PyAny>) -> PyResult<Value> {
        let value = self
            .encoders
            .value(position, &self.columns()[position], object);
        let is_numeric = self
            .sql_type(position)
            .is_some_and(|of| of.starts_with("numeric"));
        if value.is_err() && is_numeric && object.hasattr("__float__")? {
            return self.encoders.value(
                position,
                &self.columns()[position],
                &object.str()?.into_any(),
            );
        }
        value
    }

    fn prefix_of(&self, values: &Bound<'_, PyTuple>) -> PyResult<KeyBuf> {
        let (schema, mut key) = (&self.table.schema, KeyBuf::new());
        for (part, value) in schema.key().iter().zip(values.iter_borrowed()) {
            push_key_part(&mut key, schema.key_column(*part), part.descending, &value)?;
        }
        self.check_length(values.py(), key)
    }

    fn check_length(&self, py: Python<'_>, key: KeyBuf) -> PyResult<KeyBuf> {
        if key.len() <= KEY_BYTES_MAX {
            return Ok(key);
        }
        let message = format!(
            "table {:?}: expected a key of at most {KEY_BYTES_MAX} bytes when encoded, got {}",
            self.table.name,
            key.len()
        );
        let got = key.len().to_string();
        Err(Raise::new(py, "KeyTooLong", message)
            .with("limit", KEY_BYTES_MAX)
            .with("got", got)
            .err())
    }

    /// The error that this table got something other than it expects.
    pub fn wrong_type(&self, expected: &str, got: &Bound<'_, PyAny>) -> PyErr {
        wrong_type(&format!("table {:?}", self.table.name), expected, got)
    }

    fn wrong_key(&self, object: &Bound<'_, PyAny>, how: &str) -> PyErr {
        let schema = &self.table.schema;
        let names: Vec<&str> = schema
            .key()
            .iter()
            .map(|part| schema.key_column(*part).name.as_str())
            .collect();
        let values = if names.len() == 1 { "value" } else { "values" };
        let expected = format!("{how} {} key {values} ({})", names.len(), names.join(", "));
        self.wrong_type(&expected, object)
    }

    /// The encoded keys of an iterable of keys.
    pub fn keys<K>(
        &self,
        objects: &Bound<'_, PyAny>,
        encode: impl Fn(&Bound<'_, PyAny>) -> PyResult<K>,
    ) -> PyResult<Vec<K>> {
        let iterator = match bounded("keys", objects)?.try_iter() {
            // A text is an iterable of its characters, and nobody's list of keys.
            Ok(iterator) if !objects.is_instance_of::<PyString>() => iterator,
            _ => return Err(self.wrong_type("an iterable of keys", objects)),
        };
        iterator.map(|object| encode(&object?)).collect()
    }

    /// The changes that keyword arguments ask for: values, and expressions to be evaluated on the row.
    pub fn changes(&self, py: Python<'_>, named: Option<&Bound<'_, PyDict>>) -> PyResult<Changes> {
        let Some(named) = named else {
            return Err(none_given(py, "update", "at least one column to change"));
        };
        let mut changes = Changes {
            values: Vec::with_capacity(named.len()),
            expressions: Vec::new(),
        };
        for (name, object) in named.iter() {
            let name: &str = name.extract()?;
            let Some(index) = self.table.schema.column_index(name) else {
                return Err(self.no_column(py, name));
            };
            let column = &self.columns()[index];
            match object.cast::<Expr>() {
                Ok(expr) => {
                    let check = self.encoders.assignment(index);
                    let bound =
                        expr.get()
                            .bind_for(py, (&self.table, column), self.typing(py)?, check)?;
                    changes.expressions.push((index as u16, bound));
                }
                Err(_) if object.is_none() && self.may_hold_json_null(index) => {
                    changes.values.push((index as u16, Value::Null));
                }
                Err(_) => {
                    let value = self.encoders.value(index, column, &object)?;
                    self.test_domain(py, index, &value)?;
                    changes.values.push((index as u16, value));
                }
            }
        }
        Ok(changes)
    }

    /// A column that the table does not have.
    pub fn no_column(&self, py: Python<'_>, name: &str) -> PyErr {
        let names: Vec<&str> = self
            .columns()
            .iter()
            .map(|column| column.name.as_str())
            .collect();
        let expected = format!("a column among {}", names.join(", "));
        let message = format!(
            "column {name:?} does not exist in table {:?}; its columns are {}",
            self.table.name,
            names.join(", ")
        );
        Raise::new(py, "UnknownColumn", message)
            .with("table", &self.table.name)
            .with("column", name)
            .with("expected", expected)
            .with("got", name)
            .err()
    }
}

fn no_columns(got: &Bound<'_, PyAny>) -> PyErr {
    let expected = "names of columns, each once";
    invalid_argument("columns", expected, got)
}
