//! Replicas, failover and the registry of instances.

mod crash_on_full_disk;
mod failover;
mod registry;
mod replicas;
mod restarted_replica_reads;
