//! Calls of functions and aggregates, the functions with a syntax of their own, and windows.

use aurora_datum::{Declared, Modifier, Type, quoted};
use aurora_sql_plan::Expr;
use aurora_sql_syntax::queries::{EXCLUSIONS, after_prefix, marker_among, plain_arguments};
use aurora_sql_syntax::{name_of, name_parts};
use sqlparser::ast::{self, Expr as Tree, FunctionArg, FunctionArgExpr, FunctionArguments};

use super::Printer;
use super::expressions::operand_types;
use super::facts::Signature;
use super::layout::Doc;
use super::operand::{Form, Operand, Parent};
use crate::bind::function::resolve;

/// The built-in functions whose last parameter is a VARIADIC array of one type.
const PACKING: [&str; 5] = [
    "json_extract_path",
    "json_extract_path_text",
    "jsonb_extract_path",
    "jsonb_extract_path_text",
    "jsonb_delete",
];

const CLOCKS: [&str; 4] = [
    "current_time",
    "current_timestamp",
    "localtime",
    "localtimestamp",
];

/// A written argument.
pub(super) struct Argument {
    /// The name of its parameter.
    name: Option<String>,
    is_variadic: bool,
    value: Operand,
}

impl Argument {
    pub fn plain(value: Operand) -> Argument {
        Argument {
            name: None,
            is_variadic: false,
            value,
        }
    }
}

/// The types to which a built-in function casts its arguments. One that is unknown means no cast.
fn parameter_types(name: &str, given: &[Type]) -> Vec<Type> {
    let values = Vec::from_iter(given.iter().map(|ty| Expr::null(ty.base())));
    let mut types = match (name, given) {
        ("current_setting", [_]) => vec![Type::Text],
        ("nextval" | "currval" | "setval", _) => vec![Type::RegClass, Type::Int8, Type::Bool],
        ("lag" | "lead", [value, _, default]) => {
            let common = aurora_datum::common_type(&[value.base(), default.base()], name);
            let common = common.unwrap_or(Type::Unknown);
            vec![common, Type::Int4, common]
        }
        _ => resolve(name, &values).map_or(Vec::new(), |resolved| {
            let parameter = |(at, ty): (usize, &Type)| match resolved.function.parameter(at) {
                Declared::Any => Type::Unknown,
                Declared::Element | Declared::NonArray if given[at] != Type::Unknown => given[at],
                _ => *ty,
            };
            resolved
                .parameters
                .iter()
                .enumerate()
                .map(parameter)
                .collect()
        }),
    };
    types.resize(given.len(), Type::Unknown);
    types
}

/// The same where some arguments have names.
fn built_in_signature(name: &str, arguments: &[Argument], more: &[Type]) -> Signature {
    let given = arguments.iter().map(|of| of.value.ty);
    let given = Vec::from_iter(given.chain(more.iter().copied()));
    if arguments
        .iter()
        .all(|of| of.name.is_none() && !of.is_variadic)
    {
        return Signature {
            types: parameter_types(name, &given),
            packed: PACKING.contains(&name).then_some(1),
        };
    }
    let only = match aurora_datum::overloads(name) {
        [only] => Some(only),
        _ => None,
    };
    let parameter = |(at, argument): (usize, &Argument)| {
        let at = match &argument.name {
            Some(name) => only?.named_parameters().position(|of| of.0 == name)?,
            None => at,
        };
        only?.parameter_type(at).filter(|_| !argument.is_variadic)
    };
    let types = arguments.iter().enumerate().map(parameter);
    Signature {
        types: types.map(|ty| ty.unwrap_or(Type::Unknown)).collect(),
        packed: None,
    }
}

impl Printer<'_> {
    /// The arguments of a built-in function whose syntax hides their casts.
    pub(super) fn arguments_for<'t>(
        &mut self,
        name: &str,
        trees: impl IntoIterator<Item = &'t Tree>,
    ) -> Option<Vec<Operand>> {
        let values = self.exprs(trees)?;
        let types = parameter_types(name, &Vec::from_iter(values.iter().map(|of| of.ty)));
        let pairs = values.into_iter().zip(types);
        let hidden = pairs.map(|(value, ty)| self.with_hidden_cast(value, ty, Modifier::None));
        Some(hidden.collect())
    }

    /// A plain call of a built-in function.
    pub(super) fn call<'t>(
        &mut self,
        name: &str,
        trees: impl IntoIterator<Item = &'t Tree>,
        ty: Type,
    ) -> Option<Operand> {
        let arguments = Vec::from_iter(self.exprs(trees)?.into_iter().map(Argument::plain));
        let signature = built_in_signature(name, &arguments, &[]);
        let list = Doc::list(self.passed(arguments, &signature)?);
        Some(Operand::new(
            doc![quoted(name), list.enclosed()],
            ty,
            Form::Call,
        ))
    }

    fn argument(&mut self, written: &FunctionArg) -> Option<Argument> {
        let (name, value) = match written {
            FunctionArg::Unnamed(value) => (None, value),
            FunctionArg::Named { name, arg, .. }
            | FunctionArg::ExprNamed {
                name: Tree::Identifier(name),
                arg,
                ..
            } => (Some(name_of(name)), arg),
            FunctionArg::ExprNamed { .. } => return None,
        };
        let (value, is_variadic) = match value {
            FunctionArgExpr::Expr(tree) => match after_prefix(tree, "VARIADIC") {
                Some(array) => (self.expr(array)?, true),
                None => (self.expr(tree)?, false),
            },
            FunctionArgExpr::QualifiedWildcard(name) => {
                (self.whole_row(name_parts(name).ok()?.last()?)?, false)
            }
            _ => return None,
        };
        Some(Argument {
            name,
            is_variadic,
            value,
        })
    }

    /// Arguments with their casts.
    fn passed(&self, mut arguments: Vec<Argument>, signature: &Signature) -> Option<Vec<Operand>> {
        let mut types = signature.types.clone();
        if let Some(first) = signature.packed.filter(|first| *first < arguments.len()) {
            let element = types[first].element().unwrap_or(types[first]);
            let items = arguments
                .drain(first..)
                .map(|of| self.coerced(of.value, element));
            let array = self.array_of(items.collect(), element.array()?);
            types[first] = array.ty;
            arguments.push(Argument {
                is_variadic: true,
                ..Argument::plain(array)
            });
        }
        let pass = |(argument, ty): (Argument, Type)| {
            let mut value = self.coerced(argument.value, ty);
            if let Some(name) = argument.name {
                value.doc = doc![quoted(&name), " => ", value.doc];
            } else if argument.is_variadic {
                value.doc = doc!["VARIADIC ", value.doc];
            }
            value
        };
        (types.len() >= arguments.len())
            .then(|| arguments.into_iter().zip(types).map(pass).collect())
    }

    /// The arguments of a call by name. `more` has the types of the keys after WITHIN GROUP, and their parameters'
    /// types are returned.
    pub(super) fn arguments(
        &mut self,
        name: &ast::ObjectName,
        written: &[FunctionArg],
        more: &[Type],
    ) -> Option<(Vec<Operand>, Vec<Type>)> {
        let arguments = written.iter().map(|of| self.argument(of));
        let arguments: Vec<_> = arguments.collect::<Option<_>>()?;
        let own = name_parts(name).ok()?.pop()?;
        let signature = (self.facts.signature(name))
            .unwrap_or_else(|| built_in_signature(&own, &arguments, more));
        let rest = signature.types.get(arguments.len()..)?.to_vec();
        Some((self.passed(arguments, &signature)?, rest))
    }

    pub(super) fn function(&mut self, tree: &Tree, call: &ast::Function) -> Option<Operand> {
        let (ty, own) = (
            self.facts.type_of(tree)?,
            name_parts(&call.name).ok()?.pop()?,
        );
        let list = match &call.args {
            FunctionArguments::None => {
                return Some(Operand::new(own.to_ascii_uppercase(), ty, Form::Construct));
            }
            FunctionArguments::Subquery(query) => {
                return Some(Operand::new(
                    doc!["ARRAY", self.subquery(query)?],
                    ty,
                    Form::Test,
                ));
            }
            FunctionArguments::List(list) => list,
        };
        let is_keyword =
            matches!(&call.name.0[..], [only] if only.as_ident()?.quote_style.is_none());
        if is_keyword && self.facts.signature(&call.name).is_none() {
            match own.as_str() {
                "row" => return self.row(plain_arguments(&list.args)?),
                "coalesce" | "greatest" | "least" | "nullif" | "grouping" => {
                    return self.construct(&own, plain_arguments(&list.args)?, ty);
                }
                own if CLOCKS.contains(&own) => {
                    return self.construct(own, plain_arguments(&list.args)?, ty);
                }
                "normalize" if list.args.len() > 1 => return None,
                _ => {}
            }
        }
        let mut doc = doc![self.name_in_catalog(&call.name)?, "("];
        if list.duplicate_treatment == Some(ast::DuplicateTreatment::Distinct) {
            doc.push("DISTINCT ");
        }
        let grouped = self.exprs(call.within_group.iter().map(|key| &key.expr))?;
        let (values, types) = match &list.args[..] {
            [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)] => {
                doc.push("*");
                (Vec::new(), Vec::new())
            }
            written => {
                let more = Vec::from_iter(grouped.iter().map(|of| of.ty));
                self.arguments(&call.name, written, &more)?
            }
        };
        doc.push(Doc::list(values.iter().cloned()));
        if let [ast::FunctionArgumentClause::OrderBy(order)] = &list.clauses[..] {
            // A key that repeats an argument is that argument, with its cast.
            let (trees, mut keys) = (plain_arguments(&list.args).unwrap_or_default(), Vec::new());
            for key in order {
                let value = match trees.iter().position(|tree| **tree == key.expr) {
                    Some(at) if trees.len() == values.len() => values[at].clone(),
                    _ => self.expr(&key.expr)?,
                };
                keys.push(self.directed(self.key(value), key)?);
            }
            doc.push(doc![" ORDER BY ", Doc::list(keys)]);
        }
        if !grouped.is_empty() {
            let types = types.into_iter().chain(std::iter::repeat(Type::Unknown));
            let keys = (grouped.into_iter().zip(types).zip(&call.within_group))
                .map(|((value, ty), key)| self.directed(self.key(self.coerced(value, ty)), key));
            let keys = Doc::list(keys.collect::<Option<Vec<_>>>()?);
            doc.push(doc![") WITHIN GROUP (ORDER BY ", keys]);
        }
        doc.push(self.end_of_call(call)?);
        Some(Operand::new(doc, ty, Form::Call))
    }

    /// The closing parenthesis, FILTER and OVER.
    pub(super) fn end_of_call(&mut self, call: &ast::Function) -> Option<Doc> {
        let mut doc = Doc::default();
        if let Some(filter) = &call.filter {
            doc.push(doc![") FILTER (WHERE ", self.expr_as(filter, Type::Bool)?]);
        }
        doc.push(")");
        match &call.over {
            Some(ast::WindowType::NamedWindow(name)) => {
                doc.push(doc![" OVER ", quoted(&name_of(name))])
            }
            Some(ast::WindowType::WindowSpec(spec)) => doc.push(doc![" OVER ", self.window(spec)?]),
            None => {}
        }
        Some(doc)
    }

    fn construct(&mut self, name: &str, trees: Vec<&Tree>, ty: Type) -> Option<Operand> {
        let values = self.exprs(trees)?;
        let types = match (name, &values[..]) {
            ("nullif", [left, right]) => operand_types("=", left.ty, right.ty).to_vec(),
            ("coalesce" | "greatest" | "least", _) => vec![ty; values.len()],
            _ => vec![Type::Unknown; values.len()],
        };
        let values = values.into_iter().zip(types);
        let list = Doc::list(values.map(|(value, ty)| self.coerced(value, ty)));
        let doc = doc![name.to_ascii_uppercase(), list.enclosed()];
        Some(Operand::new(doc, ty, Form::Construct))
    }

    pub(super) fn function_with_keywords(&mut self, tree: &Tree) -> Option<Operand> {
        let ty = self.facts.type_of(tree)?;
        // The keyword before each argument.
        let spelled = |words: &[&str], values: Vec<Operand>| {
            let parts = words
                .iter()
                .zip(values)
                .map(|(word, value)| doc![*word, value]);
            doc![Doc::joined(parts, ""), ")"]
        };
        let doc = match tree {
            Tree::AtTimeZone {
                timestamp,
                time_zone,
            } => {
                let mut values = self.arguments_for("timezone", [&**time_zone, timestamp])?;
                values.reverse();
                let values = values.into_iter().map(|of| self.within(of, Parent::Other));
                Doc::joined(values, " AT TIME ZONE ").enclosed()
            }
            Tree::Extract { field, expr, .. } => {
                let field = field.to_string().trim_matches('\'').to_ascii_lowercase();
                doc!["EXTRACT(", field, " FROM ", self.expr(expr)?, ")"]
            }
            Tree::Ceil { expr, .. } => return self.call("ceil", [&**expr], ty),
            Tree::Floor { expr, .. } => return self.call("floor", [&**expr], ty),
            Tree::Position { expr, r#in } => {
                let mut values = self.arguments_for("position", [&**r#in, expr])?;
                values.reverse();
                doc![spelled(&["POSITION((", ") IN ("], values), ")"]
            }
            Tree::Substring {
                expr,
                substring_from,
                substring_for,
                special,
                shorthand,
            } => {
                let one = Tree::value(ast::Value::Number("1".to_owned(), false));
                let from = substring_from
                    .as_deref()
                    .or(substring_for.as_ref().map(|_| &one));
                let trees = [&**expr].into_iter().chain(from);
                let trees = trees.chain(substring_for.as_deref());
                // Only positions keep their keywords, and patterns do not.
                let is_pattern = from
                    .and_then(|of| self.facts.type_of(of))
                    .is_some_and(|ty| ty == Type::Unknown || ty.base().is_string());
                if *special || *shorthand || is_pattern {
                    return self.call(if *shorthand { "substr" } else { "substring" }, trees, ty);
                }
                spelled(
                    &["SUBSTRING(", " FROM ", " FOR "],
                    self.arguments_for("substring", trees)?,
                )
            }
            Tree::Trim {
                trim_where,
                trim_what,
                expr,
                trim_characters,
            } => {
                let trees = [&**expr].into_iter().chain(trim_what.as_deref());
                let trees = trees.chain(trim_characters.iter().flatten());
                let mut values = self.arguments_for("btrim", trees)?;
                let side = trim_where
                    .as_ref()
                    .map_or("BOTH".to_owned(), ToString::to_string);
                values.reverse();
                let words = &[" ", " FROM "][2_usize.checked_sub(values.len())?..];
                doc!["TRIM(", side, spelled(words, values)]
            }
            Tree::Overlay {
                expr,
                overlay_what,
                overlay_from,
                overlay_for,
            } => {
                let trees = [&**expr, overlay_what, overlay_from].into_iter();
                let values = self.arguments_for("overlay", trees.chain(overlay_for.as_deref()))?;
                spelled(&["OVERLAY(", " PLACING ", " FROM ", " FOR "], values)
            }
            _ => return None,
        };
        Some(Operand::new(doc, ty, Form::Call))
    }

    pub(super) fn window(&mut self, spec: &ast::WindowSpec) -> Option<Doc> {
        let mut parts =
            Vec::from_iter(spec.window_name.iter().map(|of| doc![quoted(&name_of(of))]));
        let exclusion = (spec.partition_by.first()).and_then(|of| marker_among(of, &EXCLUSIONS));
        let keys = self.exprs(&spec.partition_by[usize::from(exclusion.is_some())..])?;
        if !keys.is_empty() {
            let keys = Doc::list(keys.into_iter().map(|key| self.key(key)));
            parts.push(doc!["PARTITION BY ", keys]);
        }
        let (mut keys, mut sorted) = (Vec::new(), Type::Unknown);
        for key in &spec.order_by {
            let value = self.expr(&key.expr)?;
            sorted = value.ty.base();
            keys.push(self.directed(self.key(value), key)?);
        }
        if !keys.is_empty() {
            parts.push(doc!["ORDER BY ", Doc::list(keys)]);
        }
        if let Some(frame) = &spec.window_frame {
            let ty = match (frame.units, sorted.category_letter()) {
                (ast::WindowFrameUnits::Range, "D" | "T") => Type::Interval,
                (ast::WindowFrameUnits::Range, _) => sorted,
                _ => Type::Int8,
            };
            let mut bound = |bound: &ast::WindowFrameBound| match bound {
                ast::WindowFrameBound::Preceding(Some(offset)) => {
                    Some(doc![self.expr_as(offset, ty)?, " PRECEDING"])
                }
                ast::WindowFrameBound::Following(Some(offset)) => {
                    Some(doc![self.expr_as(offset, ty)?, " FOLLOWING"])
                }
                _ => Some(doc![bound.to_string()]),
            };
            let (units, start) = (frame.units.to_string(), bound(&frame.start_bound)?);
            parts.push(match &frame.end_bound {
                Some(end) => doc![units, " BETWEEN ", start, " AND ", bound(end)?],
                None => doc![units, " ", start],
            });
        }
        parts.extend(exclusion.map(|at| doc![EXCLUSIONS[at]]));
        Some(Doc::joined(parts, " ").enclosed())
    }
}
