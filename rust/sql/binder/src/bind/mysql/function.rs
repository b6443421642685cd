//! Calls of scalar functions.

use aurora_datum::{Datum, Result, SqlState, Type, mysql_function};
use aurora_sql_catalog::mysql::{Charset, Collation};
use aurora_sql_plan::executor::resolve_external;
use aurora_sql_plan::{Comparison, Expr, ExprKind, FieldType, Firmness, Shape};
use aurora_sql_syntax::name_parts;
use aurora_sql_syntax::queries::plain_arguments;
use sqlparser::ast::{self, FunctionArgumentClause};

use super::collations::{described, of_system, yielding_to};
use super::common::{collation_of, common_type, conformed, unified};
use super::compare::{collated_as, comparands, keys_of};
use super::convert::{
    apply, bit_string, call, converted, converted_to, plain, shared_call, widened_if, wrong_count,
};
use super::digits::as_operand;
use super::extreme::extreme;
use super::types::{
    Class, as_computed, bit_number, fixed, integer, integer_shape, is_binary, wide,
};
use super::{arithmetic, cast, fault, temporal};
use crate::bind::expr::literal::text_constant;
use crate::bind::function::Call;
use crate::bind::{Binder, syntax_error, unsupported};

/// These give bytes, and count in bytes, if one of their strings is binary.
const ON_BYTES: &str = "concat concat_ws substring substr mid left right substring_index trim ltrim rtrim lpad rpad repeat \
    reverse replace insert elt make_set export_set";

/// MySQL's functions that are missing here. Any other unknown name would be that of a stored function.
const MISSING: &str = "benchmark format_bytes is_used_lock json_schema_valid json_storage_size load_file \
    name_const point weight_string";

fn is_among(names: &str, name: &str) -> bool {
    names.split(' ').any(|known| known == name)
}

/// A function of the table. A text that it gives has the collation of its arguments.
fn declared(name: &str, mut arguments: Vec<Expr>) -> Result<Expr> {
    let Some(function) = mysql_function(name).filter(|_| !name.starts_with('_')) else {
        if is_among(MISSING, name) || name.starts_with("st_") {
            return unsupported(format_args!("the function {name}"));
        }
        return fault(
            SqlState::UNDEFINED_FUNCTION,
            1305,
            format!("FUNCTION {name} does not exist"),
        );
    };
    if !function.takes(arguments.len()) {
        return wrong_count(name);
    }
    let is_string = |index: usize| function.parameter_type(index) == Some(Type::Text);
    let strings = || {
        (0..arguments.len())
            .filter(|index| is_string(*index))
            .map(|index| &arguments[index])
    };
    let mut shape = collation_of(strings());
    let is_firm = |value: &Expr| value.shape.firmness != Firmness::Literal;
    let has_firm_bytes = strings().any(|value| is_binary(value) && is_firm(value));
    let on_bytes = is_among(ON_BYTES, name)
        && (has_firm_bytes || shape.firmness <= Firmness::Literal && strings().any(is_binary));
    if name.starts_with("json_") {
        shape = Shape::of_text(Collation::JSON, Firmness::Column);
    } else if !on_bytes {
        let read = |(index, value)| {
            if is_string(index) {
                yielding_to(shape, value)
            } else {
                Ok(value)
            }
        };
        arguments = arguments
            .into_iter()
            .enumerate()
            .map(read)
            .collect::<Result<_>>()?;
    }
    if on_bytes {
        let widen = |(index, value)| widened_if(is_string(index), value);
        arguments = arguments
            .into_iter()
            .enumerate()
            .map(widen)
            .collect::<Result<_>>()?;
    }
    let name = match name {
        "substring_index" if on_bytes => "_substring_index_bytes",
        _ => name,
    };
    match call(name, arguments)? {
        text if text.ty == Type::Text && on_bytes => {
            let firmness = if has_firm_bytes {
                Firmness::Column
            } else {
                Firmness::Literal
            };
            Ok(call("_narrow", [text])?.with_shape(Shape::of_text(Collation::BINARY, firmness)))
        }
        value => Ok(value.with_shape(shape)),
    }
}

/// A function of the session.
fn external(name: &str, arguments: &mut Vec<Expr>) -> Result<Option<Expr>> {
    let unknown = vec![Type::Unknown; arguments.len()];
    let Some(resolved) = resolve_external(&format!("mysql_{name}"), &unknown) else {
        return Ok(None);
    };
    let resolved = resolved.or_else(|_| wrong_count(name))?;
    let arguments = arguments
        .drain(..)
        .zip(resolved.parameters)
        .map(|(value, ty)| converted_to(value, ty));
    Ok(Some(apply(
        resolved.function,
        arguments.collect::<Result<_>>()?,
        resolved.result,
    )))
}

fn regexp(name: &str, arguments: Vec<Expr>) -> Result<Expr> {
    let shape = collation_of(arguments.iter().take(2));
    let is_exact = !shape.text_collation.ignores_case()
        || arguments
            .iter()
            .take(2)
            .any(|of| Class::of(of) != Class::Text && is_binary(of));
    let flags = text_constant(if is_exact { "c" } else { "i" });
    let arguments: Vec<Expr> = std::iter::once(flags).chain(arguments).collect();
    Ok(call(&name.replace("regexp", "_icu"), arguments)?.with_shape(shape))
}

impl Binder<'_> {
    pub(super) fn mysql_function(&mut self, function: &ast::Function) -> Result<Expr> {
        let ast::FunctionArguments::List(list) = &function.args else {
            return unsupported("this form of a function call");
        };
        let written = Call {
            name: name_parts(&function.name)?.join("."),
            arguments: &list.args,
            distinct: list.duplicate_treatment.is_some(),
            order: match &list.clauses[..] {
                [FunctionArgumentClause::OrderBy(keys)] => keys,
                _ => &[],
            },
            within_group: &[],
            filter: None,
        };
        if let Some(mut value) = self.mysql_aggregate(&written, function.over.as_ref())? {
            value.shape.is_computed = true;
            return Ok(value);
        }
        let name = written.name.as_str();
        let trees = plain_arguments(&list.args);
        let Some(trees) = trees.filter(|_| !written.distinct && function.over.is_none()) else {
            return syntax_error(format!("{name} is not an aggregate function"));
        };
        match (name, &trees[..]) {
            ("date_add" | "adddate", [start, ast::Expr::Interval(interval)]) => {
                self.with_interval(start, interval, 1)
            }
            ("date_sub" | "subdate", [start, ast::Expr::Interval(interval)]) => {
                self.with_interval(start, interval, -1)
            }
            ("match against", [mode, expansion, text, columns @ ..]) => {
                self.match_against([mode, expansion], text, columns)
            }
            ("json value", [document, path, ty, set, on_empty, on_error]) => {
                self.json_value([document, path], [ty, set], [on_empty, on_error])
            }
            (":=", [variable, value]) => self.assign_user_variable(variable, value),
            ("values", [column]) => self.inserted_value(column),
            ("default", [column]) => self.default_value(column),
            _ => {
                let arguments = self.exprs(trees)?;
                let value = self.built_in_or_stored(&name_parts(&function.name)?, arguments)?;
                Ok(self.of_connection_if_implied(value))
            }
        }
    }

    pub(super) fn scalar_call(&mut self, name: &str, mut arguments: Vec<Expr>) -> Result<Expr> {
        if let Some(value) = temporal::function(name, &arguments)? {
            return Ok(value);
        }
        if let Some(value) = arithmetic::function(name, &mut arguments)? {
            return Ok(value);
        }
        if let Some(value) = external(name, &mut arguments)? {
            self.uses_insert_id |= name == "last_insert_id";
            return Ok(of_system(value));
        }
        match (name, arguments.len()) {
            ("coalesce", 1..) | ("ifnull", 2) => {
                let (ty, shape) = common_type(&arguments)?;
                let model = bit_number(Expr::null(ty).with_shape(shape));
                let shape = model.shape;
                let values = arguments.into_iter().map(|value| conformed(value, &model));
                Ok(Expr::coalesce(values.collect::<Result<_>>()?, ty).with_shape(shape))
            }
            ("if", 3) => {
                let (results, ty) = unified(arguments.split_off(1))?;
                let (shape, condition) = (
                    results[0].shape.of_all_results(),
                    converted_to(arguments.remove(0), Type::Bool)?,
                );
                let parts = std::iter::once(condition).chain(results).collect();
                Ok(Expr::case(parts, ty).with_shape(shape))
            }
            ("greatest" | "least", 2..) => extreme(name, arguments),
            ("field", 2..) => {
                let values = arguments
                    .iter()
                    .map(|value| collated_as(as_computed(value.clone()), &arguments[0]));
                call("_field", keys_of(&values.collect::<Result<Vec<_>>>()?)?)
            }
            ("grouping", 1..) => self.grouping(&arguments),
            ("regexp_like" | "regexp_substr" | "regexp_instr" | "regexp_replace", _) => {
                regexp(name, arguments)
            }
            ("locate", 3) => {
                let (first, pair) = (
                    arguments.remove(2),
                    [
                        collated_as(arguments.remove(0), &arguments[0])?,
                        arguments.remove(0),
                    ],
                );
                self.position_in(pair, Some(first))
            }
            ("bin" | "oct" | "conv", _) => {
                declared(name, arguments.into_iter().map(bit_number).collect())
            }
            ("make_set" | "export_set", 1..) => {
                arguments[0] = arithmetic::bits(arguments[0].clone())?;
                declared(name, arguments)
            }
            ("pi", 0) => Ok(fixed(call(name, arguments)?, Some(6))),
            ("rand", 1) => {
                // A constant seed starts one sequence for the whole statement.
                if arguments[0].slots().is_empty() && !arguments[0].is_volatile() {
                    arguments.push(integer(self.new_slot("rand") as i64));
                }
                call("_rand", arguments)
            }
            ("json_merge_patch", 2..) => call("_json_patched", arguments),
            ("json_type", 1) => {
                let shape = Shape::of_text(Collation::JSON, Firmness::Column);
                Ok(call("_json_type", arguments)?.with_shape(shape))
            }
            ("uuid", 0) => Ok(of_system(call(name, arguments)?)),
            ("uuid_short", 0) => Ok(wide(call(name, arguments)?)),
            ("json_search", 3..)
                if arguments[..3].iter().any(|of| {
                    of.shape.firmness == Firmness::Explicit
                        && of.shape.text_collation.ignores_case()
                }) =>
            {
                unsupported("JSON_SEARCH in a case-insensitive collation")
            }
            ("lower" | "lcase" | "upper" | "ucase", 1) => match arguments.remove(0) {
                value if is_binary(&value) => bit_string(value),
                value if name.starts_with('l') => self.in_case("lower", value),
                value => self.in_case("upper", value),
            },
            (_, 1) => unary(name, arguments.remove(0)),
            (_, 2) => self.binary_call(name, [arguments.remove(0), arguments.remove(0)]),
            _ => otherwise(name, arguments),
        }
    }

    fn binary_call(&mut self, name: &str, [first, second]: [Expr; 2]) -> Result<Expr> {
        match (name, &second.kind) {
            ("nullif", _) => self.sharing(plain(first)?, |binder, value| {
                let is_equal = binder.compare(Comparison::Eq, value.clone(), second)?;
                let result = value.clone().null_when(is_equal).with_shape(value.shape);
                match Class::of(value).is_temporal() {
                    true => converted(result, Class::Text).map(temporal::moment_text),
                    false if result.ty == Type::Bool => Ok(result.with_shape(integer_shape())),
                    false => Ok(result),
                }
            }),
            ("convert", ExprKind::Constant(Datum::Text(set))) => cast::to_charset(first, set),
            ("introduced literal", ExprKind::Constant(Datum::Text(set))) => {
                cast::introduced(first, set)
            }
            ("locate", _) => self.mysql_locate([collated_as(first, &second)?, second]),
            ("instr", _) => self.mysql_locate([collated_as(second, &first)?, first]),
            ("find_in_set", _) => self.position_in([first, second], None),
            ("strcmp", _) => {
                let string = |value: Expr| {
                    if is_binary(&value) {
                        bit_string(value)
                    } else {
                        converted(value, Class::Text)
                    }
                };
                call(
                    "_order",
                    <[Expr; 2]>::from(comparands(string(first)?, string(second)?)?),
                )
            }
            // A float is rounded to the even digit.
            ("format", _)
                if Class::of(&first) == Class::Double || Class::of(&first) >= Class::Json =>
            {
                self.sharing(converted(second, Class::Int)?, |_, digits| {
                    let kept = call("_greatest", [digits.clone(), integer(0)])?;
                    call(
                        "_format_float",
                        [call("_round_float", [first, kept])?, digits.clone()],
                    )
                })
            }
            ("member of", _) => call("_member_of", [converted(first, Class::Json)?, second]),
            _ => otherwise(name, vec![first, second]),
        }
    }
}

fn unary(name: &str, value: Expr) -> Result<Expr> {
    let (class, collation) = (Class::of(&value), collation_of([&value]));
    let on_text = |name, value| shared_call(name, [converted(value, Class::Text)?]);
    match (name, class) {
        ("binary collation", _) => Ok(value.with_shape(Shape {
            text_collation: collation.text_collation.charset().binary_collation(),
            ..collation
        })),
        ("aurora_legacy_collation", _) => Ok(Expr::boolean(collation.text_collation.is_legacy())),
        ("charset", _) => Ok(text_constant(described(&value).0.charset().name())),
        ("collation", _) => Ok(text_constant(described(&value).0.name())),
        ("coercibility", _) => Ok(integer(described(&value).1)),
        ("ord", _)
            if is_binary(&value) || collation.text_collation.charset() == Charset::Latin1 =>
        {
            call("ascii", [value])
        }
        ("length" | "octet_length", Class::Text)
            if collation.text_collation.charset() == Charset::Latin1 =>
        {
            otherwise(name, vec![converted(value, Class::Bytes)?])
        }
        ("isnull", _) => Ok(plain(value)?.tested_for_null()),
        ("any_value", _) => {
            let (value, function) = (plain(as_operand(value))?, super::group::any_value_marker());
            let (ty, shape) = (value.ty, value.shape);
            Ok(apply(function, vec![value], ty).with_shape(shape))
        }
        ("char_length" | "character_length", _) if is_binary(&value) => call("length", [value]),
        ("char_length" | "character_length", _) => on_text("char_length", value),
        ("length" | "octet_length", Class::Text) => on_text("octet_length", value),
        ("hex", _) if class.is_number() => call("_hex", [arithmetic::bits(value)?]),
        ("year", _) => Ok(temporal::date_part(name, value)?.with_shape(Shape {
            field: Some(FieldType::Year),
            ..Shape::default()
        })),
        ("quarter" | "month" | "day" | "dayofmonth", _) => temporal::date_part(name, value),
        ("bit_count", _) => call(name, [arithmetic::bits(value)?]),
        _ => otherwise(name, vec![value]),
    }
}

fn otherwise(name: &str, arguments: Vec<Expr>) -> Result<Expr> {
    const COUNTED: &str = "coalesce ifnull if nullif greatest least field locate instr find_in_set strcmp isnull any_value \
        lower lcase upper ucase char_length character_length";
    match is_among(COUNTED, name) {
        true => wrong_count(name),
        false => declared(name, arguments),
    }
}
