//! Reads the relations of the catalog.

use std::sync::Arc;

use aurora_datum::{Datum, Function, Result, RowIter};
use aurora_sql_plan::{Expr, Lookup, LookupTest};
use aurora_sql_system::mysql::{FIRST_MYSQL_RELATION, Listing};
use aurora_sql_system::{Directory, Family, Kept, Rows, Sought};

use super::{call, monitoring, procedures, replication, sequences};
use crate::execute::env::{Env, internal};

/// A statement looks up this many values in a relation, and one more for this many tables and views. After that it is
/// cheaper to compute all rows once.
const LOOKUPS_MIN: usize = 64;
const FAMILIES_PER_LOOKUP: usize = 8;

/// The classes of errors about a subquery's rows, a value, a schema's name and another object's.
const VALUE_FAULTS: [&str; 4] = ["21", "22", "3F", "42"];

fn owned(rows: Rows) -> RowIter {
    Box::new(rows.into_iter().map(Ok))
}

/// All rows of a relation, or with arguments those of a SHOW.
pub(super) fn all(env: &mut Env<'_, '_>, number: usize, arguments: &[Datum]) -> Result<RowIter> {
    if !arguments.is_empty() {
        return shown(env, number, arguments).map(owned);
    }
    let kept = kept(env, number)?;
    Ok(Box::new(
        (0..kept.rows.len()).map(move |at| Ok(kept.rows[at].clone())),
    ))
}

/// The rows of a relation that may pass a test.
pub(in crate::execute) fn look_up<'p>(
    env: &mut Env<'_, 'p>,
    (function, number): (&Function, usize),
    Lookup { column, test }: Lookup,
    value: &'p Expr,
) -> Result<RowIter> {
    let sought = match env.value(value) {
        // Another condition may guard the one that has this value, and the error is then never raised.
        Err(error) if VALUE_FAULTS.contains(&&error.state().0[..2]) => None,
        value => Sought::new(test, &value?),
    };
    let Some(sought) = sought else {
        return all(env, number, &[]);
    };
    let directory = env.directory()?;
    if function.name == "pg_type"
        && let Some(rows) = aurora_sql_system::find_types(&directory, number, column, &sought)?
    {
        return Ok(owned(rows));
    }
    let inventory = &directory.inventory;
    let lookups = env.caches.catalog.lookups.entry(number).or_default();
    *lookups += sought.weight(inventory);
    if *lookups <= LOOKUPS_MIN + inventory.count() / FAMILIES_PER_LOOKUP
        && let Some(kind) = aurora_sql_system::key_kind(function, column)
        && let Some(families) = sought.families(inventory, kind)
    {
        let mut rows = match number < FIRST_MYSQL_RELATION {
            true => computed(env, number, &directory.among(families))?,
            false => mysql_rows(env, number, &[], Some((&families, &sought)))?,
        };
        rows.retain(|row| sought.admits(&row[column]));
        return Ok(owned(rows));
    }
    let kept = kept(env, number)?;
    let found = kept.find(column, &sought).into_iter();
    Ok(Box::new(found.map(move |at| Ok(kept.rows[at].clone()))))
}

/// All rows of a relation of `pg_catalog`.
pub(super) fn named(env: &mut Env<'_, '_>, name: &str) -> Result<Arc<Kept>> {
    let function = aurora_sql_system::relation(aurora_sql_catalog::PG_CATALOG, name);
    let number = function.and_then(aurora_sql_system::relation_number);
    kept(env, number.ok_or_else(|| internal("a view is missing"))?)
}

/// A subquery may read a relation once for each row.
fn kept(env: &mut Env<'_, '_>, number: usize) -> Result<Arc<Kept>> {
    if let Some(kept) = env.caches.catalog.relations.get(&number) {
        return Ok(kept.clone());
    }
    let directory = env.directory()?;
    let kept =
        aurora_sql_system::kept_rows(number, &directory, || match number < FIRST_MYSQL_RELATION {
            true => computed(env, number, &directory),
            false => mysql_rows(env, number, &[], None),
        })?;
    env.caches.catalog.relations.insert(number, kept.clone());
    Ok(kept)
}

/// The rows about the families that a directory lists, with what only a running statement can know.
fn computed(env: &mut Env<'_, '_>, number: usize, directory: &Directory) -> Result<Rows> {
    aurora_sql_system::rows_of(number, directory, |relation, rows| {
        match relation {
            "pg_proc" => rows.extend(procedures::installed(directory).map(|of| of.row(directory))),
            "pg_depend"
                if directory
                    .objects
                    .extensions(directory.database())
                    .next()
                    .is_some() =>
            {
                rows.extend(
                    procedures::ALL
                        .iter()
                        .filter_map(|of| of.membership(directory)),
                )
            }
            "pg_sequences" => sequences::add_last_values(env, directory, rows)?,
            "pg_class" => monitoring::add_pages(env, directory, rows)?,
            "pg_locks" => *rows = monitoring::waits(env)?.rows(directory),
            "pg_stat_activity" => {
                *rows = aurora_sql_system::activity_rows(directory, &*monitoring::waits(env)?)
            }
            "pg_stat_wal_receiver" => *rows = monitoring::receiver_rows(env)?,
            "pg_stat_replication" => {
                *rows = monitoring::replica_rows(env)?;
                rows.extend(replication::sender_rows(env)?);
            }
            "pg_replication_slots" => *rows = env.slots()?.view_rows()?,
            "pg_stat_replication_slots" => {
                *rows = env.slots()?.view_rows()?;
                rows.iter_mut().for_each(|row| row.truncate(1));
            }
            "pg_stat_all_tables" | "pg_stat_user_tables" => {
                let env = &*env;
                rows.extend(aurora_sql_system::table_usage(directory, &|table| {
                    monitoring::live_rows(env, table)
                })?);
            }
            "view_routine_usage" | "check_constraint_routine_usage" => {
                let (catalog, path) = (env.catalog()?, &env.run.settings.path);
                let find = env
                    .run
                    .statement
                    .needs
                    .call_finder
                    .ok_or_else(|| internal("the plan cannot look for calls"))?;
                *rows = aurora_sql_system::call_rows(
                    directory,
                    relation,
                    &procedures::ALL,
                    &|caller| find(&catalog, path, caller),
                )?;
            }
            _ if aurora_sql_system::shows_subscriptions(directory, relation) => {
                let db = env.run.transaction()?.database();
                let state =
                    aurora_session::block(env.waiter, |interrupt| db.replication_state(interrupt));
                *rows = aurora_sql_system::subscription_rows(
                    directory,
                    relation,
                    &env.waiter.finish(state)?,
                );
            }
            "pg_aggregate" => rows.extend(procedures::aggregate_rows(directory)),
            "routines" | "parameters" | "routine_privileges" | "role_routine_grants" => {
                let all = procedures::installed(directory);
                rows.extend(
                    all.flat_map(|of| aurora_sql_system::routine_rows(directory, relation, of)),
                );
                rows.extend(
                    directory
                        .routines()
                        .flat_map(|of| aurora_sql_system::defined_routine_rows(relation, of)),
                );
            }
            _ => {}
        }
        Ok(())
    })
}

fn shown(env: &mut Env<'_, '_>, number: usize, arguments: &[Datum]) -> Result<Rows> {
    let pattern = arguments.get(2).filter(|of| !of.is_null());
    let pattern = pattern.filter(|_| aurora_sql_system::mysql::lists_tables(number));
    let Some(sought) = pattern.and_then(|pattern| Sought::new(LookupTest::Like, pattern)) else {
        return mysql_rows(env, number, arguments, None);
    };
    let families = sought.families(&env.directory()?.inventory, aurora_sql_system::KeyKind::Own);
    mysql_rows(
        env,
        number,
        arguments,
        families.as_deref().zip(Some(&sought)),
    )
}

/// The rows of a relation of MySQL's built-in databases, or with arguments those of a SHOW.
fn mysql_rows(
    env: &mut Env<'_, '_>,
    number: usize,
    arguments: &[Datum],
    among: Option<(&[Arc<Family>], &Sought)>,
) -> Result<Rows> {
    let objects = env.objects()?;
    let env = &*env;
    let given = |at: usize| arguments.get(at).filter(|argument| !argument.is_null());
    let listing = Listing {
        catalog: &env.catalog()?,
        objects,
        settings: &env.run.settings,
        db: env.run.transaction()?.database(),
        host: env.waiter.host,
        database: given(0).map(call::text),
        name: given(1).map(call::text),
        among,
        wants_sizes: !arguments.is_empty() || !env.run.statement.needs.skips_table_sizes,
        locks: &|| monitoring::read_locks(env),
    };
    aurora_sql_system::mysql::rows_of(number, &listing, given(2))
}
