//! CREATE INDEX and DROP INDEX.

use aurora_datum::{Result, SqlState};
use aurora_engine::{IndexOn, IndexSpec};
use sqlparser::ast::{self, OrderBySort};

use super::constraints::{check_indexable, unstorable};
use super::defaults::is_fixed;
use super::names::{has_key, visible_indexes};
use super::{Ddl, reject};
use crate::bind::bind_on_row;
use crate::catalog::{SqlTable, key_name};
use crate::error::{OrSql, fail};
use crate::syntax::{name_of, refuse, table_name};

impl Ddl<'_> {
    /// Every index is built while other sessions write, so CONCURRENTLY changes nothing.
    pub(super) fn create_index(&self, create: &ast::CreateIndex) -> Result<()> {
        let ast::CreateIndex {
            name,
            table_name: on,
            using,
            columns,
            unique,
            concurrently: _,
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
            (predicate.is_some(), "a partial index"),
        ])?;
        let table = self.table(&table_name(on)?)?;
        let parts = columns
            .iter()
            .map(|part| self.index_part(&table, part))
            .collect::<Result<_>>()?;
        let name = name
            .as_ref()
            .map(|name| self.new_table_name(name))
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
        let spec = IndexSpec {
            name,
            parts,
            unique: *unique,
        };
        self.db
            .create_index(
                self.waiter,
                &table.handle,
                &spec,
                *if_not_exists,
                |_| Ok(()),
            )
            .or_sql()
            .map(drop)
    }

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
        refuse(&[
            (
                !part.operator_class.as_ref().is_none_or(orders_by_bytes),
                "an operator class",
            ),
            (
                options.nulls_first.is_some_and(|first| first != descending),
                "another place for nulls in an index",
            ),
        ])?;
        let (bound, slots) = bind_on_row(self.text, expr, table.name(), &table.columns, false)?;
        if let Some(position) = bound.as_slot() {
            check_indexable(&table.columns[position])?;
            return Ok((IndexOn::Column(position as u16), descending));
        }
        if !is_fixed(&bound) {
            return fail(
                SqlState("42P17"),
                "an index expression can call only immutable functions".to_owned(),
            );
        }
        let stored = self
            .stored_expr(&table.columns, &bound, slots)
            .ok_or_else(|| unstorable(expr, "an index"))?;
        Ok((IndexOn::Expr(stored), descending))
    }

    pub(super) fn drop_indexes(&self, names: &[ast::ObjectName], if_exists: bool) -> Result<()> {
        let tables = self.tables()?;
        let mut found = Vec::new();
        for name in names {
            let name = table_name(name)?;
            let owners: Vec<_> = tables
                .iter()
                .filter(|table| visible_indexes(table).any(|index| index.name() == name))
                .collect();
            match owners[..] {
                [table] if found.contains(&(&table.name, name.clone())) => {}
                [table] => found.push((&table.name, name)),
                // The Python API names indexes within each table.
                [_, _, ..] => {
                    return fail(
                        SqlState::AMBIGUOUS_ALIAS,
                        format!(
                            "several tables have an index \"{name}\"; drop it with table.drop_index()"
                        ),
                    );
                }
                [] if tables.iter().any(|table| table.name == name) => {
                    return fail(
                        SqlState::WRONG_OBJECT_TYPE,
                        format!("\"{name}\" is a table; use DROP TABLE"),
                    );
                }
                [] if tables
                    .iter()
                    .any(|table| has_key(table) && key_name(table) == name) =>
                {
                    return fail(
                        SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                        format!("cannot drop index \"{name}\", because it is a primary key"),
                    );
                }
                [] if if_exists => {}
                [] => {
                    return fail(
                        SqlState::UNDEFINED_OBJECT,
                        format!("index \"{name}\" does not exist"),
                    );
                }
            }
        }
        found.iter().try_for_each(|(table, name)| {
            self.db
                .drop_index(self.waiter, &self.table(table)?.handle, name)
                .or_sql()
        })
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
