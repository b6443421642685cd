//! `LOCK TABLES` and `FLUSH TABLES WITH READ LOCK`.
//!
//! The locks outlast transactions, so they are held as advisory locks are. The session's transactions borrow them.

use std::collections::BTreeMap;
use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{INTERNAL_PREFIX, LockMode, LockWaiting, Mode};

use crate::catalog::{Authority, Catalog, EngineCatalog, Guarded, OBJECTS_TABLE, short_name};
use crate::error::OrSql;
use crate::execute::{Host, Timed, Via};
use crate::plan::{Action, Statement};
use crate::session::planning::Command;
use crate::session::{Request, Session};
use crate::settings::TableLock;
use crate::syntax::Privileges;

fn refusal(number: u16, message: impl Into<String>) -> Error {
    Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).mysql(number)
}

fn read_locked() -> Error {
    refusal(
        1223,
        "Can't execute the query because you have a conflicting read lock",
    )
}

impl Session {
    /// Each table is named by a query, which also finds the tables of a view.
    pub(super) fn lock_tables(&mut self, wanted: &[(String, bool)], host: &dyn Host) -> Result<()> {
        self.commit(host)?;
        if self.mysql.locks_all {
            return match wanted.iter().any(|(_, allows_writes)| *allows_writes) {
                true => Err(read_locked()),
                false => Ok(()),
            };
        }
        self.release_table_locks();
        let txn = self.database.begin(host, &self.settings, true)?;
        let authority = Authority::of(&self.settings.identity, &txn, Via(host), None)?;
        let mut modes = BTreeMap::<String, bool>::new();
        for (query, allows_writes) in wanted {
            let request = Request::new(query, &[], host);
            let Command::Data(data) = self.database.command(request, &self.settings.path)? else {
                return Err(Error::new(
                    SqlState::SYNTAX_ERROR,
                    "LOCK TABLES needs names of tables",
                ));
            };
            for table in &self.current_plan(request, data)?.statement.tables {
                // Any lock stops the writers, so a user who may only read cannot take one.
                let changes = Privileges::INSERT | Privileges::UPDATE | Privileges::DELETE;
                authority.require(Guarded::Table(table.table().clone()), changes)?;
                *modes.entry(table.name().to_owned()).or_default() |= allows_writes;
            }
        }
        let locks = modes.into_iter().map(|(table, allows_writes)| TableLock {
            table,
            allows_writes,
        });
        self.take_table_locks(locks.collect(), host)
    }

    /// Stops all changes to the tables that exist, and to databases, views and users.
    pub(super) fn lock_all_tables(&mut self, host: &dyn Host) -> Result<()> {
        if self.mysql.locks_all {
            return Ok(());
        }
        if self.settings.mysql.locked_tables.is_some() {
            return Err(refusal(
                1192,
                "the session has locked tables; run UNLOCK TABLES first",
            ));
        }
        let (database, waiter) = (self.database.clone(), Via(host));
        let txn = database.begin(host, &self.settings, true)?;
        let tables = EngineCatalog::of(&txn, waiter)?.tables()?;
        let names = tables
            .iter()
            .map(|table| &*table.name)
            .filter(|name| !name.starts_with(INTERNAL_PREFIX));
        let mut names: Vec<_> = names.chain([OBJECTS_TABLE]).collect();
        names.sort_unstable();
        let lock = |table: &str| TableLock {
            table: table.to_owned(),
            allows_writes: false,
        };
        self.take_table_locks(names.into_iter().map(lock).collect(), host)?;
        self.mysql.locks_all = true;
        // A commit frees its locks before it is durable, and the binary log shows only what is.
        let newest = database.begin(host, &self.settings, false)?;
        let durable = newest.step(waiter, |engine, txn| {
            engine.begin(Mode::ReadOnly {
                at: Some(txn.snapshot()),
            })
        });
        durable.map(drop).or_sql()
    }

    /// Takes all of the locks, or none.
    fn take_table_locks(&mut self, locks: Arc<[TableLock]>, host: &dyn Host) -> Result<()> {
        Arc::make_mut(&mut self.settings).mysql.locked_tables = Some(locks.clone());
        let waiter = Timed {
            host,
            deadline: None,
            lock_timeout: self.settings.lock_timeout,
        };
        let taken = locks.iter().try_for_each(|lock| {
            let mode = if lock.allows_writes {
                LockMode::Exclusive
            } else {
                LockMode::Share
            };
            let mut held = self.state.advisory_locks.lock();
            held.lock(
                &self.database.db,
                waiter,
                lock.table.clone(),
                (mode, LockWaiting::Wait),
            )
            .map(drop)
        });
        taken.inspect_err(|_| self.release_table_locks())
    }

    /// No transaction that has written under the locks is open.
    pub(super) fn release_table_locks(&mut self) {
        if let Some(locks) = self.settings.mysql.locked_tables.clone() {
            Arc::make_mut(&mut self.settings).mysql.locked_tables = None;
            self.mysql.locks_all = false;
            let mut held = self.state.advisory_locks.lock();
            held.unlock_where(|name| find(&locks, name).is_some());
        }
    }

    /// Runs a schema change. It must hold the locks of its tables itself, so the session gives its own up meanwhile.
    pub(super) fn without_table_locks<T>(
        &mut self,
        host: &dyn Host,
        change: impl FnOnce(&Session) -> Result<T>,
    ) -> Result<T> {
        let Some(locks) = self.settings.mysql.locked_tables.clone() else {
            return change(self);
        };
        if self.mysql.locks_all {
            return Err(read_locked());
        }
        self.release_table_locks();
        let outcome = change(self);
        self.take_table_locks(locks, host).and(outcome)
    }

    /// Refuses a statement that the session's table locks do not cover.
    #[inline]
    pub(super) fn check_table_locks(&self, statement: &Statement) -> Result<()> {
        let Some(locks) = &self.settings.mysql.locked_tables else {
            return Ok(());
        };
        if self.mysql.locks_all {
            return if statement.writes {
                Err(read_locked())
            } else {
                Ok(())
            };
        }
        for table in &statement.tables {
            let is_changed = matches!(&statement.action, Action::Change(change) if change.target.table == *table);
            let name = short_name(table.name());
            match find(locks, table.name()) {
                None => {
                    return Err(refusal(
                        1100,
                        format!("Table '{name}' was not locked with LOCK TABLES"),
                    ));
                }
                Some(lock) if is_changed && !lock.allows_writes => {
                    let message =
                        format!("Table '{name}' was locked with a READ lock and can't be updated");
                    return Err(refusal(1099, message));
                }
                Some(_) => {}
            }
        }
        Ok(())
    }
}

fn find<'l>(locks: &'l [TableLock], table: &str) -> Option<&'l TableLock> {
    let found = locks.binary_search_by(|lock| lock.table.as_str().cmp(table));
    found.ok().map(|at| &locks[at])
}
