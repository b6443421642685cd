//! `crosstab` and `connectby`, whose columns the call defines.
//!
//! The function gets those columns as a further argument, to check them against its query. It gives each row as a record
//! of texts, which are then read as the columns' types.

use aurora_datum::{
    Coercion, Datum, Definition, Extension, Resolved, Result, Type, TypeArgument, UserType,
};
use aurora_sql_plan::{Expr, Plan, SetCall};
use aurora_sql_syntax::name_of;
use sqlparser::ast;

use crate::bind::Binder;
use crate::bind::expr::coerce::modified;
use crate::bind::from::Source;
use crate::bind::scope::{Column, Relation, Scope};

/// Whether a call needs a list of column definitions.
pub(crate) fn has_open_columns(resolved: &Resolved) -> bool {
    let function = resolved.function;
    function.extension == Some(Extension::TABLEFUNC)
        && resolved.result == Type::Record
        && function.columns.is_empty()
}

impl Binder<'_> {
    pub(super) fn table_function(
        &mut self,
        resolved: &Resolved,
        arguments: Vec<Expr>,
        with_ordinality: bool,
        alias: Option<&ast::TableAlias>,
    ) -> Result<Source> {
        let (alias, fields) = self.defined_columns(alias, with_ordinality)?;
        let (mut arguments, row) = (
            self.arguments(resolved, arguments)?,
            self.new_slot(resolved.function.name),
        );
        let (mut columns, mut values) = (Vec::new(), Vec::new());
        for (position, field) in fields.iter().enumerate() {
            let (ty, modifier) = field.ty.base_with(field.modifier);
            let text = Expr::field(Expr::slot(row, Type::Record), position, Type::Text);
            let value = modified(self.cast(text, ty)?, modifier, Coercion::Assignment);
            let (value, slot) = (
                self.constrained(value, field.ty)?,
                self.new_slot(&field.name),
            );
            columns.push(Column {
                modifier,
                shape: value.shape,
                ..Column::new(&field.name, slot, ty)
            });
            values.push((slot, value));
        }
        let row_type = UserType::intern(Type::Record.oid(), "record", &Definition::Row(fields));
        arguments.push(Expr::constant(
            Datum::custom(TypeArgument(row_type)),
            Type::Text,
        ));
        let call = SetCall::new(resolved.function, arguments, vec![row]);
        Ok(Source {
            plan: Plan::functions(vec![call]).computing(values),
            scope: Scope::of(Relation::new(name_of(&alias.name), columns)),
        })
    }
}
