//! The functions that describe functions. In their bodies, `a` holds the arguments.

use std::sync::LazyLock;

use aurora_datum::{Datum, Result, SqlState, built_in_functions, quoted};

use super::call::{Scalar, oid, optional, text};
use crate::catalog::PG_CATALOG;
use crate::error::fail;
use crate::syntax::split_names;
use crate::system::{Directory, Procedure, procedures};

pub(super) static ALL: LazyLock<Vec<Procedure>> =
    LazyLock::new(|| procedures(built_in_functions().iter().chain(super::FUNCTIONS.iter())));

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("regproc(oid) regproc stable", |env, a| Ok(by_oid(&*env.directory()?, oid(&a[0])))),
    ("regproc(text) regproc stable", |env, a| by_name(&*env.directory()?, text(&a[0]))),
    ("to_regproc(text) regproc stable", |env, a| Ok(by_name(&*env.directory()?, text(&a[0])).unwrap_or_default())),
    ("pg_function_is_visible(oid) bool stable", |env, a| {
        let d = env.directory()?;
        Ok(find(&a[0]).map_or(Datum::Null, |of| Datum::Bool(of.is_visible(&d))))
    }),
    ("pg_get_function_arguments pg_get_function_identity_arguments(oid) text stable",
        |_, a| Ok(optional(find(&a[0]).map(Procedure::arguments_text)))),
    ("pg_get_function_result(oid) text stable", |_, a| Ok(optional(find(&a[0]).map(Procedure::result_text)))),
];

fn find(argument: &Datum) -> Option<&'static Procedure> {
    ALL.iter().find(|of| of.oid == oid(argument))
}

/// The functions that a database has.
pub(super) fn installed(d: &Directory) -> impl Iterator<Item = &'static Procedure> {
    ALL.iter().filter(move |of| of.schema(d).is_some())
}

/// As in PostgreSQL, a name with overloads is shown with its schema.
fn by_oid(d: &Directory, oid: u32) -> Datum {
    let is_only = |own: &Procedure| {
        ALL.iter()
            .filter(|of| of.name == own.name && of.is_visible(d))
            .map(|of| of.oid)
            .eq([oid])
    };
    let shown = match installed(d).find(|of| of.oid == oid) {
        Some(of) if is_only(of) => quoted(of.name),
        Some(of) => format!(
            "{}.{}",
            quoted(of.schema(d).unwrap_or(PG_CATALOG)),
            quoted(of.name)
        ),
        None if oid == 0 => "-".to_owned(),
        None => oid.to_string(),
    };
    Datum::label(oid.into(), shown)
}

fn by_name(d: &Directory, written: &str) -> Result<Datum> {
    if let Some(oid) = written.parse().ok().or((written == "-").then_some(0)) {
        return Ok(by_oid(d, oid));
    }
    let parts = split_names(written, '.').unwrap_or_default();
    let mut found = ALL.iter().filter(|of| match &parts[..] {
        [name] => of.name == name && of.is_visible(d),
        [schema, name] => of.name == name && of.schema(d) == Some(schema.as_str()),
        _ => false,
    });
    match (found.next(), found.next()) {
        (Some(of), None) => Ok(by_oid(d, of.oid)),
        (Some(_), _) => fail(
            SqlState::AMBIGUOUS_FUNCTION,
            format!("more than one function is named \"{written}\""),
        ),
        _ => fail(
            SqlState::UNDEFINED_FUNCTION,
            format!("function \"{written}\" does not exist"),
        ),
    }
}
