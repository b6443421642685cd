//! The crate's integration tests, built as one binary with a module per file.
//! `cargo test -p aurora-scan --test main batches::` runs those of one file.

#[path = "../../page/tests/typed/mod.rs"]
mod typed;

mod batches;
mod damaged_sealed;
mod expr;
mod fold;
mod from_arrow;
mod long_tail;
mod runs;
mod shortcuts;
