//! The constructors of the range types of CREATE TYPE. Each has the name of its type.

use aurora_datum::{Coercion, Context, Datum, Result, SqlState, Type, coercion, overloads};
use aurora_sql_catalog::Used;
use aurora_sql_catalog::error::not_an_aggregate;
use aurora_sql_plan::Expr;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::name_parts;
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr};

use crate::bind::Binder;

impl Binder<'_> {
    /// The type that a name stands for, without recording its use.
    fn peek_type(&self, parts: &[String]) -> Option<Type> {
        if let Some(stored) = self.in_domain.stored {
            return stored.type_named(parts);
        }
        if let Some(ty) = self.own_range.and_then(|own| own.type_named(parts)) {
            return Some(ty);
        }
        let names = self.names?;
        match self.recorded(parts, true).map(|used| used.target) {
            Some(Used::Type(oid)) => names.objects.type_with(oid),
            _ if self.is_in_stored_text()
                || matches!(parts, [name] if !overloads(name).is_empty()) =>
            {
                None
            }
            _ => names.objects.find_type(names.path, parts).ok()??.as_type(),
        }
    }

    /// The value of a call, if it is of such a constructor.
    pub(in crate::bind) fn range_constructor(
        &mut self,
        call: &ast::Function,
    ) -> Result<Option<Expr>> {
        let named = self.peek_type(&name_parts(&call.name)?);
        let (Some(range), ast::FunctionArguments::List(list)) =
            (named.and_then(Type::range_type), &call.args)
        else {
            return Ok(None);
        };
        let (ty, _) = self.declared_type(&ast::DataType::Custom(call.name.clone(), Vec::new()))?;
        if call.over.is_some()
            || call.filter.is_some()
            || !call.within_group.is_empty()
            || !list.clauses.is_empty()
            || list.duplicate_treatment.is_some()
        {
            return not_an_aggregate(ty);
        }
        let variadic = match &list.args[..] {
            [
                FunctionArg::Unnamed(FunctionArgExpr::Expr(ast::Expr::Prefixed { prefix, value })),
            ] if prefix.value == "VARIADIC" && ty.is_multirange() => Some(value),
            _ => None,
        };
        let (given, bound) = (
            match variadic {
                Some(array) => vec![self.expr(array)?],
                None => self.written_arguments(&list.args)?,
            },
            ty.bound_type().unwrap_or(ty),
        );
        let (function, parameters) = match &given[..] {
            _ if variadic.is_some() => ("_multirange_of", Vec::from_iter(range.array())),
            [text] if text.ty == Type::Unknown => return self.cast(text.clone(), ty).map(Some),
            _ if ty.is_multirange() => ("_multirange", vec![range; given.len()]),
            [_, _] => ("_range", vec![bound, bound]),
            _ => ("_range", vec![bound, bound, Type::Text]),
        };
        let fits =
            |(value, to): (&Expr, &Type)| coercion(value.ty, *to) == Some(Coercion::Implicit);
        if given.len() != parameters.len() || !given.iter().zip(&parameters).all(fits) {
            let types = Vec::from_iter(given.iter().map(|value| value.ty.to_string()));
            return fail(
                SqlState::UNDEFINED_FUNCTION,
                format!("function {ty}({}) does not exist", types.join(", ")),
            );
        }
        let empty = Datum::parse(&Context::default(), "empty", range)?;
        let mut arguments = vec![Expr::constant(empty, range)];
        for (value, to) in given.into_iter().zip(parameters) {
            arguments.push(self.cast(value, to)?);
        }
        self.call(function, arguments).map(Some)
    }
}
