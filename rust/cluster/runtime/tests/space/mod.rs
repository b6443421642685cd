//! Volume size, garbage collection and full disks.

mod budget;
mod disk_full;
mod growth;
mod idle_volume;
mod reclamation;
mod shrink;
mod volume_full;
