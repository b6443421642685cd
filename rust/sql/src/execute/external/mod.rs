//! The functions that need the database or the session, and not only their arguments.
//!
//! | module | contents |
//! |---|---|
//! | `call` | what the functions share |
//! | `procedures` | names and definitions of functions |
//! | `reflection` | names and definitions of objects |
//! | `introspection` | sizes, default privileges, and the objects that cannot exist here |
//! | `privileges` | what a role may do |
//! | `sequences` | `nextval` and its relatives |
//! | `session` | settings, advisory locks and signals to connections |
//! | `mysql` | `LAST_INSERT_ID`, `GET_LOCK` and their relatives |
//! | `cluster` | replicas, snapshots, backtrack and failover |

mod call;
mod cluster;
mod introspection;
mod mysql;
mod privileges;
mod procedures;
mod reflection;
mod sequences;
mod session;

use std::sync::{Arc, LazyLock};

use aurora_datum::{Body, Datum, Function, Resolved, Result, RowIter, Type, resolve_among};

pub use cluster::target_of;

use super::env::{Env, internal};
use crate::error::OrSql;
use crate::system::mysql::{FIRST_MYSQL_RELATION, Listing};
use crate::system::{self, FIRST_RELATION};
use call::{Scalar, Set};

const SCALARS: [&[(&str, Scalar)]; 8] = [
    session::FUNCTIONS,
    privileges::FUNCTIONS,
    reflection::FUNCTIONS,
    introspection::FUNCTIONS,
    procedures::FUNCTIONS,
    sequences::FUNCTIONS,
    cluster::FUNCTIONS,
    mysql::FUNCTIONS,
];
const SETS: [&[(&str, Set)]; 3] = [introspection::SETS, sequences::SETS, cluster::SETS];

/// Sorted by name.
static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    let mut functions = Vec::new();
    for (number, (signature, _)) in SCALARS.into_iter().flatten().enumerate() {
        Function::declare(signature, Body::External(number), &mut functions);
    }
    for (number, (signature, _)) in SETS.into_iter().flatten().enumerate() {
        Function::declare(signature, Body::ExternalSet(number), &mut functions);
    }
    functions.sort_by_key(|function| function.name);
    functions
});

/// Resolves a call, if one of these functions has its name.
pub fn resolve_external(name: &str, arguments: &[Type]) -> Option<Result<Resolved>> {
    let rest = &FUNCTIONS[FUNCTIONS.partition_point(|function| function.name < name)..];
    let overloads = &rest[..rest.partition_point(|function| function.name == name)];
    (!overloads.is_empty()).then(|| resolve_among(overloads, name, arguments))
}

pub(super) fn value(env: &mut Env<'_, '_>, number: usize, arguments: &[Datum]) -> Result<Datum> {
    let (_, body) = SCALARS
        .into_iter()
        .flatten()
        .nth(number)
        .ok_or_else(|| internal("a function has no code"))?;
    body(env, arguments)
}

pub(super) fn rows(env: &mut Env<'_, '_>, number: usize, arguments: &[Datum]) -> Result<RowIter> {
    if let Some((_, body)) = SETS.into_iter().flatten().nth(number) {
        return Ok(Box::new(body(env, arguments)?.into_iter().map(Ok)));
    }
    if number < FIRST_RELATION {
        return Err(internal("a function has no code"));
    }
    if !arguments.is_empty() {
        return Ok(Box::new(
            mysql_rows(env, number, arguments)?.into_iter().map(Ok),
        ));
    }
    // A subquery may read a relation once for each row.
    let rows = match env.caches.catalog.relations.get(&number) {
        Some(rows) => rows.clone(),
        None => {
            let rows = Arc::new(match number < FIRST_MYSQL_RELATION {
                true => system::rows_of(number, &*env.directory()?, |name, rows| {
                    complete(env, name, rows)
                })?,
                false => mysql_rows(env, number, &[])?,
            });
            env.caches.catalog.relations.insert(number, rows.clone());
            rows
        }
    };
    Ok(Box::new(
        (0..rows.len()).map(move |at| Ok(rows[at].clone())),
    ))
}

/// The rows of a relation of MySQL's `information_schema`, or with arguments those of a SHOW.
fn mysql_rows(env: &mut Env<'_, '_>, number: usize, arguments: &[Datum]) -> Result<system::Rows> {
    let (objects, txn, waiter) = (env.objects()?, env.run.transaction()?, env.waiter);
    let given = |at: usize| arguments.get(at).filter(|argument| !argument.is_null());
    let listing = Listing {
        catalog: &env.catalog()?,
        objects,
        settings: &env.run.settings,
        database: given(0).map(call::text),
        name: given(1).map(call::text),
        next_number: &|table| {
            txn.step(waiter, |engine, _| engine.peek_number(table))
                .or_sql()
        },
    };
    system::mysql::rows_of(number, &listing, given(2))
}

/// Adds to the rows of a relation of the catalog what only a running statement can know.
fn complete(env: &mut Env<'_, '_>, relation: &str, rows: &mut system::Rows) -> Result<()> {
    match relation {
        "pg_proc" => rows.extend(procedures::ALL.iter().map(system::Procedure::row)),
        "pg_sequences" => sequences::add_last_values(env, rows)?,
        _ => {}
    }
    Ok(())
}
