//! Converts the definitions of indexes and constraints between Python and the engine.

use std::sync::Arc;

use aurora_engine::{
    CheckSpec, Declaration, IndexOn, IndexSpec, ReferenceAction, ReferenceSpec, Table, TableSpec,
    Timing,
};
use aurora_page::Schema;
use aurora_scan::collation::Order;
use aurora_scan::expr::{ColumnName, Expr as Tree};
use aurora_session::{Typing, column_position};
use pyo3::prelude::*;
use pyo3::types::PyTuple;

use crate::convert::from_py::to_value;
use crate::exceptions::{choice, in_table};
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

const ACTIONS: [(&str, ReferenceAction); 5] = [
    ("restrict", ReferenceAction::Restrict),
    ("cascade", ReferenceAction::Cascade),
    ("set null", ReferenceAction::SetNull),
    ("no action", ReferenceAction::NoAction),
    ("set default", ReferenceAction::SetDefault),
];
pub const TIMINGS: [(&str, Timing); 3] = [
    ("immediate", Timing::Immediate),
    ("deferrable", Timing::Deferrable),
    ("deferred", Timing::Deferred),
];

/// The name that an argument uses for a value.
pub fn name_of<T: PartialEq>(choices: &[(&'static str, T)], value: T) -> &'static str {
    choices
        .iter()
        .find(|(_, own)| *own == value)
        .map_or("", |(name, _)| name)
}

/// The declaration of an index: name, columns with whether they descend, unique, condition and timing.
#[derive(FromPyObject)]
pub struct IndexArgs(
    String,
    Vec<(IndexColumn, bool)>,
    bool,
    Option<Py<Expr>>,
    String,
);

impl IndexArgs {
    /// A column is ordered as its SQL type is.
    pub fn spec(
        &self,
        py: Python<'_>,
        (table, schema): (&str, &Schema),
        typing: Typing<'_>,
        existing: Option<&Table>,
    ) -> PyResult<IndexSpec> {
        let IndexArgs(name, columns, unique, filter, timing) = self;
        // `exist_ok` must still find an index that SQL or an earlier release has built on the texts.
        let old = existing.and_then(|of| of.index(name)).map(|of| of.spec());
        let old_part = |at: usize| Some(&old.as_ref()?.parts.get(at)?.0);
        let context = format!("index {name}");
        let part = |(at, (column, descending)): (usize, &(IndexColumn, bool))| {
            let tree = match (column, old_part(at)) {
                (IndexColumn::Name(name), _) => Tree::column(name.clone()),
                (IndexColumn::Expr(expr), Some(IndexOn::Expr(old))) => {
                    expr.get().to_store(py, typing, &context, Some(old))?
                }
                (IndexColumn::Expr(expr), _) => expr.get().to_store(py, typing, &context, None)?,
            };
            Ok((tree, *descending))
        };
        let parts = columns.iter().enumerate().map(part);
        let parts = parts.collect::<PyResult<_>>()?;
        let old_filter = old.as_ref().and_then(|of| of.filter.as_ref());
        let filter = filter.as_ref();
        let filter = filter.map(|of| of.get().to_store(py, typing, &context, old_filter));
        let mut spec = IndexSpec {
            filter: filter.transpose()?,
            timing: choice(py, "timing", &TIMINGS, timing)?,
            ..aurora_session::index_spec(table, schema, name, parts, *unique).or_raise(py)?
        };
        for (at, (on, _)) in spec.parts.iter_mut().enumerate() {
            if let IndexOn::Column(position) = *on
                && old_part(at) != Some(&*on)
                && let name = &schema.columns()[usize::from(position)].name
                && let Some(key) = typing.sort_key(&Tree::column(name.clone()))
            {
                *on = IndexOn::Expr(key);
            }
        }
        Ok(spec)
    }
}

/// The attributes of a `ForeignKey`.
#[derive(FromPyObject)]
pub struct ReferenceArgs {
    name: String,
    columns: Vec<String>,
    parent: String,
    parent_index: Option<String>,
    on_delete: String,
    on_update: String,
    timing: String,
}

impl ReferenceArgs {
    /// `indexes` are those of the table itself, and `other_table` finds any other parent.
    pub fn spec(
        &self,
        py: Python<'_>,
        (table, schema, indexes): (&str, &Schema, &[IndexSpec]),
        other_table: impl Fn(&str) -> PyResult<Arc<Table>>,
    ) -> PyResult<ReferenceSpec> {
        crate::table::arguments::check_reachable(py, &self.parent)?;
        let position = |column: &String| column_position(table, schema, column).or_raise(py);
        let mut spec = ReferenceSpec {
            name: self.name.clone(),
            columns: self.columns.iter().map(position).collect::<PyResult<_>>()?,
            parent: self.parent.clone(),
            parent_index: self.parent_index.clone(),
            keys: Vec::new(),
            filter: None,
            on_delete: choice(py, "on_delete", &ACTIONS, &self.on_delete)?,
            on_update: choice(py, "on_update", &ACTIONS, &self.on_update)?,
            timing: choice(py, "timing", &TIMINGS, &self.timing)?,
        };
        if self.parent != table
            && let Ok(parent) = other_table(&self.parent)
        {
            crate::table::arguments::check_not_partitioned(py, &parent)?;
        }
        if self.parent == table {
            spec.keys = sort_keys(&spec, schema, (schema, indexes));
        } else if self.parent_index.is_some() {
            let parent = other_table(&self.parent)?;
            spec.keys = sort_keys(&spec, schema, (&parent.schema, &index_specs(&parent)));
        }
        Ok(spec)
    }
}

pub fn index_specs(table: &Table) -> Vec<IndexSpec> {
    table.indexes.iter().map(|index| index.spec()).collect()
}

/// Where the parent's index holds sort keys, the same keys of the referring columns.
fn sort_keys(
    reference: &ReferenceSpec,
    schema: &Schema,
    (parent, indexes): (&Schema, &[IndexSpec]),
) -> Vec<(usize, Tree)> {
    let index = indexes
        .iter()
        .find(|index| Some(&index.name) == reference.parent_index.as_ref());
    let key = |place: usize| {
        let IndexOn::Expr(part) = &index?.parts.get(place)?.0 else {
            return None;
        };
        let own = schema
            .columns()
            .get(usize::from(reference.columns[place]))?;
        if let Some((_, order)) = part.collated().filter(|(_, order)| *order != Order::ICU) {
            return Some((place, order.key_of(Tree::Column(ColumnName::Id(own.id)))));
        }
        let Tree::Sql(call, _) = part else {
            return None;
        };
        let id = part.with_ids(parent).ok()?.keyed_column()?;
        let target = parent.columns().iter().find(|column| column.id == id)?;
        let arguments = vec![Tree::Column(ColumnName::Id(own.id))];
        (own.data_type == target.data_type)
            .then(|| (place, Tree::Sql(call.clone(), arguments.into())))
    };
    (0..reference.columns.len()).filter_map(key).collect()
}

/// A table's checks and then its foreign keys, as Python objects.
pub fn constraints<'py>(table: &Bound<'py, PyTable>) -> PyResult<Bound<'py, PyTuple>> {
    let py = table.py();
    let head = head(table)?;
    let hooks = hooks(py)?;
    let (check, foreign_key) = (hooks.check_class.bind(py), hooks.foreign_key_class.bind(py));
    let mut found = Vec::with_capacity(head.checks.len() + head.references.len());
    for one in head
        .checks
        .iter()
        .filter(|check| !check.is_implied && !aurora_sql::is_hidden_check(&check.name))
    {
        found.push(check.call1((one.name.as_str(), Expr::of(one.named(&head))))?);
    }
    for one in &head.references {
        let names = one.columns.iter().map(|column| {
            let column = &head.schema.columns()[usize::from(*column)];
            column.name.as_str()
        });
        let names = PyTuple::new(py, names.collect::<Vec<_>>())?;
        let def = &one.def;
        let [on_delete, on_update] =
            [def.on_delete, def.on_update].map(|action| name_of(&ACTIONS, action));
        let timing = name_of(&TIMINGS, def.timing);
        found.push(foreign_key.call1((
            &def.name,
            names,
            &def.parent,
            on_delete,
            on_update,
            &def.parent_index,
            timing,
        ))?);
    }
    PyTuple::new(py, found)
}

/// The parts of a table definition other than its columns and key.
#[derive(FromPyObject)]
#[pyo3(from_item_all)]
pub struct Extras {
    indexes: Vec<IndexArgs>,
    /// Name and condition.
    checks: Vec<(String, Py<Expr>)>,
    references: Vec<ReferenceArgs>,
    /// The auto-increment column.
    pub auto: Option<String>,
    /// Names of columns with their defaults.
    defaults: Vec<(String, Py<PyAny>)>,
    /// Names of columns with the SQL types that they store as text.
    sql_types: Vec<(String, String)>,
}

impl Extras {
    /// Whether an index or a check may be on a column that stores a SQL type as text.
    pub fn may_compare_sql_types(&self) -> bool {
        !(self.indexes.is_empty() && self.checks.is_empty() || self.sql_types.is_empty())
    }

    /// The complete table definition. `bare` has the columns and the key.
    pub fn spec(
        self,
        py: Python<'_>,
        (table, collation): (&str, Option<&str>),
        mut bare: TableSpec,
        existing: Option<&Table>,
        other_table: impl Fn(&str) -> PyResult<Arc<Table>>,
    ) -> PyResult<TableSpec> {
        let declare = |(name, sql_type)| {
            (
                name,
                Declaration {
                    sql_type,
                    ..Declaration::default()
                },
            )
        };
        let declared = Vec::from_iter(self.sql_types.iter().cloned().map(declare));
        bare.declarations.splice(..0, declared.iter().cloned());
        let schema = &bare.schema.clone();
        let typing = Typing::of_declared(schema, &declared).in_collation(collation);
        let place = |column: &String| column_position(table, schema, column).or_raise(py);
        let index = |index: &IndexArgs| index.spec(py, (table, schema), typing, existing);
        let check = |(name, condition): &(String, Py<Expr>)| {
            let old = existing.and_then(|of| of.checks.iter().find(|check| check.name == *name));
            let (old, context) = (old.map(|of| of.condition.expr()), format!("check {name}"));
            Ok(CheckSpec {
                name: name.clone(),
                condition: condition.get().to_store(py, typing, &context, old)?,
            })
        };
        let indexes: Vec<_> = self.indexes.iter().map(index).collect::<PyResult<_>>()?;
        let reference =
            |reference: &ReferenceArgs| reference.spec(py, (table, schema, &indexes), &other_table);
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
            checks: self.checks.iter().map(check).collect::<PyResult<_>>()?,
            references: self
                .references
                .iter()
                .map(reference)
                .collect::<PyResult<_>>()?,
            indexes,
            auto: self.auto.as_ref().map(place).transpose()?.or(bare.auto),
            ..bare
        })
    }
}
