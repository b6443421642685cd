//! The functions that describe functions. In their bodies, `a` holds the arguments.

use std::sync::LazyLock;

use aurora_datum::{Datum, SqlState, built_in_functions};

use super::call::{Scalar, oid, optional};
use crate::error::fail;
use crate::system::{Directory, Procedure, Rows, procedures};

pub(super) static ALL: LazyLock<Vec<Procedure>> =
    LazyLock::new(|| procedures(built_in_functions().iter().chain(super::FUNCTIONS.iter())));

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("pg_function_is_visible(oid) bool stable", |env, a| {
        let d = env.directory()?;
        Ok(find(&a[0]).map_or(Datum::Null, |of| Datum::Bool(of.is_visible(&d))))
    }),
    ("pg_get_function_arguments pg_get_function_identity_arguments(oid) text stable",
        |_, a| Ok(optional(find(&a[0]).map(Procedure::arguments_text)))),
    ("pg_get_functiondef(oid) text stable", |env, a| match find(&a[0]) {
        Some(of) if of.is_aggregate() => fail(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is an aggregate function", of.name)),
        Some(of) => Ok(Datum::text(of.definition(&*env.directory()?))),
        None => Ok(Datum::Null),
    }),
    ("pg_get_function_result(oid) text stable", |_, a| Ok(optional(find(&a[0]).map(Procedure::result_text)))),
];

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
        vec![
            Datum::label(own.oid.into(), name),
            Datum::text(kind),
            Datum::Int(direct_arguments),
        ]
    });
    rows.collect()
}
