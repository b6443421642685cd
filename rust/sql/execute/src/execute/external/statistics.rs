//! The functions that give one column of a view of statistics. In their bodies, `a` holds the arguments.

use aurora_datum::{Datum, Result, SqlState};
use aurora_sql_syntax::error::fail;
use aurora_sql_system::client::{Counted, Event, Totals};
use aurora_sql_system::settings::Settings;
use aurora_sql_system::{columns_of, select};

use super::call::{Scalar, Set, integer, oid, text};
use super::monitoring::{inet_of, live_rows, waits};
use crate::execute::env::Env;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("pg_stat_get_numscans(oid) int8 stable", |env, a| count(env, a, Settings::totals, |all, of| all.get(of, Event::Scan))),
    ("pg_stat_get_tuples_returned(oid) int8 stable", |env, a| count(env, a, Settings::totals, |all, of| all.get(of, Event::Read))),
    ("pg_stat_get_tuples_fetched(oid) int8 stable", |env, a| count(env, a, Settings::totals, fetched_rows)),
    ("pg_stat_get_blocks_fetched(oid) int8 stable", |env, a| count(env, a, Settings::totals, all_pages)),
    ("pg_stat_get_blocks_hit(oid) int8 stable", |env, a| count(env, a, Settings::totals, |all, of| all.pages(of, Event::PageHit))),
    ("pg_stat_get_xact_numscans(oid) int8 volatile", |env, a| pending(env, a, |all, of| all.get(of, Event::Scan))),
    ("pg_stat_get_xact_tuples_returned(oid) int8 volatile", |env, a| pending(env, a, |all, of| all.get(of, Event::Read))),
    ("pg_stat_get_xact_tuples_fetched(oid) int8 volatile", |env, a| pending(env, a, fetched_rows)),
    ("pg_stat_get_xact_tuples_inserted(oid) int8 volatile", |env, a| pending(env, a, |all, of| all.get(of, Event::Insert))),
    ("pg_stat_get_xact_tuples_updated(oid) int8 volatile", |env, a| pending(env, a, |all, of| all.get(of, Event::Update))),
    ("pg_stat_get_xact_tuples_deleted(oid) int8 volatile", |env, a| pending(env, a, |all, of| all.get(of, Event::Delete))),
    ("pg_stat_get_xact_blocks_fetched(oid) int8 volatile", |env, a| pending(env, a, all_pages)),
    ("pg_stat_get_xact_blocks_hit(oid) int8 volatile", |env, a| pending(env, a, |all, of| all.pages(of, Event::PageHit))),
    ("pg_stat_get_xact_tuples_hot_updated(oid) int8 volatile", |env, a| of_row(env, a, "pg_stat_xact_all_tables", "n_tup_hot_upd")),
    ("pg_stat_get_xact_tuples_newpage_updated(oid) int8 volatile", |env, a| of_row(env, a, "pg_stat_xact_all_tables", "n_tup_newpage_upd")),
    ("pg_stat_get_lastscan(oid) timestamptz stable", |env, a| Ok(match count(env, a, Settings::totals, |all, of| all.scan_time(of))? {
        Datum::Int(us @ 1..) => Datum::TimestampTz(us),
        _ => Datum::Null,
    })),
    // Calls are not counted, as in PostgreSQL without `track_functions`, and no statistics are cached.
    ("pg_stat_get_function_calls pg_stat_get_xact_function_calls(oid) int8 stable", |_, _| Ok(Datum::Null)),
    ("pg_stat_get_function_total_time pg_stat_get_function_self_time pg_stat_get_xact_function_total_time \
      pg_stat_get_xact_function_self_time(oid) float8 stable", |_, _| Ok(Datum::Null)),
    ("pg_stat_get_snapshot_timestamp() timestamptz stable", |_, _| Ok(Datum::Null)),
    ("pg_stat_have_stats(text, oid, int8) bool volatile", has_statistics),
    ("pg_stat_get_tuples_inserted(oid) int8 stable", |env, a| of_table(env, a, "n_tup_ins")),
    ("pg_stat_get_tuples_updated(oid) int8 stable", |env, a| of_table(env, a, "n_tup_upd")),
    ("pg_stat_get_tuples_deleted(oid) int8 stable", |env, a| of_table(env, a, "n_tup_del")),
    ("pg_stat_get_tuples_hot_updated(oid) int8 stable", |env, a| of_table(env, a, "n_tup_hot_upd")),
    ("pg_stat_get_tuples_newpage_updated(oid) int8 stable", |env, a| of_table(env, a, "n_tup_newpage_upd")),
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
    ("pg_stat_get_total_vacuum_time(oid) float8 stable", |env, a| of_table(env, a, "total_vacuum_time")),
    ("pg_stat_get_total_autovacuum_time(oid) float8 stable", |env, a| of_table(env, a, "total_autovacuum_time")),
    ("pg_stat_get_total_analyze_time(oid) float8 stable", |env, a| of_table(env, a, "total_analyze_time")),
    ("pg_stat_get_total_autoanalyze_time(oid) float8 stable", |env, a| of_table(env, a, "total_autoanalyze_time")),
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
    ("pg_stat_get_db_blocks_hit(oid) int8 stable", |env, a| of_database(env, a, "blks_hit")),
    ("pg_stat_get_db_temp_files(oid) int8 stable", |env, a| of_database(env, a, "temp_files")),
    ("pg_stat_get_db_temp_bytes(oid) int8 stable", |env, a| of_database(env, a, "temp_bytes")),
    ("pg_stat_get_db_checksum_failures(oid) int8 stable", |env, a| of_database(env, a, "checksum_failures")),
    ("pg_stat_get_db_checksum_last_failure(oid) timestamptz stable", |env, a| of_database(env, a, "checksum_last_failure")),
    ("pg_stat_get_db_blk_read_time(oid) float8 stable", |env, a| of_database(env, a, "blk_read_time")),
    ("pg_stat_get_db_blk_write_time(oid) float8 stable", |env, a| of_database(env, a, "blk_write_time")),
    ("pg_stat_get_db_session_time(oid) float8 stable", |env, a| of_database(env, a, "session_time")),
    ("pg_stat_get_db_active_time(oid) float8 stable", |env, a| of_database(env, a, "active_time")),
    ("pg_stat_get_db_idle_in_transaction_time(oid) float8 stable", |env, a| of_database(env, a, "idle_in_transaction_time")),
    ("pg_stat_get_db_sessions_abandoned(oid) int8 stable", |env, a| of_database(env, a, "sessions_abandoned")),
    ("pg_stat_get_db_sessions_fatal(oid) int8 stable", |env, a| of_database(env, a, "sessions_fatal")),
    ("pg_stat_get_db_sessions_killed(oid) int8 stable", |env, a| of_database(env, a, "sessions_killed")),
    ("pg_stat_get_db_parallel_workers_to_launch(oid) int8 stable", |env, a| of_database(env, a, "parallel_workers_to_launch")),
    ("pg_stat_get_db_parallel_workers_launched(oid) int8 stable", |env, a| of_database(env, a, "parallel_workers_launched")),
    ("pg_stat_get_db_blocks_fetched(oid) int8 stable",
        |env, a| Ok(Datum::Int(integer(&of_database(env, a, "blks_hit")?) + integer(&of_database(env, a, "blks_read")?)))),
    ("pg_stat_get_db_conflict_tablespace(oid) int8 stable", |env, a| of_row(env, a, "pg_stat_database_conflicts", "confl_tablespace")),
    ("pg_stat_get_db_conflict_lock(oid) int8 stable", |env, a| of_row(env, a, "pg_stat_database_conflicts", "confl_lock")),
    ("pg_stat_get_db_conflict_snapshot(oid) int8 stable", |env, a| of_row(env, a, "pg_stat_database_conflicts", "confl_snapshot")),
    ("pg_stat_get_db_conflict_logicalslot(oid) int8 stable", |env, a| of_row(env, a, "pg_stat_database_conflicts", "confl_active_logicalslot")),
    ("pg_stat_get_db_conflict_bufferpin(oid) int8 stable", |env, a| of_row(env, a, "pg_stat_database_conflicts", "confl_bufferpin")),
    ("pg_stat_get_db_conflict_startup_deadlock(oid) int8 stable", |env, a| of_row(env, a, "pg_stat_database_conflicts", "confl_deadlock")),
    ("pg_stat_get_bgwriter_buf_written_clean() int8 stable", |env, _| of_bgwriter(env, "buffers_clean")),
    ("pg_stat_get_bgwriter_maxwritten_clean() int8 stable", |env, _| of_bgwriter(env, "maxwritten_clean")),
    ("pg_stat_get_buf_alloc() int8 stable", |env, _| of_bgwriter(env, "buffers_alloc")),
    ("pg_stat_get_bgwriter_stat_reset_time() timestamptz stable", |env, _| of_bgwriter(env, "stats_reset")),
    ("pg_stat_get_checkpointer_num_timed() int8 stable", |env, _| of_checkpointer(env, "num_timed")),
    ("pg_stat_get_checkpointer_num_requested() int8 stable", |env, _| of_checkpointer(env, "num_requested")),
    ("pg_stat_get_checkpointer_num_performed() int8 stable", |env, _| of_checkpointer(env, "num_done")),
    ("pg_stat_get_checkpointer_restartpoints_timed() int8 stable", |env, _| of_checkpointer(env, "restartpoints_timed")),
    ("pg_stat_get_checkpointer_restartpoints_requested() int8 stable", |env, _| of_checkpointer(env, "restartpoints_req")),
    ("pg_stat_get_checkpointer_restartpoints_performed() int8 stable", |env, _| of_checkpointer(env, "restartpoints_done")),
    ("pg_stat_get_checkpointer_write_time() float8 stable", |env, _| of_checkpointer(env, "write_time")),
    ("pg_stat_get_checkpointer_sync_time() float8 stable", |env, _| of_checkpointer(env, "sync_time")),
    ("pg_stat_get_checkpointer_buffers_written() int8 stable", |env, _| of_checkpointer(env, "buffers_written")),
    ("pg_stat_get_checkpointer_slru_written() int8 stable", |env, _| of_checkpointer(env, "slru_written")),
    ("pg_stat_get_checkpointer_stat_reset_time() timestamptz stable", |env, _| of_checkpointer(env, "stats_reset")),
    ("pg_stat_get_backend_client_addr(int4) inet stable", |env, a| of_connection(env, a, "client_addr").map(|of| inet_of(&of))),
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

type Figure = fn(Totals<'_>, Counted) -> u64;

fn count(
    env: &mut Env<'_, '_>,
    a: &[Datum],
    totals: fn(&Settings) -> Totals<'_>,
    figure: Figure,
) -> Result<Datum> {
    let counted = env.directory()?.counted(oid(&a[0]));
    let count = counted.map_or(0, |of| figure(totals(&env.run.settings), of));
    Ok(Datum::Int(count.cast_signed()))
}

/// A count of the present transaction.
fn pending(env: &mut Env<'_, '_>, a: &[Datum], figure: Figure) -> Result<Datum> {
    count(env, a, Settings::transaction_totals, figure)
}

fn fetched_rows(totals: Totals<'_>, of: Counted) -> u64 {
    match of {
        Counted::Index(..) => totals.get(of, Event::Read),
        _ => 0,
    }
}

fn all_pages(totals: Totals<'_>, of: Counted) -> u64 {
    totals.pages(of, Event::PageHit) + totals.pages(of, Event::PageRead)
}

/// The value for an unknown object: no time, and a count of 0.
fn blank(view: &str, column: &str) -> Datum {
    match columns_of(view).find(|of| of.0 == column) {
        Some((_, "timestamptz")) => Datum::Null,
        Some((_, "float8")) => Datum::Float8(0.0),
        _ => Datum::Int(0),
    }
}

fn of_table(env: &mut Env<'_, '_>, a: &[Datum], column: &str) -> Result<Datum> {
    let (directory, env) = (env.directory()?.about(oid(&a[0])), &*env);
    let rows = aurora_sql_system::table_usage(&directory, &|table| match column {
        "n_live_tup" => live_rows(env, table),
        _ => Ok(None),
    })?;
    let row = rows.iter().find(|row| oid(&row[0]) == oid(&a[0]));
    Ok(row.map_or_else(
        || blank("pg_stat_all_tables", column),
        |row| row[aurora_sql_system::position("pg_stat_all_tables", column)].clone(),
    ))
}

/// A column of the row of a view whose first column has the OID in the argument.
fn of_row(env: &mut Env<'_, '_>, a: &[Datum], view: &str, column: &str) -> Result<Datum> {
    let key = columns_of(view).next().map_or("", |of| of.0);
    let rows = select(&env.directory()?.about(oid(&a[0])), view, [key, column]);
    let row = rows.into_iter().find(|row| oid(&row[0]) == oid(&a[0]));
    Ok(row.map_or_else(|| blank(view, column), |[_, value]| value))
}

fn of_database(env: &mut Env<'_, '_>, a: &[Datum], column: &str) -> Result<Datum> {
    of_row(env, a, "pg_stat_database", column)
}

fn of_bgwriter(env: &mut Env<'_, '_>, column: &str) -> Result<Datum> {
    of_only_row(env, "pg_stat_bgwriter", column)
}

fn of_checkpointer(env: &mut Env<'_, '_>, column: &str) -> Result<Datum> {
    of_only_row(env, "pg_stat_checkpointer", column)
}

fn of_only_row(env: &mut Env<'_, '_>, view: &str, column: &str) -> Result<Datum> {
    let mut rows = select(&*env.directory()?, view, [column]);
    Ok(rows.pop().map_or(Datum::Null, |[value]| value))
}

/// The arguments are a kind of statistics, a database and an object.
fn has_statistics(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    env.require_superuser("function pg_stat_have_stats")?;
    let d = env.directory()?;
    let database = d.objects.databases().find(|of| of.oid == oid(&a[1]));
    Ok(Datum::Bool(
        match text(&a[0]).to_ascii_lowercase().as_str() {
            "archiver" | "bgwriter" | "checkpointer" | "io" | "slru" | "wal" => true,
            "database" => database.is_some() && oid(&a[2]) == 0,
            "relation" => {
                database.is_some_and(|of| of.name.database == d.database())
                    && d.counted(oid(&a[2])).is_some()
            }
            "backend" | "function" | "replslot" | "subscription" => false,
            other => {
                let message = format!("invalid statistics kind: \"{other}\"");
                return fail(SqlState::INVALID_PARAMETER_VALUE, message);
            }
        },
    ))
}

fn of_connection(env: &mut Env<'_, '_>, a: &[Datum], column: &str) -> Result<Datum> {
    let all = env.run.settings.connections();
    let Some(found) = all.iter().find(|of| i64::from(of.id) == integer(&a[0])) else {
        return Ok(Datum::Null);
    };
    let mut row = aurora_sql_system::activity_row(&*env.directory()?, found, &*waits(env)?);
    Ok(row.swap_remove(aurora_sql_system::position("pg_stat_activity", column)))
}
