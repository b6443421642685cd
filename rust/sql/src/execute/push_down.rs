//! Decides which scans, filters and aggregates run as parallel queries, and builds those queries.
//!
//! The session layer then decides whether the storage nodes or this instance read the pages.

use std::sync::Arc;

use aurora_datum::{Result, Type};
use aurora_engine::RangeSpec;
use aurora_page::{DECIMAL_PRECISION_MAX, DataType};
use aurora_runtime::PqMode;
use aurora_scan::AggregateFunction;
use aurora_scan::expr::Expr as Lowered;
use aurora_session::{Named, Order};

use super::env::Env;
use crate::catalog::{Catalog, EngineCatalog, SqlColumn};
use crate::lower::lower;
use crate::plan::{Aggregate, AggregateCall, Expr, ExprKind, Plan, Scan, Slot};

/// Up to this size, a table is read faster by rows.
const SMALL_TABLE_ROWS: f64 = 2000.0;
/// The smallest memory limit that a scan accepts.
const MEMORY_BYTES_MIN: usize = 64 << 10;

/// Why a scan does not run as a parallel query, if it does not.
pub(super) fn obstacle(env: &Env<'_, '_>, scan: &Scan) -> Result<Option<&'static str>> {
    let access = &scan.access;
    let has_bounds = !access.equal.is_empty()
        || access.any.is_some()
        || access.low.is_some()
        || access.high.is_some();
    if has_bounds || access.index.is_some() {
        return Ok(Some("the scan uses a key or an index"));
    }
    if access.ordered || access.reverse {
        return Ok(Some("the rows are needed in key order"));
    }
    if scan.reads_few {
        return Ok(Some("few rows are read"));
    }
    let txn = env.run.transaction()?;
    let mode = env
        .run
        .settings
        .parallel_query
        .or_else(|| txn.parallel_query());
    Ok(
        match mode.unwrap_or_else(|| txn.database().parallel_query().get().0) {
            PqMode::Off => Some("aurora_parallel_query is off"),
            PqMode::Auto if table_rows(env, scan)? <= SMALL_TABLE_ROWS => {
                Some("the table is small")
            }
            _ => None,
        },
    )
}

pub(super) fn table_rows(env: &Env<'_, '_>, scan: &Scan) -> Result<f64> {
    let txn = env.run.transaction()?;
    EngineCatalog {
        db: txn.database(),
        waiter: env.waiter,
        at: txn.names_at(),
        txn: Some(txn),
    }
    .rows(&scan.table)
}

pub(super) fn column_of(scan: &Scan, slot: Slot) -> Option<&SqlColumn> {
    scan.columns
        .iter()
        .find(|(_, own)| *own == slot)
        .map(|(position, _)| &scan.table.columns[*position])
}

/// Translates the parts of one scan.
pub(super) struct Lowering<'e, 'a, 'p> {
    pub env: &'e mut Env<'a, 'p>,
    pub scan: &'p Scan,
    /// False for EXPLAIN without ANALYZE, which must not run subqueries.
    pub may_run: bool,
}

impl<'p> Lowering<'_, '_, 'p> {
    fn lower(&mut self, expr: &'p Expr) -> Result<Option<Lowered>> {
        let (scan, mut failure) = (self.scan, None);
        let mut constant = |part: &Expr| {
            let part = part_of(expr, part)
                .filter(|part| !part.is_volatile() && (self.may_run || !part.has_subquery()))?;
            match self.env.value(part) {
                Ok(value) => return Some(value),
                // Any other error is raised again, if a row needs this part.
                Err(error) if part.has_subquery() => failure = Some(error),
                Err(_) => {}
            }
            None
        };
        let lowered = lower(expr, &|slot| column_of(scan, slot).cloned(), &mut constant);
        failure.map_or(Ok(lowered), Err)
    }

    /// Lowers a group key, or an argument whose values decide the result.
    fn lower_value(&mut self, expr: &'p Expr) -> Result<Option<Lowered>> {
        // The storage layer has its own rules for the sums and extremes of floats.
        if matches!(expr.ty, Type::Float4 | Type::Float8) {
            return Ok(None);
        }
        self.lower(expr)
    }

    /// The table with all conditions that lower, and the conditions that remain.
    pub fn filtered(&mut self) -> Result<(aurora_session::Scan, Vec<&'p Expr>)> {
        let (run, scan) = (self.env.run, self.scan);
        let whole = aurora_session::Scan::new(
            run.transaction()?.clone(),
            &scan.table.handle,
            Order::Key,
            RangeSpec::default(),
        );
        let limited = whole.memory_bytes(Some(run.settings.memory_bytes.max(MEMORY_BYTES_MIN)));
        let (mut pushed, mut remaining) = (
            self.env
                .waiter
                .finish(limited)?
                .parallel_query(run.settings.parallel_query),
            Vec::new(),
        );
        for condition in &scan.conditions {
            // An earlier condition that stays here may be what keeps this one from overflowing.
            if !remaining.is_empty() && may_overflow(scan, condition) {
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
        Ok((pushed, remaining))
    }

    /// The scan of the table's groups, if all of its parts lower.
    pub fn grouped(&mut self, plan: &'p Aggregate) -> Result<Option<GroupScan<'p>>> {
        let (mut keys, mut values, mut calls) = (Vec::new(), Vec::new(), Vec::new());
        for (_, key) in &plan.keys {
            let Some(lowered) = self.lower_value(key)? else {
                return Ok(None);
            };
            keys.push((format!("key {}", keys.len() + 1), lowered));
        }
        let mut sources: Vec<_> = plan.keys.iter().map(|(_, key)| Some(key)).collect();
        for call in &plan.calls {
            let Some((combine, parts)) = self.call(call)? else {
                return Ok(None);
            };
            calls.push((combine, sources.len()));
            for (function, of) in parts {
                let is_count =
                    matches!(function, AggregateFunction::Len | AggregateFunction::Count);
                sources.push(call.arguments.first().filter(|_| !is_count));
                let aggregate =
                    Lowered::Aggregate(Arc::new(aurora_scan::Aggregate { function, of }));
                values.push((format!("value {}", values.len() + 1), aggregate));
            }
        }
        let (scan, remaining) = self.filtered()?;
        let scan = match (remaining.is_empty(), keys.is_empty()) {
            (false, _) => return Ok(None),
            (true, true) => scan.aggregate(&values),
            (true, false) => scan
                .group_by(&keys)
                .and_then(|groups| groups.aggregate(&values)),
        };
        Ok(scan.ok().map(|scan| GroupScan {
            scan,
            sources,
            calls,
        }))
    }

    /// The storage layer's aggregates from which the result of a call follows.
    fn call(&mut self, call: &'p AggregateCall) -> Result<Option<(Combine, Vec<Part>)>> {
        use AggregateFunction::{Count, Len, Max, Min, Sum};
        if call.distinct || call.filter.is_some() || !call.order.is_empty() {
            return Ok(None);
        }
        let (name, argument) = match (call.function.name, &call.arguments[..]) {
            ("count", []) => return Ok(Some((Combine::Same, vec![(Len, None)]))),
            (name, [argument]) => (name, argument),
            _ => return Ok(None),
        };
        let is_never_null = is_never_null(self.scan, argument);
        let lowered = match (
            name,
            argument
                .as_slot()
                .and_then(|slot| column_of(self.scan, slot)),
        ) {
            ("count", Some(column)) => Some(Lowered::column(&column.name)),
            ("count", None) => self.lower(argument)?,
            _ => self.lower_value(argument)?,
        };
        let Some(of) = lowered else { return Ok(None) };
        let combine = match name {
            "count" => return Ok(Some((Combine::Same, vec![(Count, Some(of))]))),
            "min" => return Ok(Some((Combine::Same, vec![(Min, Some(of))]))),
            "max" => return Ok(Some((Combine::Same, vec![(Max, Some(of))]))),
            _ if !argument.ty.is_integer() && argument.ty != Type::Numeric => return Ok(None),
            "sum" => Combine::Sum,
            "avg" => Combine::Average,
            _ => return Ok(None),
        };
        let summed = match argument.ty {
            Type::Int8 => Lowered::Cast(
                Arc::new(of.clone()),
                DataType::Decimal {
                    precision: DECIMAL_PRECISION_MAX,
                    scale: 0,
                },
            ),
            _ => of.clone(),
        };
        let count = if is_never_null {
            (Len, None)
        } else {
            (Count, Some(of))
        };
        Ok(Some((combine, vec![(Sum, Some(summed)), count])))
    }
}

fn may_overflow(scan: &Scan, condition: &Expr) -> bool {
    condition.contains(&|part| {
        let computes_number = match part.kind {
            ExprKind::Call(..) => part.ty.is_integer() || part.ty == Type::Numeric,
            ExprKind::Cast(_) => matches!(part.ty, Type::Int2 | Type::Int4),
            _ => false,
        };
        computes_number
            && part
                .slots()
                .into_iter()
                .any(|slot| column_of(scan, slot).is_some())
    })
}

/// Whether a number has a value in every row, so that one count of the rows serves all such sums.
fn is_never_null(scan: &Scan, number: &Expr) -> bool {
    !number.contains(&|part| match &part.kind {
        ExprKind::Slot(slot) => column_of(scan, *slot).is_none_or(|column| column.nullable),
        ExprKind::Constant(value) => value.is_null(),
        ExprKind::Call(function, _) => !matches!(function.name, "+" | "-" | "*"),
        ExprKind::Cast(_) => false,
        _ => true,
    })
}

/// Finds `part` within `whole`, which gives it the lifetime of the plan.
fn part_of<'p>(whole: &'p Expr, part: &Expr) -> Option<&'p Expr> {
    let mut found = std::ptr::eq(whole, part).then_some(whole);
    whole.each_operand(&mut |operand| found = found.or_else(|| part_of(operand, part)));
    found
}

/// The scan below an aggregate, if the aggregate may be pushed down with it.
pub(super) fn grouped_table<'p>(
    env: &Env<'_, 'p>,
    plan: &'p Aggregate,
) -> Result<Option<&'p Scan>> {
    let is_plain = matches!(&plan.sets[..], [set] if set.len() == plan.keys.len())
        && plan.groupings.is_empty();
    match &plan.input {
        Plan::Scan(scan) if is_plain && obstacle(env, scan)?.is_none() => Ok(Some(scan)),
        _ => Ok(None),
    }
}

/// Reduces a scan to the columns that the plan reads. A result needs at least one.
pub(super) fn project(
    pushed: aurora_session::Scan,
    scan: &Scan,
) -> Option<(aurora_session::Scan, Vec<SqlColumn>)> {
    let mut positions: Vec<usize> = scan.columns.iter().map(|(position, _)| *position).collect();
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

type Part = (AggregateFunction, Option<Lowered>);

/// How the result of a call follows from its parts. Those of a sum or an average are a sum and a count.
#[derive(Clone, Copy)]
pub(super) enum Combine {
    Same,
    Sum,
    Average,
}

pub(super) struct GroupScan<'p> {
    pub scan: aurora_session::Scan,
    /// The expression behind each column of the result; `None` for a count.
    pub sources: Vec<Option<&'p Expr>>,
    /// For each call, how its parts combine and the column of the first.
    pub calls: Vec<(Combine, usize)>,
}
