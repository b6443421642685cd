//! The crate's integration tests, built as one binary with a module per file.
//! `cargo test -p aurora-proto --test main copy_model::` runs one file's tests.

mod common;

mod complete_beyond_a_record;
mod copy_model;
mod floor_above_every_hint;
mod forward_after_crash;
mod interrupted_hydration;
mod manifest;
mod recovery_model;
mod tails;
mod tails_after_cut;
mod tails_model;
mod walkthroughs;
mod writer_model;
