//! The operators and casts that users define. Each becomes a call of its function.

use std::sync::Arc;

use aurora_datum::{
    Declared, Extension, Modifier, Result, SqlState, Type, choose_overload, comparison_type,
};
use aurora_sql_catalog::routines::{CAST_NAME, CastContext};
use aurora_sql_catalog::{Object, PG_CATALOG, RoutineKind, Use, Used, missing};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::overloads::{marked, written_fields};
use aurora_sql_syntax::{ObjectKind, name_parts, split_names};
use sqlparser::ast::{self, Expr as Tree};

use super::choice::{Fit, Given, without_domain};
use crate::bind::Binder;
use crate::bind::expr::compare::comparison_of;

/// The name of a node's operator, and its operands.
fn written_operator(tree: &Tree) -> Option<(Vec<String>, Vec<&Tree>)> {
    let (text, operands) = match tree {
        Tree::BinaryOp { left, right, .. }
            if matches!(**right, Tree::Subquery(_)) && written_fields(left).is_some() =>
        {
            return None;
        }
        Tree::BinaryOp { left, op, right } => (op.to_string(), vec![&**left, &**right]),
        // The sign belongs to the number.
        Tree::UnaryOp {
            op: ast::UnaryOperator::Minus,
            expr,
        } if matches!(**expr, Tree::Value(_)) => return None,
        Tree::UnaryOp { op, expr } => (op.to_string(), vec![&**expr]),
        Tree::Prefixed { prefix, value } => (prefix.value.clone(), vec![&**value]),
        _ => return None,
    };
    let name = match text.strip_prefix("OPERATOR(") {
        Some(rest) => split_names(rest.strip_suffix(')')?, '.')?,
        None => vec![text],
    };
    Some((name, operands))
}

fn are_comparable(left: Type, right: Type) -> bool {
    comparison_type(left, right).is_some_and(Type::is_comparable)
}

impl Binder<'_> {
    /// Binds a node, unless its syntax shows that it applies no operation of a user.
    pub(in crate::bind) fn defined_operation(&mut self, tree: &Tree) -> Result<Option<Expr>> {
        let (tree, mark) = match tree {
            Tree::Function(call) => match marked(call) {
                Some(inner) if call.name.0.len() > 1 => (inner, Some(name_parts(&call.name)?)),
                _ => return Ok(None),
            },
            _ => (tree, None),
        };
        match tree {
            Tree::Cast {
                expr, data_type, ..
            } => self.defined_cast(tree, mark.as_deref(), expr, data_type),
            _ => self.defined_operator(tree, mark.as_deref()),
        }
    }

    fn operations_named(&mut self, name: &[String], kind: RoutineKind) -> Result<Vec<Arc<Object>>> {
        let mut found = self.routines_named(name)?;
        found.retain(|of| of.as_routine().is_some_and(|of| of.kind == kind));
        Ok(found)
    }

    fn defined_operator(&mut self, tree: &Tree, mark: Option<&[String]>) -> Result<Option<Expr>> {
        let Some((name, operands)) = written_operator(tree) else {
            return Ok(None);
        };
        let mut operators = self.operations_named(mark.unwrap_or(&name), RoutineKind::Operator)?;
        operators.retain(|of| {
            of.as_routine()
                .is_some_and(|of| of.parameters.len() == operands.len())
        });
        let Some(symbol) = name.last().filter(|_| !operators.is_empty()) else {
            return Ok(None);
        };
        let is_marked = std::mem::take(&mut self.intarray_choice.is_marked);
        let values = self.exprs(operands)?;
        let built_in = (mark.is_none() && name.len() == 1).then_some(symbol.as_str());
        if let Some(operator) = self.choose_operator(built_in, &operators, &values)? {
            if mark.is_none() {
                self.note_operation(tree, operator.oid)?;
            }
            let inputs = operator.as_routine().into_iter().flat_map(|of| of.inputs());
            let types = inputs.map(|of| of.ty.exact().unwrap_or(Type::Unknown));
            self.note_signature(tree, None, types);
            return self.call_function_of(operator, values).map(Some);
        }
        match (tree, <[Expr; 2]>::try_from(values)) {
            (Tree::BinaryOp { op, .. }, Ok([left, right])) => {
                self.check_operator_schema(op)?;
                self.intarray_choice.is_marked = is_marked;
                self.with_operator(op, |binder| binder.infix(left, symbol, right))
                    .map(Some)
            }
            (_, values) => self
                .operator(symbol, values.map_or_else(|all| all, Vec::from))
                .map(Some),
        }
    }

    /// `None` if no operator fits, or if the built-in one with the given symbol fits best.
    fn choose_operator<'o>(
        &mut self,
        built_in: Option<&str>,
        operators: &'o [Arc<Object>],
        values: &[Expr],
    ) -> Result<Option<&'o Arc<Object>>> {
        let types = Vec::from_iter(values.iter().map(|value| self.argument_type(value)));
        if let (Some(_), &[left, right]) = (built_in.and_then(comparison_of), &types[..])
            && are_comparable(left, right)
        {
            return Ok(None);
        }
        let mut candidates = Vec::new();
        if let Some(resolved) =
            built_in.and_then(|symbol| self.built_in_operator(symbol, &types).ok())
            && (resolved.function.extension != Some(Extension::INTARRAY)
                || self.has_extension(Extension::INTARRAY))
        {
            candidates.push((
                Vec::from_iter((0..types.len()).map(|at| resolved.function.parameter(at))),
                None,
            ));
        }
        for operator in operators {
            let inputs = operator.as_routine().into_iter().flat_map(|of| of.inputs());
            let list: Vec<Declared> = inputs
                .map(|of| self.present_type(operator, of.ty))
                .collect::<Result<_>>()?;
            // Of two with the same types, the earlier schema wins.
            if candidates.iter().all(|(known, _)| *known != list) {
                candidates.push((list, Some(operator)));
            }
        }
        let declared = Vec::from_iter(
            values
                .iter()
                .zip(&types)
                .map(|(value, ty)| value.shape.declared(*ty, Modifier::None).0),
        );
        for given in [&declared, &types] {
            // A literal is first taken to have the type of the other operand.
            let exact = match given[..] {
                [Type::Unknown, ty] | [ty, Type::Unknown] => vec![Declared::Exact(ty); 2],
                _ => given.iter().copied().map(Declared::Exact).collect(),
            };
            if let Some((_, operator)) = candidates.iter().find(|(list, _)| *list == exact) {
                return Ok(*operator);
            }
        }
        let lists = Vec::from_iter(
            candidates
                .iter()
                .map(|(list, _)| Vec::from_iter(list.iter().copied().map(without_domain))),
        );
        match choose_overload(&Vec::from_iter(lists.iter().map(Vec::as_slice)), &types) {
            Ok(at) => Ok(candidates[at].1),
            Err(SqlState::UNDEFINED_FUNCTION) => Ok(None),
            Err(state) => fail(
                state,
                format!(
                    "operator {} is not unique; cast its operands",
                    operators[0].name.name
                ),
            ),
        }
    }

    fn call_function_of(&mut self, operation: &Object, values: Vec<Expr>) -> Result<Expr> {
        let function = || {
            self.routines
                .names?
                .objects
                .get(operation.as_routine()?.callees().pop()?)
                .cloned()
        };
        let fit = Fit {
            object: function()
                .ok_or_else(|| missing(ObjectKind::Function, &operation.name.name))?,
            targets: (0..values.len()).collect(),
            packs: false,
        };
        let instance = self.instantiate(fit, Given::of(values))?;
        Ok(self.call_or_body(instance))
    }

    /// The casts to a type that apply in a context, each with the OID of its source type.
    fn casts_to(
        &mut self,
        mark: Option<&[String]>,
        target: Type,
        context: CastContext,
    ) -> Result<Vec<(u32, Arc<Object>)>> {
        let name = [PG_CATALOG, CAST_NAME].map(str::to_owned);
        let casts = self.operations_named(mark.unwrap_or(&name), RoutineKind::Cast)?;
        let with_source = |cast: Arc<Object>| {
            let types = cast
                .as_routine()
                .filter(|of| of.cast_context >= Some(context))?
                .identity();
            (types[1] == target.oid()).then_some((types[0], cast))
        };
        Ok(casts.into_iter().filter_map(with_source).collect())
    }

    fn defined_cast(
        &mut self,
        tree: &Tree,
        mark: Option<&[String]>,
        operand: &Tree,
        data_type: &ast::DataType,
    ) -> Result<Option<Expr>> {
        let Ok((target, _)) = self.type_of(data_type) else {
            return Ok(None);
        };
        let casts = self.casts_to(mark, target, CastContext::Explicit)?;
        if casts.is_empty() || matches!(operand, Tree::Array(_)) && target.element().is_some() {
            return Ok(None);
        }
        let mut value = self.expr(operand)?;
        let source = self.argument_type(&value).oid();
        if let Some((_, cast)) = casts.iter().find(|of| of.0 == source) {
            if mark.is_none() {
                self.note_operation(tree, cast.oid)?;
            }
            value = self.apply_cast(cast, value, target)?;
        }
        self.cast_to_written(value, data_type).map(Some)
    }

    fn apply_cast(&mut self, cast: &Object, value: Expr, target: Type) -> Result<Expr> {
        let value = match cast.as_routine().is_some_and(|of| of.source.is_empty()) {
            true => self.explicit_cast(value, Type::Text)?,
            false => self.call_function_of(cast, vec![value])?,
        };
        self.explicit_cast(value, target)
    }

    /// Applies a user's cast if there is one. A stored text has no place for its mark, so only an unquoted body, which
    /// records it, may leave it unwritten.
    pub(in crate::bind) fn unwritten_cast(
        &mut self,
        value: Expr,
        target: Type,
        context: CastContext,
    ) -> Result<Expr> {
        if !self.routines.has_operations
            || value.ty == target
            || !self.is_statement
            || self.keeps_text
        {
            return Ok(value);
        }
        let source = self.argument_type(&value).oid();
        let body = self.body_uses.take();
        let casts = self.casts_to(None, target, context);
        self.body_uses = body;
        // A body of an earlier release that names no relation has recorded nothing.
        let recorded = self.body_uses.as_deref().filter(|uses| {
            context == CastContext::Assignment
                || uses.iter().any(|of| matches!(of.target, Used::Cast(_)))
        });
        let is_meant = |cast: &Object| {
            recorded.is_none_or(|uses| uses.iter().any(|of| of.target == Used::Cast(cast.oid)))
        };
        let Some((_, cast)) = casts?
            .into_iter()
            .find(|of| of.0 == source && is_meant(&of.1))
        else {
            return Ok(value);
        };
        if self.records_body {
            let used = Use {
                written: Vec::new(),
                name: cast.name.clone(),
                target: Used::Cast(cast.oid),
                columns: Vec::new(),
            };
            self.uses.push((used, Vec::new()));
        }
        self.apply_cast(&cast, value, target)
    }

    /// Casts one of two values to the type of the other, if only that lets them be compared.
    pub(in crate::bind) fn with_implicit_cast(
        &mut self,
        left: Expr,
        right: Expr,
    ) -> Result<(Expr, Expr)> {
        if !self.routines.has_operations || are_comparable(left.ty, right.ty) {
            return Ok((left, right));
        }
        let right = self.unwritten_cast(right, left.ty, CastContext::Implicit)?;
        Ok((
            self.unwritten_cast(left, right.ty, CastContext::Implicit)?,
            right,
        ))
    }
}
