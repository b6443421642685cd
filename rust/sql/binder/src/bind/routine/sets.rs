//! A user's function in FROM, and one that returns a set in a select list.

use aurora_datum::{CompositeField, Implied, Resolved, Result, SqlState, Type};
use aurora_sql_catalog::{FullName, RoutineKind, Use, Used, UsedColumn};
use aurora_sql_plan::{Expr, Plan, RoutineCall, SetCall};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::{name_of, name_parts};
use sqlparser::ast;

use super::instance::{Instance, row_oid};
use crate::bind::from::{Source, aliased};
use crate::bind::scope::{Clause, Column, row_of};
use crate::bind::{Binder, Rows, syntax_error};

impl Binder<'_> {
    pub(super) fn routine_set_in_output(&mut self, mut instance: Instance) -> Result<Expr> {
        instance.call.is_lazy = true;
        let call = self.real_call(instance);
        let (layout, shape) = (self.layout_of(&call), call.shape);
        let resolved = Resolved {
            function: Implied::Value.function(),
            parameters: vec![call.ty],
            result: call.ty,
        };
        let value = self.set_call_in_output(&resolved, vec![call])?;
        self.records.extend(value.as_slot().zip(layout));
        Ok(value.with_shape(shape))
    }

    /// Binds an item of FROM, if it calls a user's function.
    pub(in crate::bind) fn routine_source(
        &mut self,
        written: &ast::ObjectName,
        arguments: &[ast::FunctionArg],
        with_ordinality: bool,
        alias: Option<&ast::TableAlias>,
    ) -> Result<Option<Source>> {
        let Some(mut instance) =
            self.written_call(written, arguments, Clause::Plain("functions in FROM"))?
        else {
            return Ok(None);
        };
        if instance.call.routine().kind == RoutineKind::Aggregate {
            return fail(
                SqlState::GROUPING_ERROR,
                "aggregate functions are not allowed in FROM",
            );
        }
        let (name, mut alias) = (
            name_parts(written)?.pop().unwrap_or_default(),
            alias.cloned(),
        );
        self.define_columns(&mut instance.call, alias.as_mut())?;
        let (routine, fields) = (instance.call.routine(), instance.call.columns.clone());
        let output = routine
            .outputs()
            .map(|of| of.name.clone())
            .find(|name| !name.is_empty());
        let own_name = output
            .or(alias.as_ref().map(|of| name_of(&of.name)))
            .unwrap_or_else(|| name.clone());
        let value = if routine.returns_set {
            self.real_call(instance)
        } else {
            self.call_or_body(instance)
        };
        let slot = self.new_slot(&own_name);
        let whole = Column {
            shape: value.shape,
            ..Column::new(own_name, slot, value.ty)
        };
        let (mut columns, computed) = self.columns_of_fields(&whole, &fields);
        let present = row_of(&columns);
        self.follow_table_columns(&name, whole.ty, &mut columns)?;
        columns.extend(fields.is_empty().then_some(whole));
        let ordinality = with_ordinality.then(|| self.new_slot("ordinality"));
        columns.extend(ordinality.map(|slot| Column::new("ordinality", slot, Type::Int8)));
        let calls = vec![SetCall::new(
            Implied::Value.function(),
            vec![value],
            vec![slot],
        )];
        let plan = Plan::Functions { calls, ordinality }.computing(computed);
        let mut source = aliased(Rows::new(plan, columns), name, alias.as_ref())?;
        source.scope.relations[0].is_scalar = fields.is_empty();
        if alias.is_none_or(|alias| alias.columns.is_empty()) {
            self.note_function_rows(present, &mut source.scope.relations[0]);
        }
        Ok(Some(source))
    }

    /// A view over a function that returns the rows of a table depends on that table's columns, as if it read the table.
    fn follow_table_columns(
        &mut self,
        function: &str,
        ty: Type,
        columns: &mut Vec<Column>,
    ) -> Result<()> {
        let tables = self.assumed.iter().filter_map(|of| of.1.as_ref());
        let Some(table) = tables
            .rev()
            .find(|of| ty.is_row_type() && row_oid(of) == ty.oid())
            .cloned()
        else {
            return Ok(());
        };
        let id = |column: &Column| {
            Some(
                table
                    .schema
                    .columns()
                    .iter()
                    .find(|of| of.name == column.name)?
                    .id,
            )
        };
        let ids = Vec::from_iter(columns.iter().filter_map(id));
        // No relation can be written with an empty schema.
        let (written, target) = (
            vec![String::new(), function.to_owned()],
            Used::Table(table.stable_id().0),
        );
        if let Some(used) = self
            .recorded(&written, false)
            .filter(|of| of.target == target)
        {
            *columns = self.recorded_columns(&used, target, columns, &ids)?;
        } else if self.views.is_empty() && (self.keeps_text || self.records_body) {
            let known = columns.iter().zip(ids).map(|(of, id)| UsedColumn {
                name: of.name.clone(),
                id,
                is_read: false,
            });
            let used = Use {
                written,
                name: FullName::of_stored(&table.name),
                target,
                columns: known.collect(),
            };
            self.uses
                .push((used, columns.iter().map(|of| of.slot).collect()));
        }
        Ok(())
    }

    /// Takes the columns of a function that returns `record` out of its alias.
    fn define_columns(
        &mut self,
        call: &mut RoutineCall,
        alias: Option<&mut ast::TableAlias>,
    ) -> Result<()> {
        let is_open = call.result == Type::Record && call.columns.is_empty();
        for column in alias.into_iter().flat_map(|of| &mut of.columns) {
            let (name, Some(data_type)) = (name_of(&column.name), column.data_type.take()) else {
                continue;
            };
            if !is_open {
                return syntax_error(
                    "a column definition list is only allowed for functions returning \"record\" without OUT parameters",
                );
            }
            if call.columns.iter().any(|of| of.name == name) {
                return fail(
                    SqlState::DUPLICATE_COLUMN,
                    format!("column name \"{name}\" specified more than once"),
                );
            }
            call.columns
                .push(CompositeField::new(name, self.declared_type(&data_type)?));
        }
        match is_open && call.columns.is_empty() {
            true => syntax_error(
                "a column definition list is required for functions returning \"record\"",
            ),
            false => Ok(()),
        }
    }
}
