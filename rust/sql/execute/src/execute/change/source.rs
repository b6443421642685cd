//! The source of a change, which is read at once or in step with the writes.
//!
//! In `INSERT INTO t SELECT next_number() FROM q`, the second call must see the first row. In
//! `DELETE FROM t WHERE is_spare(id)`, it must miss the first row. So a source with such calls gives one row at a time,
//! and each is changed before the next is read. The statement's view hides those changes from the source's own scans.

use aurora_datum::{Body, Datum, Result, Volatility};
use aurora_engine::Snapshot;
use aurora_sql_plan::{Change, ChangeKind, Expr, ExprKind, Plan, Query, Slot, Statement};

use super::Changer;
use crate::execute::env::Env;
use crate::execute::operator::Node;
use crate::execute::rows::{gather, restore};
use crate::execute::spill::RowQueue;

/// Whether it calls a volatile function that reaches the database or the session, as `nextval` does and `random` does not.
pub(super) fn has_effects(expr: &Expr) -> bool {
    expr.is_volatile_routine()
        || matches!(&expr.kind, ExprKind::Call(function, _)
            if function.volatility == Volatility::Volatile && !matches!(function.body, Body::Scalar(_)))
}

/// Whether anybody could tell if the whole source were read before the first write.
#[inline]
pub(super) fn is_read_in_step(statement: &Statement, change: &Change) -> bool {
    let (plan, may_write) = (&change.source.plan, statement.calls_volatile_routine());
    if !may_write && !matches!(change.kind, ChangeKind::Insert { .. })
        || matches!(plan, Plan::Values { rows, .. } if rows.len() == 1)
    {
        return false;
    }
    let calls = |plan: &Plan| plan.contains(&has_effects);
    (calls(plan) || statement.shared.iter().any(|query| calls(&query.plan)))
        && (may_write || change.exprs().iter().any(|of| of.contains(&has_effects)))
}

pub(super) struct Source<'p> {
    query: &'p Query,
    /// Set if it is read in step.
    input: Option<Node<'p>>,
    /// The rows that are read and yet to be changed.
    rows: RowQueue<'p>,
    first: Snapshot,
    /// The slots that a change overwrites, with the values on which the input may rely.
    slots: Vec<Slot>,
    values: Vec<Datum>,
}

impl<'p> Source<'p> {
    pub fn open(env: &mut Env<'_, 'p>, change: &'p Change, is_in_step: bool) -> Result<Source<'p>> {
        let query = &change.source;
        let mut source = Source {
            query,
            input: None,
            rows: RowQueue::new(env.run, query.slots.len()),
            first: env.step(|_, txn| Ok(txn.hold_snapshot()))?,
            slots: Vec::new(),
            values: Vec::new(),
        };
        if !is_in_step {
            source.rows = RowQueue::of_query(env, query)?;
            return Ok(source);
        }
        if !matches!(change.kind, ChangeKind::Insert { .. }) {
            source.slots.extend(query.plan.slots());
        }
        let input = source.input.insert(Node::new(env.run, &query.plan));
        input.open(env)?;
        Ok(source)
    }

    /// Reads one row in step. Returns false if no row is left to read.
    pub fn read_row(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        let Some(input) = &mut self.input else {
            return Ok(false);
        };
        self.rows.clear();
        restore(env.slots, &self.slots, &self.values);
        if !input.next(env)? {
            return Ok(false);
        }
        gather(env.slots, &self.slots, &mut self.values);
        self.rows.push_slots(env.slots, &self.query.slots)?;
        Ok(true)
    }

    /// The row that [`Source::read_row`] has read.
    pub fn last_row(&mut self) -> Result<&[Datum]> {
        self.rows.row(0)
    }
}

impl<'p> Changer<'p> {
    /// Changes the rows that were read last. Unless others may follow, it also ends the change.
    pub(super) fn change_read(
        &mut self,
        env: &mut Env<'_, 'p>,
        source: &mut Source<'p>,
        has_more: bool,
    ) -> Result<()> {
        match has_more {
            true => self.change_rows(env, &mut source.rows, source.first.at()),
            false => self.change_all(env, &mut source.rows, &source.first),
        }
    }

    /// Changes each row before it reads the next.
    pub(super) fn change_in_step(&mut self, env: &mut Env<'_, 'p>) -> Result<()> {
        let (mut source, mut has_more) = (Source::open(env, self.change, true)?, true);
        while has_more {
            has_more = source.read_row(env)?;
            self.change_read(env, &mut source, has_more)?;
        }
        Ok(())
    }
}
