//! Reads: point lookups here; range cursors, prefetching and locking reads in the submodules.

pub(crate) mod cursor;
mod estimate;
pub(crate) mod leaf_walk;
pub(crate) mod locking;
mod own_changes;
pub(crate) mod prefetch;
pub(crate) mod range_locking;
pub(crate) mod row_walk;
mod table_locks;
mod versions;

use std::sync::Arc;

use aurora_page::{
    InnerRef, KeyBuf, LeafRef, Lsn, OverflowRef, Page, PageKind, Value, decode_row, find_rows,
};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, Stop};
use crate::pool::read_points::ReadPoint;
use crate::schema::table::Table;
use crate::storage::btree::{corrupt_row, descend, descend_from, tree_page};
use crate::storage::edit::View;
use crate::storage::overflow::{OverflowReader, long_value};
use crate::storage::row::{RowView, slot_of};
use crate::txn::last_lookup::LastLookup;
use crate::txn::{Row, Txn, Write};

impl<V: Volume> Engine<V> {
    /// The row with this key, as the transaction sees it: its own changes included.
    #[inline]
    pub fn get(&self, txn: &Txn, table: &Arc<Table>, key: &[u8]) -> Attempt<Option<RowView>> {
        txn.check_open("get")?;
        self.check_definition_in(txn, table)?;
        txn.freeze_snapshot();
        match txn.writes.get(table, key)?.as_deref() {
            None => self.stored(txn, table, key),
            Some(write) => {
                let base = match write {
                    Write::Update { .. } => self.stored(txn, table, key)?,
                    _ => None,
                };
                merged(table, base, write)
            }
        }
    }

    /// Whether the transaction has inserted a row, or has changed any of these columns of it.
    pub fn has_changed_columns(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        key: &[u8],
        columns: &[u16],
    ) -> Attempt<bool> {
        match txn.writes.get(table, key)?.as_deref() {
            None => return Ok(false),
            Some(Write::Update { changes, .. }) => {
                return Ok(changes.iter().any(|(at, _)| columns.contains(at)));
            }
            Some(_) => {}
        }
        let (Some(old), Some(new)) = (self.stored(txn, table, key)?, self.get(txn, table, key)?)
        else {
            return Ok(true);
        };
        let (mut old, new) = (old.values()?, new.values()?);
        for column in columns {
            let at = usize::from(*column);
            if let Value::Overflow(reference) = old[at] {
                old[at] = long_value(&self.view_of(&txn.point), table, *column, reference)?;
            }
            if old[at] != new[at] {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Reads the latest durable version of a row [15], without a transaction.
    ///
    /// This skips opening a read point, which is most of a short transaction's cost. So nothing protects the page
    /// version that a [`Stop`] requests from garbage collection. On a `Stop`, the caller must fall back to a
    /// transaction.
    #[inline]
    pub fn get_readable(&self, table: &Table, key: &[u8]) -> Attempt<Option<RowView>> {
        let view = self.view(self.readable());
        self.check_definition(table, view.at)?;
        let page = view.leaf_or_excerpt(table, key, &mut Lsn::default())?;
        RowView::in_leaf(table, page, key)
    }

    /// Looks up `keys` in order and appends the rows to `found`. A retry after a `Stop` resumes after the rows already
    /// found, so only one root-to-leaf path needs to be cached at a time.
    pub fn get_many(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        keys: &[KeyBuf],
        found: &mut Vec<Option<RowView>>,
    ) -> Attempt<()> {
        txn.freeze_snapshot();
        self.get_many_at(txn, &txn.point, table, keys, found)
    }

    /// As [`Engine::get_many`], at a possibly earlier read point of the transaction, such as that of an open cursor.
    pub(crate) fn get_many_at(
        &self,
        txn: &Txn,
        point: &ReadPoint,
        table: &Arc<Table>,
        keys: &[KeyBuf],
        found: &mut Vec<Option<RowView>>,
    ) -> Attempt<()> {
        txn.check_open("get_many")?;
        self.check_definition_in(txn, table)?;
        let keys = keys.get(found.len()..).unwrap_or_default();
        if let Some(reads) = &txn.reads {
            keys.iter().for_each(|key| reads.note_key(table, key));
        }
        if txn.writes.table(table.id).is_some() {
            for key in keys {
                found.push(match txn.writes.get(table, key)?.as_deref() {
                    Some(_) => self.get(txn, table, key)?,
                    None => self.look_up_at(point, table, key)?,
                });
            }
            return Ok(());
        }
        // Work in phases, each a tight loop over all keys, so that their CPU cache misses overlap.
        let view = self.view_of(point);
        let mut newest = Lsn::NONE;
        let mut pages = Vec::with_capacity(keys.len());
        let stopped = leaves_of((&view, txn), table, keys, &mut newest, &mut pages);
        point.note(newest);
        let mut leaves = Vec::with_capacity(pages.len());
        for page in &pages {
            leaves.push(LeafRef::new(page)?);
        }
        let slots = find_rows(&leaves, keys);
        found.reserve(slots.len());
        for (page, slot) in pages.into_iter().zip(slots) {
            let row = slot.map(|slot| RowView::of(table, page, slot));
            found.push(row.transpose()?);
        }
        stopped
    }

    /// Reads a row at the transaction's snapshot, and adds its key to the read set.
    #[inline]
    fn stored(&self, txn: &Txn, table: &Arc<Table>, key: &[u8]) -> Attempt<Option<RowView>> {
        if let Some(reads) = &txn.reads {
            reads.note_key(table, key);
        }
        if !txn.reads_excerpts() {
            return self.look_up_at(&txn.point, table, key);
        }
        let (view, mut newest) = (self.view_of(&txn.point), Lsn::NONE);
        let page = view.leaf_or_excerpt(table, key, &mut newest)?;
        txn.point.note(newest);
        RowView::in_leaf(table, page, key)
    }

    /// The row as it is at the transaction's snapshot. The steps of one write each ask for it, so the last answer is
    /// remembered.
    #[inline(never)]
    pub(crate) fn look_up(&self, txn: &Txn, table: &Table, key: &[u8]) -> Attempt<Option<RowView>> {
        let place = (table.id, txn.snapshot());
        let known = txn.last_lookup.lock().answer(place, key);
        let (found, newest) = match known.filter(|_| txn.branch == self.branch()) {
            Some(answer) => answer,
            None => {
                let (view, mut newest) = (self.view_of(&txn.point), Lsn::NONE);
                let page = descend(&view, table, key, &mut newest)?;
                let answer = (slot_of(&page, key)?.map(|slot| (page, slot)), newest);
                *txn.last_lookup.lock() = LastLookup::new(place, key, &answer);
                answer
            }
        };
        txn.point.note(newest);
        (found.map(|(page, slot)| RowView::of(table, page, slot))).transpose()
    }

    #[inline]
    pub(crate) fn look_up_at(
        &self,
        point: &ReadPoint,
        table: &Table,
        key: &[u8],
    ) -> Attempt<Option<RowView>> {
        let view = self.view_of(point);
        let mut newest = Lsn::NONE;
        let page = descend(&view, table, key, &mut newest)?;
        point.note(newest);
        RowView::in_leaf(table, page, key)
    }

    /// Reads an overflow value at a read point at which a row refers to it. Each call starts over, so keep an
    /// [`OverflowReader`] for values that may exceed the cache.
    pub fn read_overflow(&self, at: Lsn, reference: OverflowRef) -> Attempt<Vec<u8>> {
        self.resume_overflow_read(&mut OverflowReader::new(reference, at))
    }

    /// Resumes reading an overflow value.
    pub fn resume_overflow_read(&self, reader: &mut OverflowReader) -> Attempt<Vec<u8>> {
        reader.read(&self.pool, self.volume.fetchable())
    }
}

/// Appends the leaf for each of `keys` to `leaves`, or an excerpt of it, stopping at the first cache miss. Looks up the
/// root only once.
pub(crate) fn leaves_of(
    (view, txn): (&View<'_>, &Txn),
    table: &Table,
    keys: &[KeyBuf],
    newest: &mut Lsn,
    leaves: &mut Vec<Arc<Page>>,
) -> Attempt<()> {
    table.check_not_dropped(view.at)?;
    let root = tree_page(view, table, table.root)?;
    *newest = (*newest).max(root.lsn());
    let is_inner = root.kind() != PageKind::Leaf;
    let inner = is_inner.then(|| InnerRef::new(&root)).transpose()?;
    // The leaf of which the previous key has read an excerpt.
    let mut excerpted = None;
    for key in keys {
        let child = inner
            .as_ref()
            .map_or(table.root, |inner| inner.child_for(key).1);
        let leaf = match leaves.last() {
            Some(last) if last.id() == child && excerpted.is_none() => Ok(last.clone()),
            _ => descend_from(view, table, child, key, newest),
        };
        leaves.push(match (leaf, excerpted.take()) {
            (Ok(leaf), _) => leaf,
            (Err(stop), _) if !txn.reads_excerpts() => return Err(stop),
            // More keys of this leaf are likely to follow, so the whole page is cheaper.
            (Err(stop @ Stop::NeedPage { page, .. }), Some(last)) if page == last => {
                return Err(stop);
            }
            (Err(stop), _) => {
                let excerpt = view.excerpt_for(stop, (table, key), newest)?;
                excerpted = Some(excerpt.page.id());
                Arc::new(excerpt.page)
            }
        });
    }
    Ok(())
}

/// Applies a buffered write to the stored row `base`.
pub(crate) fn merged(
    table: &Table,
    base: Option<RowView>,
    write: &Write,
) -> Attempt<Option<RowView>> {
    match write {
        Write::Delete => Ok(None),
        Write::Put { row, .. } => Ok(Some(RowView::own(row_values(table, row)?))),
        Write::Update { changes, .. } => {
            let Some(base) = base else { return Ok(None) };
            let mut values = base.values()?;
            for (column, value) in changes {
                values[usize::from(*column)] = value.clone();
            }
            Ok(Some(RowView::own(values)))
        }
    }
}

/// The values of a row in a write buffer.
pub(crate) fn row_values(table: &Table, row: &Row) -> Attempt<Vec<Value>> {
    match row {
        Row::Overflowing { values, .. } => Ok(values.clone()),
        Row::Inline(bytes) => decode_row(&table.schema, bytes).map_err(corrupt_row),
    }
}
