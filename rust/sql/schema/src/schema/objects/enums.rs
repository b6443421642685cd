//! CREATE TYPE ... AS ENUM and ALTER TYPE. Each column of the type has a copy of its name and its labels.

use aurora_datum::{Context, Result, SqlState, Type, cast};
use aurora_engine::{Index, IndexSource, Table};
use aurora_sql_catalog::error::already_exists;
use aurora_sql_catalog::{
    ColumnDefault, FullName, Object, ObjectBody, PUBLIC, SqlColumn, is_domain_check,
};
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::error::fail;

use super::find::Found;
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

fn labels_of(found: &Found) -> Result<(&Object, Vec<String>)> {
    let object = found.object()?;
    match &object.body {
        ObjectBody::Enum(labels) => Ok((object, labels.clone())),
        _ => fail(
            SqlState::WRONG_OBJECT_TYPE,
            format!("{} is not an enum", object.name.name),
        ),
    }
}

/// Whether an index computes something from a column. The Python API's sort key of an enum does not count: it follows the
/// labels, and SQL could not declare it again.
pub(super) fn computes_from(table: &Table, index: &Index, position: usize) -> bool {
    let is_enum = || SqlColumn::of(table, position).is_ok_and(|of| matches!(of.ty, Type::Enum(_)));
    let is_column = |(source, _): (&IndexSource, bool)| match source {
        IndexSource::Expr(part) => part.expr().keyed_column().is_some(),
        IndexSource::Column(_) => true,
    };
    index.computes_from(position)
        && !(index.filter().is_none() && index.parts().all(is_column) && is_enum())
}

/// Whether a check, an index or a generated column computes something from a column, or it is generated itself.
pub(super) fn is_computed_from(table: &Table, position: usize) -> bool {
    table
        .checks
        .iter()
        .any(|check| !is_domain_check(&check.name) && check.condition.columns().contains(&position))
        || table
            .indexes
            .iter()
            .any(|index| computes_from(table, index, position))
        || table
            .generated
            .iter()
            .any(|of| of.position == position || of.expr.columns().contains(&position))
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

    /// The enum that a column of a dump has described. The first such column creates it.
    pub(in crate::schema) fn restored_enum(&self, name: &str, labels: &[String]) -> Result<Type> {
        let full = self.path().name(PUBLIC, name);
        if self.newest_objects()?.named_type(&full).is_none() {
            self.create_enum(&[name.to_owned()], labels)?;
        }
        let found = self.objects()?.named_type(&full).cloned();
        let found = found.map(|of| self.share_type(&of)).transpose()?;
        match found.and_then(|of| of.as_type()) {
            Some(Type::Enum(of)) if of.texts().eq(labels) => Ok(Type::Enum(of)),
            _ => fail(
                SqlState::DUPLICATE_OBJECT,
                format!(
                    "type \"{name}\" already exists with other values; rename it, or restore into another database"
                ),
            ),
        }
    }

    pub(super) fn claim_type(&self, name: &FullName) -> Result<()> {
        match self.newest_objects()?.named_type(name) {
            None => Ok(()),
            Some(_) => already_exists(SqlState::DUPLICATE_OBJECT, "type", &name.name),
        }
    }

    pub(super) fn add_label(
        &self,
        found: &Found,
        label: &str,
        is_optional: bool,
        beside: Option<&(String, bool)>,
    ) -> Result<()> {
        let (object, mut labels) = labels_of(found)?;
        if is_optional && position(&labels, label).is_ok() {
            return Ok(());
        }
        check_new_label(&labels, label, SqlState::DUPLICATE_OBJECT)?;
        let at = beside.map_or(Ok(labels.len()), |(other, follows)| {
            position(&labels, other).map(|at| at + usize::from(*follows))
        })?;
        labels.insert(at, label.to_owned());
        self.store_type(&object.with_body(ObjectBody::Enum(labels)), false)
    }

    pub(super) fn rename_label(&self, found: &Found, label: &str, to: &str) -> Result<()> {
        let (object, mut labels) = labels_of(found)?;
        let at = position(&labels, label)?;
        check_new_label(&labels, to, SqlState::DUPLICATE_OBJECT)?;
        to.clone_into(&mut labels[at]);
        let renamed = object.with_body(ObjectBody::Enum(labels));
        self.store_relabelled(&renamed, (label, to))
    }
}

impl Alteration<'_> {
    /// Each column comes with its position and its old type.
    pub(super) fn relabel(&mut self, columns: Vec<(usize, Type, SqlColumn)>) -> Result<()> {
        let (table, slots) = (self.table.table().clone(), self.table.columns.len());
        self.rewrite(|rewrite| {
            for (position, old, mut new) in columns {
                let is_referred = !table.definition.referenced.is_empty() && (table.is_key(position as u16) || table.indexes.iter().any(|index| index.def.unique && index.reads(position)));
                if is_referred
                    || matches!(new.default, ColumnDefault::Expression(_))
                    || is_computed_from(&table, position)
                {
                    let message = format!("renaming a label or changing the fields of a type is not supported while a check, an index condition, a computed default or a foreign key uses column \"{}\"; drop that first", new.name);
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
