//! Function calls, and the functions that have a syntax of their own.

pub(super) mod aggregate;
pub(super) mod arguments;
pub(super) mod calls;
pub(super) mod citext;
pub(super) mod hypothetical;
pub(super) mod intarray;
mod operator_names;
pub(super) mod overloads;
mod text_search;
pub(super) mod window;

use std::cmp::Ordering;

use aurora_datum::{
    Array, Body, Coercion, Datum, Modifier, Resolved, Result, SqlState, Type, coercion,
    resolve_function,
};
use aurora_sql_catalog::error::not_an_aggregate;
use aurora_sql_plan::executor::resolve_external;
use aurora_sql_plan::{Comparison, Derivation, Expr, ExprKind, SetCall};
use aurora_sql_syntax::error::fail;
use aurora_sql_syntax::overloads::prefix_symbol;
use aurora_sql_syntax::{name_of, name_parts, refuse};
use sqlparser::ast::{
    self, FunctionArg, FunctionArgExpr, FunctionArgumentClause, FunctionArguments,
};

use crate::bind::expr::coerce::modified;
use crate::bind::expr::collate::collation_name;
use crate::bind::expr::compare::check_comparable;
use crate::bind::expr::literal::{array_of, integer_constant, text_constant};
use crate::bind::expr::{negated_if, record};
use crate::bind::parameters::untyped_parameter;
use crate::bind::scope::{Clause, Column};
use crate::bind::{Binder, syntax_error, unsupported};

/// A call as it was written.
pub(super) struct Call<'t> {
    pub name: String,
    pub arguments: &'t [FunctionArg],
    pub distinct: bool,
    pub order: &'t [ast::OrderByExpr],
    pub within_group: &'t [ast::OrderByExpr],
    pub filter: Option<&'t ast::Expr>,
}

impl Call<'_> {
    pub fn is_star(&self) -> bool {
        matches!(
            self.arguments,
            [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)]
        )
    }

    pub fn has_aggregate_syntax(&self) -> bool {
        self.distinct
            || self.filter.is_some()
            || !self.order.is_empty()
            || !self.within_group.is_empty()
            || self.is_star()
    }
}

pub(super) fn resolve(name: &str, arguments: &[Expr]) -> Result<Resolved> {
    let types: Vec<Type> = arguments.iter().map(|argument| argument.ty).collect();
    // Only this overload needs the session.
    let name = if name == "age" && types == [aurora_datum::custom::XID.ty()] {
        "aurora_xid_age"
    } else {
        name
    };
    resolve_external(name, &types).unwrap_or_else(|| resolve_function(name, &types))
}

impl Binder<'_> {
    pub(super) fn function(&mut self, function: &ast::Function) -> Result<Expr> {
        let ast::Function {
            name,
            uses_odbc_syntax,
            parameters,
            args,
            within_group,
            filter,
            null_treatment,
            over,
        } = function;
        refuse(&[
            (
                *uses_odbc_syntax || *parameters != FunctionArguments::None,
                "this form of a function call",
            ),
            (null_treatment.is_some(), "IGNORE NULLS or RESPECT NULLS"),
        ])?;
        if let Some(value) = self.json_call(function)? {
            return Ok(value);
        }
        if let Some(range) = self.range_constructor(function)? {
            return Ok(range);
        }
        let mut call = Call {
            name: String::new(),
            arguments: &[],
            distinct: false,
            order: &[],
            within_group,
            filter: filter.as_deref(),
        };
        match args {
            FunctionArguments::None => {}
            FunctionArguments::Subquery(query) if self.function_name(name)? == "array" => {
                return self.array_subquery(query);
            }
            FunctionArguments::Subquery(_) => {
                return syntax_error("a subquery as an argument needs its own parentheses");
            }
            FunctionArguments::List(ast::FunctionArgumentList {
                duplicate_treatment,
                args,
                clauses,
            }) => {
                call.arguments = args;
                call.distinct = *duplicate_treatment == Some(ast::DuplicateTreatment::Distinct);
                match &clauses[..] {
                    [] => {}
                    [FunctionArgumentClause::OrderBy(order)] => call.order = order,
                    [clause, ..] => {
                        return unsupported(format_args!("{clause} in a function call"));
                    }
                }
            }
        }
        if let Some(value) = self.routine_value(function, &call)? {
            return Ok(value);
        }
        if let Some(action) = self.merge_action(function)? {
            return Ok(action);
        }
        call.name = self.function_name(name)?;
        match over {
            Some(window) => self.window_call(&call, window),
            None => self.plain_call(&mut call, name),
        }
    }

    fn plain_call(&mut self, call: &mut Call<'_>, written: &ast::ObjectName) -> Result<Expr> {
        let name = call.name.as_str();
        if crate::bind::function::window::window_function(name).is_some()
            && call.within_group.is_empty()
        {
            return fail(
                SqlState::WRONG_OBJECT_TYPE,
                format!("window function {name} requires an OVER clause"),
            );
        }
        let mut arguments = match name {
            "row" => self.row_arguments(call.arguments)?,
            _ => self.call_arguments(&mut call.name, call.arguments)?,
        };
        let name = call.name.as_str();
        let schema = written.0.iter().rev().nth(1).and_then(|of| of.as_ident());
        let schema = schema.map(name_of);
        self.reachable_arguments((schema.as_deref(), name), &mut arguments)?;
        if !call.within_group.is_empty() {
            return self.aggregate(call, arguments);
        }
        if !call.has_aggregate_syntax()
            && let Some(value) = self.construct(name, &arguments)?
        {
            return Ok(value);
        }
        let resolved = resolve(name, &arguments)?;
        self.leave_arguments_untyped(resolved.function, &arguments);
        match resolved.function.body {
            Body::Aggregate(_) => self.aggregate(call, arguments),
            _ if call.has_aggregate_syntax() => not_an_aggregate(name),
            Body::Set(_) | Body::ExternalSet(_) => {
                let derivation = Derivation::of_all(&arguments);
                Ok(self
                    .set_call_in_output(&resolved, arguments)?
                    .derived(derivation))
            }
            Body::Scalar(_) | Body::External(_) => self.resolved_call(&resolved, arguments),
        }
    }

    pub(super) fn written_arguments(&mut self, arguments: &[FunctionArg]) -> Result<Vec<Expr>> {
        if let Some((address, values)) = self.routines.bound.take()
            && (address, values.len()) == (arguments.as_ptr().addr(), arguments.len())
        {
            return Ok(values);
        }
        if let [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)] = arguments {
            return Ok(Vec::new());
        }
        let bind = |argument: &FunctionArg| match argument {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(tree)) => self.expr(tree),
            FunctionArg::Unnamed(FunctionArgExpr::QualifiedWildcard(name)) => {
                self.starred_row(name)
            }
            FunctionArg::Unnamed(_) => syntax_error("syntax error at or near \"*\""),
            _ => unsupported("a named argument"),
        };
        arguments.iter().map(bind).collect()
    }

    /// The arguments of `ROW`, which are the fields of a row constructor.
    fn row_arguments(&mut self, arguments: &[FunctionArg]) -> Result<Vec<Expr>> {
        let mut fields = Vec::new();
        for argument in arguments {
            match argument {
                FunctionArg::Unnamed(FunctionArgExpr::QualifiedWildcard(name))
                    if !self.keeps_rows_whole =>
                {
                    if let Some(all) = self.variable_fields(name) {
                        fields.extend(all.into_iter().map(|(_, field)| field));
                        continue;
                    }
                    self.keep_names(crate::bind::stored::Kept::Columns);
                    let columns = &self.relation(&name_parts(name)?)?.columns;
                    fields.extend(columns.iter().map(Column::expr));
                }
                FunctionArg::Unnamed(FunctionArgExpr::Expr(tree)) => {
                    fields.extend(self.row_fields(std::slice::from_ref(tree))?)
                }
                other => fields.extend(self.written_arguments(std::slice::from_ref(other))?),
            }
        }
        Ok(fields)
    }

    /// Casts arguments to the types that the function takes.
    pub(super) fn arguments(
        &mut self,
        resolved: &Resolved,
        arguments: Vec<Expr>,
    ) -> Result<Vec<Expr>> {
        self.note_overload(resolved.function.extension);
        self.note_call(resolved.function, arguments.len());
        self.need_to_call(resolved.function, arguments.len());
        if matches!(resolved.function.name, "ts_stat" | "_ts_rewrite")
            || resolved.function.extension == Some(aurora_datum::Extension::TABLEFUNC)
        {
            self.needs.routines = self
                .needs
                .routines
                .max(Some(aurora_datum::Volatility::Stable));
        }
        self.needs.outbox |= resolved.function.name == "pg_notify";
        self.writes |= aurora_sql_catalog::is_writing_function(resolved.function.name);
        arguments
            .into_iter()
            .zip(&resolved.parameters)
            .map(|(argument, ty)| self.cast(argument, *ty))
            .collect()
    }

    /// Calls a scalar function.
    pub(super) fn call(&mut self, name: &str, arguments: Vec<Expr>) -> Result<Expr> {
        self.resolved_call(&resolve(name, &arguments)?, arguments)
    }

    fn resolved_call(&mut self, resolved: &Resolved, arguments: Vec<Expr>) -> Result<Expr> {
        let (function, arguments) = self.configured_call(resolved, arguments)?;
        let function = self.for_zone_name(function, &arguments);
        self.collated_call(function, arguments, resolved.result)
    }

    pub(super) fn call_on<'t>(
        &mut self,
        name: &str,
        trees: impl IntoIterator<Item = &'t ast::Expr>,
    ) -> Result<Expr> {
        let arguments = self.exprs(trees)?;
        self.call(name, arguments)
    }

    /// What looks like a function but is not one of the table of functions.
    pub(super) fn construct(&mut self, name: &str, arguments: &[Expr]) -> Result<Option<Expr>> {
        if let Some(row) = self.populated_value(name, arguments)? {
            return Ok(Some(row));
        }
        Ok(Some(match (name, arguments) {
            ("coalesce", [_, ..]) => {
                let (values, ty) = self.unify(arguments.to_vec(), "COALESCE")?;
                let shape = aurora_sql_plan::Shape {
                    domain: values[0].shape.domain,
                    ..Default::default()
                };
                Expr::coalesce(values, ty).with_shape(shape)
            }
            ("greatest" | "least", [_, ..]) => {
                let (values, ty) = self.unify(arguments.to_vec(), &name.to_uppercase())?;
                check_comparable(ty)?;
                let wanted = if name == "least" {
                    Ordering::Less
                } else {
                    Ordering::Greater
                };
                self.extreme(wanted, values, ty)?
            }
            ("nullif", [value, other]) => self.sharing(value.clone(), |binder, value| {
                let is_equal = binder.compare(Comparison::Eq, value.clone(), other.clone())?;
                // The result has the type of the operator's left operand, and some operators take two types.
                let takes_both = |ty: &Type| match value.ty {
                    Type::Float4 | Type::Name | Type::Date | Type::Timestamp => true,
                    own => own.is_integer() && ty.is_integer(),
                };
                let ty =
                    aurora_datum::comparison_type(value.ty, other.ty).filter(|ty| !takes_both(ty));
                let value = binder.cast(value.clone(), ty.unwrap_or(value.ty))?;
                Ok(value.null_when(is_equal))
            })?,
            ("timestamp" | "timestamptz", [date, time]) if date.ty == Type::Date => {
                let sum = self.operator("+", vec![date.clone(), time.clone()])?;
                self.explicit_cast(
                    sum,
                    if name == "timestamp" {
                        Type::Timestamp
                    } else {
                        Type::TimestampTz
                    },
                )?
            }
            ("enum_range", [_, _]) => return self.enum_range(arguments),
            ("pg_input_is_valid", _) => return self.valid_input(arguments),
            ("jsonb_populate_record_valid", [base, document]) => {
                self.valid_record(base, document)?
            }
            ("pg_collation_for", [value]) => collation_name(value)?,
            ("pg_column_size", [value]) if value.ty.length() > 0 => {
                let bytes = integer_constant(value.ty.length().into());
                bytes.null_when(value.clone().tested_for_null())
            }
            ("unaccent", [dictionary, text]) if dictionary.ty == Type::RegDictionary => {
                // A function in an index has no catalog in which to look the name up.
                let dictionary = match &dictionary.kind {
                    ExprKind::Call(cast, written)
                        if cast.name == "regdictionary" && written[0].ty == Type::Text =>
                    {
                        written[0].clone()
                    }
                    _ => self.cast(dictionary.clone(), Type::Text)?,
                };
                self.call(name, vec![dictionary, text.clone()])?
            }
            ("ts_rewrite", [_, _]) => self.call("_ts_rewrite", arguments.to_vec())?,
            ("set_limit", [limit]) => {
                let limit = self.expect(limit.clone(), Type::Float4, name)?;
                let arguments = vec![
                    text_constant("pg_trgm.similarity_threshold"),
                    self.cast(limit, Type::Text)?,
                    Expr::boolean(false),
                ];
                let shown = self.call("set_config", arguments)?;
                self.cast(shown, Type::Float4)?
            }
            // Dumps of releases before 13 spell SIMILAR TO with it.
            ("similar_escape", [pattern, escape]) => {
                let escape = self.expect(escape.clone(), Type::Text, name)?;
                let escape = Expr::coalesce(vec![escape, text_constant("\\")], Type::Text);
                self.call("similar_to_escape", vec![pattern.clone(), escape])?
            }
            ("row", _) => record(arguments.to_vec()),
            ("grouping", [_, ..]) => self.grouping(arguments)?,
            ("pg_typeof", [value]) if value.shape.is_void => {
                let (oid, name) = aurora_datum::Declared::Void.described();
                Expr::constant(Datum::label(oid.into(), name), Type::RegType)
            }
            ("pg_typeof", [value]) => {
                self.leave_untyped(value);
                let (ty, _) = value
                    .shape
                    .declared(self.with_row_type(value), Modifier::None);
                Expr::constant(Datum::label(ty.oid().into(), ty.to_string()), Type::RegType)
            }
            (
                "enum_range" | "enum_first" | "enum_last",
                [
                    Expr {
                        ty: ty @ Type::Enum(of),
                        ..
                    },
                ],
            ) => {
                let mut labels = of.labels.iter().cloned().map(Datum::Label);
                match name {
                    "enum_range" => {
                        Expr::constant(Array::new(labels.collect()).into(), array_of(*ty)?)
                    }
                    "enum_first" => Expr::constant(labels.next().unwrap_or_default(), *ty),
                    _ => Expr::constant(labels.next_back().unwrap_or_default(), *ty),
                }
            }
            ("nextval" | "currval" | "setval", [sequence, rest @ ..])
                if untyped_parameter(sequence).is_some() =>
            {
                let sequence = self.cast(sequence.clone(), Type::RegClass)?;
                return self.construct(name, &[&[sequence], rest].concat());
            }
            // These look a name up by themselves, which is faster than making a `regclass` of it.
            (
                "nextval" | "currval" | "setval",
                [
                    Expr {
                        kind: ExprKind::Call(cast, written),
                        ..
                    },
                    rest @ ..,
                ],
            ) if cast.name == "regclass" && written[0].ty == Type::Text => {
                self.call(name, [written, rest].concat())?
            }
            ("current_setting", [name]) => {
                let name = self.expect(name.clone(), Type::Text, "current_setting")?;
                Expr::new(ExprKind::Setting(Box::new(name)), Type::Text)
            }
            (
                "current_timestamp" | "current_time" | "localtimestamp" | "localtime",
                [
                    Expr {
                        kind: ExprKind::Constant(Datum::Int(digits)),
                        ..
                    },
                ],
            ) => {
                let now = self.call(
                    if name == "current_timestamp" {
                        "now"
                    } else {
                        name
                    },
                    Vec::new(),
                )?;
                let modifier = Modifier::new(now.ty, &[*digits])?;
                modified(now, modifier, Coercion::Explicit)
            }
            ("current_timestamp", []) => self.call("now", Vec::new())?,
            ("version", []) => text_constant(concat!(
                "PostgreSQL 18.0 (aurora-engine ",
                env!("CARGO_PKG_VERSION"),
                ")"
            )),
            (_, [value]) => match Type::named(name) {
                Some(ty)
                    if ty.name() == name
                        && !(ty.is_string()
                            && value.ty == Type::Record
                            && self.views.is_empty())
                        && (ty.category_letter() != "R" || value.ty == Type::Unknown)
                        && (coercion(value.ty, ty).is_some()
                            || resolve_function(name, &[value.ty]).is_err()) =>
                {
                    self.explicit_cast(value.clone(), ty)?
                }
                _ => return Ok(None),
            },
            _ => return self.operator_by_name(name, arguments),
        }))
    }

    /// The labels from one value of an enum to another. Null stands for either end.
    fn enum_range(&mut self, ends: &[Expr]) -> Result<Option<Expr>> {
        let (ends, ty) = self.unify(ends.to_vec(), "enum_range")?;
        let Some(all) = self.construct("enum_range", &ends[..1])? else {
            return Ok(None);
        };
        let mut operands = vec![all.clone()];
        for (end, default) in ends.into_iter().zip([1, i32::MAX]) {
            let position = self.call("array_position", vec![all.clone(), end])?;
            operands.push(Expr::coalesce(
                vec![position, integer_constant(default.into())],
                Type::Int4,
            ));
        }
        Ok(Some(Expr::new(
            ExprKind::Slice(operands, vec![(true, true)]),
            array_of(ty)?,
        )))
    }

    /// The value of a keyword that the parser takes for a column.
    pub(super) fn keyword_value(&mut self, word: &ast::Ident) -> Result<Option<Expr>> {
        match (word.quote_style, name_of(word).as_str()) {
            (None, name @ ("current_schema" | "current_role")) => {
                self.call(name, Vec::new()).map(Some)
            }
            // It is not reserved here, because a stored text may have a column of this name.
            (None, "system_user")
                if !self.is_mysql()
                    && self.column_or_variable(std::slice::from_ref(word)).is_err() =>
            {
                self.call("system_user", Vec::new()).map(Some)
            }
            (None, "default") => syntax_error("DEFAULT is not allowed in this context"),
            _ => Ok(None),
        }
    }

    pub(super) fn set_call_in_output(
        &mut self,
        resolved: &Resolved,
        arguments: Vec<Expr>,
    ) -> Result<Expr> {
        let function = resolved.function;
        if !matches!(
            self.level.clause,
            Clause::Output | Clause::GroupBy | Clause::InsertedRow | Clause::WindowKey
        ) {
            return unsupported(format_args!(
                "a set-returning function in {}",
                self.level.clause.name()
            ));
        }
        if crate::bind::from::table_functions::has_open_columns(resolved) {
            return unsupported(format_args!("a call of {} outside of FROM", function.name));
        }
        let arguments = self.arguments(resolved, arguments)?;
        let arguments = self.with_collated_pattern(function, arguments)?;
        let known = self
            .level
            .set_calls
            .iter()
            .find(|call| call.function == function && call.arguments == arguments);
        let slots = match known {
            Some(call) => call.slots.clone(),
            None => {
                let slots: Vec<_> = (0..function.columns.len().max(1))
                    .map(|_| self.new_slot(function.name))
                    .collect();
                if function.fixed_result().is_none() {
                    self.note_records(slots[0], resolved.result, &arguments);
                }
                self.level
                    .set_calls
                    .push(SetCall::new(function, arguments, slots.clone()));
                slots
            }
        };
        if let [slot] = slots[..] {
            return Ok(Expr::slot(slot, resolved.result));
        }
        let names = function
            .columns
            .iter()
            .map(|(name, _)| (*name).to_owned())
            .collect();
        let fields = slots
            .iter()
            .zip(resolved.columns())
            .map(|(slot, (_, ty))| Expr::slot(*slot, ty))
            .collect();
        Ok(Expr::new(ExprKind::Record(names, fields), Type::Record))
    }

    pub(super) fn function_with_keywords(&mut self, tree: &ast::Expr) -> Result<Expr> {
        use ast::Expr as Tree;
        const PLAIN: ast::CeilFloorKind =
            ast::CeilFloorKind::DateTimeField(ast::DateTimeField::NoDateTime);
        match tree {
            Tree::AtTimeZone {
                timestamp,
                time_zone,
            } => self.call_on("timezone", [&**time_zone, timestamp]),
            Tree::Extract {
                field,
                syntax: ast::ExtractSyntax::From,
                expr,
            } => {
                let field = match field {
                    ast::DateTimeField::Custom(name) => name.value.clone(),
                    _ => field.to_string(),
                };
                let value = self.expr(expr)?;
                self.call("extract", vec![text_constant(&field.to_lowercase()), value])
            }
            Tree::IsJson {
                expr,
                kind,
                unique_keys,
                negated,
            } => {
                let is_unique = *unique_keys == Some(ast::JsonKeyUniqueness::WithUniqueKeys);
                Ok(negated_if(
                    *negated,
                    self.json_test(expr, kind.as_ref(), is_unique)?,
                ))
            }
            Tree::IsNormalized {
                expr,
                form,
                negated,
            } => {
                let mut arguments = vec![self.expr(expr)?];
                arguments.extend(form.iter().map(|form| text_constant(&form.to_string())));
                Ok(negated_if(*negated, self.call("is_normalized", arguments)?))
            }
            Tree::Prefixed { prefix, .. } if prefix.value == "VARIADIC" => {
                syntax_error("VARIADIC can stand only before the last argument of a function")
            }
            Tree::Prefixed { prefix, value } => {
                let operand = self.expr(value)?;
                self.operator(prefix_symbol(prefix), vec![operand])
            }
            Tree::Ceil { expr, field } if *field == PLAIN => self.call_on("ceil", [&**expr]),
            Tree::Floor { expr, field } if *field == PLAIN => self.call_on("floor", [&**expr]),
            Tree::Position { expr, r#in } => self.call_on("position", [&**r#in, expr]),
            Tree::Substring {
                expr,
                substring_from,
                substring_for,
                special: _,
                shorthand,
            } => {
                let mut arguments = self.exprs(
                    [expr]
                        .into_iter()
                        .chain(substring_from)
                        .chain(substring_for)
                        .map(|tree| &**tree),
                )?;
                if substring_from.is_none() && substring_for.is_some() {
                    arguments.insert(1, integer_constant(1));
                }
                self.call(if *shorthand { "substr" } else { "substring" }, arguments)
            }
            Tree::Trim {
                trim_where,
                trim_what,
                expr,
                trim_characters,
            } => {
                let name = match trim_where {
                    Some(ast::TrimWhereField::Leading) => "ltrim",
                    Some(ast::TrimWhereField::Trailing) => "rtrim",
                    Some(ast::TrimWhereField::Both) | None => "btrim",
                };
                self.call_on(
                    name,
                    [&**expr]
                        .into_iter()
                        .chain(trim_what.as_deref())
                        .chain(trim_characters.iter().flatten()),
                )
            }
            Tree::Overlay {
                expr,
                overlay_what,
                overlay_from,
                overlay_for,
            } => self.call_on(
                "overlay",
                [&**expr, overlay_what, overlay_from]
                    .into_iter()
                    .chain(overlay_for.as_deref()),
            ),
            _ => unsupported(format_args!("the expression {:.60}", tree.to_string())),
        }
    }
}
