//! Reads: point lookups here; range cursors, prefetching and locking reads in the submodules.

pub(crate) mod cursor;
mod estimate;
pub(crate) mod leaf_walk;
pub(crate) mod locking;
pub(crate) mod prefetch;

use std::sync::Arc;

use aurora_page::{
    InnerRef, KeyBuf, LeafRef, Lsn, OverflowRef, Page, PageKind, Value, decode_row, find_rows,
};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::Attempt;
use crate::pool::read_points::ReadPoint;
use crate::schema::table::Table;
use crate::storage::btree::{damaged_row, descend, descend_from, tree_page};
use crate::storage::edit::View;
use crate::storage::overflow::OverflowReader;
use crate::storage::row::RowView;
use crate::txn::{Row, Txn, Write};

impl<V: Volume> Engine<V> {
    /// The row with this key, as the transaction sees it: its own changes included.
    #[inline]
    pub fn get(&self, txn: &Txn, table: &Arc<Table>, key: &[u8]) -> Attempt<Option<RowView>> {
        txn.check_open("get")?;
        self.check_definition_in(txn, table)?;
        txn.fix();
        match txn.writes.get(table, key) {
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

    /// The row with this key as it is durable now [15], for one look-up outside of transactions.
    ///
    /// No read point is opened, which is most of what a short transaction costs; so nothing keeps the version that a
    /// [`Stop`] would ask for. Whoever is stopped begins a transaction instead of serving the stop.
    #[inline]
    pub fn get_readable(&self, table: &Table, key: &[u8]) -> Attempt<Option<RowView>> {
        let view = self.view(self.readable());
        self.check_definition(table, view.at)?;
        RowView::find(&view, table, key)
    }

    /// The rows with these keys, in their order, after those that are in `found` already. A stop leaves there what was found
    /// before it, for the next try: so no more need be in memory at one time than the way to one row, however many leaves
    /// they lie on.
    pub fn get_many(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        keys: &[KeyBuf],
        found: &mut Vec<Option<RowView>>,
    ) -> Attempt<()> {
        txn.fix();
        self.get_many_at(txn, &txn.point, table, keys, found)
    }

    /// The same as of a read point of the transaction that it may have left: a range that was begun there goes on there.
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
            keys.iter().try_for_each(|key| reads.note_key(table, key))?;
        }
        if txn.writes.table(table.id).is_some() {
            for key in keys {
                found.push(match txn.writes.get(table, key) {
                    Some(_) => self.get(txn, table, key)?,
                    None => self.look_up_at(point, table, key)?,
                });
            }
            return Ok(());
        }
        // In rounds, each a short loop over all keys: what a round waits for from memory, it waits for all at once.
        let view = self.view_of(point);
        let mut newest = Lsn::NONE;
        let mut pages = Vec::with_capacity(keys.len());
        let stopped = leaves_of(&view, table, keys, &mut newest, &mut pages);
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

    /// The row as it is at the transaction's snapshot, which counts as having read it.
    #[inline]
    fn stored(&self, txn: &Txn, table: &Arc<Table>, key: &[u8]) -> Attempt<Option<RowView>> {
        if let Some(reads) = &txn.reads {
            reads.note_key(table, key)?;
        }
        self.look_up(txn, table, key)
    }

    /// The row as it is at the transaction's snapshot.
    #[inline]
    pub(crate) fn look_up(&self, txn: &Txn, table: &Table, key: &[u8]) -> Attempt<Option<RowView>> {
        self.look_up_at(&txn.point, table, key)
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

    /// A value from its overflow pages, as of a read point at which a row refers to it. Starts anew at each call: for
    /// values that may be longer than the cache is large, keep an [`OverflowReader`].
    pub fn read_overflow(&self, at: Lsn, reference: OverflowRef) -> Attempt<Vec<u8>> {
        self.read_overflow_on(&mut OverflowReader::new(reference, at))
    }

    /// Goes on reading a value from its overflow pages.
    pub fn read_overflow_on(&self, reader: &mut OverflowReader) -> Attempt<Vec<u8>> {
        reader.read(&self.pool, self.volume.fetchable())
    }
}

/// The leaves of some keys, up to the first for which a page is missing. The root, through which all of them go, is looked up once.
fn leaves_of(
    view: &View<'_>,
    table: &Table,
    keys: &[KeyBuf],
    newest: &mut Lsn,
    leaves: &mut Vec<Arc<Page>>,
) -> Attempt<()> {
    table.check_kept(view.at)?;
    let root = tree_page(view, table, table.root)?;
    *newest = (*newest).max(root.lsn());
    let is_inner = root.kind() != PageKind::Leaf;
    let inner = is_inner.then(|| InnerRef::new(&root)).transpose()?;
    for key in keys {
        let child = inner
            .as_ref()
            .map_or(table.root, |inner| inner.child_for(key).1);
        leaves.push(match leaves.last() {
            Some(last) if last.id() == child => last.clone(),
            _ => descend_from(view, table, child, key, newest)?,
        });
    }
    Ok(())
}

/// What a change makes of the stored row.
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
        Row::Spilled { values, .. } => Ok(values.clone()),
        Row::Inline(bytes) => decode_row(&table.schema, bytes).map_err(damaged_row),
    }
}
