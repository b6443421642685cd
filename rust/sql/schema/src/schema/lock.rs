//! LOCK TABLE, a schema change's lock against readers, and the table locks of a query within a schema change.

use std::collections::BTreeSet;
use std::sync::Arc;

use aurora_datum::{Result, SqlState};
use aurora_engine::{INTERNAL_PREFIX, LockMode, LockWaitPolicy, Table, temporary_owner};
use aurora_sql_binder::bind_stored_view;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::materialized::is_materialized;
use aurora_sql_catalog::{
    Authority, Catalog, FullName, Guarded, Need, Needs, Object, Used, internal_name, no_relation,
};
use aurora_sql_execute::TableLocks;
use aurora_sql_plan::Statement;
use aurora_sql_syntax::Privileges;
use aurora_sql_syntax::error::fail;
use sqlparser::ast::{self, LockTableMode};

use super::Ddl;

type How = (LockMode, LockWaitPolicy);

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
        let changes =
            Privileges::UPDATE | Privileges::DELETE | Privileges::TRUNCATE | Privileges::MAINTAIN;
        let any_of = match lock_mode {
            Some(AccessShare) => Privileges::SELECT | Privileges::INSERT | changes,
            Some(RowShare | RowExclusive) => Privileges::INSERT | changes,
            _ => changes,
        };
        for target in tables {
            let name = self.table_name(&target.name)?;
            let how = (mode, waiting);
            let object = self.objects()?.named(&FullName::of_stored(&name)).cloned();
            if let Some(view) = object.filter(|of| of.as_view().is_some()) {
                let need = Need::new(Guarded::Object(view.clone()), any_of);
                self.lock_view_explicitly(
                    (&view, need),
                    how,
                    &mut Needs::default(),
                    &mut BTreeSet::new(),
                )?;
                continue;
            }
            self.check_table(&name, |table| self.require_on(table, any_of))?;
            self.lock_explicitly(&name, mode, waiting)?;
            let table = self.table(&name)?.table().clone();
            self.require_on(&table, any_of)?;
            if !target.only {
                self.lock_partitions_explicitly(table, how)?;
            }
            if matches!(lock_mode, Some(AccessShare)) {
                aurora_sql_system::check_table_for_dump(self.settings, &name, || self.directory())?;
            }
        }
        Ok(())
    }

    fn lock_partitions_explicitly(&self, table: Arc<Table>, (mode, waiting): How) -> Result<()> {
        let mut parents = vec![table];
        while let Some(parent) = parents.pop_if(|of| of.is_partitioned) {
            for partition in self.inventory()?.partitions_of(&parent) {
                self.lock_explicitly(&partition.name, mode, waiting)?;
                parents.extend(Some(partition).filter(|of| of.is_partitioned));
            }
        }
        Ok(())
    }

    /// Locks a view, and then the tables and views that its query reads. `locked` has the OIDs of the views so far.
    fn lock_view_explicitly(
        &self,
        (object, need): (&Arc<Object>, Need),
        how: How,
        needs: &mut Needs,
        locked: &mut BTreeSet<u32>,
    ) -> Result<()> {
        let any_of = need.any_of;
        self.require_also(needs, need)?;
        if !locked.insert(object.oid) {
            return Ok(());
        }
        self.lock_explicitly(&internal_name(object.oid), how.0, how.1)?;
        // It may have been replaced or dropped during the wait.
        let objects = self.objects()?;
        let Some(view) = objects.get(object.oid).and_then(|of| of.as_view()) else {
            return Err(no_relation(&object.name.name));
        };
        let bound =
            self.binding(|names| bind_stored_view(names, object.name.clone(), view.clone()))?;
        // The needs also cover the views below it and the policies. The uses also have the relations named as types.
        let is_used = |target: Used, name: &FullName| {
            (view.uses.iter()).any(|of| of.target == target || view.is_mysql && of.name == *name)
        };
        for read in &bound.needs.privileges {
            let need = Need {
                view: (!view.is_invoker()).then_some(object.oid),
                ..Need::new(read.on.clone(), any_of)
            };
            match &read.on {
                Guarded::Table(table)
                    if is_used(
                        Used::Table(table.stable_id().0),
                        &FullName::of_stored(&table.name),
                    ) && !is_materialized(table) =>
                {
                    self.require_also(needs, need)?;
                    self.lock_explicitly(&table.name, how.0, how.1)?;
                    self.lock_partitions_explicitly(self.table(&table.name)?.table().clone(), how)?;
                }
                Guarded::Object(below)
                    if below.as_view().is_some()
                        && is_used(Used::Relation(below.oid), &below.name) =>
                {
                    self.lock_view_explicitly((below, need), how, needs, locked)?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Adds a need, and checks it together with the earlier ones, which tell whose rights a view lends.
    fn require_also(&self, needs: &mut Needs, need: Need) -> Result<()> {
        needs.privileges.push(need);
        Authority::with_all_roles(&self.settings.identity, self.txn, self.waiter, None)?
            .check_all(needs, false)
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
            self.step(|engine, txn| engine.lock_for_reading(txn, &names, true, waiting))?;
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
        self.step(|engine, txn| match txn.has_created(name) {
            true => Ok(()),
            false if self.settings.is_mysql() => engine.lock_table_first(txn, name),
            false => engine.lock_table(txn, name, LockMode::Redefine, LockWaitPolicy::Wait),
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
