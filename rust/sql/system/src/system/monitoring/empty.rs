//! The relations about PostgreSQL's own files, memory, replication and maintenance.

use crate::system::directory::FIRST_VIEW;
use crate::system::rows::{Declaration, empty};

const FIRST: u32 = FIRST_VIEW + 200;

#[rustfmt::skip]
pub(super) const RELATIONS: &[Declaration] = &[
    empty(FIRST, "pg_backend_memory_contexts",
        "name:text ident:text type:text level:int4 path:int4[] total_bytes:int8 total_nblocks:int8 free_bytes:int8 \
         free_chunks:int8 used_bytes:int8"),
    empty(FIRST + 2, "pg_file_settings",
        "sourcefile:text sourceline:int4 seqno:int4 name:text setting:text applied:bool error:text"),
    empty(FIRST + 3, "pg_hba_file_rules",
        "rule_number:int4 file_name:text line_number:int4 type:text database:text[] user_name:text[] address:text netmask:text auth_method:text \
         options:text[] error:text"),
    empty(FIRST + 4, "pg_ident_file_mappings",
        "map_number:int4 file_name:text line_number:int4 map_name:text sys_name:text pg_username:text error:text"),
    empty(FIRST + 5, "pg_prepared_xacts",
        "transaction:xid gid:text prepared:timestamptz owner:name database:name"),
    // The executor has its rows.
    empty(FIRST + 7, "pg_replication_slots",
        "slot_name:name plugin:name slot_type:text datoid:oid database:name temporary:bool active:bool active_pid:int4 \
         xmin:xid catalog_xmin:xid restart_lsn:pg_lsn confirmed_flush_lsn:pg_lsn wal_status:text safe_wal_size:int8 \
         two_phase:bool two_phase_at:pg_lsn inactive_since:timestamptz conflicting:bool invalidation_reason:text \
         failover:bool synced:bool").live(),
    empty(FIRST + 8, "pg_shmem_allocations",
        "name:text off:int8 size:int8 allocated_size:int8"),
    empty(FIRST + 10, "pg_stat_progress_basebackup",
        "pid:int4 phase:text backup_total:int8 backup_streamed:int8 tablespaces_total:int8 tablespaces_streamed:int8"),
    empty(FIRST + 11, "pg_stat_progress_cluster",
        "pid:int4 datid:oid datname:name relid:oid command:text phase:text cluster_index_relid:oid \
         heap_tuples_scanned:int8 heap_tuples_written:int8 heap_blks_total:int8 heap_blks_scanned:int8 \
         index_rebuild_count:int8"),
    empty(FIRST + 14, "pg_stat_progress_vacuum",
        "pid:int4 datid:oid datname:name relid:oid phase:text heap_blks_total:int8 heap_blks_scanned:int8 \
         heap_blks_vacuumed:int8 index_vacuum_count:int8 max_dead_tuple_bytes:int8 dead_tuple_bytes:int8 \
         num_dead_item_ids:int8 indexes_total:int8 indexes_processed:int8 delay_time:float8"),
    empty(FIRST + 15, "pg_stat_replication_slots",
        "slot_name:text spill_txns:int8 spill_count:int8 spill_bytes:int8 stream_txns:int8 stream_count:int8 \
         stream_bytes:int8 total_txns:int8 total_bytes:int8 stats_reset:timestamptz").counting("slot_name").live(),
    empty(FIRST + 16, "pg_stat_slru",
        "name:text blks_zeroed:int8 blks_hit:int8 blks_read:int8 blks_written:int8 blks_exists:int8 flushes:int8 \
         truncates:int8 stats_reset:timestamptz"),
    empty(FIRST + 19, "pg_stat_user_functions",
        "funcid:oid schemaname:name funcname:name calls:int8 total_time:float8 self_time:float8"),
    empty(FIRST + 21, "pg_stat_xact_user_functions",
        "funcid:oid schemaname:name funcname:name calls:int8 total_time:float8 self_time:float8"),
    empty(FIRST_VIEW + 710, "pg_aios",
        "pid:int4 io_id:int4 io_generation:int8 state:text operation:text off:int8 length:int8 target:text \
         handle_data_len:int2 raw_result:int4 result:text target_desc:text f_sync:bool f_localmem:bool f_buffered:bool"),
    empty(FIRST_VIEW + 715, "pg_shmem_allocations_numa",
        "name:text numa_node:int4 size:int8"),
];
