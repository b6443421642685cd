//! The rows of a large shared query, by column. Its readers take them as morsels, without a copy.

use aurora_datum::Result;
use aurora_sql_plan::Slot;

use crate::execute::batch::{Batch, Collected, Morsel, Step, Steps};
use crate::execute::env::{Env, Run};
use crate::execute::operator::Node;
use crate::execute::rows::{Reservation, restore};
use crate::execute::spill::RowFile;

/// The columns stay until the statement ends, so they leave this many times their size free for its operators.
const FREE_FACTOR: usize = 3;

pub(super) struct ColumnSpool<'p> {
    input: Node<'p>,
    slots: &'p [Slot],
    steps: Steps<'p>,
    /// One for each step.
    parts: Vec<Part<'p>>,
    part_bytes: usize,
    /// The rows that came after memory was full.
    rest: RowFile,
}

struct Part<'p> {
    /// The number of the row after its last.
    end: usize,
    rows: Batch,
    _reserved: Reservation<'p>,
}

impl<'p> ColumnSpool<'p> {
    /// The input is open.
    pub fn new(run: &'p Run, input: Node<'p>, slots: &'p [Slot]) -> ColumnSpool<'p> {
        ColumnSpool {
            input,
            slots,
            steps: Steps::default(),
            parts: Vec::new(),
            part_bytes: 0,
            rest: RowFile::of_statement(run, slots.len()),
        }
    }

    /// Whether the query has ended, and all its rows are in columns.
    pub fn has_all(&self) -> bool {
        self.steps.has_ended() && self.rest.is_empty()
    }

    /// Whether the query must go on to give this row.
    pub fn needs_step(&self, row: usize) -> bool {
        !self.steps.has_ended() && row >= self.part_rows() + self.rest.len()
    }

    /// See [`Steps::barrier`].
    pub fn barrier(&mut self) -> Option<Morsel<'p>> {
        self.steps.barrier()
    }

    fn part_rows(&self) -> usize {
        self.parts.last().map_or(0, |part| part.end)
    }

    /// Stores at least one more row, unless the query ends.
    pub fn read_more(&mut self, env: &mut Env<'_, 'p>, step: Step) -> Result<()> {
        let (run, rest) = (env.run, &mut self.rest);
        let mut part = Collected::new(run, self.slots.len(), 0);
        let input = (&mut self.input, self.slots);
        self.steps.read(env, input, step, |env, batch| {
            let bytes = self.part_bytes + part.bytes_with(&batch);
            if rest.is_empty()
                && !run.memory.is_crowded_by(FREE_FACTOR * bytes)
                && part.append(run, &batch)?
            {
                return Ok(());
            }
            (0..batch.len).try_for_each(|index| {
                env.tick()?;
                rest.push(batch.vectors.iter().map(|vector| vector.datum(index)))
            })
        })?;
        let (rows, reserved) = part.into_batch();
        if rows.len > 0 {
            self.part_bytes += reserved.bytes();
            self.parts.push(Part {
                end: self.part_rows() + rows.len,
                rows,
                _reserved: reserved,
            });
        }
        Ok(())
    }

    /// The part that has a row, and the row's place in it.
    fn find(&self, row: usize) -> Option<(&Batch, usize)> {
        let part = self
            .parts
            .get(self.parts.partition_point(|part| part.end <= row))?;
        Some((&part.rows, row + part.rows.len - part.end))
    }

    /// A row and the following ones of its part, as the values of `targets`. `None` if no part has that row.
    pub fn batch_from(&self, row: usize, targets: &[Slot]) -> Option<Batch> {
        let (rows, first) = self.find(row)?;
        Some(Batch {
            slots: targets.iter().copied().map(Some).collect(),
            ..rows.slice(first..rows.len)
        })
    }

    /// Writes a row to `targets`. Each reader asks for the rows in order.
    pub fn read(&mut self, env: &mut Env<'_, 'p>, row: usize, targets: &[Slot]) -> Result<bool> {
        env.tick()?;
        if self.needs_step(row) {
            self.read_more(env, Step::OneBatch)?;
        }
        if let Some((rows, index)) = self.find(row) {
            for (target, vector) in targets.iter().zip(&rows.vectors) {
                vector.read(index, &mut env.slots[*target]);
            }
            return Ok(true);
        }
        let index = row - self.part_rows();
        if index < self.rest.len() {
            restore(env.slots, targets, self.rest.row(index)?);
        }
        Ok(index < self.rest.len())
    }
}
