//! What PostgreSQL forbids for virtual generated columns.
//!
//! The engine stores their values, so most of it would work here. But a dump of such a table could not be restored there.

use aurora_datum::{Error, Result, Type};
use aurora_engine::Table;
use aurora_sql_catalog::{SqlColumn, SqlTable, included_columns};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::routines::marked_routines;
use aurora_sql_syntax::{marked_types, refuse};
use sqlparser::ast::{self, ColumnOption, GeneratedExpressionMode};

pub(in crate::schema) fn is_virtual(def: &ast::ColumnDef) -> bool {
    def.options.iter().any(|of| {
        matches!(
            of.option,
            ColumnOption::Generated {
                generation_expr_mode: Some(GeneratedExpressionMode::Virtual),
                ..
            }
        )
    })
}

/// Refuses to have `what` on these columns if one is virtual.
pub(in crate::schema) fn check_not_virtual(
    columns: &[SqlColumn],
    positions: impl IntoIterator<Item = usize>,
    what: &str,
) -> Result<()> {
    let mut used = positions.into_iter().filter_map(|at| columns.get(at));
    used.find(|of| of.is_virtual).map_or(Ok(()), |column| {
        let error = Error::unsupported(format!(
            "{what} on virtual generated column \"{}\"",
            column.name
        ));
        Err(error.with_hint("declare the column STORED"))
    })
}

/// Checks the keys that a table has got since it had the definition `before`, if it had one.
pub(in crate::schema) fn check_virtual_keys(
    table: &SqlTable,
    before: Option<&Table>,
) -> Result<()> {
    let (stored, columns) = (table.table(), &table.columns);
    if !columns.iter().any(|of| of.is_virtual) {
        return Ok(());
    }
    check_not_virtual(columns, table.key(), "a primary key")?;
    let is_new = |name: &str| before.is_none_or(|old| !old.definition.has_member(name));
    for index in (stored.indexes.iter()).filter(|of| is_new(of.name())) {
        let read = (0..columns.len()).filter(|at| index.reads(*at));
        check_not_virtual(
            columns,
            read.chain(included_columns(stored, index)),
            "a key",
        )?;
    }
    Ok(())
}

/// Refuses what users have defined in the column at a position, whose expression has this bound form and stored text.
pub(super) fn check_built_in(
    columns: &[SqlColumn],
    position: usize,
    value: &Expr,
    text: &str,
) -> Result<()> {
    let is_users = |ty: Type| ty.scalar().is_defined() || ty.scalar().extension().is_some();
    let mut used = value
        .slots()
        .into_iter()
        .chain([position])
        .filter_map(|at| columns.get(at));
    let has_type = used.any(|of| is_users(of.declared().0))
        || value.contains(&|part| is_users(part.ty))
        || !marked_types(text).is_empty();
    refuse(&[
        (
            has_type,
            "a user-defined type in a virtual generated column",
        ),
        (
            !marked_routines(text).is_empty(),
            "a user-defined function in a virtual generated column",
        ),
    ])
}
