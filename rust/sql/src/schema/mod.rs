//! Statements that change the schema.
//!
//! They run in a transaction, and lock the tables that they change against other writers. The caller undoes a statement
//! that fails.

mod alter;
mod alter_column;
mod columns;
mod constraints;
mod copy;
mod create;
mod create_as;
mod defaults;
mod drop;
mod foreign_keys;
mod index;
mod lock;
mod names;
mod rewrite;

use std::sync::Arc;

use aurora_datum::{Context, Error, Result, SqlState};
use aurora_engine::{Attempt, SchemaChange, Table};
use aurora_session::{Database, SchemaEditor, Transaction};
use sqlparser::ast::{self, ObjectType, Statement};

pub use constraints::set_constraints;
pub use defaults::{ComputedDefault, computed_default};

use crate::catalog::{Catalog, EngineCatalog, SqlTable};
use crate::error::OrSql;
use crate::execute::Via;
use crate::settings::Settings;
use crate::syntax::{refuse, table_name};

/// Whether [`Ddl::run`] takes the statement.
pub fn is_schema_change(tree: &Statement) -> bool {
    matches!(
        tree,
        Statement::CreateTable(_)
            | Statement::CreateIndex(_)
            | Statement::AlterTable(_)
            | Statement::AlterIndex { .. }
            | Statement::Truncate(_)
            | Statement::Analyze(_)
            | Statement::Copy { .. }
            | Statement::Lock(_)
            | Statement::Drop {
                object_type: ObjectType::Table | ObjectType::Index,
                ..
            }
    )
}

/// Whether a read-only transaction may run such a statement.
pub fn only_reads(tree: &Statement) -> bool {
    match tree {
        Statement::Copy { to, .. } => *to,
        Statement::Lock(lock) => lock.lock_mode == Some(ast::LockTableMode::AccessShare),
        _ => false,
    }
}

/// A schema change under way.
#[derive(Clone, Copy)]
pub struct Ddl<'a> {
    pub txn: &'a Arc<Transaction>,
    /// Whether the transaction has no other statement.
    pub is_alone: bool,
    pub waiter: Via<'a>,
    pub text: &'a str,
    pub context: &'a Context,
    pub settings: &'a Arc<Settings>,
}

impl<'a> Ddl<'a> {
    /// Runs a statement, and returns its command tag.
    pub fn run(&self, tree: &Statement) -> Result<String> {
        if !only_reads(tree) {
            self.db().cluster().or_sql()?.check_writable().or_sql()?;
        }
        let begin = |engine: &aurora_session::Engine, txn: &mut _| {
            engine.begin_statement(txn);
            Attempt::Ok(())
        };
        self.txn.step(self.waiter, begin).or_sql()?;
        let tag = match tree {
            Statement::CreateTable(create) => return self.create_table(create),
            Statement::Copy { .. } => return Ok(format!("COPY {}", self.copy(tree)?)),
            Statement::CreateIndex(create) => self.create_index(create).map(|()| "CREATE INDEX"),
            Statement::AlterTable(alter) => self.alter_table(alter).map(|()| "ALTER TABLE"),
            Statement::AlterIndex { name, operation } => {
                self.alter_index(name, operation).map(|()| "ALTER INDEX")
            }
            Statement::Truncate(truncate) => self.truncate(truncate).map(|()| "TRUNCATE TABLE"),
            Statement::Analyze(analyze) => self.analyze(analyze).map(|()| "ANALYZE"),
            Statement::Lock(lock) => self.lock_tables(lock).map(|()| "LOCK TABLE"),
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
                    ObjectType::Table => self
                        .drop_tables(names, *if_exists, *cascade)
                        .map(|()| "DROP TABLE"),
                    ObjectType::Index => self
                        .drop_indexes(names, *if_exists, *cascade)
                        .map(|()| "DROP INDEX"),
                    other => Err(Error::unsupported(format!("DROP {other}"))),
                }
            }
            _ => Err(Error::unsupported("this statement")),
        };
        tag.map(str::to_owned)
    }

    fn db(&self) -> &'a Database {
        self.txn.database()
    }

    fn edit(&self) -> SchemaEditor<'a, Via<'a>> {
        self.txn.schema(self.waiter)
    }

    fn change(&self, table: &str, change: SchemaChange) -> Result<()> {
        self.edit().change(table, &change).or_sql()
    }

    /// The tables at the transaction's present snapshot, which a lock may move.
    fn catalog(&self) -> Result<EngineCatalog<'a, Via<'a>>> {
        let at = self
            .txn
            .step(self.waiter, |_, txn| Attempt::Ok(txn.snapshot()));
        Ok(EngineCatalog {
            db: self.db(),
            waiter: self.waiter,
            at: Some(at.or_sql()?),
            txn: Some(self.txn),
        })
    }

    /// Locks a name for schema changes, and returns the table that has it.
    fn try_lock(&self, name: &str) -> Result<Option<Arc<SqlTable>>> {
        match self.edit().lock(name) {
            // No table can have this name.
            Err(aurora_session::Error::Cluster(aurora_runtime::Error::Engine(
                aurora_engine::EngineError::TableName { .. },
            ))) => Ok(None),
            locked => locked.or_sql().and_then(|_| self.catalog()?.table(name)),
        }
    }

    /// Locks a table that must exist, and returns its newest definition.
    fn lock(&self, name: &str) -> Result<Arc<SqlTable>> {
        self.try_lock(name)?.ok_or_else(|| no_table(name))
    }

    /// A table that must exist, without a lock.
    fn table(&self, name: &str) -> Result<Arc<SqlTable>> {
        self.catalog()?.table(name)?.ok_or_else(|| no_table(name))
    }

    fn tables(&self) -> Result<Vec<Arc<Table>>> {
        self.edit().tables().or_sql()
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
        // Only committed rows and definitions are analyzed.
        let mut committed = tables.iter().filter(|table| !table.is_draft());
        committed.try_for_each(|table| self.db().analyze(self.waiter, &table.name).or_sql())
    }
}

fn no_table(name: &str) -> Error {
    Error::new(
        SqlState::UNDEFINED_TABLE,
        format!("relation \"{name}\" does not exist"),
    )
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
