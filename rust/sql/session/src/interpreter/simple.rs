//! Expressions that read no table, and so can be computed without a statement.

use std::sync::Arc;

use aurora_datum::{Body, CompositeField, Implied, Modifier, Type};
use aurora_sql_binder::{ParameterNames, ValueType};
use aurora_sql_plan::{Action, Expr, ExprKind, Plan, Statement};
use aurora_sql_syntax::program::VariableId;

use super::arithmetic::Arithmetic;

/// Where the value of a parameter comes from: a variable, and perhaps the position of a field in it.
pub(super) type Source = (VariableId, Option<usize>);

pub(super) struct Simple {
    /// Its first slots are the routine's variables.
    pub expr: Expr,
    pub slot_count: usize,
    pub ty: ValueType,
    pub arithmetic: Option<Arithmetic>,
    /// Whether it calls neither a routine nor a volatile function.
    pub is_pure: bool,
    /// The `SELECT` that it was taken from, which has the privileges that it needs.
    pub statement: Arc<Statement>,
}

impl Simple {
    /// The value that a query computes, if that is all it does.
    pub fn of(
        statement: Statement,
        names: &ParameterNames,
        sources: &[Source],
        variable_count: usize,
    ) -> Option<Simple> {
        let (Action::Query(query), Some([_])) = (&statement.action, statement.columns.as_deref())
        else {
            return None;
        };
        let Plan::Compute { input, columns } = &query.plan else {
            return None;
        };
        let [(_, bound)] = &columns[..] else {
            return None;
        };
        let needs_statement = |part: &Expr| match &part.kind {
            ExprKind::Subquery(_) => true,
            ExprKind::Call(function, _) => !matches!(function.body, Body::Scalar(_)),
            _ => false,
        };
        if **input != Plan::one_row()
            || !statement.tables.is_empty()
            || statement.writes
            || bound.contains(&needs_statement)
        {
            return None;
        }
        let (ty, mut expr) = (type_of(bound, names), bound.clone());
        read_variables(&mut expr, sources, variable_count);
        Some(Simple {
            arithmetic: Arithmetic::of(&expr, 0).filter(|_| statement.needs.privileges.is_empty()),
            is_pure: !expr.has_routine() && !expr.is_volatile(),
            expr,
            slot_count: variable_count + statement.slot_names.len(),
            ty,
            statement: Arc::new(statement),
        })
    }

    /// If it gives an array variable with one element replaced or appended: that element, and its subscript if it has one.
    pub fn changed_element(&self, array: VariableId) -> Option<(&Expr, Option<&Expr>)> {
        let ExprKind::Call(function, arguments) = &self.expr.kind else {
            return None;
        };
        let (whole, rest) = arguments.split_first()?;
        match rest {
            _ if whole.as_slot() != Some(array) => None,
            [element]
                if matches!(function.name, "||" | "array_append")
                    && whole.ty.element() == Some(element.ty) =>
            {
                Some((element, None))
            }
            [element, subscript] if *function == Implied::SetElement.function() => {
                Some((element, Some(subscript)))
            }
            _ => None,
        }
    }
}

fn type_of(expr: &Expr, names: &ParameterNames) -> ValueType {
    let field = |(name, value): (&String, &Expr)| {
        let ty = if value.ty == Type::Unknown {
            Type::Text
        } else {
            value.ty
        };
        CompositeField::new(name.clone(), (ty, Modifier::None))
    };
    match &expr.kind {
        _ if names.is_mysql_expression => ValueType::shaped(expr.ty, expr.shape),
        // A row keeps the collations of its fields.
        ExprKind::Parameter(index)
            if expr.ty == Type::Record || names.types[*index].ty.is_row_type() =>
        {
            names.types[*index].clone()
        }
        _ if expr.ty != Type::Record => expr.ty.into(),
        ExprKind::Record(names, values) => {
            ValueType::of_record(names.iter().zip(values).map(field).collect())
        }
        ExprKind::Routine(call, _) if !call.columns.is_empty() => {
            ValueType::of_record(call.columns.clone())
        }
        _ => Type::Record.into(),
    }
}

/// Replaces parameters with the slots of their variables, and moves the expression's own slots behind those.
fn read_variables(expr: &mut Expr, sources: &[Source], variable_count: usize) {
    expr.each_operand_mut(&mut |operand| read_variables(operand, sources, variable_count));
    match &mut expr.kind {
        ExprKind::Slot(slot) | ExprKind::Let(slot, ..) | ExprKind::TestArray(slot, ..) => {
            *slot += variable_count
        }
        ExprKind::Parameter(index) => {
            expr.kind = match sources[*index] {
                (variable, None) => ExprKind::Slot(variable),
                (variable, Some(position)) => {
                    ExprKind::Field(Box::new(Expr::slot(variable, Type::Record)), position)
                }
            }
        }
        _ => {}
    }
}
