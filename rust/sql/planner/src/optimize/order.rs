//! Sorts, windows and limits. They ask their inputs for an order and for few rows.

use aurora_datum::{Datum, Result, Type, resolve_operator};
use aurora_sql_catalog::AccessPaths;
use aurora_sql_plan::{
    Comparison, Expr, ExprKind, FrameBound, FrameUnit, Plan, SlotSet, SortKey, Window, WindowCall,
    WindowFunction, substitute,
};

use crate::optimize::Optimizer;
use crate::optimize::cost::{Estimate, Goal, ROW_COST};
use crate::optimize::estimates::estimate::LIST_LENGTH;
use crate::optimize::take;

/// The number of first keys that two orders share.
fn shared_keys(a: &[SortKey], b: &[SortKey]) -> usize {
    let is_same = |(a, b): &(&SortKey, &SortKey)| {
        (&a.value.kind, a.descending, a.nulls_first) == (&b.value.kind, b.descending, b.nulls_first)
    };
    a.iter().zip(b).take_while(is_same).count()
}

/// Turns a sort of computed rows into the computing of sorted rows, for the columns that are costly or volatile. A limit
/// above then spares them for the rows that it leaves out.
pub(super) fn compute_after_sort(plan: &mut Plan) {
    let Plan::Sort { input, keys, .. } = plan else {
        return;
    };
    let Plan::Compute { columns, .. } = &mut **input else {
        return;
    };
    if columns
        .iter()
        .any(|(_, value)| value.assigns_user_variable())
    {
        return;
    }
    let mut read = SlotSet::new();
    keys.iter().for_each(|key| key.value.add_slots(&mut read));
    let late = columns.extract_if(.., |(slot, value)| {
        !read.contains(slot) && (value.has_subquery() || value.is_volatile())
    });
    let late: Vec<_> = late.collect();
    if let Plan::Compute {
        input: below,
        columns,
    } = &mut **input
        && columns.is_empty()
    {
        **input = take(below);
    }
    *plan = take(plan).computing(late);
}

/// Tells a sort or a window below a limit how many rows are read.
fn pass_limit(mut plan: &mut Plan, rows: Expr) {
    let mut order = Vec::<SortKey>::new();
    loop {
        plan = match plan {
            Plan::Compute { input, columns } => {
                order
                    .iter_mut()
                    .for_each(|key| substitute(&mut key.value, columns));
                input
            }
            Plan::Sort {
                input, keys, first, ..
            } if order.is_empty() => {
                (*first, order) = (Some(rows.clone()), keys.clone());
                input
            }
            Plan::Window(window) => {
                // The sum of an offset and a count can overflow, which only a sort forgives.
                let is_plain = !matches!(rows.kind, ExprKind::Call(..));
                if is_plain && shared_keys(&window_keys(window), &order) == order.len() {
                    limit_window(window, rows);
                }
                return;
            }
            _ => return,
        };
    }
}

fn window_keys(window: &Window) -> Vec<SortKey> {
    let ascending = |value: &Expr| SortKey::ascending(value.clone());
    window
        .partition
        .iter()
        .map(ascending)
        .chain(window.order.clone())
        .collect()
}

/// Has a window read only its first rows, if their results depend on no later ones.
fn limit_window(window: &mut Window, rows: Expr) {
    let looks_back = |call: &WindowCall| match call.function {
        WindowFunction::RowNumber | WindowFunction::Rank | WindowFunction::DenseRank => true,
        WindowFunction::Lag => {
            matches!(call.arguments[1].kind, ExprKind::Constant(Datum::Int(0..)))
        }
        WindowFunction::Aggregate(_) => {
            call.frame.unit == FrameUnit::Rows && call.frame.end == FrameBound::CurrentRow
        }
        _ => false,
    };
    let keys = window_keys(window);
    let is_repeatable = keys
        .iter()
        .all(|key| !key.value.is_volatile() && !key.value.has_subquery());
    if is_repeatable && window.calls.iter().all(looks_back) {
        window.input = take(&mut window.input).sorted(keys).limited(rows);
    }
}

/// The last row that a condition like `n <= 20` lets through, if `n` numbers all rows of a window.
fn last_row(window: &Window, condition: &Expr) -> Option<Expr> {
    let ExprKind::Compare(Comparison::Lt | Comparison::Le | Comparison::Eq, number, last) =
        &condition.kind
    else {
        return None;
    };
    let is_number = |call: &WindowCall| {
        call.function == WindowFunction::RowNumber && Some(call.slot) == number.as_slot()
    };
    let is_count = last.ty.is_integer() && last.is_standalone();
    (window.partition.is_empty() && is_count && window.calls.iter().any(is_number)).then(|| {
        let zero = Expr::constant(Datum::Int(0), Type::Int8);
        Expr::new(
            ExprKind::Extreme(std::cmp::Ordering::Greater, vec![(**last).clone(), zero]),
            Type::Int8,
        )
    })
}

/// The rows that a limit skips and gives.
fn rows_read(offset: Option<&Expr>, count: &Expr) -> Option<Expr> {
    let Some(offset) = offset else {
        return Some(count.clone());
    };
    if let (ExprKind::Constant(Datum::Int(offset)), ExprKind::Constant(Datum::Int(count))) =
        (&offset.kind, &count.kind)
    {
        return Some(Expr::constant(
            Datum::Int(offset.saturating_add(*count)),
            Type::Int8,
        ));
    }
    let add = resolve_operator("+", &[Type::Int8, Type::Int8]).ok()?;
    let sum = ExprKind::Call(add.function, vec![offset.clone(), count.clone()]);
    Some(Expr::new(sum, Type::Int8))
}

impl Optimizer<'_> {
    /// Plans the input of an operator that sorts it. Returns the estimate of the sorted rows, and the number of keys that
    /// need no sorting.
    fn sorted_input(
        &mut self,
        input: &mut Plan,
        conditions: Vec<Expr>,
        (keys, first): (Vec<SortKey>, f64),
        above: &Goal,
    ) -> Result<(Estimate, usize)> {
        let sorted = shared_keys(&keys, &above.order);
        let rows = match sorted == above.order.len() {
            true => first,
            false => f64::INFINITY,
        };
        let goal = Goal {
            order: keys,
            rows,
            row_cost: 0.0,
        };
        let below = self.below(input, conditions, &goal)?;
        let estimate = match below.sorted {
            all if all == goal.order.len() => below,
            0 => below.collected(self.sort_cost(below.rows, rows)),
            _ => Estimate {
                startup: below.cost_of(self.tied_rows(&goal, &below) / below.rows),
                ..below.streamed(ROW_COST * 3.0)
            },
        };
        Ok((Estimate { sorted, ..estimate }, below.sorted))
    }

    /// Plans a `Sort`, which is left out if its input comes in order.
    pub(super) fn sort(
        &mut self,
        plan: &mut Plan,
        conditions: &mut Vec<Expr>,
        goal: &Goal,
    ) -> Result<Estimate> {
        let Plan::Sort {
            input,
            keys,
            first,
            presorted,
            ..
        } = plan
        else {
            unreachable!("the caller has matched it")
        };
        let moved = match first {
            Some(_) => Vec::new(),
            None => std::mem::take(conditions),
        };
        let (estimate, sorted) =
            self.sorted_input(input, moved, (keys.clone(), goal.rows), goal)?;
        *presorted = sorted;
        if sorted == keys.len() {
            *plan = take(input);
        }
        Ok(estimate)
    }

    /// The conditions `above` are tested on its rows.
    pub(super) fn window(
        &mut self,
        window: &mut Window,
        (moved, above): (Vec<Expr>, &[Expr]),
        goal: &Goal,
    ) -> Result<Estimate> {
        let last = above
            .iter()
            .find_map(|condition| last_row(window, condition));
        window.input = take(&mut window.input).filtered(moved);
        if let Some(last) = last.filter(|_| self.access_paths != AccessPaths::Off) {
            limit_window(window, last);
        }
        let keys = window_keys(window);
        // The first row comes only after all of its partition.
        let first = if window.partition.is_empty() {
            f64::INFINITY
        } else {
            goal.rows
        };
        let (mut estimate, sorted) =
            self.sorted_input(&mut window.input, Vec::new(), (keys, first), goal)?;
        window.presorted = sorted;
        if window.partition.is_empty() {
            estimate.startup = estimate.total;
        }
        Ok(estimate.streamed(ROW_COST * 4.0))
    }

    /// Plans a `Limit`.
    pub(super) fn limit(&mut self, plan: &mut Plan, goal: &Goal) -> Result<Estimate> {
        let Plan::Limit {
            input,
            offset,
            count,
            ties,
            counts_all,
        } = plan
        else {
            unreachable!("the caller has matched it")
        };
        if *counts_all {
            return self.below(input, Vec::new(), &Goal::ALL);
        }
        let rows = count
            .as_ref()
            .and_then(|count| rows_read(offset.as_ref(), count));
        let is_exact = ties.is_empty() && self.access_paths != AccessPaths::Off;
        if let Some(rows) =
            rows.filter(|rows| is_exact && !rows.is_volatile() && !rows.has_subquery())
        {
            pass_limit(input, rows);
        }
        let skipped = offset
            .as_ref()
            .and_then(|offset| self.count(offset))
            .unwrap_or(0.0)
            .max(0.0);
        let given = match count {
            Some(count) if self.can_compute(count) => self.count(count).unwrap_or(f64::INFINITY),
            Some(_) => LIST_LENGTH,
            None => f64::INFINITY,
        };
        let wanted = if goal.order.is_empty() {
            given.min(goal.rows)
        } else {
            given
        };
        let below = self.below(input, Vec::new(), &Goal::first((skipped + wanted).max(1.0)))?;
        let share = |rows: f64| (rows / below.rows).clamp(0.0, 1.0);
        Ok(Estimate {
            rows: (below.rows - skipped).min(given).max(1.0),
            startup: below.cost_of(share(skipped)),
            total: below.cost_of(share(skipped + given)),
            sorted: 0,
        })
    }
}
