//! CREATE INDEX, and dropping an index.

use aurora_datum::{Result, SqlState};
use aurora_engine::{IndexOn, IndexSpec, SchemaChange};
use aurora_scan::expr::Expr;
use sqlparser::ast::{self, OrderBySort};

use super::constraints::{Target, check_indexable, unstorable};
use super::{Ddl, reject};
use crate::catalog::{SqlTable, note};
use crate::error::{OrSql, fail};
use crate::syntax::{name_of, refuse};

impl Ddl<'_> {
    /// With CONCURRENTLY, other sessions write to the table meanwhile.
    pub(super) fn create_index(&self, create: &ast::CreateIndex) -> Result<()> {
        let ast::CreateIndex {
            name,
            table_name: on,
            using,
            columns,
            unique,
            concurrently,
            r#async,
            if_not_exists,
            include,
            nulls_distinct,
            with,
            predicate,
            index_options,
            alter_options,
        } = create;
        reject(&[
            (
                *r#async || !index_options.is_empty() || !alter_options.is_empty(),
                "this option of CREATE INDEX",
            ),
            (
                name.as_ref().is_some_and(|name| name.0.len() > 1),
                "a schema in the name of a new index",
            ),
        ])?;
        refuse(&[
            (
                using
                    .as_ref()
                    .is_some_and(|method| *method != ast::IndexType::BTree),
                "an index method other than btree",
            ),
            (!include.is_empty(), "INCLUDE"),
            (*nulls_distinct == Some(false), "NULLS NOT DISTINCT"),
            (!with.is_empty(), "a storage option of an index"),
        ])?;
        let on = self.table_name(on)?;
        let table = if *concurrently {
            self.check_table(&on, |table| self.require_owner_of(table))?;
            self.table(&on)?
        } else {
            self.lock_owned(&on)?
        };
        let filter = predicate.as_ref().map(|tree| {
            self.index_expr(
                &table,
                tree,
                self.bind_on_row(tree, table.name(), &table.columns, true)?,
            )
        });
        let filter = filter.transpose()?;
        let parts: Vec<_> = columns
            .iter()
            .map(|part| self.index_part(&table, part))
            .collect::<Result<_>>()?;
        let name = name
            .as_ref()
            .map(|name| self.new_short_name(name))
            .transpose()?;
        let mut names = self.names(table.name())?;
        if *if_not_exists && name.as_ref().is_some_and(|name| names.has_relation(name)) {
            return Ok(());
        }
        let labels: Vec<String> = columns
            .iter()
            .map(|part| label(&part.column.expr))
            .collect();
        let name = names.claim(
            name,
            &labels.iter().map(String::as_str).collect::<Vec<_>>(),
            "idx",
        )?;
        let target = Target::of(&table, &[]);
        predicate
            .iter()
            .for_each(|tree| names.note(&name, note::CONDITION, target.text_of(tree)));
        for (at, (written, (on, descending))) in columns.iter().zip(&parts).enumerate() {
            if let IndexOn::Expr(_) = on {
                names.note(
                    &name,
                    &note::expression(at),
                    target.text_of(&written.column.expr),
                );
            }
            if written
                .column
                .options
                .nulls_first
                .is_some_and(|first| first != *descending)
            {
                names.note(&name, &note::nulls_moved(at), String::new());
            }
            if let Some(class) = &written.operator_class {
                names.note(
                    &name,
                    &note::operator_class(at),
                    class.to_string().to_ascii_lowercase(),
                );
            }
        }
        let spec = IndexSpec {
            name,
            parts,
            unique: *unique,
            filter,
            ..IndexSpec::default()
        };
        match concurrently {
            true => self
                .db()
                .create_index(
                    self.waiter,
                    &table.handle,
                    &spec,
                    *if_not_exists,
                    |_| Ok(()),
                )
                .map(drop),
            false => self.edit().create_index(table.name(), &spec),
        }
        .or_sql()?;
        self.store_notes(table.name(), names)
    }

    /// The place of nulls is not stored: a scan moves them where a query wants them.
    fn index_part(&self, table: &SqlTable, part: &ast::IndexColumn) -> Result<(IndexOn, bool)> {
        let ast::OrderByExpr {
            expr,
            options,
            with_fill,
        } = &part.column;
        let descending = options.sort == Some(OrderBySort::Desc);
        reject(&[(
            with_fill.is_some() || matches!(options.sort, Some(OrderBySort::Using(_))),
            "this order in an index",
        )])?;
        refuse(&[(
            !part.operator_class.as_ref().is_none_or(orders_by_bytes),
            "an operator class",
        )])?;
        let (bound, slots) = self.bind_on_row(expr, table.name(), &table.columns, false)?;
        if let Some(position) = bound.as_slot() {
            check_indexable(&table.columns[position])?;
            return Ok((IndexOn::Column(position as u16), descending));
        }
        Ok((
            IndexOn::Expr(self.index_expr(table, expr, (bound, slots))?),
            descending,
        ))
    }

    fn index_expr(
        &self,
        table: &SqlTable,
        tree: &ast::Expr,
        (bound, slots): (crate::plan::Expr, usize),
    ) -> Result<Expr> {
        if !bound.is_fixed() {
            return fail(
                SqlState::INVALID_OBJECT_DEFINITION,
                "an index expression can call only immutable functions",
            );
        }
        self.stored_expr(&table.columns, &bound, slots)
            .ok_or_else(|| unstorable(tree, "an index"))
    }

    pub(super) fn drop_index(&self, table: &SqlTable, name: &str, cascade: bool) -> Result<()> {
        let what = format!("index \"{name}\"");
        if !table.table().definition.referenced.is_empty() {
            self.drop_dependent_keys((table.table(), &what), cascade, |_, key| {
                key.parent_index.as_deref() == Some(name)
            })?;
        }
        self.change(table.name(), SchemaChange::DropIndex(name.to_owned()))
    }
}

/// These operator classes have the order that all text has here.
fn orders_by_bytes(class: &ast::ObjectName) -> bool {
    let name = class.to_string().to_ascii_lowercase();
    matches!(
        name.as_str(),
        "text_pattern_ops" | "varchar_pattern_ops" | "bpchar_pattern_ops"
    )
}

/// What a part contributes to the generated name of its index.
fn label(mut expr: &ast::Expr) -> String {
    while let ast::Expr::Nested(inner) | ast::Expr::Cast { expr: inner, .. } = expr {
        expr = inner;
    }
    let name = match expr {
        ast::Expr::Identifier(name) => Some(name),
        ast::Expr::Function(function) => function
            .name
            .0
            .last()
            .and_then(ast::ObjectNamePart::as_ident),
        _ => None,
    };
    name.map_or_else(|| "expr".to_owned(), name_of)
}
