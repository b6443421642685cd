//! The functions that give one column of a view of statistics. In their bodies, `a` holds the arguments.

use aurora_datum::{Datum, Result};
use aurora_sql_system::client::{Counted, Event, Totals};

use super::call::{Scalar, Set, integer, oid};
use super::monitoring::{live_rows, waits};
use crate::execute::env::Env;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("pg_stat_get_numscans(oid) int8 stable", |env, a| count(env, a, Event::Scan, |_| true)),
    ("pg_stat_get_tuples_returned(oid) int8 stable", |env, a| count(env, a, Event::Read, |_| true)),
    ("pg_stat_get_tuples_fetched(oid) int8 stable", |env, a| count(env, a, Event::Read, |of| matches!(of, Counted::Index(..)))),
    // Pages are not counted for each object.
    ("pg_stat_get_blocks_fetched pg_stat_get_blocks_hit pg_stat_get_db_blocks_fetched pg_stat_get_db_blocks_hit(oid) int8 stable", |_, _| Ok(Datum::Null)),
    ("pg_stat_get_tuples_inserted(oid) int8 stable", |env, a| of_table(env, a, "n_tup_ins")),
    ("pg_stat_get_tuples_updated(oid) int8 stable", |env, a| of_table(env, a, "n_tup_upd")),
    ("pg_stat_get_tuples_deleted(oid) int8 stable", |env, a| of_table(env, a, "n_tup_del")),
    ("pg_stat_get_tuples_hot_updated(oid) int8 stable", |env, a| of_table(env, a, "n_tup_hot_upd")),
    ("pg_stat_get_live_tuples(oid) int8 stable", |env, a| of_table(env, a, "n_live_tup")),
    ("pg_stat_get_dead_tuples(oid) int8 stable", |env, a| of_table(env, a, "n_dead_tup")),
    ("pg_stat_get_mod_since_analyze(oid) int8 stable", |env, a| of_table(env, a, "n_mod_since_analyze")),
    ("pg_stat_get_ins_since_vacuum(oid) int8 stable", |env, a| of_table(env, a, "n_ins_since_vacuum")),
    ("pg_stat_get_last_vacuum_time(oid) timestamptz stable", |env, a| of_table(env, a, "last_vacuum")),
    ("pg_stat_get_vacuum_count(oid) int8 stable", |env, a| of_table(env, a, "vacuum_count")),
    ("pg_stat_get_last_autovacuum_time(oid) timestamptz stable", |env, a| of_table(env, a, "last_autovacuum")),
    ("pg_stat_get_autovacuum_count(oid) int8 stable", |env, a| of_table(env, a, "autovacuum_count")),
    ("pg_stat_get_last_analyze_time(oid) timestamptz stable", |env, a| of_table(env, a, "last_analyze")),
    ("pg_stat_get_analyze_count(oid) int8 stable", |env, a| of_table(env, a, "analyze_count")),
    ("pg_stat_get_last_autoanalyze_time(oid) timestamptz stable", |env, a| of_table(env, a, "last_autoanalyze")),
    ("pg_stat_get_autoanalyze_count(oid) int8 stable", |env, a| of_table(env, a, "autoanalyze_count")),
    ("pg_stat_get_db_numbackends(oid) int4 stable", |env, a| of_database(env, a, "numbackends")),
    ("pg_stat_get_db_xact_commit(oid) int8 stable", |env, a| of_database(env, a, "xact_commit")),
    ("pg_stat_get_db_xact_rollback(oid) int8 stable", |env, a| of_database(env, a, "xact_rollback")),
    ("pg_stat_get_db_tuples_returned(oid) int8 stable", |env, a| of_database(env, a, "tup_returned")),
    ("pg_stat_get_db_tuples_fetched(oid) int8 stable", |env, a| of_database(env, a, "tup_fetched")),
    ("pg_stat_get_db_tuples_inserted(oid) int8 stable", |env, a| of_database(env, a, "tup_inserted")),
    ("pg_stat_get_db_tuples_updated(oid) int8 stable", |env, a| of_database(env, a, "tup_updated")),
    ("pg_stat_get_db_tuples_deleted(oid) int8 stable", |env, a| of_database(env, a, "tup_deleted")),
    ("pg_stat_get_db_conflict_all(oid) int8 stable", |env, a| of_database(env, a, "conflicts")),
    ("pg_stat_get_db_deadlocks(oid) int8 stable", |env, a| of_database(env, a, "deadlocks")),
    ("pg_stat_get_db_sessions(oid) int8 stable", |env, a| of_database(env, a, "sessions")),
    ("pg_stat_get_db_stat_reset_time(oid) timestamptz stable", |env, a| of_database(env, a, "stats_reset")),
    ("pg_stat_get_backend_pid(int4) int4 stable", |env, a| of_connection(env, a, "pid")),
    ("pg_stat_get_backend_dbid(int4) oid stable", |env, a| of_connection(env, a, "datid")),
    ("pg_stat_get_backend_userid(int4) oid stable", |env, a| of_connection(env, a, "usesysid")),
    ("pg_stat_get_backend_activity(int4) text stable", |env, a| of_connection(env, a, "query")),
    ("pg_stat_get_backend_activity_start(int4) timestamptz stable", |env, a| of_connection(env, a, "query_start")),
    ("pg_stat_get_backend_xact_start(int4) timestamptz stable", |env, a| of_connection(env, a, "xact_start")),
    ("pg_stat_get_backend_start(int4) timestamptz stable", |env, a| of_connection(env, a, "backend_start")),
    ("pg_stat_get_backend_client_port(int4) int4 stable", |env, a| of_connection(env, a, "client_port")),
    ("pg_stat_get_backend_wait_event_type(int4) text stable", |env, a| of_connection(env, a, "wait_event_type")),
    ("pg_stat_get_backend_wait_event(int4) text stable", |env, a| of_connection(env, a, "wait_event")),
];

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    // A connection's backend id is its process id.
    ("pg_stat_get_backend_idset() int4 stable", |env, _| Ok(env.run.settings.connections().iter().map(|of| vec![Datum::Int(of.id.into())]).collect())),
];

fn count(
    env: &mut Env<'_, '_>,
    a: &[Datum],
    event: Event,
    applies: fn(&Counted) -> bool,
) -> Result<Datum> {
    let counted = env.directory()?.counted(oid(&a[0])).filter(applies);
    let totals = Totals(env.run.settings.counters());
    Ok(Datum::Int(
        counted.map_or(0, |of| totals.get(of, event)).cast_signed(),
    ))
}

/// The value for an unknown object: no time, and a count of 0.
fn blank(column: &str) -> Datum {
    match column.starts_with("last_") || column == "stats_reset" {
        true => Datum::Null,
        false => Datum::Int(0),
    }
}

fn of_table(env: &mut Env<'_, '_>, a: &[Datum], column: &str) -> Result<Datum> {
    let (directory, env) = (env.directory()?.about(oid(&a[0])), &*env);
    let rows = aurora_sql_system::table_usage(&directory, &|table| match column {
        "n_live_tup" => live_rows(env, table).map(|rows| rows.or(Some(0))),
        _ => Ok(None),
    })?;
    let row = rows.iter().find(|row| oid(&row[0]) == oid(&a[0]));
    Ok(row.map_or_else(
        || blank(column),
        |row| row[aurora_sql_system::position("pg_stat_all_tables", column)].clone(),
    ))
}

fn of_database(env: &mut Env<'_, '_>, a: &[Datum], column: &str) -> Result<Datum> {
    let rows = aurora_sql_system::select(&*env.directory()?, "pg_stat_database", ["datid", column]);
    let row = rows.into_iter().find(|row| oid(&row[0]) == oid(&a[0]));
    Ok(row.map_or_else(|| blank(column), |[_, value]| value))
}

fn of_connection(env: &mut Env<'_, '_>, a: &[Datum], column: &str) -> Result<Datum> {
    let all = env.run.settings.connections();
    let Some(found) = all.iter().find(|of| i64::from(of.id) == integer(&a[0])) else {
        return Ok(Datum::Null);
    };
    let mut row = aurora_sql_system::activity_row(&*env.directory()?, found, &*waits(env)?);
    Ok(row.swap_remove(aurora_sql_system::position("pg_stat_activity", column)))
}
