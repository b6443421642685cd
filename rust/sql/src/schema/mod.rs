//! Statements that change the schema.
//!
//! They run outside of transactions. A statement that takes several steps of the engine is validated before its first
//! step, or undoes its steps if a later one fails. Other sessions may see it half done, and a crash may leave it so.

mod alter;
mod alter_column;
mod columns;
mod constraints;
mod create;
mod create_as;
mod defaults;
mod drop;
mod index;
mod names;
mod undo;

use std::sync::Arc;

use aurora_datum::{Context, Error, Result, SqlState};
use aurora_engine::Table;
use aurora_page::Value;
use aurora_session::Database;
use sqlparser::ast::{self, ObjectType, Statement};

pub use defaults::{ComputedDefault, computed_default};

use crate::catalog::{Catalog, EngineCatalog, SqlTable};
use crate::error::OrSql;
use crate::execute::{Host, Via};
use crate::settings::Settings;
use crate::syntax::{refuse, table_name};

/// Whether [`run`] takes the statement.
pub fn is_schema_change(tree: &Statement) -> bool {
    matches!(
        tree,
        Statement::CreateTable(_)
            | Statement::CreateIndex(_)
            | Statement::AlterTable(_)
            | Statement::Truncate(_)
            | Statement::Analyze(_)
            | Statement::Drop {
                object_type: ObjectType::Table | ObjectType::Index,
                ..
            }
    )
}

/// Runs a schema change or ANALYZE, and returns its command tag.
pub fn run(
    db: &Database,
    host: &dyn Host,
    text: &str,
    tree: &Statement,
    context: &Context,
    settings: &Arc<Settings>,
) -> Result<String> {
    db.cluster().or_sql()?.check_writable().or_sql()?;
    let ddl = Ddl {
        db,
        waiter: Via(host),
        text,
        context,
        settings,
    };
    let tag = match tree {
        Statement::CreateTable(create) => return ddl.create_table(create),
        Statement::CreateIndex(create) => ddl.create_index(create).map(|()| "CREATE INDEX"),
        Statement::AlterTable(alter) => ddl.alter_table(alter).map(|()| "ALTER TABLE"),
        Statement::Truncate(truncate) => ddl.truncate(truncate).map(|()| "TRUNCATE TABLE"),
        Statement::Analyze(analyze) => ddl.analyze(analyze).map(|()| "ANALYZE"),
        Statement::Drop {
            object_type,
            if_exists,
            names,
            cascade,
            restrict: _,
            purge,
            temporary,
            table,
        } => {
            reject(&[
                (*purge, "PURGE"),
                (*temporary, "DROP TEMPORARY"),
                (table.is_some(), "DROP INDEX ... ON"),
            ])?;
            match object_type {
                ObjectType::Table => ddl
                    .drop_tables(names, *if_exists, *cascade)
                    .map(|()| "DROP TABLE"),
                ObjectType::Index => ddl.drop_indexes(names, *if_exists).map(|()| "DROP INDEX"),
                other => Err(Error::unsupported(format!("DROP {other}"))),
            }
        }
        _ => Err(Error::unsupported("this statement")),
    };
    tag.map(str::to_owned)
}

/// A schema change under way.
#[derive(Clone, Copy)]
struct Ddl<'a> {
    db: &'a Database,
    waiter: Via<'a>,
    text: &'a str,
    context: &'a Context,
    settings: &'a Arc<Settings>,
}

impl<'a> Ddl<'a> {
    fn catalog(&self) -> EngineCatalog<'a, Via<'a>> {
        EngineCatalog {
            db: self.db,
            waiter: self.waiter,
            at: None,
        }
    }

    /// The newest definition of a table that must exist.
    fn table(&self, name: &str) -> Result<Arc<SqlTable>> {
        let missing = || {
            Error::new(
                SqlState::UNDEFINED_TABLE,
                format!("relation \"{name}\" does not exist"),
            )
        };
        self.catalog().table(name)?.ok_or_else(missing)
    }

    fn tables(&self) -> Result<Vec<Arc<Table>>> {
        self.db.catch_up(self.waiter).or_sql()?;
        self.db
            .step(self.waiter, |engine| engine.tables(engine.readable()))
            .or_sql()
    }

    /// Takes the next number of the auto-increment column if `value` is null, or else continues after `value`.
    fn number(&self, table: &Table, value: Value) -> aurora_session::Result<Value> {
        let Some(auto) = table.auto.map(usize::from) else {
            return Ok(Value::Null);
        };
        let mut row = vec![value; auto + 1];
        let now_us = self.db.cluster()?.now_us();
        self.db.step(self.waiter, |engine| {
            engine.number_row(table, &mut row, now_us)
        })?;
        Ok(row.swap_remove(auto))
    }

    /// Makes the auto-increment column of a table without rows begin with `first`.
    fn start_numbers(&self, table: &Table, first: i64) -> Result<()> {
        if first > 1 {
            self.number(table, Value::Int(first - 1)).or_sql()?;
        }
        Ok(())
    }

    /// A list of columns is validated, and all columns are analyzed.
    fn analyze(&self, analyze: &ast::Analyze) -> Result<()> {
        let ast::Analyze {
            table_name: name,
            partitions,
            for_columns,
            columns,
            cache_metadata,
            noscan,
            compute_statistics,
            has_table_keyword,
        } = analyze;
        let has_options = partitions.is_some()
            || *for_columns
            || *cache_metadata
            || *noscan
            || *compute_statistics;
        reject(&[
            (*has_table_keyword, "ANALYZE TABLE"),
            (has_options, "this option of ANALYZE"),
        ])?;
        refuse(&[(
            name.as_ref()
                .is_some_and(|name| name.to_string().eq_ignore_ascii_case("verbose")),
            "ANALYZE VERBOSE",
        )])?;
        let tables = match name {
            Some(name) => {
                let table = self.table(&table_name(name)?)?;
                self.positions(&table.columns, columns)?;
                vec![table.table().clone()]
            }
            None => self.tables()?,
        };
        tables
            .iter()
            .try_for_each(|table| self.db.analyze(self.waiter, &table.name).or_sql())
    }
}

/// A syntax error for the first clause that is present. The parser reads these for the sake of other dialects.
fn reject(clauses: &[(bool, &str)]) -> Result<()> {
    match clauses.iter().find(|(is_present, _)| *is_present) {
        Some((_, clause)) => Err(Error::new(
            SqlState::SYNTAX_ERROR,
            format!("syntax error: {clause} is not a part of PostgreSQL's dialect"),
        )),
        None => Ok(()),
    }
}
