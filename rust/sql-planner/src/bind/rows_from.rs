//! ROWS FROM: several functions side by side.

use aurora_datum::{Modifier, Result, Type};
use sqlparser::ast::{self, TableFactor};

use crate::bind::from::{Source, aliased};
use crate::bind::scope::Column;
use crate::bind::{Binder, Rows, syntax_error, unsupported};
use crate::plan::{Plan, Shape};
use crate::syntax::queries::{ROWS_FROM, is_named, plain_arguments, plain_call};

impl Binder<'_> {
    /// Binds an item of FROM if it is ROWS FROM.
    pub(super) fn rows_from(&mut self, factor: &TableFactor) -> Result<Option<Source>> {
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
        let written: Option<Vec<_>> =
            plain_arguments(args).and_then(|trees| trees.into_iter().map(plain_call).collect());
        let Some(written) = written else {
            return syntax_error("ROWS FROM takes only calls of functions");
        };
        let is_alone = written.len() == 1;
        let (mut calls, mut columns, mut first_name) = (Vec::new(), Vec::new(), None);
        for (name, arguments) in written {
            let source = self.factor(&TableFactor::Function {
                lateral: true,
                name: name.clone(),
                args: arguments.to_vec(),
                with_ordinality: *with_ordinality && is_alone,
                alias: alias.clone().filter(|_| is_alone),
            })?;
            if is_alone {
                return Ok(Some(source));
            }
            let Plan::Functions { calls: own, .. } = source.plan else {
                return unsupported(format_args!("{name} in ROWS FROM"));
            };
            first_name.get_or_insert_with(|| source.scope.relations[0].name.clone());
            calls.extend(own);
            columns.extend(source.scope.columns);
        }
        let ordinality = with_ordinality.then(|| self.new_slot("ordinality"));
        columns.extend(ordinality.map(|slot| Column {
            name: "ordinality".to_owned(),
            slot,
            ty: Type::Int8,
            modifier: Modifier::None,
            base: None,
            shape: Shape::default(),
        }));
        let rows = Rows {
            plan: Plan::Functions { calls, ordinality },
            columns,
        };
        aliased(rows, first_name.unwrap_or_default(), alias.as_ref()).map(Some)
    }
}
