//! `JSON_VALUE`. As in `JSON_TABLE`, a function gives the value as text, which is then converted as if it were stored.

use aurora_datum::{Datum, Result, Type};
use aurora_sql_catalog::SqlColumn;
use aurora_sql_catalog::mysql::notes::Declared;
use aurora_sql_catalog::mysql::{Charset, Collation, MySqlType};
use aurora_sql_plan::{Expr, ExprKind};
use aurora_sql_syntax::mysql::ddl::ColumnDefinition;
use sqlparser::ast;

use super::convert::{call, cast, converted_to};
use super::json_table::is_invalid;
use super::types::{as_computed, integer, shape_of};
use crate::bind::expr::literal::text_constant;
use crate::bind::expr::negated_if;
use crate::bind::{Binder, syntax_error, unsupported};

const NAME: &str = "json_value";
/// MySQL's error for a path without a value.
const MISSING: i64 = 3966;

/// The type that `RETURNING` names, and its kind for the function that finds the value.
fn result_type(tree: &ast::Expr, charset: Charset) -> Result<(MySqlType, &'static str)> {
    let ast::Expr::Cast {
        data_type: ast::DataType::Custom(name, modifiers),
        ..
    } = tree
    else {
        return Ok((MySqlType::Varchar(512), "text"));
    };
    let name = name.to_string();
    let (type_name, kind) = match name.as_str() {
        "SIGNED" | "UNSIGNED" => ("bigint", "integer"),
        "DECIMAL" | "DEC" => ("decimal", "number"),
        "FLOAT" => ("float", "number"),
        "DOUBLE" | "REAL" => ("double", "number"),
        "YEAR" => ("year", "integer"),
        "DATE" => ("date", "time"),
        "TIME" => ("time", "time"),
        "DATETIME" => ("datetime", "time"),
        "CHAR" | "NCHAR" if modifiers.is_empty() => ("longtext", "text"),
        "CHAR" | "NCHAR" => ("varchar", "text"),
        "BINARY" if modifiers.is_empty() => ("longblob", "text"),
        "BINARY" => ("varbinary", "text"),
        "JSON" => ("json", "json"),
        _ => return syntax_error(format!("JSON_VALUE cannot return {name}")),
    };
    let def = ColumnDefinition {
        name: NAME.to_owned(),
        type_name,
        arguments: modifiers
            .iter()
            .map(|of| of.to_string().parse().unwrap_or(u64::MAX))
            .collect(),
        unsigned: name == "UNSIGNED",
        ..ColumnDefinition::default()
    };
    Ok((MySqlType::written(&def, charset, None)?, kind))
}

impl Binder<'_> {
    pub(super) fn json_value(
        &mut self,
        [document, path]: [&ast::Expr; 2],
        [ty, set]: [&ast::Expr; 2],
        [on_empty, on_error]: [&ast::Expr; 2],
    ) -> Result<Expr> {
        let collation = match self.expr(set)?.kind {
            ExprKind::Constant(Datum::Text(name)) if !name.is_empty() => {
                match Charset::named(&name) {
                    Some(charset) => charset.default_collation(),
                    None => return unsupported(format_args!("the character set {name}")),
                }
            }
            _ => Collation::CODE_POINTS,
        };
        let (ty, kind) = result_type(ty, collation.charset())?;
        let column = SqlColumn::declared_as(NAME, Declared::new(&ty, collation))?;
        let (document, path) = (
            converted_to(self.expr(document)?, Type::Jsonb)?,
            self.expr(path)?,
        );
        self.sharing(document, |binder, document| {
            let arguments = [document.clone(), path, text_constant(kind)];
            let state = call("_json_value_state", arguments.clone())?;
            // In a slot, a constant text is not converted before it is tested.
            let slot = binder.new_slot(NAME);
            let value = binder.mysql_store(Expr::slot(slot, Type::Text), &column)?;
            let tests = [
                (Some(Expr::equal(state.clone(), integer(MISSING))), on_empty),
                (
                    Some(negated_if(true, state.clone().tested_for_null())),
                    on_error,
                ),
                (is_invalid(value.clone()), on_error),
            ];
            let mut branches = Vec::new();
            for (test, tree) in tests {
                let fallback = match tree {
                    ast::Expr::Identifier(_) => {
                        cast(call("_json_value_fault", [state.clone()])?, column.ty)
                    }
                    _ => {
                        let default = binder.expr(tree)?;
                        binder.mysql_store(default, &column)?
                    }
                };
                branches.extend(test.into_iter().flat_map(|test| [test, fallback.clone()]));
            }
            branches.push(value);
            let (text, body) = (
                call("_json_value_text", arguments)?,
                Expr::case(branches, column.ty),
            );
            let whole = Expr::new(
                ExprKind::Let(slot, Box::new(text), Box::new(body)),
                column.ty,
            );
            Ok(as_computed(whole.with_shape(shape_of(&column))))
        })
    }
}
