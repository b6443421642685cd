//! Writes batches to the partitions of a spilled join, and reads a partition back in batches.
//!
//! The files hold rows, so the row operator can take over a partition that is still too large. All threads encode and
//! decode them.

use std::sync::Arc;

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Join, Slot};

use super::columns::{column_table, right_layout};
use super::table::join_hash;
use crate::execute::batch::{Batch, Collected, ColumnTable, INDEX_BYTES_PER_ROW, Morsel, Source};
use crate::execute::env::{Env, Run};
use crate::execute::spill::{Block, EncodedRows, Partitions, RowReader};
use crate::execute::threads::in_parallel;

pub(super) const PARTITIONS: usize = 64;
/// The rows that a thread encodes at a time take at most this share of the memory for buffers.
const ENCODED_SHARE: usize = 128;
/// The blocks that all threads decode at a time take at most this share of it.
const DECODED_SHARE: usize = 32;

/// Splits batches by the hashes of their keys.
pub(super) struct Splitter<'s> {
    /// The vectors of the keys, and those of the values that are written.
    pub keys: &'s [usize],
    pub values: Vec<usize>,
}

impl Splitter<'_> {
    /// Encodes the rows from `start` on. It may stop early, because a batch can repeat one huge value in all its rows.
    pub fn encode(&self, run: &Run, batch: &Batch, start: usize) -> EncodedRows {
        let bytes_max = run.memory.for_buffers() / ENCODED_SHARE;
        let (mut rows, mut key) = (EncodedRows::new(PARTITIONS), Vec::<Datum>::new());
        for index in start..batch.len {
            let value = |at: &usize| batch.vectors[*at].datum(index);
            key.clear();
            key.extend(self.keys.iter().map(value));
            rows.push(join_hash(&key), self.values.iter().map(value));
            if rows.bytes > bytes_max {
                break;
            }
        }
        rows
    }

    /// Writes a batch, whose `first` rows may be encoded already.
    pub fn write(
        &self,
        env: &Env<'_, '_>,
        batch: &Batch,
        mut first: Option<EncodedRows>,
        files: &mut Partitions<'_>,
    ) -> Result<()> {
        let mut written = 0;
        while written < batch.len {
            env.check_interrupt()?;
            let rows = first
                .take()
                .unwrap_or_else(|| self.encode(env.run, batch, written));
            written += rows.len;
            files.append(rows)?;
        }
        Ok(())
    }
}

/// The right rows of a partition, if they fit in memory.
pub(super) fn read_table<'p>(
    env: &Env<'_, 'p>,
    join: &'p Join,
    right: &RowReader<'p>,
) -> Result<Option<ColumnTable<'p>>> {
    let (run, blocks, positions) = (env.run, right.blocks(), right_layout(join).row_positions());
    let mut rows = Collected::new(run, positions.len(), INDEX_BYTES_PER_ROW);
    let largest = blocks.iter().map(Block::bytes).fold(1, usize::max);
    for blocks in blocks.chunks((run.memory.for_buffers() / DECODED_SHARE / largest).max(1)) {
        let mut batches = vec![Batch::default(); blocks.len()];
        let tasks = blocks.iter().zip(&mut batches).collect();
        in_parallel(run, env.waiter, tasks, |(block, batch), waiter| {
            let stored = block.read()?;
            batch.len = stored.len;
            positions
                .iter()
                .for_each(|at| batch.push(None, stored.vectors[*at].clone()));
            waiter.check()
        })?;
        for batch in batches {
            if !rows.append(run, &batch)? {
                return Ok(None);
            }
        }
    }
    column_table(env, join, rows).map(Some)
}

/// A block of left rows, which the thread that probes with it also reads.
pub(super) fn left_morsel(block: Block<'_>, slots: Arc<[Slot]>) -> Morsel<'_> {
    Morsel::of_source(LeftBlock { block, slots })
}

struct LeftBlock<'p> {
    block: Block<'p>,
    slots: Arc<[Slot]>,
}

impl<'p> Source<'p> for LeftBlock<'p> {
    fn next(&mut self, _: &mut Env<'_, 'p>) -> Result<Batch> {
        let slots = self.slots.iter().copied().map(Some).collect();
        Ok(Batch {
            slots,
            ..self.block.read()?
        })
    }

    fn is_done(&self) -> bool {
        true
    }
}
