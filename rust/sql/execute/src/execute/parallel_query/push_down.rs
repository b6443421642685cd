//! Builds the parallel query of a scan and its filters.
//!
//! The session layer then decides whether the storage nodes or this instance read the pages.

use aurora_datum::{Datum, Result, SqlState, Type};
use aurora_engine::RangeSpec;
use aurora_scan::expr::Expr as Lowered;
use aurora_session::{Named, Order};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::error::is_avoidable;
use aurora_sql_plan::lower::{Need, lower_with_subqueries};
use aurora_sql_plan::{Expr, ExprKind, Plan, Scan, Slot, SlotSet};

use crate::execute::env::{Env, address};
use crate::execute::parallel_query::key_filter::KeyFilter;
use crate::execute::scan::scan_method::fixed_range;

/// The smallest memory limit that a scan accepts.
const MEMORY_BYTES_MIN: usize = 64 << 10;

pub(crate) fn column_of(scan: &Scan, slot: Slot) -> Option<&SqlColumn> {
    scan.columns
        .iter()
        .find(|(_, own)| *own == slot)
        .map(|(position, _)| &scan.table.columns[*position])
}

/// Translates the parts of one scan.
pub(crate) struct Lowering<'e, 'a, 'p> {
    pub env: &'e mut Env<'a, 'p>,
    pub scan: &'p Scan,
    filters: &'e [KeyFilter],
    /// False for EXPLAIN without ANALYZE, which must not run subqueries.
    may_run: bool,
}

impl<'e, 'a, 'p> Lowering<'e, 'a, 'p> {
    pub fn to_run(env: &'e mut Env<'a, 'p>, scan: &'p Scan, filters: &'e [KeyFilter]) -> Self {
        Lowering {
            env,
            scan,
            filters,
            may_run: true,
        }
    }

    pub fn to_explain(env: &'e mut Env<'a, 'p>, scan: &'p Scan, filters: &'e [KeyFilter]) -> Self {
        Lowering {
            may_run: env.run.analyze,
            ..Lowering::to_run(env, scan, filters)
        }
    }

    /// Lowers an expression over the table's columns.
    pub fn lower(&mut self, expr: &'p Expr) -> Result<Option<Lowered>> {
        let scan = self.scan;
        self.lower_over(expr, &|slot| column_of(scan, slot).cloned())
    }

    pub fn lower_over(
        &mut self,
        expr: &'p Expr,
        column: &dyn Fn(Slot) -> Option<SqlColumn>,
    ) -> Result<Option<Lowered>> {
        let mut failure = None;
        // The keys of a join may leave far fewer rows than the planner expects.
        let rows = if self.filters.is_empty() {
            self.scan.rows as u64
        } else {
            0
        };
        let mut compute = |need: Need<'_>| {
            let (Need::Value(part) | Need::Members(part) | Need::Switch(part)) = need;
            let part = part_of(expr, part)
                .filter(|part| !part.is_volatile() && (self.may_run || !part.has_subquery()))?;
            let computed = match (&need, &part.kind) {
                (Need::Members(_), ExprKind::Subquery(subquery)) => self.env.members(subquery),
                (Need::Switch(_), ExprKind::Switch(after, first, hashed)) if *after < rows => {
                    let is_switched = self.env.switch_now(*after, first, hashed);
                    is_switched.map(|is_switched| is_switched.then_some(Datum::Null))
                }
                (Need::Value(_), _) => self.env.value(part).map(Some),
                _ => return None,
            };
            match computed {
                Ok(value) => return value,
                // Perhaps no row needs the subquery. One that has locked rows must not run again.
                Err(error)
                    if (!matches!(need, Need::Value(_))
                        || !part.has_operator(&|plan| matches!(plan, Plan::Lock { .. })))
                        && (is_avoidable(&error) || error.state() == SqlState::OUT_OF_MEMORY) => {}
                // Any other error is raised again, if a row needs this part.
                Err(error) if part.has_subquery() => failure = Some(error),
                Err(_) => {}
            }
            None
        };
        let lowered = lower_with_subqueries(expr, column, &mut compute);
        failure.map_or(Ok(lowered), Err)
    }

    /// The scan's key range with all conditions that lower, and the conditions that remain.
    pub fn filtered(&mut self) -> Result<(aurora_session::Scan, Vec<&'p Expr>)> {
        let range = fixed_range(self.env, self.scan).unwrap_or_default();
        self.filtered_within(range)
    }

    pub fn filtered_within(
        &mut self,
        range: RangeSpec,
    ) -> Result<(aurora_session::Scan, Vec<&'p Expr>)> {
        let (run, scan) = (self.env.run, self.scan);
        let whole = aurora_session::Scan::new(
            run.transaction()?.clone(),
            &scan.table.handle,
            Order::Key,
            range,
        )
        .of_stored_texts();
        aurora_memory::admit();
        let limited = whole.memory_bytes(Some(run.memory.for_pushed().max(MEMORY_BYTES_MIN)));
        let (mut pushed, mut remaining) = (
            self.env
                .waiter
                .finish(limited)?
                .parallel_query(run.settings.parallel_query),
            Vec::new(),
        );
        for condition in &scan.conditions {
            // An earlier condition that stays here may be what keeps this one from failing.
            if !remaining.is_empty() && may_fail(scan, condition) {
                remaining.push(condition);
                continue;
            }
            match self
                .lower(condition)?
                .and_then(|lowered| pushed.clone().filter([&lowered]).ok())
            {
                Some(filtered) => pushed = filtered,
                None => remaining.push(condition),
            }
        }
        Ok((self.with_key_filters(pushed), remaining))
    }

    fn with_key_filters(&mut self, mut pushed: aurora_session::Scan) -> aurora_session::Scan {
        let mut applied = Vec::new();
        for filter in self.filters {
            if let Some(column) = column_of(self.scan, filter.slot)
                && let Some(filtered) = filter.push_down(self.env.waiter, &pushed, column)
            {
                pushed = filtered;
                applied.push(filter.clone());
            }
        }
        if self.env.run.analyze && !applied.is_empty() {
            let counts = self.env.caches.counts.entry(address(self.scan));
            counts.or_default().key_filters = applied;
        }
        pushed
    }
}

fn may_fail(scan: &Scan, condition: &Expr) -> bool {
    condition.contains(&|part| {
        let can_fail = match &part.kind {
            ExprKind::Call(..) => {
                part.ty.is_integer() || part.ty == Type::Numeric || part.as_distance().is_some()
            }
            ExprKind::Cast(text) if matches!(text.ty, Type::Text | Type::Varchar) => {
                !matches!(part.ty, Type::Text | Type::Varchar | Type::Char)
            }
            ExprKind::Cast(_) => matches!(part.ty, Type::Int2 | Type::Int4),
            _ => false,
        };
        can_fail
            && part
                .slots()
                .into_iter()
                .any(|slot| column_of(scan, slot).is_some())
    })
}

/// Finds `part` within `whole`, which gives it the lifetime of the plan.
fn part_of<'p>(whole: &'p Expr, part: &Expr) -> Option<&'p Expr> {
    let mut found = std::ptr::eq(whole, part).then_some(whole);
    whole.each_operand(&mut |operand| found = found.or_else(|| part_of(operand, part)));
    found
}

/// The positions and slots of the columns that the executor reads, if it tests the `remaining` conditions.
pub(crate) fn given_columns(scan: &Scan, remaining: &[&Expr]) -> Vec<(usize, Slot)> {
    let tested = SlotSet::from_iter(remaining.iter().flat_map(|condition| condition.slots()));
    let is_given =
        |(_, slot): &(usize, Slot)| !scan.tested_only.contains(slot) || tested.contains(slot);
    scan.columns.iter().copied().filter(is_given).collect()
}

/// Reduces a scan to some columns. A result needs at least one.
pub(crate) fn project(
    pushed: aurora_session::Scan,
    scan: &Scan,
    given: &[(usize, Slot)],
) -> Option<(aurora_session::Scan, Vec<SqlColumn>)> {
    let mut positions: Vec<usize> = given.iter().map(|(position, _)| *position).collect();
    if positions.is_empty() {
        // A column that a condition reads anyway costs the least.
        positions.extend(
            scan.columns
                .iter()
                .map(|(position, _)| *position)
                .find(|at| scan.table.columns[*at].stored.fixed_width().is_some()),
        );
    }
    if positions.is_empty() {
        positions.extend(scan.table.key().first());
    }
    let stored = scan.table.table().schema.columns();
    let name = |position: &usize| stored[*position].name.clone();
    let named: Vec<Named> = positions
        .iter()
        .map(|position| (name(position), Lowered::column(name(position))))
        .collect();
    let columns = positions
        .iter()
        .map(|position| scan.table.columns[*position].clone())
        .collect();
    Some((pushed.select(&named).ok()?, columns))
}
