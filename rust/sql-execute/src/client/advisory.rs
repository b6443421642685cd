//! Advisory locks. They are the engine's locks on names that no table has, so all writers of a cluster respect them.
//!
//! A lock of a transaction belongs to that transaction. A lock of a session has a transaction of its own.

use std::fmt;

use aurora_datum::{Error, Result};
use aurora_engine::{Attempt, LockMode, LockWaitPolicy};
use aurora_session::{Database, Thread, Transaction, Waiter};
use rustc_hash::FxHashMap;

use super::claims::{Claim, Claimant};
use crate::error::{OrSql, cluster_cause};

const NAME_PREFIX: &str = "aurora.internal.advisory.";

/// The name of the lock with a key.
pub fn lock_name(database: &str, key: &[i64]) -> String {
    format!("{NAME_PREFIX}{database}{key:?}")
}

/// The reverse of [`lock_name`]. The key has at least one number.
pub fn lock_key(name: &str) -> Option<(&str, Vec<i64>)> {
    let (database, key) = name
        .strip_prefix(NAME_PREFIX)?
        .strip_suffix(']')?
        .rsplit_once('[')?;
    let numbers = key.split(", ").map(|number| number.parse().ok());
    Some((database, numbers.collect::<Option<_>>()?))
}

struct Held {
    _claim: Claim,
    holder: Transaction,
    mode: LockMode,
    /// The unlocks that it waits for.
    count: u64,
    /// Whether the current transaction has asked for it too.
    is_pinned: bool,
}

/// The advisory locks of a session.
#[derive(Default)]
pub struct AdvisoryLocks {
    of_session: FxHashMap<String, Held>,
    of_transaction: FxHashMap<String, Claim>,
    claimant: Claimant,
    /// Set from the first lock on.
    db: Option<Database>,
}

/// Returns false if the lock is busy and the caller does not wait.
fn take(
    txn: &Transaction,
    waiter: impl Waiter,
    name: &str,
    (mode, waiting): (LockMode, LockWaitPolicy),
) -> Result<bool> {
    use aurora_engine::EngineError::LockNotAvailable;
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

    /// As [`take`], for a lock that the session does not hold. It refuses a wait that would never end.
    fn take_new(
        &self,
        txn: &Transaction,
        waiter: impl Waiter,
        name: &str,
        how: (LockMode, LockWaitPolicy),
    ) -> Result<Option<Claim>> {
        let id = txn.step(waiter, |_, txn| Attempt::Ok(txn.id())).or_sql()?;
        let holds_others = !(self.of_session.is_empty() && self.of_transaction.is_empty());
        let claim = self.claimant.claim(name, id, how, holds_others).or_sql()?;
        Ok(take(txn, waiter, name, how)?
            .then_some(claim)
            .inspect(Claim::grant))
    }

    /// Takes a lock until it is unlocked as often as it was taken.
    pub fn lock(
        &mut self,
        db: &Database,
        waiter: impl Waiter,
        name: String,
        how: (LockMode, LockWaitPolicy),
    ) -> Result<bool> {
        self.db.get_or_insert_with(|| db.clone());
        if self.of_transaction.contains_key(&name) {
            return Err(Error::unsupported(
                "locking a key for the session after locking it for the transaction",
            ));
        }
        if let Some(held) = self.held(&name, how.0)? {
            held.count += 1;
            return Ok(true);
        }
        let holder = Transaction::read_committed(db, waiter, None).or_sql()?;
        let Some(claim) = self.take_new(&holder, waiter, &name, how)? else {
            return Ok(false);
        };
        let held = Held {
            _claim: claim,
            holder,
            mode: how.0,
            count: 1,
            is_pinned: false,
        };
        self.of_session.insert(name, held);
        Ok(true)
    }

    /// Takes a lock until the transaction ends.
    pub fn lock_in(
        &mut self,
        txn: &Transaction,
        waiter: impl Waiter,
        name: String,
        how: (LockMode, LockWaitPolicy),
    ) -> Result<bool> {
        self.db.get_or_insert_with(|| txn.database().clone());
        if let Some(held) = self.held(&name, how.0)? {
            held.is_pinned = true;
            return Ok(true);
        }
        if self.of_transaction.contains_key(&name) {
            return take(txn, waiter, &name, how);
        }
        let Some(claim) = self.take_new(txn, waiter, &name, how)? else {
            return Ok(false);
        };
        self.of_transaction.insert(name, claim);
        Ok(true)
    }

    fn held(&mut self, name: &str, mode: LockMode) -> Result<Option<&mut Held>> {
        match self.of_session.get_mut(name) {
            Some(held) if held.mode != mode => Err(Error::unsupported(
                "a session's advisory lock in both modes",
            )),
            held => Ok(held),
        }
    }

    /// Returns false if the session does not hold the lock.
    pub fn unlock(&mut self, name: &str, mode: LockMode) -> bool {
        let Some(held) = self
            .of_session
            .get_mut(name)
            .filter(|held| held.mode == mode && held.count > 0)
        else {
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
            .filter(|(name, _)| is_meant(name));
        let count = meant.map(|(_, held)| std::mem::take(&mut held.count)).sum();
        self.release_unused(false);
        count
    }

    pub fn holds(&self, name: &str) -> bool {
        self.of_session.contains_key(name)
    }

    pub fn unlock_all(&mut self) {
        self.unlock_where(|_| true);
    }

    /// Call it after the transaction has released its own locks.
    #[inline]
    pub fn end_transaction(&mut self) {
        if self.db.is_some() {
            self.of_session
                .values_mut()
                .for_each(|held| held.is_pinned = false);
            let has_released = !std::mem::take(&mut self.of_transaction).is_empty();
            self.release_unused(has_released);
        }
    }

    fn release_unused(&mut self, has_released: bool) {
        let before = self.of_session.len();
        self.of_session
            .retain(|_, held| held.count > 0 || held.is_pinned);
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
        self.of_session.iter().try_for_each(|(name, held)| {
            let confirm = |engine: &aurora_session::Engine, txn: &mut _| {
                engine.begin_statement(txn);
                engine.lock_table(txn, name, held.mode, LockWaitPolicy::NoWait)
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
