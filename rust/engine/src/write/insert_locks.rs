//! A writer's side of range locks: before it adds keys to a table or an index, it takes an insert lock on them, which
//! waits for the transactions that have searched their ranges (`locks::ranges`).
//!
//! The insert lock precedes the locks of the new row and of its unique values. Otherwise a transaction that has found a
//! key missing, and then inserts it, would deadlock with a writer that waits to insert the same key.

use aurora_page::{KeyBuf, Value};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, Stop};
use crate::lock_wait::LockName;
use crate::locks::{Acquisition, KeyRange, LockMode, LockWaitPolicy, RangeLock, key_lock};
use crate::schema::table::Table;
use crate::txn::{EntryWrites, Txn, Write};

/// After so many rows, a transaction asks for one insert lock on the whole table, which saves it all further requests. It
/// gets that only while no other transaction has a gap lock there.
const EXACT_ROWS_MAX: usize = 64;
/// The same for a transaction of MySQL's dialect. Two of these would deadlock if each then searched the table.
const MYSQL_EXACT_ROWS_MAX: usize = 32 << 10;
/// After so many rows it waits for the whole table, which bounds the memory of its locks.
const LISTED_ROWS_MAX: usize = 1 << 20;

impl<V: Volume> Engine<V> {
    /// Takes the insert lock for a whole row. A follower's request also asks for the row's lock in `mode`.
    pub(super) fn lock_new_row(
        &self,
        txn: &mut Txn,
        table: &Table,
        (key, row): (&KeyBuf, &[Value]),
        mode: LockMode,
    ) -> Attempt<()> {
        if self.may_add_any_key(txn, table, 1)? {
            return Ok(());
        }
        let mut keys = Vec::with_capacity(1 + table.indexes.len());
        self.list_keys(table, key, row, &mut keys)?;
        self.take_insert_lock(txn, table, keys, (std::iter::once(key), mode))
    }

    /// Takes the insert lock on all keys of a table, as a bulk load does before it commits.
    pub fn lock_all_new_keys(&self, txn: &mut Txn, table: &Table) -> Attempt<()> {
        self.may_add_any_key(txn, table, LISTED_ROWS_MAX + 1)
            .map(drop)
    }

    /// Takes the insert lock for the index entries that a change of a row adds.
    #[inline]
    pub(super) fn lock_added_keys(
        &self,
        txn: &mut Txn,
        table: &Table,
        entries: &EntryWrites,
    ) -> Attempt<()> {
        if entries.writes.is_empty() {
            return Ok(());
        }
        let is_ordered = |tree: &Table| {
            let mut indexes = table.indexes.iter();
            indexes.any(|index| index.tree.id == tree.id && index.is_ordered())
        };
        let added = (entries.writes.iter())
            .filter(|(tree, _, write)| !matches!(write, Write::Delete) && is_ordered(tree))
            .map(|(tree, key, _)| KeyRange::of_key(tree.id, key));
        self.lock_new_keys(txn, table, added)
    }

    /// Takes the insert lock for some keys of one row, unless the transaction's last one has them.
    pub(super) fn lock_new_keys(
        &self,
        txn: &mut Txn,
        table: &Table,
        keys: impl Iterator<Item = KeyRange> + Clone,
    ) -> Attempt<()> {
        let last = (txn.locks.inserts.last.as_ref()).filter(|last| last.table == table.id);
        let is_locked = |key: KeyRange| last.is_some_and(|last| last.overlaps(&key));
        if keys.clone().all(is_locked) || self.may_add_any_key(txn, table, 1)? {
            return Ok(());
        }
        let no_rows = (std::iter::empty(), LockMode::Exclusive);
        self.take_insert_lock(txn, table, keys.collect(), no_rows)
    }

    /// Appends the keys that a row has in its table and in the ordered indexes.
    pub(super) fn list_keys(
        &self,
        table: &Table,
        key: &[u8],
        row: &[Value],
        keys: &mut Vec<KeyRange>,
    ) -> Attempt<()> {
        keys.push(KeyRange::of_key(table.id, key));
        for index in table.indexes.iter().filter(|index| index.is_ordered()) {
            let value = |column: u16| Ok(row[usize::from(column)].clone());
            match index.entry(table, self.geometry.page_bytes, value) {
                Ok(entry) => keys.extend(entry.map(|of| KeyRange::of_key(index.tree.id, &of.key))),
                // The write itself reports it, after the faults that come first.
                Err(Stop::Failed(_)) => {}
                Err(stop) => return Err(stop),
            }
        }
        Ok(())
    }

    /// Whether the transaction needs no insert locks for further `rows`, because it holds one on the whole table.
    pub(super) fn may_add_any_key(
        &self,
        txn: &mut Txn,
        table: &Table,
        rows: usize,
    ) -> Attempt<bool> {
        let inserts = &txn.locks.inserts;
        if inserts.whole_tables.contains(&table.id) || txn.has_drafted_exclusively(table) {
            return Ok(true);
        }
        let exact_max = match txn.deferred.waits_for_foreign_keys {
            true => MYSQL_EXACT_ROWS_MAX,
            false => EXACT_ROWS_MAX,
        };
        let (rows, refused_at) = (inserts.rows + rows, inserts.refused_at);
        if rows <= refused_at + exact_max {
            return Ok(false);
        }
        let waiting = match rows > LISTED_ROWS_MAX {
            true => LockWaitPolicy::Wait,
            false => LockWaitPolicy::Skip,
        };
        let lock = RangeLock::new(txn.id(), table.id, LockMode::Insert, None);
        let name = || LockName {
            table: table.name.clone(),
            key: String::new(),
        };
        txn.locks.offer(&lock, std::iter::empty());
        let taken = self.lock_in(txn, table, (LockMode::Write, lock.spec), waiting, &name)?;
        match taken {
            Acquisition::Skipped => txn.locks.inserts.refused_at = rows,
            _ => txn.locks.inserts.whole_tables.push(table.id),
        }
        Ok(taken != Acquisition::Skipped)
    }

    /// Takes an insert lock. A follower's request also asks for the locks of `rows`, which saves a round trip.
    pub(super) fn take_insert_lock<'k>(
        &self,
        txn: &mut Txn,
        table: &Table,
        keys: Vec<KeyRange>,
        (rows, mode): (impl ExactSizeIterator<Item = &'k KeyBuf>, LockMode),
    ) -> Attempt<()> {
        let (count, first) = (rows.len().max(1), keys.first().cloned());
        let name = || LockName {
            table: table.name.clone(),
            key: match &first {
                Some(key) if key.tree == table.id => table.show_key(&key.low),
                _ => "of an index".to_owned(),
            },
        };
        let lock = RangeLock::new(txn.id(), table.id, LockMode::Insert, Some(keys));
        txn.locks
            .offer(&lock, rows.map(|key| key_lock(table.id, key, mode)));
        let wanted = (LockMode::Write, lock.spec);
        if self.lock_in(txn, table, wanted, LockWaitPolicy::Wait, &name)? == Acquisition::Acquired {
            txn.locks.inserts.rows += count;
        }
        txn.locks.inserts.last = Some(lock);
        Ok(())
    }
}
