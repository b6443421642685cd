//! JSON_EXISTS, JSON_VALUE and JSON_QUERY, and the tests of input that share their conversions.
//!
//! One call applies the path and converts the result. It gives a record of its outcome and the value, and itself takes
//! the constants of ON EMPTY and ON ERROR. Any other fallback, and the constraints of a domain, need a CASE around it.

use aurora_datum::custom::{JSONPATH, TIMETZ};
use aurora_datum::{
    Coercion, Datum, Dependence, JsonMode, JsonOutcome, Modifier, Result, SqlState, Type,
    TypeArgument, coercion,
};
use aurora_sql_plan::{Derivation, Expr, ExprKind, Shape};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::queries::{JsonBehavior, JsonClauses, JsonInput, JsonKind};
use aurora_sql_syntax::{parse_type, type_of};
use sqlparser::ast;

use super::constructors::filled;
use super::{call_of, is_json, is_string};
use crate::bind::expr::coerce::modified;
use crate::bind::expr::literal::{integer_constant, text_constant};
use crate::bind::expr::without_parentheses;
use crate::bind::function::resolve;
use crate::bind::{Binder, syntax_error, unsupported};

/// A document with a path, and the variables of that.
pub(super) struct Subject {
    pub document: Expr,
    pub path: Expr,
    pub variables: Vec<(String, Expr)>,
}

/// What is made of the items.
#[derive(Clone, Copy)]
struct Target {
    mode: JsonMode,
    declared: Type,
    modifier: Modifier,
}

impl Target {
    fn new(mode: JsonMode, (declared, modifier): (Type, Modifier)) -> Target {
        let is_from_text = mode == JsonMode::Value
            && declared.as_domain().is_some()
            && declared.is_constrained()
            && !is_json(declared.base());
        Target {
            mode: if is_from_text { JsonMode::Scalar } else { mode },
            declared,
            modifier: declared.base_with(modifier).1,
        }
    }

    fn ty(self) -> Type {
        self.declared.base()
    }
}

/// The values for ON EMPTY and ON ERROR, in the type of the result. `None` stands for ERROR.
type Fallbacks = [Option<Expr>; 2];

fn literal(text: &str) -> Expr {
    Expr::constant(Datum::text(text), Type::Unknown)
}

/// The names and the values in turn, as the functions take them.
pub(super) fn passed(variables: Vec<(String, Expr)>) -> impl Iterator<Item = Expr> {
    variables
        .into_iter()
        .flat_map(|(name, value)| [text_constant(&name), value])
}

fn is_constant(value: &Expr) -> bool {
    matches!(value.kind, ExprKind::Constant(_))
}

fn outcome_of(subject: Subject, target: Target, fallbacks: &Fallbacks) -> Result<Expr> {
    let Subject {
        document,
        path,
        variables,
    } = subject;
    let variable_type = |name: &str| variables.iter().find(|of| of.0 == name).map(|of| of.1.ty);
    let dependence = match &path.kind {
        ExprKind::Constant(path) => Dependence::of_path(path, &variable_type),
        _ => Dependence::Stable,
    };
    let mut arguments = vec![
        document,
        path,
        text_constant(target.mode.name()),
        Expr::constant(Datum::custom(TypeArgument(target.ty())), Type::Text),
        integer_constant(target.modifier.code().into()),
    ];
    for fallback in fallbacks {
        let constant = fallback.clone().filter(is_constant);
        arguments.extend([
            Expr::boolean(fallback.is_none()),
            constant.unwrap_or(Expr::null(target.ty())),
        ]);
    }
    arguments.extend(passed(variables));
    call_of(
        "_json_search",
        dependence.max(Dependence::of_reading(target.ty())),
        arguments,
    )
}

fn has_ended(outcome: &Expr, how: JsonOutcome) -> Expr {
    Expr::equal(
        Expr::field(outcome.clone(), 0, Type::Int4),
        integer_constant(how as i64),
    )
}

/// An expression that fails, because the fallback of a clause has no value of the type.
fn fallback_fault(clause: &str, ty: Type) -> Result<Expr> {
    let call = call_of(
        "_json_fallback_fault",
        Dependence::Fixed,
        vec![text_constant(clause)],
    )?;
    Ok(Expr { ty, ..call })
}

/// Whether PostgreSQL takes this form after DEFAULT: a constant, a call or an operator.
fn may_be_default(tree: &ast::Expr) -> bool {
    use ast::Expr as Tree;
    match without_parentheses(tree) {
        Tree::Value(literal) => !matches!(literal.value, ast::Value::Placeholder(_)),
        Tree::BinaryOp { op, .. } => {
            !matches!(op, ast::BinaryOperator::And | ast::BinaryOperator::Or)
        }
        Tree::Function(call) => {
            let name = call.name.to_string().to_ascii_lowercase();
            matches!(call.args, ast::FunctionArguments::List(_))
                && !matches!(
                    name.as_str(),
                    "coalesce" | "greatest" | "least" | "nullif" | "row"
                )
        }
        Tree::Identifier(_)
        | Tree::CompoundIdentifier(_)
        | Tree::Subquery(_)
        | Tree::Case { .. }
        | Tree::Array(_)
        | Tree::Tuple(_) => false,
        _ => true,
    }
}

/// The mode of JSON_QUERY.
fn query_mode(clauses: &JsonClauses<'_>, ty: Type) -> Result<JsonMode> {
    let has_format = clauses
        .output
        .as_ref()
        .is_some_and(|of| of.format.is_some());
    if has_format && !is_json(ty) && !is_string(ty) && ty != Type::Bytea {
        return unsupported(format_args!("FORMAT JSON for type {ty}"));
    }
    Ok(
        match (
            clauses.wrapper.filter(|of| *of != "WITHOUT"),
            clauses.omits_quotes,
        ) {
            (None, Some(true)) => JsonMode::Unquoted,
            (None, _) => JsonMode::Query,
            (_, Some(true)) => {
                return syntax_error(
                    "SQL/JSON QUOTES behavior must not be specified when WITH WRAPPER is used",
                );
            }
            (Some("WITH CONDITIONAL"), _) => JsonMode::Conditional,
            _ => JsonMode::Wrapped,
        },
    )
}

impl Binder<'_> {
    pub(super) fn json_search(
        &mut self,
        kind: JsonKind,
        clauses: &JsonClauses<'_>,
    ) -> Result<Expr> {
        let subject = self.json_subject(clauses)?;
        let output = match (&clauses.output, kind) {
            (Some(output), _) => self.json_output(output)?,
            (None, JsonKind::Exists) => (Type::Bool, Modifier::None),
            (None, JsonKind::Value) => (Type::Text, Modifier::None),
            (None, _) => (Type::Jsonb, Modifier::None),
        };
        if kind == JsonKind::Value
            && clauses
                .output
                .as_ref()
                .is_some_and(|of| of.format.is_some())
        {
            return syntax_error("cannot specify FORMAT JSON in RETURNING clause of JSON_VALUE()");
        }
        self.json_result(kind, clauses, subject, output)
    }

    pub(super) fn json_subject(&mut self, clauses: &JsonClauses<'_>) -> Result<Subject> {
        let document = self.json_input(clauses.inputs[0], false)?;
        let (document, path) = (
            self.explicit_cast(document, Type::Jsonb)?,
            self.json_path(clauses)?,
        );
        let variable = |(input, name): &(JsonInput<'_>, String)| {
            Ok((name.clone(), self.json_variable(*input)?))
        };
        let variables = clauses
            .passing
            .iter()
            .map(variable)
            .collect::<Result<_>>()?;
        Ok(Subject {
            document,
            path,
            variables,
        })
    }

    pub(super) fn json_path(&mut self, clauses: &JsonClauses<'_>) -> Result<Expr> {
        let path = self.expr(clauses.inputs[clauses.inputs.len() - 1].value)?;
        if coercion(path.ty, JSONPATH.ty()).is_none() {
            let message = format!(
                "JSON path expression must be of type jsonpath, not of type {}",
                path.ty
            );
            return fail(SqlState::DATATYPE_MISMATCH, message);
        }
        self.cast(path, JSONPATH.ty())
    }

    fn json_variable(&mut self, input: JsonInput<'_>) -> Result<Expr> {
        let value = self.json_input(input, false)?;
        match value.ty {
            ty if is_json(ty) || is_string(ty) && input.format.is_some() => {
                self.cast(value, Type::Jsonb)
            }
            Type::Bool | Type::Numeric | Type::Float4 | Type::Float8 => Ok(value),
            Type::Date | Type::Time | Type::Timestamp | Type::TimestampTz => Ok(value),
            ty if ty.is_integer() || is_string(ty) || ty == TIMETZ.ty() => Ok(value),
            _ => self.call("to_jsonb", vec![value]),
        }
    }

    /// The value of a function, or of a column of JSON_TABLE that has the rules of that function.
    pub(super) fn json_result(
        &mut self,
        kind: JsonKind,
        clauses: &JsonClauses<'_>,
        subject: Subject,
        output: (Type, Modifier),
    ) -> Result<Expr> {
        let (mode, allowed): (JsonMode, &[&str]) = match kind {
            JsonKind::Exists => (JsonMode::Exists, &["FALSE", "TRUE", "UNKNOWN", "ERROR"]),
            JsonKind::Value => (JsonMode::Value, &["NULL", "ERROR", "DEFAULT"]),
            _ => (
                query_mode(clauses, output.0.base())?,
                &["NULL", "ERROR", "EMPTY ARRAY", "EMPTY OBJECT", "DEFAULT"],
            ),
        };
        let (target, mut fallbacks) = (Target::new(mode, output), [None, None]);
        for (at, (clause, written)) in [
            ("ON EMPTY", clauses.on_empty),
            ("ON ERROR", clauses.on_error),
        ]
        .into_iter()
        .enumerate()
        {
            let behavior = written.unwrap_or(JsonBehavior::Words(allowed[0]));
            let words = if let JsonBehavior::Words(words) = behavior {
                words
            } else {
                "DEFAULT"
            };
            if !allowed.contains(&words) {
                return syntax_error(format!(
                    "invalid {clause} behavior; use one of {}",
                    allowed.join(", ")
                ));
            }
            if let Some(value) = self.behavior_value(behavior)? {
                fallbacks[at] = Some(self.json_fallback(value, target, clause)?);
            }
        }
        let value = self.searched(subject, target, fallbacks)?;
        let shape = Shape {
            domain: target.declared.scalar_domain(),
            collation: Derivation::Database,
            ..Shape::default()
        };
        Ok(modified(value, target.modifier, Coercion::Assignment).with_shape(shape))
    }

    /// `None` for ERROR.
    fn behavior_value(&mut self, behavior: JsonBehavior<'_>) -> Result<Option<Expr>> {
        Ok(Some(match behavior {
            JsonBehavior::Words("ERROR") => return Ok(None),
            JsonBehavior::Words("EMPTY ARRAY") => self.cast(literal("[]"), Type::Jsonb)?,
            JsonBehavior::Words("EMPTY OBJECT") => self.cast(literal("{}"), Type::Jsonb)?,
            JsonBehavior::Words(word @ ("TRUE" | "FALSE")) => Expr::boolean(word == "TRUE"),
            JsonBehavior::Words(_) => Expr::null(Type::Unknown),
            JsonBehavior::Default(tree) => {
                let value = self.expr(tree)?;
                if !may_be_default(tree) || !value.slots().is_empty() {
                    let message = "can only specify a constant, non-aggregate function, or operator expression without columns for DEFAULT";
                    return fail(SqlState::DATATYPE_MISMATCH, message);
                }
                value
            }
        }))
    }

    /// A fallback in the type of the result.
    fn json_fallback(&mut self, mut value: Expr, target: Target, clause: &str) -> Result<Expr> {
        let (ty, fault) = (target.ty(), fallback_fault(clause, target.ty())?);
        if value.ty == Type::Bool && !matches!(ty, Type::Bool | Type::Int4) {
            value = filled(("null", Type::Jsonb), false, false, vec![value])?;
        }
        if value.ty == Type::Jsonb && ty != Type::Jsonb {
            let mode = match target.mode {
                JsonMode::Value | JsonMode::Scalar | JsonMode::Unquoted => JsonMode::Unquoted,
                _ => JsonMode::Query,
            };
            let subject = self.whole(value)?;
            return self.searched(subject, Target { mode, ..target }, [None, Some(fault)]);
        }
        let value = self.with_fields(value, ty, target.modifier)?;
        let value = modified(
            self.explicit_cast(value, ty)?,
            target.modifier,
            Coercion::Assignment,
        );
        if !target.declared.is_constrained() {
            return Ok(value);
        }
        self.sharing(value, |binder, value| {
            let violation = binder.violation(value, target.declared)?;
            Ok(Expr::case(vec![violation, fault, value.clone()], ty))
        })
    }

    fn whole(&mut self, document: Expr) -> Result<Subject> {
        Ok(Subject {
            document,
            path: self.cast(literal("$"), JSONPATH.ty())?,
            variables: Vec::new(),
        })
    }

    fn searched(&mut self, subject: Subject, target: Target, fallbacks: Fallbacks) -> Result<Expr> {
        let (outcome, ty) = (outcome_of(subject, target, &fallbacks)?, target.ty());
        let is_constrained = target.declared.is_constrained();
        if !is_constrained && fallbacks.iter().flatten().all(is_constant) {
            return Ok(Expr::field(outcome, 1, ty));
        }
        self.sharing(outcome, |binder, outcome| {
            let (mut cases, mut value) = (Vec::new(), Expr::field(outcome.clone(), 1, ty));
            for (how, fallback) in [JsonOutcome::Empty, JsonOutcome::Failed]
                .into_iter()
                .zip(&fallbacks)
            {
                cases.extend(
                    fallback
                        .iter()
                        .flat_map(|fallback| [has_ended(outcome, how), fallback.clone()]),
                );
            }
            match &fallbacks[1] {
                _ if !is_constrained => {}
                Some(on_error) => {
                    cases.extend([binder.violation(&value, target.declared)?, on_error.clone()])
                }
                None => value = binder.constrained(value, target.declared)?,
            }
            if cases.is_empty() {
                return Ok(value);
            }
            cases.push(value);
            Ok(Expr::case(cases, ty))
        })
    }

    /// Whether a `jsonb` value converts to a type. It is null for null.
    fn converts(&mut self, document: Expr, target: Target) -> Result<Expr> {
        self.sharing(document, |binder, document| {
            let null = Some(Expr::null(target.ty()));
            let outcome = outcome_of(
                binder.whole(document.clone())?,
                target,
                &[null.clone(), null],
            )?;
            let fails = binder.sharing(outcome, |binder, outcome| {
                let mut faults = vec![has_ended(outcome, JsonOutcome::Failed)];
                if target.declared.is_constrained() {
                    faults.push(binder.violation(
                        &Expr::field(outcome.clone(), 1, target.ty()),
                        target.declared,
                    )?);
                }
                Ok(Expr::any(faults))
            })?;
            Ok(fails
                .negated()
                .null_when(document.clone().tested_for_null()))
        })
    }

    /// `pg_input_is_valid` with a constant type. Unlike the executor's function, this can test a domain, and can stand
    /// in a check. The text names the type in a string, so it does not depend on it, and a table cannot store a user's.
    pub(in crate::bind) fn valid_input(&mut self, arguments: &[Expr]) -> Result<Option<Expr>> {
        let [
            value,
            Expr {
                kind: ExprKind::Constant(Datum::Text(name)),
                ..
            },
        ] = arguments
        else {
            return Ok(None);
        };
        let defined = |parts: &[String]| -> Result<Option<Type>> {
            let Some(names) = self.names.filter(|_| self.is_statement) else {
                return Ok(None);
            };
            Ok(names
                .objects
                .find_type(names.path, parts)?
                .and_then(|of| of.type_called(parts)))
        };
        let found = parse_type(name)
            .and_then(|written| type_of(&written, &defined))
            .ok();
        let Some(found) = found.filter(|of| !of.0.base().scalar().is_object_name()) else {
            return Ok(None);
        };
        resolve("pg_input_is_valid", arguments)?;
        let text = self.cast(value.clone(), Type::Text)?;
        let document = filled(("null", Type::Jsonb), false, false, vec![text])?;
        self.converts(document, Target::new(JsonMode::Unquoted, found))
            .map(Some)
    }

    /// `jsonb_populate_record_valid`
    pub(in crate::bind) fn valid_record(&mut self, base: &Expr, document: &Expr) -> Result<Expr> {
        let declared = base.shape.declared(base.ty, Modifier::None);
        if base.ty == Type::Record || declared.0.is_constrained() && *base != Expr::null(base.ty) {
            return unsupported(
                "jsonb_populate_record_valid on a record, or on a row with constraints that is not null,",
            );
        } else if base.ty.fields().is_none() {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                "first argument of jsonb_populate_record_valid must be a row type",
            );
        }
        let document = self.expect(document.clone(), Type::Jsonb, "jsonb_populate_record_valid")?;
        self.converts(document, Target::new(JsonMode::Query, declared))
    }
}
