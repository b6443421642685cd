//! Replaces the call of a SQL function by its body, if that is one expression.
//!
//! With `CREATE FUNCTION is_cheap(p int) ... AS 'SELECT p < 10'`, the condition `is_cheap(price)` becomes `price < 10`, which
//! can search an index or run on the storage nodes.

use aurora_datum::{Coercion, Declared, Result, Type, Volatility, coercion};
use aurora_sql_catalog::Language;
use aurora_sql_plan::{
    Derivation, Expr, ExprKind, RoutineCall, Shape, Slot, SlotSet, is_null_with,
};
use aurora_sql_syntax::parse_query;
use sqlparser::ast::{self, SelectItem};

use super::instance::Instance;
use crate::bind::scope::{Clause, Column, Relation, Scope};
use crate::bind::{Binder, unsupported};

/// Arguments are copied to each use, so nested calls could grow exponentially.
const PARTS_MAX: usize = 2000;

/// The expression of a query that has nothing else.
fn only_expr(query: &ast::Query) -> Option<&ast::Expr> {
    let ast::SetExpr::Select(select) = &*query.body else {
        return None;
    };
    match &select.projection[..] {
        [item @ (SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. })] => {
            (query.to_string() == format!("SELECT {item}")).then_some(expr)
        }
        _ => None,
    }
}

fn replace(expr: &mut Expr, with: &dyn Fn(&ExprKind) -> Option<ExprKind>) {
    match with(&expr.kind) {
        Some(kind) => expr.kind = kind,
        None => expr.each_operand_mut(&mut |operand| replace(operand, with)),
    }
}

fn count_parts(expr: &Expr, counts: &dyn Fn(&Expr) -> bool) -> usize {
    let mut count = usize::from(counts(expr));
    expr.each_operand(&mut |operand| count += count_parts(operand, counts));
    count
}

impl Binder<'_> {
    /// `None` if the function must be called. A fault in its body is then reported by that call.
    pub(super) fn inlined(&mut self, Instance { call, arguments }: &Instance) -> Option<Expr> {
        let routine = call.routine();
        // An index must see the declared volatility.
        let is_for_table = self.is_for_table();
        let may_inline = routine.language == Language::Sql
            && !(routine.is_security_definer || self.keeps_text || self.overloads.is_some())
            && routine.settings.is_empty()
            && (!is_for_table || routine.volatility == Volatility::Immutable)
            && routine.result != Declared::Void
            && call.result != Type::Record
            && call.columns.is_empty()
            // Here only a name has the collation of the call, and `$1` would not.
            && !(call.collation.is_some() && routine.source.contains('$'))
            && arguments
                .iter()
                .all(|of| !of.is_volatile() && !of.has_subquery());
        may_inline.then(|| self.apart(|binder| binder.expanded(call, arguments)).ok())?
    }

    fn expanded(&mut self, call: &RoutineCall, arguments: &[Expr]) -> Result<Expr> {
        let (mut body, slots) = self.body_on_slots(call, arguments)?;
        let routine = call.routine();
        let mut nulls = Vec::new();
        for (slot, argument) in slots.iter().zip(arguments).filter(|_| routine.is_strict) {
            if !argument.is_non_null_constant()
                && !is_null_with(&body, &SlotSet::from_iter([*slot]))
            {
                nulls.push(Expr::slot(*slot, argument.ty).tested_for_null());
            }
        }
        if !nulls.is_empty() {
            let shape = body.shape;
            body = body.null_when(Expr::any(nulls)).with_shape(shape);
        }
        let is_costly = |(slot, argument): (&Slot, &Expr)| {
            let uses = count_parts(&body, &|part| part.as_slot() == Some(*slot));
            uses > 1
                && (argument.has_routine() || uses * count_parts(argument, &|_| true) > PARTS_MAX)
        };
        let is_obstacle = |part: &Expr| match &part.kind {
            // Each expansion would get slots of its own, and so no longer equal a key of GROUP BY.
            ExprKind::Subquery(_) | ExprKind::Let(..) | ExprKind::TestArray(..) => true,
            ExprKind::Routine(inner, _) if inner.object.oid == call.object.oid => true,
            _ => part.own_volatility() > routine.volatility,
        };
        if body.contains(&is_obstacle) || slots.iter().zip(arguments).any(is_costly) {
            return unsupported("inlining this call");
        }
        replace(&mut body, &|kind| {
            let at = slots
                .iter()
                .position(|slot| *kind == ExprKind::Slot(*slot))?;
            Some(arguments[at].kind.clone())
        });
        Ok(body)
    }

    /// The value of the body, and the slots from which it reads the arguments.
    fn body_on_slots(
        &mut self,
        call: &RoutineCall,
        arguments: &[Expr],
    ) -> Result<(Expr, Vec<Slot>)> {
        let query = parse_query(&call.routine().source)?;
        let Some(tree) = only_expr(&query) else {
            return unsupported("inlining a query");
        };
        let inputs = call.routine().inputs().zip(arguments);
        let columns = Vec::from_iter(inputs.map(|(of, value)| {
            Column {
                shape: Shape {
                    collation: call
                        .collation
                        .map_or(Derivation::Database, Derivation::Implicit),
                    ..value.shape
                },
                ..Column::new(&of.name, self.new_slot(&of.name), value.ty)
            }
        }));
        let slots = Vec::from_iter(columns.iter().map(|of| of.slot));
        let label = call.routine().label(&call.object.name.name);
        self.level.scope = Scope::of(Relation::new(label.to_owned(), columns));
        self.body_uses = call.routine().body_uses().map(<[_]>::to_vec);
        self.parameters = arguments.iter().map(|of| of.ty).collect();
        let value = self.expr_in(Clause::Plain("an inlined function"), tree)?;
        if self.parameters.len() > slots.len()
            || coercion(value.ty, call.result.base())
                .is_none_or(|needed| needed > Coercion::Assignment)
        {
            return unsupported("inlining an invalid body");
        }
        let mut body = self.converted_to(value, call.result)?;
        replace(&mut body, &|kind| match kind {
            ExprKind::Parameter(index) => Some(ExprKind::Slot(slots[*index])),
            _ => None,
        });
        Ok((body, slots))
    }
}
