//! IS JSON, the functions that build JSON, and their aggregates.

use aurora_datum::{
    Coercion, Context, Datum, Dependence, Modifier, Result, SqlState, Type, coercion,
};
use aurora_sql_plan::{Expr, WindowFunction};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::queries::{JsonClauses, JsonInput, JsonKind};
use sqlparser::ast;

use super::{call_of, is_json, is_string};
use crate::bind::expr::coerce::{folded, modified};
use crate::bind::expr::literal::text_constant;
use crate::bind::function::{Call, resolve};
use crate::bind::{Binder, wrong_width};

/// A call that puts values into `{}` or `[]`, or with `null` makes a scalar of one.
pub(super) fn filled(
    (empty, ty): (&str, Type),
    skips_nulls: bool,
    is_unique: bool,
    values: Vec<Expr>,
) -> Result<Expr> {
    let dependence = values
        .iter()
        .map(|value| Dependence::of_writing(value.ty))
        .max();
    let mut arguments = vec![
        Expr::constant(Datum::parse(&Context::default(), empty, ty)?, ty),
        Expr::boolean(skips_nulls),
        Expr::boolean(is_unique),
    ];
    arguments.extend(values);
    let call = call_of(
        "_json_filled",
        dependence.unwrap_or(Dependence::Fixed),
        arguments,
    )?;
    Ok(folded(call.kind, ty))
}

/// The type in which a value is built. Without RETURNING, an argument of type `jsonb` makes the result one too.
fn built_type(output: Option<(Type, Modifier)>, values: &[Expr]) -> Type {
    let is_binary = match output {
        Some((ty, _)) => ty == Type::Jsonb,
        None => values
            .iter()
            .any(|of| of.ty == Type::Jsonb && of.shape.domain.is_none()),
    };
    if is_binary { Type::Jsonb } else { Type::Json }
}

fn skips_nulls(kind: JsonKind, clauses: &JsonClauses<'_>) -> bool {
    (clauses.is_absent_on_null).unwrap_or(matches!(kind, JsonKind::Array | JsonKind::ArrayAgg))
}

fn aggregate_name(kind: JsonKind, clauses: &JsonClauses<'_>, ty: Type) -> String {
    let object = if kind == JsonKind::ObjectAgg {
        "_object"
    } else {
        ""
    };
    let unique = if clauses.is_unique { "_unique" } else { "" };
    let strict = if skips_nulls(kind, clauses) {
        "_strict"
    } else {
        ""
    };
    format!("{ty}{object}_agg{unique}{strict}")
}

impl Binder<'_> {
    pub(in crate::bind) fn json_test(
        &mut self,
        tree: &ast::Expr,
        kind: Option<&ast::JsonPredicateType>,
        is_unique: bool,
    ) -> Result<Expr> {
        let value = self.json_input(
            JsonInput {
                value: tree,
                format: None,
            },
            true,
        )?;
        let value = match value.ty {
            ty if is_json(ty) => value,
            ty if is_string(ty) => self.cast(value, Type::Text)?,
            ty => {
                return fail(
                    SqlState::DATATYPE_MISMATCH,
                    format!("cannot use type {ty} in IS JSON predicate"),
                );
            }
        };
        let kind = kind.map_or("value".to_owned(), |kind| {
            kind.to_string().to_ascii_lowercase()
        });
        self.call(
            "_is_json",
            vec![value, text_constant(&kind), Expr::boolean(is_unique)],
        )
    }

    pub(super) fn json_parsed(&mut self, clauses: &JsonClauses<'_>) -> Result<Expr> {
        let value = self.json_input(clauses.inputs[0], true)?;
        if !clauses.is_unique {
            return self.explicit_cast(value, Type::Json);
        }
        if !is_string(value.ty) {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                "cannot use non-string types with WITH UNIQUE KEYS clause",
            );
        }
        let text = self.cast(value, Type::Text)?;
        self.call("_json_unique", vec![text])
    }

    /// An argument, which with a format is JSON already and not a string.
    fn json_part(&mut self, input: JsonInput<'_>, implies_format: bool) -> Result<Expr> {
        let value = self.json_input(input, implies_format)?;
        if is_json(value.ty) || !implies_format && input.format.is_none() {
            Ok(value)
        } else if is_string(value.ty) {
            self.cast(value, Type::Json)
        } else {
            fail(
                SqlState::DATATYPE_MISMATCH,
                "cannot use non-string types with FORMAT JSON clause",
            )
        }
    }

    fn json_parts(&mut self, clauses: &JsonClauses<'_>) -> Result<Vec<Expr>> {
        clauses
            .inputs
            .iter()
            .map(|input| self.json_part(*input, false))
            .collect()
    }

    fn returned_type(&mut self, clauses: &JsonClauses<'_>) -> Result<Option<(Type, Modifier)>> {
        clauses
            .output
            .as_ref()
            .map(|of| self.json_output(of))
            .transpose()
    }

    /// JSON in the type after RETURNING.
    fn json_returned(&mut self, json: Expr, output: Option<(Type, Modifier)>) -> Result<Expr> {
        let Some((declared, modifier)) = output else {
            return Ok(json);
        };
        let (ty, modifier) = declared.base_with(modifier);
        let value = if ty == Type::Bytea {
            let text = self.cast(json, Type::Text)?;
            self.call("convert_to", vec![text, text_constant("UTF8")])?
        } else if coercion(json.ty, ty).is_some_and(|needed| needed <= Coercion::Assignment) {
            modified(self.cast(json, ty)?, modifier, Coercion::Assignment)
        } else {
            return fail(
                SqlState::CANNOT_COERCE,
                format!("cannot cast type {} to {ty}", json.ty),
            );
        };
        self.constrained(value, declared)
    }

    pub(super) fn json_serialized(&mut self, clauses: &JsonClauses<'_>) -> Result<Expr> {
        let json = self.json_part(clauses.inputs[0], true)?;
        let (ty, modifier) = self
            .returned_type(clauses)?
            .unwrap_or((Type::Text, Modifier::None));
        if ty.base() != Type::Bytea && !is_string(ty.base()) {
            let message = format!(
                "cannot use type {ty} in RETURNING clause of JSON_SERIALIZE(); use a string type or bytea"
            );
            return fail(SqlState::DATATYPE_MISMATCH, message);
        }
        self.json_returned(json, Some((ty, modifier)))
    }

    pub(super) fn json_built(&mut self, kind: JsonKind, clauses: &JsonClauses<'_>) -> Result<Expr> {
        let (values, output) = (self.json_parts(clauses)?, self.returned_type(clauses)?);
        let empty = match kind {
            JsonKind::Object => ("{}", built_type(output, &values)),
            JsonKind::Array => ("[]", built_type(output, &values)),
            _ => ("null", Type::Json),
        };
        let json = filled(empty, skips_nulls(kind, clauses), clauses.is_unique, values)?;
        self.json_returned(json, output)
    }

    pub(super) fn json_aggregate(
        &mut self,
        kind: JsonKind,
        clauses: &JsonClauses<'_>,
        tree: &ast::Function,
    ) -> Result<Expr> {
        if clauses.stands_for_query(tree) && self.level.scope.columns.len() != 1 {
            return wrong_width("subquery must return only one column");
        }
        let output = self.returned_type(clauses)?;
        let mut call = Call {
            name: kind.name().to_ascii_lowercase(),
            arguments: &[],
            distinct: false,
            order: clauses.order,
            within_group: &[],
            filter: tree.filter.as_deref(),
        };
        let json = match &tree.over {
            Some(window) => self.over_window(&call, window, |binder| {
                let values = binder.json_parts(clauses)?;
                let resolved = resolve(
                    &aggregate_name(kind, clauses, built_type(output, &values)),
                    &values,
                )?;
                Ok((
                    WindowFunction::Aggregate(resolved.function),
                    values,
                    resolved.result,
                ))
            })?,
            None => {
                let values = self.json_parts(clauses)?;
                call.name = aggregate_name(kind, clauses, built_type(output, &values));
                self.aggregate(&call, values)?
            }
        };
        self.json_returned(json, output)
    }
}
