//! DROP TABLE and TRUNCATE.

use std::cmp::Reverse;
use std::sync::Arc;

use aurora_datum::{Result, SqlState};
use aurora_engine::{EngineError, Table};
use aurora_page::Value;
use sqlparser::ast;

use super::{Ddl, reject};
use crate::catalog::Catalog;
use crate::error::{OrSql, fail};
use crate::syntax::table_name;

impl Ddl<'_> {
    pub(super) fn drop_tables(
        &self,
        names: &[ast::ObjectName],
        if_exists: bool,
        cascade: bool,
    ) -> Result<()> {
        let mut tables = Vec::new();
        for name in names {
            let name = table_name(name)?;
            match self.catalog().table(&name)? {
                Some(table) => tables.push(table.table().clone()),
                None if self.names(&name)?.has_relation(&name) => {
                    return fail(
                        SqlState::WRONG_OBJECT_TYPE,
                        format!("\"{name}\" is an index; use DROP INDEX"),
                    );
                }
                None if if_exists => {}
                None => {
                    return fail(
                        SqlState::UNDEFINED_TABLE,
                        format!("table \"{name}\" does not exist"),
                    );
                }
            }
        }
        if let Some((parent, child)) = outside_child(&tables).filter(|_| !cascade) {
            let message = format!(
                "cannot drop table \"{parent}\", because table \"{child}\" references it; use CASCADE to drop the foreign key too"
            );
            return fail(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message);
        }
        // A child is usually younger than its parent. If it goes first, its foreign key needs no step of its own.
        tables.sort_by_key(|table| Reverse(table.id));
        tables.dedup_by_key(|table| table.id);
        for table in tables {
            self.drop_references_to(&table.name)?;
            match self.db.drop_table(self.waiter, &table.name) {
                Err(aurora_session::Error::UnknownTable { .. }) if if_exists => {}
                dropped => dropped.or_sql()?,
            }
        }
        Ok(())
    }

    fn drop_references_to(&self, parent: &str) -> Result<()> {
        let Some(table) = self.catalog().table(parent)? else {
            return Ok(());
        };
        for child in table
            .table()
            .definition
            .referenced
            .iter()
            .filter(|child| *child != parent)
        {
            let child = self.table(child)?;
            for key in child
                .table()
                .references
                .iter()
                .filter(|key| key.def.parent == parent)
            {
                self.db
                    .drop_constraint(self.waiter, &child.handle, &key.def.name)
                    .or_sql()?;
            }
        }
        Ok(())
    }

    pub(super) fn truncate(&self, truncate: &ast::Truncate) -> Result<()> {
        let ast::Truncate {
            table_names,
            partitions,
            table: _,
            if_exists,
            identity,
            cascade,
            on_cluster,
        } = truncate;
        reject(&[
            (*if_exists, "TRUNCATE IF EXISTS"),
            (
                partitions.is_some() || on_cluster.is_some(),
                "this option of TRUNCATE",
            ),
        ])?;
        let mut tables: Vec<Arc<Table>> = Vec::new();
        for target in table_names {
            let table = self.table(&table_name(&target.name)?)?.table().clone();
            if tables.iter().all(|other| other.id != table.id) {
                tables.push(table);
            }
        }
        while let Some((parent, child)) = outside_child(&tables) {
            if *cascade != Some(ast::CascadeOption::Cascade) {
                let message = format!(
                    "cannot truncate table \"{parent}\", because table \"{child}\" references it; truncate both, or use CASCADE"
                );
                return fail(SqlState::FEATURE_NOT_SUPPORTED, message);
            }
            let child = self.table(child)?;
            tables.push(child.table().clone());
        }
        let restarts = *identity == Some(ast::TruncateIdentityOption::Restart);
        let firsts = tables
            .iter()
            .map(|table| self.number_after_truncation(table, restarts));
        let firsts = firsts.collect::<Result<Vec<_>>>()?;
        let names: Vec<String> = tables.iter().map(|table| table.name.clone()).collect();
        self.db.truncate_tables(self.waiter, &names).or_sql()?;
        names
            .iter()
            .zip(firsts)
            .try_for_each(|(name, first)| self.start_numbers(self.table(name)?.table(), first))
    }

    /// The engine restarts at 1. SQL continues, or restarts at the declared first number.
    fn number_after_truncation(&self, table: &Table, restarts: bool) -> Result<i64> {
        let declaration = table.auto.and_then(|auto| table.declaration(auto.into()));
        if restarts || declaration.is_some_and(|declaration| declaration.hidden) {
            return Ok(declaration
                .and_then(|declaration| declaration.default.as_ref()?.parse().ok())
                .unwrap_or(1));
        }
        match self.number(table, Value::Null) {
            Ok(Value::Int(next)) => Ok(next),
            Err(aurora_session::Error::Cluster(aurora_runtime::Error::Engine(
                EngineError::AutoIncrementEnd { last, .. },
            ))) => Ok(last.saturating_add(1)),
            other => other.or_sql().map(|_| 1),
        }
    }
}

/// One of the tables, and a table outside of them that references it.
fn outside_child(tables: &[Arc<Table>]) -> Option<(&str, &str)> {
    tables.iter().find_map(|parent| {
        let mut children = parent.definition.referenced.iter();
        let child = children.find(|child| tables.iter().all(|table| table.name != **child))?;
        Some((parent.name.as_str(), child.as_str()))
    })
}
