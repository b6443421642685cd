//! SQL/JSON. Each form becomes calls of a few built-in functions, so that a table's definition can store it too.
//!
//! | module | contents |
//! |---|---|
//! | `constructors` | IS JSON, the functions that build JSON, and their aggregates |
//! | `search` | JSON_EXISTS, JSON_VALUE and JSON_QUERY, and the tests of input that share their conversions |
//! | `table` | JSON_TABLE |

mod constructors;
mod search;
mod table;

use aurora_datum::{Dependence, Modifier, Result, SqlState, Type};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::queries::{JsonClauses, JsonFormat, JsonInput, JsonKind, JsonOutput};
use sqlparser::ast;

use crate::bind::expr::literal::text_constant;
use crate::bind::function::resolve;
use crate::bind::{Binder, syntax_error, unsupported};

fn is_json(ty: Type) -> bool {
    matches!(ty, Type::Json | Type::Jsonb)
}

fn is_string(ty: Type) -> bool {
    ty.category_letter() == "S"
}

/// A call of the variant of a function that has this dependence. The arguments have their types already.
fn call_of(stem: &str, dependence: Dependence, arguments: Vec<Expr>) -> Result<Expr> {
    let resolved = resolve(&format!("{stem}{}", dependence.suffix()), &arguments)?;
    Ok(Expr::call(resolved.function, arguments, resolved.result))
}

fn encoding_of(format: Option<JsonFormat<'_>>) -> Result<Option<&str>> {
    match format.and_then(|of| of.encoding) {
        known @ (None | Some("UTF8" | "UTF16" | "UTF32")) => Ok(known),
        Some(name) => fail(
            SqlState::INVALID_PARAMETER_VALUE,
            format!("unrecognized JSON encoding: {name}"),
        ),
    }
}

impl Binder<'_> {
    /// Binds a call, if it is one of SQL/JSON.
    pub(super) fn json_call(&mut self, call: &ast::Function) -> Result<Option<Expr>> {
        let found = if self.is_mysql() {
            None
        } else {
            JsonClauses::of_call(call)?
        };
        let Some((kind, clauses)) = found else {
            return Ok(None);
        };
        match kind {
            JsonKind::Parse => self.json_parsed(&clauses),
            JsonKind::Scalar | JsonKind::Object | JsonKind::Array => {
                self.json_built(kind, &clauses)
            }
            JsonKind::Serialize => self.json_serialized(&clauses),
            JsonKind::ObjectAgg | JsonKind::ArrayAgg => self.json_aggregate(kind, &clauses, call),
            JsonKind::Exists | JsonKind::Value | JsonKind::Query => {
                self.json_search(kind, &clauses)
            }
            JsonKind::Table => syntax_error("JSON_TABLE can stand only in FROM"),
        }
        .map(Some)
    }

    /// The value of an argument. Bytes become text if it has FORMAT JSON, or if `implies_format`.
    fn json_input(&mut self, input: JsonInput<'_>, implies_format: bool) -> Result<Expr> {
        let (value, encoding) = (self.expr(input.value)?, encoding_of(input.format)?);
        let value = self.typed(value)?;
        match (value.ty, encoding) {
            (Type::Bytea, _) if implies_format || input.format.is_some() => self.call(
                "convert_from",
                vec![value, text_constant(encoding.unwrap_or("UTF8"))],
            ),
            (_, Some(_)) => fail(
                SqlState::DATATYPE_MISMATCH,
                "JSON ENCODING clause is only allowed for bytea input type",
            ),
            _ => Ok(value),
        }
    }

    /// The declared type of a result.
    fn json_output(&mut self, output: &JsonOutput<'_>) -> Result<(Type, Modifier)> {
        let (declared, modifier) = self.declared_type(&output.data_type)?;
        match (declared.base(), encoding_of(output.format)?) {
            (ty, _) if matches!(ty.scalar(), Type::Record | Type::Unknown) => {
                unsupported("returning a pseudo-type from a function of SQL/JSON")
            }
            (_, None) | (Type::Bytea, Some("UTF8")) => Ok((declared, modifier)),
            (ty, Some(name)) => unsupported(format_args!("the JSON encoding {name} for type {ty}")),
        }
    }
}
