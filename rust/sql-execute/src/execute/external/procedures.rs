//! The functions that describe functions. In their bodies, `a` holds the arguments.

use std::sync::LazyLock;

use aurora_datum::{Datum, Result, SqlState, built_in_functions, quoted};

use super::call::{Scalar, oid, optional, text};
use crate::catalog::PG_CATALOG;
use crate::error::fail;
use crate::syntax::split_names;
use crate::system::{Procedure, procedures};

pub(super) static ALL: LazyLock<Vec<Procedure>> =
    LazyLock::new(|| procedures(built_in_functions().iter().chain(super::FUNCTIONS.iter())));

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("regproc(oid) regproc stable", |_, a| Ok(by_oid(oid(&a[0])))),
    ("regproc(text) regproc stable", |_, a| by_name(text(&a[0]))),
    ("to_regproc(text) regproc stable", |_, a| Ok(by_name(text(&a[0])).unwrap_or_default())),
    // All functions are in `pg_catalog`, which is always searched.
    ("pg_function_is_visible(oid) bool stable", |_, a| Ok(find(&a[0]).map_or(Datum::Null, |_| Datum::Bool(true)))),
    ("pg_get_function_arguments pg_get_function_identity_arguments(oid) text stable",
        |_, a| Ok(optional(find(&a[0]).map(Procedure::arguments_text)))),
    ("pg_get_function_result(oid) text stable", |_, a| Ok(optional(find(&a[0]).map(Procedure::result_text)))),
];

fn find(argument: &Datum) -> Option<&'static Procedure> {
    ALL.iter().find(|of| of.oid == oid(argument))
}

fn names() -> impl Iterator<Item = (u32, &'static str)> {
    ALL.iter().map(|of| (of.oid, of.name))
}

/// As in PostgreSQL, a name with overloads is shown with its schema.
fn by_oid(oid: u32) -> Datum {
    let shown = match names().find(|of| of.0 == oid) {
        Some((_, name)) if names().filter(|of| of.1 == name).count() > 1 => {
            format!("{PG_CATALOG}.{}", quoted(name))
        }
        Some((_, name)) => quoted(name),
        None if oid == 0 => "-".to_owned(),
        None => oid.to_string(),
    };
    Datum::label(oid.into(), shown)
}

fn by_name(written: &str) -> Result<Datum> {
    if let Some(oid) = written.parse().ok().or((written == "-").then_some(0)) {
        return Ok(by_oid(oid));
    }
    let parts = split_names(written, '.').unwrap_or_default();
    let name = match &parts[..] {
        [name] => name.as_str(),
        [schema, name] if schema == PG_CATALOG => name.as_str(),
        _ => "",
    };
    let mut found = names().filter(|of| of.1 == name);
    match (found.next(), found.next()) {
        (Some((oid, _)), None) => Ok(by_oid(oid)),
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
