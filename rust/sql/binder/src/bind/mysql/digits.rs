//! Which digits a computed number shows.
//!
//! As in MySQL, operations see all digits of a quotient, and a `FLOAT` that is one of several values stays a `DOUBLE`.
//! They are cut only in a result, in a text, and where MySQL would keep the rows in a temporary table.

use aurora_datum::{Datum, Result, Type};
use aurora_sql_plan::{Expr, ExprKind, FieldType, Plan, Shape};

use super::convert::{call, cast, plain, shared_call};
use super::types::{integer, scaled};
use crate::bind::Binder;
use crate::bind::from::Source;
use crate::bind::query::select::Output;

/// A decimal with the digits that it shows.
pub(super) fn rounded(value: Expr) -> Result<Expr> {
    let shape = value.shape;
    match shape.scale.filter(|_| shape.is_unrounded) {
        _ if value.ty == Type::Record => plain(value),
        Some(scale) if shape.is_unpadded => Ok(call("_round", [value, integer(scale)])?
            .with_shape(Shape {
                is_unrounded: false,
                ..shape
            })),
        Some(scale) => {
            let digits = Expr::constant(Datum::Int(scale.into()), Type::Int4);
            Ok(scaled(shared_call("round", [value, digits])?, Some(scale)))
        }
        None => Ok(value),
    }
}

/// The result of an operation on a `CASE` shows all digits of its type.
pub(super) fn as_operand(mut value: Expr) -> Expr {
    value.shape.is_unrounded |= std::mem::take(&mut value.shape.is_unpadded);
    value
}

/// Whether it is a `DOUBLE` that shows as a `FLOAT`.
pub(super) fn is_wide_float(value: &Expr) -> bool {
    value.ty == Type::Float8 && value.shape.field == Some(FieldType::Float)
}

/// A value as a result shows it.
pub(super) fn shown(value: Expr) -> Result<Expr> {
    match is_wide_float(&value) {
        true => Ok(cast(value, Type::Float4)),
        false if value.ty == Type::Numeric => rounded(value),
        false => Ok(value),
    }
}

/// A value as a column of its type would hold it.
pub fn materialized(value: Expr) -> Result<Expr> {
    shown(as_operand(value))
}

/// Whether MySQL computes the rows of a derived table first, and does not merge it into the query.
fn is_kept(plan: &Plan) -> bool {
    match plan {
        Plan::Compute { input, .. } | Plan::Filter { input, .. } | Plan::Sort { input, .. } => {
            is_kept(input)
        }
        Plan::Aggregate(_) | Plan::Limit { .. } => true,
        _ => *plan == Plan::one_row(),
    }
}

impl Binder<'_> {
    /// Completes the values of a select list. `is_distinct` and `has_groups` tell of its other clauses.
    pub(in crate::bind) fn mysql_outputs(
        &mut self,
        outputs: &mut [Output<'_>],
        is_distinct: bool,
        has_groups: bool,
    ) -> Result<()> {
        for Output { value, .. } in outputs {
            let mut own = self.in_session_zone(std::mem::replace(value, Expr::null(Type::Text)))?;
            if matches!(own.kind, ExprKind::Subquery(_)) {
                own = as_operand(own);
            }
            let reads_aggregate = |value: &Expr| {
                let read = value.slots();
                (self.level.aggregates.iter()).any(|call| read.contains(&call.slot))
            };
            *value = match own.ty {
                Type::Record => plain(own)?,
                Type::Numeric | Type::Float8 if is_distinct || !self.level.windows.is_empty() => {
                    materialized(own)?
                }
                Type::Numeric if has_groups && reads_aggregate(&own) => rounded(own)?,
                Type::Numeric if has_groups => materialized(own)?,
                _ => own,
            };
        }
        Ok(())
    }

    /// Cuts the digits of a view or a derived table that MySQL would not merge.
    pub(in crate::bind) fn with_kept_digits(&mut self, mut source: Source) -> Result<Source> {
        let is_inexact = |value: &Expr| {
            value.shape.is_unrounded || value.shape.is_unpadded || is_wide_float(value)
        };
        if !self.is_mysql() || !source.scope.columns.iter().any(|of| is_inexact(&of.expr())) {
            return Ok(source);
        }
        let plan = match &source.plan {
            Plan::Shared { index, .. } => &self.shared[*index].plan,
            plan => plan,
        };
        if !is_kept(plan) {
            return Ok(source);
        }
        let (mut computed, scope) = (Vec::new(), &mut source.scope);
        for (column, listed) in scope.relations[0]
            .columns
            .iter_mut()
            .zip(&mut scope.columns)
        {
            let value = materialized(column.expr())?;
            (column.ty, column.shape) = (value.ty, value.shape);
            column.slot = self.slot_for(value, &column.name, &mut computed);
            *listed = column.clone();
        }
        source.plan = source.plan.computing(computed);
        Ok(source)
    }
}
