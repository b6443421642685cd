//! JSON_TABLE. A function gives the item of each path for each row, and a column is a search in the item of its path.

use aurora_datum::custom::JSONPATH;
use aurora_datum::{Array, Datum, Result, SqlState, Type};
use aurora_sql_plan::{Expr, ExprKind, Plan, SetCall, Slot};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::queries::{JsonBehavior, JsonClauses, JsonKind};
use aurora_sql_syntax::recurse;
use rustc_hash::FxHashSet;
use sqlparser::ast;

use super::search::{Subject, passed};
use crate::bind::expr::literal::array_of;
use crate::bind::from::{Source, aliased};
use crate::bind::function::resolve;
use crate::bind::scope::{Clause, Column};
use crate::bind::{Binder, Rows, syntax_error, unsupported};

#[derive(Default)]
struct Table {
    /// Each path, and the position of its parent. The first has itself.
    paths: Vec<Datum>,
    parents: Vec<Datum>,
    /// Those of the item of each path, and of its number.
    slots: Vec<Slot>,
    /// The values of PASSING, in the slots in which the function repeats them.
    variables: Vec<(String, Expr)>,
    names: FxHashSet<String>,
    columns: Vec<Column>,
    values: Vec<(Slot, Expr)>,
}

impl Table {
    fn claim(&mut self, name: Option<&String>) -> Result<()> {
        match name {
            Some(name) if !self.names.insert(name.clone()) => fail(
                SqlState::DUPLICATE_ALIAS,
                format!("duplicate JSON_TABLE column or path name: {name}"),
            ),
            _ => Ok(()),
        }
    }
}

impl Binder<'_> {
    /// Binds an item of FROM, if it is PostgreSQL's JSON_TABLE.
    pub(in crate::bind) fn json_table_source(
        &mut self,
        factor: &ast::TableFactor,
    ) -> Result<Option<Source>> {
        let Some((clauses, alias)) = JsonClauses::of_table(factor)? else {
            return Ok(None);
        };
        let rows = self.in_clause(Clause::Plain("functions in FROM"), |binder| {
            binder.json_table_rows(&clauses)
        })?;
        aliased(rows, "json_table".to_owned(), alias).map(Some)
    }

    fn json_table_rows(&mut self, clauses: &JsonClauses<'_>) -> Result<Rows> {
        let fails_on_error = match clauses.on_error {
            Some(JsonBehavior::Words("ERROR")) => true,
            None | Some(JsonBehavior::Words("EMPTY ARRAY")) => false,
            _ => return syntax_error("invalid ON ERROR behavior; use EMPTY or ERROR"),
        };
        let (subject, mut table) = (self.json_subject(clauses)?, Table::default());
        for (name, value) in &subject.variables {
            table
                .variables
                .push((name.clone(), Expr::slot(self.new_slot(name), value.ty)));
        }
        self.add_path(&mut table, clauses, 0)?;
        let mut arguments = vec![
            subject.document,
            Expr::boolean(fails_on_error),
            Expr::constant(Array::new(table.parents).into(), array_of(Type::Int4)?),
            Expr::constant(Array::new(table.paths).into(), array_of(JSONPATH.ty())?),
        ];
        arguments.extend(passed(subject.variables));
        table.slots.extend(
            table
                .variables
                .iter()
                .filter_map(|(_, value)| value.as_slot()),
        );
        let call = SetCall::new(
            resolve("_json_table_rows", &arguments)?.function,
            arguments,
            table.slots,
        );
        Ok(Rows::new(
            Plan::functions(vec![call]).computing(table.values),
            table.columns,
        ))
    }

    /// Adds a path with its own columns, and then its nested paths.
    fn add_path(
        &mut self,
        table: &mut Table,
        clauses: &JsonClauses<'_>,
        parent: usize,
    ) -> Result<()> {
        let is_literal = clauses
            .inputs
            .last()
            .is_some_and(|of| matches!(of.value, ast::Expr::Value(_)));
        let (ExprKind::Constant(path @ Datum::Custom(_)), true) =
            (self.json_path(clauses)?.kind, is_literal)
        else {
            return unsupported("a path of JSON_TABLE that is not a string constant");
        };
        let (own, item, number) = (
            table.paths.len(),
            self.new_slot("item"),
            self.new_slot("ordinality"),
        );
        table.claim(clauses.name.as_ref())?;
        table.paths.push(path);
        table.parents.push(Datum::Int(parent as i64));
        table.slots.extend([item, number]);
        if clauses
            .columns
            .iter()
            .filter(|of| of.inputs.is_empty())
            .count()
            > 1
        {
            return syntax_error("only one FOR ORDINALITY column is allowed");
        }
        for column in clauses.columns.iter().filter(|of| of.columns.is_empty()) {
            table.claim(column.name.as_ref())?;
            self.add_table_column(table, column, item, number)?;
        }
        let mut nested = clauses.columns.iter().filter(|of| !of.columns.is_empty());
        nested.try_for_each(|inner| recurse(|| self.add_path(table, inner, own)))
    }

    fn add_table_column(
        &mut self,
        table: &mut Table,
        column: &JsonClauses<'_>,
        item: Slot,
        number: Slot,
    ) -> Result<()> {
        let name = column.name.clone().unwrap_or_default();
        let Some(output) = &column.output else {
            table.columns.push(Column::new(name, number, Type::Int4));
            return Ok(());
        };
        let (output, item) = (self.json_output(output)?, Expr::slot(item, Type::Jsonb));
        let (ty, modifier) = output.0.base_with(output.1);
        let kind = match column.is_test {
            true => JsonKind::Exists,
            false if column.is_formatted(ty) => JsonKind::Query,
            false => JsonKind::Value,
        };
        let subject = Subject {
            document: item.clone(),
            path: self.json_path(column)?,
            variables: table.variables.clone(),
        };
        let (value, slot) = (
            self.json_result(kind, column, subject, output)?,
            self.new_slot(&name),
        );
        table.columns.push(Column {
            modifier,
            shape: value.shape,
            ..Column::new(name, slot, ty)
        });
        // Without an item even a domain that is NOT NULL gets null. Any other search gives null by itself.
        let is_constrained = output.0.is_constrained();
        table.values.push((
            slot,
            if is_constrained {
                value.null_when(item.tested_for_null())
            } else {
                value
            },
        ));
        Ok(())
    }
}
