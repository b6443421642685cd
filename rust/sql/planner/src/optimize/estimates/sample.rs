//! What some leaves of a table, from all of its parts, say about all of it.

use std::hash::BuildHasher;
use std::ops::Bound;
use std::sync::Arc;

use aurora_datum::Datum;
use aurora_engine::{Attempt, RangeSpec, RowView, Table};
use aurora_page::{LeafRef, PageId, ValueRef};
use aurora_session::{Database, Result, Transaction, Via, Waiter};
use aurora_sql_catalog::{SqlColumn, SqlTable};
use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::optimize::estimates::frequencies::Frequencies;

const LEAVES: usize = 48;
/// Rows on which conditions are tried.
pub(in crate::optimize) const KEPT_ROWS: usize = 1536;
/// The values of a column are not kept if one is larger.
const VALUE_BYTES_MAX: usize = 512;
/// The most common values that are kept of a column.
const COMMON_MAX: usize = 64;
/// A value in fewer of the sampled leaves may only have its rows close together.
const COMMON_LEAVES_MIN: usize = 3;

pub(in crate::optimize) struct Sample {
    /// The estimated rows of the table.
    pub rows: f64,
    /// The number of values in each column's `values`.
    pub kept_rows: usize,
    pub columns: Vec<ColumnSample>,
}

pub(in crate::optimize) struct ColumnSample {
    pub frequencies: Frequencies,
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
            let page = pages[sampled_leaf(index, count, pages.len())];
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
                frequencies: frequencies(&blocks, position, column, share),
                values: kept.iter().map(small).collect(),
            });
        }
        Ok(Sample {
            rows: rows as f64 / share,
            kept_rows: kept.len(),
            columns,
        })
    }

    /// Whether it has kept every row of the table.
    pub fn is_complete(&self) -> bool {
        self.kept_rows > 0 && self.rows <= self.kept_rows as f64
    }

    pub fn bytes(&self) -> usize {
        let values = self.columns.iter().flat_map(|column| {
            let common = column.frequencies.common.iter().map(|(value, _)| value);
            common.chain(column.values.iter().flatten())
        });
        values
            .map(|value| size_of::<Datum>() + value.heap_bytes())
            .sum()
    }
}

/// The leaf that stands for one of `parts` equal parts of a table.
///
/// Its place in the part moves on by the golden ratio. Leaves at equal distances would keep finding the same values in a
/// column that repeats itself.
fn sampled_leaf(part: usize, parts: usize, leaves: usize) -> usize {
    let [start, end] = [part, part + 1].map(|part| part * leaves / parts);
    start + (end - start) * ((500 + part * 618) % 1000) / 1000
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

/// Where the sample has one value.
struct Seen<'r> {
    first: &'r RowView,
    last_leaf: usize,
    leaves: usize,
    rows: usize,
}

/// The distinct values of a column in some leaves, and how often a row differs from the one before it in its leaf.
fn seen_values<'r>(
    blocks: &'r [Vec<RowView>],
    position: usize,
    column: &SqlColumn,
) -> (Vec<Seen<'r>>, usize) {
    let mut changes = 0;
    let mut seen: FxHashMap<u64, Seen<'r>> = FxHashMap::default();
    for (leaf, rows) in blocks.iter().enumerate() {
        let mut previous = None;
        for (number, row) in rows.iter().enumerate() {
            let hash = match row.value(position) {
                Ok(ValueRef::Null) => None,
                Ok(ValueRef::Text(text) | ValueRef::Json(text)) => {
                    Some(FxBuildHasher.hash_one(text))
                }
                _ => Some(match value_of(row, position, column) {
                    Some(value) => FxBuildHasher.hash_one(value),
                    None => FxBuildHasher.hash_one((leaf, number)),
                }),
            };
            changes += usize::from(previous.replace(hash).is_some_and(|last| last != hash));
            let Some(hash) = hash else { continue };
            let value = seen.entry(hash).or_insert(Seen {
                first: row,
                last_leaf: leaf,
                leaves: 1,
                rows: 0,
            });
            value.leaves += usize::from(std::mem::replace(&mut value.last_leaf, leaf) != leaf);
            value.rows += 1;
        }
    }
    (seen.into_values().collect(), changes)
}

/// Estimates the distinct values of a column from a `share` of the leaves, by the formula of Haas and Stokes.
///
/// A value counts once in each leaf. Otherwise a column whose equal values lie together would seem to have very few.
fn distinct(seen: &[Seen<'_>], share: f64) -> f64 {
    let counted = seen.iter().map(|value| value.leaves).sum::<usize>().max(1);
    let single = seen.iter().filter(|value| value.leaves == 1).count();
    seen.len() as f64 / (1.0 - (1.0 - share) * single as f64 / counted as f64)
}

/// The values that are far more frequent than chance explains, and the number of the others.
///
/// The formula for that number assumes equal frequencies, so it is applied without the common values.
fn frequencies(
    blocks: &[Vec<RowView>],
    position: usize,
    column: &SqlColumn,
    share: f64,
) -> Frequencies {
    let (mut seen, changes) = seen_values(blocks, position, column);
    let rows_in = |seen: &[Seen<'_>]| seen.iter().map(|value| value.rows).sum::<usize>() as f64;
    let all = blocks.iter().map(Vec::len).sum::<usize>().max(1) as f64;
    let mean = rows_in(&seen) / distinct(&seen, share).max(1.0);
    let rows_min = 1.25 * mean + 3.0 * mean.sqrt() + 3.0;
    let is_common = |value: &mut Seen<'_>| {
        value.rows as f64 >= rows_min && (value.leaves >= COMMON_LEAVES_MIN || share >= 1.0)
    };
    let mut frequent: Vec<_> = seen.extract_if(.., is_common).collect();
    // A column has no more values than runs of equal ones. That bounds a column whose runs are longer than a leaf.
    let runs = (changes as f64 + 0.5) * all / (all - blocks.len() as f64).max(0.5) / share;
    let others = distinct(&seen, share).min(runs).max(seen.len() as f64);
    let values = (frequent.len() as f64 + others).max(1.0);
    frequent.sort_by_key(|value| std::cmp::Reverse(value.rows));
    let (mut common, mut other_rows) = (Vec::new(), rows_in(&seen));
    for Seen { first, rows, .. } in frequent {
        let is_kept = |value: &Datum| {
            common.len() < COMMON_MAX
                && value.heap_bytes() <= VALUE_BYTES_MAX
                && column.ty.is_comparable()
        };
        match value_of(first, position, column).filter(is_kept) {
            Some(value) => common.push((value, rows as f64 / all)),
            None => other_rows += rows as f64,
        }
    }
    common.sort_by(|a: &(Datum, f64), b| a.0.cmp(&b.0));
    Frequencies {
        common: common.into(),
        other_share: other_rows.max(0.5) / all,
        values,
    }
}
