//! The options of a view, and the defaults of its columns.

use aurora_datum::{Context, Datum, Error, Result, SqlState, Type};
use aurora_sql_catalog::{
    CheckOption, ColumnDefault, Object, ObjectBody, SqlColumn, View, declared_type,
};
use aurora_sql_syntax::error::{fail, syntax_error};
use aurora_sql_syntax::tables::ParameterChange;
use aurora_sql_syntax::{name_parts, refuse};
use sqlparser::ast::{self, CreateTableOptions};

use super::sequences::no_column;
use crate::schema::Ddl;

/// The `WITH (...)` of CREATE VIEW.
pub(super) fn written_options(options: &CreateTableOptions) -> Result<ParameterChange> {
    let option = |written: &ast::SqlOption| match written {
        ast::SqlOption::KeyValue { key, value } => Ok((
            name_parts(key)?.join("."),
            value.to_string().trim_matches('\'').to_owned(),
        )),

        _ => Err(Error::unsupported("this option of a view")),
    };
    Ok(ParameterChange::Set(match options {
        CreateTableOptions::None => Vec::new(),
        CreateTableOptions::With(written) => written.iter().map(option).collect::<Result<_>>()?,
        _ => return syntax_error("the options of a view follow WITH"),
    }))
}

/// Without a value, the option is removed.
fn set_option(view: &mut View, name: &str, value: Option<&str>) -> Result<()> {
    let invalid = |choices: &str| {
        let message = format!(
            "invalid value for {name}: {}; use {choices}",
            value.unwrap_or_default()
        );
        Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
    };
    let flag = || {
        let parsed = value
            .map(|text| Datum::parse(&Context::default(), text, Type::Bool))
            .transpose();
        parsed
            .map(|flag| flag.map(|flag| flag == Datum::Bool(true)))
            .map_err(|_| invalid("true or false"))
    };
    match name {
        "security_barrier" => view.security_barrier = flag()?,
        "security_invoker" => view.security_invoker = flag()?,
        "check_option" => {
            let named = |text: &str| {
                [CheckOption::Local, CheckOption::Cascaded]
                    .into_iter()
                    .find(|of| of.name().eq_ignore_ascii_case(text))
            };
            view.check_option = value
                .map(|text| named(text).ok_or_else(|| invalid("local or cascaded")))
                .transpose()?;
        }
        _ if value.is_none() => {}
        _ => {
            return fail(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("unrecognized parameter \"{name}\""),
            );
        }
    }
    Ok(())
}

impl Ddl<'_> {
    pub(super) fn change_view_options(
        &self,
        view: &mut View,
        change: &ParameterChange,
    ) -> Result<()> {
        match change {
            ParameterChange::Set(options) => options
                .iter()
                .try_for_each(|(name, value)| set_option(view, name, Some(value)))?,
            ParameterChange::Reset(names) => names
                .iter()
                .try_for_each(|name| set_option(view, name, None))?,
        }
        if view.check_option.is_some() {
            refuse(&[(
                view.writable.is_empty(),
                "WITH CHECK OPTION on a view that is not updatable",
            )])?;
            self.allow_format_10()?;
        }
        match view.is_barrier() || view.is_invoker() {
            true => self.allow_format_13(),
            false => Ok(()),
        }
    }

    /// Stores a new version of a view that is locked.
    pub(super) fn alter_view(
        &self,
        oid: u32,
        change: impl FnOnce(&mut View) -> Result<()>,
    ) -> Result<()> {
        let objects = self.objects()?;
        let Some((object, mut view)) = objects
            .get(oid)
            .and_then(|object| Some((object, object.as_view()?.clone())))
        else {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                "this action applies only to tables and views",
            );
        };
        change(&mut view)?;
        self.store(&object.with_body(ObjectBody::View(view)))
    }

    pub(in crate::schema) fn set_view_default(
        &self,
        object: &Object,
        name: &str,
        value: Option<&ast::Expr>,
    ) -> Result<()> {
        self.allow_format_13()?;
        self.alter_view(object.oid, |view| {
            let column = view
                .columns
                .iter_mut()
                .find(|column| column.name == name)
                .ok_or_else(|| no_column(name))?;
            let (ty, modifier) = declared_type(&column.ty)
                .ok_or_else(|| Error::unsupported(format_args!("type {}", column.ty)))?;
            let typed = SqlColumn::new(name.to_owned(), ty, modifier)?;
            column.default = match value.map(|value| self.default(value, &typed)).transpose()? {
                Some(ColumnDefault::Expression(text)) => Some(text),
                Some(ColumnDefault::Value(Datum::Int(number))) if ty.is_integer() => {
                    Some(number.to_string())
                }
                Some(ColumnDefault::Value(Datum::Bool(flag))) => Some(flag.to_string()),
                Some(ColumnDefault::Value(value)) => value
                    .to_text(&Context::default())
                    .map(|text| format!("'{}'", text.replace('\'', "''"))),
                _ => None,
            };
            Ok(())
        })
    }
}
