//! Schema changes that take one step.

use std::sync::Arc;

use aurora_engine::{
    Alter, AnnotationChange, Attempt, SchemaChange, Table, TableRef, TableSpec, check_new_name,
};
use aurora_page::Schema;

use crate::database::Database;
use crate::ddl::calls;
use crate::error::{Error, Result, column_names};
use crate::step::{Engine, Waiter};
use crate::table::handle::TableHandle;
use crate::transaction::{Options, Transaction};

impl Database {
    /// The durable definition of a table.
    pub fn find_table(&self, waiter: impl Waiter, name: &str) -> Result<Arc<Table>> {
        self.catch_up(waiter)?;
        let found = self.step(waiter, |engine| engine.table(name, engine.readable()))?;
        found.ok_or_else(|| Error::UnknownTable { table: name.into() })
    }

    /// The newest definition of a handle's table, including indexes that are still being built.
    #[inline(never)]
    pub fn latest_definition(
        &self,
        waiter: impl Waiter,
        table: &TableHandle,
    ) -> Result<Arc<Table>> {
        self.catch_up(waiter)?;
        let seen = table.definition_at(waiter, self.cluster()?.engine().published())?;
        self.step(waiter, |engine| engine.latest_definition(&seen))
    }

    /// Creates a table. With `exist_ok`, returns an equal one that exists instead.
    pub fn create_table(
        &self,
        waiter: impl Waiter,
        name: &str,
        spec: &TableSpec,
        exist_ok: bool,
    ) -> Result<Arc<Table>> {
        if self.is_member() {
            let call = calls::CreateTable {
                name: name.into(),
                spec: spec.clone(),
                exist_ok,
            };
            self.call(waiter, call)?;
            return self.find_table(waiter, name);
        }
        if spec.needs_level_10() {
            self.allow_format_10(waiter)?;
        }
        if spec.needs_sql_format() {
            self.allow_declarations(waiter)?;
        }
        let (table, commit) = self.ddl_step(waiter, |engine, now_us| {
            engine.create_table_with(name, spec, exist_ok, now_us)
        })?;
        self.confirm(waiter, commit)?;
        Ok(table)
    }

    /// Creates the scratch table that a transaction has reserved. That transaction's commit makes it durable.
    pub(super) fn create_scratch(
        &self,
        waiter: impl Waiter,
        name: &str,
        spec: &TableSpec,
    ) -> Result<Arc<Table>> {
        if self.is_member() {
            self.call(
                waiter,
                calls::CreateScratch {
                    name: name.into(),
                    spec: spec.clone(),
                },
            )?;
            let found = self.step(waiter, |engine| engine.table(name, engine.published()))?;
            return found.ok_or_else(|| Error::UnknownTable { table: name.into() });
        }
        self.allow_declarations(waiter)?;
        if spec.needs_level_10() {
            self.allow_format_10(waiter)?;
        }
        Ok(self
            .ddl_step(waiter, |engine, now_us| {
                engine.create_scratch(name, spec, now_us)
            })?
            .0)
    }

    /// Drops a table.
    pub fn drop_table(&self, waiter: impl Waiter, name: &str) -> Result<()> {
        if self.is_member() {
            return self.call(waiter, calls::DropTable { name: name.into() });
        }
        match self.ddl_step(waiter, |engine, now_us| engine.drop_table(name, now_us))? {
            None => Err(Error::UnknownTable { table: name.into() }),
            commit => self.confirm(waiter, commit),
        }
    }

    /// Drops the table of this handle, atomically and only if it has no rows.
    pub fn drop_if_empty(&self, waiter: impl Waiter, table: &TableHandle) -> Result<()> {
        let table = self.writable(table)?;
        if self.is_member() {
            let table = TableRef::of(table);
            return self.call(waiter, calls::DropIfEmpty { table });
        }
        let commit = self.ddl_step(waiter, |engine, now_us| engine.drop_if_empty(table, now_us))?;
        self.confirm(waiter, commit)
    }

    /// Changes a table's definition.
    pub fn alter_table(&self, waiter: impl Waiter, table: &str, change: &Alter) -> Result<()> {
        if self.is_member() {
            let (table, change) = (table.into(), change.clone());
            return self.call(waiter, calls::AlterTable { table, change });
        }
        if change.needs_sql_format() {
            self.allow_declarations(waiter)?;
        }
        let (_, commit) = self.ddl_step(waiter, |engine, now_us| {
            engine.alter_table(table, change, now_us)
        })?;
        self.confirm(waiter, commit)
    }

    /// Renames a table. If foreign keys link it to others, that takes a transaction, which waits for their writers.
    pub fn rename_table(&self, waiter: impl Waiter, table: &str, to: &str) -> Result<()> {
        let rename = Alter::Rename { to: to.to_owned() };
        let definition = &self.find_table(waiter, table)?.definition;
        if definition.references.is_empty() && definition.referenced.is_empty() {
            return self.alter_table(waiter, table, &rename);
        }
        check_new_name(to)?;
        self.change_with_locks(waiter, table, &SchemaChange::Alter(rename))
    }

    /// Makes a change that has no online form, in a transaction of its own.
    pub(super) fn change_with_locks(
        &self,
        waiter: impl Waiter,
        table: &str,
        change: &SchemaChange,
    ) -> Result<()> {
        let txn = Transaction::new(self.clone(), None, Options::default(), None);
        txn.begin(waiter)?;
        txn.schema(waiter).change(table, change)?;
        txn.wait_committed(waiter, txn.submit(waiter)?).map(drop)
    }

    /// Removes all rows of several tables atomically.
    pub fn truncate_tables(&self, waiter: impl Waiter, tables: &[String]) -> Result<()> {
        if self.is_member() {
            let tables = tables.to_vec();
            return self.call(waiter, calls::TruncateTables { tables });
        }
        // The new trees record the tables' first ids.
        self.allow_declarations(waiter)?;
        let names: Vec<&str> = tables.iter().map(String::as_str).collect();
        let (_, commit) = self.ddl_step(waiter, |engine, now_us| {
            engine.truncate_tables(&names, now_us)
        })?;
        self.confirm(waiter, commit)
    }

    /// Drops an index.
    pub fn drop_index(&self, waiter: impl Waiter, table: &TableHandle, name: &str) -> Result<()> {
        if self.is_member() {
            let (table, name) = (self.head_ref(waiter, table)?, name.into());
            return self.call(waiter, calls::DropIndex { table, name });
        }
        let table = self.writable(table)?;
        let commit = self.ddl_step(waiter, |engine, now_us| {
            engine.drop_index(table, name, now_us)
        })?;
        let commit = commit.ok_or_else(|| Error::unknown_index(&table.name, name))?;
        self.confirm(waiter, Some(commit))
    }

    /// Drops a check, or a foreign key with its index.
    pub fn drop_constraint(
        &self,
        waiter: impl Waiter,
        table: &TableHandle,
        name: &str,
    ) -> Result<()> {
        if self.is_member() {
            let (table, name) = (self.head_ref(waiter, table)?, name.into());
            return self.call(waiter, calls::DropConstraint { table, name });
        }
        let table = self.writable(table)?;
        let (_, commit) = self.long_step(waiter, |engine, now_us| {
            engine.drop_constraint(table, name, now_us)
        })?;
        self.confirm(waiter, commit)
    }

    /// Sets or removes annotations that do not affect writes, without waiting for the table's writers.
    pub fn annotate(
        &self,
        waiter: impl Waiter,
        table: &TableHandle,
        changes: Vec<AnnotationChange>,
    ) -> Result<()> {
        if self.is_member() {
            let table = self.head_ref(waiter, table)?;
            return self.call(waiter, calls::Annotate { table, changes });
        }
        let table = self.writable(table)?;
        let commit = self.long_step(waiter, |engine, now_us| {
            engine.annotate(table, &changes, now_us)
        })?;
        self.confirm(waiter, commit)
    }

    #[inline(never)]
    pub(super) fn allow_declarations(&self, waiter: impl Waiter) -> Result<()> {
        if self.is_member() {
            return self.call(waiter, calls::AllowDeclarations {});
        }
        let cluster = self.cluster()?.local()?;
        waiter.block(|_| cluster.allow_sql_declarations())
    }

    /// Raises the volume's feature level to 8. Call it before you store something that needs that level.
    pub fn allow_format_8(&self, waiter: impl Waiter) -> Result<()> {
        self.call(waiter, calls::AllowFormat8 {})
    }

    /// Raises the volume's feature level to 10. Within a transaction, use `SchemaEditor::allow_format_10`.
    pub fn allow_format_10(&self, waiter: impl Waiter) -> Result<()> {
        self.call(waiter, calls::AllowFormat10 {})
    }

    /// The same for level 13.
    pub fn allow_format_13(&self, waiter: impl Waiter) -> Result<()> {
        self.call(waiter, calls::AllowFormat13 {})
    }

    /// The same for level 14.
    pub fn allow_format_14(&self, waiter: impl Waiter) -> Result<()> {
        self.call(waiter, calls::AllowFormat14 {})
    }

    /// The same for level 16.
    pub fn allow_format_16(&self, waiter: impl Waiter) -> Result<()> {
        self.call(waiter, calls::AllowFormat16 {})
    }

    /// The same for level 17.
    pub fn allow_format_17(&self, waiter: impl Waiter) -> Result<()> {
        self.call(waiter, calls::AllowFormat17 {})
    }

    fn head_ref(&self, waiter: impl Waiter, table: &TableHandle) -> Result<TableRef> {
        self.writable(table)?;
        Ok(TableRef::of(&*self.latest_definition(waiter, table)?))
    }

    /// Runs a step that writes the catalog. The step gets the current time.
    pub(super) fn ddl_step<T>(
        &self,
        waiter: impl Waiter,
        mut step: impl FnMut(&Engine, i64) -> Attempt<T>,
    ) -> Result<T> {
        let cluster = self.cluster()?;
        cluster.check_writable()?;
        let now_us = cluster.now_us();
        self.step(waiter, |engine| step(engine, now_us))
    }

    /// Runs a step that takes long enough to count as blocking. The step gets the current time.
    ///
    /// Only a wait polls the interrupt, so the cleanup after an interrupt can still run.
    pub(super) fn long_step<T: Send>(
        &self,
        waiter: impl Waiter,
        mut step: impl FnMut(&Engine, i64) -> Attempt<T> + Send,
    ) -> Result<T> {
        let cluster = self.cluster()?;
        waiter.block(|interrupt| {
            loop {
                cluster.check_open()?;
                let writer = cluster.engine();
                match step(&writer, cluster.now_us()) {
                    Ok(done) => return Ok(done),
                    Err(stop) => cluster.settle(&writer, false, stop, interrupt)?,
                }
            }
        })
    }
}

/// The position of a table's column.
pub fn column_position(table: &str, schema: &Schema, column: &str) -> Result<u16> {
    match schema.column_index(column) {
        Some(position) => Ok(position as u16),
        None => Err(Error::UnknownColumn {
            table: table.into(),
            column: column.into(),
            columns: column_names(schema),
        }),
    }
}
