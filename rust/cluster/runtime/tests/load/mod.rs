//! Bulk loads under faults.

mod disk_full;
mod failover;
