//! The runtime's tests as one program, with a folder for each topic.
//! `cargo test -p aurora-runtime --test main timeline::backtrack::` runs the tests of one file.

mod common;
#[path = "common/gated.rs"]
mod gated;
#[path = "common/objects.rs"]
mod objects;
#[path = "common/versions.rs"]
mod versions;

mod backup;
mod cluster;
mod load;
mod query;
mod recovery;
mod repair;
mod replication;
mod restore;
mod space;
mod storage;
mod timeline;
