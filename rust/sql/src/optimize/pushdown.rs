//! Moves conditions and limits towards the scans, and estimates the rows of each operator.

use aurora_datum::{Datum, Result, Type};

use crate::optimize::conditions::{split_all, substitute, take_independent};
use crate::optimize::estimate::{LIST_LENGTH, TABLE_ROWS_MIN};
use crate::optimize::{Optimizer, Planned, take};
use crate::plan::{Aggregate, Expr, ExprKind, JoinKind, Plan, Query, Scan, SetKind, Slot, SlotSet};
use crate::recurse;

/// For a range of so few rows, trying the conditions on a sample takes longer than the scan.
const FEW_ROWS: f64 = 50.0;

/// Conditions do not grow beyond the size of one computed column each time they pass an operator.
fn is_cheap_to_repeat(value: &Expr) -> bool {
    let mut operands_are_leaves = true;
    value.each_operand(&mut |operand| operand.each_operand(&mut |_| operands_are_leaves = false));
    let mut slots_read = 0;
    value.each_operand(&mut |operand| slots_read += usize::from(operand.as_slot().is_some()));
    operands_are_leaves && slots_read <= 1 && !value.has_subquery() && !value.is_volatile()
}

/// Removes the conditions that can be tested before `columns` are computed, and rewrites them for that.
fn take_through(
    conditions: &mut Vec<Expr>,
    columns: &[(Slot, Expr)],
    mut blocked: SlotSet,
) -> Vec<Expr> {
    blocked.extend(
        columns
            .iter()
            .filter(|(_, value)| !is_cheap_to_repeat(value))
            .map(|(slot, _)| *slot),
    );
    let mut moved = take_independent(conditions, &blocked);
    moved
        .iter_mut()
        .for_each(|condition| substitute(condition, columns));
    moved
}

fn constant_count(count: Option<&Expr>) -> Option<i64> {
    match count?.kind {
        ExprKind::Constant(Datum::Int(count)) if count >= 0 => Some(count),
        _ => None,
    }
}

impl Optimizer<'_> {
    /// Plans the rows of `plan` that meet the conditions.
    pub(super) fn plan(&mut self, plan: Plan, conditions: Vec<Expr>) -> Result<Planned> {
        recurse(|| self.inner_joins(plan, conditions))
    }

    pub(super) fn filter(&self, planned: Planned, conditions: Vec<Expr>) -> Planned {
        Planned {
            rows: (planned.rows * self.share(&conditions)).max(1.0),
            plan: planned.plan.filtered(conditions),
        }
    }

    /// Plans an operator other than an inner join.
    pub(super) fn input(&mut self, mut plan: Plan, mut conditions: Vec<Expr>) -> Result<Planned> {
        let rows = match &mut plan {
            Plan::Join(_) => {
                let Plan::Join(join) = plan else {
                    unreachable!("it was just matched")
                };
                return self.outer_join(*join, conditions);
            }
            Plan::Scan(scan) => self.scan(scan, std::mem::take(&mut conditions))?,
            Plan::Values { rows, .. } => rows.len() as f64,
            Plan::Functions { .. } | Plan::WorkTable { .. } => LIST_LENGTH,
            Plan::Shared { index, .. } => {
                self.shared_rows.get(*index).copied().unwrap_or(LIST_LENGTH)
            }
            // Only a filter with a volatile condition is not merged into the joins.
            Plan::Filter {
                input,
                conditions: own,
            } => {
                let mut own = split_all(std::mem::take(own));
                conditions.splice(..0, own.extract_if(.., |condition| condition.is_volatile()));
                let planned = self.plan(take(input), own)?;
                return Ok(self.filter(planned, conditions));
            }
            Plan::Compute { input, columns } => {
                let moved = take_through(&mut conditions, columns, SlotSet::new());
                let rows = self.below(input, moved)?;
                self.note_copies(columns);
                rows
            }
            Plan::Aggregate(aggregate) => self.aggregate(aggregate, &mut conditions)?,
            Plan::Window(window) => {
                // A condition on the partition removes whole partitions.
                let mut blocked = &window.input.slots()
                    - &window.partition.iter().filter_map(Expr::as_slot).collect();
                blocked.extend(window.calls.iter().map(|call| call.slot));
                self.below(
                    &mut window.input,
                    take_independent(&mut conditions, &blocked),
                )?
            }
            Plan::Distinct { input, keys } => {
                let blocked = &input.slots() - &keys.iter().copied().collect();
                self.below(input, take_independent(&mut conditions, &blocked))?
            }
            Plan::Sort {
                input, keys, first, ..
            } => {
                let is_limited = first.is_some();
                let moved = if is_limited {
                    Vec::new()
                } else {
                    std::mem::take(&mut conditions)
                };
                let rows = self.below(input, moved)?;
                if self.provide_order(input, keys, is_limited) {
                    if is_limited {
                        let wanted = constant_count(first.as_ref())
                            .map_or(LIST_LENGTH, |count| count as f64);
                        self.look_up_for_first_rows(input, wanted / rows.max(1.0))?;
                    }
                    plan = take(input);
                }
                rows
            }
            Plan::Limit {
                input,
                offset,
                count,
                ties,
            } => {
                if ties.is_empty() {
                    limit_sort(input, offset.as_ref(), count.as_ref());
                }
                let rows = self.below(input, Vec::new())?;
                if count.is_some() {
                    read_few(input);
                }
                constant_count(count.as_ref()).map_or(rows, |count| rows.min(count as f64))
            }
            Plan::Set {
                kind,
                inputs,
                slots,
                ..
            } => self.set(*kind, inputs, slots, &mut conditions)?,
            Plan::Recursive { first, step, .. } => {
                (self.below(&mut first.plan, Vec::new())?
                    + self.below(&mut step.plan, Vec::new())?)
                    * LIST_LENGTH
            }
            Plan::Lock { input, .. } => self.below(input, Vec::new())?,
        };
        Ok(self.filter(Planned { plan, rows }, conditions))
    }

    /// Plans an input in place. Returns its rows.
    fn below(&mut self, input: &mut Plan, conditions: Vec<Expr>) -> Result<f64> {
        let Planned { plan, rows } = self.plan(take(input), conditions)?;
        *input = plan;
        Ok(rows)
    }

    fn scan(&mut self, scan: &mut Scan, mut conditions: Vec<Expr>) -> Result<f64> {
        // A subquery costs more than the other conditions, which may spare it.
        conditions.sort_by_key(Expr::has_subquery);
        scan.conditions = conditions;
        // Statistics cannot change the plan of most short statements, which then need not wait for a sample.
        if self.is_simple {
            let choice = self.choose_access(scan, TABLE_ROWS_MIN, &[]);
            if choice.is_unique || scan.table.table().indexes.is_empty() {
                scan.access = choice.access;
                return Ok(choice.rows);
            }
        }
        let table_rows = self.table_rows(scan)?;
        let choice = self.choose_access(scan, table_rows, &[]);
        if choice.access.is_restricted() && choice.rows <= FEW_ROWS {
            scan.access = choice.access;
            return Ok(choice.rows);
        }
        scan.access = self
            .access_by_sample(scan, table_rows)?
            .unwrap_or(choice.access);
        let share = self.scan_share(scan, &Vec::from_iter(&scan.conditions))?;
        Ok(table_rows * share)
    }

    fn aggregate(&mut self, aggregate: &mut Aggregate, conditions: &mut Vec<Expr>) -> Result<f64> {
        let Aggregate {
            input,
            keys,
            sets,
            calls,
            groupings,
        } = aggregate;
        // An empty grouping set gives a row even if its input has none.
        let moved = match sets.len() == 1 && !keys.is_empty() {
            true => take_through(
                conditions,
                keys,
                calls
                    .iter()
                    .map(|call| call.slot)
                    .chain(groupings.iter().map(|(slot, _)| *slot))
                    .collect(),
            ),
            false => Vec::new(),
        };
        let rows = self.below(input, moved)?;
        self.note_copies(keys);
        Ok(rows.min(keys.iter().map(|(_, key)| self.distinct(key)).product()) * sets.len() as f64)
    }

    fn set(
        &mut self,
        kind: SetKind,
        inputs: &mut [Query],
        slots: &[Slot],
        conditions: &mut Vec<Expr>,
    ) -> Result<f64> {
        let moved: Vec<Expr> = conditions
            .extract_if(.., |condition| {
                kind == SetKind::Union && !condition.has_subquery()
            })
            .collect();
        let mut rows = 0.0;
        for input in inputs {
            let renamed: Vec<_> = slots
                .iter()
                .zip(&input.slots)
                .map(|(slot, own)| (*slot, Expr::slot(*own, Type::Unknown)))
                .collect();
            let mut own = moved.clone();
            own.iter_mut()
                .for_each(|condition| substitute(condition, &renamed));
            rows += self.below(&mut input.plan, own)?;
        }
        Ok(rows)
    }
}

/// Tells a sort directly below a limit how many rows are read.
fn limit_sort(plan: &mut Plan, offset: Option<&Expr>, count: Option<&Expr>) {
    let Plan::Sort { first, .. } = plan else {
        return;
    };
    *first = match offset {
        None => count
            .filter(|count| !count.is_volatile() && !count.has_subquery())
            .cloned(),
        Some(_) => {
            let sum = constant_count(offset)
                .zip(constant_count(count))
                .map(|(offset, count)| offset.saturating_add(count));
            sum.map(|sum| Expr::constant(Datum::Int(sum), Type::Int8))
        }
    };
}

/// Tells the scan that feeds a limit that it will probably end early.
fn read_few(mut plan: &mut Plan) {
    loop {
        plan = match plan {
            Plan::Compute { input, .. } => input,
            Plan::Join(join) if join.kind == JoinKind::Left => &mut join.left,
            Plan::Scan(scan) => {
                return scan.reads_few |= scan.conditions.is_empty() || scan.access.is_restricted();
            }
            _ => return,
        };
    }
}
