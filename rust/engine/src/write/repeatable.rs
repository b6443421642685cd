//! InnoDB's REPEATABLE READ: a transaction writes at READ COMMITTED, and its plain reads return to one snapshot.
//!
//! The write buffer holds an update as a delta against the latest version of the row. If the read snapshot has an older
//! version, that delta and its index entries do not apply there. So before such a read, the delta is replaced with the
//! whole row.
//!
//! That replacement is called *reconciling* the change.

use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, Value};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::index::buffered::entry_write;
use crate::pool::read_points::ReadPoint;
use crate::schema::table::Table;
use crate::storage::btree::descend;
use crate::storage::overflow::long_value;
use crate::storage::row::RowView;
use crate::txn::unreconciled::Unreconciled;
use crate::txn::{EntryWrites, Snapshot, Txn, Write};
use crate::write::buffered_row;

impl<V: Volume> Engine<V> {
    /// Begins an operation that only reads, at the snapshot of the transaction's first such operation.
    ///
    /// The transaction is at READ COMMITTED. [`Engine::begin_statement`] must come before its next write or its commit.
    pub fn begin_repeatable_read(&self, txn: &mut Txn) -> Attempt<()> {
        let Some(repeatable_point) = txn.repeatable_point.clone() else {
            self.begin_statement(txn);
            (txn.repeatable_point, txn.writes.unreconciled) =
                (Some(txn.point.clone()), Some(Unreconciled::default()));
            return Ok(());
        };
        // Take the set, so that the writes of the reconciliation do not add to it.
        let mut unreconciled = txn.writes.unreconciled.take().unwrap_or_default();
        let done = self.reconcile_all(txn, &repeatable_point, &mut unreconciled);
        txn.writes.unreconciled = Some(unreconciled);
        done?;
        txn.point = repeatable_point;
        Ok(())
    }

    /// Reads at the snapshot of the plain reads, within a statement that locks or changes the newest rows.
    ///
    /// Without such a snapshot it reads the present one, because the statement may yet wait for a lock and read again.
    /// [`Txn::keep_plain_read`] must then follow the statement.
    pub fn read_plain<T>(
        &self,
        txn: &mut Txn,
        read: impl FnOnce(&Txn) -> Attempt<T>,
    ) -> Attempt<T> {
        let present = txn.point.clone();
        if txn.repeatable_point.is_none() {
            txn.last_plain_read = Some(present);
            return read(txn);
        }
        let frozen = txn.read_frozen(None);
        let begun = self.begin_repeatable_read(txn);
        txn.read_frozen(frozen);
        let found = begun.and_then(|()| read(txn));
        txn.point = present;
        found
    }

    /// Reads a table. If the transaction has created it since the snapshot of its plain reads, its pages exist only at a
    /// later one. Nobody else can have changed it.
    #[inline]
    pub fn read_in_view<T>(&self, txn: &mut Txn, table: &Table, read: impl FnOnce(&Txn) -> T) -> T {
        let needs_newest = txn.repeatable_point.is_some() && table.is_draft();
        let snapshot = needs_newest.then(|| txn.point.clone());
        if needs_newest {
            self.refresh_snapshot(txn);
        }
        let found = read(txn);
        if let Some(snapshot) = snapshot {
            txn.point = snapshot;
        }
        found
    }

    /// Reconciles the changes in `unreconciled`, and removes them from it. A retry resumes where it stopped.
    fn reconcile_all(
        &self,
        txn: &mut Txn,
        repeatable_point: &ReadPoint,
        unreconciled: &mut Unreconciled,
    ) -> Attempt<()> {
        while let Some((tree, key)) = unreconciled.next(&txn.writes)? {
            // Reconcile against the latest state. The read point may still be the old snapshot, if a rollback to a
            // savepoint restored this change after a read.
            self.refresh_snapshot(txn);
            if let Some(table) = txn
                .writes
                .table(tree)
                .filter(|it| it.index_of.is_none())
                .cloned()
            {
                self.reconcile(txn, repeatable_point, &table, &key)?;
            }
            unreconciled.remove_next();
        }
        Ok(())
    }

    /// Replaces a buffered change with the whole row and its index entries, if `repeatable_point` has another version
    /// of the row.
    fn reconcile(
        &self,
        txn: &mut Txn,
        repeatable_point: &ReadPoint,
        table: &Arc<Table>,
        key: &KeyBuf,
    ) -> Attempt<()> {
        let is_relative = matches!(
            txn.writes.get(table, key)?.as_deref(),
            Some(Write::Update { .. } | Write::Put { new: false, .. })
        );
        // Skip a table that was created or altered after the snapshot. Once it has buffered changes, it cannot be read
        // at that snapshot at all.
        if !is_relative || table.since > repeatable_point.at {
            return Ok(());
        }
        if !self.differs_at(txn, table, key, repeatable_point)? {
            return Ok(());
        }
        let Some(row) = self.current(txn, table, key)? else {
            return Ok(());
        };
        let mut entries = EntryWrites::default();
        for index in &table.indexes {
            let own = self.entries_of(txn, table, index, &row)?.into_iter();
            entries
                .writes
                .extend(own.map(|entry| entry_write(index, entry)));
        }
        let mut values = row.values()?;
        for (column, value) in (0..).zip(&mut values) {
            if let Value::Overflow(reference) = value {
                *value = long_value(&self.view_of(&txn.point), table, column, *reference)?;
            }
        }
        let row = buffered_row(table, key, values, self.geometry.page_bytes)?;
        self.spill_if_full(txn)?;
        let limits = self.limits_of(txn);
        txn.writes
            .put(table, key.clone(), Write::Put { row, new: false }, limits)?;
        self.put_entries(txn, entries)
    }

    /// Whether the snapshot of the plain reads has a row with a key. Deleting a newer row must then hide that one too.
    pub(super) fn is_in_repeatable_read(
        &self,
        txn: &Txn,
        table: &Table,
        key: &[u8],
    ) -> Attempt<bool> {
        match &txn.repeatable_point {
            Some(point)
                if table.since <= point.at && !table.is_draft() && point.at < txn.snapshot() =>
            {
                Ok(self.look_up_at(point, table, key)?.is_some())
            }
            _ => Ok(false),
        }
    }

    /// Whether others may have changed a row between an earlier snapshot of the transaction and its present one.
    pub fn may_have_changed(
        &self,
        txn: &Txn,
        table: &Table,
        key: &[u8],
        since: &Snapshot,
    ) -> Attempt<bool> {
        if since.at() == txn.snapshot() || txn.has_drafted(table) {
            return Ok(false);
        }
        self.locked_at(txn, table)?;
        self.differs_at(txn, table, key, &since.0)
    }

    fn differs_at(
        &self,
        txn: &Txn,
        table: &Table,
        key: &[u8],
        earlier: &ReadPoint,
    ) -> Attempt<bool> {
        let values_at = |point| {
            self.look_up_at(point, table, key)?
                .as_ref()
                .map(RowView::values)
                .transpose()
        };
        let (old, newest) = (values_at(earlier)?, values_at(&txn.point)?);
        // Equal overflow references do not prove equal values, because the pages may have been reused. So also check
        // whether the leaf has changed.
        let has_overflow = newest
            .iter()
            .flatten()
            .any(|value| matches!(value, Value::Overflow(_)));
        Ok(old != newest || has_overflow && self.leaf_has_changed(txn, table, key, earlier.at)?)
    }

    fn leaf_has_changed(&self, txn: &Txn, table: &Table, key: &[u8], since: Lsn) -> Attempt<bool> {
        let mut newest = Lsn::NONE;
        descend(&self.view_of(&txn.point), table, key, &mut newest)?;
        Ok(newest > since)
    }
}
