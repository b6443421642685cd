//! The functions that describe functions. In their bodies, `a` holds the arguments.

use std::sync::LazyLock;

use aurora_datum::{Datum, Result, SqlState, built_in_functions, quoted};
use aurora_sql_catalog::routines::Callee;
use aurora_sql_syntax::error::fail;
use aurora_sql_system::{Defined, Directory, Procedure, Rows, procedures};

use super::call::{Scalar, oid, optional};
use crate::execute::env::Env;

const AGGREGATE_COLUMNS: usize = 22;

pub(super) static ALL: LazyLock<Vec<Procedure>> =
    LazyLock::new(|| procedures(built_in_functions().iter().chain(super::FUNCTIONS.iter())));

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("pg_function_is_visible(oid) bool stable", |env, a| {
        let d = env.directory()?;
        let defined = d.routine(oid(&a[0])).map(|of| of.is_visible());
        Ok(defined.or_else(|| Some(find(&a[0])?.is_visible(&d))).map_or(Datum::Null, Datum::Bool))
    }),
    ("pg_get_function_arguments(oid) text stable",
        |env, a| described(env, &a[0], &|of| Some(of.arguments_text(true)), Procedure::arguments_text)),
    ("pg_get_function_identity_arguments(oid) text stable",
        |env, a| described(env, &a[0], &|of| Some(of.arguments_text(false)), Procedure::arguments_text)),
    ("pg_get_function_result(oid) text stable", |env, a| described(env, &a[0], &|of| of.result_text(), Procedure::result_text)),
    ("pg_get_function_sqlbody(oid) text stable", |env, a| Ok(optional(env.directory()?.routine(oid(&a[0])).and_then(|of| of.unquoted_body())))),
    ("pg_get_function_arg_default(oid, int4) text stable", |env, a| {
        let (d, position) = (env.directory()?, (oid(&a[1]) as usize).wrapping_sub(1));
        Ok(optional(d.routine(oid(&a[0])).and_then(|of| of.default_text(of.routine.parameters.get(position)?))))
    }),
    ("pg_get_functiondef(oid) text stable", |env, a| {
        let (d, aggregate) = (env.directory()?, |name: &str| fail(SqlState::WRONG_OBJECT_TYPE, format!("\"{name}\" is an aggregate function")));
        match (d.routine(oid(&a[0])), find(&a[0])) {
            (Some(of), _) if of.routine.aggregation.is_some() => aggregate(&of.object.name.name),
            (Some(of), _) => Ok(Datum::text(of.definition())),
            (_, Some(of)) if of.is_aggregate() => aggregate(of.name),
            (_, built_in) => Ok(optional(built_in.map(|of| of.definition(&d)))),
        }
    }),
];

/// A text about a user's routine or a built-in function.
fn described(
    env: &mut Env<'_, '_>,
    argument: &Datum,
    defined: &dyn Fn(Defined<'_>) -> Option<String>,
    built_in: fn(&Procedure) -> String,
) -> Result<Datum> {
    let d = env.directory()?;
    if let Some(object) = d.objects.get(oid(argument)) {
        aurora_sql_system::check_object_for_dump(&env.run.settings, object)?;
    }
    Ok(optional(
        d.routine(oid(argument))
            .map_or_else(|| find(argument).map(built_in), defined),
    ))
}

pub(super) fn find(argument: &Datum) -> Option<&'static Procedure> {
    ALL.iter().find(|of| of.oid == oid(argument))
}

/// The functions that a database has.
pub(super) fn installed(d: &Directory) -> impl Iterator<Item = &'static Procedure> {
    ALL.iter().filter(move |of| of.schema(d).is_some())
}

/// The rows of `pg_aggregate`.
pub(super) fn aggregate_rows(d: &Directory) -> Rows {
    let all: Vec<_> = installed(d).filter(|of| of.is_aggregate()).collect();
    let rows = all.iter().map(|own| {
        let name = match all.iter().filter(|of| of.name == own.name).count() {
            1 => own.name.to_owned(),
            _ => own.qualified_name(d),
        };
        let (kind, direct_arguments) = match own.name {
            "mode" => ("o", 0),
            "percentile_cont" | "percentile_disc" => ("o", 1),
            _ => ("n", 0),
        };
        let mut row = vec![
            Datum::label(own.oid.into(), name),
            Datum::text(kind),
            Datum::Int(direct_arguments),
        ];
        row.resize(AGGREGATE_COLUMNS, Datum::Null);
        row
    });
    rows.chain(d.routines().filter_map(defined_aggregate_row))
        .collect()
}

#[rustfmt::skip]
fn defined_aggregate_row(of: Defined<'_>) -> Option<Vec<Datum>> {
    let parts = of.routine.aggregation.as_ref()?;
    let named = |callee: Option<&Callee>| match callee {
        Some(Callee::Routine(oid)) => Datum::label((*oid).into(), of.d.routine(*oid).map(|of| of.name()).unwrap_or_default()),
        Some(Callee::BuiltIn(name)) => Datum::label(ALL.iter().find(|of| of.name == name).map_or(0, |of| of.oid.into()), quoted(name)),
        None => Datum::label(0, "-".to_owned()),
    };
    let (none, zero, read_only) = (|| named(None), || Datum::Int(0), || Datum::text("r"));
    let row: [Datum; AGGREGATE_COLUMNS] = [
        Datum::label(of.object.oid.into(), of.name()), Datum::text("n"), zero(), named(Some(&parts.transition)), named(parts.finish.as_ref()),
        named(parts.combine.as_ref()), none(), none(), none(), none(), none(), Datum::Bool(parts.finish_takes_arguments), Datum::Bool(false),
        read_only(), read_only(), zero(), Datum::Int(of.type_oid(parts.state).into()), zero(), zero(), zero(), optional(parts.initial.clone()),
        Datum::Null,
    ];
    Some(row.into())
}
