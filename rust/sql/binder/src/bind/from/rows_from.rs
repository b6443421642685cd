//! ROWS FROM: several functions side by side.

use aurora_datum::{Implied, Result, Type};
use aurora_sql_plan::{Plan, SetCall};
use aurora_sql_syntax::name_of;
use aurora_sql_syntax::queries::{
    ROWS_FROM, column_definitions, is_named, is_value_construct, plain_arguments, plain_call,
};
use sqlparser::ast::{self, TableFactor};

use crate::bind::from::{Source, aliased};
use crate::bind::query::column_name::name_for;
use crate::bind::scope::{Clause, Column};
use crate::bind::{Binder, Rows, syntax_error, unsupported};

/// An expression as an item of FROM, if it calls a function.
fn function_item(
    tree: &ast::Expr,
    alias: Option<ast::TableAlias>,
    with_ordinality: bool,
) -> Option<TableFactor> {
    let (name, arguments) = plain_call(tree).filter(|(name, _)| !is_value_construct(name))?;
    Some(TableFactor::Function {
        lateral: true,
        name: name.clone(),
        args: arguments.to_vec(),
        with_ordinality,
        alias,
    })
}

impl Binder<'_> {
    /// Binds an item of FROM if it is ROWS FROM.
    pub(crate) fn rows_from(&mut self, factor: &TableFactor) -> Result<Option<Source>> {
        let (TableFactor::Table {
            name,
            alias,
            args: Some(ast::TableFunctionArgs { args, .. }),
            with_ordinality,
            ..
        }
        | TableFactor::Function {
            name,
            alias,
            args,
            with_ordinality,
            ..
        }) = factor
        else {
            return Ok(None);
        };
        if !is_named(name, ROWS_FROM) {
            return Ok(None);
        }
        let Some(written) = plain_arguments(args) else {
            return syntax_error("ROWS FROM takes only calls of functions");
        };
        if let [only] = written[..]
            && let Some(call) = function_item(only, alias.clone(), *with_ordinality)
        {
            return self.factor(&call).map(Some);
        }
        let only_alias = alias.as_ref().filter(|_| written.len() == 1);
        let (mut calls, mut computed, mut columns, mut first_name) =
            (Vec::new(), Vec::new(), Vec::new(), None);
        let mut is_scalar = written.len() == 1 && !with_ordinality;
        for tree in written {
            let Source { mut plan, scope } = self.listed_item(tree, only_alias)?;
            if let Plan::Compute { input, columns } = plan {
                computed.extend(columns);
                plan = *input;
            }
            let Plan::Functions { calls: own, .. } = plan else {
                return unsupported(format_args!("{tree} in ROWS FROM"));
            };
            first_name.get_or_insert_with(|| scope.relations[0].name.clone());
            is_scalar &= scope.relations[0].is_scalar;
            calls.extend(own);
            columns.extend(scope.columns);
        }
        let ordinality = with_ordinality.then(|| self.new_slot("ordinality"));
        columns.extend(ordinality.map(|slot| Column::new("ordinality", slot, Type::Int8)));
        let rows = Rows {
            plan: Plan::Functions { calls, ordinality }.computing(computed),
            columns,
        };
        let mut source = aliased(rows, first_name.unwrap_or_default(), alias.as_ref())?;
        source.scope.relations[0].is_scalar = is_scalar;
        Ok(Some(source))
    }

    /// A call with or without column definitions, or another expression. `alias` names the column of the latter.
    fn listed_item(&mut self, tree: &ast::Expr, alias: Option<&ast::TableAlias>) -> Result<Source> {
        let own_name = |tree: &ast::Expr| name_for(tree).map(|(name, _)| name).unwrap_or_default();
        let call = match tree {
            ast::Expr::Named { expr, name } => {
                let (columns, name) = (
                    column_definitions(name)?,
                    ast::Ident::with_quote('"', own_name(expr)),
                );
                function_item(
                    expr,
                    Some(ast::TableAlias {
                        explicit: true,
                        name,
                        columns,
                        at: None,
                    }),
                    false,
                )
            }
            _ => function_item(tree, None, false),
        };
        if let Some(call) = call {
            return self.factor(&call);
        }
        let value = self.expr_in(Clause::Plain("functions in FROM"), tree)?;
        let value = self.typed(value)?;
        let name = alias.map_or_else(|| own_name(tree), |alias| name_of(&alias.name));
        let (slot, ty) = (self.new_slot(&name), value.ty);
        let columns = vec![Column {
            name: name.clone(),
            slot,
            ty,
            modifier: self.modifier_of(&value),
            base: None,
            shape: value.shape,
        }];
        let call = SetCall::new(Implied::Value.function(), vec![value], vec![slot]);
        let plan = Plan::functions(vec![call]);
        let mut source = aliased(
            self.with_fields_as_columns(Rows { plan, columns }),
            name,
            None,
        )?;
        source.scope.relations[0].is_scalar = ty.fields().is_none();
        Ok(source)
    }
}
