//! Files and disks: the OS disk and its wrappers, I/O throttling, the directory lock.

pub(crate) mod access;
pub(crate) mod aio;
pub(crate) mod dir_lock;
pub(crate) mod direct_io;
pub(crate) mod directory_id;
pub(crate) mod external_sort;
pub(crate) mod fault_domains;
pub(crate) mod hardware_ids;
pub(crate) mod io_size;
pub(crate) mod members_file;
pub(crate) mod memory;
pub(crate) mod mount_table;
pub(crate) mod os_disk;
pub(crate) mod parallel;
pub(crate) mod permissions;
pub(crate) mod priority;
pub(crate) mod readonly_disk;
mod shared_flush;
mod spill_store;
pub(crate) mod temp_file;
pub(crate) mod throttle;
pub(crate) mod unlink_watch;
pub(crate) mod watchdog;
pub(crate) mod watchdog_disk;
pub(crate) mod writeback;
