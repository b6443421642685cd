//! The specification of a table to create, and its comparison with an existing table.

use aurora_page::{Schema, Value};
use serde::{Deserialize, Serialize};

use crate::error::EngineError;
use crate::schema::constraints::{Check, CheckSpec, Reference, ReferenceSpec};
use crate::schema::declarations::Declaration;
use crate::schema::definition::Annotations;
use crate::schema::index::IndexSpec;
use crate::schema::table::Table;

/// The specification of a table to create.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct TableSpec {
    /// Columns and key.
    pub schema: Schema,
    /// Indexes.
    pub indexes: Vec<IndexSpec>,
    /// Checks.
    pub checks: Vec<CheckSpec>,
    /// Foreign keys.
    pub references: Vec<ReferenceSpec>,
    /// The position of the auto-increment column.
    pub auto: Option<u16>,
    /// Column names with their defaults. Ignored if the table already exists.
    pub defaults: Vec<(String, Value)>,
    /// Names of columns with their SQL declarations.
    pub declarations: Vec<(String, Declaration)>,
    /// The name of the primary key constraint, unless it is `<table>_pkey`.
    pub key_name: Option<String>,
    /// The SQL layer's annotations on the table and its parts.
    pub annotations: Annotations,
}

impl TableSpec {
    /// Creates a specification with only columns and a primary key.
    pub fn new(schema: Schema) -> TableSpec {
        TableSpec {
            schema,
            indexes: Vec::new(),
            checks: Vec::new(),
            references: Vec::new(),
            auto: None,
            defaults: Vec::new(),
            declarations: Vec::new(),
            key_name: None,
            annotations: Annotations::new(),
        }
    }

    /// The specification that recreates `table`, without its rows.
    pub fn of(table: &Table) -> TableSpec {
        let columns = || table.schema.columns().iter().enumerate();
        let is_foreign_key = |name: &str| table.references.iter().any(|key| key.def.name == name);
        let indexes = table
            .indexes
            .iter()
            .filter(|index| index.is_ready() && !is_foreign_key(index.name()));
        let checks = table
            .checks
            .iter()
            .filter(|check| !check.is_implied)
            .map(|check| CheckSpec {
                name: check.name.clone(),
                condition: check.condition.expr().clone(),
            });
        // Keep an explicit null default if the column has an initial value (from `ADD COLUMN`), which would otherwise
        // act as its default.
        let defaults = columns().filter(|(at, _)| table.auto != Some(*at as u16));
        let defaults = defaults.filter(|(at, _)| {
            !table.default_of(*at).is_null() || !table.schema.initial(*at).is_null()
        });
        let declarations = columns()
            .filter_map(|(at, column)| Some((column.name.clone(), table.declaration(at)?.clone())));
        TableSpec {
            schema: table.schema.clone(),
            indexes: indexes.map(|index| index.spec()).collect(),
            checks: checks.collect(),
            references: table.references.iter().map(Reference::spec).collect(),
            auto: table.auto,
            defaults: defaults
                .map(|(at, column)| (column.name.clone(), table.default_of(at)))
                .collect(),
            declarations: declarations.collect(),
            key_name: table.definition.key_name.clone(),
            annotations: table.definition.annotations.clone(),
        }
    }

    /// Whether the table's definition will have SQL declarations or functions, which older releases cannot read.
    pub fn needs_sql_format(&self) -> bool {
        self.key_name.is_some()
            || self.declarations.iter().any(|(_, of)| !of.is_empty())
            || self
                .checks
                .iter()
                .any(|check| check.condition.uses_sql_function())
            || self.indexes.iter().any(IndexSpec::needs_sql_format)
            || self.references.iter().any(ReferenceSpec::needs_sql_format)
            || !self.annotations.is_empty()
    }

    /// Fails with the first difference between `table` and this specification. Versions are ignored.
    pub fn check_same(&self, table: &Table) -> Result<(), EngineError> {
        let difference = schema_difference(&table.schema, &self.schema)
            .or_else(|| index_difference(table, self))
            .or_else(|| constraint_difference(table, self));
        difference.map_or(Ok(()), |difference| {
            Err(EngineError::TableDiffers {
                table: table.name.clone(),
                difference,
            })
        })
    }
}

fn constraint_difference(table: &Table, spec: &TableSpec) -> Option<String> {
    for want in &spec.checks {
        let def = Check::def_from_spec(table, want).ok();
        if !def.is_some_and(|def| table.definition.checks.contains(&def)) {
            return Some(format!("it has no such check {:?}", want.name));
        }
    }
    for want in &spec.references {
        let is_wanted = |have: &Reference| have.spec() == *want;
        if !table.references.iter().any(is_wanted) {
            return Some(format!("it has no such foreign key {:?}", want.name));
        }
    }
    (table.auto != spec.auto).then(|| "the auto-increment column differs".to_owned())
}

fn index_difference(table: &Table, spec: &TableSpec) -> Option<String> {
    for want in &spec.indexes {
        let Some(have) = table.index(&want.name) else {
            return Some(format!("it has no index {:?}", want.name));
        };
        if !have.matches_spec(table, want) {
            return Some(format!("index {:?} is defined differently", want.name));
        }
    }
    None
}

fn schema_difference(have: &Schema, want: &Schema) -> Option<String> {
    if have.columns().len() != want.columns().len() {
        return Some(format!(
            "its number of columns is {}, not {}",
            have.columns().len(),
            want.columns().len()
        ));
    }
    for (a, b) in have.columns().iter().zip(want.columns()) {
        if (&a.name, a.data_type, a.nullable) != (&b.name, b.data_type, b.nullable) {
            let show = |c: &aurora_page::Column| {
                format!(
                    "{:?} {}{}",
                    c.name,
                    c.data_type,
                    if c.nullable { " or null" } else { "" }
                )
            };
            return Some(format!("it has column {}, not {}", show(a), show(b)));
        }
    }
    (have.key() != want.key()).then(|| "the primary key differs".to_owned())
}
