//! `JSON_TABLE`: a function gives each column as text, which is then converted as if it were stored.

use aurora_datum::{Datum, Error, Result, SqlState, Type, mysql_function};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::mysql::notes::Declared;
use aurora_sql_catalog::mysql::{Charset, Collation, IntSize, MySqlType};
use aurora_sql_plan::{Expr, ExprKind, Plan, SetCall};
use aurora_sql_syntax::mysql::ddl::ColumnDefinition;
use aurora_sql_syntax::mysql::json_table::{FUNCTION, Fallback, Part, parse_definition};
use aurora_sql_syntax::name_parts;
use aurora_sql_syntax::queries::plain_arguments;
use sqlparser::ast::{self, TableFactor};

use super::convert::{call, cast, signature};
use super::types::{Class, integer, shape_of};
use super::{check_derived, fault};
use crate::bind::expr::literal::text_constant;
use crate::bind::from::{Source, aliased};
use crate::bind::scope::{Clause, Column};
use crate::bind::{Binder, Rows};

/// MySQL's errors for a missing value, for an array or an object, and for a value that cannot be converted.
const MISSING: i64 = 3665;
const NOT_SCALAR: i64 = 3666;
const INVALID: i64 = 3156;

fn column_of(def: &ColumnDefinition, otherwise: Collation) -> Result<SqlColumn> {
    let collation = match (&def.encoding.collation, &def.encoding.charset) {
        (Some(name), _) => Collation::named(name),
        (None, Some(name)) => Charset::named(name).map(Charset::default_collation),
        (None, None) => Some(otherwise),
    };
    let Some(mut collation) = collation else {
        return fault(
            SqlState::UNDEFINED_OBJECT,
            1273,
            format!("Unknown character set or collation of '{}'", def.name),
        );
    };
    if def.is_binary {
        collation = collation.charset().binary_collation();
    }
    SqlColumn::declared_as(
        &def.name,
        Declared::new(
            &MySqlType::written(def, collation.charset(), None)?,
            collation,
        ),
    )
}

/// Whether the conversion of a text would report a fault. It tests the innermost function that stores the text.
pub(super) fn is_invalid(mut stored: Expr) -> Option<Expr> {
    let mut inner = None;
    if let ExprKind::Let(_, _, body) = &mut stored.kind {
        **body = is_invalid(Expr::clone(body))?;
        return Some(Expr::new(stored.kind, Type::Bool));
    }
    stored.each_operand_mut(&mut |operand| {
        inner = inner.take().or_else(|| is_invalid(operand.clone()))
    });
    let (None, ExprKind::Call(function, arguments)) = (&inner, stored.kind) else {
        return inner;
    };
    let name = function
        .name
        .strip_prefix("mysql_")
        .filter(|name| name.starts_with("_store"))?;
    Some(Expr::call(
        mysql_function("_fails")?,
        [vec![text_constant(name)], arguments].concat(),
        Type::Bool,
    ))
}

impl Binder<'_> {
    /// Returns `None` for any other item of FROM.
    pub(in crate::bind) fn json_table(&mut self, factor: &TableFactor) -> Result<Option<Source>> {
        let TableFactor::Table {
            name,
            alias,
            args: Some(ast::TableFunctionArgs { args, .. }),
            ..
        } = factor
        else {
            return Ok(None);
        };
        let trees = plain_arguments(args).unwrap_or_default();
        let ([document, definition], true) = (&trees[..], name_parts(name)? == [FUNCTION]) else {
            return Ok(None);
        };
        let ExprKind::Constant(Datum::Text(definition)) = self.expr(definition)?.kind else {
            return Ok(None);
        };
        if alias.is_none() {
            return fault(
                SqlState::SYNTAX_ERROR,
                3667,
                "Every table function must have an alias",
            );
        }
        let document = self.expr_in(Clause::Plain("JSON_TABLE"), document)?;
        let rows = self.json_rows(
            document,
            &parse_definition(&definition).map_err(Error::without_position)?,
        )?;
        check_derived(true, &rows.columns)?;
        Ok(Some(self.with_origins(
            aliased(rows, String::new(), alias.as_ref())?,
            None,
        )))
    }

    fn json_rows(&mut self, document: Expr, parts: &[Part]) -> Result<Rows> {
        let collation = self.names()?.path.collation;
        let (mut arguments, mut slots, mut computed, mut columns) =
            (vec![document], Vec::new(), Vec::new(), Vec::new());
        for part in parts {
            let (kind, path, column) = match part {
                Part::Nested(path) => ("nested", path.as_str(), None),
                Part::End => ("end", "$", None),
                Part::Ordinality(name) => {
                    let ty = MySqlType::Int {
                        size: IntSize::Int,
                        unsigned: true,
                    };
                    (
                        "ordinality",
                        "$",
                        Some(SqlColumn::declared_as(name, Declared::new(&ty, collation))?),
                    )
                }
                Part::Exists(def, path) => {
                    ("exists", path.as_str(), Some(column_of(def, collation)?))
                }
                Part::Value { column, path, .. } => {
                    let column = column_of(column, collation)?;
                    let kind = match Class::of(&Expr::null(column.ty)) {
                        Class::Json => "json",
                        class if class.is_number() => "number",
                        _ => "text",
                    };
                    (kind, path.as_str(), Some(column))
                }
            };
            arguments.extend([text_constant(kind), text_constant(path)]);
            let Some(column) = column else { continue };
            let [text, state, slot] = [(); 3].map(|()| self.new_slot(&column.name));
            slots.extend([text, state]);
            let mut value = self.mysql_store(Expr::slot(text, Type::Text), &column)?;
            if let Part::Value {
                on_empty, on_error, ..
            } = part
            {
                let state = Expr::slot(state, Type::Int8);
                let is = |number: i64| Some(Expr::equal(state.clone(), integer(number)));
                let mut branches = Vec::new();
                for (test, fallback) in [
                    (is(MISSING), on_empty),
                    (is(NOT_SCALAR), on_error),
                    (is_invalid(value.clone()), on_error),
                ] {
                    if let Some(test) = test {
                        branches.extend([test, self.fallback(fallback, &state, &column)?]);
                    }
                }
                branches.push(value);
                value = Expr::case(branches, column.ty);
            }
            computed.push((slot, value));
            columns.push(Column {
                modifier: column.modifier,
                shape: shape_of(&column),
                ..Column::new(&column.name, slot, column.ty)
            });
        }
        let (function, arguments, _) = signature("_json_table", arguments)?;
        Ok(Rows::new(
            Plan::functions(vec![SetCall::new(function, arguments, slots)]).computing(computed),
            columns,
        ))
    }

    fn fallback(&mut self, fallback: &Fallback, state: &Expr, column: &SqlColumn) -> Result<Expr> {
        match fallback {
            Fallback::Null => Ok(Expr::null(column.ty)),
            Fallback::Error => {
                let number = Expr::coalesce(vec![state.clone(), integer(INVALID)], Type::Int8);
                Ok(cast(
                    call("_json_table_fault", [number, text_constant(&column.name)])?,
                    column.ty,
                ))
            }
            Fallback::Default(text) if column.ty == Type::Jsonb => {
                self.mysql_store(text_constant(text), column)
            }
            Fallback::Default(text) => self.mysql_store(
                call("json_unquote", [call("_json", [text_constant(text)])?])?,
                column,
            ),
        }
    }
}
