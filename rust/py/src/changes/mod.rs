//! The change log and region replicas, as the Python package builds on them.

pub mod mysql;
pub mod replication;
pub mod rows;
pub mod stream;
pub mod subscriptions;
