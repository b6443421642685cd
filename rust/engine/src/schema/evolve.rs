//! Changes of a table's definition, as functions from the old definition to the new one.

use std::sync::Arc;

use aurora_page::{DataType, EvolveError, Schema, Value};
use serde::{Deserialize, Serialize};

use crate::error::{Attempt, EngineError};
use crate::schema::constraints::{
    Check, CheckSpec, ReferenceSpec, constraint_error, constraint_fault,
};
use crate::schema::declarations::Declaration;
use crate::schema::definition::{Definition, IndexDef, Subject};
use crate::schema::index::{INDEX_NAME_BYTES_MAX, Index, spec_error};
use crate::schema::table::Table;

/// A change of a table's definition.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Alter {
    /// Appends a column.
    AddColumn {
        /// Its name.
        name: String,
        /// Its type.
        data_type: DataType,
        /// Whether a value may be null.
        nullable: bool,
        /// Its value in the existing rows.
        initial: Value,
    },
    /// Drops a column that is not part of the primary key.
    DropColumn {
        /// Its name.
        name: String,
    },
    /// Renames a column.
    RenameColumn {
        /// Its name.
        name: String,
        /// The new name.
        to: String,
    },
    /// Changes a non-key column to a type that holds every value of its current type.
    WidenColumn {
        /// Its name.
        name: String,
        /// The wider type.
        to: DataType,
    },
    /// Makes a non-key column nullable.
    Nullable {
        /// Its name.
        name: String,
    },
    /// Sets a column's default. No row changes.
    SetDefault {
        /// Its name.
        name: String,
        /// The new default; null for none.
        to: Value,
        /// The column's type when the value was built. The column may be widened before this change runs.
        value_type: DataType,
    },
    /// Renames the table.
    Rename {
        /// The new name.
        to: String,
    },
    /// [`Alter::AddColumn`] with a SQL declaration.
    AddDeclaredColumn {
        /// Its name.
        name: String,
        /// Its type.
        data_type: DataType,
        /// Whether a value may be null.
        nullable: bool,
        /// Its value in the existing rows. It must be within the declared limits.
        initial: Value,
        /// Its SQL declaration.
        declaration: Declaration,
    },
    /// Sets a default expression that SQL evaluates for each row. It replaces a constant default.
    SetDefaultExpression {
        /// The column's name.
        name: String,
        /// The SQL expression.
        to: String,
    },
    /// Widens a column's declared SQL type without changing how it is stored, as from `varchar(10)` to `varchar(20)`.
    WidenDeclaration {
        /// The column's name.
        name: String,
        /// The type and its limits. The column keeps its default, and whether it is hidden or `GENERATED ALWAYS`.
        to: Declaration,
    },
    /// Turns auto-increment on or off for a column.
    SetAuto {
        /// The column's name.
        name: String,
        /// Whether the column is auto-increment from now on.
        is_auto: bool,
        /// Whether the column is `GENERATED ALWAYS`.
        always: bool,
        /// The declared `START WITH` value as SQL text, if any. It is only recorded, and does not move the counter.
        start: Option<String>,
    },
    /// Renames the primary key constraint.
    RenameKey {
        /// The new name.
        to: String,
    },
    /// Makes a generated column an ordinary one, which keeps its values.
    DropGeneration {
        /// The column's name.
        name: String,
    },
    /// Gives a generated column another expression. The stored values stay.
    SetGeneration {
        /// The column's name.
        name: String,
        /// The new expression.
        to: crate::schema::generated::Generation,
    },
}

impl Alter {
    /// Whether the change stores a SQL declaration, which older releases cannot read.
    pub fn needs_sql_format(&self) -> bool {
        match self {
            Alter::AddDeclaredColumn {
                declaration: to, ..
            }
            | Alter::WidenDeclaration { to, .. } => !to.is_empty(),
            Alter::SetDefaultExpression { .. }
            | Alter::SetAuto { .. }
            | Alter::RenameKey { .. } => true,
            _ => false,
        }
    }

    /// Applies the change to `definition`. `table` must already have the new columns.
    fn define(&self, table: &Table, definition: &mut Definition) -> Result<(), EngineError> {
        match self {
            Alter::SetDefault {
                name,
                to,
                value_type,
            } => definition.set_default(table, name, to, Some(*value_type)),
            Alter::SetDefaultExpression { name, to } => {
                definition.set_default(table, name, &Value::Null, None)?;
                definition.declare(table, name, |of| of.default = Some(to.clone()))
            }
            Alter::AddDeclaredColumn {
                name, declaration, ..
            } => {
                if declaration.default.is_some() {
                    // Store an explicit null default. Otherwise the value for existing rows would also serve as the
                    // default.
                    definition.set_default(table, name, &Value::Null, None)?;
                }
                definition.declare(table, name, |of| of.clone_from(declaration))
            }
            Alter::WidenDeclaration { name, to } => definition.widen_declaration(table, name, to),
            Alter::SetAuto {
                name,
                is_auto,
                always,
                start,
            } => {
                let position = table
                    .schema
                    .find(name)
                    .map_err(|source| table.alter_error(source))?;
                let id = check_auto(table, position as u16)?;
                if definition.auto.take().is_some_and(|other| other != id) {
                    return Err(constraint_error(
                        &table.name,
                        name,
                        "one auto-increment column",
                        "a second",
                    ));
                }
                definition.set_default(table, name, &Value::Null, None)?;
                definition.auto = is_auto.then_some(id);
                definition.declare(table, name, |of| {
                    (of.always, of.default) = (*always, start.clone())
                })
            }
            Alter::DropGeneration { name } => {
                definition.declare(table, name, |of| of.generation = None)
            }
            Alter::SetGeneration { name, to } => {
                definition.declare(table, name, |of| of.generation = Some(to.clone()))
            }
            Alter::RenameKey { to } => {
                definition.key_name = Some(to.clone());
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn apply(&self, schema: &Schema) -> Result<Schema, EvolveError> {
        match self {
            Alter::AddColumn {
                name,
                data_type,
                nullable,
                initial,
            }
            | Alter::AddDeclaredColumn {
                name,
                data_type,
                nullable,
                initial,
                ..
            } => schema.with_column(name, *data_type, *nullable, initial),
            Alter::DropColumn { name } => schema.without_column(name),
            Alter::RenameColumn { name, to } => schema.with_name(name, to),
            Alter::WidenColumn { name, to } => schema.with_type(name, *to),
            Alter::Nullable { name } => schema.with_nullable(name, true),
            Alter::SetDefault { .. }
            | Alter::SetDefaultExpression { .. }
            | Alter::WidenDeclaration { .. }
            | Alter::SetAuto { .. }
            | Alter::RenameKey { .. }
            | Alter::DropGeneration { .. }
            | Alter::SetGeneration { .. }
            | Alter::Rename { .. } => Ok(schema.next_version()),
        }
    }
}

/// A constraint that is to be added.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum NewConstraint {
    /// A condition that no row may make false.
    Check(CheckSpec),
    /// A foreign key. An index with its name and columns must already exist.
    Reference(ReferenceSpec),
    /// A NOT NULL constraint.
    NotNull {
        /// The column's name.
        column: String,
    },
}

impl NewConstraint {
    /// Whether storing the constraint needs a format that the first release cannot read.
    pub fn needs_sql_format(&self) -> bool {
        match self {
            NewConstraint::Check(check) => check.condition.uses_sql_function(),
            NewConstraint::Reference(reference) => reference.needs_sql_format(),
            NewConstraint::NotNull { .. } => false,
        }
    }
}

impl Table {
    /// Returns the table's next version, with `change` applied. The caller updates the tables that foreign keys link to
    /// it.
    pub(crate) fn altered(&self, change: &Alter) -> Attempt<Table> {
        check_column_dependents(self, change)?;
        let schema = change
            .apply(&self.schema)
            .map_err(|source| self.alter_error(source))?;
        let mut table = Table {
            schema,
            ..self.clone()
        };
        if let Alter::Rename { to } = change {
            table.name.clone_from(to);
        }
        let mut definition = self.definition.clone();
        definition.forget_dropped_columns(&table);
        change.define(&table, &mut definition)?;
        Ok(table.defined(self.version + 1, definition)?)
    }

    /// Returns the table's next version, with a constraint added. The caller validates the rows, and updates a foreign
    /// key's parent if that is another table.
    pub(crate) fn with_constraint(&self, new: &NewConstraint) -> Attempt<Table> {
        let (mut schema, mut definition) = (self.schema.clone(), self.definition.clone());
        match new {
            NewConstraint::Check(spec) => {
                check_constraint_name(self, &definition, &spec.name)?;
                definition.checks.push(Check::def_from_spec(self, spec)?);
            }
            NewConstraint::NotNull { column } => {
                let refused = |source| self.alter_error(source);
                let before = &self.schema.columns()[schema.find(column).map_err(refused)?];
                schema = schema.with_nullable(column, false).map_err(refused)?;
                // Index keys encode a nullable column with a marker that says whether the value is null. Keep that
                // marker, so that existing keys stay valid.
                let parts = definition.indexes.iter_mut().flat_map(|def| &mut def.parts);
                for part in parts.filter(|part| part.is_column(before.id)) {
                    part.null_mark |= before.nullable;
                }
            }
            NewConstraint::Reference(spec) => {
                check_constraint_name(self, &definition, &spec.name)?;
                definition.references.push(spec.def(self));
                if spec.parent == self.name {
                    definition.note_child(&self.name);
                }
            }
        }
        Ok(Table {
            schema,
            ..self.clone()
        }
        .defined(self.version + 1, definition)?)
    }

    /// Returns the table's next version without the named check or foreign key. A foreign key's index is dropped too.
    /// If the key referred to another table, and no remaining foreign key refers to it, also returns that table's name.
    pub(crate) fn without_constraint(&self, name: &str) -> Attempt<(Table, Option<String>)> {
        let mut definition = self.definition.clone();
        let mut parent = None;
        if let Some(at) = definition.references.iter().position(|of| of.name == name) {
            let dropped_key = definition.references.remove(at);
            definition.indexes.retain(|def| def.name != name);
            if definition
                .references
                .iter()
                .all(|of| of.parent != dropped_key.parent)
            {
                parent = Some(dropped_key.parent);
            }
        } else if let Some(at) = definition
            .checks
            .iter()
            .position(|check| check.name == name)
        {
            definition.checks.remove(at);
        } else {
            let (table, constraint) = (self.name.clone(), name.to_owned());
            return Err(EngineError::UnknownConstraint { table, constraint }.into());
        }
        if parent.take_if(|parent| *parent == self.name).is_some() {
            definition.forget_child(&self.name);
        }
        Ok((self.clone().defined(self.version + 1, definition)?, parent))
    }

    /// Fails if a foreign key of this table or of one of `children` uses the index, so that it cannot be dropped.
    pub(crate) fn check_unused(
        &self,
        index: &str,
        children: &[Arc<Table>],
    ) -> Result<(), EngineError> {
        let to_index = children
            .iter()
            .flat_map(|child| &child.definition.references);
        let to_index = to_index
            .filter(|of| of.parent == self.name && of.parent_index.as_deref() == Some(index));
        let own = self
            .definition
            .references
            .iter()
            .filter(|of| of.name == index);
        match own.chain(to_index).next() {
            None => Ok(()),
            Some(user) => {
                let got = format!("the index of foreign key {:?}", user.name);
                Err(spec_error(
                    self,
                    index,
                    "an index that no foreign key uses",
                    got,
                ))
            }
        }
    }

    /// Returns the table's next version, with an index or constraint renamed.
    pub(crate) fn with_member_name(&self, name: &str, to: &str) -> Attempt<Table> {
        if !self.definition.has_member(name) {
            let (table, constraint) = (self.name.clone(), name.to_owned());
            return Err(EngineError::UnknownConstraint { table, constraint }.into());
        }
        check_constraint_name(self, &self.definition, to)?;
        if self.index(to).is_some() {
            let (table, index) = (self.name.clone(), to.to_owned());
            return Err(EngineError::IndexExists { table, index }.into());
        }
        self.redefined(|definition| {
            let indexes = definition.indexes.iter_mut().map(|def| &mut def.name);
            let checks = definition.checks.iter_mut().map(|def| &mut def.name);
            let references = definition.references.iter_mut().map(|def| &mut def.name);
            for own in indexes
                .chain(checks)
                .chain(references)
                .filter(|own| *own == name)
            {
                to.clone_into(own);
            }
            let annotations = std::mem::take(&mut definition.annotations).into_iter();
            let renamed = annotations.map(|((subject, label), text)| match subject {
                Subject::Member(own) if own == name => {
                    ((Subject::Member(to.to_owned()), label), text)
                }
                other => ((other, label), text),
            });
            definition.annotations = renamed.collect();
        })
    }
}

/// Rejects a constraint name that is empty, too long or already in use.
pub(crate) fn check_constraint_name(
    table: &Table,
    definition: &Definition,
    name: &str,
) -> Attempt<()> {
    let checks = definition.checks.iter().map(|check| &check.name);
    let references = definition
        .references
        .iter()
        .map(|reference| &reference.name);
    if name.is_empty() || name.len() > INDEX_NAME_BYTES_MAX {
        let expected = format!("a name of 1 to {INDEX_NAME_BYTES_MAX} bytes");
        let got = format!("{} bytes", name.len());
        return Err(constraint_error(&table.name, name, expected, got).into());
    }
    if checks.chain(references).any(|other| other == name) {
        let fault = "the name is already in use; choose another name";
        let error = constraint_fault(&table.name, name, fault, "a unique name", "a duplicate");
        return Err(error.into());
    }
    Ok(())
}

/// Rejects a change to a column that an index, a check, a generated column or auto-increment depends on.
fn check_column_dependents(table: &Table, change: &Alter) -> Attempt<()> {
    let (Alter::DropColumn { name } | Alter::WidenColumn { name, .. } | Alter::Nullable { name }) =
        change
    else {
        return Ok(());
    };
    let columns = table.schema.columns();
    let Some(position) = columns.iter().position(|column| column.name == *name) else {
        return Ok(());
    };
    let id = columns[position].id;
    let nullable = matches!(change, Alter::Nullable { .. });
    let uses = |def: &&IndexDef| {
        let mut parts = def.parts.iter();
        // Keys that already have a null marker stay valid when the column becomes nullable.
        parts.any(|part| part.is_column(id) && !(nullable && part.null_mark))
    };
    let computes = |index: &&Arc<Index>| !nullable && index.computes_from(position);
    let computed = table.indexes.iter().find(computes).map(|index| &index.def);
    let index = table.definition.indexes.iter().find(uses).or(computed);
    let check = table
        .checks
        .iter()
        .find(|check| !check.is_implied && check.condition.columns().contains(&position));
    let dropped = matches!(change, Alter::DropColumn { .. });
    let mut generated = table.generated.iter();
    let by = match (index, check) {
        (Some(index), _) => format!("index {:?}", index.name),
        (None, Some(check)) if !nullable => format!("check {:?}", check.name),
        _ if !nullable
            && generated.any(|of| {
                of.expr.columns().contains(&position) || !dropped && of.position == position
            }) =>
        {
            "a generated column".to_owned()
        }
        _ if (dropped || nullable) && table.auto == Some(position as u16) => {
            "auto-increment".to_owned()
        }
        _ => return Ok(()),
    };
    Err(EngineError::ColumnInUse {
        table: table.name.clone(),
        column: name.clone(),
        by,
    }
    .into())
}

/// Checks that an auto-increment column is a non-nullable integer, and returns its id.
pub(crate) fn check_auto(table: &Table, auto: u16) -> Result<u16, EngineError> {
    let wrong = |got: String| {
        let expected = "an integer column that is not nullable";
        constraint_error(&table.name, "auto-increment", expected, got)
    };
    match table.schema.columns().get(usize::from(auto)) {
        Some(column) if column.data_type.int_range().is_some() && !column.nullable => Ok(column.id),
        Some(column) => Err(wrong(format!(
            "column {:?}: {}",
            column.name, column.data_type
        ))),
        None => Err(wrong(format!("column position {auto}"))),
    }
}
