//! Applies a transaction's buffered writes to the pages of an MTR.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_page::{
    KeyBuf, LeafRef, Lsn, ObjectId, OverflowRef, PageError, Value, ValueRef, encode_changes,
    encode_row, inject_bug, read_row,
};
use aurora_proto::Volume;
use rustc_hash::FxHashMap;

use crate::engine::Engine;
use crate::error::{Attempt, Stop};
use crate::index::maintain::{IndexChanges, RowEntries};
use crate::schema::table::Table;
use crate::storage::btree::{Found, Pages};
use crate::storage::edit::Edit;
use crate::storage::mtr::PageRef;
use crate::storage::overflow::{Chains, var_bytes};
use crate::txn::changed_keys::ChangedKeys;
use crate::txn::{Isolation, Row, Txn, Write, Writes};
use crate::write::publish::Published;

/// The newest definitions of the tables that a transaction has written.
pub(crate) type Definitions = FxHashMap<ObjectId, Arc<Table>>;

impl<V: Volume> Engine<V> {
    /// Changes the rows and their index entries, and checks unique indexes and foreign keys.
    pub(crate) fn apply_writes(
        &self,
        edit: &mut Edit<'_>,
        txn: &Txn,
        (writes, chains): (&Writes, &mut Chains),
        heads: &Definitions,
        published: &Published,
    ) -> Attempt<ChangedKeys> {
        edit.require_number(txn)?;
        edit.calls = txn.call_source();
        let since = txn.loads_since();
        let mut changed_keys = ChangedKeys::default();
        let mut derived = IndexChanges::for_drafts(&txn.writes.drafts);
        let mut inserted = Vec::new();
        for lists in writes.final_lists() {
            let mut indexes = (heads.values())
                .flat_map(|head| head.indexes.iter().map(move |index| (&**head, &**index)));
            derived.skipped.push(lists.tree);
            let of = indexes.find(|(_, index)| index.tree.id == lists.tree);
            inserted.extend(of.map(|of| (of, lists)));
        }
        let has_lists = |tree| inserted.iter().any(|(_, lists)| lists.tree == tree);
        let derives_nothing = |head: &Table| {
            !head.has_indexes_or_constraints()
                || !inserted.is_empty() && head.indexes.iter().all(|index| has_lists(index.tree.id))
        };
        let mut changes = writes.iter();
        // Allow the change log three times the transaction limit, because an update logs two whole row images,
        // including unchanged columns.
        let log_bytes_max = self.config.tx_bytes_max.saturating_mul(3);
        while let Some((object, key, write)) = changes.next() {
            // Skip the buffered entries of existing indexes. They only serve the transaction's reads, and are derived
            // from the rows here.
            let (Some(table), Some(head)) = (writes.table(object), heads.get(&object)) else {
                continue;
            };
            let table = published.for_leaves(table);
            let (found, is_logged) = (edit.find(table, key)?, edit.logs_rows_of(head));
            if let Some(row) = new_row(write).filter(|_| derives_nothing(head)) {
                let run = changes.clone().take_while(|(of, _, _)| *of == object);
                let rest = run.map_while(|(_, key, write)| Some((key, new_row(write)?)));
                let taken = edit.append_run(table, &found, (key, row), rest)?;
                if taken > 0 {
                    let others = changes.by_ref().take(taken - 1);
                    for (_, key, write) in std::iter::once((object, key, write)).chain(others) {
                        changed_keys.push_row(object, key);
                        if is_logged {
                            edit.log_row(head, (None, new_row(write)), log_bytes_max)?;
                        }
                    }
                    continue;
                }
            }
            let mut change = Change {
                edit: &mut *edit,
                table,
                key,
                chains: &mut *chains,
            };
            let outputs = (&mut derived, is_logged.then_some(log_bytes_max));
            change.apply_with_effects((txn, since), head, (found, write), outputs)?;
            match write {
                Write::Delete => changed_keys.push_deleted_row(object, key),
                _ => changed_keys.push_row(object, key),
            }
        }
        if txn.deferred.has_ignored_foreign_keys {
            derived.ignore_foreign_keys();
        }
        let seen = txn.seen_at_commit(edit.at);
        let head_of = |edit: &Edit<'_>, name: &str| self.committed_table(edit, published, name);
        inject_bug!(IndexNotMaintained => return Ok(changed_keys));
        let applied = derived
            .apply(edit, seen, &mut changed_keys, &head_of)
            .and_then(|()| {
                inserted
                    .iter()
                    .try_for_each(|(of, lists)| edit.add_lists(*of, lists, &mut changed_keys))
            });
        if let Err(Stop::NeedPage { .. }) = applied {
            let mut probes = derived.probes(edit, &head_of);
            for ((_, index), lists) in &inserted {
                probes.extend(lists.entries().map(|key| (index.tree.clone(), key)));
            }
            *txn.probes.lock() = probes;
        }
        applied?;
        if let Some(number) = txn.number {
            edit.record_writer(txn, writes, number)?;
        }
        Ok(changed_keys)
    }

    /// The definition that a table has once this MTR commits.
    pub(super) fn committed_table(
        &self,
        edit: &Edit<'_>,
        published: &Published,
        name: &str,
    ) -> Attempt<Arc<Table>> {
        match published.tables().find(|table| table.name == name) {
            Some(new) => Ok(new.clone()),
            None => self.latest_table_locked(edit, name),
        }
    }
}

/// The encoded row, if the write inserts a key that is known to be new and has no overflow values.
fn new_row(write: &Write) -> Option<&[u8]> {
    match write {
        Write::Put {
            row: Row::Inline(bytes),
            new: true,
        } => Some(bytes),
        _ => None,
    }
}

/// Applies one row change to the latest version of its tree.
pub(crate) struct Change<'c, 'e> {
    pub edit: &'c mut Edit<'e>,
    pub table: &'c Table,
    pub key: &'c KeyBuf,
    pub chains: &'c mut Chains,
}

impl Change<'_, '_> {
    /// Applies the change, and adds its consequences for the indexes and foreign keys of `head` to `derived`. If
    /// `log_bytes_max` is set, also records the row's before and after images for the change log, within that limit.
    #[inline]
    pub(super) fn apply_with_effects<'t>(
        &mut self,
        (txn, since): (&Txn, Lsn),
        head: &'t Arc<Table>,
        (found, write): (Found, &Write),
        (derived, log_bytes_max): (&mut IndexChanges<'t>, Option<u64>),
    ) -> Attempt<()> {
        let (table, key) = (self.table, self.key);
        // A large transaction inserts without row locks, so two transactions can insert the same key. The one that
        // commits second finds the duplicate here.
        if let (Write::Put { new: true, .. }, Ok(_)) = (write, found.rank)
            && (txn.commits_in_batches() || txn.isolation == Isolation::ReadCommitted)
        {
            return Err(super::duplicate_at(self.edit.at, table, key).into());
        }
        let has_indexes_or_constraints = !matches!(write, Write::Update { .. })
            || head.indexes.iter().any(|index| write.may_change(index));
        let before = has_indexes_or_constraints.then(|| match write {
            Write::Delete => self.edit.row_entries_for_delete(head, &found),
            _ => self.edit.row_entries_at(head, &found, false),
        });
        let before = before.transpose()?;
        let inverted = derived.old_inverted(self.edit, (head, key), Some(write))?;
        let old = log_bytes_max.map(|_| self.edit.image(table, &found, Some(&mut *self.chains)));
        let note_miss = |_: &_| txn.has_before_image_miss.store(true, Ordering::Relaxed);
        let old = old.transpose().inspect_err(note_miss)?;
        self.apply(found, write, since)?;
        let edit = &mut *self.edit;
        if let Some((old, log_bytes_max)) = old.zip(log_bytes_max) {
            let new = match (write, new_row(write)) {
                (Write::Delete, _) => None,
                (_, Some(row)) => Some(Cow::Borrowed(row)),
                _ => edit
                    .image(table, &edit.find(table, key)?, None)?
                    .map(Cow::Owned),
            };
            edit.log_row(head, (old.as_deref(), new.as_deref()), log_bytes_max)?;
        }
        let Some(before) = before else {
            return Ok(());
        };
        let after = match write {
            Write::Delete => RowEntries::default(),
            _ => edit.row_entries(head, key, true)?,
        };
        derived.note_inverted(edit, (head, key), inverted)?;
        derived.note(head, key, before, after)
    }

    fn apply(&mut self, found: Found, write: &Write, since: Lsn) -> Attempt<()> {
        let found = self
            .edit
            .upgraded(self.table, self.key, found, self.chains)?;
        match (write, found.rank) {
            (Write::Put { row, .. }, Err(rank)) => self.insert(&found, rank, row),
            (Write::Put { row, new: false }, Ok(rank)) => self.replace(&found, rank, row),
            (Write::Update { changes, spill }, Ok(rank)) => {
                if spill.is_empty() {
                    return self.update(&found, rank, changes);
                }
                let mut stored = Vec::with_capacity(changes.len());
                for (column, value) in changes {
                    if !spill.contains(column) {
                        stored.push((*column, value.clone()));
                    } else if self
                        .reusable_overflow(&found, rank, *column, value)?
                        .is_none()
                    {
                        stored.push((*column, self.store(value)?));
                    }
                }
                self.update(&found, rank, &stored)
            }
            (Write::Delete, Ok(rank)) => self.delete(&found, rank),
            // The transaction wrote and then deleted a row that was never stored.
            (Write::Delete, Err(_)) => Ok(()),
            (Write::Put { new: true, .. }, Ok(_)) | (Write::Update { .. }, Err(_)) => {
                Err(self.conflict(since, found.seen))
            }
        }
    }

    fn conflict(&self, snapshot: Lsn, by: Lsn) -> Stop {
        let by = by.min(self.edit.at);
        self.table.write_conflict(self.key, snapshot, by).into()
    }

    pub fn insert(&mut self, found: &Found, rank: usize, row: &Row) -> Attempt<()> {
        self.edit.count(self.table.id, 1);
        match row {
            Row::Inline(bytes) => self
                .edit
                .insert_at(self.table, self.key, found, rank, bytes),
            Row::Overflowing { values, spill } => {
                let values = self.with_overflow_stored(values, spill, None)?;
                let bytes = encode_row(&self.table.schema, &values);
                self.edit
                    .insert_at(self.table, self.key, found, rank, &bytes)
            }
        }
    }

    /// Replaces an existing row, logging only the columns that differ.
    pub fn replace(&mut self, found: &Found, rank: usize, row: &Row) -> Attempt<()> {
        let stored;
        let bytes;
        let values: Vec<ValueRef<'_>> = match row {
            Row::Inline(inline) => {
                bytes = inline;
                let read = read_row(&self.table.schema, bytes).collect::<Result<_, _>>();
                read.map_err(|source| PageError::Row {
                    page: found.leaf,
                    source,
                })?
            }
            Row::Overflowing { values, spill } => {
                stored = self.with_overflow_stored(values, spill, Some((found, rank)))?;
                stored.iter().map(Value::as_ref).collect()
            }
        };
        let mut changes = Vec::new();
        {
            let page = self.edit.page(found.leaf)?;
            let leaf = LeafRef::new(&page)?;
            for (column, value) in values.into_iter().enumerate() {
                if !self.table.is_kept_in_key(column)
                    && !leaf.value_at(rank, column).is_identical(value)
                {
                    changes.push((column as u16, value.to_owned()));
                }
            }
        }
        self.update(found, rank, &changes)
    }

    fn update(&mut self, found: &Found, rank: usize, changes: &[(u16, Value)]) -> Attempt<()> {
        if changes.is_empty() {
            // A write of the same values still conflicts with others. Raise the leaf's LSN, because a transaction checks
            // for a conflict only if the leaf is newer than its snapshot.
            let is_changed = matches!(self.edit.work.page(found.leaf)?, PageRef::Draft(_));
            return match is_changed {
                true => Ok(()),
                false => self.edit.work.touch_leaf(found.leaf),
            };
        }
        let columns = changes.iter().map(|(column, _)| usize::from(*column));
        let dropped = self.edit.overflows(found, rank, columns)?;
        let bytes = encode_changes(&self.table.schema, changes);
        // A float in the key can change its sign, and no record updates a column of the key.
        match changes.iter().any(|(column, _)| self.table.is_key(*column)) {
            true => self
                .edit
                .rewrite_at(self.table, self.key, found, rank, &bytes)?,
            false => self
                .edit
                .update_at(self.table, self.key, found, rank, &bytes)?,
        }
        self.edit.free_values(dropped, self.chains)
    }

    pub fn delete(&mut self, found: &Found, rank: usize) -> Attempt<()> {
        let columns = 0..self.table.schema.columns().len();
        let dropped = self.edit.overflows(found, rank, columns)?;
        self.edit.delete_at(self.table, found, rank)?;
        self.edit.count(self.table.id, -1);
        self.edit.free_values(dropped, self.chains)
    }

    /// Moves the values of the `spill` columns to overflow pages. A value that the `old` row already has keeps its
    /// chain.
    fn with_overflow_stored(
        &mut self,
        values: &[Value],
        spill: &[u16],
        old: Option<(&Found, usize)>,
    ) -> Attempt<Vec<Value>> {
        let stored = |(column, value): (u16, &Value)| {
            if !spill.contains(&column) {
                return Ok(value.clone());
            }
            if let Some((found, rank)) = old
                && let Some(reference) = self.reusable_overflow(found, rank, column, value)?
            {
                return Ok(Value::Overflow(reference));
            }
            self.store(value)
        };
        (0..).zip(values).map(stored).collect()
    }

    /// The column's existing overflow reference, if its content equals `value`.
    fn reusable_overflow(
        &mut self,
        found: &Found,
        rank: usize,
        column: u16,
        value: &Value,
    ) -> Attempt<Option<OverflowRef>> {
        let old = self
            .edit
            .overflows(found, rank, [usize::from(column)])?
            .pop();
        let Some((old, bytes)) = old.zip(var_bytes(value.as_ref())) else {
            return Ok(None);
        };
        Ok(self.edit.holds(old, bytes, self.chains)?.then_some(old))
    }

    fn store(&mut self, value: &Value) -> Attempt<Value> {
        let Some(bytes) = var_bytes(value.as_ref()) else {
            return Ok(value.clone());
        };
        let stored = self.edit.store_value(self.table.id, self.table.root, bytes);
        stored.map(Value::Overflow)
    }
}
