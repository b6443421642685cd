//! Checks the privileges of a schema change.
//!
//! A check comes before a lock, so that a role cannot block what it may not touch. It is repeated after the lock,
//! because the name or the rights may have changed during the wait.

use std::cell::Cell;
use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Annotations, LockMode, LockWaitPolicy, Subject, Table};
use aurora_scan::expr::Expr as Stored;
use aurora_session::Via;
use aurora_sql_catalog::predefined::{READ_SERVER_FILES, WRITE_SERVER_FILES};
use aurora_sql_catalog::{
    ADMIN, Authority, Catalog, FullName, Guarded, Need, Rights, Serial, SqlTable, User, missing,
    note,
};
use aurora_sql_plan::stored::with_types;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{ObjectKind, Privileges, Securable};
use sqlparser::ast::{self, CopySource, CopyTarget};

use super::Ddl;

impl<'a> Ddl<'a> {
    pub(super) fn authority(&self) -> Result<Authority<'a, Via<'a>>> {
        Authority::of(&self.settings.identity, self.txn, self.waiter, None)
    }

    /// `what` completes "permission denied for".
    pub fn require_superuser(&self, what: &str) -> Result<()> {
        self.authority()?.require_superuser(what)
    }

    pub(super) fn require_on(&self, table: &Arc<Table>, any_of: Privileges) -> Result<()> {
        self.authority()?
            .require(Guarded::Table(table.clone()), any_of)
    }

    /// Without columns, the privilege on any one suffices.
    pub(super) fn require_on_columns(
        &self,
        table: &Arc<Table>,
        any_of: Privileges,
        columns: Vec<usize>,
    ) -> Result<()> {
        self.authority()?
            .require_need(&Need::new(Guarded::Table(table.clone()), any_of).on_columns(columns))
    }

    pub(super) fn require_owner_of(&self, table: &Arc<Table>) -> Result<()> {
        self.authority()?
            .require_owner(&Guarded::Table(table.clone()))
    }

    /// A schema or a database that must exist.
    pub(super) fn container(&self, name: &FullName) -> Result<Guarded> {
        let kind = if name.schema.is_empty() {
            ObjectKind::Database
        } else {
            ObjectKind::Schema
        };
        let found = self.objects()?.named(name).cloned();
        found
            .map(Guarded::Object)
            .ok_or_else(|| missing(kind, name.last()))
    }

    /// Refuses a role that may not create anything in a schema or a database.
    pub(super) fn require_create(&self, container: &FullName) -> Result<()> {
        match self.authority()? {
            authority if authority.is_superuser => Ok(()),
            authority => authority.require(self.container(container)?, Privileges::CREATE),
        }
    }

    /// Runs a check on the table with this name in the engine, if there is one.
    pub(super) fn check_table(
        &self,
        name: &str,
        check: impl Fn(&Arc<Table>) -> Result<()>,
    ) -> Result<()> {
        self.catalog()?
            .table(name)?
            .map_or(Ok(()), |table| check(table.table()))
    }

    /// Locks a table that must exist and pass a check.
    pub(super) fn lock_checked(
        &self,
        name: &str,
        check: impl Fn(&Arc<Table>) -> Result<()>,
    ) -> Result<Arc<SqlTable>> {
        self.check_table(name, &check)?;
        let table = self.lock(name)?;
        check(table.table()).map(|()| table)
    }

    /// The same for the table that a new foreign key references. The writers of its other children can go on.
    pub(super) fn lock_referenced(
        &self,
        name: &str,
        check: impl Fn(&Arc<Table>) -> Result<()>,
    ) -> Result<Arc<SqlTable>> {
        match self.catalog()?.table(name)? {
            Some(seen) if !seen.table().is_partitioned => check(seen.table())?,
            // A partitioned table needs the exclusive lock later, and an upgrade could deadlock.
            _ => return self.lock_checked(name, check),
        }
        self.step(|engine, txn| engine.draft_parent(txn, name))?;
        let table = self.table(name)?;
        check(table.table()).map(|()| table)
    }

    /// Keeps others from altering a table that the session owns, but not from writing to it.
    pub(super) fn lock_beside_writers(&self, name: &str) -> Result<Arc<SqlTable>> {
        self.check_table(name, |table| self.require_owner_of(table))?;
        self.step(|engine, txn| {
            engine.lock_table(
                txn,
                name,
                LockMode::ShareUpdateExclusive,
                LockWaitPolicy::Wait,
            )?;
            engine.move_snapshot(txn)
        })?;
        let table = self.table(name)?;
        self.require_owner_of(table.table()).map(|()| table)
    }

    pub(super) fn lock_owned(&self, name: &str) -> Result<Arc<SqlTable>> {
        self.lock_checked(name, |table| self.require_owner_of(table))
    }

    /// Locks a table that the session may maintain.
    pub(super) fn lock_maintained(&self, name: &str) -> Result<Arc<SqlTable>> {
        self.lock_checked(name, |table| self.require_on(table, Privileges::MAINTAIN))
    }

    /// Keeps a role from being dropped until the transaction ends, because something is about to refer to it.
    pub(super) fn hold_role(&self, role: &User) -> Result<u32> {
        match role.oid {
            ADMIN => Ok(ADMIN),
            _ => Ok(self
                .share_object(self.objects()?.named_role(&role.name)?.0)?
                .oid),
        }
    }

    /// The rights on something that the current user creates.
    pub(super) fn new_rights(&self) -> Result<Rights> {
        self.hold_role(self.settings.identity.current())
            .map(Rights::owned_by)
    }

    /// The same as notes for the definition of a new table. In MySQL's dialect, only a temporary one belongs to its creator.
    pub(super) fn owner_notes(&self, stored: &str) -> Result<Annotations> {
        let (owner, name) = (self.new_rights()?.owner, FullName::of_stored(stored));
        let mut rights = self.first_rights(owner, Securable::Table, &name)?;
        if self.settings.is_mysql() && !name.is_temporary() {
            rights = rights.transferred(ADMIN);
        }
        Ok(rights
            .note()
            .map(|text| ((Subject::Table, note::RIGHTS.to_owned()), text))
            .into_iter()
            .collect())
    }

    /// Makes the functions in an expression of an index run as the table's owner, whoever builds the index or writes a row.
    ///
    /// Only their copies can tell them, because the engine computes the expression without a session. A function that
    /// never asks for the user stays as it is, so that the planner still finds the index.
    pub(super) fn running_as_owner(&self, table: &str, expr: Stored) -> Result<Stored> {
        let asks = Cell::new(false);
        with_types(&expr, &|ty| ty, &|copy| {
            asks.set(asks.get() || copy.may_ask_for_user());
            copy.clone()
        });
        if !asks.get() {
            return Ok(expr);
        }
        let owner = match self.catalog()?.table(table)? {
            Some(table) => Rights::of_table(table.table()).owner,
            None => self.settings.identity.current().oid,
        };
        let objects = self.objects()?;
        let name = objects
            .get(owner)
            .filter(|_| owner != ADMIN)
            .map(|of| &of.name.name);
        if name.is_some() {
            self.allow_format_17()?;
        }
        Ok(with_types(&expr, &|ty| ty, &|copy| {
            let mut copy = copy.clone();
            copy.rights.definer = name.filter(|_| copy.as_routine().is_some()).cloned();
            copy
        }))
    }

    /// Checks the file of a COPY, and the table that it fills. What it reads is checked as a query.
    pub(super) fn check_copy(&self, tree: &ast::Statement) -> Result<()> {
        let ast::Statement::Copy {
            source, to, target, ..
        } = tree
        else {
            return Ok(());
        };
        if let CopyTarget::File { .. } = target {
            if self.settings.identity.is_remote() {
                let message = "COPY cannot use the server's files; use STDIN or STDOUT, as psql's \\copy does";
                return fail(SqlState::INSUFFICIENT_PRIVILEGE, message);
            }
            let role = if *to {
                WRITE_SERVER_FILES
            } else {
                READ_SERVER_FILES
            };
            if !self.authority()?.has_privileges_of(role) {
                self.require_superuser("COPY with a file")?;
            }
        }
        let (
            CopySource::Table {
                table_name,
                columns,
            },
            false,
        ) = (source, to)
        else {
            return Ok(());
        };
        let table = self.table(&self.table_name(table_name)?)?;
        let listed = self.positions(&table.columns, columns)?;
        let filled = (0..table.columns.len())
            .filter(|at| listed.contains(at) || listed.is_empty() && !table.columns[*at].hidden);
        self.require_on_columns(table.table(), Privileges::INSERT, filled.collect())?;
        if self.authority()?.is_limited_by_policies(table.table()) {
            return Err(Error::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "COPY FROM not supported with row-level security",
            )
            .with_hint("use INSERT instead"));
        }
        match Serial::of(table.table()) {
            Some(serial) if !listed.is_empty() && !listed.contains(&serial.position) => {
                self.require_numbers(&table)
            }
            _ => Ok(()),
        }
    }

    /// Checks the right to take numbers for a table's serial column. An identity column needs none.
    pub(super) fn require_numbers(&self, table: &SqlTable) -> Result<()> {
        match Serial::of(table.table()) {
            Some(serial) if !serial.is_identity => {
                let sequence = Guarded::Serial(table.table().clone());
                self.authority()?
                    .require(sequence, Privileges::USAGE | Privileges::UPDATE)
            }
            _ => Ok(()),
        }
    }
}
