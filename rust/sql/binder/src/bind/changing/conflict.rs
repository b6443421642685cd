//! Finds the unique keys that the target of ON CONFLICT names.

use aurora_datum::{Result, SqlState};
use aurora_engine::{IndexSource, Timing};
use aurora_scan::expr::{ColumnName, Expr as Stored};
use aurora_sql_catalog::{SqlColumn, SqlTable, part_collation};
use aurora_sql_plan::partial_index::{stored_form, unproven_parts};
use aurora_sql_plan::{Derivation, Expr, UniqueKey};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{conflict_elements, name_parts};
use sqlparser::ast;

use crate::bind::changing::insert::arbiters;
use crate::bind::{Written, bind_on_row};

pub(crate) fn conflict_keys(
    written: Written<'_>,
    table: &SqlTable,
    named: &[SqlColumn],
    alias: Option<&str>,
    target: Option<&ast::ConflictTarget>,
) -> Result<Vec<UniqueKey>> {
    let mut keys = arbiters(table);
    match target {
        None => {}
        Some(ast::ConflictTarget::Columns { columns, predicate }) => {
            let bind = |tree: &ast::Expr, is_condition| {
                bind_on_row(
                    written,
                    tree,
                    alias.unwrap_or(table.name()),
                    named,
                    is_condition,
                )
                .map(|(bound, _)| bound)
            };
            let (elements, predicate) = conflict_elements(
                columns,
                predicate.as_ref().map(|tree| -> &ast::Expr { tree }),
            );
            let elements: Vec<Expr> = elements
                .iter()
                .map(|tree| bind(tree, false))
                .collect::<Result<_>>()?;
            let predicate = Vec::from_iter(predicate.map(|tree| bind(tree, true)).transpose()?);
            keys.retain(|(key, ..)| is_named(table, key, &elements, &predicate));
            if keys.is_empty() {
                return fail(
                    SqlState::INVALID_COLUMN_REFERENCE,
                    "there is no unique or exclusion constraint matching the ON CONFLICT specification",
                );
            }
        }
        Some(ast::ConflictTarget::OnConstraint(name)) => {
            let name = name_parts(name)?.join(".");
            keys.retain(|(_, known, _)| *known == name);
            if keys.is_empty() {
                let message = format!(
                    "constraint \"{name}\" for table \"{}\" does not exist",
                    table.short_name()
                );
                return fail(SqlState::UNDEFINED_OBJECT, message);
            }
        }
    }
    if keys.iter().any(
        |(key, ..)| matches!(key, UniqueKey::Index(index) if index.def.timing != Timing::Immediate),
    ) {
        return fail(
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            "ON CONFLICT cannot use a deferrable unique or exclusion constraint",
        );
    }
    Ok(keys.into_iter().map(|(key, ..)| key).collect())
}

/// Whether a key has just these elements, in any order, and has all rows that meet the predicate.
fn is_named(table: &SqlTable, key: &UniqueKey, elements: &[Expr], predicate: &[Expr]) -> bool {
    let column = |position: usize| {
        Stored::Column(ColumnName::Id(table.table().schema.columns()[position].id))
    };
    let parts: Vec<_> = match key {
        UniqueKey::Primary => table
            .key()
            .into_iter()
            .map(|at| (column(at), table.columns[at].collation))
            .collect(),
        UniqueKey::Index(index)
            if index.is_exclusion()
                || !unproven_parts(table, index, predicate, &Some).is_empty() =>
        {
            return false;
        }
        UniqueKey::Index(index) => {
            let value = |source: &IndexSource| match source {
                IndexSource::Column(position) => column(usize::from(*position)),
                IndexSource::Expr(bound) => bound
                    .expr()
                    .as_key()
                    .map(|(_, value)| value)
                    .or_else(|| Some(bound.expr().collated()?.0))
                    .unwrap_or(bound.expr())
                    .clone(),
            };
            let parts = index.parts().enumerate();
            parts
                .map(|(at, (source, _))| (value(source), part_collation(table.table(), index, at)))
                .collect()
        }
    };
    let is_part = |element: &Expr, at: usize| {
        let (value, derivation) = (
            element
                .as_slot()
                .map(column)
                .or_else(|| stored_form(table, element, &Some)),
            element.derivation(),
        );
        value.as_ref() == Some(&parts[at].0)
            && (!matches!(derivation, Derivation::Explicit(_))
                || derivation.collation() == parts[at].1)
    };
    elements
        .iter()
        .all(|element| (0..parts.len()).any(|at| is_part(element, at)))
        && (0..parts.len()).all(|at| elements.iter().any(|element| is_part(element, at)))
}
