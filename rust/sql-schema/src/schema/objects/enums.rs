//! CREATE TYPE ... AS ENUM and ALTER TYPE. Each column of the type has a copy of its name and its labels.

use aurora_datum::{Context, Result, SqlState, Type, cast};
use aurora_engine::{Alter, Table};

use super::find::Found;
use crate::catalog::{ColumnDefault, FullName, Object, ObjectBody, SqlColumn};
use crate::error::fail;
use crate::plan::{Expr, ExprKind};
use crate::schema::Ddl;
use crate::schema::alter::Alteration;

/// As in PostgreSQL.
const LABEL_BYTES_MAX: usize = 63;

fn check_new_label(labels: &[String], label: &str, duplicate: SqlState) -> Result<()> {
    if label.len() > LABEL_BYTES_MAX {
        fail(
            SqlState::INVALID_NAME,
            format!("the label \"{label}\" is too long; use at most {LABEL_BYTES_MAX} bytes"),
        )
    } else if labels.iter().any(|known| known == label) {
        fail(duplicate, format!("enum label \"{label}\" already exists"))
    } else {
        Ok(())
    }
}

fn labels_of(object: &Object) -> Vec<String> {
    if let ObjectBody::Enum(labels) = &object.body {
        labels.clone()
    } else {
        Vec::new()
    }
}

fn position(labels: &[String], label: &str) -> Result<usize> {
    match labels.iter().position(|known| known == label) {
        Some(position) => Ok(position),
        None => fail(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("\"{label}\" is not an existing enum label"),
        ),
    }
}

impl Ddl<'_> {
    pub(super) fn create_enum(&self, name: &[String], labels: &[String]) -> Result<()> {
        let name = self.new_full_name(name)?;
        self.claim_type(&name)?;
        (0..labels.len()).try_for_each(|at| {
            check_new_label(&labels[..at], &labels[at], SqlState::UNIQUE_VIOLATION)
        })?;
        self.create_object(name, |_| Ok(ObjectBody::Enum(labels.to_vec())))
    }

    pub(super) fn claim_type(&self, name: &FullName) -> Result<()> {
        match self.lock_objects()?.named_type(name) {
            None => Ok(()),
            Some(_) => fail(
                SqlState::DUPLICATE_OBJECT,
                format!("type \"{}\" already exists", name.name),
            ),
        }
    }

    pub(super) fn add_label(
        &self,
        found: &Found,
        label: &str,
        is_optional: bool,
        beside: Option<&(String, bool)>,
    ) -> Result<()> {
        let (object, mut labels) = found.object().map(|object| (object, labels_of(object)))?;
        if is_optional && position(&labels, label).is_ok() {
            return Ok(());
        }
        check_new_label(&labels, label, SqlState::DUPLICATE_OBJECT)?;
        let at = beside.map_or(Ok(labels.len()), |(other, follows)| {
            position(&labels, other).map(|at| at + usize::from(*follows))
        })?;
        labels.insert(at, label.to_owned());
        self.store_enum(
            &Object {
                body: ObjectBody::Enum(labels),
                ..Object::clone(object)
            },
            false,
        )
    }

    pub(super) fn rename_label(&self, found: &Found, label: &str, to: &str) -> Result<()> {
        let (object, mut labels) = found.object().map(|object| (object, labels_of(object)))?;
        let at = position(&labels, label)?;
        check_new_label(&labels, to, SqlState::DUPLICATE_OBJECT)?;
        to.clone_into(&mut labels[at]);
        self.store_enum(
            &Object {
                body: ObjectBody::Enum(labels),
                ..Object::clone(object)
            },
            true,
        )?;
        self.check_views_with(label)
    }

    /// Gives the new version of an enum to its columns. They store labels, so a new text for one means a rewrite.
    pub(super) fn store_enum(&self, object: &Object, rewrites: bool) -> Result<()> {
        self.store(object)?;
        let Some(new) = object.as_type() else {
            return Ok(());
        };
        let is_it = |column: &SqlColumn| column.ty.as_enum().is_some_and(|of| of.oid == object.oid);
        let has_it = |table: &Table| {
            (0..table.schema.columns().len())
                .any(|position| SqlColumn::of(table, position).is_ok_and(|column| is_it(&column)))
        };
        for table in self.lock_all(has_it)? {
            let mut alteration = Alteration {
                ddl: *self,
                table: self.lock(&table.name)?,
            };
            let columns = alteration
                .table
                .columns
                .clone()
                .into_iter()
                .enumerate()
                .filter(|(_, column)| is_it(column));
            let retyped = |column: &SqlColumn| SqlColumn {
                ty: new
                    .array()
                    .filter(|_| column.ty.element().is_some())
                    .unwrap_or(new),
                ..column.clone()
            };
            let columns: Vec<_> = columns
                .map(|(position, old)| (position, old.ty, retyped(&old)))
                .collect();
            match rewrites {
                true => alteration.relabel(columns)?,
                false => columns.into_iter().try_for_each(|(.., new)| {
                    alteration.alter(Alter::WidenDeclaration {
                        to: new.declaration(),
                        name: new.name,
                    })
                })?,
            }
            alteration.refresh_calls()?;
        }
        Ok(())
    }
}

impl Alteration<'_> {
    /// Each column comes with its position and its old type.
    fn relabel(&mut self, columns: Vec<(usize, Type, SqlColumn)>) -> Result<()> {
        let (table, slots) = (self.table.table().clone(), self.table.columns.len());
        self.rewrite(|rewrite| {
            for (position, old, mut new) in columns {
                let is_referred = !table.definition.referenced.is_empty() && (table.is_key(position as u16) || table.indexes.iter().any(|index| index.def.unique && index.reads(position)));
                if is_referred
                    || matches!(new.default, ColumnDefault::Expression(_))
                    || table.checks.iter().any(|check| check.condition.columns().contains(&position))
                    || table.indexes.iter().any(|index| index.computes_from(position))
                    || table.generated.iter().any(|of| of.position == position || of.expr.columns().contains(&position))
                {
                    let message = format!("renaming a label is not supported while a check, an index condition, a computed default or a foreign key uses column \"{}\"; drop that first", new.name);
                    return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
                }
                if let ColumnDefault::Value(value) = &mut new.default {
                    *value = cast(&Context::default(), value.clone(), old, new.ty)?;
                }
                let values = Expr::new(ExprKind::Cast(Box::new(Expr::slot(position, old))), new.ty);
                rewrite.replace(position, new, Some((values, slots)));
            }
            Ok(())
        })
    }
}
