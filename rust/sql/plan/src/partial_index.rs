//! Decides whether a partial index has all the rows that meet some conditions.

use aurora_datum::{Context, Type};
use aurora_engine::{Index, IndexSource};
use aurora_scan::expr::Expr as Stored;
use aurora_sql_catalog::SqlTable;

use crate::executor::evaluate_constant;
use crate::lower::lower;
use crate::plan::{Expr, ExprKind, Slot};
use crate::stored::Translator;

/// The parts of the index's condition that are not among `conditions`. `column` gives the position of a slot's column.
pub fn unproven_parts<'i>(
    table: &SqlTable,
    index: &'i Index,
    conditions: &[Expr],
    column: &dyn Fn(Slot) -> Option<usize>,
) -> Vec<&'i Stored> {
    let Some(filter) = index.filter() else {
        return Vec::new();
    };
    let known: Vec<Stored> = conditions
        .iter()
        .filter_map(|condition| stored_form(table, condition, column))
        .collect();
    let known: Vec<&Stored> = known.iter().flat_map(conjuncts).collect();
    let mut parts = conjuncts(filter.expr());
    parts.retain(|wanted| !follows(wanted, &known));
    parts
}

fn follows(wanted: &Stored, known: &[&Stored]) -> bool {
    let is_stated = known.iter().any(|known| match (wanted, known) {
        (Stored::Not(is_null), Stored::Compare(_, left, right))
            if !matches!(**is_null, Stored::Compare(..)) =>
        {
            matches!(&**is_null, Stored::IsNull(value) if value == left || value == right)
        }
        _ => wanted == *known,
    });
    is_stated
        || match wanted {
            Stored::Or(left, right) => follows(left, known) || follows(right, known),
            Stored::And(left, right) => follows(left, known) && follows(right, known),
            _ => false,
        }
}

/// An expression as an index stores it, if it has the same meaning in every execution.
pub fn stored_form(
    table: &SqlTable,
    condition: &Expr,
    column: &dyn Fn(Slot) -> Option<usize>,
) -> Option<Stored> {
    // The plan serves all parameters and all time zones.
    let varies = |part: &Expr| {
        matches!(
            part.kind,
            ExprKind::Parameter(_)
                | ExprKind::Subquery(_)
                | ExprKind::Let(..)
                | ExprKind::TestArray(..)
        ) || part.ty == Type::TimestampTz
    };
    let mut constant = |part: &Expr| {
        let is_constant = part.is_fixed() && part.slots().is_empty() && !part.contains(&varies);
        is_constant.then(|| evaluate_constant(part, 0, &Context::default()).ok())?
    };
    let column = &|slot| Some(table.columns[column(slot)?].clone());
    let lowered = match table
        .table()
        .indexes
        .iter()
        .any(|index| has_sql_call(index))
    {
        true => Translator {
            column,
            constant: &mut constant,
            is_declared: false,
        }
        .translate(condition),
        false => lower(condition, column, &mut constant),
    };
    lowered?.with_ids(&table.table().schema).ok()
}

fn has_sql_call(index: &Index) -> bool {
    let is_call = |(source, _): (&IndexSource, bool)| matches!(source, IndexSource::Expr(of) if of.expr().has_sql_call());
    index.parts().any(is_call) || index.filter().is_some_and(|of| of.expr().has_sql_call())
}

pub fn conjuncts(condition: &Stored) -> Vec<&Stored> {
    match condition {
        Stored::And(left, right) => [conjuncts(left), conjuncts(right)].concat(),
        other => vec![other],
    }
}
