//! The status variables, and the other forms in which InnoDB shows them. `status.txt` lists them.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use aurora_datum::{Error, Result, SqlState};
use aurora_runtime::{utc, wall_us};
use aurora_sql_catalog::error::OrSql;

use super::listing::Listing;
use crate::client::{Activity, Counted, Event, command_names};
use crate::system::rows::{Rows, row};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Reach {
    Global,
    Both,
    Session,
}

/// Each with its text if nothing counts it, in the order of their names.
static ALL: LazyLock<Vec<(&str, Reach, &str)>> = LazyLock::new(|| {
    let mut all = Vec::from_iter(command_names().iter().map(|name| (*name, Reach::Both, "0")));
    let lines = include_str!("status.txt").lines();
    let mut reach = Reach::Global;
    for word in lines
        .filter(|of| !of.starts_with('#'))
        .flat_map(str::split_whitespace)
    {
        match word {
            "[global]" => reach = Reach::Global,
            "[both]" => reach = Reach::Both,
            "[session]" => reach = Reach::Session,
            _ => {
                let (name, text) = word.split_once('=').unwrap_or((word, "0"));
                all.push((name, reach, text));
            }
        }
    }
    all.sort_by_cached_key(|of| of.0.to_ascii_lowercase());
    all
});

/// A time in UTC, to the second.
fn clock_time(us: i64) -> String {
    utc(us)
        .split('.')
        .next()
        .unwrap_or_default()
        .replace('T', " ")
}

type Counts = BTreeMap<&'static str, u64>;

fn add_rows(counts: &mut Counts, listing: &Listing<'_>) {
    let Some(counters) = listing.settings.counters() else {
        return;
    };
    let of_tables = |event| counters.total(|of| matches!(of, Counted::Table(_)), event);
    let of_indexes = |event| counters.total(|of| matches!(of, Counted::Index(..)), event);
    let of_databases = |event| counters.total(|of| matches!(of, Counted::Database(_)), event);
    let [inserted, updated, deleted] = Event::CHANGES.map(of_tables);
    let (scanned, fetched) = (of_tables(Event::Read), of_indexes(Event::Read));
    counts.extend([
        ("Innodb_rows_inserted", inserted),
        ("Innodb_rows_updated", updated),
        ("Innodb_rows_deleted", deleted),
        ("Innodb_rows_read", scanned + fetched),
        ("Handler_write", inserted),
        ("Handler_update", updated),
        ("Handler_delete", deleted),
        ("Handler_read_rnd_next", scanned),
        ("Handler_read_next", fetched),
        ("Handler_read_key", of_indexes(Event::Scan)),
        ("Select_scan", of_tables(Event::Scan)),
        ("Handler_commit", of_databases(Event::Commit)),
        ("Handler_rollback", of_databases(Event::Rollback)),
        // MySQL has it only among InnoDB's metrics.
        ("Deadlocks", of_databases(Event::Deadlock)),
    ]);
}

/// All that is counted for the instance.
fn global_counts(listing: &Listing<'_>) -> Result<Counts> {
    let (settings, cluster) = (listing.settings, listing.db.cluster().or_sql()?);
    let (engine, connections) = (cluster.engine(), settings.connections());
    let (cache, page_bytes) = (engine.cache_stats(), engine.geometry().page_bytes as u64);
    let those =
        |test: fn(&Activity) -> bool| connections.iter().filter(|of| test(of)).count() as u64;
    let opened_us = settings.activities.as_ref().map(|all| all.started_us);
    let uptime = opened_us.map_or(0, |us| (wall_us() - us).max(0).cast_unsigned() / 1_000_000);
    // The pool counts bytes, and may hold a page in several versions.
    let (pages, pages_max) = (
        cache.bytes.div_ceil(page_bytes),
        cache.bytes_max / page_bytes,
    );
    let mut counts = Counts::from([
        ("Uptime", uptime),
        ("Uptime_since_flush_status", uptime),
        ("Threads_connected", connections.len() as u64),
        (
            "Threads_running",
            those(|of| of.progress.lock().state == "active"),
        ),
        (
            "Innodb_row_lock_current_waits",
            those(|of| of.waits.lock_wait_us().is_some()),
        ),
        ("Innodb_page_size", page_bytes),
        ("Innodb_buffer_pool_bytes_data", cache.bytes),
        ("Innodb_buffer_pool_pages_data", pages),
        (
            "Innodb_buffer_pool_pages_free",
            pages_max.saturating_sub(pages),
        ),
        ("Innodb_buffer_pool_pages_total", pages_max.max(pages)),
        ("Innodb_buffer_pool_read_requests", cache.hits),
        ("Innodb_buffer_pool_reads", cache.misses),
        ("Innodb_pages_read", cache.misses),
        ("Innodb_data_reads", cache.misses),
        ("Innodb_data_read", cache.misses * page_bytes),
        ("Innodb_redo_log_current_lsn", engine.readable().0),
        ("Innodb_redo_log_flushed_to_disk_lsn", engine.readable().0),
        ("Innodb_redo_log_checkpoint_lsn", engine.readable().0),
    ]);
    // Only the process that owns the cluster sends redo.
    let sent = match cluster.member() {
        Some(member) => member.own_cluster().map(|own| own.activity_since_open()),
        None => Some(cluster.local().or_sql()?.activity_since_open()),
    };
    if let Some(sent) = sent {
        counts.insert("Innodb_log_write_requests", sent.records);
        counts.insert("Innodb_log_writes", sent.writes);
    }
    add_rows(&mut counts, listing);
    counts.extend(settings.server().map(|of| of.status()).unwrap_or_default());
    Ok(counts)
}

/// The variables that describe the session's connection.
fn connection_text(activity: &Activity, name: &str) -> Option<String> {
    let tls = || activity.transport.get()?.tls.as_ref();
    let compression = activity.usage.compression.get();
    match name {
        "Ssl_cipher" => Some(tls()?.cipher.clone()),
        "Ssl_version" => Some(tls()?.version.clone()),
        "Compression" => compression.map(|_| "ON".to_owned()),
        "Compression_algorithm" => compression.map(|name| (*name).to_owned()),
        _ => None,
    }
}

/// The names and values. As in MySQL, `performance_schema` leaves the commands out.
pub(super) fn variables(
    listing: &Listing<'_>,
    is_global: bool,
    has_commands: bool,
) -> Result<Rows> {
    let (global, activity) = (global_counts(listing)?, listing.settings.activity());
    let own = Counts::from_iter(
        activity
            .iter()
            .filter(|_| !is_global)
            .flat_map(|of| of.usage.status()),
    );
    let mut rows = Rows::new();
    for &(name, reach, otherwise) in ALL.iter() {
        let is_command = name.starts_with("Com_") && name != "Com_stmt_reprepare";
        if is_global && reach == Reach::Session || is_command && !has_commands {
            continue;
        }
        let counts = if is_global || reach == Reach::Global {
            &global
        } else {
            &own
        };
        let shown = |value: &u64| match name {
            "Max_used_connections_time" => clock_time(value.cast_signed()),
            _ => value.to_string(),
        };
        let text = (counts.get(name).map(shown)).or_else(|| connection_text(activity?, name));
        rows.push(row![name, text.as_deref().unwrap_or(otherwise)]);
    }
    Ok(rows)
}

fn count(counts: &Counts, name: &str) -> u64 {
    counts.get(name).copied().unwrap_or(0)
}

/// InnoDB's metrics, each with its subsystem, its type and the status variable that has its value.
#[rustfmt::skip]
const METRICS: [[&str; 4]; 16] = [
    ["lock_deadlocks", "lock", "counter", "Deadlocks"],
    ["lock_row_lock_current_waits", "lock", "status_counter", "Innodb_row_lock_current_waits"],
    ["lock_row_lock_time", "lock", "status_counter", "Innodb_row_lock_time"],
    ["lock_row_lock_time_max", "lock", "value", "Innodb_row_lock_time_max"],
    ["lock_row_lock_waits", "lock", "status_counter", "Innodb_row_lock_waits"],
    ["buffer_pool_reads", "buffer", "status_counter", "Innodb_buffer_pool_reads"],
    ["buffer_pool_read_requests", "buffer", "status_counter", "Innodb_buffer_pool_read_requests"],
    ["buffer_pool_pages_total", "buffer", "value", "Innodb_buffer_pool_pages_total"],
    ["buffer_pool_pages_data", "buffer", "value", "Innodb_buffer_pool_pages_data"],
    ["buffer_pool_pages_free", "buffer", "value", "Innodb_buffer_pool_pages_free"],
    ["buffer_pool_bytes_data", "buffer", "value", "Innodb_buffer_pool_bytes_data"],
    ["dml_reads", "dml", "status_counter", "Innodb_rows_read"],
    ["dml_inserts", "dml", "status_counter", "Innodb_rows_inserted"],
    ["dml_deletes", "dml", "status_counter", "Innodb_rows_deleted"],
    ["dml_updates", "dml", "status_counter", "Innodb_rows_updated"],
    ["trx_rseg_history_len", "transaction", "value", ""],
];

pub(super) const METRIC_COLUMNS: &str = "NAME SUBSYSTEM COUNT COUNT_RESET STATUS TYPE COMMENT";

pub(super) fn metrics(listing: &Listing<'_>) -> Result<Rows> {
    let counts = global_counts(listing)?;
    let rows = METRICS.map(|[name, subsystem, kind, source]| {
        let value = count(&counts, source);
        row![name, subsystem, value, value, "enabled", kind, source]
    });
    Ok(rows.to_vec())
}

pub(super) const POOL_COLUMNS: &str =
    "POOL_SIZE FREE_BUFFERS DATABASE_PAGES NUMBER_PAGES_READ NUMBER_PAGES_GET";

pub(super) fn buffer_pool(listing: &Listing<'_>) -> Result<Rows> {
    let counts = global_counts(listing)?;
    let of = |name: &str| count(&counts, &format!("Innodb_buffer_pool_{name}"));
    Ok(vec![row![
        of("pages_total"),
        of("pages_free"),
        of("pages_data"),
        of("reads"),
        of("read_requests")
    ]])
}

/// The row of SHOW ENGINE INNODB STATUS. Tools search the text for its lines, so they have InnoDB's form.
pub(super) fn engine_report(listing: &Listing<'_>) -> Result<Rows> {
    if !listing.has_process_privilege() {
        let message = "Access denied; you need PROCESS for this operation";
        return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).mysql(1227));
    }
    let counts = global_counts(listing)?;
    let of = |name: &str| count(&counts, &format!("Innodb_{name}"));
    let framed = |rule: &str, title: &str| {
        let line = rule.repeat(title.len());
        format!("{line}\n{title}\n{line}")
    };
    let lines = [
        String::new(),
        framed(
            "=",
            &format!("{} INNODB MONITOR OUTPUT", clock_time(wall_us())),
        ),
        framed("-", "TRANSACTIONS"),
        "History list length 0".to_owned(),
        framed("-", "LOG"),
        format!("Log sequence number {}", of("redo_log_current_lsn")),
        format!("Log flushed up to   {}", of("redo_log_flushed_to_disk_lsn")),
        format!("Last checkpoint at  {}", of("redo_log_checkpoint_lsn")),
        framed("-", "BUFFER POOL AND MEMORY"),
        format!("Buffer pool size   {}", of("buffer_pool_pages_total")),
        format!("Free buffers       {}", of("buffer_pool_pages_free")),
        format!("Database pages     {}", of("buffer_pool_pages_data")),
        "Modified db pages  0".to_owned(),
        format!("Pages read {}, created 0, written 0", of("pages_read")),
        framed("-", "ROW OPERATIONS"),
        "0 queries inside InnoDB, 0 queries in queue".to_owned(),
        format!(
            "Number of rows inserted {}, updated {}, deleted {}, read {}",
            of("rows_inserted"),
            of("rows_updated"),
            of("rows_deleted"),
            of("rows_read")
        ),
        framed("=", "END OF INNODB MONITOR OUTPUT"),
    ];
    Ok(vec![row!["InnoDB", "", lines.join("\n")]])
}
