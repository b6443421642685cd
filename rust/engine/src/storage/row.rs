//! A view of one row, either in its page or in a transaction's write buffer.

use std::sync::Arc;

use aurora_page::{ColumnMap, LeafRef, Lsn, Page, Value, ValueRef};

use crate::error::{Attempt, EngineError};
use crate::schema::table::Table;
use crate::storage::btree::{column_map, descend};
use crate::storage::edit::View;

/// A row that was read. Cheap to clone; keeps its page version alive.
#[derive(Clone, Debug)]
pub struct RowView(Inner);

#[derive(Clone, Debug)]
enum Inner {
    /// At a slot of a leaf.
    Stored { page: Arc<Page>, slot: u16 },
    /// At a slot of a leaf of an earlier schema.
    Mapped {
        page: Arc<Page>,
        slot: u16,
        map: Arc<ColumnMap>,
    },
    /// Changed by the transaction that reads it.
    Own(Arc<[Value]>),
}

impl RowView {
    /// Returns a copy of a column's value for an error message; `None` if it cannot be read.
    pub(crate) fn shown(&self, column: usize) -> Option<Value> {
        Some(self.value(column).ok()?.to_owned())
    }

    pub(crate) fn stored(page: Arc<Page>, slot: u16) -> RowView {
        RowView(Inner::Stored { page, slot })
    }

    /// Makes it the view of another row of the same leaf. It must be the view of a stored row.
    #[inline]
    pub(crate) fn move_to(&mut self, other: u16) {
        match &mut self.0 {
            Inner::Stored { slot, .. } | Inner::Mapped { slot, .. } => *slot = other,
            Inner::Own(_) => unreachable!("a transaction's own row is in no leaf"),
        }
    }

    /// A row in a leaf. `map` converts the columns if the leaf has an older schema.
    pub(crate) fn mapped(page: Arc<Page>, slot: u16, map: Option<&Arc<ColumnMap>>) -> RowView {
        match map {
            None => RowView::stored(page, slot),
            Some(map) => RowView(Inner::Mapped {
                page,
                slot,
                map: map.clone(),
            }),
        }
    }

    /// Creates a view of the row at `slot`, mapped to the table's current schema.
    #[inline]
    pub(crate) fn of(table: &Table, page: Arc<Page>, slot: u16) -> Attempt<RowView> {
        if page.schema_version() == table.schema.version {
            return Ok(RowView::stored(page, slot));
        }
        let map = column_map(table, &page, &LeafRef::new(&page)?)?.map(Arc::new);
        Ok(RowView::mapped(page, slot, map.as_ref()))
    }

    /// The row with `key`, if the leaf `page` has it.
    #[inline]
    pub(crate) fn in_leaf(table: &Table, page: Arc<Page>, key: &[u8]) -> Attempt<Option<RowView>> {
        let found = slot_of(&page, key)?;
        found.map(|slot| RowView::of(table, page, slot)).transpose()
    }

    /// The row with `key`, if the table has it in `view`.
    #[inline]
    pub(crate) fn find(view: &View<'_>, table: &Table, key: &[u8]) -> Attempt<Option<RowView>> {
        RowView::in_leaf(table, descend(view, table, key, &mut Lsn::default())?, key)
    }

    /// A row that is in no page.
    pub fn own(values: Vec<Value>) -> RowView {
        RowView(Inner::Own(values.into()))
    }

    /// The value of a column. One that is stored in overflow pages is a reference: `Engine::read_overflow` fetches it.
    #[inline]
    pub fn value(&self, column: usize) -> Attempt<ValueRef<'_>> {
        match &self.0 {
            Inner::Stored { page, slot } => {
                let leaf = LeafRef::new(page)?;
                check_column(column, leaf.column_count(), page)?;
                Ok(leaf.value(*slot, column))
            }
            Inner::Mapped { page, slot, map } => {
                let leaf = LeafRef::new(page)?;
                check_column(column, map.len(), page)?;
                Ok(map.value(column, |at| leaf.value(*slot, at)))
            }
            Inner::Own(values) => Ok(values.get(column).map_or(ValueRef::Null, Value::as_ref)),
        }
    }

    /// Calls `with` for each value, in column order. Faster than calling [`RowView::value`] for each.
    #[inline]
    pub fn for_each<'r>(&'r self, mut with: impl FnMut(usize, ValueRef<'r>)) -> Attempt<()> {
        match &self.0 {
            Inner::Stored { page, slot } => {
                let leaf = LeafRef::new(page)?;
                (0..leaf.column_count()).for_each(|column| with(column, leaf.value(*slot, column)));
            }
            Inner::Mapped { page, slot, map } => {
                let leaf = LeafRef::new(page)?;
                (0..map.len())
                    .for_each(|column| with(column, map.value(column, |at| leaf.value(*slot, at))));
            }
            Inner::Own(values) => values
                .iter()
                .enumerate()
                .for_each(|(column, value)| with(column, value.as_ref())),
        }
        Ok(())
    }

    /// All values, owned.
    pub fn values(&self) -> Attempt<Vec<Value>> {
        let mut values = Vec::with_capacity(match &self.0 {
            Inner::Stored { page, .. } => LeafRef::new(page)?.column_count(),
            Inner::Mapped { map, .. } => map.len(),
            Inner::Own(values) => values.len(),
        });
        self.for_each(|_, value| values.push(value.to_owned()))?;
        Ok(values)
    }
}

/// The slot of the row with `key`, if the leaf has it. The row's values are prefetched.
#[inline]
pub(crate) fn slot_of(page: &Page, key: &[u8]) -> Attempt<Option<u16>> {
    let leaf = LeafRef::new(page)?;
    let slot = leaf.search(key).ok().map(|rank| leaf.slot(rank));
    Ok(slot.inspect(|slot| leaf.prefetch_columns(*slot)))
}

fn check_column(column: usize, count: usize, page: &Page) -> Attempt<()> {
    if column < count {
        return Ok(());
    }
    let expected = format!("a column below {count}");
    Err(EngineError::corrupt(page.id(), page.lsn(), expected, column.to_string()).into())
}
