//! The crate's integration tests, built as one binary with a module per file.
//! `cargo test -p aurora-store --test main amplification::` runs those of one file.

mod common;

mod amplification;
mod blob_name_not_synced;
mod blob_parts;
mod blobs_of_clones;
mod budget;
mod compact_together;
mod failed_read_is_no_damage;
mod floor_with_pages;
mod flush_together;
mod footers_are_read_again;
mod heavy_load;
mod import_keeps_one_version;
mod late_copy_keeps_its_proof;
mod left;
mod log;
mod misdirected_log_write;
mod missing_layer;
mod node;
mod open_blob_is_read_again;
mod opens_by_footers;
mod own_files_are_read_again;
mod passing;
mod release;
mod scan_page;
mod trim_mark_in_torn_stripe;
mod two_damages_in_one_layer;
mod vacant;
mod wal_full;
mod wal_set;
