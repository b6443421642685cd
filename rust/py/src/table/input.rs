//! Rows as people have them: typed rows, dicts and other mappings, tuples and lists, pydantic models.

use aurora_engine::{EngineError, NewRows};
use aurora_page::{Column, DataType, Value, ValueRef};
use aurora_runtime::plural;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyMapping, PyString, PyTuple, PyType};
use smallvec::SmallVec;

use crate::convert::from_py::plain_value;
use crate::convert::row_shape::{declared_columns, json_nulls};
use crate::exceptions::{describe, in_table};
use crate::table::arguments::type_mismatch;
use crate::table::handle::PyTable;

/// The values of a row object, each checked against its column. What it refuses names the table, and the row's key where the
/// columns of that were read before.
pub fn row_values(table: &PyTable, row: &Bound<'_, PyAny>) -> PyResult<Vec<Value>> {
    let mut values = Vec::with_capacity(table.columns().len());
    match read_row(table, row, &mut values) {
        Ok(()) => {
            restore_json_nulls(table, row, &mut values);
            Ok(values)
        }
        Err(error) => {
            let key = known_key(table, values);
            Err(in_table(row.py(), error, &table.table.name, key.as_deref()))
        }
    }
}

fn is_null_document(column: &Column, value: ValueRef<'_>) -> bool {
    column.data_type == DataType::Json && matches!(value, ValueRef::Null)
}

/// Puts JSON's null back where a row that was read has None for it.
fn restore_json_nulls(table: &PyTable, row: &Bound<'_, PyAny>, values: &mut [Value]) {
    for (index, (column, value)) in table.columns().iter().zip(values).enumerate() {
        if is_null_document(column, value.as_ref())
            && !table.is_filled(index)
            && json_nulls(row).iter().any(|name| *name == *column.name)
        {
            *value = Value::Json("null".to_owned());
        }
    }
}

/// The columns whose stored values an upsert of this row must keep, because the program does not know them: those that
/// were added after the handle's class or the row's class was written, and that the row does not give.
pub fn kept_columns(table: &PyTable, row: &Bound<'_, PyAny>) -> PyResult<Vec<u16>> {
    let (py, class) = (row.py(), row.get_type());
    let is_plain = class.is(table.shape.class(py))
        || row.is_instance_of::<PyTuple>()
        || row.is_instance_of::<PyDict>();
    // Without a primary key, no row replaces another.
    let is_keyless = table.hidden.is_some() && table.primary_index(py)?.is_none();
    let is_whole =
        table.known_columns() + usize::from(table.hidden.is_some()) == table.columns().len();
    if is_keyless || is_whole && (is_plain || !table.shape.is_typed()) {
        return Ok(Vec::new());
    }
    let first = match class.hasattr(intern!(py, "__columns__"))? {
        true => 0,
        false => table.known_columns(),
    };
    let names = match table.shape.is_row(row)? {
        true => declared_columns(table.shape.class(py))?,
        false => declared_columns(&class)?.or_else(|| named_columns(table, row)),
    };
    let names = names.as_ref().or(row.cast::<PyMapping>().ok().map(|_| row));
    let mut kept = Vec::new();
    for index in 0..table.columns().len() {
        let Some(place) = table.place_of(index).filter(|place| *place >= first) else {
            continue;
        };
        let is_given = match names {
            Some(names) => names.contains(table.column_name(py, index))?,
            // Reading the values reports an object that is not a row.
            None => row.len().is_ok_and(|given| place < given),
        };
        kept.extend((!is_given).then_some(index as u16));
    }
    Ok(kept)
}

/// Adds a row to others that are written together. The values of a tuple, or of a row of the table's class, go from their
/// objects into the row's bytes; whatever is not that plain goes by way of [`row_values`], which has the last word on
/// what is refused. Gives back an error of the engine's as it came.
pub fn push_row(
    table: &PyTable,
    row: &Bound<'_, PyAny>,
    rows: &mut NewRows,
) -> PyResult<Result<(), EngineError>> {
    if table.hidden.is_some() || !table.takes_stored_values() {
        return Ok(rows.push(row_values(table, row)?));
    }
    let columns = table.columns();
    let mut objects: SmallVec<[Bound<'_, PyAny>; 8]> = SmallVec::new();
    if let Ok(row) = row.cast::<PyTuple>() {
        if row.len() == columns.len() && named_columns(table, row).is_none() {
            objects.extend(row.iter());
        }
    } else if table.shape.is_row(row)? {
        for index in 0..table.known_columns() {
            objects.push(table.shape.read(row, index)?);
        }
    }
    let plain = columns.iter().zip(&objects);
    let plain = plain.map_while(|(column, object)| plain_value(column, object));
    let values: SmallVec<[ValueRef<'_>; 8]> = plain.collect();
    let mut nulls = columns.iter().zip(&values);
    if values.len() == columns.len()
        && (!nulls.any(|(column, value)| is_null_document(column, *value))
            || json_nulls(row).is_empty())
    {
        return Ok(rows.push_values(&values));
    }
    Ok(rows.push(row_values(table, row)?))
}

/// The key of a row whose first columns have these values, as it is shown.
fn known_key(table: &PyTable, mut values: Vec<Value>) -> Option<String> {
    let table = &table.table;
    let mut parts = table.schema.key().iter();
    if !parts.all(|part| usize::from(part.column) < values.len()) {
        return None;
    }
    values.resize(table.schema.columns().len(), Value::Null);
    Some(table.show_key(&table.key_of(&values).ok()?))
}

fn read_row(table: &PyTable, row: &Bound<'_, PyAny>, values: &mut Vec<Value>) -> PyResult<()> {
    if table.shape.is_row(row)? {
        let read = |index| table.shape.read(row, index);
        return each(row.py(), table, values, table.known_columns(), read);
    }
    if let Ok(row) = row.cast::<PyDict>() {
        return of_dict(table, row, values);
    }
    if let Ok(row) = row.cast::<PyTuple>() {
        if let Some(names) = named_columns(table, row) {
            return of_attributes(table, row, &names, values);
        }
        check_count(table, row, row.len())?;
        return each(row.py(), table, values, row.len(), |index| {
            row.get_item(index)
        });
    }
    if let Ok(row) = row.cast::<PyList>() {
        return check_count(table, row, row.len())
            .and_then(|()| {
                each(row.py(), table, values, row.len(), |index| {
                    row.get_item(index)
                })
            })
            .map_err(|error| several_rows(table, row).unwrap_or(error));
    }
    let class = row.get_type();
    // A model of pydantic is told by what its class says of itself: pydantic is no dependency.
    let fields = intern!(row.py(), "__pydantic_fields__");
    if class.hasattr(fields)? {
        return of_attributes(table, row, &class.getattr(fields)?, values);
    }
    // A table of one row class takes no rows of another; a table of dicts or of generated rows has no class of its own.
    let generated = intern!(row.py(), "__generated__");
    let takes_any = !table.shape.is_typed() || table.shape.class(row.py()).hasattr(generated)?;
    let columns = intern!(row.py(), "__columns__");
    if takes_any && class.hasattr(columns)? {
        return of_attributes(table, row, &class.getattr(columns)?, values);
    }
    if let Ok(mapping) = row.cast::<PyMapping>() {
        let copy = PyDict::new(row.py());
        copy.update(mapping)?;
        return of_dict(table, &copy, values);
    }
    Err(no_row(table, row))
}

/// By position. The columns after the `given` ones have their defaults.
fn each<'py>(
    py: Python<'py>,
    table: &PyTable,
    values: &mut Vec<Value>,
    given: usize,
    get: impl Fn(usize) -> PyResult<Bound<'py, PyAny>>,
) -> PyResult<()> {
    for (index, column) in table.columns().iter().enumerate() {
        values.push(match table.place_of(index).filter(|place| *place < given) {
            Some(place) => table.value(index, column, &get(place)?)?,
            None => table.default(py, index)?,
        });
    }
    Ok(())
}

/// By column name. What is missing is numbered, has its default, or is null.
fn of_dict(table: &PyTable, row: &Bound<'_, PyDict>, values: &mut Vec<Value>) -> PyResult<()> {
    let py = row.py();
    let mut found = 0;
    for (index, column) in table.columns().iter().enumerate() {
        let value = match row.get_item(table.column_name(py, index))? {
            Some(value) => {
                found += 1;
                table.value(index, column, &value)?
            }
            // A name that is misspelt says more than the column that it leaves without a value.
            None => (table.default(py, index))
                .map_err(|error| check_names(table, row).err().unwrap_or(error))?,
        };
        values.push(value);
    }
    match found == row.len() {
        true => Ok(()),
        false => check_names(table, row),
    }
}

fn check_names(table: &PyTable, row: &Bound<'_, PyDict>) -> PyResult<()> {
    let Some(name) = row.keys().iter().find(|name| !is_column(table, name)) else {
        return Ok(());
    };
    let shown = name.extract::<String>();
    Err(table.no_column(row.py(), &shown.unwrap_or_else(|_| describe(&name))))
}

fn is_column(table: &PyTable, name: &Bound<'_, PyAny>) -> bool {
    let name = name.extract::<&str>();
    name.is_ok_and(|name| table.table.schema.column_index(name).is_some())
}

/// The names of a named tuple, if all of them are columns, and not in their order: it goes by them then.
fn named_columns<'py>(table: &PyTable, row: &Bound<'py, PyAny>) -> Option<Bound<'py, PyAny>> {
    if row.is_exact_instance_of::<PyTuple>() {
        return None;
    }
    let names = row.getattr(intern!(row.py(), "_fields")).ok()?;
    let each = names.cast::<PyTuple>().ok()?;
    // Both are interned as a rule; if not, the way by names comes to the same.
    let is_in_place =
        |(index, name): (usize, Bound<'_, PyAny>)| name.is(table.column_name(row.py(), index));
    let is_in_order =
        each.len() == table.columns().len() && each.iter().enumerate().all(is_in_place);
    (!is_in_order && each.iter().all(|name| is_column(table, &name))).then_some(names)
}

/// By attribute. Those that the table has no column for are refused, as in a dict.
fn of_attributes(
    table: &PyTable,
    row: &Bound<'_, PyAny>,
    names: &Bound<'_, PyAny>,
    values: &mut Vec<Value>,
) -> PyResult<()> {
    let named = PyDict::new(row.py());
    for name in names.try_iter()? {
        let name = name?;
        named.set_item(&name, row.getattr(name.cast::<PyString>()?)?)?;
    }
    of_dict(table, &named, values)
}

fn check_count(table: &PyTable, row: &Bound<'_, PyAny>, got: usize) -> PyResult<()> {
    let count = table.columns().len() - usize::from(table.hidden.is_some());
    if got == count || got == table.known_columns() {
        return Ok(());
    }
    let schema = table.schema_of(&table.table).stored;
    let names: Vec<&str> = schema
        .columns()
        .iter()
        .map(|column| &*column.name)
        .collect();
    let expected = format!("{} ({})", plural(count, "value"), names.join(", "));
    Err(refuse(table, row, &expected, &plural(got, "value")))
}

fn no_row(table: &PyTable, row: &Bound<'_, PyAny>) -> PyErr {
    let name = |class: &Bound<'_, PyType>| {
        let name = class.name();
        name.map_or_else(|_| "Row".to_owned(), |name| name.to_string())
    };
    let class = name(table.shape.class(row.py()));
    let expected = format!("a row: {class}, a dict, a tuple or a pydantic model");
    // As when a module was loaded again, or a class was written that the table's was made from.
    let namesake = match name(&row.get_type()) == class {
        true => format!(
            ", of another class named {class}; open the table with db.table(name, {class}) to use that class"
        ),
        false => String::new(),
    };
    refuse(table, row, &expected, &(describe(row) + &namesake))
}

/// The exception for a list of rows that was passed as one row, if it is such a list.
fn several_rows(table: &PyTable, list: &Bound<'_, PyList>) -> Option<PyErr> {
    let is_row = |item: Bound<'_, PyAny>| {
        item.is_instance_of::<PyDict>()
            || item.is_instance_of::<PyTuple>()
            || table.shape.is_row(&item).unwrap_or(false)
    };
    let got = "a list of rows; use insert_many() to write several rows";
    (!list.is_empty() && list.iter().all(is_row)).then(|| refuse(table, list, "one row", got))
}

fn refuse(table: &PyTable, row: &Bound<'_, PyAny>, expected: &str, got: &str) -> PyErr {
    let subject = format!("table {:?}", table.table.name);
    type_mismatch(row.py(), &subject, expected, got).err()
}
