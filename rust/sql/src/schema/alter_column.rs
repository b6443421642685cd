//! The actions of ALTER TABLE on columns.

use aurora_datum::{Error, Modifier, Result, SqlState, Type};
use aurora_engine::{Alter, IndexSource, NewRule, Table};
use aurora_page::{Value, widens};
use sqlparser::ast::{self, AlterColumnOperation as Action};

use super::alter::Alteration;
use super::constraints::{Kind, Target, adopt_key_types};
use super::create::check_width;
use super::names::check_new_column;
use super::undo::Step;
use crate::catalog::{ColumnDefault, SqlColumn, visible_column};
use crate::error::{OrSql, fail};
use crate::syntax::{name_of, refuse, type_of};

impl Alteration<'_> {
    pub fn add_column(&mut self, def: &ast::ColumnDef, if_not_exists: bool) -> Result<()> {
        let (ddl, mut columns) = (self.ddl, self.table.columns.clone());
        if if_not_exists && visible_column(&columns, &name_of(&def.name)).is_some() {
            return Ok(());
        }
        let new = ddl.new_column(def)?;
        check_new_column(&columns, &new.column.name)?;
        refuse(&[(is_auto(&new.column), "adding a serial or identity column")])?;
        columns.push(new.column);
        check_width(columns.len())?;
        for constraint in &new.constraints {
            if let Kind::ForeignKey(key) = constraint.kind {
                let target = Target {
                    name: self.table.name(),
                    columns: &columns,
                    key: &self.declared_key(),
                };
                let reference =
                    ddl.reference_spec(&target, constraint, key, &mut ddl.names(target.name)?)?;
                adopt_key_types(&mut columns, &reference);
            }
        }
        let column = &columns[columns.len() - 1];
        let initial = match ddl.initial_value(column)? {
            Some(initial) => initial,
            None if ddl
                .db
                .statistics(ddl.waiter, self.table.name())
                .or_sql()?
                .rows
                == 0 =>
            {
                Value::Null
            }
            None => {
                let message = "adding a column with a volatile default to a table with rows is not supported; add the column, then use SET DEFAULT and UPDATE";
                return fail(SqlState::FEATURE_NOT_SUPPORTED, message.to_owned());
            }
        };
        // Without a value for the existing rows, NOT NULL holds only if there are none.
        let nullable = column.nullable || initial.is_null();
        let name = column.name.clone();
        let add = Alter::AddDeclaredColumn {
            name: name.clone(),
            data_type: column.stored,
            nullable,
            initial,
            declaration: column.declaration(),
        };
        self.apply(
            &Step::Alter(add),
            [Step::Alter(Alter::DropColumn { name: name.clone() })],
        )?;
        if nullable != column.nullable {
            self.apply(&Step::AddRule(NewRule::NotNull { column: name }), [])?;
        }
        new.constraints
            .iter()
            .try_for_each(|constraint| self.add_constraint(constraint))
    }

    pub fn alter_column(
        &mut self,
        ident: &ast::Ident,
        action: &Action,
        last_steps: &mut Vec<Step>,
    ) -> Result<()> {
        let position = self.ddl.position(&self.table.columns, ident)?;
        let column = self.table.columns[position].clone();
        let require = Step::AddRule(NewRule::NotNull {
            column: column.name.clone(),
        });
        let allow_null = Step::Alter(Alter::Nullable {
            name: column.name.clone(),
        });
        match action {
            Action::SetNotNull if column.nullable => self.apply(&require, [allow_null]),
            Action::DropNotNull if !column.nullable => {
                if self.declared_key().contains(&position) {
                    return fail(
                        SqlState::INVALID_TABLE_DEFINITION,
                        format!(
                            "column \"{}\" is in the primary key, so it cannot be null",
                            column.name
                        ),
                    );
                }
                refuse(&[(
                    is_auto(&column),
                    "DROP NOT NULL on a serial or identity column",
                )])?;
                if is_indexed_without_null(self.table.table(), position) {
                    return Err(in_use(&column, "DROP NOT NULL"));
                }
                self.apply(&allow_null, [require])
            }
            Action::SetNotNull | Action::DropNotNull => Ok(()),
            Action::SetDefault { value } => {
                self.set_default(&column, &self.ddl.default(value, &column)?)
            }
            Action::DropDefault => self.set_default(&column, &ColumnDefault::None),
            Action::SetDataType {
                data_type,
                using,
                had_set: _,
            } => {
                let is_plain = |using: &ast::Expr| match using {
                    ast::Expr::Cast {
                        expr,
                        data_type: to,
                        ..
                    } if to == data_type => is_column(expr, &column),
                    other => is_column(other, &column),
                };
                refuse(&[(
                    !using.as_ref().is_none_or(is_plain),
                    "USING with an expression",
                )])?;
                self.plan_widening(position, type_of(data_type)?, last_steps)
            }
            other => Err(Error::unsupported(format!("ALTER COLUMN ... {other}"))),
        }
    }

    fn set_default(&mut self, column: &SqlColumn, default: &ColumnDefault) -> Result<()> {
        refuse(&[(
            is_auto(column),
            "changing the default of a serial or identity column",
        )])?;
        let step = |default: &ColumnDefault| -> Result<Step> {
            let (name, made_for) = (column.name.clone(), column.stored);
            Ok(Step::Alter(match default {
                ColumnDefault::Expression(text) => Alter::SetDefaultExpression {
                    name,
                    to: text.clone(),
                },
                ColumnDefault::Value(value) => Alter::SetDefault {
                    name,
                    to: column.to_value(value)?,
                    made_for,
                },
                ColumnDefault::None | ColumnDefault::Auto { .. } => Alter::SetDefault {
                    name,
                    to: Value::Null,
                    made_for,
                },
            }))
        };
        self.apply(&step(default)?, [step(&column.default)?])
    }

    /// As in PostgreSQL, a column takes its indexes and constraints along.
    pub fn plan_drop_column(
        &self,
        ident: &ast::Ident,
        if_exists: bool,
        steps: &mut Vec<Step>,
    ) -> Result<()> {
        if if_exists && visible_column(&self.table.columns, &name_of(ident)).is_none() {
            return Ok(());
        }
        let position = self.ddl.position(&self.table.columns, ident)?;
        refuse(&[
            (
                is_auto(&self.table.columns[position]),
                "dropping a serial or identity column",
            ),
            (
                self.table.key().contains(&position),
                "dropping a column of the primary key",
            ),
        ])?;
        for step in dropping_users(self.table.table(), position) {
            if self.undo.iter().any(|undo| undo.drops_same(&step)) {
                let message = format!(
                    "a new constraint uses column \"{}\", which the statement drops",
                    name_of(ident)
                );
                return fail(SqlState::UNDEFINED_COLUMN, message);
            }
            if !steps.iter().any(|planned| planned.drops_same(&step)) {
                steps.push(step);
            }
        }
        steps.push(Step::Alter(Alter::DropColumn {
            name: name_of(ident),
        }));
        Ok(())
    }

    fn plan_widening(
        &self,
        position: usize,
        (ty, modifier): (Type, Modifier),
        steps: &mut Vec<Step>,
    ) -> Result<()> {
        let old = &self.table.columns[position];
        let new = SqlColumn::new(old.name.clone(), ty, modifier)?;
        let is_widened = old.stored != new.stored;
        let keeps_values = match is_widened {
            true => widens(old.stored, new.stored),
            false => holds_as_stored(old, &new),
        };
        if !keeps_values {
            let (from, to) = (old.type_name(), new.type_name());
            let message = format!(
                "changing column \"{}\" from {from} to {to} is not supported; add a column of the new type and copy the values",
                old.name
            );
            return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
        }
        // A check or an index was computed for the old type. Only a new length leaves that as it is.
        let is_text = |ty: Type| matches!(ty, Type::Text | Type::Varchar);
        let keeps_meaning = !is_widened && (old.ty == ty || is_text(old.ty) && is_text(ty));
        refuse(&[(
            !keeps_meaning && self.table.key().contains(&position),
            "changing the type of a key column",
        )])?;
        if !keeps_meaning && !dropping_users(self.table.table(), position).is_empty() {
            return Err(in_use(old, "changing the type"));
        }
        if is_widened {
            steps.push(Step::Alter(Alter::WidenColumn {
                name: new.name.clone(),
                to: new.stored,
            }));
        }
        let to = new.declaration();
        if to.sql_type != old.declaration().sql_type {
            steps.push(Step::Alter(Alter::WidenDeclaration { name: new.name, to }));
        }
        Ok(())
    }
}

fn is_auto(column: &SqlColumn) -> bool {
    matches!(column.default, ColumnDefault::Auto { .. })
}

fn is_column(expr: &ast::Expr, column: &SqlColumn) -> bool {
    matches!(expr, ast::Expr::Identifier(name) if name_of(name) == column.name)
}

/// Whether the stored values of `old` are also those of `new`, which has the same stored type.
fn holds_as_stored(old: &SqlColumn, new: &SqlColumn) -> bool {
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
fn is_indexed_without_null(table: &Table, position: usize) -> bool {
    let id = table.schema.columns()[position].id;
    let mut parts = table.indexes.iter().flat_map(|index| &index.def.parts);
    parts.any(|part| part.is_column(id) && !part.null_mark)
}

/// The steps that drop the indexes and constraints on a column.
fn dropping_users(table: &Table, position: usize) -> Vec<Step> {
    let reads = |(source, _): (&IndexSource, bool)| match source {
        IndexSource::Column(column) => usize::from(*column) == position,
        IndexSource::Expr(expr) => expr.columns().contains(&position),
    };
    let indexes = table
        .indexes
        .iter()
        .filter(|index| index.parts().any(reads))
        .map(|index| {
            match table
                .references
                .iter()
                .any(|key| key.def.name == index.name())
            {
                true => Step::DropConstraint(index.name().to_owned()),
                false => Step::DropIndex(index.name().to_owned()),
            }
        });
    let checks = table
        .checks
        .iter()
        .filter(|check| !check.is_implied && check.condition.columns().contains(&position));
    indexes
        .chain(checks.map(|check| Step::DropConstraint(check.name.clone())))
        .collect()
}

fn in_use(column: &SqlColumn, change: &str) -> Error {
    let message = format!(
        "{change} is not supported while an index or a constraint uses column \"{}\"; drop that first, and add it again afterwards",
        column.name
    );
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}
