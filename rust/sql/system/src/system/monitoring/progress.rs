//! The long statements that connections are running.

use std::sync::atomic::Ordering;

use aurora_datum::Datum;

use super::sessions::may_watch;
use crate::client::Task;
use crate::system::directory::{Directory, FIRST_VIEW};
use crate::system::rows::{Declaration, Rows, relation, row};

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    relation(FIRST_VIEW + 209, "pg_stat_progress_analyze",
        "pid:int4 datid:oid datname:name relid:oid phase:text sample_blks_total:int8 sample_blks_scanned:int8 \
         ext_stats_total:int8 ext_stats_computed:int8 child_tables_total:int8 child_tables_done:int8 \
         current_child_table_relid:oid delay_time:float8",
        |d| tasks(d, "ANALYZE", |_| row!["computing statistics"])).counting("pid datid datname relid phase").live(),
    relation(FIRST_VIEW + 212, "pg_stat_progress_copy",
        "pid:int4 datid:oid datname:name relid:oid command:text type:text bytes_processed:int8 bytes_total:int8 \
         tuples_processed:int8 tuples_excluded:int8 tuples_skipped:int8",
        |d| tasks(d, "COPY", |of| row![of.command, "PIPE", of.rows.load(Ordering::Relaxed)]))
        .counting("pid datid datname relid command type tuples_processed").live(),
    relation(FIRST_VIEW + 213, "pg_stat_progress_create_index",
        "pid:int4 datid:oid datname:name relid:oid index_relid:oid command:text phase:text lockers_total:int8 \
         lockers_done:int8 current_locker_pid:int8 blocks_total:int8 blocks_done:int8 tuples_total:int8 \
         tuples_done:int8 partitions_total:int8 partitions_done:int8",
        |d| tasks(d, "CREATE INDEX", |of| row![of.command, "building index"])).counting("pid datid datname relid command phase").live(),
];

/// `describe` gives the columns after `relid`.
fn tasks(d: &Directory, command: &str, describe: fn(&Task) -> Vec<Datum>) -> Rows {
    let rows = d.settings.connections().into_iter().filter_map(|activity| {
        let of = activity.progress.lock().clone();
        let task = of
            .task
            .upgrade()
            .filter(|task| task.command.starts_with(command))?;
        let table = task
            .table
            .as_ref()
            .and_then(|name| d.inventory.of_table(name));
        let mut details = [
            row![table.map_or(0, |table| table.head().oid)],
            describe(&task),
        ]
        .concat();
        if !may_watch(d, of.user_oid) {
            details.fill(Datum::Null);
        }
        Some(
            [
                row![activity.id, d.database_oid(&of.database), of.database],
                details,
            ]
            .concat(),
        )
    });
    rows.collect()
}
