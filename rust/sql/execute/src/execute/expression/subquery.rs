//! Subqueries in expressions. An uncorrelated one runs once, and a correlated one remembers its results.

use std::sync::Arc;

use aurora_datum::{Array, Datum, Error, Result, SqlState};
use aurora_sql_plan::{Expr, ExprKind, Quantifier, Slot, SlotSet, Subquery, SubqueryKind};

use super::members::Members;
use crate::execute::batch::Batch;
use crate::execute::env::{Env, address, internal};
use crate::execute::expression::{Truth, Verdict};
use crate::execute::lock::may_lock;
use crate::execute::operator::Node;
use crate::execute::rows::{KeySet, Reservation, Rows, bytes_of, gather, is_identical};
use crate::execute::spool::Spool;

/// The size at which a subquery forgets its results. It is also at most this share of the memory limit.
const MEMO_BYTES_MAX: usize = 16 << 20;
const MEMO_SHARE: usize = 64;

pub(crate) enum SubqueryState<'p> {
    /// It runs for each row, unless the memo has the result.
    Repeated(Node<'p>, Option<Memo<'p>>),
    /// The rows of an uncorrelated ANY or ALL.
    Kept(Spool<'p>, Quantifier, &'p Expr),
    /// The rows of an uncorrelated IN.
    Hashed(Members<'p>),
    /// The result of any other uncorrelated subquery, once it has run, as the only row.
    Constant(Arc<Rows<'p>>),
}

pub(crate) struct Memo<'p> {
    /// The slots that decide the result.
    inputs: Vec<Slot>,
    keys: KeySet<'p>,
    results: Rows<'p>,
    result_bytes: usize,
    key: Vec<Datum>,
}

impl<'p> Env<'_, 'p> {
    fn take_state(&mut self, subquery: &'p Subquery) -> Result<Box<SubqueryState<'p>>> {
        match self.caches.subqueries.remove(&address(subquery)) {
            Some(state) => Ok(state),
            None if self.caches.is_helper => {
                Err(internal("a helper thread lacks the result of a subquery"))
            }
            None => SubqueryState::new(self, subquery).map(Box::new),
        }
    }

    /// The values of an uncorrelated IN with one column as an array, unless they are many or reading them has effects.
    pub fn members(&mut self, subquery: &'p Subquery) -> Result<Option<Datum>> {
        if may_lock(&subquery.query.plan) {
            return Ok(None);
        }
        let state = self.take_state(subquery)?;
        let members = match &*state {
            SubqueryState::Hashed(members) => members.as_array(),
            _ => None,
        };
        self.caches.subqueries.insert(address(subquery), state);
        Ok(members)
    }

    /// Builds the hash table of a switch before its first row. Returns whether the switch now takes that way.
    pub fn switch_now(&mut self, after: u64, first: &'p Expr, hashed: &'p Expr) -> Result<bool> {
        let ExprKind::And(parts) = &hashed.kind else {
            return Ok(false);
        };
        let Some(ExprKind::Subquery(subquery)) = parts.last().map(|part| &part.kind) else {
            return Ok(false);
        };
        if self.caches.switches.get(&address(first)) == Some(&None)
            || may_lock(&subquery.query.plan)
        {
            return Ok(false);
        }
        let built = self.take_state(subquery);
        self.caches
            .switches
            .insert(address(first), built.is_ok().then_some(after));
        self.caches.subqueries.insert(address(subquery), built?);
        Ok(true)
    }

    /// The value of an IN for each row of a batch. `None` if it has no hash table.
    pub fn test_members(
        &mut self,
        subquery: &'p Subquery,
        batch: &Batch,
    ) -> Result<Option<Vec<Truth>>> {
        let mut state = self.take_state(subquery)?;
        let truths = match &mut *state {
            SubqueryState::Hashed(members) => Some(members.test_batch(self, batch)?),
            _ => None,
        };
        self.caches.subqueries.insert(address(subquery), state);
        Ok(truths)
    }

    pub fn subquery(&mut self, subquery: &'p Subquery) -> Result<Datum> {
        let mut state = self.take_state(subquery)?;
        let value = match &mut *state {
            SubqueryState::Repeated(root, None) => run(self, subquery, root)?,
            SubqueryState::Constant(result) => result.row(0)[0].clone(),
            SubqueryState::Repeated(root, Some(memo)) if memo.inputs.is_empty() => {
                let value = run(self, subquery, root)?;
                let mut result = Rows::new(&self.run.memory, 1);
                result.push([value.clone()])?;
                *state = SubqueryState::Constant(Arc::new(result));
                value
            }
            SubqueryState::Repeated(root, Some(memo)) => memo.get(self, subquery, root)?,
            SubqueryState::Hashed(rows) => rows.test_row(self)?.map_or(Datum::Null, Datum::Bool),
            SubqueryState::Kept(rows, quantifier, condition) => {
                let (mut verdict, mut index) = (Verdict::new(*quantifier), 0);
                while rows.read(self, index, &subquery.query.slots)?
                    && !verdict.settles(self.test(condition)?)
                {
                    index += 1;
                }
                verdict.truth.map_or(Datum::Null, Datum::Bool)
            }
        };
        self.caches.subqueries.insert(address(subquery), state);
        Ok(value)
    }
}

impl<'p> SubqueryState<'p> {
    fn new(env: &mut Env<'_, 'p>, subquery: &'p Subquery) -> Result<SubqueryState<'p>> {
        let (query, memory) = (&subquery.query, &env.run.memory);
        let mut root = Node::new(env.run, &query.plan);
        if query.plan.reads_work_table() || query.plan.reads_user_variable() {
            return Ok(SubqueryState::Repeated(root, None));
        }
        // As in PostgreSQL, an uncorrelated query runs once even if it is volatile.
        let is_correlated = !subquery.outer.is_empty();
        let may_differ = || query.plan.is_volatile() || query.plan.contains(&Expr::is_xmin);
        let mut is_repeatable = !(is_correlated && may_differ());
        let mut inputs: SlotSet = subquery.outer.iter().copied().collect();
        if let SubqueryKind::Test(quantifier, condition) = &subquery.kind {
            if !is_correlated {
                return Ok(match subquery.equalities() {
                    Some(pairs) => SubqueryState::Hashed(Members::read(env, &mut root, pairs)?),
                    None => SubqueryState::Kept(
                        Spool::new(env.run, root, &query.slots),
                        *quantifier,
                        condition,
                    ),
                });
            }
            is_repeatable &= !condition.is_volatile() && !condition.contains(&Expr::is_xmin);
            inputs.extend(
                condition
                    .slots()
                    .into_iter()
                    .filter(|slot| !query.slots.contains(slot)),
            );
        }
        let memo = is_repeatable.then(|| Memo {
            keys: KeySet::new(memory, inputs.len()),
            inputs: inputs.into_iter().collect(),
            results: Rows::new(memory, 1),
            result_bytes: 0,
            key: Vec::new(),
        });
        Ok(SubqueryState::Repeated(root, memo))
    }
}

fn run<'p>(env: &mut Env<'_, 'p>, subquery: &'p Subquery, root: &mut Node<'p>) -> Result<Datum> {
    let column = |env: &Env<'_, 'p>| {
        subquery
            .query
            .slots
            .first()
            .map_or(Datum::Null, |slot| env.slots[*slot].clone())
    };
    root.open(env)?;
    match &subquery.kind {
        SubqueryKind::Exists => root.next(env).map(Datum::Bool),
        SubqueryKind::Scalar => {
            if !root.next(env)? {
                return Ok(Datum::Null);
            }
            let value = column(env);
            if root.next(env)? {
                let message = "more than one row returned by a subquery used as an expression";
                return Err(Error::new(SqlState::CARDINALITY_VIOLATION, message));
            }
            Ok(value)
        }
        SubqueryKind::Array => {
            let (mut items, mut reserved) = (Vec::new(), Reservation::new(&env.run.memory));
            while root.next(env)? {
                let item = column(env);
                reserved.grow(bytes_of(std::slice::from_ref(&item)))?;
                items.push(item);
            }
            match items.iter().any(|item| matches!(item, Datum::Array(_))) {
                true => Array::stack(&items).map(Datum::from),
                false => Ok(Array::new(items).into()),
            }
        }
        SubqueryKind::Test(quantifier, condition) => {
            let mut verdict = Verdict::new(*quantifier);
            while root.next(env)? && !verdict.settles(env.test(condition)?) {}
            Ok(verdict.truth.map_or(Datum::Null, Datum::Bool))
        }
    }
}

impl<'p> Memo<'p> {
    fn get(
        &mut self,
        env: &mut Env<'_, 'p>,
        subquery: &'p Subquery,
        root: &mut Node<'p>,
    ) -> Result<Datum> {
        gather(env.slots, &self.inputs, &mut self.key);
        if let Some(number) = self.keys.find(&self.key) {
            return match self
                .keys
                .keys()
                .row(number)
                .iter()
                .zip(&self.key)
                .all(|(a, b)| is_identical(a, b))
            {
                true => Ok(self.results.row(number)[0].clone()),
                false => run(env, subquery, root),
            };
        }
        let bytes = self.keys.bytes() + self.result_bytes;
        if bytes > MEMO_BYTES_MAX.min(env.run.settings.memory_bytes / MEMO_SHARE)
            || aurora_memory::is_crowded_by(bytes)
        {
            self.keys.clear();
            self.results.clear();
            self.result_bytes = 0;
        }
        let value = run(env, subquery, root)?;
        self.keys.insert(&self.key)?;
        self.results.push([value.clone()])?;
        self.result_bytes += value.heap_bytes();
        Ok(value)
    }
}
