//! A join that runs its right side for each left row.

use aurora_datum::Result;
use aurora_sql_plan::{Join, Plan};

use super::kept_index::KeptIndex;
use super::probe::{Candidates, Probe};
use crate::execute::env::{Env, Run};
use crate::execute::operator::{Node, Operator, is_constant};
use crate::execute::parallel_query::key_filter::KeyFilter;
use crate::execute::spool::Spool;

pub(in crate::execute) struct NestedLoop<'p> {
    probe: Probe<'p>,
    left: Node<'p>,
    right: LoopSide<'p>,
}

struct LoopSide<'p> {
    join: &'p Join,
    spool: Spool<'p>,
    runs: usize,
    /// Whether its rows are kept. If that only saves time, it begins with the second run.
    is_kept: bool,
    /// Whether the kept rows depend on a row outside of the join.
    is_correlated: bool,
    next: usize,
    /// Set if a hash table can find the matches among the kept rows.
    index: Option<Box<KeptIndex<'p>>>,
}

impl<'p> NestedLoop<'p> {
    pub fn new(run: &'p Run, join: &'p Join) -> NestedLoop<'p> {
        let spool = Spool::new(run, Node::new(run, &join.right), &join.keep);
        NestedLoop {
            probe: Probe::new(join),
            left: Node::new(run, &join.left),
            right: LoopSide {
                join,
                spool,
                runs: 0,
                is_kept: false,
                is_correlated: false,
                next: 0,
                index: None,
            },
        }
    }
}

/// Whether the right side reads no left row, but its runs could differ. All left rows must meet the same rows.
fn must_run_once(join: &Join) -> bool {
    let Join { left, right, .. } = join;
    // A function in a select list is called for each row.
    if join.is_fixed {
        return false;
    }
    let mut may_differ = right.is_volatile();
    right.walk(&mut |plan| may_differ |= matches!(plan, Plan::Lock { .. }));
    may_differ && right.outer_slots().is_disjoint(&left.slots()) && !right.reads_work_table()
}

impl<'p> Candidates<'p> for LoopSide<'p> {
    fn begin(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.runs += 1;
        self.next = 0;
        match self.runs {
            1 => {
                self.is_kept = must_run_once(self.join);
                self.is_correlated = self.is_kept && !self.join.right.outer_slots().is_empty();
            }
            2 if self.is_kept || is_constant(&self.join.right) => {
                (self.is_kept, self.index) = (true, KeptIndex::new(env.run, self.join));
            }
            _ => {}
        }
        if let Some(index) = &mut self.index {
            index.begin(env, &mut self.spool)?;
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
        if let Some(table) = self.index.as_mut().and_then(|index| index.table()) {
            return table.next(env, &self.join.keep);
        }
        self.next += 1;
        self.spool.read(env, self.next - 1, &self.join.keep)
    }
}

impl<'p> Operator<'p> for NestedLoop<'p> {
    fn open(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        self.open_filtered(env, &[])
    }

    fn open_filtered(&mut self, env: &mut Env<'_, 'p>, filters: &[KeyFilter]) -> Result<()> {
        match self.right.is_correlated {
            true => self.right.spool.discard(),
            false => self.right.spool.discard_if_partial(),
        }
        self.probe.restart();
        self.left.open_filtered(env, filters)
    }

    fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        self.probe
            .next(env, |env| self.left.next(env), &mut self.right)
    }
}
