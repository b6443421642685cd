//! The crate's integration tests, built as one binary with a module per file.
//! `cargo test -p aurora-control --test main backup::` runs one file's tests.

#[path = "../src/testing.rs"]
mod testing;

mod backup;
mod moves;
mod placement;
