//! Connections, prepared statements, cursors and replicas.

use aurora_datum::{Array, Datum, Numeric, Type};
use aurora_sql_catalog::predefined::READ_ALL_STATS;

use super::BLOCK_BYTES;
use crate::client::{Counted, Event};
use crate::system::directory::{Directory, FIRST_VIEW};
use crate::system::rows::{Declaration, Rows, relation, row};

const FIRST: u32 = FIRST_VIEW + 110;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(FIRST, "pg_stat_ssl",
        "pid:int4 ssl:bool version:text cipher:text bits:int4 client_dn:text client_serial:numeric issuer_dn:text",
        |d| d.settings.connections().iter().map(|of| {
            let tls = of.transport.get().and_then(|transport| transport.tls.as_ref());
            row![of.id, tls.is_some(), tls.map(|tls| &tls.version), tls.map(|tls| &tls.cipher), tls.map(|tls| tls.bits)]
        }).collect()).filling("pid ssl version cipher bits").live(),
    relation(FIRST + 1, "pg_stat_gssapi",
        "pid:int4 gss_authenticated:bool principal:text encrypted:bool credentials_delegated:bool",
        |d| d.settings.connections().iter().map(|of| row![of.id, false, (), false, false]).collect()).live(),
    relation(FIRST + 2, "pg_prepared_statements",
        "name:text statement:text prepare_time:timestamptz parameter_types:regtype[] result_types:regtype[] from_sql:bool \
         generic_plans:int8 custom_plans:int8",
        prepared_statements).counting("name statement prepare_time parameter_types result_types from_sql").live(),
    relation(FIRST + 8, "pg_cursors", "name:text statement:text is_holdable:bool is_binary:bool is_scrollable:bool creation_time:timestamptz",
        |d| d.settings.session.iter().flat_map(|session| session.declared.lock().clone()).filter_map(|of| of.upgrade()).map(|of| row![
            of.name, of.text, of.options.is_held, of.options.is_binary, of.options.scrolls == Some(true), Datum::TimestampTz(of.created_us),
        ]).collect()).live(),
    // The executor has the rows of these two.
    relation(FIRST + 3, "pg_stat_replication",
        "pid:int4 usesysid:oid usename:name application_name:text client_addr:inet client_hostname:text \
         client_port:int4 backend_start:timestamptz backend_xmin:xid state:text sent_lsn:pg_lsn write_lsn:pg_lsn \
         flush_lsn:pg_lsn replay_lsn:pg_lsn write_lag:interval flush_lag:interval replay_lag:interval \
         sync_priority:int4 sync_state:text reply_time:timestamptz",
        |_| Vec::new()).filling("application_name state sent_lsn write_lsn flush_lsn replay_lsn write_lag flush_lag replay_lag sync_priority sync_state \
            pid usesysid usename client_addr client_port backend_start reply_time").live(),
    relation(FIRST_VIEW + 220, "pg_stat_wal_receiver",
        "pid:int4 status:text receive_start_lsn:pg_lsn receive_start_tli:int4 written_lsn:pg_lsn flushed_lsn:pg_lsn \
         received_tli:int4 last_msg_send_time:timestamptz last_msg_receipt_time:timestamptz latest_end_lsn:pg_lsn \
         latest_end_time:timestamptz slot_name:text sender_host:text sender_port:int4 conninfo:text",
        |_| Vec::new()).filling("status written_lsn flushed_lsn latest_end_lsn").live(),
    // Clients expect exactly one row in each of these. An instance has no archiver and no checkpoints, and writes no pages.
    relation(FIRST + 4, "pg_stat_archiver",
        "archived_count:int8 last_archived_wal:text last_archived_time:timestamptz failed_count:int8 \
         last_failed_wal:text last_failed_time:timestamptz stats_reset:timestamptz",
        |d| vec![row![reset_time(d, "archiver")]]).counting("stats_reset").live(),
    relation(FIRST + 5, "pg_stat_bgwriter",
        "buffers_clean:int8 maxwritten_clean:int8 buffers_alloc:int8 stats_reset:timestamptz",
        |d| vec![row![d.settings.totals().get(Counted::BGWRITER, Event::PageRead), reset_time(d, "bgwriter")]])
        .counting("buffers_alloc stats_reset").live(),
    relation(FIRST_VIEW + 720, "pg_stat_checkpointer",
        "num_timed:int8 num_requested:int8 num_done:int8 restartpoints_timed:int8 restartpoints_req:int8 \
         restartpoints_done:int8 write_time:float8 sync_time:float8 buffers_written:int8 slru_written:int8 \
         stats_reset:timestamptz",
        |d| vec![row![reset_time(d, "checkpointer")]]).counting("stats_reset").live(),
    relation(FIRST_VIEW + 725, "pg_stat_io",
        "backend_type:text object:text context:text reads:int8 read_bytes:numeric read_time:float8 writes:int8 \
         write_bytes:numeric write_time:float8 writebacks:int8 writeback_time:float8 extends:int8 extend_bytes:numeric \
         extend_time:float8 hits:int8 evictions:int8 reuses:int8 fsyncs:int8 fsync_time:float8 stats_reset:timestamptz",
        page_reads).counting("backend_type object context reads read_bytes hits stats_reset").live(),
    relation(FIRST + 6, "pg_stat_wal",
        "wal_records:int8 wal_fpi:int8 wal_bytes:numeric wal_buffers_full:int8 stats_reset:timestamptz",
        |d| vec![row![reset_time(d, "wal")]]).counting("stats_reset").live(),
    relation(FIRST + 7, "pg_stat_recovery_prefetch",
        "stats_reset:timestamptz prefetch:int8 hit:int8 skip_init:int8 skip_new:int8 skip_fpw:int8 skip_rep:int8 \
         wal_distance:int4 block_distance:int4 io_depth:int4",
        |d| vec![row![reset_time(d, "recovery_prefetch"), 0, 0, 0]]).counting("stats_reset wal_distance block_distance io_depth").live(),
];

/// The names under which `pg_stat_reset_shared` resets the views of the instance.
pub const RESET_TARGETS: [&str; 7] = [
    "archiver",
    "bgwriter",
    "checkpointer",
    "io",
    "recovery_prefetch",
    "slru",
    "wal",
];

/// The only row of `pg_stat_io`. As in the other views, a page counts as one of PostgreSQL's blocks.
fn page_reads(d: &Directory) -> Rows {
    let count = |event| d.settings.totals().get(Counted::IO, event);
    let (reads, hits) = (count(Event::PageRead), count(Event::PageHit));
    let bytes = Datum::Numeric(Numeric::new((reads * BLOCK_BYTES).into(), 0));
    vec![row![
        "client backend",
        "relation",
        "normal",
        reads,
        bytes,
        hits,
        reset_time(d, "io")
    ]]
}

/// The counts begin when the instance starts.
fn reset_time(d: &Directory, target: &'static str) -> Option<Datum> {
    let reset_us = (d.settings.totals()).get(Counted::Shared(target), Event::ResetTime);
    let started_us = d.settings.activities.as_ref()?.started_us;
    Some(Datum::TimestampTz(started_us.max(reset_us.cast_signed())))
}

/// Whether the session may see what the connections of a role do.
pub(in crate::system) fn may_watch(d: &Directory, user: u32) -> bool {
    let reader = d.settings.identity.current().oid;
    // In the past, a role may have had privileges that it lacks now.
    reader == user
        || d.settings.read_at.is_empty()
            && [user, READ_ALL_STATS]
                .into_iter()
                .any(|role| d.objects.has_privileges_of(reader, role))
}

fn prepared_statements(d: &Directory) -> Rows {
    let Some(session) = &d.settings.session else {
        return Rows::new();
    };
    let all = session.prepared.lock();
    let listed = |types: &[Type]| {
        let name = |ty: &Type| Datum::label(ty.oid().into(), ty.to_string());
        Datum::from(Array::new(types.iter().map(name).collect()))
    };
    let rows = all.iter().map(|(name, of)| {
        row![
            name,
            of.text,
            Datum::TimestampTz(of.prepared_us),
            listed(&of.parameters),
            of.results.as_deref().map(listed),
            of.is_from_sql
        ]
    });
    rows.collect()
}
