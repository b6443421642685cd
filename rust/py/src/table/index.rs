//! The `Index` class, and the encoding of index keys.

use std::sync::Arc;

use aurora_engine::{Index, IndexSource, Table};
use aurora_page::{KEY_BYTES_MAX, KeyBuf, Value, encode_part};
use aurora_runtime::plural;
use aurora_scan::expr::{ColumnName, Expr as Tree};
use aurora_session::{IndexLookup, Order, index_named, indexed_form};
use pyo3::prelude::*;
use pyo3::types::PyTuple;

use crate::convert::errors::raise_engine;
use crate::convert::from_py::push_key_part;
use crate::convert::scalars::is_null;
use crate::exceptions::{Raise, describe};
use crate::expr::expression::Expr;
use crate::session::{Gil, OrRaise};
use crate::table::arguments::type_mismatch;
use crate::table::definition::newest;
use crate::table::handle::PyTable;
use crate::table::spec::{TIMINGS, name_of};

/// An index of a table.
#[pyclass(name = "Index", module = "aurora_engine._engine", frozen, generic)]
pub struct PyIndex {
    /// The indexed table.
    #[pyo3(get)]
    table: Py<PyTable>,
    index: Arc<Index>,
    pub has_nulls_last: bool,
}

#[pymethods]
impl PyIndex {
    /// The index's name.
    #[getter]
    fn name(&self) -> &str {
        self.index.name()
    }

    /// Each column's name, and whether it is descending.
    #[getter]
    fn columns<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyTuple>> {
        PyTuple::new(py, self.parts().collect::<Vec<_>>())
    }

    /// Whether the index rejects two rows with the same values.
    #[getter]
    fn unique(&self) -> bool {
        self.index.def.unique
    }

    /// The condition of a partial index.
    #[getter]
    fn r#where(&self, py: Python<'_>) -> PyResult<Option<Expr>> {
        let head = head(self.table.bind(py))?;
        let index = index_named(&head, self.name()).or_raise(py)?;
        Ok(index
            .filter()
            .map(|filter| Expr::of(filter.expr().with_names(&head.schema))))
    }

    /// When uniqueness is checked.
    #[getter]
    fn timing(&self) -> &'static str {
        name_of(&TIMINGS, self.index.def.timing)
    }

    /// Whether the index was fully built when this handle was created.
    #[getter]
    fn ready(&self) -> bool {
        self.index.is_ready()
    }

    /// The same index, whose ranges give the rows with a null in the first column after the prefix last.
    fn nulls_last(&self, py: Python<'_>) -> PyIndex {
        PyIndex {
            has_nulls_last: true,
            ..PyIndex::new(self.table.bind(py), self.index.clone())
        }
    }

    fn __repr__(&self) -> String {
        let unique = if self.unique() { ", unique" } else { "" };
        let building = if self.ready() { "" } else { " (being built)" };
        let part = |(name, descending)| format!("{name}{}", if descending { " desc" } else { "" });
        let columns: Vec<String> = self.parts().map(part).collect();
        format!(
            "<Index {:?} of table {:?}: {}{unique}{building}>",
            self.name(),
            self.table.get().table.name,
            columns.join(", ")
        )
    }
}

impl PyIndex {
    pub fn new(table: &Bound<'_, PyTable>, index: Arc<Index>) -> PyIndex {
        let table = table.clone().unbind();
        PyIndex {
            table,
            index,
            has_nulls_last: false,
        }
    }

    /// See [`PyTable::primary_index`].
    #[inline]
    pub fn primary(table: &Bound<'_, PyTable>) -> PyResult<Option<PyIndex>> {
        let index = table.get().primary_index(table.py())?;
        Ok(index.map(|index| PyIndex::new(table, index)))
    }

    /// Whether its entries have the order of their values.
    pub fn is_ordered(&self) -> bool {
        !aurora_sql::is_hashed(&self.index)
    }

    /// If a part holds the stored values of a column, its position, and whether the part descends.
    pub fn column_part(&self, table: &Table, part: usize) -> Option<(u16, bool)> {
        let index = table.index(self.name()).unwrap_or(&self.index);
        match index.parts().nth(part)? {
            (IndexSource::Column(position), descending) => Some((*position, descending)),
            _ => None,
        }
    }

    /// The handle of its table.
    pub fn handle<'py>(&self, py: Python<'py>) -> Bound<'py, PyTable> {
        self.table.bind(py).clone()
    }

    /// The order of a range over it.
    pub fn order(&self) -> Order {
        Order::Index(self.index.clone())
    }

    /// The name of each column, and whether it descends.
    fn parts(&self) -> impl Iterator<Item = (&str, bool)> {
        let parts = self.index.parts().enumerate();
        parts.map(|(part, (_, descending))| (self.name_of(part), descending))
    }

    fn name_of(&self, part: usize) -> &str {
        let (id, columns) = (self.keyed_column(part), self.table.get().columns());
        let keyed = columns.iter().find(|column| Some(column.id) == id);
        match keyed {
            Some(column) => &column.name,
            None if self.index.is_inverted() => "expression",
            None => &self.index.tree.schema.columns()[part].name,
        }
    }

    /// The id of the column whose sort keys a part holds, if it holds such keys.
    fn keyed_column(&self, part: usize) -> Option<u16> {
        match self.index.parts().nth(part)?.0 {
            IndexSource::Expr(key) => match key.expr().collated() {
                Some((Tree::Column(ColumnName::Id(id)), _)) => Some(*id),
                _ => key.expr().keyed_column(),
            },
            IndexSource::Column(_) => None,
        }
    }

    /// The sort key of an object, if the part holds such keys.
    fn sort_key(&self, part: usize, object: &Bound<'_, PyAny>) -> PyResult<Option<Value>> {
        let Some(id) = self.keyed_column(part).filter(|_| !is_null(object)) else {
            return Ok(None);
        };
        let position_in = |table: &PyTable| table.columns().iter().position(|of| of.id == id);
        let mut handle = self.handle(object.py());
        if position_in(handle.get()).is_none() {
            // The column is newer than the handle.
            handle = newest(&self.table.get().db, &handle)?;
        }
        let table = handle.get();
        let position =
            position_in(table).ok_or_else(|| table.no_column(object.py(), self.name_of(part)))?;
        let key = indexed_form(
            &table.table,
            &self.index,
            part,
            table.key_value(position, object)?,
        );
        key.map(Some)
            .map_err(|error| raise_engine(object.py(), &error))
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

    /// The key of the entries that have a null after a prefix, if such entries are stored first.
    pub fn leading_nulls(
        &self,
        py: Python<'_>,
        prefix: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Option<KeyBuf>> {
        let mut values: Vec<Py<PyAny>> =
            match prefix.map(|prefix| (prefix, prefix.cast::<PyTuple>())) {
                Some((_, Ok(values))) => values.iter().map(Bound::unbind).collect(),
                Some((value, Err(_))) => vec![value.clone().unbind()],
                None => Vec::new(),
            };
        let schema = &self.index.tree.schema;
        let next = schema.key().get(values.len());
        let are_first = next.is_some_and(|part| {
            !part.descending && schema.columns()[usize::from(part.column)].nullable
        });
        values.push(py.None());
        are_first
            .then(|| self.encode(&PyTuple::new(py, values)?))
            .transpose()
    }

    /// A lookup of one value for each of its columns.
    pub fn lookup(&self, object: &Bound<'_, PyAny>) -> PyResult<IndexLookup> {
        crate::table::arguments::check_not_partitioned(object.py(), &self.table.get().table)?;
        let count = self.index.def.parts.len();
        let values = match object.cast::<PyTuple>() {
            Ok(values) if values.len() == count => values.clone(),
            Err(_) if count == 1 => PyTuple::new(object.py(), [object])?,
            _ => return Err(self.wrong(object, "a tuple of", count)),
        };
        let has_null = values.iter_borrowed().any(|value| is_null(&value));
        Ok(IndexLookup::new(
            self.index.clone(),
            self.encode(&values)?,
            has_null,
        ))
    }

    fn encode(&self, values: &Bound<'_, PyTuple>) -> PyResult<KeyBuf> {
        let (schema, mut key) = (&self.index.tree.schema, KeyBuf::new());
        if !self.index.is_ordered() {
            // Its entries do not begin with these values. The engine refuses the read.
            return Ok(key);
        }
        for (at, (part, object)) in schema.key().iter().zip(values.iter_borrowed()).enumerate() {
            let (column, descending) = (schema.key_column(*part), part.descending);
            match self.sort_key(at, &object)? {
                Some(value) => encode_part(
                    &mut key,
                    column.data_type,
                    value.as_ref(),
                    column.nullable,
                    descending,
                ),
                None => push_key_part(&mut key, column, descending, &object)?,
            }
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
        let names: Vec<&str> = (0..count).map(|part| self.name_of(part)).collect();
        let expected = format!("{how} {} ({})", plural(count, "value"), names.join(", "));
        let subject = format!("index {:?}", self.name());
        let error = type_mismatch(object.py(), &subject, &expected, &describe(object));
        error.with("index", self.name()).err()
    }
}

/// The table's newest definition.
pub fn head(table: &Bound<'_, PyTable>) -> PyResult<Arc<Table>> {
    let (py, table) = (table.py(), table.get());
    table.draft(py).map_or_else(
        || table.db.latest_definition(Gil(py), table).or_raise(py),
        Ok,
    )
}
