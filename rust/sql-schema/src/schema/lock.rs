//! LOCK TABLE, a schema change's lock against readers, and the table locks of a query within a schema change.

use aurora_datum::{Result, SqlState};
use aurora_engine::{INTERNAL_PREFIX, LockMode, LockWaitPolicy, temporary_owner};
use sqlparser::ast::{self, LockTableMode};

use super::Ddl;
use crate::catalog::Catalog;
use crate::error::{OrSql, fail};
use crate::execute::TableLocks;
use crate::plan::Statement;
use crate::syntax::Privileges;

impl Ddl<'_> {
    pub(super) fn lock_tables(&self, lock: &ast::Lock) -> Result<()> {
        use LockTableMode::{AccessShare, RowExclusive, RowShare, Share};
        let ast::Lock {
            tables,
            lock_mode,
            nowait,
        } = lock;
        if self.is_alone {
            return fail(
                SqlState::NO_ACTIVE_SQL_TRANSACTION,
                "LOCK TABLE can only be used in a transaction block; run BEGIN first",
            );
        }
        let mode = match lock_mode {
            Some(AccessShare) => LockMode::AccessShare,
            Some(RowShare) => LockMode::RowShare,
            Some(RowExclusive) => LockMode::Write,
            Some(LockTableMode::ShareUpdateExclusive) => LockMode::ShareUpdateExclusive,
            Some(Share) => LockMode::Share,
            Some(LockTableMode::ShareRowExclusive) => LockMode::ShareRowExclusive,
            Some(LockTableMode::Exclusive) => LockMode::ExclusiveButReads,
            Some(LockTableMode::AccessExclusive) | None => LockMode::AccessExclusive,
        };
        let waiting = if *nowait {
            LockWaitPolicy::NoWait
        } else {
            LockWaitPolicy::Wait
        };
        let changes = Privileges::UPDATE | Privileges::DELETE | Privileges::TRUNCATE;
        let any_of = match lock_mode {
            Some(AccessShare) => Privileges::SELECT,
            Some(RowExclusive) => Privileges::INSERT | changes,
            _ => changes,
        };
        for target in tables {
            let name = self.table_name(&target.name)?;
            self.check_table(&name, |table| self.require_on(table, any_of))?;
            self.lock_explicitly(&name, mode, waiting)?;
            let table = self.table(&name)?.table().clone();
            self.require_on(&table, any_of)?;
            let mut parents = Vec::from_iter((!target.only).then_some(table));
            while let Some(parent) = parents.pop_if(|of| of.is_partitioned) {
                for partition in self.inventory()?.partitions_of(&parent) {
                    self.lock_explicitly(&partition.name, mode, waiting)?;
                    parents.extend(Some(partition).filter(|of| of.is_partitioned));
                }
            }
            if matches!(lock_mode, Some(AccessShare)) {
                crate::system::check_table_for_dump(self.settings, &name, || self.directory())?;
            }
        }
        Ok(())
    }

    fn lock_explicitly(&self, name: &str, mode: LockMode, waiting: LockWaitPolicy) -> Result<()> {
        use LockMode::{ExclusiveButReads, Share, ShareRowExclusive};
        if self.txn.is_view() {
            return Ok(());
        }
        // A transaction that only reads keeps its tables through its snapshot, so a reader's lock is enough.
        if self.txn.options.read_only || self.db().cluster().or_sql()?.check_writable().is_err() {
            if let Some((activity, id)) = self.settings.activity().zip(self.txn.id()) {
                activity.begin_locking(id);
            }
            let names = [name.to_owned()];
            self.step(|engine, txn| engine.lock_for_reading(txn, &names, waiting))?;
            return self.begin(false);
        }
        if matches!(mode, Share | ShareRowExclusive | ExclusiveButReads) {
            self.step(|engine, txn| engine.announce_table_lock(txn, name))?;
        }
        self.step(|engine, txn| engine.lock_table(txn, name, mode, waiting))
    }

    /// Waits for the transactions that would find a table changed at their next query, and keeps new ones out.
    ///
    /// It must precede the lock against writers. Otherwise a reader that goes on to write would deadlock with it.
    pub(super) fn exclude_readers(&self, name: &str) -> Result<()> {
        if !self.excludes_readers
            || name.starts_with(INTERNAL_PREFIX)
            || temporary_owner(name).is_some()
            || self.catalog()?.table(name)?.is_none()
        {
            return Ok(());
        }
        let mode = match self.settings.is_mysql() {
            true => LockMode::AccessExclusive,
            false => LockMode::Redefine,
        };
        self.step(|engine, txn| match txn.has_created(name) {
            true => Ok(()),
            false => engine.lock_table(txn, name, mode, LockWaitPolicy::Wait),
        })
    }

    /// Binds a query and takes its table locks. After a wait it binds the query again, at a new snapshot.
    pub(super) fn bind_locked(&self, bind: impl Fn() -> Result<Statement>) -> Result<Statement> {
        loop {
            let statement = bind()?;
            let locks = TableLocks::of(&statement);
            if !locks.take(self.txn, self.settings, self.waiter.0, statement.writes)? {
                return Ok(statement);
            }
            self.begin(false)?;
        }
    }
}
