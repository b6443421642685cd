//! The tests of this layer as one program: each file beside this one is a module of it.
//! `cargo test -p aurora-control --test main backup::` runs those of one file.

mod backup;
mod moves;
mod placement;
