//! Handles leaves written under an older schema: reads map their columns, and writes upgrade the leaf first.

use aurora_page::{ColumnMap, KeyBuf, LeafRef, OverflowRef, PageId, encode_row_from, leaf_upgrade};
use aurora_redo::Op;

use super::insert::Found;
use super::rows::{Rows, first_layout, format_op};
use super::split::bounds_of;
use crate::error::{Attempt, EngineError};
use crate::schema::table::Table;
use crate::storage::btree::Pages;
use crate::storage::edit::Edit;
use crate::storage::overflow::{Chains, overflow_ref};

/// The mapping from a leaf's columns to the table's; `None` if they are the same.
pub(crate) fn column_map(
    table: &Table,
    page: &aurora_page::Page,
    leaf: &LeafRef<'_>,
) -> Attempt<Option<ColumnMap>> {
    ColumnMap::needed(&table.schema, leaf).map_err(|error| {
        if leaf.schema_version() > table.schema.version {
            return crate::schema::table::schema_changed(table, page.lsn()).into();
        }
        EngineError::corrupt(page.id(), page.lsn(), error.expected, error.got).into()
    })
}

/// Returns a leaf's encoded rows, converted to the table's current schema.
pub(super) fn rows_of(table: &Table, leaf: &LeafRef<'_>, map: Option<&ColumnMap>) -> Vec<Vec<u8>> {
    let Some(map) = map else {
        return (0..leaf.len()).map(|rank| leaf.row_bytes(rank)).collect();
    };
    let row = |rank: usize| {
        let values = (0..map.len()).map(|column| map.value(column, |at| leaf.value_at(rank, at)));
        encode_row_from(&table.schema, values)
    };
    (0..leaf.len()).map(row).collect()
}

/// The overflow values of dropped columns in a leaf.
pub(super) fn dropped_values(table: &Table, leaf: &LeafRef<'_>) -> Vec<OverflowRef> {
    let dropped = |column: &usize| {
        let id = leaf.column_id(*column);
        leaf.column_type(*column).fixed_width().is_none()
            && table.schema.columns().iter().all(|have| have.id != id)
    };
    let mut values = Vec::new();
    for column in (0..leaf.column_count()).filter(dropped) {
        values.extend((0..leaf.len()).filter_map(|rank| overflow_ref(leaf.value_at(rank, column))));
    }
    values
}

/// The content of a leaf that is being upgraded.
struct OldLeaf {
    rows: Rows,
    keys: Vec<KeyBuf>,
    dropped: Vec<OverflowRef>,
}

impl Edit<'_> {
    /// Upgrades the leaf of `found` to the table's schema if necessary, and returns the key's position afterwards.
    #[inline]
    pub fn upgraded(
        &mut self,
        table: &Table,
        key: &[u8],
        found: Found,
        chains: &mut Chains,
    ) -> Attempt<Found> {
        if self.page(found.leaf)?.schema_version() == table.schema.version {
            return Ok(found);
        }
        self.upgrade_leaf(table, found.leaf, chains)?;
        self.find(table, key)
    }

    /// Upgrades a leaf to the table's schema with one redo record, or splits it if its rows no longer fit.
    fn upgrade_leaf(&mut self, table: &Table, leaf: PageId, chains: &mut Chains) -> Attempt<()> {
        let old = self.old_leaf(table, leaf)?;
        let count = old.rows.rows.len();
        let layout = if count == 0 {
            Some(first_layout(table, self.geometry.page_bytes)?)
        } else {
            old.rows.layout(table, 0..count, self.geometry.page_bytes)?
        };
        match layout {
            Some(layout) => {
                let content = leaf_upgrade(&table.schema, capacity_of(&layout));
                self.change(leaf, &Op::LeafUpgrade { content: &content })?;
            }
            None => self.divide_leaf(table, leaf, &old)?,
        }
        self.free_values(old.dropped, chains)
    }

    fn old_leaf(&self, table: &Table, leaf: PageId) -> Attempt<OldLeaf> {
        let page = self.page(leaf)?;
        let leaf = LeafRef::new(&page)?;
        let map = column_map(table, &page, &leaf)?;
        Ok(OldLeaf {
            rows: Rows::new(&table.schema, rows_of(table, &leaf, map.as_ref()))?,
            keys: (0..leaf.len()).map(|rank| leaf.key_at(rank)).collect(),
            dropped: dropped_values(table, &leaf),
        })
    }

    /// Spreads upgraded rows that no longer fit over several leaves.
    fn divide_leaf(&mut self, table: &Table, leaf: PageId, old: &OldLeaf) -> Attempt<()> {
        let (rows, keys) = (&old.rows, &old.keys);
        let groups = self.groups(table, rows, None)?;
        let bounds = bounds_of(&groups, &|at| keys[at].clone());
        if leaf == table.root {
            return self.root_leaf_becomes_inner(table, rows, &groups, &bounds);
        }
        self.start(leaf, &format_op(table, &groups[0].layout))?;
        self.append_rows(leaf, &rows.rows[groups[0].range.clone()])?;
        for (group, bound) in groups[1..].iter().zip(&bounds) {
            let page = self.new_leaf(table, leaf, rows, group)?;
            self.insert_separator(table, 1, bound, page)?;
        }
        Ok(())
    }
}

/// Reads the row capacity from an encoded layout.
fn capacity_of(layout: &[u8]) -> u16 {
    match layout.get(4..6) {
        Some(&[low, high]) => u16::from_le_bytes([low, high]),
        _ => 0,
    }
}
