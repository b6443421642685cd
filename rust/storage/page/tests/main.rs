//! The crate's integration tests, built as one binary with a module per file.
//! `cargo test -p aurora-page --test main bound::` runs one file's tests.

mod common;
mod typed;

mod bound;
mod column_run;
mod damage;
mod golden;
mod inner_model;
mod key;
mod leaf_cases;
mod leaf_lookups;
mod leaf_model;
mod patched;
mod schema;
mod sealed;
mod upgrade;
