//! A hash join whose right side does not fit in memory.
//!
//! Both sides are split into files by the hash of their keys, and each pair of partitions is joined by itself. If the right
//! rows of a partition are still too many, as with one frequent key, its left rows are read once for each table of them.

use std::sync::Arc;

use aurora_datum::{Datum, Result};

use super::probe::{Candidates, Probe, first_match_decides, needs_match};
use super::table::{JoinTable, Matches, join_hash};
use crate::execute::env::Env;
use crate::execute::operator::output_slots;
use crate::execute::rows::restore;
use crate::execute::sort::sorter::{Direction, Sorted, Sorter};
use crate::execute::spill::{Partitions, RowReader, SpillFile};
use crate::plan::{Join, JoinKind, Plan, Slot};

const PARTITIONS: usize = 64;

/// The right side while it is written.
pub(super) struct RightPartitions<'p> {
    join: &'p Join,
    file: Arc<SpillFile<'p>>,
    rows: Partitions<'p>,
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
    left_slots: Vec<Slot>,
    /// The left and the right rows of each partition. The last is being joined. A left row has its number, then its slots.
    partitions: Vec<(RowReader<'p>, RowReader<'p>)>,
    probe: Probe<'p>,
    pass: Option<Pass<'p>>,
    left_row: Vec<Datum>,
    /// The whole result, if it must be in the order of the left rows: as those, followed by the kept slots.
    ordered: Option<Sorted<'p>>,
}

/// One table of a partition's right rows, and one read of its left rows.
struct Pass<'p> {
    matches: Matches<'p>,
    is_last: bool,
    /// A bit for each left row that has had a match, in this pass or an earlier one.
    matched: Vec<u64>,
    /// The number of left rows that were read.
    count: usize,
    is_decided: bool,
}

impl<'p> SpilledJoin<'p> {
    /// Reads the left side, of which `next_left` writes the next row.
    pub fn new(
        env: &mut Env<'_, 'p>,
        RightPartitions { join, file, rows }: RightPartitions<'p>,
        mut next_left: impl FnMut(&mut Env<'_, 'p>) -> Result<bool>,
    ) -> Result<SpilledJoin<'p>> {
        let (right, left_slots) = (rows.finish()?, output_slots(&join.left));
        let mut left = Partitions::new(&file, 1 + left_slots.len(), PARTITIONS, 0);
        let (mut key, mut number) = (Vec::new(), 0);
        while next_left(env)? {
            env.values(join.keys.iter().map(|(left, _)| left), &mut key)?;
            number += 1;
            let values = left_slots.iter().map(|slot| &env.slots[*slot]);
            left.push(
                join_hash(&key),
                [&Datum::Int(number)].into_iter().chain(values),
            )?;
        }
        let mut partitions: Vec<_> = left.finish()?.into_iter().zip(right).collect();
        partitions.retain(|(left, right)| {
            let keeps_left = !right.is_empty() || !needs_match(join.kind);
            join.kind == JoinKind::Full || keeps_left && !left.is_empty()
        });
        let mut spilled = SpilledJoin {
            join,
            left_slots,
            partitions,
            probe: Probe::new(join),
            pass: None,
            left_row: Vec::new(),
            ordered: None,
        };
        if join.kind != JoinKind::Full && is_ordered(&join.left) {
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
        while let Some((left, right)) = self.partitions.last_mut() {
            let pass = match &mut self.pass {
                Some(pass) => pass,
                None => self.pass.insert(Pass::new(env, join, right, Vec::new())?),
            };
            let next_left = |env: &mut Env<'_, 'p>| {
                env.tick()?;
                let has_row = left.read(&mut self.left_row)?;
                if has_row {
                    restore(env.slots, slots, &self.left_row[1..]);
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
                None => drop(self.partitions.pop()),
            }
        }
        Ok(false)
    }
}

/// Whether the operators above may rely on the order of these rows.
fn is_ordered(plan: &Plan) -> bool {
    let mut found = false;
    plan.walk(&mut |plan| {
        found |= matches!(plan, Plan::Sort { .. })
            || matches!(plan, Plan::Set { order, .. } if !order.is_empty())
            || matches!(plan, Plan::Scan(scan) if scan.access.ordered || scan.access.nearest.is_some());
    });
    found
}

impl<'p> Pass<'p> {
    fn new(
        env: &mut Env<'_, 'p>,
        join: &'p Join,
        right: &mut RowReader<'p>,
        matched: Vec<u64>,
    ) -> Result<Pass<'p>> {
        let (mut table, mut row) = (JoinTable::new(env.run, join), Vec::new());
        let mut is_last = true;
        while is_last && right.read(&mut row)? {
            env.tick()?;
            let hash = join_hash(&row[..join.keys.len()]);
            table.push(&mut row, hash)?;
            is_last = !table.is_full();
        }
        Ok(Pass {
            matches: Matches::new(table),
            is_last,
            matched,
            count: 0,
            is_decided: false,
        })
    }

    /// Where the bit of the current left row is.
    fn bit(&self) -> (usize, u64) {
        (self.count / 64, 1 << (self.count % 64))
    }

    fn has_matched(&self) -> bool {
        let (word, bit) = self.bit();
        self.matched.get(word).is_some_and(|word| word & bit != 0)
    }
}

impl<'p> Candidates<'p> for Pass<'p> {
    fn begin(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.count += 1;
        self.is_decided = first_match_decides(self.matches.table.join.kind) && self.has_matched();
        self.matches.begin(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        Ok(!self.is_decided && self.matches.next(env)?)
    }

    fn mark_matched(&mut self) {
        let (word, bit) = self.bit();
        self.matched.resize(self.matched.len().max(word + 1), 0);
        self.matched[word] |= bit;
        self.matches.mark_matched();
    }

    fn are_all(&self) -> bool {
        self.is_last && !self.has_matched()
    }
}
