//! What a plan assumes about its parameters and its tables.
//!
//! A plan is made for the values of one execution, and cached for the next ones. Each of those checks the assumptions
//! first, which costs far less than planning. For example, a plan for `WHERE customer_id = $1` may assume that the index
//! has 12 such rows. It serves a customer with 30 rows too, but one with 50,000 gets a new plan.

use std::sync::Arc;

use aurora_datum::{Context, Datum, Result, Volatility};
use aurora_page::{Value, ValueRef};
use aurora_scan::expr::BoundExpr;
use aurora_sql_catalog::{SqlTable, key_value};
use aurora_sql_plan::executor::evaluate_constant;
use aurora_sql_plan::key_ranges::intervals;
use aurora_sql_plan::{Expr, ExprKind, Probe, Search};

use super::Statistics;

/// A plan is replaced when a number of rows differs from the assumed one by this factor.
const ROWS_FACTOR_MAX: f64 = 4.0;
/// Tables with fewer rows count as equally small.
const TABLE_ROWS_MIN: f64 = 16.0;
/// The same for ranges, lists and limits.
const FOUND_ROWS_MIN: f64 = 50.0;
/// Searches of an inverted index that find a smaller share of the table count as equally narrow.
const PROBED_SHARE_MIN: f64 = 0.0005;
/// The most intervals of a search that are estimated. The others are assumed to be like them.
const INTERVALS_MAX: usize = 32;

/// The values of one execution.
#[derive(Clone, Copy)]
pub struct Values<'a> {
    /// `None` if the statement is only described, or a parameter is invalid.
    pub parameters: Option<&'a [Datum]>,
    pub context: &'a Context,
}

pub(super) fn has_parameter(expr: &Expr) -> bool {
    expr.contains(&|part| matches!(part.kind, ExprKind::Parameter(_)))
}

/// Whether an expression has the same value in every execution.
pub(super) fn is_immutable(expr: &Expr) -> bool {
    !expr.contains(&|part| part.own_volatility() != Volatility::Immutable)
}

impl Values<'_> {
    /// The value of a standalone expression; `None` if it has none. The execution reports any error.
    pub(super) fn of(&self, expr: &Expr) -> Option<Datum> {
        match &expr.kind {
            ExprKind::Constant(value) => Some(value.clone()),
            ExprKind::Parameter(index) => self.parameters?.get(*index).cloned(),
            _ => {
                let mut expr = expr.clone();
                self.insert_into(&mut expr);
                evaluate_constant(&expr, 0, self.context).ok()
            }
        }
    }

    fn insert_into(&self, expr: &mut Expr) {
        if let ExprKind::Parameter(_) = expr.kind
            && let Some(value) = self.of(expr)
        {
            expr.kind = ExprKind::Constant(value);
        }
        expr.each_operand_mut(&mut |operand| self.insert_into(operand));
    }

    pub(super) fn is_true(&self, condition: &Expr) -> Option<bool> {
        Some(self.of(condition)? == Datum::Bool(true))
    }

    /// An integer, or the length of an array.
    pub(super) fn count(&self, expr: &Expr) -> Option<f64> {
        match self.of(expr)? {
            Datum::Int(count) => Some(count as f64),
            Datum::Array(array) => Some(array.items().len() as f64),
            _ => None,
        }
    }

    /// The rows that a search with standalone expressions finds, and its number of intervals.
    pub(super) fn search(
        &self,
        statistics: Statistics<'_>,
        table: &SqlTable,
        search: &Search,
    ) -> Result<Option<(f64, f64)>> {
        let mut is_known = true;
        let found = intervals(table, search, &mut |expr| {
            let value = self.of(expr);
            is_known &= value.is_some();
            Ok(value.unwrap_or_default())
        })?;
        if !is_known {
            return Ok(None);
        }
        let (stride, mut rows) = (found.len().div_ceil(INTERVALS_MAX).max(1), 0.0);
        for interval in found.iter().step_by(stride) {
            let (low, high) = (&interval.low, interval.high.as_deref());
            rows += match interval.is_key {
                true => 1.0,
                false => match statistics.rows_between(search.tree(table), low, high)? {
                    Some(rows) => rows,
                    None => return Ok(None),
                },
            };
        }
        Ok(Some((rows * stride as f64, found.len() as f64)))
    }
}

/// The question whether a column's values meet a part of the condition of a partial index.
pub(super) struct FilterTest {
    pub table: Arc<SqlTable>,
    /// It reads one column.
    pub filter: BoundExpr,
    /// A standalone value of that column, or a list of them.
    pub values: Expr,
    pub is_list: bool,
}

impl FilterTest {
    pub fn holds(&self, values: Values<'_>) -> bool {
        let stored = self.table.columns[self.filter.columns()[0]].stored;
        let passes = |value: ValueRef<'_>| matches!(self.filter.test(&|_| value), Ok(Some(true)));
        let holds_for = |value: &Datum| match value {
            Datum::Null => passes(ValueRef::Null),
            value => key_value(stored, value).is_some_and(|value| passes(Value::as_ref(&value))),
        };
        let values = values.of(&self.values);
        values.is_some_and(|values| match &values {
            Datum::Array(list) if self.is_list => list.items().iter().all(holds_for),
            value => holds_for(value),
        })
    }
}

/// The results of a plan are correct only if the first two kinds hold. The others decide whether it is a good plan.
pub(super) enum Assumption {
    /// Whether a standalone condition is true.
    Truth(Expr, bool),
    Filter(FilterTest, bool),
    /// The rows of a limit or the length of a list, if it has one.
    Count(Expr, Option<f64>),
    Found {
        table: Arc<SqlTable>,
        search: Search,
        rows: f64,
        /// Whether its ranges are the same in every execution.
        is_immutable: bool,
    },
    /// The same for a search of inverted indexes.
    Probed {
        table: Arc<SqlTable>,
        table_rows: f64,
        probe: Probe,
        rows: f64,
        is_immutable: bool,
    },
    /// The plan costs so much that one for other values is worth making.
    Parameters(Vec<Datum>),
    /// The plan was made without the values that it asked for.
    NoParameters,
}

#[derive(Default)]
pub struct Assumptions {
    /// The tables whose sizes the plan rests on, each with its rows.
    pub(super) sizes: Vec<(Arc<SqlTable>, f64)>,
    pub(super) list: Vec<Assumption>,
    /// Whether the plan is expected to run in little more time than it takes to make.
    pub is_cheap: bool,
}

fn is_similar(a: f64, b: f64, least: f64) -> bool {
    a.max(b) <= a.min(b).max(least) * ROWS_FACTOR_MAX
}

impl Assumptions {
    /// Whether checking them takes the values of an execution.
    pub fn need_values(&self) -> bool {
        !self.list.is_empty()
    }

    /// Whether the plan fits an execution. What only a change of the data can outdate is checked `with_data`.
    pub fn hold(
        &self,
        values: Values<'_>,
        statistics: Statistics<'_>,
        with_data: bool,
    ) -> Result<bool> {
        for (table, planned) in self.sizes.iter().filter(|_| with_data) {
            if !is_similar(statistics.rows(table)?, *planned, TABLE_ROWS_MIN) {
                return Ok(false);
            }
        }
        // A statement that does not run can take any plan.
        let Some(parameters) = values.parameters else {
            return Ok(true);
        };
        for assumption in &self.list {
            let holds = match assumption {
                Assumption::Truth(condition, was) => values.is_true(condition) == Some(*was),
                Assumption::Filter(test, was) => test.holds(values) == *was,
                Assumption::Count(expr, was) => match (values.count(expr), was) {
                    (Some(is), Some(was)) => is_similar(is, *was, FOUND_ROWS_MIN),
                    (is, was) => is == *was,
                },
                Assumption::Found {
                    is_immutable: true, ..
                }
                | Assumption::Probed {
                    is_immutable: true, ..
                } if !with_data => true,
                Assumption::Probed {
                    table,
                    table_rows,
                    probe,
                    rows,
                    ..
                } => {
                    let size = values.probe(statistics, (table, *table_rows), probe)?;
                    let least = FOUND_ROWS_MIN.max(table_rows * PROBED_SHARE_MIN);
                    is_similar(size.map_or(*table_rows, |size| size.rows), *rows, least)
                }
                Assumption::Found {
                    table,
                    search,
                    rows,
                    ..
                } => values
                    .search(statistics, table, search)?
                    .is_none_or(|(found, _)| is_similar(found, *rows, FOUND_ROWS_MIN)),
                Assumption::Parameters(planned) => planned == parameters,
                Assumption::NoParameters => false,
            };
            if !holds {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
