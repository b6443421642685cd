//! The actions of ALTER TABLE on columns. Each changes only the definition if it can, and rewrites the table otherwise.

use aurora_datum::{Error, Field, Modifier, Result, SqlState, Type, quoted};
use aurora_engine::{Alter, EngineError, NewConstraint, SchemaChange, Table};
use aurora_page::{Value, widens};
use aurora_sql_binder::bind_assigned;
use aurora_sql_catalog::error::cluster_cause;
use aurora_sql_catalog::{ColumnDefault, OwnRange, SqlColumn, included_columns, visible_column};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::name_of;
use aurora_sql_syntax::tables::Clauses;
use sqlparser::ast::{self, AlterColumnOperation as Action};

use super::alter::Alteration;
use super::columns::identity_start;
use super::create::{check_width, is_auto};
use super::defaults::converted;
use super::foreign_keys::{check_column, check_default, is_stored_alike};
use super::keys::generation_of;
use super::names::check_new_column;
use super::recompute::has_expression_on;

impl Alteration<'_> {
    pub fn add_column(&mut self, def: &ast::ColumnDef, clauses: &Clauses) -> Result<()> {
        let mut new = self.ddl.new_column(def)?;
        self.check_new_name(&new.column.name)?;

        check_width(self.table.columns.len() + 1)?;
        if let Some(tree) = generation_of(def) {
            new.column.generation =
                Some(self.generation_for(self.table.columns.len(), &new.column, tree)?);
        }
        let is_added = match self.ddl.initial_value(&new.column)? {
            _ if new.column.generation.is_some() => false,
            Some(initial) => self.add_in_place(&new.column, initial)?,
            None => false,
        };
        let name = new.column.name.clone();
        if is_added && new.column.domain_default().is_some() {
            // The engine has taken the value of the existing rows for the column's own default.
            self.alter(Alter::SetDefault {
                name: name.clone(),
                to: Value::Null,
                value_type: new.column.stored,
            })?;
        }
        if !is_added {
            self.rewrite(|rewrite| rewrite.add(new.column, new.start))?;
        }
        self.ddl.note_new_default(self.table.name(), def)?;
        self.reload()?;
        self.ddl.note_storage(self.table.name(), def, clauses)?;
        self.enforce_type(&name)?;
        new.constraints
            .into_iter()
            .try_for_each(|constraint| self.add_constraint(&constraint.with(clauses)))
    }

    /// Returns false if the value is too long to be added to the stored rows as they are read.
    pub fn add_in_place(&mut self, column: &SqlColumn, initial: Value) -> Result<bool> {
        // Without a value for the existing rows, NOT NULL holds only if there are none.
        let nullable = column.nullable || initial.is_null();
        let added = self.alter(Alter::AddDeclaredColumn {
            name: column.name.clone(),
            data_type: column.stored,
            nullable,
            initial,
            declaration: column.declaration(),
        });
        if let Some(aurora_runtime::Error::Engine(EngineError::InitialsTooLarge { .. })) =
            added.as_ref().err().and_then(cluster_cause)
        {
            return Ok(false);
        }
        added?;
        if nullable != column.nullable {
            self.forbid_null(&column.name, "give it a DEFAULT")?;
        }
        Ok(true)
    }

    pub fn position_of(&self, column: &ast::Ident) -> Result<usize> {
        self.ddl
            .position(&self.table.columns, column)
            .map_err(|error| self.about_column(error, &name_of(column), "does not exist"))
    }

    pub fn check_new_name(&self, column: &str) -> Result<()> {
        check_new_column(&self.table.columns, column).map_err(|error| {
            match visible_column(&self.table.columns, column) {
                Some(_) => self.about_column(error, column, "already exists"),
                None => error,
            }
        })
    }

    /// Migration tools look for PostgreSQL's wording, which names the table.
    fn about_column(&self, error: Error, column: &str, fault: &str) -> Error {
        let table = self.table.short_name();
        error.with(
            Field::Message,
            format!("column \"{column}\" of relation \"{table}\" {fault}"),
        )
    }

    pub fn forbid_null(&mut self, name: &str, remedy: &str) -> Result<()> {
        let column = name.to_owned();
        match self.apply(SchemaChange::AddConstraint(NewConstraint::NotNull {
            column,
        })) {
            Err(error) if error.state() == SqlState::NOT_NULL_VIOLATION => {
                Err(aurora_sql_system::contains_nulls(self.table.name(), name).with_hint(remedy))
            }
            applied => applied,
        }
    }

    pub fn alter_column(&mut self, ident: &ast::Ident, action: &Action) -> Result<()> {
        let position = self.position_of(ident)?;
        let column = self.table.columns[position].clone();
        match action {
            Action::SetNotNull if column.nullable => {
                self.drop_not_null_check(position)?;
                self.forbid_null(&column.name, "update those rows first")
            }
            Action::SetNotNull => Ok(()),
            Action::DropNotNull => {
                self.drop_not_null_check(position)?;
                match column.nullable {
                    true => Ok(()),
                    false => self.allow_null(position, column),
                }
            }
            Action::SetDefault { value } => {
                self.set_default(position, self.ddl.default(value, &column)?)?;
                self.ddl
                    .note_default(self.table.name(), ident, Some(value))?;
                self.ddl.restore_serial(self.table.name(), &column.name)?;
                self.reload()
            }
            Action::DropDefault => {
                self.set_default(position, ColumnDefault::None)?;
                self.ddl.note_default(self.table.name(), ident, None)?;
                self.reload()
            }
            Action::SetDataType {
                data_type,
                using,
                had_set: _,
            } => {
                self.drop_domain_checks(position)?;
                let had_check = self.drop_not_null_check(position)?;
                self.retype(position, data_type, using.as_ref())?;
                if had_check {
                    self.forbid_new_nulls(self.position_of(ident)?)?;
                }
                self.enforce_type(&column.name)
            }
            Action::AddGenerated {
                generated_as,
                sequence_options,
            } => {
                let start =
                    identity_start(&column, sequence_options.as_deref().unwrap_or_default())?;
                self.add_identity(
                    position,
                    *generated_as == Some(ast::GeneratedAs::Always),
                    start,
                )
            }
            other => Err(Error::unsupported(format!("ALTER COLUMN ... {other}"))),
        }
    }

    fn allow_null(&mut self, position: usize, mut column: SqlColumn) -> Result<()> {
        if self.declared_key().contains(&position) {
            let message = format!(
                "column \"{}\" is in the primary key, so it cannot be null",
                column.name
            );
            return fail(SqlState::INVALID_TABLE_DEFINITION, message);
        }
        let table = self.table.table();
        if !table.is_key(position as u16) && !is_indexed_without_null(table, position) {
            return self.alter(Alter::Nullable { name: column.name });
        }
        column.nullable = true;
        self.rewrite_column(position, column, None)
    }

    pub fn set_default(&mut self, position: usize, default: ColumnDefault) -> Result<()> {
        let column = self.table.columns[position].clone();
        let mut keys = self
            .table
            .table()
            .references
            .iter()
            .filter(|key| key.columns.contains(&(position as u16)));
        keys.try_for_each(|key| check_default(&default, [key.def.on_delete, key.def.on_update]))?;
        let (name, value_type) = (column.name.clone(), column.stored);
        if is_auto(&column) {
            self.alter(Alter::SetAuto {
                name: name.clone(),
                is_auto: false,
                always: false,
                start: None,
            })?;
        }
        self.alter(match default {
            ColumnDefault::Expression(to) => Alter::SetDefaultExpression { name, to },
            ColumnDefault::Value(value) => Alter::SetDefault {
                name,
                to: column.to_value(&value)?,
                value_type,
            },
            ColumnDefault::None | ColumnDefault::Auto { .. } => Alter::SetDefault {
                name,
                to: Value::Null,
                value_type,
            },
        })
    }

    fn add_identity(&mut self, position: usize, always: bool, start: i64) -> Result<()> {
        let mut column = self.table.columns[position].clone();
        column.default = ColumnDefault::Auto { always };
        self.rewrite(|rewrite| {
            rewrite.replace(position, column, None);
            rewrite.start_numbers(start);
            Ok(())
        })
    }

    /// As in PostgreSQL, a column takes its indexes and constraints along.
    pub fn drop_column(
        &mut self,
        ident: &ast::Ident,
        if_exists: bool,
        cascade: bool,
    ) -> Result<()> {
        if if_exists && visible_column(&self.table.columns, &name_of(ident)).is_none() {
            return Ok(());
        }
        let position = self.position_of(ident)?;
        let table = self.table.table().clone();
        // The caller has found that the columns which are generated from it may go.
        if let Some(user) = self.generated_from(position) {
            let user = ast::Ident::with_quote('"', user);
            self.drop_column(&user, false, cascade)?;
            return self.drop_column(ident, false, cascade);
        }
        let keys = table
            .references
            .iter()
            .filter(|key| key.columns.contains(&(position as u16)))
            .map(|key| &key.def.name);
        for name in keys.chain(checks_on(&table, position)) {
            self.apply(SchemaChange::DropConstraint(name.clone()))?;
        }
        while let Some(index) = self
            .table
            .table()
            .indexes
            .iter()
            .find(|index| {
                index.reads(position) || included_columns(&table, index).contains(&position)
            })
            .cloned()
        {
            self.ddl.drop_index(&self.table, index.name(), cascade)?;
            self.reload()?;
        }
        if !table.is_key(position as u16) {
            if is_auto(&self.table.columns[position]) {
                self.set_default(position, ColumnDefault::None)?;
            }
            return self.alter(Alter::DropColumn {
                name: name_of(ident),
            });
        }
        self.drop_keys_to_primary_key(cascade)?;
        self.rewrite(|rewrite| {
            rewrite.drop(position);
            Ok(())
        })
    }

    fn retype(
        &mut self,
        position: usize,
        data_type: &ast::DataType,
        using: Option<&ast::Expr>,
    ) -> Result<()> {
        let (plain, collation) = match data_type {
            ast::DataType::Collate(plain, collation) => (&**plain, Some(collation)),
            plain => (plain, None),
        };
        let (table, (ty, modifier)) = (self.table.clone(), self.ddl.type_of(plain)?);
        let old = &table.columns[position];
        let mut new = SqlColumn {
            nullable: old.nullable,
            is_virtual: old.is_virtual,
            ..SqlColumn::new(old.name.clone(), ty, modifier)?
        };
        new.collation =
            collation.map_or(Ok(None), |name| self.ddl.column_collation(name, ty.base()))?;
        new.generation = self.retyped_generation(position, &new, using.is_some())?;
        let is_plain = new.generation.is_none() && using.is_none_or(|using| is_column(using, old));
        let values = match using {
            Some(using) => self
                .ddl
                .bind_on_row(using, table.name(), &table.columns, false)?,
            None => (Expr::slot(position, old.ty), table.columns.len()),
        };
        let values = bind_assigned(values, &new).map_err(|error| match error.state() {
            SqlState::DATATYPE_MISMATCH if using.is_none() => error
                .with(
                    Field::Message,
                    format!(
                        "column \"{}\" cannot be cast automatically to type {}",
                        new.name, new.ty
                    ),
                )
                .with(
                    Field::Hint,
                    format!(
                        "You might need to specify \"USING {}::{}\".",
                        quoted(&new.name),
                        new.type_name()
                    ),
                ),
            _ => error,
        })?;
        new.default = self.converted_default(old, &new)?;
        let stored = table.table();
        // A check or an index expression was computed for the old type. Only a new length leaves that as it is.
        let (ty, modifier) = (new.ty, new.modifier);
        let is_text = |ty: Type| matches!(ty, Type::Text | Type::Varchar);
        // A vector index holds only vectors of the dimensions that it was created for.
        let resizes_vectors = old.modifier != modifier
            && stored
                .indexes
                .iter()
                .any(|index| index.is_vector() && index.reads(position));
        let keeps_meaning = old.stored == new.stored
            && !resizes_vectors
            && (old.ty == ty || is_text(old.ty) && is_text(ty))
            && old.collation == new.collation
            && (ty != Type::Char
                || old.modifier == modifier
                || !aurora_engine::TableSpec::of(stored).needs_level_10());
        let is_computed = |table: &Table| {
            !checks_on(table, position).is_empty()
                || table
                    .indexes
                    .iter()
                    .any(|index| has_expression_on(table, index, position))
        };
        let is_indexed = stored.is_key(position as u16)
            || stored.indexes.iter().any(|index| index.reads(position));
        let rekeys = !keeps_meaning
            && (self.changes_keys(position, &new)
                || is_indexed && self.check_links(position, &new)?);
        if rekeys || !keeps_meaning && is_computed(stored) {
            return self.recomputing(position, rekeys, |this| match is_computed(this.table.table()) {
                // A new primary key can move the hidden column.
false => this.retype(visible_column(&this.table.columns, &old.name).unwrap_or(position), data_type, using),
                true => {
                    let message = format!(
                        "changing the type is not supported while a check or an index expression of the Python API uses column \"{}\"; drop that first, and add it again afterwards",
                        old.name
                    );
                    fail(SqlState::FEATURE_NOT_SUPPORTED, message)
                }
            });
        }

        let keeps_values = match old.stored == new.stored {
            true => holds_as_stored(old, &new),
            false => widens(old.stored, new.stored) && !is_indexed,
        };
        if is_plain && keeps_values {
            let default = new.default.clone();
            self.widen(old, new)?;
            // The engine has widened the default's binary digits.
            return match (old.ty, &default) {
                (Type::Float4, ColumnDefault::Value(_)) => self.set_default(position, default),
                _ => Ok(()),
            };
        }

        self.rewrite_column(position, new, Some(values))
    }

    pub fn widen(&mut self, old: &SqlColumn, new: SqlColumn) -> Result<()> {
        if old.stored != new.stored {
            self.alter(Alter::WidenColumn {
                name: new.name.clone(),
                to: new.stored,
            })?;
        }
        let to = new.declaration();
        if to.sql_type != old.declaration().sql_type || old.collation != new.collation {
            self.alter(Alter::WidenDeclaration { name: new.name, to })?;
        }
        Ok(())
    }

    fn converted_default(&self, old: &SqlColumn, new: &SqlColumn) -> Result<ColumnDefault> {
        match &old.default {
            ColumnDefault::Value(value) => {
                return converted(value, old.ty, new, self.ddl.context).map(ColumnDefault::Value);
            }
            ColumnDefault::Expression(text) => {
                if OwnRange::of(old.ty).is_some_and(|own| own.is_lost(text, new.ty)) {
                    let message = format!(
                        "default for column \"{}\" cannot be cast automatically to type {}",
                        new.name, new.ty
                    );
                    return Err(Error::new(SqlState::DATATYPE_MISMATCH, message)
                        .with_hint("drop the default first"));
                }
                self.ddl.bound_default(text, new)?;
            }
            ColumnDefault::Auto { .. } | ColumnDefault::None => {}
        }
        Ok(old.default.clone())
    }

    /// Refuses a new type for a column if a foreign key from or to it could not compare its values any more.
    /// Returns whether such a key converts its values, with the old type or with the new one.
    fn check_links(&self, position: usize, new: &SqlColumn) -> Result<bool> {
        let (table, mut converts) = (self.table.table(), false);
        for name in table.definition.referenced.iter().chain([&table.name]) {
            let child = self.ddl.lock(name)?;
            for key in child.table().references.iter().filter(|key| {
                key.def.parent == table.name
                    || *name == table.name && key.columns.contains(&(position as u16))
            }) {
                let parent = self.ddl.lock(&key.def.parent)?;
                let referred = parent
                    .table()
                    .referred_columns(key.def.parent_index.as_deref())
                    .unwrap_or_default();
                for pair in key.columns.iter().zip(&referred) {
                    let [own, referred] = [(&child, pair.0), (&parent, pair.1)].map(|(of, at)| {
                        let is_new = (of.name(), usize::from(*at)) == (self.table.name(), position);
                        if is_new {
                            new
                        } else {
                            &of.columns[usize::from(*at)]
                        }
                    });
                    check_column(own, referred, [key.def.on_delete, key.def.on_update])?;
                    let old = &self.table.columns[position];
                    converts |=
                        [(own, referred), (referred, own)]
                            .into_iter()
                            .any(|(changed, other)| {
                                std::ptr::eq(changed, new)
                                    && !(is_stored_alike(old, other) && is_stored_alike(new, other))
                            });
                }
            }
        }
        Ok(converts)
    }
}

/// The names of the declared checks that read a column.
fn checks_on(table: &Table, position: usize) -> Vec<&String> {
    let declared = table.checks.iter().filter(|check| !check.is_implied);
    let reading = declared.filter(|check| check.condition.columns().contains(&position));
    reading.map(|check| &check.name).collect()
}

fn is_column(expr: &ast::Expr, column: &SqlColumn) -> bool {
    matches!(expr, ast::Expr::Identifier(name) if name_of(name) == column.name)
}

/// Whether the stored values of `old` are also those of `new`, which has the same stored type.
pub(super) fn holds_as_stored(old: &SqlColumn, new: &SqlColumn) -> bool {
    let converts = match (old.ty, new.ty) {
        (Type::Text | Type::Varchar, Type::Text | Type::Varchar) => true,
        (Type::Char, Type::Text | Type::Varchar | Type::Char) => old.is_native() == new.is_native(),
        (from, to) => from == to || from.is_integer() && to.is_integer(),
    };
    converts
        && match (old.modifier, new.modifier) {
            (_, Modifier::None) => true,
            // A longer `character` in an array would need more padding.
            (Modifier::Length(from), Modifier::Length(to)) => {
                from == to || from < to && new.is_native()
            }
            (Modifier::Precision(from), Modifier::Precision(to)) => from <= to,
            (from, to) => from == to,
        }
}

/// Whether an index has keys that cannot express a null in the column.
pub(super) fn is_indexed_without_null(table: &Table, position: usize) -> bool {
    let id = table.schema.columns()[position].id;
    let mut parts = table.indexes.iter().flat_map(|index| &index.def.parts);
    parts.any(|part| part.is_column(id) && !part.null_mark)
}
