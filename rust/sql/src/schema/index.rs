//! CREATE INDEX, ALTER INDEX and DROP INDEX.

use aurora_datum::{Result, SqlState};
use aurora_engine::{IndexOn, IndexSpec, SchemaChange};
use aurora_scan::expr::Expr;
use sqlparser::ast::{self, OrderBySort};

use super::constraints::{check_indexable, unstorable};
use super::names::{has_key, visible_indexes};
use super::{Ddl, reject};
use crate::bind::bind_on_row;
use crate::catalog::{SqlTable, key_name};
use crate::error::{OrSql, fail};
use crate::syntax::{name_of, refuse, table_name};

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
        if *concurrently && !self.is_alone {
            return fail(
                SqlState::ACTIVE_SQL_TRANSACTION,
                "CREATE INDEX CONCURRENTLY cannot run inside a transaction block",
            );
        }
        let on = table_name(on)?;
        let table = if *concurrently {
            self.table(&on)?
        } else {
            self.lock(&on)?
        };
        let filter = predicate.as_ref().map(|tree| {
            self.index_expr(
                &table,
                tree,
                bind_on_row(self.text, tree, table.name(), &table.columns, true)?,
            )
        });
        let filter = filter.transpose()?;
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
        .or_sql()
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
        let (bound, slots) = bind_on_row(self.text, expr, table.name(), &table.columns, false)?;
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
                SqlState("42P17"),
                "an index expression can call only immutable functions",
            );
        }
        self.stored_expr(&table.columns, &bound, slots)
            .ok_or_else(|| unstorable(tree, "an index"))
    }

    /// The name of the table that has an index or a primary key with this name.
    fn index_owner(&self, name: &str) -> Result<Option<String>> {
        let tables = self.tables()?;
        let has_it = |table: &&std::sync::Arc<aurora_engine::Table>| {
            visible_indexes(table).any(|index| index.name() == name)
                || has_key(table) && key_name(table) == name
        };
        match tables.iter().filter(has_it).collect::<Vec<_>>()[..] {
            [table] => Ok(Some(table.name.clone())),
            // The Python API names indexes within each table.
            [_, _, ..] => fail(
                SqlState::AMBIGUOUS_ALIAS,
                format!("several tables have an index \"{name}\"; drop it with table.drop_index()"),
            ),
            [] if tables.iter().any(|table| table.name == name) => fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{name}\" is a table, not an index"),
            ),
            [] => Ok(None),
        }
    }

    pub(super) fn alter_index(
        &self,
        name: &ast::ObjectName,
        operation: &ast::AlterIndexOperation,
    ) -> Result<()> {
        let ast::AlterIndexOperation::RenameIndex { index_name: to } = operation;
        reject(&[(to.0.len() > 1, "a schema in RENAME TO")])?;
        let name = table_name(name)?;
        let owner = self
            .index_owner(&name)?
            .ok_or_else(|| super::no_table(&name))?;
        self.rename_member(&*self.lock(&owner)?, &name, self.new_table_name(to)?)
    }

    pub(super) fn drop_indexes(
        &self,
        names: &[ast::ObjectName],
        if_exists: bool,
        cascade: bool,
    ) -> Result<()> {
        let mut names = names.iter().map(table_name).collect::<Result<Vec<_>>>()?;
        names.sort();
        names.dedup();
        for name in names {
            match self
                .index_owner(&name)?
                .map(|owner| self.lock(&owner))
                .transpose()?
            {
                Some(table) if table.table().index(&name).is_some() => {
                    self.drop_index(&table, &name, cascade)?
                }
                Some(table) if table.key_name == name => {
                    let message =
                        format!("cannot drop index \"{name}\", because it is a primary key");
                    return fail(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message);
                }
                _ if if_exists => {}
                _ => {
                    return fail(
                        SqlState::UNDEFINED_OBJECT,
                        format!("index \"{name}\" does not exist"),
                    );
                }
            }
        }
        Ok(())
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
