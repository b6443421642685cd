//! Continuous backup to an object store.

mod disk_full;
mod diverged_cluster;
mod snapshot_wait;
mod unmounted_directory;
mod upload;
mod upload_random;
