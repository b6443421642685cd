//! The functions by which clients identify the cluster and its instances. Failover-aware drivers find the writer with them.

use aurora_datum::{Datum, Result};
use aurora_runtime::Status;
use aurora_session::admin;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_system::Rows;
use aurora_sql_system::client::ListedInstance;

use super::call::{Scalar, Set};
use super::cluster::{ask, lsn};
use crate::execute::env::Env;

/// The formats of the control file and of the catalog in the version of PostgreSQL that the engine reports.
const FORMAT_VERSIONS: [i64; 2] = [1800, 202_506_291];

#[rustfmt::skip]
pub(super) const FUNCTIONS: &[(&str, Scalar)] = &[
    ("aurora_db_instance_identifier() text stable", |env, _| {
        let txn = env.run.transaction()?;
        Ok(Datum::text(txn.instance(txn.database().cluster().or_sql()?).name()))
    }),
];

#[rustfmt::skip]
pub(super) const SETS: &[(&str, Set)] = &[
    // Amazon Aurora has the columns up to `cpu`.
    ("aurora_replica_status() server_id:text session_id:text durable_lsn:int8 highest_lsn_rcvd:int8 current_read_lsn:int8 \
      cur_replay_latency_in_usec:int8 active_txns:int8 is_current:bool last_transport_error:int4 last_error_timestamp:timestamptz \
      last_update_timestamp:timestamptz feedback_xmin:int8 feedback_epoch:int8 replica_lag_in_msec:float8 \
      log_stream_speed_in_kib_per_second:float8 log_buffer_sequence_number:int8 oldest_read_view_trx_id:int8 \
      oldest_read_view_lsn:int8 pending_read_ios:int8 read_ios:int8 iops:int8 cpu:float8 role:text promotion_tier:int4 \
      instance_class:text replica_lag_in_lsns:int8 connections:int8 volatile", |env, _| {
        let status = ask(env, admin::Status {})?;
        Ok(ListedInstance::all(&status).map(|of| instance_row(&status, of, env.run.context.statement_us)).collect())
    }),
    ("pg_control_system() pg_control_version:int4 catalog_version_no:int4 system_identifier:int8 \
      pg_control_last_modified:timestamptz volatile", |env, _| control_row(env)),
];

/// A figure that has no counterpart here is 0.
#[rustfmt::skip]
fn instance_row(status: &Status, listed: ListedInstance<'_>, now_us: i64) -> Vec<Datum> {
    let ListedInstance { status: of, session_id, is_current } = listed;
    let (zero, count) = (|| Datum::Int(0), |count: u64| Datum::Int(count.cast_signed()));
    vec![
        Datum::text(of.name.as_str()), Datum::text(session_id), lsn(status.points.vdl), lsn(of.readable), lsn(of.readable),
        count((of.shown_ms_p50 * 1000.0) as u64), zero(), Datum::Bool(is_current), zero(), Datum::Null,
        Datum::TimestampTz(now_us), zero(), zero(), Datum::Float8(of.lag_ms), Datum::Float8(0.0), zero(), zero(), zero(), zero(),
        count(of.cache.misses), zero(), Datum::Float8(0.0), Datum::text(of.role), Datum::Int(of.tier.into()),
        Datum::text(of.class.as_str()), count(of.lag_lsns), count(of.connections as u64),
    ]
}

/// Monitoring groups the instances of a cluster by the system identifier, which is a part of the cluster's id.
fn control_row(env: &Env<'_, '_>) -> Result<Rows> {
    let id = u128::from_str_radix(&ask(env, admin::Status {})?.cluster, 16).unwrap_or_default();
    let activities = env.run.settings.activities.as_ref();
    let mut row = Vec::from(FORMAT_VERSIONS.map(Datum::Int));
    row.push(Datum::Int((id >> 65) as i64));
    row.push(activities.map_or(Datum::Null, |all| Datum::TimestampTz(all.started_us)));
    Ok(vec![row])
}
