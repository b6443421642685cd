//! A hash join whose right side does not fit in memory.
//!
//! Both sides are split into files by the hash of their keys, and each pair of partitions is joined by itself. If the right
//! rows of a partition are still too many, as with one frequent key, its left rows are read once for each table of them.

use std::sync::Arc;

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Join, JoinKind, Plan, Slot};
use aurora_sql_system::settings::BatchMode;

use super::columns::ColumnMatches;
use super::files::{PARTITIONS, Splitter, left_morsel, read_table};
use super::left::LeftSide;
use super::pass::Pass;
use super::probe::{Probe, needs_match};
use super::table::{JoinTable, join_hash};
use crate::execute::batch::{KeyedLayout, Morsel, Packer, Supply, drain};
use crate::execute::env::Env;
use crate::execute::operator::output_slots;
use crate::execute::rows::restore;
use crate::execute::sort::sorter::{Direction, Sorted, Sorter};
use crate::execute::spill::{Block, Partitions, RowReader, SpillFile};

/// The right side while it is written.
pub(super) struct RightPartitions<'p> {
    join: &'p Join,
    file: Arc<SpillFile<'p>>,
    pub rows: Partitions<'p>,
}

impl<'p> RightPartitions<'p> {
    /// It begins with the rows of a table.
    pub fn new(env: &mut Env<'_, 'p>, join: &'p Join, table: &JoinTable<'p>) -> Result<Self> {
        let file = SpillFile::new(env.run)?;
        let mut rows = Partitions::new(&file, join.keys.len() + join.keep.len(), PARTITIONS, 0);
        for (row, hash) in table.iter() {
            env.tick()?;
            rows.push(hash, row)?;
        }
        Ok(RightPartitions { join, file, rows })
    }

    pub fn push(&mut self, row: &[Datum], hash: u32) -> Result<()> {
        self.rows.push(hash, row)
    }
}

pub(super) struct SpilledJoin<'p> {
    join: &'p Join,
    left_slots: Arc<[Slot]>,
    /// The left and the right rows of each partition. The last is being joined.
    /// A left row has its slots, after its number if the result must be ordered.
    partitions: Vec<(RowReader<'p>, RowReader<'p>)>,
    probe: Probe<'p>,
    pass: Option<Pass<'p>>,
    left_row: Vec<Datum>,
    /// The whole result, if it must be in the order of the left rows: as those, followed by the kept slots.
    ordered: Option<Sorted<'p>>,
    /// How a reader of morsels gets the current partition.
    current: Option<Current<'p>>,
    is_partition_done: bool,
    needs_barrier: bool,
}

enum Current<'p> {
    /// The table of the right rows, and the left rows that no morsel has yet.
    Columns(ColumnMatches<'p>, std::vec::IntoIter<Block<'p>>),
    /// The right rows need several passes.
    Rows(Packer),
}

/// Splits the rest of the left side as the right one was.
fn write_left<'p>(
    env: &mut Env<'_, 'p>,
    join: &'p Join,
    left: &mut LeftSide<'p>,
    file: &Arc<SpillFile<'p>>,
) -> Result<Vec<RowReader<'p>>> {
    let (run, slots, is_numbered) = (env.run, output_slots(&join.left), keeps_order(join));
    let mut files = Partitions::new(file, usize::from(is_numbered) + slots.len(), PARTITIONS, 0);
    let keys = || join.keys.iter().map(|(left, _)| left);
    if !is_numbered && left.supply(env).through(keys()) != Supply::Rows {
        let layout = KeyedLayout::new(keys(), &slots);
        let splitter = Splitter {
            keys: &layout.keys,
            values: (0..slots.len()).collect(),
        };
        let encode = |batch| (splitter.encode(run, &batch, 0), batch);
        drain(env, left, layout.outputs, encode, |env, (first, batch)| {
            splitter.write(env, &batch, Some(first), &mut files)
        })?;
        return files.finish();
    }
    let (mut key, mut count) = (Vec::new(), 0);
    while left.next(env)? {
        env.values(keys(), &mut key)?;
        count += 1;
        let number = is_numbered.then_some(Datum::Int(count));
        let values = slots.iter().map(|slot| &env.slots[*slot]);
        files.push(join_hash(&key), number.iter().chain(values))?;
    }
    files.finish()
}

impl<'p> SpilledJoin<'p> {
    /// Reads the left side.
    pub fn new(
        env: &mut Env<'_, 'p>,
        RightPartitions { join, file, rows }: RightPartitions<'p>,
        left: &mut LeftSide<'p>,
    ) -> Result<SpilledJoin<'p>> {
        let right = rows.finish()?;
        let mut partitions: Vec<_> = write_left(env, join, left, &file)?
            .into_iter()
            .zip(right)
            .collect();
        partitions.retain(|(left, right)| {
            let keeps_left = !right.is_empty() || !needs_match(join.kind);
            join.kind == JoinKind::Full || keeps_left && !left.is_empty()
        });
        let mut spilled = SpilledJoin {
            join,
            left_slots: output_slots(&join.left).into(),
            partitions,
            probe: Probe::new(join),
            pass: None,
            left_row: Vec::new(),
            ordered: None,
            current: None,
            is_partition_done: false,
            needs_barrier: false,
        };
        if keeps_order(join) {
            spilled.ordered = Some(spilled.sort(env)?);
        }
        Ok(spilled)
    }

    fn sort(&mut self, env: &mut Env<'_, 'p>) -> Result<Sorted<'p>> {
        let keep = &self.join.keep;
        let width = 1 + self.left_slots.len() + keep.len();
        let mut sorter = Sorter::new(env.run, vec![Direction::default()], width);
        while self.next(env)? {
            let kept = keep.iter().map(|slot| &env.slots[*slot]);
            sorter.push(env.waiter, self.left_row.iter().chain(kept).cloned())?;
        }
        sorter.finish(env.waiter)
    }

    pub fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let (join, slots) = (self.join, &self.left_slots);
        if let Some(rows) = &mut self.ordered {
            let Some(row) = rows.peek() else {
                return Ok(false);
            };
            restore(env.slots, slots, &row[1..]);
            restore(env.slots, &join.keep, &row[1 + slots.len()..]);
            return rows.advance().map(|()| true);
        }
        while !self.partitions.is_empty() {
            if self.next_in_partition(env)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub fn supply(&self, env: &Env<'_, 'p>) -> Supply {
        let Join {
            keys, conditions, ..
        } = self.join;
        match env.run.settings.batch_mode == BatchMode::Off
            || self.ordered.is_some()
            || keys.is_empty()
        {
            true => Supply::Rows,
            false => Supply::of(keys.iter().map(|(left, _)| left).chain(conditions)),
        }
    }

    /// A table is built or freed only after a barrier. The free memory decides the size of a pass, and so the order of
    /// the rows, which must not depend on how far the threads read ahead.
    pub fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        if std::mem::take(&mut self.needs_barrier) {
            return Ok(Some(Morsel::barrier()));
        }
        self.current.take_if(|_| self.is_partition_done);
        let mut current = match (self.current.take(), self.partitions.last()) {
            (Some(current), _) => current,
            (None, None) => return Ok(None),
            (None, Some((left, right))) => match read_table(env, self.join, right)? {
                Some(table) => {
                    Current::Columns(ColumnMatches::new(table), left.blocks().into_iter())
                }
                None => Current::Rows(Packer::new(
                    [&self.left_slots[..], &self.join.keep].concat(),
                )),
            },
        };
        let mut has_more = true;
        let morsel = match &mut current {
            Current::Columns(matches, blocks) => {
                let left = blocks
                    .next()
                    .map(|block| left_morsel(block, self.left_slots.clone()));
                let morsel = matches.next_morsel(env.run, left);
                if morsel.is_none() {
                    self.partitions.pop();
                    has_more = false;
                }
                morsel
            }
            Current::Rows(packer) => packer.next_morsel(env, |env| {
                has_more = self.next_in_partition(env)?;
                Ok(has_more)
            })?,
        };
        self.needs_barrier = matches!(current, Current::Rows(_));
        (self.current, self.is_partition_done) = (Some(current), !has_more);
        Ok(Some(morsel.unwrap_or_else(Morsel::barrier)))
    }

    /// Writes the next row of the last partition, or else removes that partition.
    fn next_in_partition(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let (join, slots) = (self.join, &self.left_slots);
        while let Some((left, right)) = self.partitions.last_mut() {
            let pass = match &mut self.pass {
                Some(pass) => pass,
                None => self.pass.insert(Pass::new(env, join, right, Vec::new())?),
            };
            let next_left = |env: &mut Env<'_, 'p>| {
                env.tick()?;
                let has_row = left.read(&mut self.left_row)?;
                if has_row {
                    restore(
                        env.slots,
                        slots,
                        &self.left_row[self.left_row.len() - slots.len()..],
                    );
                }
                Ok(has_row)
            };
            if self.probe.next(env, next_left, pass)? || pass.matches.next_unmatched(env) {
                return Ok(true);
            }
            let matched = self.pass.take().filter(|pass| !pass.is_last);
            match matched.map(|pass| pass.matched) {
                Some(matched) => {
                    left.rewind();
                    self.pass = Some(Pass::new(env, join, right, matched)?);
                }
                None => {
                    self.partitions.pop();
                    break;
                }
            }
        }
        Ok(false)
    }
}

/// Whether the operators above may rely on the order of the left rows.
fn keeps_order(join: &Join) -> bool {
    let mut found = false;
    join.left.walk(&mut |plan| {
        found |= matches!(plan, Plan::Sort { .. })
            || matches!(plan, Plan::Set { order, .. } if !order.is_empty())
            || matches!(plan, Plan::Scan(scan) if scan.access.ordered || scan.access.nearest.is_some());
    });
    found && join.kind != JoinKind::Full
}
