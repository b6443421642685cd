//! Advisory locks. They are the engine's locks on names that no table has, so all writers of a cluster respect them.
//!
//! A lock of a transaction belongs to that transaction. A lock of a session has a transaction of its own. These
//! and the session's ordinary transactions form a lock group, so that the engine finds deadlocks through any of them.

use std::fmt;

use aurora_datum::Result;
use aurora_engine::{ADVISORY_PREFIX, Attempt, LockMode, LockWaitPolicy, TxnId};
use aurora_session::{Database, Thread, Transaction, Waiter};
use aurora_sql_catalog::error::{OrSql, cluster_cause};
use rustc_hash::FxHashMap;

use super::claims::{Claim, Claimant};

/// The name of the lock with a key.
pub fn lock_name(database: &str, key: &[i64]) -> String {
    format!("{ADVISORY_PREFIX}{database}{key:?}")
}

/// The reverse of [`lock_name`]. The key has at least one number.
pub fn lock_key(name: &str) -> Option<(&str, Vec<i64>)> {
    let (database, key) = name
        .strip_prefix(ADVISORY_PREFIX)?
        .strip_suffix(']')?
        .rsplit_once('[')?;
    let numbers = key.split(", ").map(|number| number.parse().ok());
    Some((database, numbers.collect::<Option<_>>()?))
}

struct Held {
    _claim: Claim,
    holder: Transaction,
    /// The unlocks that it waits for.
    count: u64,
}

/// The advisory locks of a session.
#[derive(Default)]
pub struct AdvisoryLocks {
    of_session: FxHashMap<(String, LockMode), Held>,
    of_transaction: FxHashMap<String, Claim>,
    beside_transaction: Vec<Held>,
    claimant: Claimant,
    /// Set from the first lock on.
    db: Option<Database>,
}

/// Returns false if the lock is busy and the caller does not wait.
pub fn take(
    txn: &Transaction,
    waiter: impl Waiter,
    name: &str,
    (mode, waiting): (LockMode, LockWaitPolicy),
) -> Result<bool> {
    use aurora_engine::EngineError::LockNotAvailable;
    aurora_memory::note_locks(true);
    match txn
        .step(waiter, |engine, txn| {
            engine.lock_table(txn, name, mode, waiting)
        })
        .or_sql()
    {
        Err(error)
            if matches!(
                cluster_cause(&error),
                Some(aurora_runtime::Error::Engine(LockNotAvailable { .. }))
            ) =>
        {
            Ok(false)
        }
        taken => taken.map(|()| true),
    }
}

impl AdvisoryLocks {
    pub(super) fn new(claimant: Claimant) -> AdvisoryLocks {
        AdvisoryLocks {
            claimant,
            ..AdvisoryLocks::default()
        }
    }

    /// The session's number among the claims.
    pub fn claimant(&self) -> u64 {
        self.claimant.session
    }

    /// Takes a lock until it is unlocked as often as it was taken. Without a `group`, deadlock detection does not
    /// connect the lock with the session's other waits.
    pub fn lock(
        &mut self,
        (db, group): (&Database, Option<TxnId>),
        waiter: impl Waiter,
        name: String,
        how: (LockMode, LockWaitPolicy),
    ) -> Result<bool> {
        let key = (name, how.0);
        if let Some(held) = self.of_session.get_mut(&key) {
            held.count += 1;
            return Ok(true);
        }
        let held = self.hold((db, group), waiter, &key.0, how)?;
        Ok(held.map(|held| self.of_session.insert(key, held)).is_some())
    }

    /// Takes a lock until the end of a read-only transaction, which can hold none itself.
    pub fn lock_beside(
        &mut self,
        place: (&Database, Option<TxnId>),
        waiter: impl Waiter,
        name: &str,
        how: (LockMode, LockWaitPolicy),
    ) -> Result<bool> {
        let held = self.hold(place, waiter, name, how)?;
        Ok(held
            .map(|held| self.beside_transaction.push(held))
            .is_some())
    }

    /// Takes a lock in a transaction of its own.
    fn hold(
        &mut self,
        (db, group): (&Database, Option<TxnId>),
        waiter: impl Waiter,
        name: &str,
        how: (LockMode, LockWaitPolicy),
    ) -> Result<Option<Held>> {
        self.db.get_or_insert_with(|| db.clone());
        let holder = Transaction::read_committed(db, waiter, None).or_sql()?;
        let id = holder.later_step(waiter, |_, txn| {
            if let Some(group) = group {
                txn.join_lock_group(group);
            }
            Attempt::Ok(txn.id())
        });
        let claim = self.claimant.claim(name, id.or_sql()?);
        Ok(take(&holder, waiter, name, how)?.then_some(Held {
            _claim: claim,
            holder,
            count: 1,
        }))
    }

    /// Takes a lock until the transaction ends, or rolls back to an earlier savepoint.
    pub fn lock_in(
        &mut self,
        txn: &Transaction,
        waiter: impl Waiter,
        name: String,
        how: (LockMode, LockWaitPolicy),
    ) -> Result<bool> {
        self.db.get_or_insert_with(|| txn.database().clone());
        let id = txn
            .later_step(waiter, |_, txn| Attempt::Ok(txn.id()))
            .or_sql()?;
        let claim =
            (!self.of_transaction.contains_key(&name)).then(|| self.claimant.claim(&name, id));
        let is_taken = take(txn, waiter, &name, how)?;
        self.of_transaction
            .extend(claim.filter(|_| is_taken).map(|claim| (name, claim)));
        Ok(is_taken)
    }

    /// Returns false if the session does not hold the lock.
    pub fn unlock(&mut self, name: &str, mode: LockMode) -> bool {
        let Some(held) = self.of_session.get_mut(&(name.to_owned(), mode)) else {
            return false;
        };
        held.count -= 1;
        self.release_unused(false);
        true
    }

    /// Releases the session's locks whose names pass a test. Returns how often they were taken.
    pub fn unlock_where(&mut self, is_meant: impl Fn(&str) -> bool) -> u64 {
        let meant = self
            .of_session
            .iter_mut()
            .filter(|((name, _), _)| is_meant(name));
        let count = meant.map(|(_, held)| std::mem::take(&mut held.count)).sum();
        self.release_unused(false);
        count
    }

    /// Lets the session's transactions pass its lock of a table, and tells all writers of that lock.
    pub fn share_table(&self, name: &str, group: Option<TxnId>, waiter: impl Waiter) -> Result<()> {
        for (_, held) in self.of_session.iter().filter(|((own, _), _)| own == name) {
            let shared = held.holder.later_step(waiter, |engine, txn| {
                if let Some(group) = group {
                    txn.join_lock_group(group);
                }
                engine.announce_table_lock(txn, name)
            });
            shared.or_sql()?;
        }
        Ok(())
    }

    pub fn holds(&self, name: &str) -> bool {
        self.of_session.keys().any(|(held, _)| held == name)
    }

    /// Whether the session has ever taken a lock.
    pub fn is_used(&self) -> bool {
        self.db.is_some()
    }

    pub fn unlock_all(&mut self) {
        self.unlock_where(|_| true);
    }

    /// Call it after the transaction has released its own locks.
    #[inline]
    pub fn end_transaction(&mut self) {
        if self.db.is_some() {
            let has_released = !std::mem::take(&mut self.of_transaction).is_empty();
            let had_others = !std::mem::take(&mut self.beside_transaction).is_empty();
            self.release_unused(has_released || had_others);
        }
    }

    fn release_unused(&mut self, has_released: bool) {
        let before = self.of_session.len();
        self.of_session.retain(|_, held| held.count > 0);
        if let Some(db) = self
            .db
            .as_ref()
            .filter(|_| has_released || self.of_session.len() < before)
        {
            // The owner of a shared cluster answers after it has taken the release. One that fails loses all locks.
            let _ = db.sync(Thread);
        }
    }

    /// Lets the holders give up their old snapshots. Fails if a failover has taken a lock away.
    #[inline]
    pub fn confirm(&mut self, waiter: impl Waiter) -> Result<()> {
        self.of_session.iter().try_for_each(|((name, mode), held)| {
            let confirm = |engine: &aurora_session::Engine, txn: &mut _| {
                engine.begin_statement(txn);
                engine.lock_table(txn, name, *mode, LockWaitPolicy::NoWait)
            };
            held.holder.step(waiter, confirm).or_sql()
        })
    }

    pub fn clear(&mut self) {
        *self = AdvisoryLocks::new(self.claimant.clone());
    }
}

impl fmt::Debug for AdvisoryLocks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.of_session.keys()).finish()
    }
}
