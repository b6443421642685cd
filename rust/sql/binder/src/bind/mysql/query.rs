//! DISTINCT, set operations, LIMIT and the columns of a result.

use aurora_datum::{Result, SqlState, Type};
use aurora_sql_plan::{
    Comparison, Expr, ExprKind, Frame, FrameBound, FrameExclusion, FrameUnit, JoinKind, Plan,
    Query, SetKind, Slot, Window, WindowCall, WindowFunction,
};
use aurora_sql_syntax::Dialect;
use aurora_sql_syntax::mysql::{asks_for_found_rows, is_for_variables};
use sqlparser::ast;

use super::convert::{converted, number, plain};
use super::digits::shown;
use super::fault;
use super::types::{Class, integer};
use crate::bind::expr::record;
use crate::bind::query::select::Output;
use crate::bind::scope::Column;
use crate::bind::{Binder, Rows, syntax_error};

/// A greater count stands for this one, so that an offset can be added to it.
const ROWS_MAX: i64 = i64::MAX / 2;

pub fn check_derived(has_alias: bool, columns: &[Column]) -> Result<()> {
    if !has_alias {
        return fault(
            SqlState::SYNTAX_ERROR,
            1248,
            "Every derived table must have its own alias",
        );
    }
    for (at, Column { name, .. }) in columns.iter().enumerate() {
        if columns[..at]
            .iter()
            .any(|other| Dialect::MySql.same_column(&other.name, name))
        {
            return fault(
                SqlState::DUPLICATE_COLUMN,
                1060,
                format!("Duplicate column name '{name}'"),
            );
        }
    }
    Ok(())
}

/// The `CASE` that computes a column of bits, whose results may have several widths. It must be safe to compute again.
fn chosen_bits(plan: &Plan, column: &Column) -> Option<Expr> {
    match plan {
        Plan::Sort { input, .. } | Plan::Limit { input, .. } => chosen_bits(input, column),
        Plan::Compute { columns, .. } => {
            let (_, value) = columns.iter().find(|(slot, _)| *slot == column.slot)?;
            let is_plain = !value.is_volatile() && !value.has_subquery() && !value.has_routine();
            (matches!(value.kind, ExprKind::Case(_)) && is_plain).then(|| value.clone())
        }
        _ => None,
    }
}

/// Makes the outermost limit count all rows, if the statement has `SQL_CALC_FOUND_ROWS`.
pub fn count_found_rows(plan: &mut Plan, text: &str) {
    match plan {
        Plan::Compute { input, .. } => count_found_rows(input, text),
        Plan::Limit { counts_all, .. } => *counts_all = asks_for_found_rows(text),
        _ => {}
    }
}

/// With DISTINCT, a sort key may read only the columns of the result.
pub fn check_distinct_order((visible, keys): (&[Output<'_>], &[Output<'_>])) -> Result<()> {
    let is_visible = |slot: &Slot| {
        visible
            .iter()
            .any(|output| output.value.as_slot() == Some(*slot))
    };
    if keys
        .iter()
        .all(|key| key.value.slots().iter().all(is_visible))
    {
        return Ok(());
    }
    fault(
        SqlState::INVALID_COLUMN_REFERENCE,
        3065,
        "with DISTINCT, ORDER BY can use only the columns of the select list",
    )
}

impl Binder<'_> {
    /// The slot of a value. If it must be computed, that is added to `computed`.
    pub(in crate::bind) fn slot_for(
        &mut self,
        value: Expr,
        name: &str,
        computed: &mut Vec<(Slot, Expr)>,
    ) -> Slot {
        value.as_slot().unwrap_or_else(|| {
            let slot = self.new_slot(name);
            computed.push((slot, value));
            slot
        })
    }

    /// Gives the columns the types in which they leave a query.
    pub(in crate::bind) fn mysql_result(
        &mut self,
        rows: Rows,
        is_for_client: bool,
    ) -> Result<Rows> {
        match is_for_variables(self.text) {
            true => self.mysql_rows(rows, Ok, false),
            false => self.mysql_rows(rows, shown, is_for_client),
        }
    }

    /// The same, where `cut` gives a number the digits that it keeps.
    pub(in crate::bind) fn mysql_rows(
        &mut self,
        Rows { plan, mut columns }: Rows,
        cut: fn(Expr) -> Result<Expr>,
        is_for_client: bool,
    ) -> Result<Rows> {
        let mut computed = Vec::new();
        for column in &mut columns {
            let value = match column.ty {
                _ if column.shape.bit_bytes > 0 => {
                    let value = chosen_bits(&plan, column).unwrap_or_else(|| column.expr());
                    converted(value, Class::Bytes)?
                }
                Type::Int2 | Type::Int4 | Type::Varchar => continue,
                // PostgreSQL's `json` keeps its text, so that a dump can carry it.
                Type::Json if is_for_client => continue,
                Type::Bool => number(column.expr())?,
                Type::Numeric | Type::Float8 => {
                    let value = cut(column.expr())?;
                    column.shape = value.shape;
                    value
                }
                _ => plain(self.with_padding(column.expr()))?,
            };
            column.ty = value.ty;
            column.slot = self.slot_for(value, &column.name, &mut computed);
        }
        Ok(Rows::new(plan.computing(computed), columns))
    }

    /// Keeps the first of the rows that are equal in these values.
    pub(in crate::bind) fn distinct_by(
        &mut self,
        plan: Plan,
        values: impl Iterator<Item = Expr>,
    ) -> Result<Plan> {
        let (mut computed, mut keys) = (Vec::new(), Vec::new());
        for value in values {
            keys.push(self.slot_for(self.group_value(value)?, "key", &mut computed));
        }
        Ok(Plan::Distinct {
            input: Box::new(plan.computing(computed)),
            keys,
        })
    }

    /// Numbers the rows that have the same key, and adds the number to the key. Each row then has at most one match.
    fn numbering_copies(&mut self, input: Plan, key: &mut Vec<Expr>) -> Plan {
        let (slot, partition) = (self.new_slot("copy"), key.clone());
        key.push(Expr::slot(slot, Type::Int8));
        let frame = Frame {
            unit: FrameUnit::Rows,
            start: FrameBound::CurrentRow,
            end: FrameBound::CurrentRow,
            exclusion: FrameExclusion::NoOthers,
        };
        let calls = vec![WindowCall {
            slot,
            function: WindowFunction::RowNumber,
            arguments: Vec::new(),
            filter: None,
            frame,
        }];
        Plan::Window(Box::new(Window {
            input,
            partition,
            order: Vec::new(),
            calls,
            presorted: 0,
            keep: Vec::new(),
        }))
    }

    /// INTERSECT or EXCEPT on text that compares by its collation keys.
    pub(in crate::bind) fn matching_rows(
        &mut self,
        (kind, all): (SetKind, bool),
        mut left: Query,
        mut right: Query,
        columns: Vec<Column>,
    ) -> Result<Rows> {
        let in_slots = |slots: &[Slot]| -> Vec<Column> {
            columns
                .iter()
                .zip(slots)
                .map(|(column, slot)| Column {
                    slot: *slot,
                    ..column.clone()
                })
                .collect()
        };
        let (own, other) = (in_slots(&left.slots), in_slots(&right.slots));
        let key = |columns: &[Column]| -> Result<Vec<Expr>> {
            columns
                .iter()
                .map(|column| self.group_value(column.expr()))
                .collect()
        };
        let (mut own_key, mut other_key) = (key(&own)?, key(&other)?);
        if all {
            left.plan = self.numbering_copies(left.plan, &mut own_key);
            right.plan = self.numbering_copies(right.plan, &mut other_key);
        }
        // Unlike their fields, two records are equal if both have a null.
        let matches = vec![Expr::compare(
            Comparison::Eq,
            record(own_key),
            record(other_key),
        )];
        let kind = if kind == SetKind::Intersect {
            JoinKind::Semi
        } else {
            JoinKind::Anti
        };
        let mut plan = left.plan.joined(kind, right.plan, matches);
        if !all {
            plan = self.distinct_by(plan, own.iter().map(Column::expr))?;
        }
        Ok(Rows { plan, columns: own })
    }

    pub(in crate::bind) fn mysql_row_count(&mut self, tree: &ast::Expr) -> Result<Expr> {
        let is_parameter = match tree {
            ast::Expr::Value(value) => matches!(value.value, ast::Value::Placeholder(_)),
            ast::Expr::Identifier(name) => self
                .program_variable(std::slice::from_ref(&name.value))
                .is_some(),
            _ => false,
        };
        match tree {
            _ if is_parameter => {
                let counts = vec![converted(self.expr(tree)?, Class::Int)?, integer(ROWS_MAX)];
                Ok(Expr::new(
                    ExprKind::Extreme(std::cmp::Ordering::Less, counts),
                    Type::Int8,
                ))
            }
            ast::Expr::Value(value) if value.to_string().parse::<u64>().is_ok() => Ok(integer(
                value.to_string().parse().unwrap_or(ROWS_MAX).min(ROWS_MAX),
            )),
            _ => syntax_error("LIMIT takes only integers without a sign, and parameters"),
        }
    }
}
