//! What some leaves of a table, evenly far apart, say about all of it.

use std::hash::BuildHasher;
use std::ops::Bound;
use std::sync::Arc;

use aurora_datum::Datum;
use aurora_engine::{Attempt, RangeSpec, RowView, Table};
use aurora_page::{LeafRef, PageId, ValueRef};
use aurora_session::{Database, Result, Transaction, Waiter};
use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::catalog::{SqlColumn, SqlTable};
use crate::execute::Via;

const LEAVES: usize = 48;
/// Rows on which conditions are tried.
const KEPT_ROWS: usize = 1536;
/// The values of a column are not kept if one is larger.
const VALUE_BYTES_MAX: usize = 512;

pub(super) struct Sample {
    /// The estimated rows of the table.
    pub rows: f64,
    /// The number of values in each column's `values`.
    pub kept_rows: usize,
    pub columns: Vec<ColumnSample>,
}

pub(super) struct ColumnSample {
    pub distinct: f64,
    /// `None` if they are too large.
    pub values: Option<Vec<Datum>>,
}

impl Sample {
    /// It reads the newest state in a view of its own, so it writes nothing and adds nothing to a transaction's reads.
    pub fn read(db: &Database, waiter: Via<'_>, table: &SqlTable) -> Result<Sample> {
        let (view, _) = Transaction::view(db.clone(), waiter, None, None)?;
        let pages = leaves(&view, waiter, table.table())?;
        let count = pages.len().min(LEAVES);
        let blocks = (0..count).map(|index| {
            let page = pages[(2 * index + 1) * pages.len() / (2 * count)];
            rows_of(&view, waiter, table.table(), page)
        });
        let blocks = blocks.collect::<Result<Vec<_>>>()?;
        let share = count.max(1) as f64 / pages.len().max(1) as f64;
        let rows = blocks.iter().map(Vec::len).sum::<usize>();
        let stride = rows.div_ceil(KEPT_ROWS).max(1);
        let kept: Vec<&RowView> = blocks.iter().flatten().step_by(stride).collect();
        let mut columns = Vec::new();
        for (position, column) in table.columns.iter().enumerate() {
            waiter.check_interrupt()?;
            let small = |row: &&RowView| {
                value_of(row, position, column)
                    .filter(|value| value.heap_bytes() <= VALUE_BYTES_MAX)
            };
            columns.push(ColumnSample {
                distinct: distinct(&blocks, position, column, share),
                values: kept.iter().map(small).collect(),
            });
        }
        Ok(Sample {
            rows: rows as f64 / share,
            kept_rows: kept.len(),
            columns,
        })
    }

    pub fn bytes(&self) -> usize {
        let values = self
            .columns
            .iter()
            .flat_map(|column| &column.values)
            .flatten();
        values
            .map(|value| size_of::<Datum>() + value.heap_bytes())
            .sum()
    }
}

/// The leaves in key order. Only the inner pages are read.
fn leaves(view: &Transaction, waiter: Via<'_>, table: &Arc<Table>) -> Result<Vec<PageId>> {
    let cursor = view.step(waiter, |engine, txn| {
        engine.range(txn, table, RangeSpec::default())
    })?;
    let (mut walk, mut pages) = (cursor.leaf_walk(), Vec::new());
    while let Some(walk) = &mut walk
        && let Some(leaves) = view.step(waiter, |engine, _| walk.next_leaves(engine))?
    {
        pages.extend(leaves.iter().map(|leaf| leaf.page));
    }
    Ok(pages)
}

/// The rows of a leaf, through a cursor, because the leaf may be older than the table's definition.
fn rows_of(
    view: &Transaction,
    waiter: Via<'_>,
    table: &Arc<Table>,
    page: PageId,
) -> Result<Vec<RowView>> {
    view.step(waiter, |engine, txn| -> Attempt<_> {
        let page = engine.page_at(page, txn.snapshot())?;
        let leaf = LeafRef::new(&page)?;
        if leaf.is_empty() {
            return Ok(Vec::new());
        }
        let range = RangeSpec {
            low: Bound::Included(leaf.key_at(0)),
            ..RangeSpec::default()
        };
        let block = engine.range(txn, table, range)?.next_block(engine)?;
        block.map_or(Ok(Vec::new()), |block| block.rows())
    })
}

/// `None` for a value in overflow pages, or an invalid one.
fn value_of(row: &RowView, position: usize, column: &SqlColumn) -> Option<Datum> {
    match row.value(position).ok()? {
        ValueRef::Overflow(_) => None,
        value => column.to_datum(value).ok(),
    }
}

/// Estimates the distinct values of a column from a `share` of the leaves, by the formula of Haas and Stokes.
///
/// A value counts once in each leaf. Otherwise a column whose equal values lie together would seem to have very few.
fn distinct(blocks: &[Vec<RowView>], position: usize, column: &SqlColumn, share: f64) -> f64 {
    // For the hash of each value, the last leaf that has it and the number of such leaves.
    let mut seen: FxHashMap<u64, (usize, usize)> = FxHashMap::default();
    for (leaf, rows) in blocks.iter().enumerate() {
        for (number, row) in rows.iter().enumerate() {
            let hash = match row.value(position) {
                Ok(ValueRef::Null) => continue,
                Ok(ValueRef::Text(text) | ValueRef::Json(text)) => FxBuildHasher.hash_one(text),
                _ => match value_of(row, position, column) {
                    Some(value) => FxBuildHasher.hash_one(value),
                    None => FxBuildHasher.hash_one((leaf, number)),
                },
            };
            let (last, leaves) = seen.entry(hash).or_insert((leaf, 1));
            *leaves += usize::from(std::mem::replace(last, leaf) != leaf);
        }
    }
    let counted = seen
        .values()
        .map(|(_, leaves)| leaves)
        .sum::<usize>()
        .max(1);
    let single = seen.values().filter(|(_, leaves)| *leaves == 1).count();
    (seen.len() as f64 / (1.0 - (1.0 - share) * single as f64 / counted as f64)).max(1.0)
}
