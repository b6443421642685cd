//! `CREATE TEMPORARY TABLE` and `DROP TEMPORARY TABLE`, which neither commit a transaction nor are rolled back with it.
//!
//! Here they are a part of the transaction, so the session repeats them if it finds that they were undone.

use std::sync::Arc;

use aurora_datum::Result;
use aurora_engine::Table;
use aurora_session::{Host, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::mysql::{MySqlTable, mysql_name};
use aurora_sql_catalog::{Catalog, EngineCatalog, FullName};
use aurora_sql_syntax::mysql::ddl::{Path, Statement};

use crate::session::schema_change::{SchemaChange, change_schema};
use crate::session::{Outcome, Request, Session};

/// A temporary table that the open transaction has created or dropped.
pub(super) struct TemporaryChange {
    name: FullName,
    /// The table, unless it was dropped.
    table: Option<Arc<Table>>,
    /// Its next auto-increment value before the present statement. A rollback takes the counter with the table.
    next_number: Option<i64>,
}

impl SchemaChange {
    /// The tables that it names, if it is one of these two statements.
    pub(super) fn temporary_tables(&self) -> Option<&[Path]> {
        let SchemaChange::MySql(statement) = self else {
            return None;
        };
        match &**statement {
            Statement::CreateTable {
                name,
                is_temporary: true,
                ..
            } => Some(std::slice::from_ref(name)),
            Statement::DropTemporary { names, .. } => Some(names),
            _ => None,
        }
    }
}

impl Session {
    fn temporary_state(&self, name: FullName, host: &dyn Host) -> Result<TemporaryChange> {
        let catalog = EngineCatalog::seen_by(&self.database.db, self.begun(), Via(host))?;
        let found = catalog.table(&name.stored())?;
        let is_numbered = (found.as_ref()).is_some_and(|of| {
            (of.table().auto).is_some_and(|at| !of.columns[usize::from(at)].hidden)
        });
        let table = found.map(|of| of.table().clone());
        let numbered = table.as_ref().filter(|_| is_numbered);
        let counter = numbered.map(|of| self.database.db.peek_counter(Via(host), of));
        let next_number = counter.transpose().or_sql()?.map(|(next, _)| next);
        Ok(TemporaryChange {
            name,
            table,
            next_number,
        })
    }

    pub(super) fn change_temporary_tables(
        &mut self,
        request: Request<'_>,
        change: &SchemaChange,
        paths: &[Path],
    ) -> Result<Outcome> {
        if !self.is_in_block() {
            return self
                .source()
                .autocommit_schema(request, change, &self.settings);
        }
        let (txn, waiter) = (self.transaction(request.host)?.0, Via(request.host));
        let (context, savepoint) = (self.context()?, txn.savepoint(waiter, None).or_sql()?);
        let outcome = change_schema(request, change, (&txn, false), &self.settings, &context);
        let left = txn.leave_savepoint(waiter, savepoint, outcome.is_err());
        left.or_sql().inspect_err(|_| self.rollback())?;
        for path in paths.iter().filter(|_| outcome.is_ok()) {
            if let Some(name) = self
                .settings
                .path
                .temporary_namesake(&self.settings.path.mysql_name(path)?)
            {
                self.mysql.temporary_changes.retain(|of| of.name != name);
                let state = self.temporary_state(name, request.host)?;
                self.mysql.temporary_changes.push(state);
            }
        }
        outcome
    }

    /// Repeats the changes that a rollback has undone. A table that comes back so is empty.
    pub(super) fn restore_temporary_tables(&mut self, host: &dyn Host) -> Result<()> {
        let (mut statements, mut kept) = (Vec::new(), Vec::new());
        for change in std::mem::take(&mut self.mysql.temporary_changes) {
            let id = |of: &TemporaryChange| of.table.as_ref().map(|table| table.stable_id());
            let present = self.temporary_state(change.name.clone(), host)?;
            if id(&present) == id(&change) {
                kept.extend(self.begun().map(|_| present));
                continue;
            }
            let short = mysql_name(&change.name.name);
            let qualified = format!("{}.{short}", mysql_name(&change.name.database));
            statements.extend(
                present
                    .table
                    .map(|_| format!("DROP TEMPORARY TABLE {qualified}")),
            );
            if let Some(table) = &change.table {
                let shape = MySqlTable::of(table, &|_| None)?;
                let text = shape.create_table(&change.name, change.next_number);
                statements.push(text.replacen(&short, &qualified, 1));
            }
        }
        self.mysql.temporary_changes = kept;
        statements
            .iter()
            .try_for_each(|text| self.dispatch_mysql(Request::new(text, &[], host)).map(drop))
    }
}
