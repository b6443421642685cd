//! A view or a subquery as the rows of its tables, so that those can be changed or locked through it.

use aurora_datum::{Result, SqlState};
use aurora_sql_plan::{Expr, ExprKind, JoinKind, Plan, Scan, Slot};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::recurse;

/// Each layer of views can repeat the columns of the one below, so an expression could grow exponentially.
const INLINED_PARTS_MAX: usize = 100_000;

#[derive(Clone, Default)]
pub(super) struct Flat {
    pub scans: Vec<Scan>,
    /// Whether it also has rows that no table stores, such as a function's.
    pub has_other_rows: bool,
    /// Those of WHERE and of joins, the innermost first.
    pub conditions: Vec<Expr>,
    /// For each security barrier, the number of conditions that are behind it.
    pub barriers: Vec<usize>,
    pub computed: Vec<(Slot, Expr)>,
}

fn has_scan(plan: &Plan) -> bool {
    plan.has_operator(&|part| matches!(part, Plan::Scan(_)))
}

fn locks_itself(mut plan: &Plan) -> bool {
    while let Plan::Limit { input, .. } | Plan::Compute { input, .. } = plan {
        plan = input;
    }
    matches!(plan, Plan::Lock { .. })
}

impl Flat {
    /// `None` unless each row of the plan comes from one row of each of its tables, whatever the other rows are.
    pub fn of(plan: &Plan) -> Option<Flat> {
        let mut flat = Flat::default();
        flat.add(plan, false).map(|()| flat)
    }

    /// As [`Flat::of`], without the parts that lock their own rows, and the nullable sides that have none to lock.
    pub fn to_lock(plan: &Plan) -> Option<Flat> {
        let mut flat = Flat::default();
        flat.add(plan, true).map(|()| flat)
    }

    fn add(&mut self, plan: &Plan, is_locked: bool) -> Option<()> {
        match plan {
            _ if !is_locked || plan.is_barrier() => {}
            // A subquery that is tested again after the lock could no longer read the WITH query.
            Plan::With { input, .. } if !input.contains(&Expr::has_subquery) => {
                return recurse(|| self.add(input, true));
            }
            Plan::Limit { .. } | Plan::Lock { .. } => return locks_itself(plan).then_some(()),
            Plan::Join(join) if join.kind == JoinKind::Left && !has_scan(&join.right) => {
                return recurse(|| self.add(&join.left, true));
            }
            _ => {}
        }
        for input in plan.inputs() {
            recurse(|| self.add(input, is_locked))?;
        }
        match plan {
            Plan::Scan(scan) => self.scans.push(Scan::clone(scan)),
            Plan::Values { .. }
            | Plan::Host(_)
            | Plan::Functions { .. }
            | Plan::Shared { .. }
            | Plan::WithScan { .. } => self.has_other_rows = true,
            Plan::Filter { conditions, .. } => self.conditions.extend_from_slice(conditions),
            Plan::Join(join) if join.kind == JoinKind::Inner => {
                self.conditions.extend_from_slice(&join.conditions)
            }
            Plan::Compute { columns, .. } => self.computed.extend_from_slice(columns),
            Plan::Sort { .. } => {}
            _ if plan.is_barrier() => self.barriers.push(self.conditions.len()),
            _ => return None,
        }
        Some(())
    }

    /// Puts its other tables, the conditions and the barriers on top of the rows of its first table.
    pub fn restricted(&self, mut rows: Plan) -> Plan {
        for other in &self.scans[1..] {
            rows = rows.joined(
                JoinKind::Inner,
                Plan::Scan(Box::new(other.clone())),
                Vec::new(),
            );
        }
        let mut start = 0;
        for &end in &self.barriers {
            rows = rows
                .filtered(self.conditions[start..end].to_vec())
                .behind_barrier();
            start = end;
        }
        rows.filtered(self.conditions[start..].to_vec())
    }

    pub fn has_one_table(&self) -> bool {
        self.scans.len() == 1 && !self.has_other_rows
    }

    fn value_of(&self, slot: Slot) -> Option<&Expr> {
        self.computed
            .iter()
            .find(|(own, _)| *own == slot)
            .map(|(_, value)| value)
    }

    /// The position of the first table's column that a slot only repeats.
    pub fn position_of(&self, slot: Slot) -> Option<usize> {
        self.column_of(slot)
            .filter(|(scan, _)| *scan == 0)
            .map(|(_, position)| position)
    }

    /// The same for any table, with the index of its scan.
    pub fn column_of(&self, mut slot: Slot) -> Option<(usize, usize)> {
        while let Some(value) = self.value_of(slot) {
            slot = value.as_slot()?;
        }
        self.scans
            .iter()
            .enumerate()
            .find_map(|(at, scan)| Some((at, scan.position_of(slot)?)))
    }

    /// Replaces computed columns by their expressions. These then follow the stored columns when a lock or an assignment
    /// changes those.
    pub fn inline<'e>(&self, exprs: impl IntoIterator<Item = &'e mut Expr>) -> Result<()> {
        let mut parts = 0;
        for expr in exprs {
            self.inline_in(expr, false, &mut parts);
        }
        match parts <= INLINED_PARTS_MAX {
            true => Ok(()),
            false => fail(
                SqlState::STATEMENT_TOO_COMPLEX,
                "the computed columns of the view or subquery are too large; use its table",
            ),
        }
    }

    fn inline_in(&self, expr: &mut Expr, mut is_copy: bool, parts: &mut usize) {
        while let Some(value) = expr.as_slot().and_then(|slot| self.value_of(slot))
            && *parts <= INLINED_PARTS_MAX
        {
            (expr.kind, is_copy) = (value.kind.clone(), true);
        }
        *parts += usize::from(is_copy);
        let mut visit = |part: &mut Expr| self.inline_in(part, is_copy, parts);
        expr.each_operand_mut(&mut visit);
        if let ExprKind::Subquery(subquery) = &mut expr.kind {
            subquery.query.plan.each_expr_mut(&mut visit);
        }
    }
}
