//! Collects the rows of one side of a hash join by column, and searches such a table for single left rows.

use std::ops::Range;
use std::sync::Arc;

use aurora_datum::{Datum, Result};

use super::probe::{Candidates, first_match_decides};
use super::spilled::RightPartitions;
use super::table::{JoinTable, join_hash};
use crate::execute::batch::{
    Batch, Column, ColumnTable, INDEX_BYTES_PER_ROW, JoinIndex, Output, drain,
};
use crate::execute::env::{Env, Run};
use crate::execute::operator::Node;
use crate::execute::rows::Reservation;
use crate::plan::{Join, JoinKind};

/// Row numbers have 32 bits.
const ROWS_MAX: usize = 1 << 31;

/// Rows in memory.
pub(super) struct Collected<'p> {
    pub columns: Vec<Column>,
    pub len: usize,
    pub reserved: Reservation<'p>,
}

impl<'p> Collected<'p> {
    pub fn new(run: &'p Run, width: usize) -> Collected<'p> {
        Collected {
            columns: (0..width).map(|_| Column::default()).collect(),
            len: 0,
            reserved: Reservation::new(&run.memory),
        }
    }

    /// Adds the rows if they fit, together with their part of an index. Returns whether they do.
    pub fn append(&mut self, run: &Run, batch: &Batch) -> Result<bool> {
        let (len, pairs) = (
            self.len + batch.len,
            batch.vectors.iter().zip(&self.columns),
        );
        let more: usize = pairs.map(|(vector, column)| vector.bytes_for(column)).sum();
        let size = |columns: &[Column]| {
            columns.iter().map(Column::bytes).sum::<usize>() + len * INDEX_BYTES_PER_ROW
        };
        if len >= ROWS_MAX || run.memory.is_crowded_by(size(&self.columns) + more) {
            return Ok(false);
        }
        for (vector, column) in batch.vectors.iter().zip(&mut self.columns) {
            vector.append_to(column);
        }
        self.len = len;
        self.reserved.grow_to(size(&self.columns)).map(|()| true)
    }

    /// The rows as a batch without slots, and their memory.
    pub fn into_batch(self) -> (Batch, Reservation<'p>) {
        let mut batch = Batch::new(self.len);
        for column in self.columns {
            batch.push(None, column.into());
        }
        (batch, self.reserved)
    }
}

/// The columns of a right side: the kept slots, then the keys that are not among those.
struct RightLayout<'p> {
    join: &'p Join,
    outputs: Vec<Output<'p>>,
    /// The column of each key.
    keys: Vec<usize>,
}

impl<'p> RightLayout<'p> {
    fn new(join: &'p Join) -> RightLayout<'p> {
        let (mut outputs, mut keys) = (
            Vec::from_iter(join.keep.iter().map(Output::kept)),
            Vec::new(),
        );
        for (_, key) in &join.keys {
            let kept = join
                .keep
                .iter()
                .position(|slot| key.as_slot() == Some(*slot));
            keys.push(kept.unwrap_or(outputs.len()));
            outputs.extend(kept.is_none().then_some(Output::Value(key)));
        }
        RightLayout {
            join,
            outputs,
            keys,
        }
    }

    fn table(&self, env: &Env<'_, 'p>, mut rows: Collected<'p>) -> Result<ColumnTable<'p>> {
        let (join, len) = (self.join, rows.len);
        let keys: Vec<_> = self.keys.iter().map(|at| &rows.columns[*at]).collect();
        let index = JoinIndex::new(
            env,
            &keys,
            first_match_decides(join.kind) && join.conditions.is_empty(),
        )?;
        rows.reserved
            .shrink((len * INDEX_BYTES_PER_ROW).saturating_sub(index.bytes()));
        if join.kind == JoinKind::Left {
            rows.columns
                .iter_mut()
                .for_each(|column| column.push(&Datum::Null));
        }
        let mut kept: Vec<_> = rows.columns.into_iter().map(Column::shared).collect();
        let keys = self.keys.iter().map(|at| kept[*at].clone()).collect();
        kept.truncate(join.keep.len());
        Ok(ColumnTable {
            join,
            index,
            keys,
            kept,
            len,
            _reserved: rows.reserved,
        })
    }

    fn spill(
        &self,
        env: &mut Env<'_, 'p>,
        batch: &Batch,
        files: &mut RightPartitions<'p>,
    ) -> Result<()> {
        let mut row = Vec::new();
        for index in 0..batch.len {
            env.tick()?;
            let columns = self.keys.iter().copied().chain(0..self.join.keep.len());
            row.clear();
            row.extend(columns.map(|at| batch.vectors[at].datum(index)));
            files.push(&row, join_hash(&row[..self.keys.len()]))?;
        }
        Ok(())
    }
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
    let (run, layout) = (env.run, RightLayout::new(join));
    let (mut rows, mut spilled) = (Collected::new(run, layout.outputs.len()), None);
    let prepare = |batch: Batch| batch.without_nulls(&layout.keys).compact();
    drain(env, right, layout.outputs.clone(), prepare, |env, batch| {
        if spilled.is_none() && !rows.append(run, &batch)? {
            let _spilling = aurora_memory::Spilling::begin();
            let (held, _reserved) =
                std::mem::replace(&mut rows, Collected::new(run, 0)).into_batch();
            let files =
                spilled.insert(RightPartitions::new(env, join, &JoinTable::new(run, join))?);
            layout.spill(env, &held, files)?;
        }
        spilled
            .as_mut()
            .map_or(Ok(()), |files| layout.spill(env, &batch, files))
    })?;
    match spilled {
        Some(files) => Ok(RightSide::Files(files)),
        None => layout.table(env, rows).map(RightSide::Table),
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
    let layout = RightLayout::new(join);
    let mut rows = Collected::new(env.run, layout.outputs.len());
    let mut sources = Vec::from_iter(join.keys.len()..join.keys.len() + join.keep.len());
    sources.extend((0..join.keys.len()).filter(|key| layout.keys[*key] >= join.keep.len()));
    for row in table.rows.iter() {
        env.tick()?;
        for (column, source) in rows.columns.iter_mut().zip(&sources) {
            column.push(&row[*source]);
        }
    }
    rows.len = len;
    let bytes = rows.columns.iter().map(Column::bytes).sum::<usize>();
    rows.reserved.grow(bytes + len * INDEX_BYTES_PER_ROW)?;
    layout.table(env, rows).map(Some)
}

/// The rows of a [`ColumnTable`] whose keys equal those of the current left row.
pub(super) struct ColumnMatches<'p> {
    pub table: Arc<ColumnTable<'p>>,
    key: Vec<Datum>,
    positions: Range<u32>,
}

impl<'p> ColumnMatches<'p> {
    pub fn new(table: ColumnTable<'p>) -> ColumnMatches<'p> {
        ColumnMatches {
            table: Arc::new(table),
            key: Vec::new(),
            positions: 0..0,
        }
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
}
