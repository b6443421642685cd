//! The lifetime of temporary tables.
//!
//! The name of a temporary table includes that of its owner, and a session holds a lock on the owner's name. No lock
//! survives its process, so the sweep can drop every table whose owner is not locked. That covers a crash, a failover,
//! a clone and a restore alike.
//!
//! In this module, an *owner* is the name under which one session keeps its temporary tables.

use aurora_page::{Lsn, ObjectId};
use aurora_proto::Volume;

use crate::catalog::reclaim::first_named;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::locks::{LockMode, LockWaitPolicy, TxnLockSet, table_lock};
use crate::naming::{INTERNAL_TEMPORARY_PREFIX, TEMPORARY_PREFIX, temporary_owner};
use crate::storage::edit::Edit;
use crate::storage::overflow::Chains;
use crate::txn::Txn;

const PREFIXES: [&str; 2] = [TEMPORARY_PREFIX, INTERNAL_TEMPORARY_PREFIX];

/// Keeps the temporary tables of one owner alive. Unlike a transaction, it holds no snapshot.
pub struct TemporaryLease {
    _locks: TxnLockSet,
    branch: u64,
}

fn lock_name(owner: &str) -> String {
    format!("{TEMPORARY_PREFIX}{owner}")
}

/// A slash sorts directly after a dot, so a search from this name skips the owner's tables.
fn after_tables_of(prefix: &str, owner: &str) -> String {
    format!("{prefix}{owner}/")
}

impl<V: Volume> Engine<V> {
    /// Locks the name `owner` for a session's temporary tables. Returns `None` if another session holds the name, or if
    /// tables of an earlier holder remain.
    ///
    /// The lease takes over the locks of `txn`, which must be a new transaction at READ COMMITTED.
    pub fn lease_temporary(&self, txn: &mut Txn, owner: &str) -> Attempt<Option<TemporaryLease>> {
        match self.lock_table(
            txn,
            &lock_name(owner),
            LockMode::Exclusive,
            LockWaitPolicy::NoWait,
        ) {
            Err(Stop::Failed(error)) if matches!(*error, EngineError::LockNotAvailable { .. }) => {
                return Ok(None);
            }
            locked => locked?,
        }
        let view = self.view(txn.snapshot());
        for prefix in PREFIXES.map(|prefix| format!("{prefix}{owner}.")) {
            if first_named(&view, &self.system.tables, &prefix, &prefix)?.is_some() {
                return Ok(None);
            }
        }
        Ok(Some(TemporaryLease {
            _locks: txn.locks.take_all(),
            branch: txn.branch,
        }))
    }

    /// Whether a lease still protects its tables. A backtrack ends it, and so does the loss of a follower's locks.
    pub fn is_lease_valid(&self, lease: &TemporaryLease) -> bool {
        lease.branch == self.branch()
    }

    /// The owners that have internal temporary tables at the transaction's snapshot.
    pub fn internal_temporary_owners(&self, txn: &Txn) -> Attempt<Vec<String>> {
        let (view, prefix) = (self.view(txn.snapshot()), INTERNAL_TEMPORARY_PREFIX);
        let (mut owners, mut from) = (Vec::new(), prefix.to_owned());
        while let Some((name, _)) = first_named(&view, &self.system.tables, prefix, &from)? {
            let owner = temporary_owner(&name).unwrap_or_default();
            from = after_tables_of(prefix, owner);
            owners.push(owner.to_owned());
        }
        Ok(owners)
    }

    /// Whether a session holds the name `owner`. If none does, `txn` keeps others from leasing it.
    pub fn is_leased(&self, txn: &mut Txn, owner: &str) -> Attempt<bool> {
        match self.lock_table(
            txn,
            &lock_name(owner),
            LockMode::Write,
            LockWaitPolicy::NoWait,
        ) {
            Err(Stop::Failed(error)) if matches!(*error, EngineError::LockNotAvailable { .. }) => {
                Ok(true)
            }
            locked => locked.map(|()| false),
        }
    }

    /// Drops a temporary table whose lease has ended. Returns whether there was one.
    pub fn sweep_temporary(&self, now_us: i64) -> Attempt<bool> {
        let view = self.view(self.published());
        for prefix in PREFIXES {
            let mut from = prefix.to_owned();
            while let Some((name, id)) = first_named(&view, &self.system.tables, prefix, &from)? {
                let owner = temporary_owner(&name).unwrap_or_default();
                let lock = table_lock(&lock_name(owner), LockMode::Exclusive);
                if !self.locks.table.lock().is_held(lock.lock_id) {
                    return self.drop_linked(&name, id, now_us).map(|()| true);
                }
                from = after_tables_of(prefix, owner);
            }
        }
        Ok(false)
    }

    /// Drops a temporary table together with those that foreign keys link to it, because they may form a cycle.
    fn drop_linked(&self, first: &str, id: ObjectId, now_us: i64) -> Attempt<()> {
        let mut chains = Chains::default();
        let remove = |edit: &mut Edit<'_>, _: &_| {
            // Compare ids, because a new session may have created a table of this name since the caller looked.
            let is_same = edit.entry(first)?.is_some_and(|entry| entry.id == id);
            let mut names = Vec::from_iter(is_same.then(|| first.to_owned()));
            let mut dropped = Vec::new();
            while let Some(name) = names.pop() {
                if temporary_owner(&name) != temporary_owner(first) || edit.entry(&name)?.is_none()
                {
                    continue;
                }
                let table = edit.read_table(&name)?;
                names.extend(table.references.iter().map(|key| key.def.parent.clone()));
                names.extend(table.definition.referenced.iter().cloned());
                edit.delete_entry(&name, &mut chains)?;
                table
                    .objects()
                    .try_for_each(|object| edit.free_object(object))?;
                edit.forget_sequence(table.id)?;
                dropped.push(table.id);
            }
            Ok(dropped)
        };
        let forget = |_: &mut _, lsn: Lsn, dropped: &Vec<ObjectId>| {
            dropped.iter().for_each(|id| self.note_dropped(*id, lsn));
        };
        self.mutate_system(now_us, remove, forget).map(drop)
    }
}
