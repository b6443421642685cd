//! The code in which threads meet, under a scheduler that decides who goes on (crate `shuttle`). Never shipped.
//!
//! The engine and the cluster take their locks, atomics, threads and clock from a module `sync`. The programs here compile the same source
//! files, by path, with [`sync`] in its place: wherever a thread takes a lock, uses an atomic or parks, the scheduler may go on with
//! another. A scenario is a few threads that do so; it is run some thousand times, each time in another order. One in which
//! everybody waits for ever fails, as does one whose check does.
//!
//! ```text
//!   bin/engine     all of rust/engine/src                     bin/runtime    volume, node, scan_cache, lock waits, prefetch,
//!                  over a volume in memory                                   waiters, workers and pipeline of rust/cluster
//! ```
//! A program of its own for each, for each is a crate of its own: they say `crate::`. What a file of the runtime needs beside those
//! has a small stand-in in `runtime/`.
//!
//! Nothing times out here unless a scenario says so ([`sync::allow_timeouts`]): a wake-up that was lost would otherwise be hidden by
//! the wait's limit.

pub mod harness;
pub mod sync;
