//! The locks that make unique keys and foreign keys wait for other transactions, where the commit would otherwise
//! report a conflict. They apply at READ COMMITTED, and after [`Txn::wait_for_constraints`].
//!
//! | A write that | takes | and so waits for whoever |
//! |---|---|---|
//! | adds a unique value | a lock on the value | adds it too |
//! | finds a duplicate | `AwaitWriter` on the other row | is changing or deleting that row |
//! | refers to a parent | `KeyShare` on the parent | deletes the parent or changes its keys |
//! | deletes a row or changes its keys | `Exclusive` on the row | is adding a child to it |
//! | deletes a row or changes its keys | `AwaitWriter` on its children's range, if unchecked rows are announced | is adding a child without a check |
//! | would leave a child without its parent | `KeyShare` on the child | is deleting the child |

use std::sync::Arc;

use aurora_page::{KeyBuf, Value, prefix_end};
use aurora_proto::Volume;

use super::duplicate;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::lock_wait::LockName;
use crate::locks::{KeyRange, LockMode, LockWaitPolicy, unchecked_rows_lock};
use crate::read::range_locking::{RangeLocker, SearchedRange};
use crate::schema::constraints::Reference;
use crate::schema::definition::Timing;
use crate::schema::index::{Entry, Index};
use crate::schema::table::Table;
use crate::storage::row::RowView;
use crate::txn::deferred::{Cause, Link, Pending, Violation};
use crate::txn::{EntryWrites, Isolation, Txn, Write};

/// Keys of one tree that a batch of rows has yet to lock.
pub(super) struct WantedLocks {
    tree: Arc<Table>,
    mode: LockMode,
    keys: Vec<KeyBuf>,
}

impl Txn {
    /// The mode in which to lock the keys of `rows` new rows. `Exclusive` saves a second request if the transaction
    /// changes the row again, and `Insert` keeps large loads from blocking each other.
    #[inline]
    pub(super) fn insert_mode(&self, rows: usize) -> LockMode {
        const EXCLUSIVE_MAX: usize = 1024;
        match self.changes() + rows <= EXCLUSIVE_MAX {
            true => LockMode::Exclusive,
            false => LockMode::Insert,
        }
    }

    /// The mode in which an update first locks its row. Only `lock_uniques` strengthens it when a unique value changes.
    #[inline]
    pub(super) fn update_mode(&self, table: &Table, changes: &[(u16, Value)]) -> LockMode {
        match self.waits_for_constraints() || !table.is_referable_change(changes) {
            true => LockMode::Update,
            false => LockMode::Exclusive,
        }
    }

    /// The mode in which to wait for the writer of a duplicate. It is `lasting` after [`Txn::lock_duplicates`].
    fn duplicate_mode(&self, lasting: LockMode) -> LockMode {
        match self.deferred.locks_duplicates {
            true => lasting,
            false => LockMode::AwaitWriter,
        }
    }

    fn needs_parent_locks(&self, table: &Table) -> bool {
        !table.references.is_empty()
            && table.enforces_foreign_keys
            && self.checks_foreign_keys()
            && self.waits_for_constraints()
    }
}

impl<V: Volume> Engine<V> {
    /// Runs a constraint's check on the latest commits, even if the transaction reads an older snapshot. Unless the
    /// transaction waits for constraints, the check stays at the snapshot, and the commit detects conflicts with later
    /// commits.
    pub fn check_at_newest<T>(
        &self,
        txn: &mut Txn,
        check: impl FnOnce(&Txn) -> Attempt<T>,
    ) -> Attempt<T> {
        if txn.isolation == Isolation::ReadCommitted || !txn.waits_for_constraints() {
            return check(txn);
        }
        let snapshot = txn.point.clone();
        self.refresh_snapshot(txn);
        let checked = check(txn);
        snapshot.note(txn.newest_read());
        txn.point = snapshot;
        checked
    }

    /// Waits for a transaction that has changed the row, but not for one that has only locked it. Returns whether the
    /// row exists then. Above READ COMMITTED, it fails if the row has changed since the snapshot.
    pub fn await_writer(&self, txn: &mut Txn, table: &Arc<Table>, key: &[u8]) -> Attempt<bool> {
        let how = (LockMode::AwaitWriter, LockWaitPolicy::Wait);
        Ok(self.get_locked(txn, table, key, how)?.is_some())
    }

    /// Locks the key of a new row, and fails if a row has it. Returns false if the transaction has deleted such a row.
    pub(super) fn lock_new_key(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &KeyBuf,
        row: &[Value],
    ) -> Attempt<bool> {
        match txn.writes.get(table, key)?.as_deref() {
            Some(Write::Delete) => return Ok(false),
            Some(_) => return Err(duplicate(txn, table, key).into()),
            None => {}
        }
        // At SERIALIZABLE, a row that is newer than the snapshot is a conflict: the transaction may have seen its key free.
        let sees_newest = txn.waits_for_constraints() && txn.isolation != Isolation::Serializable;
        let is_taken = |txn: &Txn| {
            self.locked_at(txn, table)?;
            Ok(self.look_up(txn, table, key)?.is_some())
        };
        let check_free = |txn: &mut Txn| -> Attempt<()> {
            let is_duplicate =
                sees_newest && !txn.reads_newest() && self.check_at_newest(txn, is_taken)?
                    || self.locked_row(txn, table, key)?.is_some();
            match is_duplicate {
                true => Err(duplicate(txn, table, key).into()),
                false => Ok(()),
            }
        };
        // Look before locking, so that a duplicate neither waits for the row's other locks nor adds one.
        let mut free_at = None;
        if txn.waits_for_constraints() && table.since <= txn.snapshot() {
            if self.check_at_newest(txn, is_taken)? {
                let mode = txn.duplicate_mode(LockMode::Share);
                self.lock_as(txn, table, key, (mode, LockWaitPolicy::Wait))?;
                check_free(txn)?;
            }
            free_at = (txn.isolation == Isolation::ReadCommitted).then(|| txn.snapshot());
        }
        let mode = txn.insert_mode(1);
        self.lock_new_row(txn, table, (key, row), mode)?;
        self.lock_as(txn, table, key, (mode, LockWaitPolicy::Wait))?;
        if free_at != Some(txn.snapshot()) {
            check_free(txn)?;
        }
        Ok(true)
    }

    /// Takes the locks that a write's constraints need, checks the constraints, and derives the index changes.
    /// `unchanged` is the stored row, if the caller has read it and the transaction has not changed it.
    #[inline(never)]
    pub(super) fn lock_and_check(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        write: &Write,
        unchanged: Option<&RowView>,
    ) -> Attempt<EntryWrites> {
        // Each foreign key has an index, so this covers them too.
        if !table.indexes.iter().any(|index| write.may_change(index))
            && !table.checks.iter().any(|check| write.may_violate(check))
        {
            return Ok(EntryWrites::default());
        }
        let may_change = |reference: &Reference| write.may_change(&table.indexes[reference.index]);
        let locks_parents =
            txn.needs_parent_locks(table) && table.references.iter().any(may_change);
        let locks_uniques = txn.waits_for_constraints()
            && table
                .indexes
                .iter()
                .any(|index| index.def.unique && write.may_change(index));
        let after = match locks_parents || locks_uniques {
            true => self.written(txn, table, key, write)?,
            false => None,
        };
        let Some(after) = after else {
            let Some(row) = unchanged else {
                return self.derive_entry_writes(txn, table, key, write);
            };
            let before = (Some(row.clone()), txn.has_drafted(table));
            return self.derive_from(txn, table, (key, write), before, true, None);
        };
        let is_new =
            matches!(write, Write::Put { new: true, .. }) && txn.writes.get(table, key)?.is_none();
        let before = if is_new {
            None
        } else {
            self.current(txn, table, key)?
        };
        let added = self.lock_uniques(txn, table, key, before.as_ref(), &after)?;
        let has_parents =
            locks_parents && self.lock_parents(txn, table, before.as_ref(), &after)?;
        let derive =
            |txn: &Txn| self.derive_entry_writes_with(txn, table, key, write, !has_parents, None);
        let derived = derive(txn);
        let is_duplicate = matches!(
            derived.as_ref().map_err(Stop::error),
            Err(Some(EngineError::DuplicateKey { .. }))
        );
        if !is_duplicate && (derived.is_err() || txn.reads_newest()) {
            return derived;
        }
        for (index, entry) in added
            .iter()
            .filter(|(index, _)| index.def.timing == Timing::Immediate)
        {
            self.await_duplicates(txn, table, index, entry)?;
            if !txn.reads_newest() {
                self.check_unique_at_newest(txn, table, index, entry)?;
            }
        }
        if is_duplicate { derive(txn) } else { derived }
    }

    /// Locks the unique values that a write adds, and returns their entries. If the write changes such a value of an
    /// existing row, it also locks the row exclusively.
    fn lock_uniques<'t>(
        &self,
        txn: &mut Txn,
        table: &'t Table,
        key: &[u8],
        before: Option<&RowView>,
        after: &RowView,
    ) -> Attempt<Vec<(&'t Index, Entry)>> {
        let mut all = Vec::new();
        for index in table.indexes.iter().filter(|index| index.def.unique) {
            let added = self.entry_of(txn, table, index, after)?;
            let removed = match before
                .map(|row| self.entry_of(txn, table, index, row))
                .transpose()
            {
                // A row that predates the index and cannot be indexed holds no unique value.
                Err(Stop::Failed(error)) if error.leaves_no_entry() => None,
                removed => removed?.flatten(),
            };
            let value = added.as_ref().and_then(Entry::unique_prefix);
            if removed.as_ref().and_then(Entry::unique_prefix) == value {
                continue;
            }
            // No foreign key refers to a partial index.
            if before.is_some() && index.filter().is_none() {
                self.lock(txn, table, key, LockWaitPolicy::Wait)?;
            }
            if let (Some(value), Some(entry)) = (value, &added) {
                let new_key = KeyRange::of_key(index.tree.id, &entry.key);
                self.lock_new_keys(txn, table, std::iter::once(new_key))?;
                let mode = txn.insert_mode(1);
                self.lock_as(txn, &index.tree, value, (mode, LockWaitPolicy::Wait))?;
                all.extend(added.map(|entry| (&**index, entry)));
            }
        }
        Ok(all)
    }

    /// Waits for the writers of the rows that have an entry's unique values, because they may delete or change those
    /// values.
    pub(super) fn await_duplicates(
        &self,
        txn: &mut Txn,
        table: &Table,
        index: &Index,
        entry: &Entry,
    ) -> Attempt<()> {
        let is_wanted = txn.waits_for_constraints() && index.is_readable(txn.snapshot());
        let Some(value) = entry.unique_prefix().filter(|_| is_wanted) else {
            return Ok(());
        };
        for key in
            self.check_at_newest(txn, |txn| self.first_rows(txn, (table, index), value, 2))?
        {
            let mode = txn.duplicate_mode(LockMode::KeyShare);
            self.lock_as(txn, table, &key, (mode, LockWaitPolicy::Wait))?;
        }
        Ok(())
    }

    /// Fails if a unique value that the transaction has locked was added or removed since its snapshot.
    fn check_unique_at_newest(
        &self,
        txn: &mut Txn,
        table: &Table,
        index: &Index,
        entry: &Entry,
    ) -> Attempt<()> {
        let check = |txn: &Txn| match self.recheck_collisions(txn, table, index, entry) {
            Err(Stop::Failed(error)) if matches!(*error, EngineError::DuplicateKey { .. }) => {
                Ok(Some(*error))
            }
            checked => checked.map(|()| None),
        };
        match (check(txn)?, self.check_at_newest(txn, check)?) {
            // The caller reports a duplicate that the snapshot shows too, with the values of the row.
            (None, None) | (Some(_), Some(_)) => Ok(()),
            (None, Some(duplicate)) if txn.isolation == Isolation::Snapshot => {
                Err(duplicate.into())
            }
            _ => {
                let key = index.row_key(table, |at| Ok(entry.values[at].as_ref()))?;
                Err(table
                    .write_conflict(&key, txn.snapshot(), txn.newest_read())
                    .into())
            }
        }
    }

    /// Locks the parent rows that a write newly refers to. Returns whether they all exist.
    fn lock_parents(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        before: Option<&RowView>,
        after: &RowView,
    ) -> Attempt<bool> {
        loop {
            let (snapshot, mut has_all) = (txn.snapshot(), true);
            for reference in &table.references {
                if let Some(values) =
                    self.changed_foreign_key_values(txn, table, reference, before, after)?
                {
                    has_all &= self.lock_parent(txn, table, reference, &values)?;
                }
            }
            // A later lock may have moved the snapshot to where a missing parent exists, still unlocked.
            if has_all || txn.snapshot() == snapshot {
                return Ok(has_all);
            }
        }
    }

    /// Locks the parent row with these values. Returns whether there is one.
    fn lock_parent(
        &self,
        txn: &mut Txn,
        child: &Arc<Table>,
        reference: &Reference,
        values: &[Value],
    ) -> Attempt<bool> {
        let parent = self.readable_parent(txn, child, reference)?;
        if txn.deferred.waits_for_foreign_keys {
            // InnoDB also waits for a parent that is being inserted.
            self.lock_found(txn, &parent, &|txn| {
                self.parent_key(txn, reference, &parent, values)
            })?;
            return self.has_parent(txn, reference, &parent, values);
        }
        let found = self.lock_found(txn, &parent, &|txn| {
            // The lock may have waited for a schema change.
            let parent = self.readable_parent(txn, child, reference)?;
            self.stored_parent_key(txn, reference, &parent, values)
        })?;
        match found {
            Some(key) if !txn.reads_newest() && !self.keeps_keys(txn, &parent, &key)? => {
                Ok(self.current(txn, &parent, &key)?.is_some())
            }
            found => Ok(found.is_some()),
        }
    }

    /// Returns the parent table. At READ COMMITTED, it moves the snapshot past a schema change of that table.
    fn readable_parent(
        &self,
        txn: &mut Txn,
        child: &Table,
        reference: &Reference,
    ) -> Attempt<Arc<Table>> {
        let parent = self.latest_linked_table(txn, child, &reference.def.parent)?;
        if parent.since > txn.snapshot() && txn.reads_newest() {
            self.refresh_snapshot(txn);
        }
        Ok(parent)
    }

    /// Blocks schema changes to a table that a foreign key action will read. Returns false if `child` is no longer its
    /// definition.
    pub(super) fn hold_child_table(
        &self,
        txn: &mut Txn,
        parent: &Table,
        child: &Table,
    ) -> Attempt<bool> {
        if !txn.waits_for_constraints() {
            return Ok(true);
        }
        self.lock_table(txn, &child.name, LockMode::RowShare, LockWaitPolicy::Wait)?;
        let latest = self.latest_linked_table(txn, parent, &child.name)?;
        Ok((latest.id, latest.since) == (child.id, child.since))
    }

    /// Call it before writes to a table. If they skip its foreign keys, they lock no parents, so it tells those who remove
    /// one to look for uncommitted children.
    #[inline]
    pub fn announce_unchecked_rows(&self, txn: &mut Txn, table: &Table) -> Attempt<()> {
        if txn.checks_foreign_keys() || table.references.is_empty() {
            return Ok(());
        }
        // This comes first, because a transaction that holds any lock passes the writers' gate.
        self.hold_table(txn, &table.name)?;
        let (spec, name) = (unchecked_rows_lock(table.id), || {
            LockName::of_table(&table.name)
        });
        txn.locks.take(spec, LockWaitPolicy::Wait, name).map(drop)
    }

    /// Waits for the transactions that are adding child rows with these values, if some may hold no lock on the parent.
    pub(super) fn await_unchecked_children(
        &self,
        txn: &mut Txn,
        link: &Link,
        values: &[Value],
    ) -> Attempt<()> {
        let announcement = unchecked_rows_lock(link.child.id).lock_id;
        if !txn.waits_for_constraints() || !self.locks.readers.is_closed(announcement) {
            return Ok(());
        }
        let index = &link.child.indexes[link.reference().index];
        let Ok(low) = index.tree.key(values) else {
            return Ok(());
        };
        let children = SearchedRange {
            index: Some(index.clone()),
            high: prefix_end(&low),
            low,
            reverse: false,
        };
        let (child, waiting) = (link.child.clone(), LockWaitPolicy::Wait);
        let mut locker = RangeLocker::new(child, vec![children], Vec::new(), waiting);
        locker.skip_rows();
        locker.lock_gaps(self, txn, false)
    }

    /// Waits until some child row with these values is locked, or none is left.
    pub(super) fn lock_a_child(&self, txn: &mut Txn, link: &Link, values: &[Value]) -> Attempt<()> {
        let find =
            |txn: &mut Txn| self.check_at_newest(txn, |txn| self.first_child(txn, link, values));
        self.lock_found(txn, &link.child, &find).map(drop)
    }

    /// Locks the row that `find` returns against deletion, and repeats until it returns a locked row, or none.
    fn lock_found(
        &self,
        txn: &mut Txn,
        table: &Table,
        find: &dyn Fn(&mut Txn) -> Attempt<Option<KeyBuf>>,
    ) -> Attempt<Option<KeyBuf>> {
        let mut found = find(txn)?;
        while let Some(key) = &found {
            let found_at = txn.snapshot();
            match txn.deferred.waits_for_foreign_keys {
                true => _ = self.share_row(txn, table, key)?,
                false => {
                    _ = self.lock_as(txn, table, key, (LockMode::KeyShare, LockWaitPolicy::Wait))?
                }
            }
            if txn.reads_newest() && txn.snapshot() == found_at {
                break;
            }
            let now = find(txn)?;
            if now == found {
                break;
            }
            found = now;
        }
        Ok(found)
    }

    /// Takes the locks under which a postponed violation of `table` is checked again.
    pub(super) fn lock_for_recheck(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        pending: &Pending,
    ) -> Attempt<()> {
        let position = (table.references.iter()).position(|of| of.def.name == pending.constraint);
        match (
            &pending.violation,
            position,
            table.index(&pending.constraint),
        ) {
            _ if !txn.waits_for_constraints() => {}
            (Violation::Duplicate(entry), _, Some(index)) => {
                self.await_duplicates(txn, table, index, entry)?
            }
            (Violation::Orphans(values, cause), Some(position), _) => {
                let link = Link {
                    child: table.clone(),
                    position,
                };
                if txn.isolation == Isolation::ReadCommitted {
                    self.refresh_snapshot(txn);
                }
                if !self.lock_parent(txn, table, link.reference(), values)?
                    && *cause != Cause::Child
                {
                    self.lock_a_child(txn, &link, values)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Adds the locks that the constraints of a batch's row need to `wanted`. New unique values get `mode`.
    pub(super) fn want_constraint_locks(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        (row, mode): (&RowView, LockMode),
        wanted: &mut Vec<WantedLocks>,
    ) -> Attempt<()> {
        let mut want = |tree: &Arc<Table>, mode, key: KeyBuf| match wanted
            .iter_mut()
            .find(|of| of.tree.id == tree.id)
        {
            Some(of) if of.keys.last() == Some(&key) => {}
            Some(of) => of.keys.push(key),
            None => wanted.push(WantedLocks {
                tree: tree.clone(),
                mode,
                keys: vec![key],
            }),
        };
        for index in table.indexes.iter().filter(|index| index.def.unique) {
            if let Some(value) = self
                .entry_of(txn, table, index, row)?
                .as_ref()
                .and_then(Entry::unique_prefix)
            {
                want(&index.tree, mode, KeyBuf::from_slice(value));
            }
        }
        if !txn.needs_parent_locks(table) {
            return Ok(());
        }
        for reference in &table.references {
            let parent = self.readable_parent(txn, table, reference)?;
            if let Some(values) = self.foreign_key_values(txn, table, reference, row)?
                && let Some(key) = self.stored_parent_key(txn, reference, &parent, &values)?
            {
                want(&parent, LockMode::KeyShare, key);
            }
        }
        Ok(())
    }

    /// Takes the locks in `wanted`, and removes them from it. A retry resumes where it stopped.
    pub(super) fn take_wanted_locks(
        &self,
        txn: &mut Txn,
        wanted: &mut Vec<WantedLocks>,
    ) -> Attempt<()> {
        for WantedLocks { tree, mode, keys } in wanted.iter_mut() {
            let mut rest = &keys[..];
            let locked = self.lock_keys(txn, tree, &mut rest, *mode);
            let done = keys.len() - rest.len();
            keys.drain(..done);
            locked?;
        }
        wanted.clear();
        Ok(())
    }
}
