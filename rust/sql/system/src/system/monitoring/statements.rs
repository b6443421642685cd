//! The statistics of statements. The extension `pg_stat_statements` has views of these relations.

use aurora_datum::Datum;

use super::BLOCK_BYTES;
use super::sessions::may_watch;
use crate::client::Times;
use crate::system::directory::{Directory, FIRST_VIEW};
use crate::system::rows::{Declaration, Rows, relation, row};

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    // Only the view and the function of the extension's version 1.10 read the last two columns.
    relation(FIRST_VIEW + 700, "aurora_stat_statements",
        "userid:oid dbid:oid toplevel:bool queryid:int8 query:text plans:int8 total_plan_time:float8 min_plan_time:float8 \
         max_plan_time:float8 mean_plan_time:float8 stddev_plan_time:float8 calls:int8 total_exec_time:float8 \
         min_exec_time:float8 max_exec_time:float8 mean_exec_time:float8 stddev_exec_time:float8 rows:int8 \
         shared_blks_hit:int8 shared_blks_read:int8 shared_blks_dirtied:int8 shared_blks_written:int8 local_blks_hit:int8 \
         local_blks_read:int8 local_blks_dirtied:int8 local_blks_written:int8 temp_blks_read:int8 temp_blks_written:int8 \
         shared_blk_read_time:float8 shared_blk_write_time:float8 local_blk_read_time:float8 local_blk_write_time:float8 \
         temp_blk_read_time:float8 temp_blk_write_time:float8 wal_records:int8 \
         wal_fpi:int8 wal_bytes:numeric wal_buffers_full:int8 jit_functions:int8 jit_generation_time:float8 jit_inlining_count:int8 \
         jit_inlining_time:float8 jit_optimization_count:int8 jit_optimization_time:float8 jit_emission_count:int8 \
         jit_emission_time:float8 jit_deform_count:int8 jit_deform_time:float8 parallel_workers_to_launch:int8 \
         parallel_workers_launched:int8 stats_since:timestamptz minmax_stats_since:timestamptz blk_read_time:float8 \
         blk_write_time:float8",
        statements)
        .counting("userid dbid toplevel queryid query plans total_plan_time min_plan_time max_plan_time mean_plan_time \
            stddev_plan_time calls total_exec_time min_exec_time max_exec_time mean_exec_time stddev_exec_time rows \
            shared_blks_hit shared_blks_read temp_blks_written stats_since minmax_stats_since").live(),
    relation(FIRST_VIEW + 705, "aurora_stat_statements_info", "dealloc:int8 stats_reset:timestamptz",
        |d| d.settings.statement_stats().and_then(|all| all.summary()).into_iter()
            .map(|(evictions, reset_us)| row![evictions, Datum::TimestampTz(reset_us)]).collect()).live(),
];

fn times(of: &Times) -> impl Iterator<Item = Datum> {
    let spread = [of.total, of.min, of.max, of.mean, of.deviation()];
    row![of.count].into_iter().chain(spread.map(Datum::Float8))
}

/// Work that the engine never does, or does not measure for each statement, counts as 0.
#[rustfmt::skip]
fn statements(d: &Directory) -> Rows {
    let all = d.settings.statement_stats().map(|all| all.list());
    all.into_iter().flatten().map(|(key, text, figures)| {
        let is_visible = may_watch(d, key.user);
        let mut row = row![
            key.user, d.database_oid(&key.database).unwrap_or(0), true, is_visible.then_some(key.query_id),
            if is_visible { &*text } else { "<insufficient privilege>" },
        ];
        row.extend(times(&figures.planning).chain(times(&figures.execution)));
        row.extend(row![figures.rows, figures.pages_hit, figures.pages_read, figures.spilled_bytes.div_ceil(BLOCK_BYTES)]);
        row.extend([figures.since_us, figures.extremes_since_us].map(Datum::TimestampTz));
        row
    }).collect()
}
