//! UNION, INTERSECT, EXCEPT and recursive queries.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_scan::collation::Order;
use aurora_sql_plan::collation::key_of;
use aurora_sql_plan::{Plan, Query, SetKind, Slot, SortKey};

use super::batch::{Morsel, Output, Stage, Supply, is_worth_packing};
use super::env::{Env, Run, internal};
use super::operator::{Node, Operator};
use super::parallel_query::key_filter::KeyFilter;
use super::rows::{KeySet, Rows, gather, restore};
use super::sort::sorter::{Direction, Sorted, Sorter, compare_rows};

/// An input, and the slots of its columns.
struct Branch<'p> {
    node: Node<'p>,
    slots: &'p [Slot],
}

impl<'p> Branch<'p> {
    fn new(run: &'p Run, query: &'p Query) -> Branch<'p> {
        Branch {
            node: Node::new(run, &query.plan),
            slots: &query.slots,
        }
    }

    fn read(&mut self, env: &mut Env<'_, 'p>, row: &mut Vec<Datum>) -> Result<bool> {
        let has_row = self.node.next(env)?;
        if has_row {
            gather(env.slots, self.slots, row);
        }
        Ok(has_row)
    }
}

pub(super) struct Append<'p> {
    inputs: Vec<Branch<'p>>,
    slots: &'p [Slot],
    queries: &'p [Query],
    /// What the reader says about `slots` in this run.
    filters: Vec<KeyFilter>,
    current: usize,
    row: Vec<Datum>,
}

impl<'p> Append<'p> {
    pub fn new(run: &'p Run, queries: &'p [Query], slots: &'p [Slot]) -> Append<'p> {
        let inputs = queries
            .iter()
            .map(|query| Branch::new(run, query))
            .collect();
        Append {
            inputs,
            queries,
            filters: Vec::new(),
            slots,
            current: 0,
            row: Vec::new(),
        }
    }

    fn begin(&mut self, env: &mut Env<'_, 'p>, input: usize) -> Result<()> {
        self.current = input;
        let Some(input) = self.inputs.get_mut(input) else {
            return Ok(());
        };
        let source = |slot| Some(input.slots[self.slots.iter().position(|own| *own == slot)?]);
        input
            .node
            .open_filtered(env, &KeyFilter::renamed(&self.filters, source))
    }
}

impl<'p> Operator<'p> for Append<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.open_filtered(env, &[])
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        filters.clone_into(&mut self.filters);
        self.begin(env, 0)
    }

    fn supply(&mut self, run: &Run) -> Supply {
        let plans = || self.queries.iter().map(|query| &query.plan);
        let is_large = self
            .inputs
            .first_mut()
            .is_some_and(|first| first.node.supply(run) != Supply::Rows)
            || plans().any(|plan| is_worth_packing(run, plan));
        match is_large && !plans().any(Plan::is_volatile) {
            true => Supply::Drained,
            false => Supply::Rows,
        }
    }

    fn next_morsel(&mut self, env: &mut Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        while let Some(input) = self.inputs.get_mut(self.current) {
            if let Some(morsel) = input.node.next_morsel(env)? {
                let pairs = input.slots.iter().zip(self.slots);
                let outputs = pairs.map(|(source, target)| Output::Slot(*source, *target));
                return Ok(Some(morsel.then(Stage::Project(outputs.collect()))));
            }
            self.begin(env, self.current + 1)?;
        }
        Ok(None)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        while let Some(input) = self.inputs.get_mut(self.current) {
            if input.read(env, &mut self.row)? {
                restore(env.slots, self.slots, &self.row);
                return Ok(true);
            }
            self.begin(env, self.current + 1)?;
        }
        Ok(false)
    }
}

/// UNION ALL of inputs that all have one order, in that order.
pub(super) struct MergeAppend<'p> {
    /// Each input with its next row: the values of the keys, then the columns. The row is empty at its end.
    inputs: Vec<(Branch<'p>, Vec<Datum>)>,
    slots: &'p [Slot],
    keys: &'p [SortKey],
    order: Vec<Direction>,
    /// The inputs whose next row is not read yet.
    behind: std::ops::Range<usize>,
    columns: Vec<Datum>,
}

impl<'p> MergeAppend<'p> {
    pub fn new(run: &'p Run, inputs: &'p [Query], slots: &'p [Slot], keys: &'p [SortKey]) -> Self {
        let input = |query| (Branch::new(run, query), Vec::new());
        MergeAppend {
            inputs: inputs.iter().map(input).collect(),
            slots,
            keys,
            order: keys.iter().map(Direction::of).collect(),
            behind: 0..0,
            columns: Vec::new(),
        }
    }
}

impl<'p> Operator<'p> for MergeAppend<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.behind = 0..self.inputs.len();
        let mut inputs = self.inputs.iter_mut();
        inputs.try_for_each(|(input, _)| input.node.open(env))
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        for (input, row) in &mut self.inputs[self.behind.clone()] {
            row.clear();
            if input.read(env, &mut self.columns)? {
                restore(env.slots, self.slots, &self.columns);
                env.values(self.keys.iter().map(|key| &key.value), row)?;
                row.append(&mut self.columns);
            }
        }
        let rows = self.inputs.iter().map(|(_, row)| row).enumerate();
        let first = rows
            .filter(|(_, row)| !row.is_empty())
            .min_by(|(_, a), (_, b)| compare_rows(&self.order, a, b));
        let Some((input, row)) = first else {
            return Ok(false);
        };
        restore(env.slots, self.slots, &row[self.keys.len()..]);
        self.behind = input..input + 1;
        Ok(true)
    }
}

/// INTERSECT or EXCEPT. It counts the right rows, then streams the left ones. Once its table is full, the rows with other
/// keys are sorted, and matched at the end.
pub(super) struct SetOperation<'p> {
    kind: SetKind,
    all: bool,
    inputs: Vec<Branch<'p>>,
    slots: &'p [Slot],
    keys: KeySet<'p>,
    /// For each key, the right rows that no left row has used up.
    counts: Vec<u64>,
    /// The rows whose keys did not fit, each followed by whether it is a left one. The sort is stable.
    postponed: Option<Sorter<'p>>,
    sorted: Option<Sorted<'p>>,
    /// The count for the key of the sorted rows that are being read.
    count: u64,
    row: Vec<Datum>,
}

impl<'p> SetOperation<'p> {
    pub fn new(
        run: &'p Run,
        (kind, all): (SetKind, bool),
        inputs: &'p [Query],
        slots: &'p [Slot],
    ) -> SetOperation<'p> {
        let inputs = inputs.iter().map(|query| Branch::new(run, query)).collect();
        let keys = KeySet::new(&run.memory, slots.len());
        SetOperation {
            kind,
            all,
            inputs,
            slots,
            keys,
            counts: Vec::new(),
            postponed: None,
            sorted: None,
            count: 0,
            row: Vec::new(),
        }
    }

    /// The number of the current row's key, if that is in the table or `adds` it. `None` may leave the row postponed.
    fn key(&mut self, env: &Env<'_, 'p>, adds: bool, is_left: bool) -> Result<Option<usize>> {
        if self.postponed.is_none() && adds && self.keys.keys().is_full() {
            let order = vec![Direction::default(); self.slots.len()];
            self.postponed = Some(Sorter::new(env.run, order, self.slots.len() + 1));
        }
        if self.postponed.is_none() && adds {
            let (key, is_new) = self.keys.insert(&self.row)?;
            self.counts.extend(is_new.then_some(0));
            return Ok(Some(key));
        }
        let key = self.keys.find(&self.row);
        if let (None, Some(postponed)) = (key, &mut self.postponed) {
            postponed.push(env.waiter, self.row.drain(..).chain([Datum::Bool(is_left)]))?;
        }
        Ok(key)
    }

    fn next_streamed(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let how = (self.kind, self.all);
        while self.inputs[0].read(env, &mut self.row)? {
            let is_kept = match self.key(env, how == (SetKind::Except, false), true)? {
                Some(key) => keeps_left_row(how, &mut self.counts[key]),
                None => self.postponed.is_none() && keeps_left_row(how, &mut 0),
            };
            if is_kept {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn next_sorted(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        while let Some(sorted) = &mut self.sorted
            && let Some([key @ .., side]) = sorted.peek()
        {
            env.tick()?;
            let is_left = *side == Datum::Bool(true);
            if self.row != key {
                self.count = 0;
            }
            key.clone_into(&mut self.row);
            sorted.advance()?;
            if !is_left {
                self.count += 1;
            } else if keeps_left_row((self.kind, self.all), &mut self.count) {
                return Ok(true);
            }
        }
        self.sorted = None;
        Ok(false)
    }
}

/// `count` is the number of equal right rows that no left row has used up.
fn keeps_left_row((kind, all): (SetKind, bool), count: &mut u64) -> bool {
    let has_match = *count > 0;
    *count = match all {
        true => count.saturating_sub(1),
        // No equal row may follow.
        false => u64::from(kind == SetKind::Except),
    };
    has_match == (kind == SetKind::Intersect)
}

impl<'p> Operator<'p> for SetOperation<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        if self.inputs.len() != 2 {
            return Err(internal("INTERSECT and EXCEPT take two inputs"));
        }
        self.keys.clear();
        self.counts.clear();
        (self.postponed, self.sorted, self.count) = (None, None, 0);
        self.inputs[1].node.open(env)?;
        while self.inputs[1].read(env, &mut self.row)? {
            if let Some(key) = self.key(env, true, false)? {
                self.counts[key] += 1;
            }
        }
        self.inputs[0].node.open(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let mut has_row = self.sorted.is_none() && self.next_streamed(env)?;
        if !has_row {
            if let Some(postponed) = self.postponed.take() {
                self.keys = KeySet::new(&env.run.memory, self.slots.len());
                self.sorted = Some(postponed.finish(env.waiter)?);
            }
            has_row = self.next_sorted(env)?;
        }
        if has_row {
            restore(env.slots, self.slots, &self.row);
        }
        Ok(has_row)
    }
}

/// It gives each row as soon as it is found, so a limit can end a recursion that has no end of its own.
pub(super) struct Recursion<'p> {
    id: usize,
    first: Branch<'p>,
    step: Branch<'p>,
    is_first: bool,
    slots: &'p [Slot],
    /// `None` for UNION ALL.
    seen: Option<KeySet<'p>>,
    collated: &'p [(usize, Order)],
    round: Rows<'p>,
    round_count: u64,
    row: Vec<Datum>,
}

impl<'p> Recursion<'p> {
    pub fn new(
        run: &'p Run,
        id: usize,
        [first, step]: [&'p Query; 2],
        all: bool,
        collated: &'p [(usize, Order)],
        slots: &'p [Slot],
    ) -> Recursion<'p> {
        Recursion {
            id,
            first: Branch::new(run, first),
            step: Branch::new(run, step),
            is_first: true,
            slots,
            seen: (!all).then(|| KeySet::new(&run.memory, slots.len())),
            collated,
            round: Rows::new(&run.memory, slots.len()),
            round_count: 0,
            row: Vec::new(),
        }
    }
}

/// A row with collation keys in place of some texts.
fn with_keys<'r>(row: &'r [Datum], collated: &[(usize, Order)]) -> Result<Cow<'r, [Datum]>> {
    let mut row = Cow::Borrowed(row);
    for &(at, order) in collated {
        if !row[at].is_null() {
            let key = key_of(&row[at], order)?;
            row.to_mut()[at] = Datum::Bytes(key.into());
        }
    }
    Ok(row)
}

impl<'p> Operator<'p> for Recursion<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        (self.is_first, self.round_count) = (true, 0);
        self.seen.iter_mut().for_each(KeySet::clear);
        self.round.clear();
        self.first.node.open(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        loop {
            let input = if self.is_first {
                &mut self.first
            } else {
                &mut self.step
            };
            if input.read(env, &mut self.row)? {
                if let Some(seen) = &mut self.seen
                    && !seen.insert(&with_keys(&self.row, self.collated)?)?.1
                {
                    continue;
                }
                restore(env.slots, self.slots, &self.row);
                self.round.push(self.row.drain(..))?;
                return Ok(true);
            }
            if self.round.len() == 0 {
                return Ok(false);
            }
            self.round_count += 1;
            if self.round_count > env.run.settings.mysql.recursion_rounds_max {
                let message = format!(
                    "Recursive query aborted after {} iterations; raise cte_max_recursion_depth",
                    self.round_count
                );
                return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message).mysql(3636));
            }
            let round = std::mem::replace(
                &mut self.round,
                Rows::new(&env.run.memory, self.slots.len()),
            );
            env.caches.work_tables.insert(self.id, Arc::new(round));
            self.is_first = false;
            self.step.node.open(env)?;
        }
    }
}
