//! Finds the function that a call names, and brings named and VARIADIC arguments into the order of its parameters.

use aurora_datum::{Datum, Error, Extension, Function, Result, SqlState, Type, overloads};
use aurora_sql_catalog::{INFORMATION_SCHEMA, PG_CATALOG};
use aurora_sql_plan::Expr;
use aurora_sql_plan::executor::external_overloads;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{name_of, name_parts};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr};

use crate::bind::expr::literal::text_constant;
use crate::bind::scope::Clause;
use crate::bind::{Binder, syntax_error};

fn unnamed(argument: &FunctionArg) -> Option<&ast::Expr> {
    match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(tree)) => Some(tree),
        _ => None,
    }
}

/// The arguments for a function's parameters after the first `skipped`, with defaults in the gaps.
fn arranged(function: &Function, skipped: usize, named: &[(String, Expr)]) -> Option<Vec<Expr>> {
    let (mut values, mut unused) = (Vec::new(), named.len());
    let mut parameters = function.named_parameters().skip(skipped);
    while unused > 0 {
        let (name, default) = parameters.next()?;
        let given = named.iter().find(|(own, _)| own == name);
        unused -= usize::from(given.is_some());
        values.push(match given {
            Some((_, value)) => value.clone(),
            None => Expr::constant(Datum::text(default?), Type::Unknown),
        });
    }
    function.takes(skipped + values.len()).then_some(values)
}

impl Binder<'_> {
    /// Whether the text is that of a view or a default, whose names were checked when it was stored.
    pub(crate) fn is_in_stored_text(&self) -> bool {
        self.names.is_none()
            || !self.views.is_empty()
            || self.body_uses.is_some()
            || self.is_statement && self.level.clause == Clause::Default
    }

    /// Whether the database has installed an extension, in any schema.
    pub(crate) fn has_extension(&self, extension: &str) -> bool {
        (self.names).is_some_and(|names| {
            names
                .objects
                .extension(&names.path.database, extension)
                .is_some()
        })
    }

    /// Whether the search for a name leads to the schema of an installed extension.
    pub(super) fn reaches(&self, extension: &str, parts: &[String]) -> Result<bool> {
        let Some(names) = self.names.filter(|_| !self.is_in_stored_text()) else {
            return Ok(true);
        };
        names.objects.check_schema(names.path, parts)?;
        let candidates = names.objects.candidates(names.path, parts)?;
        let installed = names.objects.extension(&names.path.database, extension);
        Ok(installed.is_some_and(|of| candidates.iter().any(|name| name.schema == of.name.schema)))
    }

    /// The name of a function without its schema.
    pub(crate) fn function_name(&self, written: &ast::ObjectName) -> Result<String> {
        let mut parts = name_parts(written)?;
        let missing = || {
            Error::new(
                SqlState::UNDEFINED_FUNCTION,
                format!("function {written} does not exist"),
            )
        };
        let extension = match &parts[..] {
            [schema, name] if schema == INFORMATION_SCHEMA && name.starts_with("_pg_") => None,
            // The binder rewrites this call, so no function has its name.
            [.., name] if name == "set_limit" => Some(Extension::TRIGRAMS),
            [.., schema, name] if schema != PG_CATALOG => {
                Some(Extension::with_function(name).ok_or_else(missing)?)
            }
            [name] | [_, name] => Extension::needed_for(name),
            _ => return Err(missing()),
        };
        match extension {
            Some(extension) if !self.reaches(extension, &parts)? => Err(missing().with_hint(
                format!("run CREATE EXTENSION \"{extension}\", or name the schema that has it"),
            )),
            _ => parts.pop().ok_or_else(missing),
        }
    }

    /// Resolves a built-in operator. A function that an index holds has no catalog in which to look for an extension.
    pub(crate) fn built_in_operator(
        &self,
        symbol: &str,
        types: &[Type],
    ) -> Result<aurora_datum::Resolved> {
        let resolved = match self.reaches_intarray(types)? {
            true => aurora_datum::resolve_with_intarray(symbol, types)?,
            false => aurora_datum::resolve_operator(symbol, types)?,
        };
        if let (Some(extension), Some(names)) = (resolved.function.extension, self.names)
            && Extension::ON_BUILT_IN_TYPES.contains(&extension)
            && !self.has_extension(extension)
            && names.catalog.cluster().is_ok()
        {
            let mut words = Vec::from_iter(types.iter().map(Type::to_string));
            words.insert(words.len() - 1, symbol.to_owned());
            let message = format!("operator does not exist: {}", words.join(" "));
            return Err(
                Error::new(SqlState::UNDEFINED_FUNCTION, message).with_hint(format!(
                    "cast the operands, or run CREATE EXTENSION {extension}"
                )),
            );
        }
        Ok(resolved)
    }

    /// Refuses `OPERATOR(schema.symbol)` with a schema that has no operators.
    pub(crate) fn check_operator_schema(&self, operator: &ast::BinaryOperator) -> Result<()> {
        if let ast::BinaryOperator::PGCustomBinaryOperator(path) = operator
            && let [.., schema, symbol] = &path[..]
            && let parts = [schema.trim_matches('"').to_owned(), symbol.clone()]
            && !parts[0].eq_ignore_ascii_case(PG_CATALOG)
        {
            for extension in Type::of_extensions()
                .filter_map(Type::extension)
                .chain(Extension::ON_BUILT_IN_TYPES)
            {
                if self.reaches(extension, &parts)? {
                    return Ok(());
                }
            }
            return fail(
                SqlState::UNDEFINED_FUNCTION,
                format!("operator does not exist: {schema}.{symbol}"),
            );
        }
        Ok(())
    }

    /// Binds the arguments of a call. With VARIADIC, `name` becomes that of the function that takes the array.
    pub(crate) fn call_arguments(
        &mut self,
        name: &mut String,
        arguments: &[FunctionArg],
    ) -> Result<Vec<Expr>> {
        let Some((last, before)) = arguments.split_last() else {
            return Ok(Vec::new());
        };
        if let FunctionArg::ExprNamed {
            name: ast::Expr::Prefixed { prefix, value },
            arg,
            operator,
        } = last
            && prefix.value == "VARIADIC"
        {
            if overloads(name).iter().any(Function::is_variadic) {
                name.insert_str(0, "_variadic_");
            }
            let plain = FunctionArg::ExprNamed {
                name: ast::Expr::clone(value),
                arg: arg.clone(),
                operator: operator.clone(),
            };
            return self.named_arguments(name, &[before, &[plain]].concat());
        }
        let last = match unnamed(last) {
            Some(ast::Expr::Prefixed { prefix, value }) if prefix.value == "VARIADIC" => {
                self.variadic(name, value)?
            }
            Some(ast::Expr::Identifier(form))
                if name == "normalize"
                    && !before.is_empty()
                    && matches!(&*name_of(form), "nfc" | "nfd" | "nfkc" | "nfkd") =>
            {
                text_constant(&form.value)
            }
            _ => return self.named_arguments(name, arguments),
        };
        let mut values = self.written_arguments(before)?;
        values.push(last);
        Ok(values)
    }

    fn variadic(&mut self, name: &mut String, tree: &ast::Expr) -> Result<Expr> {
        let array = self.expr(tree)?;
        // For any other function, PostgreSQL ignores the keyword.
        if let Some(function) = overloads(name).iter().find(|of| of.is_variadic()) {
            if array.ty.element().is_none() && function.parameter_type(usize::MAX).is_none() {
                return fail(
                    SqlState::DATATYPE_MISMATCH,
                    "VARIADIC argument must be an array",
                );
            }
            name.insert_str(0, "_variadic_");
        }
        Ok(array)
    }

    fn named_arguments(&mut self, function: &str, arguments: &[FunctionArg]) -> Result<Vec<Expr>> {
        let count = arguments
            .iter()
            .take_while(|of| matches!(of, FunctionArg::Unnamed(_)))
            .count();
        let mut values = self.written_arguments(&arguments[..count])?;
        let mut named: Vec<(String, Expr)> = Vec::new();
        let candidates = || {
            overloads(function)
                .iter()
                .chain(external_overloads(function))
        };
        for argument in &arguments[count..] {
            let (FunctionArg::Named {
                name,
                arg: FunctionArgExpr::Expr(tree),
                ..
            }
            | FunctionArg::ExprNamed {
                name: ast::Expr::Identifier(name),
                arg: FunctionArgExpr::Expr(tree),
                ..
            }) = argument
            else {
                return syntax_error("positional argument cannot follow named argument");
            };
            let name = name_of(name);
            if named.iter().any(|(earlier, _)| *earlier == name) {
                return syntax_error(format!("argument name \"{name}\" used more than once"));
            } else if !candidates()
                .flat_map(Function::named_parameters)
                .any(|(own, _)| own == name)
            {
                return fail(
                    SqlState::UNDEFINED_FUNCTION,
                    format!("function {function} has no parameter \"{name}\""),
                );
            }
            named.push((name, self.expr(tree)?));
        }
        if !named.is_empty() {
            let Some(rest) = candidates().find_map(|of| arranged(of, count, &named)) else {
                return fail(
                    SqlState::UNDEFINED_FUNCTION,
                    format!("an argument of {function} is missing or is given twice"),
                );
            };
            values.extend(rest);
        }
        Ok(values)
    }
}
