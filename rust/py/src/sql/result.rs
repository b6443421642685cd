//! The result of a SQL statement.

use arrow_array::RecordBatch;
use aurora_datum::custom::Embedding;
use aurora_datum::{Context, Datum, Error, Modifier, SqlState};
use aurora_sql::{Outcome, OutputColumn};
use aurora_vector::{Element, Shape};
use parking_lot::{Mutex, MutexGuard};
use pyo3::IntoPyObjectExt;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyString, PyTuple};

use crate::convert::vectors::vectors_to_arrow;
use crate::host::with_host;
use crate::interpreter::hooks::hooks;
use crate::interpreter::lock::lock;
use crate::interpreter::signals::check_interrupted;
use crate::session::{OrRaise, raise_sql};
use crate::sql::arrow::exact_array;
use crate::sql::values::{datum_to_py, row_to_py};
use crate::table::batches::Batches;

/// The rows that `repr` shows.
const PREVIEW_ROWS: usize = 20;
/// The rows that are converted between two checks for Ctrl-C.
const CHECK_ROWS: usize = 4096;

/// The result of a SQL statement. Iterating over it gives tuples.
#[pyclass(module = "aurora_engine._engine", frozen)]
pub struct SqlResult(Mutex<Outcome>);

impl SqlResult {
    pub fn new(outcome: Outcome) -> SqlResult {
        SqlResult(Mutex::new(outcome))
    }

    /// The outcome with all its remaining rows.
    fn whole(&self, py: Python<'_>) -> PyResult<MutexGuard<'_, Outcome>> {
        let mut guard = lock(py, &self.0);
        if !guard.is_complete() {
            let outcome = &mut *guard;
            with_host(py, |host| outcome.fetch_all(host))?;
        }
        Ok(guard)
    }

    fn map_columns<T>(&self, py: Python<'_>, convert: impl Fn(&OutputColumn) -> T) -> Vec<T> {
        lock(py, &self.0)
            .columns()
            .unwrap_or_default()
            .iter()
            .map(convert)
            .collect()
    }

    fn map_rows<'py, T: IntoPyObject<'py>>(
        &self,
        py: Python<'py>,
        convert: impl Fn(&[Datum], &Context) -> PyResult<T>,
    ) -> PyResult<Bound<'py, PyList>> {
        let (outcome, rows) = (self.whole(py)?, PyList::empty(py));
        for index in 0.. {
            let Some(row) = outcome.row(index).or_raise(py)? else {
                break;
            };
            rows.append(convert(row, outcome.context())?)?;
            if index % CHECK_ROWS == CHECK_ROWS - 1 {
                check_interrupted(py)?;
            }
        }
        Ok(rows)
    }

    /// Shows rows that are already fetched, so it never waits or fails. A command has none.
    fn preview(&self, py: Python<'_>, format: &Py<PyAny>) -> PyResult<Option<String>> {
        let (columns, types) = (self.columns(py), self.types(py));
        let outcome = lock(py, &self.0);
        if outcome.columns().is_none() {
            return Ok(None);
        }
        let shown = (0..PREVIEW_ROWS).map_while(|index| outcome.row(index).ok().flatten());
        let rows = shown
            .map(|row| text_row(py, row, outcome.context()))
            .collect::<PyResult<Vec<_>>>()?;
        let arguments = (
            columns,
            types,
            rows,
            outcome.fetched(),
            outcome.is_complete(),
        );
        format.bind(py).call1(arguments)?.extract()
    }

    /// A mapping by name would lose all but one of the columns that share a name.
    fn check_unique_names(&self, py: Python<'_>) -> PyResult<()> {
        let mut names = self.map_columns(py, |column| column.name.clone());
        names.sort_unstable();
        let Some(pair) = names.windows(2).find(|pair| pair[0] == pair[1]) else {
            return Ok(());
        };
        let message = format!(
            "the result has several columns named \"{}\"; rename them with AS",
            pair[0]
        );
        Err(raise_sql(
            py,
            Error::new(SqlState::DUPLICATE_COLUMN, message),
        ))
    }
}

fn text_row<'py>(
    py: Python<'py>,
    row: &[Datum],
    context: &Context,
) -> PyResult<Bound<'py, PyTuple>> {
    PyTuple::new(py, row.iter().map(|value| value.to_text(context)))
}

#[pymethods]
impl SqlResult {
    /// The names of the columns.
    #[getter]
    fn columns(&self, py: Python<'_>) -> Vec<String> {
        self.map_columns(py, |column| column.name.clone())
    }

    /// The SQL types of the columns.
    #[getter]
    fn types(&self, py: Python<'_>) -> Vec<String> {
        self.map_columns(py, |column| column.ty.to_string())
    }

    /// Each column's name, type OID, length, precision and scale; None if the statement returns no rows.
    #[getter]
    fn _description<'py>(&self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyList>>> {
        let describe = |column: &OutputColumn| {
            let (length, precision, scale) = match column.modifier {
                Modifier::None => (None, None, None),
                Modifier::Length(length)
                | Modifier::Bits(length)
                | Modifier::Dimensions(length) => (Some(length), None, None),
                Modifier::Numeric { precision, scale } => (None, Some(precision), Some(scale)),
                Modifier::Fields(_, digits) => (None, digits.map(Into::into), None),
                Modifier::Precision(digits) => (None, Some(digits.into()), None),
            };
            (
                column.name.clone(),
                column.ty.oid(),
                length,
                precision,
                scale,
            )
        };
        let outcome = lock(py, &self.0);
        outcome
            .columns()
            .map(|columns| PyList::new(py, columns.iter().map(describe)))
            .transpose()
    }

    /// The command tag.
    #[getter]
    fn status(&self, py: Python<'_>) -> PyResult<String> {
        Ok(self.whole(py)?.tag())
    }

    /// The number of rows that were changed or returned, or -1.
    #[getter]
    fn rowcount(&self, py: Python<'_>) -> PyResult<i64> {
        Ok(self.whole(py)?.row_count().map_or(-1, u64::cast_signed))
    }

    fn __iter__(slf: Py<Self>) -> SqlRows {
        SqlRows {
            names_first_row: true,
            ..SqlResult::_plain_rows(slf)
        }
    }

    /// See `apparent_class` in the package.
    #[getter(__class__)]
    fn apparent_class<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        hooks(slf.py())?
            .sql_apparent_class
            .bind(slf.py())
            .call1((slf,))
    }

    #[getter]
    fn _mgr<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        hooks(slf.py())?
            .sql_empty_manager
            .bind(slf.py())
            .call1((slf,))
    }

    /// An iterator whose rows are all plain tuples.
    fn _plain_rows(slf: Py<Self>) -> SqlRows {
        SqlRows {
            result: slf,
            names_first_row: false,
            next: 0,
        }
    }

    /// The rows as tuples.
    fn to_list<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        self.map_rows(py, |row, _| row_to_py(py, row))
    }

    /// The rows as dictionaries.
    fn to_dicts<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        self.check_unique_names(py)?;
        let names = self.map_columns(py, |column| PyString::new(py, &column.name));
        self.map_rows(py, |row, _| {
            let dict = PyDict::new(py);
            for (name, value) in names.iter().zip(row) {
                dict.set_item(name, datum_to_py(py, value)?)?;
            }
            Ok(dict)
        })
    }

    /// The rows as tuples of PostgreSQL's text, with None for null.
    fn to_text<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        self.map_rows(py, |row, context| text_row(py, row, context))
    }

    /// The values of one column, or their text.
    fn _column<'py>(
        &self,
        py: Python<'py>,
        index: usize,
        as_text: bool,
    ) -> PyResult<Bound<'py, PyList>> {
        self.map_rows(py, |row, context| {
            match row.get(index).unwrap_or(&Datum::Null) {
                value if as_text => Ok(value.to_text(context).into_pyobject(py)?),
                value => datum_to_py(py, value),
            }
        })
    }

    /// A column of dense vectors as a pyarrow array. Its lists have a fixed size if all vectors agree on one.
    fn _vector_column(
        &self,
        py: Python<'_>,
        index: usize,
        declared: Option<u32>,
    ) -> PyResult<Py<PyAny>> {
        let (outcome, mut vectors) = (self.whole(py)?, Vec::<Datum>::new());
        while let Some(row) = outcome.row(vectors.len()).or_raise(py)? {
            vectors.push(row.get(index).cloned().unwrap_or_default());
        }
        let mut sizes = vectors
            .iter()
            .filter_map(|it| Some(it.downcast::<Embedding>()?.dimensions() as u32));
        let dimensions = sizes
            .next()
            .or(declared)
            .filter(|first| sizes.all(|size| size == *first));
        let array = vectors_to_arrow(
            Shape {
                element: Element::Float32,
                dimensions,
            },
            &vectors,
        );
        pyo3_arrow::PyArray::from_array_ref(array)
            .to_pyarrow(py)
            .map(Bound::unbind)
    }

    /// The next rows as Arrow data of this schema, after `first` have been read; None at the end. If the type of a column
    /// cannot hold one of its values, it returns the position of that column.
    fn _next_batch(
        &self,
        py: Python<'_>,
        schema: pyo3_arrow::PySchema,
        first: usize,
    ) -> PyResult<Py<PyAny>> {
        let mut guard = lock(py, &self.0);
        let outcome = &mut *guard;
        while first == outcome.fetched() && !outcome.is_complete() {
            with_host(py, |host| outcome.advance(host))?;
        }
        let mut rows = Vec::new();
        while let Some(row) = outcome.row(first + rows.len()).or_raise(py)? {
            rows.push(row);
        }
        if rows.is_empty() {
            return Ok(py.None());
        }
        let (schema, mut arrays) = (schema.into_inner(), Vec::new());
        for (position, field) in schema.fields().iter().enumerate() {
            let values = Vec::from_iter(rows.iter().filter_map(|row| row.get(position)));
            match exact_array(field.data_type(), &values, outcome.context()) {
                Some(array) => arrays.push(array),
                None => return position.into_py_any(py),
            }
        }
        let batch = RecordBatch::try_new(schema, arrays);
        let batch = batch.map_err(|error| PyValueError::new_err(error.to_string()))?;
        Batches::from(batch).into_py_any(py)
    }

    /// The result as a pyarrow table.
    fn to_arrow<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        hooks(slf.py())?.sql_to_arrow.bind(slf.py()).call1((slf,))
    }

    /// The result as a Polars data frame.
    fn to_polars<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        slf.borrow().check_unique_names(slf.py())?;
        hooks(slf.py())?.sql_to_polars.bind(slf.py()).call1((slf,))
    }

    /// The result as a pandas data frame.
    fn to_pandas<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        let convert = hooks(slf.py())?.to_pandas.bind(slf.py());
        convert.call1((SqlResult::to_arrow(slf)?,))
    }

    /// The result as one NumPy array per column.
    fn to_numpy<'py>(slf: &Bound<'py, Self>) -> PyResult<Bound<'py, PyAny>> {
        slf.borrow().check_unique_names(slf.py())?;
        hooks(slf.py())?
            .to_numpy
            .bind(slf.py())
            .call1((SqlResult::to_arrow(slf)?,))
    }

    #[pyo3(signature = (requested_schema=None))]
    fn __arrow_c_stream__<'py>(
        slf: &Bound<'py, Self>,
        requested_schema: Option<Bound<'py, PyAny>>,
    ) -> PyResult<Bound<'py, PyAny>> {
        SqlResult::to_arrow(slf)?.call_method1("__arrow_c_stream__", (requested_schema,))
    }

    fn __repr__(&self, py: Python<'_>) -> PyResult<String> {
        let table = self.preview(py, &hooks(py)?.sql_table)?;
        Ok(table.unwrap_or_else(|| format!("<SqlResult {}>", lock(py, &self.0).tag())))
    }

    fn _repr_html_(&self, py: Python<'_>) -> PyResult<Option<String>> {
        self.preview(py, &hooks(py)?.sql_html)
    }
}

/// An iterator over the rows of a SQL result.
#[pyclass(module = "aurora_engine._engine")]
pub struct SqlRows {
    result: Py<SqlResult>,
    /// See `named_row` in the package.
    names_first_row: bool,
    next: usize,
}

#[pymethods]
impl SqlRows {
    fn __iter__(slf: Py<Self>) -> Py<Self> {
        slf
    }

    fn __next__<'py>(&mut self, py: Python<'py>) -> PyResult<Option<Bound<'py, PyTuple>>> {
        let mut guard = lock(py, &self.result.get().0);
        let outcome = &mut *guard;
        if self.next == outcome.fetched() && !outcome.is_complete() {
            // `list(result)` does not return to the interpreter between rows.
            check_interrupted(py)?;
            with_host(py, |host| outcome.advance(host))?;
        }
        let Some(row) = outcome.row(self.next).or_raise(py)? else {
            return Ok(None);
        };
        self.next += 1;
        let row = row_to_py(py, row)?;
        drop(guard);
        if self.next > 1 || !self.names_first_row {
            return Ok(Some(row));
        }
        let named = hooks(py)?
            .sql_named_row
            .bind(py)
            .call1((row, &self.result))?;
        Ok(Some(named.cast_into()?))
    }
}
