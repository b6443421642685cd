//! Chooses leaf layouts and split points from the sizes of the rows.

use aurora_page::{
    Page, PageError, Schema, leaf_capacity, leaf_heap_bytes, leaf_layout, row_heap_bytes,
    row_heap_max,
};
use aurora_redo::Op;

use crate::error::{Attempt, EngineError, Stop};
use crate::schema::table::Table;

/// The assumed size of each text, bytes or JSON value, for laying out a table's first leaf.
const VAR_BYTES_EXPECTED: usize = 16;

/// Encoded rows in key order, with the bytes that each needs in a leaf's heap.
pub(crate) struct Rows {
    pub rows: Vec<Vec<u8>>,
    heap: Vec<usize>,
}

impl Rows {
    /// Measures encoded rows.
    pub fn new(schema: &Schema, rows: Vec<Vec<u8>>) -> Attempt<Rows> {
        let heap = rows.iter().map(|row| row_heap_bytes(schema, row));
        let heap = heap.collect::<Result<_, _>>().map_err(corrupt_row)?;
        Ok(Rows { rows, heap })
    }

    /// A leaf layout for the rows in `range`, whose capacity is based on their mean size. `None` if they do not fit in
    /// one leaf.
    pub fn layout(
        &self,
        table: &Table,
        range: std::ops::Range<usize>,
        page_bytes: usize,
    ) -> Attempt<Option<Vec<u8>>> {
        let (count, heap) = (range.len(), self.heap[range].iter().sum::<usize>());
        let mean = heap.div_ceil(count.max(1));
        let capacity = leaf_capacity(&table.schema, page_bytes, mean)
            .map_err(|_| too_wide(table, page_bytes))?;
        if usize::from(capacity) >= count {
            return Ok(Some(leaf_layout(&table.schema, capacity)));
        }
        // The capacity may be too low only because the mean was rounded up. Try a layout for exactly this many rows.
        let Ok(exact) = u16::try_from(count) else {
            return Ok(None);
        };
        let fits = heap > 0
            && leaf_heap_bytes(&table.schema, exact, page_bytes)
                >= heap.max(2 * row_heap_max(page_bytes));
        Ok(fits.then(|| leaf_layout(&table.schema, exact)))
    }

    /// The split point that gives both sides of `range` about the same bytes, and at least one row each.
    pub fn middle(&self, range: std::ops::Range<usize>) -> usize {
        let heap: usize = self.heap[range.clone()].iter().sum();
        let fixed = (heap / range.len().max(1)).max(16);
        let total = heap + fixed * range.len();
        let mut weight = 0;
        for at in range.clone() {
            weight += self.heap[at] + fixed;
            if weight * 2 >= total {
                return (at + 1).clamp(range.start + 1, range.end - 1);
            }
        }
        range.end - 1
    }
}

fn too_wide(table: &Table, page_bytes: usize) -> Stop {
    let columns = table.schema.columns().len();
    EngineError::SchemaTooWide {
        table: table.name.clone(),
        page_bytes,
        columns,
    }
    .into()
}

pub(crate) fn corrupt_row(source: aurora_page::RowError) -> Stop {
    Stop::from(EngineError::Page(PageError::Row {
        page: Default::default(),
        source,
    }))
}

/// The layout of a table's first leaf, before anything is known of its rows.
pub(crate) fn first_layout(table: &Table, page_bytes: usize) -> Attempt<Vec<u8>> {
    let var = table
        .schema
        .columns()
        .iter()
        .filter(|column| column.data_type.fixed_width().is_none())
        .count();
    let capacity = leaf_capacity(&table.schema, page_bytes, var * VAR_BYTES_EXPECTED)
        .map_err(|_| too_wide(table, page_bytes))?;
    Ok(leaf_layout(&table.schema, capacity))
}

/// The redo operation that formats a leaf of this table.
pub(crate) fn format_op<'a>(table: &Table, layout: &'a [u8]) -> Op<'a> {
    // Copying a leaf does not upgrade it, so take the schema version from its layout.
    let version = layout.first_chunk().copied();
    Op::FormatLeaf {
        object: table.id,
        schema_version: version.map_or(table.schema.version, u32::from_le_bytes),
        layout,
    }
}

/// Whether the page is a leaf of no rows.
pub(crate) fn is_empty_leaf(page: &Page) -> bool {
    aurora_page::LeafRef::new(page).is_ok_and(|leaf| leaf.is_empty())
}
