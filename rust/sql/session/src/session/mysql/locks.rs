//! `LOCK TABLES` and `FLUSH TABLES WITH READ LOCK`.
//!
//! The locks outlast transactions, so they are held as advisory locks are. The session's transactions borrow them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{
    COMMIT_GATE, LockMode, LockWaitPolicy, Mode, TxnId, WRITERS_ENTRY, WRITERS_GATE,
    temporary_owner,
};
use aurora_session::{Host, Via, Waiter};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_catalog::{Authority, Catalog, EngineCatalog, Guarded, SqlTable, short_name};
use aurora_sql_execute::Timed;
use aurora_sql_plan::{Action, Statement};
use aurora_sql_system::settings::TableLock;

use crate::session::planning::Command;
use crate::session::{Request, Session};

/// How long new writers are held back at first, and at most, while the running ones finish.
const DRAIN_MIN: Duration = Duration::from_millis(250);
const DRAIN_MAX: Duration = Duration::from_secs(2);
const DRAIN_CHECK: Duration = Duration::from_millis(2);
/// How long a further table's running queries may take. Without any wait, a steady stream of them would never leave it free.
const READERS_WAIT: Duration = Duration::from_millis(50);

fn refusal(number: u16, message: impl Into<String>) -> Error {
    Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message).mysql(number)
}

fn timed_out(cause: &str) -> Error {
    let message = format!("Lock wait timeout exceeded; {cause}");
    Error::new(SqlState::LOCK_NOT_AVAILABLE, message).mysql(1205)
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
        if let Some(id) = txn.id() {
            self.state.lock_group.get_or_init(|| TxnId(id));
        }
        let (mut modes, mut written) = (BTreeMap::<String, bool>::new(), Vec::new());
        for (query, allows_writes) in wanted {
            for table in self.tables_of(query, host)? {
                authority.require_table_lock(Guarded::Table(table.table().clone()))?;
                *modes.entry(table.name().to_owned()).or_default() |= allows_writes;
                written.extend(allows_writes.then_some(table));
            }
        }
        let (objects, _) = EngineCatalog::of(&txn, Via(host))?.objects()?;
        self.add_trigger_tables(&written, &mut modes, (&objects, host))?;
        let locks = modes.into_iter().map(|(table, allows_writes)| TableLock {
            table,
            allows_writes,
        });
        self.take_table_locks(locks.collect(), host)
    }

    /// The tables that a query reads, but for the temporary ones.
    pub(super) fn tables_of(&self, query: &str, host: &dyn Host) -> Result<Vec<Arc<SqlTable>>> {
        let request = Request::new(query, &[], host);
        let Command::Data(data) = self.database.command(request, &self.settings.path)? else {
            return Err(Error::new(
                SqlState::SYNTAX_ERROR,
                "LOCK TABLES needs names of tables",
            ));
        };
        let mut tables = self.current_plan(request, data)?.statement.tables.to_vec();
        tables.retain(|table| temporary_owner(table.name()).is_none());
        Ok(tables)
    }

    /// Closes the commit gate. That waits for running commits, but not for open transactions.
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
        let limit = self.settings.table_lock_timeout().unwrap_or(Duration::MAX);
        if !self.try_lock(COMMIT_GATE, LockMode::Share, Some(limit), host)? {
            return Err(timed_out("another session is committing"));
        }
        let gate = TableLock {
            table: COMMIT_GATE.to_owned(),
            allows_writes: false,
        };
        self.keep_table_locks(Arc::new([gate]), host)?;
        self.mysql.locks_all = true;
        Ok(())
    }

    /// A commit frees its locks before it is durable, and reads and the binary log show only what is.
    fn await_earlier_commits(&self, host: &dyn Host) -> Result<()> {
        let newest = self.database.begin(host, &self.settings, false)?;
        let durable = newest.step(Via(host), |engine, txn| {
            engine.begin(Mode::ReadOnly {
                at: Some(txn.snapshot()),
            })
        });
        durable.map(drop).or_sql()
    }

    /// Takes all of the locks, or none.
    ///
    /// It waits only briefly while it has one of them, because a writer that has the next may be about to ask for that.
    fn take_table_locks(&mut self, locks: Arc<[TableLock]>, host: &dyn Host) -> Result<()> {
        let (began, mut patience) = (Instant::now(), DRAIN_MIN);
        let limit = self.settings.table_lock_timeout().unwrap_or(Duration::MAX);
        let left = || limit.saturating_sub(began.elapsed());
        let wait = self
            .settings
            .table_lock_timeout()
            .filter(|_| locks.len() == 1);
        let mut busy = self.try_table_locks(&locks, 0, wait, host)?;
        while let Some(first) = busy {
            if left().is_zero() {
                let name = short_name(&locks[first].table);
                return Err(timed_out(&format!(
                    "another session is using table '{name}'"
                )));
            }
            busy = self.drain_writers(&locks, first, patience.min(left()), host)?;
            // A long transaction is in the way. The writers of other tables need not wait for it.
            if let Some(first) = busy {
                busy = self.try_table_locks(&locks, first, Some(left().min(3 * patience)), host)?;
            }
            patience = DRAIN_MAX.min(2 * patience);
        }
        self.keep_table_locks(locks, host)
    }

    fn keep_table_locks(&mut self, locks: Arc<[TableLock]>, host: &dyn Host) -> Result<()> {
        Arc::make_mut(&mut self.settings).mysql.locked_tables = Some(locks.clone());
        let share = |lock: &TableLock| {
            let group =
                (self.state.lock_group.get().copied()).filter(|_| lock.table != COMMIT_GATE);
            let held = self.state.advisory_locks.lock();
            held.share_table(&lock.table, group, Via(host))
        };
        let kept =
            (locks.iter().try_for_each(share)).and_then(|()| self.await_earlier_commits(host));
        kept.inspect_err(|_| self.release_table_locks())
    }

    /// Holds new writers back for some time, and takes the locks once they are free. Else it returns a busy one's
    /// position.
    fn drain_writers(
        &self,
        locks: &[TableLock],
        mut first: usize,
        patience: Duration,
        host: &dyn Host,
    ) -> Result<Option<usize>> {
        let (began, waiter) = (Instant::now(), Via(host));
        let pause = || {
            waiter.check_interrupt().or_sql()?;
            let paused = waiter.block(|_| {
                std::thread::sleep(DRAIN_CHECK);
                Ok(())
            });
            paused.or_sql()
        };
        let mut take = || {
            if locks.iter().any(|lock| lock.allows_writes) {
                self.try_lock(WRITERS_ENTRY, LockMode::AccessShare, None, host)?;
                (self.state.advisory_locks.lock()).share_table(WRITERS_ENTRY, None, waiter)?;
                pause()?;
            }
            self.try_lock(WRITERS_GATE, LockMode::Share, None, host)?;
            loop {
                match self.try_table_locks(locks, first, None, host)? {
                    Some(busy) if began.elapsed() < patience => first = busy,
                    outcome => return Ok(outcome),
                }
                pause()?;
            }
        };
        let outcome = take();
        let mut held = self.state.advisory_locks.lock();
        held.unlock(WRITERS_ENTRY, LockMode::AccessShare);
        held.unlock(WRITERS_GATE, LockMode::Share);
        outcome
    }

    /// Takes the lock at position `first`, for which it may wait, and then the others. If one is busy, it gives all
    /// back and returns that one's position.
    fn try_table_locks(
        &self,
        locks: &[TableLock],
        first: usize,
        mut wait: Option<Duration>,
        host: &dyn Host,
    ) -> Result<Option<usize>> {
        for at in (first..locks.len()).chain(0..first) {
            let mode = match locks[at].allows_writes {
                true => LockMode::AccessExclusive,
                false => LockMode::Share,
            };
            let for_readers = locks[at].allows_writes.then_some(READERS_WAIT);
            let taken = self.try_lock(&locks[at].table, mode, wait.take().or(for_readers), host);
            if !matches!(taken, Ok(true)) {
                let mut held = self.state.advisory_locks.lock();
                held.unlock_where(|name| find(locks, name).is_some());
                return taken.map(|_| Some(at));
            }
        }
        Ok(None)
    }

    /// Returns false if the lock is not free within the time.
    fn try_lock(
        &self,
        name: &str,
        mode: LockMode,
        wait: Option<Duration>,
        host: &dyn Host,
    ) -> Result<bool> {
        let waiter = Timed {
            host,
            deadline: None,
            lock_timeout: wait,
        };
        let waiting = match wait {
            None | Some(Duration::ZERO) => LockWaitPolicy::NoWait,
            Some(_) => LockWaitPolicy::Wait,
        };
        let mut held = self.state.advisory_locks.lock();
        match held.lock(
            (&self.database.db, None),
            waiter,
            name.to_owned(),
            (mode, waiting),
        ) {
            Err(error) if error.state() == SqlState::LOCK_NOT_AVAILABLE => Ok(false),
            taken => taken,
        }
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

    /// Refuses a schema change under the global read lock. The session's other locks stay, and its transaction passes them.
    pub(super) fn check_not_read_locked(&self) -> Result<()> {
        match self.mysql.locks_all {
            true => Err(read_locked()),
            false => Ok(()),
        }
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
        for table in statement
            .tables
            .iter()
            .filter(|table| temporary_owner(table.name()).is_none())
        {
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
