//! Runs parallel queries, and writes their rows and groups to the slots.

use std::sync::Arc;

use aurora_datum::{Body, Datum, Result, Type, cast, resolve_operator};
use aurora_sql_plan::{Aggregate, Expr, Scan, Slot};

use crate::execute::batch::{Imported, Morsel, Stage, Supply};
use crate::execute::env::{Env, internal};
use crate::execute::parallel_query::batches::Batches;
use crate::execute::parallel_query::key_filter::KeyFilter;
use crate::execute::parallel_query::push_down::{Lowering, given_columns, project};
use crate::execute::parallel_query::push_groups::{Combine, grouped_table};

/// The rows of a scan.
pub(crate) struct PushedRows<'p> {
    batches: Batches,
    /// The slot of each column.
    slots: Arc<[Slot]>,
    remaining: Vec<&'p Expr>,
}

impl<'p> PushedRows<'p> {
    /// `None` if the table must be read by rows.
    pub fn start(
        env: &mut Env<'_, 'p>,
        scan: &'p Scan,
        filters: &[KeyFilter],
    ) -> Result<Option<PushedRows<'p>>> {
        let (pushed, remaining) = Lowering::to_run(env, scan, filters).filtered()?;
        let given = given_columns(scan, &remaining);
        let Some((pushed, columns)) = project(pushed, scan, &given) else {
            return Ok(None);
        };
        Ok(
            Batches::start(env, &pushed, columns, scan)?.map(|batches| PushedRows {
                batches,
                slots: given.iter().map(|(_, slot)| *slot).collect(),
                remaining,
            }),
        )
    }

    pub fn supply(&self) -> Supply {
        Supply::of(self.remaining.iter().copied())
    }

    pub fn next_morsel(&mut self, env: &Env<'_, 'p>) -> Result<Option<Morsel<'p>>> {
        let Some(rows) = self.batches.take_rows(env, usize::MAX)? else {
            return Ok(None);
        };
        let (columns, slots) = (self.batches.columns.clone(), self.slots.clone());
        let morsel = Morsel::of_arrow(rows, Imported { columns, slots });
        Ok(Some(match self.remaining.is_empty() {
            true => morsel,
            false => morsel.then(Stage::Filter(self.remaining.clone())),
        }))
    }

    #[inline]
    pub fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        while self.batches.advance(env)? {
            for (column, slot) in self.slots.iter().enumerate() {
                env.slots[*slot] = self.batches.value(column);
            }
            if env.passes(self.remaining.iter().copied())? {
                return Ok(true);
            }
            env.tick()?;
        }
        Ok(false)
    }
}

/// The groups of an aggregate.
pub(crate) struct PushedGroups<'p> {
    plan: &'p Aggregate,
    calls: Vec<(Combine, usize)>,
    batches: Batches,
    divide: Body,
}

impl<'p> PushedGroups<'p> {
    /// `None` if the groups must be computed from rows. Groups that fail a condition of `having` may be left out.
    pub fn start(
        env: &mut Env<'_, 'p>,
        plan: &'p Aggregate,
        having: &'p [Expr],
        filters: &[KeyFilter],
    ) -> Result<Option<PushedGroups<'p>>> {
        let Some(table) = grouped_table(env, plan)? else {
            return Ok(None);
        };
        let Some(groups) = Lowering::to_run(env, table, filters).grouped(plan, having)? else {
            return Ok(None);
        };
        let divide = resolve_operator("/", &[Type::Numeric, Type::Numeric])?
            .function
            .body;
        Ok(
            Batches::start(env, &groups.scan, groups.columns, table)?.map(|batches| PushedGroups {
                plan,
                calls: groups.calls,
                batches,
                divide,
            }),
        )
    }

    pub fn next(&mut self, env: &mut Env<'_, 'p>) -> Result<bool> {
        if !self.batches.advance(env)? {
            return Ok(false);
        }
        let (context, Body::Scalar(divide)) = (&env.run.context, self.divide) else {
            return Err(internal("division is not a scalar function"));
        };
        let numeric = |value: Datum| match value {
            Datum::Int(_) => cast(context, value, Type::Int8, Type::Numeric),
            value => Ok(value),
        };
        for (column, (slot, _)) in self.plan.keys.iter().enumerate() {
            env.slots[*slot] = self.batches.value(column);
        }
        for (call, (combine, column)) in self.plan.calls.iter().zip(&self.calls) {
            let value = self.batches.value(*column);
            let count = || self.batches.value(column + 1);
            env.slots[call.slot] = match combine {
                Combine::Same => value,
                _ if count() == Datum::Int(0) => Datum::Null,
                Combine::Sum => value,
                Combine::Average => divide(context, &[numeric(value)?, numeric(count())?])?,
            };
        }
        Ok(true)
    }
}
