//! The tests of this layer as one program: each file beside this one is a module of it.
//! `cargo test -p aurora-page --test main bound::` runs those of one file.

mod common;
mod typed;

mod bound;
mod column_run;
mod damage;
mod golden;
mod inner_model;
mod key;
mod leaf_cases;
mod leaf_model;
mod patched;
mod schema;
mod sealed;
mod upgrade;
