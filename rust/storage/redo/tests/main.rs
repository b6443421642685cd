//! The crate's integration tests, built as one binary with a module per file.
//! `cargo test -p aurora-redo --test main apply::` runs one file's tests.

mod samples;

mod apply;
mod codec;
mod golden;
mod history;
mod patch;
