//! What an operator asks about the instance: locks, counters, replicas and addresses.

use std::iter::repeat_n;
use std::net::SocketAddr;
use std::sync::Arc;

use aurora_datum::custom::{INET, LogPosition};
use aurora_datum::{Array, Context, Datum, Error, ROWS_PER_BLOCK, Result, SqlState, Type};
use aurora_engine::{Isolation, Table, TxnId};
use aurora_page::{DataType, Lsn, Value};
use aurora_runtime::Target;
use aurora_session::admin;
use aurora_sql_catalog::Catalog;
use aurora_sql_catalog::error::{OrSql, unless_unreadable};
use aurora_sql_system::client::{Activity, Counted, Event, StatementKey, is_standby, lock_key};
use aurora_sql_system::{Directory, Locks, RESET_TARGETS, RelationKind, Rows};
use rustc_hash::FxHashSet;

use super::call::{Scalar, flag, integer, oid, text};
use super::cluster::ask;
use crate::execute::env::Env;
use crate::logical::current_lsn;

/// The unit of `relpages`, which tools multiply by PostgreSQL's block size.
const BLOCK_BYTES: u64 = 8192;

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("pg_blocking_pids(int4) int4[] volatile", |env, a| {
        let waits = waits(env)?;
        let blockers: Vec<Datum> = waits.blockers(integer(&a[0]) as i32).map(|pid| Datum::Int(pid.into())).collect();
        Ok(Array::new(blockers).into())
    }),
    ("pg_isolation_test_session_is_blocked(int4, int4[]) bool volatile", |env, a| {
        let Datum::Array(among) = &a[1] else { return Ok(Datum::Null) };
        let waits = waits(env)?;
        let is_blocked = waits.blockers(integer(&a[0]) as i32).any(|pid| among.items().contains(&Datum::Int(pid.into())));
        Ok(Datum::Bool(is_blocked))
    }),
    // No transaction waits for a snapshot, and no statistics are buffered or cached.
    ("pg_safe_snapshot_blocking_pids(int4) int4[] volatile", |_, _| Ok(Array::new(Vec::new()).into())),
    ("pg_stat_clear_snapshot pg_stat_force_next_flush() text volatile", |_, _| Ok(Datum::text(""))),
    ("pg_stat_reset() text volatile", |env, _| reset(env, None)),
    ("pg_stat_reset_single_table_counters(oid) text volatile", |env, a| reset(env, Some(oid(&a[0])))),
    ("pg_stat_reset_shared(target:text?) text volatile nulls", reset_shared),
    // The views of these have no rows.
    ("pg_stat_reset_single_function_counters(oid) text volatile", |env, _| reset_nothing(env)),
    ("pg_stat_reset_subscription_stats(oid) text volatile nulls", |env, _| reset_nothing(env)),
    ("pg_stat_reset_slru(target:text?) text volatile nulls", |env, _| reset_nothing(env)),
    ("pg_stat_reset_replication_slot(text) text volatile nulls", |env, _| reset_nothing(env)),
    // A dump with statistics calls these. The planner has its own figures, so they set nothing and say so.
    ("pg_restore_relation_stats pg_restore_attribute_stats(any...) bool volatile nulls", |_, _| Ok(Datum::Bool(false))),
    ("pg_numa_available() bool stable", |_, _| Ok(Datum::Bool(false))),
    ("aurora_stat_statements_reset(oid, oid, int8, bool) timestamptz volatile", reset_statements),
    // Version 1.10 of the extension calls it.
    ("aurora_stat_statements_reset(oid?, oid?, int8?) text volatile", |env, a| reset_statements(env, a).map(|_| Datum::text(""))),
    ("current_query() text volatile", |env, _| env.run.settings.activity().and_then(Activity::whole_query).map(Datum::text).ok_or_else(|| {
        Error::unsupported("current_query() without a server, or in a statement of more than 1,020 bytes,")
    })),
    ("inet_client_addr() inet stable", |env, _| Ok(of_connection(env, |of| Some(inet(of.peer))))),
    ("inet_client_port() int4 stable", |env, _| Ok(of_connection(env, |of| Some(Datum::Int(of.peer.port().into()))))),
    ("inet_server_addr() inet stable", |env, _| Ok(of_connection(env, |of| Some(inet(of.transport.get()?.server))))),
    ("inet_server_port() int4 stable", |env, _| Ok(of_connection(env, |of| Some(Datum::Int(of.transport.get()?.server.port().into()))))),
    ("pg_postmaster_start_time pg_conf_load_time() timestamptz stable",
        |env, _| Ok(env.run.settings.activities.as_ref().map_or(Datum::Null, |all| Datum::TimestampTz(all.started_us)))),
    ("pg_current_wal_lsn pg_current_wal_insert_lsn pg_current_wal_flush_lsn() pg_lsn volatile", |env, _| match is_replica(env)? {
        true => Err(Error::new(SqlState("55000"), "recovery is in progress").with_hint("call pg_last_wal_replay_lsn() on a replica")),
        false => newest_lsn(env),
    }),
    ("pg_last_xact_replay_timestamp() timestamptz volatile", |env, _| if is_replica(env)? { newest_commit_time(env) } else { Ok(Datum::Null) }),
    ("pg_is_wal_replay_paused() bool volatile", |env, _| check_replica(env).map(|()| Datum::Bool(false))),
    ("pg_get_wal_replay_pause_state() text volatile", |env, _| check_replica(env).map(|()| Datum::text("not paused"))),
    // As in PostgreSQL without its logging collector.
    ("pg_current_logfile(text?) text volatile", |_, a| match a.first().map(text) {
        None | Some("stderr" | "csvlog" | "jsonlog") => Ok(Datum::Null),
        Some(other) => Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, format!("log format \"{other}\" is not supported")).with_hint("use stderr, csvlog or jsonlog")),
    }),
    ("pg_rotate_logfile() bool volatile", |env, _| {
        env.require_superuser("function pg_rotate_logfile")?;
        env.run.settings.notify("WARNING", SqlState("01000"), "rotation not possible because log collection not active");
        Ok(Datum::Bool(false))
    }),
    // There is no configuration file, so no setting is out of date.
    ("pg_reload_conf() bool volatile", |env, _| env.require_superuser("function pg_reload_conf").map(|()| Datum::Bool(true))),
    ("pg_last_wal_replay_lsn pg_last_wal_receive_lsn() pg_lsn volatile", |env, _| if is_replica(env)? { newest_lsn(env) } else { Ok(Datum::Null) }),
];

/// The host of an address as a value of `inet`.
pub(super) fn inet(address: SocketAddr) -> Datum {
    inet_of(&Datum::text(address.ip().to_canonical().to_string()))
}

/// The same for the text of a host, or null.
pub(super) fn inet_of(host: &Datum) -> Datum {
    Datum::parse(&Context::default(), text(host), INET.ty()).unwrap_or_default()
}

fn of_connection(env: &Env<'_, '_>, read: fn(&Activity) -> Option<Datum>) -> Datum {
    let activity = env.run.settings.activity();
    activity.and_then(read).unwrap_or_default()
}

/// Whether the statement runs on an instance that only reads.
pub(super) fn is_replica(env: &Env<'_, '_>) -> Result<bool> {
    let txn = env.run.transaction()?;
    let cluster = txn.database().cluster().or_sql()?;
    Ok(is_standby(cluster) || cluster.member().is_none() && !txn.instance(cluster).is_writer())
}

fn check_replica(env: &Env<'_, '_>) -> Result<()> {
    match is_replica(env)? {
        true => Ok(()),
        false => Err(Error::new(SqlState("55000"), "recovery is not in progress")
            .with_hint("call it on a replica")),
    }
}

fn newest_lsn(env: &Env<'_, '_>) -> Result<Datum> {
    let lsn = env.step(|engine, _| Ok(engine.readable()))?;
    let cluster = env.run.transaction()?.database().cluster().or_sql()?;
    match is_replica(env)? && !is_standby(cluster) {
        // The newest state of this process is its writer's. A replica that is far behind may be outside the backtrack
        // window.
        true => Ok(shown_lsn(env, Some(lsn), lsn).unwrap_or_default()),
        false => shown_lsn(env, None, lsn),
    }
}

/// Once the cluster has had a replication slot, all LSNs are shown as those of the change log at `at`, or else now, so
/// that they compare with the slots'.
fn shown_lsn(env: &Env<'_, '_>, at: Option<Lsn>, lsn: Lsn) -> Result<Datum> {
    let logical = current_lsn(env.run.transaction()?.database(), &env.waiter, at)?;
    Ok(Datum::custom(LogPosition(logical.unwrap_or(lsn.0))))
}

fn newest_commit_time(env: &Env<'_, '_>) -> Result<Datum> {
    let lsn = env.step(|engine, _| Ok(engine.readable()))?;
    let (_, time_us) = ask(
        env,
        admin::Find {
            target: Target::Lsn(lsn),
        },
    )?;
    Ok(Datum::TimestampTz(time_us))
}

/// The holders of the locks on tables and of this instance's advisory locks, and all waiters.
pub(super) fn read_locks(env: &Env<'_, '_>) -> Result<Locks> {
    // A replica's sessions take no locks, and it must answer while there is no writer.
    if is_replica(env)? {
        return Ok(Locks::default());
    }
    let activities = env.run.settings.activities.as_ref();
    let mut tables = activities.map(|all| all.claims.names()).unwrap_or_default();
    tables.retain(|name| lock_key(name).is_some());
    tables.extend(
        env.catalog()?
            .tables()?
            .iter()
            .map(|table| table.name.clone()),
    );
    // Assigning a number can write and wait, which monitoring must not do.
    let txn = env.run.transaction()?;
    let number = txn
        .has_number()
        .then(|| txn.number(env.waiter))
        .transpose()
        .or_sql()?;
    let own = txn.id().map(TxnId).zip(number);
    let connections = env.run.settings.connections();
    let numbers = connections
        .iter()
        .filter_map(|of| of.progress.lock().number);
    Ok(Locks {
        numbers: numbers.chain(own).collect(),
        entries: ask(env, admin::LockEntries { tables })?,
        connections: activities.map(|all| all.transactions()).unwrap_or_default(),
    })
}

/// The locks and their waits. A statement asks once, so that its rows agree with each other.
pub(super) fn waits(env: &mut Env<'_, '_>) -> Result<Arc<Locks>> {
    if let Some(waits) = &env.caches.catalog.waits {
        return Ok(waits.clone());
    }
    let waits = Arc::new(read_locks(env)?);
    Ok(env.caches.catalog.waits.insert(waits).clone())
}

/// An estimate from a few pages of the table's tree.
pub(super) fn live_rows(env: &Env<'_, '_>, table: &Table) -> Result<Option<u64>> {
    let db = env.run.transaction()?.database();
    let rows = db.step(env.waiter, |engine| engine.estimate_rows(table, &[], None));
    Ok(unless_unreadable(env.waiter.finish(rows))?.map(|rows| rows.round() as u64))
}

/// The blocks that the `ctid`s of a table's rows spanned at its last ANALYZE. Very sparse keys do not count, because a tool
/// would read thousands of empty ranges.
fn blocks_of(table: &Table, rows: i64) -> i64 {
    const SPARSE_BLOCKS: i64 = 1 << 17;
    const SPARSE_FACTOR: i64 = 16;
    let filled = rows / ROWS_PER_BLOCK + 1;
    let key = table
        .schema
        .key()
        .first()
        .map(|part| table.schema.key_column(*part).id);
    let mut columns = table
        .definition
        .statistics
        .iter()
        .flat_map(|of| &of.columns);
    let spanned = match columns
        .find(|of| Some(of.column) == key)
        .map(|of| (of.data_type, of.greatest()))
    {
        Some((DataType::Int16 | DataType::Int32 | DataType::Int64, Value::Int(last))) => {
            last / ROWS_PER_BLOCK + 1
        }
        _ => filled,
    };
    match spanned <= SPARSE_BLOCKS.max(filled.saturating_mul(SPARSE_FACTOR)) {
        true => spanned.max(filled),
        false => filled,
    }
}

/// Sets `relpages` in the rows of `pg_class`. As in PostgreSQL, a table has none until it is analyzed.
pub(super) fn add_pages(env: &Env<'_, '_>, directory: &Directory, rows: &mut Rows) -> Result<()> {
    let [pages, tuples] =
        ["relpages", "reltuples"].map(|name| aurora_sql_system::position("pg_class", name));
    for row in rows {
        if let Datum::Float4(count) = row[tuples]
            && count > 0.0
            && let Some(relation) = directory.relation(oid(&row[0]))
        {
            let bytes = super::introspection::bytes_of(env, directory, relation, |own, _| own);
            let blocks = unless_unreadable(bytes)?.unwrap_or(0) / BLOCK_BYTES;
            // Tools divide the pages into ranges of `ctid`, so a table has at least as many as its rows have blocks.
            let least = match &relation.kind {
                RelationKind::Table(table) if !table.is_partitioned => {
                    blocks_of(table, count as i64)
                }
                _ => 1,
            };
            row[pages] = Datum::Int(blocks.cast_signed().max(least).min(i32::MAX.into()));
        }
    }
    Ok(())
}

/// The rows of `pg_stat_replication`.
pub(super) fn replica_rows(env: &Env<'_, '_>) -> Result<Rows> {
    let mut rows = Rows::new();
    if is_replica(env)? {
        return Ok(rows);
    }
    for of in ask(env, admin::Status {})?.instances {
        if of.role != "writer" {
            let lag = format!("{:.3} milliseconds", of.lag_ms);
            let lag = Datum::parse(&Context::default(), &lag, Type::Interval)?;
            // A replica stores nothing, so what it has applied stands for all stages.
            let mut row = vec![Datum::text(of.name), Datum::text("streaming")];
            // A replica that is far behind may be outside the backtrack window.
            let lsn = shown_lsn(env, Some(of.readable), of.readable).unwrap_or_default();
            row.extend(repeat_n(lsn, 4));
            row.extend(repeat_n(lag, 3));
            row.extend([Datum::Int(0), Datum::text("async")]);
            // It is no connection.
            row.extend(repeat_n(Datum::Null, 7));
            rows.push(row);
        }
    }
    Ok(rows)
}

/// The row of `pg_stat_wal_receiver`, which only a replica has.
pub(super) fn receiver_rows(env: &Env<'_, '_>) -> Result<Rows> {
    let cluster = env.run.transaction()?.database().cluster().or_sql()?;
    if cluster.member().is_none() || !is_standby(cluster) {
        return Ok(Rows::new());
    }
    let lsn = newest_lsn(env)?;
    Ok(vec![vec![
        Datum::text("streaming"),
        lsn.clone(),
        lsn.clone(),
        lsn,
    ]])
}

fn with_indexes(table: &Table) -> impl Iterator<Item = Counted> {
    Counted::indexes(table).chain([Counted::table(table)])
}

/// Resets the counts of one table or index, or else of the session's database.
fn reset(env: &mut Env<'_, '_>, relation: Option<u32>) -> Result<Datum> {
    env.require_superuser("resetting statistics")?;
    let (directory, mut gone) = (env.directory()?, FxHashSet::default());
    if let Some(oid) = relation {
        gone.extend(directory.counted(oid));
    } else {
        gone.insert(Counted::database(directory.database()));
        for connection in env.run.settings.connections() {
            let mut progress = connection.progress.lock();
            if progress.database == directory.database() {
                progress.reset_times();
            }
        }
        gone.extend(
            directory
                .relations()
                .filter_map(|of| directory.counted(of.oid)),
        );
    }
    if let Some(counters) = env.run.settings.counters() {
        counters.retain(&|of| !gone.contains(of));
        counters.set(
            Counted::database(directory.database()),
            Event::ResetTime,
            env.run.context.statement_us.cast_unsigned(),
        );
    }
    Ok(Datum::text(""))
}

fn reset_nothing(env: &Env<'_, '_>) -> Result<Datum> {
    env.require_superuser("resetting statistics")?;
    Ok(Datum::text(""))
}

fn reset_shared(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    env.require_superuser("resetting statistics")?;
    let name = a.first().filter(|of| !of.is_null()).map(text);
    if let Some(name) = name.filter(|name| !RESET_TARGETS.contains(name)) {
        let message = format!("unrecognized reset target: \"{name}\"");
        return Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message)
            .with_hint(format!("use {}", RESET_TARGETS.join(" or "))));
    }
    if let Some(counters) = env.run.settings.counters() {
        let now_us = env.run.context.statement_us.cast_unsigned();
        for target in RESET_TARGETS {
            if name.is_none_or(|name| name == target) {
                counters.retain(&|of| *of != Counted::Shared(target));
                counters.set(Counted::Shared(target), Event::ResetTime, now_us);
            }
        }
    }
    Ok(Datum::text(""))
}

/// Removes the statistics of the statements with a role, a database and a query id. 0 stands for any. A fourth argument of
/// true resets only their least and greatest times.
fn reset_statements(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    env.require_superuser("resetting statistics")?;
    let [user, database, query_id] = [0, 1, 2].map(|at| a.get(at).map_or(0, integer));
    let objects = env.objects()?;
    let name = objects.get(database as u32).map(|of| &of.name.database);
    let is_named = |key: &StatementKey| {
        (user == 0 || i64::from(key.user) == user)
            && (database == 0 || name == Some(&key.database))
            && (query_id == 0 || key.query_id == query_id)
    };
    let now_us = aurora_runtime::wall_us();
    match (env.run.settings.statement_stats(), flag(a.get(3))) {
        (Some(all), Some(true)) => all.reset_extremes(&is_named, now_us),
        (Some(all), _) => all.reset(&is_named, now_us),
        (None, _) => {}
    }
    Ok(Datum::TimestampTz(now_us))
}

impl<'a, 'p: 'a> Env<'a, 'p> {
    /// Forgets the counts of dropped objects now and then. Only a statement that sees the newest catalog can.
    #[inline]
    pub(in crate::execute) fn prune_counters(&mut self) -> Result<()> {
        let run = self.run;
        if let Some(counters) = run.settings.counters().filter(|of| of.needs_pruning())
            && run.txn.is_some()
            && run.settings.read_at.is_empty()
            && run.settings.modes.isolation == Isolation::ReadCommitted
        {
            let (tables, objects) = (self.catalog()?.tables()?, self.objects()?);
            let databases = objects
                .databases()
                .map(|of| Counted::database(&of.name.database));
            let tables = tables.iter().flat_map(|table| with_indexes(table));
            counters.prune(&tables.chain(databases).collect());
        }
        Ok(())
    }
}
