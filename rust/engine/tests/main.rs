//! The engine's integration tests as one binary, with a module per file.
//! `cargo test -p aurora-engine --test main prefetch::` runs those of one file.

mod common;

mod alter;
mod basics;
mod branched_tables;
mod changes;
mod cold_commits;
mod constraints;
mod cost;
mod forwarding;
mod idle_pages;
mod in_place;
mod indexes;
mod larger_than_cache;
mod load;
mod load_over;
mod lookups;
mod model;
mod prefetch;
mod repack;
mod replica;
mod rules;
mod space;
mod spilled_commits;
mod staging;
mod takeover;
mod threads;
mod transactions;
mod write_many;
