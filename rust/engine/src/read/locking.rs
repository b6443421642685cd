//! Locking reads: a transaction locks a row, then reads it.

use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, inject_bug, mark};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::lock_wait::{LockName, LockWait};
use crate::locks::{
    Acquisition, LockEntry, LockMode, LockSpec, LockWaitPolicy, LockWaker, first_table_lock,
    key_hash, key_lock, table_lock,
};
use crate::read::merged;
use crate::schema::table::Table;
use crate::storage::btree::descend;
use crate::storage::row::RowView;
use crate::txn::conflicts::Verdict;
use crate::txn::read_set::ReadRange;
use crate::txn::{Isolation, Txn, Write};

/// Builds the lock request for a row, and a closure that formats its name for error messages.
#[inline]
fn row_lock<'a>(
    table: &'a Table,
    key: &'a [u8],
    mode: LockMode,
) -> (LockSpec, impl Fn() -> LockName + 'a) {
    let name = || LockName {
        table: table.name.clone(),
        key: table.show_key(key),
    };
    (key_lock(table.id, key, mode), name)
}

impl<V: Volume> Engine<V> {
    /// Begins a statement. At READ COMMITTED this takes a new snapshot. Call it once per statement, not once per retry.
    pub fn begin_statement(&self, txn: &mut Txn) {
        (txn.deferred.until_statement_ends, txn.deferred.actions_wait) = (false, false);
        txn.deferred.statements.advance();
        if txn.isolation == Isolation::ReadCommitted {
            self.refresh_snapshot(txn);
        }
    }

    /// Locks a key exclusively, whether or not its row exists, and reads the row. Also returns `None` if the row is
    /// locked and `waiting` says to skip it.
    pub fn get_for_update(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        waiting: LockWaitPolicy,
    ) -> Attempt<Option<RowView>> {
        self.get_locked(txn, table, key, (LockMode::Exclusive, waiting))
    }

    /// As [`Engine::get_for_update`], in a mode of the caller's choice.
    pub fn get_locked(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        how: (LockMode, LockWaitPolicy),
    ) -> Attempt<Option<RowView>> {
        self.prepare(txn, table, "get for update")?;
        if txn.deferred.waits_for_constraints
            && !txn.reads_newest()
            && !matches!(how.0, LockMode::KeyShare | LockMode::AwaitWriter)
        {
            // If the row has changed since the snapshot, the statement fails anyway. Check that now, before waiting for
            // the lock.
            self.current(txn, table, key)?;
        }
        if self.lock_as(txn, table, key, how)? == Acquisition::Skipped {
            return Ok(None);
        }
        if how.0 == LockMode::KeyShare && self.keeps_keys(txn, table, key)? {
            return self.get(txn, table, key);
        }
        self.current(txn, table, key)
    }

    /// Whether the row in the transaction's snapshot still exists in the latest state, with the same values in all
    /// columns that unique indexes use. Always false if the transaction reads the latest state.
    pub(crate) fn keeps_keys(&self, txn: &Txn, table: &Table, key: &[u8]) -> Attempt<bool> {
        if txn.reads_newest() {
            return Ok(false);
        }
        let newest = RowView::find(&self.view(self.locked_at(txn, table)?), table, key)?;
        let (Some(old), Some(new)) = (self.look_up(txn, table, key)?, newest) else {
            return Ok(false);
        };
        let is_unique = |column| {
            table
                .indexes
                .iter()
                .any(|index| index.def.unique && index.reads(column))
        };
        let mut pairs = old.values()?.into_iter().zip(new.values()?).enumerate();
        Ok(pairs.all(|(column, (old, new))| old == new || !is_unique(column)))
    }

    /// Locks many keys of a table. Advances `keys` past each one, so that a retry resumes with the next.
    pub fn lock_rows(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        keys: &mut &[KeyBuf],
        mode: LockMode,
    ) -> Attempt<()> {
        self.prepare(txn, table, "get for update")?;
        self.lock_keys(txn, table, keys, mode)
    }

    /// As [`Engine::lock_rows`], for the keys of any tree.
    pub(crate) fn lock_keys(
        &self,
        txn: &mut Txn,
        tree: &Table,
        keys: &mut &[KeyBuf],
        mode: LockMode,
    ) -> Attempt<()> {
        while !keys.is_empty() {
            *keys = &keys[self.lock_uncontended(txn, tree, keys.iter(), mode)..];
            if let [key, rest @ ..] = *keys {
                self.lock_as(txn, tree, key, (mode, LockWaitPolicy::Wait))?;
                *keys = rest;
            }
        }
        Ok(())
    }

    /// Whether the rows that the transaction read at `since`, and has locked afterwards, are known to be the latest
    /// committed versions.
    pub fn is_table_unchanged(&self, txn: &Txn, table: &Table, since: Lsn) -> bool {
        self.locked_at(txn, table).is_ok_and(|at| {
            at == since
                || self.committing.lock().conflicts.tree_since(table.id, since)
                    == Verdict::Unchanged
        })
    }

    /// The rows of these tables whose primary keys have changed after `since`. `None` if the conflict index may lack
    /// some of those changes.
    pub fn moved_rows(
        &self,
        tables: &[aurora_page::ObjectId],
        since: Lsn,
    ) -> Option<crate::MovedRows> {
        self.committing.lock().conflicts.moves_since(tables, since)
    }

    /// Whether a commit after `since` is known to have deleted the row that had this key. Another row may have it now.
    pub fn is_row_deleted(&self, table: &Table, key: &[u8], since: Lsn) -> bool {
        let hash = crate::locks::key_hash(table.id, key);
        self.committing
            .lock()
            .conflicts
            .is_deleted_since(hash, since)
    }

    /// Whether it is known that no commit after `since` has written this key.
    pub fn is_row_unchanged(&self, table: &Table, key: &[u8], since: Lsn) -> bool {
        let hash = crate::locks::key_hash(table.id, key);
        let conflicts = &self.committing.lock().conflicts;
        conflicts.key_since(table.id, hash, since) == Verdict::Unchanged
    }

    /// Takes a shared lock on a row, and returns whether it is new. Takes no intention lock on the table, so a shared
    /// table lock does not block it.
    pub fn share_row(&self, txn: &mut Txn, table: &Table, key: &[u8]) -> Attempt<bool> {
        self.check_keeps_locks(txn)?;
        if txn.has_drafted_exclusively(table) {
            return Ok(false);
        }
        let (spec, name) = row_lock(table, key, LockMode::Share);
        let taken = txn.locks.take(spec, LockWaitPolicy::Wait, name)?;
        self.refresh_after_lock(txn, taken);
        Ok(taken == Acquisition::Acquired)
    }

    /// Locks a table's name until the transaction ends, whether or not there is such a table.
    pub fn lock_table(
        &self,
        txn: &mut Txn,
        name: &str,
        mode: LockMode,
        waiting: LockWaitPolicy,
    ) -> Attempt<()> {
        let taken = self.take_table_lock(txn, name, mode, waiting)?;
        self.refresh_after_lock(txn, taken);
        Ok(())
    }

    /// Takes [`LockMode::AccessExclusive`] before the readers and writers that already wait for the table, as MySQL's schema
    /// changes do.
    pub fn lock_table_first(&self, txn: &mut Txn, name: &str) -> Attempt<()> {
        txn.check_writable("lock table")
            .map_err(|error| self.with_writer(error))?;
        self.check_keeps_locks(txn)?;
        let (spec, name) = (first_table_lock(name), || LockName::of_table(name));
        let taken = txn.locks.take(spec, LockWaitPolicy::Wait, name)?;
        self.refresh_after_lock(txn, taken);
        Ok(())
    }

    /// Takes an intention lock on a table, which blocks other transactions' schema changes. Does not advance the
    /// snapshot.
    pub fn hold_table(&self, txn: &mut Txn, name: &str) -> Attempt<()> {
        self.take_table_lock(txn, name, LockMode::Write, LockWaitPolicy::Wait)
            .map(drop)
    }

    pub(super) fn take_table_lock(
        &self,
        txn: &mut Txn,
        name: &str,
        mode: LockMode,
        waiting: LockWaitPolicy,
    ) -> Attempt<Acquisition> {
        txn.check_writable("lock table")
            .map_err(|error| self.with_writer(error))?;
        self.check_keeps_locks(txn)?;
        if matches!(mode, LockMode::Write | LockMode::RowShare)
            && txn.borrowed.iter().any(|table| table == name)
        {
            return Ok(Acquisition::AlreadyHeld);
        }
        let named = || LockName::of_table(name);
        txn.locks.take(table_lock(name, mode), waiting, named)
    }

    /// Locks a key exclusively, whether there is a row or not.
    #[inline]
    pub(crate) fn lock(
        &self,
        txn: &mut Txn,
        table: &Table,
        key: &[u8],
        waiting: LockWaitPolicy,
    ) -> Attempt<Acquisition> {
        self.lock_as(txn, table, key, (LockMode::Exclusive, waiting))
    }

    #[inline(never)]
    pub(crate) fn lock_as(
        &self,
        txn: &mut Txn,
        table: &Table,
        key: &[u8],
        (mode, waiting): (LockMode, LockWaitPolicy),
    ) -> Attempt<Acquisition> {
        let (row, name) = row_lock(table, key, mode);
        self.lock_in(txn, table, (mode.intention(), row), waiting, &name)
    }

    /// Takes a lock on keys of a table, after the table's own lock in the mode `intention`.
    #[inline]
    pub(crate) fn lock_in(
        &self,
        txn: &mut Txn,
        table: &Table,
        (intention, spec): (LockMode, LockSpec),
        waiting: LockWaitPolicy,
        name: &dyn Fn() -> LockName,
    ) -> Attempt<Acquisition> {
        self.check_keeps_locks(txn)?;
        if txn.has_drafted_exclusively(table) {
            return Ok(Acquisition::AlreadyHeld);
        }
        let taken = match txn.may_lock_keys_of(table, intention) {
            true => txn.locks.take(spec, waiting, name)?,
            false => {
                let table_intention = ((table.id, table.since), table_lock(&table.name, intention));
                txn.locks
                    .take_with_table(table_intention, spec, waiting, name)?
            }
        };
        self.refresh_after_lock(txn, taken);
        Ok(taken)
    }

    /// Fails if this follower has lost the transaction's locks, as after a lost connection to the lock table's process.
    /// The engine's branch counter then differs from the transaction's.
    #[inline]
    fn check_keeps_locks(&self, txn: &Txn) -> Result<(), EngineError> {
        match txn.locks.is_forwarded() && txn.branch != self.branch() {
            true => Err(EngineError::Branched { at: txn.snapshot() }),
            false => Ok(()),
        }
    }

    /// After a new lock, advances the snapshot past the previous holder's commit, if the snapshot may still move.
    #[inline]
    pub(crate) fn refresh_after_lock(&self, txn: &mut Txn, taken: Acquisition) {
        let has_new_grant = txn.locks.take_new_grant();
        if (taken == Acquisition::Acquired || has_new_grant) && txn.reads_newest() {
            self.refresh_snapshot(txn);
        }
    }

    /// The batch form of [`Engine::lock`]: locks keys in order until one is busy, and returns how many it locked.
    /// Returns 0 until `lock` has taken the table's own lock.
    pub(crate) fn lock_uncontended<'k>(
        &self,
        txn: &mut Txn,
        table: &Table,
        keys: impl ExactSizeIterator<Item = &'k KeyBuf>,
        mode: LockMode,
    ) -> usize {
        if txn.has_drafted_exclusively(table) {
            return keys.len();
        }
        let specs = keys.map(|key| key_lock(table.id, key, mode));
        self.lock_free_keys(txn, table, mode.intention(), specs)
    }

    /// As [`Engine::lock_uncontended`], for locks that need the table's lock in the mode `intention`.
    pub(crate) fn lock_free_keys(
        &self,
        txn: &mut Txn,
        table: &Table,
        intention: LockMode,
        specs: impl Iterator<Item = LockSpec>,
    ) -> usize {
        if !txn.may_lock_keys_of(table, intention) {
            txn.locks.expect(specs);
            return 0;
        }
        let (locked, is_new) = txn.locks.try_acquire(specs);
        if is_new && txn.reads_newest() {
            self.refresh_snapshot(txn);
        }
        locked
    }

    /// Announces the rows that the transaction is about to lock in `mode`, in this order. A follower's request for
    /// the first lock then also takes the following ones, for as long as they are free. That saves a round trip for
    /// each.
    pub fn expect_locks<'k>(
        &self,
        txn: &mut Txn,
        table: &Table,
        keys: impl Iterator<Item = &'k KeyBuf>,
        mode: LockMode,
    ) {
        if !txn.has_drafted_exclusively(table) {
            txn.locks
                .expect(keys.map(|key| key_lock(table.id, key, mode)));
        }
    }

    /// Moves the read point to the newest state.
    pub(crate) fn refresh_snapshot(&self, txn: &mut Txn) {
        let newest = || {
            if txn.writable {
                self.published()
            } else {
                self.readable()
            }
        };
        if newest() > txn.point.at {
            txn.point = self.points.reopen(&txn.point, newest);
        }
    }

    /// Reads a row that the transaction has locked, including its buffered changes.
    pub(crate) fn current(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        key: &[u8],
    ) -> Attempt<Option<RowView>> {
        match txn.writes.get(table, key)?.as_deref() {
            None => self.locked_row(txn, table, key),
            Some(write) => self.written(txn, table, key, write),
        }
    }

    /// Returns the row that results from applying `write` to the row `key`; `None` for a delete.
    pub(crate) fn written(
        &self,
        txn: &Txn,
        table: &Table,
        key: &[u8],
        write: &Write,
    ) -> Attempt<Option<RowView>> {
        let base = match write {
            Write::Update { .. } => self.look_up(txn, table, key)?,
            _ => None,
        };
        merged(table, base, write)
    }

    /// Reads the committed version of a row that the transaction has locked. Fails if the row has changed since the
    /// snapshot.
    #[inline(never)]
    pub(crate) fn locked_row(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        key: &[u8],
    ) -> Attempt<Option<RowView>> {
        let at = self.locked_at(txn, table)?;
        if txn.reads_newest() {
            let row = self.look_up(txn, table, key)?;
            txn.freeze_snapshot();
            return Ok(row);
        }
        let mut newest = Lsn::NONE;
        let page = descend(&self.view(at), table, key, &mut newest)?;
        if newest > txn.snapshot() {
            self.check_unchanged(txn, table, key, newest)?;
            return self.look_up(txn, table, key);
        }
        txn.point.note(newest);
        RowView::in_leaf(table, page, key)
    }

    /// The LSN at which to read locked rows. The definition is checked again, because a truncation since the write
    /// began would have freed the tree.
    pub(crate) fn locked_at(&self, txn: &Txn, table: &Table) -> Attempt<Lsn> {
        let at = match txn.reads_newest() {
            true => txn.snapshot(),
            false => self.published(),
        };
        table.check_adopted(txn.snapshot())?;
        inject_bug!("a locked row is read in a tree that is gone" => return Ok(at));
        self.check_definition(table, at)?;
        Ok(at)
    }

    /// First committer wins: nobody may have changed the row since the snapshot.
    fn check_unchanged(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        key: &[u8],
        newest: Lsn,
    ) -> Attempt<()> {
        let snapshot = txn.snapshot();
        let committing = self.committing.lock();
        let verdict = match committing.conflicts.load_since(table.id, snapshot) {
            Some(by) => Verdict::Changed(by),
            None => committing
                .conflicts
                .key_since(table.id, key_hash(table.id, key), snapshot),
        };
        drop(committing);
        inject_bug!(FirstCommitterIgnored => return Ok(()));
        let changed_by = match verdict {
            Verdict::Unchanged => None,
            Verdict::Changed(by) => Some(by),
            Verdict::Unknown(_) => {
                mark!("a snapshot is older than the index of changed keys");
                inject_bug!(ConflictFloorIgnored => return Ok(()));
                let present = self.points.open(true, || self.published());
                self.find_difference(&mut ReadRange::of_key(table, key), &txn.point, &present)?
            }
        };
        let Some(by) = changed_by else { return Ok(()) };
        txn.point.note(newest);
        let conflict = table.write_conflict(key, snapshot, by);
        Err(self
            .committing
            .lock()
            .conflicts
            .with_writer(conflict)
            .into())
    }
}

impl Txn {
    /// Whether the transaction has the table lock in the mode `intention`, which it needs to lock keys. An index needs none,
    /// because locking the entry's row has already taken one.
    #[inline]
    fn may_lock_keys_of(&self, tree: &Table, intention: LockMode) -> bool {
        tree.index_of.is_some()
            || self.locks.has_intention((tree.id, tree.since), intention)
            || self.borrowed.contains(&tree.name)
    }
}

impl Table {
    /// The mode in which to lock a row before an update of these columns. The update itself strengthens the lock if it
    /// changes a unique value.
    pub fn update_lock_mode(&self, mut columns: impl Iterator<Item = u16>) -> LockMode {
        match columns.any(|column| self.is_key(column)) {
            true => LockMode::Exclusive,
            false => LockMode::Update,
        }
    }
}

impl<V: Volume> Engine<V> {
    /// Registers the driver's waker for granted locks. Call it once, before any transaction waits.
    pub fn set_lock_waker(&self, waker: Arc<dyn LockWaker>) {
        let _ = self.locks.waker.set(waker);
    }

    /// Whether the transaction is still waiting. The driver checks this after registering with its waker, so that no
    /// wake-up is lost.
    pub fn is_lock_awaited(&self, wait: &LockWait) -> bool {
        match &self.locks.forwarded {
            Some(forwarded) => forwarded.is_waiting(wait.txn),
            None => self.locks.table.lock().is_waiting(wait.txn),
        }
    }

    /// Cancels a lock wait, and returns the timeout error. Returns `None` if the lock was granted after all.
    pub fn cancel_lock_wait(&self, wait: &LockWait, waited_ms: u64) -> Option<EngineError> {
        self.locks.cancel_wait(wait.txn, waited_ms)
    }

    /// The holders of the locks of these tables, and all transactions that wait for any lock.
    pub fn lock_entries(&self, tables: &[String]) -> Vec<LockEntry> {
        let lock_ids: Vec<_> = (tables.iter())
            .map(|name| (table_lock(name, LockMode::Share).lock_id, name.as_str()))
            .collect();
        self.locks.table.lock().entries(&lock_ids)
    }

    /// The number of row and table locks that are held.
    pub fn locks_held(&self) -> usize {
        self.locks.table.lock().len()
    }
}
