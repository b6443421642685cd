//! The functions from which PostgreSQL builds its views. Here each reads its view.

use aurora_datum::{Datum, Result};
use aurora_sql_catalog::predefined::READ_ALL_STATS;
use aurora_sql_system::{Rows, columns_of};

use super::call::Set;
use super::monitoring::inet_of;
use super::relations::named;
use crate::execute::env::Env;

/// Each function has who may call it, its name, its view and its columns.
macro_rules! views {
    ($($check:ident $name:literal $view:literal $columns:literal;)*) => { &[$(
        (concat!($name, "() ", $columns, " volatile"), |env, _| {
            $check(env, $name)?;
            read(env, $view, $columns)
        }),
    )*] };
}

pub(super) const VIEWS: &[(&str, Set)] = views! {
    anyone "pg_available_extensions" "pg_available_extensions"
        "name:name default_version:text comment:text";
    anyone "pg_available_extension_versions" "pg_available_extension_versions"
        "name:name version:text superuser:bool trusted:bool relocatable:bool schema:name requires:name[] comment:text";
    superuser "pg_config" "pg_config"
        "name:text setting:text";
    anyone "pg_cursor" "pg_cursors"
        "name:text statement:text is_holdable:bool is_binary:bool is_scrollable:bool creation_time:timestamptz";
    watcher "pg_get_backend_memory_contexts" "pg_backend_memory_contexts"
        "name:text ident:text type:text level:int4 path:int4[] total_bytes:int8 total_nblocks:int8 free_bytes:int8 free_chunks:int8 \
        used_bytes:int8";
    anyone "pg_get_replication_slots" "pg_replication_slots"
        "slot_name:name plugin:name slot_type:text datoid:oid temporary:bool active:bool active_pid:int4 xmin:xid \
        catalog_xmin:xid restart_lsn:pg_lsn confirmed_flush_lsn:pg_lsn wal_status:text safe_wal_size:int8 two_phase:bool \
        two_phase_at:pg_lsn inactive_since:timestamptz conflicting:bool invalidation_reason:text failover:bool synced:bool";
    watcher "pg_get_shmem_allocations" "pg_shmem_allocations"
        "name:text off:int8 size:int8 allocated_size:int8";
    anyone "pg_get_wait_events" "pg_wait_events"
        "type:text name:text description:text";
    superuser "pg_hba_file_rules" "pg_hba_file_rules"
        "rule_number:int4 file_name:text line_number:int4 type:text database:text[] user_name:text[] address:text netmask:text auth_method:text \
        options:text[] error:text";
    superuser "pg_ident_file_mappings" "pg_ident_file_mappings"
        "map_number:int4 file_name:text line_number:int4 map_name:text sys_name:text pg_username:text error:text";
    anyone "pg_lock_status" "pg_locks"
        "locktype:text database:oid relation:oid page:int4 tuple:int2 virtualxid:text transactionid:xid classid:oid \
        objid:oid objsubid:int2 virtualtransaction:text pid:int4 mode:text granted:bool fastpath:bool waitstart:timestamptz";
    anyone "pg_prepared_statement" "pg_prepared_statements"
        "name:text statement:text prepare_time:timestamptz parameter_types:regtype[] result_types:regtype[] from_sql:bool \
        generic_plans:int8 custom_plans:int8";
    anyone "pg_prepared_xact" "pg_prepared_xacts"
        "transaction:xid gid:text prepared:timestamptz ownerid:oid dbid:oid";
    superuser "pg_show_all_file_settings" "pg_file_settings"
        "sourcefile:text sourceline:int4 seqno:int4 name:text setting:text applied:bool error:text";
    superuser "pg_show_replication_origin_status" "pg_replication_origin_status"
        "local_id:oid external_id:text remote_lsn:pg_lsn local_lsn:pg_lsn";
    anyone "pg_stat_get_archiver" "pg_stat_archiver"
        "archived_count:int8 last_archived_wal:text last_archived_time:timestamptz failed_count:int8 last_failed_wal:text \
        last_failed_time:timestamptz stats_reset:timestamptz";
    anyone "pg_stat_get_io" "pg_stat_io"
        "backend_type:text object:text context:text reads:int8 read_bytes:numeric read_time:float8 writes:int8 \
        write_bytes:numeric write_time:float8 writebacks:int8 writeback_time:float8 extends:int8 extend_bytes:numeric \
        extend_time:float8 hits:int8 evictions:int8 reuses:int8 fsyncs:int8 fsync_time:float8 stats_reset:timestamptz";
    anyone "pg_stat_get_recovery_prefetch" "pg_stat_recovery_prefetch"
        "stats_reset:timestamptz prefetch:int8 hit:int8 skip_init:int8 skip_new:int8 skip_fpw:int8 skip_rep:int8 \
        wal_distance:int4 block_distance:int4 io_depth:int4";
    anyone "pg_stat_get_slru" "pg_stat_slru"
        "name:text blks_zeroed:int8 blks_hit:int8 blks_read:int8 blks_written:int8 blks_exists:int8 flushes:int8 \
        truncates:int8 stats_reset:timestamptz";
    anyone "pg_stat_get_wal" "pg_stat_wal"
        "wal_records:int8 wal_fpi:int8 wal_bytes:numeric wal_buffers_full:int8 stats_reset:timestamptz";
    anyone "pg_stat_get_wal_senders" "pg_stat_replication"
        "pid:int4 state:text sent_lsn:pg_lsn write_lsn:pg_lsn flush_lsn:pg_lsn replay_lsn:pg_lsn write_lag:interval \
        flush_lag:interval replay_lag:interval sync_priority:int4 sync_state:text reply_time:timestamptz";
    anyone "pg_timezone_abbrevs_abbrevs" "pg_timezone_abbrevs"
        "abbrev:text utc_offset:interval is_dst:bool";
    anyone "pg_timezone_names" "pg_timezone_names"
        "name:text abbrev:text utc_offset:interval is_dst:bool";
};

macro_rules! receiver_columns {
    () => {
        "pid:int4 status:text receive_start_lsn:pg_lsn receive_start_tli:int4 written_lsn:pg_lsn flushed_lsn:pg_lsn \
        received_tli:int4 last_msg_send_time:timestamptz last_msg_receipt_time:timestamptz latest_end_lsn:pg_lsn \
        latest_end_time:timestamptz slot_name:text sender_host:text sender_port:int4 conninfo:text"
    };
}

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    // It gives a row of nulls where the view has none.
    (concat!("pg_stat_get_wal_receiver() ", receiver_columns!(), " stable"), |env, _| {
        let mut rows = read(env, "pg_stat_wal_receiver", receiver_columns!())?;
        rows.resize(1, vec![Datum::Null; columns_of("pg_stat_wal_receiver").count()]);
        Ok(rows)
    }),
    ("pg_stat_get_activity(int4) datid:oid pid:int4 usesysid:oid application_name:text state:text query:text wait_event_type:text wait_event:text \
        xact_start:timestamptz query_start:timestamptz backend_start:timestamptz state_change:timestamptz client_addr:inet \
        client_hostname:text client_port:int4 backend_xid:xid backend_xmin:xid backend_type:text ssl:bool sslversion:text \
        sslcipher:text sslbits:int4 ssl_client_dn:text ssl_client_serial:numeric ssl_issuer_dn:text gss_auth:bool \
        gss_princ:text gss_enc:bool gss_delegation:bool leader_pid:int4 query_id:int8 stable nulls", activity),
    ("pg_stat_get_subscription(oid) subid:oid relid:oid pid:int4 leader_pid:int4 received_lsn:pg_lsn last_msg_send_time:timestamptz last_msg_receipt_time:timestamptz \
        latest_end_lsn:pg_lsn latest_end_time:timestamptz worker_type:text stable nulls", |env, a| {
        let rows = read(env, "pg_stat_subscription", "subid relid pid leader_pid received_lsn last_msg_send_time last_msg_receipt_time \
            latest_end_lsn latest_end_time worker_type")?;
        Ok(rows.into_iter().filter(|row| a[0].is_null() || row[0] == a[0]).collect())
    }),
];

#[expect(
    clippy::unnecessary_wraps,
    reason = "it stands where other functions have a check"
)]
fn anyone(_: &Env<'_, '_>, _: &str) -> Result<()> {
    Ok(())
}

fn superuser(env: &Env<'_, '_>, function: &str) -> Result<()> {
    env.require_superuser(&format!("function {function}"))
}

/// Admits the members of `pg_read_all_stats` too.
fn watcher(env: &mut Env<'_, '_>, function: &str) -> Result<()> {
    let user = env.run.settings.identity.current();
    match env.objects()?.has_privileges_of(user, READ_ALL_STATS) {
        true => Ok(()),
        false => superuser(env, function),
    }
}

/// Some columns of a view, whose names may have types after them. One that the view lacks is null.
fn read(env: &mut Env<'_, '_>, view: &str, columns: &str) -> Result<Rows> {
    let names = columns.split(' ').filter_map(|of| of.split(':').next());
    let positions = Vec::from_iter(names.map(|name| columns_of(view).position(|of| of.0 == name)));
    let values = |row: &Vec<Datum>| {
        let value = |at: &Option<usize>| at.map_or(Datum::Null, |at| row[at].clone());
        positions.iter().map(value).collect()
    };
    Ok(named(env, view)?.rows.iter().map(values).collect())
}

/// The connection with the process id in the argument, or with null all of them.
fn activity(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Rows> {
    const PID: usize = 1;
    const ADDRESS: usize = 12;
    let columns = "datid pid usesysid application_name state query wait_event_type wait_event xact_start query_start \
        backend_start state_change client_addr client_hostname client_port backend_xid backend_xmin backend_type";
    let mut rows = read(env, "pg_stat_activity", columns)?;
    rows.retain(|row| a[0].is_null() || row[PID] == a[0]);
    for (view, columns) in [
        (
            "pg_stat_ssl",
            "pid ssl version cipher bits client_dn client_serial issuer_dn",
        ),
        (
            "pg_stat_gssapi",
            "pid gss_authenticated principal encrypted credentials_delegated",
        ),
        ("pg_stat_activity", "pid leader_pid query_id"),
    ] {
        let others = read(env, view, columns)?;
        // A connection may have ended in between.
        rows.retain_mut(|row| {
            let found = others.iter().find(|other| other[0] == row[PID]);
            found
                .inspect(|other| row.extend_from_slice(&other[1..]))
                .is_some()
        });
    }
    for row in &mut rows {
        row[ADDRESS] = inet_of(&row[ADDRESS]);
    }
    Ok(rows)
}
