//! Checks the parts of a new routine.

use std::sync::Arc;

use aurora_datum::{Binding, Declared, Result, SqlState, Type};
use sqlparser::ast;

use crate::bind::function::overloads::marked_text;
use crate::bind::scope::Clause;
use crate::bind::{Binder, Namespace, ParameterNames};
use crate::catalog::Use;
use crate::error::fail;
use crate::syntax::{Parsed, parse, parse_expr, query_text};

/// The row type of the relation that a name stands for.
pub fn bind_row_type(names: &Namespace<'_>, parts: &[String]) -> Result<Option<Type>> {
    Binder::of_statement("", names, &[]).row_type(parts)
}

/// Checks the default of a parameter, and returns its text with marks.
pub fn bind_parameter_default(
    names: &Namespace<'_>,
    text: &str,
    declared: Declared,
) -> Result<String> {
    let bind = |binder: &mut Binder<'_>| {
        let value = binder.expr_in(Clause::Default, &parse_expr(binder.text)?)?;
        match declared {
            Declared::Exact(ty) => binder.expect(value, ty.base(), "DEFAULT").map(drop),
            _ if Binding::of(&[declared], &[value.ty]).is_some() => Ok(()),
            _ => fail(
                SqlState::DATATYPE_MISMATCH,
                format!(
                    "argument of DEFAULT must be type {}, not type {}",
                    declared.described().1,
                    value.ty
                ),
            ),
        }
    };
    bind(&mut Binder::new(text, Some(names)))?;
    Ok(marked_text(names, &parse_expr(text)?, bind)?.unwrap_or_else(|| text.to_owned()))
}

/// A statement in the body of a SQL routine.
pub struct BodyStatement {
    /// Its text with marks.
    pub text: String,
    pub uses: Vec<Use>,
    /// The types of its result, if it has one.
    pub columns: Option<Vec<Type>>,
}

pub fn bind_body_statement(
    names: &Namespace<'_>,
    tree: &ast::Statement,
    routine: &str,
    arguments: &[(String, Type)],
) -> Result<BodyStatement> {
    let bind = |binder: &mut Binder<'_>, tree: &ast::Statement| {
        (binder.is_statement, binder.parameters) =
            (true, arguments.iter().map(|of| of.1).collect());
        binder.variables = Some(Arc::new(ParameterNames::of_arguments(routine, arguments)));
        binder.statement(tree).map(|(_, columns)| columns)
    };
    let mut binder = Binder::new("", Some(names));
    let columns = bind(&mut binder, tree)?;
    let marked = marked_text(names, tree, |binder| match parse(binder.text)? {
        Parsed::Sql(tree) => bind(binder, &tree).map(drop),
        _ => Ok(()),
    });
    Ok(BodyStatement {
        text: marked.ok().flatten().unwrap_or_else(|| query_text(tree)),
        uses: binder.uses.into_iter().map(|(used, _)| used).collect(),
        columns: columns.map(|columns| columns.iter().map(|of| of.ty).collect()),
    })
}
