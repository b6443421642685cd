//! Files and disks: the OS disk and its wrappers, I/O throttling, the directory lock.

pub mod access;
pub mod aio;
pub mod dir_lock;
pub(crate) mod direct_io;
pub mod directory_id;
pub mod external_sort;
pub mod fault_domains;
pub mod hardware_ids;
pub(crate) mod io_size;
pub mod members_file;
pub mod memory;
pub(crate) mod mount_table;
pub mod os_disk;
pub mod parallel;
pub mod permissions;
pub mod priority;
pub mod readonly_disk;
mod shared_flush;
mod spill_store;
pub mod temp_file;
pub mod throttle;
pub mod unlink_watch;
pub mod watchdog;
pub mod watchdog_disk;
pub(crate) mod writeback;
