//! What a cluster takes from the operating system: disks, threads, clocks, temporary files and encryption.
//!
//! It knows nothing of volumes or instances. The cluster's [`Error`](error::Error) is defined here, because every crate
//! from this one up to `aurora-runtime` returns it. Code above the runtime uses the names that the runtime exports.
//!
//! # Terms
//!
//! | term | meaning |
//! |---|---|
//! | I/O step | the background data written between two write-backs |
//! | interrupt | a callback that a blocking call polls; true cancels the call |
//!
//! # Layers
//!
//! Bottom first. A module imports only from those listed before it.
//!
//! | module | job |
//! |---|---|
//! | `sync` | locks, atomics and threads, which the shuttle tests replace |
//! | `error` | the errors of a cluster |
//! | `util` | the wall clock, interrupts, parking, worker threads |
//! | `backup_error` | conversions between those errors and the errors of `aurora-backup` |
//! | `encryption` | the keys of an encrypted cluster, and the disk that encrypts its files |
//! | `io` | the OS disk, throttling, watchdogs, the directory lock, external sort |
//! | `thread_safety` | the macro that declares large types `Send` and `Sync`, which shortens builds |

mod backup_error;
pub mod encryption;
pub mod error;
pub mod io;
pub mod sync;
mod thread_safety;
pub mod util;
