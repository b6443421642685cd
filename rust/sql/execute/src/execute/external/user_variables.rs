//! Reads and assigns MySQL's user variables while a statement runs.

use aurora_datum::{Body, Datum, Result, mysql_function};
use aurora_sql_catalog::mysql::Collation;
use aurora_sql_system::settings::SystemVariable;

use super::call::{Scalar, text};
use super::session::session;
use crate::execute::env::Env;

/// A variable may get a value of another type at any row, so each read converts to the type that the plan expects.
#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("user_variable_integer(text) int8 volatile", |env, a| number(env, &a[0], "_integer")),
    ("user_variable_decimal(text) numeric volatile", |env, a| number(env, &a[0], "_decimal")),
    ("user_variable_double(text) float8 volatile", |env, a| number(env, &a[0], "_double")),
    ("user_variable_text(text) text volatile", |env, a| Ok(as_text(env, &read(env, &a[0])?))),
    ("user_variable_bytes(text) bytea volatile", |env, a| Ok(match read(env, &a[0])? {
        value @ (Datum::Null | Datum::Bytes(_)) => value,
        other => Datum::Bytes(text(&as_text(env, &other)).as_bytes().into()),
    })),
    // The second argument is the value from the statement's start.
    ("current_system_variable(text, int8) int8 volatile nulls", system_variable),
    ("current_system_variable(text, text) text volatile nulls", system_variable),
    ("assign_user_variable(text, int8, text) int8 volatile nulls", assign),
    ("assign_user_variable(text, numeric, text) numeric volatile nulls", assign),
    ("assign_user_variable(text, float8, text) float8 volatile nulls", assign),
    ("assign_user_variable(text, text, text) text volatile nulls", assign),
    ("assign_user_variable(text, bytea, text) bytea volatile nulls", assign),
];

fn read(env: &Env<'_, '_>, name: &Datum) -> Result<Datum> {
    let state = session(env, "a user variable")?.mysql.lock();
    Ok(state
        .user_variables
        .get(text(name))
        .map_or(Datum::Null, |(value, ..)| value.clone()))
}

fn system_variable(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let variable = SystemVariable::named(text(&a[0]))?;
    let state = session(env, "a system variable")?.mysql.lock();
    let set = state.set_by_programs.get(variable.name);
    let value = set.map(|text| variable.typed(text.clone()).0);
    // A number beyond the range of a `BIGINT` does not have the type that the plan expects.
    Ok(value
        .filter(|of| !matches!(of, Datum::Numeric(_)))
        .unwrap_or_else(|| a[1].clone()))
}

fn as_text(env: &Env<'_, '_>, value: &Datum) -> Datum {
    value
        .to_mysql_text(0, &env.run.context)
        .map_or(Datum::Null, Datum::text)
}

fn number(env: &Env<'_, '_>, name: &Datum, conversion: &str) -> Result<Datum> {
    let Some(Body::Scalar(convert)) = mysql_function(conversion).map(|of| of.body) else {
        unreachable!("the conversion is declared");
    };
    match read(env, name)? {
        Datum::Null => Ok(Datum::Null),
        value => convert(&env.run.context, &[value]),
    }
}

/// The last argument names the collation of a text.
fn assign(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let collation = match a[1] {
        Datum::Text(_) => Collation::named(text(&a[2])).unwrap_or_default(),
        _ => Collation::BINARY,
    };
    let mut state = session(env, "a user variable")?.mysql.lock();
    state.assign(vec![(text(&a[0]), (a[1].clone(), collation))])?;
    Ok(a[1].clone())
}
