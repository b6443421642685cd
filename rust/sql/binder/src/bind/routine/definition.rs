//! Checks the parts of a new routine.

use std::sync::Arc;

use aurora_datum::{Binding, Declared, Result, SqlState, Type};
use aurora_sql_catalog::{Guarded, Object, Use, Used};
use aurora_sql_plan::{Action, OutputColumn};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{Parsed, parse, parse_expr, query_text};
use sqlparser::ast;

use crate::bind::function::overloads::marked_text;
use crate::bind::scope::Clause;
use crate::bind::{Binder, Namespace, ParameterNames};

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

/// Checks a statement in the body of a SQL routine. Returns the types of its result, if it has one.
pub fn bind_body_statement(
    names: &Namespace<'_>,
    tree: &ast::Statement,
    routine: &str,
    arguments: &[(String, Type)],
) -> Result<Option<Vec<Type>>> {
    let (_, columns) = Binder::new("", Some(names)).body_statement(tree, routine, arguments)?;
    Ok(columns.map(|columns| columns.iter().map(|of| of.ty).collect()))
}

/// The stored text of a statement in an unquoted body, and what its names stand for.
pub fn stored_body_statement(
    names: &Namespace<'_>,
    tree: &ast::Statement,
    routine: &str,
    arguments: &[(String, Type)],
) -> Result<(String, Vec<Use>)> {
    let mut binder = Binder::new("", Some(names));
    binder.records_body = true;
    let (action, _) = binder.body_statement(tree, routine, arguments)?;
    let marked = marked_text(names, tree, |binder| match parse(binder.text)? {
        Parsed::Sql(tree) => binder.body_statement(&tree, routine, arguments).map(drop),
        _ => Ok(()),
    })?;
    Ok((
        marked.unwrap_or_else(|| query_text(tree)),
        binder.uses_of(&action),
    ))
}

impl Binder<'_> {
    fn body_statement(
        &mut self,
        tree: &ast::Statement,
        routine: &str,
        arguments: &[(String, Type)],
    ) -> Result<(Action, Option<Vec<OutputColumn>>)> {
        self.is_statement = true;
        self.name_parameters(&Arc::new(ParameterNames::of_arguments(routine, arguments)));
        self.statement(tree)
    }

    fn body_arguments(&mut self, object: &Object) -> Result<Vec<(String, Type)>> {
        let mut arguments = Vec::new();
        for input in object.as_routine().into_iter().flat_map(|of| of.inputs()) {
            let ty = self.present_type(object, input.ty)?.exact();
            arguments.extend(ty.map(|ty| (input.name.clone(), ty)));
        }
        Ok(arguments)
    }

    /// Prepares for a statement of a routine's stored body.
    pub(in crate::bind) fn enter_body(&mut self, object: &Object) -> Result<()> {
        let Some(routine) = object.as_routine() else {
            return Ok(());
        };
        let arguments = self.body_arguments(object)?;
        self.name_parameters(&Arc::new(ParameterNames {
            uses: routine.body_uses().map(<[_]>::to_vec),
            ..ParameterNames::of_arguments(routine.label(&object.name.name), &arguments)
        }));
        Ok(())
    }

    /// The same for a statement that has got the present names.
    pub(in crate::bind) fn enter_present_body(&mut self, object: &Object) -> Result<()> {
        let names = ParameterNames::of_arguments(&object.name.name, &self.body_arguments(object)?);
        self.name_parameters(&Arc::new(names));
        Ok(())
    }

    /// What a statement names. It depends on each column that it needs a privilege on.
    fn uses_of(&mut self, action: &Action) -> Vec<Use> {
        self.note_columns_read(action);
        let mut uses = self.take_uses(match action {
            Action::Query(query) => &query.plan,
            Action::Change(change) => &change.source.plan,
        });
        for need in self.needs.privileges.iter().filter(|of| of.view.is_none()) {
            let Guarded::Table(table) = &need.on else {
                continue;
            };
            let needed = need.columns.iter();
            let ids =
                Vec::from_iter(needed.filter_map(|at| Some(table.schema.columns().get(*at)?.id)));
            let target = Used::Table(table.stable_id().0);
            for used in uses.iter_mut().filter(|of| of.target == target) {
                for column in &mut used.columns {
                    column.is_read |= ids.contains(&column.id);
                }
            }
        }
        uses
    }
}
