//! The functions that need the database or the session, and not only their arguments.
//!
//! | module | contents |
//! |---|---|
//! | `call` | what the functions share |
//! | `procedures` | names and definitions of functions |
//! | `reflection` | names and definitions of objects |
//! | `object_names`, `addresses`, `named_addresses` | `regclass` and its relatives, and the objects that `pg_depend` names |
//! | `properties` | the properties of relations, indexes and types |
//! | `input` | whether a text is a value of a type |
//! | `monitoring` | locks, counters, replicas and addresses |
//! | `directories` | temporary files, and the directories that are always empty |
//! | `statistics` | single values about tables, databases and connections |
//! | `views` | the functions behind the catalog's views |
//! | `relations` | the rows of the catalog's relations |
//! | `introspection` | sizes, default privileges, and the objects that cannot exist here |
//! | `privileges`, `access` | what a role may do |
//! | `partitions` | the trees, keys and bounds of partitioned tables |
//! | `sequences` | `nextval` and its relatives |
//! | `session` | settings, advisory locks and signals to connections |
//! | `transactions` | transaction IDs |
//! | `cursors` | WHERE CURRENT OF |
//! | `mysql` | `LAST_INSERT_ID`, `GET_LOCK` and their relatives |
//! | `queries` | runs the queries that functions get as text |
//! | `tablefunc` | `crosstab` and `connectby` |
//! | `text_search` | configurations, dictionaries and `ts_stat` |
//! | `relevance` | the value of `MATCH ... AGAINST` |
//! | `user_variables` | MySQL's `@name`, where it changes within a statement |
//! | `replication` | slots, their changes, and publications |
//! | `cluster` | snapshots, backtrack and failover |
//! | `topology` | the instances, and which of them is the writer |

mod access;
mod addresses;
mod call;
mod cluster;
mod cursors;
mod directories;
mod input;
mod introspection;
mod monitoring;
mod mysql;
mod named_addresses;
mod object_names;
mod partitions;
mod privileges;
mod procedures;
mod properties;
mod queries;
mod reflection;
mod relations;
mod relevance;
mod replication;
mod sequences;
mod session;
mod statistics;
mod tablefunc;
mod text_search;
mod topology;
mod transactions;
mod user_variables;
mod views;

use std::sync::LazyLock;

use aurora_datum::{Body, Datum, Function, Result, RowIter};
use aurora_sql_system::FIRST_RELATION;

pub use cluster::target_of;
pub use object_names::with_present_names;
pub(super) use relations::look_up;

use super::env::{Env, internal};
use call::{Scalar, Set};

const SCALARS: [&[(&str, Scalar)]; 24] = [
    input::FUNCTIONS,
    replication::FUNCTIONS,
    session::FUNCTIONS,
    privileges::FUNCTIONS,
    partitions::FUNCTIONS,
    reflection::FUNCTIONS,
    introspection::FUNCTIONS,
    procedures::FUNCTIONS,
    sequences::FUNCTIONS,
    cluster::FUNCTIONS,
    cursors::FUNCTIONS,
    transactions::FUNCTIONS,
    mysql::FUNCTIONS,
    text_search::FUNCTIONS,
    relevance::FUNCTIONS,
    user_variables::FUNCTIONS,
    object_names::FUNCTIONS,
    addresses::FUNCTIONS,
    properties::FUNCTIONS,
    statistics::FUNCTIONS,
    access::INQUIRIES,
    access::FUNCTIONS,
    monitoring::FUNCTIONS,
    topology::FUNCTIONS,
];
const SETS: [&[(&str, Set)]; 17] = [
    input::SETS,
    replication::SETS,
    access::SETS,
    statistics::SETS,
    directories::SETS,
    addresses::SETS,
    named_addresses::SETS,
    topology::SETS,
    views::SETS,
    views::VIEWS,
    partitions::SETS,
    introspection::SETS,
    session::SETS,
    sequences::SETS,
    cluster::SETS,
    text_search::SETS,
    tablefunc::SETS,
];

/// Sorted by name.
pub(super) static FUNCTIONS: LazyLock<Vec<Function>> = LazyLock::new(|| {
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
    relations::all(env, number, arguments)
}
