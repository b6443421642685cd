//! Collects the rows of one side of a hash join by column, and searches such a table for single left rows.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Join, JoinKind};

use super::files::Splitter;
use super::probe::{Candidates, first_match_decides};
use super::spilled::RightPartitions;
use super::table::JoinTable;
use crate::execute::batch::{
    Batch, Collected, Column, ColumnTable, INDEX_BYTES_PER_ROW, KeyedLayout, Morsel, Stage, drain,
};
use crate::execute::env::{Env, Run};
use crate::execute::operator::Node;

pub(super) fn right_layout(join: &Join) -> KeyedLayout<'_> {
    KeyedLayout::new(join.keys.iter().map(|(_, right)| right), &join.keep)
}

/// Indexes rows that have the columns of [`right_layout`].
pub(super) fn column_table<'p>(
    env: &Env<'_, 'p>,
    join: &'p Join,
    mut rows: Collected<'p>,
) -> Result<ColumnTable<'p>> {
    let (layout, len) = (right_layout(join), rows.len);
    let first_decides = first_match_decides(join.kind) && join.conditions.is_empty();
    let marks = if join.kind == JoinKind::Full { len } else { 0 };
    let index = rows.index(env, &layout.keys, first_decides, marks)?;
    if matches!(join.kind, JoinKind::Left | JoinKind::Full) {
        rows.columns
            .iter_mut()
            .for_each(|column| column.push(&Datum::Null));
    }
    let (keys, kept) = layout.keys_and_kept(rows.columns);
    Ok(ColumnTable {
        join,
        index,
        keys,
        kept,
        len,
        matched: (0..marks).map(|_| AtomicBool::new(false)).collect(),
        _reserved: rows.reserved,
    })
}

pub(super) enum RightSide<'p> {
    Table(ColumnTable<'p>),
    /// It did not fit in memory.
    Files(RightPartitions<'p>),
}

/// Reads an open right side in batches.
pub(super) fn read_right<'p>(
    env: &mut Env<'_, 'p>,
    join: &'p Join,
    right: &mut Node<'p>,
) -> Result<RightSide<'p>> {
    let (run, layout) = (env.run, right_layout(join));
    let (mut rows, mut spilled) = (
        Collected::new(run, layout.outputs.len(), INDEX_BYTES_PER_ROW),
        None,
    );
    let splitter = Splitter {
        keys: &layout.keys,
        values: layout.row_columns(),
    };
    let is_spilled = AtomicBool::new(false);
    let prepare = |mut batch: Batch| {
        if join.kind != JoinKind::Full {
            batch = batch.without_nulls(&layout.keys);
        }
        match is_spilled.load(Ordering::Relaxed) {
            true => (Some(splitter.encode(run, &batch, 0)), batch),
            false => (None, batch.compact()),
        }
    };
    let take = |env: &mut Env<'_, 'p>, (encoded, batch)| {
        if spilled.is_none() && !rows.append(run, &batch)? {
            let _spilling = aurora_memory::Spilling::begin();
            is_spilled.store(true, Ordering::Relaxed);
            let (held, _reserved) =
                std::mem::replace(&mut rows, Collected::new(run, 0, 0)).into_batch();
            let files =
                spilled.insert(RightPartitions::new(env, join, &JoinTable::new(run, join))?);
            splitter.write(env, &held, None, &mut files.rows)?;
        }
        spilled.as_mut().map_or(Ok(()), |files| {
            splitter.write(env, &batch, encoded, &mut files.rows)
        })
    };
    drain(env, right, layout.outputs.clone(), prepare, take)?;
    match spilled {
        Some(files) => Ok(RightSide::Files(files)),
        None => column_table(env, join, rows).map(RightSide::Table),
    }
}

/// The same right rows by column, if there is room for both tables.
pub(super) fn by_column<'p>(
    env: &mut Env<'_, 'p>,
    table: &JoinTable<'p>,
) -> Result<Option<ColumnTable<'p>>> {
    let (join, len) = (table.join, table.rows.len());
    if env.run.memory.is_crowded_by(table.rows.bytes() * 2) {
        return Ok(None);
    }
    let layout = right_layout(join);
    let mut rows = Collected::new(env.run, layout.outputs.len(), INDEX_BYTES_PER_ROW);
    let sources = layout.row_positions();
    for row in table.rows.iter() {
        env.tick()?;
        for (column, source) in rows.columns.iter_mut().zip(&sources) {
            column.push(&row[*source]);
        }
    }
    rows.len = len;
    let bytes = rows.columns.iter().map(Column::bytes).sum::<usize>();
    rows.reserved.grow(bytes + len * INDEX_BYTES_PER_ROW)?;
    column_table(env, join, rows).map(Some)
}

/// The rows of a [`ColumnTable`] that match the current left row, or those of a morsel.
pub(super) struct ColumnMatches<'p> {
    pub table: Arc<ColumnTable<'p>>,
    key: Vec<Datum>,
    positions: Range<u32>,
    /// Once the left side of a full join has ended, the next row that may have had no match.
    unmatched: Option<usize>,
}

impl<'p> ColumnMatches<'p> {
    pub fn new(table: ColumnTable<'p>) -> ColumnMatches<'p> {
        ColumnMatches {
            table: Arc::new(table),
            key: Vec::new(),
            positions: 0..0,
            unmatched: None,
        }
    }

    /// Forgets the matches of the last run.
    pub fn restart(&mut self) {
        self.table
            .matched
            .iter()
            .for_each(|mark| mark.store(false, Ordering::Relaxed));
        self.unmatched = None;
    }

    /// The join of the next left morsel. After the last one, the right rows that a full join adds.
    pub fn next_morsel(&mut self, run: &Run, left: Option<Morsel<'p>>) -> Option<Morsel<'p>> {
        if let Some(left) = left {
            return Some(left.then(Stage::Join(self.table.clone())));
        }
        let rows = run
            .batch_ranges(self.unmatched.unwrap_or(0)..self.table.matched.len())
            .next()?;
        let Some(next) = &mut self.unmatched else {
            // Morsels that still run can find more matches.
            self.unmatched = Some(0);
            return Some(Morsel::barrier());
        };
        *next = rows.end;
        Some(Morsel::of_batch(self.table.unmatched(rows)))
    }
}

impl<'p> Candidates<'p> for ColumnMatches<'p> {
    #[inline]
    fn begin(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let ColumnTable { join, index, .. } = &*self.table;
        env.values(join.keys.iter().map(|(left, _)| left), &mut self.key)?;
        self.positions = index.positions(index.number(&self.key));
        Ok(())
    }

    #[inline]
    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let table = &*self.table;
        for position in &mut self.positions {
            env.tick()?;
            let (row, mut keys) = (
                table.index.row(position) as usize,
                table.keys.iter().zip(&self.key),
            );
            if table.index.is_exact() || keys.all(|(column, value)| column.datum(row) == *value) {
                for (slot, column) in table.join.keep.iter().zip(&table.kept) {
                    env.slots[*slot] = column.datum(row);
                }
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn mark_matched(&mut self) {
        self.table
            .mark_matched(self.table.index.row(self.positions.start - 1));
    }
}
