//! The use of tables, indexes and databases, and the results of ANALYZE.
//!
//! The catalog's own tables are computed. They have no indexes, nothing writes to them, and their scans are not counted.

use aurora_datum::{Datum, Result};
use aurora_engine::Table;
use aurora_sql_catalog::column_with_id;
use aurora_sql_syntax::Privileges;

use crate::client::{Counted, Event, Totals};
use crate::system::directory::{Directory, FIRST_VIEW, Relation, RelationKind};
use crate::system::rows::{Cell, Declaration, Rows, empty, relation, row};

const FIRST: u32 = FIRST_VIEW + 130;

const TABLES: &str = "relid:oid schemaname:name relname:name seq_scan:int8 last_seq_scan:timestamptz seq_tup_read:int8 \
     idx_scan:int8 last_idx_scan:timestamptz idx_tup_fetch:int8 \
     n_tup_ins:int8 n_tup_upd:int8 n_tup_del:int8 n_tup_hot_upd:int8 n_tup_newpage_upd:int8 n_live_tup:int8 n_dead_tup:int8 \
     n_mod_since_analyze:int8 n_ins_since_vacuum:int8 last_vacuum:timestamptz last_autovacuum:timestamptz \
     last_analyze:timestamptz last_autoanalyze:timestamptz vacuum_count:int8 autovacuum_count:int8 analyze_count:int8 \
     autoanalyze_count:int8 total_vacuum_time:float8 total_autovacuum_time:float8 total_analyze_time:float8 \
     total_autoanalyze_time:float8";
const TABLES_IN_TRANSACTION: &str = "relid:oid schemaname:name relname:name seq_scan:int8 seq_tup_read:int8 idx_scan:int8 idx_tup_fetch:int8 \
     n_tup_ins:int8 n_tup_upd:int8 n_tup_del:int8 n_tup_hot_upd:int8 n_tup_newpage_upd:int8";
const INDEXES: &str = "relid:oid indexrelid:oid schemaname:name relname:name indexrelname:name idx_scan:int8 \
     last_idx_scan:timestamptz idx_tup_read:int8 idx_tup_fetch:int8";
const TABLE_IO: &str = "relid:oid schemaname:name relname:name heap_blks_read:int8 heap_blks_hit:int8 idx_blks_read:int8 idx_blks_hit:int8 \
     toast_blks_read:int8 toast_blks_hit:int8 tidx_blks_read:int8 tidx_blks_hit:int8";
const INDEX_IO: &str = "relid:oid indexrelid:oid schemaname:name relname:name indexrelname:name idx_blks_read:int8 idx_blks_hit:int8";
const SEQUENCE_IO: &str = "relid:oid schemaname:name relname:name blks_read:int8 blks_hit:int8";
const NAMES: &str = "relid schemaname relname";
const TABLE_PAGES: &str =
    "relid schemaname relname heap_blks_read heap_blks_hit idx_blks_read idx_blks_hit";

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    // The executor adds the user's tables to these two.
    relation(FIRST, "pg_stat_all_tables", TABLES, catalog_usage).live(),
    empty(FIRST + 1, "pg_stat_user_tables", TABLES).live(),
    relation(FIRST + 2, "pg_stat_sys_tables", TABLES, catalog_usage),
    relation(FIRST + 3, "pg_stat_xact_all_tables", TABLES_IN_TRANSACTION,
        |d| [catalog_counts(d, 9), transaction_usage(d)].concat()).live(),
    relation(FIRST + 4, "pg_stat_xact_user_tables", TABLES_IN_TRANSACTION, transaction_usage).live(),
    relation(FIRST + 5, "pg_stat_xact_sys_tables", TABLES_IN_TRANSACTION, catalog_names).counting(NAMES),
    relation(FIRST + 6, "pg_stat_all_indexes", INDEXES, index_usage).live(),
    relation(FIRST + 7, "pg_stat_user_indexes", INDEXES, index_usage).live(),
    empty(FIRST + 8, "pg_stat_sys_indexes", INDEXES),
    relation(FIRST + 9, "pg_statio_all_tables", TABLE_IO, |d| [catalog_counts(d, 4), table_pages(d)].concat())
        .counting(TABLE_PAGES).live(),
    relation(FIRST + 10, "pg_statio_user_tables", TABLE_IO, table_pages).counting(TABLE_PAGES).live(),
    relation(FIRST + 11, "pg_statio_sys_tables", TABLE_IO, catalog_names).counting(NAMES),
    relation(FIRST + 12, "pg_statio_all_indexes", INDEX_IO, index_pages).live(),
    relation(FIRST + 13, "pg_statio_user_indexes", INDEX_IO, index_pages).live(),
    empty(FIRST + 14, "pg_statio_sys_indexes", INDEX_IO),
    relation(FIRST + 15, "pg_statio_all_sequences", SEQUENCE_IO, sequence_names).counting(NAMES),
    relation(FIRST + 16, "pg_statio_user_sequences", SEQUENCE_IO, sequence_names).counting(NAMES),
    empty(FIRST + 17, "pg_statio_sys_sequences", SEQUENCE_IO),
    relation(FIRST + 18, "pg_stat_database",
        "datid:oid datname:name numbackends:int4 xact_commit:int8 xact_rollback:int8 blks_read:int8 blks_hit:int8 \
         tup_returned:int8 tup_fetched:int8 tup_inserted:int8 tup_updated:int8 tup_deleted:int8 conflicts:int8 \
         temp_files:int8 temp_bytes:int8 deadlocks:int8 checksum_failures:int8 checksum_last_failure:timestamptz \
         blk_read_time:float8 blk_write_time:float8 session_time:float8 active_time:float8 \
         idle_in_transaction_time:float8 sessions:int8 sessions_abandoned:int8 sessions_fatal:int8 sessions_killed:int8 \
         parallel_workers_to_launch:int8 parallel_workers_launched:int8 stats_reset:timestamptz",
        database_usage)
        .counting("datid datname numbackends xact_commit xact_rollback blks_read blks_hit tup_returned tup_fetched tup_inserted \
            tup_updated tup_deleted temp_files temp_bytes deadlocks sessions sessions_abandoned sessions_fatal sessions_killed \
            session_time active_time idle_in_transaction_time stats_reset").live(),
    relation(FIRST + 19, "pg_stat_database_conflicts",
        "datid:oid datname:name confl_tablespace:int8 confl_lock:int8 confl_snapshot:int8 confl_bufferpin:int8 \
         confl_deadlock:int8 confl_active_logicalslot:int8",
        |d| d.objects.databases().map(|of| row![of.oid, of.name.database, 0, 0, 0, 0, 0, 0]).collect()),
    relation(FIRST + 20, "pg_stats",
        "schemaname:name tablename:name attname:name inherited:bool null_frac:float4 avg_width:int4 n_distinct:float4 \
         most_common_vals:text[] most_common_freqs:float4[] histogram_bounds:text[] correlation:float4 \
         most_common_elems:text[] most_common_elem_freqs:float4[] elem_count_histogram:float4[] \
         range_length_histogram:text[] range_empty_frac:float4 range_bounds_histogram:text[]",
        |d| column_statistics(d, &|of, at| row![of.name.schema, of.name.name, of.attributes[at].name]))
        .filling("schemaname tablename attname inherited null_frac avg_width n_distinct").live(),
    relation(2619, "pg_statistic",
        "starelid:oid staattnum:int2 stainherit:bool stanullfrac:float4 stawidth:int4 stadistinct:float4 stakind1:int2 \
         stakind2:int2 stakind3:int2 stakind4:int2 stakind5:int2 staop1:oid staop2:oid staop3:oid staop4:oid staop5:oid \
         stacoll1:oid stacoll2:oid stacoll3:oid stacoll4:oid stacoll5:oid stanumbers1:float4[] stanumbers2:float4[] \
         stanumbers3:float4[] stanumbers4:float4[] stanumbers5:float4[] stavalues1:text[] stavalues2:text[] \
         stavalues3:text[] stavalues4:text[] stavalues5:text[]",
        |d| column_statistics(d, &|of, at| row![of.oid, at + 1]))
        .filling("starelid staattnum stainherit stanullfrac stawidth stadistinct").live(),
];

impl Directory {
    /// The key under which a table or an index is counted.
    pub fn counted(&self, oid: u32) -> Option<Counted> {
        let of = self.relation(oid)?;
        let owner = match &of.kind {
            RelationKind::Table(table) => return Some(Counted::table(table)),
            RelationKind::Index(index) => self.relation(index.table)?,
            _ => return None,
        };
        let table = owner.as_table()?;
        let mut trees = table.indexes.iter().map(|tree| tree.name());
        Some(Counted::index(
            table,
            trees.find(|name| *name == of.name.name),
        ))
    }
}

/// A time among the counts, where 0 stands for never.
fn time(us: u64) -> Option<Datum> {
    (us > 0).then(|| Datum::TimestampTz(us.cast_signed()))
}

fn tables(d: &Directory) -> impl Iterator<Item = (&Relation, &Table)> {
    d.families()
        .filter_map(|of| Some((of.head(), &**of.table()?)))
}

fn names(of: &Relation) -> Vec<Datum> {
    row![of.oid, of.name.schema, of.name.name]
}

fn catalog_names(d: &Directory) -> Rows {
    let built_in = d
        .relations()
        .filter(|of| matches!(of.kind, RelationKind::BuiltIn));
    built_in
        .filter(|of| matches!(of.letter(), "r" | "m"))
        .map(names)
        .collect()
}

/// The catalog's tables, each with so many zeros.
fn catalog_counts(d: &Directory, columns: usize) -> Rows {
    let mut rows = catalog_names(d);
    rows.iter_mut()
        .for_each(|row| row.resize(row.len() + columns, Datum::Int(0)));
    rows
}

#[rustfmt::skip]
fn catalog_usage(d: &Directory) -> Rows {
    let counts = [row![0, (), 0, 0, (), 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, (), (), (), (), 0, 0, 0, 0], untimed()].concat();
    catalog_names(d).into_iter().map(|names| [names, counts.clone()].concat()).collect()
}

/// The columns from `total_vacuum_time` on.
fn untimed() -> Vec<Datum> {
    vec![Datum::Float8(0.0); 4]
}

fn sequence_names(d: &Directory) -> Rows {
    d.counters().map(|(of, _)| names(of)).collect()
}

/// The columns from `relid` to `n_tup_newpage_upd`, without the times. As in PostgreSQL, those about indexes are null if there is none.
#[rustfmt::skip]
fn row_counts(totals: Totals<'_>, of: &Relation, table: &Table) -> Vec<Datum> {
    let own = |event| totals.get(Counted::table(table), event);
    let by_index = |event| of.is_indexed().then(|| totals.of_indexes(table, event));
    [names(of), row![
        own(Event::Scan), own(Event::Read), by_index(Event::Scan), by_index(Event::Read), own(Event::Insert), own(Event::Update),
        own(Event::Delete), 0, 0,
    ]].concat()
}

/// The rows of `pg_stat_user_tables`. There are no dead rows, and nothing runs automatically.
#[rustfmt::skip]
pub fn table_usage(d: &Directory, live_rows: &dyn Fn(&Table) -> Result<Option<u64>>) -> Result<Rows> {
    let (totals, mut rows) = (d.settings.totals(), Rows::new());
    for (of, table) in tables(d) {
        let own = |event| totals.get(Counted::table(table), event);
        let analyzed = table.definition.statistics.as_ref().map(|of| Datum::TimestampTz(of.time_us));
        let changes: u64 = Event::CHANGES.into_iter().map(own).sum();
        let mut counts = row_counts(totals, of, table);
        let by_index = Counted::indexes(table).map(|index| totals.scan_time(index)).max();
        // Each time follows the count of its scans.
        counts.insert(4, time(totals.scan_time(Counted::table(table))).datum());
        counts.insert(7, by_index.and_then(time).datum());
        rows.push([counts, row![
            live_rows(table)?.unwrap_or(0), 0, changes.saturating_sub(own(Event::ChangesAnalyzed)),
            own(Event::Insert).saturating_sub(own(Event::InsertsVacuumed)), time(own(Event::VacuumTime)), (), analyzed, (),
            own(Event::Vacuum), 0, own(Event::Analyze), 0,
        ], untimed()].concat());
    }
    Ok(rows)
}

fn transaction_usage(d: &Directory) -> Rows {
    let totals = d.settings.transaction_totals();
    let rows = tables(d).map(|(of, table)| row_counts(totals, of, table));
    rows.collect()
}

#[rustfmt::skip]
fn table_pages(d: &Directory) -> Rows {
    let totals = d.settings.totals();
    tables(d).map(|(of, table)| {
        let own = |event| totals.pages(Counted::table(table), event);
        let by_index = |event| of.is_indexed().then(|| totals.of_indexes(table, event));
        [names(of), row![own(Event::PageRead), own(Event::PageHit), by_index(Event::PageRead), by_index(Event::PageHit)]].concat()
    }).collect()
}

/// Each index with the columns from `relid` to `indexrelname`.
fn indexes(d: &Directory) -> impl Iterator<Item = (Counted, Vec<Datum>)> {
    d.indexes().filter_map(|(of, index)| {
        let owner = d.relation(index.table)?;
        let names = row![
            owner.oid,
            of.oid,
            of.name.schema,
            owner.name.name,
            of.name.name
        ];
        Some((d.counted(of.oid)?, names))
    })
}

fn index_usage(d: &Directory) -> Rows {
    let totals = d.settings.totals();
    let rows = indexes(d).map(|(index, names)| {
        let [scans, read] = [Event::Scan, Event::Read].map(|event| totals.get(index, event));
        [
            names,
            row![scans, time(totals.scan_time(index)), read, read],
        ]
        .concat()
    });
    rows.collect()
}

fn index_pages(d: &Directory) -> Rows {
    let totals = d.settings.totals();
    let rows = indexes(d).map(|(index, names)| {
        let [read, hit] = [Event::PageRead, Event::PageHit].map(|event| totals.get(index, event));
        [names, row![read, hit]].concat()
    });
    rows.collect()
}

/// As in PostgreSQL, the first row is for the catalog's shared tables, and has no name.
#[rustfmt::skip]
fn database_usage(d: &Directory) -> Rows {
    const COUNTS: [Event; 16] = [
        Event::Commit, Event::Rollback, Event::PageRead, Event::PageHit, Event::Read, Event::Fetch, Event::Insert, Event::Update,
        Event::Delete, Event::TempFile, Event::TempByte, Event::Deadlock, Event::Session, Event::Abandoned, Event::Fatal, Event::Killed,
    ];
    let (totals, connections) = (d.settings.totals(), d.settings.connections());
    let databases = d.objects.databases().map(|of| (of.oid, Some(&of.name.database)));
    [(0, None)].into_iter().chain(databases).map(|(oid, name)| {
        let own = |event| name.map_or(0, |name| totals.get(Counted::database(name), event));
        let mut times_us = [Event::SessionTime, Event::ActiveTime, Event::IdleInTransactionTime].map(own);
        let mut connected = 0;
        for mut progress in connections.iter().map(|of| of.progress.lock()).filter(|of| Some(&of.database) == name) {
            times_us.iter_mut().zip(progress.times()).for_each(|(sum, (_, us))| *sum += us);
            connected += 1;
        }
        let mut row = row![oid, name, connected];
        row.extend(COUNTS.map(|event| own(event).datum()));
        row.extend(times_us.map(|us| Datum::Float8(us as f64 / 1000.0)));
        row.push(time(own(Event::ResetTime)).datum());
        row
    }).collect()
}

/// A row for each analyzed column that the session may read. `identify` gets the column's position, and begins the row.
fn column_statistics(d: &Directory, identify: &dyn Fn(&Relation, usize) -> Vec<Datum>) -> Rows {
    let (reader, mut rows) = (d.settings.identity.current().oid, Rows::new());
    // The grants of the past may have been revoked since.
    if !d.settings.read_at.is_empty() && !d.settings.identity.is_only_admin() {
        return rows;
    }
    let roles = d.objects.inherited_in(reader, d.database());
    for (of, table) in tables(d) {
        let Some(all) = table
            .definition
            .statistics
            .as_ref()
            .filter(|of| of.rows > 0)
        else {
            continue;
        };
        let (kind, rights) = d.rights(of);
        if !d.objects.is_superuser(reader)
            && !rights.held(kind, &roles).intersects(Privileges::SELECT)
            || d.objects.is_limited_by_policies(reader, table)
        {
            continue;
        }
        rows.extend(all.columns.iter().filter_map(|column| {
            let stored = column_with_id(table, column.column)?;
            let at = of.attributes.iter().position(|of| of.name == stored.name)?;
            let share = |count: u64| (count as f32 / all.rows as f32).min(1.0);
            // A number of values that probably grows with the table is shown as a negative share.
            let distinct = match column.distinct > all.rows / 10 {
                true => -share(column.distinct),
                false => column.distinct as f32,
            };
            let width = Some(of.attributes[at].ty.length()).filter(|bytes| *bytes > 0);
            Some(
                [
                    identify(of, at),
                    row![false, share(column.nulls), width, distinct],
                ]
                .concat(),
            )
        }));
    }
    rows
}
