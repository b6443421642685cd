//! `json_to_record` and the functions like it. A call becomes a row for each object and an expression for each column.

use aurora_datum::{CompositeField, Modifier, Result, SqlState, Type};
use aurora_sql_plan::{Expr, Plan, SetCall};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::name_of;
use sqlparser::ast;

use crate::bind::expr::literal::text_constant;
use crate::bind::from::Source;
use crate::bind::function::resolve;
use crate::bind::scope::{Column, Relation, Scope};
use crate::bind::{Binder, syntax_error};

/// For a function that makes records: the type that it takes, and the function that gives its objects.
pub(crate) fn record_source(name: &str) -> Option<(Type, &'static str)> {
    Some(match name {
        "json_to_record" => (Type::Json, "_json_object"),
        "jsonb_to_record" => (Type::Jsonb, "_json_object"),
        "json_to_recordset" => (Type::Json, "_json_objects"),
        "jsonb_to_recordset" => (Type::Jsonb, "_json_objects"),
        _ => return None,
    })
}

impl Binder<'_> {
    /// The value of a key of a `json` or `jsonb` object, read as a column of this type would read its text.
    pub(crate) fn json_field(
        &mut self,
        object: Expr,
        name: &str,
        ty: Type,
        modifier: Modifier,
    ) -> Result<Expr> {
        let member = self.operator("->", vec![object, text_constant(name)])?;
        self.populated(member, Expr::null(Type::Text), (ty, modifier))
    }

    /// The alias of a built-in function that returns `record`, and the columns that it defines.
    pub(super) fn defined_columns<'t>(
        &mut self,
        alias: Option<&'t ast::TableAlias>,
        with_ordinality: bool,
    ) -> Result<(&'t ast::TableAlias, Vec<CompositeField>)> {
        const LACKS_TYPES: &str =
            "a column definition list is required for functions returning \"record\"";
        if with_ordinality {
            return syntax_error("WITH ORDINALITY cannot be used with a column definition list");
        }
        let Some(alias) = alias.filter(|alias| !alias.columns.is_empty()) else {
            return syntax_error(LACKS_TYPES);
        };
        let mut fields: Vec<CompositeField> = Vec::new();
        for definition in &alias.columns {
            let (name, Some(data_type)) = (name_of(&definition.name), &definition.data_type) else {
                return syntax_error(LACKS_TYPES);
            };
            if fields.iter().any(|field| field.name == name) {
                return fail(
                    SqlState::DUPLICATE_COLUMN,
                    format!("column name \"{name}\" specified more than once"),
                );
            }
            fields.push(CompositeField::new(name, self.declared_type(data_type)?));
        }
        Ok((alias, fields))
    }

    /// The rows of a call in FROM, if it is of such a function.
    pub(crate) fn json_records(
        &mut self,
        name: &str,
        arguments: &[Expr],
        with_ordinality: bool,
        alias: Option<&ast::TableAlias>,
    ) -> Result<Option<Source>> {
        // Without a row to lay them over, `json_populate_record` takes its columns from the list too.
        if let [base, rest @ ..] = arguments
            && *base == Expr::null(Type::Record)
            && name.contains("_populate_")
        {
            return self.json_records(
                &name.replace("_populate_", "_to_"),
                rest,
                with_ordinality,
                alias,
            );
        }
        let (Some((ty, function)), [document]) = (record_source(name), arguments) else {
            return Ok(None);
        };
        if document.ty != ty && document.ty != Type::Unknown {
            return Ok(None);
        }
        let (alias, fields) = self.defined_columns(alias, with_ordinality)?;
        let (arguments, object) = (vec![self.cast(document.clone(), ty)?], self.new_slot(name));
        let (mut columns, mut values) = (Vec::new(), Vec::new());
        for field in fields {
            let slot = self.new_slot(&field.name);
            values.push((
                slot,
                self.json_field(
                    Expr::slot(object, ty),
                    &field.name,
                    field.ty,
                    field.modifier,
                )?,
            ));
            let (own_type, modifier) = field.ty.base_with(field.modifier);
            columns.push(Column {
                modifier,
                ..Column::new(field.name, slot, own_type)
            });
        }
        let call = SetCall::new(
            resolve(function, &arguments)?.function,
            arguments,
            vec![object],
        );
        Ok(Some(Source {
            plan: Plan::functions(vec![call]).computing(values),
            scope: Scope::of(Relation::new(name_of(&alias.name), columns)),
        }))
    }
}
