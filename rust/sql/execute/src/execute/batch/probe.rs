//! Joins a batch of left rows with the right rows. The pairs come in the order in which the row operator gives them.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_datum::{Datum, Result};
use aurora_sql_plan::{Join, JoinKind};

use super::column::Column;
use super::compare::keep_equal;
use super::evaluate::select;
use super::hash::ABSENT;
use super::join_index::JoinIndex;
use super::supply::Supply;
use super::vector::{Batch, Vector, rows_where};
use crate::execute::env::Env;
use crate::execute::operator::output_slots;
use crate::execute::rows::Reservation;

/// The right rows of a join.
pub(crate) struct ColumnTable<'p> {
    pub join: &'p Join,
    pub index: JoinIndex,
    pub keys: Vec<Arc<Column>>,
    /// For each kept slot. In a left or full join, a row of nulls follows the others.
    pub kept: Vec<Arc<Column>>,
    pub len: usize,
    /// In a full join, whether each row has had a match. Otherwise empty.
    pub matched: Vec<AtomicBool>,
    pub _reserved: Reservation<'p>,
}

impl ColumnTable<'_> {
    #[inline]
    pub fn mark_matched(&self, row: u32) {
        // Storing only once keeps the threads from taking the cache line from each other.
        if let Some(mark) = self.matched.get(row as usize)
            && !mark.load(Ordering::Relaxed)
        {
            mark.store(true, Ordering::Relaxed);
        }
    }

    /// Those of some rows that have had no match in a full join, with nulls for the left side.
    pub fn unmatched(&self, rows: Range<usize>) -> Batch {
        let rows = rows.filter(|row| !self.matched[*row].load(Ordering::Relaxed));
        let rows: Vec<_> = rows.map(|row| row as u32).collect();
        let mut left = Batch::new(rows.len());
        for slot in output_slots(&self.join.left) {
            left.push(Some(slot), Vector::repeated(&Datum::Null, left.len));
        }
        self.attach(left, rows)
    }

    /// Adds one of its rows to each left row.
    fn attach(&self, mut left: Batch, rows: Vec<u32>) -> Batch {
        let rows = Arc::new(rows);
        for (slot, column) in self.join.keep.iter().zip(&self.kept) {
            left.push(Some(*slot), Vector::listed(column.clone(), rows.clone()));
        }
        left
    }
}

/// Row numbers in the left batch, and those of their partners in the table.
#[derive(Default)]
struct Pairs {
    left: Vec<u32>,
    right: Vec<u32>,
}

impl Pairs {
    #[inline]
    fn push(&mut self, left: u32, right: u32) {
        self.left.push(left);
        self.right.push(right);
    }

    fn keep(&mut self, kept: &[u32]) {
        for rows in [&mut self.left, &mut self.right] {
            *rows = kept.iter().map(|at| rows[*at as usize]).collect();
        }
    }
}

/// The join of one batch, which may have far more rows than the batch.
pub(super) struct Probe<'p> {
    table: Arc<ColumnTable<'p>>,
    batch: Batch,
    keys: Vec<Vector>,
    numbers: Vec<u32>,
    /// The first left row that has more candidates, and how many it has had.
    row: usize,
    tried: u32,
    /// Whether that row has had a match.
    has_match: bool,
}

impl<'p> Probe<'p> {
    pub fn new(table: Arc<ColumnTable<'p>>, batch: Batch, keys: Vec<Vector>) -> Probe<'p> {
        Probe {
            numbers: table.index.numbers(&keys, batch.len),
            table,
            batch,
            keys,
            row: 0,
            tried: 0,
            has_match: false,
        }
    }

    pub fn is_done(&self) -> bool {
        self.row == self.batch.len
    }

    /// The next rows of the join, which may be none. `removed` counts the pairs that fail the conditions.
    pub fn next(&mut self, env: &mut Env<'_, 'p>, removed: &mut u64) -> Result<Batch> {
        let kind = self.table.join.kind;
        if matches!(kind, JoinKind::Semi | JoinKind::Anti) {
            self.row = self.batch.len;
            let matches = self.first_matches(env, removed)?;
            let left = rows_where(&matches, |right| {
                (right == ABSENT) == (kind == JoinKind::Anti)
            });
            if kind == JoinKind::Semi {
                let right = left.iter().map(|row| matches[*row as usize]).collect();
                return Ok(self.joined(Pairs { left, right }));
            }
            let mut batch = self.batch.take(left);
            for slot in &self.table.join.keep {
                batch.push(Some(*slot), Vector::repeated(&Datum::Null, batch.len));
            }
            return Ok(batch);
        }
        let first = self.row;
        let mut pairs = self.candidates(env.run.batch_rows());
        *removed += self.keep_matches(env, &mut pairs)?;
        if kind == JoinKind::Full {
            pairs
                .right
                .iter()
                .for_each(|row| self.table.mark_matched(*row));
        }
        if kind != JoinKind::Inner {
            pairs = self.with_unmatched(&pairs, first);
        }
        Ok(self.joined(pairs))
    }

    fn joined(&self, Pairs { left, right }: Pairs) -> Batch {
        self.table.attach(self.batch.take(left), right)
    }

    /// The next pairs whose keys have one number.
    fn candidates(&mut self, count_max: usize) -> Pairs {
        let index = &self.table.index;
        if index.is_unique() {
            self.row = self.batch.len;
            let left = rows_where(&self.numbers, |number| number != ABSENT);
            let right = left
                .iter()
                .map(|row| index.row(self.numbers[*row as usize]))
                .collect();
            return Pairs { left, right };
        }
        let mut pairs = Pairs::default();
        while self.row < self.batch.len && pairs.left.len() < count_max {
            let Range { start, end } = index.positions(self.numbers[self.row]);
            let start = start + self.tried;
            let count = (end - start).min((count_max - pairs.left.len()) as u32);
            pairs
                .right
                .extend((start..start + count).map(|position| index.row(position)));
            pairs.left.resize(pairs.right.len(), self.row as u32);
            self.tried += count;
            if start + count == end {
                (self.row, self.tried) = (self.row + 1, 0);
            }
        }
        pairs
    }

    /// Keeps the pairs that have equal keys and meet the conditions. Returns how many have failed those.
    fn keep_matches(&self, env: &mut Env<'_, 'p>, pairs: &mut Pairs) -> Result<u64> {
        let table = &*self.table;
        if !table.index.is_exact() {
            let (left, mut same) = (Arc::new(pairs.left.clone()), vec![true; pairs.left.len()]);
            for (key, column) in self.keys.iter().zip(&table.keys) {
                keep_equal(&key.take(&left), column, &pairs.right, &mut same);
            }
            if same.contains(&false) {
                pairs.keep(&rows_where(&same, |same| same));
            }
        }
        let count = pairs.left.len();
        if !table.join.conditions.is_empty() && count > 0 {
            let (left, right) = (pairs.left.clone(), pairs.right.clone());
            let (_, kept) = select(
                env,
                &table.join.conditions,
                self.joined(Pairs { left, right }),
            )?;
            pairs.keep(&kept);
        }
        Ok((count - pairs.left.len()) as u64)
    }

    /// Adds the left rows from `first` on that have had all their candidates and no match.
    fn with_unmatched(&mut self, matches: &Pairs, first: usize) -> Pairs {
        let (mut all, nulls) = (Pairs::default(), self.table.len as u32);
        // The first row that may be without a match.
        let mut next = first as u32 + u32::from(self.has_match);
        for (left, right) in matches.left.iter().zip(&matches.right) {
            (next..*left).for_each(|row| all.push(row, nulls));
            all.push(*left, *right);
            next = left + 1;
        }
        (next..self.row as u32).for_each(|row| all.push(row, nulls));
        self.has_match = next as usize > self.row;
        all
    }

    /// The first match of each left row, or [`ABSENT`].
    ///
    /// Each round tries the next candidates of the rows that have no match yet. If the conditions can fail, it tries
    /// only one for each, because the candidates after a match must raise no error.
    fn first_matches(&self, env: &mut Env<'_, 'p>, removed: &mut u64) -> Result<Vec<u32>> {
        let (index, conditions) = (&self.table.index, &self.table.join.conditions);
        let may_look_ahead = Supply::of(conditions) == Supply::Streamed;
        if index.is_exact() && conditions.is_empty() {
            let first = |number: &u32| {
                index
                    .positions(*number)
                    .next()
                    .map_or(ABSENT, |at| index.row(at))
            };
            return Ok(self.numbers.iter().map(first).collect());
        }
        let open = rows_where(&self.numbers, |number| number != ABSENT).into_iter();
        let mut open: Vec<_> = open
            .map(|row| (row, index.positions(self.numbers[row as usize])))
            .collect();
        let (mut matches, mut step) = (vec![ABSENT; self.batch.len], 1);
        while !open.is_empty() {
            env.tick()?;
            let mut pairs = Pairs::default();
            for (row, positions) in &open {
                positions
                    .clone()
                    .take(step)
                    .for_each(|position| pairs.push(*row, index.row(position)));
            }
            self.keep_matches(env, &mut pairs)?;
            for (left, right) in pairs.left.iter().zip(&pairs.right).rev() {
                matches[*left as usize] = *right;
            }
            open.retain_mut(|(row, positions)| {
                let found = matches[*row as usize];
                let tried = positions.clone().take(step);
                let failed = tried
                    .take_while(|position| index.row(*position) != found)
                    .count();
                *removed += failed as u64;
                positions.start += failed as u32;
                found == ABSENT && positions.start < positions.end
            });
            if may_look_ahead {
                step = (step * 2)
                    .min(env.run.batch_rows() / open.len().max(1))
                    .max(1);
            }
        }
        Ok(matches)
    }
}
