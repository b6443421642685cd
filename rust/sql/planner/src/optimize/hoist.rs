//! Computes values before the scans that compare with them, so that those can search an index.
//!
//! `x > (SELECT ...)` becomes `x > value`, below a join with one row that has the value.

use aurora_datum::{Datum, Type, Volatility};
use aurora_sql_catalog::AccessPaths;
use aurora_sql_plan::{
    Action, Comparison, Expr, ExprKind, Plan, Quantifier, Slot, SlotSet, Statement, SubqueryKind,
    substitute,
};
use aurora_sql_syntax::recurse;

use crate::optimize::Optimizer;
use crate::optimize::conditions::can_fail;
use crate::optimize::inverted::has_inverted_index;
use crate::optimize::prune::{fixed_by, has_unique_key};
use crate::optimize::unnest::searchable_in;

/// Each value adds a level to the plan, so an OR keeps the subqueries beyond so many.
const VALUES_MAX: usize = 32;

/// Whether it calls MySQL's `LAST_INSERT_ID` with so many arguments. With one, it sets the value.
fn is_insert_id(expr: &Expr, count: usize) -> bool {
    matches!(&expr.kind, ExprKind::Call(function, of) if function.name == "mysql_last_insert_id" && of.len() == count)
}

/// Whether `LAST_INSERT_ID()` has one value throughout a statement.
pub(super) fn keeps_insert_id(statement: &mut Statement) -> bool {
    let sets = |expr: &Expr| is_insert_id(expr, 1);
    let is_set = match &mut statement.action {
        Action::Query(query) => query.plan.contains(&sets),
        Action::Change(change) => {
            change.source.plan.contains(&sets)
                || change
                    .exprs_mut()
                    .into_iter()
                    .any(|expr| expr.contains(&sets))
        }
    };
    !is_set && statement.shared.is_empty()
}

/// Whether an index can serve a comparison of `column` with `value`, once that is computed.
fn is_search(column: &Expr, value: &Expr, inputs: &[Plan], outer: &SlotSet) -> bool {
    value.slots().is_disjoint(outer)
        && !column.has_subquery()
        && (searchable_in(inputs, column).is_some() || has_inverted_index(inputs, column))
}

/// If an inverted index may serve an operator, returns the position of the argument that it searches for.
fn searched_argument(arguments: &[Expr], inputs: &[Plan], outer: &SlotSet) -> Option<usize> {
    let [a, b] = arguments else { return None };
    [(b, a), (a, b)].into_iter().position(|(column, value)| {
        has_inverted_index(inputs, column) && is_search(column, value, inputs, outer)
    })
}

/// Whether each branch of a condition restricts an indexed column.
fn has_searches(condition: &Expr, inputs: &[Plan], outer: &SlotSet) -> bool {
    let has = |part: &Expr| recurse(|| has_searches(part, inputs, outer));
    match &condition.kind {
        ExprKind::Or(parts) => parts.iter().all(has),
        ExprKind::And(parts) => parts.iter().any(has),
        ExprKind::Compare(Comparison::Ne, ..) => false,
        ExprKind::Compare(_, a, b) => {
            is_search(a, b, inputs, outer) || is_search(b, a, inputs, outer)
        }
        ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, column, list) => {
            is_search(column, list, inputs, outer)
        }
        ExprKind::Call(_, arguments) => searched_argument(arguments, inputs, outer).is_some(),
        ExprKind::IsNull(column) => {
            column.as_slot().is_some() && searchable_in(inputs, column).is_some()
        }
        _ => false,
    }
}

fn has_one_row_at_most(mut plan: &Plan) -> bool {
    let mut fixed = Vec::new();
    loop {
        plan = match plan {
            Plan::Limit {
                count: Some(count),
                ties,
                ..
            } if ties.is_empty() && count.kind == ExprKind::Constant(Datum::Int(1)) => return true,
            Plan::Compute { input, .. } | Plan::Sort { input, .. } | Plan::Limit { input, .. } => {
                input
            }
            Plan::Filter { input, conditions } if matches!(**input, Plan::Scan(_)) => {
                fixed = fixed_by(conditions, &input.slots());
                input
            }
            Plan::Scan(scan) => {
                fixed.extend(fixed_by(&scan.conditions, &plan.slots()));
                return has_unique_key(scan, &fixed);
            }
            Plan::Aggregate(of) => return of.keys.is_empty() && of.sets.len() == 1,
            Plan::Values { rows, .. } => return rows.len() < 2,
            _ => return false,
        };
    }
}

/// Whether nobody can tell if a value was computed. No row may need it, as in `true OR a = (SELECT 1 / 0)`.
fn is_harmless(value: &Expr) -> bool {
    let may_have_many_rows = |part: &Expr| matches!(&part.kind, ExprKind::Subquery(of) if of.kind == SubqueryKind::Scalar && !has_one_row_at_most(&of.query.plan));
    !can_fail(value)
        && !value.is_volatile()
        && !value.contains(&may_have_many_rows)
        && !value.has_operator(&|plan| {
            matches!(
                plan,
                Plan::Lock { .. }
                    | Plan::Functions { .. }
                    | Plan::Shared { .. }
                    | Plan::WithScan { .. }
            )
        })
}

/// Collects the slots among `own` that an expression reads, each once.
fn add_columns(expr: &Expr, own: &SlotSet, columns: &mut Vec<(Slot, Expr)>) {
    let is_new = |slot: &Slot| own.contains(slot) && columns.iter().all(|(known, _)| known != slot);
    if let Some(slot) = expr.as_slot().filter(is_new) {
        columns.push((slot, expr.clone()));
    }
    expr.each_operand(&mut |operand| add_columns(operand, own, columns));
}

impl Optimizer<'_> {
    /// Replaces a value by a slot. Returns the row that computes it.
    fn hoist(&mut self, value: &mut Expr) -> Plan {
        let slot = self.new_slot("value");
        let computed = Expr::slot(slot, value.ty);
        Plan::Values {
            rows: vec![vec![std::mem::replace(value, computed)]],
            slots: vec![slot],
        }
    }

    /// Takes the subqueries that indexed columns are compared with out of a condition. Returns the rows that compute them.
    pub(super) fn hoist_subqueries(
        &mut self,
        condition: &mut Expr,
        inputs: &[Plan],
        outer: &SlotSet,
    ) -> Vec<Plan> {
        let mut rows = Vec::new();
        // An OR may never come to a subquery, whose effects and errors must then not happen.
        let has_effects = |part: &Expr| match &part.kind {
            ExprKind::Compare(_, a, b) | ExprKind::CompareArray(_, _, a, b) => [a, b]
                .iter()
                .any(|it| it.has_subquery() && !is_harmless(it)),
            ExprKind::Call(_, arguments) => searched_argument(arguments, inputs, outer)
                .is_some_and(|at| arguments[at].has_subquery() && !is_harmless(&arguments[at])),
            _ => false,
        };
        let may_skip_effects = matches!(condition.kind, ExprKind::Or(_) | ExprKind::And(_))
            && (condition.is_volatile() || condition.contains(&has_effects));
        if self.access_paths == AccessPaths::Off || may_skip_effects {
            return rows;
        }
        match has_searches(condition, inputs, outer) {
            true => self.hoist_compared(condition, inputs, outer, &mut rows),
            false => rows.extend(self.hoist_row(condition, inputs, outer)),
        }
        rows
    }

    fn hoist_compared(
        &mut self,
        condition: &mut Expr,
        inputs: &[Plan],
        outer: &SlotSet,
        rows: &mut Vec<Plan>,
    ) {
        let (column, value) = match &mut condition.kind {
            ExprKind::And(_) | ExprKind::Or(_) => {
                return condition
                    .each_operand_mut(&mut |part| self.hoist_compared(part, inputs, outer, rows));
            }
            ExprKind::Call(_, arguments) => {
                if let Some(at) = searched_argument(arguments, inputs, outer)
                    && rows.len() < VALUES_MAX
                    && arguments[at].has_subquery()
                {
                    rows.push(self.hoist(&mut arguments[at]));
                }
                return;
            }
            ExprKind::Compare(Comparison::Ne, ..) => return,
            ExprKind::Compare(_, left, right) if left.has_subquery() => (right, left),
            ExprKind::Compare(_, left, right)
            | ExprKind::CompareArray(Comparison::Eq, Quantifier::Any, left, right) => (left, right),
            _ => return,
        };
        if rows.len() < VALUES_MAX
            && value.has_subquery()
            && is_search(column, value, inputs, outer)
        {
            rows.push(self.hoist(value));
        }
    }

    /// `(a, b) < (SELECT x, y ...)` is bound as a subquery that computes the comparison. This makes the subquery give the
    /// record `(x, y)`, and compares with its fields outside.
    fn hoist_row(
        &mut self,
        condition: &mut Expr,
        inputs: &[Plan],
        outer: &SlotSet,
    ) -> Option<Plan> {
        if !is_harmless(condition) {
            return None;
        }
        let ExprKind::Subquery(subquery) = &mut condition.kind else {
            return None;
        };
        let Plan::Compute { input, columns } = &mut subquery.query.plan else {
            return None;
        };
        let [(slot, result)] = &mut columns[..] else {
            return None;
        };
        let fits = subquery.kind == SubqueryKind::Scalar
            && subquery.query.slots == [*slot]
            && input.outer_slots().is_disjoint(outer)
            && input.slots().is_disjoint(outer)
            && !result.has_subquery()
            && has_searches(result, inputs, outer);
        if !fits {
            return None;
        }
        let mut fields = Vec::new();
        add_columns(result, &input.slots(), &mut fields);
        let names = (1..=fields.len())
            .map(|number| format!("f{number}"))
            .collect();
        let values = fields.iter().map(|(_, value)| value.clone()).collect();
        let mut test = std::mem::replace(
            result,
            Expr::new(ExprKind::Record(names, values), Type::Record),
        );
        condition.ty = Type::Record;
        let row = self.hoist(condition);
        for (position, (_, field)) in fields.iter_mut().enumerate() {
            field.kind = ExprKind::Field(Box::new(condition.clone()), position);
        }
        substitute(&mut test, &fields);
        *condition = Expr::all(vec![condition.clone().tested_for_null().negated(), test]);
        Some(row)
    }

    /// Whether a condition is volatile only by `LAST_INSERT_ID()`, which this statement does not change.
    pub(super) fn reads_fixed_insert_id(&self, condition: &Expr) -> bool {
        let is_other =
            |part: &Expr| part.own_volatility() == Volatility::Volatile && !is_insert_id(part, 0);
        self.keeps_insert_id
            && condition.is_volatile()
            && !condition.contains(&is_other)
            && !condition.has_subquery()
    }

    /// Takes such calls out of the conditions. Returns the row that has their value.
    pub(super) fn hoist_insert_id(&mut self, conditions: &mut [Expr]) -> Option<Plan> {
        let mut found = None;
        for condition in conditions {
            if self.reads_fixed_insert_id(condition) {
                self.replace_insert_id(condition, &mut found);
            }
        }
        found.map(|(row, _)| row)
    }

    fn replace_insert_id(&mut self, expr: &mut Expr, found: &mut Option<(Plan, Expr)>) {
        match found {
            _ if !is_insert_id(expr, 0) => {
                expr.each_operand_mut(&mut |operand| self.replace_insert_id(operand, found))
            }
            Some((_, value)) => expr.clone_from(value),
            None => *found = Some((self.hoist(expr), expr.clone())),
        }
    }
}
