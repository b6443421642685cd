//! The tests of this layer as one program: each file beside this one is a module of it.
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
