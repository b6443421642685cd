//! Converts the definitions of indexes and constraints between Python and the engine.

use aurora_engine::{CheckSpec, IndexSpec, ReferenceAction, ReferenceSpec, TableSpec};
use aurora_page::Schema;
use aurora_scan::expr::Expr as Tree;
use aurora_session::column_position;
use pyo3::prelude::*;
use pyo3::types::PyTuple;

use crate::convert::from_py::to_value;
use crate::exceptions::{in_table, invalid_option};
use crate::expr::expression::Expr;
use crate::interpreter::hooks::hooks;
use crate::session::OrRaise;
use crate::table::handle::PyTable;
use crate::table::index::head;

/// A column of an index, as Python passes it.
#[derive(FromPyObject)]
pub enum IndexColumn {
    Name(String),
    Expr(Py<Expr>),
}

/// Converts the definition of an index.
pub fn index_spec(
    py: Python<'_>,
    table: &str,
    schema: &Schema,
    (name, columns, unique): &IndexArgs,
) -> PyResult<IndexSpec> {
    let part = |(column, descending): &(IndexColumn, bool)| match column {
        IndexColumn::Name(name) => (Tree::column(name.clone()), *descending),
        IndexColumn::Expr(expr) => (Tree::clone(&expr.get().tree), *descending),
    };
    let parts = columns.iter().map(part).collect();
    aurora_session::index_spec(table, schema, name, parts, *unique).or_raise(py)
}

/// Converts the definition of a foreign key.
pub fn reference_spec(
    py: Python<'_>,
    table: &str,
    schema: &Schema,
    (name, columns, parent, on_delete): &ReferenceArgs,
) -> PyResult<ReferenceSpec> {
    let position = |column: &String| column_position(table, schema, column).or_raise(py);
    Ok(ReferenceSpec {
        name: name.clone(),
        columns: columns.iter().map(position).collect::<PyResult<_>>()?,
        parent: parent.clone(),
        on_delete: on_delete_of(py, on_delete)?,
        ..ReferenceSpec::default()
    })
}

/// A table's checks and then its foreign keys, as Python objects.
pub fn constraints<'py>(table: &Bound<'py, PyTable>) -> PyResult<Bound<'py, PyTuple>> {
    let py = table.py();
    let head = head(table)?;
    let hooks = hooks(py)?;
    let (check, foreign_key) = (hooks.check_class.bind(py), hooks.foreign_key_class.bind(py));
    let mut found = Vec::with_capacity(head.checks.len() + head.references.len());
    for one in head.checks.iter().filter(|check| !check.is_implied) {
        found.push(check.call1((one.name.as_str(), Expr::of(one.named(&head))))?);
    }
    for one in &head.references {
        let names = one.columns.iter().map(|column| {
            let column = &head.schema.columns()[usize::from(*column)];
            column.name.as_str()
        });
        let names = PyTuple::new(py, names.collect::<Vec<_>>())?;
        let on_delete = on_delete_name(one.def.on_delete);
        let (name, parent) = (one.def.name.as_str(), one.def.parent.as_str());
        found.push(foreign_key.call1((name, names, parent, on_delete))?);
    }
    PyTuple::new(py, found)
}

/// Name, columns and whether they are descending, unique.
pub type IndexArgs = (String, Vec<(IndexColumn, bool)>, bool);
/// Name, columns, parent, on delete.
pub type ReferenceArgs = (String, Vec<String>, String, String);

/// Parses the `on_delete` argument.
fn on_delete_of(py: Python<'_>, on_delete: &str) -> PyResult<ReferenceAction> {
    match on_delete {
        "restrict" => Ok(ReferenceAction::Restrict),
        "cascade" => Ok(ReferenceAction::Cascade),
        "set null" => Ok(ReferenceAction::SetNull),
        other => {
            let expected = "\"restrict\", \"cascade\" or \"set null\"";
            let got = format!("{other:?}");
            Err(invalid_option(py, "on_delete", expected, &got))
        }
    }
}

fn on_delete_name(on_delete: ReferenceAction) -> &'static str {
    match on_delete {
        ReferenceAction::Restrict => "restrict",
        ReferenceAction::Cascade => "cascade",
        ReferenceAction::SetNull => "set null",
        ReferenceAction::NoAction => "no action",
        ReferenceAction::SetDefault => "set default",
    }
}

/// The parts of a table definition other than its columns and key.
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
    /// The complete table definition.
    pub fn spec(self, py: Python<'_>, table: &str, schema: &Schema) -> PyResult<TableSpec> {
        let place = |column: &String| column_position(table, schema, column).or_raise(py);
        let index = |index| index_spec(py, table, schema, index);
        let check = |(name, condition): &(String, Py<Expr>)| CheckSpec {
            name: name.clone(),
            condition: (*condition.get().tree).clone(),
        };
        let reference = |reference| reference_spec(py, table, schema, reference);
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
            indexes: self.indexes.iter().map(index).collect::<PyResult<_>>()?,
            checks: self.checks.iter().map(check).collect(),
            references: self
                .references
                .iter()
                .map(reference)
                .collect::<PyResult<_>>()?,
            auto: self.auto.as_ref().map(place).transpose()?,
            ..TableSpec::new(schema.clone())
        })
    }
}
