//! Nested loops and hash joins.

use std::sync::Arc;

use arrow_array::{ArrayRef, Int64Array};
use aurora_datum::{Datum, Result};

use super::env::{Env, Run};
use super::expression::integer_of;
use super::operator::{Node, Operator, Spool, is_constant};
use super::rows::{KeySet, Rows, restore};
use crate::plan::{Join, JoinKind, Plan, Slot};

/// The most build rows whose keys are offered to the probe side as a filter.
const FILTER_KEYS_MAX: usize = 1 << 20;
/// Ends a chain of rows.
const NO_ROW: usize = usize::MAX;

/// The right rows that may match a left row.
trait Candidates<'p> {
    fn begin(&mut self, env: &mut Env<'_, 'p>) -> Result<()>;

    /// Writes the next one to the slots.
    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool>;

    /// The last one has met the conditions.
    fn mark_matched(&mut self) {}
}

/// The left side of a join of any kind and method.
struct Probe<'p> {
    join: &'p Join,
    left: Node<'p>,
    has_row: bool,
    has_match: bool,
}

impl<'p> Probe<'p> {
    fn new(run: &'p Run, join: &'p Join) -> Probe<'p> {
        Probe {
            join,
            left: Node::new(run, &join.left),
            has_row: false,
            has_match: false,
        }
    }

    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.has_row = false;
        self.left.open(env)
    }

    #[inline]
    fn next(&mut self, env: &mut Env<'_, 'p>, right: &mut impl Candidates<'p>) -> Result<bool> {
        let kind = self.join.kind;
        loop {
            if !self.has_row {
                if !self.left.next(env)? {
                    return Ok(false);
                }
                (self.has_row, self.has_match) = (true, false);
                right.begin(env)?;
            }
            if !right.next(env)? {
                self.has_row = false;
                if !self.has_match
                    && matches!(kind, JoinKind::Left | JoinKind::Full | JoinKind::Anti)
                {
                    env.set_null(&self.join.keep);
                    return Ok(true);
                }
            } else if env.passes(&self.join.conditions)? {
                right.mark_matched();
                self.has_match = true;
                self.has_row = !matches!(kind, JoinKind::Semi | JoinKind::Anti);
                if kind != JoinKind::Anti {
                    return Ok(true);
                }
            }
        }
    }
}

pub(super) struct NestedLoop<'p> {
    probe: Probe<'p>,
    right: LoopSide<'p>,
}

struct LoopSide<'p> {
    join: &'p Join,
    spool: Spool<'p>,
    runs: usize,
    /// Whether its rows are kept. If that only saves time, it begins with the second run.
    is_kept: bool,
    next: usize,
}

impl<'p> NestedLoop<'p> {
    pub fn new(run: &'p Run, join: &'p Join) -> NestedLoop<'p> {
        let spool = Spool::new(run, Node::new(run, &join.right), &join.keep);
        NestedLoop {
            probe: Probe::new(run, join),
            right: LoopSide {
                join,
                spool,
                runs: 0,
                is_kept: false,
                next: 0,
            },
        }
    }
}

/// Whether it is a subquery that reads no left row, but whose runs could differ. All left rows must meet the same rows.
fn must_run_once(right: &Plan) -> bool {
    // A function in a select list is called for each row.
    if matches!(right, Plan::Functions { .. }) {
        return false;
    }
    let mut may_differ = right.is_volatile();
    right.walk(&mut |plan| may_differ |= matches!(plan, Plan::Lock { .. }));
    may_differ && right.outer_slots().is_empty() && !right.reads_work_table()
}

impl<'p> Candidates<'p> for LoopSide<'p> {
    fn begin(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.runs += 1;
        self.next = 0;
        match self.runs {
            1 => self.is_kept = must_run_once(&self.join.right),
            2 => self.is_kept = self.is_kept || is_constant(&self.join.right),
            _ => {}
        }
        if self.is_kept {
            Ok(())
        } else {
            self.spool.bypass().open(env)
        }
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if !self.is_kept {
            return self.spool.bypass().next(env);
        }
        self.next += 1;
        self.spool.read(env, self.next - 1, &self.join.keep)
    }
}

impl<'p> Operator<'p> for NestedLoop<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.right.spool.discard_if_partial();
        self.probe.open(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.probe.next(env, &mut self.right)
    }

    fn restrict(&mut self, slot: Slot, keys: &ArrayRef) {
        self.probe.left.restrict(slot, keys);
    }
}

pub(super) struct HashJoin<'p> {
    probe: Probe<'p>,
    right: Node<'p>,
    table: HashSide<'p>,
    is_built: bool,
    /// Whether the table stays valid for later runs; decided at the second.
    is_kept: Option<bool>,
    /// An integer key of the left side, and its values on the right side.
    filter: Option<(Slot, ArrayRef)>,
    /// In a full join whose left side has ended, the next right row to look at.
    unmatched: Option<usize>,
}

struct HashSide<'p> {
    join: &'p Join,
    keys: KeySet<'p>,
    rows: Rows<'p>,
    /// The first and the last row of each key.
    ends: Vec<(usize, usize)>,
    /// For each row, the next with its key.
    links: Vec<usize>,
    /// Empty unless it is a full join.
    matched: Vec<bool>,
    key: Vec<Datum>,
    current: usize,
    next: usize,
}

impl<'p> HashJoin<'p> {
    pub fn new(run: &'p Run, join: &'p Join) -> HashJoin<'p> {
        let (probe, right, table) = (
            Probe::new(run, join),
            Node::new(run, &join.right),
            HashSide::new(run, join),
        );
        HashJoin {
            probe,
            right,
            table,
            is_built: false,
            is_kept: None,
            filter: None,
            unmatched: None,
        }
    }

    fn can_reuse(&mut self) -> bool {
        let join = self.probe.join;
        let decide = || {
            let own = join.right.slots();
            is_constant(&join.right)
                && join
                    .keys
                    .iter()
                    .all(|(_, key)| key.slots().is_subset(&own) && !key.is_volatile())
        };
        self.is_built && *self.is_kept.get_or_insert_with(decide)
    }

    fn needs_match(&self) -> bool {
        matches!(self.probe.join.kind, JoinKind::Inner | JoinKind::Semi)
    }

    fn next_unmatched(&mut self, env: &mut Env<'_, 'p>) -> bool {
        let join = self.probe.join;
        let next = self.unmatched.get_or_insert_with(|| {
            join.left
                .slots()
                .into_iter()
                .for_each(|slot| env.slots[slot] = Datum::Null);
            0
        });
        let Some(row) = (*next..self.table.matched.len()).find(|row| !self.table.matched[*row])
        else {
            return false;
        };
        *next = row + 1;
        restore(env.slots, &join.keep, self.table.rows.row(row));
        true
    }
}

impl<'p> HashSide<'p> {
    fn new(run: &'p Run, join: &'p Join) -> HashSide<'p> {
        HashSide {
            join,
            keys: KeySet::new(&run.memory, join.keys.len()),
            rows: Rows::new(&run.memory, join.keep.len()),
            ends: Vec::new(),
            links: Vec::new(),
            matched: Vec::new(),
            key: Vec::new(),
            current: NO_ROW,
            next: NO_ROW,
        }
    }

    fn build(&mut self, env: &mut Env<'_, 'p>, input: &mut Node<'p>) -> Result<()> {
        let join = self.join;
        let first_decides =
            matches!(join.kind, JoinKind::Semi | JoinKind::Anti) && join.conditions.is_empty();
        *self = HashSide::new(env.run, join);
        input.open(env)?;
        while input.next(env)? {
            env.values(join.keys.iter().map(|(_, right)| right), &mut self.key)?;
            let row = self.rows.len();
            if !self.key.iter().any(Datum::is_null) {
                match self.keys.insert(&self.key)? {
                    (_, true) => self.ends.push((row, row)),
                    _ if first_decides => continue,
                    (key, false) => self.links[std::mem::replace(&mut self.ends[key].1, row)] = row,
                }
            } else if join.kind != JoinKind::Full {
                continue;
            }
            self.links.push(NO_ROW);
            self.rows.push_slots(env.slots, &join.keep)?;
        }
        Ok(())
    }

    fn filter(&self) -> Option<(Slot, ArrayRef)> {
        let mut keys = self
            .join
            .keys
            .iter()
            .enumerate()
            .filter(|(_, (left, _))| left.ty.is_integer());
        let (position, slot) =
            keys.find_map(|(position, (left, _))| Some((position, left.as_slot()?)))?;
        let values = self
            .keys
            .keys()
            .iter()
            .filter_map(|key| integer_of(&key[position]));
        (self.keys.len() <= FILTER_KEYS_MAX).then(|| {
            (
                slot,
                Arc::new(Int64Array::from_iter_values(values)) as ArrayRef,
            )
        })
    }
}

impl<'p> Candidates<'p> for HashSide<'p> {
    #[inline]
    fn begin(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        env.values(self.join.keys.iter().map(|(left, _)| left), &mut self.key)?;
        self.next = self
            .keys
            .find(&self.key)
            .map_or(NO_ROW, |key| self.ends[key].0);
        Ok(())
    }

    #[inline]
    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let Some(link) = self.links.get(self.next) else {
            return Ok(false);
        };
        self.current = std::mem::replace(&mut self.next, *link);
        restore(env.slots, &self.join.keep, self.rows.row(self.current));
        env.tick()?;
        Ok(true)
    }

    fn mark_matched(&mut self) {
        if let Some(matched) = self.matched.get_mut(self.current) {
            *matched = true;
        }
    }
}

impl<'p> Operator<'p> for HashJoin<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        if !self.can_reuse() {
            self.table.build(env, &mut self.right)?;
            self.filter = self.needs_match().then(|| self.table.filter()).flatten();
            self.is_built = true;
        }
        if self.probe.join.kind == JoinKind::Full {
            (self.table.matched, self.unmatched) = (vec![false; self.table.rows.len()], None);
        }
        if let Some((slot, keys)) = &self.filter {
            self.probe.left.restrict(*slot, keys);
        }
        self.probe.open(env)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if self.table.rows.len() == 0 && self.needs_match() {
            return Ok(false);
        }
        if self.probe.next(env, &mut self.table)? {
            return Ok(true);
        }
        Ok(self.probe.join.kind == JoinKind::Full && self.next_unmatched(env))
    }

    fn restrict(&mut self, slot: Slot, keys: &ArrayRef) {
        if self.probe.join.kind != JoinKind::Full {
            self.probe.left.restrict(slot, keys);
        }
    }
}
