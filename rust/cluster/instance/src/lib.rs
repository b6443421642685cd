//! The instances of an open cluster: each is an engine with its caches, on which steps and queries run.
//!
//! A step of `aurora-engine` stops when it needs a page, an LSN or a lock. This crate services those requests from the
//! volume, keeps the replicas current, and runs scans. It reaches the storage nodes only through `NodeLink`.
//!
//! # Terms
//!
//! `aurora-volume` has the terms of storage, and the lock order.
//!
//! | term | meaning |
//! |---|---|
//! | step, `Stop` | a non-blocking engine call, and the request that it returns when it cannot finish |
//! | repack | storing existing leaves again in a blob, with unchanged rows |
//! | view | a read-only handle on the database at one LSN |
//! | column run | consecutive leaves that a bulk load or a repack stored column by column |
//!
//! # Layers
//!
//! Bottom first. A module imports only from those listed before it. A *part*, named in the last
//! column, owns the state of its layer and holds the lower parts that it needs.
//!
//! | module | job | part |
//! |---|---|---|
//! | `scan_cache` | leaves that scans have read | |
//! | `instance` | the writer and its replicas; runs engine steps | `Instances` |
//! | `query` | parallel query and ordered scans | `Query` |
//! | `thread_safety` | declares the largest types `Send` and `Sync`, which shortens builds | |

#![forbid(unsafe_code)]

pub mod instance;
pub mod query;
pub mod scan_cache;
mod thread_safety;
