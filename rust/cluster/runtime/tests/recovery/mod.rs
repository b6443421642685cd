//! Opening a cluster after a close or a crash.

mod crash_during_creation;
mod directory_fsync;
mod growth_after_flush;
mod read_only;
mod rebuilt_copies;
mod reopen;
mod stale_copy;
mod zone_wals;
