//! Buffers index entries for a transaction's own writes, so that its index reads see them.
//!
//! For an existing index, the entries serve only the transaction's own reads and checks, and the commit derives them
//! again from the latest rows. For an index that the transaction itself created, the commit applies them as they are.
//!
//! The first change of a stored row does not buffer the removal of its entries, which would be most of the work of a
//! large `DELETE`. So a reader of an index checks each entry against its row, if the transaction has changed that row.
//! The exception is a table that the transaction has locked for schema changes: there, removals are always buffered.
//! So are those of an inverted index, because their number decides whether the transaction must spill.

use std::ops::Bound;
use std::sync::Arc;

use aurora_page::{KeyBuf, Value, ValueRef, encode_row};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, Stop};
use crate::index::maintain::indexed_value;
use crate::locks::LockWaitPolicy;
use crate::read::cursor::RangeSpec;
use crate::read::merged;
use crate::schema::definition::IndexKind;
use crate::schema::index::{Entry, Index};
use crate::schema::inverted::{entry_prefix, push_key, remove_common};
use crate::schema::table::Table;
use crate::storage::row::RowView;
use crate::txn::deferred::Violation;
use crate::txn::inserted_keys::RowKeys;
use crate::txn::{EntryWrites, Isolation, Row, StaleEntries, Txn, Write};

/// The number of index entries that a long search reads in one batch.
pub(crate) const ENTRIES_AT_ONCE: usize = 4096;

/// Unique index entries that collided with another row when they were added. The rows of a batch may swap values, so
/// these are checked again at the end of the batch.
pub(crate) type UniqueCollisions = Vec<(Arc<Index>, Entry)>;

impl<V: Volume> Engine<V> {
    /// Derives the index changes of a row write. Checks constraints and uniqueness against the transaction's view.
    pub(crate) fn derive_entry_writes(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        key: &[u8],
        write: &Write,
    ) -> Attempt<EntryWrites> {
        self.derive_entry_writes_with(txn, table, key, write, true, None)
    }

    /// Derives the index changes of a row write, checking foreign keys only if `parents` is set. If `collisions` is
    /// given, a duplicate is recorded there for [`Engine::recheck_collisions`] instead of failing.
    pub(crate) fn derive_entry_writes_with(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        key: &[u8],
        write: &Write,
        parents: bool,
        collisions: Option<&mut UniqueCollisions>,
    ) -> Attempt<EntryWrites> {
        let earlier = txn.writes.get(table, key)?;
        // Buffer removals if the table may have an index created by this transaction, whose buffered entries the commit
        // applies as they are. Also do so if an earlier write of this row may have buffered entries.
        let buffers_removals = txn.has_drafted(table) || earlier.is_some();
        if !buffers_removals
            && matches!(write, Write::Delete)
            && !table.indexes.iter().any(|index| index.is_inverted())
        {
            let has_every_row = |index: &&Arc<Index>| index.filter().is_none();
            let unbuffered = table.indexes.iter().filter(has_every_row).count();
            return Ok(EntryWrites {
                unbuffered,
                ..EntryWrites::default()
            });
        }
        // The transaction holds the row's lock, and has verified that the row is unchanged since its snapshot.
        let before = match &earlier {
            Some(earlier) => self.written(txn, table, key, earlier)?,
            None if matches!(write, Write::Put { new: true, .. }) => None,
            None => self.locked_row(txn, table, key)?,
        };
        self.derive_from(
            txn,
            table,
            (key, write),
            (before, buffers_removals),
            parents,
            collisions,
        )
    }

    /// As [`Engine::derive_entry_writes_with`], for a caller that has read the row as it is `before` the write.
    pub(crate) fn derive_from(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        (key, write): (&[u8], &Write),
        (before, buffers_removals): (Option<RowView>, bool),
        parents: bool,
        mut collisions: Option<&mut UniqueCollisions>,
    ) -> Attempt<EntryWrites> {
        let mut entries = EntryWrites::default();
        // An update includes the row's earlier changes, so it applies to `before` as it does to the stored row.
        let after = merged(table, before.clone(), write)?;
        if let Some(row) = &after {
            if table.checks.iter().any(|check| write.may_violate(check)) {
                self.evaluate_checks(txn, table, row)?;
            }
            if parents {
                self.check_parents(txn, table, key, before.as_ref(), row)?;
            }
        }
        for index in table.indexes.iter().filter(|index| write.may_change(index)) {
            if index.is_inverted() {
                if let (None, Some(row), IndexKind::Inverted) = (&before, &after, index.def.kind)
                    && !txn.has_drafted(table)
                    && !txn.writes.inserted.is_full()
                {
                    self.derive_inserted(txn, (table, index), (key, row), &mut entries)?;
                    continue;
                }
                self.derive_inverted(
                    txn,
                    (table, index),
                    [before.as_ref(), after.as_ref()],
                    &mut entries,
                )?;
                continue;
            }
            let removed = before
                .as_ref()
                .map(|row| self.entry_of(txn, table, index, row));
            let removed = match removed.transpose() {
                // The row predates the index and cannot be indexed, so it has no entry.
                Err(Stop::Failed(error)) if error.leaves_no_entry() => None,
                removed => removed?.flatten(),
            };
            let added = after
                .as_ref()
                .map(|row| self.entry_of(txn, table, index, row))
                .transpose()?
                .flatten();
            if removed.as_ref().map(|entry| &entry.key) == added.as_ref().map(|entry| &entry.key) {
                continue;
            }
            if let Some(added) = &added {
                let same = removed.as_ref().and_then(Entry::unique_prefix);
                let postpone = || {
                    txn.postpone(
                        table,
                        (index.name(), index.def.timing),
                        Violation::Duplicate(added.clone()),
                    )
                };
                if added.unique_prefix() != same
                    && self.has_duplicate(txn, table, index, added)?
                    && !postpone()
                {
                    match &mut collisions {
                        Some(collisions) => collisions.push((index.clone(), added.clone())),
                        None => {
                            let value =
                                |column| Some(after.as_ref()?.value(column).ok()?.to_owned());
                            let shown = index.entry_for_display(added, value);
                            return Err(index
                                .duplicate_key_error(table, &shown, txn.newest_read())
                                .into());
                        }
                    }
                }
            }
            let tree = &index.tree;
            match removed {
                Some(entry) if buffers_removals => {
                    let removal = (tree.clone(), entry.key, Write::Delete);
                    entries.writes.push(removal);
                }
                Some(_) => entries.unbuffered += 1,
                None => {}
            }
            entries
                .writes
                .extend(added.map(|entry| entry_write(index, entry)));
        }
        Ok(entries)
    }

    /// Appends the keys of a new row in an inverted index.
    #[inline(never)]
    fn derive_inserted(
        &self,
        txn: &Txn,
        (table, index): (&Table, &Index),
        (key, row): (&[u8], &RowView),
        entries: &mut EntryWrites,
    ) -> Attempt<()> {
        let (view, mut prefixes, mut longest) =
            (self.view_of(&txn.point), Vec::with_capacity(256), 0_usize);
        let mut value =
            |column: u16| indexed_value(&view, table, index, column, row.value(column.into())?);
        index.visit_keys(table, &mut value, &mut |stored| {
            let prefix = entry_prefix(stored);
            longest = longest.max(prefix.len() + key.len());
            push_key(&mut prefixes, &prefix);
            entries.unbuffered += 1;
        })?;
        entries.inserted.push(RowKeys {
            table: table.id,
            tree: index.tree.id,
            row: KeyBuf::from_slice(key),
            prefixes,
        });
        index.check_key_length(table, self.geometry.page_bytes, longest)
    }

    /// Appends the changes of an inverted index between two versions of a row.
    #[inline(never)]
    fn derive_inverted(
        &self,
        txn: &Txn,
        (table, index): (&Table, &Index),
        [before, after]: [Option<&RowView>; 2],
        entries: &mut EntryWrites,
    ) -> Attempt<()> {
        let of = |row: Option<&RowView>| {
            row.map_or(Ok(Vec::new()), |row| {
                self.entries_of(txn, table, index, row)
            })
        };
        let mut old = match of(before) {
            Err(Stop::Failed(error)) if error.leaves_no_entry() => Vec::new(),
            old => old?,
        };
        let mut new = of(after)?;
        remove_common(&mut old, &mut new);
        let removal = |entry: Entry| (index.tree.clone(), entry.key, Write::Delete);
        entries.writes.extend(old.into_iter().map(removal));
        entries
            .writes
            .extend(new.into_iter().map(|entry| entry_write(index, entry)));
        Ok(())
    }

    /// The entries of a row in an index of any kind.
    pub(crate) fn entries_of(
        &self,
        txn: &Txn,
        table: &Table,
        index: &Index,
        row: &RowView,
    ) -> Attempt<Vec<Entry>> {
        let view = self.view_of(&txn.point);
        let mut value =
            |column: u16| indexed_value(&view, table, index, column, row.value(column.into())?);
        index.entries(table, self.geometry.page_bytes, &mut value)
    }

    /// At READ COMMITTED, locks a value of a unique index: waits for any transaction that is writing it, and blocks
    /// others from writing it.
    pub fn lock_unique_value(&self, txn: &mut Txn, index: &Index, value: &[u8]) -> Attempt<()> {
        if txn.isolation == Isolation::ReadCommitted {
            self.lock(txn, &index.tree, value, LockWaitPolicy::Wait)?;
            self.refresh_snapshot(txn);
        }
        Ok(())
    }

    /// Adds the entries to the write buffer. The caller has checked the size limits.
    pub(crate) fn put_entries(&self, txn: &mut Txn, entries: EntryWrites) -> Attempt<()> {
        txn.writes.unbuffered += entries.unbuffered;
        for keys in entries.inserted {
            txn.writes.inserted.add(keys);
        }
        for (tree, key, write) in entries.writes {
            txn.writes.put(&tree, key, write, (u64::MAX, u64::MAX))?;
        }
        Ok(())
    }

    #[inline(never)]
    pub(crate) fn entry_of(
        &self,
        txn: &Txn,
        table: &Table,
        index: &Index,
        row: &RowView,
    ) -> Attempt<Option<Entry>> {
        let view = self.view_of(&txn.point);
        let value = |column: u16| -> Attempt<Value> {
            let value: ValueRef<'_> = row.value(usize::from(column))?;
            indexed_value(&view, table, index, column, value)
        };
        index.entry(table, self.geometry.page_bytes, value)
    }

    /// Checks, at the end of a batch, that a unique value that collided earlier now belongs to only one row.
    pub(crate) fn recheck_collisions(
        &self,
        txn: &Txn,
        table: &Table,
        index: &Index,
        entry: &Entry,
    ) -> Attempt<()> {
        match self.has_duplicate(txn, table, index, entry)? {
            true => Err(index
                .duplicate_key_error(table, entry, txn.newest_read())
                .into()),
            false => Ok(()),
        }
    }

    /// Whether another visible row has the entry's unique values. If the index is not readable at the snapshot, the
    /// check is left to the commit.
    #[inline(never)]
    fn has_duplicate(
        &self,
        txn: &Txn,
        table: &Table,
        index: &Index,
        entry: &Entry,
    ) -> Attempt<bool> {
        let Some(prefix) = entry.unique_prefix() else {
            return Ok(false);
        };
        if !index.is_readable(txn.snapshot()) {
            return Ok(false);
        }
        match &self.first_rows(txn, (table, index), prefix, 2)?[..] {
            [] => Ok(false),
            [only] => Ok(*only != index.row_key(table, |at| Ok(entry.values[at].as_ref()))?),
            _ => Ok(true),
        }
    }

    /// Returns the primary key of a row that conflicts with `row` in a unique index or an exclusion constraint.
    pub fn conflicting_row(
        &self,
        txn: &Txn,
        table: &Table,
        index: &Index,
        row: &[Value],
    ) -> Attempt<Option<KeyBuf>> {
        self.check_readable(txn, table, index)?;
        if index.is_exclusion() {
            return self.excluded_by(txn, (table, index), None, &RowView::own(row.to_vec()));
        }
        let entry = self.entry_of(txn, table, index, &RowView::own(row.to_vec()))?;
        let Some(prefix) = entry.as_ref().and_then(Entry::unique_prefix) else {
            return Ok(None);
        };
        Ok(self.first_rows(txn, (table, index), prefix, 1)?.pop())
    }

    /// Returns the primary keys of up to `most` rows whose index entries begin with `prefix`, as the transaction sees
    /// them.
    pub(crate) fn first_rows(
        &self,
        txn: &Txn,
        of: (&Table, &Index),
        prefix: &[u8],
        most: usize,
    ) -> Attempt<Vec<KeyBuf>> {
        self.first_rows_in(
            txn,
            of,
            &RangeSpec::prefix(KeyBuf::from_slice(prefix)),
            most,
        )
    }

    /// As [`Engine::first_rows`], for the entries in a range.
    #[inline(never)]
    pub(crate) fn first_rows_in(
        &self,
        txn: &Txn,
        (table, index): (&Table, &Index),
        range: &RangeSpec,
        most: usize,
    ) -> Attempt<Vec<KeyBuf>> {
        let (mut keys, mut after, mut limit) = (Vec::new(), None, most);
        loop {
            after = self.append_rows_in(
                txn,
                (table, index),
                (range, after.as_ref()),
                limit,
                &mut keys,
            )?;
            if after.is_none() || keys.len() >= most {
                keys.truncate(most);
                return Ok(keys);
            }
            if keys.is_empty()
                && let Some(after) = &mut after
            {
                skip_known_stale(txn, index, range, after);
            }
            limit = limit.saturating_mul(4).min(ENTRIES_AT_ONCE);
        }
    }

    /// Reads up to `limit` entries of an ascending range that follow the entry `after`, and appends the primary keys of
    /// the rows that still match their entries. Returns the last entry if it has reached the limit.
    pub(crate) fn append_rows_in(
        &self,
        txn: &Txn,
        (table, index): (&Table, &Index),
        (range, after): (&RangeSpec, Option<&KeyBuf>),
        mut limit: usize,
        keys: &mut Vec<KeyBuf>,
    ) -> Attempt<Option<KeyBuf>> {
        let low = after.map_or_else(|| range.low.clone(), |key| Bound::Excluded(key.clone()));
        let spec = RangeSpec {
            limit: Some(limit),
            ..RangeSpec::between([low, range.high.clone()])
        };
        let mut cursor = self.range(txn, &index.tree, spec)?;
        while let Some(block) = cursor.next_block(self)? {
            for entry in block.rows()? {
                let key = index.row_key(table, |at| entry.value(at))?;
                if self.is_current(txn, (table, index), &key, &entry)? {
                    keys.push(key);
                }
                limit -= 1;
                if limit == 0 {
                    return Ok(Some(index.tree.key_of(&entry.values()?)?));
                }
            }
        }
        Ok(None)
    }

    /// Whether the index entry still matches the row with primary key `key`, after the transaction's own changes.
    fn is_current(
        &self,
        txn: &Txn,
        (table, index): (&Table, &Index),
        key: &[u8],
        entry: &RowView,
    ) -> Attempt<bool> {
        let write = txn.writes.get(table, key)?;
        let Some(write) = write.as_deref().filter(|write| write.may_change(index)) else {
            return Ok(true);
        };
        let values = entry.values()?;
        let found = index.tree.key_of(&values)?;
        // Derive the new index key without reading the row if possible. The rows of a large update may not be cached,
        // and each cache miss restarts the search.
        if let Write::Update { changes, .. } = write
            && let Some(now) = index.key_after(values, changes)
        {
            return Ok(now == found);
        }
        match self.written(txn, table, key, write)? {
            Some(row) => self.has_entry(txn, (table, index), &row, &found),
            None => Ok(false),
        }
    }

    /// Whether `row` produces the index key `entry`.
    pub(crate) fn has_entry(
        &self,
        txn: &Txn,
        (table, index): (&Table, &Index),
        row: &RowView,
        entry: &KeyBuf,
    ) -> Attempt<bool> {
        let now = self.entry_of(txn, table, index, row)?;
        Ok(now.is_some_and(|now| now.key == *entry))
    }
}

/// The buffered write that adds an entry.
#[inline]
pub(crate) fn entry_write(index: &Index, entry: Entry) -> (Arc<Table>, KeyBuf, Write) {
    let row = Row::Inline(encode_row(&index.tree.schema, &entry.values));
    (
        index.tree.clone(),
        entry.key,
        Write::Put { row, new: false },
    )
}

/// Records that all entries of `range` up to `last` are stale, or moves `last` forward if more are known to be.
///
/// After a transaction has deleted a million children, the check of their parent must pass a million stale entries.
/// Without this, each cache miss would restart that search.
fn skip_known_stale(txn: &Txn, index: &Index, range: &RangeSpec, last: &mut KeyBuf) {
    if txn.writes.reads_frozen() {
        return;
    }
    let search = (
        index.tree.id,
        range.low.clone(),
        txn.snapshot(),
        txn.edits(),
    );
    match &mut *txn.stale_entries.lock() {
        Some(known) if known.search == search && known.last > *last => last.clone_from(&known.last),
        known => {
            *known = Some(Box::new(StaleEntries {
                search,
                last: last.clone(),
            }))
        }
    }
}
